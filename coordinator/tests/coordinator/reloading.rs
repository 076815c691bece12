//! Operators and reviewers change while the coordinator runs: no listener or connection closes, and every request is answered.
#![expect(clippy::unwrap_used, reason = "tests")]

use std::fs;
use std::time::Duration;

use axum::http::StatusCode;
use futures::future::join_all;
use quorate_proto::api::submit_outcome::Status as Outcome;
use quorate_proto::declaration::Declaration;
use quorate_proto::{ArtifactId, SecretKey};
use quorate_tally::Policy;
use quorate_tests::services::{Postgres, S3, shared};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

use crate::alerts::inbox::{Inbox, configure};
use crate::declarations::declare;
use crate::fixture::{Network, Node, artifact, identical};
use crate::harness::{PATIENCE, Place, Running, client};
use crate::joining::{invite, join, request};
use crate::shared::{command, config_of, front_end, sequences, text, until};

/// A policy without operators, as `setup` writes it.
const EMPTY: &str = "version = 6\nthreshold = \"majority\"\n";

/// Asks for `/healthz` again and again on one connection, which a restart would close.
struct Probe {
    stop: oneshot::Sender<()>,
    asking: JoinHandle<()>,
}

impl Probe {
    async fn start(running: &Running) -> Self {
        let mut stream = TcpStream::connect(running.http.trim_start_matches("http://")).await.unwrap();
        let (stop, mut stopped) = oneshot::channel();
        let asking = tokio::spawn(async move {
            loop {
                let is_last = stopped.try_recv().is_ok();
                stream.write_all(b"GET /healthz HTTP/1.1\r\nhost: q\r\n\r\n").await.unwrap();
                let mut answer = Vec::new();
                while !answer.ends_with(b"\r\n\r\nok") {
                    answer.push(stream.read_u8().await.unwrap());
                }
                assert!(answer.starts_with(b"HTTP/1.1 200 "));
                if is_last {
                    return;
                }
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        });
        Self { stop, asking }
    }

    async fn assert_always_answered(self) {
        self.stop.send(()).unwrap();
        tokio::time::timeout(PATIENCE, self.asking).await.unwrap().unwrap();
    }
}

/// Lets all nodes join at the same time, spread over these front ends.
async fn join_together(place: &Place, front_ends: &[&Running], nodes: &[Node]) {
    let requests: Vec<_> = nodes.iter().map(|node| request(node, &node.name, invite(place, &[]).token)).collect();
    let joins = requests.iter().zip(front_ends.iter().cycle()).map(|(request, running)| join(running, request));
    for (node, joined) in nodes.iter().zip(join_all(joins).await) {
        assert!(Policy::parse(&joined.policy).unwrap().enrolled().contains(&node.root.operator_id()));
    }
    let before = command(place, "policy").unwrap();
    assert_eq!(join(front_ends[0], &requests[0]).await.policy, before, "a repeated join changes nothing");
}

async fn await_operators(running: &Running, count: usize) {
    let has_them = async || Policy::parse(&text(running, "/api/v1/policy").await).unwrap().size() == count;
    until("the policy is in force", has_them).await;
}

async fn vote(running: &mut Running, node: &mut Node, file: &ArtifactId) -> Outcome {
    running.submit(&[node.sign(file, identical(file))]).await.unwrap()[0].status()
}

#[tokio::test(flavor = "multi_thread")]
async fn operators_join_at_the_same_time_and_leave_without_a_restart() {
    let mut network = Network::new(6);
    let place = Place::new(EMPTY);
    let mut running = place.start().await;
    let probe = Probe::start(&running).await;
    join_together(&place, &[&running], &network.nodes[..3]).await;
    let file = artifact("click", "1", "");
    for node in &mut network.nodes[..2] {
        assert_eq!(vote(&mut running, node, &file).await, Outcome::Accepted);
    }
    running.await_state(&file.digest, "reproduced").await;

    join_together(&place, &[&running], &network.nodes[3..]).await;
    await_operators(&running, 6).await;
    let later = artifact("click", "2", "");
    for node in &mut network.nodes[2..] {
        assert_eq!(vote(&mut running, node, &later).await, Outcome::Accepted);
    }
    running.await_state(&later.digest, "reproduced").await;
    running.await_state(&file.digest, "reproduced").await;

    command(&place, "remove alpha").unwrap();
    await_operators(&running, 5).await;
    running.await_state(&file.digest, "pending").await;
    assert_eq!(vote(&mut running, &mut network.nodes[0], &later).await, Outcome::Rejected, "although its certificate is cached");
    assert!(running.json("/api/v1/network").await.1["proof"].is_string(), "the policy is the last one of the log");
    assert!(text(&running, "/metrics").await.contains("\nquorate_log_size "));
    probe.assert_always_answered().await;
    running.stop();
    place.check().unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn an_edited_policy_file_takes_effect_unless_it_is_invalid() {
    let mut network = Network::new(1);
    let policy = network.policy(1);
    let place = Place::new(&policy);
    let edit = |policy: &str| fs::write(place.folder.path().join("policy.toml"), policy).unwrap();
    let mut inbox = Inbox::open(StatusCode::OK).await;
    configure(&place, &format!("[[alerts.webhook]]\nname = \"team\"\nurl = \"{}\"\n", inbox.url));
    let mut running = place.start().await;
    let probe = Probe::start(&running).await;
    let mut stream = client().get(format!("{}/api/v1/watch?advisories=true", running.http)).send().await.unwrap();
    let file = artifact("click", "1", "");
    let reviewer = SecretKey::from_seed(&[60; 32]);
    let advisory = |id| Declaration::Advisory(quorate_tests::advisory(reviewer.signer_id(), id, file.digest)).sign(&reviewer).unwrap();
    assert_eq!(declare(&running, advisory("A-1").bytes()).await.0, 403);

    edit("version = 1\nthresh");
    until("the file is refused", async || text(&running, "/readyz").await.contains("the previous policy stays in force")).await;
    assert_eq!(vote(&mut running, &mut network.nodes[0], &file).await, Outcome::Accepted);
    running.await_state(&file.digest, "reproduced").await;
    assert_eq!(text(&running, "/api/v1/policy").await, policy);

    let person = format!("[[person]]\nname = \"reviewer\"\nkey = \"{}\"\nmay = [\"advise\"]\n", reviewer.signer_id());
    edit(&format!("{policy}{person}[[advisory]]\nid = \"P-1\"\npackage = \"pkg:pypi/squatter\"\nreason = \"a look-alike\"\n"));
    until("the reviewer is heard", async || declare(&running, advisory("A-1").bytes()).await.0 == 200).await;
    running.await_state(&file.digest, "compromised").await;
    assert_eq!(text(&running, "/readyz").await, "ready");
    assert!(inbox.next().await.json().to_string().contains("P-1"));
    let mut events = String::new();
    while !(events.contains("P-1") && events.contains("A-1")) {
        let chunk = tokio::time::timeout(PATIENCE, stream.chunk()).await.unwrap().unwrap().expect("the stream stays open");
        events.push_str(&String::from_utf8_lossy(&chunk));
    }

    edit(&policy);
    running.await_state(&file.digest, "reproduced").await;
    await_policy(&running, &policy).await;
    assert_eq!(declare(&running, advisory("A-2").bytes()).await.0, 403);
    probe.assert_always_answered().await;
    running.stop();
    place.check().unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn an_advisory_logs_only_the_verdict_that_it_changes_also_after_a_restart_with_plain_bundles() {
    let mut network = Network::new(1);
    let mut policy = network.policy(1);
    let place = Place::new(&policy);
    let plain = fs::read_to_string(config_of(&place)).unwrap();
    fs::write(config_of(&place), plain.replace("[log]\n", "[log]\ncompress = true\n")).unwrap();
    let mut running = place.start().await;
    let files: Vec<_> = (0..300).map(|number| artifact(&format!("p{number}"), "1", "")).collect();
    running.submit(&files.iter().map(|file| network.nodes[0].sign(file, identical(file))).collect::<Vec<_>>()).await.unwrap();
    running.await_state(&files[299].digest, "reproduced").await;
    let bundle = running.get("/tile/entries/000").await;
    for (number, restarts) in [(299, false), (298, true)] {
        let size = running.quiet().await.size;
        policy = format!("{policy}[[advisory]]\nid = 'P-{number}'\npackage = 'pkg:pypi/p{number}'\nreason = 'a test'\n");
        if restarts {
            running.kill();
            // Earlier releases have stored their bundles like this.
            let path = place.data().join("log/tile/entries/000");
            assert!(std::process::Command::new("gzip").arg("-d").arg(path.with_extension("gz")).status().unwrap().success());
            assert_eq!(fs::read(path).unwrap(), bundle.1);
        }
        fs::write(place.folder.path().join("policy.toml"), &policy).unwrap();
        running = if restarts { place.start().await } else { running };
        running.await_state(&files[number].digest, "compromised").await;
        assert_eq!(running.quiet().await.size, size + 2, "the policy and one verdict");
    }
    assert_eq!(running.get("/tile/entries/000").await, bundle);
    running.stop();
    place.check().unwrap();
}

async fn await_policy(running: &Running, policy: &str) {
    until("the policy is in force", async || text(running, "/api/v1/policy").await == policy).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "foreign: PostgreSQL and MinIO"]
async fn operators_join_at_two_front_ends_at_the_same_time_and_the_sequencer_stays() {
    let postgres = Postgres::start();
    let s3 = S3::start("http");
    let section = shared(&postgres.database("quorate"), &s3.settings("log", s3.port));
    let mut network = Network::new(6);
    let first = Place::new(&Network::new(1).policy(1).replace("version = 1\nthreshold = 1\n", EMPTY));
    let places = [front_end(&first, &section), front_end(&first, &section)];
    let sequencer = places[0].start().await;
    until("the first one sequences", async || sequences(&sequencer).await).await;
    let mut follower = places[1].start().await;
    until("the second one follows", async || text(&follower, "/readyz").await == "ready").await;
    let probes = [Probe::start(&sequencer).await, Probe::start(&follower).await];

    join_together(&places[0], &[&sequencer, &follower], &network.nodes[1..]).await;
    command(&places[1], "remove alpha").unwrap();
    let policy = command(&places[0], "policy").unwrap();
    await_policy(&sequencer, &policy).await;
    await_policy(&follower, &policy).await;
    let file = artifact("click", "1", "");
    assert_eq!(vote(&mut follower, &mut network.nodes[0], &file).await, Outcome::Rejected);
    for node in &mut network.nodes[1..] {
        assert_eq!(vote(&mut follower, node, &file).await, Outcome::Accepted);
    }
    follower.await_state(&file.digest, "reproduced").await;
    assert!(text(&sequencer, "/metrics").await.contains("\nquorate_takeovers_total 0"));
    for probe in probes {
        probe.assert_always_answered().await;
    }
}
