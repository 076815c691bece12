//! A report as SARIF 2.1.0, with what code hosts need to place and explain a finding.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use quorate_proto::Digest;
use quorate_proto::track_record::Weight;
use quorate_tally::State;
use serde_json::{Value, json};

use super::Report;
use crate::action::{ActionReport, ReferenceFinding, ReferenceFindingKind};
use crate::row::{Outcome, Row};
use crate::state::RowState;

/// The characters of a path that are escaped in a URI.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'/').remove(b'.').remove(b'-').remove(b'_').remove(b'~');

impl Report {
    pub(super) fn sarif(&self) -> Value {
        let mut mentions: BTreeMap<(&str, &str), usize> = BTreeMap::new();
        let mut kinds = BTreeSet::new();
        let mut results = Vec::new();
        let troubles = self.rows_with_actions().filter(|(row, _)| row.is_trouble());
        for (row, action) in troubles.chain(self.rows_with_actions().filter(|(row, _)| row.is_accepted)) {
            let earlier = mentions.entry((&row.file, &row.package)).and_modify(|earlier| *earlier += 1).or_default();
            let problem = action.and_then(ActionReport::problem).filter(|_| !row.is(RowState::Verdict(State::Compromised)));
            kinds.extend(problem);
            results.push(result(row, *earlier, problem));
        }
        for (row, action) in self.rows_with_actions().filter_map(|(row, action)| Some((row, action?))) {
            kinds.extend(action.warnings().map(|finding| finding.kind));
            results.extend(action.warnings().map(|finding| warning(row, action, finding)));
        }
        let holds: BTreeSet<_> = self.findings().filter(|row| row.is_held).map(|row| row.details.departure).collect();
        let rules = self.totals.keys().map(|state| rule(state)).chain(holds.into_iter().map(hold_rule));
        let rules: Vec<_> = rules.chain(kinds.into_iter().map(reference_rule)).collect();
        let left_out = |row: &Row| json!({ "package": row.package, "state": row.state, "otherFiles": row.other_files });
        json!({
            "version": "2.1.0",
            "$schema": "https://json.schemastore.org/sarif-2.1.0.json",
            "runs": [{
                "tool": { "driver": { "name": "quorate", "version": env!("CARGO_PKG_VERSION"), "rules": rules } },
                "results": results,
                "properties": { "target": self.target, "notInstalled": self.left_out().map(left_out).collect::<Vec<_>>() },
            }],
        })
    }
}

/// `earlier` counts the findings about the same package in the same file. The `problem` of a reference to an action has a rule of its own.
fn result(row: &Row, earlier: usize, problem: Option<ReferenceFindingKind>) -> Value {
    let text = without_links(&format!("{}: {}", row.package, row.reason_with_advice()));
    let name = if earlier == 0 { row.package.clone() } else { format!("{} {earlier}", row.package) };
    let level = match row.outcome {
        _ if row.is_accepted => "note",
        Outcome::Violated => "error",
        _ if row.is(RowState::NotRead) => "error",
        _ => "warning",
    };
    let usual_rule = if row.is_held { hold_name(row.details.departure) } else { row.state.as_str() };
    json!({
        "ruleId": problem.map_or_else(|| usual_rule.to_owned(), ReferenceFindingKind::name),
        "level": level,
        "message": { "text": text + &row.source_suffix() },
        "properties": row.details,
        "locations": locations(row),
        "partialFingerprints": fingerprints(&name),
    })
}

/// Returns the result for a warning about the reference to an action.
fn warning(row: &Row, action: &ActionReport, finding: &ReferenceFinding) -> Value {
    json!({
        "ruleId": finding.kind.name(),
        "level": "note",
        "message": { "text": without_links(&finding.line()) },
        "locations": locations(row),
        "partialFingerprints": fingerprints(&format!("{} {} {}", finding.kind.name(), action.used_by.join(" "), action.uses)),
    })
}

/// Escapes a message, because SARIF reads `[text](address)` in it as a link.
fn without_links(text: &str) -> String {
    text.replace('\\', "\\\\").replace('[', "\\[").replace(']', "\\]")
}

fn locations(row: &Row) -> Value {
    let scheme = if Path::new(&row.file).has_root() { "file://" } else { "" };
    let uri = format!("{scheme}{}", utf8_percent_encode(&row.file, ESCAPED));
    json!([{ "physicalLocation": { "artifactLocation": { "uri": uri }, "region": { "startLine": row.line.unwrap_or(1) } } }])
}

/// Returns the member by which GitHub tells the findings in one file apart.
fn fingerprints(name: &str) -> Value {
    json!({ "primaryLocationLineHash": Digest::of(name.as_bytes()).to_hex() })
}

fn reference_rule(kind: ReferenceFindingKind) -> Value {
    let review = "Review the commit with `quorate diff`, and pin a commit that you trust.";
    let (meaning, help, severity) = match kind {
        ReferenceFindingKind::ForkCommit => {
            ("No branch or tag of the action's repository has the pinned commit", "Pin a commit of a release instead.", "8.5")
        }
        ReferenceFindingKind::MovedTag => ("A version tag of the action has moved to another commit", review, "7.5"),
        ReferenceFindingKind::WrongComment => {
            ("The version comment does not name a tag of the pinned commit", "Correct the comment or the commit.", "6.0")
        }
        ReferenceFindingKind::TagMovedAway => ("The tag in the version comment no longer points to the pinned commit", review, "3.0"),
        ReferenceFindingKind::Unpinned => ("The action is not pinned to a commit", "Use the full commit ID in `uses:`.", "3.0"),
    };
    described(&kind.name(), meaning, help, severity)
}

/// Names the rule of a held package after its risk signal, because the rule of its state may say that all is well.
fn hold_name(signal: Option<Weight>) -> &'static str {
    signal.map_or("cooldown", Weight::name)
}

fn hold_rule(signal: Option<Weight>) -> Value {
    let explain = "Run `quorate verify --explain` on the package. It shows what is new, and how to clear it.";
    let (meaning, help, severity) = match signal {
        Some(Weight::Notable) => ("The release departs from earlier ones, and so does its repository", explain, "6.0"),
        Some(Weight::Downgraded) => ("The upload is less verifiable than earlier releases", explain, "7.5"),
        None => ("The release is in its cooldown", "Wait until the cooldown ends, or review the changes with `quorate diff`.", "4.0"),
    };
    described(hold_name(signal), meaning, help, severity)
}

/// What a state means, what to do about it, and its `security-severity` from 0 to 10.
fn rule(state: &str) -> Value {
    let remove = "Remove it, and change the secrets that it could read.";
    let explain = "Run `quorate verify --explain` on the package before you install it.";
    let rebuild = "Wait for operators, rebuild it with `quorate scan --rebuild`, or accept it with a baseline.";
    let (meaning, help, severity) = match RowState::named(state).unwrap_or(RowState::Unknown) {
        RowState::Verdict(State::Compromised) => ("An advisory names the package", remove, "9.8"),
        RowState::Listed => ("The list of bad releases has the package", remove, "9.8"),
        RowState::Verdict(State::Suspect) => ("The published file is not what its source builds", explain, "8.5"),
        RowState::OtherBytes => {
            ("The pinned file is not the published one", "Lock the package again, and find out who changed its hash.", "8.5")
        }
        RowState::Changed => {
            ("The file differs from that of its package", "Find out which step changed it, or accept it with a baseline.", "8.5")
        }
        RowState::Unowned => {
            ("The file belongs to no package, and may run", "If it is yours, declare it with --source, --own or --base.", "4.0")
        }
        RowState::NotChecked => ("The bytecode was not recomputed", "Pass the image's version of Python with --python.", "3.0"),
        RowState::NotCompared => ("The package's published file was not at hand", "Pass --registry, or update the package.", "3.0"),
        RowState::Own | RowState::Base => ("It is declared as yours or as your base, and not verified", "Nothing has to be done.", "0.1"),
        RowState::Configured => ("A setting or link of a package was edited", "Nothing has to be done.", "0.1"),
        RowState::Verdict(State::Contested) => ("Operators disagree about the package", explain, "7.0"),
        RowState::NotRead => ("A line or file was not read, so what it installs was not checked", "Correct it, or pass --exclude.", "6.0"),
        RowState::NotLookedAt => ("A registry, a forge or this machine failed", "Run the audit again, with --again.", "6.0"),
        RowState::Unclear => {
            ("The package may be a listed one", "Find out which release is installed, and pin it. For an image, pass --sbom.", "6.0")
        }
        RowState::OtherHost => {
            ("The package may come from another registry", "Pin its SHA-256, or pass --mirror if that is a mirror.", "5.0")
        }
        RowState::Git | RowState::Url => ("The package comes from no registry", "Review its source, and accept it with a baseline.", "4.0"),
        RowState::Unpinned => ("The file pins no version of the package", "Audit a lock file.", "3.0"),
        RowState::Verdict(State::Reproduced | State::Equivalent | State::Explained) => {
            ("Operators rebuilt the package from its source", "Nothing has to be done.", "0.1")
        }
        RowState::Path | RowState::NotInstalled => ("The package is not fetched here", "Nothing has to be done.", "0.1"),
        _ => ("Too few operators have rebuilt the package", rebuild, "3.0"),
    };
    described(state, meaning, help, severity)
}

fn described(state: &str, meaning: &str, help: &str, severity: &str) -> Value {
    json!({
        "id": state,
        "shortDescription": { "text": meaning },
        "fullDescription": { "text": format!("{meaning}. Its state is `{state}`.") },
        "help": { "text": help },
        "properties": { "tags": ["security", "supply-chain"], "security-severity": severity },
    })
}
