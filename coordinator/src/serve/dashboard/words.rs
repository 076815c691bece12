//! Writes values as words and numbers for people, and makes texts from results safe to show.

use quorate_proto::ArtifactSlot;
use quorate_proto::action::ActionName;
use quorate_proto::comparison::{AnomalyKind, DifferenceClass, Executable, Side};
use quorate_proto::result::{FoundBy, Outcome, RebuildResult, SourceKind};
use quorate_proto::track_record::Weight;
use quorate_proto::{Purl, Timestamp, is_hidden};
use quorate_report::advice::Decision;
pub(crate) use quorate_report::text::word;
use quorate_tally::{Ballot, Departed, Flag, State, Verdict, Vote};

/// All states, those that need people most first.
pub(super) const GRAVEST_FIRST: [State; 12] = [
    State::Compromised,
    State::Suspect,
    State::Contested,
    State::Unreproducible,
    State::EnvironmentDependent,
    State::Unbuildable,
    State::Unverified,
    State::Inconclusive,
    State::Pending,
    State::Explained,
    State::Equivalent,
    State::Reproduced,
];

/// Shortens a text to `max` characters, and replaces hidden ones. Lines and tabs stay, and maud escapes the rest.
pub(super) fn plain(text: &str, max: usize) -> String {
    let harmful = |c: char| is_hidden(c) && c != '\n' && c != '\t';
    let mut shown: String = text.chars().take(max).map(|c| if harmful(c) { '\u{fffd}' } else { c }).collect();
    if text.chars().nth(max).is_some() {
        shown.push('…');
    }
    shown
}

/// Writes `1234567` as `1 234 567`, with spaces that do not break.
pub(super) fn number(value: u64) -> String {
    let digits = value.to_string();
    let groups: Vec<&str> = digits.as_bytes().rchunks(3).rev().map(|group| std::str::from_utf8(group).expect("digits are text")).collect();
    groups.join("\u{202f}")
}

/// Writes a share. It is rounded down, so that 100% means all.
pub(super) fn percent(part: u64, whole: u64) -> String {
    let permille = part * 1000 / whole.max(1);
    format!("{}.{}%", permille / 10, permille % 10)
}

/// Writes a size with its unit.
pub(super) fn bytes(value: u64) -> String {
    match value {
        0..10_000 => format!("{}\u{a0}B", number(value)),
        10_000..10_000_000 => format!("{}\u{a0}kB", number(value / 1_000)),
        _ => format!("{}\u{a0}MB", number(value / 1_000_000)),
    }
}

/// Writes a time without its zone, for a place that says "UTC" itself.
pub(super) fn time(time: Timestamp) -> String {
    time.to_minute().replace(" UTC", "")
}

/// Returns the reason for a verdict. For a verified file this is only the first clause, because its page lists the risk signals in full.
pub(super) fn headline(verdict: &Verdict) -> String {
    let why = verdict.why();
    let end = [": ", "; "].iter().filter_map(|mark| why.find(mark)).min().filter(|_| verdict.state.is_verified());
    plain(&why[..end.unwrap_or(why.len())], 500)
}

/// Splits a package into its name and version.
pub(super) fn package(purl: &Purl) -> (String, String) {
    let namespace = purl.namespace();
    let name = if namespace.is_empty() { purl.name().to_owned() } else { format!("{namespace}/{}", purl.name()) };
    (plain(&name, 120), plain(purl.version().unwrap_or_default(), 60))
}

/// Names the file of a slot. An action has no published file, so it is named as a workflow would name it.
pub(super) fn file(slot: &ArtifactSlot) -> String {
    ActionName::of(&slot.package, Some(&slot.file)).map_or_else(|| slot.file.to_string(), |action| format!("GitHub Action {action}"))
}

/// Returns the host and path of a registry that is not the usual one for this type of package.
pub(super) fn origin(purl: &Purl) -> Option<String> {
    let url = purl.qualifier("repository_url")?;
    let address = url.split_once("://").map_or(url, |(_, address)| address);
    let address = address.split(['?', '#']).next().unwrap_or_default();
    let host_at = address.find('/').unwrap_or(address.len());
    // Text before `@` is a user name, but can look like a well-known host.
    let user = address[..host_at].rfind('@').map_or(0, |at| at + 1);
    Some(plain(address[user..].trim_end_matches('/'), 80))
}

/// Shortens a hash to its first digits. They are not enough to identify it.
pub(super) fn short(hash: &str) -> String {
    let hex = hash.rsplit(':').next().unwrap_or(hash);
    plain(hex, 200).chars().take(12).collect()
}

/// Returns the symbol before a decision, for readers who do not see the colour.
pub(super) fn mark(decision: Decision) -> &'static str {
    match decision {
        Decision::Pass => "✓",
        Decision::Hold => "△",
        _ => "✕",
    }
}

/// Writes a count with its noun, such as `1 file` or `2 files`.
pub(super) fn counted(count: usize, noun: &str) -> String {
    format!("{} {noun}{}", number(count as u64), if count == 1 { "" } else { "s" })
}

/// Names a flag for people. A drill is called a canary test.
pub(super) fn flag(flag: Flag) -> &'static str {
    if flag == Flag::Drill { "canary test" } else { flag.name() }
}

/// Explains a flag in one sentence.
pub(super) fn alarm(flag: Flag) -> &'static str {
    match flag {
        Flag::Equivocation => "A node that voted here has signed two conflicting journals, so its operator's vote does not count.",
        Flag::RegistrySplit => "Operators downloaded different files with the same name.",
        Flag::Mutated => "One node downloaded different files with the same name, one after the other.",
        Flag::SourceSplit => "One name in a source repository, such as a tag, led operators to different contents.",
        Flag::Withheld => "An operator committed to a result and did not reveal it in time.",
        Flag::OffBranch => "The release's commit is on no default or release branch, unlike that of the previous release.",
        Flag::ProvenanceContradicted => "The file contradicts the publisher's provenance.",
        Flag::ProvenanceDropped => "The release has no provenance, unlike the previous release.",
        Flag::Drill => {
            "This is a canary test: the file is wrong on purpose, to find operators that do not really rebuild. No real package is affected."
        }
    }
}

/// Returns a verdict's departure, unless its state is the graver news.
pub(super) fn departure(verdict: &Verdict) -> Option<Departed> {
    verdict.departure.filter(|_| (verdict.state.is_verified() || verdict.state.is_undecided()) && !verdict.is_accused())
}

/// Names the weight of a departure for people.
pub(super) const fn signal(weight: Weight) -> &'static str {
    match weight {
        Weight::Notable => "risk signal",
        Weight::Downgraded => "trust downgrade",
    }
}

/// Explains the weight of a departure in one sentence.
pub(super) const fn weight(weight: Weight) -> &'static str {
    match weight {
        Weight::Notable => "The release has a risky change that earlier releases lack. Its repository contains the change too.",
        Weight::Downgraded => "This release is less verifiable than earlier releases, which a stolen registry token could have caused.",
    }
}

/// Explains how serious a difference is, and how unusual for the package.
pub(super) fn severity(verdict: &Verdict) -> Option<String> {
    let (severity, alarm) = (verdict.severity?, verdict.alarm()?);
    let raised = if alarm > severity { format!(", which makes it {alarm}") } else { String::new() };
    let history = verdict.history.map_or(String::new(), |history| format!(" In the log {history}{raised}."));
    Some(format!("Severity: {severity}.{history}"))
}

/// Returns how a ballot is shown: style, symbol, text.
pub(super) fn ballot(ballot: &Ballot) -> (&'static str, &'static str, &'static str) {
    match ballot {
        Ballot::Identical => ("agree", "✓", "Match"),
        Ballot::Equivalent { .. } => ("agree", "≈", "Equivalent match"),
        Ballot::Different { .. } => ("differ", "≠", "Mismatch"),
        Ballot::NotBuilt { .. } => ("failed", "×", "Not built"),
        Ballot::Unverified { .. } => ("failed", "○", "Not verified"),
        Ballot::NotCounted { .. } => ("failed", "–", "Not counted"),
        Ballot::Pending { .. } => ("absent", "·", "Not counted yet"),
        Ballot::Split => ("differ", "⇄", "Contradictory"),
        Ballot::Equivocated => ("differ", "‼", "Conflicting journals"),
        Ballot::Absent => ("absent", "·", "No vote yet"),
    }
}

/// Returns how a result is shown: style, symbol, text.
pub(super) fn outcome(result: &RebuildResult) -> (&'static str, &'static str, &'static str) {
    let conclusion = result.account.as_ref().map_or_default(|account| account.conclusion);
    match result.outcome {
        _ if conclusion.accuses() => ("differ", "≠", "Mismatch"),
        _ if !conclusion.admits_a_match() => ("failed", "○", "Not verified"),
        Outcome::Identical { .. } => ("agree", "✓", "Match"),
        Outcome::Equivalent { .. } => ("agree", "≈", "Equivalent match"),
        Outcome::Different { .. } => ("differ", "≠", "Mismatch"),
        _ => ("failed", "×", "Not built"),
    }
}

/// Returns the detail below a vote: the conclusion of its account, or else that of its ballot.
pub(super) fn vote_detail(vote: &Vote) -> Option<String> {
    let decides = vote.conclusion.filter(|_| matches!(vote.ballot, Ballot::Different { .. } | Ballot::Unverified { .. }));
    let found = decides.map(|conclusion| format!("the release {}", conclusion.shown_meaning())).or_else(|| ballot_detail(&vote.ballot));
    let detail =
        found.into_iter().chain(vote.departure.map(|weight| signal(weight).to_owned())).reduce(|one, other| one + "; " + &other)?;
    Some(if vote.cleared { format!("{detail}; a signed approval covers this finding") } else { detail })
}

/// Returns the detail below a ballot, if it has one.
pub(super) fn ballot_detail(ballot: &Ballot) -> Option<String> {
    match ballot {
        Ballot::Equivalent { level } => Some(level.meaning().to_owned()),
        Ballot::Different { rebuilt } => Some(format!("rebuilt file {}", short(rebuilt))),
        Ballot::NotBuilt { class } | Ballot::Unverified { reason: class } => Some(plain(&class.replace('-', " "), 60)),
        Ballot::NotCounted { reason } | Ballot::Pending { reason } => Some(plain(reason, 160)),
        Ballot::Identical | Ballot::Split | Ballot::Equivocated | Ballot::Absent => None,
    }
}

/// Names kinds of source, or returns `None` if there are none.
pub(super) fn sources(kinds: impl Iterator<Item = SourceKind>) -> Option<String> {
    let names: Vec<_> = kinds.map(SourceKind::meaning).collect();
    (!names.is_empty()).then(|| names.join(", "))
}

pub(super) fn source_kind(kind: SourceKind) -> &'static str {
    match kind {
        SourceKind::Git => "git",
        SourceKind::SourceArchive => "source archive",
        SourceKind::SourceDistribution => "source distribution",
    }
}

pub(super) fn found_by(found: FoundBy) -> &'static str {
    match found {
        FoundBy::PublisherCommit => "commit named by the publisher",
        FoundBy::Tag => "tag of this version",
        FoundBy::ArchiveCommit => "commit named in a signed archive",
        FoundBy::Archive => "signed archive of this version",
        FoundBy::ManifestHistory => "commit that set this version",
        FoundBy::Content => "commit with the same contents",
        FoundBy::Definition => "named by a reviewed definition or a rebuild request",
        FoundBy::Index => "list of files on the registry",
    }
}

pub(super) fn difference(class: DifferenceClass) -> &'static str {
    match class {
        DifferenceClass::OnlyPublished => "only in the published file",
        DifferenceClass::OnlyRebuilt => "missing from the published file",
        DifferenceClass::Content => "different contents",
        DifferenceClass::Metadata => "different type, link or mode",
        DifferenceClass::Opaque => "different bytes",
        DifferenceClass::Anomaly => "anomaly",
    }
}

pub(super) fn executable(kind: Executable) -> &'static str {
    match kind {
        Executable::Code => "code",
        Executable::Data => "data",
    }
}

pub(super) fn side(side: Side) -> &'static str {
    match side {
        Side::Published => "published",
        Side::Rebuilt => "rebuilt",
    }
}

pub(super) fn anomaly(kind: AnomalyKind) -> String {
    word(&kind).replace('-', " ")
}

/// Like [`ballot`], but a match is green and has a tick only if the file passes.
pub(super) fn ballot_on(decision: Decision, cast: &Ballot) -> (&'static str, &'static str, &'static str) {
    on_decision(decision, ballot(cast))
}

/// Takes the green and the tick from a matching vote or result, unless the file passes. A malicious commit gives a match too.
pub(super) fn on_decision(
    decision: Decision,
    words: (&'static str, &'static str, &'static str),
) -> (&'static str, &'static str, &'static str) {
    if decision != Decision::Pass && words.0 == "agree" { ("neutral", "=", words.2) } else { words }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_from_results_are_shortened_and_lose_hidden_characters() {
        assert_eq!(plain("a\u{202e}b\u{1b}c\u{200b}\n", 10), "a\u{fffd}b\u{fffd}c\u{fffd}\n");
        assert_eq!(plain("abcdef", 3), "abc…");
    }

    #[test]
    fn a_registry_address_is_shown_without_the_user_name_that_could_imitate_another() {
        let shown = |url: &str| origin(&Purl::pypi("x", "1").expect("a package URL").in_repository(url));
        assert_eq!(shown("https://mirror.example/simple/").as_deref(), Some("mirror.example/simple"));
        assert_eq!(shown("https://good.example@evil.example/a?b#c").as_deref(), Some("evil.example/a"));
        assert_eq!(shown(&format!("mirror.example/{}", "a".repeat(200))).map(|text| text.chars().count()), Some(81));
        assert_eq!(origin(&Purl::pypi("x", "1").expect("a package URL")), None);
    }

    #[test]
    fn numbers_are_grouped() {
        assert_eq!(number(1_234_567), "1\u{202f}234\u{202f}567");
        assert_eq!(number(12), "12");
    }
}
