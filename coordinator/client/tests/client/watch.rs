//! `quorate watch` with a real coordinator, over a connection that breaks.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::process::{Child, Stdio};
use std::sync::{Arc, Mutex, mpsc};
use std::thread;

use quorate_proto::account::{Conclusion, Effect};
use quorate_proto::{ArtifactId, Digest};
use quorate_tests::PATIENCE;
use quorate_tests::accounts::{account, no_source, policy_v5};
use quorate_tests::{Member, artifact, different, identical, policy};
use serde_json::{Value, json};

use crate::network::Network;
use crate::world::World;

/// A way to the coordinator that can be cut.
struct Wire {
    address: String,
    open: Arc<Mutex<Vec<TcpStream>>>,
}

impl Wire {
    fn to(server: &str) -> Self {
        let server = server.strip_prefix("http://").expect("an address").to_owned();
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let address = format!("http://{}", listener.local_addr().expect("an address"));
        let open = Arc::new(Mutex::new(Vec::new()));
        let held = Arc::clone(&open);
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let server = TcpStream::connect(&server).expect("the coordinator listens");
                let twice = |stream: &TcpStream| stream.try_clone().expect("a handle");
                held.lock().expect("no panic").extend([twice(&client), twice(&server)]);
                for (mut from, mut to) in [(twice(&client), twice(&server)), (server, client)] {
                    thread::spawn(move || {
                        let _ = std::io::copy(&mut from, &mut to);
                        let _ = to.shutdown(Shutdown::Write);
                    });
                }
            }
        });
        Self { address, open }
    }

    fn cut(&self) {
        for stream in self.open.lock().expect("no panic").drain(..) {
            // It may be closed already.
            let _ = stream.shutdown(Shutdown::Both);
        }
    }
}

/// A running `quorate watch`. Ends when this value is dropped.
struct Watch {
    child: Child,
    lines: mpsc::Receiver<String>,
}

impl Watch {
    fn start(network: &Network, wire: &Wire, arguments: &[&str]) -> Self {
        let mut command = network.world.command(&[&["watch"], arguments].concat());
        command.env("QUORATE_POLICY", network.world.path("policy.toml")).env("QUORATE_SERVER", &wire.address);
        let mut child = command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().expect("starts");
        let (sender, lines) = mpsc::channel();
        let stdout = BufReader::new(child.stdout.take().expect("piped"));
        thread::spawn(move || stdout.lines().map_while(Result::ok).try_for_each(|line| sender.send(line)));
        Self { child, lines }
    }

    fn line(&self) -> String {
        self.lines.recv_timeout(PATIENCE).expect("a line")
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn decide(network: &mut Network, file: &ArtifactId, is_fine: bool) {
    let outcome = || if is_fine { identical(file) } else { different("backdoor", "backdoor.py") };
    let items: Vec<_> = network.world.members.iter_mut().map(|member| member.says(file, outcome())).collect();
    network.submit(&items);
    network.await_state(file, if is_fine { "reproduced" } else { "suspect" });
}

#[test]
fn alarms_about_a_lock_file_come_through_a_broken_connection() {
    let members: Vec<Member> = (1..=2).map(Member::new).collect();
    let rules = policy(2, &members);
    let mut network = Network::new(members, &rules);
    network.world.file("requirements.txt", b"evil==0.9\nfine==1.0\n");
    let wire = Wire::to(&network.server);
    let watch = Watch::start(&network, &wire, &["--after", "0", "--severity", "high", "--format", "json", "requirements.txt"]);
    let [fine, other, new, locked] = [("fine", "1.0"), ("other", "1.0"), ("evil", "1.0"), ("evil", "0.9")]
        .map(|(name, version)| artifact(name, version, version.as_bytes()));
    decide(&mut network, &fine, true);
    decide(&mut network, &other, false);
    decide(&mut network, &new, false);
    let members = ["package", "state", "alarm", "locked"];
    let said = || {
        let line: Value = serde_json::from_str(&watch.line()).expect("JSON");
        json!(members.map(|member| line[member].clone()))
    };
    assert_eq!(said(), json!(["pkg:pypi/evil@1.0", "suspect", "critical", false]));
    wire.cut();
    decide(&mut network, &locked, false);
    assert_eq!(said(), json!(["pkg:pypi/evil@0.9", "suspect", "critical", true]));

    let everything = Watch::start(&network, &wire, &["--after", "0", "--package", "pypi:fine", "--package", "pkg:pypi/oth*"]);
    assert_eq!(
        everything.line(),
        "reproduced  pkg:pypi/fine@1.0  fine-1.0-py3-none-any.whl: 2 of 2 operators rebuilt the published bytes, threshold 2"
    );
    assert!(everything.line().starts_with("suspect (critical alarm)  pkg:pypi/other@1.0  "));
}

#[test]
fn an_early_warning_passes_the_filter_for_severity_and_is_cleared() {
    let members = vec![Member::new(1)];
    let rules = policy_v5(1, &members).replacen("version = 5", "version = 5\ngrace_minutes = 50000000", 1);
    let mut network = Network::new(members, &rules);
    let watch = Watch::start(&network, &Wire::to(&network.server), &["--after", "0", "--severity", "high", "--early"]);
    let file = artifact("late", "1.0.1", b"late");
    let untagged = account(Conclusion::NoCommit, &[(Effect::AddedCode, "extra.py")]);
    for (outcome, found, line) in [
        (no_source(), untagged, "pending (early warning)  pkg:pypi/late@1.0.1"),
        (identical(&file), account(Conclusion::NoObjection, &[]), "reproduced (early warning cleared)  pkg:pypi/late@1.0.1"),
    ] {
        let item = network.world.members[0].accounts(&file, outcome, found);
        network.submit(&[item]);
        let said = watch.line();
        assert!(said.starts_with(line), "{said}");
    }
    let ran = network.ask(&["watch", "--feeds", "--early"]);
    assert_eq!(ran.stdout, format!("{}/api/v1/alerts.atom?early=true\n", network.server));
}

#[test]
fn a_lock_file_has_an_address_for_feed_readers() {
    let members = vec![Member::new(1)];
    let rules = policy(1, &members);
    let network = Network::new(members, &rules);
    network.world.file("requirements.txt", b"evil==0.9\nfine==1.0\n");
    let short = |name: &str| Digest::of(name.as_bytes()).to_hex()[..6].to_owned();
    let packages = short("pkg:pypi/evil") + &short("pkg:pypi/fine");
    let ran = network.ask(&["watch", "--feeds", "--severity", "high", "requirements.txt"]);
    assert_eq!(ran.stdout, format!("{}/api/v1/alerts.atom?packages={packages}&alarm=high\n", network.server));
    let ran = network.ask(&["watch", "--feeds", "--package", "pypi:evil"]);
    assert_eq!(ran.stdout, format!("{}/api/v1/alerts.atom?package=pkg%3Apypi%2Fevil\n", network.server));
}

/// As after a coordinator was restored from an old backup: it never has the place that the reader knows.
#[test]
fn it_ends_with_the_reason_if_the_coordinator_cannot_go_on() {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = format!("http://{}", listener.local_addr().expect("an address"));
    thread::spawn(move || {
        let refusal = r#"{"error":"malformed-query","hint":"the log has 3 entries"}"#;
        let answers = [
            "HTTP/1.1 200 OK\r\ncontent-type: text/event-stream\r\nconnection: close\r\n\r\nid: 7\n\n".to_owned(),
            // A proxy whose coordinator starts again.
            "HTTP/1.1 404 Not Found\r\ncontent-length: 0\r\nconnection: close\r\n\r\n".to_owned(),
            format!("HTTP/1.1 400 Bad Request\r\ncontent-length: {}\r\nconnection: close\r\n\r\n{refusal}", refusal.len()),
        ];
        for (answer, client) in answers.iter().zip(listener.incoming().flatten()) {
            let mut client = BufReader::new(client);
            let mut line = String::new();
            while client.read_line(&mut line).expect("a request") > 2 {
                line.clear();
            }
            client.get_mut().write_all(answer.as_bytes()).expect("the reader listens");
        }
    });
    let world = World::new();
    let output = world.command(&["watch", "--server", &address]).env("QUORATE_POLICY", world.path("policy.toml")).output().expect("starts");
    let said = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(2), "{said}");
    assert!(said.contains("cannot go on from here: the log has 3 entries"), "{said}");
}
