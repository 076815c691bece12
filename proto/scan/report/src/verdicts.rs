//! Weighs the advisories and the verdicts on a package's files, which gives the first reasons of the package's result.

use std::collections::BTreeSet;
use std::path::Path;

use quorate_lockfile::target::{Choice, Names};
use quorate_lockfile::{Entry, Target};
use quorate_proto::{Digest, PackageType, Purl, Timestamp};
use quorate_tally::advisories::Advisories;
use quorate_tally::conclusion::{Conclusion, Details};
use quorate_tally::decision::{Decision, Ground, Question, decide};
use quorate_tally::{Policy, State};

use crate::reason::Reason;
use crate::result::PackageResult;
use crate::row::{OtherFile, Outcome};
use crate::state::RowState;
use crate::substitute::Substitute;

/// What an audit knows about one package.
#[derive(Debug, Clone, Copy)]
pub struct Facts<'a> {
    /// The policy whose advisories count.
    pub policy: &'a Policy,
    /// The signed advisories.
    pub advisories: &'a Advisories,
    /// The conclusions about the files of its release, and about the files that it pins.
    pub known: &'a [Conclusion],
}

impl Facts<'_> {
    /// Divides a package's files. Names come from the entry, from `listed` by the registry, and from results.
    pub fn choice(self, entry: &Entry, target: &Target, listed: &Names) -> Choice {
        let is_of_release = |file: &Conclusion| {
            let other = &file.artifact.slot.package;
            entry.purl.as_ref().is_some_and(|own| file.artifact.slot.is_of(own) || own.is_same_release(other))
        };
        // One operator may claim any name for a file, so only a quorum says that it is for another machine.
        let seen = self.known.iter().filter(|file| file.state.is_seen() && is_of_release(file));
        let mut names = listed.clone();
        names.extend(seen.map(|file| (file.artifact.digest, file.artifact.slot.file.to_string())));
        let choice = target.choose(entry, &names);
        // An installer does not find the file of another release, and takes the next best one.
        let is_misled = self.known.iter().any(|file| choice.installed.contains(&file.artifact.digest) && !is_of_release(file));
        if is_misled { Choice::of_all(entry) } else { choice }
    }

    /// When a package's newest file was published. The later of the lock file's time and the operators' time counts, because anybody
    /// can edit a lock file.
    pub fn published(self, entry: &Entry, choice: &Choice) -> Option<Timestamp> {
        entry.published.max(self.published_by_operators(entry, choice))
    }

    /// The time of the newest file, if operators know the time of every file that may be installed.
    fn published_by_operators(self, entry: &Entry, choice: &Choice) -> Option<Timestamp> {
        // Without digests any file of the release may be installed, and somebody may have added one.
        let is_one_file = entry.purl.as_ref().is_some_and(Purl::has_one_file);
        if (entry.sha256().is_empty() && !is_one_file) || choice.unhashed > 0 {
            return None;
        }
        let is_known =
            |digest: &Digest| self.known.iter().any(|file| file.artifact.digest == *digest) && !self.is_of_other_release(entry, *digest);
        let installed = self.known.iter().filter(|file| !choice.apart.contains_key(&file.artifact.digest));
        let times: Option<Vec<_>> = installed.map(|file| file.published).collect();
        times.filter(|_| choice.installed.iter().all(is_known))?.into_iter().max()
    }

    /// Weighs the files that a target installs: those that `entry` pins, or else all known ones. Any other file of the release counts
    /// only if it is known to be bad. `file` is the dependency file.
    pub fn weigh(self, file: &str, entry: &Entry, choice: &Choice) -> PackageResult {
        let pinned = entry.sha256();
        let release = self.decide(entry, pinned.first().copied());
        let outside = Reason::outside(entry).map(|reason| PackageResult::new(entry, reason));
        // A folder of this machine is the user's own, whatever its name is, and Go does not download what it only looks at.
        let is_fetched = entry.is_toolchain() || outside.as_ref().is_none_or(|outside| outside.outcome() != Outcome::Ignored);
        if release.ground == Ground::Advisory && is_fetched {
            return of_decision(entry, release);
        }
        let known = self.known.iter().map(|known| known.artifact.digest).filter(|_| pinned.is_empty());
        let digests: BTreeSet<_> = choice.installed.iter().chain(choice.apart.keys()).copied().chain(known).collect();
        let verdicts = digests.into_iter().filter_map(|digest| Some((digest, self.verdict(entry, digest)?)));
        let (apart, installed): (Vec<_>, _) = verdicts.partition(|(digest, _)| choice.is_left_out || choice.apart.contains_key(digest));
        let other = |digest: &Digest| OtherFile {
            name: choice.apart.get(digest).cloned().flatten(),
            digest: *digest,
            state: apart.iter().find(|(own, _)| own == digest).map_or(RowState::Unknown, |(_, one)| one.state()).name().to_owned(),
        };
        let mut result = match outside {
            _ if choice.is_left_out => PackageResult::new(entry, Reason::ForOtherMachines),
            Some(result) => return result,
            None => self.of_installed(entry, choice, &installed),
        };
        if let Some((digest, bad)) = apart.iter().find(|(_, one)| is_bad(one)).filter(|_| result.outcome() != Outcome::Violated) {
            result = bad.clone();
            result.add(Reason::FileNotInstalled(other(digest).label()));
        }
        let flawless = apart.iter().filter(|(digest, one)| result.is_merely_unverified() && is_flawless(one) && pinned.contains(digest));
        result.instead = flawless
            .map(|(digest, _)| other(digest))
            .find_map(|found| Substitute::of(found.name.as_deref()?, found.digest, Path::new(file), entry.purl.as_ref()?.name()));
        let doubted = installed.iter().filter(|(_, one)| is_doubted(one)).chain(apart.iter().filter(|(_, one)| is_bad(one)));
        result.digests = doubted.map(|(digest, _)| *digest).collect();
        result.other_files = choice.apart.keys().filter(|digest| pinned.contains(digest)).map(other).collect();
        result
    }

    fn of_installed(self, entry: &Entry, choice: &Choice, verdicts: &[(Digest, PackageResult)]) -> PackageResult {
        let mut result = of_files(entry, choice, verdicts);
        // A verdict on other contents than `go.sum` pins says nothing good.
        match result.details.sum {
            Some(published) if entry.sums().any(|sum| sum != published) => result.add(Reason::WrongSum(published)),
            None if entry.sums().next().is_some() && result.outcome() == Outcome::Met => result.add(Reason::UnsignedSum),
            _ => {}
        }
        // A suspect file can be accepted, so it must not hide the wrong hash of another file.
        let is_final = result.outcome() == Outcome::Violated && result.state() != RowState::Verdict(State::Suspect);
        if let Some(published) = self.other_maven_file(entry).filter(|_| !is_final) {
            result.add(Reason::WrongHash(published));
        }
        result
    }

    /// Returns the digest that a quorum has seen under the name of one of a Maven entry's files, if the entry pins other bytes.
    fn other_maven_file(self, entry: &Entry) -> Option<Digest> {
        let pinned = entry.sha256();
        entry.maven_files().into_iter().filter(|_| !pinned.is_empty()).find_map(|name| {
            let is_it = |file: &&Conclusion| file.state.is_seen() && file.artifact.slot.file.as_str() == name;
            let own = self.known.iter().filter(is_it).filter(|file| entry.purl.as_ref().is_some_and(|own| file.artifact.slot.is_of(own)));
            let seen: BTreeSet<_> = own.map(|file| file.artifact.digest).collect();
            seen.first().copied().filter(|_| seen.is_disjoint(&pinned))
        })
    }

    /// Returns the result for one file, or `None` if nothing is known about that file.
    fn verdict(self, entry: &Entry, digest: Digest) -> Option<PackageResult> {
        let decision = self.decide(entry, Some(digest));
        match decision.ground {
            Ground::NoVerdict if decision.details.caveat.is_none() => None,
            Ground::OtherBytes(published) => other_bytes(entry, published),
            _ => Some(of_decision(entry, decision))
                .filter(|result| !self.is_of_other_release(entry, digest) || (result.outcome() != Outcome::Met && is_doubted(result))),
        }
    }

    /// Returns whether a pinned file is known only as that of another release. Its verdict may count against the entry, but not for it.
    fn is_of_other_release(self, entry: &Entry, digest: Digest) -> bool {
        // The files of these registries contain their package's name. A jar or an action can have several names.
        let names_itself = |own: &&Purl| matches!(own.kind(), Some(PackageType::Pypi | PackageType::Npm | PackageType::Cargo));
        let Some(own) = entry.purl.as_ref().filter(names_itself).filter(|own| own.version().is_some()) else { return false };
        self.known.iter().filter(|file| file.artifact.digest == digest).all(|file| !own.is_same_release(&file.artifact.slot.package))
    }

    fn decide(self, entry: &Entry, digest: Option<Digest>) -> Decision {
        let question = Question { package: entry.purl.as_ref(), file: None, digest };
        let mut advisories = self.advisories.against(self.policy, question);
        // An advisory may name an action by its commit, or by any version tag of that commit.
        for alias in entry.other_purls().filter(|_| entry.action().is_some()) {
            let mut further = self.advisories.against(self.policy, Question { package: Some(alias), ..question });
            further.retain(|notice| !advisories.contains(notice));
            advisories.append(&mut further);
        }
        decide(question, &advisories, self.known)
    }
}

impl PackageResult {
    /// Returns this result, unless `addressed` speaks against the release whose file name ends the entry's URL or path.
    #[must_use]
    pub fn or_addressed(self, entry: &Entry, mut addressed: Self) -> Self {
        if self.outcome() == Outcome::Violated || !is_bad(&addressed) {
            return self;
        }
        addressed.add(Reason::NamedByLocation(self.name(entry)));
        addressed
    }
}

fn of_decision(entry: &Entry, decision: Decision) -> PackageResult {
    let Decision { disposition, ground, reason: explanation, details, .. } = decision;
    let mut result =
        PackageResult::new(entry, Reason::Verdict { state: RowState::of_ground(ground), outcome: disposition.into(), explanation });
    result.details = details;
    result
}

/// Returns the result if `published` is known to be the file of the entry's release. `None` if the entry pins that file, or if the
/// release may have several files.
pub(crate) fn other_bytes(entry: &Entry, published: Digest) -> Option<PackageResult> {
    let pinned = entry.sha256();
    let is_other = entry.purl.as_ref().is_some_and(Purl::has_one_file) && !pinned.is_empty() && !pinned.contains(&published);
    is_other.then(|| PackageResult::new(entry, Reason::WrongHash(published)))
}

/// Weighs the verdicts on the installed files. Good verdicts on a release do not count for a file from an unusual host.
pub(crate) fn of_files(entry: &Entry, choice: &Choice, verdicts: &[(Digest, PackageResult)]) -> PackageResult {
    let mut result = worst(choice, verdicts).unwrap_or_else(|| PackageResult::new(entry, Reason::NoVerdict));
    let unusual = entry.other_host().map(|host| Reason::UnusualHost(host.to_owned()));
    let origin = unusual.or_else(|| Some(Reason::UnknownIndex(entry.other_index()?.to_owned())));
    if let Some(origin) = origin.filter(|_| result.outcome() != Outcome::Violated) {
        result.add(origin);
    }
    result
}

/// Returns the worst verdict. Each file that the target may install must have one, because any of them could be tampered with.
fn worst(choice: &Choice, verdicts: &[(Digest, PackageResult)]) -> Option<PackageResult> {
    let results = || verdicts.iter().map(|(_, one)| one);
    let gravity = |one: &&PackageResult| {
        let Details { caveat, severity, departure, .. } = one.details;
        (one.outcome(), one.is_compromised(), caveat, severity, departure)
    };
    let mut worst = results().max_by_key(gravity)?.clone();
    // A verified file can hold the package longer than the one with the worst state.
    let departing = results().max_by_key(|one| (one.details.departure, one.details.public_since))?;
    if worst.outcome() != Outcome::Violated && worst.details.adopt_departure(&departing.details) {
        worst.add(Reason::SignalInOtherFile(departing.sentence()));
    }
    worst.details.sources = results().flat_map(|one| &one.details.sources).copied().collect();
    let judged: BTreeSet<_> = verdicts.iter().map(|(digest, _)| *digest).collect();
    let missing = choice.installed.difference(&judged).count() + choice.unhashed;
    if missing > 0 && worst.outcome() == Outcome::Met {
        worst.add(Reason::MissingFiles { missing, all: choice.installed.len() + choice.unhashed });
    }
    Some(worst)
}

/// Returns whether a file is verified, and nothing holds it back.
fn is_flawless(file: &PackageResult) -> bool {
    file.outcome() == Outcome::Met && file.state().is_verified() && file.details.caveat.is_none() && file.details.departure.is_none()
}

/// Returns whether a file is flagged, or has a risk signal.
fn is_doubted(file: &PackageResult) -> bool {
    is_bad(file) || !file.details.may_pass_as_unknown() || file.details.departure.is_some()
}

/// Returns whether something speaks against a file, besides a lack of evidence that the policy forbids.
fn is_bad(file: &PackageResult) -> bool {
    file.outcome() == Outcome::Violated && !file.state().is_undecided()
}
