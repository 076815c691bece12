//! Makes the keys, the policy and the configuration of the network, and starts its processes.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use serde_json::Value;

use crate::cases::Case;
use crate::lie;
use crate::operator::Operator;
use crate::story::NAME;
use quorate_devnet::process::{self, Running};
use quorate_devnet::upstream::Upstream;

/// The name of the log.
const ORIGIN: &str = "log.quorate.example/devnet";

/// A running network. It ends when this value is dropped.
#[derive(Debug)]
pub(crate) struct Network {
    /// The coordinator's address.
    pub address: String,
    /// The policy that verdicts are made under. The `quorate` commands use it too.
    pub policy: PathBuf,
    /// The operators.
    pub operators: Vec<Operator>,
    /// The operator that lies, if there is a case with a backdoor.
    pub liar: Option<String>,
    /// The nodes that cosign the coordinator's checkpoints.
    pub witnesses: Vec<Witness>,
    /// Number of witnesses that must cosign a checkpoint before it is published.
    pub quorum: usize,
    /// Id of the drill on the release with the backdoor, if there is one.
    pub drill: Option<String>,
    /// The coordinator's data directory.
    home: PathBuf,
    processes: Vec<Running>,
}

/// A node that cosigns the coordinator's checkpoints.
#[derive(Clone, Debug)]
pub(crate) struct Witness {
    name: String,
    vkey: String,
    /// Address for checkpoints to cosign, and for monitors.
    pub url: String,
}

impl Network {
    /// Creates all files in `dir` and starts the processes. Every node rebuilds every case. The case with the backdoor is a drill, so
    /// it is queued only after the drill was announced.
    ///
    /// The witnesses start first, because the coordinator asks them to cosign its first checkpoint. The last operator, which lies, is no
    /// witness, and follows no orders.
    pub(crate) async fn start(dir: &Path, operators: usize, upstream: &Upstream, cases: &[Case]) -> anyhow::Result<Self> {
        let members = futures::future::try_join_all((0..operators).map(|index| Operator::set_up(dir, index, upstream))).await?;
        let home = dir.join("coordinator");
        let log_key = process::run("quorate-coordinator", &["init", "--dir", path(&home), "--origin", ORIGIN]).await?;
        let policy = dir.join("policy.toml");
        let team_key = process::run("quorate", &["declare", "key", path(&dir.join("team.key"))]).await?;
        let people =
            format!("[[person]]\nname = \"incident team\"\nkey = \"{}\"\nmay = [\"advise\", \"vouch\", \"order\"]\n", team_key.trim());
        let text_of = |witnesses: &str| policy_text(&members, &people, log_key.trim(), witnesses);
        // Nodes need the list of operators and the log's key before the witnesses have addresses, which the full policy contains.
        write(&dir.join("enrolled.toml"), &text_of(""))?;
        // Two quorums of the N - 1 witnesses share at least two. So one dishonest witness cannot help the log to show two histories.
        let quorum = operators / 2 + 1;
        let mut network = Self {
            address: format!("http://{}", free_address()?),
            policy,
            operators: members.clone(),
            liar: None,
            witnesses: Vec::new(),
            quorum,
            drill: None,
            home: home.clone(),
            processes: Vec::new(),
        };
        network.tell_the_liar(members.last(), cases)?;
        let (last, witnessing) = members.split_last().context("a network has operators")?;
        let (drilled, releases): (Vec<_>, Vec<_>) = cases.iter().cloned().partition(Case::is_backdoored);
        let addresses = network.start_witnesses(witnessing, &releases).await?;

        let witnesses = witness_policy(&network.witnesses, quorum);
        write(&dir.join("witnesses.policy"), &witnesses)?;
        write(&network.policy, &text_of(&format!("witnesses = \'\'\'\n{witnesses}\'\'\'\n")))?;
        let config = dir.join("coordinator.toml");
        write(&config, &coordinator_text(&network.address, &addresses))?;
        let mut coordinator = Running::start("quorate-coordinator", &config, &home)?;
        let said = coordinator.ready().await.context("starting the coordinator")?;
        network.processes.push(coordinator);

        if let Some(case) = drilled.first() {
            network.drill = Some(network.announce(case).await?);
        }
        for member in witnessing {
            member.enqueue(&drilled).await?;
        }
        let mut node = last.start(&listed(&said["mesh"]), &format!("{}orders_per_day = 0\n", network.submission()), cases).await?;
        node.ready().await.context("starting a node")?;
        network.processes.push(node);
        network.start_volunteer(dir, &config, upstream).await?;
        Ok(network)
    }

    /// Publishes a watch list, lets the network sample the rest of the Python index, and starts a volunteer.
    async fn start_volunteer(&mut self, dir: &Path, config: &Path, upstream: &Upstream) -> anyhow::Result<()> {
        let (watched, pinned) = (format!("pkg:pypi/{NAME}"), format!("pkg:pypi/{NAME}@1.0.0"));
        for command in [&["watch", "add", &watched, &pinned][..], &["watch", "follow", "pypi"], &["volunteer", "allow"]] {
            process::run("quorate-coordinator", &[command, &["--config", path(config)]].concat()).await?;
        }
        let volunteer = Operator::set_up_volunteer(dir, &self.address, upstream).await?;
        let mut node = volunteer.start(&[], "", &[]).await?;
        node.ready().await.context("starting the volunteer's node")?;
        self.processes.push(node);
        Ok(())
    }

    /// Announces a drill on the case before any node can vote on it. The log does not show yet which file it is. Returns the drill's id.
    async fn announce(&self, case: &Case) -> anyhow::Result<String> {
        let (package, digest) = (case.package.to_string(), case.digest.to_string());
        let drill =
            ["announce", "--purl", &package, "--artifact", &case.file, "--sha256", &digest, "--reason", "a module that no source has"];
        let said = self.ask_drill(&drill).await?;
        text(&said, "id").map(str::to_owned)
    }

    /// Opens the drill: the log then shows which release it was about. Returns the drill with the operators that agreed.
    pub(crate) async fn open(&self, drill: &str) -> anyhow::Result<Value> {
        self.ask_drill(&["open", drill]).await
    }

    async fn ask_drill(&self, args: &[&str]) -> anyhow::Result<Value> {
        let all = [&["drill", "--format", "json", "--dir", path(&self.home)], args].concat();
        let said = process::run("quorate-coordinator", &all).await?;
        let said: Value = serde_json::from_str(&said).context("reading the output of `drill`")?;
        Ok(said["drills"][0].clone())
    }

    /// Starts the first node, and then the others, which connect to it. Returns their mesh addresses.
    async fn start_witnesses(&mut self, members: &[Operator], cases: &[Case]) -> anyhow::Result<Vec<String>> {
        let mut addresses = Vec::new();
        let mut starting = Vec::new();
        for member in members {
            let witness = format!("\n[witness]\nlisten = \"127.0.0.1:0\"\nname = \"{}.quorate.example/witness\"\n", member.name);
            let node = member.start(&addresses, &(witness + &self.submission()), cases).await?;
            starting.push((member, node));
            if addresses.is_empty() {
                addresses = self.take_ready(&mut starting).await?;
            }
        }
        let others = self.take_ready(&mut starting).await?;
        addresses.extend(others);
        Ok(addresses)
    }

    /// The part of a node's configuration that names the coordinator.
    fn submission(&self) -> String {
        format!("\n[coordinator]\nsubmit = \"{}\"\n", self.address)
    }

    /// Waits until nodes are ready. Records them as witnesses, and returns their mesh addresses.
    async fn take_ready(&mut self, starting: &mut Vec<(&Operator, Running)>) -> anyhow::Result<Vec<String>> {
        let mut addresses = Vec::new();
        for (member, mut node) in starting.drain(..) {
            let said = node.ready().await.context("starting a node")?;
            let (vkey, url) = (text(&said["witness"], "vkey")?.to_owned(), text(&said["witness"], "url")?.to_owned());
            self.witnesses.push(Witness { name: member.name.clone(), vkey, url });
            self.processes.push(node);
            addresses.extend(listed(&said["addresses"]));
        }
        Ok(addresses)
    }

    fn tell_the_liar(&mut self, liar: Option<&Operator>, cases: &[Case]) -> anyhow::Result<()> {
        let backdoored = cases.iter().find(|case| case.is_backdoored());
        if let (Some(liar), Some(case)) = (liar, backdoored) {
            lie::stage(&liar.data(), case)?;
            self.liar = Some(liar.name.clone());
        }
        Ok(())
    }
}

/// Finds a free port below those that the system chooses for others. Nodes have to know the coordinator's address before it starts.
fn free_address() -> anyhow::Result<SocketAddr> {
    let first = 20_000 + u16::try_from(std::process::id() % 10_000)?;
    let free = (first..32_000).find_map(|port| TcpListener::bind((Ipv4Addr::LOCALHOST, port)).ok());
    free.context("no port between 20000 and 32000 is free")?.local_addr().context("reading a port")
}

/// Writes the coordinator's configuration. The system chooses all other ports.
fn coordinator_text(address: &str, bootstrap: &[String]) -> String {
    let listen = address.trim_start_matches("http://");
    format!(
        r#"data_dir = "coordinator"
listen = "{listen}"
policy = "policy.toml"

[log]
origin = "{ORIGIN}"
key_file = "coordinator/log.key"

[witnesses]
policy = "witnesses.policy"

[mesh]
listen = ["/ip4/127.0.0.1/udp/0/quic-v1", "/ip4/127.0.0.1/tcp/0"]
bootstrap = [{}]
"#,
        quoted(bootstrap)
    )
}

fn policy_text(members: &[Operator], people: &str, log_key: &str, witnesses: &str) -> String {
    let operators = members.iter().map(|member| member.enrolment.as_str()).collect::<Vec<_>>().join("\n");
    let threshold = members.len() / 2 + 1;
    format!("version = 5\nthreshold = {threshold}\n\n{operators}\n{people}\n[log]\norigin = \"{ORIGIN}\"\nkey = \"{log_key}\"\n{witnesses}")
}

/// Writes a C2SP tlog-policy: `quorum` of the witnesses must cosign.
fn witness_policy(witnesses: &[Witness], quorum: usize) -> String {
    let lines: String = witnesses.iter().map(|w| format!("witness {} {} {}\n", w.name, w.vkey, w.url)).collect::<Vec<_>>().concat();
    let names = witnesses.iter().map(|witness| witness.name.as_str()).collect::<Vec<_>>().join(" ");
    format!("{lines}group enough {quorum} {names}\nquorum enough\n")
}

fn listed(said: &Value) -> Vec<String> {
    said.as_array().into_iter().flatten().filter_map(Value::as_str).map(str::to_owned).collect()
}

pub(crate) fn quoted(addresses: &[String]) -> String {
    addresses.iter().map(|address| format!("{address:?}")).collect::<Vec<_>>().join(", ")
}

pub(crate) fn write(file: &Path, content: &str) -> anyhow::Result<()> {
    fs::write(file, content).with_context(|| format!("writing `{}`", file.display()))
}

fn text<'a>(said: &'a Value, field: &str) -> anyhow::Result<&'a str> {
    said[field].as_str().with_context(|| format!("the program's output has no member `{field}`"))
}

pub(crate) fn path(path: &Path) -> &str {
    path.to_str().expect("`new_folder` accepts only UTF-8 paths")
}
