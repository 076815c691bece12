//! Gradle's lock files: one for a project, or one for each of its configurations before Gradle 7.

use crate::Entry;
use crate::met::{Met, Parts};

pub(crate) fn lock(text: &str) -> Parts {
    let met = |(number, line): (usize, &str)| match line.split('=').next().unwrap_or(line).splitn(4, ':').collect::<Vec<_>>().as_slice() {
        _ if line.is_empty() || line.starts_with('#') || line.starts_with("empty=") => Met::Nothing,
        [group, name, version] => {
            let entry = Entry::new("maven", &format!("{group}/{name}"), Some(version));
            Met::at(number, Ok(Entry { name: Some((*name).to_owned()), ..entry }))
        }
        _ => Met::not_read(number, "it is not group:name:version"),
    };
    (1..).zip(text.lines().map(str::trim)).map(met).collect()
}
