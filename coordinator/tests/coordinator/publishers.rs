//! A coordinator that follows publishers on a static host.
#![expect(clippy::unwrap_used, reason = "tests")]

use std::time::{Duration, Instant};

use axum::http::StatusCode;
use quorate_proto::result::Outcome;
use quorate_proto::statement::{Statement, Subject};
use quorate_proto::{ArtifactId, Digest, SecretKey};
use quorate_publishers::{FILE_NAME, Findings, Publication, publish};
use quorate_tests::accounts::policy_v5;
use quorate_tests::project::{Reply, Server};
use quorate_tests::{Member, artifact, different, identical};

use crate::alerts::inbox::{Inbox, configure};
use crate::fixture::now;
use crate::harness::{PATIENCE, Place, Running, binary};

/// Runs a publisher's job, and serves the new file in the folder `name`.
fn run_job(host: &Server, name: &str, member: &Member, results: &[(&ArtifactId, Outcome)], previous: Option<Publication>) -> Publication {
    let unsigned = |pair: &(&ArtifactId, Outcome)| {
        let (file, outcome) = pair.clone();
        Statement::new(vec![Subject::new(file.slot.file.as_str(), file.digest)], member.result(file, outcome, member.position()))
    };
    let seed = Digest::of(&previous.as_ref().map_or_else(|| name.into(), Publication::bytes));
    let findings = Findings::new(results.iter().map(unsigned).collect());
    let publication = publish(findings, previous, member.root_key(), &SecretKey::from_seed(seed.as_bytes()), now()).unwrap();
    host.set(&format!("{name}/{FILE_NAME}"), Reply::Bytes(publication.bytes()));
    publication
}

fn command(place: &Place, words: &[&str]) -> Result<String, String> {
    let output = binary().arg("publisher").args(words).arg("--config").arg(place.folder.path().join("coordinator.toml")).output().unwrap();
    if output.status.success() { Ok(String::from_utf8(output.stdout).unwrap()) } else { Err(String::from_utf8(output.stderr).unwrap()) }
}

async fn await_metrics(running: &Running, holds: impl Fn(&str) -> bool) {
    let began = Instant::now();
    loop {
        let metrics = String::from_utf8(running.get("/metrics").await.1).unwrap();
        if holds(&metrics) {
            return;
        }
        assert!(began.elapsed() < PATIENCE, "{metrics}");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

async fn await_import(running: &Running, name: &str, publication: &Publication) {
    let line = format!("quorate_publisher_signed_timestamp_seconds{{operator=\"{name}\"}} {}\n", publication.signed_at().unix_seconds());
    await_metrics(running, |metrics| metrics.contains(&line)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn published_results_are_logged_once_and_a_tampered_release_raises_an_alert() {
    let members: Vec<Member> = (1..=2).map(Member::new).collect();
    let [first, second] = ["operator-0", "operator-1"];
    let place = Place::new(&policy_v5(2, &members));
    let mut team = Inbox::open(StatusCode::OK).await;
    configure(&place, &format!("[[alerts.webhook]]\nname = \"team\"\nurl = \"{}\"\n", team.url));
    let mut running = place.start().await;
    let host = Server::start();
    let honest = artifact("honest", "1.0", b"honest");
    let tampered = artifact("tampered", "1.0", b"tampered");
    let mismatch = || different("clean", "steal.py");
    let right = run_job(&host, first, &members[0], &[(&honest, identical(&honest)), (&tampered, mismatch())], None);
    let wrong = run_job(&host, second, &members[1], &[(&tampered, identical(&tampered)), (&honest, identical(&honest))], None);
    assert!(command(&place, &["add", "stranger", &host.url]).unwrap_err().contains("the policy has no operator `stranger`"));
    for name in [first, second] {
        command(&place, &["add", name, &format!("{}/{name}", host.url), "--every", "1"]).unwrap();
    }
    running.await_state(&honest.digest, "reproduced").await;

    // The correction must replace the second operator's vote, and not cancel it.
    let corrected = run_job(&host, second, &members[1], &[(&tampered, mismatch())], Some(wrong.clone()));
    running.await_state(&tampered.digest, "suspect").await;
    let alert = team.next().await.json();
    assert!(alert["data"]["state"] == "suspect" && alert.to_string().contains("pkg:pypi/tampered@1.0"), "{alert}");
    await_import(&running, second, &corrected).await;

    let size = running.quiet().await.size;
    await_import(&running, first, &run_job(&host, first, &members[0], &[], Some(right))).await;
    assert_eq!(running.quiet().await.size, size, "a run without news adds nothing to the log");

    running.stop();
    host.set(&format!("{second}/{FILE_NAME}"), Reply::Bytes(wrong.bytes()));
    let running = place.start().await;
    let failed = format!("quorate_publisher_failed_attempts{{operator=\"{second}\"}} ");
    await_metrics(&running, |metrics| metrics.lines().any(|line| line.strip_prefix(&failed).is_some_and(|count| count != "0"))).await;
    let log = std::fs::read_to_string(place.folder.path().join("stderr")).unwrap();
    assert!(log.contains(&format!("older than the file of {} that was already seen", corrected.signed_at().to_minute())), "{log}");
    assert!(command(&place, &["list"]).unwrap().contains(&format!("/{second}/, newest file {}", corrected.signed_at().to_minute())));
    command(&place, &["remove", second]).unwrap();
    await_metrics(&running, |metrics| !metrics.contains(&failed)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn following_a_publisher_takes_no_verdict_back_and_a_refused_entry_does_not_stall_its_import() {
    let mut members: Vec<Member> = (1..=2).map(Member::new).collect();
    let place = Place::new(&policy_v5(1, &members[..1]).replace("threshold = 1", "threshold = 'majority'"));
    let mut running = place.start().await;
    let tampered = artifact("tampered", "1.0", b"tampered");
    running.submit(&[members[0].says(&tampered, different("clean", "steal.py"))]).await.unwrap();
    running.await_state(&tampered.digest, "suspect").await;

    let host = Server::start();
    let [first, second] = ["first", "second"].map(|name| artifact(name, "1.0", name.as_bytes()));
    let publication = run_job(&host, "team", &members[1], &[(&first, identical(&first))], None);
    let words = ["add", "team", &format!("{}/team", host.url), "--every=1", &format!("--key={}", members[1].operator())];
    assert!(command(&place, &words).unwrap().contains("2 of 2 operators"));
    await_import(&running, "team", &publication).await;
    running.await_state(&first.digest, "pending").await;
    running.quiet().await;
    running.await_state(&tampered.digest, "suspect").await;

    // This file is at least a second newer. Its run has the same key, so the log refuses its entry as an equivocation.
    tokio::time::sleep(Duration::from_secs(1)).await;
    await_import(&running, "team", &run_job(&host, "team", &members[1], &[(&second, identical(&second))], None)).await;
    assert!(std::fs::read_to_string(place.folder.path().join("stderr")).unwrap().contains("the log refused an entry"));
}
