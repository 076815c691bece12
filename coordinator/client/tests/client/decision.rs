//! Puts the table of `docs/spec/decision.md` to every caller: the library, `verify`, both audits, the gate and admission.
//!
//! Each row becomes a Python package with signed results. One operator signs them, because `quorate-node audit` counts only its own.

use std::fmt::Write as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;
use std::time::SystemTime;

use data_encoding::HEXLOWER;
use quorate_proto::account::{Account, Conclusion, Effect};
use quorate_proto::result::RebuildResult;
use quorate_proto::track_record::{Departure, DepartureKind, Weight};
use quorate_proto::verified::FeedItem;
use quorate_proto::{ArtifactId, Digest, Timestamp};
use quorate_tests::accounts::{account, departing, no_source, policy_v5};
use quorate_tests::programs::program;
use quorate_tests::{Member, different, failed, identical};
use quorate_verify::{Disposition, Server, Trust, Verifier};
use serde_json::Value;

use crate::gate::Gate;
use crate::images::installed;
use crate::network::Network;
use crate::webhook::{Shelf, Webhook, registry_options, wheel_of};
use crate::world::Ran;

const MANUAL: &str = include_str!("../../../../docs/spec/decision.md");

/// Facts that are not about a published package. `image_decisions.rs`, `images.rs` and `projects.rs` test them.
const OTHER_FACTS: [&str; 4] = ["not-looked-up", "unexplained", "other-host", "not-read"];

/// The library and `verify` ask the coordinator. The others read its pack, which is quicker; `agreement.rs` compares the two sources.
const PACK: &str = "--pack=all.pack";

/// One row of the table, at one age.
struct Sample {
    /// The name of its package and image.
    name: String,
    row: Vec<&'static str>,
    published: Timestamp,
}

/// A coordinator and registries that have all samples.
struct Stage {
    columns: Vec<&'static str>,
    samples: Vec<Sample>,
    network: Network,
    policy: String,
    feed: Vec<FeedItem>,
    shelf: String,
    images: Vec<Digest>,
}

fn now() -> Timestamp {
    Timestamp::from(SystemTime::now()).whole_seconds()
}

fn cells(line: &str) -> Vec<&str> {
    line.trim_matches('|').split('|').map(str::trim).collect()
}

impl Sample {
    fn has(&self, fact: &str) -> bool {
        self.row[0].contains(&format!("`{fact}`"))
    }

    fn package(&self) -> String {
        wheel_of(&self.name).slot.package.to_string()
    }

    /// Signs the result about the wheel, and that about another file of the release if the row needs one.
    fn sign(&self, member: &mut Member) -> Vec<FeedItem> {
        let wheel = wheel_of(&self.name);
        let found = |conclusion| account(conclusion, &[(Effect::AddedCode, "extra.py")]);
        let outcome = match self {
            _ if self.has("met") => identical(&wheel),
            _ if self.has("violated") || self.has("too-different") => different("other", "extra.py"),
            _ => failed(),
        };
        let departs = |weight| departing(account(Conclusion::NoObjection, &[]), vec![Departure::new(weight, DepartureKind::InstallScript)]);
        let own = match self {
            _ if self.has("notable") => member.accounted(&wheel, outcome, departs(Weight::Notable)),
            _ if self.has("downgraded") => member.accounted(&wheel, outcome, departs(Weight::Downgraded)),
            _ if self.has("too-different") => member.accounted(&wheel, outcome, found(Conclusion::TooDifferent)),
            _ if self.has("off-branch") => {
                member.accounted(&wheel, outcome, Account { off_branch: true, ..account(Conclusion::NoObjection, &[]) })
            }
            _ => member.result(&wheel, outcome, member.position()),
        };
        let mut items = vec![member.enters(&wheel, dated(own, self.published))];
        let mut other = ArtifactId { digest: Digest::of(self.name.as_bytes()), ..wheel };
        other.slot.file = format!("{}-1.0.tar.gz", self.name).parse().expect("a name");
        if self.has("accused") {
            // The accusation is within its grace time.
            let result = member.accounted(&other, no_source(), found(Conclusion::NoCommit));
            items.push(member.enters(&other, dated(result, now())));
        } else if self.has("bad-release") {
            let result = member.result(&other, different("other", "extra.py"), member.position());
            items.push(member.enters(&other, dated(result, self.published)));
        }
        items
    }
}

/// The same result, signed now, about a file that was published at this time.
fn dated(mut result: RebuildResult, published: Timestamp) -> RebuildResult {
    result.registry.published_at = Some(published);
    result.started_at = now();
    result.finished_at = result.started_at;
    result
}

fn samples(rows: &[Vec<&'static str>]) -> Vec<Sample> {
    let old = Timestamp::from_unix_seconds(now().unix_seconds() - 15 * 86_400);
    let young = Timestamp::from_unix_seconds(now().unix_seconds() - 13 * 86_400);
    let mut samples = Vec::new();
    for row in rows.iter().filter(|row| !OTHER_FACTS.iter().any(|fact| row[0].contains(fact))) {
        // Where age must not matter, the sample has the age at which it most likely would.
        let is_young = row[1] == "young" || (row[1] == "any" && row[0] == "`met`");
        let published = match row[1] {
            "new" => Timestamp::from_unix_seconds(now().unix_seconds() - 23 * 3_600),
            _ if is_young => young,
            _ => old,
        };
        samples.push(Sample { name: format!("sample{}", samples.len()), row: row.clone(), published });
    }
    assert!(samples.len() > 20, "the table was not found");
    samples
}

impl Stage {
    fn new() -> Self {
        let lines = MANUAL.lines().skip_while(|line| !line.starts_with("| file | age |")).take_while(|line| !line.is_empty());
        let table: Vec<_> = lines.map(cells).collect();
        let samples = samples(&table[2..]);
        let mut member = Member::with_validity(1, 0, now().unix_seconds() - 86_400, now().unix_seconds() + 86_400);
        let feed: Vec<_> = samples.iter().flat_map(|sample| sample.sign(&mut member)).collect();
        let mut policy = policy_v5(1, [&member]).replacen("version = 5", "version = 6", 1);
        for sample in samples.iter().filter(|sample| sample.has("exception")) {
            let _ = write!(policy, "\n[[gate.exception]]\npackage = \"{}\"\nuntil = 2099-01-01\nreason = \"reviewed\"\n", sample.package());
        }
        let mut network = Network::new(vec![member], &policy);
        network.submit(&feed);
        let packer = network.world.run(&["declare", "key", "team.key"]).stdout;
        let _ = write!(policy, "\n[[person]]\nname = \"team\"\nkey = \"{}\"\nmay = [\"pack\"]\n", packer.trim());
        network.world.file("policy.toml", policy.as_bytes());
        network.until(&["pack", "--key=team.key", "-o", "all.pack", "--format=json"], |ran| ran.json()["files"] == feed.len());
        let mut shelf = Shelf::default();
        let images = samples.iter().map(|sample| shelf.push(&network.world, &sample.name, installed(&sample.name))).collect();
        let mut lock = String::new();
        for sample in samples.iter().filter(|sample| !sample.has("not-compared")) {
            shelf.publish(&sample.name, sample.published);
            let _ = writeln!(lock, "{}==1.0 --hash={}", sample.name, wheel_of(&sample.name).digest);
        }
        network.world.file("requirements.txt", lock.as_bytes());
        Self { columns: table[0].clone(), samples, network, policy, feed, shelf: shelf.serve(), images }
    }

    /// The samples that exist outside of images too.
    fn published(&self) -> impl Iterator<Item = &Sample> {
        self.samples.iter().filter(|sample| !sample.has("not-compared"))
    }

    #[track_caller]
    fn expect(&self, caller: &str, column: &str, sample: &Sample, got: &str) {
        let number = self.columns.iter().position(|name| *name == column).expect("a column of the table");
        assert_eq!(got, sample.row[number], "{caller} under {column}, about {} at the age `{}`", sample.row[0], sample.row[1]);
    }

    fn ask_library(&self) {
        let trust = Trust::load(self.network.world.path("policy.toml")).expect("a policy");
        let verifier = Verifier::from_server(trust, Server::at(&self.network.server).expect("an address"));
        let runtime = tokio::runtime::Runtime::new().expect("a runtime");
        for sample in self.published() {
            let got = match runtime.block_on(verifier.decide(&wheel_of(&sample.name))).expect("answered").disposition {
                Disposition::Met => "pass",
                Disposition::NotEnoughEvidence => "wait",
                Disposition::Violated => "block",
            };
            self.expect("the library", "check", sample, got);
        }
    }

    fn ask_verify(&self) {
        let digests: Vec<_> = self.published().map(|sample| wheel_of(&sample.name).digest.to_string()).collect();
        let arguments: Vec<_> = ["verify", "--format=json"].into_iter().chain(digests.iter().map(String::as_str)).collect();
        let answer = self.network.ask(&arguments).json();
        for sample in self.published() {
            self.expect("verify", "check", sample, word_of(row_of(&answer["artifacts"], sample)));
        }
    }

    fn ask_audit(&self, column: &str, options: &[&str]) {
        let audit = |input: &[&str]| {
            let report = self.network.ask(&[&["audit", PACK, "--format=json", "--report=junit=audit.xml"], input, options].concat()).json();
            (report, std::fs::read_to_string(self.network.world.path("audit.xml")).expect("written"))
        };
        let (report, junit) = audit(&["requirements.txt", "--all-files"]);
        for sample in self.published() {
            self.expect("quorate audit", column, sample, audited(&report, &junit, sample));
        }
        let images = self.samples.iter().map(|sample| format!("--image=./{}", sample.name));
        let images: Vec<_> = images.chain(registry_options(&self.shelf)).collect();
        let (report, junit) = audit(&images.iter().map(String::as_str).collect::<Vec<_>>());
        for sample in &self.samples {
            self.expect("quorate audit --image", column, sample, audited(&report, &junit, sample));
        }
    }

    /// Writes the folder of a node whose earlier audits have signed the results, as in `docs/spec/storage.md`.
    fn write_node_folder(&self) {
        let world = &self.network.world;
        let member = &world.members[0];
        std::fs::create_dir_all(world.path("node/feeds")).expect("made");
        for (name, key) in [("node/operator.key", member.root_key()), ("node/node.key", member.key())] {
            let path = world.file(name, format!("ed25519-seed:{}\n", HEXLOWER.encode(&key.seed())).as_bytes());
            std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o600)).expect("set");
        }
        let mut feed = b"QFEED/1\n".to_vec();
        for content in self.feed.iter().map(FeedItem::encode) {
            let length = u32::try_from(content.len()).expect("short").to_le_bytes();
            let checksum = crc32fast::hash(&[&length[..], &content[..]].concat());
            feed.extend(length);
            feed.extend(checksum.to_le_bytes());
            feed.extend(content);
        }
        let stem = format!("node/feeds/{}", HEXLOWER.encode(member.node().as_bytes()));
        world.file(&format!("{stem}.feed"), &feed);
        world.file(&format!("{stem}.mark"), b"0\n");
    }

    fn ask_node_audit(&self, column: &str, options: &[&str]) {
        let home = self.network.world.home.path();
        let node = program(Path::new(env!("CARGO_BIN_EXE_quorate")).parent().expect("a folder"), "quorate-node");
        let audit = |format: &str| -> Ran {
            let mut command = Command::new(&node);
            command.env_clear().env("HOME", home).env("QUORATE_GIT_DIRECT", "never").env("QUORATE_OSV", "off").current_dir(home);
            command.args(["audit", "requirements.txt", "--all-files", "--dir=node", "--policy=policy.toml", "--no-debian", format]);
            command.arg(format!("--registry=pypi={}/simple/", self.shelf)).args(options).output().expect("runs").into()
        };
        let report = audit("--format=json").json();
        let junit = audit("--format=junit").stdout;
        for sample in self.published() {
            self.expect("quorate-node audit", column, sample, audited(&report, &junit, sample));
        }
    }

    fn set_gate(&self, setting: &str) {
        self.network.world.file("policy.toml", format!("{}\n[gate]\n{setting}\n", self.policy).as_bytes());
    }

    fn ask_gate(&self, column: &str) {
        let gate = Gate::start_with(&self.network, &self.shelf, &[PACK]);
        for sample in self.published() {
            let wheel = wheel_of(&sample.name);
            let (head, content) = gate.get(&format!("/pypi/files/files/{}", wheel.slot.file));
            let log = std::fs::read_to_string(self.network.world.path(".cache/quorate/gate/decisions.jsonl")).expect("a log");
            let line: Value = serde_json::from_str(log.lines().last().expect("a decision")).expect("JSON");
            assert_eq!(line["package"], sample.package());
            let got = action_of(&line);
            assert_eq!(Digest::of(&content) == wheel.digest, ["pass", "warn"].contains(&got), "{head}");
            self.expect("the gate", column, sample, got);
        }
    }

    fn ask_admission(&self, column: &str, options: &[&str]) {
        let webhook = Webhook::start(&self.network.world, &self.shelf, &[&[PACK], options].concat());
        for (sample, line) in self.samples.iter().zip(webhook.validate(&self.images)) {
            self.expect("admission", column, sample, action_of(&line));
        }
    }
}

fn row_of<'v>(rows: &'v Value, sample: &Sample) -> &'v Value {
    let package = sample.package();
    rows.as_array().expect("rows").iter().find(|row| row["package"] == package).expect("a row")
}

fn word_of(row: &Value) -> &'static str {
    match row["outcome"].as_str() {
        Some("met" | "warning") => "pass",
        Some("not-enough-evidence") => "wait",
        Some("violated") => "block",
        _ => panic!("{row}"),
    }
}

/// The answer of an audit. Only its `JUnit` report says for each package whether it is accepted as unknown.
fn audited(report: &Value, junit: &str, sample: &Sample) -> &'static str {
    let test = junit.lines().find(|line| line.contains(&format!("name=\"{}\"", sample.package()))).expect("a test case");
    if test.contains("<skipped message=\"allowed") { "warn" } else { word_of(row_of(&report["packages"], sample)) }
}

fn action_of(line: &Value) -> &str {
    match line["action"].as_str().expect("an action") {
        "hold" => "wait",
        action => action,
    }
}

#[test]
fn every_caller_answers_as_the_table_in_the_manual_says() {
    let stage = Stage::new();
    stage.ask_library();
    stage.ask_verify();
    stage.write_node_folder();
    for (column, options) in [("check", &[][..]), ("`--allow-unknown`", &["--allow-unknown"])] {
        stage.ask_audit(column, options);
        stage.ask_node_audit(column, options);
    }
    // `quorate-node audit` has no `--min-age`.
    stage.ask_audit("`--min-age`", &["--min-age=14d"]);
    stage.ask_audit("both options", &["--min-age=14d", "--allow-unknown"]);
    stage.ask_admission("admission `--strict`", &["--strict"]);
    for column in ["gate", "`unknown = \"warn\"`", "`wait_days = 0`", "`verified_wait_hours = 24`"] {
        stage.set_gate(if column == "gate" { "" } else { column.trim_matches('`') });
        stage.ask_gate(column);
        stage.ask_admission(column, &[]);
    }
}
