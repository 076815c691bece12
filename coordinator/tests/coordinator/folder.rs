//! The data folder of a running coordinator: what starts and stops leave in it, and how a damaged index is repaired.
#![expect(clippy::unwrap_used, reason = "tests")]

use std::fs::{self, OpenOptions};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use crate::fixture::{Network, artifact, identical};
use crate::harness::{PATIENCE, Place, binary};

fn names(folder: &Path) -> Vec<String> {
    let mut names: Vec<_> = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    names.sort();
    names
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_start_warns_of_nothing_and_a_clean_stop_leaves_only_data() {
    let place = Place::new(&Network::new(1).policy(1));
    for start in ["first", "second"] {
        let running = place.start().await;
        assert!(place.data().join("drills/socket").exists());
        running.stop();
        let stored = [
            "LOCK",
            "access-list",
            "drills",
            "format",
            "index",
            "log",
            "log.key",
            "log.vkey",
            "logs-comparisons",
            "mesh.key",
            "peers",
            "stage",
        ];
        let held = names(&place.data());
        assert!(held.iter().all(|name| stored.contains(&name.as_str())), "{start} start: {held:?}");
        assert_eq!(names(&place.data().join("drills")), [""; 0], "{start} start");
        let said = fs::read_to_string(place.folder.path().join("stderr")).unwrap();
        assert!(!said.contains("WARN") && !said.contains("ERROR"), "{start} start: {said}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_newer_data_folder_is_refused_by_name_and_stays_as_it_is() {
    let place = Place::new(&Network::new(1).policy(1));
    place.start().await.stop();
    let format = place.data().join("format");
    fs::write(&format, "quorate-coordinator-data/7\n").unwrap();
    let before = names(&place.data());
    let config = place.folder.path().join("coordinator.toml");
    let started = binary().args(["run", "--config"]).arg(config).output().unwrap();
    for (code, said) in [(started.status.code(), String::from_utf8(started.stderr).unwrap()), (Some(2), place.check().unwrap_err())] {
        assert_eq!(code, Some(2), "{said}");
        for part in [format.to_str().unwrap(), "quorate-coordinator-data/7", "quorate-coordinator-data/5", "run the newer release"] {
            assert!(said.contains(part), "no `{part}` in: {said}");
        }
    }
    assert_eq!(names(&place.data()), before);
}

/// Flips a byte in each block of the largest file of index rows, which the coordinator has open.
fn damage(data: &Path) {
    let files = fs::read_dir(data.join("index/rows-0/keyspaces/1/tables")).unwrap().map(|entry| entry.unwrap().path());
    let file: PathBuf = files.max_by_key(|path| fs::metadata(path).unwrap().len()).unwrap();
    let mut bytes = fs::read(&file).unwrap();
    (100..bytes.len()).step_by(2_000).for_each(|at| bytes[at] ^= 0x10);
    OpenOptions::new().write(true).open(file).unwrap().write_all(&bytes).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_running_coordinator_repairs_its_index_and_says_so_until_it_is_whole() {
    let mut network = Network::new(1);
    let place = Place::new(&network.policy(1));
    let mut running = place.start().await;
    // The index needs more blocks than the coordinator's background tasks read into the cache.
    let about: Vec<_> = (0..400).map(|n| artifact("package", &format!("1.{n}"), "")).collect();
    let items: Vec<_> = about.iter().map(|about| network.nodes[0].sign(about, identical(about))).collect();
    running.submit(&items).await.unwrap();
    for about in &about {
        running.await_state(&about.digest, "reproduced").await;
    }
    running.stop();
    // Rows that are derived again are in one table.
    fs::remove_dir_all(place.data().join("index")).unwrap();
    let mut running = place.start().await;
    running.quiet().await;
    let question = "/api/v1/affected?tool=flit-core&limit=1000";
    let (_, whole) = running.json(question).await;
    assert_eq!(whole["affected"].as_array().unwrap().len(), 400);

    // After a start the blocks of the answer are in no cache.
    running.stop();
    let running = place.start().await;
    damage(&place.data());
    let until = Instant::now() + PATIENCE;
    let (mut failures, mut health) = (0, None);
    loop {
        let (status, said) = running.json(question).await;
        if status == 200 {
            assert_eq!(said["affected"], whole["affected"]);
            break;
        }
        assert_eq!((status, said["error"].as_str()), (503, Some("unavailable")));
        // The question failed before and after this look, so the index was damaged all the time.
        assert!(health.is_none_or(|health| health == 503), "healthy with a damaged index");
        assert!(Instant::now() < until, "the index is not repaired");
        failures += 1;
        health = Some(running.get("/healthz").await.0);
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    assert!(failures > 0, "nothing was damaged");
    assert_eq!(running.get("/healthz").await, (200, b"ok".to_vec()));
    for about in &about {
        running.await_state(&about.digest, "reproduced").await;
    }
    running.stop();
    place.check().unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn partial_tiles_of_older_checkpoints_stay_until_the_full_one_exists() {
    let mut network = Network::new(1);
    let place = Place::new(&network.policy(1));
    let widths = |kind: &str| names(&place.data().join(format!("log/tile/{kind}/000.p")));
    let mut sizes = Vec::new();
    for results in [1, 3, 300] {
        let mut running = place.start().await;
        let about: Vec<_> = (0..results).map(|n| artifact("package", &format!("{results}.{n}"), "")).collect();
        let items: Vec<_> = about.iter().map(|about| network.nodes[0].sign(about, identical(about))).collect();
        running.submit(&items).await.unwrap();
        for about in &about {
            running.await_state(&about.digest, "reproduced").await;
        }
        sizes.push(running.quiet().await.size.to_string());
        running.stop();
        for kind in ["0", "entries"] {
            let held = widths(kind);
            let expected = if results == 300 { &[][..] } else { sizes.as_slice() };
            assert!(expected.iter().all(|size| held.contains(size)) && (results < 300 || held.is_empty()), "{kind}: {held:?}");
        }
    }
    place.check().unwrap();
}
