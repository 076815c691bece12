//! Compares the commit of an action with that of an earlier release, for a reviewer.

use std::collections::{BTreeMap, BTreeSet};

use quorate_normalize::ArchiveMember;
use quorate_proto::Purl;
use quorate_proto::action::CommitId;
use quorate_proto::comparison::Executable;
use quorate_proto::track_record::DepartureKind;
use quorate_rules::actions::code::{Blobs, CONTENT_BYTES_MAX, file_digest};
use quorate_rules::contents::{Contents, PackageFile, Role};
use quorate_rules::upgrade::changes::CheckedRelease;

use super::repository::ActionRepository;
use super::{ActionRelease, action_name};
use crate::error::InspectError;
use crate::inspection::Inspection;
use crate::inspector::Inspector;
use crate::inspector::changes::{ChangeQuery, ReleaseChanges, changed_files};
use crate::repository::{Entry, EntryKind};

/// The most changed files whose contents are fetched. Further files are listed without their lines.
const FILES_READ_MAX: usize = 1000;

/// A file in the release and in its base.
#[derive(Clone, Copy, Default)]
struct FilePair<'a> {
    own: Option<&'a Entry>,
    base: Option<&'a Entry>,
}

impl Inspector {
    /// Lists the files that differ between an action's commit and its base. Git has no upload time, so the changes have no age.
    pub(in crate::inspector) async fn action_changes(
        &self,
        inspection: &Inspection,
        release: &ActionRelease,
        query: ChangeQuery<'_>,
    ) -> Result<ReleaseChanges, InspectError> {
        let previous = inspection.account.as_ref().and_then(|account| Some(account.predecessor.as_ref()?.version.as_str()));
        let work = async { ActionRepository::open(self, &release.name).await?.changes(release, previous, query).await };
        self.in_job(&release.artifact.slot.package, Box::pin(work)).await
    }

    /// Returns the commit that a project ran when it used the commit, tag or branch `from`.
    pub(in crate::inspector) async fn earlier_action_commit(&self, package: &Purl, from: &str) -> Result<Option<String>, InspectError> {
        let name = action_name(package, None)?;
        let repository = self.in_job(package, Box::pin(ActionRepository::open(self, &name))).await?;
        Ok(repository.base_commit(from).as_ref().map(CommitId::to_string))
    }
}

impl ActionRepository<'_> {
    async fn changes(
        &self,
        release: &ActionRelease,
        previous: Option<&str>,
        query: ChangeQuery<'_>,
    ) -> Result<ReleaseChanges, InspectError> {
        // If the release's tag has moved, what matters most is how it differs from the commit that the tag had.
        let moved_from = self.tags.move_to(&release.version, &release.commit).and_then(|moved| moved.from);
        // An attacker who has moved one tag off the branches may have put the same payload into the previous release.
        let is_off_branch = query.signals.iter().any(|signal| signal.kind == DepartureKind::OffBranch);
        let branch_point = if is_off_branch { self.revisions.repository().branch_point(release.commit.as_str()).await? } else { None };
        let bases = [query.base, moved_from.as_ref().map(CommitId::as_str), branch_point.as_deref(), previous];
        let base = self.first_available(bases.into_iter().flatten().collect()).await?;
        let pairs = differing(release, base.as_ref().map(|(_, entries)| entries.as_slice()));

        let read = pairs.iter().take(if query.diffs_max == 0 { 0 } else { FILES_READ_MAX });
        let files = read.flat_map(|pair| [pair.own, pair.base]).flatten().filter(|file| file.kind != EntryKind::Submodule);
        let ids: Vec<_> = files.map(|file| file.id.as_str()).collect();
        let contents = self.revisions.contents(&ids, CONTENT_BYTES_MAX).await?;
        let mut blobs = Blobs::new();
        for (id, content) in ids.into_iter().zip(contents).filter(|(_, content)| content.is_some()) {
            blobs.insert(id.to_owned(), content);
        }

        let content = |file: &Entry| match file.kind {
            EntryKind::Submodule => Some(format!("Subproject commit {}\n", file.id).into_bytes()),
            _ => blobs.get(&file.id).cloned().flatten(),
        };
        let mut own = empty_contents(&release.version);
        let mut earlier = empty_contents(base.as_ref().map_or("", |(version, _)| version));
        for pair in pairs {
            let before = pair.base.map(|file| package_file(file, content(file)));
            // Without the earlier content, a diff would show every line as added.
            let has_both = before.as_ref().is_none_or(|before| before.packed.content.is_some());
            own.members.extend(pair.own.map(|file| package_file(file, content(file).filter(|_| has_both))));
            earlier.members.extend(before);
        }
        let checked = CheckedRelease { published: &own, checks: query.checks, signals: query.signals };
        let files = changed_files(checked, [base.as_ref().map(|_| &earlier), None], query.diffs_max);
        Ok(ReleaseChanges { base: base.map(|(version, _)| version), unchecked_since: None, files, unchecked: Vec::new() })
    }

    /// Returns the first of `versions` whose commit the git host still has, with the files of that commit.
    async fn first_available(&self, versions: Vec<&str>) -> Result<Option<(String, Vec<Entry>)>, InspectError> {
        for version in versions {
            let Some(commit) = self.base_commit(version) else { continue };
            if self.revisions.fetched(commit.as_str()).await?.is_some() {
                return Ok(Some((version.to_owned(), self.revisions.repository().entries(commit.as_str()).await?)));
            }
        }
        Ok(None)
    }

    /// Returns the commit of a base. A version tag means its remembered commit, because a moved one may have the payload too.
    pub(super) fn base_commit(&self, version: &str) -> Option<CommitId> {
        self.tags.remembered().get(version).cloned().or_else(|| Some(self.target_of(version)?.0))
    }
}

/// Pairs the files that differ from the `base`, the unchecked ones first. Without a base, these are the files that run.
///
/// Unchecked files are included even if they are equal, because a finding of a rebuild is always listed.
fn differing<'a>(release: &'a ActionRelease, base: Option<&'a [Entry]>) -> Vec<FilePair<'a>> {
    let mut pairs: BTreeMap<&str, FilePair<'_>> = BTreeMap::new();
    for file in if base.is_some() { &release.entries } else { &release.code.runs } {
        pairs.entry(&file.path).or_default().own = Some(file);
    }
    for file in base.unwrap_or_default() {
        pairs.entry(&file.path).or_default().base = Some(file);
    }
    let unchecked: BTreeSet<_> = release.code.unchecked().into_keys().collect();
    let mut pairs: Vec<_> = pairs.into_iter().filter(|(path, pair)| pair.own != pair.base || unchecked.contains(path)).collect();
    pairs.sort_by_key(|(path, pair)| (pair.own == pair.base, !unchecked.contains(path)));
    pairs.into_iter().map(|(_, pair)| pair).collect()
}

fn empty_contents(version: &str) -> Contents {
    Contents { file: String::new(), version: version.to_owned(), has_top_folder: false, members: Vec::new() }
}

fn package_file(file: &Entry, content: Option<Vec<u8>>) -> PackageFile {
    let digest = file_digest(&file.id);
    PackageFile {
        packed: ArchiveMember { name: file.path.clone(), digest, executable: Executable::Code, content: content.map(Into::into) },
        path: file.path.clone(),
        key: file.path.clone(),
        unstamped: digest,
        blobs: vec![file.id.clone()],
        role: Role::Plain,
        is_run: false,
    }
}
