//! Nodes sign source comparisons before they build, rank their builds by them, and keep them until the log has them.

use quorate_node::pipeline::Job;
use quorate_node::queue::{Lane, Queue};
use quorate_proto::Timestamp;

use super::super::history::{PURE, ago, committed, source, wheel};
use super::super::index::Answer;
use super::super::release::git;
use super::minute::{add_slow, blocked_file};
use super::*;

/// The build of `slow` blocks. All releases of `demo` have a tag: 1.1 and 1.4 match it, 1.2 has changed a generated file, and 1.3 has a
/// module that its tag lacks.
async fn machine() -> Machine {
    let folder = tempfile::tempdir().unwrap();
    let mut index = Index::new(Vec::new());
    add_slow(folder.path(), &mut index);
    let releases: [(_, _, &[_]); 5] = [
        ("1.0", 29, &[("demo/tables.py", "TABLE = 1\n")]),
        ("1.1", 0, &[]),
        ("1.2", 0, &[("demo/tables.py", "TABLE = 2\n")]),
        ("1.3", 0, &[("demo/__main__.py", "print('not reviewed')\n")]),
        ("1.4", 0, &[]),
    ];
    for (version, days, added) in releases {
        committed(&folder.path().join("demo"), &source("example", version, &[]), days + 1);
        git(&folder.path().join("demo"), &["tag", &format!("v{version}")]);
        index.add(&format!("demo-{version}-{PURE}.whl"), &ago(days), Answer::Bytes(wheel("example", version, added)));
    }
    Machine::with(folder, index.start().await)
}

fn enqueue(machine: &Machine, node: &str, release: &str, lane: Lane) {
    let queue = Queue::open(&machine.path(&format!("{node}/data"))).unwrap();
    let job = Job::of(format!("pkg:pypi/{release}").parse().unwrap());
    queue.enqueue_released(&job, lane, Some(Timestamp::from(std::time::SystemTime::now()))).unwrap();
}

/// Waits until a node has logged `message` about `count` releases, and returns those lines.
async fn lines_about(machine: &Machine, message: &str, count: usize) -> Vec<String> {
    let look = async || {
        let log = read(machine, "alpha.log");
        let lines: Vec<_> = log.lines().filter(|line| line.contains(message)).map(str::to_owned).collect();
        (lines.len() >= count).then_some(lines)
    };
    until(machine, message, look).await
}

#[tokio::test(flavor = "multi_thread")]
async fn everything_is_compared_first_and_the_order_of_builds_survives_a_restart() {
    let machine = machine().await;
    machine.run("quorate-node", &format!("setup --yes --dir alpha --name alpha --no-start {}", machine.mirror())).await;
    enqueue(&machine, "alpha", "slow@1.0", Lane::Asked);
    let node = Ending(start(&machine, "quorate-node", "alpha", "run --config alpha/node.toml"));
    until(&machine, "no build", async || blocked_file(&machine).await).await;
    for (release, lane) in [("demo@1.1", Lane::Feed), ("demo@1.2", Lane::Feed), ("demo@1.4", Lane::Watched), ("demo@1.3", Lane::Feed)] {
        enqueue(&machine, "alpha", release, lane);
    }
    let signed = lines_about(&machine, "comparison signed", 5).await;
    for (release, answer) in [("demo@1.1", "checked"), ("demo@1.2", "unchecked"), ("demo@1.3", "flagged")] {
        assert!(signed.iter().any(|line| line.contains(&format!("{release} answer=\"{answer}\""))), "{signed:#?}");
    }
    assert_eq!(machine.run("quorate-node", "feed --dir alpha/data").await.out, "", "a comparison is no rebuild attestation");
    drop(node);

    let slow = Job::of("pkg:pypi/slow@1.0".parse().unwrap());
    Queue::open(&machine.path("alpha/data")).unwrap().finish(quorate_node::queue::JobId::of(&slow)).unwrap();
    let _node = Ending(start(&machine, "quorate-node", "alpha", "run --config alpha/node.toml"));
    let builds = lines_about(&machine, "build begins", 4).await;
    for (line, release) in builds.iter().zip(["demo@1.4", "demo@1.3", "demo@1.2", "demo@1.1"]) {
        assert!(line.contains(release), "{builds:#?}");
    }
    assert!(!read(&machine, "alpha.log").contains("account begins"), "the journal has the comparisons already");
}

#[tokio::test(flavor = "multi_thread")]
async fn comparisons_outlast_an_outage_of_the_coordinator_and_then_replace_git_in_a_scan() {
    let machine = machine().await;
    let (coordinator, address) = machine.coordinator_under(|policy| policy).await;
    let network = Network { machine: &machine, address, client: reqwest::Client::builder().no_proxy().build().unwrap() };
    ready(&machine, "c").await;
    let join = machine.invitation().await;
    machine.run("quorate-node", &format!("setup --yes --first none --dir alpha --name alpha --no-start {join} {}", machine.mirror())).await;
    let node = Ending(start(&machine, "quorate-node", "alpha", "run --config alpha/node.toml"));
    enqueue(&machine, "alpha", "demo@1.0", Lane::Asked);
    logged(&machine, "alpha", "result signed").await;
    drop(Ending(coordinator));

    // The blocked build keeps the node from rebuilding anything else.
    enqueue(&machine, "alpha", "slow@1.0", Lane::Asked);
    until(&machine, "no build", async || blocked_file(&machine).await).await;
    enqueue(&machine, "alpha", "demo@1.1", Lane::Feed);
    logged(&machine, "alpha", "demo@1.1 answer=\"checked\"").await;
    logged(&machine, "alpha", "comparisons wait in the node's journal").await;
    drop(node);

    let _coordinator = Ending(start(&machine, "quorate-coordinator", "c", "run --config c/coordinator.toml"));
    let _node = Ending(start(&machine, "quorate-node", "alpha", "run --config alpha/node.toml"));
    until(&machine, "no policy", async || (network.consumer("policy init").await.0 == Some(0)).then_some(())).await;
    // No mirror rule is given, so only the network can tell that the release matches its tag.
    let scan = async || Some(network.consumer("scan pypi:demo@1.1 --format json").await).filter(|(code, _)| *code == Some(0));
    let (_, report) = until(&machine, "the scan does not pass", scan).await;
    assert!(report.contains("\"checked\"") && !report.contains("\"rebuilt\""), "{report}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_build_that_nobody_asked_for_gives_way_to_a_flagged_release_and_is_repeated() {
    let machine = machine().await;
    machine.run("quorate-node", &format!("setup --yes --dir alpha --name alpha --no-start {}", machine.mirror())).await;
    enqueue(&machine, "alpha", "slow@1.0", Lane::Feed);
    let _node = Ending(start(&machine, "quorate-node", "alpha", "run --config alpha/node.toml"));
    until(&machine, "no build", async || blocked_file(&machine).await).await;
    enqueue(&machine, "alpha", "demo@1.3", Lane::Feed);
    let builds = lines_about(&machine, "build begins", 3).await;
    for (line, release) in builds.iter().zip(["slow@1.0", "demo@1.3", "slow@1.0"]) {
        assert!(line.contains(release), "{builds:#?}");
    }
    let log = read(&machine, "alpha.log");
    assert!(log.contains("build ended artifact=demo-1.3") && !log.contains("will be tried again"), "{log}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rebuild_that_objects_is_signed_as_a_comparison_which_no_later_comparison_takes_back() {
    let folder = tempfile::tempdir().unwrap();
    let mut index = Index::new(Vec::new());
    let generated = ("demo/tables.py", "TABLE = 1\n");
    for (version, days, added) in [("1.0", 29, ""), ("1.2", 0, "print('not reviewed')\n")] {
        let mut files = source("example", version, &[generated]);
        files.retain(|(path, _)| path != generated.0);
        committed(&folder.path().join("demo"), &files, days + 1);
        git(&folder.path().join("demo"), &["tag", &format!("v{version}")]);
        let published = wheel("example", version, &[generated, (generated.0, added)]);
        index.add(&format!("demo-{version}-{PURE}.whl"), &ago(days), Answer::Bytes(published));
    }
    let machine = Machine::with(folder, index.start().await);
    machine.run("quorate-node", &format!("setup --yes --dir alpha --name alpha --no-start {}", machine.mirror())).await;
    let _node = Ending(start(&machine, "quorate-node", "alpha", "run --config alpha/node.toml"));
    for builds in [1, 2] {
        enqueue(&machine, "alpha", "demo@1.2", Lane::Asked);
        lines_about(&machine, "build ended", builds).await;
        let is_done = async || machine.run("quorate-node", "queue --dir alpha/data --format json").await.out.is_empty().then_some(());
        until(&machine, "the job stays", is_done).await;
    }
    let signed = lines_about(&machine, "comparison signed", 1).await;
    let answers: Vec<_> = signed.iter().filter_map(|line| line.split('"').nth(1)).collect();
    assert_eq!(answers, ["unchecked", "flagged"], "{}", read(&machine, "alpha.log"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_job_stays_until_the_journal_has_the_comparison_that_restates_its_mismatch() {
    let folder = tempfile::tempdir().unwrap();
    let index = serve(&[release_in(folder.path(), "evil", "", "steal()\n", CODE)]).await;
    let machine = Machine::with(folder, index);
    machine.run("quorate-node", &format!("setup --yes --dir alpha --name alpha --no-start {}", machine.mirror())).await;
    let node = Ending(start(&machine, "quorate-node", "alpha", "run --config alpha/node.toml"));
    ready(&machine, "alpha").await;
    let journal = machine.path("alpha/data/comparisons");
    std::fs::remove_dir(&journal).unwrap();
    std::fs::write(&journal, "").unwrap();
    enqueue(&machine, "alpha", "evil@1.0", Lane::Asked);
    logged(&machine, "alpha", "result signed").await;
    drop(node);
    let jobs = async || machine.run("quorate-node", "queue --dir alpha/data --format json").await.out;
    assert!(jobs().await.contains("\"built\""));

    std::fs::remove_file(&journal).unwrap();
    let _node = Ending(start(&machine, "quorate-node", "alpha", "run --config alpha/node.toml"));
    logged(&machine, "alpha", "evil@1.0 answer=\"flagged\"").await;
    until(&machine, "the job stays", async || jobs().await.is_empty().then_some(())).await;
    assert!(!read(&machine, "alpha.log").contains(" begins"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_coordinator_gets_the_comparisons_that_it_had_acknowledged() {
    let machine = machine().await;
    let shell = |script: &str| {
        assert!(std::process::Command::new("sh").args(["-c", script]).current_dir(machine.path("c")).status().unwrap().success());
    };
    let restart = || Ending(start(&machine, "quorate-coordinator", "c", "run --config c/coordinator.toml"));
    let (coordinator, address) = machine.coordinator_under(|policy| policy).await;
    let network = Network { machine: &machine, address, client: reqwest::Client::builder().no_proxy().build().unwrap() };
    ready(&machine, "c").await;
    let join = machine.invitation().await;
    machine.run("quorate-node", &format!("setup --yes --first none --dir alpha --name alpha --no-start {join} {}", machine.mirror())).await;
    until(&machine, "no policy", async || (network.consumer("policy init").await.0 == Some(0)).then_some(())).await;
    drop(Ending(coordinator));
    // A peer would show the restored coordinator its longer log, and it would then refuse to go on.
    shell("cp -a data backup && sed -i '/^\\[mesh\\]/,/^$/d' coordinator.toml");

    let coordinator = restart();
    enqueue(&machine, "alpha", "slow@1.0", Lane::Asked);
    let _node = Ending(start(&machine, "quorate-node", "alpha", "run --config alpha/node.toml"));
    until(&machine, "no build", async || blocked_file(&machine).await).await;
    enqueue(&machine, "alpha", "demo@1.1", Lane::Feed);
    let is_logged = async || (network.consumer("scan pypi:demo@1.1").await.0 == Some(0)).then_some(());
    until(&machine, "the log lacks the comparison", is_logged).await;
    drop(coordinator);

    shell("rm -r data && mv backup data");
    let _coordinator = restart();
    enqueue(&machine, "alpha", "demo@1.4", Lane::Feed);
    until(&machine, "the restored log lacks the comparison", is_logged).await;
}
