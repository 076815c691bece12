//! Writes a list for other programs, each format in its own file.
//!
//! Names of packages, files and tools come from strangers. In each format they stay text: no formula, no markup, no control
//! character.

mod csv;
mod cyclonedx;
mod markdown;
mod openvex;
mod osv;

use std::collections::{BTreeMap, BTreeSet};

use quorate_proto::{Digest, Purl};
use quorate_report::text::count;
use quorate_verify::session::Session;

use crate::commands::affected::args::Args;
use crate::commands::affected::list::{AffectedArtifact, List};
use crate::commands::affected::search;
use crate::output::answer::Answer;
use crate::output::format::FormatName;

/// The formats that only `affected` has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ListFormat {
    /// One row for each artifact.
    Csv,
    /// An OSV record, which scanners match with installed packages.
    Osv,
    /// An `OpenVEX` document.
    Openvex,
    /// A `CycloneDX` document with one vulnerability.
    Cyclonedx,
    /// A table for tickets and chats.
    Markdown,
}

/// Answers a question of `affected` in one of these formats.
pub(crate) async fn run(session: &Session, args: &Args, format: ListFormat) -> anyhow::Result<Answer> {
    let list = search::ask(session, args).await?;
    let left_out = if format == ListFormat::Osv { osv::left_out(&list) } else { None };
    let notes = list.notes().into_iter().chain(left_out).collect();
    Ok(Answer { stdout: format.write(&list), notes, exit: list.exit() })
}

impl ListFormat {
    /// The format of this name. `None` for those that every command can print.
    pub(crate) const fn named(name: FormatName) -> Option<Self> {
        match name {
            FormatName::Csv => Some(Self::Csv),
            FormatName::Osv => Some(Self::Osv),
            FormatName::Openvex => Some(Self::Openvex),
            FormatName::Cyclonedx => Some(Self::Cyclonedx),
            FormatName::Markdown => Some(Self::Markdown),
            FormatName::Human | FormatName::Json | FormatName::Html | FormatName::Sigstore | FormatName::Sarif | FormatName::Junit => None,
        }
    }

    /// The text of the whole file.
    pub(crate) fn write(self, list: &List) -> String {
        match self {
            Self::Csv => csv::write(list),
            Self::Osv => osv::write(list),
            Self::Openvex => openvex::write(list),
            Self::Cyclonedx => cyclonedx::write(list),
            Self::Markdown => markdown::write(list),
        }
    }
}

/// The identifier of a question in databases of vulnerabilities. The same question has the same one tomorrow, so that a newer
/// answer replaces the older one. OSV demands the prefix `x_` where no database is registered.
fn identifier(list: &List) -> String {
    format!("x_quorate-{}", &Digest::of(list.question.as_bytes()).to_hex()[..16])
}

/// One line, such as `12 artifacts affected by tool flit-core 3.10.1`.
fn summary(list: &List) -> String {
    format!("{} affected by {}", count(list.artifacts.len(), "artifact"), list.question)
}

/// The parts of the evidence that matched, such as `toolchain flit-core 3.10.1`.
pub(crate) fn reasons(affected: &AffectedArtifact) -> BTreeSet<String> {
    let matches = affected.results.iter().flat_map(|result| &result.matches);
    matches.map(|found| format!("{} {}", found.place, found.found)).collect()
}

/// The names of the operators that signed the evidence.
fn operators(affected: &AffectedArtifact) -> BTreeSet<&str> {
    affected.results.iter().map(|result| result.name.as_str()).collect()
}

/// The packages between the question and an artifact. Empty if it matches the question itself.
pub(crate) fn path(affected: &AffectedArtifact) -> Vec<String> {
    affected.path.iter().map(|step| step.slot.package.to_string()).collect()
}

/// The artifacts by their package without a version.
fn by_package(list: &List) -> BTreeMap<Purl, Vec<&AffectedArtifact>> {
    let mut packages: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for affected in &list.artifacts {
        packages.entry(affected.artifact.slot.package.without_version()).or_default().push(affected);
    }
    packages
}
