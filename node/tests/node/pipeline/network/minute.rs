//! The first minute of a release, on a node whose only build is blocked.

use std::path::Path;

use quorate_node::pipeline::Job;
use quorate_node::queue::{Lane, Queue};
use quorate_proto::Timestamp;

use super::super::history::{PURE, ago, committed, source, wheel};
use super::super::index::Answer;
use super::super::release::{git, repository};
use super::*;

/// A backend that waits until its file `blocked` is removed.
const BLOCKED: &str = "import os, shutil, time
def build_wheel(out, *_):
    open(out + '/blocked', 'w').close()
    while os.path.exists(out + '/blocked'):
        time.sleep(0.1)
    shutil.copy('payload.bin', out + '/slow-1.0-py3-none-any.whl')
    return 'slow-1.0-py3-none-any.whl'
";

/// Publishes `slow` 1.0, whose build is [blocked](BLOCKED).
pub(super) fn add_slow(forge: &Path, index: &mut Index) {
    let slow = wheel_of("slow", "1.0", CODE);
    repository(&forge.join("slow"), BLOCKED, &slow);
    let manifest = std::fs::read_to_string(forge.join("slow/pyproject.toml")).unwrap().replace("demo", "slow");
    committed(&forge.join("slow"), &[("pyproject.toml", manifest.as_str()), ("slow/__init__.py", CODE)], 30);
    git(&forge.join("slow"), &["tag", "--force", "v1.0"]);
    index.add("slow-1.0-py3-none-any.whl", &ago(29), Answer::Bytes(slow));
}

pub(super) async fn blocked_file(machine: &Machine) -> Option<String> {
    let found = Command::new("find").arg(machine.path("alpha/data/work")).args(["-name", "blocked"]).output().await.unwrap();
    String::from_utf8(found.stdout).unwrap().lines().next().map(str::to_owned)
}

/// The package `demo` has an honest release. In 1.1 a thief has added a module without a commit, whose name would reorder a line. The tag
/// of 1.2 lacks a module too, which only its build could make.
async fn machine() -> Machine {
    let (folder, mut index) = (tempfile::tempdir().unwrap(), Index::new(Vec::new()));
    add_slow(folder.path(), &mut index);
    for (version, days) in [("1.0", 30), ("1.2", 1)] {
        committed(&folder.path().join("demo"), &source("example", version, &[]), days);
        git(&folder.path().join("demo"), &["tag", &format!("v{version}")]);
    }
    for (version, days, added) in [("1.0", 29, None), ("1.1", 0, Some("demo/ex\u{202e}tra.py")), ("1.2", 0, Some("demo/__main__.py"))] {
        let added: Vec<_> = added.iter().map(|name| (*name, "print('not reviewed')\n")).collect();
        index.add(&format!("demo-{version}-{PURE}.whl"), &ago(days), Answer::Bytes(wheel("example", version, &added)));
    }
    Machine::with(folder, index.start().await)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hijack_is_signed_while_a_build_blocks_the_only_place_and_a_doubtful_release_is_built_next() {
    let machine = machine().await;
    machine.run("quorate-node", &format!("setup --yes --dir alpha --name alpha --no-start {}", machine.mirror())).await;
    let queue = Queue::open(&machine.path("alpha/data")).unwrap();
    let job = |release: &str| Job::of(format!("pkg:pypi/{release}").parse().unwrap());
    queue.enqueue(&job("slow@1.0"), Lane::Watched).unwrap();
    let _node = Ending(start(&machine, "quorate-node", "alpha", "run --config alpha/node.toml"));
    let blocked = until(&machine, "no build", async || blocked_file(&machine).await).await;
    for number in 0..20 {
        queue.enqueue(&job(&format!("waiting@{number}")), Lane::Watched).unwrap();
    }
    let now = Some(Timestamp::from(std::time::SystemTime::now()));
    for release in ["demo@1.1", "demo@1.2"] {
        queue.enqueue_released(&job(release), Lane::Watched, now).unwrap();
    }
    logged(&machine, "alpha", "result signed").await;
    logged(&machine, "alpha", "is_urgent=true").await;
    let (log, feed) = (read(&machine, "alpha.log"), machine.run("quorate-node", "feed --dir alpha/data").await.out);
    assert_eq!([log.matches("build begins").count(), log.matches("this node flags a release").count()], [1, 1], "{log}");
    let headline = "1.1 has no commit; the release before it had one. New since 1.0: demo/ex";
    assert!(feed.lines().count() == 1 && feed.contains(&format!("warning: {headline}")) && log.contains(headline), "{feed}{log}");
    assert!(!feed.contains('\u{202e}') && !log.contains('\u{202e}'));

    // Its tag lacks a module, but a build might have made that. So nothing is signed before the build, which passes the others.
    std::fs::remove_file(blocked).unwrap();
    until(&machine, "no second build", async || (read(&machine, "alpha.log").matches("build begins").count() > 1).then_some(())).await;
    let log = read(&machine, "alpha.log");
    assert!(log.split("build begins").nth(2).unwrap().starts_with(" package=pkg:pypi/demo@1.2"), "{log}");
}
