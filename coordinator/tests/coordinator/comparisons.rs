//! Comparison attestations: how they are submitted, logged, found again after a restart, and shown.
#![expect(clippy::unwrap_used, reason = "tests")]

use std::fs;
use std::slice::from_ref;

use quorate_coordinator::config::load_key;
use quorate_coordinator::rpc::comparisons_client::ComparisonsClient;
use quorate_coordinator::store::files::Paths;
use quorate_coordinator::store::{LogKey, Writer};
use quorate_proto::api::SubmitRequest;
use quorate_proto::api::submit_outcome::Status as Outcome;
use quorate_proto::result::Builder;
use quorate_proto::source_comparison::{CodeStatus, ComparisonFindings, ComparisonSigner};
use quorate_proto::verified::FeedItem;
use quorate_proto::{ArtifactId, Timestamp};
use quorate_tests::compared::findings;
use quorate_tests::services::{Postgres, S3, shared};
use quorate_tlog::Signer;
use serde_json::{Value, json};
use tonic::Code;

use crate::fixture::{Network, Node, artifact, build_failed, certify, identical};
use crate::harness::{Place, Running, client};
use crate::shared::{config_of, text, until};

/// The age of an upload when the fixture's nodes begin, in seconds.
const AGE: i64 = 600;

fn at(node: &Node, seconds: i64) -> Timestamp {
    Timestamp::from_unix_seconds(node.now.unix_seconds() + seconds)
}

/// Signs findings `delay` seconds after the upload.
pub(crate) fn signed(node: &Node, file: &ArtifactId, mut findings: ComparisonFindings, delay: i64) -> FeedItem {
    findings.registry.published_at = Some(at(node, -AGE));
    let builder = Builder { name: "quorate-node".to_owned(), version: "0.1.0".to_owned() };
    let signer = ComparisonSigner::new(&node.key, node.root.operator_id(), &builder, at(node, delay - AGE));
    FeedItem { certificate: node.certificate.clone(), envelope: signer.sign(file, findings).bytes().to_vec() }
}

pub(crate) fn checked(node: &Node, file: &ArtifactId, delay: i64) -> FeedItem {
    signed(node, file, findings(CodeStatus::Checked), delay)
}

/// Returns `accepted`, `duplicate` or the reason for each item.
async fn submit(running: &Running, items: &[FeedItem]) -> Result<Vec<String>, Code> {
    let mut client = ComparisonsClient::connect(running.http.clone()).await.unwrap();
    let answer = client.submit(SubmitRequest { items: items.iter().map(FeedItem::to_message).collect() }).await;
    let outcomes = answer.map_err(|status| status.code())?.into_inner().outcomes.into_iter();
    let names = outcomes.map(|outcome| match outcome.status() {
        Outcome::Accepted => "accepted".to_owned(),
        Outcome::Duplicate => "duplicate".to_owned(),
        _ => outcome.reason,
    });
    Ok(names.collect())
}

pub(crate) async fn accept(running: &Running, items: &[FeedItem]) {
    assert_eq!(submit(running, items).await.unwrap(), vec!["accepted"; items.len()]);
}

fn open(place: &Place) -> Writer {
    let origin = "quorate.example/test";
    let signer = Signer::from_seed(origin.parse().unwrap(), &load_key(&place.data().join("log.key")).unwrap().seed());
    Writer::open(Paths::new(place.data()), LogKey { origin: origin.parse().unwrap(), signer }).unwrap().0
}

fn set(place: &Place, value: bool) {
    let config = fs::read_to_string(config_of(place)).unwrap();
    fs::write(config_of(place), config.replace("[log]\n", &format!("[log]\ncomparisons = {value}\n"))).unwrap();
}

async fn await_coverage(running: &Running, expected: &Value) {
    until("the coverage is as expected", async || running.json("/api/v1/coverage").await.1["registries"] == *expected).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_comparison_is_logged_once_and_outlasts_a_kill_and_a_lost_index() {
    let mut network = Network::new(1);
    let place = Place::new(&network.policy(1));
    let mut running = place.start().await;
    let node = &mut network.nodes[0];
    let click = artifact("click", "8.1.8", "");
    let item = checked(node, &click, 5);
    assert_eq!(submit(&running, &[item.clone(), item.clone()]).await.unwrap(), ["accepted", "duplicate"]);
    running.kill();

    for lost in [&[][..], &["index"], &["index", "stage", "logs-comparisons"]] {
        for path in lost.iter().map(|name| place.data().join(name)) {
            if path.is_dir() { fs::remove_dir_all(path).unwrap() } else { fs::remove_file(path).unwrap() }
        }
        let mut running = place.start_with(&["--alone"]).await;
        assert_eq!(submit(&running, from_ref(&item)).await.unwrap(), ["duplicate"], "without {lost:?}");
        let size = running.quiet().await.size;
        assert_eq!(running.leaves(size).await[1..], [item.certificate.clone(), item.envelope.clone()], "no verdict follows");
        assert_eq!(running.get(&format!("/api/v1/artifacts/{}/results", click.digest)).await.0, 404);
        assert!(text(&running, "/package/pkg:pypi/click@8.1.8").await.contains("log entry 2"));
        running.stop();
        place.check().unwrap();
    }
    assert!(open(&place).store().heads().unwrap().is_empty(), "peers are told of no feed");

    // The node's first feed entry uses the certificate that its comparison has brought.
    let mut running = place.start_with(&["--alone"]).await;
    running.submit(&[node.sign(&click, identical(&click))]).await.unwrap();
    running.await_state(&click.digest, "reproduced").await;
    assert_eq!(running.quiet().await.size, 5);
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_comparisons_are_refused_by_name_and_never_pass_as_feed_entries() {
    let mut network = Network::new(1);
    let place = Place::new(&network.policy(1));
    let mut running = place.start().await;
    let click = artifact("click", "8.1.8", "");
    let node = &mut network.nodes[0];
    let good = checked(node, &click, 5);
    let stranger = checked(&Node::new(7, 7, node.now), &click, 5);
    let items = [stranger, checked(node, &click, 86_400), node.sign(&click, identical(&click)), good.clone()];
    let outcomes = submit(&running, &items).await.unwrap();
    assert_eq!(outcomes[..2], ["unknown-operator", "future"]);
    assert_eq!(outcomes[2], running.submit(&[good]).await.unwrap()[0].reason, "each service refuses the other's items");
    assert_eq!(outcomes[3], "accepted");
    assert_eq!(running.quiet().await.size, 3);
    assert_eq!(submit(&running, &vec![items[3].clone(); 1_001]).await, Err(Code::InvalidArgument));
    let metrics = text(&running, "/metrics").await;
    assert!(
        metrics.contains("quorate_comparisons_total{outcome=\"new\"} 1\n") && metrics.contains("quorate_items_total{outcome=\"new\"} 0\n")
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_look_up_has_the_latest_comparison_of_each_node_even_after_a_backlog_or_a_flood() {
    let network = Network::new(2);
    let place = Place::new(&network.policy(2));
    let running = place.start().await;
    let [alpha, bravo] = &network.nodes[..] else { panic!("two operators") };
    let click = artifact("click", "8.1.8", "");
    let flask = artifact("flask", "3.0.0", "");
    let flagged = signed(alpha, &click, findings(CodeStatus::Unexplained), 9);
    // This one was signed under a certificate that has since expired.
    let earlier = Node { certificate: certify(&alpha.root, &alpha.key, alpha.now, 10, 5), ..Node::new(0, 0, alpha.now) };
    let other = checked(bravo, &click, 5);
    accept(&running, &[flagged.clone(), checked(alpha, &click, 9), checked(&earlier, &click, -8 * 86_400), other.clone()]).await;

    let mut long = findings(CodeStatus::Checked);
    long.registry.url = "x".repeat(30_000);
    let flood: Vec<_> = (0..70).map(|n| signed(bravo, &artifact("flask", "3.0.0", &n.to_string()), long.clone(), 5)).collect();
    accept(&running, &flood).await;
    let honest = checked(alpha, &flask, 5);
    accept(&running, from_ref(&honest)).await;
    // These fill the entry bundle, so that the others are read from their places in its file.
    accept(&running, &(0..256).map(|n| checked(bravo, &click, -n)).collect::<Vec<_>>()).await;
    running.stop();
    fs::remove_dir_all(place.data().join("index")).unwrap();

    let writer = open(&place);
    let store = writer.store();
    let releases = [click.slot.package.clone(), flask.slot.package.clone()];
    let found = store.comparisons_of_all(&releases, usize::MAX).unwrap();
    assert_eq!(found[0].comparisons.iter().map(|logged| &logged.item).collect::<Vec<_>>(), [&flagged, &other]);
    let logged = &found[0].comparisons[0];
    store.proof(logged.log_index).unwrap().unwrap().verify(&logged.item.envelope, &place.vkey).unwrap();
    assert_eq!((found[0].truncated, found[1].truncated), (false, true));
    assert_eq!(found[1].comparisons.len(), (2 << 20) / flood[0].envelope.len() + 1);
    assert_eq!(found[1].comparisons.last().unwrap().item, honest);
    assert_eq!(store.comparisons_of_all(&releases, 1).unwrap().len(), 1);

    let first = store.compared_releases(None, 1).unwrap();
    let mut listed = [first.clone(), store.compared_releases(first.last(), 9).unwrap()].concat();
    listed.sort();
    assert_eq!(listed, releases);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_log_of_an_earlier_release_takes_comparisons_only_once_they_are_switched_on() {
    let network = Network::new(1);
    let item = checked(&network.nodes[0], &artifact("click", "8.1.8", ""), 5);
    let folder = tempfile::tempdir().unwrap();
    tar::Archive::new(flate2::read::GzDecoder::new(&include_bytes!("../data/af580ee.tar.gz")[..])).unpack(folder.path()).unwrap();
    fs::rename(folder.path().join("coordinator"), folder.path().join("data")).unwrap();
    fs::write(folder.path().join("policy.toml"), network.policy(1)).unwrap();
    let vkey = fs::read_to_string(folder.path().join("data/log.vkey")).unwrap().trim_end().parse().unwrap();
    let place = Place { folder, vkey };
    let config = "data_dir = \"data\"\nlisten = \"127.0.0.1:0\"\npolicy = \"policy.toml\"\n\
        [log]\norigin = \"log.quorate.example/devnet\"\nkey_file = \"data/log.key\"\n";
    fs::write(config_of(&place), config).unwrap();
    // The first start migrates the folder, which must not make it look new to the second.
    for _ in 0..2 {
        let running = place.start().await;
        assert_eq!(submit(&running, from_ref(&item)).await, Err(Code::Unimplemented));
        assert!(text(&running, "/coverage").await.contains("does not log source comparisons"));
        running.stop();
    }
    assert_eq!(fs::read_to_string(place.folder.path().join("stderr")).unwrap().matches("set `comparisons = true`").count(), 2);
    set(&place, true);
    let running = place.start().await;
    accept(&running, from_ref(&item)).await;
    running.stop();
    place.check().unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_log_takes_comparisons_after_a_restart_unless_they_are_switched_off() {
    let network = Network::new(1);
    let place = Place::new(&network.policy(1));
    let item = checked(&network.nodes[0], &artifact("click", "8.1.8", ""), 5);
    place.start().await.stop();
    let running = place.start().await;
    accept(&running, from_ref(&item)).await;
    running.stop();
    set(&place, false);
    assert_eq!(submit(&place.start().await, &[item]).await, Err(Code::Unimplemented));
}

#[tokio::test(flavor = "multi_thread")]
async fn coverage_counts_what_a_quorum_has_compared_or_rebuilt_among_the_reported_releases() {
    let mut network = Network::new(3);
    let place = Place::new(&network.policy(2));
    let mut running = place.start().await;
    let [both, slow, alone, failed, old] = ["both", "slow", "alone", "failed", "old"].map(|name| artifact(name, "1.0", ""));
    for (node, delay) in network.nodes.iter_mut().zip([10, 40]) {
        accept(&running, &[checked(node, &both, delay), checked(node, &slow, 10 * delay)]).await;
        let uploaded = Some(at(node, -AGE));
        let long_ago = Some(at(node, -2 * 86_400));
        let results = [
            node.sign_with(&both, identical(&both), |result| result.registry.published_at = uploaded),
            node.sign(&failed, build_failed()),
            node.sign_with(&old, identical(&old), |result| result.registry.published_at = long_ago),
        ];
        running.submit(&results).await.unwrap();
    }
    accept(&running, &[checked(&network.nodes[2], &alone, 1), checked(&network.nodes[2], &alone, 2)]).await;
    let expected = json!([{
        "registry": "pypi",
        "reported": 4,
        "compared": {"releases": 2, "medianDelaySeconds": 40, "p95DelaySeconds": 400},
        "rebuilt": {"releases": 1, "medianDelaySeconds": AGE, "p95DelaySeconds": AGE},
    }]);
    await_coverage(&running, &expected).await;
    running.stop();

    let running = place.start().await;
    await_coverage(&running, &expected).await;
    let page = text(&running, "/coverage").await;
    for part in ["50.0%", "25.0%", "median 40 s", "95% within 7 min", "reads no registry"] {
        assert!(page.contains(part), "no `{part}` in {page}");
    }
    let line = "quorate_covered_releases{registry=\"pypi\",work=\"compared\"} 2\n";
    until("the metrics have the figures", async || text(&running, "/metrics").await.contains(line)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_release_with_only_comparisons_is_found_and_never_looks_rebuilt() {
    let mut network = Network::new(3);
    let place = Place::new(&network.policy(2));
    let mut running = place.start().await;
    let [rebuilt, compared, disputed] = ["8.1.7", "8.1.8", "8.1.9"].map(|version| artifact("click", version, ""));
    let mut hostile = findings(CodeStatus::Unexplained);
    hostile.files.add("<script>.py", CodeStatus::Unexplained);
    accept(&running, &[signed(&network.nodes[2], &disputed, hostile, 5)]).await;
    for node in &mut network.nodes[..2] {
        accept(&running, &[&compared, &disputed, &artifact("flask", "3.0.0", "")].map(|file| checked(node, file, 5))).await;
        running.submit(&[node.sign(&rebuilt, identical(&rebuilt))]).await.unwrap();
    }
    running.await_state(&rebuilt.digest, "reproduced").await;

    let content = |page: String| page.split_once("<main").unwrap().1.to_owned();
    for typed in ["click 8.1.8", "click-8.1.8-py3-none-any.whl", "flask"] {
        let found = client().get(format!("{}/search?q={typed}", running.http)).send().await.unwrap();
        assert!(found.url().path().starts_with("/package/"), "{typed}: {}", found.url());
        let page = content(found.text().await.unwrap());
        assert!(page.contains("in its commit, without a rebuild") && page.contains("Compared by alpha, bravo"), "{page}");
        assert!(["Rebuilt by", "reproduced", "v-agree"].iter().all(|part| !page.contains(part)), "{page}");
    }
    let page = content(text(&running, "/package/pkg:pypi/click@8.1.9").await);
    assert!(page.contains("flagged by 1 of 3") && page.contains("&lt;script&gt;.py"), "{page}");
    let page = content(text(&running, "/package/pkg:pypi/click").await);
    assert!(["Rebuilt by", "Compared by", "flagged by 1 of 3"].iter().all(|part| page.contains(part)), "{page}");
    assert!(text(&running, "/network").await.contains("<strong>3</strong> of <strong>3</strong> nodes signed"));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "foreign: PostgreSQL and MinIO"]
async fn a_follower_passes_comparisons_on_and_keeps_them_after_a_takeover() {
    let postgres = Postgres::start();
    let s3 = S3::start("http");
    let section = shared(&postgres.database("quorate"), &s3.settings("log", s3.port));
    let network = Network::new(1);
    let first = Place::new(&network.policy(1));
    let places = [(); 2].map(|()| crate::shared::front_end(&first, &section));
    let mut sequencer = places[0].start().await;
    until("the first one sequences", async || text(&sequencer, "/metrics").await.contains("\nquorate_sequencer 1")).await;
    let follower = places[1].start().await;
    let items: Vec<_> = (0..300).map(|n| checked(&network.nodes[0], &artifact("click", &format!("1.{n}"), ""), 5)).collect();
    until("the comparisons are acknowledged", async || submit(&follower, &items).await.is_ok()).await;
    sequencer.kill();
    until("the follower sequences", async || text(&follower, "/metrics").await.contains("\nquorate_sequencer 1")).await;
    until("they are duplicates", async || submit(&follower, &items).await.is_ok_and(|outcomes| outcomes == ["duplicate"; 300])).await;
    assert!(text(&follower, "/package/pkg:pypi/click@1.7").await.contains("code is in its commit"));
    let compared = json!({"releases": 300, "medianDelaySeconds": 5, "p95DelaySeconds": 5});
    until("they are counted", async || follower.json("/api/v1/coverage").await.1["registries"][0]["compared"] == compared).await;
}
