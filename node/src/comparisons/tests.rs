//! Tests of the journal of comparison attestations.

#![expect(clippy::unwrap_used, reason = "tests")]

use quorate_engine::pipeline::Job;
use quorate_proto::Timestamp;

use super::*;

/// Every record fills a segment. Two segments are kept, and four fill the journal.
const SMALL: Limits = Limits { segment: 100, kept: 3000, full: 5000 };

fn record(number: u8) -> Record {
    let job = JobId::of(&Job::of(format!("pkg:npm/a@{number}.0.0").parse().unwrap()));
    let ranking = Ranking { job, turn: Timestamp::from_unix_seconds(1), need: BuildNeed::UncheckedChanges };
    Record { ranking, gist: Digest::of(&[number]), certificate: "{}".to_owned(), envelope: number.to_string().repeat(1000) }
}

fn all_items(journal: &Journal) -> Vec<FeedItem> {
    let mut cursor = Cursor::default();
    let mut items = Vec::new();
    while let Some(batch) = journal.read(cursor).unwrap() {
        items.extend(batch.items);
        cursor = batch.end;
    }
    items
}

#[test]
fn a_crash_in_the_middle_of_a_record_loses_no_other_record() {
    let dir = tempfile::tempdir().unwrap();
    let (journal, _) = Journal::open(dir.path(), Limits::DEFAULT).unwrap();
    journal.append(&record(1)).unwrap();
    let first_end = journal.size_bytes();
    journal.append(&record(2)).unwrap();
    OpenOptions::new().write(true).open(journal.path(0, OPEN)).unwrap().set_len(first_end + 500).unwrap();

    let (journal, rankings) = Journal::open(dir.path(), Limits::DEFAULT).unwrap();
    assert_eq!(rankings, [record(1).ranking]);
    assert!(journal.has(record(1).ranking.job, record(1).gist));
    assert!(!journal.has(record(1).ranking.job, record(2).gist));
    journal.append(&record(3)).unwrap();
    assert_eq!(all_items(&journal), [record(1).item(), record(3).item()]);
}

#[test]
fn a_reader_continues_in_the_segment_that_is_being_written() {
    let dir = tempfile::tempdir().unwrap();
    let (journal, _) = Journal::open(dir.path(), Limits::DEFAULT).unwrap();
    journal.append(&record(1)).unwrap();
    let first = journal.read(Cursor::default()).unwrap().unwrap();
    assert!(journal.read(first.end).unwrap().is_none());
    journal.append(&record(2)).unwrap();
    assert_eq!(journal.read(first.end).unwrap().unwrap().items, [record(2).item()]);
}

#[test]
fn only_a_removal_makes_room_and_refused_segments_come_back_at_the_next_start() {
    let dir = tempfile::tempdir().unwrap();
    let (journal, _) = Journal::open(dir.path(), SMALL).unwrap();
    for number in 0..4 {
        assert!(!journal.is_full());
        journal.append(&record(number)).unwrap();
    }
    journal.set_aside(journal.surplus().unwrap()).unwrap();
    assert!(journal.is_full());
    journal.remove(journal.surplus().unwrap()).unwrap();
    assert_eq!((journal.is_full(), journal.surplus()), (false, None));

    let (journal, _) = Journal::open(dir.path(), SMALL).unwrap();
    assert_eq!(all_items(&journal), [0, 2, 3].map(|number| record(number).item()));
}

#[test]
fn a_segment_of_a_newer_release_is_named_as_such() {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("000000000000.journal"), "quorate-comparisons/2\n").unwrap();
    let error = anyhow::Error::new(Journal::open(dir.path(), SMALL).unwrap_err());
    assert!(format!("{error:#}").contains("newer release"), "{error:#}");
}
