//! Alarms and board for operators: Prometheus raises the alarms when it should, and knows every figure that they and the board name.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};

use quorate_tests::services::{Postgres, S3, shared};
use serde_json::Value;

use crate::bench::{Judge, Said, ask};
use crate::network::{Network, Release, text};
use crate::programs::{run, until};

/// The folder of what operators install.
fn shipped() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).with_file_name("deploy/monitoring")
}

/// Whether Prometheus is installed. Otherwise prints `SKIPPED`.
fn is_installed() -> bool {
    let runs = |program| Command::new(program).arg("--version").output().is_ok_and(|output| output.status.success());
    let found = runs("prometheus") && runs("promtool");
    if !found {
        eprintln!("SKIPPED: prometheus: install Debian's package `prometheus`");
    }
    found
}

fn promtool(arguments: &[&str]) -> Said {
    ask(Command::new("promtool").args(arguments).current_dir(shipped()))
}

/// A running Prometheus. It ends when this value is dropped.
struct Prometheus {
    child: Child,
    url: String,
}

impl Prometheus {
    /// Starts it with the shipped configuration, but with these programs to scrape, each second.
    fn start(network: &Network, node: &str, coordinator: &str) -> Self {
        let config = fs::read_to_string(shipped().join("prometheus.yml")).unwrap();
        let places = [("127.0.0.1:7880", node), ("127.0.0.1:8080", coordinator), ("15s", "1s")];
        let config = places.into_iter().fold(config, |config, (usual, here)| {
            assert!(config.contains(usual), "{usual}");
            config.replace(usual, here.trim_start_matches("http://"))
        });
        let config = network.write("prometheus.yml", &config);
        network.write("alerts.yml", &fs::read_to_string(shipped().join("alerts.yml")).unwrap());
        let (log, data) = (network.path("prometheus.log"), network.path("prometheus"));
        let mut command = Command::new("prometheus");
        command.args(["--config.file", text(&config), "--storage.tsdb.path", text(&data), "--web.listen-address", "127.0.0.1:0"]);
        let child = command.stderr(fs::File::create(&log).unwrap()).spawn().unwrap();
        let url = until("Prometheus to listen", || {
            let said = fs::read_to_string(&log).unwrap();
            let (_, address) = said.split_once("msg=\"Listening on\" address=")?;
            Some(format!("http://{}", address.split_once('\n')?.0))
        });
        Self { child, url }
    }

    /// Returns the series that an expression selects, one on each line.
    fn ask(&self, expression: &str) -> String {
        let said = promtool(&["query", "instant", &self.url, expression]);
        assert!(said.accepts, "{expression}: {}", said.words);
        said.words
    }

    fn until_known(&self, expression: &str) {
        until(&format!("series for {expression}"), || (!self.ask(expression).trim().is_empty()).then_some(()));
    }
}

impl Drop for Prometheus {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// The expressions of the board. A filter that hides series at 0 is left out.
fn board() -> Vec<String> {
    let board: Value = serde_json::from_str(&fs::read_to_string(shipped().join("board.json")).unwrap()).unwrap();
    let targets = board["panels"].as_array().unwrap().iter().filter_map(|panel| panel["targets"].as_array()).flatten();
    let expressions = targets.map(|target| target["expr"].as_str().unwrap().replace("$__rate_interval", "1m"));
    expressions.map(|expression| expression.trim_end_matches(" > 0").to_owned()).collect()
}

fn alarms() -> Vec<String> {
    let rules: Value = serde_saphyr::from_str(&fs::read_to_string(shipped().join("alerts.yml")).unwrap()).unwrap();
    let rules = rules["groups"].as_array().unwrap().iter().flat_map(|group| group["rules"].as_array().unwrap());
    rules.map(|rule| rule["expr"].as_str().unwrap().to_owned()).collect()
}

/// The figures that an expression names.
fn figures(expression: &str) -> impl Iterator<Item = &str> {
    let words = expression.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    words.filter(|word| *word == "up" || word.starts_with("quorate_"))
}

#[test]
#[ignore = "foreign: Prometheus and judges"]
fn alarms_are_raised_when_the_manual_says() {
    if is_installed() {
        for arguments in [["check", "config", "prometheus.yml"], ["test", "rules", "alerts.test.yml"]] {
            let said = promtool(&arguments);
            assert!(said.accepts, "{}", said.words);
        }
    }
}

#[test]
#[ignore = "foreign: Prometheus and judges"]
fn the_board_follows_the_schema_of_grafana() {
    let Some(judge) = Judge::Board.summon() else { return };
    let board = shipped().join("board.json");
    judge.accepts(&[text(&board)]);
    let (folder, misspelt) = (tempfile::tempdir().unwrap(), fs::read_to_string(&board).unwrap().replace("\"expr\"", "\"expression\""));
    let path = folder.path().join("board.json");
    fs::write(&path, misspelt).unwrap();
    judge.refuses(&[text(&path)]);
}

#[test]
#[ignore = "foreign: Prometheus and judges"]
fn every_question_of_board_and_alarms_has_an_answer() {
    if !is_installed() {
        return;
    }
    let mut network = Network::new(1);
    let (postgres, s3) = (Postgres::start(), S3::start("http"));
    network.nodes[0].more = "[monitoring]\nlisten = \"127.0.0.1:0\"\n[workers]\nlisten = \"127.0.0.1:0\"\n".to_owned();
    network.more = "[[alerts.mail]]\nname = \"team\"\nto = [\"team@quorate.example\"]\nsendmail = \"/bin/true\"\n".to_owned();
    network.more += &shared(&postgres.database("quorate"), &s3.settings("watched", s3.port));
    network.start_nodes();
    run("quorate-node", &["workers", "invite", "one", "--config", text(&network.nodes[0].dir.join("node.toml"))]);
    network.start_coordinator(&network.cosigners(), 1);
    let node = network.nodes[0].daemon.as_ref().unwrap().ready["monitoring"].as_str().unwrap().to_owned();
    let prometheus = Prometheus::start(&network, &node, &network.address());
    let release = Release::new("watched");
    network.release(&release);
    network.bundle(&release);

    for expression in board() {
        prometheus.until_known(&expression);
    }
    for expression in alarms() {
        // An alarm that is not raised selects no series. Its figures must be there all the same.
        prometheus.ask(&expression);
        let figures: BTreeSet<_> = figures(&expression).collect();
        assert!(!figures.is_empty(), "{expression}");
        for figure in figures {
            prometheus.until_known(figure);
        }
    }
}
