//! Finds out what an upgrade changes in a published file, as far as the decision or the report depends on that.

use std::sync::Arc;

use futures::StreamExt as _;
use quorate_inspect::inspector::changes::{ChangeQuery, Concluded, FileChecks, FileOrigin, FileStatus, ReleaseChanges};
use quorate_inspect::{InspectError, Inspection, Inspector};
use quorate_manual::say;
use quorate_proto::Purl;
use quorate_registries::cache::Cache;
use quorate_report::text::{plain, with_causes};
use quorate_tally::passage::{Clause, Permission};

use super::code::CheckedCode;
use super::findings::{CheckedFile, CheckedRelease, Evidence};
use super::known::KnownProject;
use crate::clock::now;
use crate::work::workspace::Workspace;

/// The most files of one package whose lines a report shows.
pub(crate) const FILES_SHOWN_MAX: usize = 4;
/// The maximum number of packages whose changes are fetched concurrently after their rebuilds.
const AT_ONCE: usize = 4;

/// The means to compare the releases of one package.
#[derive(Clone, Copy)]
pub(crate) struct Upgrade<'a> {
    pub(crate) inspector: &'a Inspector,
    pub(crate) cache: &'a Cache,
    pub(crate) known: &'a KnownProject,
    pub(crate) package: &'a Purl,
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

impl<'a> Upgrade<'a> {
    /// Returns whether the decision or the report needs a file's changes: the file does not pass, or it is an upgrade with unchecked code.
    pub(crate) fn needs_changes(self, file: &CheckedFile) -> bool {
        !self.passes(file) || (self.pinned().is_some() && file.has_unchecked_code())
    }

    fn passes(self, file: &CheckedFile) -> bool {
        self.known.outlook(self.package, file, self.cache).permission == Permission::Pass
    }

    /// Returns the version that the project had pinned before.
    fn pinned(self) -> Option<&'a str> {
        self.known.pinned_before(self.package)
    }

    /// Returns whether a rebuilt file must be inspected: a cooldown holds it, or it is part of a change and is not verified.
    fn needs_inspection(self, file: &CheckedFile) -> bool {
        if file.code.is_some() || file.account().is_none() {
            return false;
        }
        let is_held = self.known.outlook(self.package, file, self.cache).is_hold();
        is_held || (self.known.project.standards.since().is_some() && !file.conclusion.state.is_verified())
    }

    /// Checks the code of `file`. The base is downloaded only if [the changes are needed](Self::needs_changes).
    pub(crate) async fn check(self, inspection: &Inspection, file: &CheckedFile) -> CheckedCode {
        let checks = file.evidence.as_ref().map_or_default(|evidence| checks(inspection, evidence));
        let Inspection { is_repository_unread, has_generated_manifest, is_plain_first_release, .. } = *inspection;
        let action_doubt = inspection.action().and_then(|action| action.code.doubts.first().cloned());
        let code = CheckedCode {
            worst: checks.worst(),
            changes: None,
            is_repository_unread,
            has_generated_manifest,
            is_plain_first_release,
            action_doubt,
        };
        let file = CheckedFile { code: Some(Arc::new(code.clone())), ..file.clone() };
        if !self.needs_changes(&file) {
            return code;
        }
        let passes = self.passes(&file);
        // Formatting bundles of several megabytes takes long, and nobody reviews their changes since a release that the project never used.
        let is_new_bundle = file.is_action() && self.pinned().is_none() && code.worst == FileOrigin::Generated && file.signals().is_empty();
        let is_only_named = is_new_bundle && self.known.outlook(self.package, &file, self.cache).clause == Clause::Unchecked;
        let query = ChangeQuery {
            checks: &checks,
            signals: file.signals(),
            base: self.pinned(),
            cooldown: self.known.project.standards.cooldowns.for_unchecked(),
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

/// Inspects the files of `releases` that have been rebuilt, to learn what has changed in them. A file whose inspection fails counts as
/// unchecked.
pub(super) async fn check_rebuilt<'a>(
    releases: impl Iterator<Item = (&'a Purl, &'a mut CheckedRelease)>,
    known: &KnownProject,
    workspace: &Workspace,
) {
    let Workspace { inspector, cache, .. } = workspace;
    let files = releases.flat_map(|(package, release)| release.files.iter_mut().map(move |file| (package, file)));
    let checked = futures::stream::iter(files).for_each_concurrent(AT_ONCE, async |(package, file)| {
        let upgrade = Upgrade { inspector, cache, known, package };
        if !upgrade.needs_inspection(file) {
            return;
        }
        match inspector.inspect(package, Some(file.conclusion.artifact.slot.file.clone())).await {
            Ok(inspection) if inspection.artifact.digest == file.digest() => {
                file.code = Some(Arc::new(upgrade.check(&inspection, file).await));
            }
            Ok(_) => {}
            Err(error) => tell_unknown(package, &error),
        }
    });
    checked.await;
}

fn tell_unknown(package: &Purl, error: &dyn std::error::Error) {
    say!("note: the changes in {package} are not shown: {}", plain(&with_causes(error)));
}
