//! Recognises a release that cannot be a trust downgrade, whatever its history says. SPEC risk-signals: Settled releases.
//!
//! These functions raise no signal. They let a scan skip the history of a release that is older than every cooldown.

use std::collections::HashSet;

use quorate_proto::account::Effect;

use super::package::is_module;
use super::proofs::unknown_settings;
use crate::contents::{Contents, Declared, Field};
use crate::origins::{Evidence, FileOrigins};

/// Returns whether a package has code or a manifest field that its commit alone does not explain.
pub fn differs_from_commit(evidence: &Evidence<'_>, origins: &FileOrigins) -> bool {
    let has_unproven_code = origins.unproven.iter().any(|place| evidence.published.members[*place].is_code());
    let has_more_than_data = origins.open.iter().any(|open| open.change.effect != Effect::Data);
    has_unproven_code || has_more_than_data || !evidence.tree.displaced.is_empty() || !unknown_settings(evidence).is_empty()
}

/// Returns whether a package that matches its commit could still be a trust downgrade, given the `previous` release.
///
/// A new install script is one if its commit is on no usual branch, a removed module if the build has not changed, and a new dependency if
/// it is young and the commit does not declare it.
pub fn may_be_downgraded(evidence: &Evidence<'_>, previous: &Contents) -> bool {
    let published = evidence.published;
    let is_undeclared = |field: &&Field| field.effect == Effect::Dependency && evidence.declares(field) == Declared::No;
    let has_new_dependency = published.fields().filter(is_undeclared).any(|field| is_new(field, published, previous));
    let is_module_of_commit = |key: &&str| is_module(key, evidence.packer) && evidence.tree.has_own_path(key);
    has_new_script(published, previous) || has_new_dependency || keys(previous).difference(&keys(published)).any(is_module_of_commit)
}

/// Returns whether `published` has a script or a file that runs at installation or start-up, and that the `earlier` release lacks.
pub fn has_new_script(published: &Contents, earlier: &Contents) -> bool {
    let known = keys(earlier);
    published.fields().any(|field| field.effect.runs_unasked() && is_new(field, published, earlier))
        || published.members.iter().any(|file| file.is_automatic_hook() && !known.contains(file.key.as_str()))
}

fn is_new(field: &Field, published: &Contents, earlier: &Contents) -> bool {
    earlier.fields().all(|known| known.unstamped(&earlier.version) != field.unstamped(&published.version))
}

fn keys(package: &Contents) -> HashSet<&str> {
    package.members.iter().map(|file| file.key.as_str()).collect()
}
