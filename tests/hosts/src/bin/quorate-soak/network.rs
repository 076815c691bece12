//! A coordinator and its nodes, set up as the manual says. Each has a small disk and a clock of its own, and is started again when it
//! ends.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail, ensure};
use quorate_devnet::process::{self, Running};
use quorate_devnet::upstream::{Kind, Upstream};
use quorate_tests::free_port;
use tokio::task::JoinSet;

use crate::backup::Backup;
use crate::clock::{self, Clock};
use crate::memory::Memory;
use crate::probe;
use crate::services::Services;

pub(crate) const COORDINATOR: &str = "coordinator";
pub(crate) const FOUNDERS: [&str; 3] = ["alpha", "bravo", "charlie"];

/// The node whose queue is in PostgreSQL.
const ON_POSTGRES: &str = "bravo";

/// The time after which a killed front end no longer counts as the sequencer.
const LEASE_ENDS: Duration = Duration::from_secs(6);

/// Longest wait until a program has recovered from a fault, or has noticed it.
const REACTS_WITHIN: Duration = Duration::from_mins(3);

/// Options of each program's disk. A node is not ready with less than 1 GiB free.
const DISK: &str = "size=2g,mode=700";

/// The free space that a disk keeps when it shrinks, because its program may be writing meanwhile.
const BALLAST_BYTES: u64 = 32 << 20;

pub(crate) struct Network {
    dir: PathBuf,
    /// The coordinator's URL.
    address: String,
    /// The setting of pip's index.
    index: String,
    /// The time between two polls of a node.
    poll_interval: Duration,
    /// The programs that should run, each with the host and port of its health endpoints.
    endpoints: BTreeMap<&'static str, String>,
    running: BTreeMap<&'static str, Running>,
    measured: Vec<Memory>,
    services: Services,
    backup: Backup,
}

impl Network {
    pub(crate) async fn start(dir: &Path, upstream: &Upstream, packages: &[String], poll_interval: Duration) -> anyhow::Result<Self> {
        let listen = free_address();
        let mesh = free_address();
        let mut network = Self {
            dir: dir.to_owned(),
            address: format!("http://{listen}"),
            index: format!("PIP_INDEX_URL={}", upstream.registry(Kind::Pypi, "all")),
            poll_interval,
            endpoints: BTreeMap::new(),
            running: BTreeMap::new(),
            measured: Vec::new(),
            services: Services::start(),
            backup: Backup::new(dir.join("backup"), dir.join(COORDINATOR)),
        };
        network.add_machine(COORDINATOR, &listen)?;
        network.owner(&["setup", "--no-start", "--address", &network.address, "--listen", &listen, "--mesh-listen", &mesh]).await?;
        network.launch(COORDINATOR)?.ready().await?;
        network.enroll(&FOUNDERS, upstream).await.context("the founders' joins")?;
        let packages: Vec<_> = packages.iter().map(|name| format!("pkg:pypi/{name}")).collect();
        network.owner(&["watch", "add"].into_iter().chain(packages.iter().map(String::as_str)).collect::<Vec<_>>()).await?;
        network.consumer(&["policy", "init"]).await?;
        network.check_policy()?;
        network.start_backup().await?;
        network.backup.copy_secrets()?;
        Ok(network)
    }

    fn add_machine(&mut self, name: &'static str, endpoint: &str) -> anyhow::Result<()> {
        self.endpoints.insert(name, endpoint.to_owned());
        fs::create_dir_all(self.data(name))?;
        self.clock(name).set(0)?;
        self.mount_disk(name)
    }

    fn mount_disk(&self, name: &str) -> anyhow::Result<()> {
        mount("mount", &["-t", "tmpfs", "-o", DISK, "tmpfs"], &self.data(name))
    }

    /// Runs `setup --join` for all these operators at once, and starts their nodes. Each command must succeed at the first attempt,
    /// and the coordinator must answer every probe meanwhile, which rules out a restart.
    async fn enroll(&mut self, names: &[&'static str], upstream: &Upstream) -> anyhow::Result<()> {
        let mut commands = Vec::new();
        for name in names {
            commands.push(self.join_command(name, upstream).await?);
        }
        let joins: JoinSet<_> = commands.into_iter().map(|mut command| async move { command.output().await }).collect();
        let outputs = tokio::select! {
            outputs = joins.join_all() => outputs,
            outage = probe::first_outage(&self.endpoints[COORDINATOR]) => return Err(outage.context("the coordinator has had an outage")),
        };
        for output in outputs {
            let output = output?;
            ensure!(output.status.success(), "`setup --join` has failed: {}", String::from_utf8_lossy(&output.stderr));
        }
        for name in names {
            self.configure(name)?;
            self.launch(name)?.ready().await?;
        }
        self.await_ready(COORDINATOR).await
    }

    /// Invites an operator, and returns the command with which it joins.
    async fn join_command(&mut self, name: &'static str, upstream: &Upstream) -> anyhow::Result<tokio::process::Command> {
        let monitoring = free_address();
        self.add_machine(name, &monitoring)?;
        let invited = self.owner(&["invite"]).await?;
        let mut command = tokio::process::Command::new(process::program("quorate-node")?);
        command.args(invited.split_whitespace().skip(1)).args(["--yes", "--no-start", "--name", name, "--monitoring", &monitoring]);
        command.args(["--git-mirror", &upstream.mirror_rule(name), "--dir"]).arg(self.dir.join(name));
        // Without programs in `PATH`, `setup` spends no time on this machine's package clients.
        command.env("PATH", &self.dir).env("QUORATE_GIT_DIRECT", "never").env("QUORATE_OSV", "off").kill_on_drop(true);
        Ok(command)
    }

    /// Nodes poll often, take every release of a package that they see late, and reach the limit for the feeds of others early.
    fn configure(&self, name: &str) -> anyhow::Result<()> {
        let mut settings = fs::read_to_string(self.config(name))?;
        for (section, keys) in [
            ("[watch]\n", format!("every_seconds = {}\nbacklog = \"all\"\n", self.poll_interval.as_secs())),
            ("[mesh]\n", "others_bytes_max = 4194304\nlisten = [\"/ip4/127.0.0.1/tcp/0\"]\n".to_owned()),
            ("[source]\n", "debian = \"off\"\n".to_owned()),
        ] {
            ensure!(settings.contains(section), "`setup` has written no section {section}");
            settings = settings.replace(section, &format!("{section}{keys}"));
        }
        let queue = if name == ON_POSTGRES { self.services.queue_section() } else { String::new() };
        Ok(fs::write(self.config(name), format!("{settings}\n{queue}"))?)
    }

    /// Lets more operators join at once, and the consumer follow.
    pub(crate) async fn join(&mut self, names: &[&'static str], upstream: &Upstream) -> anyhow::Result<()> {
        self.enroll(names, upstream).await?;
        self.consumer(&["policy", "update", "--yes"]).await?;
        self.check_policy()
    }

    /// Checks that the consumer's policy has every operator.
    fn check_policy(&self) -> anyhow::Result<()> {
        let policy = fs::read_to_string(self.policy())?;
        let is_complete = self.endpoints.keys().all(|name| *name == COORDINATOR || policy.contains(&format!("\"{name}\"")));
        ensure!(is_complete, "the policy lacks an operator:\n{policy}");
        Ok(())
    }

    /// Sets a program's clock wrong for at least two polls of a node, and then corrects it. The program must get ready again without a
    /// restart.
    pub(crate) async fn jump_clock(&mut self, name: &'static str, hours: i64) -> anyhow::Result<()> {
        self.await_ready(name).await?;
        let pid = self.pid(name)?;
        let corrected_at = Instant::now() + self.poll_interval * 2;
        self.set_clock(name, hours).await?;
        self.supervise(corrected_at).await?;
        self.set_clock(name, 0).await?;
        self.await_ready(name).await?;
        ensure!(self.pid(name)? == pid, "{name} has ended by itself");
        println!("         its log shows the jump and the correction, and it is ready");
        Ok(())
    }

    /// Sets a program's clock, and waits until the times in its log prove that the process sees the change.
    async fn set_clock(&mut self, name: &str, hours: i64) -> anyhow::Result<()> {
        self.clock(name).set(hours)?;
        let log = self.config(name).with_extension("log");
        let awaited = format!("{name} to log a line with a clock offset of {hours} hours");
        self.supervise_until(&awaited, || Ok(clock::log_shows_offset(&String::from_utf8_lossy(&fs::read(&log)?), hours))).await
    }

    async fn start_backup(&mut self) -> anyhow::Result<()> {
        let token = self.owner(&["backup", "enable"]).await?;
        self.backup.store_token(&token)?;
        self.backup.follow(&self.address, &self.policy())
    }

    /// Takes the coordinator's disk away without warning, and restores it from the backup as it is at that moment.
    pub(crate) async fn restore_backup(&mut self) -> anyhow::Result<()> {
        // The monitor remembers a checkpoint, and so its next run notices another history.
        self.audit_log().await?;
        // The checkpoint on disk is written before the backup gets it, and is published only afterwards.
        let served = probe::get(&self.endpoints[COORDINATOR], "/checkpoint").await?;
        self.kill(COORDINATOR).await?;
        self.backup.stop().await?;
        let published = size_in(&served).context("the coordinator has served no checkpoint")?;
        let copied = checkpoint_size(&self.backup.mirror())?;
        ensure!(copied >= published, "the backup has only {copied} of {published} published entries");
        mount("umount", &["--lazy"], &self.data(COORDINATOR))?;
        self.mount_disk(COORDINATOR)?;
        self.backup.restore()?;
        self.backup.follow(&self.address, &self.policy())
    }

    /// Checks that the backup reaches the present end of the log, and stops it.
    pub(crate) async fn check_backup(&mut self) -> anyhow::Result<()> {
        let published = self.log_size()?;
        let mirror = self.backup.mirror();
        self.supervise_until("the backup to reach the end of the log", || Ok(checkpoint_size(&mirror)? >= published)).await?;
        self.backup.stop().await
    }

    /// Moves the log to PostgreSQL and the bucket, which needs no continuous backup, and makes a backup of both databases.
    pub(crate) async fn move_to_shared(&mut self) -> anyhow::Result<()> {
        self.check_backup().await?;
        self.owner(&["backup", "disable"]).await?;
        self.kill(COORDINATOR).await?;
        let settings = fs::read_to_string(self.config(COORDINATOR))?;
        fs::write(self.config(COORDINATOR), settings + &self.services.log_section())?;
        self.owner(&["move", "--to", "shared"]).await?;
        self.await_ready(COORDINATOR).await?;
        Ok(self.services.back_up()?)
    }

    pub(crate) async fn move_to_folder(&mut self) -> anyhow::Result<()> {
        self.kill(COORDINATOR).await?;
        tokio::time::sleep(LEASE_ENDS).await;
        self.owner(&["move", "--to", "folder"]).await?;
        let settings = fs::read_to_string(self.config(COORDINATOR))?;
        fs::write(self.config(COORDINATOR), settings.replace(&self.services.log_section(), ""))?;
        self.start_backup().await
    }

    /// Puts the backup in the place of both databases. The node keeps running, as the manual allows.
    pub(crate) async fn restore_databases(&mut self) -> anyhow::Result<()> {
        self.kill(COORDINATOR).await?;
        Ok(self.services.restore()?)
    }

    pub(crate) fn fail_over(&mut self) {
        self.services.fail_over();
    }

    /// Waits until a program says that it is ready, or only that it is behind, because the releases overload a small machine.
    pub(crate) async fn await_ready(&mut self, name: &str) -> anyhow::Result<()> {
        let deadline = Instant::now() + REACTS_WITHIN;
        loop {
            match probe::get(&self.endpoints[name], "/readyz").await {
                Ok(answer) if answer == "ready" => return Ok(()),
                Err(error) if error.to_string().lines().all(|problem| problem.contains("the node is behind")) => return Ok(()),
                answer if Instant::now() > deadline => bail!("{name} does not get ready: {}", answer.unwrap_or_else(|e| e.to_string())),
                _ => self.supervise_once().await?,
            }
        }
    }

    fn data(&self, name: &str) -> PathBuf {
        self.dir.join(name).join("data")
    }

    fn config(&self, name: &str) -> PathBuf {
        self.dir.join(name).join(if name == COORDINATOR { "coordinator.toml" } else { "node.toml" })
    }

    fn clock(&self, name: &str) -> Clock {
        Clock::of(&self.dir.join(name))
    }

    /// The consumer's policy.
    fn policy(&self) -> PathBuf {
        self.dir.join("policy.toml")
    }

    fn pid(&mut self, name: &str) -> anyhow::Result<u32> {
        self.running.get_mut(name).and_then(Running::pid).with_context(|| format!("{name} does not run"))
    }

    async fn owner(&self, words: &[&str]) -> anyhow::Result<String> {
        process::run("quorate-coordinator", &[words, &["--config", &self.config(COORDINATOR).to_string_lossy()]].concat()).await
    }

    async fn consumer(&self, words: &[&str]) -> anyhow::Result<String> {
        process::run("quorate", &[words, &["--server", &self.address, "--policy", &self.policy().to_string_lossy()]].concat()).await
    }

    /// The answer of `quorate verify`, as JSON.
    pub(crate) async fn verify(&self, releases: &[String]) -> anyhow::Result<String> {
        let policy = self.policy().display().to_string();
        let home = format!("HOME={}", self.dir.display());
        let words = ["verify", "--format", "json", "--server", &self.address, "--policy", &policy];
        let words: Vec<_> = words.into_iter().chain(releases.iter().map(String::as_str)).collect();
        Ok(process::ask_under(&["env", &home, &self.index], "quorate", &words).await?.1)
    }

    /// The number of entries in the log.
    pub(crate) fn log_size(&self) -> anyhow::Result<u64> {
        checkpoint_size(&self.data(COORDINATOR).join("log"))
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
        let clock = self.clock(name).variables()?;
        // The default log level has the lines that show a program's clock.
        let prefix: Vec<_> = ["env", "--unset=RUST_LOG", &self.index].into_iter().chain(clock.iter().map(String::as_str)).collect();
        let running = Running::start_under(&prefix, program, &self.config(name), &self.data(name))?;
        self.running.remove(name);
        Ok(self.running.entry(name).or_insert(running))
    }

    /// Waits a moment, measures memory, and starts programs again that have ended, as systemd does.
    async fn supervise_once(&mut self) -> anyhow::Result<()> {
        tokio::time::sleep(Duration::from_secs(2)).await;
        self.measured.iter_mut().try_for_each(Memory::sample)?;
        for name in self.endpoints.keys().copied().collect::<Vec<_>>() {
            if self.pid(name).is_err() {
                self.launch(name)?;
            }
        }
        Ok(())
    }

    /// Supervises the programs until a time.
    pub(crate) async fn supervise(&mut self, until: Instant) -> anyhow::Result<()> {
        while Instant::now() < until {
            self.supervise_once().await?;
        }
        Ok(())
    }

    async fn supervise_until(&mut self, awaited: &str, is_reached: impl Fn() -> anyhow::Result<bool>) -> anyhow::Result<()> {
        let deadline = Instant::now() + REACTS_WITHIN;
        while !is_reached()? {
            ensure!(Instant::now() < deadline, "waited {} s in vain for {awaited}", REACTS_WITHIN.as_secs());
            self.supervise_once().await?;
        }
        Ok(())
    }

    pub(crate) async fn kill(&mut self, name: &str) -> anyhow::Result<()> {
        self.running.remove(name).with_context(|| format!("{name} does not run"))?.kill().await
    }

    /// Fills a disk to its last byte for a while. The disk shrinks first, because writing gigabytes would take long.
    pub(crate) async fn fill_disk(&mut self, name: &str, span: Duration) -> anyhow::Result<()> {
        let disk = self.data(name);
        let usage = rustix::fs::statvfs(&disk)?;
        let size = (usage.f_blocks - usage.f_bfree) * usage.f_frsize + BALLAST_BYTES;
        mount("mount", &["-o", &format!("remount,size={size}")], &disk)?;
        let ballast = disk.join("ballast");
        let filled = io::copy(&mut io::repeat(0), &mut File::create(&ballast)?);
        ensure!(filled.is_err_and(|error| error.kind() == ErrorKind::StorageFull), "the disk of {name} has not filled up");
        self.supervise(Instant::now() + span).await?;
        fs::remove_file(ballast)?;
        mount("mount", &["-o", &format!("remount,{DISK}")], &disk)
    }

    /// Measures the memory of a program from now on. It must not end any more.
    pub(crate) fn measure_memory(&mut self, name: &'static str, ceiling_mib: u64) -> anyhow::Result<()> {
        let memory = Memory::of(name, self.pid(name)?, ceiling_mib);
        self.measured.push(memory);
        Ok(())
    }

    pub(crate) fn check_memory(&mut self) -> anyhow::Result<()> {
        self.measured.iter_mut().try_for_each(Memory::check_ceiling)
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

/// The number of entries that the checkpoint in a log's directory covers.
fn checkpoint_size(log: &Path) -> anyhow::Result<u64> {
    let path = log.join("checkpoint");
    let size = fs::read_to_string(&path).ok().and_then(|checkpoint| size_in(&checkpoint));
    size.with_context(|| format!("`{}` cannot be read as a checkpoint", path.display()))
}

fn size_in(checkpoint: &str) -> Option<u64> {
    checkpoint.lines().nth(1)?.parse().ok()
}

fn free_address() -> String {
    format!("127.0.0.1:{}", free_port())
}

fn mount(program: &str, words: &[&str], folder: &Path) -> anyhow::Result<()> {
    ensure!(Command::new(program).args(words).arg(folder).status()?.success(), "`{program}` has failed: the soak run needs root");
    Ok(())
}
