//! What operators have said about recent releases, as far as sharing needs it: who agrees, and where anybody dissents.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use quorate_proto::result::{Outcome, RebuildResult};
use quorate_proto::{ArtifactId, Digest, FileName, OperatorId, Purl};

/// Most files and disputed releases that are remembered, some 300 bytes each. The oldest release is forgotten whole, and then counts
/// as unanswered.
const REMEMBERED_MAX: usize = 1 << 17;

/// A release with all its files, in any registry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Release(Digest);

/// The answers about recent releases.
#[derive(Clone, Debug, Default)]
pub struct Answers {
    /// By release and digest of the file's name. A disputed release has none.
    files: BTreeMap<(Release, Digest), Agreement>,
    disputed: BTreeSet<Release>,
    oldest_first: VecDeque<Release>,
}

/// Operators that say the same about a file.
#[derive(Clone, Debug)]
struct Agreement {
    /// The published bytes, and whether a rebuild confirms them.
    says: (Digest, bool),
    operators: Vec<OperatorId>,
}

impl Release {
    /// The release that a package URL names.
    pub fn of(package: &Purl) -> Self {
        let parts = [package.package_type(), &package.namespace(), package.name(), package.version().unwrap_or_default()];
        Self(Digest::of(parts.join("\n").as_bytes()))
    }

    /// The bytes that stand for it.
    pub fn as_bytes(&self) -> &[u8] {
        self.0.as_bytes()
    }

    fn files(self) -> std::ops::RangeInclusive<(Self, Digest)> {
        (self, Digest::from_bytes([0; 32]))..=(self, Digest::from_bytes([u8::MAX; 32]))
    }
}

impl Answers {
    /// Records a result. It is a dissent if it speaks against the file, or says something else than an earlier one.
    pub fn saw(&mut self, artifact: &ArtifactId, result: &RebuildResult) {
        let release = Release::of(&artifact.slot.package);
        if self.is_disputed(release) {
            return;
        }
        if self.files.range(release.files()).next().is_none() {
            self.oldest_first.push_back(release);
        }
        let says = (artifact.digest, result.outcome.reproduces());
        let first = self.files.entry((release, name_of(&artifact.slot.file))).or_insert_with(|| Agreement { says, operators: Vec::new() });
        let accuses = result.account.as_ref().is_some_and(|account| account.conclusion.accuses());
        if accuses || matches!(result.outcome, Outcome::Different { .. }) || first.says != says {
            self.forget(release);
            self.disputed.insert(release);
        } else if !first.operators.contains(&result.operator) {
            first.operators.push(result.operator);
        }
        while self.files.len() + self.disputed.len() > REMEMBERED_MAX
            && let Some(oldest) = self.oldest_first.pop_front()
        {
            self.forget(oldest);
        }
    }

    /// The releases with a dissent.
    pub fn disputed(&self) -> impl Iterator<Item = Release> {
        self.disputed.iter().copied()
    }

    /// Whether a release has a dissent.
    pub fn is_disputed(&self, release: Release) -> bool {
        self.disputed.contains(&release)
    }

    /// The operators that agree about a file, or about each file of the release, and whether they confirm it.
    pub(super) fn agreeing(&self, release: Release, file: Option<&FileName>) -> impl Iterator<Item = (bool, &[OperatorId])> {
        let files = file.map(name_of).map_or(release.files(), |name| (release, name)..=(release, name));
        self.files.range(files).map(|(_, agreement)| (agreement.says.1, agreement.operators.as_slice()))
    }

    fn forget(&mut self, release: Release) {
        let files: Vec<_> = self.files.range(release.files()).map(|(file, _)| *file).collect();
        for file in files {
            self.files.remove(&file);
        }
        self.disputed.remove(&release);
    }
}

fn name_of(file: &FileName) -> Digest {
    Digest::of(file.as_str().as_bytes())
}
