//! Reports the packages that a failing host has left unchecked in one line for that host, because an outage can affect thousands.

use std::collections::BTreeMap;

use super::{Decision, Scanned};
use crate::assessment::{FailedHost, Prose};
use crate::text::count;

/// The most packages that the line of a host names.
const NAMED_MAX: usize = 3;

/// Returns one line for each failing host, and the packages that those lines do not cover.
pub(super) fn split<'a>(packages: &[Scanned<'a>]) -> (Vec<Prose>, Vec<Scanned<'a>>) {
    let mut by_host: BTreeMap<&str, (&FailedHost, Vec<String>)> = BTreeMap::new();
    let mut others = Vec::new();
    for package in packages {
        match package.assessment.failed_host.as_ref().filter(|_| package.status == Decision::Error) {
            Some(failed) => by_host.entry(&failed.host).or_insert_with(|| (failed, Vec::new())).1.push(package.name_at_version()),
            None => others.push(*package),
        }
    }
    (by_host.into_values().map(|(failed, names)| line(failed, &names)).collect(), others)
}

fn line(failed: &FailedHost, names: &[String]) -> Prose {
    let verb = if names.len() == 1 { "was" } else { "were" };
    let mut text = Prose::default().quoting(format!("{} {}", failed.host, failed.problem));
    text = text.then(format!(", so {} {verb} not checked: ", count(names.len(), "package")));
    for (place, name) in names.iter().take(NAMED_MAX).enumerate() {
        text = text.then(if place == 0 { "" } else { ", " }).quoting(name);
    }
    if names.len() > NAMED_MAX {
        text = text.then(format!(", and {} more", names.len() - NAMED_MAX));
    }
    text.then(format!(". {}", failed.remedy))
}
