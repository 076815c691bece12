//! Finds the releases whose rebuilds installed a flagged package, for its alert and its page.
//!
//! Their matches prove nothing about what that package has added to them, so they are its likeliest victims.

use quorate_proto::result::uncounted;
use quorate_proto::{Digest, Purl};
use quorate_report::advice::for_shell;
use quorate_tally::{Flag, Verdict};
use serde::Serialize;

use super::advisories::Bulletin;
use super::filter::is_alert;
use crate::store::{AffectedQuery, Store, StoreError};

/// The maximum number of releases that are listed, and of results that are read to find them.
const LISTED_MAX: usize = 20;
const RESULTS_READ_MAX: usize = 1_000;

/// The releases that were built with a package or a file.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct BuiltWith {
    /// The most recently built first. Never empty.
    pub(crate) releases: Vec<Purl>,
    /// Whether there may be more. The command finds all of them.
    pub(crate) truncated: bool,
    /// The command that requests their rebuilds without it.
    pub(crate) command: String,
}

impl BuiltWith {
    /// Returns `None` unless the verdict is an alert, and some build has used its release.
    pub(crate) fn of_verdict(store: &Store, verdict: &Verdict) -> Result<Option<Self>, StoreError> {
        let is_flagged = is_alert(verdict) && !verdict.flags.contains(&Flag::Drill);
        if is_flagged { Self::of_package(store, &verdict.artifact.slot.package) } else { Ok(None) }
    }

    /// Returns `None` if the advisory has a pattern for several packages, or if no build has used what it names.
    pub(crate) fn of_advisory(store: &Store, bulletin: &Bulletin) -> Result<Option<Self>, StoreError> {
        match (bulletin.digest(), bulletin.exactly().or_else(|| bulletin.family())) {
            (Some(digest), _) => Self::of_file(store, digest),
            (None, Some(package)) => Self::of_package(store, &package),
            (None, None) => Ok(None),
        }
    }

    /// Without a version, `package` stands for all of its releases.
    pub(crate) fn of_package(store: &Store, package: &Purl) -> Result<Option<Self>, StoreError> {
        let named = for_shell(&package.to_string());
        let without = if package.version().is_some() { &named } else { "RELEASE" };
        let query = AffectedQuery { purl: Some(package.clone()), ..AffectedQuery::default() };
        Self::find(store, query, &format!("--without {without} --affected --purl {named}"))
    }

    pub(crate) fn of_file(store: &Store, digest: Digest) -> Result<Option<Self>, StoreError> {
        let query = AffectedQuery { digest: Some(digest), ..AffectedQuery::default() };
        Self::find(store, query, &format!("--without RELEASE --affected --digest {digest}"))
    }

    fn find(store: &Store, query: AffectedQuery, options: &str) -> Result<Option<Self>, StoreError> {
        let query = AffectedQuery { limit: RESULTS_READ_MAX, ..query };
        let found = store.affected(&query)?;
        let mut releases = Vec::new();
        for statement in found.results.iter().map(|found| &found.statement) {
            let result = &statement.predicate;
            // The query also finds the results about the package itself.
            let is_named = |named: &Purl| {
                named.path() == result.package.path() && (named.version().is_none() || named.is_same_release(&result.package))
            };
            let is_itself = query.purl.as_ref().is_some_and(is_named) || query.digest == Some(statement.artifact().digest);
            let has_matched = result.outcome.reproduces() || uncounted::because(&result.assists).is_some();
            if has_matched && !is_itself && !result.is_ordered() && !releases.contains(&result.package) {
                releases.push(result.package.clone());
            }
        }
        let truncated = found.next.is_some() || releases.len() > LISTED_MAX;
        releases.truncate(LISTED_MAX);
        let command = format!("quorate incident order --key FILE --reason 'compromised build input' {options}");
        Ok((!releases.is_empty()).then_some(Self { releases, truncated, command }))
    }
}
