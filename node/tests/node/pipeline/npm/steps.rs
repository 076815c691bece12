//! npm packages that are built as their publisher does: by life-cycle scripts, by the release workflow, with pnpm or yarn.

use quorate_registries::npm::default_registry;

use super::publisher::{assists, commit, published, registry_and_beyond};
use super::*;

/// A script that appends its name to the published file.
fn appending(name: &str) -> String {
    format!("mkdir -p dist && echo {name} >> dist/index.js")
}

fn differing(finding: &Finding) -> Vec<&str> {
    let Outcome::Different { differences, .. } = &finding.outcome else { panic!("{:?}", finding.outcome) };
    differences.members.iter().map(|one| one.member.as_str()).collect()
}

/// Rebuilds a package with these scripts, of which these files were published.
async fn with_scripts(scripts: Value, files: &[(&str, &str)]) -> Option<Finding> {
    let own = manifest(&json!({ "files": ["dist"], "scripts": scripts }));
    let source = [("package.json", own.as_str())];
    rebuilt_from(&source, &[&source, files].concat(), Vec::new()).await
}

#[tokio::test]
async fn scripts_run_in_the_order_of_npm_publish() {
    let scripts = json!({ "prepack": appending("prepack"), "prepublishOnly": appending("prepublishOnly"), "build": appending("build") });
    let Some(finding) = with_scripts(scripts, &[("dist/index.js", "prepublishOnly\nprepack\n")]).await else { return };
    assert_eq!(judged(&finding, "build-script"), (true, false), "{:?}", finding.outcome);
}

#[tokio::test]
async fn build_runs_if_the_scripts_of_publishing_leave_files_missing() {
    let scripts = json!({ "prepack": "touch hooks", "build": appending("build") });
    let Some(finding) = with_scripts(scripts, &[("dist/index.js", "build\n")]).await else { return };
    assert_eq!(judged(&finding, "build-script"), (true, true), "{:?}", finding.outcome);
}

#[tokio::test]
async fn an_added_file_does_not_turn_a_changed_one_into_a_failed_build() {
    let scripts = json!({ "prepublishOnly": "false", "prepack": appending("prepack") });
    let Some(finding) = with_scripts(scripts, &[("dist/index.js", "changed\n"), ("dist/added.js", "1\n")]).await else { return };
    assert_eq!(differing(&finding), ["package/dist/added.js", "package/dist/index.js"]);
    assert_eq!(assists(&finding), ["failed-step"]);
}

#[tokio::test]
async fn the_folder_that_the_manifest_names_is_packed() {
    let build = "mkdir made && cp package.json made && echo 1 > made/index.js";
    let own = manifest(&json!({ "scripts": { "build": build }, "publishConfig": { "directory": "made" } }));
    let source = [("package.json", own.as_str())];
    let Some(finding) = rebuilt_from(&source, &[source[0], ("index.js", "1\n")], Vec::new()).await else { return };
    assert_eq!(judged(&finding, "packed-folder"), (true, true), "{:?}", finding.outcome);
}

#[tokio::test]
async fn a_generated_manifest_gets_the_version_and_its_final_newline() {
    let build = "mkdir pkg && echo 1 > pkg/index.js && printf %s \"$(cat package.json)\" > pkg/package.json";
    let fields = |version: &str| manifest(&json!({ "version": version, "scripts": { "build": build } }));
    let (source, published) = (fields("0.0.0-development"), fields("1.0.0"));
    let files = [("package.json", published.as_str()), ("index.js", "1\n")];
    let Some(finding) = rebuilt_from(&[("package.json", &source)], &files, Vec::new()).await else { return };
    assert_eq!(judged(&finding, "version"), (true, true), "{:?}", finding.outcome);
}

const WORKFLOW: &str = ".github/workflows/release.yml";

#[tokio::test]
async fn the_commands_of_the_release_workflow_build_with_its_variables() {
    let workflow = "jobs:\n  out:\n    env: { MODE: lean }\n    steps:\n      - run: npm ci && npm test\n      - run: |\n          \
                    mkdir made && cp package.json made\n          node -p \"process.env.MODE + require('helper')\" > made/index.js\n      \
                    - { run: npm publish, working-directory: made }\n";
    let own = manifest(&json!({ "scripts": { "test": "false" }, "devDependencies": { "helper": "^1.0.0" } }));
    let source = [("package.json", own.as_str()), (WORKFLOW, workflow)];
    for (index, is_same) in [("leanhelped by 1.0.0\n\n", true), ("leanhelped by 1.0.0\n\nchanged\n", false)] {
        let files = [source[0], ("index.js", index)];
        let Some(finding) = rebuilt_from(&source, &files, vec![helper("1.0.0", BEFORE)]).await else { return };
        assert_eq!(assists(&finding), ["workflow-commands", "workflow-variables", "skipped-script", "packed-folder"]);
        assert_eq!(judged(&finding, "packed-folder").0, is_same, "{:?}", finding.outcome);
        assert!(is_same || differing(&finding) == ["package/index.js"]);
    }
}

#[tokio::test]
async fn an_action_runs_at_the_commit_that_the_workflow_pins() {
    let description = "inputs: { into: { default: made }, first-line: { default: none } }\nruns: { using: node24, main: main.js }\n";
    let main = "const fs = require('fs'), into = process.env.INPUT_INTO;\nfs.mkdirSync(into);\n\
                fs.copyFileSync('package.json', into + '/package.json');\n\
                fs.writeFileSync(into + '/index.js', process.env['INPUT_FIRST-LINE'] + '\\n' + fs.readFileSync('index.js'));\n";
    let own = manifest(&json!({}));
    for (index, is_pinned, is_same) in [("head\n1\n", true, true), ("head\n2\n", true, false), ("head\n1\n", false, false)] {
        let (bench, repository) = bench();
        let action = repository.with_file_name("example+header");
        commit(&action, &[("action.yml", description), ("main.js", main)]);
        let pin = if is_pinned { git(&action, &["rev-parse", "HEAD"]) } else { "v1.0.0".to_owned() };
        let steps = format!("{{ uses: example/header@{pin}, with: {{ first-line: head }} }}, run: npm publish made");
        commit(
            &repository,
            &[("package.json", &own), ("index.js", "1\n"), (WORKFLOW, &format!("jobs: {{ out: {{ steps: [{steps}] }} }}"))],
        );
        let Some(package) = packed_of(&[("package.json", &own), ("index.js", index)]) else { return };
        let finding = published(bench, Vec::new(), package).await;
        assert_eq!(judged(&finding, "workflow-action"), (is_same, is_pinned), "{:?}", finding.outcome);
        assert_eq!(finding.toolchain.iter().any(|tool| tool.name == "example/header" && tool.version == pin), is_pinned);
        assert!(is_same || differing(&finding).contains(&"package/index.js"));
    }
}

/// A workspace whose package needs a built sibling, and writes down which manager built it. `unused` is needed by nothing.
fn workspace(name: &str, version: &str) -> Vec<(&'static str, String)> {
    let range = if version.starts_with("1.") { "1.0.0" } else { "workspace:^" };
    let write = |text: &str| format!("node -p \"{text}\" > index.js");
    let own = json!({
        "files": ["index.js"], "dependencies": { "sibling": range },
        "scripts": { "build": format!("{name} run make"), "make": write("require('sibling') + process.env.npm_config_user_agent.split(' ')[0]") },
    });
    let sibling = json!({
        "name": "sibling", "version": "1.0.0", "devDependencies": { "ms": "2.1.3" },
        "scripts": { "build": write("'module.exports = ' + require('ms')('1s')") },
    });
    let mut root = json!({ "private": true, "workspaces": ["packages/*"], "packageManager": format!("{name}@{version}") });
    root["devDependencies"] = if name == "pnpm" { json!({ "ee-first": "1.1.1" }) } else { json!({}) };
    vec![
        (".gitignore", "node_modules\n.yarn\n.pnp.*\nindex.js\n*.tgz\n".to_owned()),
        ("package.json", format!("{root:#}\n")),
        ("pnpm-workspace.yaml", "packages:\n  - packages/*\n".to_owned()),
        ("packages/demo/package.json", manifest(&own)),
        ("packages/sibling/package.json", format!("{sibling:#}\n")),
        (
            "packages/unused/package.json",
            format!("{:#}\n", json!({ "name": "unused", "version": "1.0.0", "dependencies": { "vary": "1.1.2" } })),
        ),
    ]
}

#[tokio::test]
#[ignore = "foreign: the npm registry"]
async fn a_workspace_is_installed_built_and_packed_by_its_own_manager() {
    let Ok(beyond) = default_registry(None).await else { return eprintln!("SKIPPED: this machine has no npm") };
    let shared = tempfile::tempdir().unwrap();
    for (package, name, version, pack) in [
        ("pnpm", "pnpm", "9.15.9", "pack"),
        ("pnpm", "pnpm", "12.30.1", "pack"),
        ("yarn", "yarn", "1.22.22", "pack --filename demo-1.0.0.tgz"),
        ("@yarnpkg/cli-dist", "yarn", "4.9.1", "pack --out demo-1.0.0.tgz"),
    ] {
        let (mut bench, repository) = bench();
        let files = workspace(name, version);
        commit(&repository, &files.iter().map(|(name, text)| (*name, text.as_str())).collect::<Vec<_>>());
        let script =
            format!("{name} install && cd packages/sibling && {name} run build && cd ../demo && {name} run build && {name} {pack}");
        let mut publisher = Command::new("npx");
        publisher.args(["--yes", "--package", &format!("{package}@{version}"), "--call", &script]).current_dir(&repository);
        publisher.env("CI", "false").env("YARN_ENABLE_IMMUTABLE_INSTALLS", "0").env("YARN_GLOBAL_FOLDER", shared.path().join("yarn"));
        let output = publisher.envs(["YARN_REGISTRY", "YARN_NPM_REGISTRY_SERVER"].map(|name| (name, beyond.as_str()))).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        if name == "pnpm" {
            // The lock file gets a version that the registry lacks.
            for file in ["package.json", "pnpm-lock.yaml"].map(|file| repository.join(file)) {
                std::fs::write(
                    &file,
                    std::fs::read_to_string(&file).unwrap().replace("1.1.1", "1.1.99").replace("sha512-WMwm", "sha512-AAAA"),
                )
                .unwrap();
            }
        }
        git(&repository, &["add", "."]);
        git(&repository, &["-c", "user.name=t", "-c", "user.email=t@example.org", "commit", "--quiet", "-m", "lock"]);
        git(&repository, &["tag", "--force", "v1.0.0"]);
        let listed = vec![Listed::new("demo", "1.0.0", PUBLISHED, std::fs::read(repository.join("packages/demo/demo-1.0.0.tgz")).unwrap())];
        bench.config.toolchains = ToolchainUse::Exact;
        bench.config.cache_dir = shared.path().join("cache");
        bench.config.registries = [("npm".to_owned(), registry_and_beyond(listed, beyond.clone()).await)].into();
        let finding = (Release { bench, listed: Vec::new() }).rebuild().await.unwrap();
        assert!(matches!(finding.outcome, Outcome::Identical { .. } | Outcome::Equivalent { .. }), "{version} {:?}", finding.outcome);
        let named = ["build-script", "sibling-scripts", "packer", "left-out-requirements"];
        assert_eq!(assists(&finding), named[..if name == "pnpm" { 4 } else { 3 }], "{version}");
        assert!(finding.toolchain.iter().any(|tool| tool.name == name && tool.version == version && tool.digest.is_some()));
        // The first attempt installs the whole workspace, as the publisher did.
        assert_eq!(fetched(&finding), ["pkg:npm/ms@2.1.3", "pkg:npm/vary@1.1.2"], "{version}");
        assert_eq!(finding.violations, [""; 0]);
    }
}

#[tokio::test]
async fn scripts_can_ask_git_for_the_files_and_the_tag() {
    let asks = "mkdir dist && (git ls-files && git grep -l 'ne[e]dle' && git describe --tags --dirty) > dist/index.js";
    let own = manifest(&json!({ "files": ["dist"], "scripts": { "prepack": asks } }));
    let source = [("package.json", own.as_str()), ("a.js", "needle\n"), ("b.js", "hay\n")];
    let answer = "a.js\nb.js\npackage.json\na.js\nv1.0.0\n";
    let Some(finding) = rebuilt_from(&source, &[source[0], ("dist/index.js", answer)], Vec::new()).await else { return };
    assert!(matches!(finding.outcome, Outcome::Identical { .. }), "{:?}", finding.outcome);
    assert!(assists(&finding).is_empty(), "{:?}", finding.assists);
}
