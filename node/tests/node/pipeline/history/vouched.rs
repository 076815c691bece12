//! One review, and the releases after it: a real node, a coordinator, and the commands that a reviewer types.

use std::process::Stdio;
use std::time::Duration;

use serde_json::Value;

use super::super::setup::{Machine, PATIENCE, terminate};
use super::{PURE, Project, wheel};

/// A node and a coordinator whose policies list a reviewer.
struct Network {
    machine: Machine,
    address: String,
}

impl Network {
    async fn quorate(&self, words: &str) -> (Option<i32>, String) {
        let mut command = self.machine.command("quorate");
        command.env("QUORATE_SERVER", &self.address).env("QUORATE_POLICY", "c/data/policy.toml").env("QUORATE_KEY", "reviewer.key");
        let ended = command.args(words.split(' ')).output().await.unwrap();
        (ended.status.code(), String::from_utf8([ended.stdout, ended.stderr].concat()).unwrap())
    }

    async fn enqueue(&self, version: &str) {
        let said = self.machine.run("quorate-node", &format!("enqueue --dir n/data pkg:pypi/demo@{version}")).await;
        assert_eq!(said.code, Some(0), "{said:?}");
    }

    /// Waits until the coordinator has logged this state.
    async fn await_state(&self, version: &str, state: &str) {
        let mut last = String::new();
        let wait = async {
            loop {
                last = self.quorate(&format!("explain demo=={version} --format json")).await.1;
                let json = serde_json::Deserializer::from_str(&last).into_iter::<Value>().next().and_then(Result::ok).unwrap_or_default();
                if json["artifacts"][0]["state"] == state && json["artifacts"][0]["coordinator"]["status"] == "follows" {
                    return;
                }
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        };
        let waited = tokio::time::timeout(PATIENCE, wait).await;
        assert!(waited.is_ok(), "{version} is not {state}: {last}");
    }

    async fn examine(&self, version: &str, state: &str) {
        self.enqueue(version).await;
        self.await_state(version, state).await;
    }

    async fn vouch(&self, words: &str, shown: &str) {
        let (code, said) = self.quorate(&format!("vouch --yes demo=={words}")).await;
        assert!(code == Some(0) && said.contains(shown), "{said}");
    }
}

/// The release job of 1.3 to 1.5 adds a file with the version in it, and a dependency. Then the project moves.
fn project() -> Project {
    let mut project = Project::honest();
    for (version, days, dependency) in [("1.3", 9, "helper"), ("1.4", 8, "helper"), ("1.5", 7, "payload")] {
        let (stamp, requires) = (format!("built = '{version}'\n"), format!("Requires-Dist: {dependency}\n"));
        project.tag("example", version, &[], days);
        project.upload(version, PURE, wheel("example", version, &[("demo/built.py", &stamp), ("INFO/METADATA", &requires)]), days);
    }
    for (version, days) in [("2.0", 6), ("2.1", 5)] {
        project.tag("heir", version, &[("demo/new.py", "y = 2\n")], days);
        project.upload(version, PURE, wheel("heir", version, &[("demo/new.py", "y = 2\n")]), days);
    }
    project.upload("2.2", PURE, wheel("heir", "2.2", &[super::EXTRA]), 4);
    project
}

#[tokio::test]
async fn a_reviewer_clears_a_difference_and_a_move_once() {
    let (machine, project) = (Machine::new().await, project());
    let key = machine.command("quorate").args(["declare", "key", "reviewer.key"]).output().await.unwrap().stdout;
    let person = format!("[[person]]\nname = \"reviewer\"\nkey = \"{}\"\nmay = [\"vouch\"]\n", String::from_utf8(key).unwrap().trim());
    let (_coordinator, address) = machine.coordinator_under(|policy| policy + &person).await;
    let mirror = format!("--git-mirror=https://github.com/={}/{{owner}}", project.bench.folder.path().display());
    let words = format!("setup --yes --dir n --no-start --name alpha {} {mirror}", machine.invitation().await);
    let joined = machine.run("quorate-node", &words).await;
    assert_eq!(joined.code, Some(0), "{joined:?}");
    let index = project.index.start().await;
    let mut node = machine.command("quorate-node");
    node.args(["run", "--config", "n/node.toml"]).env("PIP_INDEX_URL", index.url()).stdout(Stdio::null()).stderr(Stdio::null());
    let (mut node, network) = (node.spawn().unwrap(), Network { machine, address });

    network.examine("1.3", "suspect").await;
    let file = quorate_proto::Digest::of(&wheel(
        "example",
        "1.3",
        &[("demo/built.py", "built = '1.3'\n"), ("INFO/METADATA", "Requires-Dist: helper\n")],
    ));
    let page = reqwest::Client::builder().no_proxy().build().unwrap().get(format!("{}/artifact/{file}", network.address)).send().await;
    assert!(page.unwrap().text().await.unwrap().contains("<code>quorate incident vouch pkg:pypi/demo@1.3</code>"));
    network.vouch("1.3", "demo/built.py with content").await;
    network.await_state("1.3", "explained").await;
    network.examine("1.4", "explained").await;
    network.examine("1.5", "suspect").await;

    network.examine("2.0", "suspect").await;
    network.vouch("2.0", "/heir/demo").await;
    network.await_state("2.0", "unverified").await;
    network.examine("2.0", "explained").await;
    network.examine("2.1", "explained").await;
    network.examine("2.2", "suspect").await;
    network.vouch("2.1 --withdraw", "taken back").await;
    network.await_state("2.1", "unverified").await;
    terminate(&node);
    node.wait().await.unwrap();
}
