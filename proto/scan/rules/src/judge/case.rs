//! The facts about one release that the [judge](crate::judge) decides on. Does no I/O and draws no conclusion.
//!
//! SPEC source-comparison: The facts.

use quorate_proto::account::{Change, Effect};
use quorate_proto::comparison::{Difference, DifferenceClass, Executable};
use quorate_proto::result::{Outcome, SourceKind};
use quorate_proto::track_record::TrackRecord;

use super::source_status::SourceStatus;
use crate::contents::file_kinds::is_inert;
use crate::contents::version_stamp::Stamp;
use crate::differences::{DifferenceWeight, DifferenceWeights};
use crate::origins::{Evidence, FileOrigins};

/// Everything that is known about a release so far.
#[derive(Clone, Copy, Debug)]
pub struct Case {
    /// The kind of published artifact, which selects the rules that apply.
    pub form: FileForm,
    /// How the release relates to its repository and its previous release.
    pub source_status: SourceStatus,
    /// Whether a setting of this node, such as disabled cloning or an outdated mirror, may hide the release's commit.
    pub is_hidden: bool,
    /// Whether the module's checksum differs from the checksum in Go's checksum database.
    pub has_other_sum: bool,
    /// Whether the node has looked for previous releases. The node skips that search as long as the commit explains every file.
    pub has_looked_back: bool,
    /// The code in the package that no source explains.
    pub unexplained: Unexplained,
    /// The result of the rebuild, or `None` if the node has not tried to rebuild the package yet.
    pub rebuild: Option<RebuildFacts>,
    /// How severely the package differs from its rebuild, or `None` if the severity has not been determined yet.
    ///
    /// For a `FileForm::Copy`, this is also `None` if the artifact's files are identical to the commit's.
    pub weighing: Option<Weighing>,
    /// The result of the check for risk signals.
    pub track: Signals,
}

/// The result of checking a release for risk signals.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Signals {
    /// The release has not been checked yet.
    Unread,
    /// The release has no trust downgrade. It has no signals or only notable ones, or its kind of artifact is not checked for signals.
    Kept,
    /// The release has a trust downgrade: a change that made it less verifiable, and that needed only the right to upload.
    Downgraded,
}

/// The kind of a published artifact, by how it is made from its source.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileForm {
    /// A package that a publisher built and uploaded to PyPI, npm, crates.io or a Maven repository.
    Package,
    /// A package that Debian built from a signed source archive.
    Debian,
    /// An artifact that should contain exactly the files that its commit yields: a Go module, an action, a release asset or an image.
    Copy,
}

/// A summary of the code in a package that no source explains.
#[derive(Clone, Copy, Debug, Default)]
pub struct Unexplained {
    /// The most severe kind of unexplained code among all files and manifest fields.
    pub code: Code,
    /// The most severe kind of unexplained code among the fields that appear only in the registry's metadata.
    pub entry: Code,
    /// Whether the rebuild reproduced at least one file that the commit does not contain.
    pub has_rebuilt_members: bool,
    /// Whether all code is explained, apart from manifest fields that the package's release tools have always added.
    pub is_all_source: bool,
}

/// The kinds of unexplained code, ordered from least to most severe.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Code {
    /// There is no unexplained code.
    #[default]
    None,
    /// The code is of a kind that the package's build usually generates.
    Generated,
    /// No source explains the code, and the package's build is unlikely to have generated it.
    ///
    /// The module [`origins`](crate::origins) decides this for each file and manifest field, from the commit, the rebuild and what earlier
    /// releases generated.
    New,
    /// The code is new and runs automatically, at installation or at interpreter start-up.
    Hook,
}

/// The facts about an attempt to rebuild a package.
#[derive(Clone, Copy, Debug)]
pub struct RebuildFacts {
    /// How the attempt ended.
    pub end: End,
    /// Whether the package was rebuilt from a source archive that a distribution has signed.
    pub is_of_signed_archive: bool,
    /// Whether the published or the rebuilt archive has a structural anomaly.
    pub has_anomalies: bool,
    /// What the build lacked in order to produce some of the published files, if anything.
    pub lacked: Option<Lacked>,
    /// The most severe difference from the rebuild. It is set only if another version of the build tools explains every difference.
    pub of_other_tools: Option<Heaviest>,
}

/// How an attempt to rebuild a package ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// The rebuilt package is identical or equivalent to the published package.
    Match,
    /// The rebuilt package differs from the published package to the given extent.
    Difference(Extent),
    /// No rebuild was attempted, because nodes do not rebuild this kind of artifact.
    Refusal,
    /// There was no source to build.
    NoSource,
    /// The build produced no package.
    Failure,
    /// The Go programs in the artifact could not be compiled or packaged.
    ProgramFailure,
    /// A rebuilt Go program differs from the program in the published artifact.
    ProgramDifference,
}

/// How much a published package differs from its rebuild, from least to most. Each variant may include the differences of earlier ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Extent {
    /// Only inert data, such as documentation, differs.
    Data,
    /// The published package has files that the rebuild did not produce.
    Unmade,
    /// Some differences are typical of release tools, which rewrite manifests, write the version into files and leave files out.
    ReleaseTools,
    /// Some differences fit none of the milder variants above.
    Wider,
    /// The package has a file from another path of the commit, which replaces code of the rebuild or is imported in place of a module.
    Swapped,
}

/// An input that a build needed but did not have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lacked {
    /// A git submodule or a Git LFS file.
    Source,
    /// A compiler: the published package has machine code, and the rebuilt package has none.
    Compiler,
}

/// How severely a package differs from its rebuild, by the rules of its ecosystem, and whether further builds could change that.
#[derive(Clone, Copy, Debug)]
pub struct Weighing {
    /// The most severe difference.
    pub heaviest: Heaviest,
    /// Whether the previous release has yet to be rebuilt (a control build), and doing so could change the result.
    pub lacks_control: bool,
    /// Whether only generated code counts against the release, and the release has been built only once.
    pub lacks_second_build: bool,
}

/// The most severe difference between a published package and what its source yields, ordered from least to most severe.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Heaviest {
    /// File modes or metadata differ, or the published package lacks some files.
    Packing,
    /// Inert data, such as documentation, differs.
    Data,
    /// The previous release differs from its own source in the same way.
    Known,
    /// The package has code that the node had no means to generate.
    Unmade,
    /// The package has files that the release's commit lacks, but there is no evidence that they are new code.
    Elsewhere,
    /// A program differs, and the node cannot reproduce that program for the previous release either.
    Irreproducible,
    /// Code differs, and it is unclear whether the node's own way of building is the cause.
    Unclear,
    /// The published archive has a new structural anomaly.
    Structure,
    /// The published package has new code.
    NewCode,
}

impl Case {
    /// Creates the initial case for a release: it has no unexplained code, no rebuild and no trust downgrade.
    pub fn of(form: FileForm, source_status: SourceStatus) -> Self {
        Self {
            form,
            source_status,
            is_hidden: false,
            has_other_sum: false,
            has_looked_back: true,
            unexplained: Unexplained::default(),
            rebuild: None,
            weighing: None,
            track: Signals::Kept,
        }
    }
}

impl Signals {
    /// Summarizes the risk signals in `record`. A missing record counts as having no trust downgrade.
    pub fn of(record: Option<&TrackRecord>) -> Self {
        let is_downgraded = record.and_then(TrackRecord::weight) == Some(quorate_proto::track_record::Weight::Downgraded);
        if is_downgraded { Self::Downgraded } else { Self::Kept }
    }
}

impl Unexplained {
    /// Summarizes the unexplained files and manifest fields in `origins`.
    pub fn of(origins: &FileOrigins) -> Self {
        let code = if origins.new_code().any(Effect::runs_unasked) {
            Code::Hook
        } else if origins.has_new_code() {
            Code::New
        } else if origins.has_open_code() {
            Code::Generated
        } else {
            Code::None
        };
        let entry = origins.only_indexed().map(|open| if open.is_generated { Code::Generated } else { Code::New }).max();
        let has_own_code = origins.open.iter().any(|open| open.change.effect.accuses() && !open.is_added_at_release);
        Self {
            code,
            entry: entry.unwrap_or_default(),
            has_rebuilt_members: origins.origins.rebuilt > 0,
            is_all_source: !has_own_code && origins.origins.unchanged == 0,
        }
    }

    /// Summarizes a list of changes, for ecosystems that do not compute `FileOrigins`.
    pub fn of_changes(changes: &[Change]) -> Self {
        let has_new_code = changes.iter().any(|change| change.effect.accuses());
        Self { code: if has_new_code { Code::New } else { Code::None }, ..Self::default() }
    }
}

impl RebuildFacts {
    /// Derives the facts from a rebuild's outcome and the kind of source that was built.
    pub fn of(outcome: &Outcome, source: Option<SourceKind>) -> Self {
        let is_of_signed_archive = outcome.rebuilt().is_some() && source == Some(SourceKind::SourceArchive);
        Self { is_of_signed_archive, ..Self::ended(End::of(outcome, &Harmless::default())) }
    }

    /// Creates the facts for an attempt about which nothing is known except how it ended.
    pub fn ended(end: End) -> Self {
        Self { end, is_of_signed_archive: false, has_anomalies: false, lacked: None, of_other_tools: None }
    }

    /// Returns how much the rebuild differs, or `None` if the attempt did not end in a difference.
    pub fn extent(self) -> Option<Extent> {
        if let End::Difference(extent) = self.end { Some(extent) } else { None }
    }

    /// Returns whether the rebuild differs, and the extent of the difference is at most `limit`.
    pub fn differs_within(self, limit: Extent) -> bool {
        self.extent().is_some_and(|extent| extent <= limit)
    }
}

impl End {
    /// Classifies a rebuild that differs from the published package. `evidence` must include the rebuilt package.
    pub fn of_package(outcome: &Outcome, evidence: &Evidence<'_>, origins: &FileOrigins) -> Self {
        if evidence.has_swapped_member() {
            return Self::Difference(Extent::Swapped);
        }
        // If there is no previous release, files that differ only in the version number or in packaging metadata count as harmless. With a
        // previous release, a later step rates them like any other difference.
        let unweighed = evidence.published.members.iter().filter(|_| evidence.baselines.is_empty());
        let stamped = unweighed.filter(|member| {
            evidence.tree.is_rewritten(member) || evidence.tree.stamp(member, &evidence.published.version) == Some(Stamp::Certain)
        });
        let stamped = stamped.map(|member| member.packed.name.as_str()).collect();
        let stray = origins.stray.iter().map(|place| evidence.published.members[*place].packed.name.as_str()).collect();
        let rebuilt = evidence.rebuilt.filter(|_| evidence.baselines.is_empty());
        let notes = rebuilt.into_iter().flat_map(|rebuilt| evidence.packer.other_notes(evidence.published, rebuilt));
        let notes = notes.map(|member| member.packed.name.as_str()).collect();
        let ignored = rebuilt.into_iter().flat_map(|rebuilt| &rebuilt.members).filter(|made| evidence.tree.is_export_ignored(&made.path));
        let export_ignored = ignored.map(|made| made.packed.name.as_str()).collect();
        Self::of(outcome, &Harmless { stamped, stray, notes, export_ignored })
    }

    fn of(outcome: &Outcome, harmless: &Harmless<'_>) -> Self {
        match outcome {
            Outcome::Identical { .. } | Outcome::Equivalent { .. } => Self::Match,
            // The list of differences is truncated, and the omitted differences could be anything.
            Outcome::Different { differences, .. } if usize::try_from(differences.count) != Ok(differences.members.len()) => {
                Self::Difference(Extent::Wider)
            }
            Outcome::Different { differences, .. } => {
                let widest = differences.members.iter().filter(|one| !is_wheel_record(one)).map(|one| Extent::of(one, harmless)).max();
                Self::Difference(widest.unwrap_or(Extent::Wider))
            }
            Outcome::NotAttempted { .. } => Self::Refusal,
            Outcome::SourceUnavailable { .. } => Self::NoSource,
            Outcome::BuildFailed { .. } | Outcome::SandboxViolation { .. } | Outcome::ArtifactUnavailable { .. } => Self::Failure,
        }
    }
}

/// The names of the files in which a package may harmlessly differ from its rebuild.
#[derive(Default)]
struct Harmless<'a> {
    /// Files that differ only because the release's version was written into them, or because git rewrote them on export.
    stamped: Vec<&'a str>,
    stray: Vec<&'a str>,
    /// Files that differ only in packaging metadata that has no effect.
    notes: Vec<&'a str>,
    /// Rebuilt files that `git archive` leaves out.
    export_ignored: Vec<&'a str>,
}

impl Extent {
    fn of(Difference { class, member, executable, .. }: &Difference, harmless: &Harmless<'_>) -> Self {
        let Harmless { stamped, stray, notes, export_ignored } = harmless;
        let is_data = (*executable == Executable::Data && is_inert(member, b"")) || stray.contains(&member.as_str());
        let is_in_metadata = member.split_once('/').is_some_and(|(top, _)| top.ends_with(".dist-info"));
        match class {
            DifferenceClass::OnlyPublished | DifferenceClass::OnlyRebuilt | DifferenceClass::Content if is_data => Self::Data,
            DifferenceClass::Content if notes.contains(&member.as_str()) => Self::Data,
            // Plugins of the publisher's build tools leave their own data files in `.dist-info`.
            DifferenceClass::OnlyPublished if *executable == Executable::Data && is_in_metadata => Self::Data,
            DifferenceClass::OnlyPublished => Self::Unmade,
            // Release tools leave out hidden files. They also set the version, which is part of the name of a wheel's `.dist-info`
            // directory.
            DifferenceClass::OnlyRebuilt if member.contains("/.") || member.contains(".dist-info/") => Self::ReleaseTools,
            DifferenceClass::OnlyRebuilt if export_ignored.contains(&member.as_str()) => Self::ReleaseTools,
            DifferenceClass::Content if member == "package/package.json" || stamped.contains(&member.as_str()) => Self::ReleaseTools,
            _ => Self::Wider,
        }
    }
}

/// Returns whether the difference is in a wheel's `RECORD`, which lists the hashes of the other files and so differs whenever they do.
fn is_wheel_record(difference: &Difference) -> bool {
    difference.class == DifferenceClass::Content && difference.member.ends_with(".dist-info/RECORD")
}

impl Weighing {
    /// Creates a final result, which no further build of this release or the previous release can change.
    pub fn settled(heaviest: Heaviest) -> Self {
        Self { heaviest, lacks_control: false, lacks_second_build: false }
    }
}

impl Heaviest {
    /// Returns the most severe difference in `weights`.
    pub fn of(weights: &DifferenceWeights) -> Self {
        let is_only_structure =
            weights.structure >= DifferenceWeight::Suspected && weights.members.values().all(|one| *one < DifferenceWeight::Suspected);
        if is_only_structure { Self::Structure } else { weights.heaviest().into() }
    }
}

impl From<DifferenceWeight> for Heaviest {
    fn from(of_member: DifferenceWeight) -> Self {
        match of_member {
            DifferenceWeight::Packing => Self::Packing,
            DifferenceWeight::Known => Self::Known,
            DifferenceWeight::Unmade => Self::Unmade,
            DifferenceWeight::Unclear => Self::Unclear,
            DifferenceWeight::Suspected | DifferenceWeight::New => Self::NewCode,
        }
    }
}
