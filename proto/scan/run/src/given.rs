//! Collects the verdicts that already exist before a scan starts, so that their files need not be checked again.
//!
//! The verdicts come from a coordinator or a team's offline verdict database (the *pack*) and, in a scan without builds, from earlier
//! rebuilds on this machine.

use std::collections::{BTreeMap, BTreeSet};

use quorate_proto::{Digest, Purl};
use quorate_tally::Disposition;
use quorate_tally::conclusion::{Caveat, Conclusion};

use crate::findings::Findings;
use crate::network::Network;

/// The conclusions that already exist for each release. Their files need no further check.
#[derive(Default)]
pub struct Given(BTreeMap<Purl, Vec<Conclusion>>);

impl Given {
    /// Collects the existing conclusions for `packages`.
    ///
    /// If both `network` and `earlier` have a conclusion for a file, the one from `network` is used, unless only `earlier` flags the file.
    pub(crate) fn of(packages: impl Iterator<Item = Purl>, network: &Network, earlier: Option<&dyn Findings>) -> Self {
        let mut given = BTreeMap::new();
        for package in packages {
            let own = earlier.map(|results| results.conclusions(&package)).unwrap_or_default();
            let all = merged(network.conclusions(&package), own);
            given.insert(package, all);
        }
        Self(given)
    }

    /// Returns the digests of the release's files that already have a verdict.
    pub fn digests(&self, package: &Purl) -> BTreeSet<Digest> {
        self.files(package).iter().filter(|file| file.artifact.slot.is_of(package)).map(|file| file.artifact.digest).collect()
    }

    /// Returns the existing conclusions for a release, merged with `own`, the conclusions of the current run.
    pub fn with(&self, package: &Purl, own: Vec<Conclusion>) -> Vec<Conclusion> {
        merged(self.files(package), own)
    }

    fn files(&self, package: &Purl) -> &[Conclusion] {
        self.0.get(package).map_or(&[], Vec::as_slice)
    }
}

/// Returns whether a conclusion from the network can replace a local check: enough operators have examined the file, or the conclusion
/// flags it.
pub(crate) fn is_decisive(file: &Conclusion) -> bool {
    file.state.is_seen() || is_against(file)
}

fn is_against(file: &Conclusion) -> bool {
    file.disposition == Disposition::Violated || file.details.caveat >= Some(Caveat::Accused)
}

/// Merges two lists into one conclusion per file. The conclusion in `given` is preferred, unless only the one in `own` flags the file.
fn merged(given: &[Conclusion], own: Vec<Conclusion>) -> Vec<Conclusion> {
    let mut all = given.to_vec();
    for own in own {
        match all.iter_mut().find(|given| given.artifact == own.artifact) {
            Some(given) if is_against(&own) && !is_against(given) => *given = own,
            Some(_) => {}
            None => all.push(own),
        }
    }
    all
}
