//! Recognises a build that lacked a part of the source or a compiler. SPEC source-comparison: Corrections.

use quorate_inspect::comparison::SourceComparison;
use quorate_inspect::source::Lack;
use quorate_proto::result::Outcome;
use quorate_rules::contents::Contents;
use quorate_rules::contents::file_kinds::file_name;
use quorate_rules::judge::case::Lacked;
use quorate_rules::origins::FileOrigins;

/// What a build lacked.
pub(super) enum Shortfall {
    /// A part of the source that the published file has.
    Source(Lack),
    /// A compiler, for so many members.
    Compiler(u32),
}

impl Shortfall {
    /// `None` if the build lacked nothing that the published file has.
    pub(super) fn of(comparison: &SourceComparison, origins: &FileOrigins, outcome: &Outcome, rebuilt: &Contents) -> Option<Self> {
        let Outcome::Different { differences, .. } = outcome else { return None };
        let is_published = |lack: &&Lack| {
            let (Lack::Submodule(path) | Lack::LargeFile(path) | Lack::Content(path)) = lack;
            differences.members.iter().any(|one| one.member.split('/').any(|part| part == file_name(path)))
        };
        let own = comparison.located.candidates.first()?;
        let compiler = (origins.compiled > 0 && !rebuilt.has_compiled()).then_some(Self::Compiler(origins.compiled));
        own.lacks.iter().find(is_published).cloned().map(Self::Source).or(compiler)
    }

    pub(super) fn lacked(&self) -> Lacked {
        match self {
            Self::Source(_) => Lacked::Source,
            Self::Compiler(_) => Lacked::Compiler,
        }
    }

    /// Describes it for people.
    pub(super) fn words(&self) -> String {
        match self {
            Self::Source(lack) => format!("git: {lack}"),
            Self::Compiler(count) => format!("no compiler ran: the build made none of the compiled members ({count})"),
        }
    }
}
