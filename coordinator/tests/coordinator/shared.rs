//! Front ends on a real PostgreSQL and a real S3 server: what they share, how a log moves there and back, and wrong settings.
#![expect(clippy::unwrap_used, reason = "tests")]

mod failover;
mod providers;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use axum::http::StatusCode;
use quorate_proto::api::submit_outcome::Status as Outcome;
use quorate_proto::declaration::Declaration;
use quorate_proto::verified::FeedItem;
use quorate_proto::{ArtifactId, Digest, SecretKey, api};
use quorate_tests::services::{Postgres, S3, SECRET, free_port, shared};
use serde_json::Value;

use crate::alerts::inbox::Inbox;
use crate::declarations::declare;
use crate::fixture::{Network, artifact, backdoored, identical, inventory};
use crate::harness::{PATIENCE, Place, Running, binary, client};
use crate::joining::{invite, post, request};

/// A front end with an empty data folder, the key of `first`, and a port that outlasts restarts.
pub(crate) fn front_end(first: &Place, more: &str) -> Place {
    let place = Place { folder: tempfile::tempdir().unwrap(), vkey: first.vkey.clone() };
    let (policy, key) = (first.folder.path().join("policy.toml"), first.data().join("log.key"));
    let config = format!(
        "data_dir = \"data\"\nlisten = \"127.0.0.1:{}\"\npolicy = \"{}\"\n[log]\norigin = \"quorate.example/test\"\nkey_file = \"{}\"\n{more}",
        free_port(),
        policy.display(),
        key.display()
    );
    fs::write(config_of(&place), config).unwrap();
    place
}

pub(crate) fn config_of(place: &Place) -> PathBuf {
    place.folder.path().join("coordinator.toml")
}

/// Runs a command with a configuration. Returns its output, or its message as an error.
pub(crate) fn command(place: &Place, words: &str) -> Result<String, String> {
    let ended = binary().args(words.split(' ')).arg("--config").arg(config_of(place)).output().unwrap();
    let [out, err] = [ended.stdout, ended.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    assert!(!out.contains(SECRET) && !err.contains(SECRET), "{err}");
    if ended.status.success() { Ok(out) } else { Err(err) }
}

pub(crate) async fn until(what: &str, mut is_so: impl AsyncFnMut() -> bool) {
    let began = Instant::now();
    while !is_so().await {
        assert!(began.elapsed() < PATIENCE, "waited in vain until {what}");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

/// A successful answer. A coordinator that is short of time may refuse first.
async fn answer(running: &Running, path: &str) -> Vec<u8> {
    let began = Instant::now();
    loop {
        let (status, body) = running.get(path).await;
        if status == 200 {
            return body;
        }
        assert!([408, 503].contains(&status) && began.elapsed() < PATIENCE, "{path}: {status} {}", String::from_utf8_lossy(&body));
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

/// All results that were built with xz-utils. A page ends when its time is up, so single pages cannot be compared.
async fn affected(running: &Running) -> Vec<Value> {
    let (mut rows, mut cursor) = (Vec::new(), String::new());
    loop {
        let page: Value = serde_json::from_slice(&answer(running, &format!("/api/v1/affected?tool=xz-utils{cursor}")).await).unwrap();
        rows.extend_from_slice(page["affected"].as_array().unwrap());
        let Some(next) = page["next"].as_u64() else { return rows };
        cursor = format!("&before={next}");
    }
}

/// Waits for every verdict. The tally does not follow the order of the results.
async fn await_reproduced(running: &Running, about: &[ArtifactId]) {
    for artifact in about {
        running.await_state(&artifact.digest, "reproduced").await;
    }
}

/// The text of an answer with any status. Empty while the front end starts again.
pub(crate) async fn text(running: &Running, path: &str) -> String {
    let answer = async { client().get(format!("{}{path}", running.http)).timeout(Duration::from_secs(2)).send().await?.text().await };
    answer.await.unwrap_or_default()
}

pub(crate) async fn sequences(running: &Running) -> bool {
    text(running, "/metrics").await.contains("\nquorate_sequencer 1")
}

/// Submits items until they are acknowledged.
async fn submit(running: &mut Running, items: &[FeedItem]) {
    let is_taken = |outcome: &api::SubmitOutcome| matches!(outcome.status(), Outcome::Accepted | Outcome::Duplicate);
    until("items are acknowledged", async || {
        running.submit(items).await.inspect(|all| assert!(all.iter().all(is_taken), "{all:?}")).is_ok()
    })
    .await;
}

fn releases(network: &mut Network, name: &str, count: usize) -> (Vec<ArtifactId>, Vec<FeedItem>) {
    let about: Vec<_> = (0..count).map(|n| artifact(name, &format!("1.{n}"), "")).collect();
    let items = about.iter().map(|about| network.nodes[0].sign(about, identical(about))).collect();
    (about, items)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "foreign: PostgreSQL and MinIO"]
async fn any_front_end_takes_and_answers_everything_over_tls() {
    let (postgres, s3) = (Postgres::start(), S3::start("https"));
    let trusting = |keys: String, authority: PathBuf| format!("{keys}authority_file = \"{}\"\n", authority.display());
    let database = trusting(postgres.database("quorate"), postgres.path("authority.pem"));
    let section = shared(&database, &trusting(s3.settings("log", s3.port), s3.path("authority.pem")));
    let (mut network, person) = (Network::new(1), SecretKey::from_seed(&[60; 32]));
    let first =
        Place::new(&format!("{}\n[[person]]\nname = \"p\"\nkey = \"{}\"\nmay = [\"advise\"]\n", network.policy(1), person.signer_id()));
    let mut inbox = Inbox::open(StatusCode::NO_CONTENT).await;
    let more = format!("{section}[[alerts.webhook]]\nname = \"team\"\nurl = \"{}\"\n", inbox.url);
    let (a, b) = (front_end(&first, &more), front_end(&first, &more));
    let sequencer = a.start().await;
    until("the first one sequences", async || sequences(&sequencer).await).await;
    let mut follower = b.start().await;
    let plain = "select count(*) from pg_stat_ssl join pg_stat_activity using (pid) where application_name = 'quorate' and not ssl";
    assert_eq!(postgres.sql("quorate", plain), "0");

    let (about, items) = releases(&mut network, "package", 300);
    submit(&mut follower, &items).await;
    assert!(follower.head().await.size > 300, "a sender finds what it has sent");
    await_reproduced(&follower, &about).await;
    let blobs = vec![inventory().into()];
    assert_eq!(follower.client.submit_blobs(api::SubmitBlobsRequest { blobs }).await.unwrap().into_inner().taken.len(), 1);
    let bad = artifact("bad", "1", "");
    submit(&mut follower, &[network.nodes[0].sign(&bad, backdoored(&bad, None))]).await;
    let alert = inbox.next().await;
    assert_eq!(alert.json()["data"]["digest"], bad.digest.to_string());
    alert.verify(&b, "team");
    let advisory = Declaration::Advisory(quorate_tests::advisory(person.signer_id(), "A-1", about[7].digest));
    assert_eq!(declare(&follower, advisory.sign(&person).unwrap().bytes()).await.0, 200);
    follower.await_state(&about[7].digest, "compromised").await;
    assert_eq!(inbox.next().await.json()["data"]["digest"], about[7].digest.to_string(), "only the sequencer alerts");
    command(&b, "watch add pkg:pypi/click").unwrap();
    follower.await_state(&about[7].digest, "compromised").await;
    follower.quiet().await;

    let late = front_end(&first, &more);
    let late = late.start().await;
    let (bundle, blob) = (format!("/api/v1/artifacts/{}/bundle", about[7].digest), format!("/api/v1/blobs/{}", Digest::of(&inventory())));
    let lists = ["/api/v1/verdicts", "/api/v1/declarations", "/api/v1/watch-list", "/api/v1/operators"];
    for path in lists.into_iter().chain([&bundle, &blob, "/checkpoint", "/tile/entries/000", "/tile/0/000.p/7", "/readyz"]) {
        let first = answer(&sequencer, path).await;
        assert!(answer(&follower, path).await == first && answer(&late, path).await == first, "{path}");
    }
    let rows = affected(&sequencer).await;
    assert!(rows.len() >= about.len() && affected(&follower).await == rows && affected(&late).await == rows);
    until("partial tiles are gone", async || !s3.list("log/log/tile").iter().any(|name| name.starts_with("entries/000.p/"))).await;

    // An operator joins at one front end, and all take up the policy.
    let newcomer = Network::new(2).nodes.remove(1);
    let joining = request(&newcomer, "newcomer", invite(&a, &[]).token);
    until("it has joined", async || post(&follower.http, &joining).await.is_ok_and(|(status, _)| status == 200)).await;
    for running in [&sequencer, &follower, &late] {
        until("the policy has it", async || text(running, "/api/v1/policy").await.contains("newcomer")).await;
    }
    assert!(command(&b, "policy").unwrap().contains("newcomer"));
    let mut held: Vec<_> = fs::read_dir(b.data()).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    held.retain(|name| !["LOCK", "format", "shared", "log.vkey", "ready.json", "drills", "alerts"].contains(&name.as_str()));
    assert_eq!(held, [""; 0], "a front end keeps nothing");
}

/// Collects the files below a folder, by their names below `top`.
fn log_files(folder: &Path, top: &Path, files: &mut BTreeMap<PathBuf, Vec<u8>>) {
    for path in fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
        if path.is_dir() {
            log_files(&path, top, files);
        } else {
            files.insert(path.strip_prefix(top).unwrap().to_owned(), fs::read(path).unwrap());
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "foreign: PostgreSQL and MinIO"]
async fn a_log_moves_there_and_back_to_the_byte_and_never_runs_in_both() {
    let (postgres, s3) = (Postgres::start(), S3::start("http"));
    let section = shared(&postgres.database("quorate"), &s3.settings("moved", s3.port));
    let mut network = Network::new(2);
    let place = Place::new(&network.policy(1));
    let alone = fs::read_to_string(config_of(&place)).unwrap().replace("[mesh]\nlisten = [\"/ip4/127.0.0.1/tcp/0\"]\n", "");
    let configure = |more: &str| fs::write(config_of(&place), format!("{alone}compress = true\n{more}")).unwrap();
    let files = |folder: &Path| {
        let mut files = BTreeMap::new();
        log_files(folder, folder, &mut files);
        decompressed(files)
    };
    let of_bucket = || {
        let copy = tempfile::tempdir().unwrap();
        s3.download("moved/log", copy.path());
        files(copy.path())
    };
    let answers = async |running: &Running| {
        let blob = format!("/api/v1/blobs/{}", Digest::of(&inventory()));
        let paths = ["/checkpoint", "/api/v1/verdicts", "/api/v1/watch-list", "/api/v1/policy", &blob];
        let texts = paths.map(async |path| String::from_utf8_lossy(&answer(running, path).await).into_owned());
        (futures::future::join_all(texts).await, affected(running).await)
    };
    configure("");
    command(&place, "watch add pkg:pypi/click").unwrap();
    let mut running = place.start().await;
    let (about, items) = releases(&mut network, "before", 200);
    submit(&mut running, &items).await;
    running.client.submit_blobs(api::SubmitBlobsRequest { blobs: vec![inventory().into()] }).await.unwrap();
    await_reproduced(&running, &about).await;
    running.quiet().await;
    let before = answers(&running).await;
    configure(&section);
    assert!(command(&place, "move --to shared").unwrap_err().contains("in use by another process"));
    running.stop();
    assert!(command(&place, "run").unwrap_err().contains("move --to shared"));

    command(&place, "move --to shared").unwrap();
    let (in_folder, in_bucket) = (files(&place.data().join("log")), of_bucket());
    assert!(in_bucket.len() == 6 && in_bucket.iter().all(|(name, bytes)| in_folder[name] == *bytes), "{:?}", in_bucket.keys());
    assert!(command(&place, "move --to shared").unwrap_err().contains("already"));
    configure("");
    assert!(command(&place, "run").unwrap_err().contains("is in a shared store") && place.check().is_err());
    configure(&section);
    let front = front_end(&place, &section);
    let mut running = front.start().await;
    assert_eq!(answers(&running).await, before);
    let (about, items) = releases(&mut network, "after", 100);
    submit(&mut running, &items).await;
    await_reproduced(&running, &about).await;
    command(&front, &format!("remove {}", network.nodes[1].name)).unwrap();
    let policy = command(&front, "policy").unwrap();
    until("the policy is logged", async || text(&running, "/api/v1/policy").await == policy && sequences(&running).await).await;
    assert!(command(&place, "move --to folder").unwrap_err().contains("still sequences"));
    submit(&mut running, &items).await;
    running.quiet().await;
    let after = answers(&running).await;
    assert_eq!((before.1.len(), after.1.len()), (200, 300));
    running.stop();

    command(&place, "move --to folder").unwrap();
    let (in_folder, in_bucket) = (files(&place.data().join("log")), of_bucket());
    assert!(place.data().join("log/tile/entries/000.gz").exists());
    assert!(in_folder.len() == 8 && in_folder.iter().all(|(name, bytes)| in_bucket[name] == *bytes), "{:?}", in_folder.keys());
    place.check().unwrap();
    for words in ["run", "move --to folder"] {
        let said = command(&front, words).unwrap_err();
        assert!(said.contains("moved out of the shared store"), "{words}: {said}");
    }
    configure("");
    assert_eq!(answers(&place.start().await).await, after);
}

#[test]
#[ignore = "foreign: PostgreSQL and MinIO"]
fn wrong_settings_are_named_and_no_secret_is() {
    let (postgres, s3) = (Postgres::start(), S3::start("https"));
    let first = Place::new(&Network::new(1).policy(1));
    let (database, untrusting) = (postgres.database("quorate"), s3.settings("log", s3.port));
    let bucket = format!("{untrusting}authority_file = \"{}\"\n", s3.path("authority.pem").display());
    let wrong = first.folder.path().join("wrong");
    fs::write(&wrong, format!("{SECRET}-but-wrong")).unwrap();
    let (wrong, closed) = (wrong.display().to_string(), free_port());
    let [of_postgres, of_s3] = [postgres.path("secret"), s3.path("secret")].map(|path| path.display().to_string());
    postgres.database("newer");
    postgres.sql("newer", "create table quorate_schemas as select 'quorate-coordinator' as name, 9 as version");
    for (database, bucket, says) in [
        (postgres.settings("quorate", closed), bucket.clone(), format!("127.0.0.1:{closed}/quorate`: error connecting")),
        (database.replace(&of_postgres, &wrong), bucket.clone(), "password authentication failed".to_owned()),
        (database.replace(&of_postgres, "/no/such/file"), bucket.clone(), "`password_file`, which is `/no/such/file`".to_owned()),
        (database.replace("quorate@", &format!("quorate:{SECRET}@")), bucket.clone(), "`url` has a password".to_owned()),
        (postgres.settings("missing", postgres.port), bucket.clone(), "\"missing\" does not exist".to_owned()),
        (database.replace("/quorate\"", "/quorate?sslmode=require\""), bucket.clone(), "`authority_file`".to_owned()),
        (postgres.settings("newer", postgres.port), bucket.clone(), "in version 9, but this release knows version 1".to_owned()),
        (database.clone(), s3.settings("log", closed), format!("127.0.0.1:{closed}`: Connection refused")),
        (database.clone(), untrusting, "`authority_file`".to_owned()),
        (database.clone(), bucket.replace(&of_s3, &wrong), "SignatureDoesNotMatch: check `access_key_id`".to_owned()),
        (database.clone(), bucket.replace("s3://quorate", "s3://missing"), "NoSuchBucket: create the bucket".to_owned()),
    ] {
        let said = command(&front_end(&first, &shared(&database, &bucket)), "run").unwrap_err();
        assert!(said.contains(&says), "no `{says}` in: {said}");
    }
    postgres.sql("quorate", "update quorate_register set vkey = 'another.example/log+key'");
    assert!(command(&front_end(&first, &shared(&database, &bucket)), "run").unwrap_err().contains("has the log `another.example/log+key`"));
}

/// Returns the files of a log as clients get them.
fn decompressed(mut files: BTreeMap<PathBuf, Vec<u8>>) -> BTreeMap<PathBuf, Vec<u8>> {
    let compressed: Vec<_> = files.extract_if(.., |name, _| name.extension().is_some_and(|extension| extension == "gz")).collect();
    for (name, bytes) in compressed {
        std::io::copy(&mut flate2::read::GzDecoder::new(bytes.as_slice()), files.entry(name.with_extension("")).or_default()).unwrap();
    }
    files
}
