//! The packages that a dependency file names: lock files, requirements, bills of materials, lists of installed packages.
//!
//! [`read`] takes a file's name and bytes, and returns its entries. It opens nothing and asks nobody: what a file includes is
//! named in [`Reading::includes`], and the caller decides. A [`Target`] tells which of their files a machine installs.
//!
//! This crate is internal: see "Libraries" in `CONTRIBUTING.md`.
#![cfg_attr(doc, doc(hidden))]

pub mod actions;
mod address;
pub mod cargo;
mod change;
pub mod client_settings;
mod cyclonedx;
pub mod deb822;
mod debian;
pub mod declared;
mod digest;
mod earlier_origins;
mod entry;
mod format;
mod go;
mod gradle;
mod hosts;
pub mod image_sbom;
mod installation;
mod maven;
mod met;
mod npm;
mod origin;
mod other_keys;
pub mod patches;
mod private;
pub mod project;
mod python;
pub mod release;
pub mod scopes;
pub mod selector;
mod spdx;
mod syntax;
pub mod target;
mod text;
pub mod unanswered;

pub use address::without_secrets;
pub use digest::Digest;
pub use earlier_origins::EarlierOrigins;
pub use entry::{Entry, Source};
pub use format::Format;
pub use go::{lists_indirect_modules as go_lists_indirect_modules, standard_library as go_standard_library};
pub use installation::Installation;
pub use npm::{Pin, bun::pins as bun_pins, lock::pins as npm_pins, pnpm::pins as pnpm_pins, yarn::pins as yarn_pins};
pub use origin::Origin;
pub use private::{Privacy, PrivateScopes, RegistryUrl};
pub use target::Target;

pub use text::{decode, decode_exact, decode_file, is_utf16};

use met::Parts;

/// Longest file that is read, in bytes. Reading one can need 20 times its size in memory.
pub const FILE_BYTES_MAX: usize = 16 << 20;

/// Most different packages and faults of one file.
pub const ENTRIES_MAX: usize = 150_000;

/// Most levels of brackets, dependencies or components within each other.
pub const DEPTH_MAX: usize = 64;

/// What a dependency file says.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reading {
    /// The file's format.
    pub format: Format,
    /// One entry for each package, version and source.
    pub entries: Vec<Entry>,
    /// Lines and entries that could not be read. The rest of the file was read.
    pub faults: Vec<Fault>,
    /// Files that this one includes.
    pub includes: Vec<Include>,
    /// The indexes and folders that a requirements file lets pip search.
    pub indexes: Vec<String>,
    /// The release of Go that the file asks for, under each name that advisories have for it. These are not packages to fetch.
    pub toolchain: Vec<Entry>,
}

/// A file that a requirements file includes, or the `go.mod` of a member of `go.work`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Include {
    /// Its path, from the including file's folder, or its address.
    pub path: String,
    /// Whether it only narrows down versions (`-c`), and requires nothing itself.
    pub only_constrains: bool,
}

/// A line that could not be read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fault {
    /// Its number, from one.
    pub line: usize,
    /// What is wrong with it.
    pub reason: String,
}

/// The reason why a file could not be read.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum Unreadable {
    /// Longer than [`FILE_BYTES_MAX`].
    #[error("has {got} bytes; at most {FILE_BYTES_MAX} are read")]
    TooLong {
        /// Its length in bytes.
        got: usize,
    },
    /// Has more than [`ENTRIES_MAX`] entries.
    #[error("has too many entries; at most {ENTRIES_MAX} are read from one file: split it")]
    TooMany,
    /// Holds bytes that no text has.
    #[error("is not a text file")]
    NoText,
    /// Not what its format asks for.
    #[error("cannot be read as {format}: {reason}")]
    Malformed {
        /// The format that name and content point to.
        format: Format,
        /// What is wrong, and where.
        reason: String,
    },
}

/// Reads a dependency file. Its content decides the format, and its name where the content leaves that open.
pub fn read(file_name: &str, bytes: &[u8]) -> Result<Reading, Unreadable> {
    if bytes.len() > FILE_BYTES_MAX {
        return Err(Unreadable::TooLong { got: bytes.len() });
    }
    let text = text::decode(bytes).ok_or(Unreadable::NoText)?;
    let format = Format::of(file_name, &text);
    let parts = parse(format, &text).map_err(|reason| Unreadable::Malformed { format, reason: without_secrets(&reason) })?;
    if parts.are_too_many() {
        return Err(Unreadable::TooMany);
    }
    let Parts { mut entries, faults, includes, indexes } = parts;
    let toolchain = entries.extract_if(.., |entry| entry.is_toolchain()).collect();
    private::mark(&mut entries);
    hosts::keep_unusual(&mut entries);
    Ok(Reading { format, entries, faults, includes, indexes, toolchain })
}

fn parse(format: Format, text: &str) -> Result<Parts, String> {
    match format {
        Format::CargoLock => cargo::lock(text),
        Format::PoetryLock => python::poetry::lock(text),
        Format::PdmLock => python::pdm::lock(text),
        Format::UvLock => python::uv::lock(text),
        Format::Pylock => python::pylock::lock(text),
        Format::PipfileLock => python::pipfile::lock(text),
        Format::PipList => python::installed::list(text),
        Format::Requirements => Ok(python::requirements::parse(text)),
        Format::NpmLock => npm::lock::parse(text),
        Format::YarnClassic => Ok(npm::yarn::classic(text)),
        Format::YarnBerry => npm::yarn::berry(text),
        Format::PnpmLock => npm::pnpm::lock(text),
        Format::BunLock => npm::bun::lock(text),
        Format::GoMod => Ok(go::module(text)),
        Format::GoWork => Ok(go::workspace(text)),
        Format::GoSum => Ok(go::sums(text)),
        Format::GradleLock => Ok(gradle::lock(text)),
        Format::GradleVerification => gradle::verification(text),
        Format::MavenOutput => maven::output(text),
        Format::CycloneDxJson => cyclonedx::json(text),
        Format::CycloneDxXml => cyclonedx::xml(text),
        Format::SpdxJson => spdx::json(text),
        Format::SpdxGraph => spdx::graph(text),
        Format::SpdxTags => spdx::tags(text),
        Format::DpkgStatus => Ok(debian::status(text)),
        Format::DpkgQuery => Ok(debian::query(text)),
    }
}
