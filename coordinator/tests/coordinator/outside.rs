//! Outside results over the real interfaces: whose count, how verdicts change, and that a kill loses none.
#![expect(clippy::unwrap_used, reason = "tests")]

use std::fs;

use quorate_proto::bundle::Bundle;
use quorate_proto::outside::OutsideResult;
use quorate_proto::{ArtifactId, Digest, RebuilderKey, SecretKey};
use quorate_tally::Policy;
use quorate_tests::rebuilders::{OssRebuild, link};
use quorate_tests::{Member, artifact, identical, policy};
use serde_json::{Value, json};

use crate::commitments::recomputed;
use crate::harness::{Place, Running, client};

/// A rebuilderd, and what it says of a file.
fn debian(about: &ArtifactId) -> (RebuilderKey, Vec<u8>) {
    let key = SecretKey::from_seed(&[70; 32]);
    let public = RebuilderKey::Ed25519(key.signer_id());
    (public, OutsideResult::assemble(&public, &link(&key, about)))
}

/// Two operators and two services, which are one member together. All three must agree.
fn rules(members: &[Member], keys: [&RebuilderKey; 2]) -> String {
    let [debian, oss] = keys.map(ToString::to_string);
    format!(
        "{}\n[[rebuilder]]\nname = \"debian\"\nkey = \"{debian}\"\n\n[[rebuilder]]\nname = \"oss\"\nkey = \"{oss}\"\n\n\
         [[group]]\nname = \"elsewhere\"\nk = 2\nmembers = [\"debian\", \"oss\"]\n",
        policy(3, members).replace("version = 1", "version = 4")
    )
}

async fn bring(running: &Running, bytes: &[u8]) -> (u16, Value) {
    let request = client().post(format!("{}/api/v1/declarations", running.http)).body(bytes.to_vec());
    let response = request.send().await.unwrap();
    (response.status().as_u16(), serde_json::from_slice(&response.bytes().await.unwrap()).unwrap())
}

#[tokio::test(flavor = "multi_thread")]
async fn rebuilders_of_the_policy_count_whoever_brings_them_and_whatever_is_killed() {
    let mut members: Vec<Member> = (1..=2).map(Member::new).collect();
    let (click, service) = (artifact("click", "8.1.8", b"click"), OssRebuild::new());
    let (key, link) = debian(&click);
    let text = rules(&members, [&key, &service.key()]);
    let place = Place::new(&text);
    let mut running = place.start().await;
    // This one comes before anybody has a result about the file.
    let (status, first) = bring(&running, &link).await;
    assert_eq!((status, &first["outcome"]), (200, &json!("accepted")), "{first}");
    let results: Vec<_> = members.iter_mut().map(|member| member.says(&click, identical(&click))).collect();
    running.submit(&results).await.unwrap();
    running.await_state(&click.digest, "pending").await;

    let bundle = service.bundle(&click, click.digest);
    let comparison = OutsideResult::assemble(&service.key(), bundle.lines().next().unwrap());
    assert_eq!(bring(&running, &comparison).await.0, 200);
    running.kill();
    drop(running);
    place.check().unwrap();
    let mut running = place.start().await;
    running.await_state(&click.digest, "reproduced").await;
    let again = json!({"outcome": "duplicate", "digest": Digest::of(&link), "logIndex": first["logIndex"]});
    assert_eq!(bring(&running, &link).await, (200, again));

    running.kill();
    fs::remove_dir_all(place.data().join("index")).unwrap();
    let mut running = place.start().await;
    running.quiet().await;
    let (_, bytes) = running.get(&format!("/api/v1/artifacts/{}/bundle", click.digest)).await;
    let (logged, again) = recomputed(&Bundle::parse(&bytes).unwrap(), &Policy::parse(&text).unwrap());
    assert_eq!((logged.outside.len(), logged.agree, &again), (2, 3, &logged));
    let (_, page) = running.get(&format!("/artifact/{}", click.digest)).await;
    let page = String::from_utf8(page).unwrap();
    assert!(page.contains("Outside this network") && page.contains("<strong>debian</strong>"), "{page}");

    let (_, list) = running.json("/api/v1/outside-results?limit=1").await;
    assert_eq!((&list["results"][0]["rebuilder"], &list["next"]), (&json!(service.key()), &list["results"][0]["logIndex"]));
    let (_, list) = running.json(&format!("/api/v1/outside-results?rebuilder={key}")).await;
    assert_eq!((list["results"].as_array().unwrap().len(), &list["results"][0]["file"]), (1, &json!(click.slot.file)));
    assert_eq!(running.json("/api/v1/outside-results?rebuilder=debian").await.0, 400);
    running.stop();
    place.check().unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn what_no_rebuilder_of_the_policy_has_signed_is_refused_by_name() {
    let members: Vec<Member> = (1..=2).map(Member::new).collect();
    let (click, service) = (artifact("click", "8.1.8", b"click"), OssRebuild::new());
    let (key, link) = debian(&click);
    let place = Place::new(&policy(2, &members));
    let mut running = place.start().await;
    let before = running.quiet().await;
    let of_build = OutsideResult::assemble(&service.key(), service.bundle(&click, click.digest).lines().nth(1).unwrap());
    for (bytes, expected) in [
        (link, (403, "unknown-signer")),
        (b"quorate-outside-result/1\nrebuilderd".to_vec(), (400, "malformed-envelope")),
        (OutsideResult::assemble(&key, service.bundle(&click, click.digest).lines().next().unwrap()), (400, "bad-signature")),
        (of_build, (400, "malformed-statement")),
    ] {
        let (status, body) = bring(&running, &bytes).await;
        assert_eq!((status, body["error"].as_str().unwrap()), expected, "{body}");
    }
    assert_eq!(running.quiet().await, before);
}
