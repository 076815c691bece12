//! Recognises a new package that comes from the repository of another, established package of the same project.
//!
//! Whoever can commit such a package could have committed the same code to the established one, which would pass at once. So its first
//! release is only a weak risk signal. SPEC risk-signals: New dependencies.

use std::collections::BTreeSet;

use quorate_proto::Purl;
use quorate_proto::track_record::DepartureKind;

use super::findings::{CheckedFile, Findings};

/// Replaces the signal for a first release in each such package whose files are all checked, unless its code could have raised a signal
/// in the established package.
pub(super) fn mark(findings: &mut Findings) {
    let is_established = |file: &&CheckedFile| {
        let has_history = file.account().and_then(|account| account.track_record.as_ref()).is_some_and(|record| record.since.is_some());
        has_history && file.signals().iter().all(|signal| signal.kind.is_weak()) && !file.conclusion.is_against()
    };
    let established: BTreeSet<_> =
        findings.values().flat_map(|release| &release.files).filter(is_established).filter_map(origin_of).collect();
    let has_sibling =
        |(repository, package): (String, Purl)| established.iter().any(|(other, sibling)| *other == repository && *sibling != package);
    for file in findings.values_mut().flat_map(|release| &mut release.files) {
        let is_plain = file.code.as_ref().is_some_and(|code| code.is_plain_first_release);
        if is_plain && file.proof().is_ok() && origin_of(file).is_some_and(has_sibling) {
            let record = file.evidence.as_mut().and_then(|evidence| evidence.account.as_mut()?.track_record.as_mut());
            for signal in
                record.into_iter().flat_map(|record| &mut record.departures).filter(|signal| signal.kind == DepartureKind::FirstRelease)
            {
                signal.kind = DepartureKind::SplitPackage;
            }
        }
    }
}

/// Returns the repository of a file's commit, and the file's package.
fn origin_of(file: &CheckedFile) -> Option<(String, Purl)> {
    let source = file.evidence.as_ref()?.source.as_ref()?;
    source.commit.as_ref().map(|_| (source.uri.to_lowercase(), file.conclusion.artifact.slot.package.without_version()))
}
