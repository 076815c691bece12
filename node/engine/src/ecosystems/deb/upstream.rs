//! Compares the original archive of a source package with the tag in upstream's repository.
//!
//! Debian's signature proves that Debian shipped the archive. Whoever made the archive may still have added to it.

mod address;
mod scripts;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use quorate_inspect::git::GitAccess;
use quorate_inspect::git::repository::{Entry, EntryKind};
use quorate_inspect::git::{TaggedTree, blob_id};
use quorate_inspect::source::ResolveError;
use quorate_normalize::{ArchiveMember, Limits, published_diff};
use quorate_proto::account::{Account, CHANGES_LISTED_MAX, Change, Effect, MemberDiff, Origins, Report};
use quorate_proto::{Digest, FileName};
use quorate_registries::cache::Cache;
use quorate_rules::judge::case::{Case, FileForm, Unexplained};
use quorate_rules::judge::source_status::{CommitMatch, CommitPresence, SourceStatus};
use quorate_rules::judge::{Judgement, judge};
use quorate_rules::report::draft::AccountDraft;

use crate::debian_archive::index::Binary;
use crate::debian_archive::sources_index;

/// Most bytes of an archive's members that are held in memory. The largest members are left out first.
const HELD_BYTES_MAX: u64 = 512 << 20;
/// Largest script of a tag that is read.
const SCRIPT_BYTES_MAX: u64 = 8 << 20;
/// Largest diff of one script.
const DIFF_BYTES_MAX: usize = 16 << 10;

/// A member of the original archive.
struct Member {
    /// The full name in the archive.
    name: String,
    /// The path below the archive's top folder.
    path: String,
    digest: Digest,
    blob: String,
    /// The text, if it is a build script.
    script: Option<String>,
}

/// A tag, and the folder in it from which the archive was made.
struct Pairing<'a> {
    tree: &'a TaggedTree,
    /// Empty, or with a slash at the end.
    folder: &'a str,
}

/// A build script that the tag does not have in the same form.
struct OtherScript<'a> {
    member: &'a Member,
    effect: Effect,
    /// The tag's text at the same path.
    committed: String,
}

/// The account of the original archive alone, without a build. `None` if there is no tag to compare it with.
pub async fn account(
    binary: &Binary,
    files: &[(FileName, PathBuf)],
    git: &GitAccess,
    cache: &Cache,
) -> Result<Option<(Account, Report)>, ResolveError> {
    let Some(grounds) = compare(binary, files, git, cache).await? else { return Ok(None) };
    let conclusion = match judge(&case(Some(&grounds))) {
        Judgement::Rules(ruling) => ruling.conclusion,
        Judgement::Needs(_) | Judgement::Waits => Account::default().conclusion,
    };
    let report = grounds.report.clone();
    let (account, _) = grounds.account(conclusion);
    Ok(Some((Account { report: None, ..account }, report)))
}

/// The facts of a package before its rebuild, given the comparison with the tag if there was one.
pub(crate) fn case(grounds: Option<&AccountDraft>) -> Case {
    let changes = grounds.map_or_default(|grounds| &grounds.report.changes[..]);
    let standing = SourceStatus::alone(CommitPresence::Commit(CommitMatch::Versioned));
    Case { unexplained: Unexplained::of_changes(changes), ..Case::of(FileForm::Debian, standing) }
}

/// Compares the original archive among the `files` of a source package with its tag. `None` if there is no tag.
pub(super) async fn compare(
    binary: &Binary,
    files: &[(FileName, PathBuf)],
    git: &GitAccess,
    cache: &Cache,
) -> Result<Option<AccountDraft>, ResolveError> {
    let Some(original) = part(files, ".orig.tar") else { return Ok(None) };
    let version = sources_index::upstream(&binary.source_version).0.replace('~', "-");
    for address in addresses(files).await? {
        let names = [binary.source.as_str(), address.rsplit('/').next().unwrap_or_default()].map(str::to_owned);
        let trees = match git.tagged(&address, &names, &version, cache).await {
            Err(error) if error.is_temporary() => return Err(error),
            Ok(trees) if !trees.is_empty() => trees,
            _ => continue,
        };
        let members = read(original, below_top).await?;
        let Some(pairing) = pair(&members, &trees) else { continue };
        let mut scripts = pairing.unexplained(&members, &version).await?;
        // An archive may be made a few commits away from its tag.
        let accused: Vec<_> = scripts.iter().filter(|script| script.effect.accuses()).map(|script| script.member.blob.as_str()).collect();
        let committed = in_history(&accused, &address, git, cache).await?;
        scripts.retain(|script| !committed.contains(&script.member.blob));
        return Ok(Some(AccountDraft {
            repository: Some(address),
            commit: Some(pairing.tree.commit.clone()),
            members: pairing.origins(&members, &committed),
            report: report(scripts),
            ..AccountDraft::default()
        }));
    }
    Ok(None)
}

/// The file whose name has `kind` before the ending of its compression.
fn part<'a>(files: &'a [(FileName, PathBuf)], kind: &str) -> Option<&'a (FileName, PathBuf)> {
    files.iter().find(|(name, _)| name.as_str().rsplit_once('.').is_some_and(|(stem, _)| stem.ends_with(kind)))
}

async fn addresses(files: &[(FileName, PathBuf)]) -> std::io::Result<Vec<String>> {
    let packaging = match part(files, ".debian.tar") {
        Some(file) => read(file, |members| members).await?,
        None => Vec::new(),
    };
    let dsc = files.iter().find(|(name, _)| name.as_str().rsplit('.').next() == Some("dsc"));
    let dsc = dsc.map(|(_, path)| std::fs::read(path)).transpose()?.unwrap_or_default();
    let texts = packaging.iter().filter_map(|member| Some((member.name.as_str(), member.content.as_deref()?)));
    Ok(address::named(&[(".dsc", dsc.as_slice())].into_iter().chain(texts).collect::<Vec<_>>()))
}

/// Reads an archive. One that exceeds the limits has no members.
async fn read<T: Send + 'static>(file: &(FileName, PathBuf), convert: fn(Vec<ArchiveMember>) -> T) -> std::io::Result<T> {
    let (name, path) = file.clone();
    let members = move |bytes: Vec<u8>| quorate_normalize::members(&bytes, name.as_str(), &Limits::default(), HELD_BYTES_MAX);
    tokio::task::spawn_blocking(move || Ok(convert(members(std::fs::read(path)?).unwrap_or_default().all))).await?
}

/// Takes the members as dpkg-source unpacks them: without the top folder, if all are in the same one.
fn below_top(members: Vec<ArchiveMember>) -> Vec<Member> {
    let tops: BTreeSet<_> = members.iter().map(|member| parts(&member.name).next()).collect();
    let skipped = usize::from(tops.len() == 1);
    let member = |ArchiveMember { name, digest, content, .. }| {
        let (content, path) = (content?, parts(&name).skip(skipped).collect::<Vec<_>>().join("/"));
        let script = scripts::is_script(&path).then(|| String::from_utf8_lossy(&content).into_owned());
        Some(Member { name, path, digest, blob: blob_id(&content), script })
    };
    members.into_iter().filter_map(member).collect()
}

fn parts(name: &str) -> impl Iterator<Item = &str> {
    name.split('/').filter(|part| !["", "."].contains(part))
}

/// Chooses the tag and folder with the most members in their places. `None` if more files differ there than are equal, not counting
/// changed build scripts: then the tag belongs to another project or version.
fn pair<'a>(members: &[Member], trees: &'a [TaggedTree]) -> Option<Pairing<'a>> {
    let paths: BTreeMap<_, _> = members.iter().map(|member| (&member.blob, member.path.as_str())).collect();
    let mut equal: BTreeMap<(usize, &str), usize> = BTreeMap::new();
    for (place, tree) in trees.iter().enumerate() {
        let folders = tree.entries.iter().filter_map(|entry| entry.path.strip_suffix(paths.get(&entry.id)?));
        for folder in folders.filter(|folder| folder.is_empty() || folder.ends_with('/')) {
            *equal.entry((place, folder)).or_default() += 1;
        }
    }
    let ((place, folder), equal) = equal.into_iter().rev().max_by_key(|(_, equal)| *equal)?;
    let pairing = Pairing { tree: &trees[place], folder };
    let files = pairing.files();
    let differs = |member: &&Member| member.script.is_none() && files.get(member.path.as_str()).is_some_and(|file| file.id != member.blob);
    (members.iter().filter(differs).count() <= equal).then_some(pairing)
}

impl<'a> Pairing<'a> {
    fn files(&self) -> BTreeMap<&'a str, &'a Entry> {
        self.tree.entries.iter().filter_map(|entry| Some((entry.path.strip_prefix(self.folder)?, entry))).collect()
    }

    fn blobs(&self) -> BTreeSet<&'a String> {
        self.tree.entries.iter().map(|entry| &entry.id).collect()
    }

    fn origins(&self, members: &[Member], committed: &BTreeSet<String>) -> Origins {
        let blobs = self.blobs();
        let source = members.iter().filter(|member| blobs.contains(&member.blob) || committed.contains(&member.blob)).count();
        let [source, unexplained] = [source, members.len() - source].map(|count| u32::try_from(count).unwrap_or(u32::MAX));
        Origins { source, unexplained, ..Origins::default() }
    }

    async fn unexplained<'m>(&self, members: &'m [Member], version: &str) -> Result<Vec<OtherScript<'m>>, ResolveError> {
        let (files, blobs) = (self.files(), self.blobs());
        let is_file = |entry: &Entry| matches!(entry.kind, EntryKind::File | EntryKind::Executable);
        let own = files
            .iter()
            .filter(|(path, entry)| is_file(entry) && (scripts::is_script(path) || scripts::is_script(path.trim_end_matches(".in"))));
        let (paths, ids): (Vec<_>, Vec<_>) = own.map(|(path, entry)| (*path, entry.id.as_str())).unzip();
        let contents = self.tree.repository.objects(&ids, SCRIPT_BYTES_MAX).await?;
        let texts: BTreeMap<_, _> =
            paths.into_iter().zip(&contents).filter_map(|(path, text)| Some((path, String::from_utf8_lossy(text.as_ref()?)))).collect();
        let pipes = texts.values().flat_map(|text| scripts::pipes(text)).collect();
        let tagged = scripts::Tagged { version, paths: files.keys().copied().collect(), pipes };
        let judge = |member: &'m Member| {
            let (path, published) = (member.path.as_str(), member.script.as_ref()?);
            let committed = texts.get(path).map(AsRef::as_ref);
            // The tag's side is unknown for a link, a file that the mirror lacks, and a file of a submodule.
            let is_unknown =
                committed.is_none() && (files.contains_key(path) || path.match_indices('/').any(|(at, _)| files.contains_key(&path[..at])));
            let effect = match committed {
                _ if is_unknown || !tagged.objects_to(path, published, committed) => Effect::Generated,
                Some(_) => Effect::ChangedCode,
                None => Effect::AddedCode,
            };
            Some(OtherScript { member, effect, committed: committed.unwrap_or_default().to_owned() })
        };
        Ok(members.iter().filter(|member| !blobs.contains(&member.blob)).filter_map(judge).collect())
    }
}

/// Selects the blobs that any commit has. If the history is too large, the tag alone decides.
async fn in_history(blobs: &[&str], address: &str, git: &GitAccess, cache: &Cache) -> Result<BTreeSet<String>, ResolveError> {
    if blobs.is_empty() {
        return Ok(BTreeSet::new());
    }
    match async { git.upstream(address, None, cache).await?.holding(blobs).await }.await {
        Err(ResolveError::Missing(_)) => Ok(BTreeSet::new()),
        held => held,
    }
}

fn report(mut scripts: Vec<OtherScript<'_>>) -> Report {
    scripts.sort_by_key(|script| (script.effect, &script.member.name));
    let change = |OtherScript { member, effect, .. }: &OtherScript<'_>| Change {
        effect: *effect,
        member: member.name.clone(),
        field: None,
        published: member.digest,
    };
    let diff = |OtherScript { member, committed, .. }: &OtherScript<'_>| {
        let diff = published_diff(committed.as_bytes(), member.script.as_ref()?.as_bytes(), DIFF_BYTES_MAX)?;
        Some(MemberDiff { member: member.name.clone(), diff })
    };
    let accused = scripts.iter().filter(|script| script.effect.accuses()).take(CHANGES_LISTED_MAX);
    Report { changes: scripts.iter().map(change).collect(), diffs: accused.filter_map(diff).collect() }
}
