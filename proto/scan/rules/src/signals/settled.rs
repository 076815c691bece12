//! Recognises a release that cannot be a trust downgrade, whatever its history says. SPEC track-record: Settled releases.
//!
//! These functions raise no signal. They let a scan skip the history of a release that is older than every cooldown.

use std::collections::HashSet;

use quorate_proto::account::Effect;

use super::package::MODULES;
use crate::contents::file_kinds::extension;
use crate::contents::{Contents, Declared, Field};
use crate::origins::{Evidence, FileOrigins};

/// Returns whether a package has code or a manifest field that its commit alone does not explain.
pub fn differs_from_commit(evidence: &Evidence<'_>, origins: &FileOrigins) -> bool {
    let has_unproven_code = origins.unproven.iter().any(|place| evidence.published.members[*place].is_code());
    let has_more_than_data = origins.open.iter().any(|open| open.change.effect != Effect::Data);
    has_unproven_code || has_more_than_data || !evidence.tree.displaced.is_empty()
}

/// Returns whether a package that matches its commit could still be a trust downgrade, given the `previous` release.
///
/// A new install script is one if its commit is on no usual branch, a removed module if the build has not changed, and a new dependency if
/// it is young and the commit does not declare it.
pub fn may_be_downgraded(evidence: &Evidence<'_>, previous: &Contents) -> bool {
    let published = evidence.published;
    let had_field =
        |field: &Field| previous.fields().any(|known| known.unstamped(&previous.version) == field.unstamped(&published.version));
    let is_undeclared = |field: &Field| evidence.declares(field) == Declared::No;
    let is_risky = |field: &&Field| field.effect.runs_unasked() || (field.effect == Effect::Dependency && is_undeclared(field));
    let has_new_field = !published.fields().filter(is_risky).all(had_field);

    let known = keys(previous);
    let has_new_hook = published.members.iter().any(|file| file.is_automatic_hook() && !known.contains(file.key.as_str()));

    let has_lost_module =
        known.difference(&keys(published)).any(|key| MODULES.contains(&extension(key)) && evidence.tree.has_own_path(key));
    has_new_field || has_new_hook || has_lost_module
}

fn keys(package: &Contents) -> HashSet<&str> {
    package.members.iter().map(|file| file.key.as_str()).collect()
}
