//! The facts of one release, as the [judge](crate::judge) reads them. Does no I/O, and concludes nothing. SPEC account: The facts.

use quorate_proto::account::{Change, Effect};
use quorate_proto::comparison::{Difference, DifferenceClass, Executable};
use quorate_proto::result::{Outcome, SourceKind};
use quorate_proto::track_record::TrackRecord;

use super::source_status::SourceStatus;
use crate::contents::file_kinds::is_inert;
use crate::differences::{DifferenceWeight, DifferenceWeights};
use crate::origins::version_stamp::Stamp;
use crate::origins::{Evidence, FileOrigins};

/// Everything that is known about a release so far.
#[derive(Clone, Copy, Debug)]
pub struct Case {
    pub form: FileForm,
    pub source_status: SourceStatus,
    /// Whether a setting of this node may hide the release's commit.
    pub is_hidden: bool,
    /// Whether Go's checksum database has another sum than the file.
    pub has_other_sum: bool,
    /// Whether the node has looked for predecessors. It does not as long as the commit explains every member.
    pub has_looked_back: bool,
    pub unexplained: Unexplained,
    /// `None` until the node has tried to rebuild the file.
    pub rebuild: Option<RebuildFacts>,
    /// `None` until the differences are weighed. A copy has none if its files are the commit's.
    pub weighing: Option<Weighing>,
    pub track: Signals,
}

/// What the comparison with the habits of earlier releases has shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Signals {
    /// It is still to be made.
    Unread,
    /// The release is as usual or notable, or its kind has no track record.
    Kept,
    /// The upload alone has made the release less verifiable.
    Downgraded,
}

/// How a published file is related to its source.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileForm {
    /// An uploader has packed it for PyPI, npm, cargo or Maven.
    Package,
    /// Debian has built it from a signed source archive.
    Debian,
    /// It should have exactly the files that its commit gives: a Go module, a release file or an image.
    Copy,
}

/// What no source explains.
#[derive(Clone, Copy, Debug, Default)]
pub struct Unexplained {
    /// The gravest of all members and fields.
    pub code: Code,
    /// The gravest of the fields that only the registry's entry has.
    pub entry: Code,
    /// Whether the rebuild explains a member that the commit does not.
    pub has_rebuilt_members: bool,
    /// Whether all code is explained, except for fields that release tools have always added.
    pub is_all_source: bool,
}

/// Unexplained code, the least grave first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Code {
    #[default]
    None,
    /// Of a kind that the package generates.
    Generated,
    /// Of no such kind.
    New,
    /// New, and it runs at installation or start-up.
    Hook,
}

/// The attempt to rebuild a file.
#[derive(Clone, Copy, Debug)]
pub struct RebuildFacts {
    pub end: End,
    /// Whether the rebuilt file comes from an archive that a distribution has signed.
    pub is_of_signed_archive: bool,
    /// Whether one of the two archives has a structural fault.
    pub has_anomalies: bool,
    /// What the published file has, and the build had no means to make.
    pub lacked: Option<Lacked>,
    /// The heaviest difference, if other versions of the build tools explain them all.
    pub of_other_tools: Option<Heaviest>,
}

/// How an attempt to rebuild a file has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// The files are identical or equivalent.
    Match,
    /// The files differ.
    Difference(Extent),
    /// Such a file is not rebuilt.
    Refusal,
    /// There was no source to build.
    NoSource,
    /// The build gave no file.
    Failure,
    /// The Go programs in the file could not be compiled or packed.
    ProgramFailure,
    /// A Go program in the file came out with other bytes.
    ProgramDifference,
}

/// How far two files differ. Each variant includes the differences of those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Extent {
    /// In inert data.
    Data,
    /// In members that the rebuild did not make.
    Unmade,
    /// In what release tools rewrite, stamp or leave out.
    ReleaseTools,
    /// In anything else.
    Wider,
    /// A file from another place of the commit stands where the rebuild has other code, or hides a module.
    Swapped,
}

/// What a build lacked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lacked {
    /// A submodule or a large file.
    Source,
    /// A compiler.
    Compiler,
}

/// The differences of a file, weighed by the rules of its ecosystem.
#[derive(Clone, Copy, Debug)]
pub struct Weighing {
    pub heaviest: Heaviest,
    /// Whether a control could change the weight, and none has been tried.
    pub lacks_control: bool,
    /// Whether generated code accuses, and the release has been built only once.
    pub lacks_second_build: bool,
}

/// The heaviest difference between a published file and what its source gives, the lightest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Heaviest {
    /// Modes, metadata, or members that the published file lacks.
    Packing,
    /// Inert data.
    Data,
    /// One that the predecessor has too.
    Known,
    /// Code that the node had no means to make.
    Unmade,
    /// Files that this commit lacks, and that are not known to be new.
    Elsewhere,
    /// A program that the node cannot reproduce for the predecessor either.
    Irreproducible,
    /// Code, by the fault of the node's recipe or not.
    Unclear,
    /// A new structural fault of the archive.
    Structure,
    /// New code.
    NewCode,
}

impl Case {
    /// A release of which only the standing is known.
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
    pub fn of(record: Option<&TrackRecord>) -> Self {
        let is_downgraded = record.and_then(TrackRecord::weight) == Some(quorate_proto::track_record::Weight::Downgraded);
        if is_downgraded { Self::Downgraded } else { Self::Kept }
    }
}

impl Unexplained {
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

    /// For an ecosystem that lists its changes without a ledger.
    pub fn of_changes(changes: &[Change]) -> Self {
        let has_new_code = changes.iter().any(|change| change.effect.accuses());
        Self { code: if has_new_code { Code::New } else { Code::None }, ..Self::default() }
    }
}

impl RebuildFacts {
    /// The facts that an outcome and the kind of its source tell.
    pub fn of(outcome: &Outcome, source: Option<SourceKind>) -> Self {
        let is_of_signed_archive = outcome.rebuilt().is_some() && source == Some(SourceKind::SourceArchive);
        Self { is_of_signed_archive, ..Self::ended(End::of(outcome, &Harmless::default())) }
    }

    /// An attempt of which only the end is known.
    pub fn ended(end: End) -> Self {
        Self { end, is_of_signed_archive: false, has_anomalies: false, lacked: None, of_other_tools: None }
    }

    /// How far the files differ, if they do.
    pub fn extent(self) -> Option<Extent> {
        if let End::Difference(extent) = self.end { Some(extent) } else { None }
    }

    /// Whether the files differ, and no further than this.
    pub fn differs_within(self, limit: Extent) -> bool {
        self.extent().is_some_and(|extent| extent <= limit)
    }
}

impl End {
    /// The end of a package's rebuild that differs. `evidence` has the rebuilt file.
    pub fn of_package(outcome: &Outcome, evidence: &Evidence<'_>, origins: &FileOrigins) -> Self {
        if evidence.has_swapped_member() {
            return Self::Difference(Extent::Swapped);
        }
        // With a predecessor, stamps and the packer's notes are weighed like other differences.
        let unweighed = evidence.published.members.iter().filter(|_| evidence.baselines.is_empty());
        let stamped = unweighed.filter(|member| evidence.tree.stamp(member, &evidence.published.version) == Some(Stamp::Certain));
        let stamped = stamped.map(|member| member.packed.name.as_str()).collect();
        let stray = origins.stray.iter().map(|place| evidence.published.members[*place].packed.name.as_str()).collect();
        let rebuilt = evidence.rebuilt.filter(|_| evidence.baselines.is_empty());
        let notes = rebuilt.into_iter().flat_map(|rebuilt| evidence.packer.other_notes(evidence.published, rebuilt));
        let notes = notes.map(|member| member.packed.name.as_str()).collect();
        Self::of(outcome, &Harmless { stamped, stray, notes })
    }

    fn of(outcome: &Outcome, harmless: &Harmless<'_>) -> Self {
        match outcome {
            Outcome::Identical { .. } | Outcome::Equivalent { .. } => Self::Match,
            // The differences that are not listed could be anything.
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

/// The names of members whose difference is known to be harmless.
#[derive(Default)]
struct Harmless<'a> {
    /// Their other content is a version stamp.
    stamped: Vec<&'a str>,
    stray: Vec<&'a str>,
    /// Their other content is a note of the packer.
    notes: Vec<&'a str>,
}

impl Extent {
    fn of(Difference { class, member, executable, .. }: &Difference, Harmless { stamped, stray, notes }: &Harmless<'_>) -> Self {
        let is_data = (*executable == Executable::Data && is_inert(member, b"")) || stray.contains(&member.as_str());
        let is_in_metadata = member.split_once('/').is_some_and(|(top, _)| top.ends_with(".dist-info"));
        match class {
            DifferenceClass::OnlyPublished | DifferenceClass::OnlyRebuilt | DifferenceClass::Content if is_data => Self::Data,
            DifferenceClass::Content if notes.contains(&member.as_str()) => Self::Data,
            // Plugins of the publisher's tools leave notes there.
            DifferenceClass::OnlyPublished if *executable == Executable::Data && is_in_metadata => Self::Data,
            DifferenceClass::OnlyPublished => Self::Unmade,
            // Release tools leave out hidden files, and set the version that the folder of a wheel's metadata is named after.
            DifferenceClass::OnlyRebuilt if member.contains("/.") || member.contains(".dist-info/") => Self::ReleaseTools,
            DifferenceClass::Content if member == "package/package.json" || stamped.contains(&member.as_str()) => Self::ReleaseTools,
            _ => Self::Wider,
        }
    }
}

/// A wheel's `RECORD` lists the other members, so it differs whenever one of them does.
fn is_wheel_record(difference: &Difference) -> bool {
    difference.class == DifferenceClass::Content && difference.member.ends_with(".dist-info/RECORD")
}

impl Weighing {
    /// A weight that no control can change.
    pub fn settled(heaviest: Heaviest) -> Self {
        Self { heaviest, lacks_control: false, lacks_second_build: false }
    }
}

impl Heaviest {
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
