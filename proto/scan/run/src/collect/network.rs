//! Holds what a network's operators have attested about a project's packages, whether it comes from a coordinator or from a pack.
//!
//! SPEC decision: A scan with a network.

pub mod lookup;
mod moves;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use anyhow::Context as _;
use quorate_lockfile::Entry;
use quorate_lockfile::target::Choice;
use quorate_manual::say;
use quorate_proto::account::{self, Account};
use quorate_proto::track_record::{DepartureKind, Weight};
use quorate_proto::{ArtifactId, ArtifactSlot, Digest, Purl, Timestamp};
use quorate_report::text::{count, plain};
use quorate_report::{NetworkCheck, NetworkSource};
use quorate_tally::advisories::Advisories;
use quorate_tally::comparisons::{ComparisonAnswer, ComparisonVerdict};
use quorate_tally::conclusion::Conclusion;
use quorate_tally::pack::PackError;
use quorate_tally::{Pack, Policy};

use super::findings::{CheckedFile, CheckedRelease, Evidence};
use crate::select::project::Packages;
use crate::select::public::public_releases;
use crate::settings::advice::Advice;
use crate::work::failure::Failure;
use lookup::{KnownRelease, NetworkAnswer, NetworkLookup, NetworkQuery};

/// What a coordinator or a pack knows about the project's releases. The default value knows nothing.
#[derive(Default)]
pub(crate) struct Network {
    releases: BTreeMap<Purl, KnownRelease>,
    /// What the report says about the lookup. `None` if the user has configured neither a coordinator nor a pack.
    pub(crate) check: Option<NetworkCheck>,
}

/// The operators' finding against files that this machine has not found itself.
pub(crate) struct Flag {
    /// The names of the operators in the policy.
    pub(crate) operators: BTreeSet<String>,
    pub(crate) files: BTreeSet<Digest>,
}

impl Network {
    /// Looks `packages` up in the user's pack or, without one, at the `coordinator`. Adds the coordinator's declarations to `advice`.
    ///
    /// A coordinator that fails is no error, because the scan can compare the packages itself.
    pub(crate) async fn ask(packages: Packages, advice: &mut Advice, coordinator: Option<&dyn NetworkLookup>) -> anyhow::Result<Self> {
        let packages = moves::with_moving_tags(packages);
        match (&advice.pack, coordinator) {
            (Some(pack), _) => Self::of_pack(&packages, pack, &advice.policy).context("reading the pack"),
            (None, Some(coordinator)) => Ok(Self::of_coordinator(packages, advice, coordinator).await),
            (None, None) => Ok(Self::default()),
        }
    }

    fn of_pack(packages: &Packages, pack: &Pack, policy: &Policy) -> Result<Self, PackError> {
        let mut network = Self { check: Some(NetworkCheck::new(NetworkSource::Pack)), ..Self::default() };
        for (package, entries) in packages {
            let mut known = KnownRelease { conclusions: pack.files_of(package)?, ..KnownRelease::default() };
            // A pinned digest that the release does not have may be that of a bad file with another name. That does not hold
            // for an action, whose commit is not to blame for a fork or for a tag that was moved onto it.
            for digest in entries.iter().filter(|entry| entry.action().is_none()).flat_map(Entry::sha256) {
                if known.conclusions.iter().all(|file| file.artifact.digest != digest) {
                    known.conclusions.extend(pack.files_with(digest)?);
                }
            }
            for file in &known.conclusions {
                if let Some(facts) = pack.cooldown_of(&file.artifact)? {
                    known.cooldowns.insert(file.artifact.clone(), facts);
                }
            }
            known.comparisons = pack.comparisons_of(policy, package)?.into_iter().map(|file| file.verdict).collect();
            network.insert(package.clone(), known);
        }
        Ok(network)
    }

    async fn of_coordinator(packages: Packages, advice: &mut Advice, coordinator: &dyn NetworkLookup) -> Self {
        let releases = public_releases(packages).await;
        let answer = match advice.policy_file.clone() {
            Some((policy, _)) => coordinator.look_up(&NetworkQuery { policy, releases: releases.clone() }).await,
            None => NetworkAnswer::failed("a coordinator is configured, but no policy was found: pass --policy FILE".to_owned()),
        };
        let mut check = NetworkCheck::new(NetworkSource::Network);
        check.lacks_advisories = answer.advisories.is_none() && Advisories::can_be_signed(&advice.policy);
        check.rejected = answer.rejected;
        check.error = answer.error;
        tell_problems(&check);

        advice.advisories = Arc::new(answer.advisories.unwrap_or(answer.kept_advisories).into_iter().collect());
        advice.set_vouches(&answer.vouches);
        let mut network = Self { check: Some(check), ..Self::default() };
        for (package, known) in releases.into_iter().zip(answer.releases) {
            network.insert(package, known);
        }
        network
    }

    fn insert(&mut self, package: Purl, mut known: KnownRelease) {
        // A pack must work offline, so its verdicts count even if they say nothing about the code.
        let is_decisive = |file: &Conclusion| file.is_decisive() || (file.state.is_seen() && self.source() == Some(NetworkSource::Pack));
        known.conclusions.retain(|file| is_decisive(file) && !known.comparisons.iter().any(|compared| compared.supersedes(file)));
        self.releases.insert(package, known);
    }

    /// Returns whether evidence that cannot replace a comparison on this machine counts after that comparison's `failure`.
    ///
    /// Evidence without a commit says nothing about the code. It counts only if it is in a pack and this machine cannot get the package,
    /// because a pack is meant to work offline.
    fn may_stand_in(&self, has_commit: bool, failure: &Failure) -> bool {
        has_commit || (self.source() == Some(NetworkSource::Pack) && failure.lacks_package())
    }

    /// Removes the verdicts that must not let a release pass after its comparison on this machine has failed.
    pub(crate) fn remove_weak_verdicts(&self, release: &mut CheckedRelease) {
        let Some(failure) = &release.failure else { return };
        release.files.retain(|file| !file.is_undecided_by_others() || self.may_stand_in(file.conclusion.has_commit(), failure));
    }

    pub(crate) fn source(&self) -> Option<NetworkSource> {
        self.check.as_ref().map(|check| check.source)
    }

    /// Returns whether any result about the release counts.
    pub(crate) fn knows(&self, package: &Purl) -> bool {
        !self.conclusions(package).is_empty() || !self.comparisons(package).is_empty()
    }

    /// Returns the release's verdicts from rebuilds that count.
    pub(crate) fn conclusions(&self, package: &Purl) -> &[Conclusion] {
        self.releases.get(package).map_or(&[], |known| &known.conclusions)
    }

    /// Returns the verdicts from rebuilds on the release's files that have this digest.
    pub(crate) fn rebuild_verdicts(&self, package: &Purl, digest: Digest) -> impl Iterator<Item = &Conclusion> {
        self.conclusions(package).iter().filter(move |file| file.artifact.digest == digest)
    }

    /// Returns whether a file has a verdict from rebuilds.
    pub(crate) fn has_rebuild_verdict(&self, package: &Purl, digest: Digest) -> bool {
        self.rebuild_verdicts(package, digest).next().is_some()
    }

    /// Returns what an operator's rebuild has found in a flagged file.
    pub(crate) fn objection(&self, package: &Purl, digest: Digest) -> Option<&Evidence> {
        self.releases.get(package)?.objections.get(&digest)
    }

    fn comparisons(&self, package: &Purl) -> &[ComparisonVerdict] {
        self.releases.get(package).map_or(&[], |known| &known.comparisons)
    }

    pub(crate) fn comparison(&self, package: &Purl, artifact: &ArtifactId) -> Option<&ComparisonVerdict> {
        self.comparisons(package).iter().find(|verdict| verdict.artifact == *artifact)
    }

    /// Returns whether any operator's comparison flags any file of the release.
    pub(crate) fn has_objection(&self, package: &Purl) -> bool {
        self.comparisons(package).iter().any(|verdict| verdict.objections().next().is_some())
    }

    /// Returns the release's files that a quorum has compared with a commit, and found nothing in. There are none if an operator objects to
    /// one of its files, because whoever changed that file could have changed the others too.
    ///
    /// After a `failure` of the comparison on this machine, those of earlier versions of Quorate count too.
    pub(crate) fn undisputed(&self, package: &Purl, failure: Option<&Failure>) -> Vec<&ComparisonVerdict> {
        if self.has_objection(package) {
            return Vec::new();
        }
        let counts = |verdict: &ComparisonVerdict, answer| {
            verdict.is_conclusive || failure.is_some_and(|failure| self.may_stand_in(answer == ComparisonAnswer::Checked, failure))
        };
        self.comparisons(package).iter().filter(|verdict| verdict.undisputed().is_some_and(|answer| counts(verdict, answer))).collect()
    }

    /// Returns the finding if the operators' comparisons hold a file that may be installed, and this machine has found nothing in that
    /// file. `files` are those that have a result.
    pub(crate) fn flag(&self, package: &Purl, files: &[CheckedFile], choice: &Choice) -> Option<Flag> {
        let is_any_file = files.is_empty() && choice.installed.is_empty();
        let mut flag = Flag { operators: BTreeSet::new(), files: BTreeSet::new() };
        for verdict in self.comparisons(package).iter().filter(|verdict| verdict.holds_file()) {
            let digest = verdict.artifact.digest;
            let own = files.iter().find(|file| file.digest() == digest);
            let may_be_installed = is_any_file || own.is_some() || choice.installed.contains(&digest);
            // If this machine has the finding too, its own rules and the user's approvals decide.
            let is_found_here = own.and_then(CheckedFile::account).is_some_and(has_finding);
            let is_settled = self.conclusions(package).iter().any(|rebuilt| verdict.is_settled_by(rebuilt));
            if may_be_installed && !is_found_here && !is_settled {
                flag.operators.extend(verdict.objections().map(|vote| vote.name.clone()));
                flag.files.insert(digest);
            }
        }
        (!flag.operators.is_empty()).then_some(flag)
    }

    /// Returns the digests that a quorum has seen in an action's slot, without those that its tag is known to have moved to.
    fn untainted_digests(&self, slot: &ArtifactSlot) -> BTreeSet<Digest> {
        let rebuilt = self.conclusions(&slot.package).iter().filter(|file| file.state.is_seen());
        let rebuilt = rebuilt.filter(|file| !file.is_moved_tag()).map(|file| &file.artifact);
        // Without a build, a move is the only reason to flag the commit of a version tag.
        let is_untainted = |verdict: &&ComparisonVerdict| verdict.state.is_some_and(|answer| answer != ComparisonAnswer::Flagged);
        let compared = self.comparisons(&slot.package).iter().filter(is_untainted).map(|verdict| &verdict.artifact);
        rebuilt.chain(compared).filter(|artifact| artifact.slot == *slot).map(|artifact| artifact.digest).collect()
    }

    /// Returns the time by which, according to a quorum of source comparisons, a file was public.
    pub(crate) fn public_since(&self, package: &Purl, digest: Digest) -> Option<Timestamp> {
        self.comparisons(package).iter().filter(|verdict| verdict.artifact.digest == digest).find_map(|verdict| verdict.public_since)
    }

    /// Returns the checksums other than SHA-256 that a quorum has stated for a file, if it has stated any.
    pub(crate) fn checksums(&self, package: &Purl, digest: Digest) -> Option<&BTreeSet<String>> {
        let of_file = self.comparisons(package).iter().filter(|verdict| verdict.artifact.digest == digest);
        of_file.map(|verdict| &verdict.checksums).find(|checksums| !checksums.is_empty())
    }

    /// Returns the kinds of risk signal behind `file`, a conclusion that follows from the operators' attestations.
    pub(crate) fn signals_of(&self, package: &Purl, file: &Conclusion) -> Option<BTreeSet<DepartureKind>> {
        if file.details.departure.is_none() {
            None
        } else if self.has_rebuild_verdict(package, file.artifact.digest) {
            Some(self.releases.get(package)?.cooldowns.of_files([file])?.signals)
        } else {
            Some(self.comparison(package, &file.artifact)?.signals.clone())
        }
    }
}

/// Returns whether a source comparison has found what operators flag a file for.
fn has_finding(account: &Account) -> bool {
    account.conclusion.accuses()
        || account.conclusion == account::Conclusion::TooDifferent
        || account.departure() == Some(Weight::Downgraded)
}

fn tell_problems(check: &NetworkCheck) {
    if let Some(error) = &check.error {
        say!("note: the network is not used, except for findings that were verified earlier: {}", plain(error));
    }
    if check.rejected > 0 {
        say!("note: the coordinator has sent {} that did not verify, which the scan ignores", count(check.rejected, "attestation"));
    }
}
