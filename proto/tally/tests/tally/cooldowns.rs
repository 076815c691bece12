//! Cooldowns: the table in `docs/spec/decision.md`, each setting of `[cooldown]` and `[signals]`, and the policies that have them.

use std::error::Error as _;
use std::time::Duration;

use quorate_proto::Timestamp;
use quorate_proto::track_record::{DepartureKind, Weight};
use quorate_tally::conclusion::{Caveat, Conclusion, Details};
use quorate_tally::cooldown::CooldownFacts;
use quorate_tally::passage::{Clause, FileAge, FileCase, Passage, Permission, Tolerance, decide_passage};
use quorate_tally::policy::Taken;
use quorate_tally::{Disposition, Engine, Policy, PolicyError, State};
use quorate_tests::{Member, SIGNED_AT, policy};

use crate::fixture::click;
use crate::passage::{MANUAL, cells};

const HOUR: u64 = 3600;

/// An age in hours that is greater than every cooldown in these tests.
const ANY_AGE: u64 = 24 * 1000;

/// Who decides about a file.
#[derive(Clone, Copy, Debug)]
enum Caller {
    Scan,
    /// A scan with `--allow-unknown`.
    LenientScan,
    /// A scan with `--min-age`, in hours.
    ScanWithMinAge(u64),
    /// The report of a scan with `--allow-unknown`, which has applied the cooldowns to its rows.
    Report,
    Gate,
    Verify,
}

/// A file that was published at [`published`].
struct Release {
    file: Conclusion,
    facts: CooldownFacts,
}

fn published() -> Timestamp {
    Timestamp::from_unix_seconds(SIGNED_AT)
}

fn text_of(version: u32, tables: &str) -> String {
    policy(1, &[Member::new(1)]).replace("version = 1", &format!("version = {version}")) + "\n" + tables
}

fn policy_with(tables: &str) -> Policy {
    Policy::parse(&text_of(7, tables)).unwrap()
}

fn kind_named(name: &str) -> DepartureKind {
    serde_json::from_value(name.into()).unwrap()
}

impl Release {
    /// Makes the release that the words describe. A word that is not listed here is the name of a risk signal.
    fn of(words: &str) -> Self {
        let details = Details { public_since: Some(published()), ..Details::default() };
        let mut file = Conclusion {
            artifact: click(),
            state: State::Pending,
            disposition: Disposition::NotEnoughEvidence,
            published: Some(published()),
            reason: String::new(),
            details,
        };
        let mut facts = CooldownFacts::default();
        for word in words.split(", ").map(|word| word.trim_matches('`')) {
            match word {
                "not-examined" => {}
                "checked" => (file.state, file.disposition) = (State::Reproduced, Disposition::Met),
                "violated" => (file.state, file.disposition) = (State::Suspect, Disposition::Violated),
                "unchecked" => {
                    file.state = State::Unverified;
                    facts.unchecked_since = Some(published());
                    facts.is_examined = true;
                }
                "accepted-by-policy" => file.disposition = Disposition::Met,
                "too-different" => file.details.caveat = Some(Caveat::TooDifferent),
                "accused" => file.details.caveat = Some(Caveat::Accused),
                "downgraded" => file.details.departure = Some(Weight::Downgraded),
                "no-kinds" => file.details.departure = Some(Weight::Notable),
                name => {
                    assert!(name == "unknown" || kind_named(name) != DepartureKind::Unknown, "unknown word: {name}");
                    file.details.departure = file.details.departure.max(Some(Weight::Notable));
                    facts.signals.insert(kind_named(name));
                }
            }
        }
        Self { file, facts }
    }

    fn decide(&self, caller: Caller, policy: &Policy, age_seconds: u64) -> Passage {
        let now = published().plus(Duration::from_secs(age_seconds));
        let rules = policy.gate();
        let cooldowns = policy.cooldowns().unwrap_or_default();
        let scan = Tolerance::of_check(&rules, now).allowing_unverified().holding_too_different().with_cooldowns(&cooldowns);
        let tolerance = match caller {
            Caller::Scan => scan,
            Caller::LenientScan => scan.allowing_unknown(),
            Caller::ScanWithMinAge(hours) => scan.with_cooldown_min(Duration::from_hours(hours)),
            Caller::Report => scan.allowing_unknown().with_cooldown_min(Duration::from_hours(1)).after_cooldowns(),
            Caller::Gate => Tolerance::of_gate(&rules, now).with_cooldowns_of(policy),
            Caller::Verify => Tolerance::of_check(&rules, now).with_cooldowns_of(policy),
        };
        let case = FileCase::new(tolerance.disposition_of(&self.file), &self.file.details, FileAge::Since(published()));
        decide_passage(case.with_cooldown(Some(&self.facts)), tolerance)
    }

    /// Returns the cell of the table: the age from which the file passes, or else `hold` or `block`.
    fn cooldown(&self, caller: Caller, policy: &Policy) -> String {
        let permission = |seconds| self.decide(caller, policy, seconds).permission;
        let Some(hours) = (0..=24 * 40).chain([ANY_AGE]).find(|hours| permission(hours * HOUR) == Permission::Pass) else {
            assert_eq!(permission(0), permission(ANY_AGE * HOUR));
            return if permission(0) == Permission::Block { "block" } else { "hold" }.to_owned();
        };
        assert!(hours == 0 || permission(hours * HOUR - 1) == Permission::Wait, "it passes before {hours} hours have ended");
        match hours {
            0 => "none".to_owned(),
            1..=48 => format!("{hours}h"),
            _ if hours % 24 == 0 => format!("{}d", hours / 24),
            _ => format!("{hours}h"),
        }
    }
}

#[track_caller]
fn assert_cooldown(release: &str, caller: Caller, tables: &str, expected: &str) {
    assert_eq!(Release::of(release).cooldown(caller, &policy_with(tables)), expected, "{release} for {caller:?} under {tables:?}");
}

/// Returns the rows of the manual's table that begins with `header`.
fn table(header: &str) -> Vec<Vec<&'static str>> {
    let lines = MANUAL.lines().skip_while(|line| !line.starts_with(header)).take_while(|line| !line.is_empty());
    let rows: Vec<_> = lines.skip(2).map(cells).collect();
    assert!(!rows.is_empty(), "the table `{header}` was not found");
    rows
}

#[test]
fn each_release_waits_as_the_table_in_the_manual_says() {
    let columns =
        [(Caller::Scan, ""), (Caller::Gate, "[cooldown]"), (Caller::Gate, ""), (Caller::Verify, "[cooldown]"), (Caller::Verify, "")];
    for row in table("| the release is | scan | gate, with the tables | gate, without | check, with the tables | check, without |") {
        assert_eq!(row.len(), 1 + columns.len(), "{row:?}");
        for ((caller, tables), expected) in columns.into_iter().zip(&row[1..]) {
            assert_cooldown(row[0], caller, tables, expected);
        }
    }
}

#[test]
fn signals_are_strong_or_weak_as_the_manual_lists_them() {
    let manual = include_str!("../../../../docs/reference/results.md");
    for (heading, expected) in [("### Weak signals", "48h"), ("### Strong signals", "14d")] {
        let section = manual.lines().skip_while(|line| *line != heading).skip(1).take_while(|line| !line.starts_with('#'));
        let names: Vec<_> = section.filter_map(|line| line.strip_prefix("| `")?.split("` |").next()).collect();
        assert!(!names.is_empty(), "{heading}");
        for name in names.into_iter().flat_map(|cell| cell.split("`, `")) {
            assert_cooldown(&format!("checked, {name}"), Caller::Scan, "", expected);
        }
    }
    let weak = table("| strength | signals |").into_iter().find(|row| row[0] == "weak").expect("a row");
    for name in weak[1].split(", ") {
        assert_cooldown(&format!("checked, {name}"), Caller::Scan, "", "48h");
    }
}

#[test]
fn each_setting_changes_its_own_cooldown() {
    let releases = ["checked", "unchecked", "checked, unsigned", "checked, new-committer", "checked, install-script"];
    for (tables, expected) in [
        ("[signals]", ["none", "48h", "48h", "48h", "14d"]),
        ("[cooldown]\nchecked = \"24h\"", ["24h", "48h", "48h", "48h", "14d"]),
        ("[cooldown]\nchecked = \"3w\"", ["21d", "21d", "21d", "21d", "21d"]),
        ("[cooldown]\nunchecked = \"7d\"", ["none", "7d", "48h", "48h", "14d"]),
        ("[cooldown]\nunchecked = 0", ["none", "none", "48h", "48h", "14d"]),
        ("[cooldown]\nweak_signal = \"60m\"", ["none", "48h", "1h", "1h", "14d"]),
        ("[cooldown]\nstrong_signal = \"30d\"", ["none", "48h", "48h", "48h", "30d"]),
        ("[cooldown]\nstrong_signal = \"12h\"", ["none", "48h", "12h", "12h", "12h"]),
        ("[cooldown]\n[gate]\nwait_days = 5", ["none", "48h", "48h", "48h", "5d"]),
        ("[signals]\nunsigned = \"warn\"", ["none", "48h", "none", "48h", "14d"]),
        ("[signals]\nunsigned = \"strong\"\ninstall-script = \"weak\"", ["none", "48h", "14d", "48h", "48h"]),
        ("[signals]\nnew-committer = \"7d\"", ["none", "48h", "48h", "7d", "14d"]),
    ] {
        for (release, expected) in releases.into_iter().zip(expected) {
            assert_cooldown(release, Caller::Scan, tables, expected);
            assert_cooldown(release, Caller::Gate, tables, expected);
        }
    }
}

#[test]
fn a_warning_lifts_only_the_hold_of_its_own_signal() {
    let tables = "[signals]\ninstall-script = \"warn\"";
    for caller in [Caller::Scan, Caller::Gate] {
        assert_cooldown("unchecked, install-script", caller, tables, "48h");
        assert_cooldown("checked, install-script, capability", caller, tables, "14d");
    }
}

#[test]
fn an_unknown_kind_waits_for_as_long_as_any_other_signal() {
    for (tables, expected) in [
        ("[signals]\nunsigned = \"warn\"", "14d"),
        ("[signals]\nunsigned = \"30d\"", "30d"),
        ("[cooldown]\nweak_signal = \"3d\"\nstrong_signal = 0", "3d"),
    ] {
        for caller in [Caller::Scan, Caller::Gate, Caller::Verify] {
            assert_cooldown("checked, unknown, unsigned", caller, tables, expected);
            assert_cooldown("checked, no-kinds", caller, tables, expected);
        }
    }
}

#[test]
fn the_minimum_age_of_a_scan_raises_every_cooldown_and_lowers_none() {
    for (release, expected) in [
        ("checked", "5d"),
        ("unchecked", "5d"),
        ("checked, unsigned", "5d"),
        ("checked, install-script", "14d"),
        ("unchecked, downgraded", "hold"),
        ("not-examined", "hold"),
    ] {
        assert_cooldown(release, Caller::ScanWithMinAge(5 * 24), "", expected);
    }
}

#[test]
fn no_setting_passes_a_downgrade_a_wide_difference_or_an_accusation() {
    let lenient = "[cooldown]\nchecked = 0\nunchecked = 0\nweak_signal = 0\nstrong_signal = 0\n\
                   [signals]\nno-tag = \"warn\"\noff-branch = \"1s\"\n[gate]\nwait_days = 0";
    for release in [
        "unchecked, downgraded, no-tag",
        "checked, downgraded, off-branch",
        "unchecked, accepted-by-policy, downgraded",
        "unchecked, too-different",
        "unchecked, accused",
    ] {
        for caller in [Caller::Scan, Caller::LenientScan, Caller::ScanWithMinAge(1), Caller::Report, Caller::Gate, Caller::Verify] {
            assert_cooldown(release, caller, lenient, "hold");
        }
    }
    assert_cooldown("not-examined", Caller::LenientScan, lenient, "none");
}

#[test]
fn a_report_applies_no_cooldown_a_second_time() {
    for release in ["not-examined, no-kinds", "unchecked, install-script"] {
        assert_cooldown(release, Caller::Report, "[signals]\ninstall-script = \"30d\"", "none");
    }
}

#[test]
fn the_gate_combines_the_tables_with_its_own_rules() {
    for (release, tables, expected) in [
        ("checked", "[cooldown]\nchecked = \"12h\"\n[gate]\nverified_wait_hours = 24", "24h"),
        ("checked", "[cooldown]\nchecked = \"36h\"\n[gate]\nverified_wait_hours = 24", "36h"),
        ("not-examined", "[cooldown]\nunchecked = 0\n[gate]\nwait_days = 5", "5d"),
        ("unchecked", "[cooldown]\n[gate]\nunknown = \"warn\"", "none"),
        ("unchecked, unsigned", "[cooldown]\n[gate]\nunknown = \"warn\"", "48h"),
        ("unchecked, accepted-by-policy", "[cooldown]", "48h"),
        ("unchecked, accepted-by-policy", "", "none"),
    ] {
        assert_cooldown(release, Caller::Gate, tables, expected);
    }
    assert_cooldown("checked", Caller::Verify, "[cooldown]\nchecked = \"12h\"", "none");
}

#[test]
fn a_hold_names_its_last_end_and_keeps_the_clause_of_a_running_signal() {
    let policy = policy_with("[cooldown]\nunchecked = \"7d\"");
    let release = Release::of("unchecked, unsigned");
    for (hours, clause) in [(47, Clause::Departure), (48, Clause::Unchecked)] {
        let passage = release.decide(Caller::Scan, &policy, hours * HOUR);
        assert_eq!((passage.clause, passage.passes_from), (clause, Some(published().plus(Duration::from_hours(7 * 24)))));
    }
    assert_eq!(Release::of("unchecked, downgraded").decide(Caller::Scan, &policy, 0).passes_from, None);
    let at_gate = Release::of("unchecked").decide(Caller::Gate, &policy, 0);
    assert_eq!(at_gate.remark.unwrap(), "it has unchecked changes, so it waits until 2026-01-22 00:00 UTC");
}

#[test]
fn an_unchecked_file_waits_from_when_its_bytes_were_first_published() {
    let mut release = Release::of("unchecked");
    release.facts.unchecked_since = Some(Timestamp::from_unix_seconds(SIGNED_AT - 40 * 3600));
    assert_eq!(release.cooldown(Caller::Scan, &policy_with("")), "8h");
}

#[test]
fn a_projects_settings_go_before_those_of_the_policy() {
    let project = policy_with("[cooldown]\nchecked = \"1h\"\n[signals]\nunsigned = \"2h\"").cooldowns().unwrap();
    let network = policy_with("[cooldown]\nchecked = \"3h\"\nunchecked = \"4h\"\n[signals]\nunsigned = \"5h\"\noff-branch = \"6h\"");
    let merged = project.or(network.cooldowns().unwrap());
    let [unsigned, off_branch] = [DepartureKind::Unsigned, DepartureKind::OffBranch].map(|kind| merged.for_signal(kind, Duration::ZERO));
    assert_eq!([merged.for_checked(), unsigned, merged.for_unchecked(), off_branch], [1, 2, 4, 6].map(Duration::from_hours));
}

#[test]
fn a_bad_value_is_refused_with_what_was_expected() {
    let duration = "expected a whole number and a unit, such as \"30m\", \"48h\", \"7d\" or \"2w\"";
    let rule = "expected \"warn\", \"weak\", \"strong\", or a duration such as \"7d\"";
    for (tables, expected) in [
        ("[cooldown]\nchecked = 24", duration),
        ("[cooldown]\nchecked = \"1.5d\"", duration),
        ("[cooldown]\nunchecked = \"-1h\"", duration),
        ("[cooldown]\nunchecked = \"2 days\"", duration),
        ("[cooldown]\nweak_signal = \"99999999999w\"", duration),
        ("[cooldown]\ndowngraded = \"1h\"", "unknown field `downgraded`"),
        ("[signals]\nunsigned = \"ignore\"", rule),
        ("[signals]\nunsigned = false", rule),
        ("[signals]\nnew_committer = \"warn\"", "`new_committer` is not a risk signal"),
        ("[signals]\nunknown = \"warn\"", "`unknown` is not a risk signal"),
    ] {
        let message = Policy::parse(&text_of(7, tables)).unwrap_err().source().unwrap().to_string();
        assert!(message.contains(expected), "{tables}: {message}");
    }
}

#[test]
fn only_the_tables_need_version_7_and_they_change_no_basis() {
    let earlier = Policy::parse(&text_of(6, "")).unwrap();
    assert_eq!((earlier.cooldowns(), policy_with("").cooldowns()), (None, None));
    for tables in ["[cooldown]\nchecked = \"1h\"", "[signals]\nunsigned = \"warn\""] {
        assert!(matches!(Policy::parse(&text_of(6, tables)), Err(PolicyError::Since { version: 7, .. })), "{tables}");
        assert_eq!(policy_with(tables).basis(), earlier.basis(), "{tables}");
    }
    assert_ne!(Policy::parse(&text_of(5, "")).unwrap().basis(), earlier.basis());
    assert_eq!([&earlier, &policy_with("")].map(Engine::earliest_for), [Engine::V13, Engine::V14]);
}

#[test]
fn a_join_keeps_version_7_and_the_tables() {
    let own = policy_with("[signals]\nunsigned = \"warn\"\n");
    let theirs = Policy::parse(&policy(1, &[1, 2].map(Member::new))).unwrap();
    let joined = own.with_members_and_joins_of(&theirs, Taken::Operators, 10).unwrap();
    assert_eq!((joined.version(), joined.joins().len(), joined.cooldowns()), (7, 1, own.cooldowns()));
}
