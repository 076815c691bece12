//! Which format a dependency file has.

use std::fmt;

use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::value::RawValue;

use crate::{debian, maven};

/// A format of dependency files.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[expect(missing_docs, reason = "each is named after its file, and `Display` spells it out")]
pub enum Format {
    CargoLock,
    PoetryLock,
    PdmLock,
    UvLock,
    Pylock,
    PipfileLock,
    PipList,
    Requirements,
    NpmLock,
    YarnClassic,
    YarnBerry,
    PnpmLock,
    BunLock,
    GoMod,
    GoSum,
    GradleLock,
    CycloneDxJson,
    CycloneDxXml,
    SpdxJson,
    SpdxGraph,
    SpdxTags,
    DpkgStatus,
    DpkgQuery,
    GradleVerification,
    MavenOutput,
    GoWork,
}

impl fmt::Display for Format {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::CargoLock => "Cargo.lock",
            Self::PoetryLock => "poetry.lock",
            Self::PdmLock => "pdm.lock",
            Self::UvLock => "uv.lock",
            Self::Pylock => "pylock.toml",
            Self::PipfileLock => "Pipfile.lock",
            Self::PipList => "pip's list in JSON",
            Self::Requirements => "pip requirements",
            Self::NpmLock => "npm's lock file",
            Self::YarnClassic => "yarn.lock of Yarn 1",
            Self::YarnBerry => "yarn.lock",
            Self::PnpmLock => "pnpm-lock.yaml",
            Self::BunLock => "bun.lock",
            Self::GoMod => "go.mod",
            Self::GoWork => "go.work",
            Self::GoSum => "go.sum",
            Self::GradleLock => "gradle.lockfile",
            Self::CycloneDxJson => "CycloneDX in JSON",
            Self::CycloneDxXml => "CycloneDX in XML",
            Self::SpdxJson => "SPDX in JSON",
            Self::SpdxGraph => "SPDX 3 in JSON",
            Self::SpdxTags => "SPDX tags",
            Self::DpkgStatus => "dpkg's status file",
            Self::DpkgQuery => "the output of dpkg-query -W",
            Self::GradleVerification => "Gradle's verification-metadata.xml",
            Self::MavenOutput => "the output of mvn dependency:list or tree",
        })
    }
}

impl Format {
    /// Finds the format. People rename files, so the content's own marks come first. The name decides where there are none, as
    /// in an empty or damaged file, and where the content could be of several formats: a client reads its file whatever else is in it.
    pub fn of(file_name: &str, text: &str) -> Self {
        let file_name = file_name.rsplit(['/', '\\']).next().unwrap_or(file_name).to_ascii_lowercase();
        let has_line = |begin: &str| text.lines().any(|line| line.starts_with(begin));
        let mut begin = text.trim_start().chars();
        match (begin.next(), begin.next()) {
            (Some('<'), _) if text.contains("<verification-metadata") && !text.contains("<bom") => Self::GradleVerification,
            (Some('<'), _) => Self::CycloneDxXml,
            (Some('{'), _) => json(&file_name, text),
            _ if by_name(&file_name) == Self::Requirements && maven::is_output(text) => Self::MavenOutput,
            // A list of JSON, and no table of TOML.
            (Some('['), Some(next)) if next != '[' && !next.is_alphabetic() => json(&file_name, text),
            _ if has_line("[[package") || has_line("[metadata") => toml(&file_name, &has_line),
            _ if has_line("# yarn lockfile v1") => Self::YarnClassic,
            _ if has_line("__metadata:") => Self::YarnBerry,
            _ if has_line("lockfileVersion:") => Self::PnpmLock,
            _ if has_line("SPDXVersion:") => Self::SpdxTags,
            _ if has_line("Package: ") && has_line("Status: ") => Self::DpkgStatus,
            _ if text.lines().any(is_module_line) => Self::GoMod,
            _ if by_name(&file_name) == Self::Requirements && has_line("go 1.") && has_line("use ") => Self::GoWork,
            _ if has_line("# This is a Gradle generated file") => Self::GradleLock,
            _ => by_first_entry(text).unwrap_or_else(|| by_name(&file_name)),
        }
    }
}

/// The members at the top of a JSON file that tell its format.
#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Marks<'t> {
    lockfile_version: Option<IgnoredAny>,
    #[serde(rename = "_meta")]
    meta: Option<IgnoredAny>,
    #[serde(rename = "__metadata")]
    yarn_metadata: Option<IgnoredAny>,
    bom_format: Option<IgnoredAny>,
    spdx_version: Option<IgnoredAny>,
    #[serde(rename = "@graph")]
    graph: Option<IgnoredAny>,
    /// A bill within an attestation, or within the answer of a forge's API.
    #[serde(borrow, alias = "sbom", alias = "Data")]
    predicate: Option<&'t RawValue>,
}

/// The bill of materials within a text of JSON, or the whole text.
pub(crate) fn unwrapped(text: &str) -> &str {
    // Older releases of cosign wrap it twice.
    (0..2).fold(text, |text, _| match serde_json::from_str(text) {
        Ok(Marks { bom_format: None, spdx_version: None, graph: None, predicate: Some(inner), .. }) => inner.get(),
        _ => text,
    })
}

fn json(file_name: &str, text: &str) -> Format {
    if let named @ (Format::NpmLock | Format::BunLock | Format::PipfileLock) = by_name(file_name) {
        return named;
    }
    if file_name == "yarn.lock" {
        return Format::YarnBerry;
    }
    if text.trim_start().starts_with('[') {
        return Format::PipList;
    }
    match serde_json::from_str(unwrapped(text)) {
        Ok(Marks { lockfile_version: Some(_), .. }) => Format::NpmLock,
        Ok(Marks { yarn_metadata: Some(_), .. }) => Format::YarnBerry,
        Ok(Marks { meta: Some(_), .. }) => Format::PipfileLock,
        Ok(Marks { bom_format: Some(_), .. }) => Format::CycloneDxJson,
        Ok(Marks { spdx_version: Some(_), .. }) => Format::SpdxJson,
        Ok(Marks { graph: Some(_), .. }) => Format::SpdxGraph,
        // Only a bun.lock has commas after the last member.
        Err(_) if text.split_inclusive(",\n").skip(1).any(|rest| rest.trim_start().starts_with(['}', ']'])) => Format::BunLock,
        // The file is damaged, and this only chooses the words of the message.
        Err(_) if text.contains("\"bomFormat\"") => Format::CycloneDxJson,
        Err(_) if text.contains("\"spdxVersion\"") => Format::SpdxJson,
        _ => Format::NpmLock,
    }
}

/// `module PATH` of a `go.mod`, and not a requirement of the Python package `module`.
fn is_module_line(line: &str) -> bool {
    line.strip_prefix("module ").is_some_and(|path| path.trim_start().starts_with(|c: char| c.is_alphanumeric() || "\"`(".contains(c)))
}

fn toml(file_name: &str, has_line: &dyn Fn(&str) -> bool) -> Format {
    if let named @ (Format::CargoLock | Format::PdmLock | Format::PoetryLock | Format::Pylock | Format::UvLock) = by_name(file_name) {
        named
    } else if has_line("[[packages]]") {
        Format::Pylock
    } else if has_line("content_hash =") || has_line("lock_version =") || has_line("meta_version =") {
        Format::PdmLock
    } else if has_line("content-hash =") || has_line("python-versions =") {
        Format::PoetryLock
    } else if has_line("source = {") {
        Format::UvLock
    } else {
        Format::CargoLock
    }
}

/// Formats without any mark show in the form of their first entry.
fn by_first_entry(text: &str) -> Option<Format> {
    let first = text.lines().find(|line| !line.trim().is_empty() && !line.starts_with(['#', '/']))?;
    let words: Vec<&str> = first.split_whitespace().take(4).collect();
    match (words.as_slice(), first.split_once('\t')) {
        ([_, _, hash], _) if hash.starts_with("h1:") => Some(Format::GoSum),
        (_, Some((name, rest)))
            if debian::is_name(name.trim_matches('"')) && rest.starts_with(|c: char| c.is_ascii_digit() || c == '"') =>
        {
            Some(Format::DpkgQuery)
        }
        ([line], _) if line.starts_with("pkg:") => None,
        ([line], _) if line.splitn(3, ':').count() == 3 && line.contains('=') && !line.contains("//") && !line.starts_with('-') => {
            Some(Format::GradleLock)
        }
        _ => None,
    }
}

fn by_name(file_name: &str) -> Format {
    match file_name {
        "cargo.lock" => Format::CargoLock,
        "poetry.lock" => Format::PoetryLock,
        "pdm.lock" => Format::PdmLock,
        "uv.lock" => Format::UvLock,
        "pipfile.lock" => Format::PipfileLock,
        "package-lock.json" | "npm-shrinkwrap.json" => Format::NpmLock,
        "yarn.lock" => Format::YarnClassic,
        "bun.lock" => Format::BunLock,
        "go.mod" => Format::GoMod,
        "go.work" => Format::GoWork,
        "go.sum" | "go.work.sum" => Format::GoSum,
        "status" => Format::DpkgStatus,
        "verification-metadata.xml" => Format::GradleVerification,
        name if name.starts_with("pnpm-lock.") => Format::PnpmLock,
        name if name.starts_with("pylock.") => Format::Pylock,
        name if name.ends_with(".py.lock") => Format::UvLock,
        name if name.ends_with(".lockfile") => Format::GradleLock,
        _ => Format::Requirements,
    }
}
