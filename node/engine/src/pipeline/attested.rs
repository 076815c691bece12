//! Compares a finding with the source that the publisher has attested, as the registry says.

use quorate_proto::result::{Assist, Outcome};
use quorate_registries::attestation::Attestation;

use super::Engine;
use crate::finding::Finding;

/// The name of the assist that reports a contradiction.
const CONTRADICTED: &str = "attestation-contradicted";

impl Engine {
    /// Adds an alarm to a finding if the attested commit was built and gave another file than the published one.
    pub(super) async fn held_against(&self, attestation: Option<&Attestation>, mut finding: Finding) -> Finding {
        let Some(attestation) = attestation else { return finding };
        // The search has just read the page, so it is in the cache.
        if let Ok(Some(attested)) = attestation.source(&self.context.http).await
            && let Some(alarm) = contradiction(&finding, &attested.commit)
        {
            tracing::warn!(package = %finding.package, file = %finding.file, commit = attested.commit, "the registry says that the publisher has attested this commit, but it gives another file than the published one");
            finding.assists.push(alarm);
        }
        finding
    }
}

fn contradiction(finding: &Finding, commit: &str) -> Option<Assist> {
    let is_source = finding.source.as_ref().is_some_and(|source| source.commit.as_deref() == Some(commit));
    let differs = is_source && matches!(finding.outcome, Outcome::Different { .. });
    // A better source was found after this one.
    let differed = finding.assists.iter().any(|assist| assist.name == "weaker-source" && assist.value.contains(commit));
    let reason = "the registry says that the publisher has attested this commit, but its build gives another file".to_owned();
    (differs || differed).then(|| Assist { name: CONTRADICTED.to_owned(), value: commit.to_owned(), reason })
}
