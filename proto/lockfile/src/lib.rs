//! The packages that a dependency file names: lock files, requirements, bills of materials, lists of installed packages.
//!
//! [`read`] takes a file's name and bytes, and returns its entries. It opens nothing and asks nobody: what a file includes is
//! named in [`Reading::includes`], and the caller decides. A [`Target`] tells which of their files a machine installs.

mod cargo;
mod cyclonedx;
pub mod deb822;
mod debian;
mod digest;
mod entry;
mod format;
mod go;
mod gradle;
mod hosts;
mod installation;
mod npm;
pub mod project;
mod python;
mod spdx;
pub mod target;
mod text;

pub use digest::Digest;
pub use entry::{Entry, Source};
pub use format::Format;
pub use installation::Installation;
pub use npm::{Pin, lock::pins as npm_pins, pnpm::pins as pnpm_pins, yarn::pins as yarn_pins};
pub use target::Target;

use entry::merged;

/// Longest file that is read, in bytes. Reading one can need 20 times its size in memory.
pub const FILE_BYTES_MAX: usize = 16 << 20;

/// What a dependency file says.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reading {
    /// The file's format.
    pub format: Format,
    /// One entry for each package, version and source.
    pub entries: Vec<Entry>,
    /// Lines that are no entry. The rest of the file was read.
    pub faults: Vec<Fault>,
    /// Files that this one includes.
    pub includes: Vec<Include>,
}

/// A file that a requirements file includes.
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
    let parts = parse(format, &text).map_err(|reason| Unreadable::Malformed { format, reason })?;
    let mut entries = merged(parts.entries);
    hosts::keep_unusual(&mut entries);
    Ok(Reading { format, entries, faults: parts.faults, includes: parts.includes })
}

/// What a parser found, before repeats are merged.
#[derive(Default)]
struct Parts {
    entries: Vec<Entry>,
    faults: Vec<Fault>,
    includes: Vec<Include>,
}

impl From<Vec<Entry>> for Parts {
    fn from(entries: Vec<Entry>) -> Self {
        Self { entries, ..Self::default() }
    }
}

fn parse(format: Format, text: &str) -> Result<Parts, String> {
    let entries = match format {
        Format::CargoLock => cargo::lock(text),
        Format::PoetryLock => python::poetry::lock(text),
        Format::PdmLock => python::pdm::lock(text),
        Format::UvLock => python::uv::lock(text),
        Format::Pylock => python::pylock::lock(text),
        Format::PipfileLock => python::pipfile::lock(text),
        Format::PipList => python::installed::list(text),
        Format::Requirements => return Ok(python::requirements::parse(text)),
        Format::NpmLock => npm::lock::parse(text),
        Format::YarnClassic => npm::yarn::classic(text),
        Format::YarnBerry => npm::yarn::berry(text),
        Format::PnpmLock => npm::pnpm::lock(text),
        Format::BunLock => npm::bun::lock(text),
        Format::GoMod => go::module(text),
        Format::GoSum => go::sums(text),
        Format::GradleLock => gradle::lock(text),
        Format::CycloneDxJson => cyclonedx::json(text),
        Format::CycloneDxXml => cyclonedx::xml(text),
        Format::SpdxJson => spdx::json(text),
        Format::SpdxGraph => spdx::graph(text),
        Format::SpdxTags => spdx::tags(text),
        Format::DpkgStatus => debian::status(text),
        Format::DpkgQuery => debian::query(text),
    };
    entries.map(Parts::from)
}

fn from_json<'t, T: serde::Deserialize<'t>>(text: &'t str) -> Result<T, String> {
    serde_json::from_str(text).map_err(|error| error.to_string())
}

fn from_toml<T: serde::de::DeserializeOwned>(text: &str) -> Result<T, String> {
    toml::from_str(text).map_err(|error| {
        let before = error.span().and_then(|span| text.get(..span.start)).unwrap_or_default();
        let line = 1 + before.matches('\n').count();
        format!("line {line}: {}", error.message())
    })
}

/// Reads each document of a YAML file. Without aliases, which no package manager writes, it has at most one node a byte.
fn from_yaml<T: serde::de::DeserializeOwned>(text: &str) -> Result<Vec<T>, String> {
    let budget = serde_saphyr::budget! { max_events: text.len() + 16, max_nodes: text.len() + 16, max_total_scalar_bytes: text.len(), max_aliases: 0 };
    serde_saphyr::from_str_multiple_with_options(text, serde_saphyr::options! { budget: budget })
        .map_err(|error| error.without_snippet().to_string())
}
