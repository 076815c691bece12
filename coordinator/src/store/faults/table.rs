//! The table of faults, over both kinds of store: each durable write fails, or fails after it has persisted.

use std::path::Path;

use quorate_gossip::Accepted;
use quorate_tests::services::{Postgres, S3};
use quorate_tlog::{Signer, TreeView};

use super::fixture::{Network, artifact, identical, inventory};
use super::{ORIGIN, door, held, open_as, rows_of, submit};
use crate::commands::check::check;
use crate::store::files::{Fault, Paths, Point, Publication};
use crate::store::index::Index;
use crate::store::shared::{Shared, SharedSection};
use crate::store::{LogKey, StoreError, Writer};

/// The write, its fault, and whether the item is there after recovery: in a folder, and in a shared store. There, leaves and root are
/// one transaction, and nothing is left to settle.
const TABLE: [(Point, Fault, bool, Option<bool>); 10] = [
    (Point::Stage, Fault::Failed, false, Some(false)),
    (Point::Stage, Fault::FailedButPersisted, true, Some(true)),
    (Point::Commit, Fault::Failed, true, Some(false)),
    (Point::Commit, Fault::FailedButPersisted, true, Some(true)),
    (Point::Publish, Fault::Failed, true, Some(true)),
    (Point::Publish, Fault::FailedButPersisted, true, Some(true)),
    (Point::Settle, Fault::Failed, true, None),
    (Point::Settle, Fault::FailedButPersisted, true, None),
    (Point::Fold, Fault::Failed, true, Some(true)),
    (Point::Fold, Fault::FailedButPersisted, true, Some(true)),
];

/// Runs one row. With `restart` the store is opened again, else the same process recovers. No witness answers.
fn run((point, fault, there): (Point, Fault, bool), restart: bool, open: impl Fn(&Path) -> Writer) {
    let folder = tempfile::tempdir().unwrap();
    let mut network = Network::new(1);
    let door = door(&network);
    let mut writer = open(folder.path());
    let name = format!("{point:?} {fault:?} restart {restart} {:?}", writer.store().paths().publication());
    let is_shared = writer.store().shared().is_some();
    let checked = |when| is_shared || check(&Paths::new(folder.path())).map_err(|error| panic!("{name} {when}: {error:#}")).is_ok();
    let click = artifact("click", "8.1.8", "");
    let [first, second, third] = [(); 3].map(|()| network.nodes[0].sign(&click, identical(&click)));
    submit(&mut writer, &door, std::slice::from_ref(&first)).unwrap();
    let before = writer.store().log().published().head;

    writer.store().disk.arm(point, fault);
    let is_later = matches!(point, Point::Settle | Point::Fold);
    assert_eq!(submit(&mut writer, &door, std::slice::from_ref(&second)).is_ok(), is_later, "{name}");
    if is_later {
        assert!(writer.keep_blobs(&[inventory()]).and_then(|_| writer.settle()).is_err(), "{name}");
    }
    if restart {
        drop(writer);
        checked("before recovery");
        writer = open(folder.path());
    } else {
        writer.recover().unwrap();
    }

    assert!(held(&writer, &first), "{name}: what was acknowledged is there");
    assert_eq!(held(&writer, &second), there, "{name}");
    let after = writer.store().log().published().head;
    let (old, proof) = TreeView::new(after, writer.store().log()).unwrap().consistency(before.size).unwrap();
    assert_eq!(old, before, "{name}: one root for one size");
    proof.verify(&old, &after).unwrap();
    let again = submit(&mut writer, &door, &[second.clone(), third.clone()]).unwrap();
    assert_eq!(again, [if there { Accepted::Duplicate } else { Accepted::New }, Accepted::New], "{name}");
    writer.settle().unwrap();
    drop(writer);
    checked("at the end");
}

fn in_a_folder(restart: bool) {
    for (point, fault, there, _) in TABLE {
        for publication in [Publication::AtOnce, Publication::Witnessed] {
            run((point, fault, there), restart, |folder| open_as(folder, publication).0);
        }
    }
}

#[test]
fn every_failed_write_is_settled_by_the_process_itself() {
    in_a_folder(false);
}

#[test]
fn every_failed_write_is_settled_by_a_restart() {
    in_a_folder(true);
}

fn section(postgres: &Postgres, s3: &S3, name: &str) -> SharedSection {
    toml::from_str(&format!("[postgres]\n{}[bucket]\n{}", postgres.database(name), s3.settings(name, s3.port))).unwrap()
}

fn sequencer(section: &SharedSection, paths: Paths) -> Writer {
    let key = LogKey { origin: ORIGIN.parse().unwrap(), signer: Signer::from_seed(ORIGIN.parse().unwrap(), &[7; 32]) };
    let shared = Shared::open(section).unwrap();
    let mut writer = Writer::open_shared(paths, key, &shared).unwrap();
    assert!(writer.take_over(&shared, None).unwrap());
    writer
}

#[test]
#[ignore = "foreign: PostgreSQL and MinIO"]
fn every_failed_write_to_a_shared_store_is_settled() {
    let (postgres, s3) = (Postgres::start(), S3::start("http"));
    let ways = [false, true].into_iter().flat_map(|restart| [(restart, Publication::AtOnce), (restart, Publication::Witnessed)]);
    let cases = ways.flat_map(|way| TABLE.into_iter().filter_map(move |(point, fault, _, there)| Some(((point, fault, there?), way))));
    for (number, (row, (restart, publication))) in cases.enumerate() {
        let section = section(&postgres, &s3, &format!("case{number}"));
        run(row, restart, |folder| sequencer(&section, Paths::new(folder).publishing(publication)));
    }
}

#[test]
#[ignore = "foreign: PostgreSQL and MinIO"]
fn both_stores_make_the_same_log_and_rows_and_only_the_swap_decides_who_signs() {
    let (postgres, s3, folder) = (Postgres::start(), S3::start("http"), tempfile::tempdir().unwrap());
    let section = section(&postgres, &s3, "same");
    let mut network = Network::new(3);
    let door = door(&network);
    let mut writers = [open_as(folder.path(), Publication::AtOnce).0, sequencer(&section, Paths::new(folder.path().join("front")))];
    for round in 0..4 {
        let about: Vec<_> = (0..50).map(|n| artifact("package", &format!("{round}.{n}"), "")).collect();
        let (mut items, mut evidence) = (Vec::new(), vec![inventory()]);
        for node in &mut network.nodes {
            items.extend(about.iter().map(|about| node.sign(about, identical(about))));
            evidence.extend(about.iter().take(5).map(|about| node.provenance(about)));
        }
        for writer in &mut writers {
            let offer = |index: &Index| {
                let mut batch = writer.batch_on(index);
                for item in &items {
                    drop(batch.offer(door.check(item.clone(), network.now).unwrap()));
                }
                batch.into_parts()
            };
            let parts = offer(&writer.store().prepared(|index| drop(offer(index))).unwrap());
            let durable = writer.commit(parts).unwrap();
            writer.publish(vec![durable]).unwrap();
            assert!(writer.keep_blobs(&evidence).unwrap().iter().all(Result::is_ok));
        }
    }
    let [embedded, mut shared] = writers;
    assert!(rows_of(&embedded) == rows_of(&shared));
    let note = shared.store().log().published().note.clone();
    assert_eq!(embedded.store().log().published().note, note);

    // The lease is untouched, and only the root differs.
    postgres.sql("same", "update quorate_register set root = sha256(root)");
    let late = artifact("late", "1", "");
    let refused = submit(&mut shared, &door, &[network.nodes[0].sign(&late, identical(&late))]);
    assert!(matches!(refused, Err(StoreError::Commit(_))) && matches!(shared.recover(), Err(StoreError::Resume(_))));
    assert!(rows_of(&embedded) == rows_of(&shared));
    assert_eq!((&shared.note, shared.store().shared().unwrap().bucket.get("log/checkpoint").unwrap()), (&note, Some(note.clone())));
}
