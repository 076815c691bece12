//! The report of an audit, for people and for other programs.

mod entries;
mod markdown;
mod sarif;
mod scan;
mod tables;
mod terminal;

use std::cmp::Ordering;
use std::collections::BTreeMap;

use quorate_lockfile::Target;
use quorate_proto::{Digest, Timestamp};
use quorate_tally::passage::{FileAge, Permission, Tolerance};
use quorate_tally::policy::GateRules;
use serde::Serialize;

use crate::advice::Decision;
use crate::assessment::{Assessment, OsvCheck};
use crate::image::ImageSummary;
use crate::network::NetworkCheck;
use crate::publishers::TrustCheck;
use crate::row::{Outcome, Row};
use crate::state::RowState;
use crate::status::Status;
use crate::text::{Paint, count, json_line, plain};

/// Version of the JSON output.
pub(crate) const SCHEMA_VERSION: u32 = 1;

/// Packages of one state that people see by name. The others are counted.
const SHOWN_MAX: usize = 20;

/// The formats of a report.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// Text for people.
    Human,
    /// JSON with every package.
    Json,
    /// SARIF 2.1.0, which code hosts show beside the file.
    Sarif,
    /// `JUnit`, which build servers show as tests.
    Junit,
    /// A table for comments and summaries.
    Markdown,
    /// Comma-separated values, with every package.
    Csv,
}

impl std::str::FromStr for Format {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        Ok(match text {
            "human" => Self::Human,
            "json" => Self::Json,
            "sarif" => Self::Sarif,
            "junit" => Self::Junit,
            "markdown" => Self::Markdown,
            "csv" => Self::Csv,
            _ => return Err("expected human, json, sarif, junit, markdown or csv"),
        })
    }
}

/// All lines, the worst first.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Report {
    schema_version: u32,
    command: &'static str,
    exit: u8,
    #[serde(skip)]
    outcome: Outcome,
    /// For each package, whether it makes the audit fail.
    #[serde(skip)]
    failing: Vec<bool>,
    /// Absent if the packages were compared with a list.
    #[serde(skip_serializing_if = "Option::is_none")]
    policy: Option<Digest>,
    #[serde(skip_serializing_if = "Option::is_none")]
    checked: Option<Checked>,
    /// The machines whose files were judged. Absent if all files were.
    #[serde(skip_serializing_if = "Option::is_none")]
    target: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    since: Option<Since>,
    /// The number of dependency files that the project's settings exclude.
    #[serde(skip_serializing_if = "Option::is_none")]
    excluded_files: Option<usize>,
    /// Whether the audit has built nothing.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    no_build: bool,
    /// Whether a scan has asked OSV for malware records.
    #[serde(skip_serializing_if = "Option::is_none")]
    osv: Option<OsvCheck>,
    /// The network or pack that a scan has used.
    #[serde(skip_serializing_if = "Option::is_none")]
    network: Option<NetworkCheck>,
    /// The publishers that a scan trusts.
    #[serde(skip_serializing_if = "Option::is_none")]
    trust: Option<TrustCheck>,
    /// Number of packages by state.
    totals: BTreeMap<String, usize>,
    #[serde(skip)]
    packages: Vec<Row>,
    /// For each package, what a scan says about it. `None` for an audit of a network's verdicts.
    #[serde(skip)]
    assessments: Option<Vec<Assessment>>,
    #[serde(skip)]
    images: Vec<ImageSummary>,
}

/// The JSON of a report. `P` is the type of one package.
#[derive(Serialize)]
struct Json<'a, P> {
    #[serde(flatten)]
    report: &'a Report,
    packages: &'a [P],
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    images: &'a [ImageSummary],
}

/// The JSON of one package in a report without assessments.
#[derive(Serialize)]
struct RowWithStatus<'a> {
    #[serde(flatten)]
    row: &'a Row,
    status: Decision,
}

/// What was compared with a list. Only the findings have rows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Checked {
    /// The number of dependency files.
    pub files: usize,
    /// The number of packages in them.
    pub packages: usize,
    /// The number of releases, ranges and digests in the list.
    pub listed: usize,
}

/// What `--since` has left out.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Since {
    /// The git revision, as the user named it.
    pub revision: String,
    /// The number of packages that are the same there.
    pub left_out: usize,
}

impl Report {
    /// Makes a report under the policy with this digest. The rows have been put [under](Row::under) the same `tolerance`.
    pub fn under(packages: Vec<Row>, tolerance: Tolerance<'_>, policy: Digest) -> Self {
        // A row lacks the kinds of its risk signals, so a weak signal whose cooldown has ended would be held again as a strong one.
        Self::accepting(packages, tolerance.after_cooldowns(), policy)
    }

    /// Makes a report under the policy with this digest, from the row and the decision of each package.
    pub fn of_decisions(packages: Vec<(Row, Decision)>, policy: Digest) -> Self {
        Self { policy: Some(policy), ..Self::of(packages.into_iter().map(|(row, decision)| (row, decision.stops())).collect()) }
    }

    fn accepting(packages: Vec<Row>, tolerance: Tolerance<'_>, policy: Digest) -> Self {
        // The rows show the effect of age already. Only the packages that lack evidence may still be accepted as unknown.
        let is_accepted = |row: &Row| {
            let passage = row.passage(tolerance, FileAge::NotConsidered, None);
            !row.is_held && passage.is_some_and(|passage| passage.permission == Permission::Pass)
        };
        Self { policy: Some(policy), ..Self::of_rows(packages, is_accepted) }
    }

    /// Makes a report as [`under`](Self::under) does, with `--allow-unknown` as the only option.
    pub fn new(packages: Vec<Row>, allow_unknown: bool, policy: Digest) -> Self {
        let rules = GateRules::default();
        // No age is considered here, so any time will do.
        let strict = Tolerance::of_check(&rules, Timestamp::from_unix_seconds(0));
        Self::accepting(packages, if allow_unknown { strict.allowing_unknown() } else { strict }, policy)
    }

    /// Makes the report of an audit that had no package to judge.
    pub fn of_nothing() -> Self {
        Self::of(Vec::new())
    }

    /// Makes the report of a comparison with a list.
    pub fn against_list(findings: Vec<Row>, checked: Checked) -> Self {
        Self { checked: Some(checked), ..Self::of_rows(findings, |_| false) }
    }

    /// `is_accepted` says whether a row without enough evidence passes.
    fn of_rows(packages: Vec<Row>, is_accepted: impl Fn(&Row) -> bool) -> Self {
        let fails = |row: &Row| row.outcome == Outcome::Violated || (row.outcome == Outcome::NotEnoughEvidence && !is_accepted(row));
        let failing: Vec<_> = packages.iter().map(fails).collect();
        Self::of(packages.into_iter().zip(failing).collect())
    }

    /// Each row comes with whether it makes the command fail.
    fn of(mut rows: Vec<(Row, bool)>) -> Self {
        rows.sort_by(|one, other| by_urgency(&one.0, &other.0));
        let (packages, failing): (Vec<_>, Vec<_>) = rows.into_iter().unzip();
        let mut totals = BTreeMap::new();
        for package in &packages {
            *totals.entry(package.state.clone()).or_default() += 1;
        }
        let worst = packages.first().map_or(Outcome::Met, |worst| worst.outcome);
        let is_allowed = worst == Outcome::NotEnoughEvidence && !failing.contains(&true);
        let outcome = if is_allowed { Outcome::Ignored } else { worst };
        // A finding matters more than a file that could not be read.
        let has_failed = outcome != Outcome::Violated
            && packages.iter().any(|row| row.is(RowState::NotRead) && row.line.is_none() && row.package == row.file);
        let exit = if has_failed { 2 } else { outcome.code() };
        Self {
            schema_version: SCHEMA_VERSION,
            command: "audit",
            exit,
            outcome,
            failing,
            policy: None,
            checked: None,
            target: None,
            since: None,
            excluded_files: None,
            no_build: false,
            osv: None,
            trust: None,
            network: None,
            totals,
            packages,
            assessments: None,
            images: Vec::new(),
        }
    }

    /// Names the machines whose files were judged.
    #[must_use]
    pub fn for_target(self, target: &Target) -> Self {
        Self { target: target.name(), ..self }
    }

    /// Says that only the changes since a revision were judged.
    #[must_use]
    pub fn since(self, since: Since) -> Self {
        Self { since: Some(since), ..self }
    }

    /// Says how many dependency files the project's settings exclude.
    #[must_use]
    pub fn excluding(self, files: usize) -> Self {
        Self { excluded_files: (files > 0).then_some(files), ..self }
    }

    /// Says that the packages were only looked at.
    #[must_use]
    pub fn without_builds(self) -> Self {
        Self { no_build: true, ..self }
    }

    /// Adds the images that the rows are about.
    #[must_use]
    pub fn of_images(self, images: Vec<ImageSummary>) -> Self {
        Self { images, ..self }
    }

    /// The exit code: that of the worst outcome, or 2 if a whole file could not be read.
    pub const fn exit(&self) -> u8 {
        self.exit
    }

    /// The worst outcome.
    pub const fn outcome(&self) -> Outcome {
        self.outcome
    }

    /// The text of the report. `paint` matters for people only.
    pub fn render(&self, format: Format, paint: Paint) -> String {
        let is_scan = self.assessments.is_some();
        match format {
            Format::Human if is_scan => self.scan_for_terminal(paint),
            Format::Human if self.checked.is_some() => self.search_for_terminal(paint),
            Format::Human => self.verdicts_for_terminal(paint),
            Format::Json if is_scan => json_line(&Json { report: self, packages: &self.scanned(), images: &[] }),
            Format::Json => json_line(&Json { report: self, packages: &self.rows_with_status(), images: &self.images }),
            Format::Markdown if is_scan => self.scan_as_markdown(),
            Format::Sarif => json_line(&self.sarif()),
            Format::Junit => self.junit(),
            Format::Markdown => self.markdown(),
            Format::Csv => self.csv(),
        }
    }

    fn rows_with_status(&self) -> Vec<RowWithStatus<'_>> {
        self.packages.iter().zip(&self.failing).map(|(row, fails)| RowWithStatus { row, status: row.decision(*fails) }).collect()
    }

    /// Returns each row with the reference to its action, if it is an action in the report of a scan.
    fn rows_with_actions(&self) -> impl Iterator<Item = (&Row, Option<&crate::ActionReport>)> {
        let action = |place: usize| self.assessments.as_ref()?.get(place)?.action.as_ref();
        self.packages.iter().enumerate().map(move |(place, row)| (row, action(place)))
    }

    fn troubles(&self) -> impl Iterator<Item = &Row> {
        self.packages.iter().filter(|row| row.is_trouble())
    }

    /// The troubles, and then the findings that were accepted.
    fn findings(&self) -> impl Iterator<Item = &Row> {
        self.troubles().chain(self.packages.iter().filter(|row| row.is_accepted))
    }

    /// The line that counts the results.
    fn summary(&self) -> String {
        match &self.since {
            None => self.counts(),
            Some(Since { revision, left_out }) if self.packages.is_empty() && self.checked.is_none_or(|checked| checked.packages == 0) => {
                format!("no package was added or changed since {}; {left_out} left out", plain(revision))
            }
            Some(Since { revision, left_out }) => format!("{}; left out: {left_out} unchanged since {}", self.counts(), plain(revision)),
        }
    }

    /// `212 of 240 packages verified; 26 not verified, 1 waiting, 1 suspect`. Counts only the packages that were judged.
    fn counts(&self) -> String {
        let judged: Vec<_> = self.packages.iter().filter_map(Row::status).collect();
        let number_of = |status: Status| judged.iter().filter(|one| **one == status).count();
        let others = Status::ALL.into_iter().filter(|status| *status != Status::Verified && number_of(*status) > 0);
        let others: Vec<_> = others.map(|status| format!("{} {status}", number_of(status))).chain(self.other_findings()).collect();
        if let Some(checked) = self.checked {
            return self.search_counts(checked, &others.join(", "));
        }
        let rest = if others.is_empty() { String::new() } else { format!("; {}", others.join(", ")) };
        format!("{} of {} verified{rest}", number_of(Status::Verified), count(judged.len(), "package"))
    }

    /// Says what was searched and found. `found` counts the rows by their state, as in `1 listed, 2 unclear`.
    fn search_counts(&self, Checked { files, packages, listed }: Checked, found: &str) -> String {
        let doubts: Vec<_> = self.packages.iter().filter(|row| row.is(RowState::Unclear) || row.is(RowState::NotRead)).collect();
        let result = match doubts.as_slice() {
            _ if self.totals.contains_key(RowState::Listed.name()) => found.to_owned(),
            [] if found.is_empty() => "none is listed".to_owned(),
            [] => format!("none is listed, but {found}"),
            _ if doubts.iter().all(|row| row.outcome == Outcome::Ignored) => format!("{found}, accepted by the baseline"),
            _ => format!("{found}, so a listed package cannot be ruled out"),
        };
        let places = count(files, if self.images.is_empty() { "file" } else { "image" });
        format!("Searched {} in {places} for {}: {result}", count(packages, "package"), count(listed, "release"))
    }

    /// Counts the rows that judge no package and need attention: `1 not-read`, `2 changed files`.
    fn other_findings(&self) -> impl Iterator<Item = String> {
        let mut numbers: BTreeMap<(bool, &str), usize> = BTreeMap::new();
        for row in self.packages.iter().filter(|row| row.status().is_none() && !row.is(RowState::NotInstalled) && !row.is(RowState::Path)) {
            *numbers.entry((row.is_of_file(), &row.state)).or_default() += 1;
        }
        numbers
            .into_iter()
            .map(|((is_file, state), number)| if is_file { count(number, &format!("{state} file")) } else { format!("{number} {state}") })
    }

    /// The packages that the target leaves out, or of which it leaves out pinned files.
    fn left_out(&self) -> impl Iterator<Item = &Row> {
        // Go leaves out a module on every machine.
        let is_for_others = |row: &Row| row.is(RowState::NotInstalled) && !row.package.starts_with("pkg:golang/");
        self.packages.iter().filter(move |row| is_for_others(row) || !row.other_files.is_empty())
    }

    /// Counts what the target leaves out, if anything.
    fn apart(&self) -> Option<String> {
        self.left_out_counts().map(|(what, target)| format!("{what}, not installed on {target}; --all-files checks them too"))
    }

    /// Returns the numbers of packages and files that the target leaves out, in words, and the target's name.
    fn left_out_counts(&self) -> Option<(String, &str)> {
        let (whole, partly): (Vec<&Row>, Vec<&Row>) = self.left_out().partition(|row| row.is(RowState::NotInstalled));
        let files: usize = partly.iter().map(|row| row.other_files.len()).sum();
        let numbers = [(whole.len(), "package"), (files, "other pinned file")].into_iter().filter(|(number, _)| *number > 0);
        let numbers: Vec<_> = numbers.map(|(number, noun)| count(number, noun)).collect();
        Some((numbers.join(" and "), self.target.as_deref().filter(|_| !numbers.is_empty())?))
    }
}

/// Orders rows by their outcome, the worst first.
fn by_urgency(one: &Row, other: &Row) -> Ordering {
    other.outcome.cmp(&one.outcome).then_with(|| one.order().cmp(&other.order()))
}
