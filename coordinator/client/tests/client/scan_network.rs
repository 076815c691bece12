//! `quorate scan` with a real coordinator or a pack: which packages need no git, and which are still compared on this machine.

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};

use data_encoding::{BASE64, HEXLOWER};
use quorate_proto::account::{Account, Conclusion, Effect};
use quorate_proto::declaration::Declaration;
use quorate_proto::source_comparison::{CodeStatus, ComparisonFindings};
use quorate_proto::track_record::{Departure, DepartureKind, Weight};
use quorate_proto::verified::FeedItem;
use quorate_proto::{ArtifactId, ArtifactSlot, Digest, SecretKey};
use quorate_tally::Policy;
use quorate_tests::accounts::{account, departing};
use quorate_tests::compared::{findings, signed};
use quorate_tests::project::{self, INJECTED, Lock, Pin, Said, World, run};
use quorate_tests::{Member, SIGNED_AT, advisory, different, free_port, identical, policy};
use serde_json::{Value, json};

use crate::network::Network;
use crate::web::{Reply, serve};
use crate::world::ORIGIN;

/// A project that upgrades `alpha` and `bravo` and keeps `charlie`, and a network of three operators, of which two must agree.
struct Setup {
    world: World,
    lock: Lock,
    pins: Vec<Pin>,
    network: Network,
}

/// The key of a person who may sign advisories and packs.
fn person() -> SecretKey {
    SecretKey::from_seed(&[60; 32])
}

impl Setup {
    fn new(lock: Lock) -> Self {
        let (world, pins) = World::upgraded(lock);
        let members: Vec<_> = (1..=3).map(Member::new).collect();
        let text = policy(2, &members).replace("version = 1", "version = 3");
        Self { world, lock, pins, network: Network::new(members, &text) }
    }

    /// Lets the user's policy accept advisories or packs from `key`.
    fn trust(&self, key: &str, may: &str) {
        let text = std::fs::read_to_string(self.network.world.path("policy.toml")).expect("written");
        self.network.world.file("policy.toml", format!("{text}\n[[person]]\nname = 'team'\nkey = '{key}'\nmay = ['{may}']\n").as_bytes());
    }

    fn artifact(&self, pin: &Pin) -> ArtifactId {
        let Pin { name, version, checksum } = pin;
        let (kind, file, digest) = match self.lock {
            Lock::Uv => ("pypi", format!("{name}-{version}-py3-none-any.whl"), checksum.parse().expect("a digest")),
            Lock::Cargo => ("cargo", format!("{name}-{version}.crate"), format!("sha256:{checksum}").parse().expect("a digest")),
            _ => ("npm", format!("{name}-{version}.tgz"), Digest::of(&self.download(&format!("npm/{name}/-/{name}-{version}.tgz")))),
        };
        let package = format!("pkg:{kind}/{name}@{version}").parse().expect("a package URL");
        ArtifactId { slot: ArtifactSlot { package, file: file.parse().expect("a file name") }, digest }
    }

    fn download(&self, path: &str) -> Vec<u8> {
        let mut connection = TcpStream::connect(self.world.server.url.trim_start_matches("http://")).expect("connected");
        write!(connection, "GET /{path} HTTP/1.1\r\n\r\n").expect("sent");
        let mut response = Vec::new();
        connection.read_to_end(&mut response).expect("answered");
        response.split_off(response.windows(4).position(|bytes| bytes == b"\r\n\r\n").expect("a head") + 4)
    }

    /// Signs the same findings about a pinned package, once for each of these operators.
    fn comparisons(&self, package: usize, operators: &[usize], mut found: ComparisonFindings) -> Vec<FeedItem> {
        let pin = &self.pins[package];
        let sha512 = pin.checksum.strip_prefix("sha512-").map(|text| BASE64.decode(text.as_bytes()).expect("Base64"));
        found.checksums.extend(sha512.map(|bytes| format!("sha512:{}", HEXLOWER.encode(&bytes))));
        let artifact = self.artifact(pin);
        operators.iter().map(|operator| signed(&self.network.world.members[*operator], &artifact, found.clone(), SIGNED_AT)).collect()
    }

    fn attest(&mut self, package: usize, operators: &[usize], status: CodeStatus) {
        let items = self.comparisons(package, operators, findings(status));
        self.network.submit_comparisons(&items);
    }

    fn attest_all(&mut self) {
        for package in 0..self.pins.len() {
            self.attest(package, &[0, 1], CodeStatus::Checked);
        }
    }

    fn reproduce(&mut self, package: usize) {
        let artifact = self.artifact(&self.pins[package]);
        let items: Vec<_> = self.network.world.members.iter_mut().map(|member| member.says(&artifact, identical(&artifact))).collect();
        self.network.submit(&items);
        self.network.await_state(&artifact, "reproduced");
    }

    /// Makes every source comparison on this machine fail.
    fn remove_git(&self) {
        std::fs::remove_file(self.world.path("bin/git")).expect("removed");
    }

    fn scan(&self, options: &[&str]) -> Said {
        let mut command = self.world.command(env!("CARGO_BIN_EXE_quorate"));
        command.env("QUORATE_SERVER", &self.network.server).env("QUORATE_POLICY", self.network.world.path("policy.toml"));
        run(command.arg("scan").args(self.world.locations()).args(options))
    }

    fn report(&self, options: &[&str]) -> Value {
        let (code, report, notes) = self.scan(&[&["--format=json"], options].concat());
        let report: Value = serde_json::from_str(&report).unwrap_or_else(|_| panic!("{report}{notes}"));
        assert_eq!(json!(code), report["exit"]);
        report
    }
}

/// Returns `STATUS EVIDENCE ATTESTATION` for each package, in the order of their names. `-` stands for a missing member.
fn results(report: &Value) -> Vec<String> {
    let mut packages: Vec<_> = report["packages"].as_array().expect("packages").iter().collect();
    packages.sort_by_key(|package| package["package"].as_str());
    let members = |package: &Value| [&package["status"], &package["evidence"], &package["answeredBy"]["attestation"]].map(Value::clone);
    packages.into_iter().map(|package| members(package).map(|member| member.as_str().unwrap_or("-").to_owned()).join(" ")).collect()
}

const ATTESTED: &str = "pass checked comparison";
const LOCAL: &str = "pass checked -";

#[test]
fn known_packages_need_neither_git_nor_the_registry() {
    for lock in [Lock::Npm, Lock::Uv, Lock::Cargo] {
        let mut setup = Setup::new(lock);
        setup.attest(0, &[0, 1], CodeStatus::Checked);
        setup.attest(1, &[0, 1, 2], CodeStatus::Unchecked);
        setup.attest(2, &[1, 2], CodeStatus::Checked);
        setup.reproduce(2);
        setup.remove_git();
        let requests = setup.world.server.request_count();
        let report = setup.report(&[]);
        assert_eq!(results(&report), [ATTESTED, "pass unchecked comparison", "pass rebuilt rebuild"], "{report}");
        assert_eq!(report["network"], json!({ "source": "network", "answered": 3 }));
        for format in ["--format=human", "--format=markdown"] {
            let (code, text, notes) = setup.scan(&[format]);
            assert!(text.contains("Answered by the network: 3 packages (1 by verdicts of rebuilders, 2 by source comparisons)."), "{text}");
            assert!(code == Some(0) && text.contains("1 passed with unchecked code") && !notes.contains("network"), "{text}{notes}");
        }
        assert_eq!(setup.world.server.request_count(), requests);
    }
}

#[test]
fn the_network_remembers_where_the_tag_of_an_action_pointed() {
    let mut setup = Setup::new(Lock::Npm);
    let project = quorate_tests::workflows::WorkflowProject::default();
    let action = project.host.plain("acme/plain");
    let name: quorate_proto::action::ActionName = action.name().parse().expect("an action");
    let released = name.artifact("v1.0.0", &action.commit_of("v1.0.0").parse().expect("a commit")).expect("an artifact");
    let members = &setup.network.world.members;
    let items: Vec<_> = members.iter().map(|member| signed(member, &released, findings(CodeStatus::Checked), SIGNED_AT)).collect();
    setup.network.submit_comparisons(&items);
    let scan = |value: &str| {
        project.uses(&[value]);
        let mut command = project.command(env!("CARGO_BIN_EXE_quorate"), "scan");
        command.env("QUORATE_SERVER", &setup.network.server).env("QUORATE_POLICY", setup.network.world.path("policy.toml"));
        let said = run(&mut command);
        project.empty_cache();
        said
    };
    let (code, screen, notes) = scan("acme/plain@v1.0.0");
    assert!(code == Some(0) && screen.contains("Answered by the network") && !screen.contains("cannot see"), "{screen}{notes}");
    let (code, screen, notes) = scan(&format!("acme/plain@{} # v1.0.1", action.commit_of("v1.0.0")));
    assert!(code == Some(3) && screen.contains("The comment says v1.0.1"), "{screen}{notes}");

    action.tag("v1.0.0", &action.commit(&[("README.md", "Changed.\n")]));
    let (code, screen, notes) = scan("acme/plain@v1.0.0");
    assert!(code == Some(3) && screen.contains("the network's operators have seen it at another commit"), "{screen}{notes}");
}

#[test]
fn without_a_pinned_hash_only_the_registry_is_asked() {
    for (lock, name) in [(Lock::Npm, "npm:alpha@1.2.0"), (Lock::Uv, "pypi:alpha@1.2.0")] {
        let mut setup = Setup::new(lock);
        setup.attest(0, &[0, 1], CodeStatus::Checked);
        setup.remove_git();
        assert_eq!(results(&setup.report(&[name])), [ATTESTED]);
    }
}

#[test]
fn comparisons_of_other_bytes_do_not_count() {
    let mut setup = Setup::new(Lock::Npm);
    setup.attest_all();
    setup.world.tag("bravo", "1.2.1", "fixed();\n", 2);
    setup.pins[1] = setup.world.upload("bravo", "1.2.1", "fixed();\n", 2);
    setup.attest(1, &[0, 1], CodeStatus::Checked);
    setup.pins[1] = setup.world.upload("bravo", "1.2.1", &format!("fixed();\n{INJECTED}\n"), 2);
    setup.world.pin(&setup.pins);
    assert_eq!(results(&setup.report(&[])), [ATTESTED, "fail unexplained -", ATTESTED]);
    assert_eq!(results(&setup.report(&["npm:bravo@1.2.1"])), ["fail unexplained -"]);
}

#[test]
fn too_few_operators_or_one_objection_leave_a_package_to_this_machine() {
    let mut setup = Setup::new(Lock::Npm);
    setup.world.hijack(&mut setup.pins);
    setup.attest(0, &[0, 1], CodeStatus::Checked);
    setup.attest(1, &[0], CodeStatus::Checked);
    setup.attest(2, &[0, 1], CodeStatus::Checked);
    setup.attest(2, &[2], CodeStatus::Unexplained);
    assert_eq!(results(&setup.report(&[])), [ATTESTED, "fail unexplained -", LOCAL]);

    setup.attest(1, &[1, 2], CodeStatus::Unexplained);
    let (code, screen, _) = setup.scan(&[]);
    assert!(code == Some(1) && screen.contains(INJECTED), "{screen}");
}

#[test]
fn a_package_that_the_comparisons_would_hold_is_compared_here() {
    let mut setup = Setup::new(Lock::Npm);
    setup.attest(0, &[0, 1], CodeStatus::Unchecked);
    setup.attest(1, &[0, 1], CodeStatus::Checked);
    let mut found = findings(CodeStatus::Checked);
    let signal = Departure::new(Weight::Notable, DepartureKind::Unsigned);
    found.account = departing(found.account, vec![signal]);
    let items = setup.comparisons(2, &[0, 1], found);
    setup.network.submit_comparisons(&items);
    assert_eq!(results(&setup.report(&[])), ["pass unchecked comparison", ATTESTED, ATTESTED]);
    // The report of an upgrade must show its unchecked changes.
    assert_eq!(results(&setup.report(&["--since=HEAD"])), [LOCAL, ATTESTED]);
    assert_eq!(results(&setup.report(&["--all-history"])), [LOCAL; 3]);

    setup.world.write("project/quorate.toml", "[cooldown]\nunchecked = '2000w'\n[signals]\nfirst-release = 'warn'\nunsigned = '2000w'\n");
    assert_eq!(results(&setup.report(&[])), [LOCAL, ATTESTED, LOCAL]);
    setup.world.write("project/quorate.toml", "[cooldown]\nunchecked = '2000w'\n[signals]\nunsigned = 'warn'\n");
    let (code, screen, _) = setup.scan(&[]);
    assert!(code == Some(0) && screen.contains("WARN  charlie") && screen.contains("Operators report a risk signal"), "{screen}");
}

#[test]
fn a_wrong_hash_is_found_whatever_the_network_knows() {
    let mut setup = Setup::new(Lock::Npm);
    setup.attest(0, &[0, 1], CodeStatus::Checked);
    setup.attest(1, &[0, 1], CodeStatus::Checked);
    setup.reproduce(1);
    setup.reproduce(2);
    assert_eq!(results(&setup.report(&[])), [ATTESTED, "pass rebuilt rebuild", "pass rebuilt rebuild"]);
    for pin in &mut setup.pins {
        pin.checksum = format!("sha512-{}", BASE64.encode(&[7; 64]));
    }
    setup.world.pin(&setup.pins);
    assert_eq!(setup.report(&["--refresh"])["totals"], json!({ "other-bytes": 3 }));

    setup.world.pin(&setup.pins[1..2]);
    setup.remove_git();
    let requests = setup.world.server.request_count();
    assert_eq!(setup.report(&["--cache-dir=../empty"])["totals"], json!({ "other-bytes": 1 }));
    assert_eq!(setup.world.server.request_count(), requests);
}

#[test]
fn the_flag_of_a_quorum_holds_a_package_that_passes_here() {
    let mut setup = Setup::new(Lock::Npm);
    assert_eq!(results(&setup.report(&[])), [LOCAL; 3]);
    setup.attest(1, &[0, 1], CodeStatus::Unexplained);
    let report = setup.report(&["--allow-unknown"]);
    assert_eq!(results(&report), [LOCAL, "hold checked -", LOCAL]);
    assert_eq!(report["packages"][0]["flaggedBy"], json!(["operator-0", "operator-1"]));
    let (_, screen, _) = setup.scan(&[]);
    assert!(screen.contains("flagged it: operator-0, operator-1.") && screen.contains("This machine did not find that: "), "{screen}");
    if cfg!(target_os = "linux") {
        assert_eq!(results(&setup.report(&["--rebuild"])), [LOCAL, "hold checked -", LOCAL]);
        assert_eq!(results(&setup.report(&["--rebuild", "--no-server"])), [LOCAL; 3]);
    }

    let line = format!("pkg:npm/bravo@1.2.0 {} suspect", setup.artifact(&setup.pins[1]).digest);
    assert_eq!(screen.matches(&format!("Finding ID: '{line}'")).count(), 1, "{screen}");
    assert!(!screen.contains("--accept") && screen.contains("passes even after it has become suspect"), "{screen}");
    setup.world.write("project/.quorate-accepted", &line);
    assert_eq!(setup.report(&[])["exit"], 0);
}

#[test]
fn a_failure_that_the_network_has_answered_names_the_commands_that_show_its_code() {
    let mut setup = Setup::new(Lock::Npm);
    let artifact = setup.artifact(&setup.pins[1]);
    let members = setup.network.world.members.iter_mut();
    let items: Vec<_> = members.map(|member| member.says(&artifact, different("rebuilt", "payload.js"))).collect();
    setup.network.submit(&items);
    setup.network.await_state(&artifact, "suspect");
    let (code, screen, notes) = setup.scan(&[]);
    assert_eq!(code, Some(1), "{screen}{notes}");
    for part in ["Check whether you are affected", &format!("quorate verify --explain {}", artifact.digest), "quorate diff npm:bravo 1.2.0"]
    {
        assert!(screen.contains(part), "{part} in {screen}");
    }
    let (_, screen, _) = setup.scan(&["--since=HEAD"]);
    assert!(screen.contains("quorate diff npm:bravo 1.0.0 1.2.0"), "the diff begins at the pinned version: {screen}");
}

#[test]
fn trouble_on_this_machine_does_not_hide_the_flag_of_a_quorum() {
    let mut setup = Setup::new(Lock::Npm);
    setup.attest(1, &[0, 1], CodeStatus::Unexplained);
    std::fs::remove_dir_all(setup.world.path("forge/bravo")).expect("removed");
    for status in [None, Some(404)] {
        if let Some(status) = status {
            setup.world.server.set("npm/bravo", project::Reply::Status(status));
        }
        let report = setup.report(&["--allow-unknown", "--refresh"]);
        let package = &report["packages"][0];
        assert_eq!((&report["exit"], &package["status"]), (&json!(3), &json!("hold")), "{report}");
        assert_eq!(package["flaggedBy"], json!(["operator-0", "operator-1"]));
    }
}

#[test]
fn an_advisory_goes_first_and_a_scan_without_the_advisories_does_not_pass() {
    let (world, pins) = World::upgraded(Lock::Npm);
    let members: Vec<_> = (1..=3).map(Member::new).collect();
    let text = format!("{}\n[[person]]\nname = 'team'\nkey = '{}'\nmay = ['advise']\n", policy(2, &members), person().signer_id());
    let mut setup = Setup { world, lock: Lock::Npm, pins, network: Network::new(members, &text) };
    setup.attest_all();
    let said = Declaration::Advisory(advisory(person().signer_id(), "A-1", setup.artifact(&setup.pins[1]).digest));
    setup.network.declare(said.sign(&person()).expect("signed").bytes());
    // An ID accepts only a record of OSV.
    setup.world.write("project/.quorate-accepted", "A-1\n");
    let report = setup.report(&[]);
    assert_eq!((&report["exit"], &report["totals"]), (&json!(1), &json!({ "compromised": 1, "unverified": 2 })));

    let down = format!("--server=http://127.0.0.1:{}", free_port());
    let report = setup.report(&[&down]);
    assert_eq!((&report["totals"]["compromised"], &report["network"]["lacksAdvisories"]), (&json!(1), &json!(true)));
    std::fs::remove_dir_all(setup.world.path(".cache/quorate/findings-1")).expect("the advisory is kept");
    let report = setup.report(&[&down]);
    assert_eq!(results(&report), [LOCAL; 3]);
    assert_eq!((&report["exit"], &report["network"]["lacksAdvisories"]), (&json!(2), &json!(true)));
    let report = setup.report(&[&down, "--no-server"]);
    assert_eq!((&report["exit"], &report["network"]), (&json!(0), &Value::Null));
}

#[test]
fn a_server_that_is_down_or_a_missing_policy_verifies_nothing() {
    let mut setup = Setup::new(Lock::Npm);
    setup.attest_all();
    let mut command = setup.world.command(env!("CARGO_BIN_EXE_quorate"));
    command.args(["scan", "--format=json", "--server", &setup.network.server]).args(setup.world.locations());
    let without_policy = run(&mut command);
    setup.network.stop();
    for ((code, report, notes), cause) in [(without_policy, "no policy was found"), (setup.scan(&["--format=json"]), "127.0.0.1")] {
        let report: Value = serde_json::from_str(&report).expect(&notes);
        assert_eq!((code, results(&report)), (Some(0), [LOCAL; 3].map(str::to_owned).to_vec()));
        assert!(report["network"]["error"].as_str().expect("an error").contains(cause), "{report}");
        assert!(notes.contains("note: the network is not used"), "{notes}");
    }
}

#[test]
fn forged_attestations_verify_nothing() {
    let mut setup = Setup::new(Lock::Npm);
    setup.world.hijack(&mut setup.pins);
    setup.world.pin(&setup.pins[1..2]);
    let items = setup.comparisons(1, &[0, 1], findings(CodeStatus::Checked));
    let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).expect("text");
    let server = |signers: [usize; 2]| {
        let rows = [0, 1].map(|place| json!({ "certificate": place, "envelope": text(&items[signers[place]].envelope) }));
        let certificates: Vec<_> = items.iter().map(|item| text(&item.certificate)).collect();
        let page = json!({ "certificates": certificates, "answers": [{ "rebuilt": [], "comparisons": rows, "truncated": false }] });
        format!("--server={}", serve(BTreeMap::from([("/api/v1/lookup".to_owned(), Reply::Bytes(page.to_string().into_bytes()))])))
    };
    assert_eq!(results(&setup.report(&[&server([0, 1])])), [ATTESTED]);
    // One operator's attestation is passed off as that of the other.
    let forging = server([0, 0]);
    let report = setup.report(&[&forging]);
    assert_eq!((results(&report), &report["network"]["rejected"]), (vec!["fail unexplained -".to_owned()], &json!(1)));
    assert!(setup.scan(&[&forging]).2.contains("1 attestation that did not verify"));
}

#[test]
fn a_pack_answers_like_the_coordinator_and_no_server_is_asked() {
    let mut setup = Setup::new(Lock::Npm);
    setup.attest_all();
    setup.reproduce(2);
    setup.trust(setup.network.world.run(&["declare", "key", "team.key"]).stdout.trim(), "pack");
    let lock_file = setup.world.path("project/package-lock.json").display().to_string();
    let made = setup.network.ask(&["pack", &lock_file, "--key", "team.key", "-o", "team.pack"]);
    assert_eq!(made.code, 0, "{}", made.stderr);
    setup.network.stop();
    setup.remove_git();
    let pack = format!("--pack={}", setup.network.world.path("team.pack"));
    let requests = setup.world.server.request_count();
    let report = setup.report(&[&pack]);
    assert_eq!(results(&report), [ATTESTED, ATTESTED, "pass rebuilt rebuild"]);
    assert_eq!(report["network"], json!({ "source": "pack", "answered": 3 }));

    setup.pins[2].checksum = format!("sha512-{}", BASE64.encode(&[7; 64]));
    setup.world.pin(&setup.pins);
    assert_eq!(setup.report(&[&pack])["totals"], json!({ "other-bytes": 1, "unverified": 2 }));
    assert_eq!(setup.world.server.request_count(), requests);
}

/// Starts a server that knows no route. Returns its URL, and the text of all requests.
fn recording_server() -> (String, Arc<Mutex<String>>) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let url = format!("http://{}", listener.local_addr().expect("bound"));
    let recorded = Arc::new(Mutex::new(String::new()));
    let requests = Arc::clone(&recorded);
    std::thread::spawn(move || {
        for mut connection in listener.incoming().flatten() {
            let mut reader = BufReader::new(&connection);
            let head: Vec<_> = reader.by_ref().lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
            let length = head.iter().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok()).unwrap_or(0);
            let mut text = head.concat();
            reader.take(length).read_to_string(&mut text).expect("a body");
            requests.lock().expect("a lock").push_str(&text);
            connection.write_all(b"HTTP/1.1 404 -\r\nContent-Length: 0\r\nConnection: close\r\n\r\n").expect("sent");
        }
    });
    (url, recorded)
}

#[test]
fn private_names_are_not_sent() {
    let setup = Setup::new(Lock::Pnpm);
    let lock = std::fs::read_to_string(setup.world.path("project/pnpm-lock.yaml")).expect("written");
    let more = ["@corp/widgets", "@team/tools"].map(|name| format!("  '{name}@1.0.0':\n    resolution: {{}}\n")).concat();
    setup.world.write("project/pnpm-lock.yaml", &(lock + &more));
    setup.world.write("project/.npmrc", &format!("@corp:registry={}/corp/\n", setup.world.server.url));
    let table = format!("[[private]]\nregistry = '{}/team/'\npackages = ['npm:@team']\n", setup.world.server.url);
    setup.world.write("project/quorate.toml", &table);
    let (url, requests) = recording_server();
    let server = format!("--server={url}");

    assert_eq!(setup.report(&[&server, "--no-server"])["packages"].as_array().map(Vec::len), Some(5));
    assert_eq!(*requests.lock().expect("a lock"), "");
    setup.report(&[&server]);
    let requests = requests.lock().expect("a lock");
    assert!(requests.contains("pkg:npm/alpha@1.2.0") && !requests.contains("widgets") && !requests.contains("tools"), "{requests}");
}

#[test]
fn verified_findings_show_their_lines_and_count_until_they_are_replaced_whatever_the_coordinator_answers() {
    let mut setup = Setup::new(Lock::Npm);
    let artifact = setup.artifact(&setup.pins[1]);
    let found = account(Conclusion::UnexplainedCode, &[(Effect::ChangedCode, "package/index.js")]);
    let report =
        json!({ "changes": found.changes, "diffs": [{ "member": "package/index.js", "diff": "@@ -0,0 +1 @@\n+notReviewed();\n" }] })
            .to_string();
    let found = Account { report: Some(Digest::of(report.as_bytes())), ..found };
    let objects = |member: &mut Member| member.accounts(&artifact, different("rebuilt", "package/index.js"), found.clone());
    let items: Vec<_> = setup.network.world.members.iter_mut().map(objects).collect();
    setup.network.submit(&items);
    setup.network.submit_evidence(&[report.into_bytes()]);
    setup.network.await_state(&artifact, "suspect");
    setup.attest(2, &[0, 1], CodeStatus::Unexplained);
    let (_, screen, _) = setup.scan(&[]);
    assert!(screen.contains("notReviewed();"), "{screen}");
    setup.world.write("project/.quorate-accepted", &format!("pkg:npm/bravo@1.2.0 {} suspect", artifact.digest));
    let (_, screen, _) = setup.scan(&["--since=HEAD"]);
    assert!(screen.contains("Newly accepted") && screen.contains("notReviewed();"), "{screen}");
    setup.world.write("project/.quorate-accepted", "");
    let verify = |target: &str, server: &str| {
        let mut command = setup.network.world.command(&["verify", target, "--policy=policy.toml", server]);
        command.env("QUORATE_CACHE_DIR", setup.world.path("named")).output().expect("runs").status.code()
    };
    assert_eq!(verify("npm:bravo@1.2.0", &format!("--server={}", setup.network.server)), Some(1));

    let expected = results(&setup.report(&[]));
    assert!(expected[1].starts_with("fail") && expected[2].starts_with("hold"), "{expected:?}");
    let empty = json!({ "certificates": [], "answers": [{ "rebuilt": [], "comparisons": [], "truncated": false }] });
    let hiding = [Reply::Bytes(empty.to_string().into_bytes()), Reply::Status(404), Reply::Status(400)];
    let hiding = hiding.map(|reply| format!("--server={}", serve([("/api/v1/lookup".to_owned(), reply)].into())));
    for server in &hiding {
        assert_eq!(results(&setup.report(&[server])), expected);
    }
    for target in ["npm:bravo@1.2.0", &artifact.digest.to_string()] {
        assert_eq!(verify(target, &hiding[0]), Some(1), "{target}");
    }
    assert_eq!(setup.scan(&[&hiding[0], &format!("--cache-dir={}", setup.world.path("named").display())]).0, Some(1));

    setup.reproduce(1);
    let compared = setup.artifact(&setup.pins[2]);
    let later = setup.network.world.members.iter().map(|member| signed(member, &compared, findings(CodeStatus::Checked), SIGNED_AT + 1));
    let later: Vec<_> = later.collect();
    setup.network.submit_comparisons(&later);
    assert_eq!([setup.scan(&[]).0, setup.scan(&[&hiding[2]]).0], [Some(0); 2]);
}

#[test]
fn the_hold_for_a_build_that_no_longer_works_outlasts_an_outage() {
    let mut setup = Setup::new(Lock::Npm);
    setup.world.write("project/quorate.toml", "[signals]\nnot-rebuilt = '2000w'\n");
    let artifact = setup.artifact(&setup.pins[1]);
    let signal = Departure::new(Weight::Notable, DepartureKind::NotRebuilt);
    let found = departing(account(Conclusion::NotRebuilt, &[]), vec![signal]);
    let members = setup.network.world.members.iter_mut();
    let items: Vec<_> = members.map(|member| member.accounts(&artifact, quorate_tests::failed(), found.clone())).collect();
    setup.network.submit(&items);
    setup.network.await_state(&artifact, "unverified");
    let down = format!("--server=http://127.0.0.1:{}", free_port());
    assert_eq!(setup.scan(&[&down]).0, Some(0));
    for options in [&[][..], &[down.as_str()]] {
        let (code, screen, notes) = setup.scan(options);
        assert!(code == Some(3) && screen.contains("cannot be rebuilt"), "{options:?}: {screen}{notes}");
    }
    let (_, screen, _) = setup.scan(&[]);
    assert!(screen.contains(&format!("quorate verify --explain {}", artifact.digest)), "{screen}");
}

#[test]
fn a_join_does_not_end_the_flag_of_a_quorum() {
    let mut setup = Setup::new(Lock::Npm);
    let path = setup.network.world.path("policy.toml");
    let text = policy(2, &setup.network.world.members).replace("version = 1\nthreshold = 2", "version = 6\nthreshold = 'majority'");
    let log_key = std::fs::read_to_string(setup.network.world.path("coordinator/log.vkey")).expect("written by `init`");
    let text = format!("{text}\n[log]\norigin = '{ORIGIN}'\nkey = '{}'\n", log_key.trim());
    std::fs::write(&path, &text).expect("written");
    setup.attest(1, &[0, 1], CodeStatus::Unexplained);
    setup.attest(2, &[0], CodeStatus::Unexplained);
    let expected = [LOCAL, "hold checked -", LOCAL];
    assert_eq!(results(&setup.report(&[])), expected);

    let newcomer = format!("[[operator]]\nname = 'newcomer'\nkey = '{}'\n", Member::new(4).operator());
    // The log has the coordinator's policy, two certificates and three comparisons.
    let joined = Policy::parse(&text).expect("a policy").with_newcomer(&newcomer, 6).expect("a policy");
    assert_eq!(joined.threshold(), 3);
    std::fs::write(&path, joined.text()).expect("written");
    // A flag from after the join needs the new threshold, even on the second scan.
    setup.attest(2, &[1], CodeStatus::Unexplained);
    let down = format!("--server=http://127.0.0.1:{}", free_port());
    for options in [&[][..], &[], &["--cache-dir=../empty"], &[down.as_str()]] {
        assert_eq!(results(&setup.report(options)), expected, "{options:?}");
    }

    for (seconds, status, expected) in [(1, CodeStatus::Unexplained, expected), (2, CodeStatus::Checked, [LOCAL; 3])] {
        let later = signed(&setup.network.world.members[0], &setup.artifact(&setup.pins[1]), findings(status), SIGNED_AT + seconds);
        setup.network.submit_comparisons(&[later]);
        assert_eq!(results(&setup.report(&[])), expected);
    }
}

#[test]
fn one_restated_rebuild_holds_a_release_until_that_rebuild_is_retracted() {
    let mut setup = Setup::new(Lock::Npm);
    let artifact = setup.artifact(&setup.pins[1]);
    let not_rebuilt = departing(account(Conclusion::NotRebuilt, &[]), vec![Departure::new(Weight::Notable, DepartureKind::Unsigned)]);
    let members = setup.network.world.members.iter_mut();
    let failed: Vec<_> = members.map(|member| member.accounts(&artifact, quorate_tests::failed(), not_rebuilt.clone())).collect();
    let rebuild = Digest::of(b"an envelope");
    let mut found = findings(CodeStatus::Unexplained);
    found.restates = Some(rebuild);
    let items = setup.comparisons(1, &[0], found);
    setup.network.submit_comparisons(&items);
    assert_eq!(setup.scan(&[]).0, Some(3));
    // The coordinator serves the builds that failed, but not the one that found the code.
    setup.network.submit(&failed);
    setup.network.await_state(&artifact, "unverified");
    for (operator, code) in [(2, 3), (0, 0)] {
        let key = setup.network.world.members[operator].root_key();
        let retraction = Declaration::Retraction(quorate_tests::retraction(key.signer_id(), rebuild));
        setup.network.declare(retraction.sign(key).expect("signed").bytes());
        assert_eq!(setup.scan(&[]).0, Some(code));
    }
}

#[test]
fn the_approval_of_one_rebuild_ends_the_hold_of_the_comparison_that_restates_it() {
    let mut setup = Setup::new(Lock::Npm);
    let artifact = setup.artifact(&setup.pins[1]);
    let rebuild = setup.network.world.members[0].says(&artifact, different("rebuilt", "package/index.js"));
    let mut found = findings(CodeStatus::Unexplained);
    found.restates = Some(Digest::of(&rebuild.envelope));
    let items = setup.comparisons(1, &[0], found);
    setup.network.submit(&[rebuild]);
    setup.network.submit_comparisons(&items);
    let text = policy(2, &setup.network.world.members).replace("version = 1", "version = 7");
    for (digest, code) in [(Digest::of(b"another file"), 3), (artifact.digest, 0)] {
        let approval = format!("[[package_vouch]]\nid = 'V-1'\npackage = 'pkg:npm/bravo'\ndigest = '{digest}'\nreason = 'reviewed'\n");
        setup.network.world.file("policy.toml", format!("{text}\n{approval}").as_bytes());
        let said = setup.scan(&[]);
        assert_eq!(said.0, Some(code), "{said:?}");
    }
}

#[test]
fn only_the_rebuilds_of_a_network_meet_the_requirement_of_a_rebuild() {
    let mut setup = Setup::new(Lock::Npm);
    setup.attest_all();
    setup.reproduce(2);
    let results = results(&setup.report(&["--require=rebuilt"]));
    assert!(results[..2].iter().all(|result| result.starts_with("hold ")) && results[2] == "pass rebuilt rebuild", "{results:?}");
}
