//! A real container registry and a real Kubernetes API server on loopback. `tests/run foreign` installs both.

#![expect(clippy::unwrap_used, reason = "tests")]

use std::fs::{self, File};
use std::io::Write as _;
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use tempfile::TempDir;

use crate::services::{SECRET, await_success, free_port, output, with_secrets};

/// The user `quorate` with [`SECRET`], in bcrypt.
const USERS: &str = "quorate:$2b$04$nyBMf7UGm47..VElzIpaZeX406kvwka1q2RMVMBzoQxbVjp9oTP6O\n";

/// A process that ends when this is dropped.
#[derive(Debug)]
pub struct Running(pub Child);

/// A registry without the referrers API.
#[derive(Debug)]
pub struct Registry {
    /// Its host and port.
    pub address: String,
    _server: Running,
    folder: TempDir,
}

/// An API server with its etcd. No controller runs, and no pod.
#[derive(Debug)]
pub struct Cluster {
    port: u16,
    _servers: [Running; 2],
    folder: TempDir,
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

fn start(folder: &Path, words: &str) -> Running {
    let (mut words, log) = (words.split_whitespace(), File::options().create(true).append(true).open(folder.join("log")).unwrap());
    let mut command = Command::new(words.next().unwrap());
    command.args(words).current_dir(folder).stdin(Stdio::null()).stdout(Stdio::null()).stderr(log);
    Running(command.spawn().unwrap_or_else(|error| panic!("{command:?}: {error}; `tests/run foreign` installs it")))
}

impl Registry {
    /// Starts one. With `is_locked`, it wants the login in [`Self::logins`].
    pub fn start(is_locked: bool) -> Self {
        let (folder, address) = (tempfile::tempdir().unwrap(), format!("127.0.0.1:{}", free_port()));
        let lock = if is_locked { "auth: {htpasswd: {realm: tests, path: users}}\n" } else { "" };
        let settings = format!(
            "version: 0.1\nstorage: {{filesystem: {{rootdirectory: data}}, delete: {{enabled: true}}}}\nhttp: {{addr: \"{address}\"}}\n{lock}"
        );
        let login =
            serde_json::json!({ "auths": { &address: { "auth": data_encoding::BASE64.encode(format!("quorate:{SECRET}").as_bytes()) } } });
        for (name, text) in [("settings.yml", &*settings), ("users", USERS), ("config.json", &login.to_string())] {
            fs::write(folder.path().join(name), text).unwrap();
        }
        let server = start(folder.path(), "docker-registry serve settings.yml");
        await_success(folder.path(), || TcpStream::connect(&address).is_ok());
        Self { address, _server: server, folder }
    }

    /// The folder for `DOCKER_CONFIG`.
    pub fn logins(&self) -> &Path {
        self.folder.path()
    }

    /// Runs a client, such as `crane` or `oras`, in a folder. `%` stands for the registry.
    pub fn client(&self, folder: &Path, words: &str) -> String {
        let words = words.replace('%', &self.address);
        let mut words = words.split(' ');
        output(Command::new(words.next().unwrap()).args(words).current_dir(folder).env("DOCKER_CONFIG", self.logins())).trim().to_owned()
    }

    /// Pushes an image of these layers, and returns its reference with the tag.
    pub fn push(&self, name: &str, layers: &[Vec<u8>]) -> String {
        let layout = tempfile::tempdir().unwrap();
        crate::images::layout(layout.path(), layers);
        self.client(layout.path(), &format!("crane push . %/{name}"));
        format!("{}/{name}", self.address)
    }
}

impl Cluster {
    /// Starts it, with image volumes.
    pub fn start() -> Self {
        let (folder, [port, etcd, peers]) = (with_secrets(), [(); 3].map(|()| free_port()));
        fs::write(folder.path().join("tokens"), format!("{SECRET},tester,1,system:masters\n")).unwrap();
        let (etcd, peers) = (format!("http://127.0.0.1:{etcd}"), format!("http://127.0.0.1:{peers}"));
        let store = format!(
            "etcd --data-dir etcd --listen-client-urls {etcd} --advertise-client-urls {etcd} --listen-peer-urls {peers} \
             --initial-advertise-peer-urls {peers} --initial-cluster default={peers}"
        );
        let server = format!(
            "kube-apiserver --etcd-servers {etcd} --bind-address 127.0.0.1 --advertise-address 127.0.0.1 --secure-port {port} \
             --tls-cert-file public.crt --tls-private-key-file private.key --token-auth-file tokens --service-account-key-file public.crt \
             --service-account-signing-key-file private.key --service-account-issuer https://cluster.example --endpoint-reconciler-type none \
             --service-cluster-ip-range 10.0.0.0/24 --disable-admission-plugins ServiceAccount --feature-gates ImageVolume=true"
        );
        let cluster = Self { port, _servers: [start(folder.path(), &store), start(folder.path(), &server)], folder };
        await_success(cluster.folder.path(), || cluster.kubectl("get namespace default", "").is_ok());
        cluster
    }

    /// A file for a server on loopback: `public.crt`, `private.key` or `authority.pem`.
    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Runs `kubectl` with this input. Returns what it prints, with its warnings first, or else its error.
    pub fn kubectl(&self, words: &str, input: &str) -> Result<String, String> {
        let mut command = Command::new("kubectl");
        command.args([
            "--server",
            &format!("https://127.0.0.1:{}", self.port),
            "--token",
            SECRET,
            "--certificate-authority",
            "authority.pem",
        ]);
        command.args(words.split(' ')).current_dir(self.folder.path()).env("HOME", self.folder.path()).env_remove("KUBECONFIG");
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("kubectl");
        child.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
        let ended = child.wait_with_output().unwrap();
        let said = String::from_utf8([ended.stderr, ended.stdout].concat()).unwrap();
        if ended.status.success() { Ok(said) } else { Err(said) }
    }
}
