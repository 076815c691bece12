//! The answer for one release, and the file that keeps the answers as lines of JSON.

use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;

use anyhow::Context as _;
use quorate_engine::finding::Finding;
use quorate_proto::Purl;
use quorate_proto::account::Account;
use quorate_proto::result::{NotAttemptedReason, Outcome};
use quorate_proto::track_record::{Departure, DepartureKind, Weight};
use serde::{Deserialize, Serialize};

/// The rows by their package URL.
pub(crate) type Rows = BTreeMap<String, Row>;

/// A release, or a package whose releases could not be listed.
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Row {
    pub(crate) package: Purl,
    /// The answer without a build.
    pub(crate) unbuilt: Option<Answer>,
    /// The answer with a build, if the account could not tell.
    pub(crate) built: Option<Answer>,
    /// Why the next answer is missing.
    pub(crate) error: Option<String>,
}

#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Answer {
    pub(crate) file: String,
    pub(crate) standing: Standing,
    /// The class of the outcome.
    pub(crate) outcome: String,
    /// Whether only this benchmark kept the engine from building the file.
    pub(crate) is_build_skipped: bool,
    pub(crate) account: Account,
    pub(crate) seconds: f64,
    /// The processor time, with that of child processes. It is unknown if several jobs run.
    pub(crate) processor_seconds: Option<f64>,
    /// Seconds for each phase.
    pub(crate) phases: BTreeMap<String, f64>,
}

/// How an answer counts, the lightest first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Standing {
    Usual,
    Notable,
    Downgraded,
    Accused,
}

/// Reads a file of rows. The last row of a release counts.
pub(crate) fn read(path: &Path) -> anyhow::Result<Rows> {
    let text = std::fs::read_to_string(path).with_context(|| format!("reading {}", path.display()))?;
    let rows = serde_json::Deserializer::from_str(&text).into_iter::<Row>().map(|row| row.map(|row| (row.package.to_string(), row)));
    rows.collect::<Result<_, _>>().with_context(|| format!("reading {} as the output of this benchmark", path.display()))
}

impl Row {
    pub(crate) const fn of(package: Purl) -> Self {
        Self { package, unbuilt: None, built: None, error: None }
    }

    /// The answer that counts. `None` if the release is left out.
    pub(crate) fn answer(&self) -> Option<&Answer> {
        self.built.as_ref().or(self.unbuilt.as_ref())
    }

    /// Whether the account alone accuses or downgrades a file that can be rebuilt, and no build has answered yet.
    pub(crate) fn needs_build(&self) -> bool {
        self.built.is_none() && self.unbuilt.as_ref().is_some_and(|one| one.is_build_skipped && one.standing >= Standing::Downgraded)
    }
}

impl Answer {
    pub(crate) fn of(finding: Finding, seconds: f64, processor_seconds: Option<f64>) -> anyhow::Result<Self> {
        let Finding { file, outcome, account, seconds: phases, .. } = finding;
        let account = *account.with_context(|| format!("the result has no account: {}", outcome.class()))?;
        let differs = account.conclusion.admits_a_match() && matches!(outcome, Outcome::Different { .. });
        let standing = match account.departure() {
            _ if account.conclusion.accuses() || differs => Standing::Accused,
            Some(Weight::Downgraded) => Standing::Downgraded,
            Some(Weight::Notable) => Standing::Notable,
            None => Standing::Usual,
        };
        let is_build_skipped = !matches!(outcome, Outcome::NotAttempted { reason } if reason != NotAttemptedReason::UnsupportedKind);
        let (file, outcome) = (file.to_string(), outcome.class().to_owned());
        Ok(Self { file, standing, outcome, is_build_skipped, account, seconds, processor_seconds, phases })
    }

    pub(crate) fn departures(&self) -> &[Departure] {
        self.account.track_record.as_ref().map_or(&[], |record| &record.departures)
    }

    pub(crate) fn is_first_release(&self) -> bool {
        self.departures().iter().any(|signal| signal.kind == DepartureKind::FirstRelease)
    }

    /// Returns whether a strong risk signal holds the release, which takes 14 days by default.
    pub(crate) fn has_long_hold(&self) -> bool {
        self.standing == Standing::Notable && self.departures().iter().any(|signal| !signal.kind.is_weak())
    }

    /// Says why the release is not as usual. Publishers wrote parts of the text, so it has no control characters.
    pub(crate) fn cause(&self) -> String {
        let clauses = self.account.track_record.iter().flat_map(quorate_proto::track_record::TrackRecord::clauses);
        let accusation = (self.standing == Standing::Accused).then(|| self.account.headline(&self.file));
        let parts: Vec<_> = accusation.into_iter().chain(clauses).collect();
        parts.join("; ").replace(char::is_control, " ")
    }
}

impl Standing {
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Usual => "as usual",
            Self::Notable => "notable",
            Self::Downgraded => "downgraded",
            Self::Accused => "accused",
        }
    }
}

/// The weight and the kind of a departure, as in the JSON.
pub(crate) fn label(departure: &Departure) -> String {
    format!("{} {}", departure.weight.name(), serde_json::json!(departure.kind).as_str().unwrap_or_default())
}

impl fmt::Display for Row {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some(answer) = self.answer() else {
            return write!(f, "{:>10}  {:<10} {}: {}", "", "left out", self.package, self.error.as_deref().unwrap_or_default());
        };
        let seconds: f64 = self.unbuilt.iter().chain(&self.built).map(|one| one.seconds).sum();
        write!(f, "{seconds:8.2} s  {:<10} {:<18} {}", answer.standing.name(), answer.account.conclusion.name(), self.package)?;
        let mut notes: Vec<_> = answer.departures().iter().map(label).collect();
        notes.dedup();
        notes.extend(self.built.as_ref().map(|built| format!("built: {}", built.outcome)));
        notes.extend(self.error.as_ref().map(|error| format!("not built: {error}")));
        if notes.is_empty() { Ok(()) } else { write!(f, " ({})", notes.join(", ")) }
    }
}
