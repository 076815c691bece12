//! Collects everything that an account needs before any build: the commit, the members, and the predecessors.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use quorate_proto::account::{self, Conclusion};
use quorate_proto::attested::Attested;
use quorate_proto::result::FoundBy;
use quorate_proto::{Digest, FileName};

use super::baselines::CachedBaseline;
use super::lineage::{Lineage, answered, precedent};
use super::locate::{Located, Rewrite};
use super::{Engine, RebuildError};
use crate::account::baseline::Baseline;
use crate::account::grounds::Grounds;
use crate::account::inventory::{Inventory, Packer};
use crate::account::ledger::{Evidence, Ledger};
use crate::account::memory::Precedent;
use crate::account::standing::{Address, Presence, Standing, Tie};
use crate::account::tree::Tree;
use crate::ecosystem::Accounted;
use crate::release::Release;
use crate::resolve::ResolveError;
use crate::resolve::git::Miss;

/// The usual memory for a member besides its content, with its traces in the baselines, in bytes.
const MEMBER_BYTES: usize = 2 << 10;

/// The control that was built for a release.
#[derive(Clone, Copy)]
pub(super) struct Controlled {
    /// The place of its release among the predecessors.
    pub(super) predecessor: usize,
    /// SHA-256 of the rebuilt file.
    pub(super) digest: Digest,
    /// Whether it matches the predecessor's published file.
    pub(super) is_exact: bool,
}

/// What is known about a release without a build.
pub(super) struct Survey {
    packer: &'static dyn Packer,
    pub(super) published: Arc<Inventory>,
    pub(super) located: Located,
    /// The release's commit, or else the predecessor's.
    tree: Tree,
    /// The release as later ones would be held against it, if the established repository has its version.
    pub(super) own_precedent: Option<Precedent>,
    /// The predecessors, the nearest first. Empty if they were not needed.
    pub(super) predecessors: Vec<Precedent>,
    /// Earlier releases without commits, if no release has one. What they had is not new.
    pub(super) uploads: Vec<Baseline>,
    pub(super) standing: Standing,
    /// Whether the uploader could choose the commit, and it is older than the predecessor's.
    pub(super) is_rollback: bool,
    /// The setting of this node that may hide the release's commit.
    pub(super) obstacle: Option<String>,
    named: Option<String>,
    /// The record of dropped provenance. The release's own provenance replaces it if that verifies.
    pub(super) dropped: Option<Attested>,
}

/// When a survey looks for the predecessors.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum LookBack {
    /// If the commit alone does not explain the file.
    IfUnexplained,
    /// In any case, because the rebuild differs.
    Always,
}

impl Engine {
    pub(super) async fn survey<E: Accounted>(
        &self,
        ecosystem: &E,
        release: &Release<E::Facts>,
        published: Arc<Inventory>,
        lineage: &mut Lineage<'_, E>,
        look_back: LookBack,
    ) -> Result<Survey, RebuildError> {
        let (located, address) = Box::pin(lineage.locate()).await?;
        let tree = read_tree(lineage, &located, &published, look_back).await?;
        let own = located.candidates.first();
        let is_versioned = located.tie() == Some(Tie::Versioned);
        let is_rollback = is_rollback(lineage, &located).await?;
        let own_precedent = own.filter(|_| is_versioned && !is_rollback && address == Address::Established);
        let own_precedent = own_precedent.map(|own| precedent(release, own, Tie::Versioned, Baseline::of(&published, &tree, E::PACKER)));
        if let Some((own, precedent)) = own.zip(own_precedent.as_ref()) {
            CachedBaseline::of(self.cache(), release, own).write(&precedent.baseline)?;
        }
        let obstacle = self.obstacle(&located, release).filter(|_| !is_versioned);
        let dropped = Box::pin(self.dropped_unless_verified(ecosystem, release, lineage)).await?;
        let named = lineage.named().first().cloned();
        let is_prerelease = lineage.history.is_prerelease;
        let predecessors = lineage.precedents();

        let predecessor = predecessors.first().map(|nearest| nearest.tie);
        let has_manifest = located.manifest == Rewrite::Kept;
        let is_usually_unversioned = is_prerelease || predecessor == Some(Tie::Nearest);
        let is_same_commit = own.and_then(|own| own.source.commit.as_ref()) == predecessors.first().map(|nearest| &nearest.commit);
        let standing = Standing {
            presence: presence(&located),
            address,
            predecessor,
            has_manifest,
            may_be_unversioned: is_usually_unversioned && !is_same_commit,
            is_believable: !is_rollback && (is_versioned || is_usually_unversioned || predecessor.is_none() || has_manifest),
        };
        Ok(Survey {
            packer: E::PACKER,
            published,
            located,
            tree,
            own_precedent,
            predecessors,
            uploads: Vec::new(),
            standing,
            is_rollback,
            obstacle,
            named,
            dropped,
        })
    }

    /// The setting of this node that may hide a better commit than the one that was found.
    fn obstacle<F>(&self, located: &Located, release: &Release<F>) -> Option<String> {
        let repository = located.candidates.first().map(|own| &own.source.uri);
        let ended = repository.filter(|repository| self.context.git.ends_before(repository, release.registry.published_at));
        located.obstacle().or(ended.map(|repository| format!("mirror-ends: the mirror of {repository} ends before the release")))
    }
}

impl Survey {
    /// Applies a function to everything that can explain a member.
    pub(super) fn with_evidence<T>(&self, rebuilt: Option<&Inventory>, apply: impl FnOnce(&Evidence<'_>) -> T) -> T {
        let baselines: Vec<_> = self.predecessors.iter().map(|predecessor| &predecessor.baseline).chain(&self.uploads).collect();
        apply(&Evidence { packer: self.packer, published: &self.published, tree: &self.tree, baselines: &baselines, rebuilt })
    }

    /// An estimate of the memory that it takes, in bytes.
    pub(super) fn size_bytes(&self) -> usize {
        self.published.members.iter().map(|member| MEMBER_BYTES + member.content().len()).sum::<usize>() + self.tree.size_bytes()
    }

    /// The grounds of the account, without its changes.
    pub(super) fn grounds(&self, conclusion: Conclusion, ledger: &Ledger, control: Option<Controlled>) -> Grounds {
        let source = self.located.candidates.first().map(|candidate| &candidate.source).filter(|_| !conclusion.awaits_commit());
        let nearest = self.predecessors.get(control.map_or(0, |control| control.predecessor));
        let repository = source.map(|source| &source.uri).or(nearest.map(|nearest| &nearest.repository));
        let repository = repository.filter(|_| self.standing.address != Address::New).cloned();
        Grounds {
            named_repository: self.named.clone().filter(|named| repository.as_ref().is_none_or(|own| !own.eq_ignore_ascii_case(named))),
            repository,
            commit: source.and_then(|source| source.commit.clone()),
            predecessor: nearest.map(|nearest| account::Predecessor {
                version: nearest.version.clone(),
                digest: nearest.digest,
                commit: nearest.commit.clone(),
                releases_with_commit: u32::try_from(self.predecessors.len()).unwrap_or(u32::MAX),
                control: control.map(|control| control.digest),
            }),
            attested: self.dropped.clone(),
            members: ledger.origins,
            compiled: ledger.compiled,
            ..Grounds::default()
        }
    }
}

fn presence(located: &Located) -> Presence {
    match located.tie() {
        Some(tie) => Presence::Commit(tie),
        None if located.misses.iter().all(|miss| *miss == Miss::NoAddress) => Presence::NoRepository,
        None if located.is_cut_short() || located.is_unread() => Presence::Unsearched,
        None => Presence::Absent,
    }
}

/// Reads the release's commit, or else the predecessor's. Looks for the predecessors if the commit does not explain every member.
async fn read_tree<E: Accounted>(
    lineage: &mut Lineage<'_, E>,
    located: &Located,
    published: &Inventory,
    look_back: LookBack,
) -> Result<Tree, RebuildError> {
    let own = located.candidates.first();
    let nearest = match own {
        Some(own) => Some(own.clone()),
        None => lineage.predecessors().await?.first().and_then(|predecessor| predecessor.candidate.clone()),
    };
    let mut tree = match &nearest {
        Some(candidate) => Tree::read(candidate, published, E::PACKER).await.map_err(ResolveError::Git)?,
        None => Tree::default(),
    };
    if located.tie() == Some(Tie::Versioned) {
        tree.accept_version();
    }
    let alone = Ledger::of(&Evidence { packer: E::PACKER, published, tree: &tree, baselines: &[], rebuilt: None });
    if look_back == LookBack::IfUnexplained && alone.open.is_empty() && tree.displaced.is_empty() {
        return Ok(tree);
    }
    let home = lineage.predecessors().await?.first().map(|predecessor| predecessor.precedent.repository.clone());
    let is_named = located.tie() == Some(Tie::Versioned)
        && own.is_some_and(|own| matches!(own.source.found_by, FoundBy::Tag | FoundBy::PublisherCommit));
    let Some(address) = nearest.map(|nearest| nearest.source.uri).or(home) else { return Ok(tree) };
    let precedents = lineage.precedents();
    let baselines: Vec<_> = precedents.iter().map(|precedent| &precedent.baseline).collect();
    if !is_named {
        // The node has chosen the commit itself, and may have chosen a neighbour.
        tree.elsewhere = in_other_commits(lineage, &address, published, &tree).await?;
    } else if Ledger::of(&Evidence { packer: E::PACKER, published, tree: &tree, baselines: &baselines, rebuilt: None }).has_new_code() {
        tree.former = in_other_commits(lineage, &address, published, &tree).await?;
    }
    Ok(tree)
}

/// Whether the uploader could choose the commit, and it is older than the predecessor's.
async fn is_rollback<E: Accounted>(lineage: &mut Lineage<'_, E>, located: &Located) -> Result<bool, RebuildError> {
    let Some(own) = located.candidates.first() else { return Ok(false) };
    let is_named_by_uploader = own.source.found_by == FoundBy::PublisherCommit && own.source.reference.is_none();
    if located.tie() == Some(Tie::Versioned) && !is_named_by_uploader {
        return Ok(false);
    }
    let before = lineage.predecessors().await?.first().and_then(|nearest| nearest.candidate.as_ref());
    Ok(before.is_some_and(|before| own.time < before.time))
}

/// The contents of members that `tree` lacks, and that any commit has.
async fn in_other_commits<E: Accounted>(
    lineage: &Lineage<'_, E>,
    address: &str,
    published: &Inventory,
    tree: &Tree,
) -> Result<BTreeSet<String>, RebuildError> {
    let Some(upstream) = lineage.upstream(address).await? else { return Ok(BTreeSet::new()) };
    let lacking = published.members.iter().filter(|member| !tree.has_content(member));
    let blobs: Vec<_> = lacking.flat_map(|member| &member.blobs).map(String::as_str).collect();
    Ok(answered(upstream.holding(&blobs).await)?.unwrap_or_default())
}

/// Lists the members of a published file.
pub(super) async fn published<E: Accounted>(release: &Release<E::Facts>) -> Result<Inventory, RebuildError> {
    let inventory = inventory::<E>(&release.path, &release.file, release.package.version().unwrap_or_default()).await?;
    Ok(inventory.with_entry(E::only_indexed(&release.facts)))
}

/// Lists the members of the file at `path`.
pub(super) async fn inventory<E: Accounted>(path: &Path, file: &FileName, version: &str) -> Result<Inventory, RebuildError> {
    let (path, file, version, packer) = (path.to_owned(), file.clone(), version.to_owned(), E::PACKER);
    let read = tokio::task::spawn_blocking(move || Ok(Inventory::of(&std::fs::read(path)?, file.as_str(), &version, packer))).await;
    read.map_err(std::io::Error::other).flatten().map_err(RebuildError::disk("listing the members of a file"))
}
