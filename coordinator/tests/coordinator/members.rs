//! What a change of the operators costs, and when a coordinator may sign it.
#![expect(clippy::unwrap_used, reason = "tests")]

use std::fs;
use std::time::{Duration, Instant};

use quorate_proto::Digest;

use crate::declarations::{advises, declare, person};
use crate::fixture::{Network, artifact, identical};
use crate::harness::{PATIENCE, Place, Running, binary};

async fn await_line(place: &Place, words: &str) {
    let began = Instant::now();
    while !fs::read_to_string(place.folder.path().join("stderr")).unwrap().contains(words) {
        assert!(began.elapsed() < PATIENCE, "{words}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

async fn logged_at(running: &Running, digest: &Digest, state: &str) -> u64 {
    running.await_state(digest, state).await["logIndex"].as_u64().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_of_operators_logs_only_the_verdicts_that_it_changes() {
    let mut network = Network::new(3);
    let (three, path) = (network.policy(2), |place: &Place| place.folder.path().join("policy.toml"));
    let place = Place::new(&three);
    let (kept, changed) = (artifact("kept", "1", ""), artifact("changed", "1", ""));
    let votes = [(0, &kept), (1, &kept), (0, &changed), (2, &changed)];
    let mut running = place.start().await;
    running.submit(&votes.map(|(node, about)| network.nodes[node].sign(about, identical(about)))).await.unwrap();
    let before = logged_at(&running, &kept.digest, "reproduced").await;
    running.await_state(&changed.digest, "reproduced").await;
    let size = running.quiet().await.size;
    running.stop();

    let policy = quorate_tally::Policy::parse(&three).unwrap();
    let name = policy.name_of(&network.nodes[2].root.operator_id());
    let remove =
        |name: &str| binary().args(["remove", name, "--config"]).arg(place.folder.path().join("coordinator.toml")).output().unwrap();
    assert!(String::from_utf8(remove("nobody").stderr).unwrap().contains("has no operator `nobody`"));
    assert!(remove(&name).status.success());
    let mut running = place.start().await;
    running.await_state(&changed.digest, "pending").await;
    assert_eq!((running.quiet().await.size, logged_at(&running, &kept.digest, "reproduced").await), (size + 2, before));
    assert_eq!(running.get(&format!("/api/v1/policy?digest={}", policy.digest())).await, (200, three.clone().into_bytes()));
    running.stop();

    // Nodes follow the last policy of the log, so an earlier one is logged again.
    fs::write(path(&place), &three).unwrap();
    let mut running = place.start().await;
    running.await_state(&changed.digest, "reproduced").await;
    assert_eq!(running.quiet().await.size, size + 4);
    running.stop();
    place.check().unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_signed_until_somebody_has_answered_or_the_owner_says_alone() {
    let network = Network::new(2);
    let place = Place::new(&network.policy(1));
    let (config, mirror) = (place.folder.path().join("coordinator.toml"), place.folder.path().join("mirror"));
    let checkpoint = || fs::read(place.data().join("log/checkpoint")).unwrap();
    let mut running = place.start().await;
    let size = running.quiet().await.size;
    running.stop();
    let first = checkpoint();
    let backup = place.folder.path().join("backup");
    assert!(std::process::Command::new("cp").arg("-a").args([&place.data(), &backup]).status().unwrap().success());

    // A newer policy, a peer that is gone, and a mirror that has nothing yet.
    let signer = format!("[[person]]\nname = \"incidents\"\nkey = \"{}\"\nmay = [\"advise\"]", person().signer_id());
    fs::write(place.folder.path().join("policy.toml"), format!("{}\n{signer}\n", network.policy(2))).unwrap();
    let others = format!("mirrors = [{:?}]\n[mesh]\nbootstrap = [\"/ip4/127.0.0.1/tcp/1\"]", mirror.display().to_string());
    fs::write(&config, fs::read_to_string(&config).unwrap().replace("[mesh]", &others)).unwrap();
    let mut running = place.start().await;
    await_line(&place, "nothing is signed").await;
    let (status, said) = running.get("/readyz").await;
    assert!(status == 200 && String::from_utf8(said).unwrap().contains("--alone"));
    assert_eq!((running.head().await.size, running.get("/").await.0), (size, 200));
    let (status, refusal) = declare(&running, &advises(&person(), &artifact("a", "1", ""))).await;
    assert!(status == 503 && refusal.to_string().contains("waits for a peer") && refusal.to_string().contains("--alone"), "{refusal}");
    running.stop();
    assert_eq!(checkpoint(), first);

    let mut running = place.start_with(&["--alone"]).await;
    assert_eq!((running.get("/readyz").await.1, running.head().await.size), (b"ready".to_vec(), size + 1));
    running.stop();
    fs::create_dir(&mirror).unwrap();
    fs::write(mirror.join("checkpoint"), checkpoint()).unwrap();
    let (running, began) = (place.start().await, Instant::now());
    while running.get("/readyz").await.1 != b"ready" {
        assert!(began.elapsed() < PATIENCE, "the mirror has confirmed the folder");
    }
    running.stop();

    fs::remove_dir_all(place.data()).unwrap();
    fs::rename(backup, place.data()).unwrap();
    let ended = binary().args(["run", "--config"]).arg(&config).output().unwrap();
    assert!(ended.status.code() == Some(2) && String::from_utf8_lossy(&ended.stderr).contains("it is an old copy"), "{ended:?}");
    assert_eq!(checkpoint(), first);
}
