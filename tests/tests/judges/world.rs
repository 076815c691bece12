//! A network whose nodes really build, with a local registry and git server.
//!
//! Nodes and policy have the default settings. Only addresses, the folder of downloads and the polling interval are set.
//! The search for sources in Debian is off, because it would read the real archive, which has none of these packages.

use std::time::Duration;

use quorate_devnet::upstream::project::Project;
use quorate_devnet::upstream::{Kind, Upload, Upstream};
use serde_json::{Value, json};

use crate::network::{Network, text};
use crate::programs::{http, quorate, run, until_built};

const DAY: Duration = Duration::from_hours(24);

pub(crate) struct World {
    pub(crate) network: Network,
    pub(crate) upstream: Upstream,
    /// Further lines for the nodes' section `[source]`.
    pub(crate) source: &'static str,
}

impl World {
    /// Starts the registry and the git server, and no node yet.
    pub(crate) fn new(operators: usize) -> Self {
        let network = Network::new(operators);
        Self { upstream: Upstream::start(&network.path("repositories")).unwrap(), network, source: "" }
    }

    /// Starts nodes that watch these packages, and the coordinator.
    pub(crate) fn start(&mut self, watched: &[String]) {
        let (cache, source) = (self.network.path("cache"), self.source);
        for node in &mut self.network.nodes {
            let registry = |kind: Kind| format!("[registry.{}]\nindex_url = {:?}\n", kind.name(), self.upstream.registry(kind, &node.name));
            let (registries, mirror, cache) = (Kind::ALL.map(registry).concat(), self.upstream.mirror_rule(&node.name), text(&cache));
            node.more = format!(
                "{registries}[source]\ndebian = \"off\"\n{source}git_mirrors = [{mirror:?}]\n[build]\ncache_dir = {cache:?}\n\
                 [watch]\nevery_seconds = 5\npackages = {watched:?}\n"
            );
        }
        self.network.start_nodes();
        let witnesses = self.network.cosigners();
        self.network.start_coordinator(&witnesses, 1);
    }

    /// Publishes the honest releases 1.0.0 and 1.1.0, two months and one month ago. Returns the files of the second.
    pub(crate) fn establish(&self, project: &mut Project) -> Vec<Upload> {
        let [_, latest] = [("1.0.0", 60), ("1.1.0", 30)].map(|(version, days)| {
            project.age = days * DAY;
            project.set_version(version).unwrap();
            project.tag().unwrap();
            let files = project.pack().unwrap();
            self.upstream.publish(&files);
            files
        });
        project.age = Duration::ZERO;
        latest
    }

    /// Waits until every operator has voted on a file's name. Returns what `quorate verify` says about the file.
    pub(crate) fn verdict(&self, file: &Upload) -> Value {
        let (digest, package) = (file.digest().to_string(), file.package.to_string());
        let (server, policy) = (self.network.address(), self.network.policy());
        let verify = ["verify", &digest, "--package", &package, "--format", "json", "--server", &server, "--policy", &policy];
        until_built(&format!("the votes on {}", file.file), || {
            let logged = self.get(&format!("artifacts/{digest}/verdict"));
            let votes = logged["verdict"]["votes"].as_array()?.iter().filter(|vote| vote["ballot"]["says"] != "absent").count();
            let said = serde_json::from_str::<Value>(quorate(&verify).1.lines().next()?).ok()?["artifacts"][0].take();
            // A node that was given another file votes on that one.
            (votes + said["otherDigests"].as_array()?.len() >= self.network.nodes.len()).then_some(said)
        })
    }

    /// Whether the coordinator has an alert about a file.
    pub(crate) fn has_alert(&self, file: &Upload) -> bool {
        self.get("verdicts?attention=true&limit=500")["verdicts"]
            .as_array()
            .unwrap()
            .iter()
            .any(|alert| alert["digest"] == json!(file.digest()))
    }

    /// Runs `quorate-node COMMAND` on the first node, and returns its lines of JSON.
    pub(crate) fn ask_node(&self, command: &[&str]) -> Vec<Value> {
        let said = run("quorate-node", &[command, &["--dir", text(&self.network.nodes[0].data()), "--format", "json"]].concat());
        said.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    }

    fn get(&self, path: &str) -> Value {
        serde_json::from_str(&http("GET", &format!("{}/api/v1/{path}", self.network.address()), "").unwrap().1).unwrap()
    }
}
