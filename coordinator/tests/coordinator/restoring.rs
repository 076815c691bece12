//! A backup undoes nothing that the log or the nodes show: used invitations, removals and the watch list, in both stores.
#![expect(clippy::unwrap_used, reason = "tests")]

use std::fs;
use std::path::Path;
use std::process::Command;

use quorate_proto::invitation::Token;
use quorate_tests::services::{Postgres, S3, free_port, shared};

use crate::fixture::{Node, now};
use crate::harness::{Place, Running, client};
use crate::joining::{invite, post, request};
use crate::shared::{command, config_of, text, until};

/// A coordinator without operators, whose port outlasts restarts.
fn place(more: &str) -> Place {
    let place = Place::new("version = 1\nthreshold = 1\n");
    let config = fs::read_to_string(config_of(&place)).unwrap().replace("127.0.0.1:0", &format!("127.0.0.1:{}", free_port()));
    fs::write(config_of(&place), config + more).unwrap();
    place
}

fn copy(from: &Path, to: &Path) {
    let _ = fs::remove_dir_all(to);
    assert!(Command::new("cp").arg("-a").args([from, to]).status().unwrap().success());
}

/// The last answer to a request to join.
async fn join(running: &Running, seed: u8, name: &str, token: Token) -> (u16, String) {
    let (request, mut answer) = (request(&Node::new(seed, seed, now()), name, token), (0, String::new()));
    until("the coordinator has decided", async || {
        answer = post(&running.http, &request).await.unwrap_or_default();
        ![0, 202, 503].contains(&answer.0)
    })
    .await;
    answer
}

async fn hand_back(running: &Running, list: &str) -> String {
    client().post(format!("{}/api/v1/watch-list", running.http)).body(list.to_owned()).send().await.unwrap().text().await.unwrap()
}

/// Restores two backups, which are made by their names: one from before the first operator, and one from before a removal.
async fn nothing_is_undone(place: &Place, back_up: impl Fn(&str), restore: impl Fn(&str)) {
    let [alpha, former] = ["alpha", "former"].map(|name| invite(place, &["--name", name]).token);
    command(place, "watch add pkg:pypi/first").unwrap();
    back_up("empty");
    let running = place.start().await;
    assert_eq!(join(&running, 0, "alpha", alpha).await.0, 200);
    assert_eq!(join(&running, 1, "former", former).await.0, 200);
    running.stop();
    back_up("full");
    command(place, "remove former").unwrap();
    command(place, "watch add pkg:pypi/lost").unwrap();
    let (policy, running) = (command(place, "policy").unwrap(), place.start().await);
    until("the removal is logged", async || text(&running, "/api/v1/network").await.contains("\"proof\":\"")).await;
    let list = text(&running, "/api/v1/watch-list").await;
    running.stop();

    for backup in ["empty", "full"] {
        restore(backup);
        let running = place.start_with(&["--alone"]).await;
        until("the log's policy is in force", async || text(&running, "/api/v1/policy").await == policy).await;
        until("the invitations are used", async || command(place, "invitations list").unwrap().matches("used by").count() == 2).await;
        let (status, said) = join(&running, 2, "former", former).await;
        assert_eq!((status, said.contains("used already")), (403, true), "{backup}: {said}");
        assert_eq!(join(&running, 0, "alpha", alpha).await.0, 200, "{backup}: a member may ask again");

        // The owner is faster than the nodes. Serials are seconds.
        let serial = quorate_proto::network::WatchList::verify(list.as_bytes(), &signer(place)).unwrap().serial;
        until("the clock has passed the list", async || now().unix_seconds().cast_unsigned() > serial).await;
        command(place, "watch add pkg:pypi/third").unwrap();
        assert!(hand_back(&running, &list).await.contains("accepted"));
        assert_eq!(command(place, "watch list").unwrap(), "pkg:pypi/first\npkg:pypi/lost\npkg:pypi/third\n");
        command(place, "watch remove pkg:pypi/lost").unwrap();
        assert!(hand_back(&running, &list).await.contains("duplicate"), "an old list changes nothing");
        assert!(hand_back(&running, &list[1..]).await.contains("malformed-envelope"));
        assert_eq!(command(place, "policy").unwrap(), policy);
        running.stop();
    }
}

fn signer(place: &Place) -> quorate_proto::SignerId {
    quorate_proto::SignerId::from_bytes(*place.vkey.public()).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_older_folder_with_a_copy_of_the_log_undoes_nothing() {
    let (place, backups) = (place(""), tempfile::tempdir().unwrap());
    let (top, log) = (place.folder.path(), backups.path().join("log"));
    let restore = |name: &str| {
        copy(&place.data().join("log"), &log);
        copy(&backups.path().join(name), top);
        for folder in ["index", "stage"] {
            let _ = fs::remove_dir_all(place.data().join(folder));
        }
        copy(&log, &place.data().join("log"));
    };
    nothing_is_undone(&place, |name| copy(top, &backups.path().join(name)), restore).await;
    place.check().unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copied_log_is_not_continued_unheard_and_no_edit_undoes_its_members() {
    let place = place("");
    let [alpha, former] = ["alpha", "former"].map(|name| invite(&place, &["--name", name]).token);
    let running = place.start().await;
    assert_eq!([join(&running, 0, "alpha", alpha).await.0, join(&running, 1, "former", former).await.0], [200; 2]);
    running.stop();
    let old = command(&place, "policy").unwrap();
    command(&place, "remove former").unwrap();
    let (policy, running) = (command(&place, "policy").unwrap(), place.start().await);
    until("the removal is logged", async || text(&running, "/api/v1/network").await.contains("\"proof\":\"")).await;
    running.stop();

    let (file, stderr) = (place.folder.path().join("policy.toml"), place.folder.path().join("stderr"));
    for folder in ["index", "stage"] {
        fs::remove_dir_all(place.data().join(folder)).unwrap();
    }
    fs::remove_file(place.data().join("mesh.key")).unwrap();
    fs::write(&file, format!("{old}# restored on Monday\n")).unwrap();
    assert!(command(&place, "remove alpha").unwrap_err().contains("the log was restored"));
    assert!(command(&place, "run").unwrap_err().contains("other operators than the log's last policy"));
    fs::rename(place.data().join("logged-policy.toml"), &file).unwrap();
    for start in ["first", "second"] {
        let running = place.start().await;
        assert!(text(&running, "/readyz").await.contains("nothing is signed"), "{start}");
        running.stop();
    }
    assert!(fs::read_to_string(stderr).unwrap().contains("nodes do not connect to a new key"));
    let running = place.start_with(&["--alone"]).await;
    assert_eq!([text(&running, "/readyz").await, text(&running, "/api/v1/policy").await], ["ready".to_owned(), policy]);
    running.stop();
    assert!(!place.data().join("unconfirmed").exists());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "foreign: PostgreSQL and MinIO"]
async fn an_older_database_undoes_nothing() {
    let (postgres, s3) = (Postgres::start(), S3::start("http"));
    let place = place(&shared(&postgres.database("quorate"), &s3.settings("log", s3.port)));
    let back_up = |name: &str| {
        postgres.back_up("quorate");
        fs::rename(postgres.path("backup"), postgres.path(name)).unwrap();
    };
    let restore = |name: &str| {
        fs::rename(postgres.path(name), postgres.path("backup")).unwrap();
        postgres.restore("quorate");
    };
    nothing_is_undone(&place, back_up, restore).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn invitations_are_listed_and_a_withdrawn_one_lets_nobody_in() {
    let place = place("");
    assert_eq!(command(&place, "invitations list").unwrap(), "");
    let [alpha, bravo, anybody] = [&["--name", "alpha"][..], &["--name", "bravo"], &[]].map(|options| invite(&place, options).token);
    let id = |token: Token| token.digest().to_hex()[..16].to_owned();
    let running = place.start().await;
    assert_eq!(join(&running, 0, "alpha", alpha).await.0, 200);
    assert_eq!(command(&place, "invitations withdraw bravo").unwrap(), format!("withdrew the invitation `{}`\n", id(bravo)));
    let listed = command(&place, "invitations list").unwrap();
    for (token, rest) in [(alpha, "alpha  used by ed25519:"), (bravo, "bravo  withdrawn"), (anybody, "-      open until 20")] {
        assert!(listed.contains(&format!("{}  {rest}", id(token))) && !listed.contains(&token.to_string()), "{listed}");
    }
    command(&place, &format!("invitations withdraw {}", id(anybody))).unwrap();
    for token in [bravo, anybody] {
        let (status, said) = join(&running, 1, "bravo", token).await;
        assert_eq!((status, said.contains("withdrawn")), (403, true), "{said}");
    }
    assert!(command(&place, "invitations withdraw alpha").unwrap_err().contains("`quorate-coordinator remove`"));
    assert!(command(&place, "invitations withdraw nobody").unwrap_err().contains("no invitation has"));
}
