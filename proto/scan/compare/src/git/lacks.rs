//! Finds content that a commit references but that is not available locally: submodules, Git LFS files, and blobs that are missing from
//! the local repository.

use std::collections::HashSet;

use super::{PublishedMember, on_demand};
use crate::repository::{Entry, EntryKind, GitError, Repository};
use crate::source::Lack;

/// The first line of every git-lfs pointer file.
const POINTER: &[u8] = b"version https://git-lfs.github.com/spec/v1\n";
/// The range of sizes that a Git LFS pointer file can have.
const POINTER_BYTES: std::ops::RangeInclusive<u64> = 100..=200;
/// Maximum number of missing items to report for one commit.
const LISTED_MAX: usize = 8;
const ATTRIBUTES_BYTES_MAX: u64 = 256 << 10;

/// Lists the submodules, blobs and Git LFS files that a checkout of `commit` would be missing.
///
/// A Git LFS file is not reported if its content is among the published files in `members`.
pub(super) async fn of(repository: &Repository, commit: &str, members: &[PublishedMember]) -> Result<Vec<Lack>, GitError> {
    let mut entries = repository.entries(commit).await?;
    let submodules = entries.iter().filter(|entry| entry.kind == EntryKind::Submodule);
    let mut lacks: Vec<Lack> = submodules.map(|entry| Lack::Submodule(entry.path.clone())).collect();
    // The other parts matter only for a checkout.
    if on_demand::is_active() {
        lacks.truncate(LISTED_MAX);
        return Ok(lacks);
    }
    let files: Vec<_> = entries.iter().filter(|entry| entry.kind != EntryKind::Submodule).collect();
    let sizes = repository.sizes(&files.iter().map(|entry| entry.id.as_str()).collect::<Vec<_>>()).await?;
    let missing = files.iter().zip(sizes).filter(|(_, size)| size.is_none());
    lacks.extend(missing.map(|(entry, _)| Lack::Content(entry.path.clone())));
    let published: HashSet<_> = members.iter().map(|member| &member.lfs_blob).collect();
    entries.retain(|entry| !published.contains(&entry.id));
    lacks.extend(pointers(repository, &entries).await?.into_iter().map(Lack::LargeFile));
    lacks.truncate(LISTED_MAX);
    Ok(lacks)
}

async fn pointers(repository: &Repository, entries: &[Entry]) -> Result<Vec<String>, GitError> {
    let is_attributes = |entry: &&Entry| entry.path.rsplit('/').next() == Some(".gitattributes");
    let ids: Vec<_> = entries.iter().filter(is_attributes).map(|entry| entry.id.as_str()).collect();
    let attributes = repository.objects(&ids, ATTRIBUTES_BYTES_MAX).await?;
    let speaks = |text: &Vec<u8>| text.windows(b"filter=lfs".len()).any(|part| part == b"filter=lfs");
    if !attributes.iter().flatten().any(speaks) {
        return Ok(Vec::new());
    }
    let files: Vec<_> = entries.iter().filter(|entry| matches!(entry.kind, EntryKind::File | EntryKind::Executable)).collect();
    let sizes = repository.sizes(&files.iter().map(|entry| entry.id.as_str()).collect::<Vec<_>>()).await?;
    let small = files.iter().zip(sizes).filter(|(_, size)| size.is_some_and(|size| POINTER_BYTES.contains(&size)));
    let small: Vec<_> = small.map(|(entry, _)| entry).collect();
    let ids: Vec<_> = small.iter().map(|entry| entry.id.as_str()).collect();
    let contents = repository.objects(&ids, *POINTER_BYTES.end()).await?;
    let is_pointer = |content: &Option<Vec<u8>>| content.as_ref().is_some_and(|content| content.starts_with(POINTER));
    Ok(small.iter().zip(contents).filter(|(_, content)| is_pointer(content)).map(|(entry, _)| entry.path.clone()).collect())
}
