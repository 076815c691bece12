//! The versions of the rules up to `quorate-tally/14`, as a closed list. It only forwards to [`TallyVersion`].

use quorate_proto::ArtifactId;
use quorate_proto::verified::VerifiedStatement;

use crate::circumstances::Circumstances;
use crate::policy::Policy;
use crate::verdict::Verdict;
use crate::version::TallyVersion;

/// A version of the rules up to `quorate-tally/14`. Each variant stands for the [`TallyVersion`] of the same name.
///
/// This type never gains a variant, because callers match it exhaustively. Use [`TallyVersion`] to handle later rules too.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Engine {
    /// `quorate-tally/6`.
    V6,
    /// `quorate-tally/7`.
    V7,
    /// `quorate-tally/8`.
    V8,
    /// `quorate-tally/9`.
    V9,
    /// `quorate-tally/10`.
    V10,
    /// `quorate-tally/11`.
    V11,
    /// `quorate-tally/12`.
    V12,
    /// `quorate-tally/13`.
    V13,
    /// `quorate-tally/14`.
    V14,
}

impl Engine {
    /// All versions of this type, the earliest first.
    pub const ALL: [Self; 9] = [Self::V6, Self::V7, Self::V8, Self::V9, Self::V10, Self::V11, Self::V12, Self::V13, Self::V14];

    /// The newest version of this type. [`TallyVersion::NEWEST`] may be later.
    pub const NEWEST: Self = Self::V14;

    /// The same version, in the type that has later ones too.
    pub const fn version(self) -> TallyVersion {
        TallyVersion::ALL[self as usize]
    }

    /// The name, as in verdicts.
    pub const fn name(self) -> &'static str {
        self.version().name()
    }

    /// Finds a version by its name. Returns `None` for later rules.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|engine| engine.name() == name)
    }

    /// The earliest version whose programs can read a policy. It is [`NEWEST`](Self::NEWEST) for a policy that needs later rules.
    pub fn earliest_for(policy: &Policy) -> Self {
        Self::named(TallyVersion::earliest_for(policy).name()).unwrap_or(Self::NEWEST)
    }

    /// Computes the verdict by the rules of this version, as [`TallyVersion::tally`] does.
    pub fn tally<'s>(
        self,
        policy: &Policy,
        artifact: &ArtifactId,
        statements: impl IntoIterator<Item = &'s VerifiedStatement>,
        circumstances: Circumstances<'_>,
    ) -> Verdict {
        self.version().tally(policy, artifact, statements, circumstances)
    }
}
