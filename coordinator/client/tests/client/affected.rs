//! `quorate affected`: every row of the index is verified.

use std::collections::BTreeMap;

use quorate_proto::account::{Conclusion, Effect, MemberDiff, Report};
use quorate_proto::dsse::Envelope;
use quorate_proto::feed::FeedHead;
use quorate_proto::provenance::{BuildDefinition, BuildMetadata, Provenance, ProvenanceBuilder, ResourceDescriptor, RunDetails};
use quorate_proto::result::{Environment, EnvironmentClass, RebuildResult, Tool};
use quorate_proto::statement::{Statement, Subject};
use quorate_proto::{ArtifactId, Digest, SecretKey, Timestamp};
use quorate_tests::accounts::{account, no_source, policy_v5};
use quorate_tests::{Member, SIGNED_AT, artifact, identical, policy};
use serde_json::{Map, Value, json};

use crate::network::Network;
use crate::web::Reply;
use crate::world::{Ran, World, blob, masked, reply};

pub(crate) const COMMIT: &str = "934813e4d421071a1b3db3973c02fe2721359a6e";
pub(crate) const FLIT: &[u8] = b"the flit-core wheel";

/// One affected artifact with its evidence.
struct Case {
    world: World,
    provenance: Vec<u8>,
    inventory: Vec<u8>,
}

fn provenance(subject: Digest, key: &SecretKey) -> Vec<u8> {
    provenance_with("3.9.0", subject, key)
}

/// The signed provenance of a build with this version of flit-core.
pub(crate) fn provenance_with(flit: &str, subject: Digest, key: &SecretKey) -> Vec<u8> {
    let (file, uri) = (format!("flit_core-{flit}.whl"), format!("pkg:pypi/flit-core@{flit}?file_name=flit_core-{flit}.whl"));
    let python = ResourceDescriptor { name: "python".to_owned(), uri: None, digest: None, annotations: Map::new() };
    provenance_of(vec![ResourceDescriptor::file(&file, &uri, Digest::of(FLIT)), python.with("version", "3.11.2")], subject, key)
}

/// The signed provenance of a build that used these files.
pub(crate) fn provenance_of(resolved_dependencies: Vec<ResourceDescriptor>, subject: Digest, key: &SecretKey) -> Vec<u8> {
    let time = Timestamp::from_unix_seconds(SIGNED_AT);
    let predicate = Provenance {
        build_definition: BuildDefinition {
            build_type: "urn:quorate:build/pypi/v1".to_owned(),
            external_parameters: Map::new(),
            internal_parameters: Map::new(),
            resolved_dependencies,
        },
        run_details: RunDetails {
            builder: ProvenanceBuilder { id: "urn:quorate:node:x".to_owned(), version: BTreeMap::new() },
            metadata: BuildMetadata { started_on: time, finished_on: time },
        },
    };
    let payload = Statement::new(vec![Subject::new("click.whl", subject)], predicate).to_payload();
    Envelope::sign(payload, key).bytes().to_vec()
}

impl Case {
    fn new() -> Self {
        let world = World::new();
        let provenance = provenance(world.artifact.digest, world.members[0].key());
        Self::with(world, provenance)
    }

    /// A result that names this provenance.
    fn with(mut world: World, provenance: Vec<u8>) -> Self {
        let inventory = json!([{"name": "xz-utils", "version": "5.6.0"}]).to_string().into_bytes();
        let artifact = world.artifact.clone();
        let signed = RebuildResult {
            provenance: Some(Digest::of(&provenance)),
            environment: Environment { class: EnvironmentClass::Host, digest: Digest::of(&inventory) },
            toolchain: vec![Tool { name: "build".to_owned(), version: "1.2".to_owned(), digest: None }],
            ..world.members[0].result(&artifact, identical(&artifact), world.members[0].position())
        };
        let item = world.members[0].sign(&artifact, signed);
        world.items.push(item);
        Self { world, provenance, inventory }
    }

    fn routes(&self) -> BTreeMap<String, Reply> {
        let mut routes = self.world.routes();
        routes.extend([blob(&self.provenance), blob(&self.inventory)]);
        let row = json!({"artifact": self.world.artifact, "result": Digest::of(&self.world.items[0].envelope), "class": "identical"});
        routes.insert("/api/v1/affected".to_owned(), reply(&json!({"truncated": false, "affected": [row]})));
        routes
    }

    fn ask(&self, criteria: &[&str]) -> Ran {
        self.world.ask(self.routes(), &[&["affected"], criteria].concat())
    }
}

#[test]
fn every_criterion_is_checked_against_the_evidence() {
    let case = Case::new();
    let (flit, node) = (Digest::of(FLIT).to_string(), case.world.members[0].node().to_string());
    let (other, other_node) = (Digest::of(b"other").to_string(), case.world.members[1].node().to_string());
    for (option, holds, fails) in [
        ("--digest", flit.as_str(), other.as_str()),
        ("--purl", "pkg:pypi/flit-core", "pkg:pypi/hatchling"),
        ("--purl", "pkg:pypi/flit_core@3.9.0", "pkg:pypi/flit-core@3.9.1"),
        ("--commit", COMMIT, "0000000000000000000000000000000000000000"),
        ("--tool", "xz-utils@5.6.0", "xz-utils@5.6.1"),
        ("--tool", "python@3.11.2", "python@3.12.0"),
        ("--tool", "flit-core", "poetry"),
        ("--tool", "Flit_Core@3.9.0", "flit_core@3.9.1"),
        ("--purl", "pkg:pypi/flit-core@3.9.0?repository_url=https://mirror.example", "pkg:pypi/flit-core@3.9.1?file_name=x"),
        ("--tool", "build@1.2", "build@1.3"),
        ("--operator", "operator-0", "operator-1"),
        ("--node", node.as_str(), other_node.as_str()),
        ("--since", "2026-01-15T00:00:00Z", "2026-01-15T00:00:01Z"),
        ("--until", "2026-01-15T00:00:00Z", "2026-01-14T23:59:59Z"),
    ] {
        let found = case.ask(&[option, holds]);
        assert_eq!(found.code, 1, "{option} {holds}: {}{}", found.stdout, found.stderr);
        assert!(found.stdout.contains("click-8.1.8-py3-none-any.whl"), "{}", found.stdout);
        let lied = case.ask(&[option, fails]);
        assert_eq!(lied.code, 0, "{option} {fails}: {}{}", lied.stdout, lied.stderr);
        assert!(lied.stderr.contains("does not hold"), "{}", lied.stderr);
    }
}

#[test]
fn all_criteria_must_hold_together() {
    let case = Case::new();
    assert_eq!(case.ask(&["--purl", "pkg:pypi/flit-core", "--commit", COMMIT, "--operator", "operator-0"]).code, 1);
    assert_eq!(case.ask(&["--purl", "pkg:pypi/flit-core", "--operator", "operator-1"]).code, 0);
}

#[test]
fn the_matched_dependency_and_the_state_are_shown() {
    let ran = Case::new().ask(&["--purl", "pkg:pypi/flit-core", "--tool", "xz-utils"]);
    insta::assert_snapshot!(masked(&ran.stdout), @r#"
    HOLD  click-8.1.8-py3-none-any.whl of pkg:pypi/click@8.1.8, sha256:<hex>
      state        pending
      dependency   pkg:pypi/flit-core@3.9.0?file_name=flit_core-3.9.0.whl sha256:<hex>  (operator-0)
      environment  xz-utils 5.6.0  (operator-0)
    1 artifact affected, by 1 signed result
    "#);
}

#[test]
fn the_json_lines_are_pinned() {
    let ran = Case::new().ask(&["--digest", &Digest::of(FLIT).to_string(), "--format", "json"]);
    insta::assert_snapshot!(masked(&ran.stdout), @r#"
    {"kind":"affected","schemaVersion":1,"artifact":{"package":"pkg:pypi/click@8.1.8","file":"click-8.1.8-py3-none-any.whl","digest":"sha256:<hex>"},"state":"pending","operator":"ed25519:<hex>","name":"operator-0","node":"ed25519:<hex>","finishedAt":"2026-01-15T00:00:00Z","result":"sha256:<hex>","class":"identical","provenance":"sha256:<hex>","matches":[{"criterion":"digest","place":"dependency","found":"pkg:pypi/flit-core@3.9.0?file_name=flit_core-3.9.0.whl sha256:<hex>"}]}
    {"kind":"summary","schemaVersion":1,"exit":1,"policy":"sha256:<hex>","artifacts":1,"rows":1,"refused":{},"unchecked":0,"truncated":false}
    "#);
}

#[test]
fn provenance_by_another_key_or_about_another_file_is_refused() {
    let world = World::new();
    let (digest, stranger) = (world.artifact.digest, SecretKey::from_seed(&[55; 32]));
    let by_stranger = provenance(digest, &stranger);
    let about_other = provenance(Digest::of(b"other"), world.members[0].key());
    for (provenance, said) in
        [(by_stranger, "not signed by the node"), (about_other, "about another file"), (b"garbage".to_vec(), "malformed envelope")]
    {
        let ran = Case::with(World::new(), provenance).ask(&["--purl", "pkg:pypi/flit-core"]);
        assert_eq!(ran.code, 0, "{}", ran.stdout);
        assert!(ran.stderr.contains(said), "{said}: {}", ran.stderr);
    }
}

#[test]
fn missing_evidence_does_not_mean_that_nothing_is_affected() {
    let case = Case::new();
    let mut without = case.routes();
    without.remove(&blob(&case.provenance).0);
    let mut other_bytes = case.routes();
    other_bytes.insert(blob(&case.provenance).0, Reply::Bytes(b"other bytes".to_vec()));
    let mut without_inventory = case.routes();
    without_inventory.remove(&blob(&case.inventory).0);
    let mut cut_off = case.routes();
    cut_off.insert("/api/v1/affected".to_owned(), reply(&json!({"truncated": true, "affected": []})));
    for (routes, criterion) in [
        (without, ["--purl", "pkg:pypi/flit-core"]),
        (other_bytes, ["--purl", "pkg:pypi/flit-core"]),
        (without_inventory, ["--tool", "xz-utils"]),
        (cut_off, ["--tool", "xz-utils"]),
    ] {
        let ran = case.world.ask(routes, &["affected", criterion[0], criterion[1]]);
        assert_eq!(ran.code, 2, "{}{}", ran.stdout, ran.stderr);
    }
}

#[test]
fn what_if_says_how_many_artifacts_it_could_not_check() {
    let case = Case::new();
    let mut routes = case.routes();
    routes.remove(&blob(&case.inventory).0);
    let ran = case.world.ask(routes, &["what-if", "--without-tool", "xz-utils"]);
    assert_eq!(ran.code, 2, "{}{}", ran.stdout, ran.stderr);
    assert!(ran.stdout.ends_with("; 1 artifact could not be checked\n"), "{}", ran.stdout);
}

#[test]
fn one_row_that_cannot_be_checked_does_not_hide_the_others() {
    let case = Case::new();
    let bad = quorate_tests::artifact("flooded", "1.0", b"flooded");
    let row = |artifact, result: &[u8]| json!({"artifact": artifact, "result": Digest::of(result), "class": "identical"});
    let [flooded, another] = [row(&bad, b"some"), row(&bad, b"another")];
    let sound = row(&case.world.artifact, &case.world.items[0].envelope);
    for fault in [Reply::Status(500), Reply::Endless, Reply::Bytes(b"garbage".to_vec())] {
        for (rows, code) in [(vec![&flooded, &sound, &another, &flooded], 1), (vec![&flooded, &another], 2)] {
            let mut routes = case.routes();
            routes.insert("/api/v1/affected".to_owned(), reply(&json!({"truncated": false, "affected": rows})));
            routes.insert(format!("/api/v1/artifacts/{}/results", bad.digest), fault.clone());
            let ran = case.world.ask(routes, &["affected", "--commit", COMMIT]);
            assert_eq!(ran.code, code, "{}{}", ran.stdout, ran.stderr);
            assert_eq!(ran.stdout.contains("click-8.1.8-py3-none-any.whl"), code == 1, "{}", ran.stdout);
            assert!(ran.stderr.contains("2 rows could not be checked"), "{}", ran.stderr);
        }
    }
}

#[test]
fn a_row_about_a_result_that_does_not_count_is_refused() {
    let mut case = Case::new();
    case.world.file("policy.toml", quorate_tests::policy(1, &case.world.members[1..]).as_bytes());
    let ran = case.ask(&["--commit", COMMIT]);
    assert_eq!(ran.code, 0, "{}", ran.stdout);
    assert!(ran.stderr.contains("1 row from the coordinator refused: result does not count"), "{}", ran.stderr);
    case.world.items.clear();
}

#[test]
fn a_search_without_criteria_gives_exit_code_2() {
    let case = Case::new();
    assert_eq!(case.ask(&[]).code, 2);
    assert_eq!(case.ask(&["--commit", "934813e"]).code, 2);
    assert_eq!(case.ask(&["--operator", "nobody"]).code, 2);
}

/// Submits each member's result about artifacts, each with what its build used.
fn submit_builds(network: &mut Network, builds: &[(&ArtifactId, &[&ArtifactId])]) {
    let (mut items, mut evidence) = (Vec::new(), Vec::new());
    for member in &network.world.members {
        let mut head = FeedHead::default();
        for (about, used) in builds {
            let file = |used: &&ArtifactId| ResourceDescriptor::file(used.slot.file.as_str(), used.slot.package.to_string(), used.digest);
            let provenance = provenance_of(used.iter().map(file).collect(), about.digest, member.key());
            let result = member.result(about, identical(about), head.position(member.node()));
            let item = member.sign(about, RebuildResult { provenance: Some(Digest::of(&provenance)), ..result });
            head = FeedHead::behind(head.next() + 1, Digest::of(&item.envelope));
            items.push(item);
            evidence.push(provenance);
        }
    }
    network.submit(&items);
    evidence.chunks(8).for_each(|evidence| network.submit_evidence(evidence));
}

pub(crate) fn network(members: u8) -> Network {
    let members: Vec<Member> = (1..=members).map(Member::new).collect();
    let text = policy(1, &members);
    Network::new(members, &text)
}

#[test]
fn what_was_built_with_an_affected_artifact_is_listed_with_its_path() {
    let mut network = network(2);
    let [tool, library, program, other] = ["tool", "library", "program", "other"].map(|name| artifact(name, "1.0", name.as_bytes()));
    submit_builds(&mut network, &[(&tool, &[]), (&library, &[&tool]), (&program, &[&library, &other]), (&other, &[])]);

    let ran = network.ask(&["affected", "--digest", &tool.digest.to_string()]);
    insta::assert_snapshot!(masked(&ran.stdout), @r"
    PASS  library-1.0-py3-none-any.whl of pkg:pypi/library@1.0, sha256:<hex>
      state        reproduced; it is affected, but passes until an advisory names it
      dependency   pkg:pypi/tool@1.0 sha256:<hex>  (operator-0, operator-1)
    PASS  program-1.0-py3-none-any.whl of pkg:pypi/program@1.0, sha256:<hex>
      state        reproduced; it is affected, but passes until an advisory names it
      through      pkg:pypi/library@1.0 → this
      dependency   pkg:pypi/library@1.0 sha256:<hex>  (operator-0, operator-1)
    PASS  tool-1.0-py3-none-any.whl of pkg:pypi/tool@1.0, sha256:<hex>
      state        reproduced; it is affected, but passes until an advisory names it
      artifact     tool-1.0-py3-none-any.whl  (operator-0, operator-1)
      rebuilt      the rebuilt file  (operator-0, operator-1)
    3 artifacts affected, by 6 signed results
    ");
    assert_eq!((ran.code, ran.stderr.as_str()), (1, ""));
    let direct = network.ask(&["affected", "--digest", &tool.digest.to_string(), "--direct"]);
    assert!(direct.stdout.ends_with("2 artifacts affected, by 4 signed results\n"), "{}", direct.stdout);

    let ran = network.ask(&["affected", "--purl", "pypi:tool", "--operator", "operator-0", "--format", "json"]);
    let rows: Vec<Value> = ran.stdout.lines().map(|line| serde_json::from_str(line).expect("JSON")).collect();
    let program_row = rows.iter().find(|row| row["artifact"]["package"] == "pkg:pypi/program@1.0").expect("listed");
    assert_eq!(program_row["path"], json!([library]));
    assert!(rows.iter().filter(|row| row["artifact"] != program_row["artifact"]).all(|row| row["path"].is_null()), "the others match");

    // Who signed a result says nothing about what its file was used for.
    let signed = network.ask(&["affected", "--node", &network.world.members[0].node().to_string()]);
    assert!(
        signed.stdout.ends_with("4 artifacts affected, by 4 signed results\n") && !signed.stdout.contains("through"),
        "{}",
        signed.stdout
    );
}

#[test]
fn one_of_several_tools_or_of_the_packages_in_a_file_is_enough() {
    let mut network = network(1);
    let [one, two, three] = ["one", "two", "three"].map(|name| artifact(name, "1.0", name.as_bytes()));
    let [user, another] = ["user", "another"].map(|name| artifact(name, "1.0", name.as_bytes()));
    submit_builds(&mut network, &[(&one, &[]), (&two, &[]), (&three, &[]), (&user, &[&one]), (&another, &[&two])]);
    let osv = r#"{"id": "A-1", "affected": [{"package": {"ecosystem": "PyPI", "name": "one"}, "versions": ["1.0"]},
        {"package": {"ecosystem": "PyPI", "name": "nobody-knows"}, "versions": ["1.0"]}]}"#;
    let osv = network.world.file("osv.json", osv.as_bytes()).display().to_string();
    let lock = network.world.file("requirements.txt", b"one==1.0\ntwo==1.0\n").display().to_string();
    let unknown = network.world.file("unknown.txt", b"nobody-knows==1.0\n").display().to_string();
    let unpinned = network.world.file("unpinned.txt", b"three==1.0\nclick>=8\n").display().to_string();
    for (arguments, code, listed, said) in [
        (&["--tool", "one 1.0", "--tool", "two"][..], 1, &["user", "another"][..], ""),
        (&["--tool", "one 1.0", "--tool", "nobody-knows"], 1, &["user"], "knows no tool `nobody-knows`"),
        (&["--purl", "pypi:three", "--purl", "pypi:two"], 1, &["three", "two", "another"], ""),
        (&["--list", &osv], 1, &["one", "user"], "finds them in projects: nobody-knows"),
        (&["--list", &lock], 1, &["one", "two", "user", "another"], ""),
        (&["--list", &unknown], 2, &[], "finds them in projects: nobody-knows"),
        (&["--list", &unpinned, "--until", "2020-01-01"], 2, &[], "finds them in projects: click"),
        (&["--registry", "registry.example", "--tool", "one"], 1, &["user"], ""),
        (&["--registry", "elsewhere.example"], 2, &[], "knows no registry `elsewhere.example`"),
        (&["--published-until", "2019-01-01"], 0, &[], ""),
        (&["--difference", "setup.py"], 2, &[], "As a part it was searched only"),
    ] {
        let ran = network.ask(&[&["affected", "--direct"], arguments].concat());
        let found: Vec<_> = ran.stdout.lines().filter_map(|line| line.split(" of pkg:pypi/").nth(1)?.split('@').next()).collect();
        let mut listed = listed.to_vec();
        listed.sort_unstable();
        assert_eq!((ran.code, found), (code, listed), "{arguments:?}: {}{}", ran.stdout, ran.stderr);
        assert!(ran.stderr.contains(said), "{arguments:?}: {}", ran.stderr);
    }
}

#[test]
fn each_format_for_other_programs_has_what_is_affected() {
    let mut network = network(1);
    let [tool, user, private] = ["tool", "user", "private"].map(|name| artifact(name, "1.0", name.as_bytes()));
    let private = quorate_tests::on_own_registry(&private);
    submit_builds(&mut network, &[(&tool, &[]), (&user, &[&tool]), (&private, &[&tool])]);
    let ask = |format: &str| {
        let ran = network.ask(&["affected", "--digest", &tool.digest.to_string(), "--format", format]);
        assert_eq!(ran.code, 1, "{format}: {}", ran.stderr);
        ran
    };
    assert_eq!(ask("csv").stdout.lines().count(), 4);
    assert!(ask("markdown").stdout.starts_with("**3 artifacts affected** by `digest sha256:"));
    assert_eq!(ask("cyclonedx").json()["components"].as_array().map(Vec::len), Some(3));
    assert_eq!(ask("openvex").json()["statements"][0]["products"].as_array().map(Vec::len), Some(3));
    // A scanner would look for a package of this name on PyPI.
    let osv = ask("osv");
    let record = osv.json();
    let names: Vec<_> = record["affected"].as_array().expect("packages").iter().map(|entry| entry["package"]["name"].clone()).collect();
    assert_eq!(names, ["tool", "user"]);
    let said = "1 artifact of other registries left out";
    assert!(osv.stderr.contains(said) && record["details"].as_str().is_some_and(|details| details.contains(said)), "{record}");
    assert_eq!(network.ask(&["verify", "tool==1.0", "--format", "osv"]).code, 2);
}

#[test]
fn an_answer_of_several_pages_is_read_to_its_end() {
    let mut network = network(5);
    let artifacts: Vec<_> = (0..201).map(|n| artifact("many", &format!("1.{n}"), n.to_string().as_bytes())).collect();
    for at in 0..network.world.members.len() {
        let member = &mut network.world.members[at];
        let items: Vec<_> = artifacts.iter().map(|artifact| member.says(artifact, identical(artifact))).collect();
        network.submit(&items);
    }
    let ran = network.ask(&["affected", "--purl", "pypi:many"]);
    assert!(ran.stdout.ends_with("201 artifacts affected, by 1005 signed results\n"), "{}", ran.stdout);
    assert_eq!(ran.stderr, "");
}

/// Evidence that is not indexed may have a version that the index does not know.
#[test]
fn no_known_version_in_a_range_is_no_answer_while_evidence_is_missing() {
    let case = Case::new();
    let mut routes = case.routes();
    routes.insert("/api/v1/known".to_owned(), reply(&json!({"known": true, "versions": ["5.4.0"], "nearest": [], "truncated": false})));
    for (truncated, code) in [(true, 2), (false, 0)] {
        routes.insert("/api/v1/affected".to_owned(), reply(&json!({"truncated": truncated, "affected": []})));
        let ran = case.world.ask(routes.clone(), &["affected", "--tool", "xz-utils>=5.6.0,<5.6.2"]);
        assert_eq!(ran.code, code, "{}{}", ran.stdout, ran.stderr);
    }
}

#[test]
fn pages_that_do_not_advance_end_the_search() {
    let case = Case::new();
    let mut routes = case.routes();
    let row = json!({"artifact": case.world.artifact, "result": Digest::of(&case.world.items[0].envelope), "class": "identical"});
    routes.insert("/api/v1/affected".to_owned(), reply(&json!({"truncated": true, "next": 5, "affected": [row]})));
    let ran = case.world.ask(routes, &["affected", "--commit", COMMIT]);
    assert!(ran.code == 1 && ran.stderr.contains("has more results than it returned"), "{}{}", ran.stdout, ran.stderr);
}

#[test]
fn the_changes_of_an_account_are_found_like_differences() {
    let mut members = vec![quorate_tests::Member::new(1)];
    let hijacked = quorate_tests::artifact("hijacked", "1.0.1", b"hijacked");
    let mut found =
        account(Conclusion::NoCommit, &[(Effect::InstallScript, "package/package.json"), (Effect::AddedCode, "package/bundle.js")]);
    found.changes[0].field = Some("postinstall".to_owned());
    let diffs = vec![MemberDiff { member: "package/bundle.js".to_owned(), diff: "@@ -1 +1,2 @@\n kept()\n+unreviewed()\n".to_owned() }];
    let report = serde_json::to_vec(&Report { changes: found.changes.clone(), diffs }).expect("JSON");
    found.report = Some(Digest::of(&report));
    let content = found.changes[1].published.to_string();
    let (item, policy) = (members[0].accounts(&hijacked, no_source(), found), policy_v5(1, &members));
    let mut network = crate::network::Network::new(members, &policy);
    network.submit(&[item]);
    network.await_state(&hijacked, "suspect");
    assert_eq!(network.ask(&["affected", "--difference", "unreviewed()"]).code, 2, "incomplete: the report has not arrived");
    network.submit_evidence(&[report]);
    for (text, code) in [("bundle.js", 1), ("postinstall", 1), (&content, 1), ("unreviewed()", 1), ("VIEWED(", 1), ("kept()", 2)] {
        let ran = network.ask(&["affected", "--difference", text]);
        assert_eq!((ran.code, ran.stdout.contains("hijacked-1.0.1")), (code, code == 1), "{text}: {}{}", ran.stdout, ran.stderr);
    }
}
