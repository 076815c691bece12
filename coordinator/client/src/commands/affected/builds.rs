//! Follows builds through verified results: what was built with an affected file is affected too. Pure.
//!
//! The coordinator's word that something is affected does not count here. Each step rests on signed provenance that names the
//! digest of the published file of the artifact before it.

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};

use quorate_proto::{ArtifactId, Digest};
use quorate_tally::{Disposition, State};

use super::list::{AffectedArtifact, AffectedResult, RowFault};
use crate::input::criteria::{Criterion, Match};

/// A verified result, and how it may be affected.
pub(super) struct Checked {
    pub(super) artifact: ArtifactId,
    pub(super) state: State,
    pub(super) disposition: Disposition,
    /// Without matches: it does not match the question itself.
    pub(super) result: AffectedResult,
    /// Files that its build used and that may be affected, each with its description.
    pub(super) used: Vec<(Digest, String)>,
    /// Why it is not listed if none of these files is affected.
    pub(super) otherwise: RowFault,
}

/// Results that are not listed: their artifacts, and the reasons.
type Faults = Vec<(ArtifactId, RowFault)>;

/// Lists the artifacts that match the question or were built with one that is listed. Returns them in their order, and the faults of
/// all other results.
pub(super) fn follow(checked: Vec<Checked>) -> (Vec<AffectedArtifact>, Faults) {
    let mut results = checked;
    let mut users: HashMap<Digest, Vec<(usize, String)>> = HashMap::new();
    for (at, checked) in results.iter_mut().enumerate() {
        for (file, description) in checked.used.drain(..) {
            users.entry(file).or_default().push((at, description));
        }
    }
    // Breadth first, so that each artifact has the shortest path.
    let mut paths: BTreeMap<ArtifactId, Vec<ArtifactId>> = BTreeMap::new();
    let direct: BTreeSet<_> = results.iter().filter(|checked| !checked.result.matches.is_empty()).map(|one| &one.artifact).collect();
    let mut ring: VecDeque<ArtifactId> = direct.into_iter().cloned().collect();
    paths.extend(ring.iter().map(|artifact| (artifact.clone(), Vec::new())));
    while let Some(artifact) = ring.pop_front() {
        for (at, found) in users.remove(&artifact.digest).unwrap_or_default() {
            let Checked { artifact: user, result, .. } = &mut results[at];
            result.matches.insert(Match { criterion: Criterion::Builds, place: "dependency", found });
            if !paths.contains_key(user) {
                let path = [paths[&artifact].as_slice(), std::slice::from_ref(&artifact)].concat();
                paths.insert(user.clone(), path);
                ring.push_back(user.clone());
            }
        }
    }
    gather(results, &mut paths)
}

fn gather(results: Vec<Checked>, paths: &mut BTreeMap<ArtifactId, Vec<ArtifactId>>) -> (Vec<AffectedArtifact>, Faults) {
    let (mut affected, mut faults) = (BTreeMap::new(), Vec::new());
    for Checked { artifact, state, disposition, result, otherwise, .. } in results {
        if result.matches.is_empty() {
            faults.push((artifact, otherwise));
            continue;
        }
        let listed = affected.entry(artifact).or_insert_with_key(|artifact| AffectedArtifact {
            artifact: artifact.clone(),
            state,
            disposition,
            path: paths.remove(artifact).unwrap_or_default(),
            results: BTreeSet::new(),
        });
        listed.results.insert(result);
    }
    (affected.into_values().collect(), faults)
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_proto::{SecretKey, Timestamp};

    fn artifact(name: &str) -> ArtifactId {
        quorate_tests::artifact(name, "1", name.as_bytes())
    }

    /// A result about an artifact whose build used others.
    fn built(name: &str, direct: &[&str], used: &[&str]) -> Checked {
        let key = SecretKey::from_seed(&[1; 32]);
        let found = |text: &&str| Match { criterion: Criterion::Tool, place: "toolchain", found: (*text).to_owned() };
        Checked {
            artifact: artifact(name),
            state: State::Pending,
            disposition: Disposition::NotEnoughEvidence,
            result: AffectedResult {
                source_package: None,
                operator: key.operator_id(),
                name: "operator".to_owned(),
                node: key.node_id(),
                finished_at: Timestamp::from_unix_seconds(0),
                result: Digest::of(format!("{name}{used:?}").as_bytes()),
                class: "identical",
                provenance: None,
                matches: direct.iter().map(found).collect(),
            },
            used: used.iter().map(|used| (artifact(used).digest, (*used).to_owned())).collect(),
            otherwise: RowFault::Refused(Criterion::Tool.refusal()),
        }
    }

    fn paths(results: Vec<Checked>) -> (Vec<(String, Vec<String>)>, usize) {
        let name = |artifact: &ArtifactId| artifact.slot.package.name().to_owned();
        let (affected, faults) = follow(results);
        (affected.iter().map(|one| (name(&one.artifact), one.path.iter().map(name).collect())).collect(), faults.len())
    }

    #[test]
    fn each_affected_artifact_has_the_shortest_path_to_a_match() {
        let results = vec![
            built("d", &[], &["c", "unknown"]),
            built("c", &[], &["b"]),
            built("c", &[], &["a"]),
            built("b", &[], &["a", "d"]),
            built("a", &["xz 5.6.0"], &["d"]),
        ];
        let path = |name: &str, path: &[&str]| (name.to_owned(), path.iter().map(|&step| step.to_owned()).collect::<Vec<_>>());
        assert_eq!(paths(results), (vec![path("a", &[]), path("b", &["a"]), path("c", &["a"]), path("d", &["a", "c"])], 0));
    }

    #[test]
    fn builds_alone_prove_nothing() {
        let circle = || vec![built("a", &[], &["b"]), built("b", &[], &["a"])];
        assert_eq!(paths(circle()), (Vec::new(), 2));
        let (affected, faults) = follow(circle().into_iter().chain([built("c", &["xz 5.6.0"], &[])]).collect());
        assert_eq!((affected.len(), faults.len()), (1, 2));
    }
}
