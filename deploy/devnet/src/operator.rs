//! An operator of the devnet. `quorate-node setup` makes its node, and only what a network on one machine needs is changed.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use quorate_devnet::process::{self, Running};
use quorate_devnet::upstream::{Kind, Upstream};
use serde_json::Value;
use toml::Table;

use crate::cases::Case;
use crate::network::{path, quoted, write};
use crate::story::{self, POLL_SECONDS};

/// Names of the first operators. Further ones have numbers.
const NAMES: [&str; 8] = ["alpha", "bravo", "charlie", "delta", "echo", "foxtrot", "golf", "hotel"];

/// The name of the volunteer, who has no vote.
pub(crate) const VOLUNTEER: &str = "helper";

/// An operator and its one node.
#[derive(Clone, Debug)]
pub(crate) struct Operator {
    pub name: String,
    /// The lines that add it to a policy.
    pub enrolment: String,
    dir: PathBuf,
    upstream: Upstream,
}

impl Operator {
    pub(crate) async fn set_up(dir: &Path, index: usize, upstream: &Upstream) -> anyhow::Result<Self> {
        let name = NAMES.get(index).map_or_else(|| format!("operator-{}", index + 1), |name| (*name).to_owned());
        Self::with_options(dir, name, upstream, ["--watch", &format!("pkg:pypi/{}", story::NAME)]).await
    }

    /// Joins the network of a running coordinator as a volunteer.
    pub(crate) async fn set_up_volunteer(dir: &Path, coordinator: &str, upstream: &Upstream) -> anyhow::Result<Self> {
        Self::with_options(dir, VOLUNTEER.to_owned(), upstream, ["--volunteer", coordinator]).await
    }

    async fn with_options(dir: &Path, name: String, upstream: &Upstream, [option, value]: [&str; 2]) -> anyhow::Result<Self> {
        let dir = dir.join(&name);
        let setup = ["setup", "--yes", "--no-start", "--dir", path(&dir), "--name", &name, option, value];
        // Without programs in `PATH`, `setup` does not spend seconds on checks that `deploy/devnet/run` has already made.
        let enrolment = process::run_under(&["env", &format!("PATH={}", path(&dir))], "quorate-node", &setup).await?;
        Ok(Self { name, enrolment, dir, upstream: upstream.clone() })
    }

    pub(crate) fn data(&self) -> PathBuf {
        self.dir.join("data")
    }

    pub(crate) async fn enqueue(&self, cases: &[Case]) -> anyhow::Result<()> {
        for case in cases {
            let package = case.package.to_string();
            process::run("quorate-node", &["enqueue", "--dir", path(&self.data()), &package]).await?;
        }
        Ok(())
    }

    /// The node's jobs that wait, as `quorate-node queue` lists them.
    pub(crate) async fn waiting(&self) -> anyhow::Result<Vec<Value>> {
        let said = process::run("quorate-node", &["queue", "--dir", path(&self.data()), "--state", "waiting", "--format", "json"]).await?;
        said.lines().map(|line| serde_json::from_str(line).context("reading the output of `queue`")).collect()
    }

    /// Starts the node with these cases in its queue. `more` has further sections for its configuration.
    pub(crate) async fn start(&self, bootstrap: &[String], more: &str, cases: &[Case]) -> anyhow::Result<Running> {
        self.enqueue(cases).await?;
        let file = self.dir.join("node.toml");
        let mut config: Table = fs::read_to_string(&file)?.parse()?;
        merge(&mut config, (self.changes(bootstrap) + more).parse()?);
        write(&file, &config.to_string())?;
        // The local registry is asked first, and this machine's usual one for everything else.
        let index = format!("PIP_EXTRA_INDEX_URL={}", self.upstream.registry(Kind::Pypi, &self.name));
        Running::start_under(&["env", &index], "quorate-node", &file, &self.data())
    }

    fn changes(&self, bootstrap: &[String]) -> String {
        let (bootstrap, mirror) = (quoted(bootstrap), self.upstream.mirror_rule(&self.name));
        let changelog = self.upstream.changelog(&self.name);
        // Downloads are checked by digest, so nodes on one machine can share their cache. The local registry counts as private, because
        // it is an extra index. Its feed is nearly always silent.
        format!(
            r#"node.policy = "../enrolled.toml"
mesh.listen = ["/ip4/127.0.0.1/udp/0/quic-v1", "/ip4/127.0.0.1/tcp/0"]
mesh.bootstrap = [{bootstrap}]
build.cache_dir = "{}"
source.git_mirrors = ["{mirror}"]
watch.every_seconds = {POLL_SECONDS}
watch.network_registries = ["pypi"]
watch.network_in_private = true
watch.silence_seconds = 0
watch.pypi.changelog_url = "{changelog}"
"#,
            path(&self.dir.with_file_name("cache"))
        )
    }
}

fn merge(config: &mut Table, changes: Table) {
    for (key, value) in changes {
        match (config.get_mut(&key), value) {
            (Some(toml::Value::Table(section)), toml::Value::Table(changes)) => merge(section, changes),
            (_, value) => drop(config.insert(key, value)),
        }
    }
}
