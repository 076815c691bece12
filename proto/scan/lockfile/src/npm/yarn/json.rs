//! `yarn.lock` of Yarn 6, which is JSON.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::value::RawValue;

use super::of_locked;
use crate::Entry;
use crate::installation::Machines;
use crate::met::{Met, Parts};
use crate::other_keys::OtherKeys;
use crate::syntax::{Lines, check_version, from_json, from_value};

#[derive(Deserialize)]
struct Lock<'t> {
    #[serde(rename = "__metadata")]
    metadata: Metadata,
    #[serde(borrow)]
    entries: BTreeMap<String, &'t RawValue>,
}

#[derive(Deserialize)]
struct Metadata {
    version: u64,
}

#[derive(Deserialize)]
struct Locked {
    checksum: Option<String>,
    resolution: Resolution,
    #[serde(flatten)]
    others: OtherKeys,
}

#[derive(Deserialize)]
struct Resolution {
    #[serde(rename = "resolution")]
    locator: String,
    #[serde(default)]
    requirements: Machines,
    #[serde(flatten)]
    others: OtherKeys,
}

pub(super) fn lock(text: &str) -> Result<Parts, String> {
    let Lock { metadata, entries } = from_json(text)?;
    check_version("__metadata.version", Some(metadata.version), 9)?;
    let lines = Lines::of(text);
    Ok(entries.into_iter().map(|(requests, value)| Met::at(lines.of_json(value), of_entry(&requests, value))).collect())
}

fn of_entry(requests: &str, value: &RawValue) -> Result<Entry, String> {
    let Locked { checksum, mut resolution, others } = from_value(value)?;
    let mut entry = of_locked(requests, Some(&resolution.locator), checksum.as_deref(), Some(resolution.requirements))?;
    resolution.others.0.retain(|key, _| !["version", "variants", "optionalPeerDependencies"].contains(&key.as_str()));
    resolution.others.add_to(&mut entry);
    others.add_to(&mut entry);
    Ok(entry)
}
