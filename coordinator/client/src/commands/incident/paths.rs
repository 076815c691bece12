//! Paths of the proofs within an incident's folder.

use quorate_proto::{ArtifactId, Digest};

/// The path of the bundle about an artifact. The same file may be in several packages.
pub(super) fn bundle(artifact: &ArtifactId) -> String {
    let slot = Digest::of(format!("{}\n{}", artifact.slot.package, artifact.slot.file).as_bytes());
    format!("proofs/{}-{}.bundle", artifact.digest.to_hex(), &slot.to_hex()[..8])
}

/// The path of a provenance.
pub(super) fn provenance(digest: &Digest) -> String {
    format!("proofs/{}.json", digest.to_hex())
}
