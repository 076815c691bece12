//! Compares two files: lints both, finds the best level at which they are equal, and lists the differences.
//!
//! Two rules keep an attack from being normalised away:
//! - An anomaly that only one file has makes the files `different`, even if their normal forms are equal.
//! - Different bytes that no pass accounts for make the files `different`.
//!
//! SPEC normal-form: Levels.

use quorate_proto::comparison::{Anomaly, Difference, Level, PassUse, Side};
use quorate_proto::{Digest, NormalDigest};
use serde::{Deserialize, Serialize};

use crate::fields::count64;
use crate::limits::{LimitError, Limits};
use crate::reading::{Format, ReadState, Reading};
use crate::{archive, form, manifest};
use sides::Sides;

mod align;
mod contents;
mod folders;
mod line_ends;
mod nested;
mod passes;
mod replay;
mod sides;
mod texts;

/// The two files to compare.
#[derive(Clone, Copy, Debug)]
pub struct Input<'a> {
    /// The file on the registry.
    pub published: &'a [u8],
    /// The file that a rebuild made.
    pub rebuilt: &'a [u8],
    /// Name of the published file. It decides the format that both are read as.
    pub file_name: &'a str,
}

/// The result of a comparison.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Comparison {
    /// The best level at which the files are equal.
    pub level: Level,
    /// The file on the registry.
    pub published: SideForm,
    /// The file that a rebuild made.
    pub rebuilt: SideForm,
    /// Structural faults of both sides, the published side first.
    pub anomalies: Vec<Anomaly>,
    /// The passes that dropped a difference, over the members that both files have. Empty for equal bytes.
    pub passes: Vec<PassUse>,
    /// Result of the header replay, if one was made.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub header_replay: Option<HeaderReplay>,
    /// The differences, sorted by name. Empty unless the level is `different`.
    pub differences: Vec<MemberDifference>,
}

/// One file of a comparison.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct SideForm {
    /// SHA-256 of the file.
    pub digest: Digest,
    /// Size of the file.
    pub size_bytes: u64,
    /// Digest of the normal form, if the file has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub normal: Option<NormalDigest>,
    /// Digest of the manifest form: the normal form with generated files and nested archives in canonical form. Set only
    /// at the level `manifest`, and then equal in both files.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub manifest: Option<NormalDigest>,
}

impl SideForm {
    /// Returns the digest that both files share at the level `normal` or `manifest`.
    pub fn shared(&self) -> Option<NormalDigest> {
        self.manifest.or(self.normal)
    }
}

/// Header replay: the rebuilt contents with the published headers. If the result has the digest of the published file,
/// only headers and compression differ.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct HeaderReplay {
    /// Whether the digests are equal.
    pub outcome: ReplayOutcome,
    /// SHA-256 of the published file, decompressed.
    pub published: Digest,
    /// SHA-256 of the published headers with the rebuilt contents.
    pub replayed: Digest,
    /// Number of members whose contents were taken from the published file, because only a pass makes them equal.
    pub kept_members: u32,
}

/// The outcome of a header replay.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ReplayOutcome {
    /// The replayed file has the digest of the published file.
    Proven,
    /// The digests differ. The cause is an error in this program, not in the files.
    Failed,
}

/// A difference, with details that help a person to judge it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct MemberDifference {
    /// The part that a signed result contains.
    pub difference: Difference,
    /// Further details, if there are any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub detail: Option<Detail>,
}

/// Details of a difference, for people.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Detail {
    /// A unified diff from published to rebuilt. Long ones are cut.
    Diff(String),
    /// Changes of type, executable bit, link target, mode or owner, each as `what: published, rebuilt`.
    Metadata(Vec<String>),
    /// The anomaly that only one file has.
    Anomaly(String),
    /// The reason why there is no diff of a content.
    Unshown(Unshown),
}

/// Reasons why there is no diff of a content.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Unshown {
    /// At least one of the contents is not text.
    Binary,
    /// The content is too long, or too many of its lines changed.
    Long,
    /// The comparison has its maximum number of diffs already.
    Many,
}

impl Unshown {
    /// Returns the reason as text for people.
    pub const fn reason(self) -> &'static str {
        match self {
            Self::Binary => "no diff: binary file",
            Self::Long => "no diff: file too long, or too many changed lines",
            Self::Many => "no diff: too many changed files",
        }
    }
}

/// Reasons why two files could not be compared.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CompareError {
    /// A file exceeds one of the operator's limits.
    #[error("{} file exceeds a limit of this comparison", name_of(*side))]
    Limit {
        /// The file.
        side: Side,
        /// The limit.
        #[source]
        source: LimitError,
    },
    /// The rebuilt file is damaged. This is a fault of the build, and says nothing about the published file.
    #[error("rebuilt file is damaged: {} anomalies found, check the build", anomalies.len())]
    UnreadableRebuilt {
        /// The faults of the file.
        anomalies: Vec<Anomaly>,
    },
}

fn name_of(side: Side) -> &'static str {
    match side {
        Side::Published => "published",
        Side::Rebuilt => "rebuilt",
    }
}

/// Compares two files.
pub fn compare(input: &Input<'_>, limits: &Limits) -> Result<Comparison, CompareError> {
    compare_at(input, limits, 0).map(|(comparison, _)| comparison)
}

/// Resources that a comparison used so far. An archive and all archives nested in it share one set of limits.
#[derive(Clone, Copy, Debug, Default)]
struct Work {
    bytes: u64,
    members: u64,
    diffs: usize,
}

impl Work {
    fn add(&mut self, other: Self) {
        self.bytes = self.bytes.saturating_add(other.bytes);
        self.members = self.members.saturating_add(other.members);
        self.diffs += other.diffs;
    }

    fn of(reading: &Reading<'_>) -> Self {
        let bytes = reading.members.iter().fold(0u64, |sum, member| sum.saturating_add(member.content.summary.size));
        Self { bytes, members: count64(&reading.members), diffs: 0 }
    }

    /// Returns the limits, reduced by the resources used.
    fn rest_of(self, limits: &Limits) -> Limits {
        Limits {
            total_bytes_max: limits.total_bytes_max.saturating_sub(self.bytes),
            members_max: limits.members_max.saturating_sub(self.members),
            diffs_max: limits.diffs_max.saturating_sub(self.diffs),
            ..*limits
        }
    }
}

/// Compares two files that are nested in `depth` archives.
fn compare_at(input: &Input<'_>, limits: &Limits, depth: u32) -> Result<(Comparison, Work), CompareError> {
    if input.published == input.rebuilt {
        return Ok((compare_equal(input, limits), Work::default()));
    }
    let limit = |side| move |source| CompareError::Limit { side, source };
    let mut tape = replay::blank(input, depth);
    let mut published = archive::read_with(input.published, input.file_name, limits, None, &mut tape).map_err(limit(Side::Published))?;
    // Reading the rebuilt file plays the recording, so neither file has to be decompressed again for the replay.
    let mut tape = replay::turn(tape);
    let known = Some(&published);
    let mut rebuilt = archive::read_with(input.rebuilt, input.file_name, limits, known, &mut tape).map_err(limit(Side::Rebuilt))?;
    if rebuilt.state == ReadState::Broken {
        return Err(CompareError::UnreadableRebuilt { anomalies: rebuilt.findings.anomalies(Side::Rebuilt) });
    }
    let format = Format::of(input.file_name);
    let renamed = align::align(&published, &mut rebuilt, format);
    // Both archives must be read before this, because one file's content decides what counts in the other.
    manifest::reconcile(&mut published, &mut rebuilt, format);
    line_ends::reconcile(input, limits, [&mut published, &mut rebuilt])?;
    let mut work = Work::of(&published);
    work.bytes = work.bytes.max(Work::of(&rebuilt).bytes);
    work.members = work.members.max(Work::of(&rebuilt).members);
    let nested = nested::compare(input, &work.rest_of(limits), depth, [&mut published, &mut rebuilt])?;
    work.add(nested.work);
    manifest::list_nested([&mut published, &mut rebuilt], format);
    let mut comparison = Sides { input, limits, published: &published, rebuilt: &rebuilt, nested, renamed }.compare();
    if depth == 0 && matches!(comparison.level, Level::Normal | Level::Manifest) {
        comparison.header_replay = replay::of(tape, input, limits, [&published, &rebuilt]);
    }
    Ok((comparison, work))
}

/// Returns the structural faults of one file, also those that a pass drops in a comparison.
pub fn lint(bytes: &[u8], file_name: &str, side: Side, limits: &Limits) -> Result<Vec<Anomaly>, LimitError> {
    Ok(archive::read(bytes, file_name, limits, None)?.findings.all(side))
}

/// Returns the listing of each file that has one, with the names that the differences of [`compare`] have.
pub fn listings(input: &Input<'_>, limits: &Limits) -> [Option<Vec<u8>>; 2] {
    let read = |bytes| archive::read(bytes, input.file_name, limits, None).ok();
    let (published, mut rebuilt) = (read(input.published), read(input.rebuilt));
    if let (Some(published), Some(rebuilt)) = (&published, &mut rebuilt) {
        align::align(published, rebuilt, Format::of(input.file_name));
    }
    [published, rebuilt].map(|reading| reading.as_ref().and_then(form::listing))
}

/// Returns the result for equal bytes. They are equal even if the archive is damaged or exceeds a limit.
fn compare_equal(input: &Input<'_>, limits: &Limits) -> Comparison {
    let reading = archive::read(input.published, input.file_name, limits, None).ok();
    let normal = reading.as_ref().and_then(form::normal_digest);
    let form = side_form(input.published, normal);
    let of = |side| reading.iter().flat_map(move |reading| reading.anomalies(side));
    Comparison {
        level: Level::Byte,
        published: form.clone(),
        rebuilt: form,
        anomalies: of(Side::Published).chain(of(Side::Rebuilt)).collect(),
        passes: Vec::new(),
        header_replay: None,
        differences: Vec::new(),
    }
}

fn side_form(bytes: &[u8], normal: Option<NormalDigest>) -> SideForm {
    SideForm { digest: Digest::of(bytes), size_bytes: crate::fields::len64(bytes), normal, manifest: None }
}
