//! What the network knows about one package of a dependency file.

use std::collections::BTreeSet;

use futures::{StreamExt as _, TryStreamExt as _};
use quorate_lockfile::actions::ActionUse;
use quorate_lockfile::project::Item;
use quorate_lockfile::target::Names;
use quorate_lockfile::{Entry, Target};
use quorate_proto::{ArtifactId, ArtifactSlot};
use quorate_report::{Facts, Outcome, Reason};
use quorate_scan::collect::verdicts::Verdicts;
use quorate_tally::advisories::Advisories;
use quorate_tally::conclusion::Conclusion;
use quorate_tally::cooldown::KnownFiles;
use quorate_verify::Verifier;

/// Digests of one package that are looked up at the same time.
const DIGESTS_AT_ONCE: usize = 4;

/// The known files of a package's release.
pub(crate) struct Candidates {
    /// Those that the entry means: the ones that it pins, or all if it pins none.
    pub(crate) meant: Vec<ArtifactId>,
    /// The rest.
    pub(crate) others: Vec<ArtifactId>,
}

impl Candidates {
    /// Looks up the files of an entry. Its digests decide, wherever it was to come from.
    pub(crate) async fn of(verifier: &Verifier, entry: &Entry) -> anyhow::Result<Self> {
        let digests = entry.sha256();
        let listed = match &entry.purl {
            Some(purl) if purl.version().is_some() => verifier.files_meant_by(purl).await?,
            _ => Vec::new(),
        };
        let (mut meant, others): (Vec<_>, _) =
            listed.into_iter().partition(|artifact| digests.is_empty() || digests.contains(&artifact.digest));
        // A digest that the release does not have may be that of a bad file with another name.
        let listed: BTreeSet<_> = meant.iter().map(|artifact| artifact.digest).collect();
        let found = futures::stream::iter(&digests - &listed).map(|digest| verifier.files_with(digest)).buffered(DIGESTS_AT_ONCE);
        meant.extend(found.try_collect::<Vec<_>>().await?.into_iter().flatten());
        Ok(Self { meant, others })
    }
}

/// What the packages of one audit are checked with.
pub(super) struct Checker<'a> {
    pub(super) verifier: &'a Verifier,
    pub(super) advisories: &'a Advisories,
    pub(super) target: &'a Target,
}

impl Checker<'_> {
    /// Checks a package. `names` are the file names that its index lists.
    pub(super) async fn check(&self, Item { file, entry }: &Item, names: &Names) -> anyhow::Result<Verdicts> {
        if let Some(release) = entry.purl.as_ref().filter(|purl| entry.may_lack_case() && purl.version().is_some()) {
            let mut all = Vec::new();
            for spelling in self.verifier.spellings(release).await? {
                all.push(self.of_entry(file, &Entry { purl: Some(spelling), ..entry.clone() }, names).await?);
            }
            if let Some(worst) = all.into_iter().max_by_key(|checked| checked.result.outcome()) {
                return Ok(worst);
            }
        }
        let checked = self.of_entry(file, entry, names).await?;
        let Some(addressed) = entry.addressed().filter(|_| entry.sha256().is_empty()) else { return Ok(checked) };
        Ok(Verdicts { result: checked.result.or_addressed(entry, self.of_entry(file, &addressed, names).await?.result), ..checked })
    }

    async fn of_entry(&self, file: &str, entry: &Entry, names: &Names) -> anyhow::Result<Verdicts> {
        let Self { verifier, advisories, target } = *self;
        let unknown = Facts { policy: verifier.policy(), advisories, known: &[] };
        if Reason::outside(entry).is_some() {
            let result = unknown.weigh(file, entry, &unknown.choice(entry, target, names));
            return Ok(Verdicts { result, published: None, cooldown: None, has_other_commit: false });
        }
        let Candidates { meant, others } = Candidates::of(verifier, entry).await?;
        let KnownFiles { conclusions: mut known, cooldowns, .. } = verifier.known_files(meant).await?;
        let facts = Facts { known: &known, ..unknown };
        let choice = facts.choice(entry, target, names);
        let published = facts.published(entry, &choice);
        let cooldown = cooldowns.of_files(known.iter().filter(|file| !choice.apart.contains_key(&file.artifact.digest)));
        let mut result = facts.weigh(file, entry, &choice);
        // The other files of the release matter only where the evidence about these does not decide.
        if result.outcome() == Outcome::NotEnoughEvidence && !others.is_empty() {
            known.extend(verifier.known_files(others).await?.conclusions);
            result = Facts { known: &known, ..unknown }.weigh(file, entry, &choice);
        }
        Ok(Verdicts { result, published, cooldown, has_other_commit: has_moved(entry, &known) })
    }
}

/// Returns whether a quorum has seen the action's version tag at another commit, and none has seen it at this one.
fn has_moved(entry: &Entry, known: &[Conclusion]) -> bool {
    let Some(reference) = entry.action().and_then(ActionUse::reference) else { return false };
    let name = reference.name().file_name();
    let is_of_tag = |slot: &ArtifactSlot| Some(&slot.package) == entry.purl.as_ref() && slot.file == name;
    let seen = known.iter().filter(|file| file.state.is_seen() && is_of_tag(&file.artifact.slot));
    let seen: BTreeSet<_> = seen.map(|file| file.artifact.digest).collect();
    !seen.is_empty() && seen.is_disjoint(&entry.sha256())
}
