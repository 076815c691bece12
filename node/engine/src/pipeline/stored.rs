//! Keeps results of builds in the cache, so that they are not made again. A failure of the cache only costs another build.

use std::fmt::{Debug, Display};

use quorate_inspect::release::Release;
use quorate_inspect::source::Candidate;
use quorate_proto::account::Account;
use quorate_proto::result::{Source, uncounted};
use quorate_proto::{Digest, Purl};
use quorate_registries::cache::Cache;

use super::recipes::Supplied;
use crate::finding::{Finding, builder};

/// A match whose result waits for an input or a tag.
pub(super) struct WaitingMatch<'c>(Place<'c>);

/// The rebuild of a release, as the control of later releases.
pub(super) struct StoredControl<'c>(Place<'c>);

/// The name of the attempt that has last matched a package.
pub(super) struct MatchingAttempt<'c>(Place<'c>);

struct Place<'c> {
    cache: &'c Cache,
    name: String,
}

impl<'c> Place<'c> {
    fn new(cache: &'c Cache, kind: &str, key: impl Debug) -> Self {
        let key = format!("{:?}", (builder().version, key));
        Self { cache, name: format!("{kind}-{}", Digest::of(key.as_bytes()).to_hex()) }
    }

    /// Returns the place for the builds of one file by one recipe.
    fn of_build<F>(cache: &'c Cache, kind: &str, release: &Release<F>, recipe: Option<&Supplied>, from: impl Debug) -> Self {
        let Release { package, file, digest, registry, settings, way, .. } = release;
        let recipe = recipe.map(|supplied| supplied.recipe.digest());
        Self::new(cache, kind, (package, file, digest, registry.published_at, settings, way, recipe, from))
    }

    fn finding(&self) -> Option<Finding> {
        serde_json::from_slice(&self.cache.own_derived_bytes(&self.name)?).ok()
    }

    fn set(&self, bytes: Option<Vec<u8>>) {
        let _ = match bytes {
            Some(bytes) => self.cache.put_own_derived(&self.name, &[&bytes]),
            None => std::fs::remove_file(self.cache.derived(&self.name)),
        };
    }
}

impl<'c> WaitingMatch<'c> {
    pub(super) fn of<F>(cache: &'c Cache, release: &Release<F>, recipe: Option<&Supplied>, candidates: &[Candidate]) -> Self {
        let sources: Vec<_> = candidates.iter().map(|candidate| &candidate.source).collect();
        Self(Place::of_build(cache, "match", release, recipe, sources))
    }

    /// Returns the finding of the earlier build, if there is one.
    pub(super) fn read<F>(&self, release: &Release<F>) -> Option<Finding> {
        Some(Finding { registry: release.registry.clone(), ..self.0.finding()? })
    }

    /// Keeps the finding of the build if `result` will be checked again, and removes it otherwise.
    pub(super) fn update(&self, built: &Finding, result: &Finding) {
        let is_waiting = uncounted::recheck_at(&result.assists).is_some() || result.account.as_deref().is_some_and(Account::awaits_tag);
        self.0.set(serde_json::to_vec(built).ok().filter(|_| is_waiting && built.outcome.reproduces()));
    }
}

impl<'c> StoredControl<'c> {
    /// `host` is the digest of this machine's packages, because a control shows only what the same machine can reproduce.
    pub(super) fn of<F>(cache: &'c Cache, release: &Release<F>, recipe: Option<&Supplied>, source: &Source, host: Digest) -> Self {
        Self(Place::of_build(cache, "control", release, recipe, (&source.commit, host)))
    }

    /// Returns the finding, if the cache still has the file that shows its differences.
    pub(super) fn read(&self) -> Option<Finding> {
        let has_file = |finding: &Finding| finding.outcome.rebuilt().is_some_and(|rebuilt| self.0.cache.get(rebuilt.digest).is_some());
        self.0.finding().filter(|finding| finding.outcome.reproduces() || has_file(finding))
    }

    pub(super) fn keep(&self, finding: &Finding) {
        if finding.outcome.rebuilt().is_some() {
            let mut small = Finding { blobs: Vec::new(), intermediates: None, ..finding.clone() };
            small.provenance.iter_mut().for_each(|found| found.predicate.build_definition.resolved_dependencies.clear());
            self.0.set(serde_json::to_vec(&small).ok());
        }
    }
}

impl<'c> MatchingAttempt<'c> {
    pub(super) fn of(cache: &'c Cache, package: &Purl) -> Self {
        Self(Place::new(cache, "attempt", package.without_version()))
    }

    /// Returns the one of `attempts` that has matched.
    pub(super) fn among<A: Display>(&self, attempts: Vec<A>) -> Option<A> {
        let name = self.0.cache.own_derived_bytes(&self.0.name)?;
        attempts.into_iter().find(|attempt| attempt.to_string().as_bytes() == name)
    }

    /// Remembers an attempt. `None` forgets the earlier one, because the usual first attempt has matched.
    pub(super) fn set(&self, attempt: Option<&impl Display>) {
        self.0.set(attempt.map(|attempt| attempt.to_string().into_bytes()));
    }
}
