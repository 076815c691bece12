//! What the network knows about one package of a dependency file.

use quorate_lockfile::Entry;
use quorate_lockfile::project::Item;
use quorate_proto::{ArtifactId, Purl, Timestamp};
use quorate_report::{Facts, Outcome, Row};
use quorate_tally::advisories::Advisories;
use quorate_tally::pack::Conclusion;
use quorate_verify::Verifier;

/// Digests that are looked up one by one if the release is not known under its name.
const DIGESTS_MAX: usize = 8;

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
            Some(purl) if purl.version().is_some() => verifier.files_of(purl).await?,
            _ => Vec::new(),
        };
        let (mut meant, others): (Vec<_>, _) =
            listed.into_iter().partition(|artifact| digests.is_empty() || digests.contains(&artifact.digest));
        if meant.is_empty() {
            for digest in digests.iter().take(DIGESTS_MAX) {
                meant.extend(verifier.file_with(*digest).await?);
            }
        }
        Ok(Self { meant, others })
    }
}

/// Checks a package. If it lacks evidence, it is accepted if it was published until `latest`.
pub(super) async fn check(
    verifier: &Verifier,
    advisories: &Advisories,
    Item { file, entry }: Item,
    latest: Option<Timestamp>,
) -> anyhow::Result<Row> {
    let row_of = |known: &[Conclusion]| Row::of(&file, &entry, Facts { policy: verifier.policy(), advisories, known });
    if Row::outside(&file, &entry).is_some() {
        return Ok(row_of(&[]));
    }
    let Candidates { meant, others } = Candidates::of(verifier, &entry).await?;
    let mut known = Vec::new();
    for artifact in meant {
        known.extend(verifier.conclusion(artifact).await?);
    }
    // The later time counts: anybody can edit a lock file.
    let published = entry.published.max(newest(&known, &entry));
    let mut row = row_of(&known);
    // The other files of the release matter only where the evidence about these does not decide.
    if row.outcome == Outcome::NotEnoughEvidence && !others.is_empty() {
        for artifact in others {
            known.extend(verifier.conclusion(artifact).await?);
        }
        row = row_of(&known);
    }
    Ok(match latest {
        Some(latest) => row.by_age(published, latest),
        None => row,
    })
}

/// The time when the newest file was published, if operators know it of every file that may be installed.
fn newest(known: &[Conclusion], entry: &Entry) -> Option<Timestamp> {
    // Without digests any file of the release may be installed, and somebody may have added one.
    let is_one_file = entry.purl.as_ref().is_some_and(Purl::has_one_file);
    if entry.sha256().is_empty() && !is_one_file {
        return None;
    }
    let is_known = |digest| known.iter().any(|file| file.artifact.digest == digest);
    let times: Option<Vec<_>> = known.iter().map(|file| file.published).collect();
    times.filter(|_| entry.sha256().into_iter().all(is_known))?.into_iter().max()
}
