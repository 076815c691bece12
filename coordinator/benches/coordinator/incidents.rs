//! Incident queries and pages over logs of the sizes that are named: how long they take, and how much disk a log of ten times the
//! size needs.
//!
//! Five operators rebuild each artifact, and each build uses 20 files. Most files are used by a few hundred results at any size, and
//! one by all. A tenth of all results can be traced back to one artifact through builds. One package has a tenth of all releases, and
//! one release in fifty does not match its source.

use std::time::{Duration, Instant};

use quorate_coordinator::rpc::coordinator_client::CoordinatorClient;
use quorate_proto::api::submit_outcome::Status as Outcome;
use quorate_proto::api::{SubmitBlobsRequest, SubmitRequest};
use quorate_proto::dsse::Envelope;
use quorate_proto::provenance::{BuildDefinition, BuildMetadata, Provenance, ProvenanceBuilder, ResourceDescriptor, RunDetails};
use quorate_proto::result::{FoundBy, Source, SourceKind};
use quorate_proto::statement::{Statement, Subject};
use quorate_proto::verified::FeedItem;
use quorate_proto::{ArtifactId, Digest};
use serde_json::{Map, Value};
use tonic::transport::Channel;

use crate::fixture::{Network, Node, artifact, backdoored, build_failed, identical};
use crate::lookups::Connection;
use crate::process::Process;

const OPERATORS: u8 = 5;
const MATERIALS: usize = 20;

/// Artifacts whose builds used the same files, so that a node signs one provenance for all of them.
const TOGETHER: usize = 16;

/// Groups of artifacts in one submission.
const GROUPS: usize = 8;

/// Files of evidence in one request.
const BLOBS: usize = 8;

/// One group in this many can be traced back to the first artifact.
const AFFECTED_ONE_IN: usize = 10;

/// Groups that are built with the files of one group.
const FAN_OUT: usize = 4;

/// Results that use one of the common files.
const USERS: usize = 400;

/// One group in this many belongs to one large package.
const LARGE_ONE_IN: usize = 10;

/// One group in this many has files that do not match their source.
const SUSPECT_ONE_IN: usize = 50;

const QUESTIONS: usize = 400;

/// Requests for each page.
const VIEWS: usize = 200;

/// Figures of one size.
pub(crate) struct Measured {
    results: usize,
    disk: f64,
    direct: Duration,
    through: Duration,
}

pub(crate) async fn run(sizes: &[usize]) {
    let mut before: Option<Measured> = None;
    for size in sizes {
        let (now, ..) = measure(*size).await;
        if let Some(before) = before {
            let times = |now: f64, before: f64| now / before;
            println!(
                "{:.1} times the results: {:.1} times the disk (goal 12 for ten times), direct questions {:.2} times as long (goal 2), \
                 through builds {:.1} times",
                times(now.results as f64, before.results as f64),
                times(now.disk, before.disk),
                times(now.direct.as_secs_f64(), before.direct.as_secs_f64()),
                times(now.through.as_secs_f64(), before.through.as_secs_f64())
            );
        }
        before = Some(now);
    }
}

/// Fills a log, and measures it. Returns its coordinator too, with the network and the number of groups.
pub(crate) async fn measure(size: usize) -> (Measured, Process, Network, usize) {
    let mut network = Network::new(OPERATORS);
    let process = Process::start(&network.policy(3)).await;
    let groups = size.div_ceil(TOGETHER * usize::from(OPERATORS));
    let results = groups * TOGETHER * usize::from(OPERATORS);
    let began = Instant::now();
    fill(&process, &mut network, groups).await;
    process.await_quiet().await;
    let disk = process.disk_bytes() as f64;
    println!(
        "{results} results with {MATERIALS} materials each: {:.0} s to take them in, {:.2} KiB of disk each, of which index {:.2}",
        began.elapsed().as_secs_f64(),
        disk / 1024.0 / results as f64,
        process.index_bytes() as f64 / 1024.0 / results as f64
    );
    let mut connection = Connection::open(&process.address).await;
    let direct = direct(&mut connection, groups).await;
    let through = through(&mut connection).await;
    pages(&mut connection, groups).await;
    println!("memory: {} MiB at most", process.memory().1);
    (Measured { results, disk, direct, through }, process, network, groups)
}

/// Asks what used certain files, packages and tools. Returns the median.
pub(crate) async fn direct(connection: &mut Connection, groups: usize) -> Duration {
    let common = common(groups);
    let mut times: Vec<Duration> = Vec::with_capacity(QUESTIONS);
    let mut slowest = String::new();
    for n in 0..QUESTIONS {
        let number = (n * 7_919) % common;
        let path = match n % 5 {
            0 => format!("affected?digest={}", material(number)),
            1 => format!("affected?purl=pkg:pypi/common-{number}@1.0"),
            2 => format!("affected?tool=common-{number}@1.0"),
            3 => format!("affected?purl={}", published(n % groups, 0).slot.package),
            _ => format!("known?tool=common-{number}"),
        };
        let began = Instant::now();
        let answer = connection.get(&format!("/api/v1/{path}")).await;
        let took = began.elapsed();
        assert!(answer.len() > 60, "{path}: {}", String::from_utf8_lossy(&answer));
        if times.iter().all(|other| took > *other) {
            slowest = path;
        }
        times.push(took);
    }
    times.sort_unstable();
    let (median, late) = (times[QUESTIONS / 2], times[QUESTIONS * 99 / 100]);
    println!(
        "direct questions: median {median:.1?}, p99 {late:.1?} (goal 100 ms, shared 200 ms), slowest {:.1?} for `{slowest}`",
        times[QUESTIONS - 1]
    );
    let began = Instant::now();
    connection.get("/api/v1/affected?tool=everywhere").await;
    println!("a tool that every build used: {:.1?}", began.elapsed());
    median
}

/// Asks what was built with the first artifact, to any depth, and reads all pages. Returns the time until the first page.
async fn through(connection: &mut Connection) -> Duration {
    let question = format!("/api/v1/affected?digest={}&builds=true&limit=1000", published(0, 0).digest);
    let (began, mut first) = (Instant::now(), Duration::ZERO);
    let (mut answers, mut pages, mut page) = (0, 0, question.clone());
    loop {
        let answer: Value = serde_json::from_slice(&connection.get(&page).await).unwrap();
        if pages == 0 {
            first = began.elapsed();
        }
        answers += answer["affected"].as_array().unwrap().len();
        pages += 1;
        let Some(next) = answer["next"].as_u64() else {
            assert_eq!(answer["truncated"], false);
            break;
        };
        page = format!("{question}&before={next}");
    }
    let all = began.elapsed();
    println!("through builds: {answers} answers, first page after {first:.1?} (goal 2 s for 100,000 answers), all {pages} after {all:.1?}");
    first
}

/// Opens each kind of page several times.
pub(crate) async fn pages(connection: &mut Connection, groups: usize) {
    let file = published(LARGE_ONE_IN / 2, 0);
    let (package, ordinary) = (file.slot.package.without_version(), published(0, 0).slot.package.without_version());
    for path in [
        "/".to_owned(),
        "/verdicts".to_owned(),
        "/verdicts?state=suspect".to_owned(),
        "/join".to_owned(),
        "/coverage".to_owned(),
        format!("/badge/{package}"),
        format!("/badge/{ordinary}"),
        format!("/package/{ordinary}"),
        "/incidents".to_owned(),
        "/registries".to_owned(),
        "/operators".to_owned(),
        "/operator/alpha".to_owned(),
        "/network".to_owned(),
        format!("/package/{package}"),
        format!("/package/{}", file.slot.package),
        format!("/package/{}", published(groups - 1, 0).slot.package),
        format!("/artifact/{}", file.digest),
        format!("/search?q={}x", package.name()),
        format!("/search?q={}-9.9-py3-none-any.whl", package.name()),
    ] {
        let mut times = Vec::with_capacity(VIEWS);
        let mut bytes = 0;
        for _ in 0..VIEWS {
            let began = Instant::now();
            bytes = connection.get(&path).await.len();
            times.push(began.elapsed());
        }
        let first = times[0];
        times.sort_unstable();
        let (median, late) = (times[VIEWS / 2], times[VIEWS * 99 / 100 - 1]);
        println!("{path}: median {median:.1?}, p99 {late:.1?} (goal 100 ms), first {first:.1?}, {bytes} bytes (goal 100,000)");
    }
}

/// Number of files that several builds use. Odd, so that builds with an even number of materials use them all.
fn common(groups: usize) -> usize {
    (groups * TOGETHER * usize::from(OPERATORS) * MATERIALS / USERS).max(MATERIALS) | 1
}

fn material(number: usize) -> Digest {
    Digest::of(format!("common-{number}").as_bytes())
}

pub(crate) fn published(group: usize, at: usize) -> ArtifactId {
    if group % LARGE_ONE_IN == LARGE_ONE_IN / 2 {
        return artifact("large", &format!("{group}.{at}"), "");
    }
    artifact(&format!("package-{group}"), &format!("1.{at}"), "")
}

/// Submits all results with their provenance. The next ones are signed meanwhile.
async fn fill(process: &Process, network: &mut Network, groups: usize) {
    let mut submitting = tokio::spawn(async {});
    for first in (0..groups).step_by(GROUPS) {
        let range = first..(first + GROUPS).min(groups);
        let signed = std::thread::scope(|scope| {
            let threads: Vec<_> = network
                .nodes
                .iter_mut()
                .map(|node| {
                    let range = range.clone();
                    scope.spawn(move || range.map(|group| sign(node, group, groups)).collect::<Vec<_>>())
                })
                .collect();
            threads.into_iter().flat_map(|thread| thread.join().unwrap()).collect::<Vec<_>>()
        });
        submitting.await.unwrap();
        submitting = tokio::spawn(submit(process.client.clone(), signed));
    }
    submitting.await.unwrap();
}

async fn submit(mut client: CoordinatorClient<Channel>, signed: Vec<(Vec<FeedItem>, Vec<u8>)>) {
    let (items, provenances): (Vec<_>, Vec<_>) = signed.into_iter().unzip();
    let request = SubmitRequest { items: items.iter().flatten().map(FeedItem::to_message).collect() };
    let outcomes = client.submit(request).await.unwrap().into_inner().outcomes;
    assert!(outcomes.iter().all(|outcome| outcome.status() == Outcome::Accepted), "{outcomes:?}");
    for blobs in provenances.chunks(BLOBS) {
        let request = SubmitBlobsRequest { blobs: blobs.iter().map(|blob| blob.clone().into()).collect() };
        assert_eq!(client.submit_blobs(request).await.unwrap().into_inner().taken.len(), blobs.len());
    }
}

/// One node's results about a group, and their provenance.
fn sign(node: &mut Node, group: usize, groups: usize) -> (Vec<FeedItem>, Vec<u8>) {
    let provenance = provenance(node, group, groups);
    let digest = Digest::of(&provenance);
    let items = (0..TOGETHER).map(|at| {
        let about = published(group, at);
        // A failed build is the cheapest to sign: the fixture signs a provenance for every other one.
        node.sign_with(&about, build_failed(), |result| {
            let is_suspect = group % SUSPECT_ONE_IN == SUSPECT_ONE_IN - 1;
            result.outcome = if is_suspect { backdoored(&about, None) } else { identical(&about) };
            result.provenance = Some(digest);
            result.source = Some(source(group));
        })
    });
    (items.collect(), provenance)
}

fn source(group: usize) -> Source {
    let uri = format!("https://git.example/package-{group}");
    let commit = Some(Digest::of(uri.as_bytes()).to_hex()[..40].to_owned());
    let (kind, found_by) = (SourceKind::Git, FoundBy::Tag);
    Source { kind, uri, commit, tree: None, reference: None, directory: None, digest: None, found_by, evidence: None, signature: None }
}

fn provenance(node: &Node, group: usize, groups: usize) -> Vec<u8> {
    let common = common(groups);
    let mut materials = vec![file("everywhere", "1.0", Digest::of(b"everywhere"))];
    if group > 0 && group.is_multiple_of(AFFECTED_ONE_IN) {
        let parent = (group / AFFECTED_ONE_IN - 1) / FAN_OUT * AFFECTED_ONE_IN;
        // Only one artifact of the first group is asked about. Of the others, all are affected.
        let used = published(parent, if parent == 0 { 0 } else { group % TOGETHER });
        materials.push(file(used.slot.package.name(), used.slot.package.version().unwrap(), used.digest));
    }
    let rest = materials.len()..MATERIALS;
    materials.extend(rest.map(|n| {
        let number = (group * MATERIALS + n) * 7_919 % common;
        file(&format!("common-{number}"), "1.0", material(number))
    }));
    let predicate = Provenance {
        build_definition: BuildDefinition {
            build_type: "urn:quorate:build/pypi/v1".into(),
            external_parameters: Map::new(),
            internal_parameters: Map::new(),
            resolved_dependencies: materials,
        },
        run_details: RunDetails {
            builder: ProvenanceBuilder { id: format!("urn:quorate:node:{}", node.key.node_id()), version: [].into() },
            metadata: BuildMetadata { started_on: node.now, finished_on: node.now },
        },
    };
    let subject = Subject::new(format!("package-{group}"), published(group, 0).digest);
    Envelope::sign(Statement::new(vec![subject], predicate).to_payload(), &node.key).bytes().to_vec()
}

fn file(name: &str, version: &str, digest: Digest) -> ResourceDescriptor {
    let uri = format!("pkg:pypi/{name}@{version}");
    ResourceDescriptor::file(format!("{name}-{version}.whl"), uri, digest).with("fetchedFrom", "https://registry.example/files")
}
