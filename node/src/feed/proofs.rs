//! Stores proofs of equivocation: the first one for each node, permanently.
//!
//! The file `equivocations/<node>.pb` holds the protobuf message `FeedItems` with the two items.

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use prost::Message as _;
use quorate_durable as durable;
use quorate_proto::feed::EquivocationProof;
use quorate_proto::verified::FeedItem;
use quorate_proto::{NodeId, OperatorId, api};

use super::{FeedError, own};

/// The folder, and the proofs in it by node.
#[derive(Debug)]
pub(super) struct Proofs {
    dir: PathBuf,
    kept: BTreeMap<NodeId, EquivocationProof>,
}

impl Proofs {
    /// Reads the folder. Files that prove nothing under the currently enrolled operators stay, but do not count.
    pub(super) fn open(data_dir: &Path, enrolled: &BTreeSet<OperatorId>) -> Result<Self, FeedError> {
        let dir = data_dir.join("equivocations");
        let failed = |source: io::Error| FeedError::Io { path: dir.clone(), source };
        fs::create_dir_all(&dir).and_then(|()| durable::sweep(&dir)).map_err(failed)?;
        let mut kept = BTreeMap::new();
        for entry in fs::read_dir(&dir).map_err(failed)? {
            let path = entry.map_err(failed)?.path();
            match parse(&fs::read(&path).map_err(failed)?, enrolled) {
                Ok(proof) => drop(kept.insert(proof.node(), proof)),
                Err(error) => {
                    tracing::warn!(path = %path.display(), error = &*error, "ignoring a stored proof of equivocation; the file stays");
                }
            }
        }
        Ok(Self { dir, kept })
    }

    pub(super) fn has(&self, node: &NodeId) -> bool {
        self.kept.contains_key(node)
    }

    pub(super) fn all(&self) -> Vec<EquivocationProof> {
        self.kept.values().cloned().collect()
    }

    /// Stores a proof durably.
    pub(super) fn keep(&mut self, proof: EquivocationProof) -> Result<(), FeedError> {
        let path = self.dir.join(format!("{}.pb", own::stem(&proof.node())));
        let message = api::FeedItems { items: proof.items().iter().map(FeedItem::to_message).collect() };
        durable::replace(&path, &message.encode_to_vec()).map_err(|source| FeedError::Io { path, source })?;
        self.kept.insert(proof.node(), proof);
        Ok(())
    }
}

fn parse(bytes: &[u8], enrolled: &BTreeSet<OperatorId>) -> Result<EquivocationProof, Box<dyn Error>> {
    let message = api::FeedItems::decode(bytes)?;
    let [first, second] = message.items.as_slice() else { return Err("expected two feed items".into()) };
    Ok(EquivocationProof::verify(FeedItem::from_message(first), FeedItem::from_message(second), enrolled)?)
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use quorate_proto::SecretKey;

    use super::*;

    /// Two entries with sequence number 0. The operator's key has the seed 2, 2, …
    const GOLDEN: &[u8] = include_bytes!("../../tests/data/golden/equivocation.pb");

    #[test]
    fn the_bytes_of_a_proof_stay_the_same() {
        let dir = tempfile::tempdir().unwrap();
        let enrolled = [SecretKey::from_seed(&[2; 32]).operator_id()].into();
        let proof = parse(GOLDEN, &enrolled).unwrap();
        let path = dir.path().join(format!("equivocations/{}.pb", own::stem(&proof.node())));
        Proofs::open(dir.path(), &enrolled).unwrap().keep(proof).unwrap();
        assert_eq!(fs::read(path).unwrap(), GOLDEN);
        assert_eq!(Proofs::open(dir.path(), &enrolled).unwrap().all().len(), 1);
    }
}
