//! Coordinators as other people's tools see them: clients of rebuilderd, and a tester that reads the interface's own description.
//!
//! `repro-threshold` lets apt install only what enough coordinators reproduced.

use std::fs;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use quorate_proto::Digest;
use serde_json::Value;

use crate::network::{Network, Release, text};
use crate::programs::{Daemon, built, http, run, until};

/// Returns a command for a tool that `tests/judges/setup` installs. Prints `SKIPPED` if it cannot be installed.
fn tool(path: &str) -> Option<Command> {
    let program = built().parent().unwrap().join("judges").join(path);
    if !program.exists() {
        eprintln!("SKIPPED: {path} is not installed");
        return None;
    }
    let mut command = Command::new(program);
    command.env_remove("http_proxy").env_remove("HTTP_PROXY").env("NO_PROXY", "127.0.0.1,127.0.0.2,127.0.0.3,localhost");
    Some(command)
}

fn said(output: &Output) -> String {
    format!("{}{}", String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr))
}

fn answer(command: &mut Command) -> String {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{command:?}: {}", said(&output));
    String::from_utf8(output.stdout).unwrap()
}

/// Starts a coordinator with a log of its own, which hears the network's nodes.
pub(crate) fn coordinator(network: &Network, host: &str) -> Daemon {
    let enrolled = fs::read_to_string(network.path("enrolled.toml")).unwrap();
    coordinator_under(network, host, enrolled.split("[log]").next().unwrap())
}

/// Starts one with this policy.
pub(crate) fn coordinator_under(network: &Network, host: &str, policy: &str) -> Daemon {
    let (home, origin) = (network.path(host), format!("quorate.example/{host}"));
    run("quorate-coordinator", &["init", "--dir", text(&home), "--origin", &origin]);
    network.write(&format!("{host}.policy"), policy);
    let nodes = network.nodes.iter().flat_map(|node| node.daemon.as_ref().unwrap().ready["addresses"].as_array().unwrap());
    let bootstrap = nodes.map(Value::to_string).collect::<Vec<_>>().join(", ");
    let config = format!(
        "data_dir = \"{host}\"\nlisten = \"{host}:0\"\npolicy = \"{host}.policy\"\n[log]\norigin = \"{origin}\"\n\
         key_file = \"{host}/log.key\"\n[mesh]\nlisten = [\"/ip4/127.0.0.1/tcp/0\"]\nbootstrap = [{bootstrap}]\n"
    );
    Daemon::start("quorate-coordinator", &network.write(&format!("{host}.toml"), &config), &home, None)
}

pub(crate) fn address(coordinator: &Daemon) -> &str {
    coordinator.ready["http"].as_str().unwrap()
}

/// Waits until a coordinator has reproduced a file. Returns its verdict.
pub(crate) fn await_reproduced(coordinator: &Daemon, digest: Digest) -> String {
    let url = format!("{}/api/v1/artifacts/{digest}/verdict", address(coordinator));
    let verdict = || http("GET", &url, "").map(|(_, body)| body).filter(|body| body.contains("\"state\":\"reproduced\""));
    until("a verdict", verdict)
}

/// Makes a Debian package, and returns its file.
fn package(folder: &Path, name: &str, content: &str) -> PathBuf {
    let root = folder.join(format!("{name}-root"));
    fs::create_dir_all(root.join("DEBIAN")).unwrap();
    let control =
        format!("Package: {name}\nVersion: 1.0\nArchitecture: all\nMaintainer: Nobody <nobody@quorate.example>\nDescription: {content}\n");
    fs::write(root.join("DEBIAN/control"), control).unwrap();
    let file = folder.join(format!("{name}_1.0_all.deb"));
    answer(Command::new("dpkg-deb").args(["--root-owner-group", "-Zxz", "--build"]).args([&root, &file]));
    file
}

/// An archive on loopback, and the configuration of an apt that downloads from it through `repro-threshold`.
struct Archive {
    folder: PathBuf,
    config: PathBuf,
}

impl Archive {
    fn new(folder: &Path, transport: &Path) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        let served = folder.to_owned();
        std::thread::spawn(move || listener.incoming().for_each(|stream| serve(&served, &stream.unwrap())));

        let apt = folder.join("apt");
        for part in ["methods", "lists/partial", "cache/archives/partial"] {
            fs::create_dir_all(apt.join(part)).unwrap();
        }
        for method in fs::read_dir("/usr/lib/apt/methods").unwrap().map(|entry| entry.unwrap().path()) {
            symlink(&method, apt.join("methods").join(method.file_name().unwrap())).unwrap();
        }
        symlink(transport, apt.join("methods/reproduced+http")).unwrap();
        fs::write(apt.join("status"), "").unwrap();
        fs::write(apt.join("sources.list"), format!("deb [trusted=yes] reproduced+http://localhost:{port} ./\n")).unwrap();
        let config = apt.join("apt.conf");
        let apt = text(&apt);
        let lines = format!(
            "Dir::Bin::Methods \"{apt}/methods\";\nDir::State::Lists \"{apt}/lists\";\nDir::State::Status \"{apt}/status\";\n\
             Dir::Cache \"{apt}/cache\";\nDir::Etc::SourceList \"{apt}/sources.list\";\nDir::Etc::SourceParts \"-\";\n\
             APT::Sandbox::User \"root\";\nAcquire::Languages \"none\";\nAcquire::Retries \"0\";\n"
        );
        fs::write(&config, lines).unwrap();
        Self { folder: folder.to_owned(), config }
    }

    /// Lists the packages in the archive as they are now, so that apt itself has nothing against them.
    fn publish(&self, names: &[&str]) {
        let entry = |name: &&str| {
            let content = fs::read(self.folder.join(format!("{name}_1.0_all.deb"))).unwrap();
            format!(
                "Package: {name}\nVersion: 1.0\nArchitecture: all\nFilename: {name}_1.0_all.deb\nSize: {}\nSHA256: {}\n\n",
                content.len(),
                Digest::of(&content).to_hex()
            )
        };
        fs::write(self.folder.join("Packages"), names.iter().map(entry).collect::<String>()).unwrap();
    }

    /// Downloads a package with apt. Returns whether apt has it, and what apt says.
    fn download(&self, name: &str, policy: &Path) -> (bool, String) {
        let apt = |arguments: &[&str]| {
            let mut command = Command::new("apt-get");
            command.args(arguments).env("APT_CONFIG", &self.config).env("REPRO_THRESHOLD_CONFIG", policy);
            command.env_remove("http_proxy").env_remove("HTTP_PROXY").env("NO_PROXY", "*");
            command.current_dir(self.folder.join("apt")).output().unwrap()
        };
        let updated = apt(&["update"]);
        assert!(updated.status.success(), "{}", said(&updated));
        let downloaded = apt(&["download", name]);
        (downloaded.status.success(), said(&downloaded))
    }
}

/// Answers one request with a file of the folder.
fn serve(folder: &Path, mut stream: &TcpStream) {
    let head: Vec<_> = BufReader::new(stream).lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
    let path = head.first().and_then(|line| line.split(' ').nth(1)).unwrap_or_default();
    let found = fs::read(folder.join(path.trim_start_matches(['/', '.'])));
    let status = if found.is_ok() { "200 OK" } else { "404 Not Found" };
    let body = found.unwrap_or_default();
    // A client may go away before it has everything.
    let _ = write!(stream, "HTTP/1.1 {status}\r\nconnection: close\r\ncontent-length: {}\r\n\r\n", body.len());
    let _ = stream.write_all(&body);
}

/// The policy of `repro-threshold`: two of these coordinators.
fn two_of(coordinators: &[Daemon]) -> String {
    let trusted = coordinators.iter().map(|coordinator| {
        let keys = http("GET", &format!("{}/api/v1/meta/public-keys", address(coordinator)), "").unwrap().1;
        let keys: Value = serde_json::from_str(&keys).unwrap();
        let (url, key) = (address(coordinator), &keys["current"][0]);
        format!("[[trusted_rebuilder]]\nname = \"{url}\"\nurl = \"{url}\"\ndistributions = [\"debian\"]\nsigning_keyring = {key}\n")
    });
    format!("[rules]\nrequired_threshold = 2\n{}", trusted.collect::<String>())
}

/// Nodes that rebuilt a Debian package, and coordinators with a verdict on it.
struct Rebuilt {
    network: Network,
    coordinators: Vec<Daemon>,
    /// The folder with the package.
    folder: PathBuf,
    release: Release,
}

impl Rebuilt {
    fn on(hosts: &[&str]) -> Self {
        let mut network = Network::new(2);
        network.start_nodes();
        let coordinators: Vec<_> = hosts.iter().map(|host| coordinator(&network, host)).collect();
        let folder = network.path("archive");
        fs::create_dir(&folder).unwrap();
        let content = fs::read(package(&folder, "honest", "as its source")).unwrap();
        let release = Release { package: "pkg:deb/debian/honest@1.0?arch=all".to_owned(), file: "honest_1.0_all.deb".to_owned(), content };
        network.release(&release);
        for coordinator in &coordinators {
            await_reproduced(coordinator, release.digest());
        }
        Self { network, coordinators, folder, release }
    }
}

#[test]
#[ignore = "foreign: judges"]
fn clients_of_rebuilderd_take_a_coordinator_for_a_rebuilder() {
    let tools = ["cargo/bin/debian-repro-status", "cargo/bin/rebuildctl"].map(tool);
    if tools.iter().all(Option::is_none) {
        return;
    }
    let rebuilt = Rebuilt::on(&["127.0.0.1"]);
    let server = address(&rebuilt.coordinators[0]);
    let [status, rebuildctl] = tools;
    if let Some(mut status) = status {
        let installed = rebuilt.network.write("installed", "installed honest all 1.0\ninstalled strange all 1.0\n");
        let listed = answer(status.args(["-H", server, "--dpkg-query-output", text(&installed)]));
        assert!(listed.contains("honest all 1.0 GOOD") && listed.contains("strange all 1.0 UNKWN"), "{listed}");
    }
    if let Some(rebuildctl) = rebuildctl {
        let ask = |arguments: &[&str]| {
            let mut command = Command::new(rebuildctl.get_program());
            answer(command.args(["-H", server]).args(arguments).env("NO_PROXY", "*"))
        };
        let listed: Value = serde_json::from_str(&ask(&["pkgs", "ls", "--status", "GOOD", "--json"])).unwrap();
        assert_eq!((&listed[0]["name"], listed.as_array().unwrap().len()), (&"honest".into(), 1));
        assert!(ask(&["pkgs", "log", "--name", "honest"]).contains("2 of 2 operators rebuilt the published bytes"));
        assert!(ask(&["pkgs", "attestation", "--name", "honest"]).contains(&rebuilt.release.digest().to_hex()));
        assert_eq!([ask(&["status"]), ask(&["queue", "ls"])], ["", ""]);
    }
}

#[test]
#[ignore = "foreign: judges"]
fn apt_installs_only_what_enough_coordinators_reproduced() {
    let Some(transport) = tool("cargo/bin/repro-threshold") else { return };
    // `repro-threshold` gives each host one vote.
    let Rebuilt { network, mut coordinators, folder, release } = Rebuilt::on(&["127.0.0.1", "127.0.0.2", "127.0.0.3"]);
    package(&folder, "strange", "nobody rebuilt it");
    let archive = Archive::new(&folder, Path::new(transport.get_program()));
    archive.publish(&["honest", "strange"]);
    let policy = network.write("repro-threshold.conf", &two_of(&coordinators));
    let refused = |name, counted: &str| {
        let (has, words) = archive.download(name, &policy);
        assert!(!has && words.contains(counted), "{words}");
    };
    // Two of three are enough, and one is not.
    coordinators[2].kill();
    let (has, words) = archive.download("honest", &policy);
    assert!(has, "{words}");
    refused("strange", "only 0/2 required signatures");
    // The archive serves another file under the same name, with a matching index.
    fs::remove_file(folder.join("apt/honest_1.0_all.deb")).unwrap();
    let file = package(&folder, "honest", "with something more");
    archive.publish(&["honest"]);
    refused("honest", "only 0/2 required signatures");
    fs::write(file, &release.content).unwrap();
    archive.publish(&["honest"]);
    coordinators[1].kill();
    refused("honest", "only 1/2 required signatures");
}

#[test]
#[ignore = "foreign: judges"]
fn a_tester_that_reads_the_description_finds_no_answer_against_it() {
    let Some(mut schemathesis) = tool("python/bin/schemathesis") else { return };
    let mut network = Network::new(1);
    network.start_nodes();
    let coordinator = coordinator(&network, "127.0.0.1");
    let release = Release::new("described");
    network.release(&release);
    let verdict: Value = serde_json::from_str(&await_reproduced(&coordinator, release.digest())).unwrap();
    // Invented names would only show that nothing is known by them.
    let (digest, number, Release { package, file, .. }) = (release.digest(), &verdict["logIndex"], &release);
    let known = format!(
        "[parameters]\n\"path.digest\" = \"{digest}\"\n\"path.build\" = {number}\n\"path.artifact\" = {number}\n\
         \"query.package\" = \"{package}\"\n\"query.purl\" = \"{package}\"\n\"query.file\" = \"{file}\"\n"
    );
    network.write("schemathesis.toml", &known);
    let document = format!("{}/api/v1/openapi.json", address(&coordinator));
    let bounds = ["--phases", "examples,coverage,fuzzing", "--max-examples", "10", "--seed", "1", "--request-timeout", "30"];
    // The stream never ends. No schema says which envelopes are signed, and which parameters need each other.
    let without = ["--exclude-path", "/api/v1/watch", "--exclude-checks", "positive_data_acceptance", "--generation-database", "none"];
    let tested = schemathesis.args(["run", &document]).args(bounds).args(without).current_dir(network.path("")).output().unwrap();
    assert!(tested.status.success(), "{}", said(&tested));
}
