//! Reads the entries of a tar stream, and hashes their contents. Only the few texts that tell about packages are kept.

use std::io::{self, Read};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use quorate_proto::Digest;
use quorate_proto::machine_code::MachineCode;
use sha2::{Digest as _, Sha256};
use tar::EntryType;

use crate::ImageError;
use crate::held::{self, Inside};

/// The header of a `.pyc` file: the version of Python, and which source it fits.
const BYTECODE_HEADER: usize = 16;
/// Longest path, as in Linux.
pub(crate) const PATH_BYTES_MAX: usize = 4096;
/// Most bytes of one entry's headers.
pub(crate) const HEADERS_BYTES_MAX: u64 = 1 << 20;
/// Largest file that is read into memory, and largest script that is kept.
pub(crate) const TEXT_BYTES_MAX: u64 = 16 << 20;
const SCRIPT_BYTES_MAX: u64 = 1 << 10;
/// The same in `node_modules/.bin`, where the scripts of pnpm have long search paths.
const SHIM_BYTES_MAX: u64 = 8 << 10;
/// The bytes that are kept of a larger script, for its first line.
const SCRIPT_START_BYTES: usize = 256;
/// Most bytes of all names and kept texts.
const HELD_BYTES_MAX: u64 = 192 << 20;

/// Endings of files that an interpreter or loader runs without an executable bit.
const CODE: [&str; 19] =
    ["cjs", "class", "jar", "js", "lua", "mjs", "node", "php", "pl", "pm", "preload", "pth", "py", "pyc", "rb", "sh", "so", "war", "wasm"];

/// The limits of one image. They hold for all its layers together.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Most entries.
    pub entries: u64,
    /// Most bytes, stored or unpacked.
    pub bytes: u64,
}

impl Default for Limits {
    fn default() -> Self {
        Self { entries: 1_000_000, bytes: 32 << 30 }
    }
}

/// What an image has used of its limits. Threads share it.
#[derive(Debug, Default)]
pub(crate) struct Budget {
    limits: Limits,
    entries: AtomicU64,
    bytes: AtomicU64,
    held: AtomicU64,
    /// Whether archives and programs are searched for packages. Those of a published package are not.
    looks_inside: bool,
}

/// A file, folder or link.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Node {
    /// Its type, with its content.
    pub kind: Kind,
    /// Its permissions, with the set-id bits.
    pub mode: u32,
    /// Its user and group.
    pub owner: (u64, u64),
    /// The digest of its file capabilities, if it has any.
    pub capabilities: Option<Digest>,
}

/// The type of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A folder.
    Folder,
    /// A regular file.
    File(Arc<Content>),
    /// A symbolic link with its target.
    Link(String),
    /// A device or pipe.
    Special,
}

/// What is known of a file's bytes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Content {
    /// Their SHA-256.
    pub digest: Digest,
    /// Their number.
    pub size_bytes: u64,
    /// What they begin with.
    pub form: Form,
    /// Their text or its beginning, if it tells about a package.
    pub(crate) text: Option<Box<str>>,
    /// The packages that they hold, if they are an archive or a program.
    pub(crate) inside: Option<Box<Inside>>,
}

/// Whether a file that begins so is machine code for a Unix system. Text and data may begin as the other formats do.
pub(crate) fn is_of_unix(head: &[u8]) -> bool {
    matches!(MachineCode::of(head), Some(MachineCode::Elf | MachineCode::Xcoff))
}

/// What a file begins with.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Form {
    /// Machine code: ELF, or its counterpart on AIX.
    Elf,
    /// `#!`.
    Script,
    /// Compiled Python.
    Bytecode {
        /// The number of its format.
        magic: u16,
        /// The digest of its code, which is the same however a compiler has written it down.
        body: Digest,
    },
    /// Anything else.
    Other,
}

/// An entry of a tar stream.
#[derive(Debug)]
pub(crate) struct Entry {
    pub(crate) path: String,
    pub(crate) node: Node,
    /// For a hard link, the path of the original.
    pub(crate) original: Option<String>,
}

impl Budget {
    pub(crate) fn new(limits: Limits) -> Self {
        Self { limits, looks_inside: true, ..Self::default() }
    }

    pub(crate) fn hold(&self, bytes: usize) -> Result<(), ImageError> {
        spend(&self.held, bytes as u64, HELD_BYTES_MAX, "bytes of names and package lists")
    }
}

fn spend(used: &AtomicU64, more: u64, limit: u64, what: &'static str) -> Result<(), ImageError> {
    ImageError::limit(more, limit, what)?;
    ImageError::limit(used.fetch_add(more, Ordering::Relaxed) + more, limit, what)
}

impl Node {
    pub(crate) const FOLDER: Self = Self { kind: Kind::Folder, mode: 0o755, owner: (0, 0), capabilities: None };

    /// Its content, if it is a regular file.
    pub fn content(&self) -> Option<&Content> {
        if let Kind::File(content) = &self.kind { Some(content) } else { None }
    }

    /// Whether it is a file that can run under this path: by its mode, its first bytes, its ending or its members.
    pub fn is_code(&self, path: &str) -> bool {
        let Some(content) = self.content().filter(|content| content.size_bytes > 0) else { return false };
        let is_archive_of_code = content.inside.as_ref().is_some_and(|inside| inside.has_code);
        self.mode & 0o111 != 0 || content.form != Form::Other || has_code_name(path) || is_archive_of_code
    }
}

impl Content {
    /// Whether the file at this path is machine code or a jar.
    pub(crate) fn is_compiled(&self, path: &str) -> bool {
        self.form == Form::Elf || path.rsplit('.').next() == Some("jar")
    }

    /// Whether it is a tar file, compressed or not.
    pub(crate) fn is_tar(&self) -> bool {
        self.inside.as_ref().is_some_and(|inside| inside.is_tar)
    }
}

pub(crate) fn has_code_name(path: &str) -> bool {
    path.rsplit_once('.').is_some_and(|(_, ending)| CODE.contains(&ending))
}

/// A name as a text. Different names give different texts.
pub(crate) fn text_of(name: &[u8]) -> String {
    let part = |part: &[u8]| match std::str::from_utf8(part) {
        Ok(text) if !text.starts_with('\u{fffd}') => text.to_owned(),
        _ => format!("\u{fffd}{}", part.escape_ascii()),
    };
    name.split(|byte| *byte == b'/').map(part).collect::<Vec<_>>().join("/")
}

/// The path below the root, without empty parts and dots.
pub(crate) fn normal(name: &[u8]) -> Result<String, ImageError> {
    let text = text_of(&name[..name.len().min(PATH_BYTES_MAX)]);
    let parts: Vec<_> = text.split('/').filter(|part| !matches!(*part, "" | ".")).collect();
    let refused = |reason| Err(ImageError::Refused { entry: text.chars().take(200).collect(), reason });
    match (parts.contains(&".."), name.len() > PATH_BYTES_MAX || name.contains(&0)) {
        (true, _) => refused("its path leads out of the image"),
        (_, true) => refused("its path is longer than 4096 bytes, or has a NUL"),
        _ => Ok(parts.join("/")),
    }
}

/// Counts and hashes a stream. Between two contents it allows only the bytes that headers need.
struct Metered<'a, R> {
    inner: R,
    hash: Sha256,
    budget: &'a Budget,
    allowed: &'a AtomicU64,
}

impl<R: Read> Read for Metered<'_, R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let count = self.inner.read(into)?;
        self.hash.update(&into[..count]);
        spend(&self.budget.bytes, count as u64, self.budget.limits.bytes, "bytes once unpacked").map_err(io::Error::other)?;
        let left = self.allowed.try_update(Ordering::Relaxed, Ordering::Relaxed, |left| left.checked_sub(count as u64));
        left.map_err(|_| io::Error::other(ImageError::TooLarge { what: "bytes in the headers of an entry", limit: HEADERS_BYTES_MAX }))?;
        Ok(count)
    }
}

/// Reads a tar stream to its end. Returns its entries and its digest.
pub(crate) fn scan(tar: impl Read, budget: &Budget) -> Result<(Vec<Entry>, Digest), ImageError> {
    let (allowed, mut entries, mut buffer) = (AtomicU64::new(HEADERS_BYTES_MAX), Vec::new(), vec![0; 128 << 10]);
    let metered = Metered { inner: tar, hash: Sha256::new(), budget, allowed: &allowed };
    let mut archive = tar::Archive::new(io::BufReader::with_capacity(64 << 10, metered));
    for entry in archive.entries()? {
        let mut entry = entry?;
        spend(&budget.entries, 1, budget.limits.entries, "entries")?;
        // A sparse file has more bytes than the stream.
        let holes = if entry.header().entry_type() == EntryType::GNUSparse { entry.size() } else { 0 };
        spend(&budget.bytes, holes, budget.limits.bytes, "bytes once unpacked")?;
        ImageError::limit(entry.size(), budget.limits.bytes, "bytes once unpacked")?;
        allowed.store(entry.size().saturating_add(HEADERS_BYTES_MAX), Ordering::Relaxed);
        entries.extend(read(&mut entry, &mut buffer, budget)?);
    }
    allowed.store(u64::MAX, Ordering::Relaxed);
    let mut rest = archive.into_inner();
    io::copy(&mut rest, &mut io::sink())?;
    Ok((entries, Digest::from_bytes(rest.into_inner().hash.finalize().into())))
}

fn read(entry: &mut tar::Entry<'_, impl Read>, buffer: &mut [u8], budget: &Budget) -> Result<Option<Entry>, ImageError> {
    let header = entry.header().clone();
    if header.entry_type() == EntryType::XGlobalHeader {
        return Ok(None);
    }
    let (path, target) = (normal(&entry.path_bytes())?, entry.link_name_bytes().unwrap_or_default().into_owned());
    let refused = |reason| ImageError::Refused { entry: path.clone(), reason };
    let mut capabilities = None;
    for extension in entry.pax_extensions()?.into_iter().flatten().flatten() {
        match extension.key_bytes() {
            b"SCHILY.xattr.security.capability" => capabilities = Some(Digest::of(extension.value_bytes())),
            // Runtimes would give it another name and content than this reader does.
            key if key.starts_with(b"GNU.sparse.") => return Err(refused("it is a sparse file in the pax format")),
            _ => {}
        }
    }
    let kind = match header.entry_type() {
        EntryType::Regular | EntryType::Continuous | EntryType::GNUSparse if !entry.path_bytes().ends_with(b"/") => {
            let size = entry.size();
            Kind::File(Arc::new(content(entry, (&path, size), buffer, budget)?))
        }
        // Some runtimes would take these bytes for further entries.
        _ if entry.size() > 0 => return Err(refused("it has content, but is no regular file")),
        EntryType::Directory | EntryType::Regular => Kind::Folder,
        EntryType::Symlink => Kind::Link(text_of(&target)),
        _ => Kind::Special,
    };
    budget.hold(path.len() + target.len())?;
    let original = (header.entry_type() == EntryType::Link).then(|| normal(&target)).transpose()?;
    let owner = (header.uid().unwrap_or_default(), header.gid().unwrap_or_default());
    Ok(Some(Entry { path, node: Node { kind, mode: header.mode().unwrap_or_default() & 0o7777, owner, capabilities }, original }))
}

/// Hashes the bytes that are read through it.
pub(crate) struct Hashed<R> {
    inner: R,
    hash: Sha256,
    count: u64,
    /// The stream's own error. A reader may have taken it for a damaged archive.
    failure: Option<io::Error>,
}

impl<R: Read> Hashed<R> {
    pub(crate) fn new(inner: R) -> Self {
        Self { inner, hash: Sha256::new(), count: 0, failure: None }
    }

    /// Reads the rest. Returns the SHA-256 and the size of the whole stream.
    pub(crate) fn finish(mut self, buffer: &mut [u8]) -> io::Result<(Digest, u64)> {
        while self.read(buffer).is_ok_and(|count| count > 0) {}
        self.failure.map_or_else(|| Ok((Digest::from_bytes(self.hash.finalize().into()), self.count)), Err)
    }
}

impl<R: Read> Read for Hashed<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let failure = match &self.failure {
            Some(failure) => failure,
            None => match self.inner.read(into) {
                Ok(count) => {
                    self.hash.update(&into[..count]);
                    self.count += count as u64;
                    return Ok(count);
                }
                Err(error) => self.failure.insert(error),
            },
        };
        Err(io::Error::other(failure.to_string()))
    }
}

/// The SHA-256 of a stream.
pub(crate) fn digest_of(stream: impl Read) -> io::Result<Digest> {
    Ok(Hashed::new(stream).finish(&mut vec![0; 64 << 10])?.0)
}

/// Hashes a file of a stated size.
pub(crate) fn content(file: &mut impl Read, (path, size): (&str, u64), buffer: &mut [u8], budget: &Budget) -> Result<Content, ImageError> {
    let (name, mut head) = (path.rsplit('/').next().unwrap_or_default(), Vec::new());
    let is_bytecode = name.rsplit('.').next() == Some("pyc");
    let is_telling = crate::installed::is_telling(path, name) || path.ends_with(held::APK);
    let is_surveyed = budget.looks_inside && (held::needs_text(path) || held::locks::ecosystems_of(path).is_some());
    let is_whole = size <= TEXT_BYTES_MAX && (is_bytecode || is_telling || is_surveyed);
    let script_bytes_max = if path.contains("node_modules/.bin/") { SHIM_BYTES_MAX } else { SCRIPT_BYTES_MAX };
    file.take(if is_whole { size } else { script_bytes_max }).read_to_end(&mut head)?;
    let mut whole = Hashed::new(head.as_slice().chain(file));
    let inside = if is_telling && !is_whole {
        Some(Inside::of_large_record(TEXT_BYTES_MAX))
    } else if budget.looks_inside {
        held::inside(path, &mut whole)?
    } else {
        None
    };
    let (digest, size_bytes) = whole.finish(buffer)?;
    if size_bytes != size {
        return Err(ImageError::Malformed(format!("an archive ends within `{}`", path.escape_debug())));
    }
    let form = match &head[..] {
        _ if is_of_unix(&head) => Form::Elf,
        [b'#', b'!', ..] => Form::Script,
        [low, high, b'\r', b'\n', ..] if is_bytecode && is_whole && head.len() > BYTECODE_HEADER => {
            let magic = u16::from_le_bytes([*low, *high]);
            crate::marshal::meaning(magic, &head[BYTECODE_HEADER..]).map_or(Form::Other, |body| Form::Bytecode { magic, body })
        }
        _ => Form::Other,
    };
    let text = match form {
        Form::Script if size <= script_bytes_max => Some(String::from_utf8_lossy(&head).into()),
        Form::Script => Some(String::from_utf8_lossy(&head[..SCRIPT_START_BYTES]).into()),
        Form::Other if is_whole && !is_bytecode => Some(crate::installed::essence(path, &head).into_boxed_str()),
        _ => None,
    };
    budget.hold(text.as_deref().map_or(0, str::len))?;
    budget.hold(inside.as_ref().map_or(0, Inside::size_bytes))?;
    Ok(Content { digest, size_bytes, form, text, inside: inside.map(Box::new) })
}
