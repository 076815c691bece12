//! The part of a scan's report that says how many packages a network or a pack has answered, and what went wrong with it.

use crate::assessment::Prose;
use crate::network::{AttestationKind, NetworkCheck};
use crate::report::Report;
use crate::row::Outcome;
use crate::text::count;

/// The exit code of a command that has failed.
const FAILED: u8 = 2;

impl Report {
    /// Says which network or pack the scan has used. Without its signed advisories the scan fails, unless it has a finding anyway.
    #[must_use]
    pub fn with_network(self, check: Option<NetworkCheck>) -> Self {
        let Some(check) = check else { return self };
        let exit = if check.lacks_advisories && self.outcome != Outcome::Violated { FAILED } else { self.exit };
        let answered = self.answers().count();
        Self { exit, network: Some(NetworkCheck { answered, ..check }), ..self }
    }

    /// Returns the summary's sentences about the network or the pack.
    pub(super) fn network_summary(&self) -> Vec<Prose> {
        let Some(check) = &self.network else { return Vec::new() };
        let mut sentences = vec![match &check.error {
            Some(error) => Prose::new("Not used: the network (").quoting(error).then(")."),
            None => Prose::new(format!("Answered by {}: {}{}.", check.source.noun(), count(check.answered, "package"), self.by_kind())),
        }];
        if check.rejected > 0 {
            sentences.push(Prose::new(format!("Ignored: {} that did not verify.", count(check.rejected, "attestation"))));
        }
        if check.lacks_advisories {
            let text = Prose::new("Not checked: the network's signed advisories, so the scan cannot pass. To scan without them, pass ");
            sentences.push(text.quoting("--no-server"));
        }
        sentences
    }

    /// Returns a remark such as ` (2 by verdicts of rebuilders, 8 by source comparisons)`.
    fn by_kind(&self) -> String {
        let mut parts = Vec::new();
        for (kind, words) in [(AttestationKind::Rebuild, "verdicts of rebuilders"), (AttestationKind::Comparison, "source comparisons")] {
            let number = self.answers().filter(|own| *own == kind).count();
            parts.extend((number > 0).then(|| format!("{number} by {words}")));
        }
        if parts.is_empty() { String::new() } else { format!(" ({})", parts.join(", ")) }
    }

    fn answers(&self) -> impl Iterator<Item = AttestationKind> {
        self.assessments.iter().flatten().filter_map(|assessment| Some(assessment.answered_by?.attestation))
    }
}
