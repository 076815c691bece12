//! Compares single files with the revision, and makes the findings that a reviewer can accept.

use std::collections::BTreeSet;

use quorate_lockfile::declared::literal_requirements;
use quorate_lockfile::decode;
use quorate_lockfile::project::Item;
use quorate_proto::Digest;
use serde_json::{Value, json};

use crate::File;
use crate::earlier::Earlier;
use crate::manifest::parse;
use crate::search::Found;

/// The most keys or packages that a row names.
const NAMED_MAX: usize = 5;

/// What a search has found in one directory, now and at the revision.
#[derive(Clone, Copy)]
pub(crate) struct States<'a> {
    pub(crate) folder: &'a Earlier,
    pub(crate) now: &'a Found,
    pub(crate) then: &'a Found,
}

impl States<'_> {
    pub(crate) fn is_unchanged(self, file: &File) -> bool {
        self.folder.has_same(&file.path, &file.open(&file.path))
    }
}

/// Returns whether a manifest has changed, but has the dependencies that it had at the revision.
pub(crate) fn has_same_dependencies(file @ File { path, .. }: &File, folder: &Earlier) -> bool {
    let Some((now, then)) = file.open(path).ok().zip(folder.open(path).ok()).filter(|(now, then)| now != then) else { return false };
    if let Some(name) = ["setup.py", "setup.cfg"].into_iter().find(|name| path.ends_with(name)) {
        let [now, then] = [now, then].map(|bytes| Some(literal_requirements(name, &decode(&bytes)?)?.join("\n")));
        return now.is_some() && now == then;
    }
    parse(path, &now).zip(parse(path, &then)).is_some_and(|(now, then)| now.has_dependencies_of(&then))
}

/// Returns a finding whose acceptance lasts until the file changes.
pub(crate) fn for_review(file: &File, reason: String) -> Item {
    let mut item = Item::unread(&file.path, Some(1), reason);
    item.entry.make_reviewable(file.digest_of(&file.path));
    item
}

/// Returns a finding whose acceptance also ends when its `circumstances` change.
pub(crate) fn for_review_in(file: &File, reason: String, circumstances: &Value) -> Item {
    let mut item = for_review(file, reason);
    let accepted = item.entry.reviewable_digest().map(|own| json!([own, circumstances]));
    item.entry.make_reviewable(accepted.map(|accepted| Digest::of(accepted.to_string().as_bytes())));
    item
}

pub(crate) fn listed(names: &BTreeSet<String>) -> String {
    let shown: Vec<_> = names.iter().take(NAMED_MAX).map(|name| format!("`{name}`")).collect();
    format!("{}{}", shown.join(", "), if names.len() > NAMED_MAX { " and more" } else { "" })
}
