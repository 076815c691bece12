//! Operators join by invitation: a policy gets longer, and the coordinator counts their results without anybody's help.
#![expect(clippy::unwrap_used, reason = "tests")]

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::time::{Duration, Instant};

use quorate_proto::dsse::Envelope;
use quorate_proto::invitation::{Invitation, Join, Joined, Token, enrolment};
use quorate_proto::statement::Statement;
use quorate_tally::VerdictSummary;

use crate::fixture::{Network, Node, artifact, identical};
use crate::harness::{PATIENCE, Place, Running, binary, client};

pub(crate) fn invite(place: &Place, options: &[&str]) -> Invitation {
    let config = place.folder.path().join("coordinator.toml");
    let made = binary().arg("invite").args(options).arg("--config").arg(config).output().unwrap();
    assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
    let line = String::from_utf8(made.stdout).unwrap();
    assert!(line.starts_with("quorate-node setup --join quorate1:") && line.lines().count() == 1, "{line}");
    line.parse().unwrap()
}

pub(crate) fn request(node: &Node, name: &str, token: Token) -> Envelope {
    Join { operator: node.root.operator_id(), name: name.to_owned(), token }.sign(&node.root)
}

pub(crate) async fn post(http: &str, request: &Envelope) -> reqwest::Result<(u16, String)> {
    let answer = client().post(format!("{http}/api/v1/join")).body(request.bytes().to_vec()).send().await?;
    Ok((answer.status().as_u16(), answer.text().await?))
}

/// Repeats a request until the new policy is in effect. Until then, every answer must say that it was accepted.
pub(crate) async fn join(running: &Running, request: &Envelope) -> Joined {
    let began = Instant::now();
    loop {
        let (status, body) = post(&running.http, request).await.unwrap();
        if status == 200 {
            return serde_json::from_str(&body).unwrap();
        }
        assert!(status == 202 && began.elapsed() < PATIENCE, "{status} {body}");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_invited_operator_joins_and_its_results_count() {
    let policy = format!("# ours\n{}", Network::new(1).policy(1));
    let place = Place::new(&policy);
    // The file stands elsewhere, as with tools that manage configurations.
    let (path, real) = (place.folder.path().join("policy.toml"), place.folder.path().join("managed.toml"));
    fs::rename(&path, &real).unwrap();
    std::os::unix::fs::symlink(&real, &path).unwrap();
    fs::set_permissions(&real, fs::Permissions::from_mode(0o640)).unwrap();
    let mut running = place.start().await;
    let pid = running.pid();
    let invitation = invite(&place, &["--name", "bravo"]);
    assert_eq!((&invitation.address, &invitation.log), (&running.http, &place.vkey.to_string()));
    let mut bravo = Node::new(1, 1, crate::fixture::now());
    let request = request(&bravo, "bravo", invitation.token);
    assert_eq!(post(&running.http, &request).await.unwrap().0, 202, "the changed policy is not in effect yet");
    let joined = join(&running, &request).await;
    assert!(joined.policy.starts_with(&policy) && joined.policy.contains(&bravo.root.operator_id().to_string()), "{}", joined.policy);
    assert_eq!(joined.policy, fs::read_to_string(&real).unwrap());
    assert!(fs::symlink_metadata(&path).unwrap().is_symlink());
    assert_eq!(fs::metadata(&real).unwrap().permissions().mode() & 0o777, 0o640);
    assert_eq!(joined.mesh.len(), 1);
    assert_eq!((running.pid(), running.has_ended()), (pid, false), "a supervisor notices nothing");

    let click = artifact("click", "8.1.8", "");
    running.submit(&[bravo.sign(&click, identical(&click))]).await.unwrap();
    running.await_state(&click.digest, "reproduced").await;
    let log = fs::read_to_string(place.folder.path().join("stderr")).unwrap();
    assert!(log.contains("an operator has joined; `quorate-coordinator remove`"), "{log}");
    assert!(!log.contains(&invitation.token.to_string()), "a secret in the log");

    // Its owner removes it again. The invitation does not bring it back.
    running.stop();
    fs::write(&real, &policy).unwrap();
    let running = place.start().await;
    let (status, said) = post(&running.http, &request).await.unwrap();
    assert_eq!((status, said.contains("used already")), (403, true), "{said}");
    running.stop();
}

#[tokio::test(flavor = "multi_thread")]
async fn verdicts_from_the_moment_of_a_join_stay() {
    let mut network = Network::new(3);
    let policy = network.policy(2).replace("version = 1", "version = 6").replace("threshold = 2", "threshold = \"majority\"");
    let place = Place::new(&policy);
    let mut running = place.start().await;
    let request = request(&Node::new(3, 3, crate::fixture::now()), "delta", invite(&place, &[]).token);
    let (http, mut joining) = (running.http.clone(), None);
    for number in 0..60 {
        let file = artifact("click", &number.to_string(), "");
        running.submit(&[0, 1].map(|node| network.nodes[node].sign(&file, identical(&file)))).await.unwrap();
        if number == 10 {
            running.await_state(&file.digest, "reproduced").await;
            let (http, request) = (http.clone(), request.clone());
            joining = Some(tokio::spawn(async move { post(&http, &request).await }));
        }
    }
    assert_eq!(joining.unwrap().await.unwrap().unwrap().0, 202);
    assert!(join(&running, &request).await.policy.contains("[[join]]"));
    let size = running.quiet().await.size;
    let mut reproduced = BTreeSet::new();
    for leaf in running.leaves(size).await {
        let summary = Envelope::parse(&leaf, leaf.len()).ok().and_then(|one| Statement::<VerdictSummary>::parse(one.payload()).ok());
        let Some(verdict) = summary.map(|summary| summary.predicate.verdict) else { continue };
        assert!(verdict.state.is_verified() || !reproduced.contains(&verdict.artifact), "{verdict:?}");
        reproduced.extend(verdict.state.is_verified().then_some(verdict.artifact));
    }
    assert!(!reproduced.is_empty());

    // An operator that is added by hand has no `since`.
    let undated = format!("{policy}\n{}", enrolment("echo", Node::new(4, 4, crate::fixture::now()).root.operator_id()));
    let set = |text: &str| {
        fs::write(place.folder.path().join("new.toml"), text).unwrap();
        let ran = binary().args(["policy", "--set", "new.toml", "--config", "coordinator.toml"]).current_dir(place.folder.path()).output();
        String::from_utf8(ran.unwrap().stderr).unwrap().contains("`since = N`")
    };
    assert_eq!([&policy, &undated, &policy, &format!("{undated}since = {size}\n")].map(|text| set(text)), [false, true, false, false]);
}

#[tokio::test(flavor = "multi_thread")]
async fn who_may_not_join_is_told_why_and_changes_nothing() {
    let policy = Network::new(2).policy(1);
    let place = Place::new(&policy);
    let running = place.start().await;
    let (stranger, alpha) = (Node::new(5, 5, crate::fixture::now()), Node::new(0, 0, crate::fixture::now()));
    let (open, named) = (invite(&place, &[]).token, invite(&place, &["--name", "golf"]).token);
    let forged = Envelope::parse(request(&stranger, "golf", open).bytes(), 4096).unwrap();
    let forged = String::from_utf8(forged.bytes().to_vec()).unwrap().replace("\"sig\":\"", "\"sig\":\"AAAA");
    for (request, status, says) in [
        (request(&stranger, "golf", Token::from_bytes([1; 16])), 403, "no such invitation"),
        (request(&stranger, "alpha", open), 409, "another operator of this coordinator has the name `alpha`"),
        (request(&alpha, "golf", open), 409, "in the policy already, as `alpha`"),
        (request(&stranger, "hotel", named), 409, "for the name `golf`"),
    ] {
        let (got, said) = post(&running.http, &request).await.unwrap();
        assert_eq!((got, said.contains(says)), (status, true), "{said}");
    }
    let refused = client().post(format!("{}/api/v1/join", running.http)).body(forged).send().await.unwrap();
    assert_eq!(refused.status().as_u16(), 400);

    // A policy that cannot be extended: the lines are for its owner, and the invitation stays valid.
    let inline = format!("version = 1\nthreshold = 1\noperator = [{{ name = \"alpha\", key = \"{}\" }}]\n", alpha.root.operator_id());
    let path = place.folder.path().join("policy.toml");
    fs::write(&path, &inline).unwrap();
    let (status, said) = post(&running.http, &request(&stranger, "golf", open)).await.unwrap();
    assert_eq!((status, said.contains("[[operator]]")), (500, true), "{said}");
    assert_eq!(fs::read_to_string(&path).unwrap(), inline);
    fs::write(&path, &policy).unwrap();
    assert_eq!(post(&running.http, &request(&stranger, "golf", open)).await.unwrap().0, 202);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_coordinator_waits_for_its_first_operator() {
    let place = Place::new("version = 1\nthreshold = 1\n");
    let running = place.start().await;
    assert_eq!(running.get("/healthz").await.0, 200);
    assert_eq!(running.get("/readyz").await, (200, b"no operator has joined this coordinator yet".to_vec()));
    let (status, page) = running.get("/").await;
    assert!(status == 200 && String::from_utf8(page).unwrap().contains("waits for its first operator"));
    let (status, metrics) = running.get("/metrics").await;
    assert_eq!((status, String::from_utf8(metrics).unwrap().contains("process_resident_memory_bytes")), (200, true));
    let (status, said) = running.json("/api/v1/verdicts").await;
    assert_eq!((status, said["hint"].as_str().unwrap().contains("no operator has joined")), (503, true), "{said}");
    let alpha = Node::new(0, 0, crate::fixture::now());
    let joined = join(&running, &request(&alpha, "alpha", invite(&place, &[]).token)).await;
    assert_eq!(joined.mesh.len(), 1, "the mesh runs now, too");
    assert_eq!(running.json("/api/v1/operators").await.1["operators"][0]["name"], "alpha");
    running.stop();
    place.check().unwrap();
}

#[test]
fn one_command_makes_a_coordinator_and_changes_nothing_when_it_is_repeated() {
    let folder = tempfile::tempdir().unwrap();
    let config = folder.path().join("c/coordinator.toml");
    let setup = || {
        let address = ["--address", "https://quorate.example/", "--no-start", "--config"];
        let made = binary().arg("setup").args(address).arg(&config).output().unwrap();
        assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
        String::from_utf8(made.stdout).unwrap()
    };
    let files = || ["coordinator.toml", "data/policy.toml", "data/log.key"].map(|name| fs::read(config.with_file_name(name)).unwrap());
    let invitation: Invitation = setup().parse().unwrap();
    assert_eq!(invitation.address, "https://quorate.example");
    assert_eq!(invitation.log.split('+').next(), Some("quorate.example/log"));
    let made = files();
    assert_eq!((setup().as_str(), files()), ("", made), "a restarted container would fill its log with invitations");
}

#[test]
fn a_repeated_setup_keeps_the_key_and_the_name_of_the_log() {
    let folder = tempfile::tempdir().unwrap();
    let config = folder.path().join("coordinator.toml");
    let setup = |options: &[&str]| {
        let made = binary().args(["setup", "--no-start"]).args(options).arg("--config").arg(&config).output().unwrap();
        (made.status.success(), String::from_utf8(made.stdout).unwrap(), String::from_utf8(made.stderr).unwrap())
    };
    let log = |said: &str| said.parse::<Invitation>().unwrap().log;
    let (_, first, warned) = setup(&["--address", "https://typo.example"]);
    assert!(!warned.contains("`mesh.external`"), "nodes find the mesh by the name: {warned}");
    assert!(warned.contains("it serves plain HTTP at 0.0.0.0:8080"), "{warned}");
    let behind_nat =
        binary().args(["setup", "--no-start", "--address", "http://10.0.0.7", "--config"]).arg(folder.path().join("nat/c.toml")).output();
    assert!(String::from_utf8(behind_nat.unwrap().stderr).unwrap().contains("`mesh.external`"));

    fs::remove_file(&config).unwrap();
    let (is_made, said, _) = setup(&["--address", "https://quorate.example", "--origin", "quorate.example/log"]);
    assert_eq!((is_made, said.as_str(), config.exists()), (false, "", false), "another name than the log has");
    let (_, second, _) = setup(&["--address", "https://quorate.example"]);
    assert_eq!(log(&second), log(&first));
    assert!(fs::read_to_string(&config).unwrap().contains("origin = \"typo.example/log\""));

    // An interrupted one has made the secret key only.
    fs::remove_file(&config).unwrap();
    fs::remove_file(folder.path().join("data/log.vkey")).unwrap();
    let (is_made, said, _) = setup(&["--address", "https://typo.example", "--no-invitation"]);
    assert_eq!((is_made, said.as_str()), (true, ""));
    assert_eq!(fs::read_to_string(folder.path().join("data/log.vkey")).unwrap().trim_end(), log(&first));
}
