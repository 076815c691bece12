//! A node signs a match as unverified while a tool of its build fails its own scan, and signs the match once that has ended.

use quorate_node::pipeline::Job;
use quorate_node::queue::{Lane, Queue};
use quorate_proto::Timestamp;

use super::super::history::{PURE, ago, committed, source, wheel};
use super::super::index::Answer;
use super::super::release::git;
use super::*;

fn release_tool(folder: &std::path::Path, version: &str, code: &str, days: i64) {
    let manifest = format!("[project]\nname = 'stamp'\nversion = '{version}'\n");
    committed(folder, &[("pyproject.toml", manifest.as_str()), ("stamp/__init__.py", code)], days);
    git(folder, &["tag", &format!("v{version}")]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_match_is_signed_once_its_young_tool_has_a_commit() {
    let folder = tempfile::tempdir().unwrap();
    let mut index = Index::new(Vec::new());
    release_tool(&folder.path().join("stamp"), "1.0", CODE, 91);
    index.add(&format!("stamp-1.0-{PURE}.whl"), &ago(90), Answer::Bytes(wheel_of("stamp", "1.0", CODE)));
    let half_a_minute_ago = Timestamp::from(std::time::SystemTime::now() - Duration::from_secs(30)).whole_seconds().to_string();
    index.add(&format!("stamp-1.1-{PURE}.whl"), &half_a_minute_ago, Answer::Bytes(wheel_of("stamp", "1.1", "x = 2\n")));
    let mut files = source("example", "1.0", &[]);
    files[0].1 = String::from_utf8_lossy(&files[0].1).replace("requires = []", "requires = ['stamp==1.1']").into_bytes();
    committed(&folder.path().join("demo"), &files, 1);
    git(&folder.path().join("demo"), &["tag", "v1.0"]);
    index.add(&format!("demo-1.0-{PURE}.whl"), &ago(0), Answer::Bytes(wheel("example", "1.0", &[])));
    let machine = Machine::with(folder, index.start().await);

    machine.run("quorate-node", &format!("setup --yes --dir alpha --name alpha --no-start {}", machine.mirror())).await;
    let job = Job::of("pkg:pypi/demo@1.0".parse().unwrap());
    Queue::open(&machine.path("alpha/data")).unwrap().enqueue_released(&job, Lane::Feed, None).unwrap();
    let _node = Ending(start(&machine, "quorate-node", "alpha", "run --config alpha/node.toml"));
    logged(&machine, "alpha", "result signed").await;
    let feed = async || machine.run("quorate-node", "feed --dir alpha/data --format json").await.out;
    let first = feed().await;
    assert!(first.contains("source-unavailable") && !first.contains("identical"), "{first}");

    release_tool(&machine.path("stamp"), "1.1", "x = 2\n", 0);
    until(&machine, "the match is not signed", async || feed().await.contains("identical").then_some(())).await;
}
