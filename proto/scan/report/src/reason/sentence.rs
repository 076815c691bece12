//! The words for each reason. They become the member `reason` of a report.

use super::Reason;
use crate::text::count;

const LIST_AS_PRIVATE: &str = "If the package is private, list it in a [[private]] table of quorate.toml";
const NO_SHA256: &str = "and its bytes cannot be compared without a SHA-256";

impl Reason {
    /// Returns the package's sentence with this reason, given the sentence of the `earlier` ones.
    ///
    /// Baselines identify a repository, a URL or a host by this sentence, so rewording one of those makes them accept less.
    pub(crate) fn sentence(&self, earlier: &str) -> String {
        let at = |location: &Option<String>| location.as_ref().map_or_default(|location| format!(" {location}"));
        match self {
            Self::NotRead(text)
            | Self::Withheld(text)
            | Self::UncheckableStep { explanation: text, .. }
            | Self::Verdict { explanation: text, .. }
            | Self::CheckFailed { error: text, .. } => text.clone(),
            Self::PartOfGo => "is a part of Go itself".to_owned(),
            Self::OnlyGoMod => "Go reads only its go.mod".to_owned(),
            Self::ForOtherMachines => "is for other machines".to_owned(),
            Self::LocalPath(path) => format!("a folder or file of this machine{}", at(path)),
            Self::LocalArchive(path) => format!("comes from the archive {path}, which was not examined"),
            Self::Repository(url) => format!("comes from the repository{}", at(url)),
            Self::Url(url) => format!("comes from the address{}", at(url)),
            Self::NoPackageUrl => "has no package URL".to_owned(),
            Self::Unpinned => "the file pins no version".to_owned(),

            Self::NoVerdict => "nobody has rebuilt it yet".to_owned(),
            Self::SignalInOtherFile(explanation) => format!("{explanation}; another of its files: {earlier}"),
            Self::MissingFiles { missing, all } => format!("{missing} of its {all} files are not known; {earlier}"),
            Self::FileNotInstalled(file) => format!("{file} is not installed here, but blocks its release: {earlier}"),
            Self::NamedByLocation(package) => format!("{package} names the file of this release; {earlier}"),
            Self::UnusualHost(host) => format!("comes from {host}, unlike most packages here, {NO_SHA256}"),
            Self::UnknownIndex(host) => format!("may come from {host}, which is not known as a mirror, {NO_SHA256}"),

            Self::NewHost(host) => {
                format!("now comes from {host}, which the project has not used. If that is your proxy, pass --mirror {host}")
            }
            Self::LostHash => "the change removes its hash, so the installer no longer checks what it downloads".to_owned(),
            Self::WrongHash(published) => format!("not the published file: that is {published}"),
            Self::WrongSum(published) => format!("not the published module: that is {published}"),
            Self::UnsignedSum => format!("too few operators have signed its sum; {earlier}"),
            Self::HashNotCompared => "the published file could not be compared with the checksum in the lock file".to_owned(),

            Self::NotInRegistry(error) => format!("{error}. {LIST_AS_PRIVATE}"),
            Self::LastTryFailed { error, .. } => format!("{earlier}; last try: {error}"),
            Self::FlaggedByOperators { operators, .. } => {
                format!("the source comparisons of {} flag it; on this machine: {earlier}", count(operators.len(), "operator"))
            }
            Self::Malware(records) => format!("is known malware in OSV: {}", records.join(", ")),

            Self::MayBePrivate(host) => {
                format!("comes from {host}, which is not known as a mirror, so it may be private and was not looked up")
            }
            Self::NeedsPrivacySetting { can_pin_hashes } => {
                let hashes = if *can_pin_hashes { "pin its hashes, or " } else { "" };
                format!("{earlier}. {LIST_AS_PRIVATE}. If it is public, {hashes}pass --mirror with the URL of your proxy")
            }
            Self::DependencyConfusion { source, registry } => {
                format!("may be dependency confusion: quorate.toml assigns its name to {registry}, but it comes from {source}")
            }
            Self::PrivateNotVerified => "is private, so it was not looked up".to_owned(),
            Self::PrivateAction => "a [[private]] table lists it, so its repository was not read".to_owned(),
            Self::Private => "is private, and was skipped without any check".to_owned(),

            Self::OtherCommitUnderTag => "the operators checked another commit under this version, so its tag has moved".to_owned(),
            // The row puts these problems first, even before the words about a cooldown.
            Self::Reference(_) => earlier.to_owned(),

            Self::Unproven => format!("the scan cannot show that the files which would be installed were checked; {earlier}"),
        }
    }
}
