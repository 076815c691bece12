//! A coordinator and its nodes, set up as the manual says. Each has a small disk of its own, and is started again when it ends.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use quorate_devnet::process::{self, Running};
use quorate_devnet::upstream::{Kind, Upstream};

use crate::services::Services;

pub(crate) const COORDINATOR: &str = "coordinator";
const FOUNDERS: [&str; 3] = ["alpha", "bravo", "charlie"];

/// The node whose queue is in PostgreSQL.
const ON_POSTGRES: &str = "bravo";

/// The time after which a killed front end no longer counts as the sequencer.
const LEASE_ENDS: Duration = Duration::from_secs(6);

/// Longest wait until the coordinator serves again.
const SERVES_WITHIN: Duration = Duration::from_mins(3);

/// Nodes poll often, take every release of a package that they see late, and reach the limit for the feeds of others early.
const WATCH: &str = "[watch]\nevery_seconds = 30\nbacklog = \"all\"";
const MESH: &str = "[mesh]\nothers_bytes_max = 4194304\nlisten = [\"/ip4/127.0.0.1/tcp/0\"]";

pub(crate) struct Network {
    dir: PathBuf,
    address: String,
    /// The setting of pip's index.
    index: String,
    /// The programs that should run.
    names: Vec<&'static str>,
    running: BTreeMap<&'static str, Running>,
    services: Services,
}

impl Network {
    pub(crate) async fn start(dir: &Path, upstream: &Upstream, packages: &[String]) -> anyhow::Result<Self> {
        let [port, mesh] = [free_address()?, free_address()?];
        let index = format!("PIP_INDEX_URL={}", upstream.registry(Kind::Pypi, "all"));
        let (address, services) = (format!("http://{port}"), Services::start());
        let mut network = Self { dir: dir.to_owned(), address, index, names: Vec::new(), running: BTreeMap::new(), services };
        network.add_machine(COORDINATOR)?;
        network.owner(&["setup", "--no-start", "--address", &network.address, "--listen", &port, "--mesh-listen", &mesh]).await?;
        network.launch(COORDINATOR)?.ready().await?;
        for name in FOUNDERS {
            network.enroll(name, upstream).await?;
        }
        let packages: Vec<_> = packages.iter().map(|name| format!("pkg:pypi/{name}")).collect();
        network.owner(&["watch", "add"].into_iter().chain(packages.iter().map(String::as_str)).collect::<Vec<_>>()).await?;
        network.consumer(&["policy", "init"]).await?;
        Ok(network)
    }

    fn add_machine(&mut self, name: &'static str) -> anyhow::Result<()> {
        self.names.push(name);
        fs::create_dir_all(self.data(name))?;
        mount("mount", &["-t", "tmpfs", "-o", "size=1g,mode=700", "tmpfs"], &self.data(name))
    }

    async fn enroll(&mut self, name: &'static str, upstream: &Upstream) -> anyhow::Result<()> {
        self.add_machine(name)?;
        let (invited, folder) = (self.owner(&["invite"]).await?, self.dir.join(name).display().to_string());
        let (mirror, join) = (upstream.mirror_rule(name), invited.split_whitespace().skip(1));
        let words: Vec<_> = join.chain(["--yes", "--no-start", "--dir", &folder, "--name", name, "--git-mirror", &mirror]).collect();
        process::run("quorate-node", &words).await?;
        let settings = fs::read_to_string(self.config(name))?.replace("[watch]", WATCH).replace("[mesh]", MESH);
        let queue = if name == ON_POSTGRES { self.services.queue_section() } else { String::new() };
        fs::write(self.config(name), format!("{settings}\n{queue}"))?;
        self.launch(name)?.ready().await.map(drop)
    }

    /// Lets another operator join, and the consumer follow.
    pub(crate) async fn join(&mut self, name: &'static str, upstream: &Upstream) -> anyhow::Result<()> {
        self.enroll(name, upstream).await?;
        self.serves().await?;
        self.consumer(&["policy", "update", "--yes"]).await?;
        let policy = fs::read_to_string(self.dir.join("policy.toml"))?;
        ensure!(self.names.iter().all(|name| *name == COORDINATOR || policy.contains(name)), "the policy lacks an operator:\n{policy}");
        Ok(())
    }

    /// Moves the log to PostgreSQL and the bucket, and makes a backup of both databases.
    pub(crate) async fn move_to_shared(&mut self) -> anyhow::Result<()> {
        self.kill(COORDINATOR).await?;
        let settings = fs::read_to_string(self.config(COORDINATOR))?;
        fs::write(self.config(COORDINATOR), settings + &self.services.log_section())?;
        self.owner(&["move", "--to", "shared"]).await?;
        self.serves().await?;
        Ok(self.services.back_up()?)
    }

    pub(crate) async fn move_to_folder(&mut self) -> anyhow::Result<()> {
        self.kill(COORDINATOR).await?;
        tokio::time::sleep(LEASE_ENDS).await;
        self.owner(&["move", "--to", "folder"]).await?;
        let settings = fs::read_to_string(self.config(COORDINATOR))?;
        Ok(fs::write(self.config(COORDINATOR), settings.replace(&self.services.log_section(), ""))?)
    }

    /// Puts the backup in the place of both databases. The node keeps running, as the manual allows.
    pub(crate) async fn restore(&mut self) -> anyhow::Result<()> {
        self.kill(COORDINATOR).await?;
        Ok(self.services.restore()?)
    }

    pub(crate) fn fail_over(&mut self) {
        self.services.fail_over();
    }

    /// Waits until the coordinator says that it is ready.
    pub(crate) async fn serves(&mut self) -> anyhow::Result<()> {
        let began = Instant::now();
        loop {
            self.supervise(Instant::now() + Duration::from_secs(1)).await?;
            let options = ["--silent", "--noproxy", "*", "--max-time", "10", &format!("{}/readyz", self.address)];
            let said = String::from_utf8(tokio::process::Command::new("curl").args(options).output().await?.stdout)?;
            if said.trim_end() == "ready" {
                return Ok(());
            }
            ensure!(began.elapsed() < SERVES_WITHIN, "the coordinator does not get ready: {said}");
        }
    }

    fn data(&self, name: &str) -> PathBuf {
        self.dir.join(name).join("data")
    }

    fn config(&self, name: &str) -> PathBuf {
        self.dir.join(name).join(if name == COORDINATOR { "coordinator.toml" } else { "node.toml" })
    }

    async fn owner(&self, words: &[&str]) -> anyhow::Result<String> {
        process::run("quorate-coordinator", &[words, &["--config", &self.config(COORDINATOR).to_string_lossy()]].concat()).await
    }

    async fn consumer(&self, words: &[&str]) -> anyhow::Result<String> {
        let policy = self.dir.join("policy.toml");
        process::run("quorate", &[words, &["--server", &self.address, "--policy", &policy.to_string_lossy()]].concat()).await
    }

    /// The answer of `quorate verify`, as JSON.
    pub(crate) async fn verify(&self, releases: &[String]) -> anyhow::Result<String> {
        let (policy, cache) = (self.dir.join("policy.toml").display().to_string(), format!("HOME={}", self.dir.display()));
        let words = ["verify", "--format", "json", "--server", &self.address, "--policy", &policy];
        let words: Vec<_> = words.into_iter().chain(releases.iter().map(String::as_str)).collect();
        Ok(process::ask_under(&["env", &cache, &self.index], "quorate", &words).await?.1)
    }

    /// The number of entries in the log.
    pub(crate) fn log_size(&self) -> anyhow::Result<u64> {
        let checkpoint = fs::read_to_string(self.data(COORDINATOR).join("log/checkpoint"))?;
        checkpoint.lines().nth(1).and_then(|size| size.parse().ok()).context("reading the checkpoint")
    }

    /// Lets a monitor compute every verdict of the log again.
    pub(crate) async fn audit_log(&self) -> anyhow::Result<()> {
        self.consumer(&["monitor", "--once", "--state", &self.dir.join("monitor").to_string_lossy()]).await.map(drop)
    }

    /// Starts a program. The log of its last run is kept.
    fn launch(&mut self, name: &'static str) -> anyhow::Result<&mut Running> {
        if let Ok(mut last) = File::open(self.config(name).with_extension("log")) {
            io::copy(&mut last, &mut File::options().create(true).append(true).open(self.config(name).with_extension("earlier.log"))?)?;
        }
        let program = if name == COORDINATOR { "quorate-coordinator" } else { "quorate-node" };
        let running = Running::start_under(&["env", &self.index], program, &self.config(name), &self.data(name))?;
        self.running.remove(name);
        Ok(self.running.entry(name).or_insert(running))
    }

    /// Starts programs again that have ended, as systemd does, until a time.
    pub(crate) async fn supervise(&mut self, until: Instant) -> anyhow::Result<()> {
        while Instant::now() < until {
            tokio::time::sleep(Duration::from_secs(3)).await;
            for name in self.names.clone() {
                if self.running.get_mut(name).and_then(Running::pid).is_none() {
                    self.launch(name)?;
                }
            }
        }
        Ok(())
    }

    pub(crate) async fn kill(&mut self, name: &str) -> anyhow::Result<()> {
        self.running.remove(name).with_context(|| format!("{name} does not run"))?.kill().await
    }

    /// Fills a disk to its last byte. Returns the file that does it.
    pub(crate) fn fill_disk(&self, name: &str) -> anyhow::Result<PathBuf> {
        let ballast = self.data(name).join("ballast");
        let filled = io::copy(&mut io::repeat(0), &mut io::BufWriter::with_capacity(1 << 20, File::create(&ballast)?));
        ensure!(filled.is_err_and(|error| error.kind() == ErrorKind::StorageFull), "the disk of {name} has not filled up");
        Ok(ballast)
    }

    /// The id of a program's process, and its memory without mapped files.
    pub(crate) fn memory_kib(&mut self, name: &str) -> Option<(u32, u64)> {
        let pid = self.running.get_mut(name)?.pid()?;
        let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
        let line = status.lines().find_map(|line| line.strip_prefix("RssAnon:"))?;
        Some((pid, line.split_whitespace().next()?.parse().ok()?))
    }

    /// Ends all programs, and removes their files.
    pub(crate) async fn end(mut self) -> anyhow::Result<()> {
        while let Some((name, running)) = self.running.pop_first() {
            running.kill().await?;
            mount("umount", &["--lazy"], &self.data(name))?;
        }
        Ok(fs::remove_dir_all(&self.dir)?)
    }
}

fn free_address() -> io::Result<String> {
    Ok(TcpListener::bind("127.0.0.1:0")?.local_addr()?.to_string())
}

fn mount(program: &str, words: &[&str], folder: &Path) -> anyhow::Result<()> {
    ensure!(Command::new(program).args(words).arg(folder).status()?.success(), "`{program}` has failed: the soak run needs root");
    Ok(())
}
