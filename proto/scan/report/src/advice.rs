//! Names the decision about a release, and says what to do about it. Every screen, page and alert takes these words from here.

use quorate_proto::action::ActionName;
use quorate_proto::{ArtifactSlot, Digest, PackageType, Purl};
use quorate_tally::passage::Permission;
use quorate_tally::{Disposition, Flag, Proposal, Severity, State, Verdict};

use crate::text::Tone;

/// The first step for a release that fails.
pub const DO_NOT_INSTALL: &str = "Do not install it.";
/// Introduces the command that finds a release in the user's projects.
pub const CHECK_AFFECTED: &str = "Check whether you are affected:";
/// The step for users who have already installed a release that fails.
pub const ROTATE_CREDENTIALS: &str = "If it was installed, rotate the credentials that those machines could reach.";
/// The step that protects other users of a release that fails.
pub const REPORT_TO_REGISTRY: &str = "Report the release to the registry, so that the registry can remove it.";
/// The first step for a release that a risk signal holds.
pub const REVIEW_FIRST: &str = "Do not install it until somebody has reviewed what is new.";

/// The decision about a release, ordered from the best to the worst.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Decision {
    /// The package is not installed, is a directory of the project, or is in a private scope that the settings skip.
    Skipped,
    /// The release may be installed.
    Pass,
    /// The release has an old finding, about which the project's settings only warn. Only a scan gives this decision.
    Warn,
    /// The release could not be checked.
    #[default]
    Error,
    /// The release has to wait for a review, for its cooldown or for more evidence.
    Hold,
    /// The release must not be installed.
    Fail,
}

/// One step of the advice about a release.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Step {
    /// What to do. It has no text from a package, and ends with a colon if there is a command.
    pub text: String,
    /// The command that does it. A publisher may have chosen some of its words.
    pub command: Option<String>,
    /// Whether the command asks a network, which a fresh installation cannot do until it has a policy.
    pub needs_policy: bool,
}

/// How users find a suspected backdoor in their projects.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Search<'a> {
    /// By all advisories, because a search for one release would miss the others that its advisory names.
    Advisories,
    /// By the release's name and version.
    Release(&'a Purl),
    /// By the digest of one file.
    File(Digest),
}

impl<'a> Search<'a> {
    /// Chooses the search for a file that fails in this state.
    pub fn for_file(state: State, package: &'a Purl, digest: Option<Digest>) -> Self {
        match digest {
            _ if state == State::Compromised => Self::Advisories,
            // A search by name ignores registries, and the public release of the same name may be honest.
            Some(digest) if package.qualifier("repository_url").is_some() => Self::File(digest),
            _ => Self::Release(package),
        }
    }

    fn step(self) -> Step {
        match self {
            // `--allow-unknown` would pass a package whose digest is unknown, although an advisory may name that digest.
            Self::Advisories => Step::ask(
                "Check whether you are affected. A package that an advisory names fails, and one that nobody has rebuilt is only held:",
                "quorate scan --verdicts-only".to_owned(),
            ),
            Self::Release(package) => Step::run(CHECK_AFFECTED, search_command(&package.to_string())),
            Self::File(digest) => Step::run(CHECK_AFFECTED, search_command(&digest.to_string())),
        }
    }
}

impl Decision {
    /// Returns the word for a terminal, such as `PASS`.
    pub const fn label(self) -> &'static str {
        match self {
            Self::Skipped => "SKIP",
            Self::Pass => "PASS",
            Self::Warn => "WARN",
            Self::Error => "ERROR",
            Self::Hold => "HOLD",
            Self::Fail => "FAIL",
        }
    }

    /// Returns the word for a page or an alert, such as `Pass`.
    pub const fn word(self) -> &'static str {
        match self {
            Self::Skipped => "Skipped",
            Self::Pass => "Pass",
            Self::Warn => "Warning",
            Self::Error => "Error",
            Self::Hold => "Hold",
            Self::Fail => "Fail",
        }
    }

    /// Returns the word for programs, such as `pass`.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Skipped => "skipped",
            Self::Pass => "pass",
            Self::Warn => "warn",
            Self::Error => "error",
            Self::Hold => "hold",
            Self::Fail => "fail",
        }
    }

    /// Returns the colour of the word. Only a pass is green.
    pub const fn tone(self) -> Tone {
        match self {
            Self::Skipped => Tone::Faint,
            Self::Pass => Tone::Good,
            Self::Warn | Self::Hold => Tone::Unsure,
            Self::Error | Self::Fail => Tone::Bad,
        }
    }

    /// Returns whether the decision makes a scan or an audit exit with another code than 0.
    pub fn stops(self) -> bool {
        self > Self::Warn
    }
}

impl From<Disposition> for Decision {
    fn from(disposition: Disposition) -> Self {
        match disposition {
            Disposition::Met => Self::Pass,
            Disposition::NotEnoughEvidence => Self::Hold,
            Disposition::Violated => Self::Fail,
        }
    }
}

impl From<Permission> for Decision {
    fn from(permission: Permission) -> Self {
        match permission {
            Permission::Pass => Self::Pass,
            Permission::Wait => Self::Hold,
            _ => Self::Fail,
        }
    }
}

impl Step {
    fn say(text: &str) -> Self {
        Self { text: text.to_owned(), command: None, needs_policy: false }
    }

    fn run(text: &str, command: String) -> Self {
        Self { command: Some(command), ..Self::say(text) }
    }

    fn ask(text: &str, command: String) -> Self {
        Self { needs_policy: true, ..Self::run(text, command) }
    }

    /// Returns the text and the command on one line.
    pub fn line(&self) -> String {
        self.command.as_ref().map_or_else(|| self.text.clone(), |command| format!("{} {command}", self.text))
    }
}

/// Returns the steps for a suspected backdoor.
pub fn suspected_backdoor(search: Search<'_>) -> Vec<Step> {
    vec![Step::say(DO_NOT_INSTALL), search.step(), Step::say(ROTATE_CREDENTIALS), Step::say(REPORT_TO_REGISTRY)]
}

/// Returns the command that finds a package URL or a digest in the user's projects. It needs neither a policy nor a network.
pub fn search_command(subject: &str) -> String {
    let in_any_registry = subject.split('?').next().unwrap_or_default();
    format!("echo {} > affected.txt && quorate scan --against affected.txt", for_shell(in_any_registry))
}

/// Returns what to do about a verdict, in order. The list is empty if nothing has to be done.
///
/// `is_held` says whether a risk signal holds the file now. The approval in `proposal` is always the last step, and never the only one.
pub fn steps(verdict: &Verdict, is_held: bool, proposal: Option<&Proposal>) -> Vec<Step> {
    steps_since(verdict, is_held, proposal, None)
}

/// Returns the same as [`steps`], for callers who know the version `base` that the operators have compared the release with.
///
/// That version can be older than the previous release, because operators skip a release that is itself suspect.
pub fn steps_since(verdict: &Verdict, is_held: bool, proposal: Option<&Proposal>, base: Option<&str>) -> Vec<Step> {
    if verdict.flags.contains(&Flag::Drill) {
        return Vec::new();
    }
    let mut steps = match verdict.state {
        State::Compromised | State::Suspect => for_failure(verdict),
        _ if is_held => for_risk_signal(verdict, base),
        _ => for_missing_evidence(verdict),
    };
    steps.extend(for_flags(verdict));
    if let Some(proposal) = proposal {
        if steps.is_empty() {
            steps.push(read_changes(&verdict.artifact.slot, base));
        }
        steps.push(Step::ask(&format!("{}:", proposal.instruction()), proposal.command(&verdict.artifact)));
    }
    steps
}

fn for_failure(verdict: &Verdict) -> Vec<Step> {
    let digest = verdict.artifact.digest;
    let mut steps = suspected_backdoor(Search::for_file(verdict.state, &verdict.artifact.slot.package, Some(digest)));
    if verdict.severity == Some(Severity::Low) {
        steps.insert(1, Step::say("Read the differences first, because a difference in data alone often comes from the build."));
    }
    steps.push(Step::ask("Find the packages that were built with it:", format!("quorate incident affected --digest {digest}")));
    if verdict.state == State::Suspect {
        // A release can have several files, and each needs its own bundle.
        let export = format!("quorate export bundle {digest} -o suspect-{:.12}.quorate", digest.to_hex());
        steps.push(Step::ask("Keep the evidence for your report:", export));
        let advisory = format!("quorate incident declare advisory --digest {digest} --id ID --reason TEXT --key FILE");
        steps.push(Step::ask("If you are a trusted signer, warn others with an advisory:", advisory));
    }
    steps
}

fn for_risk_signal(verdict: &Verdict, base: Option<&str>) -> Vec<Step> {
    if verdict.is_moved_tag() {
        return vec![
            Step::say("Do not run this action by its tag. Pin the commit that the tag pointed to before."),
            Step::say("Ask the maintainers why the tag has moved."),
            Step::say("If a workflow has run the new commit and the move is not explained, rotate the secrets that it could read."),
        ];
    }
    let read = read_changes(&verdict.artifact.slot, base);
    if verdict.is_downgraded() {
        return vec![
            Step::say("Do not install it, because a stolen registry token is enough to publish such a release."),
            read,
            Step::say("Ask the publisher why this release is less verifiable than earlier releases."),
        ];
    }
    vec![Step::say(REVIEW_FIRST), read, Step::say("If the new code is malicious, report the release to the registry.")]
}

fn for_missing_evidence(verdict: &Verdict) -> Vec<Step> {
    let text = match verdict.state {
        State::Pending if verdict.grace_until.is_some() => {
            "Do not install it yet. It becomes suspect unless its publisher pushes the commit."
        }
        State::Pending => "Wait for more operators to check it, or check it on your own machine with `quorate scan`.",
        State::Unverified | State::Unbuildable | State::Inconclusive => {
            "Treat it as unchecked code, because no quorum has matched all of its contents to public source."
        }
        State::Contested => "Do not install it until the operators have found out why their results differ.",
        State::Unreproducible | State::EnvironmentDependent => "Do not install it until somebody has reviewed the differences.",
        State::Compromised | State::Suspect | State::Reproduced | State::Equivalent | State::Explained => return Vec::new(),
    };
    vec![Step::say(text)]
}

fn for_flags(verdict: &Verdict) -> Vec<Step> {
    let mut steps = Vec::new();
    let has_other_files = verdict.flags.contains(&Flag::RegistrySplit) || verdict.flags.contains(&Flag::Mutated);
    if has_other_files && verdict.artifact.slot.package.is_action() {
        steps.push(Step::run("Find out which commit your workflows use:", "quorate scan".to_owned()));
    } else if has_other_files {
        let text = "The registry has served several files under this name, so compare the digest of your copy:";
        steps.push(Step::run(text, "sha256sum FILE".to_owned()));
    }
    if verdict.flags.contains(&Flag::SourceSplit) {
        steps.push(Step::say("Compare the commits in the votes, because somebody may have moved the tag of this version."));
    }
    steps
}

fn read_changes(slot: &ArtifactSlot, base: Option<&str>) -> Step {
    let names_file = !slot.package.has_one_file() && !slot.package.is_action();
    match diff_command(slot, base, names_file) {
        Some(command) => Step::run("Read the code that has changed since the previous release:", command),
        None => Step::say("Read the code that has changed since the previous release."),
    }
}

/// Returns the command that shows what has changed in a published file since the version `base`, or else since the previous release.
pub fn diff_command(slot: &ArtifactSlot, base: Option<&str>, names_file: bool) -> Option<String> {
    let action = ActionName::of(&slot.package, Some(&slot.file)).map(|action| format!("github:{action}"));
    let mut words = vec![action.or_else(|| typed_name(&slot.package))?];
    words.extend(base.into_iter().chain(slot.package.version()).map(str::to_owned));
    words.extend(names_file.then(|| format!("--file={}", slot.file)));
    Some(format!("quorate diff {}", words.iter().map(|word| for_shell(word)).collect::<Vec<_>>().join(" ")))
}

/// Returns a package's name as people type it, such as `npm:@types/node`. `None` if `quorate diff` does not support the package.
fn typed_name(package: &Purl) -> Option<String> {
    let registry = match package.kind()? {
        PackageType::Deb => return None,
        _ if package.qualifier("repository_url").is_some() => return Some(package.without_version().to_string()),
        PackageType::Golang => "go",
        _ => package.package_type(),
    };
    Some(format!("{registry}:{}", package.path()))
}

/// Quotes a word unless it has only characters that no shell interprets. Publishers choose names and versions.
pub fn for_shell(word: &str) -> String {
    let is_plain = word.chars().all(|c| c.is_ascii_alphanumeric() || "@:/._-+=".contains(c));
    if is_plain { word.to_owned() } else { format!("'{}'", word.replace('\'', r"'\''")) }
}

/// Returns the command that signs an advisory against a file that a compromised tool has changed.
pub fn advise_command(digest: Digest) -> String {
    format!("quorate incident advise --digest {digest} --direct --id ID --reason 'changed by a compromised tool' --key FILE")
}

/// Returns a short ID for a set of findings, each given as the command that accepts it. `--accept-all` accepts only what has been reviewed.
pub fn findings_id(commands: impl Iterator<Item = String>) -> String {
    let commands: Vec<_> = commands.collect::<std::collections::BTreeSet<_>>().into_iter().collect();
    Digest::of(commands.join("\n").as_bytes()).to_hex()[..32].to_owned()
}
