//! Damaged files of index rows: `check` names them, a start repairs them, and so does a running coordinator.
#![expect(clippy::unwrap_used, reason = "tests")]

use std::fs::{self, OpenOptions};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use quorate_gossip::Accepted;

use super::AffectedQuery;
use super::faults::fixture::{artifact, identical};
use super::faults::{door, filled, open, rows_of, submit};
use super::files::Paths;
use super::index::Rung;
use crate::commands::check::check;

/// The bytes that are damaged: one at least in each block, since few blocks are shorter.
fn in_each_block(bytes: &[u8]) -> impl Iterator<Item = usize> + use<> {
    (100..bytes.len()).step_by(2_000)
}

/// The largest table of rows in the folder of an index.
pub(super) fn largest_table(index: &Path) -> PathBuf {
    let below = |folder: PathBuf| fs::read_dir(folder).into_iter().flatten().map(|entry| entry.unwrap().path());
    let tables = below(index.to_owned()).flat_map(|rows| below(rows.join("keyspaces/1/tables")));
    tables.max_by_key(|path| fs::metadata(path).unwrap().len()).unwrap()
}

/// Has all rows derived again, which puts them into one table.
fn into_one_table(paths: &Paths) {
    fs::remove_dir_all(paths.index()).unwrap();
    open(paths.root());
}

/// Flips a byte in each block of the largest file.
fn damage(paths: &Paths) {
    let file = largest_table(&paths.index());
    let mut bytes = fs::read(&file).unwrap();
    in_each_block(&bytes).for_each(|at| bytes[at] ^= 0x10);
    // In place, because a running coordinator has the file open.
    OpenOptions::new().write(true).open(&file).unwrap().write_all(&bytes).unwrap();
}

#[test]
fn check_names_damaged_rows_and_a_start_derives_the_rows_again() {
    let folder = tempfile::tempdir().unwrap();
    filled(folder.path());
    let paths = Paths::new(folder.path());
    into_one_table(&paths);
    let before = rows_of(&open(folder.path()).0);
    let file = largest_table(&paths.index());
    let whole = fs::read(&file).unwrap();
    for at in in_each_block(&whole[..whole.len() * 9 / 10]).step_by(8) {
        let mut one = whole.clone();
        one[at] ^= 1;
        fs::write(&file, one).unwrap();
        let said = format!("{:#}", check(&paths).unwrap_err());
        assert!(said.contains(&format!("`{}` is damaged", paths.index().join("rows-0").display())), "byte {at}: {said}");
    }
    let cut = |_: &Paths| fs::write(&file, &whole[..whole.len() / 2]).unwrap();
    let remove = |paths: &Paths| fs::remove_file(largest_table(&paths.index())).unwrap();
    for harm in [&cut as &dyn Fn(&Paths), &damage, &remove] {
        harm(&paths);
        let (writer, rung) = open(folder.path());
        assert_eq!(rung, Rung::DamagedRows);
        assert!(rows_of(&writer) == before);
        drop(writer);
        check(&paths).unwrap();
    }
    assert!(!paths.index().with_extension("damaged-0").exists(), "nothing is moved aside");
}

#[test]
fn rows_that_are_damaged_while_it_runs_are_derived_again_without_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    let (mut network, _) = filled(folder.path());
    into_one_table(&Paths::new(folder.path()));
    let before = rows_of(&open(folder.path()).0);
    // Opened again, so that no block is in its cache.
    let (mut writer, _) = open(folder.path());
    damage(&Paths::new(folder.path()));
    let store = Arc::clone(writer.store());
    assert_eq!(store.damaged(), None, "nobody has looked yet");
    let query = AffectedQuery { tool: Some("flit-core".into()), limit: 1_000, ..AffectedQuery::default() };
    assert!(store.affected(&query).is_err());
    assert!(store.damaged().is_some());
    assert!(writer.settle_aside().is_err(), "the writer is told in its next quiet moment");
    writer.recover().unwrap();
    assert_eq!(store.damaged(), None);
    assert_eq!(store.affected(&query).unwrap().results.len(), 360);
    assert!(rows_of(&writer) == before);
    let late = artifact("late", "1", "");
    let item = network.nodes[1].sign(&late, identical(&late));
    assert_eq!(submit(&mut writer, &door(&network), &[item]).unwrap(), [Accepted::New]);
    writer.settle().unwrap();
    drop((writer, store));
    check(&Paths::new(folder.path())).unwrap();
}
