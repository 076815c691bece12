//! The project's list of files that somebody has reviewed and accepted. SPEC cli: `quorate scan`.
//!
//! A line accepts one package with the bytes that were reviewed: `PACKAGE sha256:… suspect`, or `held` for a lesser finding.

use std::collections::BTreeSet;
use std::io::{ErrorKind, Write as _};
use std::str::FromStr;

use anyhow::Context as _;
use quorate_lockfile::Entry;
use quorate_proto::Digest;
use quorate_report::text::visible;
use quorate_report::{Outcome, Row, RowState};
use quorate_tally::State;
use quorate_tally::conclusion::Caveat;

/// The list, in the folder in which the audit runs.
pub(crate) const FILE: &str = ".quorate-accepted";

/// One line of the list.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Acceptance {
    package: String,
    /// Stands for what was reviewed: the published files, or else the address and hashes in the dependency file.
    digest: Digest,
    /// Whether the reviewer knew of an accusation.
    is_suspect: bool,
}

/// All lines of the list.
pub(crate) struct Accepted(BTreeSet<Acceptance>);

impl Acceptance {
    /// The line that would accept a row. `files` are the published files that it judges. `None` if the row passes, or if no review can
    /// clear it: an advisory names the package, a hash is wrong, or something was not looked at.
    pub(crate) fn of(row: &Row, entry: &Entry, files: &BTreeSet<Digest>) -> Option<Self> {
        let (digest, is_suspect) = match row.kind().filter(|_| row.outcome >= Outcome::NotEnoughEvidence)? {
            RowState::Verdict(State::Compromised) => return None,
            RowState::Verdict(state) => {
                let is_accused = !(state.is_undecided() || state.is_verified()) || row.details.caveat >= Some(Caveat::Accused);
                (digest_of_all(files)?, is_accused)
            }
            RowState::Git | RowState::Url | RowState::OtherHost | RowState::Unpinned | RowState::Unknown => (digest_of_pins(entry), false),
            _ => return None,
        };
        Some(Self { package: visible(&row.package), digest, is_suspect })
    }

    /// The command that adds this line. `program` is the command that the user has run.
    pub(crate) fn command(&self, program: &str) -> String {
        format!("{program} --accept '{}'", self.to_string().replace('\'', r"'\''"))
    }
}

/// The digest of the only file, or else one of all their digests.
fn digest_of_all(files: &BTreeSet<Digest>) -> Option<Digest> {
    let all: Vec<_> = files.iter().flat_map(|digest| *digest.as_bytes()).collect();
    if files.len() > 1 { Some(Digest::of(&all)) } else { files.first().copied() }
}

fn digest_of_pins(entry: &Entry) -> Digest {
    let Entry { version, constraint, location, digests, other_digests, hosts, indexes, .. } = entry;
    let indexes: Vec<&str> = indexes.iter().map(AsRef::as_ref).collect();
    Digest::of(serde_json::json!([version, constraint, location, digests, other_digests, hosts, indexes]).to_string().as_bytes())
}

impl std::fmt::Display for Acceptance {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} {} {}", self.package, self.digest, if self.is_suspect { "suspect" } else { "held" })
    }
}

impl FromStr for Acceptance {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let read = || {
            let (rest, word) = text.trim().rsplit_once(char::is_whitespace)?;
            let (package, digest) = rest.trim_end().rsplit_once(char::is_whitespace)?;
            let is_suspect = [("suspect", true), ("held", false)].into_iter().find(|(own, _)| *own == word)?.1;
            Some(Self { package: visible(package.trim_end()), digest: digest.parse().ok()?, is_suspect })
        };
        read().ok_or("expected a package, a SHA-256, and `suspect` or `held`: copy the command from the report")
    }
}

impl Accepted {
    /// Reads the list. Without the file, it is empty.
    pub(crate) fn read() -> anyhow::Result<Self> {
        let text = text()?;
        let lines = text.lines().map(|line| line.split(" #").next().unwrap_or_default().trim()).enumerate();
        let lines = lines.filter(|(_, line)| !line.is_empty() && !line.starts_with('#'));
        let read = lines.map(|(place, line)| line.parse().map_err(|reason| anyhow::anyhow!("{FILE}:{}: {reason}", place + 1)));
        Ok(Self(read.collect::<anyhow::Result<_>>()?))
    }

    /// Whether the list has this line. Whoever accepted a suspect file has accepted every lesser finding about it.
    pub(crate) fn has(&self, wanted: &Acceptance) -> bool {
        self.0.contains(wanted) || self.0.contains(&Acceptance { is_suspect: true, ..wanted.clone() })
    }

    /// Adds the lines that the list lacks.
    pub(crate) fn add(mut self, lines: &[Acceptance]) -> anyhow::Result<()> {
        let mut text = text()?.into_bytes();
        if text.last().is_some_and(|last| *last != b'\n') {
            text.push(b'\n');
        }
        for line in lines.iter().filter(|line| self.0.insert((*line).clone())) {
            writeln!(text, "{line}")?;
        }
        quorate_audit::write_file(FILE.as_ref(), &text)
    }
}

fn text() -> anyhow::Result<String> {
    match quorate_projects::open(FILE.as_ref()) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(String::new()),
        read => read.map_err(anyhow::Error::from).and_then(|bytes| quorate_audit::text_of(&bytes).context("it is not a text")),
    }
    .with_context(|| format!("reading `{FILE}`"))
}
