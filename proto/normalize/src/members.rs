//! Lists the members of one archive with their contents, for callers that compare them with something else than an archive.

use std::cell::Cell;
use std::collections::BTreeSet;

use quorate_proto::Digest;
use quorate_proto::comparison::{Anomaly, Executable};

use crate::limits::{LimitError, Limits};
use crate::reading::{Container, Kind, Member, ReadState};
use crate::unpack::Hold;
use crate::{archive, executable, names};

/// The members of an archive, without its folders.
#[derive(Clone, Debug, Default)]
pub struct Members {
    /// The members, in the order of the archive. A name can occur twice.
    pub all: Vec<ArchiveMember>,
    /// Whether the archive was read to its end.
    pub is_complete: bool,
}

/// One member of an archive. The content of a link is its target, as in git.
#[derive(Clone, Debug)]
pub struct ArchiveMember {
    /// The name, as a difference has it.
    pub name: String,
    /// SHA-256 of the content.
    pub digest: Digest,
    /// Whether a comparison takes it for code.
    pub executable: Executable,
    /// The content, if it could be read and there was room for it.
    pub content: Option<Box<[u8]>>,
}

/// The parts of an archive's structure that [`Members`] does not show.
///
/// Members that an installer writes to the same place are not listed here. The caller must compare their contents.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Structure {
    /// The first faults because of which an installer may unpack other files than the listed ones.
    pub ambiguities: Vec<Anomaly>,
    /// The names of the members that are symbolic or hard links.
    pub links: BTreeSet<String>,
}

/// Reads the members of an archive. Holds at most `held_bytes_max` bytes of contents, the smallest first, so that padding cannot
/// hide a script.
pub fn members(bytes: &[u8], file_name: &str, limits: &Limits, held_bytes_max: u64) -> Result<Members, LimitError> {
    members_with_structure(bytes, file_name, limits, held_bytes_max).map(|(members, _)| members)
}

/// Works like [`members`], and also returns the archive's structure.
pub fn members_with_structure(
    bytes: &[u8],
    file_name: &str,
    limits: &Limits,
    held_bytes_max: u64,
) -> Result<(Members, Structure), LimitError> {
    let reading = archive::read_holding(bytes, file_name, limits, Hold::All(&Cell::new(held_bytes_max)))?;
    let is_complete = reading.state == ReadState::Complete && reading.container != Container::Opaque;
    let links = reading.members.iter().filter(|member| matches!(member.kind, Kind::Symlink | Kind::Hardlink));
    let structure =
        Structure { ambiguities: reading.findings.ambiguities(), links: links.map(|member| names::display(&member.name)).collect() };

    let mut members = reading.members;
    if members.iter().any(|member| !is_directory(member) && member.link.is_none() && member.content.held.is_none()) {
        let each_max = largest_that_fits(&members, held_bytes_max);
        let wanted: BTreeSet<_> = members.into_iter().map(|member| member.name.to_vec()).collect();
        members = archive::reread(bytes, reading.container, limits, Hold::Only(&wanted, each_max))?.members;
    }
    let all = members.into_iter().filter(|member| !is_directory(member)).map(|member| ArchiveMember {
        name: names::display(&member.name),
        digest: member.link.as_deref().map_or(member.content.summary.digest, Digest::of),
        executable: executable::classify([&member]),
        content: member.link.or(member.content.held),
    });
    Ok((Members { all: all.collect(), is_complete }, structure))
}

/// Java's tools write arbitrary modes for directories.
fn is_directory(member: &Member<'_>) -> bool {
    member.kind == Kind::Directory || (member.kind == Kind::Special && member.name.ends_with(b"/"))
}

/// Returns the size up to which all members together fit into `bytes_max`.
fn largest_that_fits(members: &[Member<'_>], bytes_max: u64) -> u64 {
    let mut sizes: Vec<_> = members.iter().map(|member| member.content.summary.size).collect();
    sizes.sort_unstable();
    let mut total: u64 = 0;
    let too_large = sizes.into_iter().find(|size| {
        total = total.saturating_add(*size);
        total > bytes_max
    });
    too_large.map_or(bytes_max, |size| size.saturating_sub(1))
}
