//! Rebuilds GitHub Actions whose bundle consists of a locked dependency and a source file.

use std::time::Duration;

use quorate_node::attest::{Finding, Place};
use quorate_node::ecosystem::ToolchainUse;
use quorate_node::pipeline::{Engine, Job, Silent};
use quorate_proto::account::{Conclusion, Effect, Report};
use quorate_proto::certificate::{NodeCertificate, VerifiedCertificate};
use quorate_proto::feed::FeedPosition;
use quorate_proto::result::{Outcome, uncounted};
use quorate_proto::verified::VerifiedStatement;
use quorate_proto::{Digest, SecretKey, Timestamp};
use quorate_registries::npm::default_registry;
use quorate_tests::actions::{ActionHost, ActionRepository, PAYLOAD};
use serde_json::json;

use super::publisher::registry_and_beyond;
use super::{AFTER, Bench, Counted, helper, registry};

const BUILD: &str = "const fs = require('fs'); fs.mkdirSync('dist', { recursive: true });
const parts = ['node_modules/helper/index.js', 'src/index.js'].map((path) => fs.readFileSync(path, 'utf8'));
fs.writeFileSync('dist/index.js', parts.join(''));";
const HELPER: &str = "module.exports = 'helped by 1.0.0\\n';\n";
const FIRST: &str = "console.log('first');\n";
const SECOND: &str = "console.log('second', 12);\n";

/// A repository whose release v2.0.0 is honest, with an engine that can rebuild it.
struct Project {
    host: ActionHost,
    repository: ActionRepository,
    bench: Bench,
}

impl Project {
    async fn new() -> Self {
        Self::with_dependency_from(AFTER).await
    }

    async fn with_dependency_from(time: &'static str) -> Self {
        let host = ActionHost::new();
        let repository = host.bundled("acme/greet");
        let helper = helper("1.0.0", time);
        let root = json!({ "dependencies": { "helper": "^1.0.0" } });
        let manifest = json!({ "dependencies": root["dependencies"], "scripts": { "build": "node build.js", "test": "exit 1" } });
        let resolved = "https://registry.example/helper/-/helper-1.0.0.tgz";
        let entry = json!({ "version": "1.0.0", "resolved": resolved, "integrity": helper.integrity });
        let lock = json!({ "lockfileVersion": 3, "packages": { "": root, "node_modules/helper": entry } });
        repository.commit(&[("package.json", &manifest.to_string()), ("package-lock.json", &lock.to_string()), ("build.js", BUILD)]);
        let mut bench = Bench::new(None);
        bench.config.toolchains = ToolchainUse::Machine;
        bench.config.git.mirrors = vec![host.mirror_rule().parse().unwrap()];
        bench.config.registries.insert("npm".to_owned(), registry(vec![helper], &Counted::default()).await);
        let project = Self { host, repository, bench };
        project.publish("v2.0.0", &[("src/index.js", FIRST), ("dist/index.js", &bundle(FIRST))]);
        project
    }

    fn publish(&self, version: &str, files: &[(&str, &str)]) {
        self.repository.publish(version, &self.repository.commit(files));
    }

    async fn rebuild(&self, package: &str) -> Finding {
        self.bench.rebuild_package(&format!("pkg:github/{package}")).await.unwrap()
    }

    /// Publishes the next release with these files, and rebuilds it.
    async fn next(&self, files: &[(&str, &str)]) -> Finding {
        self.publish("v2.1.0", files);
        self.rebuild("acme/greet@v2.1.0").await
    }

    async fn account(&self, package: &str) -> Finding {
        let job = Job::of(format!("pkg:github/{package}").parse().unwrap());
        Engine::new(self.bench.config.clone()).unwrap().account(&job).await.unwrap()
    }
}

fn bundle(source: &str) -> String {
    format!("{HELPER}{source}")
}

#[track_caller]
fn assert_ends(finding: &Finding, class: &str, conclusion: Conclusion) {
    let found = (finding.outcome.class(), finding.account.as_ref().unwrap().conclusion);
    assert_eq!(found, (class, conclusion), "{:?} {:?}", finding.outcome, finding.assists);
    assert_valid(finding);
}

/// Signs a finding, and reads it as another node would.
fn assert_valid(finding: &Finding) {
    let root = SecretKey::from_seed(&[1; 32]);
    let node = SecretKey::from_seed(&[2; 32]);
    let now = finding.finished_at.whole_seconds();
    let not_after = Timestamp::from_unix_seconds(now.unix_seconds() + 3600);
    let certificate = NodeCertificate { operator: root.operator_id(), node: node.node_id(), not_before: now, not_after };
    let certificate = VerifiedCertificate::verify(certificate.sign(&root).bytes(), &[root.operator_id()].into()).unwrap();
    let feed = FeedPosition { node: node.node_id(), sequence: 0, previous: None };
    let signed = finding.clone().sign(&node, Place { operator: root.operator_id(), feed, reveals: None, now });
    VerifiedStatement::verify(signed.envelope.bytes(), &certificate).unwrap();
}

fn dependencies(finding: &Finding) -> Vec<&str> {
    let all = &finding.provenance.as_ref().unwrap().predicate.build_definition.resolved_dependencies;
    all.iter().filter_map(|dependency| dependency.uri.as_deref()).collect()
}

fn added_lines(finding: &Finding) -> Vec<String> {
    let digest = finding.account.as_ref().unwrap().report;
    let blob = finding.blobs.iter().find(|blob| Some(Digest::of(blob)) == digest).unwrap();
    let report: Report = serde_json::from_slice(blob).unwrap();
    let lines = report.diffs.iter().flat_map(|diff| diff.diff.lines().skip(2));
    lines.filter_map(|line| Some(format!("{}\n", line.strip_prefix('+')?))).collect()
}

#[tokio::test]
async fn an_honest_bundle_needs_a_build_and_its_provenance_lists_the_locked_packages() {
    let project = Project::new().await;
    assert!(project.account("acme/greet@v2").await.lacks_build());
    let finding = project.rebuild("acme/greet@v2").await;
    assert_ends(&finding, "identical", Conclusion::NoObjection);
    assert_eq!(finding.package.to_string(), "pkg:github/acme/greet@v2.0.0");
    assert!(dependencies(&finding).contains(&"pkg:npm/helper@1.0.0"), "{:?}", dependencies(&finding));
    assert_eq!(finding.account.unwrap().changes, []);
}

#[tokio::test]
async fn a_bundle_with_a_young_dependency_is_verified_once_that_has_settled() {
    // The registry's date is later than the commit's. It must not hide a locked version, nor delay the action for ever.
    let project = Project::with_dependency_from("2099-01-01T00:00:00Z").await;
    let waiting = project.rebuild("acme/greet@v2").await;
    assert_ends(&waiting, "source-unavailable", Conclusion::NotRebuilt);
    assert!(
        uncounted::because(&waiting.assists)
            .unwrap()
            .starts_with("its build used helper 1.0.0, which has no upload time in its registry, and is held")
    );

    let later = Engine::new(project.bench.config.clone()).unwrap().judging_inputs_at_age(Some(Duration::from_hours(15 * 24)));
    let counted = later.rebuild(&Job::of("pkg:github/acme/greet@v2".parse().unwrap()), &Silent).await.unwrap();
    assert_ends(&counted, "identical", Conclusion::NoObjection);
    assert_eq!(counted.account.unwrap().members.unexplained, 0);
    assert_eq!(counted.provenance.unwrap().predicate.run_details, waiting.provenance.unwrap().predicate.run_details, "the same build");
}

#[tokio::test]
async fn a_matching_rebuild_explains_a_bundle_that_alone_has_changed() {
    let project = Project::new().await;
    project.publish("v2.0.1", &[("src/index.js", SECOND)]);
    project.publish("v2.1.0", &[("dist/index.js", &bundle(SECOND))]);
    let signals = |finding: Finding| finding.account.unwrap().track_record.unwrap().departures.len();
    assert_eq!(signals(project.account("acme/greet@v2.1.0").await), 1);
    assert_eq!(signals(project.rebuild("acme/greet@v2.1.0").await), 0);
}

#[tokio::test]
async fn a_bundle_with_other_formatting_is_equivalent() {
    let formatted = bundle("// A comment.\r\nconsole.log(\r\n  \"second\",\r\n  12\r\n)\r\n");
    let finding = Project::new().await.next(&[("src/index.js", SECOND), ("dist/index.js", &formatted)]).await;
    assert_ends(&finding, "equivalent", Conclusion::NoObjection);
}

#[tokio::test]
async fn a_line_in_the_bundle_alone_is_flagged_even_if_the_source_changes_too() {
    let finding = Project::new().await.next(&[("src/index.js", SECOND), ("dist/index.js", &(bundle(SECOND) + PAYLOAD))]).await;
    assert_ends(&finding, "different", Conclusion::UnexplainedCode);
    assert_eq!(added_lines(&finding), [PAYLOAD]);
    assert!(finding.account.unwrap().predecessor.unwrap().control.is_some());
}

#[tokio::test]
async fn an_extra_file_that_the_manifest_runs_is_flagged() {
    let manifest = "name: greet\nruns:\n  using: node20\n  pre: dist/setup.js\n  main: dist/index.js\n";
    let finding = Project::new().await.next(&[("action.yml", manifest), ("dist/setup.js", PAYLOAD)]).await;
    assert_ends(&finding, "different", Conclusion::UnexplainedCode);
    let change = &finding.account.as_ref().unwrap().changes[0];
    assert_eq!((change.member.as_str(), change.effect), ("dist/setup.js", Effect::AddedCode));
}

#[tokio::test]
async fn a_new_file_outside_the_output_directory_may_be_written_by_hand() {
    let manifest = "name: greet\nruns:\n  using: node20\n  main: dist/index.js\n  post: cleanup.js\n";
    let finding = Project::new().await.next(&[("action.yml", manifest), ("cleanup.js", "console.log('done');\n")]).await;
    assert_ends(&finding, "different", Conclusion::NotRebuilt);
}

#[tokio::test]
async fn an_outdated_bundle_and_other_module_ids_are_neither_verified_nor_flagged() {
    let project = Project::new().await;
    assert_ends(&project.next(&[("src/index.js", SECOND)]).await, "different", Conclusion::NotRebuilt);
    let project = Project::new().await;
    let finding = project.next(&[("src/index.js", SECOND), ("dist/index.js", &bundle(&SECOND.replace("12", "977")))]).await;
    assert_ends(&finding, "different", Conclusion::NotRebuilt);
}

#[tokio::test]
async fn new_code_is_not_flagged_if_the_previous_release_does_not_reproduce() {
    let project = Project::new().await;
    project.publish("v2.0.1", &[("dist/index.js", &bundle("console.log('by hand');\n"))]);
    let finding = project.next(&[("dist/index.js", &(bundle(FIRST) + PAYLOAD))]).await;
    assert_ends(&finding, "different", Conclusion::TooDifferent);
    assert!(finding.assists.iter().any(|assist| assist.reason.contains("does not match its rebuild either")));
}

#[tokio::test]
async fn a_second_release_with_the_same_bundle_does_not_clear_a_payload() {
    let project = Project::new().await;
    let tampered = bundle(FIRST) + PAYLOAD;
    project.publish("v2.0.1", &[("dist/index.js", &tampered)]);
    let finding = project.next(&[("dist/index.js", &tampered), ("README.md", "Now with a manual.\n")]).await;
    assert_ends(&finding, "different", Conclusion::TooDifferent);
    assert_eq!(added_lines(&finding), [PAYLOAD]);
}

#[tokio::test]
async fn a_script_cannot_restore_the_committed_bundle_from_git() {
    let restore = "require('child_process').execSync('git checkout HEAD -- dist/index.js');";
    let finding = Project::new().await.next(&[("build.js", restore), ("dist/index.js", &(bundle(FIRST) + PAYLOAD))]).await;
    assert_ends(&finding, "build-failed", Conclusion::NoObjection);
}

#[tokio::test]
async fn without_a_lock_file_nothing_is_verified() {
    let project = Project::new().await;
    project.repository.publish("v2.1.0", &project.repository.remove(&["package-lock.json"]));
    let finding = project.rebuild("acme/greet@v2.1.0").await;
    assert!(matches!(&finding.outcome, Outcome::BuildFailed { summary, .. } if summary.contains("no lock file")), "{:?}", finding.outcome);
}

#[tokio::test]
async fn committed_dependencies_are_compared_with_the_locked_ones() {
    let project = Project::new().await;
    let manifest = json!({ "name": "helper", "version": "1.0.0" }).to_string();
    let files = [("node_modules/helper/package.json", manifest.as_str()), ("node_modules/helper/index.js", HELPER)];
    assert_ends(&project.next(&files).await, "identical", Conclusion::NoObjection);
    project.publish("v2.2.0", &[("node_modules/helper/index.js", &bundle(PAYLOAD))]);
    assert_ends(&project.rebuild("acme/greet@v2.2.0").await, "different", Conclusion::UnexplainedCode);
}

#[tokio::test]
async fn actions_without_a_bundle_get_their_final_result_without_a_build() {
    let project = Project::new().await;
    project.host.composite("acme/both", &["acme/greet@v2"]);
    let composite = project.account("acme/both@v1.0.0").await;
    assert_ends(&composite, "identical", Conclusion::NoObjection);
    let by_commit = format!("pkg:github/acme/greet@{}", project.repository.commit_of("v2.0.0"));
    for nested in ["pkg:github/acme/greet@v2.0.0", &by_commit] {
        assert!(dependencies(&composite).contains(&nested), "{:?}", dependencies(&composite));
    }
    project.host.docker("acme/boxed");
    assert_ends(&project.account("acme/boxed@v1.0.0").await, "source-unavailable", Conclusion::NotRebuilt);
}

#[tokio::test]
async fn a_moved_tag_is_not_built() {
    let project = Project::new().await;
    let engine = Engine::new(project.bench.config.clone()).unwrap();
    let job = Job::of("pkg:github/acme/greet@v2.0.0".parse().unwrap());
    engine.account(&job).await.unwrap();
    project.repository.tag("v2.0.0", &project.repository.fork_commit());
    assert_ends(&engine.rebuild(&job, &Silent).await.unwrap(), "source-unavailable", Conclusion::TooDifferent);
}

#[tokio::test]
#[ignore = "foreign: the npm registry"]
async fn bun_installs_its_lock_file_and_writes_the_bundle() {
    let Ok(beyond) = default_registry(None).await else { return eprintln!("SKIPPED: this machine has no npm") };
    let mut project = Project::new().await;
    let helper = helper("1.0.0", AFTER);
    let required = json!({ "helper": "^1.0.0" });
    let manifest = json!({ "packageManager": "bun@1.2.20", "dependencies": required, "scripts": { "build": "bun build.js" } });
    let packages = json!({ "helper": ["helper@1.0.0", "", {}, helper.integrity] });
    let lock = json!({ "lockfileVersion": 1, "workspaces": { "": { "dependencies": required } }, "packages": packages });
    project.bench.config.toolchains = ToolchainUse::Exact;
    project.bench.config.registries.insert("npm".to_owned(), registry_and_beyond(vec![helper], beyond).await);

    let finding = project.next(&[("package.json", &manifest.to_string()), ("bun.lock", &lock.to_string())]).await;
    assert_ends(&finding, "identical", Conclusion::NoObjection);
    assert!(finding.toolchain.iter().any(|tool| tool.name == "bun" && tool.version == "1.2.20"), "{:?}", finding.toolchain);
    assert!(dependencies(&finding).contains(&"pkg:npm/helper@1.0.0"));
}
