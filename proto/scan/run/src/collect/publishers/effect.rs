//! Combines the publishers' attestations with the scan's own conclusions.
//!
//! A match counts only for the very same bytes, and removes nothing that the scan has found. A finding about any file of a release counts
//! against all of its files, because whoever changed one of them could change the others too.

use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_inspect::inspector::changes::FileStatus;
use quorate_lockfile::Entry;
use quorate_proto::Digest;
use quorate_proto::account::Account;
use quorate_proto::track_record::{Departure, TrackRecord};
use quorate_report::PublisherResult;
use quorate_tally::conclusion::{Caveat, Conclusion, Details};
use quorate_tally::cooldown::CooldownFacts;
use quorate_tally::{Disposition, State};

use super::{AttestedFile, Counts, Imported, Objection};
use crate::collect::findings::CheckedFile;
use crate::select::public::is_public;

/// What the publishers' attestations have changed about one package.
#[derive(Default)]
pub(crate) struct ImportEffect {
    /// The attested files that the scan has a conclusion for, and those with an objection.
    pub(crate) files: Vec<Arc<AttestedFile>>,
    /// The files that are verified only by the publishers' rebuilds.
    pub(crate) verified: BTreeSet<Digest>,
    /// Whether the package is stopped by an objection, and not also by a finding of the scan itself.
    pub(crate) is_only_objection: bool,
    /// Whether the objection is all that is known about the package, because its comparison has failed. Nobody can accept it then.
    pub(crate) lacks_comparison: bool,
}

impl Imported {
    /// Applies the attestations about the package of `entry` to `known`, the scan's results for the files of its release.
    pub(crate) fn apply(&self, entry: &Entry, known: &mut Vec<CheckedFile>) -> ImportEffect {
        let spellings: BTreeSet<_> = entry.purl.iter().chain(known.iter().map(|file| &file.conclusion.artifact.slot.package)).collect();
        let attested = spellings.into_iter().filter_map(|package| self.releases.get(package)).flatten();
        let attested = attested.map(|counts| counts.applying(known));
        // A private package has nothing in common with the public one of the same name, unless the bytes are the same.
        let applies = |file: &&Arc<AttestedFile>| {
            known.iter().any(|own| own.digest() == file.digest()) || (file.objection.is_some() && is_public(entry))
        };
        let mut effect = ImportEffect { files: attested.filter(applies).cloned().collect(), ..ImportEffect::default() };

        let gravest = effect.files.iter().filter_map(|file| Some((file.objection?, file))).max_by_key(|(objection, _)| *objection);
        if let Some((objection, file)) = gravest {
            effect.is_only_objection = !known.iter().any(|own| has_finding(&own.conclusion));
            // The objection must also stop a package whose comparison has failed.
            effect.lacks_comparison = known.is_empty();
            if effect.lacks_comparison {
                let details = Details { sum: file.conclusion.details.sum, ..Details::default() };
                known.push(CheckedFile::of_others(Conclusion {
                    state: State::Unverified,
                    disposition: Disposition::NotEnoughEvidence,
                    details,
                    ..file.conclusion.clone()
                }));
            }
            for own in known.iter_mut() {
                object(&mut own.conclusion, objection, file);
            }
        }
        for CheckedFile { conclusion: own, .. } in known {
            let Some(file) = effect.files.iter().find(|file| file.digest() == own.artifact.digest) else { continue };
            // A Go module is never built, and its comparison covers all of its files.
            if file.is_verified && own.state.is_undecided() && !has_finding(own) && own.details.sum.is_none() {
                verify(own, file);
                effect.verified.insert(own.artifact.digest);
            }
            let weight = file.signals.iter().map(|signal| signal.weight).max();
            own.details.departure = own.details.departure.max(weight);
        }
        effect
    }
}

impl Counts {
    /// Chooses the count that applies. Maintainers often push the tag after the upload, and a publisher looks again only in its next run.
    ///
    /// A late tag says nothing about generated code, so such a package stays on hold until the publishers have rebuilt it.
    fn applying(&self, known: &[CheckedFile]) -> &Arc<AttestedFile> {
        let has_commit = |account: &Account| account.commit.is_some() && !account.awaits_commit() && !account.conclusion.accuses();
        let own = known.iter().find(|file| file.digest() == self.all.digest() && file.account().is_some_and(has_commit));
        let Some((pushed, own)) = self.since_the_push.as_ref().zip(own) else { return &self.all };
        let is_checked = own.code.as_ref().is_some_and(|code| code.worst.status() < FileStatus::Unchecked);
        if is_checked || pushed.without.is_verified || pushed.without.objection.is_some() { &pushed.without } else { &pushed.holding }
    }
}

impl ImportEffect {
    /// Returns the risk signals that the publishers have found in the file with this digest.
    pub(crate) fn signals(&self, digest: Digest) -> impl Iterator<Item = &Departure> {
        self.files.iter().filter(move |attested| attested.digest() == digest).flat_map(|attested| &attested.signals)
    }

    /// Adds those risk signals to the ones of each file's own comparison.
    pub(crate) fn with_signals(&self, mut files: Vec<CheckedFile>) -> Vec<CheckedFile> {
        for file in &mut files {
            let Some(account) = file.evidence.as_mut().and_then(|evidence| evidence.account.as_mut()) else { continue };
            for signal in self.signals(file.conclusion.artifact.digest) {
                let own = &mut account.track_record.get_or_insert_with(TrackRecord::default).departures;
                // Unlike a signed record, this list has no limit, so a publisher cannot crowd out a signal of the scan.
                if !own.iter().any(|own| own.kind == signal.kind && own.subject == signal.subject && own.weight >= signal.weight) {
                    own.push(signal.clone());
                }
            }
        }
        files
    }

    /// Adds those risk signals to a file's cooldown. A file that a network has answered for has no comparison that could carry them.
    pub(crate) fn cooldown(&self, file: &CheckedFile, mut facts: CooldownFacts) -> CooldownFacts {
        facts.signals.extend(self.signals(file.conclusion.artifact.digest).map(|signal| signal.kind));
        facts
    }

    pub(crate) fn objection(&self) -> Option<Objection> {
        self.files.iter().filter_map(|file| file.objection).max()
    }
}

impl AttestedFile {
    pub(crate) const fn digest(&self) -> Digest {
        self.conclusion.artifact.digest
    }

    /// Returns the names of the publishers with this result.
    pub(crate) fn publishers_with(&self, result: PublisherResult) -> Vec<&str> {
        self.votes.iter().filter(|vote| vote.result == result).map(|vote| vote.publisher.as_str()).collect()
    }

    /// Names the publishers on each side, for the formats that have one line for each package.
    fn sides(&self) -> String {
        let words = [
            (PublisherResult::Mismatch, "does not match its source"),
            (PublisherResult::TooDifferent, "differs too widely from its rebuild"),
            (PublisherResult::Match, "matches its rebuild"),
        ];
        let sides = words.into_iter().map(|(result, words)| (words, self.publishers_with(result))).filter(|(_, names)| !names.is_empty());
        sides.map(|(words, names)| format!("{words} according to {}", names.join(", "))).collect::<Vec<_>>().join("; ")
    }
}

/// Returns whether something stops a file at any age.
fn has_finding(file: &Conclusion) -> bool {
    file.disposition == Disposition::Violated || !file.details.may_pass_by_age()
}

fn object(own: &mut Conclusion, objection: Objection, attested: &AttestedFile) {
    // A rebuild that could not tell what is new says nothing against one that matches.
    if own.disposition == Disposition::Violated || (objection == Objection::TooDifferent && own.state.is_verified()) {
        return;
    }
    own.reason = if has_finding(own) { format!("{}; {}", own.reason, attested.sides()) } else { attested.sides() };
    if objection == Objection::Quorum {
        own.state = attested.conclusion.state;
        own.disposition = Disposition::Violated;
        own.details.severity = attested.conclusion.details.severity;
    } else {
        let caveat = if objection == Objection::Finding { Caveat::Accused } else { Caveat::TooDifferent };
        own.disposition = Disposition::NotEnoughEvidence;
        own.details.caveat = own.details.caveat.max(Some(caveat));
    }
}

/// Marks a file as rebuilt. Its upload time, its risk signals and its caveat stay as the scan has found them.
fn verify(own: &mut Conclusion, attested: &AttestedFile) {
    own.state = attested.conclusion.state;
    own.disposition = Disposition::Met;
    own.details.sources.clone_from(&attested.conclusion.details.sources);
    own.reason = attested.sides();
}
