//! The vocabulary for comparing two archives: levels, passes, anomalies, differences.
//!
//! `quorate-normalize` does the comparison. These closed lists are part of signed results, so that policies can refer to
//! them.

use serde::{Deserialize, Serialize};

use crate::Digest;

/// How close the rebuilt file came, best first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Level {
    /// The same bytes.
    Byte,
    /// The same bytes once decompressed.
    Stream,
    /// The same members, types, link targets, executable bits and contents.
    Normal,
    /// Equal as [`Self::Normal`], except for entries of folders, and for generated files that are equal once parsed.
    Manifest,
    /// Not equal at any of these levels.
    Different,
}

impl Level {
    /// The level's name, as in the JSON.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Byte => "byte",
            Self::Stream => "stream",
            Self::Normal => "normal",
            Self::Manifest => "manifest",
            Self::Different => "different",
        }
    }

    /// What the level says about the two files, for people.
    pub const fn meaning(self) -> &'static str {
        match self {
            Self::Byte => "the same bytes",
            Self::Stream => "the same bytes once decompressed",
            Self::Normal => "the same members, types, links, executable bits and contents",
            Self::Manifest => "the same, except for how metadata and folders are listed",
            Self::Different => "not the same",
        }
    }
}

/// How much an attacker could hide behind a pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Risk {
    /// Nothing that an installer or a program reads.
    None,
    /// Metadata that a tool may read but that carries no code.
    Low,
    /// Content of generated files, compared by meaning.
    Medium,
}

impl Risk {
    /// What could hide behind a pass of this risk, for people.
    pub const fn meaning(self) -> &'static str {
        match self {
            Self::None => "nothing that an installer or a program reads",
            Self::Low => "metadata that a tool may read, but no code",
            Self::Medium => "content of generated files, compared by meaning",
        }
    }
}

/// A normalisation pass that changed at least one of the two files.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct PassUse {
    /// Name, such as `zip-times`.
    pub name: String,
    /// Version of the pass. It grows whenever the pass drops something else.
    pub version: u32,
    /// How much an attacker could hide behind it.
    pub risk: Risk,
    /// How many members it changed in either file.
    pub members: u32,
}

/// A structural fault in an archive. No normalisation may remove it: attackers use such faults.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Anomaly {
    /// The file that has the fault.
    pub side: Side,
    /// The kind of fault.
    pub kind: AnomalyKind,
    /// The name of the member with the fault, if it concerns one. Control characters are escaped; at most 300 characters.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub member: Option<String>,
    /// Details for people, in one sentence.
    pub detail: String,
}

/// One of the two files that are compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Side {
    /// The file on the registry.
    Published,
    /// The file that a rebuild made.
    Rebuilt,
}

/// Kinds of structural faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AnomalyKind {
    /// Two members with the same name.
    DuplicateName,
    /// Names that collide on a file system that folds case or Unicode forms.
    CollidingName,
    /// Bytes before the first member.
    LeadingData,
    /// Bytes between members that belong to no member.
    InteriorData,
    /// Bytes after the end.
    TrailingData,
    /// A local header that disagrees with the central directory.
    HeaderMismatch,
    /// Members whose bytes overlap.
    OverlappingMembers,
    /// An absolute name, one with `..`, or one with a drive letter.
    PathEscape,
    /// A name with NUL, control characters, backslashes or invalid encoding.
    MalformedName,
    /// A link whose target lies outside of the archive.
    EscapingLink,
    /// A device, socket or FIFO.
    SpecialFile,
    /// More members, bytes or compression than any honest archive has.
    AbsurdSize,
    /// A checksum that does not match its content.
    ChecksumMismatch,
    /// An encrypted member.
    Encrypted,
    /// A compression method or member type that is not part of the profile.
    UnsupportedFeature,
    /// Several compressed streams where one is expected.
    ExtraStream,
    /// A field that is not written in its canonical form.
    NonCanonical,
    /// A file that ends too early or cannot be read.
    Truncated,
    /// An archive whose own list of contents, such as a wheel's `RECORD`, does not match its contents.
    ManifestMismatch,
}

/// A difference between the two normal forms.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Difference {
    /// Name of the member, control characters escaped; `!/` joins the names of nested archives.
    pub member: String,
    /// The kind of difference.
    pub class: DifferenceClass,
    /// Whether the member can run, by its mode or its kind, in either file.
    pub executable: Executable,
    /// SHA-256 of the published content, if there is such a member.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub published: Option<Digest>,
    /// SHA-256 of the rebuilt content, if there is such a member.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rebuilt: Option<Digest>,
}

/// The kinds of difference.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DifferenceClass {
    /// The member is in the published file only.
    OnlyPublished,
    /// The member is in the rebuilt file only.
    OnlyRebuilt,
    /// The contents of the member differ.
    Content,
    /// The contents of the member are equal, but its type, link target or executable bit differs.
    Metadata,
    /// The bytes differ, and the files are of a kind that cannot be unpacked.
    Opaque,
    /// The normal forms are equal, but the published file has an anomaly that the rebuilt one lacks.
    Anomaly,
}

/// Whether a member can run. The severity of a difference depends on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Executable {
    /// Code: a program, a library, a script, a source file that an interpreter loads.
    Code,
    /// Anything else.
    Data,
}
