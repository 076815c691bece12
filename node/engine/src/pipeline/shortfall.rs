//! Recognises a build that lacked a part of the source or a compiler. Its file is not a rebuild of the release, so it is not `different`.

use quorate_proto::Digest;
use quorate_proto::account::Conclusion;
use quorate_proto::result::{Outcome, Phase};

use super::survey::Survey;
use crate::account::conclusion::is_partial;
use crate::account::inventory::Inventory;
use crate::account::kinds::file_name;
use crate::account::ledger::Ledger;
use crate::finding::Finding;
use crate::resolve::Lack;

/// What a build lacked.
pub(super) enum Shortfall {
    /// A part of the source that the published file has.
    Source(Lack),
    /// A compiler, for so many members.
    Compiler(u32),
}

impl Shortfall {
    /// `None` if the build lacked nothing, or if a difference that the lack does not explain speaks against the file.
    pub(super) fn of(survey: &Survey, (ledger, conclusion): (&Ledger, Conclusion), outcome: &Outcome, rebuilt: &Inventory) -> Option<Self> {
        let Outcome::Different { differences, .. } = outcome else { return None };
        let is_harmless = match conclusion {
            Conclusion::NoObjection => !ledger.has_new_code() && survey.predecessors.is_empty() && is_partial(outcome),
            other => matches!(other, Conclusion::IncompleteSource | Conclusion::OtherPacking),
        };
        let is_published = |lack: &&Lack| {
            let (Lack::Submodule(path) | Lack::LargeFile(path) | Lack::Content(path)) = lack;
            differences.members.iter().any(|one| one.member.split('/').any(|part| part == file_name(path)))
        };
        let own = survey.located.candidates.first().filter(|_| is_harmless)?;
        let compiler = (ledger.compiled > 0 && !rebuilt.has_compiled()).then_some(Self::Compiler(ledger.compiled));
        own.lacks.iter().find(is_published).cloned().map(Self::Source).or(compiler)
    }

    /// The conclusion, and the finding without its rebuilt file.
    pub(super) fn instead_of(self, mut finding: Finding) -> (Conclusion, Finding) {
        if let Outcome::Different { differences, .. } = &finding.outcome {
            finding.blobs.retain(|blob| Some(Digest::of(blob)) != differences.report);
        }
        let (conclusion, outcome) = match self {
            Self::Source(lack) => (Conclusion::IncompleteSource, Outcome::SourceUnavailable { summary: format!("git: {lack}") }),
            Self::Compiler(count) => {
                let summary = format!("no compiler ran: the build made none of the compiled members ({count})");
                (Conclusion::NotRebuilt, Outcome::BuildFailed { phase: Phase::Build, summary })
            }
        };
        (conclusion, Finding { outcome, provenance: None, intermediates: None, ..finding })
    }
}
