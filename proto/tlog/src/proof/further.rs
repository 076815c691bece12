//! Proves further entries under the checkpoint of a proof. Their paths are its extra data, which other readers ignore.
//!
//! Implements `docs/spec/log.md`, section "Further entries".

use std::collections::BTreeMap;

use super::{EXTRA_BYTES_MAX, TlogProof};
use crate::hash::{HASH_BYTES, Hash};
use crate::merkle::{InclusionProof, TreeHead};

const MAGIC: &[u8] = b"quorate-entries/v1\n";

impl TlogProof {
    /// Replaces the extra data with the proofs of further entries, each with its leaf hash. Takes the first ones that fit.
    #[must_use]
    pub fn with_further(self, entries: &[(Hash, InclusionProof)]) -> Self {
        let mut extra = MAGIC.to_vec();
        for record in entries.iter().filter_map(|(leaf, inclusion)| record(leaf, inclusion)) {
            if extra.len() + record.len() > EXTRA_BYTES_MAX {
                break;
            }
            extra.extend(record);
        }
        Self { extra: if extra == MAGIC { Vec::new() } else { extra }, ..self }
    }

    /// The indexes of the further entries that are in the tree with this head, by leaf hash. Proofs that do not hold are left out.
    pub fn further_in(&self, head: &TreeHead) -> BTreeMap<Hash, u64> {
        let mut rest = self.extra.strip_prefix(MAGIC).unwrap_or_default();
        let records = std::iter::from_fn(|| next_record(&mut rest));
        records.filter(|(leaf, inclusion)| inclusion.verify(leaf, head).is_ok()).map(|(leaf, inclusion)| (leaf, inclusion.index)).collect()
    }
}

fn record(leaf: &Hash, InclusionProof { index, path }: &InclusionProof) -> Option<Vec<u8>> {
    let mut record = [leaf.as_bytes().as_slice(), &index.to_be_bytes(), &[u8::try_from(path.len()).ok()?]].concat();
    record.extend(path.iter().flat_map(Hash::as_bytes));
    Some(record)
}

fn next_record(rest: &mut &[u8]) -> Option<(Hash, InclusionProof)> {
    let leaf = Hash::from_bytes(take::<HASH_BYTES>(rest)?);
    let index = u64::from_be_bytes(take(rest)?);
    let [hashes] = take(rest)?;
    let path = (0..hashes).map(|_| take(rest).map(Hash::from_bytes)).collect::<Option<_>>()?;
    Some((leaf, InclusionProof { index, path }))
}

fn take<const N: usize>(rest: &mut &[u8]) -> Option<[u8; N]> {
    let (first, others) = rest.split_first_chunk()?;
    *rest = others;
    Some(*first)
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use crate::{Checkpoint, Signer, Tree, leaf_hash};

    #[test]
    fn only_further_entries_with_a_path_to_the_root_get_an_index() {
        let leaves = [leaf_hash(b"result"), leaf_hash(b"verdict")];
        let head = Tree::new().append(&leaves).unwrap().tree.head();
        let signer = Signer::from_seed("log.example".parse().unwrap(), &[7; 32]);
        let note = Checkpoint::new("log.example".parse().unwrap(), head).unwrap().sign(&signer).unwrap();
        let at = |index: u64| InclusionProof { index, path: vec![leaves[usize::from(index == 0)]] };
        let plain = TlogProof::new(at(1), note).unwrap();
        let read = |proof: TlogProof| TlogProof::parse(proof.to_string().as_bytes()).unwrap().further_in(&head);
        let claimed = [(leaves[1], at(0)), (leaf_hash(b"late"), at(0)), (leaves[0], at(0))];
        assert_eq!(read(plain.clone().with_further(&claimed)), BTreeMap::from([(leaves[0], 0)]));
        assert_eq!(read(plain.clone().with_further(&vec![(leaves[0], at(0)); 2000])).len(), 1, "too many for one proof");
        let whole = plain.clone().with_further(&claimed).extra;
        assert!(read(plain.clone().with_extra(whole[..whole.len() - 1].to_vec()).unwrap()).is_empty());
        assert_eq!(plain.clone().with_further(&[]), plain);
    }
}
