//! Packs: one person's signed list of verdicts on many files, which answers without a server.
//!
//! A pack is text: a marker, an envelope with the digest of all that follows, and a line for each advisory, vouch, source comparison and
//! verdict. The last two are sorted by package, so that a reader finds a release by bisection and parses only what it needs. Implements
//! `docs/spec/pack.md`.

mod comparisons;
mod section;

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use quorate_proto::declaration::VerifiedDeclaration;
use quorate_proto::dsse::{DsseError, Envelope};
use quorate_proto::format::{Format, FormatError};
use quorate_proto::result::SourceKind;
use quorate_proto::statement::{Predicate, Statement, StatementError, Subject};
use quorate_proto::track_record::{DepartureKind, Weight};
use quorate_proto::{ArtifactId, ArtifactSlot, Digest, Purl, SecretKey, SignerId, Timestamp};
use serde::{Deserialize, Serialize};

use crate::advisories::{Advisories, Notice, Scope};
pub use crate::conclusion::Conclusion;
use crate::conclusion::{Caveat, Details};
use crate::cooldown::{CooldownFacts, CooldownIndex};
use crate::file_comparisons::FileComparisons;
use crate::policy::{Disposition, Policy};
use crate::severity::Severity;
use crate::state::State;
use comparisons::PackedComparisons;
use section::{Section, sorted_part};

/// Largest pack, in bytes: about a million verdicts, or 100,000 source comparisons.
pub const PACK_BYTES_MAX: usize = 256 << 20;

/// Largest envelope of a pack, in bytes.
const ENVELOPE_BYTES_MAX: usize = 12 << 10;

const FORMAT: Format = Format { name: "quorate-pack", version: 4 };

/// Name of the only subject: all lines after the envelope. Each version has its own, because the marker is not signed.
const SUBJECT: &str = "advisories-verdicts-and-cooldowns";

/// The subject of a pack that lacks verdicts of its log.
const SUBJECT_PARTIAL: &str = "advisories-some-verdicts-and-cooldowns";

/// All subjects, each with its version and whether the pack is partial.
const SUBJECTS: [(&str, u32, bool); 7] = [
    ("verdicts", 1, false),
    ("advisories-and-verdicts", 2, false),
    ("advisories-and-some-verdicts", 2, true),
    ("advisories-verdicts-and-departures", 3, false),
    ("advisories-some-verdicts-and-departures", 3, true),
    (SUBJECT, 4, false),
    (SUBJECT_PARTIAL, 4, true),
];

/// The beginning of an advisory's line.
const ADVISORY: &str = "advisory\t";

/// The beginning of a vouch's line. Its envelope follows.
const VOUCH: &str = "vouch\t";

/// An empty column.
const NONE: &str = "-";

const DISPOSITIONS: [(Disposition, &str); 3] =
    [(Disposition::Met, "met"), (Disposition::Violated, "violated"), (Disposition::NotEnoughEvidence, "not-enough-evidence")];

const CAVEATS: [(Option<Caveat>, &str); 5] = [
    (None, NONE),
    (Some(Caveat::OffBranch), "off-branch"),
    (Some(Caveat::TooDifferent), "too-different"),
    (Some(Caveat::Accused), "accused"),
    (Some(Caveat::BadRelease), "bad-release"),
];

const DEPARTURES: [(Option<Weight>, &str); 3] =
    [(None, NONE), (Some(Weight::Notable), Weight::Notable.name()), (Some(Weight::Downgraded), Weight::Downgraded.name())];

const EXAMINED: [(bool, &str); 2] = [(false, NONE), (true, "examined")];

const SEVERITIES: [(Option<Severity>, &str); 5] = [
    (None, NONE),
    (Some(Severity::Low), "low"),
    (Some(Severity::Medium), "medium"),
    (Some(Severity::High), "high"),
    (Some(Severity::Critical), "critical"),
];

const SOURCES: [(SourceKind, &str); 3] =
    [(SourceKind::Git, "git"), (SourceKind::SourceArchive, "source-archive"), (SourceKind::SourceDistribution, "source-distribution")];

/// Who made a pack, when, and from what.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Imprint {
    /// The key that signs the pack.
    pub signer: SignerId,
    /// The time at which the first verdict was fetched.
    pub signed_at: Timestamp,
    /// The policy under which the verdicts were computed: its [basis](Policy::basis), or its digest.
    pub policy: Digest,
    /// The origin of the coordinator's log.
    pub log: String,
    /// The size of the log at that time.
    pub log_size: u64,
}

/// What a new pack has.
#[derive(Clone, Copy, Debug)]
pub struct Contents<'a> {
    /// The advisories of the log.
    pub advisories: &'a Advisories,
    /// The vouches of the log.
    pub vouches: &'a [VerifiedDeclaration],
    /// The verdicts.
    pub verdicts: &'a [Conclusion],
    /// Whether the log has further verdicts.
    pub is_partial: bool,
}

/// A pack with a valid signature of somebody whose packs the policy takes.
#[derive(Debug)]
pub struct Pack {
    imprint: Imprint,
    version: u32,
    is_partial: bool,
    advisories: Arc<Advisories>,
    /// The whole file. To copy the lines out of it would take long.
    text: String,
    vouches: Range<usize>,
    comparisons: PackedComparisons,
    verdicts: Section,
}

/// The reason why a pack is refused.
#[derive(Debug, thiserror::Error)]
pub enum PackError {
    /// Too large.
    #[error("pack has {got} bytes, limit {PACK_BYTES_MAX}")]
    TooLarge {
        /// Bytes given.
        got: usize,
    },
    /// The pack of a later release, or another file.
    #[error(transparent)]
    Format(FormatError),
    /// Malformed, or not signed by the key that it names.
    #[error("the pack's signature was rejected")]
    Envelope(#[source] DsseError),
    /// Not the statement of a pack.
    #[error("the pack's statement was rejected")]
    Statement(#[source] StatementError),
    /// The verdicts are not those that were signed.
    #[error("the pack is damaged: its verdicts are not those that were signed")]
    Changed,
    /// Made under another policy.
    #[error("the pack was made under policy {made}, and yours is {yours}: use the same file, or make a pack under yours")]
    Policy {
        /// The policy's digest in the pack.
        made: Digest,
        /// The digest of the reader's policy.
        yours: Digest,
    },
    /// Signed by somebody whose packs do not count.
    #[error("the pack is signed by {0}, whom your policy does not list as a person with `may = [\"pack\"]`")]
    Signer(SignerId),
    /// A line that is no verdict or valid comparison, although it was signed.
    #[error("the pack has a line that is no verdict or valid comparison: `{0}`")]
    Line(String),
}

impl Predicate for Imprint {
    const TYPE: &'static str = "urn:quorate:pack/v1";

    fn check(&self, subject: &[Subject]) -> Result<(), String> {
        let is_known = |subject: &Subject| SUBJECTS.iter().any(|(name, ..)| subject.name == *name);
        match subject {
            [subject] if is_known(subject) && self.signed_at.is_whole_seconds() => Ok(()),
            [subject] if is_known(subject) => Err("`signedAt` has a fraction of a second".to_owned()),
            _ => Err(format!("the only subject must be `{SUBJECT}`")),
        }
    }
}

impl Pack {
    /// Makes a pack without signed advisories, and returns the bytes of its file.
    pub fn sign(imprint: Imprint, verdicts: &[Conclusion], key: &SecretKey) -> Vec<u8> {
        Self::sign_with(imprint, &Advisories::default(), verdicts, key)
    }

    /// Makes a pack with the advisories of a log, and returns the bytes of its file.
    pub fn sign_with(imprint: Imprint, advisories: &Advisories, verdicts: &[Conclusion], key: &SecretKey) -> Vec<u8> {
        Self::sign_with_vouches(imprint, advisories, &[], verdicts, key)
    }

    /// Makes a pack that also has the vouches of a log, for readers who rebuild files themselves.
    pub fn sign_with_vouches(
        imprint: Imprint,
        advisories: &Advisories,
        vouches: &[VerifiedDeclaration],
        verdicts: &[Conclusion],
        key: &SecretKey,
    ) -> Vec<u8> {
        Self::sign_contents(imprint, Contents { advisories, vouches, verdicts, is_partial: false }, key)
    }

    /// Makes a pack without cooldown facts, so that readers give each file the longest cooldown that its verdict allows.
    pub fn sign_contents(imprint: Imprint, contents: Contents<'_>, key: &SecretKey) -> Vec<u8> {
        Self::sign_with_cooldowns(imprint, contents, &CooldownIndex::default(), key)
    }

    /// Makes a pack without source comparisons.
    pub fn sign_with_cooldowns(imprint: Imprint, contents: Contents<'_>, cooldowns: &CooldownIndex, key: &SecretKey) -> Vec<u8> {
        Self::sign_with_comparisons(imprint, contents, cooldowns, &[], key)
    }

    /// Makes a pack, and returns the bytes of its file.
    pub fn sign_with_comparisons(
        imprint: Imprint,
        contents: Contents<'_>,
        cooldowns: &CooldownIndex,
        compared: &[FileComparisons],
        key: &SecretKey,
    ) -> Vec<u8> {
        let Contents { advisories, vouches, verdicts, is_partial } = contents;
        // Outside of its strings, JSON takes a space for any white space.
        let vouches = vouches.iter().map(|vouch| format!("{VOUCH}{}\n", column(&String::from_utf8_lossy(vouch.bytes()))));
        let mut lines: Vec<String> = verdicts.iter().map(|verdict| verdict.to_line(&cooldowns.of_file(verdict))).collect();
        section::sort(&mut lines);
        let declared = advisories.signed().map(Notice::to_line).chain(vouches);
        let lines: String = declared.chain(comparisons::to_lines(compared)).chain(lines).collect();
        let subject = Subject::new(if is_partial { SUBJECT_PARTIAL } else { SUBJECT }, Digest::of(lines.as_bytes()));
        let envelope = Envelope::sign(Statement::new(vec![subject], imprint).to_payload(), key);
        [FORMAT.marker().as_bytes(), b"\n", envelope.bytes(), b"\n", lines.as_bytes()].concat()
    }

    /// Opens a pack. It must have been made under this policy, but for the gate's rules and the cooldowns: states and dispositions
    /// follow from it.
    pub fn open(bytes: Vec<u8>, policy: &Policy) -> Result<Self, PackError> {
        if bytes.len() > PACK_BYTES_MAX {
            return Err(PackError::TooLarge { got: bytes.len() });
        }
        let mut parts = bytes.splitn(3, |byte| *byte == b'\n');
        let mut next = || parts.next().unwrap_or_default();
        let (marker, envelope, lines) = (next(), next(), next());
        let version = FORMAT.read(&String::from_utf8_lossy(marker)).map_err(PackError::Format)?;
        let envelope = Envelope::parse(envelope, ENVELOPE_BYTES_MAX).map_err(PackError::Envelope)?;
        // The statement is parsed before the signature is verified, because it names the key.
        let Statement { subject, predicate: imprint, .. } =
            Statement::<Imprint>::parse(envelope.payload()).map_err(PackError::Statement)?;
        envelope.verify(&imprint.signer).map_err(PackError::Envelope)?;
        let digest = Digest::of(lines);
        let signed = SUBJECTS.into_iter().find(|(name, own, _)| *own == version && subject == [Subject::new(*name, digest)]);
        let (.., is_partial) = signed.ok_or(PackError::Changed)?;
        if policy.find_stored(|digest| (digest == imprint.policy).then_some(())).is_none() {
            return Err(PackError::Policy { made: imprint.policy, yours: policy.basis() });
        }
        if !policy.takes_packs_of(imprint.signer) {
            return Err(PackError::Signer(imprint.signer));
        }
        let start = bytes.len() - lines.len();
        let text = String::from_utf8(bytes).map_err(|_| PackError::Line("not UTF-8".to_owned()))?;
        let advised: Vec<_> = text[start..].split_inclusive('\n').take_while(|line| version > 1 && line.starts_with(ADVISORY)).collect();
        let vouches_start = start + advised.iter().map(|line| line.len()).sum::<usize>();
        let vouches = vouches_start..if version > 1 { end_of_lines(&text, vouches_start, VOUCH) } else { vouches_start };
        let (comparisons, verdicts_start) = PackedComparisons::find(&text, vouches.end);
        let verdicts = Section::new(verdicts_start..text.len(), "");
        let advisories = Arc::new(advised.into_iter().map(Notice::parse).collect::<Result<_, _>>()?);
        Ok(Self { imprint, version, is_partial, advisories, text, vouches, comparisons, verdicts })
    }

    /// All advisories of the log that were in force when the pack was made. `None` for a pack of version 1, which lists none.
    pub fn advisories(&self) -> Option<Arc<Advisories>> {
        (self.version > 1).then(|| Arc::clone(&self.advisories))
    }

    /// Verifies the vouches of the log that were in force when the pack was made. Its verdicts consider them already.
    pub fn vouches(&self) -> Result<Vec<Arc<VerifiedDeclaration>>, PackError> {
        let verified =
            |line: &str| VerifiedDeclaration::verify(&line.as_bytes()[VOUCH.len()..]).map(Arc::new).map_err(|_| unreadable(line));
        self.text[self.vouches.clone()].lines().map(verified).collect()
    }

    /// Whether it says that it lacks verdicts of its log. A pack of version 1 does not say.
    pub const fn is_partial(&self) -> bool {
        self.is_partial
    }

    /// Who made the pack, when, and from what.
    pub fn imprint(&self) -> &Imprint {
        &self.imprint
    }

    /// The verdicts on the files of a release, or of all releases if `package` has no version.
    pub fn files_of(&self, package: &Purl) -> Result<Vec<Conclusion>, PackError> {
        let named = self.verdicts.near(&self.text, package);
        let is_of = |verdict: &Result<Conclusion, _>| verdict.as_ref().map_or(true, |verdict| verdict.artifact.slot.is_of(package));
        named.map(|line| Conclusion::parse(line, self.version)).filter(is_of).collect()
    }

    /// The verdicts on a release of a Go module, whatever the case of its path. Reads the lines of all modules.
    pub fn files_in_any_case(&self, release: &Purl) -> Result<Vec<Conclusion>, PackError> {
        const MODULES: &str = "pkg:golang/";
        let name = format!("{release}\t");
        let modules = self.verdicts.starting_with(&self.text, MODULES.to_owned());
        let named = modules.filter(|line| sorted_part(line).get(..name.len()).is_some_and(|own| own.eq_ignore_ascii_case(&name)));
        named.map(|line| Conclusion::parse(line, self.version)).collect()
    }

    /// The verdict on one file.
    pub fn verdict_on(&self, artifact: &ArtifactId) -> Result<Option<Conclusion>, PackError> {
        self.line_of(artifact).map(|line| Conclusion::parse(line, self.version)).transpose()
    }

    /// Returns the facts that decide the cooldown of one file, or `None` if the pack has no verdict on it.
    ///
    /// A pack before version 4 has no kinds of risk signal, so they are unknown. If the pack has no time for the file, its cooldown counts
    /// from when the pack was made.
    pub fn cooldown_of(&self, artifact: &ArtifactId) -> Result<Option<CooldownFacts>, PackError> {
        let Some(line) = self.line_of(artifact) else { return Ok(None) };
        let Line { mut verdict, is_examined, signals } = Line::parse(line, self.version).ok_or_else(|| unreadable(line))?;
        verdict.published.get_or_insert(self.imprint.signed_at);
        Ok(Some(CooldownFacts::of_file(&verdict, is_examined, signals)))
    }

    fn line_of(&self, artifact: &ArtifactId) -> Option<&str> {
        let ArtifactId { slot: ArtifactSlot { package, file }, digest } = artifact;
        let name = format!("{package}\t{file}\t");
        let digest = digest.to_hex();
        self.verdicts.starting_with(&self.text, name).find(|line| line.starts_with(&digest))
    }

    /// The verdicts on the files with these bytes.
    pub fn files_with(&self, digest: Digest) -> Result<Vec<Conclusion>, PackError> {
        self.verdicts.with_digest(&self.text, digest).into_iter().map(|line| Conclusion::parse(line, self.version)).collect()
    }
}

/// Returns the end of the lines that follow `start` and begin with `prefix`.
fn end_of_lines(text: &str, start: usize, prefix: &str) -> usize {
    start + text[start..].split_inclusive('\n').take_while(|line| line.starts_with(prefix)).map(str::len).sum::<usize>()
}

/// The columns of a verdict's line.
struct Line {
    verdict: Conclusion,
    is_examined: bool,
    signals: BTreeSet<DepartureKind>,
}

impl Conclusion {
    fn to_line(&self, cooldown: &CooldownFacts) -> String {
        let Self { artifact: ArtifactId { slot: ArtifactSlot { package, file }, digest }, state, published, reason, .. } = self;
        let digest = digest.to_hex();
        let [published, since] =
            [*published, self.details.public_since].map(|time| time.map_or_else(|| NONE.to_owned(), |time| time.to_string()));
        let (disposition, reason) = (word(&DISPOSITIONS, &self.disposition), column(reason));
        let (caveat, severity) = (word(&CAVEATS, &self.details.caveat), word(&SEVERITIES, &self.details.severity));
        let sources = list(self.details.sources.iter().map(|kind| word(&SOURCES, kind).to_owned()));
        let details = format!("{caveat}\t{severity}\t{sources}\t{}\t{since}", word(&DEPARTURES, &self.details.departure));
        let examined = word(&EXAMINED, &cooldown.is_examined);
        let signals = list(cooldown.signals.iter().filter_map(|kind| Some(serde_json::to_value(kind).ok()?.as_str()?.to_owned())));
        let sum = self.details.sum.map_or_default(|sum| format!("\t{sum}"));
        format!("{digest}\t{package}\t{file}\t{published}\t{disposition}\t{state}\t{reason}\t{details}\t{examined}\t{signals}{sum}\n")
    }

    fn parse(line: &str, version: u32) -> Result<Self, PackError> {
        Line::parse(line, version).map(|line| line.verdict).ok_or_else(|| unreadable(line))
    }
}

impl Line {
    fn parse(line: &str, version: u32) -> Option<Self> {
        let count = match version {
            1 => 7,
            2 => 11,
            3 => 13,
            _ => 15,
        };
        let mut columns = line.splitn(count, '\t');
        let time = |column: &str| Some(column).filter(|time| *time != NONE).map(str::parse::<Timestamp>).transpose();
        let digest = Digest::from_hex(columns.next()?).ok()?;
        let slot = ArtifactSlot { package: columns.next()?.parse().ok()?, file: columns.next()?.parse().ok()? };
        let published = time(columns.next()?).ok()?;
        let disposition = value(&DISPOSITIONS, columns.next()?)?;
        let state = columns.next()?;
        let state = State::ORDER.into_iter().find(|known| known.name() == state)?;
        let reason = columns.next()?.to_owned();
        let verdict =
            Conclusion { artifact: ArtifactId { slot, digest }, published, disposition, state, reason, details: Details::default() };
        let mut line = Self { verdict, is_examined: false, signals: BTreeSet::new() };
        if version == 1 {
            return Some(Self { verdict: line.verdict.upgraded(), ..line });
        }
        let details = &mut line.verdict.details;
        details.caveat = value(&CAVEATS, columns.next()?)?;
        details.severity = value(&SEVERITIES, columns.next()?)?;
        details.sources = items(columns.next()?).map(|kind| value(&SOURCES, kind)).collect::<Option<_>>()?;
        if version >= 3 {
            details.departure = value(&DEPARTURES, columns.next()?)?;
            details.public_since = time(columns.next()?).ok()?;
        }
        if version >= 4 {
            line.is_examined = value(&EXAMINED, columns.next()?)?;
            line.signals = items(columns.next()?).map(|name| serde_json::from_value(name.into()).ok()).collect::<Option<_>>()?;
        }
        details.sum = columns.next().map(str::parse).transpose().ok()?;
        Some(line)
    }
}

impl Notice {
    fn to_line(&self) -> String {
        let within: String = self.within.iter().flat_map(|pattern| [" ", pattern.as_str()]).collect();
        format!("{ADVISORY}{}{within}\t{}\t{}\n", self.scope, column(&self.id), column(&self.reason))
    }

    fn parse(line: &str) -> Result<Self, PackError> {
        let parts = || {
            let mut columns = line.strip_prefix(ADVISORY)?.strip_suffix('\n')?.splitn(3, '\t');
            let mut words = columns.next()?.split(' ');
            let scope = words.next()?;
            let within = words.map(|pattern| pattern.parse().ok()).collect::<Option<_>>()?;
            let scope = Scope::of(scope.parse().ok(), scope.parse().ok().as_ref())?;
            Some(Self { scope, within, id: columns.next()?.to_owned(), reason: columns.next()?.to_owned() })
        };
        parts().ok_or_else(|| unreadable(line))
    }
}

fn word<T: PartialEq>(table: &[(T, &'static str)], value: &T) -> &'static str {
    table.iter().find(|(listed, _)| listed == value).expect("each table lists all values").1
}

fn value<T: Copy>(table: &[(T, &str)], word: &str) -> Option<T> {
    table.iter().find(|(_, listed)| *listed == word).map(|(value, _)| *value)
}

/// Writes a column that holds a list.
fn list(items: impl Iterator<Item = String>) -> String {
    let items: Vec<_> = items.collect();
    if items.is_empty() { NONE.to_owned() } else { items.join(",") }
}

/// Reads a column that holds a list.
fn items(column: &str) -> impl Iterator<Item = &str> {
    column.split(',').filter(|item| *item != NONE)
}

/// Text without the characters that end a column or a line.
fn column(text: &str) -> String {
    text.replace(char::is_control, " ")
}

fn unreadable(line: &str) -> PackError {
    PackError::Line(line.chars().take(100).collect())
}
