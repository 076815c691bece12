//! The track record of a release: how it departs from the releases before it, and who has worked on it since.
//!
//! It is part of an [account](crate::account::Account). A departure accuses nobody. Implements `docs/spec/risk-signals.md`.

use std::cmp::Reverse;

use serde::{Deserialize, Serialize};

use crate::Purl;
use crate::account::Conclusion;

/// How many departures a track record lists.
pub const DEPARTURES_LISTED_MAX: usize = 12;
/// How many people a track record lists.
pub const PEOPLE_LISTED_MAX: usize = 8;
/// The longest subject, name or message in a track record, in bytes.
pub const TEXT_BYTES_MAX: usize = 200;

/// The subject of [`DepartureKind::IrregularUpload`] for a release without a tag.
pub const MISSING_TAG: &str = "its commit has no tag";
/// Its subject for a release without provenance.
pub const MISSING_PROVENANCE: &str = "it has no provenance";

/// How many subjects of one kind of departure a headline names.
const SUBJECTS_NAMED_MAX: usize = 4;
/// How many digits of a commit are shown.
const COMMIT_DIGITS: usize = 7;

/// How a release stands to the habits of its package. Without departures, it is as usual.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
#[non_exhaustive]
pub struct TrackRecord {
    /// The version of the nearest release that it was compared with.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub since: Option<String>,
    /// The departures, the heaviest first, at most [`DEPARTURES_LISTED_MAX`].
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub departures: Vec<Departure>,
    /// Who has committed or tagged since that release, the new people first, at most [`PEOPLE_LISTED_MAX`].
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub people: Vec<Person>,
    /// For a downgraded release: the conclusion without its departures. The account has one that no earlier gate passes by age.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub otherwise: Option<Conclusion>,
}

/// One way in which a release differs from those before it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct Departure {
    /// Who could have made it. Operators need to agree on nothing else.
    pub weight: Weight,
    /// What differs.
    pub kind: DepartureKind,
    /// The member with its folders, or the field, dependency, branch or person. Publishers wrote it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subject: Option<String>,
    /// The commit that brought it in.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub commit: Option<String>,
    /// Whether somebody made that commit who had none before the predecessor.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub by_newcomer: bool,
}

/// Who could have made a departure, the lighter first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Weight {
    /// The repository has the change too, so it takes a forge account. The file waits.
    Notable,
    /// The upload alone makes the release less verifiable, so a registry token is enough. No age excuses that.
    Downgraded,
}

/// What differs, the most telling first.
///
/// Verdicts contain the names and meanings of kinds, and earlier programs read a new kind as [`Self::Unknown`]. So a new kind goes last,
/// before `Unknown`: each version of the tally's rules knows the kinds up to a fixed one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum DepartureKind {
    /// The first script that runs at installation.
    InstallScript,
    /// The first file that runs whenever the interpreter starts.
    StartupFile,
    /// The registry's entry has a field that the file's own manifest lacks.
    RegistryEntry,
    /// The first machine code that no source has.
    MachineCode,
    /// The first file for one platform.
    PlatformFile,
    /// Code that neither the source nor a rebuild has, and whose counterparts came from there.
    UnexplainedMember,
    /// A member that was equal in three releases has changed, although its sources have not.
    ConstantMember,
    /// A generated text has new words, although its sources have not changed.
    NewWords,
    /// Code that the earlier releases and the commit have is missing.
    RemovedMember,
    /// The contents are those of a commit before the predecessor's.
    OldCode,
    /// No commit has the release, although the predecessors have one.
    NoCommit,
    /// No tag has the release, although the predecessors have one.
    NoTag,
    /// The file does not name a build tool that its predecessors name.
    UnnamedTool,
    /// The file was not rebuilt, although its predecessor can be.
    NotRebuilt,
    /// The release has no provenance, although its predecessor has.
    NoProvenance,
    /// A tag has other code than the Go module of its version.
    MovedTag,
    /// The repository lacks the commits of earlier releases, or the release does not descend from them.
    RewrittenHistory,
    /// The commit has changes that the branch of the predecessors lacks.
    OffBranch,
    /// A new dependency whose name was younger than 30 days.
    YoungDependency,
    /// The package's own code uses the network, starts processes or evaluates text for the first time.
    Capability,
    /// Somebody new made the release commit, and nobody known merged it.
    NewCommitter,
    /// Neither commit nor tag is signed, although those of the predecessors are.
    Unsigned,
    /// The release comes from a new repository.
    NewRepository,
    /// The commit generates a member that the predecessors lack.
    NewlyGenerated,
    /// A member that no commit has, and that nothing loads.
    StrayMember,
    /// The package has no earlier release.
    FirstRelease,
    /// The repository's history could not be read, so the checks that need it were not made.
    HistoryNotRead,
    /// The repository's history is too large to read, and nothing shows that it was ever smaller.
    LargeHistory,
    /// A file that an install script runs has changed, and no commit contains it.
    ChangedInstallFile,
    /// A new dependency has an install script.
    DependencyScript,
    /// Installers may unpack other files from the archive than the comparison has seen.
    AmbiguousArchive,
    /// The manifest differs from the commit in a setting that is not known to be harmless.
    UnknownSetting,
    /// A file that only stated the version in earlier releases has other code.
    CodeInVersionFile,
    /// The file was added to its release later, and installers may take it in place of a file with other code.
    LateFile,
    /// A changed file has code after so much whitespace that reviewers do not see it.
    HiddenCode,
    /// The package is new, but its code is in the repository of an established package.
    SplitPackage,
    /// The release lacks a tag or provenance that its predecessors have, or the file came late, but it has no new unchecked code.
    IrregularUpload,
    /// A kind that a later version has added.
    #[serde(other)]
    Unknown,
}

/// Somebody who has committed or tagged since the predecessor. Mail addresses are never recorded.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
#[non_exhaustive]
pub struct Person {
    /// The name that the commits state. Anybody can state any name.
    pub name: String,
    /// The number of commits as author or committer.
    pub commits: u32,
    /// The first line of the latest of them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    /// Whether this person made the release's tag.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub tagged: bool,
    /// Whether the history up to the predecessor has no commit of this person.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_new: bool,
}

impl TrackRecord {
    /// Creates a record with these risk signals: trust downgrades first, then strong signals, then weak ones.
    ///
    /// If there are too many, the last ones are dropped, so that weak signals cannot crowd out a strong one.
    pub fn of(since: Option<String>, mut departures: Vec<Departure>) -> Self {
        departures.sort_by_cached_key(|one| (Reverse(one.weight), one.kind.is_weak(), one.kind, one.subject.clone()));
        departures.dedup_by(|a, b| (a.kind, &a.subject) == (b.kind, &b.subject));
        // One of each kind goes first, so that many of one kind hide no other.
        while departures.len() > DEPARTURES_LISTED_MAX {
            let repeated = departures.windows(2).rposition(|pair| pair[0].kind == pair[1].kind);
            departures.remove(repeated.map_or(departures.len() - 1, |place| place + 1));
        }
        Self { since, departures, ..Self::default() }
    }

    /// The weight of the heaviest departure. `None` if the release is as usual.
    pub fn weight(&self) -> Option<Weight> {
        self.departures.iter().map(|departure| departure.weight).max()
    }

    /// Whether it calls for an alert: the release is downgraded, or is the first that runs something unasked.
    pub fn alerts(&self) -> bool {
        self.departures.iter().any(|departure| departure.weight == Weight::Downgraded || departure.kind.runs_unasked())
    }

    /// Whether the release is downgraded and lacks a commit or tag. One that is pushed later can change the answer.
    pub fn awaits_commit(&self) -> bool {
        let lacks_commit = |one: &Departure| matches!(one.kind, DepartureKind::NoCommit | DepartureKind::NoTag | DepartureKind::OffBranch);
        self.weight() == Some(Weight::Downgraded) && self.departures.iter().any(lacks_commit)
    }

    /// Whether a tag that is pushed later would end a weak risk signal.
    pub fn awaits_tag(&self) -> bool {
        self.departures.iter().any(|one| one.kind == DepartureKind::IrregularUpload && one.subject.as_deref() == Some(MISSING_TAG))
    }

    /// Whether an alert waits for the grace time of a late commit. Code that runs unasked gets none.
    pub fn has_grace_time(&self) -> bool {
        self.awaits_commit() && self.departures.iter().all(|departure| !departure.kind.runs_unasked())
    }

    /// Says what is new, with one clause for each kind of departure. Empty if the release is as usual.
    pub fn clauses(&self) -> Vec<String> {
        self.by_kind().map(|departures| clause(departures, None)).collect()
    }

    /// Returns the [clauses](Self::clauses) for people who read about `package`. Signed text describes every moved tag as that of a Go module.
    pub fn clauses_about(&self, package: &Purl) -> Vec<String> {
        self.by_kind().map(|departures| clause(departures, Some(package))).collect()
    }

    fn by_kind(&self) -> impl Iterator<Item = &[Departure]> {
        self.departures.chunk_by(|a, b| (a.weight, a.kind) == (b.weight, b.kind))
    }
}

/// Describes departures of one kind. Without a `package`, the words are those of signed verdicts.
fn clause(departures: &[Departure], package: Option<&Purl>) -> String {
    let first = &departures[0];
    let subjects: Vec<_> = departures.iter().filter_map(|departure| departure.subject.as_deref()).collect();
    let mut text = first.kind.meaning().to_owned();
    if !subjects.is_empty() {
        let named = subjects[..subjects.len().min(SUBJECTS_NAMED_MAX)].join(", ");
        let is_tag_of_action = first.kind == DepartureKind::MovedTag && package.is_some_and(Purl::is_action);
        text = if is_tag_of_action { format!("the tag {named}") } else { format!("{text}: {named}") };
    }
    if subjects.len() > SUBJECTS_NAMED_MAX {
        text += " and more";
    }
    if let Some(commit) = &first.commit {
        let verb = if subjects.is_empty() || !first.kind.is_addition() { "" } else { "added " };
        let by = if first.by_newcomer { " by a new committer" } else { "" };
        text = format!("{text}, {verb}in {}{by}", commit.chars().take(COMMIT_DIGITS).collect::<String>());
    }
    text
}

impl Departure {
    /// A departure without a subject.
    pub const fn new(weight: Weight, kind: DepartureKind) -> Self {
        Self { weight, kind, subject: None, commit: None, by_newcomer: false }
    }

    /// Says what is new, as a clause. Publishers wrote parts of the text.
    pub fn clause(&self) -> String {
        clause(std::slice::from_ref(self), None)
    }

    /// Returns the [clause](Self::clause) for people who read about `package`.
    pub fn clause_about(&self, package: &Purl) -> String {
        clause(std::slice::from_ref(self), Some(package))
    }

    /// Returns whether the signal says that the release lacks a tag or provenance that earlier releases have.
    pub fn lacks_tag_or_provenance(&self) -> bool {
        match self.kind {
            DepartureKind::IrregularUpload => matches!(self.subject.as_deref(), Some(MISSING_TAG | MISSING_PROVENANCE)),
            kind => matches!(kind, DepartureKind::NoTag | DepartureKind::NoProvenance),
        }
    }

    /// Names the member, field, dependency, branch or person.
    #[must_use]
    pub fn about(self, subject: &str) -> Self {
        Self { subject: Some(clipped(subject)), ..self }
    }

    /// Names the commit that brought it in.
    #[must_use]
    pub fn in_commit(self, commit: &str, by_newcomer: bool) -> Self {
        Self { commit: Some(commit.to_owned()), by_newcomer, ..self }
    }
}

impl Person {
    /// Somebody without commits. Words with an `@` are left out of the name, since they may be mail addresses.
    pub fn named(name: &str, is_new: bool) -> Self {
        Self { name: without_addresses(name), is_new, ..Self::default() }
    }

    /// Says what the person has done: `Ada (new): 2 commits, the tag; latest: fix a typo`. Publishers wrote parts of the text.
    pub fn line(&self) -> String {
        let commits = (self.commits > 0).then(|| format!("{} commit{}", self.commits, if self.commits == 1 { "" } else { "s" }));
        let deeds: Vec<_> = commits.into_iter().chain(self.tagged.then(|| "the tag".to_owned())).collect();
        let latest = self.message.as_ref().map_or_default(|message| format!("; latest: {message}"));
        format!("{}{}: {}{latest}", self.name, if self.is_new { " (new)" } else { "" }, deeds.join(", "))
    }

    /// Counts a commit. The first one gives the message, without mail addresses.
    pub fn add_commit(&mut self, message: &str) {
        self.commits += 1;
        self.message.get_or_insert_with(|| without_addresses(message));
    }
}

impl Weight {
    /// The name, as in the JSON.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Notable => "notable",
            Self::Downgraded => "downgraded",
        }
    }
}

impl DepartureKind {
    /// What it says about a release, as a clause. A colon and the subjects may follow.
    pub const fn meaning(self) -> &'static str {
        match self {
            Self::InstallScript => "it is the first release with an install script",
            Self::StartupFile => "it is the first release with a start-up file",
            Self::RegistryEntry => "its entry in the registry installs or runs more than its manifest says",
            Self::MachineCode => "it is the first release with machine code",
            Self::PlatformFile => "it is a file for one platform, and earlier releases had none",
            Self::UnexplainedMember => "it has unexplained code where earlier releases had none",
            Self::ConstantMember => "a member that never changed has changed, although its sources have not",
            Self::NewWords => "generated code has new words, although its sources have not changed",
            Self::RemovedMember => "it lacks code that its repository and earlier releases have",
            Self::OldCode => "it has code of an older commit",
            Self::NoCommit => "it has no commit, unlike earlier releases",
            Self::NoTag => "it has no tag, unlike earlier releases",
            Self::UnnamedTool => "it does not name a build tool that earlier releases name",
            Self::NotRebuilt => "it cannot be rebuilt, unlike the previous release",
            Self::NoProvenance => "it has no provenance, unlike the previous release",
            Self::MovedTag => "its tag has other code than the module",
            Self::RewrittenHistory => "its repository's history is unrelated to an earlier release",
            Self::OffBranch => "its commit is not on the branch of earlier releases",
            Self::YoungDependency => "it has a new dependency whose name was unregistered, private or less than 30 days old",
            Self::Capability => "its code does something for the first time",
            Self::NewCommitter => "its release commit is by a new committer, and nobody known merged it",
            Self::Unsigned => "it is not signed, unlike earlier releases",
            Self::NewRepository => "it comes from a new repository",
            Self::NewlyGenerated => "its commit generates new members",
            Self::StrayMember => "it has files that no commit has and nothing loads",
            Self::FirstRelease => "it is the package's first release",
            Self::HistoryNotRead => {
                "its repository's history could not be read, so its branch, committers and source changes were not checked"
            }
            Self::LargeHistory => "its repository's history is too large to read, so its branch and committers were not checked",
            Self::ChangedInstallFile => "a file that runs at installation has changed, and no commit contains it",
            Self::DependencyScript => "it has a new dependency with an install script",
            Self::AmbiguousArchive => "installers may unpack other files from its archive than were compared",
            Self::UnknownSetting => "its manifest differs from its commit in a setting that is not known to be harmless",
            Self::CodeInVersionFile => "a file that only stated the version now has other code",
            Self::LateFile => "no tagged commit has all of its code, and it was uploaded over a day after the first files of its release",
            Self::HiddenCode => "a long run of whitespace pushes code off the screen",
            Self::SplitPackage => "it is a new package from the repository of an established one",
            Self::IrregularUpload => "it was not published as usual",
            Self::Unknown => "it departs from earlier releases in a way that only a newer Quorate knows",
        }
    }

    /// Returns the [meaning](Self::meaning) for screens. Signed verdicts contain the meanings, which call a file a member.
    pub const fn description(self) -> &'static str {
        match self {
            Self::ConstantMember => "a file that never changed has changed, although its sources have not",
            Self::NewlyGenerated => "its commit generates new files",
            _ => self.meaning(),
        }
    }

    /// Returns whether honest releases often have this risk signal, so that a short cooldown is enough. An unknown kind is not weak.
    pub const fn is_weak(self) -> bool {
        matches!(
            self,
            Self::NewCommitter
                | Self::Unsigned
                | Self::OffBranch
                | Self::NewlyGenerated
                | Self::LargeHistory
                | Self::RemovedMember
                | Self::StrayMember
                | Self::SplitPackage
                | Self::IrregularUpload
        )
    }

    /// Whether its subject runs without anybody importing the package.
    pub const fn runs_unasked(self) -> bool {
        matches!(self, Self::InstallScript | Self::StartupFile)
    }

    /// Whether its subject is something that a commit has added to the package.
    const fn is_addition(self) -> bool {
        matches!(self, Self::InstallScript | Self::StartupFile | Self::YoungDependency | Self::Capability | Self::DependencyScript)
    }
}

fn without_addresses(text: &str) -> String {
    let is_address = |word: &str| word.trim_start_matches(|c: char| !c.is_alphanumeric()).contains('@');
    clipped(&text.split_whitespace().map(|word| if is_address(word) { "…" } else { word }).collect::<Vec<_>>().join(" "))
}

/// Shortens a text to [`TEXT_BYTES_MAX`]. Control characters are replaced, since JSON would make them six times as long.
fn clipped(text: &str) -> String {
    let mut text = text.replace(char::is_control, "\u{fffd}");
    if text.len() > TEXT_BYTES_MAX {
        let end = (0..=TEXT_BYTES_MAX - '…'.len_utf8()).rfind(|end| text.is_char_boundary(*end)).unwrap_or_default();
        text.replace_range(end.., "…");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clause_names_the_subject_and_its_commit() {
        let script = Departure::new(Weight::Notable, DepartureKind::InstallScript).about("preinstall").in_commit("4f1c2a0ffee", true);
        let record = TrackRecord::of(None, vec![Departure::new(Weight::Notable, DepartureKind::Unsigned), script]);
        let expected = [
            "it is the first release with an install script: preinstall, added in 4f1c2a0 by a new committer",
            "it is not signed, unlike earlier releases",
        ];
        assert_eq!(record.clauses(), expected);
    }

    #[test]
    fn many_departures_of_one_kind_hide_no_other() {
        let members = (0..50).map(|n| Departure::new(Weight::Downgraded, DepartureKind::UnexplainedMember).about(&n.to_string()));
        let record = TrackRecord::of(None, members.chain([Departure::new(Weight::Downgraded, DepartureKind::NoTag)]).collect());
        assert_eq!(record.departures.len(), DEPARTURES_LISTED_MAX);
        assert!(record.awaits_commit());
    }

    #[test]
    fn strong_signals_are_listed_before_weak_ones() {
        let kinds = [DepartureKind::OffBranch, DepartureKind::NewCommitter, DepartureKind::FirstRelease];
        let record = TrackRecord::of(None, kinds.map(|kind| Departure::new(Weight::Notable, kind)).to_vec());
        assert_eq!(record.departures[0].kind, DepartureKind::FirstRelease);
    }

    #[test]
    fn no_mail_address_is_recorded() {
        let mut person = Person::named("ada@keeper.example", false);
        person.add_commit("Thanks to Bo <bo@other.example> and @cy");
        assert_eq!((&*person.name, person.message.as_deref()), ("…", Some("Thanks to Bo … and @cy")));
    }

    #[test]
    fn a_kind_of_a_later_version_keeps_its_weight() {
        let record: TrackRecord = serde_json::from_str(r#"{"departures":[{"weight":"downgraded","kind":"later"}]}"#).expect("valid");
        assert_eq!((record.weight(), record.departures[0].kind), (Some(Weight::Downgraded), DepartureKind::Unknown));
    }
}
