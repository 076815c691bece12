//! The continuous backup with the real `quorate log mirror`: the loss of a disk under load, the alert, and revocations after a restore.
#![expect(clippy::unwrap_used, reason = "tests")]

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use axum::http::StatusCode;
use quorate_proto::verified::FeedItem;
use quorate_proto::{ArtifactId, Digest};
use quorate_tests::services::{Postgres, S3, free_port, shared};
use quorate_tlog::{Checkpoint, TreeHead};
use serde_json::json;

use crate::alerts::inbox::{Inbox, configure};
use crate::fixture::{Network, Node, artifact, backdoored, identical, now};
use crate::harness::{Place, Running, client};
use crate::joining::{invite, post, request};
use crate::shared::{command, config_of, text, until};

/// A coordinator's machine, and another one for its backups.
struct Machines {
    place: Place,
    network: Network,
    address: String,
    elsewhere: tempfile::TempDir,
}

/// A running `quorate log mirror --follow`. Killed when dropped.
struct Follower(Child);

impl Drop for Follower {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

impl Machines {
    /// The coordinator keeps its port through restarts. It has no mesh, so a restored one waits for no peers.
    fn new() -> Self {
        let network = Network::new(1);
        let place = Place::new(&network.policy(1));
        let listen = format!("127.0.0.1:{}", free_port());
        let config = fs::read_to_string(config_of(&place)).unwrap();
        fs::write(config_of(&place), config.split("[mesh]").next().unwrap().replace("127.0.0.1:0", &listen)).unwrap();
        let elsewhere = tempfile::tempdir().unwrap();
        let policy = format!("{}\n[log]\norigin = \"quorate.example/test\"\nkey = \"{}\"\n", network.policy(1), place.vkey);
        fs::write(elsewhere.path().join("policy.toml"), policy).unwrap();
        Self { place, network, address: format!("http://{listen}"), elsewhere }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.elsewhere.path().join(name)
    }

    fn enable(&self, options: &str) {
        fs::write(self.path("token"), command(&self.place, &format!("backup enable{options}")).unwrap()).unwrap();
    }

    fn mirror(&self, options: &[&str]) -> Command {
        let programs = Path::new(env!("CARGO_BIN_EXE_quorate-coordinator")).parent().unwrap();
        let mut command = Command::new(quorate_tests::programs::program(programs, "quorate"));
        command.args(["mirror", "log", "--policy", "policy.toml", "--server", &self.address]).args(options);
        command.current_dir(self.elsewhere.path()).stdout(Stdio::null());
        command
    }

    fn follow(&self) -> Follower {
        Follower(self.mirror(&["--follow", "--token-file", "token"]).spawn().unwrap())
    }

    fn copied_head(&self) -> Option<TreeHead> {
        Some(*Checkpoint::open(&fs::read(self.path("log/checkpoint")).ok()?, &self.place.vkey).unwrap().head())
    }

    /// Backs up the configuration and the data folder. The coordinator must not be writing.
    fn back_up_files(&self) {
        shell(&format!("cp -a {} {}", self.place.folder.path().display(), self.path("files").display()));
    }

    /// Loses the coordinator's disk, puts back the older files, and runs the commands of the manual.
    fn restore(&self) {
        let top = self.place.folder.path().display();
        shell(&format!("rm -rf {top}; cp -a {} {top}", self.path("files").display()));
        let manual = include_str!("../../../docs/backup.md");
        let steps = manual.split("```").find(|block| block.contains("rm -rf log index")).unwrap();
        let steps = steps.replace("/var/lib/quorate-coordinator", self.place.data().to_str().unwrap());
        shell(&steps.replace("/srv/log", self.path("log").to_str().unwrap()));
    }

    fn results(&mut self, name: &str, count: usize) -> Vec<FeedItem> {
        let files = (0..count).map(|number| artifact(name, &format!("1.{number}"), ""));
        files.map(|file| self.network.nodes[0].sign(&file, identical(&file))).collect()
    }

    async fn flag(&mut self, running: &mut Running, name: &str) -> ArtifactId {
        let file = artifact(name, "1", "");
        running.submit(&[self.network.nodes[0].sign(&file, backdoored(&file, None))]).await.unwrap();
        running.await_state(&file.digest, "suspect").await;
        file
    }
}

fn shell(script: &str) {
    assert!(Command::new("sh").args(["-ec", script]).status().unwrap().success(), "{script}");
}

async fn metric(running: &Running, name: &str) -> Option<u64> {
    let metrics = String::from_utf8(running.get("/metrics").await.1).unwrap();
    metrics.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.parse().ok())
}

async fn missed_checkpoints(running: &Running) -> u64 {
    metric(running, "quorate_backup_missed_checkpoints_total").await.unwrap()
}

async fn await_backup(running: &Running) {
    until("the backup is current", async || metric(running, "quorate_backup_lag_entries").await == Some(0)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_coordinator_that_loses_its_disk_under_load_continues_the_same_log() {
    let mut machines = Machines::new();
    machines.enable("");
    machines.back_up_files();
    // The backup starts during an outage, and is killed while it copies.
    let mut follower = machines.follow();
    let mut running = machines.place.start().await;
    let items = machines.results("load", 300);
    let (early, late) = items.split_at(240);
    for batch in early.chunks(80) {
        running.submit(batch).await.unwrap();
        drop(follower);
        assert_ne!(machines.mirror(&["--check"]).status().unwrap().code(), Some(1));
        follower = machines.follow();
    }
    let mut missed = missed_checkpoints(&running).await;
    await_backup(&running).await;

    let mut seen = running.head().await;
    for batch in late.chunks(10) {
        running.submit(batch).await.unwrap();
        // On a busy machine the backup can be too slow. It then has to catch up, and the coordinator must have counted that.
        let head = running.head().await;
        if machines.copied_head().unwrap().size < head.size {
            let before = std::mem::replace(&mut missed, missed_checkpoints(&running).await);
            assert!(missed > before, "a checkpoint was published without waiting for the backup");
            await_backup(&running).await;
        }
        seen = head;
    }
    let leaves = running.leaves(seen.size).await;
    running.kill();
    drop(follower);
    let copied = machines.copied_head().unwrap();
    assert!(copied.size >= seen.size);
    assert!(!machines.path("log/tile/entries/000.p").exists(), "partial bundles do not pile up");
    // What a backup leaves if it is killed between a bundle and its checkpoint.
    let leftover = format!("log/tile/entries/{:03}", copied.size / 256);
    fs::write(machines.path(&leftover), "unconfirmed").unwrap();

    machines.restore();
    let _follower = machines.follow();
    let mut running = machines.place.start().await;
    assert!(fs::read(machines.place.data().join(leftover)).ok().is_none_or(|bytes| bytes != b"unconfirmed"));
    assert_eq!(running.leaves(seen.size).await, leaves);
    running.submit(late).await.unwrap();
    machines.flag(&mut running, "after").await;
    until("the backup follows the restored log", async || machines.copied_head() == Some(running.head().await)).await;
    assert!(machines.copied_head().unwrap().size > copied.size);
    assert_eq!(text(&running, "/readyz").await, "ready");
    running.stop();
    machines.place.check().unwrap();
    assert!(machines.mirror(&["--check"]).status().unwrap().success());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dead_backup_raises_an_alert_that_only_the_backup_can_end() {
    let mut machines = Machines::new();
    let mut team = Inbox::open(StatusCode::OK).await;
    configure(&machines.place, &format!("[[alerts.webhook]]\nname = \"team\"\nurl = \"{}\"\n", team.url));
    let mut running = machines.place.start().await;
    assert_eq!(metric(&running, "quorate_backup_lag_seconds").await, None);
    machines.enable("");
    let follower = machines.follow();
    await_backup(&running).await;
    let second = machines.mirror(&[]).output().unwrap();
    assert!(String::from_utf8_lossy(&second.stderr).contains("another `quorate log mirror` is writing"));
    drop(follower);
    machines.enable(" --alert-after 3");

    // The log is idle, so only the backup's silence shows that it has died.
    let alert = team.next().await;
    alert.verify(&machines.place, "team");
    assert_eq!(alert.json()["type"], "backup.lagging");
    let head = running.head().await;
    let list = Digest::of(&running.get("/access-list").await.1);
    let report = json!({"size": head.size, "root": Digest::from_bytes(*head.root.as_bytes()), "accessList": list});
    let url = format!("{}/api/v1/backup", running.http);
    for request in [client().post(&url), client().post(&url).bearer_auth("0".repeat(64))] {
        assert_eq!(request.json(&report).send().await.unwrap().status(), 403);
    }
    assert_eq!(running.get("/api/v1/backup/tile/entries/000.p/1").await.0, 403);
    assert!(machines.mirror(&[]).status().unwrap().success(), "a public mirror is not the backup");

    machines.flag(&mut running, "meanwhile").await;
    assert_eq!(team.next().await.json()["type"], "verdict.published");
    let (status, said) = running.get("/readyz").await;
    assert!(status == 200 && said.starts_with(b"the backup of the log is behind"));
    assert_eq!(metric(&running, "quorate_problem{part=\"backup\"}").await, Some(1));
    assert!(metric(&running, "quorate_backup_lag_entries").await.unwrap() >= 2);
    assert!(missed_checkpoints(&running).await >= 1);

    let _follower = machines.follow();
    assert_eq!(team.next().await.json()["type"], "backup.recovered");
}

#[tokio::test(flavor = "multi_thread")]
async fn removed_receivers_and_withdrawn_invitations_stay_so_after_a_restore() {
    let mut machines = Machines::new();
    let mut kept = Inbox::open(StatusCode::OK).await;
    let mut former = Inbox::open(StatusCode::OK).await;
    let config = fs::read_to_string(config_of(&machines.place)).unwrap();
    configure(&machines.place, &format!("[[alerts.webhook]]\nname = \"configured\"\nurl = \"{}\"\n", former.url));
    for (name, url) in [("kept", &kept.url), ("removed", &former.url), ("moved", &former.url)] {
        command(&machines.place, &format!("receiver add {name} --url {url}")).unwrap();
    }
    let [open, withdrawn] = ["open", "withdrawn"].map(|name| invite(&machines.place, &["--name", name]).token);
    machines.enable("");
    machines.place.start().await.stop();
    machines.back_up_files();

    fs::write(config_of(&machines.place), config).unwrap();
    let running = machines.place.start().await;
    let follower = machines.follow();
    await_backup(&running).await;
    command(&machines.place, "receiver remove removed").unwrap();
    command(&machines.place, &format!("receiver add moved --url {}/new", kept.url)).unwrap();
    command(&machines.place, "invitations withdraw withdrawn").unwrap();
    // The commands have waited for the backup.
    drop((running, follower));
    let list = fs::read_to_string(machines.path("log/access-list")).unwrap();
    assert!(list.lines().skip(2).all(|line| line.parse::<Digest>().is_ok()), "{list}");

    machines.restore();
    let mut running = machines.place.start().await;
    let receivers = command(&machines.place, "receiver list").unwrap();
    let listed: Vec<_> = receivers.lines().map(|line| (line.split(':').next().unwrap(), line.contains("disabled"))).collect();
    assert_eq!(listed, [("configured", true), ("kept", false), ("moved", true)]);
    let flagged = machines.flag(&mut running, "hijacked").await;
    assert_eq!(kept.next().await.json()["data"]["digest"], json!(flagged.digest));
    let (status, said) = post(&running.http, &request(&Node::new(7, 7, now()), "withdrawn", withdrawn)).await.unwrap();
    assert!(status == 403 && said.contains("withdrawn"), "{status} {said}");
    let (status, said) = post(&running.http, &request(&Node::new(8, 8, now()), "open", open)).await.unwrap();
    assert!([200, 202].contains(&status), "{status} {said}");
    running.stop();
    assert!(former.rest().is_empty());

    // A copy without the list gives nobody access, until the owner says so.
    fs::remove_file(machines.path("log/access-list")).unwrap();
    machines.restore();
    let _running = machines.place.start().await;
    assert_eq!(command(&machines.place, "receiver list").unwrap().matches("disabled").count(), 4);
    assert!(!command(&machines.place, "invitations list").unwrap().contains("open until"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_public_copy_follows_the_log_and_an_enabled_receiver_gets_what_it_missed() {
    let mut machines = Machines::new();
    let mut team = Inbox::open(StatusCode::OK).await;
    command(&machines.place, &format!("receiver add team --url {}", team.url)).unwrap();
    machines.place.start().await.stop();
    machines.back_up_files();
    let follower = Follower(machines.mirror(&["--follow"]).spawn().unwrap());
    let mut running = machines.place.start().await;
    let flagged = machines.flag(&mut running, "hijacked").await;
    team.next().await;
    let head = running.head().await;
    until("the copy is current", async || machines.copied_head() == Some(head) && machines.path("log/access-list").exists()).await;
    drop((running, follower));

    fs::write(machines.path("log/access-list"), "damaged").unwrap();
    machines.restore();
    let running = machines.place.start().await;
    let attempts = "quorate_alert_failed_attempts{receiver=\"team\"}";
    until("monitoring shows the disabled receiver", async || metric(&running, attempts).await > Some(1)).await;
    assert!(team.rest().is_empty());
    assert_eq!(command(&machines.place, "receiver enable team").unwrap(), "enabled `team`\n");
    assert_eq!(team.next().await.json()["data"]["digest"], json!(flagged.digest));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "foreign: PostgreSQL and MinIO"]
async fn an_older_database_brings_back_no_receiver_and_no_invitation() {
    let postgres = Postgres::start();
    let s3 = S3::start("http");
    let place = Machines::new().place;
    configure(&place, &shared(&postgres.database("quorate"), &s3.settings("log", s3.port)));
    let running = place.start().await;
    for name in ["kept", "removed"] {
        command(&place, &format!("receiver add {name} --mail {name}@quorate.example")).unwrap();
    }
    let withdrawn = invite(&place, &["--name", "withdrawn"]).token;
    postgres.back_up("quorate");
    // The log does not grow, so only the access list shows that the dump is old.
    command(&place, "receiver remove removed").unwrap();
    command(&place, "invitations withdraw withdrawn").unwrap();
    running.stop();

    postgres.restore("quorate");
    let running = place.start().await;
    until("the coordinator is ready", async || text(&running, "/readyz").await == "ready").await;
    let (status, said) = post(&running.http, &request(&Node::new(7, 7, now()), "withdrawn", withdrawn)).await.unwrap();
    assert!(status == 403 && said.contains("withdrawn"), "{status} {said}");
    assert_eq!(command(&place, "receiver list").unwrap(), "kept: mail to kept@quorate.example\n");
    assert!(command(&place, "backup enable").unwrap_err().contains("in a bucket"));
}
