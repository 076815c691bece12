//! `quorate trust`, and what the attestations of trusted publishers change in a scan.

use std::time::SystemTime;

use quorate_proto::account::{Account, Conclusion, Effect};
use quorate_proto::result::{Outcome, RebuildResult};
use quorate_proto::statement::{Statement, Subject};
use quorate_proto::track_record::{Departure, DepartureKind, Weight};
use quorate_proto::{ArtifactId, ArtifactSlot, Digest, Timestamp};
use quorate_publishers::{FILE_BYTES_MAX, FILE_NAME, Findings, publish};
use quorate_tests::accounts::{account, departing, no_source};
use quorate_tests::project::{Lock, Reply, World};
use quorate_tests::releases::git;
use quorate_tests::{Member, different, failed, identical};
use serde_json::{Value, json};

use crate::{bundle, first_package, quorate, scan, scan_changes};

const NAMES: [&str; 3] = ["acme", "initech", "umbrella"];

/// A project that upgrades one npm package, and three publishers that have not attested anything yet.
struct Project {
    world: World,
    /// The tarball of the upgrade.
    artifact: ArtifactId,
    /// When the last file was signed, in Unix seconds.
    clock: i64,
}

impl Project {
    /// The upgrade is `days` old, and changes a generated file.
    fn with_bundle(days: i64) -> Self {
        let mut world = bundle::pinned(&[("dist/index.js", "old();\n")]);
        bundle::upgrade(&mut world, "1.3.0", &[("dist/index.js", "new();\n")], days);
        Self::of(world, "sdk", "1.3.0")
    }

    /// The project trusts all publishers, and has committed that setting.
    fn of(world: World, name: &str, version: &str) -> Self {
        let release = format!("pkg:npm/{name}@{version}");
        let (_, report, _) = scan(&world, &[&release, "--min-age=1000d"]);
        let digest = report.split_once(&format!(" '{release} ")).unwrap().1.split(' ').next().unwrap().parse().unwrap();
        let slot = ArtifactSlot { package: release.parse().unwrap(), file: format!("{name}-{version}.tgz").parse().unwrap() };
        let clock = Timestamp::from(SystemTime::now()).unix_seconds() - 3600;
        let mut project = Self { world, artifact: ArtifactId { slot, digest }, clock };
        for publisher in NAMES {
            project.publish(publisher, Vec::new());
        }
        project.configure("", &NAMES.map(|name| (name, None)));
        project
    }

    fn url(&self, publisher: &str) -> String {
        format!("{}/{publisher}/", self.world.server.url)
    }

    /// Commits a `quorate.toml` that begins with `settings`, and trusts these publishers, each with its group.
    fn configure(&self, settings: &str, publishers: &[(&str, Option<&str>)]) {
        self.world.write("project/quorate.toml", settings);
        for (name, group) in publishers {
            let key = member(name).operator().to_string();
            let url = self.url(name);
            let mut arguments = vec!["trust", &url, "--key", &key, "--name", name];
            arguments.extend(group.iter().flat_map(|group| ["--group", group]));
            let (code, _, notes) = quorate(&self.world, &arguments);
            assert_eq!(code, Some(0), "{notes}");
        }
        let project = self.world.path("project");
        git(&project, &["add", "quorate.toml"]);
        git(&project, &["-c", "user.name=t", "-c", "user.email=t@example.org", "commit", "--quiet", "--allow-empty", "-m", "settings"]);
    }

    /// Signs and serves a new file, and returns its bytes.
    fn publish(&mut self, publisher: &str, results: Vec<Statement<RebuildResult>>) -> Vec<u8> {
        self.clock += 1;
        let member = member(publisher);
        let now = Timestamp::from_unix_seconds(self.clock);
        let bytes = publish(Findings::new(results), None, member.root_key(), member.key(), now).unwrap().bytes();
        self.serve(publisher, Reply::Bytes(bytes.clone()));
        bytes
    }

    fn serve(&self, publisher: &str, reply: Reply) {
        self.world.server.set(&format!("{publisher}/{FILE_NAME}"), reply);
    }

    fn attest(&mut self, publisher: &str, outcome: Outcome, account: Option<Account>) -> Vec<u8> {
        self.publish(publisher, vec![statement(&self.artifact, outcome, account)])
    }

    fn matches(&mut self, publishers: &[&str]) {
        for publisher in publishers {
            self.attest(publisher, identical(&self.artifact), None);
        }
    }

    fn mismatches(&mut self, publishers: &[&str]) {
        for publisher in publishers {
            self.attest(publisher, different("rebuilt", "package/dist/index.js"), None);
        }
    }

    /// Scans the upgrade, and returns the whole JSON report.
    fn report(&self, options: &[&str]) -> Value {
        let (_, report, notes) = scan_changes(&self.world, &[&["--format=json"], options].concat());
        serde_json::from_str(&report).unwrap_or_else(|_| panic!("{report}{notes}"))
    }

    fn package(&self) -> Value {
        self.report(&[])["packages"][0].take()
    }

    fn status(&self) -> String {
        self.package()["status"].as_str().unwrap().to_owned()
    }

    fn screen(&self, options: &[&str]) -> String {
        scan_changes(&self.world, options).1
    }
}

fn member(publisher: &str) -> Member {
    Member::new(publisher.as_bytes()[0])
}

/// Makes an unsigned result. It states an upload time that is months ago.
fn statement(artifact: &ArtifactId, outcome: Outcome, account: Option<Account>) -> Statement<RebuildResult> {
    let anybody = Member::new(1);
    let result = RebuildResult { account: account.map(Box::new), ..anybody.result(artifact, outcome, anybody.position()) };
    Statement::new(vec![Subject::new(artifact.slot.file.as_str(), artifact.digest)], result)
}

#[test]
fn the_command_checks_the_url_with_the_key_before_it_writes() {
    let project = Project::with_bundle(0);
    project.configure("# Ours.\n", &[]);
    let settings = || std::fs::read_to_string(project.world.path("project/quorate.toml")).unwrap();
    let trust = |url: &str, owner: &str| {
        quorate(&project.world, &["trust", &project.url(url), "--key", &member(owner).operator().to_string(), "--threshold=3"])
    };
    for (url, owner) in [("acme", "initech"), ("nobody", "acme")] {
        let (code, _, notes) = trust(url, owner);
        assert!(code == Some(2) && notes.contains("was not added"), "{notes}");
        assert_eq!(settings(), "# Ours.\n");
    }
    let (code, screen, notes) = trust("acme", "acme");
    assert!(
        code == Some(0) && screen.contains("Added 127.0.0.1.") && screen.contains("verify nothing yet: 3 must agree"),
        "{screen}{notes}"
    );
    assert!(trust("initech", "acme").2.contains("already has this key"));

    let listed: Value = serde_json::from_str(&quorate(&project.world, &["trust", "--format=json"]).1).unwrap();
    let expected = json!([{ "name": "127.0.0.1", "url": project.url("acme"), "key": member("acme").operator() }]);
    assert_eq!((&listed["threshold"], &listed["publishers"]), (&json!(3), &expected));
    assert!(quorate(&project.world, &["trust", "--remove=127.0.0.1"]).1.contains("trusts no publisher"));
    assert_eq!(settings(), "# Ours.\n\n[trust]\nthreshold = 3\n");
}

#[test]
fn a_quorum_ends_the_hold_of_the_very_same_bytes() {
    let mut project = Project::with_bundle(0);
    project.matches(&["acme"]);
    let other = ArtifactId { digest: Digest::of(b"other bytes"), ..project.artifact.clone() };
    project.publish("initech", vec![statement(&other, identical(&other), None)]);
    assert_eq!(project.status(), "hold");

    assert!(project.screen(&[]).contains("Too few trusted publishers have rebuilt it so far: acme."));

    project.matches(&["umbrella"]);
    let package = project.package();
    assert_eq!(json!([package["status"], package["evidence"], package["rebuiltBy"]]), json!(["pass", "rebuilt", ["acme", "umbrella"]]));
    let screen = project.screen(&[]);
    assert!(screen.contains("1 matches its source.\n1 rebuilt by acme and umbrella, not on this machine: sdk@1.3.0."), "{screen}");
    assert!(project.screen(&["--format=markdown"]).contains("| PASS: rebuilt by `acme` and `umbrella` |"));
    assert_eq!(project.report(&["--no-config"])["packages"][0]["status"], "hold");
}

#[test]
fn a_group_counts_as_one_and_too_few_publishers_can_only_hold() {
    let mut project = Project::with_bundle(0);
    project.matches(&["acme", "initech"]);
    let grouped = [("acme", Some("github")), ("initech", Some("github")), ("umbrella", None)];
    project.configure("", &grouped);
    assert_eq!(project.status(), "hold");
    project.configure("", &grouped[..2]);
    let screen = project.screen(&[]);
    assert!(screen.starts_with("HOLD") && screen.contains("2 must agree, and the project trusts 1 independent publisher."), "{screen}");
    project.mismatches(&["acme", "initech"]);
    assert!(project.screen(&[]).starts_with("HOLD  sdk 1.2.0 → 1.3.0  (npm, package-lock.json:2)\n      A trusted publisher found"));
    project.configure("[trust]\nthreshold = 1\n", &grouped[..2]);
    assert_eq!(project.status(), "fail");
}

#[test]
fn a_pull_request_cannot_name_its_own_publishers() {
    let mut project = Project::with_bundle(0);
    project.matches(&["acme"]);
    quorate(&project.world, &["trust", "--threshold=1"]);
    assert_eq!(project.status(), "hold");
    assert_eq!(scan(&project.world, &[]).0, Some(0));
}

#[test]
fn one_finding_holds_a_package_until_it_is_accepted_and_a_quorum_fails_it() {
    let mut project = Project::with_bundle(0);
    project.matches(&["initech", "umbrella"]);
    project.mismatches(&["acme"]);
    let package = project.report(&["--allow-unknown"])["packages"][0].take();
    assert!(package["status"] == "hold" && package["holdEnds"].is_null() && package["rebuiltBy"].is_null(), "{package}");
    let sides: Vec<_> = package["publishers"].as_array().unwrap().iter().map(|vote| json!([vote["publisher"], vote["result"]])).collect();
    assert_eq!(json!(sides), json!([["acme", "mismatch"], ["initech", "match"], ["umbrella", "match"]]));
    let screen = project.screen(&[]);
    let both =
        "Mismatch, according to acme: the rebuild differs in package/dist/index.js.\n      Match, according to initech and umbrella.";
    assert!(screen.contains(both), "{screen}");
    let markdown = project.screen(&["--format=markdown"]);
    assert!(markdown.contains("Mismatch, according to `acme`") && markdown.contains("Match, according to `initech` and `umbrella`."));

    project.mismatches(&["initech"]);
    assert_eq!(project.report(&[])["exit"], 1);
    project.matches(&["initech"]);
    quorate(&project.world, &["scan", "--accept", package["review"]["accept"].as_str().unwrap().split('\'').nth(1).unwrap()]);
    assert_eq!(project.status(), "pass");
}

#[test]
fn only_what_the_tally_counts_against_a_file_is_a_finding() {
    // The release is old, so it passes unless a publisher objects. Its facts are stored after the first scan.
    let mut project = Project::with_bundle(30);
    let differs = || different("rebuilt", "package/README.md");
    let table = [
        (failed(), None, "pass"),
        (differs(), Some(Conclusion::InertData), "pass"),
        (differs(), Some(Conclusion::LikePredecessor), "pass"),
        (differs(), Some(Conclusion::TooDifferent), "hold"),
        (differs(), Some(Conclusion::NoObjection), "hold"),
        (differs(), Some(Conclusion::UnexplainedCode), "hold"),
    ];
    for (outcome, conclusion, expected) in table {
        project.attest("acme", outcome, conclusion.map(|conclusion| account(conclusion, &[(Effect::Data, "package/README.md")])));
        assert_eq!(project.status(), expected, "{conclusion:?}");
    }
}

#[test]
fn stored_facts_and_a_failed_comparison_do_not_hide_a_finding() {
    let (world, _) = World::upgraded(Lock::Npm);
    let mut project = Project::of(world, "bravo", "1.2.0");
    assert_eq!(project.report(&[])["exit"], 0);
    project.mismatches(&["acme"]);
    let before = project.world.server.request_count();
    assert!(project.screen(&[]).starts_with("HOLD  bravo"));
    assert_eq!(project.world.server.request_count() - before, NAMES.len(), "only the publishers are asked");

    project.world.server.set("npm/bravo", Reply::Status(404));
    let screen = project.screen(&["--refresh", "--allow-unknown"]);
    assert!(screen.starts_with("HOLD  bravo") && screen.contains("Mismatch, according to acme"), "{screen}");
}

#[test]
fn a_quorum_removes_no_flag_no_advisory_and_no_wrong_hash() {
    let (mut world, mut pins) = World::upgraded(Lock::Npm);
    world.hijack(&mut pins);
    let mut hijacked = Project::of(world, "bravo", "1.2.1");
    hijacked.matches(&NAMES);
    assert_eq!(hijacked.status(), "fail");

    let (world, mut pins) = World::upgraded(Lock::Npm);
    let mut project = Project::of(world, "bravo", "1.2.0");
    project.matches(&NAMES);
    let advisory = "[[advisory]]\nid = \"Q-1\"\npackage = \"pkg:npm/bravo@1.2.0\"\nreason = \"a backdoor\"\n";
    project.world.write("policy.toml", &(quorate_tests::accounts::policy_v5(1, [&Member::new(1)]) + advisory));
    assert_eq!(first_package(&project.world, &["--policy=../policy.toml"]).1["state"], "compromised");
    pins[1].checksum = pins[0].checksum.clone();
    project.world.pin(&pins);
    assert_eq!(first_package(&project.world, &[]).1["state"], "other-bytes");
}

#[test]
fn a_quorum_removes_no_risk_signal_and_does_not_change_the_upload_time() {
    let mut world = World::new(Lock::Npm);
    let old = world.release("alpha", "1.0.0", 300);
    world.pin(std::slice::from_ref(&old));
    let first = world.release("sdk", "1.0.0", 3);
    world.pin(&[old, first]);
    let mut project = Project::of(world, "sdk", "1.0.0");
    let before = project.package();
    project.matches(&NAMES);
    let after = project.package();
    assert_eq!(json!([after["status"], after["evidence"], after["signals"][0]["kind"]]), json!(["hold", "rebuilt", "first-release"]));
    assert_eq!(after["holdEnds"], before["holdEnds"]);
}

#[test]
fn the_risk_signal_of_one_publisher_counts_with_its_own_cooldown() {
    let mut project = Project::with_bundle(3);
    project.matches(&["initech", "umbrella"]);
    for (kind, expected) in [(DepartureKind::Unsigned, "pass"), (DepartureKind::InstallScript, "hold")] {
        let signalled = departing(account(Conclusion::NoObjection, &[]), vec![Departure::new(Weight::Notable, kind)]);
        project.attest("acme", identical(&project.artifact), Some(signalled));
        let package = project.package();
        assert_eq!(json!([package["status"], package["signals"][0]["kind"]]), json!([expected, kind]));
    }
    project.serve("acme", Reply::Status(404));
    assert_eq!(project.status(), "hold");
}

#[test]
fn a_bad_file_verifies_nothing_and_the_scan_says_so() {
    let mut project = Project::with_bundle(0);
    project.matches(&["initech"]);
    let older = project.attest("acme", identical(&project.artifact), None);
    let current = project.attest("acme", identical(&project.artifact), None);
    assert_eq!(project.status(), "pass");
    assert_eq!(quorate(&project.world, &["cache", "clear"]).0, Some(0));

    let of_another_key = project.attest("umbrella", failed(), None);
    let table = [
        (Reply::Status(404), "missing"),
        (Reply::Status(500), "unreachable"),
        (Reply::Silence, "unreachable"),
        (Reply::Bytes(of_another_key), "forged"),
        (Reply::Bytes(vec![b'a'; FILE_BYTES_MAX + 1]), "oversized"),
        (Reply::Bytes(older), "older"),
        (Reply::Bytes(current[..current.len() - 10].to_vec()), "forged"),
    ];
    for (reply, expected) in table {
        project.serve("acme", reply);
        let report = project.report(&[]);
        assert_eq!(json!([report["packages"][0]["status"], report["trust"]["publishers"][0]["status"]]), json!(["hold", expected]));
    }
    assert!(project.screen(&[]).contains("The publisher acme verifies nothing: "));
    project.serve("acme", Reply::Bytes(current));
    assert_eq!(project.status(), "pass");
}

#[test]
fn a_host_cannot_take_back_a_finding_but_its_publisher_can() {
    let mut project = Project::with_bundle(30);
    let before = project.publish("acme", Vec::new());
    project.mismatches(&["acme", "initech"]);
    assert_eq!(project.status(), "fail");
    project.serve("acme", Reply::Bytes(before));
    project.serve("initech", Reply::Status(404));
    let screen = project.screen(&[]);
    assert!(screen.starts_with("FAIL") && screen.contains("The findings in its last good file still count."), "{screen}");
    project.matches(&["acme", "initech"]);
    assert_eq!(project.status(), "pass");
}

#[test]
fn a_finding_outlasts_a_publisher_that_starts_over() {
    let mut project = Project::with_bundle(30);
    project.mismatches(&["acme"]);
    assert_eq!(project.status(), "hold");
    for _ in 0..2 {
        project.publish("acme", Vec::new());
        assert_eq!(project.status(), "hold");
    }
    project.attest("acme", quorate_tests::failed(), None);
    assert_eq!(project.status(), "hold", "a failed build replaces no mismatch");
    project.matches(&["acme"]);
    assert_eq!(project.status(), "pass");
    project.publish("acme", Vec::new());
    assert_eq!(project.status(), "pass");
}

#[test]
fn a_late_tag_ends_a_finding_only_if_it_confirms_all_of_the_code() {
    let mut plain = Project::of(World::upgraded(Lock::Npm).0, "alpha", "1.2.0");
    let mut project = Project::with_bundle(30);
    for publisher in ["acme", "initech"] {
        plain.attest(publisher, no_source(), Some(account(Conclusion::NoCommit, &[])));
        project.attest(publisher, no_source(), Some(account(Conclusion::NoCommit, &[])));
    }
    assert_eq!([plain.status(), project.status()], ["pass", "hold"]);
    std::fs::rename(project.world.path("forge"), project.world.path("deleted")).unwrap();
    let empty_cache = format!("--cache-dir={}", project.world.path("empty").display());
    assert_eq!(project.report(&[&empty_cache])["packages"][0]["status"], "fail");
}

#[test]
fn a_secret_key_is_not_repeated_and_unused_settings_are_named() {
    let project = Project::with_bundle(30);
    let secret = "ab".repeat(32);
    let (code, _, notes) = quorate(&project.world, &["trust", &project.url("other"), "--key", &format!("ed25519-seed:{secret}")]);
    assert!(code == Some(2) && notes.contains("is a secret key") && !notes.contains(&secret), "{notes}");

    std::fs::create_dir(project.world.path("project/inner")).unwrap();
    for name in ["quorate.toml", "package-lock.json"] {
        std::fs::rename(project.world.path(&format!("project/{name}")), project.world.path(&format!("project/inner/{name}"))).unwrap();
    }
    let (_, _, notes) = scan(&project.world, &["inner"]);
    assert!(notes.contains("quorate.toml` do not apply"), "{notes}");
}

#[test]
fn text_from_a_publisher_stays_text() {
    let mut project = Project::with_bundle(0);
    project.attest("acme", different("rebuilt", "a\u{1b}[2J\nScan passed.<img src=x>"), None);
    let screen = project.screen(&[]);
    assert!(screen.contains("Mismatch") && !screen.contains('\u{1b}') && !screen.contains("\nScan passed"), "{screen}");
    let markdown = project.screen(&["--format=markdown"]);
    assert!(markdown.contains("<img src=x>`") && !markdown.contains("\nScan passed"), "{markdown}");
}

#[test]
fn a_finding_about_another_file_of_the_release_counts_unless_the_package_is_private() {
    let mut project = Project::with_bundle(30);
    project.artifact.digest = Digest::of(b"another file");
    project.mismatches(&["acme", "initech"]);
    assert_eq!(project.status(), "fail");
    let private = format!("[[private]]\npackages = ['npm:sdk']\nregistry = '{}/npm/'\naction = 'skip'\n", project.world.server.url);
    project.configure(&private, &NAMES.map(|name| (name, None)));
    assert_eq!(project.status(), "skipped");
}
