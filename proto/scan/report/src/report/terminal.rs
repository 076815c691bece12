//! Lays out the reports of `--verdicts-only` and `--against` for a terminal. Their entries look like those of a scan.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use quorate_proto::Purl;
use quorate_tally::State;

use super::Report;
use super::entries::{INDENT, PlainEntries, labelled};
use crate::advice::{Decision, ROTATE_CREDENTIALS, for_shell};
use crate::image::ImageSummary;
use crate::row::{Outcome, Row};
use crate::state::RowState;
use crate::status::Status;
use crate::text::{Paint, Tone, count, plain, sentence, visible};

/// The most dependency files that are named. Beyond that, they are only counted.
const FILES_SHOWN_MAX: usize = 4;

impl Report {
    pub(super) fn search_for_terminal(&self, paint: Paint) -> String {
        let mut text = String::new();
        for row in self.findings() {
            let lead = if row.is(RowState::Listed) { "It is on the list" } else { "Check this by hand" };
            text += &entry(row, row.decision(row.outcome >= Outcome::NotEnoughEvidence), &[explanation(lead, row)], paint);
        }
        let _ = writeln!(text, "{}{}.", self.files(), self.summary());
        text + &self.conclusion("Remove each listed release.", paint)
    }

    pub(super) fn verdicts_for_terminal(&self, paint: Paint) -> String {
        let mut text = String::new();
        let mut plain_entries = PlainEntries::default();
        for (row, &fails) in self.packages.iter().zip(&self.failing).filter(|(row, _)| row.is_trouble() || row.is_accepted) {
            let is_finding = row.outcome == Outcome::Violated || row.is_held || row.is_accepted || row.is(RowState::NotLookedAt);
            let decision = row.decision(fails);
            if is_finding || !row.details.may_pass_as_unknown() || plain_entries.admit(decision, label(decision), &row.state) {
                text += &entry(row, decision, &verdict_lines(row), paint);
            }
        }
        text += &plain_entries.left_out(paint);
        let _ = writeln!(text, "{}{}.", self.files(), self.summary());
        text.extend(self.remarks().into_iter().flatten().map(|remark| remark + "\n"));
        text + &self.conclusion("Remove each suspect release.", paint)
    }

    /// Says what the verified packages were rebuilt from, what passes without a rebuild, and what was not checked.
    fn remarks(&self) -> [Option<String>; 4] {
        let allows_unknown = self.outcome == Outcome::Ignored && self.packages.iter().any(|row| row.outcome == Outcome::NotEnoughEvidence);
        let allowed = self.packages.iter().filter(|row| row.outcome == Outcome::Met && row.status() != Some(Status::Verified)).count();
        [
            self.sources(),
            allows_unknown.then(|| "Allowed by --allow-unknown: the packages without enough evidence.".to_owned()),
            (allowed > 0).then(|| format!("Allowed by the policy or an option: {} without a verification.", count(allowed, "package"))),
            self.apart().map(|skipped| format!("Skipped: {skipped}.")),
        ]
    }

    /// Names the images or the dependency files that were read. A single file is not named.
    fn files(&self) -> String {
        let files: BTreeSet<_> = self.packages.iter().filter(|row| !row.is(RowState::NotRead)).map(|row| plain(&row.file)).collect();
        match files.len() {
            _ if !self.images.is_empty() => self.images.iter().map(ImageSummary::human).collect(),
            number if number < 2 || self.checked.is_some() => String::new(),
            ..=FILES_SHOWN_MAX => format!("Read {}.\n", Vec::from_iter(files).join(", ")),
            number => format!("Read {number} files. `--format csv` names the file of each package.\n"),
        }
    }

    /// Counts the verified packages by their kind of source, as in `Rebuilt from git (210), signed source archive (2).`
    fn sources(&self) -> Option<String> {
        let mut kinds: BTreeMap<String, usize> = BTreeMap::new();
        for row in self.packages.iter().filter(|row| row.status() == Some(Status::Verified) && !row.details.sources.is_empty()) {
            let approved = if row.is(RowState::Verdict(State::Explained)) { " with an approved difference" } else { "" };
            *kinds.entry(row.details.source() + approved).or_default() += 1;
        }
        let kinds: Vec<_> = kinds.iter().map(|(kind, number)| format!("{kind} ({number})")).collect();
        (!kinds.is_empty()).then(|| format!("Rebuilt from {}.", kinds.join(", ")))
    }

    /// Returns the last line. `remedy` says what to do about a row that fails.
    fn conclusion(&self, remedy: &str, paint: Paint) -> String {
        let is_hostile =
            |row: &Row| row.outcome == Outcome::Violated && (row.is(RowState::Listed) || row.status() == Some(Status::Suspect));
        let (tone, words) = match self.exit {
            0 => (Tone::Good, "Scan passed.".to_owned()),
            _ if self.packages.iter().any(is_hostile) => (Tone::Head, format!("Scan failed. {remedy} {ROTATE_CREDENTIALS}")),
            _ => (Tone::Head, "Scan failed.".to_owned()),
        };
        paint.tone(tone, &words) + "\n"
    }
}

/// Returns the first word of an entry. A package that passes has an entry only because of a warning.
fn label(decision: Decision) -> &'static str {
    if decision.stops() { decision.label() } else { "WARN" }
}

fn explanation(lead: &str, row: &Row) -> String {
    format!("{lead}: {}{}{}.", row.acceptance_prefix(), sentence(&row.reason), row.source_suffix())
}

/// Returns the reason for a row, the file to install instead, and the command that shows its evidence if the operators have any.
fn verdict_lines(row: &Row) -> Vec<String> {
    let mut standing = row.standing();
    if let Some(first) = standing.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    let has_verdict = matches!(row.kind(), Some(RowState::Verdict(_))) && row.package.parse::<Purl>().is_ok();
    // A digest names the very file that is in doubt, while other files of the release may pass.
    let subjects: Vec<_> =
        if row.digests.is_empty() { vec![for_shell(&row.package)] } else { row.digests.iter().map(ToString::to_string).collect() };
    let evidence = has_verdict.then(|| format!("Details: quorate verify --explain {}", visible(&subjects.join(" "))));
    let instead = row.instead.as_ref().map(|file| sentence(&file.advice()) + ".");
    [explanation(&standing, row)].into_iter().chain(instead).chain(evidence).collect()
}

/// Lays out one row. `lines` must already be escaped.
fn entry(row: &Row, decision: Decision, lines: &[String], paint: Paint) -> String {
    let (title, place) = match row.package.parse::<Purl>() {
        Ok(purl) => {
            (format!("{} {}", purl.path(), purl.version().unwrap_or_default()), format!("{}, {}", purl.package_type(), row.place()))
        }
        Err(_) if row.package.is_empty() => (row.place(), row.place()),
        Err(_) => (row.package.clone(), row.place()),
    };
    let mut text = labelled(decision, label(decision), paint) + &paint.tone(Tone::Head, &plain(title.trim_end()));
    if place != title {
        let _ = write!(text, "  {}", paint.tone(Tone::Faint, &format!("({})", plain(&place))));
    }
    text.extend(lines.iter().map(|line| format!("\n{INDENT}{line}")));
    text + "\n\n"
}
