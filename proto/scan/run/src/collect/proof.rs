//! Says whether a package is checked. Only this module can construct [`Checked`], and only from all four proofs.
//!
//! Each match lists the cases that are a proof, so that a new state or origin is not checked until somebody adds it here.
//!
//! SPEC source-comparison: Checked and unchecked code.

use quorate_inspect::inspector::changes::FileOrigin;
use quorate_lockfile::Entry;
use quorate_proto::track_record::{Departure, DepartureKind};
use quorate_report::{MissingProof, RowState};
use quorate_tally::State;

/// The proof that an installer installs nothing but the code of the release's commit, or of a rebuild from it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Checked(());

/// A proof, or the name of the first one that is missing.
pub(crate) type Proof = Result<Checked, MissingProof>;

/// Returns the proof for one published file: its archive has one reading, and every member has an origin.
///
/// `worst` is the least trusted origin among the file's members, if they were compared.
pub(crate) fn of_file(state: State, worst: Option<FileOrigin>, signals: &[Departure]) -> Proof {
    use FileOrigin::{Commit, Manifest, NotCode, Rebuild, Version};
    match worst {
        _ if state.is_verified() => Ok(Checked(())),
        Some(NotCode | Commit | Manifest | Version | Rebuild) => Ok(Checked(())),
        _ if signals.iter().any(|signal| signal.kind == DepartureKind::AmbiguousArchive) => Err(MissingProof::OneReading),
        _ => Err(MissingProof::MemberOrigins),
    }
}

/// Returns the proof for a package: the installer uses the `files` that were checked, none that counts is left out, and each has its proof.
pub(crate) fn of_package(state: RowState, entry: &Entry, files: impl Iterator<Item = Proof>) -> Proof {
    match state {
        RowState::Verdict(_) if !entry.patched => {}
        RowState::Partly | RowState::NotLookedAt | RowState::Unknown => return Err(MissingProof::EveryFile),
        _ => return Err(MissingProof::InstalledBytes),
    }
    files.reduce(Result::and).unwrap_or(Err(MissingProof::EveryFile))
}
