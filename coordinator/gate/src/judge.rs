//! Who knows verdicts: a coordinator, a pack, or signed results.

use std::sync::Arc;

use futures::TryFutureExt as _;
use futures::future::BoxFuture;
use quorate_proto::{Digest, Purl, Timestamp};
use quorate_tally::State;
use quorate_tally::advisories::Advisories;
pub use quorate_tally::conclusion::Conclusion as Known;
use quorate_tally::cooldown::KnownFiles;

/// Nobody could be asked.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{0}")]
pub struct Away(pub String);

/// A release of which something is known, with the state of its verdicts as a list has it. It is judged before anything is refused
/// for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listed {
    /// The release.
    pub release: Purl,
    /// The state of one of its files. `None`: there is no verdict yet.
    pub state: Option<State>,
}

/// Answers about releases.
pub trait Judge: Send + Sync + 'static {
    /// The known files of a release. `release` has a version, and no qualifiers but those that the registry's kind needs.
    fn release<'a>(&'a self, release: &'a Purl) -> BoxFuture<'a, Result<Vec<Known>, Away>>;

    /// The releases of a package of which something is known, in one cheap question. It serves to mark them in an index.
    fn releases<'a>(&'a self, package: &'a Purl) -> BoxFuture<'a, Result<Vec<Listed>, Away>>;

    /// The signed advisories in force. A judge without a log has none. Those of the policy hold in any case.
    fn advisories(&self) -> BoxFuture<'_, Result<Arc<Advisories>, Away>> {
        Box::pin(async { Ok(Arc::default()) })
    }

    /// The known files with these bytes, under whatever name and from whatever registry.
    fn bytes(&self, _digest: Digest) -> BoxFuture<'_, Result<Vec<Known>, Away>> {
        Box::pin(async { Ok(Vec::new()) })
    }

    /// Answers as [`Self::release`] does, and adds the facts that decide cooldowns. Without them, each file gets its longest cooldown.
    /// If the policy accepts source comparisons, it adds those too.
    fn release_with_cooldowns<'a>(&'a self, release: &'a Purl) -> BoxFuture<'a, Result<KnownFiles, Away>> {
        Box::pin(self.release(release).ok_into())
    }

    /// Answers as [`Self::bytes`] does, and adds the facts that decide cooldowns.
    fn bytes_with_cooldowns(&self, digest: Digest) -> BoxFuture<'_, Result<KnownFiles, Away>> {
        Box::pin(self.bytes(digest).ok_into())
    }

    /// Answers as [`Self::bytes_with_cooldowns`] does. If the policy accepts source comparisons, it adds those of `release` in each
    /// registry that has these bytes.
    fn bytes_in_release<'a>(&'a self, _release: &'a Purl, digest: Digest) -> BoxFuture<'a, Result<KnownFiles, Away>> {
        self.bytes_with_cooldowns(digest)
    }

    /// Returns the findings about a release that were verified earlier, if there are any. It asks nobody.
    fn kept_findings(&self, _release: &Purl) -> Option<KnownFiles> {
        None
    }

    /// Returns the advisories that were verified earlier, under any policy. It asks nobody.
    fn kept_advisories(&self) -> Advisories {
        Advisories::default()
    }

    /// What people should know about the answers, such as that they come from an old pack.
    fn warnings(&self) -> Vec<String> {
        Vec::new()
    }

    /// When the pack was made, if the answers come from one.
    fn packed_at(&self) -> Option<Timestamp> {
        None
    }
}
