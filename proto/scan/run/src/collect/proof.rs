//! Says whether a package is checked. Only this module can construct [`Checked`], and only from all four proofs.
//!
//! Each match lists the cases that are a proof, so that a new state or origin is not checked until somebody adds it here.
//!
//! SPEC upgrade: The four proofs.

use quorate_inspect::inspector::changes::FileOrigin;
use quorate_proto::track_record::DepartureKind;
use quorate_report::{MissingProof, PackageResult, RowState};

use super::findings::CheckedFile;
use super::package::PackageFacts;

/// The proof that an installer installs nothing but the code of the release's commit, or of a rebuild from it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Checked(());

/// Returns the proof for one published file: its archive has one reading, and every member has an origin.
pub(crate) fn of_file(file: &CheckedFile) -> Result<Checked, MissingProof> {
    use FileOrigin::{Commit, Manifest, NotCode, Rebuild, Version};
    match file.code.as_ref().map(|code| code.worst) {
        _ if file.conclusion.state.is_verified() => Ok(Checked(())),
        Some(NotCode | Commit | Manifest | Version | Rebuild) => Ok(Checked(())),
        _ if file.signals().iter().any(|signal| signal.kind == DepartureKind::AmbiguousArchive) => Err(MissingProof::OneReading),
        _ => Err(MissingProof::MemberOrigins),
    }
}

/// Returns the proof for a package: the installer uses the files that were checked, none that counts is left out, and each has its proof.
pub(crate) fn of_package(facts: &PackageFacts<'_>, result: &PackageResult) -> Result<Checked, MissingProof> {
    match result.state() {
        RowState::Verdict(_) if !facts.entry().patched => {}
        RowState::Partly | RowState::NotLookedAt | RowState::Unknown => return Err(MissingProof::EveryFile),
        _ => return Err(MissingProof::InstalledBytes),
    }
    facts.files.iter().map(of_file).reduce(Result::and).unwrap_or(Err(MissingProof::EveryFile))
}
