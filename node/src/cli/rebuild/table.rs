//! Summarises the results of a list by status, level and ecosystem, and its failures by cause. Does no I/O.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use quorate_proto::Timestamp;
use quorate_proto::account::{Account, Conclusion};
use quorate_proto::track_record::Weight;
use quorate_report::text::sentence;
use quorate_report::{Status, weight_in_words};
use quorate_tally::Disposition;
use quorate_tally::conclusion::Details;
use quorate_tally::passage::{Clause, FileAge, FileCase, Tolerance, decide_passage};
use quorate_tally::policy::GateRules;
use serde::Deserialize as _;
use serde_json::{Value, json};

use crate::cli::clean;

/// How close a build came, best first: the levels, then what was not rebuilt.
const COLUMNS: [&str; 8] = ["byte", "stream", "normal", "manifest", "different", "build-failed", "no-source", "other"];
/// Longest text of a cause, and most members that it names.
const CAUSE_CHARS_MAX: usize = 140;
const MEMBERS_NAMED_MAX: usize = 3;

/// One result as a line of text.
pub(super) fn line(row: &Value, now: Timestamp) -> String {
    let seconds = row["wallSeconds"].as_f64().unwrap_or_default();
    let weight = weight(row).map_or_default(|weight| format!(", {}", weight_in_words(weight)));
    let expected = row["expected"].as_str().map_or_default(|expected| format!(", expected {expected}"));
    clean(&format!("{:<12} {seconds:>6.1} s  {}  ({}{weight}{expected})", status(row, now), artifact(row), column(row)))
}

/// The table for people.
pub(super) fn table(rows: &[Value], now: Timestamp) -> String {
    let mut text = format!("{:<10}", "");
    for status in Status::ALL {
        let _ = write!(text, " {status:>12}");
    }
    let _ = writeln!(text, " {:>6} {:>12}  levels", "all", "as expected");
    for (ecosystem, rows) in &by_ecosystem(rows) {
        let _ = write!(text, "{ecosystem:<10}");
        for wanted in Status::ALL {
            let _ = write!(text, " {:>12}", rows.iter().filter(|row| status(row, now) == wanted).count());
        }
        let judged: Vec<_> = rows.iter().filter_map(|row| as_expected(row)).collect();
        let kept = judged.iter().filter(|kept| **kept).count();
        let judged = if judged.is_empty() { "-".to_owned() } else { format!("{kept} of {}", judged.len()) };
        let levels = COLUMNS.map(|level| (level, rows.iter().filter(|row| column(row) == level).count()));
        let levels: Vec<_> = levels.iter().filter(|(_, number)| *number > 0).map(|(level, number)| format!("{number} {level}")).collect();
        let _ = writeln!(text, " {:>6} {judged:>12}  {}", rows.len(), levels.join(", "));
    }
    for row in rows.iter().filter(|row| as_expected(row) == Some(false)) {
        let _ = writeln!(text, "not as expected: {}", line(row, now));
    }
    for (row, headline) in rows.iter().filter_map(|row| Some((row, headline(row)?))) {
        let weight = weight(row).map_or_default(|weight| format!(" ({})", weight_in_words(weight)));
        let _ = writeln!(text, "{}{weight}: {}: {}", status(row, now), artifact(row), sentence(&headline));
    }
    for (cause, rows) in causes(rows) {
        let example = artifact(rows[0]);
        let _ = writeln!(text, "{:>4} × {cause}\n       such as {example}", rows.len());
    }
    clean(&text)
}

/// The table for programs.
pub(super) fn counts(rows: &[Value], now: Timestamp) -> Value {
    let ecosystems: BTreeMap<_, _> = by_ecosystem(rows)
        .into_iter()
        .map(|(ecosystem, rows)| {
            let levels: BTreeMap<_, _> =
                COLUMNS.iter().map(|column| (*column, rows.iter().filter(|row| self::column(row) == *column).count())).collect();
            let judged: Vec<_> = rows.iter().filter_map(|row| as_expected(row)).collect();
            let kept = judged.iter().filter(|kept| **kept).count();
            let statuses = BTreeMap::from(Status::ALL.map(|wanted| (wanted, rows.iter().filter(|row| status(row, now) == wanted).count())));
            let weights = [Weight::Notable, Weight::Downgraded];
            let weights = BTreeMap::from(weights.map(|wanted| (wanted, rows.iter().filter(|row| weight(row) == Some(wanted)).count())));
            let counted = json!({
                "counts": levels, "statuses": statuses, "departures": weights, "all": rows.len(), "judged": judged.len(), "asExpected": kept,
            });
            (ecosystem, counted)
        })
        .collect();
    let causes: Vec<_> =
        causes(rows).iter().map(|(cause, rows)| json!({ "cause": cause, "count": rows.len(), "example": rows[0]["artifact"] })).collect();
    json!({ "schemaVersion": 1, "ecosystems": ecosystems, "causes": causes })
}

/// The exit code: 1 if a file is suspect or not at its expected level, 3 if one is not verified, otherwise 0.
pub(super) fn exit_code(rows: &[Value]) -> u8 {
    if rows.iter().any(|row| as_expected(row).map_or(own_exit_code(row) == 1, |kept| !kept)) {
        1
    } else if rows.iter().any(|row| as_expected(row).is_none() && own_exit_code(row) != 0) {
        3
    } else {
        0
    }
}

/// The exit code of one result. Errors, and results that earlier releases stored, state none.
fn own_exit_code(row: &Value) -> u64 {
    row["exitCode"].as_u64().unwrap_or(match row["level"].as_str() {
        Some("different") => 1,
        Some(_) => 0,
        None => 3,
    })
}

/// How a file stands, in the words of an audit. A notable file waits as under a policy without `wait_days`.
fn status(row: &Value, now: Timestamp) -> Status {
    let details = Details { departure: weight(row), public_since: Timestamp::deserialize(&row["publishedAt"]).ok(), ..Details::default() };
    let case = FileCase::new(Disposition::Met, &details, FileAge::NotConsidered);
    let is_held = decide_passage(case, Tolerance::of_check(&GateRules::default(), now)).clause == Clause::Departure;
    match own_exit_code(row) {
        1 => Status::Suspect,
        _ if details.departure == Some(Weight::Downgraded) => Status::NotVerified,
        _ if is_held || row["isPassing"] == true => Status::Waiting,
        0 => Status::Verified,
        _ => Status::NotVerified,
    }
}

fn weight(row: &Value) -> Option<Weight> {
    Weight::deserialize(&row["departure"]).ok()
}

fn artifact(row: &Value) -> &str {
    row["artifact"].as_str().unwrap_or_default()
}

/// What is new about a release. Results that earlier releases stored have only the account.
fn headline(row: &Value) -> Option<String> {
    row["headline"].as_str().map(str::to_owned).or_else(|| {
        let account = Account::deserialize(&row["account"]).ok().filter(|account| account.conclusion != Conclusion::NoObjection)?;
        Some(account.headline(row["version"].as_str().unwrap_or_default()))
    })
}

fn by_ecosystem(rows: &[Value]) -> BTreeMap<&str, Vec<&Value>> {
    let mut map: BTreeMap<&str, Vec<&Value>> = BTreeMap::new();
    for row in rows {
        map.entry(row["ecosystem"].as_str().unwrap_or_default()).or_default().push(row);
    }
    map
}

fn column(row: &Value) -> &'static str {
    let word = row["level"].as_str().or(row["result"].as_str()).unwrap_or_default();
    match word {
        "source-unavailable" => "no-source",
        word => COLUMNS.iter().find(|column| **column == word).copied().unwrap_or("other"),
    }
}

/// Whether a result has the expected level or a better one. A file that is expected to differ must differ. Older lists use
/// longer words than the levels, such as `normalised+manifest` or `byte-with-published-lock`.
fn as_expected(row: &Value) -> Option<bool> {
    let expected = match row["expected"].as_str()? {
        text if text.starts_with("byte") => "byte",
        "stream" | "normalised-tar-identical" => "stream",
        "normal" | "normalised" | "h1" => "normal",
        text if text == "manifest" || text.starts_with("normalised+") => "manifest",
        "different" => "different",
        _ => return None,
    };
    let rank = |column: &str| COLUMNS.iter().position(|known| *known == column);
    let reached = column(row);
    Some(if expected == "different" { reached == "different" } else { rank(reached) <= rank(expected) })
}

/// Groups failed and different files by their cause, the most frequent first.
fn causes(rows: &[Value]) -> Vec<(String, Vec<&Value>)> {
    let mut map: BTreeMap<String, Vec<&Value>> = BTreeMap::new();
    for row in rows.iter().filter(|row| row["level"].is_null() || column(row) == "different") {
        map.entry(cause(row)).or_default().push(row);
    }
    let mut causes: Vec<_> = map.into_iter().collect();
    causes.sort_by_key(|(_, rows)| std::cmp::Reverse(rows.len()));
    causes
}

/// Names some of the members that differ, without the archive's top folder.
fn differing(row: &Value) -> String {
    let members = row["differences"]["members"].as_array().map_or(&[][..], Vec::as_slice);
    let word = |member: &Value| {
        let path = member["member"].as_str().unwrap_or_default();
        let path = path.split_once('/').map_or(path, |(_, inside)| inside);
        format!("{path} ({})", member["class"].as_str().unwrap_or_default())
    };
    let named: Vec<_> = members.iter().take(MEMBERS_NAMED_MAX).map(word).collect();
    let count = row["differences"]["count"].as_u64().unwrap_or_default();
    let more = count.saturating_sub(named.len() as u64);
    let more = if more > 0 { format!(", and {more} more") } else { String::new() };
    format!("different: {}{more}", named.join(", ")).chars().take(CAUSE_CHARS_MAX).collect()
}

/// Whether a line explains a failure. npm's last lines only name its log file.
fn is_informative(line: &str) -> bool {
    !matches!(line, "" | "npm error" | "npm ERR!") && !line.contains("A complete log of this run")
}

/// The class, the phase and the last line of the output, without the package's own name and version, so that equal causes
/// are counted together.
fn cause(row: &Value) -> String {
    if column(row) == "different" {
        return differing(row);
    }
    let text = |key: &str| row[key].as_str().unwrap_or_default();
    let mut words = text("summary").lines().rev().map(str::trim).find(|line| is_informative(line)).unwrap_or(text("reason")).to_owned();
    for key in ["artifact", "name", "version"] {
        let own = text(key);
        if own.len() > 2 {
            words = words.replace(own, "…");
        }
    }
    let words: String = words.chars().take(CAUSE_CHARS_MAX).collect();
    let phase = row["phase"].as_str().map_or_default(|phase| format!(" in {phase}"));
    format!("{}{phase}: {words}", text("result"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(level: Option<&str>, result: &str, expected: &str) -> Value {
        json!({ "ecosystem": "npm", "artifact": "demo-1.0.0.tgz", "name": "demo", "version": "1.0.0", "level": level, "result": result,
            "expected": expected, "summary": "ended with code 1\nno matching version of left-pad for demo", "phase": "fetch" })
    }

    #[test]
    fn the_table_has_the_words_of_an_audit_and_the_weight_of_each_departure() {
        let now = Timestamp::from_unix_seconds(1_800_000_000);
        let departing = |weight: &str, exit_code: u8, days: i64| {
            let published = Timestamp::from_unix_seconds(now.unix_seconds() - days * 86_400);
            json!({ "ecosystem": "npm", "artifact": "demo.tgz", "level": "byte", "exitCode": exit_code, "departure": weight,
                "publishedAt": published, "headline": "1.0.0 is new\nverified: all" })
        };
        let (rows, expected): (Vec<_>, Vec<_>) = [
            (row(Some("byte"), "identical", "byte"), Status::Verified),
            (departing("notable", 0, 15), Status::Verified),
            (departing("notable", 0, 13), Status::Waiting),
            (departing("downgraded", 3, 400), Status::NotVerified),
            (row(None, "build-failed", ""), Status::NotVerified),
            (json!({ "ecosystem": "npm", "result": "error", "isPassing": true }), Status::Waiting),
            (row(Some("different"), "different", "different"), Status::Suspect),
        ]
        .into_iter()
        .unzip();
        assert_eq!(rows.iter().map(|row| status(row, now)).collect::<Vec<_>>(), expected);
        let text = table(&rows, now);
        assert!(text.trim_start().starts_with("verified not verified      waiting      suspect"), "{text}");
        assert!(text.contains("\nwaiting (risk signal): demo.tgz: 1.0.0 is new\\nverified: all\n"), "{text}");
        let counted = &counts(&rows, now)["ecosystems"]["npm"];
        assert_eq!(counted["statuses"], json!({ "verified": 2, "not-verified": 2, "waiting": 2, "suspect": 1 }));
        assert_eq!(counted["departures"], json!({ "notable": 2, "downgraded": 1 }));
        assert_eq!(exit_code(&rows[1..3]), 0, "a notable file keeps its exit code");
    }

    #[test]
    fn a_better_level_is_as_expected_but_a_file_expected_to_differ_must_differ() {
        for (level, expected, kept) in [
            ("byte", "normalised-tar-identical", true),
            ("normal", "byte-with-published-lock", false),
            ("manifest", "normalised+record", true),
            ("different", "different", true),
            ("byte", "different", false),
        ] {
            assert_eq!(as_expected(&row(Some(level), "identical", expected)), Some(kept), "{level} {expected}");
        }
        assert_eq!(as_expected(&row(None, "build-failed", "different")), Some(false));
        assert_eq!(as_expected(&row(None, "build-failed", "unbuildable-offline")), None);
    }

    #[test]
    fn different_files_are_grouped_by_their_members() {
        let mut row = row(Some("different"), "different", "different");
        let member = |path: &str, class: &str| json!({ "member": path, "class": class });
        let members = [
            member("package/package.json", "content"),
            member("package/a.map", "only-rebuilt"),
            member("b", "content"),
            member("c", "content"),
        ];
        row["differences"] = json!({ "count": 9, "members": members });
        assert_eq!(causes(&[row])[0].0, "different: package.json (content), a.map (only-rebuilt), b (content), and 6 more");
    }

    #[test]
    fn failures_of_one_cause_are_counted_together() {
        let mut other = row(None, "build-failed", "byte");
        other["name"] = json!("else");
        other["summary"] = json!("no matching version of left-pad for else");
        let rows = [row(None, "build-failed", "byte"), other, row(Some("byte"), "identical", "byte")];
        let causes = causes(&rows);
        assert_eq!((causes.len(), causes[0].1.len()), (1, 2));
        assert_eq!(causes[0].0, "build-failed in fetch: no matching version of left-pad for …");
        let mut logged = row(None, "build-failed", "byte");
        logged["summary"] = json!("npm ERR! notarget\nnpm ERR!\nnpm ERR! A complete log of this run can be found in: /tmp/x");
        assert_eq!(cause(&logged), "build-failed in fetch: npm ERR! notarget");
        assert_eq!(exit_code(&rows), 1);
    }
}
