//! Accepts what an earlier report already had.

use std::collections::{BTreeMap, BTreeSet};

use quorate_proto::Digest;
use serde::Deserialize;
use serde::de::Error as _;

use crate::report::SCHEMA_VERSION;
use crate::row::{Outcome, Row};
use crate::state::RowState;

/// What an earlier report had, as far as it matters here.
#[derive(Deserialize)]
struct Baseline {
    packages: Vec<Row>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Versioned {
    schema_version: Option<u32>,
}

/// Accepts what an earlier report already had: the same package in the same state, with the same doubted files, and from the same address if it has one. What was
/// good then is not accepted when it is no longer, and what was not read or looked at never is.
pub fn accept(rows: &mut [Row], earlier: &str) -> Result<(), serde_json::Error> {
    if let Some(version) = serde_json::from_str::<Versioned>(earlier)?.schema_version.filter(|version| *version > SCHEMA_VERSION) {
        let advice = "use a newer release of Quorate, or write the baseline again";
        return Err(serde_json::Error::custom(format!("its `schemaVersion` is {version}, and only {SCHEMA_VERSION} is known: {advice}")));
    }
    let earlier: Baseline = serde_json::from_str(earlier)?;
    let mut known: BTreeMap<_, BTreeSet<Digest>> = BTreeMap::new();
    for row in earlier.packages.iter().filter(|row| row.outcome != Outcome::Met) {
        known.entry(row.identity()).or_default().extend(&row.digests);
    }
    for row in rows.iter_mut().filter(|row| row.outcome > Outcome::Ignored && !row.is(RowState::NotRead) && !row.is(RowState::NotLookedAt))
    {
        // Reports of earlier releases name no digests.
        if known.get(&row.identity()).is_some_and(|digests| digests.is_empty() || row.digests.is_subset(digests)) {
            row.is_accepted = row.outcome == Outcome::Violated || row.is_held || !row.details.may_pass_as_unknown();
            row.outcome = Outcome::Ignored;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use quorate_lockfile::Entry;
    use quorate_proto::track_record::Weight;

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
