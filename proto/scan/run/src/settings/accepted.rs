//! Reads and updates `.quorate-accepted`, the project's list of findings that somebody has reviewed and accepted.
//!
//! Each line accepts one package, and only with the exact contents that were reviewed. A line has the form `PACKAGE sha256:… suspect`, or
//! ends in `held` for a less serious finding. A line with only the ID of an OSV record accepts that record as false.
//!
//! See `docs/findings.md`, section "Accept a finding".

use std::collections::BTreeSet;
use std::io::Write as _;
use std::str::FromStr;

use quorate_lockfile::Entry;
use quorate_lockfile::project::Item;
use quorate_manual::say;
use quorate_projects::settings::read_file;
use quorate_proto::Digest;
use quorate_report::text::{count, visible};
use quorate_report::{Outcome, PackageResult, RowState};
use quorate_tally::State;
use quorate_tally::conclusion::Caveat;

/// The name of the file with the accepted findings. It is read from the current directory.
pub(crate) const FILE: &str = ".quorate-accepted";

/// One accepted finding, which is one line of `.quorate-accepted`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Acceptance {
    /// The package, the file that was not read, or the ID of an OSV record.
    package: String,
    /// A digest of what was reviewed: the published files or, for a package without a verdict, its version, URL and hashes in the
    /// dependency file. For a changed file that was not read, it is the digest of that file. `None` for an OSV record.
    digest: Option<Digest>,
    /// Whether the line ends in `suspect` instead of `held`: the reviewer accepted a package that was flagged, and not merely held for
    /// review.
    is_suspect: bool,
}

/// The contents of `.quorate-accepted`.
#[derive(Default)]
pub(crate) struct Accepted(pub(crate) BTreeSet<Acceptance>);

impl Acceptance {
    /// Returns the line that would accept a result. `files` holds the digests of the published files that the result covers.
    ///
    /// Returns `None` if the package already passes, or if a review cannot clear it: an advisory names the package, a hash does not match,
    /// or part of the package was not checked.
    pub(crate) fn of(result: &PackageResult, Item { file, entry }: &Item, files: &BTreeSet<Digest>) -> Option<Self> {
        let (digest, is_suspect) = match result.state() {
            _ if result.outcome() < Outcome::NotEnoughEvidence => return None,
            RowState::Verdict(State::Compromised) => return None,
            RowState::Verdict(state) => {
                let is_accused = !(state.is_undecided() || state.is_verified()) || result.details.caveat >= Some(Caveat::Accused);
                (digest_of_all(files)?, is_accused)
            }
            RowState::NotRead => return Some(Self { package: visible(file), digest: Some(entry.reviewable_digest()?), is_suspect: false }),
            RowState::Git | RowState::Url | RowState::OtherHost | RowState::Unpinned | RowState::Unknown => (digest_of_pins(entry), false),
            _ => return None,
        };
        Some(Self { package: visible(&result.name(entry)), digest: Some(digest), is_suspect })
    }

    /// Returns the line that accepts the OSV record with this ID as false.
    pub(crate) fn of_record(id: &str) -> Self {
        Self { package: visible(id), digest: None, is_suspect: true }
    }

    /// Returns whether this line names an OSV record instead of a package.
    pub(crate) const fn is_record(&self) -> bool {
        self.digest.is_none()
    }

    /// Returns whether this line lets a package pass even if it is `suspect`.
    pub(crate) const fn is_suspect(&self) -> bool {
        self.is_suspect
    }

    /// Returns the shell command that adds this line to `.quorate-accepted`. `program` is the command that the user ran.
    pub(crate) fn command(&self, program: &str) -> String {
        format!("{program} --accept {}", self.quoted())
    }

    /// Returns this line as one word for a shell.
    pub(crate) fn quoted(&self) -> String {
        format!("'{}'", self.to_string().replace('\'', r"'\''"))
    }
}

/// Returns one digest for a set of files: the file's own digest if there is only one, and otherwise a digest of all their digests.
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
        let Some(digest) = self.digest else { return f.write_str(&self.package) };
        write!(f, "{} {digest} {}", self.package, if self.is_suspect { "suspect" } else { "held" })
    }
}

impl FromStr for Acceptance {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let read = || {
            let (rest, word) = text.trim().rsplit_once(char::is_whitespace)?;
            let (package, digest) = rest.trim_end().rsplit_once(char::is_whitespace)?;
            let is_suspect = [("suspect", true), ("held", false)].into_iter().find(|(own, _)| *own == word)?.1;
            Some(Self { package: visible(package.trim_end()), digest: Some(digest.parse().ok()?), is_suspect })
        };
        let is_id = |(database, number): (&str, &str)| {
            let is_number = !number.is_empty() && number.chars().all(|c| c.is_ascii_alphanumeric() || c == '-');
            is_number && !database.is_empty() && database.chars().all(|c| c.is_ascii_uppercase())
        };
        let record = text.trim().split_once('-').is_some_and(is_id).then(|| Self::of_record(text.trim()));
        record
            .or_else(read)
            .ok_or("expected a package, a SHA-256, and `suspect` or `held`, or an ID such as MAL-2026-1: copy the command from the report")
    }
}

impl Accepted {
    /// Reads `.quorate-accepted` from the working tree, or from a git revision. A missing file is treated as an empty list.
    pub(crate) fn read(revision: Option<&str>) -> anyhow::Result<Self> {
        let text = read_file(FILE, revision)?;
        let lines = text.lines().map(|line| line.split(" #").next().unwrap_or_default().trim()).enumerate();
        let lines = lines.filter(|(_, line)| !line.is_empty() && !line.starts_with('#'));
        let read = lines.map(|(place, line)| line.parse().map_err(|reason| anyhow::anyhow!("{FILE}:{}: {reason}", place + 1)));
        Ok(Self(read.collect::<anyhow::Result<_>>()?))
    }

    /// Adds `lines` to `.quorate-accepted`, tells the user so, and returns the new list. `noun` says what a line stands for.
    pub(crate) fn with_new(lines: impl Iterator<Item = Acceptance>, noun: &str) -> anyhow::Result<Self> {
        let mut accepted = Self::read(None)?;
        let new: BTreeSet<_> = lines.filter(|line| !accepted.has(line)).collect();
        if new.is_empty() {
            say!("note: nothing was accepted, because no hold would expire by itself");
        } else {
            say!("Accepted {} in {FILE}. Commit that file: scans in this directory obey it.", count(new.len(), noun));
            accepted.add(&Vec::from_iter(new))?;
        }
        Ok(accepted)
    }

    /// Returns whether the finding `wanted` has been accepted. A `suspect` line also accepts a `held` finding for the same package and
    /// digest.
    pub(crate) fn has(&self, wanted: &Acceptance) -> bool {
        self.0.contains(wanted) || self.0.contains(&Acceptance { is_suspect: true, ..wanted.clone() })
    }

    /// Appends `lines` to `.quorate-accepted`, skipping those that the file already has.
    pub(crate) fn add(&mut self, lines: &[Acceptance]) -> anyhow::Result<()> {
        let mut text = read_file(FILE, None)?.into_bytes();
        if text.last().is_some_and(|last| *last != b'\n') {
            text.push(b'\n');
        }
        for line in lines.iter().filter(|line| self.0.insert((*line).clone())) {
            writeln!(text, "{line}")?;
        }
        quorate_audit::write_file(FILE.as_ref(), &text)
    }
}
