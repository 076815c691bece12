//! What `pip list --format json` prints.

use serde::Deserialize;
use serde_json::value::RawValue;

use crate::met::{Met, Parts};
use crate::syntax::{Lines, from_json, from_value};
use crate::{Entry, Source};

#[derive(Deserialize)]
struct Installed {
    name: String,
    version: String,
    editable_project_location: Option<String>,
}

pub(crate) fn list(text: &str) -> Result<Parts, String> {
    let (installed, lines): (Vec<&RawValue>, _) = (from_json(text)?, Lines::of(text));
    let entry = |package: Installed| {
        let entry = Entry::new("pypi", &package.name, Some(&package.version));
        match &package.editable_project_location {
            Some(folder) => entry.from(Source::Path, Some(folder)),
            None => entry,
        }
    };
    Ok(installed.into_iter().map(|value| Met::at(lines.of_json(value), from_value(value).map(entry))).collect())
}
