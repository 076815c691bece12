//! A network after people have joined: members, work and alerts, with the commands of the manual.

mod actions;
mod catching_up;
mod compared;
mod followed;
mod images;
mod inputs;
mod minute;
mod sharing;
mod volunteers;

use std::process::Stdio;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use quorate_proto::Digest;
use quorate_tests::free_port;
use serde_json::Value;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;
use tokio::process::{Child, Command};

use super::audit::{release_in, serve};
use super::index::Index;
use super::release::wheel_of;
use super::setup::{Machine, PATIENCE, terminate};

const CODE: &str = "x = 1\n";

/// Makes `own.pem`, a company's authority, and `server.pem` for the coordinator.
const CERTIFICATES: &str = "new() { openssl req -x509 -newkey rsa:2048 -nodes -days 2 \"$@\"; }
    new -subj /CN=own -keyout own.key -out own.pem && new -subj /CN=server -CA own.pem -CAkey own.key -keyout server.key -out server.pem \
    -addext subjectAltName=DNS:localhost,DNS:coordinator.example -addext basicConstraints=critical,CA:FALSE";

async fn certify(machine: &Machine) {
    let made = Command::new("bash").args(["-c", CERTIFICATES]).current_dir(machine.path("")).output().await.unwrap();
    assert!(made.status.success(), "{made:?}");
}

/// Starts a program that runs until it is dropped. Its messages go to `NAME.log`.
fn start(machine: &Machine, program: &str, name: &str, words: &str) -> Child {
    let log = std::fs::File::create(machine.path(&format!("{name}.log"))).unwrap();
    machine.command(program).args(words.split(' ')).stdout(Stdio::null()).stderr(log).spawn().unwrap()
}

fn read(machine: &Machine, file: &str) -> String {
    std::fs::read_to_string(machine.path(file)).unwrap_or_default()
}

/// Waits until `look` finds something. Shows all logs if it never does.
async fn until<T>(machine: &Machine, what: &str, look: impl AsyncFn() -> Option<T>) -> T {
    let began = Instant::now();
    while began.elapsed() < PATIENCE {
        if let Some(found) = look().await {
            return found;
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    let logs = ["c", "alpha", "bravo", "charlie", "delta"].map(|name| format!("--- {name}\n{}", read(machine, &format!("{name}.log"))));
    panic!("{what}\n{}", logs.concat());
}

async fn logged(machine: &Machine, name: &str, words: &str) {
    until(machine, words, async || read(machine, &format!("{name}.log")).contains(words).then_some(())).await;
}

async fn ready(machine: &Machine, name: &str) -> Value {
    until(machine, "no start", async || serde_json::from_str(&read(machine, &format!("{name}/data/ready.json"))).ok()).await
}

/// A coordinator, as those see it who trust the company's authority.
struct Network<'m> {
    machine: &'m Machine,
    address: String,
    client: reqwest::Client,
}

impl<'m> Network<'m> {
    fn at(machine: &'m Machine, address: String) -> Self {
        let authority = reqwest::Certificate::from_pem(read(machine, "own.pem").as_bytes()).unwrap();
        Self { machine, address, client: reqwest::Client::builder().no_proxy().tls_certs_merge([authority]).build().unwrap() }
    }

    async fn text(&self, url: &str) -> Option<String> {
        self.client.get(url).send().await.ok()?.text().await.ok()
    }

    async fn owner(&self, words: &str) -> String {
        let said = self.machine.run("quorate-coordinator", &format!("{words} --config c/coordinator.toml")).await;
        assert_eq!(said.code, Some(0), "{said:?}");
        said.out + &said.err
    }

    async fn consumer(&self, words: &str) -> (Option<i32>, String) {
        let mut command = self.machine.command("quorate");
        command.args(words.split(' ')).args(["--server", &self.address, "--policy", "consumer.toml"]);
        let ended = command.env("SSL_CERT_FILE", self.machine.path("own.pem")).output().await.unwrap();
        (ended.status.code(), String::from_utf8([ended.stdout, ended.stderr].concat()).unwrap())
    }

    async fn join(&self, name: &str) -> Child {
        let (join, mirror) = (self.machine.invitation().await, self.machine.mirror());
        let words =
            format!("setup --yes --first none --dir {name} --name {name} {join} {mirror} --authorities own.pem --monitoring 127.0.0.1:0");
        let said = self.machine.run("quorate-node", &format!("{words} --no-start")).await;
        assert_eq!(said.code, Some(0), "{said:?}");
        // For a file that names no repository, each node would otherwise download and read the indexes of the real Debian archive.
        let config = format!("{name}/node.toml");
        let without_debian = read(self.machine, &config).replace("[source]\n", "[source]\ndebian = \"off\"\n");
        std::fs::write(self.machine.path(&config), without_debian).unwrap();
        // With files that are there already, the same command only starts the node.
        let node = start(self.machine, "quorate-node", name, &words);
        ready(self.machine, name).await;
        node
    }

    /// Waits for a verdict in this state, with this number of votes.
    async fn verdict(&self, wheel: &[u8], state: &str, votes: usize) -> Value {
        self.verdict_on(Digest::of(wheel), state, votes).await
    }

    async fn verdict_on(&self, file: Digest, state: &str, votes: usize) -> Value {
        let url = format!("{}/api/v1/artifacts/{file}/verdict", self.address);
        let look = async || {
            let answer: Value = serde_json::from_str(&self.text(&url).await?).ok()?;
            let cast = answer["verdict"]["votes"].as_array()?.iter().filter(|vote| vote["ballot"]["says"] != "absent").count();
            (answer["state"] == state && cast == votes).then_some(answer)
        };
        until(self.machine, &format!("no verdict `{state}` with {votes} votes"), look).await
    }
}

/// Ends a process in good order. Otherwise its children would stay: the node of `setup`, the workers of nginx.
struct Ending(Child);

impl Drop for Ending {
    fn drop(&mut self) {
        if self.0.id().is_some() {
            terminate(&self.0);
        }
        let began = Instant::now();
        while self.0.try_wait().is_ok_and(|ended| ended.is_none()) && began.elapsed() < PATIENCE {
            std::thread::sleep(Duration::from_millis(10));
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn invitations_and_one_watch_list_are_all_that_a_network_needs() {
    let folder = tempfile::tempdir().unwrap();
    let of = |name, published| release_in(folder.path(), name, "", published, CODE);
    let index = serve(&[of("good", CODE), of("evil", "steal()\n"), of("later", CODE)]).await;
    let machine = Machine::with(folder, index);
    certify(&machine).await;
    let (port, mesh) = (free_port(), free_port());
    let network = Network::at(&machine, format!("https://localhost:{port}"));
    let places =
        format!("--address {} --listen 127.0.0.1:{port} --mesh-listen 127.0.0.1:{mesh} --config c/coordinator.toml", network.address);
    let _coordinator =
        start(&machine, "quorate-coordinator", "c", &format!("setup {places} --tls-certificate server.pem --tls-key server.key"));
    ready(&machine, "c").await;
    let mut nodes = vec![Ending(network.join("alpha").await)];
    logged(&machine, "alpha", "warning  work          this node has nothing to do").await;
    let (code, said) = network.consumer("policy init").await;
    assert!(code == Some(0) && said.contains("the threshold is 1") && read(&machine, "consumer.toml").contains("\n[log]\n"), "{said}");
    for name in ["bravo", "charlie"] {
        nodes.push(Ending(network.join(name).await));
    }
    assert!(read(&machine, "bravo/node.toml").contains(&format!("/dns4/localhost/tcp/{mesh}")));
    logged(&machine, "alpha", "operators=\"alpha, bravo, charlie\" threshold=2").await;

    std::fs::write(machine.path("requirements.txt"), "good==1.0\nevil==1.0\n-e .\n").unwrap();
    assert!(
        network.owner("watch add requirements.txt").await.starts_with("the network watches 2 packages, and rebuilds 2 pinned releases")
    );
    let good = network.verdict(&wheel_of("good", "1.0", CODE), "reproduced", 3).await;
    assert!(good["verdict"]["votes"].as_array().unwrap().iter().filter(|vote| vote["grade"] == "blind").count() >= 2, "{good}");
    network.verdict(&wheel_of("evil", "1.0", "steal()\n"), "suspect", 3).await;
    let alerts = network.text(&format!("{}/api/v1/alerts.atom", network.address)).await.unwrap();
    assert!(alerts.contains("evil") && !alerts.contains("pypi/good"), "{alerts}");

    // A consumer's policy changes only after a yes.
    let before = read(&machine, "consumer.toml");
    let (code, said) = network.consumer("policy update").await;
    assert!(code == Some(3) && said.contains("+ operator bravo ed25519:") && said.contains("threshold 2, was 1"), "{said}");
    assert_eq!(read(&machine, "consumer.toml"), before);
    assert_eq!(network.consumer("policy update --yes").await.0, Some(0));
    // By now the watch list may have brought in the source distribution too, which names no repository.
    let (code, said) = network.consumer(&format!("verify {}", Digest::of(&wheel_of("good", "1.0", CODE)))).await;
    assert!(code == Some(0) && said.contains("3 of 3"), "{said}");

    nodes.push(Ending(network.join("delta").await));
    assert!(network.owner("remove alpha").await.starts_with("removed `alpha`; now 2 of 3 must agree"));
    logged(&machine, "bravo", "operators=\"bravo, charlie, delta\" threshold=2").await;
    let readyz = format!("{}/readyz", ready(&machine, "alpha").await["monitoring"].as_str().unwrap());
    until(&machine, "alpha is ready", async || network.text(&readyz).await.filter(|said| said.contains("not in the network's policy")))
        .await;
    network.owner("watch add pkg:pypi/later@1.0").await;
    let later = network.verdict(&wheel_of("later", "1.0", CODE), "reproduced", 3).await;
    assert!(!later["verdict"]["votes"].to_string().contains("alpha"), "{later}");
    assert!(nodes.iter_mut().all(|node| node.0.try_wait().unwrap().is_none()));
    let (code, said) = network.consumer("monitor --once").await;
    assert_eq!(code, Some(0), "{said}");
}

/// A forward proxy that leads every `CONNECT` to one port of this machine. Returns its address, and counts the tunnels.
async fn forward_proxy(port: u16, tunnels: Arc<AtomicUsize>) -> String {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            tunnels.fetch_add(1, Ordering::SeqCst);
            tokio::spawn(async move {
                let (mut client, mut head) = (BufReader::new(client), String::new());
                while client.read_line(&mut head).await? > 2 {}
                client.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await?;
                tokio::io::copy_bidirectional(&mut client, &mut TcpStream::connect(("127.0.0.1", port)).await?).await
            });
        }
    });
    address
}

#[tokio::test(flavor = "multi_thread")]
async fn results_pass_a_forward_proxy_and_nginx_with_its_usual_settings() {
    let machine = Machine::new().await;
    certify(&machine).await;
    let (port, front, folder) = (free_port(), free_port(), machine.path("").display().to_string());
    let settings = format!(
        "daemon off; master_process off; pid {folder}pid; error_log {folder}nginx.log; events {{}}
        http {{ access_log off; client_body_temp_path {folder}body; proxy_temp_path {folder}temp; server {{ listen 127.0.0.1:{front} ssl http2;
        ssl_certificate {folder}server.pem; ssl_certificate_key {folder}server.key; location / {{ proxy_pass http://127.0.0.1:{port}; }} }} }}"
    );
    std::fs::write(machine.path("nginx.conf"), settings).unwrap();
    let _nginx = Ending(Command::new("nginx").arg("-c").arg(machine.path("nginx.conf")).spawn().expect("nginx"));
    let network = Network::at(&machine, format!("http://127.0.0.1:{port}"));
    // Only the proxy knows this name, and there is no mesh that could carry the result.
    network.owner(&format!("setup --address https://coordinator.example --listen 127.0.0.1:{port} --no-start")).await;
    std::fs::write(machine.path("c/coordinator.toml"), read(&machine, "c/coordinator.toml").split("[mesh]").next().unwrap()).unwrap();
    let _coordinator = start(&machine, "quorate-coordinator", "c", "run --config c/coordinator.toml");
    ready(&machine, "c").await;
    until(&machine, "no nginx", async || TcpStream::connect(("127.0.0.1", front)).await.ok()).await;

    let tunnels = Arc::new(AtomicUsize::new(0));
    let words =
        format!("setup --yes --dir alpha --name alpha --first pkg:pypi/demo@1.0 {} {}", machine.invitation().await, machine.mirror());
    let mut node = machine.command("quorate-node");
    node.args(words.split(' ')).env("HTTPS_PROXY", forward_proxy(front, Arc::clone(&tunnels)).await);
    node.env("NODE_EXTRA_CA_CERTS", machine.path("own.pem")).stderr(std::fs::File::create(machine.path("alpha.log")).unwrap());
    let _node = Ending(node.spawn().unwrap());
    network.verdict(&super::release::wheel("print('demo')\n"), "reproduced", 1).await;
    assert!(tunnels.load(Ordering::SeqCst) > 1);
    let authority = read(&machine, "own.pem");
    assert!(read(&machine, "alpha/authorities.pem") == authority && read(&machine, "alpha/data/git-authorities.pem").contains(&authority));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_peer_is_found_by_name_and_keeps_its_ports() {
    let machine = Machine::new().await;
    let configure = async |name: &str, bootstrap: &str| {
        machine.run("quorate-node", &format!("setup --yes --dir {name} --name {name} --no-start")).await;
        let file = format!("{name}/node.toml");
        let mesh = format!("[mesh]\nlisten = [\"/ip4/127.0.0.1/tcp/0\", \"/ip4/127.0.0.1/udp/0/quic-v1\"]\nbootstrap = [{bootstrap}]\n");
        std::fs::write(machine.path(&file), read(&machine, &file) + &mesh).unwrap();
    };
    let run = |name: &str| Ending(start(&machine, "quorate-node", name, &format!("run --config {name}/node.toml")));
    let addresses = async || {
        let mut all: Vec<String> = serde_json::from_value(ready(&machine, "alpha").await["addresses"].take()).unwrap();
        all.sort();
        all
    };
    configure("alpha", "").await;
    let first = run("alpha");
    let before = addresses().await;
    drop(first);
    let _alpha = run("alpha");
    assert_eq!(addresses().await, before);

    configure("bravo", &format!("{:?}", before[0].replace("/ip4/127.0.0.1", "/dns4/localhost"))).await;
    let _bravo = run("bravo");
    // The usual place of this user's node.
    std::fs::create_dir_all(machine.path(".config")).unwrap();
    std::os::unix::fs::symlink(machine.path("bravo"), machine.path(".config/quorate-node")).unwrap();
    until(&machine, "no peer", async || machine.run("quorate-node", "peers").await.err.contains("1 connected").then_some(())).await;
    assert_eq!(machine.run("quorate-node", "queue").await.code, Some(0));
}

/// The private registry has most packages of the npm lock file.
async fn lock_files_add_only_public_packages(machine: &Machine) {
    let npm = |host: &str, name: &str| {
        let resolved = format!("https://{host}/{name}/-/{}-1.0.0.tgz", name.rsplit('/').next().unwrap());
        (format!("node_modules/{name}"), serde_json::json!({ "version": "1.0.0", "resolved": resolved }))
    };
    let packages =
        serde_json::Map::from_iter([npm("private.example", "@corp/a"), npm("private.example", "b"), npm("registry.example", "@open/c")]);
    std::fs::write(machine.path("package-lock.json"), serde_json::json!({ "lockfileVersion": 3, "packages": packages }).to_string())
        .unwrap();
    let uv = |name: &str, host: &str| {
        format!("[[package]]\nname = \"{name}\"\nversion = \"1.0\"\nsource = {{ registry = \"https://{host}/simple\" }}\n")
    };
    std::fs::write(machine.path("uv.lock"), format!("version = 1\n{}{}", uv("open", "registry.example"), uv("corp", "private.example")))
        .unwrap();
    let words = "package-lock.json uv.lock --mirror registry.example --config c/coordinator.toml";
    let said = machine.run("quorate-coordinator", &format!("watch add {words}")).await;
    let added: Vec<_> = said.err.lines().filter_map(|line| line.strip_prefix("added pkg:")).collect();
    assert_eq!(added, ["npm/%40open/c", "npm/%40open/c@1.0.0", "pypi/open", "pypi/open@1.0"], "{said:?}");
    assert!(said.err.contains("comes from https://private.example"), "{said:?}");
    assert!(machine.run("quorate-coordinator", &format!("watch remove {words}")).await.out.starts_with("the network watches 1 package,"));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_list_of_a_network_does_not_reach_into_a_private_registry() {
    let machine = Machine::new().await;
    let (_coordinator, _) = machine.coordinator_under(|policy| policy).await;
    let added = machine.run("quorate-coordinator", "watch add pkg:pypi/demo pkg:pypi/demo@1.0 --config c/coordinator.toml").await;
    assert_eq!(added.code, Some(0), "{added:?}");
    let elsewhere = "watch add pkg:pypi/demo?repository_url=https://registry.example --config c/coordinator.toml";
    assert!(machine.run("quorate-coordinator", elsewhere).await.err.contains("nodes use their own"));
    lock_files_add_only_public_packages(&machine).await;
    ready(&machine, "c").await;
    machine.run("quorate-node", &format!("setup --yes --dir alpha --name alpha --no-start {}", machine.invitation().await)).await;
    let private = Index::serve(Vec::new()).await;
    let registry = format!("[registry.pypi]\nindex_url = \"{}\"\n", private.url().replace("://", "://user:secret@"));
    std::fs::write(machine.path("alpha/node.toml"), read(&machine, "alpha/node.toml") + &registry).unwrap();
    let _node = Ending(start(&machine, "quorate-node", "alpha", "run --config alpha/node.toml"));
    logged(&machine, "alpha", "the network's list is not followed in a private registry").await;
    assert_eq!(machine.run("quorate-node", "queue --dir alpha/data").await.out, "");
}
