//! Assembles the evidence of a source comparison once its conclusion is decided, and remembers trusted releases for later comparisons.

use quorate_proto::Digest;
use quorate_proto::account::{CHANGES_LISTED_MAX, Predecessor};
use quorate_proto::result::Outcome;
use quorate_rules::contents::Contents;
use quorate_rules::judge::Ruling;
use quorate_rules::judge::source_status::RepositoryStatus;
use quorate_rules::origins::FileOrigins;
use quorate_rules::report::draft::AccountDraft;
use quorate_rules::report::report;
use quorate_rules::report::versionless::unstamped;

use super::SourceComparison;
use super::locate::Rewrite;
use super::observe::RiskSignals;
use crate::error::InspectError;

/// The reason that is reported when a package's registry entry installs or runs more than the manifest inside the package declares.
pub const ONLY_INDEXED: &str = "no source has what the registry's entry adds to the file";

/// The decision about a release, with the facts that it was based on.
pub struct Ruled<'a> {
    /// The decision that the rules made.
    pub ruling: Ruling,
    /// The outcome of the rebuild, or the reason why there was none.
    pub outcome: &'a Outcome,
    /// The origin of each file, including what a rebuild has shown.
    pub origins: &'a FileOrigins,
    /// The files of the rebuilt package, if it differs from the published package.
    pub rebuilt: Option<&'a Contents>,
    /// The result of the control build (a rebuild of a previous release), if one was run.
    pub control: Option<ControlResult>,
    /// The risk signals. `None` if they were not collected, because the release is flagged regardless of them.
    pub signals: Option<RiskSignals>,
    /// Whether the package could be rebuilt, but the rebuild has not run yet.
    pub awaits_rebuild: bool,
}

/// The result of a control build: a rebuild of a previous release, which shows the differences that the build setup itself causes.
#[derive(Clone, Copy, Debug)]
pub struct ControlResult {
    /// The index of the rebuilt release in [`SourceComparison::previous`].
    pub predecessor: usize,
    /// The SHA-256 of the rebuilt package.
    pub digest: Digest,
    /// Whether the rebuilt package matches the published package of that previous release.
    pub is_exact: bool,
}

impl SourceComparison {
    /// Collects the evidence for a decision into a draft of the source comparison record.
    ///
    /// If the release can be trusted, this also remembers it so that later releases can be compared with it.
    pub async fn account(&self, ruled: Ruled<'_>) -> Result<AccountDraft, InspectError> {
        self.remember(&ruled)?;
        let Ruled { ruling, outcome, origins, rebuilt, control, signals, .. } = ruled;
        let earlier = match self.previous.first() {
            Some(nearest) if !origins.open.is_empty() => self.shared_contents_before(nearest).await?,
            _ => None,
        };
        let (report, unstamped) = self.with_evidence(rebuilt, |evidence| {
            let report = report(origins, ruling.conclusion, evidence, earlier.as_deref());
            let unstamped = unstamped(evidence, origins, &report.changes[..report.changes.len().min(CHANGES_LISTED_MAX)], outcome);
            (report, unstamped)
        });
        let source = self.located.candidates.first().map(|own| &own.source).filter(|_| !ruling.conclusion.awaits_commit());
        let nearest = self.previous.get(control.map_or(0, |control| control.predecessor));
        let repository = source.map(|source| &source.uri).or(nearest.map(|nearest| &nearest.repository));
        let repository = repository.filter(|_| self.status.address != RepositoryStatus::New).cloned();
        let named = self.history.named().first();
        Ok(AccountDraft {
            named_repository: named.filter(|named| repository.as_ref().is_none_or(|own| !own.eq_ignore_ascii_case(named))).cloned(),
            repository,
            commit: source.and_then(|source| source.commit.clone()),
            off_branch: signals.as_ref().is_some_and(|signals| signals.is_off_branch),
            predecessor: nearest.map(|nearest| Predecessor {
                version: nearest.version.clone(),
                digest: nearest.digest,
                commit: nearest.commit.clone(),
                releases_with_commit: u32::try_from(self.previous.len()).unwrap_or(u32::MAX),
                control: control.map(|control| control.digest),
            }),
            members: origins.origins,
            compiled: origins.compiled,
            unstamped,
            attested: self.dropped_provenance.clone(),
            track_record: Some(signals.map_or_default(|signals| signals.record)),
            report,
            ..AccountDraft::default()
        })
    }

    /// Remembers a trusted release, so that later releases can be compared with it even if an attacker deletes it from the registry.
    fn remember(&self, ruled: &Ruled<'_>) -> Result<(), InspectError> {
        // Do not remember a release with generated code while a pending rebuild may still flag that code, because the same code would then
        // look normal in later releases.
        let has_pending_code = ruled.awaits_rebuild && ruled.origins.has_open_code();
        let is_trusted = !ruled.ruling.conclusion.accuses() && !ruled.ruling.is_downgraded && !has_pending_code;
        match self.as_previous.as_deref().filter(|_| is_trusted && self.context.remembers) {
            Some(release) => self.context.memory.keep(release).map_err(InspectError::disk("remembering the release")),
            None => Ok(()),
        }
    }

    /// Returns the "source unavailable" outcome, with its reason, for a release that the source comparison flagged without a rebuild.
    pub fn outcome_without_source(&self) -> Outcome {
        // A release whose commit was found by version can only be flagged here because its registry entry installs or runs more than the
        // package's own manifest declares.
        let summary = if self.versioned_commit().is_some() { ONLY_INDEXED.to_owned() } else { self.why_no_source() };
        Outcome::SourceUnavailable { summary }
    }

    /// Explains why the release has no source that could be built.
    pub fn why_no_source(&self) -> String {
        let located = &self.located;
        match located.candidates.first().filter(|_| located.misses.is_empty()) {
            Some(own) if located.manifest == Rewrite::Generated => {
                format!("git: {} has this version, but no manifest of this package: release tools write it", own.source.uri)
            }
            Some(nearest) => format!("git: no-commit: no commit of {} has the published contents", nearest.source.uri),
            None => format!("git: {}", located.summary()),
        }
    }
}

/// Returns whether `outcome` says that the registry's entry installs or runs more than the package's own manifest declares.
///
/// The signed format has only the summary for this fact.
pub fn is_only_indexed(outcome: &Outcome) -> bool {
    matches!(outcome, Outcome::SourceUnavailable { summary } if summary == ONLY_INDEXED)
}
