//! Finds out what an upgrade changes in a published file, as far as the decision or the report depends on that.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::StreamExt as _;
use quorate_inspect::inspector::changes::{ChangeQuery, Concluded, FileChecks, FileOrigin, FileStatus, ReleaseChanges};
use quorate_inspect::{InspectError, Inspection, Inspector};
use quorate_proto::{ArtifactId, Purl};
use quorate_registries::cache::Cache;
use quorate_report::text::{plain, with_causes};
use quorate_tally::passage::{Clause, Permission};

use crate::code::CheckedCode;
use crate::cooldown::{Standards, now};
use crate::findings::{CheckedFile, Evidence};

/// The most files of one package whose lines a report shows.
pub(crate) const FILES_SHOWN_MAX: usize = 4;
/// The maximum number of packages whose changes are fetched concurrently after their rebuilds.
const AT_ONCE: usize = 4;

/// The means to compare the releases of one package.
#[derive(Clone, Copy)]
pub(crate) struct Upgrade<'a> {
    pub(crate) inspector: &'a Inspector,
    pub(crate) cache: &'a Cache,
    pub(crate) standards: &'a Standards,
    /// The version that the project had pinned before.
    pub(crate) pinned: Option<&'a str>,
}

/// A file that has a result from a rebuild, which does not say what has changed.
pub(crate) struct Rebuilt<'a> {
    pub(crate) package: &'a Purl,
    pub(crate) pinned: Option<&'a str>,
    pub(crate) file: CheckedFile,
}

/// Returns the origins of an inspected package's files, given `evidence`, the package's final result.
pub(crate) fn checks(inspection: &Inspection, evidence: &Evidence) -> FileChecks {
    let Some(account) = &evidence.account else { return FileChecks::default() };
    let changes = evidence.untraced().changes;
    inspection.checks.clone().concluded(Concluded {
        outcome: &evidence.outcome,
        source: evidence.source.as_ref(),
        account,
        changes: &changes,
    })
}

/// Compares an inspected release with its base. No file of an action that runs an image counts as checked, because the image is not.
pub(crate) async fn changes(
    inspector: &Inspector,
    inspection: &Inspection,
    query: ChangeQuery<'_>,
) -> Result<Option<ReleaseChanges>, InspectError> {
    let runs_image = inspection.action().is_some() && query.checks.worst() == FileOrigin::Compiled;
    let mut changes = inspector.changes(inspection, query).await?;
    for file in changes.iter_mut().flat_map(|changes| &mut changes.files) {
        if runs_image && file.status() == Some(FileStatus::Checked) {
            file.origin = Some(FileOrigin::Compiled);
        }
    }
    Ok(changes)
}

impl Upgrade<'_> {
    /// Returns whether the decision or the report needs a file's changes: the file does not pass, or it is an upgrade with unchecked code.
    pub(crate) fn needs_changes(self, file: &CheckedFile) -> bool {
        !self.passes(file) || (self.pinned.is_some() && file.has_unchecked_code())
    }

    fn passes(self, file: &CheckedFile) -> bool {
        self.standards.passage(file, self.cache).permission == Permission::Pass
    }

    /// Checks the code of `file`. The base is downloaded only if [the changes are needed](Self::needs_changes).
    pub(crate) async fn check(self, inspection: &Inspection, file: &CheckedFile) -> CheckedCode {
        let checks = file.evidence.as_ref().map(|evidence| checks(inspection, evidence)).unwrap_or_default();
        let Inspection { is_repository_unread, has_generated_manifest, .. } = *inspection;
        let action_doubt = inspection.action().and_then(|action| action.code.doubts.first().cloned());
        let code = CheckedCode { worst: checks.worst(), changes: None, is_repository_unread, has_generated_manifest, action_doubt };
        let file = CheckedFile { code: Some(Arc::new(code.clone())), ..file.clone() };
        if !self.needs_changes(&file) {
            return code;
        }
        let passes = self.passes(&file);
        // Formatting bundles of several megabytes takes long, and nobody reviews their changes since a release that the project never used.
        let is_new_bundle = file.is_action() && self.pinned.is_none() && code.worst == FileOrigin::Generated && file.signals().is_empty();
        let is_only_named = is_new_bundle && self.standards.passage(&file, self.cache).clause == Clause::Unchecked;
        let query = ChangeQuery {
            checks: &checks,
            signals: file.signals(),
            base: self.pinned,
            cooldown: self.standards.cooldowns.for_unchecked(),
            now: now(),
            looks_past_base: !passes,
            diffs_max: if passes || is_only_named { 0 } else { FILES_SHOWN_MAX },
        };
        // Without the changes, all unchecked code counts as new. So an error can lengthen a hold, but cannot hide a finding.
        let changes = changes(self.inspector, inspection, query).await.unwrap_or_else(|error| {
            tell_unknown(&inspection.artifact.slot.package, &error);
            None
        });
        CheckedCode { changes, ..code }
    }
}

impl Rebuilt<'_> {
    /// Returns whether the file must be inspected: a cooldown holds it, or it is part of a change and is not verified.
    pub(crate) fn needs_inspection(&self, standards: &Standards, cache: &Cache) -> bool {
        if self.file.code.is_some() || self.file.account().is_none() {
            return false;
        }
        let is_held = matches!(standards.passage(&self.file, cache).clause, Clause::Departure | Clause::Unchecked | Clause::Fresh);
        is_held || (standards.since().is_some() && !self.file.conclusion.state.is_verified())
    }
}

/// Inspects files that have been rebuilt, to learn what has changed in them. A file whose inspection fails counts as unchecked.
pub(crate) async fn check_rebuilt(files: Vec<Rebuilt<'_>>, means: Upgrade<'_>) -> BTreeMap<ArtifactId, Arc<CheckedCode>> {
    let checked = futures::stream::iter(files).map(async |Rebuilt { package, pinned, file }| {
        let artifact = file.conclusion.artifact.clone();
        let inspected = means.inspector.inspect(package, Some(artifact.slot.file.clone())).await;
        let inspection =
            inspected.inspect_err(|error| tell_unknown(package, error)).ok().filter(|one| one.artifact.digest == artifact.digest)?;
        Some((artifact, Arc::new(Upgrade { pinned, ..means }.check(&inspection, &file).await)))
    });
    checked.buffer_unordered(AT_ONCE).collect::<Vec<_>>().await.into_iter().flatten().collect()
}

fn tell_unknown(package: &Purl, error: &dyn std::error::Error) {
    eprintln!("note: the changes in {package} are not shown: {}", plain(&with_causes(error)));
}
