//! Accepts what an earlier report already had.

use std::collections::{BTreeMap, BTreeSet};

use quorate_lockfile::{Entry, without_secrets};
use quorate_proto::Digest;
use quorate_proto::track_record::Weight;
use quorate_tally::conclusion::Caveat;
use serde::Deserialize;
use serde::de::Error as _;

use crate::report::SCHEMA_VERSION;
use crate::result::PackageResult;
use crate::row::{Outcome, Row};
use crate::state::RowState;

/// The findings of an earlier report, each with its doubted files. The default value accepts nothing.
#[derive(Debug, Default)]
pub struct Baseline(BTreeMap<Finding, BTreeSet<Digest>>);

/// What must be the same in two reports.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Finding {
    package: String,
    state: String,
    /// The sentence that names the URL or host of a package whose bytes nobody compared. Reports have no other member for that.
    location: Option<String>,
    caveat: Option<Caveat>,
    departure: Option<Weight>,
}

#[derive(Deserialize)]
struct EarlierReport {
    packages: Vec<Row>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Versioned {
    schema_version: Option<u32>,
}

impl Baseline {
    /// Reads the JSON of an earlier report.
    pub fn parse(earlier: &str) -> Result<Self, serde_json::Error> {
        if let Some(version) = serde_json::from_str::<Versioned>(earlier)?.schema_version.filter(|version| *version > SCHEMA_VERSION) {
            let advice = "use a newer release of Quorate, or write the baseline again";
            return Err(serde_json::Error::custom(format!(
                "its `schemaVersion` is {version}, and only {SCHEMA_VERSION} is known: {advice}"
            )));
        }
        let mut baseline = Self::default();
        for row in serde_json::from_str::<EarlierReport>(earlier)?.packages.iter().filter(|row| row.outcome != Outcome::Met) {
            baseline.0.entry(Finding::of(row)).or_default().extend(&row.digests);
        }
        Ok(baseline)
    }

    /// Returns whether the earlier report had the finding of `result`, which is about `entry` in the dependency file `file`.
    pub fn accepts(&self, result: &PackageResult, file: &str, entry: &Entry) -> bool {
        !self.0.is_empty() && self.has(&result.row(file, entry))
    }

    /// Returns whether the earlier report had the same finding, with the same doubted files. What was not read or checked never counts.
    fn has(&self, row: &Row) -> bool {
        let can_be_accepted = row.outcome > Outcome::Ignored && !row.is(RowState::NotRead) && !row.is(RowState::NotLookedAt);
        // Reports of earlier releases name no digests.
        can_be_accepted && self.0.get(&Finding::of(row)).is_some_and(|digests| digests.is_empty() || row.digests.is_subset(digests))
    }

    /// Accepts those of `rows` that the earlier report had.
    pub fn apply(&self, rows: &mut [Row]) {
        for row in rows.iter_mut().filter(|row| self.has(row)) {
            row.is_accepted = row.outcome.is_finding(row.is_held, &row.details);
            row.outcome = Outcome::Ignored;
        }
    }
}

impl Finding {
    fn of(row: &Row) -> Self {
        let location = match row.kind() {
            Some(RowState::Git | RowState::Url | RowState::OtherHost) => Some(without_secrets(&row.reason)),
            // The reason of a changed file has its digest, and then where it runs.
            Some(RowState::Changed) => row.reason.split(';').next().map(str::to_owned),
            _ => None,
        };
        // Earlier reports have passwords, and qualifiers that only describe a package.
        let purl = row.package.parse().ok().and_then(|purl| Entry { purl: Some(purl), ..Entry::default() }.respelt().purl);
        Self {
            package: purl.map_or_else(|| without_secrets(&row.package), |purl| purl.folded().to_string()),
            state: row.state.clone(),
            location,
            caveat: row.details.caveat.filter(|_| !row.details.may_pass_as_unknown()),
            departure: row.details.departure,
        }
    }
}

/// Accepts those of `rows` that the JSON report `earlier` had.
pub fn accept(rows: &mut [Row], earlier: &str) -> Result<(), serde_json::Error> {
    Baseline::parse(earlier).map(|baseline| baseline.apply(rows))
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use crate::text::Paint;
    use crate::{Format, Report};

    const OTHER_HOST: &str = "other-host";

    fn row(package: &str, state: &str, outcome: Outcome, reason: &str) -> Row {
        Row::new("lock", &Entry { name: Some(package.to_owned()), ..Entry::default() }, state, outcome, reason.to_owned())
    }

    #[test]
    fn a_baseline_from_before_a_departure_does_not_accept_it() {
        let usual = row("a", "unverified", Outcome::NotEnoughEvidence, "");
        let earlier = Report::new(vec![usual.clone()], false, Digest::of(b"")).render(Format::Json, Paint::Plain);
        let mut rows = [None, Some(Weight::Notable), Some(Weight::Downgraded)].map(|departure| {
            let mut row = usual.clone();
            row.details.departure = departure;
            row
        });
        accept(&mut rows, &earlier).unwrap();
        assert_eq!(rows.map(|row| row.outcome), [Outcome::Ignored, Outcome::NotEnoughEvidence, Outcome::NotEnoughEvidence]);
    }

    #[test]
    fn a_baseline_accepts_only_what_was_wrong_in_the_same_way() {
        let (good, bad) = (Outcome::Met, Outcome::Violated);
        let before = [row("a", "reproduced", good, ""), row("b", "suspect", bad, "1 of 3"), row("c", "git", bad, "from one.example")];
        let earlier = Report::new(before.to_vec(), false, Digest::of(b"")).render(Format::Json, Paint::Plain);
        // The log of the first one is wrong now, and the last one comes from elsewhere.
        let mut rows =
            [row("a", "reproduced", bad, "the log"), row("b", "suspect", bad, "2 of 3"), row("c", "git", bad, "from two.example")];
        accept(&mut rows, &earlier).unwrap();
        assert_eq!(rows.map(|row| row.outcome), [bad, Outcome::Ignored, bad]);
    }

    #[test]
    fn a_baseline_accepts_an_accused_file_only_with_its_bytes_and_the_report_names_it() {
        let row = |bytes: &[u8]| Row { digests: [Digest::of(bytes)].into(), ..row("a", "suspect", Outcome::Violated, "") };
        let report = |rows: &[Row], format| Report::new(rows.to_vec(), false, Digest::of(b"")).render(format, Paint::Plain);
        let mut rows = [row(b"reviewed"), row(b"other")];
        accept(&mut rows, &report(&[row(b"reviewed")], Format::Json)).unwrap();
        assert_eq!([rows[0].outcome, rows[1].outcome], [Outcome::Ignored, Outcome::Violated]);
        for format in [Format::Human, Format::Json, Format::Sarif, Format::Junit, Format::Markdown, Format::Csv] {
            assert!(report(&rows[..1], format).contains("accepted"), "{format:?}");
        }
    }

    #[test]
    fn another_host_is_accepted_by_its_name_only() {
        let row = |state: &str, reason: &str| row("a", state, Outcome::NotEnoughEvidence, reason);
        let report = |row: Row| Report::new(vec![row], true, Digest::of(b""));
        assert_eq!(report(row("unknown", "")).outcome(), Outcome::Ignored);
        assert_eq!(report(row(OTHER_HOST, "from one.example")).outcome(), Outcome::NotEnoughEvidence, "with `--allow-unknown`");
        for (earlier, outcome) in [
            (row("unknown", ""), Outcome::NotEnoughEvidence),
            (row(OTHER_HOST, "from two.example"), Outcome::NotEnoughEvidence),
            (row(OTHER_HOST, "from one.example"), Outcome::Ignored),
        ] {
            let mut rows = [row(OTHER_HOST, "from one.example")];
            accept(&mut rows, &report(earlier).render(Format::Json, Paint::Plain)).unwrap();
            assert_eq!(rows[0].outcome, outcome);
        }
    }
}
