//! One member of an archive. The type is kept small, because an archive can have hundreds of thousands of them.

use quorate_proto::Digest;

use super::facts::Seals;
use crate::pass::Pass;

/// Number of first bytes kept of each content.
pub(crate) const HEAD_BYTES: usize = quorate_proto::machine_code::MachineCode::HEAD_BYTES;

/// One member of an archive.
pub(crate) struct Member<'a> {
    /// Raw name, without the final slash of a directory.
    pub(crate) name: Box<[u8]>,
    pub(crate) kind: Kind,
    /// Whether any executable bit is set. Always false unless the member is a file.
    pub(crate) executable: bool,
    /// Whether the permissions are those that unpacking gives to a folder without an entry.
    pub(crate) has_folder_mode: bool,
    /// Mode and owner, in formats where installing restores both. No pass drops them there.
    pub(crate) access: Option<Box<str>>,
    pub(crate) link: Option<Box<[u8]>>,
    pub(crate) content: Content,
    /// Replaces the content in the listings, if a pass rewrites this member.
    pub(super) canonical: Option<Box<Canonical>>,
    pub(crate) facts: Seals,
    /// Sorts members by the position of their bytes in the file.
    pub(crate) position: u64,
    pub(crate) packed: Option<Box<Packed<'a>>>,
}

/// Size and digest of the rewritten content of a generated file.
#[derive(Clone, Copy)]
pub(super) struct Canonical {
    /// For the normal form.
    normal: Summary,
    /// For the manifest form.
    manifest: Summary,
    /// The pass that rewrites `normal` to `manifest`.
    pass: Option<Pass>,
}

impl<'a> Member<'a> {
    pub(crate) fn new(name: &[u8], kind: Kind, content: Content) -> Self {
        let name = match kind {
            Kind::Directory => trim_slashes(name),
            _ => name,
        };
        Self {
            name: name.into(),
            kind,
            executable: false,
            has_folder_mode: false,
            access: None,
            link: None,
            content,
            canonical: None,
            facts: Seals::default(),
            position: 0,
            packed: None,
        }
    }

    /// Returns size and digest for the normal form.
    pub(crate) fn normal(&self) -> Summary {
        self.canonical.as_ref().map_or(self.content.summary, |canonical| canonical.normal)
    }

    /// Returns size and digest for the manifest form.
    pub(crate) fn manifest(&self) -> Summary {
        self.canonical.as_ref().map_or(self.content.summary, |canonical| canonical.manifest)
    }

    /// Returns the pass that makes the manifest form differ from the normal form.
    pub(crate) fn manifest_pass(&self) -> Option<Pass> {
        self.canonical.as_ref().and_then(|canonical| canonical.pass)
    }

    /// Replaces the content in both forms.
    pub(crate) fn set_normal(&mut self, normal: Summary) {
        self.canonical = Some(Box::new(Canonical { normal, manifest: normal, pass: None }));
    }

    /// Replaces the content in the manifest form only.
    pub(crate) fn set_manifest(&mut self, manifest: Summary, pass: Pass) {
        self.canonical = Some(Box::new(Canonical { normal: self.normal(), manifest, pass: Some(pass) }));
    }

    /// Returns the compressed bytes, or `None` if the member is stored uncompressed.
    pub(crate) fn deflated(&self) -> Option<&'a [u8]> {
        self.packed.as_ref().filter(|packed| packed.method != 0).map(|packed| packed.data)
    }
}

/// Returns whether a mode is that of a new folder, under the umask 022 or 002.
pub(crate) fn is_folder_mode(mode: u64) -> bool {
    matches!(mode & 0o7777, 0o755 | 0o775)
}

fn trim_slashes(name: &[u8]) -> &[u8] {
    let end = name.iter().rposition(|&byte| byte != b'/').map_or(0, |last| last + 1);
    name.get(..end).unwrap_or_default()
}

/// The type of a member. No pass drops it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    File,
    Directory,
    Symlink,
    Hardlink,
    /// A device, FIFO or socket.
    Special,
    /// A nested archive. Its members follow, with its name before theirs.
    Archive,
}

/// Size and digest of some bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Summary {
    pub(crate) size: u64,
    pub(crate) digest: Digest,
}

impl Summary {
    pub(crate) fn of(bytes: &[u8]) -> Self {
        Self { size: crate::fields::len64(bytes), digest: Digest::of(bytes) }
    }
}

/// What is known of a member's content after it was streamed once.
#[derive(Clone, Debug)]
pub(crate) struct Content {
    pub(crate) summary: Summary,
    /// The first bytes, which identify programs. A shorter content is filled up with zeros.
    pub(crate) head: [u8; HEAD_BYTES],
    /// The full content, if it was requested and is short enough.
    pub(crate) held: Option<Box<[u8]>>,
    /// Whether there is a NUL near the beginning, which no text has.
    pub(crate) is_binary: bool,
    /// False if the content was skipped or could not be read. Size and digest then mean nothing.
    pub(crate) is_read: bool,
}

impl Content {
    /// Returns the value for a content that was not read.
    pub(crate) fn unread() -> Self {
        Self { summary: Summary::of(&[]), head: [0; HEAD_BYTES], held: None, is_binary: false, is_read: false }
    }
}

/// The compressed bytes of a member, and the result of decompressing them. The other archive reuses the result where
/// it has the same bytes.
#[derive(Clone, Copy)]
pub(crate) struct Packed<'a> {
    pub(crate) method: u16,
    pub(crate) data: &'a [u8],
    pub(crate) declared_bytes: u64,
    pub(crate) outcome: Outcome,
}

/// How decompression ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum End {
    /// At the end of the stream.
    Finished,
    /// At bytes that are not valid in the format.
    Malformed,
    /// At the end of the input, before the end of the stream.
    Truncated,
    /// At the declared size, although the stream goes on.
    TooLong,
    /// At a feature that the profile does not support.
    Unsupported,
}

/// The result of decompressing some bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Outcome {
    pub(crate) end: End,
    pub(crate) consumed_bytes: u64,
    pub(crate) produced_bytes: u64,
    pub(crate) crc: u32,
}
