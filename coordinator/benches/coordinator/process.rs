//! The real binary in a folder of its own.

use std::fs;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use quorate_coordinator::rpc::coordinator_client::CoordinatorClient;
use quorate_proto::api;
use quorate_proto::api::submit_outcome::Status as Outcome;
use quorate_proto::verified::FeedItem;
use tonic::transport::Channel;

/// A running coordinator. Killed when dropped.
pub(crate) struct Process {
    folder: tempfile::TempDir,
    child: Child,
    pub(crate) address: String,
    pub(crate) client: CoordinatorClient<Channel>,
}

impl Process {
    pub(crate) async fn start(policy: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let data = folder.path().join("data");
        let binary = env!("CARGO_BIN_EXE_quorate-coordinator");
        let made = Command::new(binary).args(["init", "--origin", "quorate.example/bench", "--dir"]).arg(&data).output().unwrap();
        assert!(made.status.success());
        fs::write(folder.path().join("policy.toml"), policy).unwrap();
        let config = folder.path().join("coordinator.toml");
        let text = "data_dir = \"data\"\nlisten = \"127.0.0.1:0\"\npolicy = \"policy.toml\"\n\
            [log]\norigin = \"quorate.example/bench\"\nkey_file = \"data/log.key\"\n";
        fs::write(&config, text).unwrap();
        Self::launch(folder).await
    }

    /// Ends it, and moves its log into a shared store.
    pub(crate) fn move_to(&mut self, section: &str) {
        self.kill();
        let config = self.folder.path().join("coordinator.toml");
        fs::write(&config, fs::read_to_string(&config).unwrap() + section).unwrap();
        let mut command = Command::new(env!("CARGO_BIN_EXE_quorate-coordinator"));
        assert!(command.args(["move", "--to", "shared", "--config"]).arg(config).status().unwrap().success());
    }

    /// Starts a front end with the same configuration and an empty data folder.
    pub(crate) async fn beside(&self) -> Self {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir(folder.path().join("data")).unwrap();
        for name in ["coordinator.toml", "data/log.key"] {
            fs::copy(self.folder.path().join(name), folder.path().join(name)).unwrap();
        }
        Self::launch(folder).await
    }

    pub(crate) fn edit_policy(&self, policy: &str) {
        fs::write(self.folder.path().join("policy.toml"), policy).unwrap();
    }

    pub(crate) fn kill(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }

    async fn launch(folder: tempfile::TempDir) -> Self {
        let (config, data) = (folder.path().join("coordinator.toml"), folder.path().join("data"));
        let mut command = Command::new(env!("CARGO_BIN_EXE_quorate-coordinator"));
        command.args(["run", "--config"]).arg(&config).stdout(Stdio::null()).stderr(Stdio::null());
        let child = command.spawn().unwrap();
        let ready = data.join("ready.json");
        while !ready.exists() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        let ready: serde_json::Value = serde_json::from_slice(&fs::read(ready).unwrap()).unwrap();
        let http = ready["http"].as_str().unwrap().to_owned();
        let client = CoordinatorClient::connect(http.clone()).await.unwrap();
        Self { folder, child, address: http["http://".len()..].to_owned(), client }
    }

    pub(crate) async fn submit(&mut self, items: &[FeedItem]) {
        let request = api::SubmitRequest { items: items.iter().map(FeedItem::to_message).collect() };
        let outcomes = self.client.submit(request).await.unwrap().into_inner().outcomes;
        assert!(outcomes.iter().all(|outcome| outcome.status() == Outcome::Accepted), "{outcomes:?}");
    }

    /// Waits until nothing in the data folder changes for two seconds.
    pub(crate) async fn await_quiet(&self) {
        let (mut held, mut still) = (0, 0);
        while still < 4 {
            tokio::time::sleep(Duration::from_millis(500)).await;
            let now = self.disk_bytes();
            still = if now == held { still + 1 } else { 0 };
            held = now;
        }
    }

    /// Size of all files in the data folder.
    pub(crate) fn disk_bytes(&self) -> u64 {
        bytes_below(&self.folder.path().join("data"))
    }

    /// Size of the index.
    pub(crate) fn index_bytes(&self) -> u64 {
        bytes_below(&self.folder.path().join("data/index"))
    }

    /// Resident memory now and at most so far, in MiB.
    pub(crate) fn memory(&self) -> (u64, u64) {
        let status = fs::read_to_string(format!("/proc/{}/status", self.child.id())).unwrap();
        let field = |name: &str| {
            let line = status.lines().find_map(|line| line.strip_prefix(name)).unwrap();
            line.trim().trim_end_matches(" kB").trim().parse::<u64>().unwrap() / 1024
        };
        (field("VmRSS:"), field("VmHWM:"))
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill();
    }
}

fn bytes_below(folder: &Path) -> u64 {
    // Files come and go while the coordinator settles.
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let sizes = entries.filter_map(|entry| {
        let held = entry.metadata().ok()?;
        Some(if held.is_dir() { bytes_below(&entry.path()) } else { held.len() })
    });
    sizes.sum()
}
