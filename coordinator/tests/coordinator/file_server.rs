//! A plain web server can publish the directory `log/`, unless the owner has chosen to compress it.
#![expect(clippy::unwrap_used, reason = "tests")]

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use crate::fixture::{Network, artifact, identical};
use crate::harness::{Place, binary, client};
use crate::shared::{config_of, until};

/// Python's file server, which knows nothing about logs or compression.
struct FileServer {
    child: Child,
    url: String,
}

impl FileServer {
    async fn start(directory: &Path) -> Self {
        let port = quorate_tests::free_port().to_string();
        let mut command = Command::new("python3");
        command.args(["-m", "http.server", "--bind", "127.0.0.1", &port, "--directory"]).arg(directory);
        let child = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
        let server = Self { child, url: format!("http://127.0.0.1:{port}") };
        until("the file server listens", async || client().get(&server.url).send().await.is_ok()).await;
        server
    }

    async fn get(&self, path: &str) -> (u16, Vec<u8>) {
        let response = client().get(format!("{}{path}", self.url)).send().await.unwrap();
        (response.status().as_u16(), response.bytes().await.unwrap().to_vec())
    }
}

impl Drop for FileServer {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// A log with one operator.
struct Log {
    network: Network,
    place: Place,
    plain_config: String,
}

impl Log {
    fn new() -> Self {
        let network = Network::new(1);
        let place = Place::new(&network.policy(1));
        let plain_config = fs::read_to_string(config_of(&place)).unwrap().replace("[mesh]\nlisten = [\"/ip4/127.0.0.1/tcp/0\"]\n", "");
        fs::write(config_of(&place), &plain_config).unwrap();
        Self { network, place, plain_config }
    }

    fn compress(&self) {
        fs::write(config_of(&self.place), format!("{}compress = true\n", self.plain_config)).unwrap();
    }

    fn stop_compressing(&self) {
        fs::write(config_of(&self.place), &self.plain_config).unwrap();
    }

    /// Runs the coordinator until it has filled one more bundle. Returns the size of the log.
    async fn fill_bundle(&mut self, name: &str) -> u64 {
        let mut running = self.place.start().await;
        let files: Vec<_> = (0..130).map(|number| artifact(name, &format!("1.{number}"), "")).collect();
        let items: Vec<_> = files.iter().map(|file| self.network.nodes[0].sign(file, identical(file))).collect();
        running.submit(&items).await.unwrap();
        for file in &files {
            running.await_state(&file.digest, "reproduced").await;
        }
        let size = running.quiet().await.size;
        running.stop();
        size
    }

    fn bundle(&self, name: &str) -> PathBuf {
        self.place.data().join("log/tile/entries").join(name)
    }

    fn full_bundles(&self) -> Vec<String> {
        let files = fs::read_dir(self.bundle("")).unwrap().map(|file| file.unwrap()).filter(|file| file.path().is_file());
        let mut names: Vec<_> = files.map(|file| file.file_name().into_string().unwrap()).collect();
        names.sort();
        names
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn bundles_are_compressed_only_on_request_and_are_restored_when_the_setting_is_removed() {
    let mut log = Log::new();
    log.fill_bundle("plain").await;
    log.compress();
    log.fill_bundle("compressed").await;
    assert_eq!(log.full_bundles(), ["000", "001.gz"]);
    let running = log.place.start().await;
    let expected = [running.get("/tile/entries/000").await, running.get("/tile/entries/001").await];
    running.stop();
    assert_eq!(log.full_bundles(), ["000", "001.gz"]);

    // An interrupted mirror has left a file with other content.
    fs::write(log.bundle("001"), "stale").unwrap();
    log.stop_compressing();
    log.fill_bundle("plain-again").await;
    assert_eq!(log.full_bundles(), ["000", "001", "002"]);
    let server = FileServer::start(&log.place.data().join("log")).await;
    assert_eq!([server.get("/tile/entries/000").await, server.get("/tile/entries/001").await], expected);
    log.place.check().unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_bundle_is_named_and_kept_and_the_others_are_restored() {
    let mut log = Log::new();
    log.compress();
    for name in ["first", "second", "third"] {
        log.fill_bundle(name).await;
    }
    // A start needs the first bundle and the last one.
    let mut damaged = fs::read(log.bundle("001.gz")).unwrap();
    let checksum = damaged.len() - 8;
    damaged[checksum] ^= 1;
    fs::write(log.bundle("001.gz"), damaged).unwrap();

    log.stop_compressing();
    log.place.start().await.stop();
    assert_eq!(log.full_bundles(), ["000", "001.gz", "002"]);
    let output = fs::read_to_string(log.place.folder.path().join("stderr")).unwrap();
    assert!(output.contains("some entry bundles stay compressed") && output.contains("entries/001.gz"), "{output}");
    let refusal = log.place.check().unwrap_err();
    assert!(refusal.contains("`log/tile/entries/001.gz` cannot be decompressed"), "{refusal}");
}

#[tokio::test(flavor = "multi_thread")]
async fn setup_compresses_a_new_log_and_leaves_an_existing_one_plain() {
    let compresses = |directory: &Path| {
        let config = directory.join("made.toml");
        let options = ["setup", "--no-start", "--no-invitation", "--address", "https://quorate.example", "--config"];
        assert!(binary().args(options).arg(&config).output().unwrap().status.success());
        let settings: toml::Table = fs::read_to_string(config).unwrap().parse().unwrap();
        settings["log"].get("compress").is_some_and(|value| value.as_bool().unwrap())
    };
    assert!(compresses(tempfile::tempdir().unwrap().path()));
    let log = Log::new();
    log.place.start().await.stop();
    assert!(!compresses(log.place.folder.path()));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "foreign: judges"]
async fn torchwood_reads_the_whole_log_from_a_file_server_once_its_bundles_are_restored() {
    let mut log = Log::new();
    log.compress();
    log.fill_bundle("compressed").await;
    let server = FileServer::start(&log.place.data().join("log")).await;
    let vkey = log.place.vkey.to_string();
    let read = || {
        let target = Path::new(binary().get_program()).ancestors().nth(2).unwrap().to_owned();
        let output = Command::new(target.join("judges/go/bin/torchwood")).args([&server.url, &vkey]).output();
        String::from_utf8(output.expect("`tests/run foreign` installs torchwood").stdout).unwrap()
    };
    let refusal = read();
    assert!(refusal.contains("tile/entries/000: unexpected status code 404"), "{refusal}");

    log.stop_compressing();
    let size = log.fill_bundle("plain").await;
    assert_eq!(read(), format!("accepted {size} entries\n"));
}
