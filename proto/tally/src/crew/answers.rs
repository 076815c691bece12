//! What operators have said about recent releases, as far as sharing needs it: who agrees, and where anybody dissents.

use std::collections::btree_map::Range;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

use quorate_proto::result::{RebuildResult, uncounted};
use quorate_proto::verified::VerifiedStatement;
use quorate_proto::{ArtifactId, Digest, FileName, NodeId, OperatorId, Purl};

use crate::assessor::ResultView;
use crate::ballot::Ballot;
use crate::policy::Policy;
use crate::version::TallyVersion;
use crate::word::objects;

/// Most files and disputed releases that are remembered, some 500 bytes each. The oldest release is forgotten whole, and then counts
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
    /// One per operator.
    words: Vec<Word>,
}

/// The place of an operator's latest result in a feed.
#[derive(Clone, Copy, Debug)]
struct Word {
    operator: OperatorId,
    node: NodeId,
    sequence: u64,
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
        // A build that does not count yet agrees with the match that follows it.
        let says = (artifact.digest, result.outcome.reproduces() || uncounted::because(&result.assists).is_some());
        let first = self.files.entry((release, name_of(&artifact.slot.file))).or_insert_with(|| Agreement { says, words: Vec::new() });
        if objects(&result.outcome, result.account.as_deref()) || first.says != says {
            self.forget(release);
            self.disputed.insert(release);
        } else {
            first.words.retain(|word| word.operator != result.operator);
            first.words.push(Word { operator: result.operator, node: result.feed.node, sequence: result.feed.sequence });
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

    /// The answers about a file, or about each file of the release, that a policy counts. A dissent stays, whether it counts or not.
    ///
    /// `read` gives the result at a place in a node's feed. One that it lacks does not count.
    #[must_use]
    pub fn counted(
        &self,
        policy: &Policy,
        release: Release,
        file: Option<&FileName>,
        read: impl Fn(NodeId, u64) -> Option<VerifiedStatement>,
    ) -> Self {
        let ballot = |word: &Word| {
            let statement = read(word.node, word.sequence).filter(|statement| !policy.excludes(statement))?;
            let rules = policy.rules_for(&statement.artifact().slot.package);
            let result = ResultView::from(&statement);
            // Sharing is about results that have just arrived, so none is too old.
            Some(rules.ballot(TallyVersion::NEWEST, result, Some(result.finished_at)))
        };
        let files = self.about(release, file).map(|(key, agreement)| (*key, agreement.counted(ballot))).collect();
        Self { files, disputed: self.disputed.get(&release).copied().into_iter().collect(), oldest_first: [release].into() }
    }

    /// The operators that agree about a file, or about each file of the release, and whether they confirm it.
    pub(super) fn agreeing(&self, release: Release, file: Option<&FileName>) -> impl Iterator<Item = (bool, Vec<OperatorId>)> {
        self.about(release, file).map(|(_, agreement)| (agreement.says.1, agreement.words.iter().map(|word| word.operator).collect()))
    }

    fn about(&self, release: Release, file: Option<&FileName>) -> Range<'_, (Release, Digest), Agreement> {
        self.files.range(file.map(name_of).map_or(release.files(), |name| (release, name)..=(release, name)))
    }

    fn forget(&mut self, release: Release) {
        let files: Vec<_> = self.files.range(release.files()).map(|(file, _)| *file).collect();
        for file in files {
            self.files.remove(&file);
        }
        self.disputed.remove(&release);
    }
}

impl Agreement {
    /// Keeps those whose ballots confirm the file. If there are none, keeps those who could not verify it.
    fn counted(&self, ballot: impl Fn(&Word) -> Option<Ballot>) -> Self {
        let (mut confirming, mut failed) = (Vec::new(), Vec::new());
        for word in &self.words {
            match ballot(word) {
                Some(Ballot::Identical | Ballot::Equivalent { .. }) => confirming.push(*word),
                Some(Ballot::NotBuilt { .. } | Ballot::Unverified { .. }) => failed.push(*word),
                _ => {}
            }
        }
        let confirms = !confirming.is_empty();
        Self { says: (self.says.0, confirms), words: if confirms { confirming } else { failed } }
    }
}

fn name_of(file: &FileName) -> Digest {
    Digest::of(file.as_str().as_bytes())
}
