//! `quorate gate` between a registry and who asks for its files, with a real coordinator. `tests/gate` has the package clients that
//! people use.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::process::{Child, Stdio};

use quorate_proto::Digest;
use serde_json::json;

use crate::network::Network;
use crate::questions::network;
use crate::web::{Reply, serve};
use crate::world::{CONTENT, World};

/// Projects with their only file: its version, its content, and when it was published.
const FILES: [(&str, &str, &[u8], &str); 7] = [
    ("click", "8.1.8", CONTENT, "2099-01-01T00:00:00Z"),
    ("evil", "1.0", b"evil", "2020-01-01T00:00:00Z"),
    ("fresh", "1.0", b"fresh", "2099-01-01T00:00:00Z"),
    ("unheard", "1.0", b"unheard", "2020-01-01T00:00:00Z"),
    ("changed", "1.0", b"changed", "2020-01-01T00:00:00Z"),
    ("cut", "1.0", b"cut", "2020-01-01T00:00:00Z"),
    ("late", "1.0", b"late", "2020-01-01T00:00:00Z"),
];

pub(crate) struct Gate {
    pub(crate) address: String,
    process: Child,
}

impl Gate {
    pub(crate) fn start(network: &Network, registry: &str) -> Self {
        Self::start_with(network, registry, &["--server", &network.server])
    }

    pub(crate) fn start_with(network: &Network, registry: &str, options: &[&str]) -> Self {
        Self::of(&network.world, registry, options)
    }

    pub(crate) fn of(world: &World, registry: &str, options: &[&str]) -> Self {
        let registry = format!("pypi={registry}/simple/");
        let arguments = [&["gate", "--policy", "policy.toml", "--listen", "127.0.0.1:0", "--registry", &registry], options].concat();
        let mut process = world.command(&arguments).stdout(Stdio::null()).stderr(Stdio::piped()).spawn().expect("starts");
        let mut said = BufReader::new(process.stderr.take().expect("piped"));
        let mut line = String::new();
        said.read_line(&mut line).expect("a line");
        let address =
            line.split_once("http://").and_then(|(_, rest)| rest.split_once('/')).unwrap_or_else(|| panic!("{line}")).0.to_owned();
        // Else the gate would wait until somebody reads what it says.
        std::thread::spawn(move || std::io::copy(&mut said, &mut std::io::sink()));
        Self { address, process }
    }

    /// The first line of the answer, and its content.
    pub(crate) fn get(&self, path: &str) -> (String, Vec<u8>) {
        let mut stream = TcpStream::connect(&self.address).expect("connected");
        write!(stream, "GET {path} HTTP/1.1\r\nHost: {}\r\nConnection: close\r\n\r\n", self.address).expect("asked");
        let mut answer = Vec::new();
        // A cut answer ends with an error.
        let _ = stream.read_to_end(&mut answer);
        let at = answer.windows(4).position(|four| four == b"\r\n\r\n").expect("a head");
        let head = String::from_utf8_lossy(&answer[..at]).lines().next().unwrap_or_default().to_owned();
        (head, answer.split_off(at + 4))
    }

    pub(crate) fn file(&self, project: &str) -> (String, Vec<u8>) {
        let version = FILES.iter().find(|(name, ..)| *name == project).expect("listed").1;
        self.get(&format!("/pypi/files/files/{project}-{version}-py3-none-any.whl"))
    }
}

impl Drop for Gate {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

pub(crate) fn registry() -> String {
    let pages = FILES.iter().map(|(name, version, content, published)| {
        let file = format!("{name}-{version}-py3-none-any.whl");
        let hashes = json!({ "sha256": Digest::of(content).to_hex() });
        let files = json!([{ "filename": file, "url": format!("/files/{file}"), "hashes": hashes, "upload-time": published }]);
        (format!("/simple/{name}/"), Reply::Bytes(json!({ "meta": { "api-version": "1.1" }, "files": files }).to_string().into_bytes()))
    });
    let files = FILES.iter().map(|(name, version, content, _)| {
        let reply = match *name {
            "changed" => Reply::Bytes(b"Changed".to_vec()),
            "cut" => Reply::Half(content.to_vec()),
            _ => Reply::Bytes(content.to_vec()),
        };
        (format!("/files/{name}-{version}-py3-none-any.whl"), reply)
    });
    serve(pages.chain(files).collect())
}

#[test]
fn the_policy_decides_which_files_pass() {
    let mut network = network();
    let policy = std::fs::read_to_string(network.world.path("policy.toml")).expect("written").replace("version = 1", "version = 3");
    network.world.file("policy.toml", format!("{policy}\n[gate]\nwait_days = 14\n").as_bytes());
    let registry = registry();
    let gate = Gate::start(&network, &registry);
    for (project, status, reason) in [
        ("click", 200, ""),
        ("unheard", 200, ""),
        ("evil", 403, "quorate: FAIL evil 1.0: suspect: "),
        ("evil", 403, ". Do not install it."),
        ("fresh", 403, "quorate: HOLD fresh 1.0: "),
        ("fresh", 403, "passes from 2099-01-15"),
        ("changed", 403, "does not have the sha256 checksum of its index"),
        ("cut", 502, "try again"),
    ] {
        let (head, content) = gate.file(project);
        assert!(head.starts_with(&format!("HTTP/1.1 {status} ")) && head.contains(reason), "{project}: {head}");
        assert_eq!(status == 200, FILES.iter().any(|(name, _, own, _)| *name == project && *own == content), "{project}");
    }
    let decisions = std::fs::read_to_string(network.world.path(".cache/quorate/gate/decisions.jsonl")).expect("written");
    assert_eq!(decisions.lines().filter(|line| line.contains("\"action\":\"pass\"")).count(), 2, "{decisions}");
    assert!(String::from_utf8_lossy(&gate.get("/").1).contains("Fail: pkg:pypi/evil@1.0"));
    assert!(String::from_utf8_lossy(&gate.get("/").1).contains("Report the release to the registry"));

    // What was allowed stays allowed while nobody can be asked, and nothing else comes through.
    network.stop();
    drop(gate);
    let gate = Gate::start(&network, &registry);
    assert_eq!(gate.file("click").1, CONTENT);
    for (project, reason) in [("evil", "suspect: "), ("late", "nobody can be asked")] {
        let (head, _) = gate.file(project);
        assert!(head.starts_with("HTTP/1.1 403 ") && head.contains(reason), "{project}: {head}");
    }
}

#[test]
fn a_named_index_leaves_the_private_ones() {
    let network = network();
    std::fs::create_dir_all(network.world.path(".config/uv")).expect("made");
    network.world.file(".config/uv/uv.toml", b"[[index]]\nurl = \"https://u:secret@own.example/simple\"\n");
    network.world.file(".npmrc", b"@own:registry=https://own.example/npm\n");
    let (_, private) = Gate::start(&network, &registry()).get("/registries");
    let private: serde_json::Value = serde_json::from_slice(&private).expect("JSON");
    assert_eq!(private["pypi-extra"], json!(["https://own.example/simple/"]));
}

#[test]
fn a_private_name_is_requested_only_from_its_own_registry() {
    let line = json!({ "name": "corp-lib", "vers": "1.0.0", "deps": [], "cksum": "0".repeat(64), "features": {}, "yanked": false });
    let pages = [
        "/npm/-/npm/v1/attestations/@corp/lib@1.0.0",
        "/cargo/co/rp/corp-lib",
        "/go/git.example/corp/lib/@v/v1.0.0.info",
        "/maven/example/corp/lib/maven-metadata.xml",
    ];
    let own = serve(pages.map(|page| (page.to_owned(), Reply::Bytes(line.to_string().into_bytes()))).into());
    let public = registry();
    let scopes = [("npm", "@corp"), ("cargo", "corp-*"), ("go", "git.example/corp"), ("maven", "example.corp")];
    let proxies = scopes.map(|(kind, _)| format!("registries.{kind} = '{public}/{kind}/'\n"));
    let tables = scopes.map(|(kind, scope)| format!("[[private]]\npackages = ['{kind}:{scope}']\nregistry = '{own}/{kind}/'\n"));
    let world = World::new();
    world.file("quorate.toml", (proxies.concat() + &tables.concat()).as_bytes());
    let gate = Gate::of(&world, &public, &["--server", &public]);
    for page in pages {
        let (status, content) = gate.get(page);
        assert!(status.contains(" 200 ") && String::from_utf8_lossy(&content).contains("corp-lib"), "{page}: {status}");
    }
    assert!(gate.get("/npm/-/v1/search?text=a+%40corp%2Flib").0.contains("names a private package"));
    assert!(gate.get("/go/sumdb/sums.example/lookup/git.example/corp/lib@v1.0.0").0.contains("GONOSUMDB"));
}

#[test]
fn a_verified_finding_outlasts_a_coordinator_that_no_longer_lists_it() {
    let network = network();
    let registry = registry();
    for server in [&network.server, &serve([].into())] {
        let (status, _) = Gate::start_with(&network, &registry, &["--server", server, "--data=gate"]).file("evil");
        assert!(status.contains(" 403 "), "{status}");
    }
}

#[test]
fn a_verified_finding_outlasts_another_policy_and_a_coordinator_that_fails() {
    let mut network = network();
    let registry = registry();
    let policy = std::fs::read_to_string(network.world.path("policy.toml")).expect("written").replace("version = 1", "version = 3");
    let status = |network: &Network, rules: &str| {
        network.world.file("policy.toml", format!("{policy}\n[gate]\nunknown = 'warn'\n{rules}").as_bytes());
        let status = Gate::start_with(network, &registry, &["--server", &network.server, "--data=gate"]).file("evil").0;
        std::fs::remove_dir_all(network.world.path("gate/cache")).expect("the gate has stored its answer");
        status
    };
    assert!(status(&network, "").contains("FAIL"));
    let revoked = |member: &quorate_tests::Member| format!("[[revocation]]\nnode = '{}'\nsince = 0\nreason = 'a trial'\n", member.node());
    assert!(status(&network, &network.world.members.iter().map(revoked).collect::<Vec<_>>().concat()).contains(" 200 "));
    network.stop();
    assert!(status(&network, "").contains("FAIL"));
}

#[test]
fn an_old_private_file_that_cannot_be_scanned_is_refused_unless_the_settings_skip_it() {
    let network = network();
    let registry = registry();
    for (action, expected) in [("", "403 quorate: HOLD"), ("action = 'skip'", "200")] {
        let table = format!("[[private]]\npackages = ['pypi:unheard']\nregistry = '{registry}/simple/'\n{action}");
        network.world.file("quorate.toml", table.as_bytes());
        let (status, _) = Gate::start(&network, &registry).file("unheard");
        assert!(status.contains(expected), "{status}");
    }
}

#[test]
fn a_finding_that_another_command_has_verified_overrules_a_stored_pass() {
    let mut network = network();
    let registry = registry();
    let status = |network: &Network, server: &str, data| Gate::start_with(network, &registry, &["--server", server, data]).file("evil").0;
    let policy = std::fs::read_to_string(network.world.path("policy.toml")).expect("written");
    let empty = Network::new(Vec::new(), &policy);
    assert!(status(&network, &empty.server, "--data=gate").contains(" 200 "));
    assert!(status(&network, &network.server, "--data=other").contains("FAIL"));
    std::fs::rename(network.world.path("other/findings-1"), network.world.path("gate/findings-1")).expect("the finding is kept");
    network.stop();
    assert!(status(&network, &network.server, "--data=gate").contains("FAIL"));
}

#[test]
fn no_node_is_asked_to_rebuild_a_private_release() {
    let network = network();
    let registry = registry();
    let policy = std::fs::read_to_string(network.world.path("policy.toml")).expect("written").replace("version = 1", "version = 3");
    network.world.file("policy.toml", format!("{policy}\n[gate]\nunknown = 'rebuild'\n").as_bytes());
    let table = format!("[[private]]\npackages = ['pypi:fresh']\nregistry = '{registry}/simple/'\naction = 'skip'");
    network.world.file("quorate.toml", table.as_bytes());
    let (status, text) = Gate::start_with(&network, &registry, &["--server", &network.server, "--node=."]).file("fresh");
    assert!(status.contains("HOLD") && String::from_utf8_lossy(&text).contains("not asked to rebuild"), "{status}");
}

#[test]
fn known_bad_bytes_are_refused_at_their_first_download_although_no_index_names_their_digest() {
    let network = network();
    let policy = std::fs::read_to_string(network.world.path("policy.toml")).expect("written").replace("version = 1", "version = 3");
    network.world.file("policy.toml", format!("{policy}\n[gate]\nunknown = 'warn'\n").as_bytes());
    let path = |name: &str| format!("/maven/org/example/{name}/1/{name}-1.jar");
    let registry = serve(["evil", "other"].map(|name| (path(name), Reply::Bytes(name.into()))).into());
    let gate = Gate::start_with(&network, &registry, &["--server", &network.server, &format!("--registry=maven={registry}/maven/")]);
    for (name, expected) in [("evil", "403 quorate: FAIL"), ("other", " 200 ")] {
        let (status, _) = gate.get(&path(name));
        assert!(status.contains(expected), "{status}");
    }
}
