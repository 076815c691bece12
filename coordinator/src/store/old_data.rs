//! Data that commit af580ee has stored opens whole, and its files are still written byte for byte.
//!
//! `tests/data/af580ee.tar.gz` is the data folder of a real coordinator that was ended with `kill -9`: 42 log entries, the last of
//! them in a stage file. Its keys are for tests only. A test that fails here means that users lose data: give the format a
//! new version, and read the old one too.
#![expect(clippy::unwrap_used, reason = "tests")]

use std::fs;
use std::path::{Path, PathBuf};

use quorate_proto::dsse::Envelope;
use quorate_proto::{Digest, SecretKey};
use quorate_tlog::tile::TILE_WIDTH;
use quorate_tlog::{BundlePath, EntryBundle, Signer, TreeHead};

use super::files::{Disk, Fault, Paths, Point};
use super::formats::DATA;
use super::index::Rung;
use super::leaf::Leaf;
use super::{KeepError, LogKey, StoreError, VerdictFilter, Writer, leaf, migrate, stage};
use crate::commands::check::check;
use crate::config::load_key;

const ORIGIN: &str = "log.quorate.example/devnet";
const SIZE: u64 = 42;
const ROOT: &str = "k86wMArwFEbP6LMxOTudf9Vj7ChXRn9c3/s9pwRouYw=";
const DRILL: &str = "43b3405830d7905c0113b40fd4f678423c72f7183ae94e5426dc404ff9b568c3";

/// Unpacks the old data folder.
pub(super) fn unpacked(folder: &Path) -> Paths {
    let archive: &[u8] = include_bytes!("../../tests/data/af580ee.tar.gz");
    tar::Archive::new(flate2::read::GzDecoder::new(archive)).unpack(folder).unwrap();
    Paths::new(folder.join("coordinator"))
}

fn log_key(paths: &Paths) -> SecretKey {
    load_key(&paths.root().join("log.key")).unwrap()
}

fn open(paths: &Paths) -> Result<(Writer, Rung), StoreError> {
    let signer = Signer::from_seed(ORIGIN.parse().unwrap(), &log_key(paths).seed());
    Writer::open(paths.clone(), LogKey { origin: ORIGIN.parse().unwrap(), signer })
}

/// The log's entries, as the old release published them.
fn old_leaves(paths: &Paths) -> Vec<Vec<u8>> {
    let path = BundlePath::in_tree(0, SIZE).unwrap();
    let bundle = EntryBundle::parse(&fs::read(paths.log().join(path.path())).unwrap()).unwrap();
    assert!(SIZE < u64::from(TILE_WIDTH));
    bundle.entries().iter().map(|entry| entry.as_bytes().to_vec()).collect()
}

/// Every file below a folder, with its content.
fn files_below(folder: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() { files.extend(files_below(&path)) } else { files.push((path.clone(), fs::read(path).unwrap())) }
    }
    files.sort();
    files
}

#[test]
fn an_old_data_folder_opens_whole() {
    let folder = tempfile::tempdir().unwrap();
    let paths = unpacked(folder.path());
    let old = old_leaves(&paths);
    check(&paths).unwrap();
    // Its index has version 7.
    for rung in [Rung::EarlierRows, Rung::Rebuild] {
        let (writer, opened) = open(&paths).unwrap();
        let store = writer.store();
        assert_eq!(opened, rung);
        let TreeHead { size, root } = store.log().published().head;
        assert_eq!((size, root.to_string().as_str()), (SIZE, ROOT));
        let leaves: Vec<_> = (0..size).map(|leaf| store.log().leaf(leaf).unwrap()).collect();
        assert_eq!(leaves, old);

        let verdicts = store.verdicts(&VerdictFilter { limit: 100, ..VerdictFilter::default() }).unwrap().verdicts;
        assert_eq!(verdicts.len(), 3, "one for each artifact");
        for verdict in verdicts {
            assert_eq!(
                store.verdict(&verdict.verdict.artifact).unwrap().unwrap().envelope,
                old[usize::try_from(verdict.log_index).unwrap()]
            );
        }
        assert_eq!((store.drills().opened().count(), store.declarations().all().count()), (1, 5));
        assert_eq!(store.kept_drills().unwrap().into_keys().map(|id| id.to_hex()).collect::<Vec<_>>(), [DRILL]);
        drop(writer);
        check(&paths).unwrap();
        assert_eq!(fs::read_to_string(paths.format()).unwrap(), "quorate-coordinator-data/5\n");
        fs::remove_dir_all(paths.index()).unwrap();
    }
}

#[test]
fn a_crash_in_the_middle_of_a_migration_leaves_a_folder_that_migrates() {
    let folder = tempfile::tempdir().unwrap();
    let paths = unpacked(folder.path());
    let disk = Disk::default();
    disk.arm(Point::Format, Fault::Failed);
    assert!(migrate::run(&disk, &paths).is_err());
    assert_eq!(migrate::version(&paths).unwrap(), 0);
    for _ in 0..2 {
        migrate::run(&disk, &paths).unwrap();
        assert_eq!(migrate::version(&paths).unwrap(), DATA.version as usize);
    }
}

#[test]
fn what_a_newer_release_wrote_is_named_and_nothing_is_changed() {
    let folder = tempfile::tempdir().unwrap();
    let paths = unpacked(folder.path());
    let staged = paths.stage().join(format!("{:020}", SIZE - 1));
    let stage = fs::read(&staged).unwrap();
    let newer = [
        (paths.format(), b"quorate-coordinator-data/6\nand more".to_vec(), "quorate-coordinator-data/5"),
        (staged, [b"quorate-stage/3\n", &stage[16..]].concat(), "quorate-stage/2"),
    ];
    fs::write(paths.lock(), b"").unwrap();
    for (file, content, known) in newer {
        let before = fs::read(&file).ok();
        fs::write(&file, content).unwrap();
        // The version of the folder is looked at before anything else; that of a stage file before the log is touched.
        let guarded = if file == paths.format() { paths.root().to_path_buf() } else { paths.log() };
        let stored = (fs::read(&file).unwrap(), files_below(&guarded));
        for refused in [open(&paths).map(drop).unwrap_err().chain(), format!("{:#}", check(&paths).unwrap_err())] {
            assert!(refused.contains(&file.display().to_string()), "{refused}");
            assert!(refused.contains(known) && refused.contains("run the newer release"), "{refused}");
        }
        assert!((fs::read(&file).unwrap(), files_below(&guarded)) == stored);
        before.map_or_else(|| fs::remove_file(&file), |before| fs::write(&file, before)).unwrap();
    }
    open(&paths).unwrap();
}

#[test]
fn a_stage_file_is_written_as_it_was() {
    let folder = tempfile::tempdir().unwrap();
    let paths = unpacked(folder.path());
    let file = paths.stage().join(format!("{:020}", SIZE - 1));
    let old = fs::read(&file).unwrap();
    let [stage] = stage::read_all(&paths).unwrap().try_into().unwrap();
    fs::remove_file(&file).unwrap();
    stage.write(&Disk::default(), &paths).unwrap();
    assert!(fs::read(&file).unwrap() == old);
}

#[test]
fn verdicts_are_written_and_signed_as_they_were() {
    let folder = tempfile::tempdir().unwrap();
    let paths = unpacked(folder.path());
    let key = log_key(&paths);
    let mut verdicts = 0;
    for bytes in old_leaves(&paths) {
        if let Leaf::Verdict(_) = Leaf::read(&bytes).unwrap() {
            let payload = leaf::verdict(&bytes).unwrap().to_payload();
            assert_eq!(String::from_utf8(Envelope::sign(payload, &key).into_bytes()).unwrap(), String::from_utf8(bytes).unwrap());
            verdicts += 1;
        }
    }
    assert_eq!(verdicts, 14);
}

#[test]
fn a_kept_drill_has_a_version_and_may_have_members_of_later_releases() {
    let folder = tempfile::tempdir().unwrap();
    let paths = unpacked(folder.path());
    let file = paths.drills().join(format!("{DRILL}.json"));
    let old = fs::read_to_string(&file).unwrap();
    let (writer, _) = open(&paths).unwrap();
    let store = writer.store();
    let opening = store.kept_drills().unwrap().remove(&Digest::from_hex(DRILL).unwrap()).unwrap();
    store.keep_drill(&opening).unwrap();
    let versioned = old.replacen('{', r#"{"format":"quorate-drill/1","#, 1);
    assert_eq!(fs::read_to_string(&file).unwrap(), versioned);

    fs::write(&file, versioned.replacen('{', r#"{"later":[1],"#, 1)).unwrap();
    assert_eq!(store.kept_drills().unwrap().into_values().collect::<Vec<_>>(), [opening]);
    fs::write(&file, versioned.replace("drill/1", "drill/2")).unwrap();
    assert!(matches!(store.kept_drills(), Err(KeepError::Format { path, .. }) if path == file));
}
