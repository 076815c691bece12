//! Compares an archive that no package registry has with the files of its commit. SPEC build-types: Release files.

use std::collections::BTreeSet;
use std::io::{self, Read as _};
use std::path::Path;

use quorate_inspect::checkout::tree;
use quorate_inspect::release::ARTIFACT_BYTES_MAX;
use quorate_inspect::tarball;
use quorate_normalize::{ArchiveMember, published_diff};
use quorate_proto::account::{Change, Effect, MemberDiff, Origins, Report};
use quorate_rules::contents::file_kinds::{file_name, is_inert, is_stamped};
use quorate_rules::contents::{PackageFile, Role};
use quorate_rules::judge::case::Heaviest;
use quorate_rules::report::{CHANGES_MAX, DIFF_BYTES_MAX, DIFFS_MAX};
use tar::EntryType;

use crate::ecosystems::go_programs::binary::BuildInfo;
use crate::ecosystems::go_programs::pack::{self, Contents};

/// Most bytes of all members.
const HELD_BYTES_MAX: u64 = 1 << 30;
/// Most files that are added to a whole tree and still accuse. More are the work of a tool, such as a folder of dependencies.
const ADDED_MAX: usize = 5;

/// A release file: one Go program, or an archive.
#[derive(Debug)]
pub(crate) struct ReleaseFile {
    /// The members, each with its path below the top folder.
    pub(crate) members: Vec<PackageFile>,
    pub(crate) is_archive: bool,
}

/// How the members besides the Go programs stand to the commit.
#[derive(Debug, Default)]
pub(crate) struct FileComparison {
    /// The commit's contents for them.
    pub(crate) contents: Contents,
    /// `None` if they are all as in the commit.
    pub(crate) heaviest: Option<Heaviest>,
    pub(crate) members: Origins,
    pub(crate) report: Report,
}

fn member(packed: ArchiveMember, path: String) -> PackageFile {
    PackageFile { key: path.clone(), path, unstamped: packed.digest, blobs: Vec::new(), role: Role::Plain, is_run: false, packed }
}

impl ReleaseFile {
    /// `None` if it is neither. Blocks the thread.
    pub(crate) fn read(path: &Path, name: &str) -> io::Result<Option<Self>> {
        let bytes = std::fs::read(path)?;
        let is_archive = [".zip", ".tar", ".tar.gz", ".tgz", ".tar.xz"].iter().any(|ending| name.ends_with(ending));
        if !is_archive {
            let Some(info) = BuildInfo::of(&bytes) else { return Ok(None) };
            // Such files are named after their program, with the platform behind it.
            let path = Some(file_name(&info.main)).filter(|main| name.starts_with(main)).unwrap_or(name).to_owned();
            let (digest, executable) = (quorate_proto::Digest::of(&bytes), quorate_proto::comparison::Executable::Code);
            let packed = ArchiveMember { name: name.to_owned(), digest, executable, content: Some(bytes.into()) };
            return Ok(Some(Self { members: vec![member(packed, path)], is_archive }));
        }
        let listed = quorate_normalize::members(&bytes, name, &quorate_normalize::Limits::default(), HELD_BYTES_MAX);
        let is_read = |listed: &quorate_normalize::Members| listed.is_complete && listed.all.iter().all(|one| one.content.is_some());
        let Some(all) = listed.ok().filter(is_read).map(|listed| listed.all).filter(|all| !all.is_empty()) else { return Ok(None) };
        let members = all.into_iter().map(|packed| {
            let path = packed.name.trim_start_matches("./").to_owned();
            member(packed, path)
        });
        Ok(Some(Self { members: members.collect(), is_archive }))
    }

    /// The Go programs.
    pub(crate) fn programs(&self) -> Vec<(&PackageFile, BuildInfo)> {
        self.members.iter().filter_map(|member| Some((member, BuildInfo::of(member.content())?))).collect()
    }

    /// Removes the folder that all members are in, unless the commit has it too.
    pub(crate) fn strip_top(&mut self, source: &Path) {
        let tops: BTreeSet<_> = self.members.iter().map(|member| member.path.split_once('/').map(|(top, _)| top)).collect();
        let is_own = |member: &PackageFile| original(source, &member.path).is_some();
        if let ([Some(top)], false) = (&Vec::from_iter(tops)[..], self.members.iter().all(is_own)) {
            let length = top.len() + 1;
            self.members.iter_mut().for_each(|member| drop(member.path.drain(..length)));
        }
    }

    /// Compares the members with the commit in `source`, whose files are `paths`. Blocks the thread.
    pub(crate) fn compare(&self, source: &Path, paths: &[String], version: &str) -> FileComparison {
        let mut comparison = FileComparison::default();
        let programs = self.programs();
        let own: BTreeSet<_> = self.members.iter().map(|member| &member.path).collect();
        let attributes = String::from_utf8_lossy(&original(source, ".gitattributes").unwrap_or_default()).into_owned();
        let lacking = paths.iter().filter(|path| !own.contains(path)).count();
        // Only an archive of the whole tree is known to have no generated files.
        let is_whole = lacking == 0 || (attributes.contains("export-ignore") && lacking < own.len());
        let generates = ["configure.ac", "configure.in", ".gitmodules"].iter().any(|name| original(source, name).is_some());
        for member in self.members.iter().filter(|member| programs.iter().all(|(program, _)| program.path != member.path)) {
            let (content, before) = (member.content(), original(source, &member.path));
            let effect = match &before {
                Some(before) if before == content => None,
                _ if is_inert(&member.path, content) => Some(Effect::Data),
                Some(before) if is_whole && !is_rewritten(before, content, version) => Some(Effect::ChangedCode),
                None if is_whole && !generates => Some(Effect::AddedCode),
                _ => Some(Effect::Generated),
            };
            let name = member.packed.name.clone();
            if let Some(effect) = effect {
                comparison.report.changes.push(Change { effect, member: name.clone(), field: None, published: member.packed.digest });
                let diff = (comparison.report.diffs.len() < DIFFS_MAX)
                    .then(|| published_diff(before.as_deref().unwrap_or_default(), content, DIFF_BYTES_MAX));
                comparison.report.diffs.extend(diff.flatten().map(|diff| MemberDiff { member: name.clone(), diff }));
            }
            comparison.contents.extend(before.map(|before| (name, before)));
        }
        let changes = &mut comparison.report.changes;
        changes.sort();
        let count = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
        comparison.members = Origins {
            source: count(self.members.len() - programs.len() - changes.len()),
            unexplained: count(changes.len()),
            ..Origins::default()
        };
        let is_tool = changes.iter().filter(|change| change.effect == Effect::AddedCode).count() > ADDED_MAX;
        comparison.heaviest = changes.first().map(|gravest| match gravest.effect {
            Effect::Data => Heaviest::Data,
            effect if effect.accuses() && !is_tool => Heaviest::NewCode,
            _ => Heaviest::Unclear,
        });
        changes.truncate(CHANGES_MAX);
        comparison
    }
}

/// The content of a file of the commit, or the target of a link.
fn original(source: &Path, path: &str) -> Option<Vec<u8>> {
    let (folder, name) = path.rsplit_once('/').unwrap_or(("", path));
    let place =
        source.join(folder).canonicalize().ok().filter(|place| source.canonicalize().is_ok_and(|source| *place == source.join(folder)))?;
    match std::fs::read_link(place.join(name)) {
        Ok(target) => Some(target.into_os_string().into_encoded_bytes()),
        Err(_) => tree::read(source, path, ARTIFACT_BYTES_MAX).ok()?,
    }
}

/// Whether git or a release tool may have made the published content from that of the commit.
fn is_rewritten(source: &[u8], published: &[u8], version: &str) -> bool {
    let without_returns = |bytes: &[u8]| bytes.iter().copied().filter(|byte| *byte != b'\r').collect::<Vec<_>>();
    [&b"$Format:"[..], b"version https://git-lfs"].iter().any(|mark| memchr::memmem::find(source, mark).is_some())
        || is_stamped(source, published, version.trim_start_matches('v'))
        || without_returns(source) == without_returns(published)
}

/// Packs these contents like the archive at `published`, which gives only names, types and executable bits.
pub(crate) fn pack(published: &Path, name: &str, contents: &Contents, source: &Path) -> io::Result<Vec<u8>> {
    if name.rsplit('.').next() == Some("zip") {
        return pack::wheel(published, contents);
    }
    let mut tar = tar::Builder::new(Vec::new());
    let walked = tarball::walk(published, name, |entry| {
        let (path, kind) = (entry.path()?.into_owned(), entry.header().entry_type());
        let (mut header, content) = (tar::Header::new_gnu(), contents.get(&*path.to_string_lossy()));
        let is_link = path
            .iter()
            .enumerate()
            .take(2)
            .any(|(skipped, _)| source.join(path.iter().skip(skipped).collect::<std::path::PathBuf>()).is_symlink());
        header.set_mode(if entry.header().mode()? & 0o111 == 0 { 0o644 } else { 0o755 });
        header.set_size(0);
        match content {
            Some(target) if is_link => {
                header.set_entry_type(EntryType::Symlink);
                tar.append_link(&mut header, path, &*String::from_utf8_lossy(target))?;
            }
            Some(content) => {
                header.set_size(content.len() as u64);
                tar.append_data(&mut header, path, &content[..])?;
            }
            None if kind == EntryType::Directory => {
                header.set_entry_type(kind);
                tar.append_data(&mut header, path, io::empty())?;
            }
            None => {}
        }
        Ok(())
    });
    walked.map_err(io::Error::other)?;
    let (tar, mut packed) = (tar.into_inner()?, Vec::new());
    flate2::read::GzEncoder::new(&tar[..], flate2::Compression::fast()).read_to_end(&mut packed)?;
    Ok(packed)
}
