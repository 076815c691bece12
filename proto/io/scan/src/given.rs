//! The verdicts that an audit does not work out itself: those of a team's pack, and without builds those of earlier audits.

use std::collections::{BTreeMap, BTreeSet};

use quorate_lockfile::Entry;
use quorate_proto::{Digest, Purl};
use quorate_tally::conclusion::{Caveat, Conclusion};
use quorate_tally::pack::PackError;
use quorate_tally::{Disposition, Pack};

use crate::findings::Findings;

/// The conclusions that leave nothing to do here, by release.
#[derive(Default)]
pub struct Given(BTreeMap<Purl, Vec<Conclusion>>);

impl Given {
    /// Looks up the files of these releases, and the files that they pin. `earlier` counts where the pack has no word against a file.
    pub(crate) fn of(
        packages: &BTreeMap<Purl, Vec<Entry>>,
        pack: Option<&Pack>,
        earlier: Option<&dyn Findings>,
    ) -> Result<Self, PackError> {
        let mut given = BTreeMap::new();
        for (package, entries) in packages {
            let mut packed = pack.map(|pack| pack.files_of(package)).transpose()?.unwrap_or_default();
            for digest in entries.iter().flat_map(Entry::sha256) {
                if let Some(pack) = pack.filter(|_| packed.iter().all(|file| file.artifact.digest != digest)) {
                    packed.extend(pack.files_with(digest)?);
                }
            }
            packed.retain(is_decisive);
            let own = earlier.map(|results| results.conclusions(package)).unwrap_or_default();
            given.insert(package.clone(), merged(&packed, own));
        }
        Ok(Self(given))
    }

    /// The files of a release that have a verdict.
    pub fn digests(&self, package: &Purl) -> BTreeSet<Digest> {
        self.files(package).iter().filter(|file| file.artifact.slot.is_of(package)).map(|file| file.artifact.digest).collect()
    }

    /// The given conclusions about a release, completed by this audit's own.
    pub fn with(&self, package: &Purl, own: Vec<Conclusion>) -> Vec<Conclusion> {
        merged(self.files(package), own)
    }

    fn files(&self, package: &Purl) -> &[Conclusion] {
        self.0.get(package).map_or(&[], Vec::as_slice)
    }
}

/// Whether enough operators have examined the file, or one speaks against it.
fn is_decisive(file: &Conclusion) -> bool {
    file.state.is_seen() || is_against(file)
}

fn is_against(file: &Conclusion) -> bool {
    file.disposition == Disposition::Violated || file.details.caveat >= Some(Caveat::Accused)
}

/// Takes one conclusion for each file: the given one, unless only this machine's own speaks against the file.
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
