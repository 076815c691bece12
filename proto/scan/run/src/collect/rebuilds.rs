//! Asks for rebuilds, and combines their results with the source comparisons.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

use anyhow::Context as _;
use futures::future::LocalBoxFuture;
use quorate_lockfile::Entry;
use quorate_lockfile::project::Item;
use quorate_proto::result::Outcome;
use quorate_proto::{Digest, Purl};
use quorate_registries::cache::Cache;
use quorate_tally::advisories::Notice;
use quorate_tally::{Disposition, Policy, State};
use serde::{Deserialize, Serialize};

use super::findings::{CheckedFile, CheckedRelease, Evidence, Findings, conclusions};
use super::known::KnownProject;
use crate::select::files::{self, ChosenFile};
use crate::select::project::{Packages, Project};
use crate::settings::advice::Advice;

/// Rebuilds packages in a sandbox. `quorate-node` does that itself, and `quorate` sends it a [`RebuildList`].
pub trait Rebuilder {
    /// Rebuilds the wanted packages. Returns `None` if there was nothing to do.
    fn rebuild<'a>(&'a self, request: RebuildRequest<'a>) -> LocalBoxFuture<'a, anyhow::Result<Option<Rebuilt>>>;
}

/// The packages to rebuild, with what the scan knows about them.
pub struct RebuildRequest<'a> {
    /// The project.
    pub known: &'a Arc<KnownProject>,
    /// The releases to rebuild.
    pub wanted: Packages,
    pub(crate) findings: &'a Findings,
    pub(crate) cache: &'a Cache,
}

/// A [`RebuildRequest`] for another process, which reads no dependency file and asks no coordinator.
#[derive(Serialize, Deserialize)]
pub struct RebuildList {
    /// The releases to rebuild.
    pub wanted: Vec<WantedRelease>,
    /// All releases of the project. The results of earlier rebuilds count for them too.
    pub releases: BTreeSet<Purl>,
    /// Whether the existing verdicts come from a pack, as opposed to a coordinator.
    pub has_pack: bool,
    /// The arguments with which `quorate audit` checks the same packages.
    pub audit_arguments: Vec<String>,
    /// The text of the user's policy.
    policy: Option<String>,
    /// The envelopes of the signed approvals.
    vouches: Vec<String>,
    /// The signed advisories, which may be about the inputs of a build.
    #[serde(default)]
    advisories: Vec<Notice>,
}

/// The files of one release that are to be rebuilt.
#[derive(Debug, Serialize, Deserialize)]
pub struct WantedRelease {
    /// The release.
    pub package: Purl,
    /// Each file, with its digest if the registry lists the release's files.
    pub files: Vec<(ChosenFile, Option<Digest>)>,
    /// The digests of the files that would be installed, as far as they are known.
    pub installed: BTreeSet<Digest>,
    /// The files that already have a verdict from others.
    pub given: BTreeSet<Digest>,
    /// Whether the release must be downloaded even if it has a result.
    pub lacks_bytes: bool,
}

/// The results of rebuilds on this machine, including earlier ones.
#[derive(Serialize, Deserialize)]
pub struct Rebuilt {
    /// The results for all releases of the project.
    pub findings: Findings,
    /// The digest of the policy in which this machine is the only operator.
    pub policy: Digest,
}

impl RebuildRequest<'_> {
    /// Lists the files to rebuild. `paths` are the dependency files that the user has named.
    pub fn to_list(&self, paths: &[PathBuf]) -> RebuildList {
        let project = &self.known.project;
        RebuildList {
            wanted: self.wanted.iter().map(|(package, entries)| self.wanted_release(package, entries)).collect(),
            releases: project.packages().into_keys().collect(),
            has_pack: project.advice.pack.is_some(),
            audit_arguments: audit_arguments(project, paths),
            policy: project.advice.policy_file.as_ref().map(|(_, text)| text.clone()),
            vouches: project.advice.vouches.iter().map(|vouch| String::from_utf8_lossy(vouch.bytes()).into_owned()).collect(),
            advisories: project.advice.advisories.signed().cloned().collect(),
        }
    }

    fn wanted_release(&self, package: &Purl, entries: &[Entry]) -> WantedRelease {
        let release = self.findings.get(package).cloned().unwrap_or_default();
        let known = conclusions(&release.files);
        let installed = files::installed(entries, |entry| self.known.project.choice(entry, &known, &release.names));
        let is_unlisted = release.names.is_empty();
        let files = match files::without_index(package, entries) {
            Ok(Some(chosen)) => chosen.into_iter().map(|name| (name, None)).collect(),
            // After an outage of the index, a rebuild of the default file would say nothing about the file that is installed.
            Ok(None) if is_unlisted && release.failure.as_ref().is_some_and(|failure| failure.is_outage) => Vec::new(),
            // The index publishes no digests.
            Ok(None) if is_unlisted && installed.is_empty() => vec![(None, None)],
            Ok(None) => {
                let listed = release.names.iter().filter(|(digest, _)| installed.contains(digest));
                listed.filter_map(|(digest, name)| Some((Some(name.parse().ok()?), Some(*digest)))).collect()
            }
            // The source comparison has reported the same error.
            Err(_) => Vec::new(),
        };
        // If nothing pins the file, a stored result must be about the bytes that this scan has seen, and not only about their version.
        let seen = release.files.iter().filter(|file| file.evidence.is_some()).map(CheckedFile::digest);
        let installed = if installed.is_empty() { seen.collect() } else { installed };
        let lacks_bytes = self.known.lacks_bytes(package, &known, self.cache);
        WantedRelease { package: package.clone(), files, installed, given: self.known.given_digests(package), lacks_bytes }
    }
}

impl RebuildList {
    /// Returns the user's policy, and the signed approvals and advisories.
    pub fn advice(&self) -> anyhow::Result<Advice> {
        let policy = self.policy.as_deref().map(Policy::parse).transpose().context("reading the policy")?;
        let mut advice = Advice::of(policy.unwrap_or_else(Policy::without_operators));
        advice.set_vouches(&self.vouches);
        advice.advisories = Arc::new(self.advisories.iter().cloned().collect());
        Ok(advice)
    }
}

/// Returns the arguments with which `quorate audit` checks the same files against the results of rebuilds.
pub fn audit_arguments(project: &Project, paths: &[PathBuf]) -> Vec<String> {
    // The results name only the files that were rebuilt.
    let is_nameless = |Item { entry, .. }: &Item| entry.lacks_names() && entry.sha256().len() > 1;
    let needs_index = project.target.name().is_some() && project.items.iter().any(is_nameless);
    // That form of the scan takes no package names.
    paths
        .iter()
        .filter(|path| path.exists())
        .map(|path| path.display().to_string())
        .chain(needs_index.then(|| "--ask-index".to_owned()))
        .collect()
}

/// Replaces the source comparisons of a release with its rebuilds, where those tell at least as much.
pub(super) fn combine(compared: &mut CheckedRelease, mut rebuilt: CheckedRelease) {
    // After an outage the scan does not know what the registry serves now, so a stored result may be about a file that has been replaced.
    if compared.failure.as_ref().is_some_and(|failure| !failure.yields_to_rebuild()) {
        let was_compared = |file: &CheckedFile| compared.files.iter().any(|own| own.digest() == file.digest());
        rebuilt.files.retain(|file| file.conclusion.disposition == Disposition::Violated || was_compared(file));
    }
    let is_interrupted = rebuilt.failure.as_ref().is_some_and(|failure| failure.is_outage);
    compared.failure = rebuilt.failure.or(compared.failure.take().filter(|_| rebuilt.files.is_empty()));
    let comparisons = std::mem::take(&mut compared.files);
    for file in rebuilt.files {
        let comparison = comparisons.iter().find(|own| own.digest() == file.digest() && own.evidence.is_some());
        let attested = || comparisons.iter().find(|own| own.digest() == file.digest());
        let earlier = comparison.or_else(attested);
        compared.files.extend(replacing(file, earlier));
    }
    let replaced: BTreeSet<_> = compared.files.iter().map(CheckedFile::digest).collect();
    // A package must not pass on its comparison if the rebuild that the user asked for did not happen.
    let still_counts = |file: &CheckedFile| !is_interrupted || file.conclusion.disposition == Disposition::Violated;
    compared.files.extend(comparisons.into_iter().filter(|file| still_counts(file) && !replaced.contains(&file.digest())));
}

/// Returns the result of a file's rebuild, if that replaces the source comparison.
///
/// A build that produced no package clears nothing, because an attacker can make a build fail. A build that does not count only adds
/// its reason to the comparison.
fn replacing(mut rebuilt: CheckedFile, compared: Option<&CheckedFile>) -> Option<CheckedFile> {
    let evidence = rebuilt.evidence.as_ref()?;
    if let Some((own, reason)) = compared.filter(|file| file.evidence.is_some()).zip(evidence.uncounted_because.clone()) {
        let evidence = own.evidence.clone().map(|own| Evidence { uncounted_because: Some(reason), ..own });
        return Some(CheckedFile { evidence, ..own.clone() });
    }
    let gravity = |evidence: &Evidence| evidence.account.as_ref().map(|account| (account.conclusion.accuses(), account.departure()));
    let is_milder = compared.and_then(|file| file.evidence.as_ref()).is_some_and(|compared| gravity(evidence) < gravity(compared));
    if is_milder && evidence.outcome.rebuilt().is_none() {
        return None;
    }
    if matches!(evidence.outcome, Outcome::NotAttempted { .. }) {
        rebuilt.code = compared.and_then(|file| file.code.clone());
    }
    rebuilt.checksums = compared.and_then(|file| file.checksums.clone());
    // As in any scan, a finding gets no grace time.
    if rebuilt.conclusion.state == State::Pending && rebuilt.account().is_some_and(|account| account.conclusion.accuses()) {
        rebuilt.conclusion.state = State::Suspect;
        rebuilt.conclusion.disposition = Disposition::Violated;
    }
    Some(rebuilt)
}
