//! How long a new result and a new alert wait after an edit of the policy, in a large log of comparisons and rebuilds.

use std::time::{Duration, Instant};

use quorate_coordinator::rpc::comparisons_client::ComparisonsClient;
use quorate_proto::result::Builder;
use quorate_proto::source_comparison::{CodeStatus, ComparisonSigner};
use quorate_proto::verified::FeedItem;
use quorate_proto::{ArtifactId, api};

use crate::fixture::{Network, Node, artifact, backdoored, identical};
use crate::process::Process;

/// The releases that are submitted together. Three operators compare all of them, and rebuild a tenth.
const RELEASES: usize = 100;
/// Their comparisons, rebuilds and verdicts.
const ENTRIES: usize = 340;
const ADVISORY: &str = "\n[[advisory]]\nid = \"P-1\"\npackage = \"pkg:pypi/squatter\"\nreason = \"a look-alike\"\n";

pub(crate) async fn run(entries: usize) {
    let mut network = Network::new(3);
    let policy = network.policy(2);
    let mut process = Process::start(&policy).await;
    fill(&mut process, &mut network, entries).await;
    process.await_quiet().await;
    let size = log_size(&process).await;
    let index_bytes = process.index_bytes();
    println!("{size} entries: {} bytes each in the index, {} in all else", index_bytes / size, (process.disk_bytes() - index_bytes) / size);
    println!("without an edit, result and verdict: {:.2?}", hijack(&mut process, &mut network, 0).await);

    let edited = policy + ADVISORY;
    process.edit_policy(&edited);
    let mut delays = Vec::new();
    let mut after_the_edit = 0;
    while after_the_edit < 20 {
        delays.push(hijack(&mut process, &mut network, delays.len() + 1).await);
        after_the_edit += usize::from(get(&process, "api/v1/policy").await == edited);
    }
    let [result, verdict] = [0, 1].map(|part| delays.iter().map(|delay| delay[part]).max().unwrap());
    println!("during an edit, the slowest of {}: result {result:.2?} (goal 2 s), verdict {verdict:.2?} (goal 10 s)", delays.len());
    println!("the log grew by {} entries; memory: {} MiB at most", log_size(&process).await - size, process.memory().1);
}

async fn fill(process: &mut Process, network: &mut Network, entries: usize) {
    let mut client = ComparisonsClient::connect(format!("http://{}", process.address)).await.unwrap();
    for batch in 0..entries.div_ceil(ENTRIES) {
        let files: Vec<_> = (0..RELEASES).map(|number| artifact(&format!("package-{batch}"), &format!("1.{number}"), "")).collect();
        let items = files.iter().flat_map(|file| network.nodes.iter().map(|node| comparison(node, file).to_message())).collect();
        let outcomes = client.submit(api::SubmitRequest { items }).await.unwrap().into_inner().outcomes;
        assert!(outcomes.iter().all(|outcome| outcome.status() == api::submit_outcome::Status::Accepted), "{:?}", outcomes[0]);
        let mut results = Vec::new();
        for file in &files[..RELEASES / 10] {
            results.extend(network.nodes.iter_mut().map(|node| node.sign(file, identical(file))));
        }
        process.submit(&results).await;
    }
}

fn comparison(node: &Node, file: &ArtifactId) -> FeedItem {
    let builder = Builder { name: "quorate-node".to_owned(), version: "0.1.0".to_owned() };
    let signer = ComparisonSigner::new(&node.key, node.root.operator_id(), &builder, node.now);
    let mut findings = quorate_tests::compared::findings(CodeStatus::Checked);
    findings.registry.published_at = Some(node.now);
    FeedItem { certificate: node.certificate.clone(), envelope: signer.sign(file, findings).bytes().to_vec() }
}

/// Submits results against a new file. Returns the times until they are acknowledged, and until the verdict that raises the alert is logged.
async fn hijack(process: &mut Process, network: &mut Network, number: usize) -> [Duration; 2] {
    let file = artifact(&format!("hijacked-{number}"), "1.0", "");
    let items: Vec<_> = network.nodes.iter_mut().map(|node| node.sign(&file, backdoored(&file, None))).collect();
    let began = Instant::now();
    process.submit(&items).await;
    let acknowledged = began.elapsed();
    let request = api::GetVerdictRequest { artifact: file.digest.to_string(), ..Default::default() };
    while !process.client.get_verdict(request.clone()).await.is_ok_and(|verdict| verdict.into_inner().state == "suspect") {
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    [acknowledged, began.elapsed()]
}

async fn log_size(process: &Process) -> u64 {
    get(process, "checkpoint").await.lines().nth(1).unwrap().parse().unwrap()
}

async fn get(process: &Process, path: &str) -> String {
    let client = reqwest::Client::builder().no_proxy().build().unwrap();
    client.get(format!("http://{}/{path}", process.address)).send().await.unwrap().text().await.unwrap()
}
