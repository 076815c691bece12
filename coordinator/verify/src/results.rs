//! Signed results from files, such as those of `quorate-node audit`. They count under the user's policy like those of a coordinator.

use std::collections::BTreeSet;
use std::path::Path;

use quorate_proto::verified::FeedItem;
use quorate_proto::{ArtifactId, OperatorId, Timestamp};
use quorate_tally::cooldown::CooldownFacts;
use quorate_tally::pack::Conclusion;
use quorate_tally::{Disposition, tally_as_of};

use crate::assess::{Gathered, Subject, Times, assess, conclude};
use crate::error::Error;
use crate::evidence::{Admission, Evidence, named_operator};
use crate::feed_file::FeedFile;
use crate::file::read_file;
use crate::session::{Found, Query};
use crate::trust::Trust;

/// Longest file that is read: about 50,000 results.
const FILE_BYTES_MAX: usize = 256 << 20;

/// Operators that a note names. The others are counted.
const NAMED_MAX: usize = 3;

/// The results that count, and what users should know about the others.
#[derive(Debug)]
pub(crate) struct Results {
    pub(crate) notes: Vec<String>,
    /// The published files that somebody has rebuilt.
    pub(crate) files: BTreeSet<ArtifactId>,
    evidence: Evidence,
}

impl Results {
    /// Reads and verifies the files.
    pub(crate) fn open(files: &[impl AsRef<Path>], trust: &Trust, now: Timestamp) -> Result<Self, Error> {
        let (items, mut notes) = read(files)?;
        let enrolled = trust.policy.enrolled();
        let evidence = Evidence::check(&items, &[], &[], Admission { enrolled, certificates: &trust.certificates, now });
        notes.extend(strangers(&items, enrolled));
        notes.extend(damaged(&evidence));
        if trust.log.is_some() {
            notes.push("the policy has a `[log]`, so results from files alone never meet it".to_owned());
        }
        let files = evidence.statements().iter().map(|statement| statement.artifact().clone()).collect();
        Ok(Self { notes, files, evidence })
    }

    /// Judges one of the files.
    pub(crate) fn judge(&self, trust: &Trust, artifact: &ArtifactId, now: Timestamp) -> (Conclusion, CooldownFacts) {
        let (Trust { policy, log, .. }, evidence) = (trust, &self.evidence);
        let verdict = tally_as_of(policy, artifact, evidence.statements(), evidence.circumstances(now));
        // No log has proven the verdict.
        let best = if log.is_some() { Disposition::NotEnoughEvidence } else { Disposition::Met };
        conclude(policy, &verdict, evidence, best)
    }
}

impl Found {
    /// Assesses the artifacts that a query names in files of results, without a server.
    pub fn in_results(trust: &Trust, files: &[impl AsRef<Path>], query: Query<'_>, times: Times) -> Result<Self, Error> {
        let Results { notes, files: artifacts, .. } = Results::open(files, trust, times.clock)?;
        let gathered = Gathered { items: read(files)?.0, ..Gathered::default() };
        let is_meant = |artifact: &ArtifactId| match query {
            Query::Packages(purls) => purls.iter().any(|purl| artifact.slot.is_of(purl)),
            Query::File(digest, _) => artifact.digest == digest,
            Query::Sum(_) => artifact.slot.package.kind() == Some(quorate_proto::PackageType::Golang),
        };
        let assessments =
            artifacts.into_iter().filter(is_meant).map(|one| assess(trust, Subject::Artifact(one), &gathered, times)).collect();
        let found = Self { assessments, notes, ..Self::default() };
        Ok(if let Query::Sum(sum) = query { found.with_sum(sum) } else { found })
    }
}

/// The entries of all files, and notes on those that are cut.
fn read(files: &[impl AsRef<Path>]) -> Result<(Vec<FeedItem>, Vec<String>), Error> {
    let (mut items, mut notes) = (Vec::new(), Vec::new());
    for path in files.iter().map(AsRef::as_ref) {
        let bytes = read_file(path, FILE_BYTES_MAX)?;
        if bytes.len() > FILE_BYTES_MAX {
            return Err(Error::TooLarge(path.to_owned(), FILE_BYTES_MAX));
        }
        let file = FeedFile::parse(&bytes).map_err(|source| Error::Results(path.to_owned(), source))?;
        if file.is_cut {
            notes.push(format!("`{}` ends within a result: the rest of the file is missing", path.display()));
        }
        items.extend(file.items);
    }
    Ok((items, notes))
}

/// Names the operators that the policy does not enrol.
fn strangers(items: &[FeedItem], enrolled: &BTreeSet<OperatorId>) -> Option<String> {
    let signers = items.iter().filter_map(|item| named_operator(&item.envelope));
    let strangers: BTreeSet<_> = signers.filter(|operator| !enrolled.contains(operator)).collect();
    let mut named: Vec<_> = strangers.iter().take(NAMED_MAX).map(ToString::to_string).collect();
    if strangers.len() > NAMED_MAX {
        named.push(format!("{} more", strangers.len() - NAMED_MAX));
    }
    (!named.is_empty()).then(|| format!("your policy has no operator {}, so their results do not count", named.join(", ")))
}

/// Counts the entries of known operators that failed verification.
fn damaged(evidence: &Evidence) -> Option<String> {
    let others = evidence.refused().iter().filter(|(name, _)| **name != "unknown-operator");
    let counts: Vec<_> = others.map(|(name, count)| format!("{count} {name}")).collect();
    (!counts.is_empty()).then(|| format!("results that failed verification do not count: {}", counts.join(", ")))
}
