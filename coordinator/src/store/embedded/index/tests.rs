//! Tests of the embedded index.
#![expect(clippy::unwrap_used, reason = "tests")]

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use proptest::prelude::*;
use quorate_tlog::{Hash, TreeHead};

use super::register::FORMAT_KEY;
use super::*;
use crate::store::damage::largest_table;
use crate::store::files::Disk;
use crate::store::index::{Order, Row, Source as _};

fn row(key: &[u8], value: Vec<u8>) -> Rows {
    Rows::from([(key.into(), Some(value))])
}

fn head(size: u64) -> TreeHead {
    TreeHead { size, root: Hash::from_bytes([7; 32]) }
}

fn fold(rows: &Layers, size: u64) {
    rows.freeze();
    rows.fold(&Disk::default(), size).unwrap();
}

/// A new index with so many rows, whose keys are numbers.
fn with_rows(path: &Path, count: u32) -> EmbeddedIndex {
    let (embedded, rung) = EmbeddedIndex::open(path).unwrap();
    assert_eq!(rung, Rung::Rebuild);
    let rebuilt = embedded.beside().unwrap();
    rebuilt.add((0..count).map(|n| (n.to_be_bytes().as_slice().into(), Some(vec![7; 600]))).collect());
    fold(&rebuilt, 0);
    assert_eq!(embedded.index().get(&7_u32.to_be_bytes()).unwrap(), None, "rows that are being derived again are not seen");
    embedded.replace_rows(&rebuilt, head(0)).unwrap();
    embedded
}

fn filled(path: &Path) {
    with_rows(path, 2_000);
}

fn all(embedded: &EmbeddedIndex) -> Vec<Row> {
    embedded.index().scan(b"", Order::Ascending).map(Result::unwrap).collect()
}

fn files(path: &Path, prefix: &str) -> Vec<PathBuf> {
    let entries = fs::read_dir(path).unwrap().map(|entry| entry.unwrap().path());
    entries.filter(|path| path.file_name().unwrap().to_string_lossy().starts_with(prefix)).collect()
}

#[test]
fn a_whole_index_opens_as_it_is() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("index");
    filled(&path);
    let (index, rung) = EmbeddedIndex::open(&path).unwrap();
    assert_eq!(rung, Rung::Whole);
    assert_eq!(index.index().get(&7_u32.to_be_bytes()).unwrap().unwrap().len(), 600);
}

#[test]
fn a_damaged_snapshot_costs_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("index");
    filled(&path);
    for snapshot in files(&path, "snap.") {
        fs::write(snapshot, b"").unwrap();
    }
    fs::write(path.join("snap.00000000000000FF"), b"").unwrap();
    let (index, rung) = EmbeddedIndex::open(&path).unwrap();
    assert_ne!(rung, Rung::Rebuild);
    assert_eq!(index.index().get(&1_999_u32.to_be_bytes()).unwrap().unwrap().len(), 600);
}

#[test]
fn a_cut_database_is_moved_aside_and_made_anew() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("index");
    filled(&path);
    for snapshot in files(&path, "snap.") {
        fs::remove_file(snapshot).unwrap();
    }
    let database = fs::OpenOptions::new().write(true).open(path.join("db")).unwrap();
    database.set_len(40).unwrap();
    fs::write(path.join("conf"), b"no configuration").unwrap();
    let (_, rung) = EmbeddedIndex::open(&path).unwrap();
    assert_eq!(rung, Rung::Rebuild);
    assert!(folder.path().join("index.damaged-0").exists());
}

#[test]
fn an_interrupted_first_start_is_begun_again_and_leaves_nothing_behind() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("index");
    for _ in 0..2 {
        let (embedded, rung) = EmbeddedIndex::open(&path).unwrap();
        let rebuilt = embedded.beside().unwrap();
        assert_eq!((rung, rebuilt.get(b"k").unwrap()), (Rung::Rebuild, None));
        rebuilt.add(row(b"k", b"half".to_vec()));
        fold(&rebuilt, 1);
    }
    assert!(matches!(EmbeddedIndex::open_as_it_is(&path), Err(IndexError::Incomplete(_))));
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1, "nothing is moved aside");
}

#[test]
fn a_flipped_byte_in_any_block_is_found_and_named() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("index");
    with_rows(&path, 200);
    let (rows, file) = (path.join("rows-0"), largest_table(&path));
    let bytes = fs::read(&file).unwrap();
    for at in (0..200 * 600).step_by(4_001) {
        let mut damaged = bytes.clone();
        damaged[at] ^= 0x80;
        fs::write(&file, damaged).unwrap();
        assert!(matches!(EmbeddedIndex::open_as_it_is(&path), Err(IndexError::Damaged { file: named, .. }) if named == rows), "byte {at}");
    }
    let (embedded, rung) = EmbeddedIndex::open(&path).unwrap();
    assert_eq!((rung, embedded.rows.damaged()), (Rung::DamagedRows, Some(rows)));
    drop(embedded);
    fs::write(&file, &bytes).unwrap();
    assert_eq!(EmbeddedIndex::open(&path).unwrap().1, Rung::Whole, "damaged files are kept until the rows stand elsewhere");
}

#[test]
fn what_a_newer_release_wrote_is_refused_and_stays() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("index");
    let embedded = with_rows(&path, 10);
    embedded.register.database.insert(FORMAT_KEY, b"quorate-index/14").unwrap();
    embedded.register.database.flush().unwrap();
    drop(embedded);
    for error in [EmbeddedIndex::open(&path).err(), EmbeddedIndex::open_as_it_is(&path).err()] {
        let Some(IndexError::Format { path: named, source }) = error else { panic!("{error:?}") };
        assert!(named == path && ["quorate-index/14", "quorate-index/13"].iter().all(|part| source.to_string().contains(part)), "{source}");
    }
    assert!(fs::read_dir(folder.path()).unwrap().count() == 1 && path.join("rows-0").exists(), "nothing is moved aside");
}

#[test]
fn a_head_that_moved_stops_the_commit_and_leaves_no_row() {
    let folder = tempfile::tempdir().unwrap();
    let (embedded, disk) = (with_rows(&folder.path().join("index"), 0), Disk::default());
    embedded.commit(&disk, [head(0), head(1)], row(b"row", b"x".to_vec())).unwrap();
    for old in [head(0), TreeHead { root: Hash::from_bytes([8; 32]), ..head(1) }] {
        assert!(embedded.commit(&disk, [old, head(2)], row(b"other", b"x".to_vec())).is_err());
    }
    assert_eq!((all(&embedded).len(), embedded.head().unwrap()), (1, head(1)));
}

#[test]
fn a_large_fold_replaces_what_the_journal_has_also_after_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("index");
    let embedded = with_rows(&path, 1);
    for (count, size) in [(10_u32, 1), (20_000, 2), (5, 3)] {
        embedded.rows.add((0..count).map(|n| (n.to_be_bytes().as_slice().into(), Some(vec![size]))).collect());
        fold(&embedded.rows, size.into());
    }
    drop(embedded);
    let (embedded, _) = EmbeddedIndex::open(&path).unwrap();
    let values = [4_u32, 9, 19_999].map(|n| embedded.index().get(&n.to_be_bytes()).unwrap().unwrap()[0]);
    assert_eq!((values, embedded.folded().unwrap()), ([3, 2, 2], 3));
}

#[test]
fn a_fold_in_the_middle_of_a_scan_hides_no_row() {
    let folder = tempfile::tempdir().unwrap();
    let embedded = with_rows(&folder.path().join("index"), 0);
    let key = |n: u32| [b"k/".as_slice(), &n.to_be_bytes()].concat();
    for order in [Order::Ascending, Order::Descending] {
        embedded.rows.add((0..1_000).map(|n| (key(n).into(), Some(vec![1; 100]))).collect());
        let mut scan = embedded.index().scan(b"k/", order);
        let first = scan.by_ref().take(5).count();
        embedded.rows.freeze();
        let second = scan.by_ref().take(30).count();
        embedded.rows.fold(&Disk::default(), 1).unwrap();
        assert_eq!(first + second + scan.count(), 1_000);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(16))]

    #[test]
    fn fresh_frozen_and_folded_rows_say_what_a_sorted_map_says(
        changes in prop::collection::vec((prop::collection::vec(0..3_u8, 1..4), prop::option::weighted(0.7, any::<u8>()), 0..24_u8), 1..150),
    ) {
        let folder = tempfile::tempdir().unwrap();
        let (embedded, mut model) = (with_rows(&folder.path().join("index"), 0), BTreeMap::new());
        for (key, value, then) in changes {
            embedded.rows.add(Rows::from([(key.clone().into(), value.map(|byte| vec![byte]))]));
            model.insert(key, value);
            match then {
                0 => fold(&embedded.rows, 1),
                1 => embedded.rows.freeze(),
                _ => {}
            }
        }
        let mut expected: Vec<Row> = model.iter().filter_map(|(key, value)| Some((key.clone(), vec![(*value)?]))).collect();
        prop_assert_eq!(&all(&embedded), &expected);
        expected.reverse();
        prop_assert_eq!(embedded.index().scan(b"", Order::Descending).map(Result::unwrap).collect::<Vec<_>>(), expected);
        for (key, value) in model {
            prop_assert_eq!(embedded.index().get(&key).unwrap(), value.map(|byte| vec![byte]));
        }
    }
}
