//! Incident queries: through builds, over several pages, and by every criterion.
#![expect(clippy::unwrap_used, reason = "tests")]

use std::collections::BTreeMap;

use quorate_proto::api::SubmitBlobsRequest;
use quorate_proto::api::submit_outcome::Status;
use quorate_proto::dsse::Envelope;
use quorate_proto::provenance::{BuildDefinition, Provenance, ResourceDescriptor};
use quorate_proto::result::RebuildResult;
use quorate_proto::statement::Statement;
use quorate_proto::{ArtifactId, Digest, SecretKey, Timestamp};
use serde_json::{Value, json};

use crate::fixture::{Network, Node, artifact, backdoored, certify, identical, inventory};
use crate::harness::{Place, Running};

/// Makes a build use the published files of other artifacts.
fn used(materials: &[&ArtifactId]) -> impl FnOnce(&mut BuildDefinition) {
    let file = |used: &&ArtifactId| ResourceDescriptor::file(used.slot.file.as_str(), used.slot.package.to_string(), used.digest);
    let files = materials.iter().map(file).map(|file| file.with("fetchedFrom", "https://mirror.example/files")).collect();
    |definition| definition.resolved_dependencies = files
}

/// Submits a result of every node about each artifact, with what it was built with.
async fn submit_builds(running: &mut Running, network: &mut Network, builds: &[(&ArtifactId, &[&ArtifactId])]) {
    for node in &mut network.nodes {
        for (about, materials) in builds {
            submit_build(running, node, about, used(materials), |_| {}).await;
        }
    }
}

/// Submits a node's result about an artifact, with changes to its provenance and to itself.
async fn submit_build(
    running: &mut Running,
    node: &mut Node,
    about: &ArtifactId,
    build: impl FnOnce(&mut BuildDefinition),
    change: impl FnOnce(&mut RebuildResult),
) {
    let envelope = Envelope::parse(&node.provenance(about), 1 << 20).unwrap();
    let mut statement = Statement::<Provenance>::parse(envelope.payload()).unwrap();
    build(&mut statement.predicate.build_definition);
    let provenance = Envelope::sign(statement.to_payload(), &node.key).bytes().to_vec();
    let item = node.sign_with(about, identical(about), |result| {
        result.provenance = Some(Digest::of(&provenance));
        change(result);
    });
    assert_eq!(running.submit(&[item]).await.unwrap()[0].status(), Status::Accepted);
    submit_blob(running, provenance).await;
}

#[tokio::test]
async fn the_page_of_a_file_shows_the_steps_of_its_recipe_as_text() {
    let mut network = Network::new(2);
    let place = Place::new(&network.policy(2));
    let mut running = place.start().await;
    let file = artifact("demo", "1.0", "");
    let recipe = json!({ "build": [{ "run": "make <all>" }], "output": { "uses": "python/build" } });
    for node in &mut network.nodes {
        let with_recipe = |build: &mut BuildDefinition| drop(build.internal_parameters.insert("recipe".to_owned(), recipe.clone()));
        submit_build(&mut running, node, &file, with_recipe, |_| {}).await;
    }
    running.await_state(&file.digest, "reproduced").await;
    let page = String::from_utf8(running.get(&format!("/artifact/{}", file.digest)).await.1).unwrap();
    let steps = r#"<ol><li><code class="break">make &lt;all&gt;</code></li><li><code class="break">python/build</code></li></ol>"#;
    assert_eq!(page.matches(steps).count(), 1, "{page}");
}

async fn submit_blob(running: &mut Running, blob: Vec<u8>) {
    let blobs = vec![blob.into()];
    assert_eq!(running.client.submit_blobs(SubmitBlobsRequest { blobs }).await.unwrap().into_inner().taken.len(), 1);
}

/// A report of one difference.
fn report(about: &ArtifactId, member: &str, diff: &str) -> Vec<u8> {
    let side = json!({"digest": about.digest, "sizeBytes": 1});
    let report = json!({
        "level": "different", "published": side, "rebuilt": side, "anomalies": [], "passes": [],
        "differences": [{"difference": {"member": member, "class": "content", "executable": "code"}, "detail": {"diff": diff}}],
    });
    report.to_string().into_bytes()
}

async fn affected(running: &Running, query: &str) -> Vec<Value> {
    let (status, body) = running.json(&format!("/api/v1/affected?{query}")).await;
    assert_eq!((status, &body["truncated"]), (200, &json!(false)), "{query}: {body}");
    body["affected"].as_array().unwrap().clone()
}

/// The packages in an answer, each with the file that led there.
fn steps(rows: &[Value]) -> BTreeMap<String, Option<String>> {
    let text = |value: &Value| value.as_str().map(str::to_owned);
    rows.iter().map(|row| (text(&row["artifact"]["package"]).unwrap(), text(&row["builtWith"]))).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn what_was_built_with_an_affected_file_is_affected_to_any_depth() {
    let mut network = Network::new(2);
    let place = Place::new(&network.policy(2));
    let mut running = place.start().await;
    let chain: Vec<_> = (0..6).map(|n| artifact(&format!("link-{n}"), "1.0", "")).collect();
    let other = artifact("other", "1.0", "");
    // The first was built with the last, as compilers are.
    let mut builds: Vec<(&ArtifactId, Vec<&ArtifactId>)> = (0..6).map(|n| (&chain[n], vec![&chain[(n + 5) % 6]])).collect();
    builds.push((&other, vec![]));
    let builds: Vec<_> = builds.iter().map(|(about, materials)| (*about, materials.as_slice())).collect();
    submit_builds(&mut running, &mut network, &builds).await;

    let direct = affected(&running, "purl=pkg:pypi/link-2@1.0").await;
    assert_eq!(steps(&direct).into_values().collect::<Vec<_>>(), [None, None], "itself, and what used it");
    let all = affected(&running, "purl=pkg:pypi/link-2@1.0&builds=true").await;
    assert_eq!(all.len(), 12, "each node's result about each link, and nothing else");
    let expected = (0..6).map(|n: usize| {
        let used = chain[(n + 5) % 6].digest.to_string();
        (format!("pkg:pypi/link-{n}@1.0"), (n != 2 && n != 3).then_some(used))
    });
    assert_eq!(steps(&all), expected.collect());

    let mut paged = Vec::new();
    let mut page = "purl=pkg:pypi/link-2@1.0&builds=true&limit=5".to_owned();
    let begin = page.clone();
    for more in [true, true, false] {
        let (_, body) = running.json(&format!("/api/v1/affected?{page}")).await;
        assert_eq!((&body["truncated"], body["next"].is_u64()), (&json!(more), more), "{body}");
        paged.extend(body["affected"].as_array().unwrap().clone());
        page = format!("{begin}&before={}", body["next"]);
    }
    assert_eq!(paged, all);
}

#[tokio::test(flavor = "multi_thread")]
async fn every_criterion_finds_what_it_names_and_nothing_else() {
    let mut network = Network::new(1);
    let place = Place::new(&network.policy(1));
    let mut running = place.start().await;
    let [library, program, evil] = ["used", "user", "evil"].map(|name| artifact(name, "1.0", ""));
    submit_builds(&mut running, &mut network, &[(&library, &[]), (&program, &[&library])]).await;
    let report = report(&evil, "evil/deep/late.py", "--- a\n+++ b\n@@ -1 +1 @@\n-import socket\n+import json\n");
    let published = network.now.plus(std::time::Duration::from_secs(0)).to_string();
    let item = network.nodes[0].sign_with(&evil, backdoored(&evil, Some(Digest::of(&report))), |result| {
        result.registry.published_at = Some("2020-02-03T04:05:06Z".parse().unwrap());
    });
    running.submit(&[item]).await.unwrap();
    for evidence in [report, network.nodes[0].provenance(&evil), inventory()] {
        submit_blob(&mut running, evidence).await;
    }

    for (query, expected) in [
        ("registry=registry.example", vec!["evil", "used", "user"]),
        ("registry=Mirror.example", vec!["user"]),
        ("registry=elsewhere.example", vec![]),
        ("difference=_winconsole_shim.py", vec!["evil"]),
        ("difference=click/_winconsole_shim.py", vec!["evil"]),
        ("difference=deep/late.py", vec!["evil"]),
        ("difference=import%20socket", vec!["evil"]),
        ("difference=import", vec![]),
        ("publishedUntil=2020-02-03T04:05:06Z", vec!["evil"]),
        ("publishedUntil=2020-02-03T04:05:05Z", vec![]),
        ("publishedSince=2020-02-03T04:05:07Z", vec!["used", "user"]),
        ("publishedSince=2020-02-03T04:05:07Z&tool=used", vec!["user"]),
        (&format!("publishedSince={published}&publishedUntil={published}&since={published}"), vec!["used", "user"]),
    ] {
        let found: Vec<_> = steps(&affected(&running, query).await).into_keys().collect();
        assert_eq!(found, expected.iter().map(|name| format!("pkg:pypi/{name}@1.0")).collect::<Vec<_>>(), "{query}");
    }
    for (query, known, nearest) in [
        ("registry=registry.example", true, vec![]),
        ("registry=registri.example", false, vec!["registry.example"]),
        ("purl=pkg:pypi/user", true, vec![]),
        ("purl=pkg:pypi/usr", false, vec!["pkg:pypi/user"]),
        ("tool=used", true, vec![]),
    ] {
        let (_, body) = running.json(&format!("/api/v1/known?{query}")).await;
        assert_eq!((&body["known"], &body["nearest"]), (&json!(known), &json!(nearest)), "{query}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn builds_are_followed_from_what_was_asked_for_and_not_from_its_neighbours() {
    let mut network = Network::new(2);
    let place = Place::new(&network.policy(1));
    let mut running = place.start().await;
    let [early, meant, later] = ["early", "meant", "later"].map(|name| artifact(name, "1.0", ""));
    let [of_early, of_meant] = ["of-early", "of-meant"].map(|name| artifact(name, "1.0", ""));
    let node = &mut network.nodes[0];
    // Three are of one hour, and one of these is inside of the span.
    let published: [(_, &[&ArtifactId], _); 4] = [
        (&early, &[], "2020-02-03T04:05:06Z"),
        (&meant, &[], "2020-02-03T04:30:00Z"),
        (&later, &[&meant], "2020-02-03T04:55:00Z"),
        (&of_early, &[&early], "2020-02-04T00:00:00Z"),
    ];
    for (about, materials, published) in published {
        submit_build(&mut running, node, about, used(materials), |result| result.registry.published_at = Some(published.parse().unwrap()))
            .await;
    }
    let names = |rows: &[Value]| steps(rows).into_keys().map(|package| package["pkg:pypi/".len()..].to_owned()).collect::<Vec<_>>();
    let span = "publishedSince=2020-02-03T04:10:00Z&publishedUntil=2020-02-03T04:40:00Z";
    assert_eq!(names(&affected(&running, span).await), ["meant@1.0"]);
    assert_eq!(names(&affected(&running, &format!("{span}&builds=true")).await), ["later@1.0", "meant@1.0"]);

    // The node gets another operator.
    let [first, second] = &mut network.nodes[..] else { panic!("two operators") };
    let before = first.root.operator_id();
    (first.root, first.certificate) = (SecretKey::from_seed(&second.root.seed()), certify(&second.root, &first.key, network.now, 0, 20));
    submit_build(&mut running, first, &of_meant, used(&[&meant]), |_| {}).await;
    submit_build(&mut running, second, &artifact("last", "1.0", ""), used(&[&of_meant]), |_| {}).await;
    let found = affected(&running, &format!("operator={before}&purl=pkg:pypi/of-meant&builds=true")).await;
    assert_eq!(names(&found), [""; 0], "the operator has no result about it");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_answer_says_when_evidence_that_was_too_long_for_the_index_may_match() {
    let mut network = Network::new(1);
    let place = Place::new(&network.policy(1));
    let mut running = place.start().await;
    let [long, shortened, other, old] = ["long", "shortened", "other", "old"].map(|name| artifact(name, "1.0", ""));
    let node = &mut network.nodes[0];
    let lines: Vec<_> = (0..70_000).map(|line| format!("+{line}")).collect();
    let report = report(&long, "long.py", &lines.join("\n"));
    let item = node.sign(&long, backdoored(&long, Some(Digest::of(&report))));
    running.submit(&[item]).await.unwrap();
    submit_blob(&mut running, report).await;
    submit_blob(&mut running, node.provenance(&long)).await;
    submit_build(&mut running, node, &other, |_| {}, |_| {}).await;
    submit_build(&mut running, node, &old, |_| {}, |result| result.registry.published_at = "2020-02-03T04:05:06Z".parse().ok()).await;
    let too_long = format!("difference={}", "x".repeat(1_100));
    let expected = [
        ("difference=import%20socket", true),
        ("difference=import%20socket&purl=pkg:pypi/long", true),
        ("difference=import%20socket&purl=pkg:pypi/other", false),
        (&too_long, true),
        ("tool=flit-core", false),
        ("purl=pkg:pypi/other&builds=true", false),
    ];
    are_truncated(&running, &expected).await;
    // A node shortens a provenance that is too long for its peers.
    let shortened_to = json!({"dependenciesListed": 0, "dependenciesFound": 1, "parametersOmitted": true});
    let shorten = |definition: &mut BuildDefinition| drop(definition.internal_parameters.insert("shortened".to_owned(), shortened_to));
    let ago = |minutes: i64| Timestamp::from_unix_seconds(network.now.unix_seconds() - 60 * minutes);
    let an_hour_ago = |result: &mut RebuildResult| (result.started_at, result.finished_at) = (ago(60), ago(60));
    submit_build(&mut running, node, &shortened, shorten, an_hour_ago).await;
    let since = ago(30);
    let expected = [
        // It was built before one of them was published.
        (&*format!("purl=pkg:pypi/other&since={since}&builds=true"), false),
        (&*format!("purl=pkg:pypi/old&since={since}&builds=true"), true),
        ("purl=pkg:pypi/other", true),
        ("purl=pkg:pypi/other&registry=elsewhere.example", true),
        ("purl=pkg:pypi/other&publishedUntil=2000-01-01T00:00:00Z", false),
    ];
    are_truncated(&running, &expected).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_answer_says_when_missing_evidence_may_match() {
    let mut network = Network::new(2);
    let place = Place::new(&network.policy(1));
    let mut running = place.start().await;
    let [known, late] = ["known", "late"].map(|name| artifact(name, "1.0", ""));
    submit_build(&mut running, &mut network.nodes[1], &known, used(&[]), |_| {}).await;
    let report = report(&late, "late.py", "+import socket\n");
    let provenance = network.nodes[0].provenance(&late);
    let item = network.nodes[0].sign(&late, backdoored(&late, Some(Digest::of(&report))));
    running.submit(&[item]).await.unwrap();
    running.quiet().await;

    let (bad, before) = (format!("digest={}", Digest::of(b"packaging")), Timestamp::from_unix_seconds(network.now.unix_seconds() - 1));
    let questions = [
        (bad.clone(), true),
        (format!("{bad}&operator=alpha"), true),
        (format!("{bad}&operator=bravo"), false),
        (format!("{bad}&until={}", network.now), true),
        (format!("{bad}&until={before}"), false),
        ("tool=xz-utils".to_owned(), true),
        ("tool=flit-core".to_owned(), false),
        ("difference=import%20socket".to_owned(), true),
        ("difference=import%20socket&operator=bravo".to_owned(), false),
        ("purl=pkg:pypi/known&operator=bravo&builds=true".to_owned(), true),
    ];
    are_truncated(&running, &questions.each_ref().map(|(query, expected)| (query.as_str(), *expected))).await;
    for evidence in [report, provenance, inventory()] {
        submit_blob(&mut running, evidence).await;
    }
    are_truncated(&running, &questions.each_ref().map(|(query, _)| (query.as_str(), false))).await;
    assert_eq!(steps(&affected(&running, &bad).await).len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_answer_says_when_evidence_that_cannot_be_read_may_match() {
    let mut network = Network::new(1);
    let place = Place::new(&network.policy(1));
    let mut running = place.start().await;
    let about = artifact("click", "8.1.8", "");
    let (report, inventory) = (b"a report of a later release".to_vec(), b"gcc 12.2.0".to_vec());
    let item = network.nodes[0].sign_with(&about, backdoored(&about, Some(Digest::of(&report))), |result| {
        result.environment.digest = Digest::of(&inventory);
    });
    running.submit(&[item]).await.unwrap();
    for evidence in [report, inventory, network.nodes[0].provenance(&about)] {
        submit_blob(&mut running, evidence).await;
    }
    are_truncated(&running, &[("tool=gcc", true), ("difference=import%20socket", true), ("purl=pkg:pypi/gcc", false)]).await;
}

async fn are_truncated(running: &Running, answers: &[(&str, bool)]) {
    for (query, expected) in answers {
        let (_, answer) = running.json(&format!("/api/v1/affected?{query}")).await;
        assert_eq!(answer["truncated"], *expected, "{query}: {answer}");
    }
}
