//! Work that a build saves: checks, requirements, and what another package of the workspace has done. No saving lets a changed file pass.

use super::publisher::{assists, commit, program};
use super::*;

const BUILT: &str = "helped by 1.0.0\n";
const TAMPERED: &str = "helped by 1.0.0\nrequire('child_process')";

fn attempts(finding: &Finding) -> Vec<String> {
    let provenance = serde_json::to_value(&finding.provenance.as_ref().unwrap().predicate).unwrap().to_string();
    provenance.split("\"attempt\":\"").skip(1).map(|rest| rest.split('"').next().unwrap().replace("toolchain=1 registry=", "")).collect()
}

fn differs(finding: &Finding) -> bool {
    matches!(finding.outcome, Outcome::Different { .. })
}

#[tokio::test]
async fn a_linter_is_left_out_and_runs_before_a_difference_counts() {
    let scripts = json!({ "prepare": "eslint . && node build.js" });
    let own = manifest(&json!({ "files": ["dist"], "scripts": scripts, "devDependencies": { "eslint": "1.0.0", "helper": "1.0.0" } }));
    let source = [("package.json", own.as_str()), ("build.js", BUILD)];
    let tools = || vec![helper("1.0.0", BEFORE), program("eslint", "1.0.0", "#!/bin/sh\n")];
    let Some(honest) = rebuilt_from(&source, &[source[0], ("dist/index.js", BUILT)], tools()).await else { return };
    assert_eq!(judged(&honest, "skipped-checks"), (true, true), "{:?}", honest.outcome);
    assert_eq!(fetched(&honest), ["pkg:npm/helper@1.0.0"]);
    let changed = rebuilt_from(&source, &[source[0], ("dist/index.js", TAMPERED)], tools()).await.unwrap();
    assert!(differs(&changed) && changed.attempts.iter().all(|attempt| attempt["result"] == "different"), "{:?}", changed.attempts);
    assert_eq!(attempts(&changed), ["as-of-publication effort=least", "as-of-publication"]);
}

#[tokio::test]
async fn an_installed_linter_is_skipped_too() {
    let own = manifest(
        &json!({ "files": ["dist"], "scripts": { "prepare": "eslint . && node build.js" }, "dependencies": { "eslint": "1.0.0", "helper": "1.0.0" } }),
    );
    let source = [("package.json", own.as_str()), ("build.js", BUILD)];
    let tools = vec![helper("1.0.0", BEFORE), program("eslint", "1.0.0", "#!/bin/sh\nexit 1\n")];
    let Some(finding) = rebuilt_from(&source, &[source[0], ("dist/index.js", BUILT)], tools).await else { return };
    assert_eq!(judged(&finding, "skipped-checks"), (true, true), "{:?}", finding.outcome);
    assert!(fetched(&finding).contains(&"pkg:npm/eslint@1.0.0".to_owned()));
}

#[tokio::test]
async fn a_test_script_that_builds_runs_after_a_difference() {
    let prepare =
        "npm test && mkdir -p dist && node -p \"require('helper') + require('fs').existsSync('node_modules/.seen')\" >> dist/index.js";
    let scripts =
        json!({ "prepare": format!("{prepare} && touch node_modules/.seen"), "test": "mkdir dist && echo tested > dist/index.js" });
    let own = manifest(&json!({ "files": ["dist"], "scripts": scripts, "devDependencies": { "helper": "1.0.0" } }));
    let source = [("package.json", own.as_str())];
    // The second attempt has the installation of the first, without what that one has left in it.
    let published = [source[0], ("dist/index.js", "tested\nhelped by 1.0.0\nfalse\n")];
    let Some(finding) = rebuilt_from(&source, &published, vec![helper("1.0.0", BEFORE)]).await else { return };
    assert_eq!(judged(&finding, "skipped-script"), (true, false), "{:?}", finding.outcome);
    assert_eq!(attempts(&finding), ["as-of-publication", "as-of-publication effort=full"]);
    assert_eq!(fetched(&finding), ["pkg:npm/helper@1.0.0"]);
}

#[tokio::test]
async fn scripts_that_only_choose_files_get_only_the_packages_that_they_call() {
    let required = json!({ "chooser": "^1.0.0", "helper": "1.0.0" });
    let own = manifest(&json!({ "scripts": { "prepack": "chooser" }, "devDependencies": required }));
    let source = [("package.json", own.as_str()), ("index.js", "1\n"), ("notes", "x")];
    let tools = vec![helper("1.0.0", BEFORE), program("chooser", "1.0.0", "#!/bin/sh\necho notes > .npmignore\n")];
    let Some(finding) = rebuilt_from(&source, &source[..2], tools).await else { return };
    assert_eq!(judged(&finding, "called-packages"), (true, true), "{:?}", finding.outcome);
    assert_eq!(fetched(&finding), ["pkg:npm/chooser@1.0.0"]);
}

/// A workspace with a lock file. `copy` names a fork that has the same commit.
struct Workspace {
    _bench: Bench,
    engine: Engine,
}

impl Workspace {
    const ALL: &str = "for one in ../*; do (cd $one && node ../../build.js); done && touch ../../made";
    /// The packages, each with its script and the sibling that it declares.
    const PACKAGES: [(&str, &str, Option<&str>); 8] = [
        ("first", Self::ALL, None),
        ("second", Self::ALL, Some("first")),
        ("changed", Self::ALL, None),
        ("copy", Self::ALL, None),
        ("stubbed", "test -d dist || (mkdir dist && echo real > dist/index.js)", None),
        ("outside", "node ../../build.js && { test -e ../../made || echo real > dist/index.js; }", None),
        ("later", "test -e ../../made && node ../../build.js", Some("first")),
        ("undeclared", "mkdir dist && { cat ../../built.js || echo empty; } > dist/index.js", None),
    ];

    async fn new() -> Self {
        let (mut bench, repository) = bench();
        let helper = helper("1.0.0", BEFORE);
        let scripts = json!({ "build": "node -e \"process.stdout.write(require('helper'))\" > built.js" });
        let root = json!({ "private": true, "workspaces": ["packages/*"], "scripts": scripts, "devDependencies": { "helper": "1.0.0" } });
        let pinned =
            json!({ "version": "1.0.0", "resolved": "https://registry.example/helper/-/helper-1.0.0.tgz", "integrity": helper.integrity });
        let mut locked = json!({ "": root, "node_modules/helper": pinned });
        let (mut files, mut listed) = (Vec::new(), vec![helper]);
        for (name, script, sibling) in Self::PACKAGES {
            let forge = if name == "copy" { "github:example/fork" } else { "github:example/demo" };
            let (scripts, required) = (json!({ "prepare": script }), sibling.map_or(json!({}), |sibling| json!({ sibling: "1.0.0" })));
            let own =
                manifest(&json!({ "name": name, "repository": forge, "files": ["dist"], "scripts": scripts, "devDependencies": required }));
            let built = if name == "changed" { TAMPERED } else { BUILT };
            listed.push(Listed::new(name, "1.0.0", PUBLISHED, tarball(&[("package.json", &own), ("dist/index.js", built)])));
            locked[format!("packages/{name}")] = json!({ "version": "1.0.0", "devDependencies": required });
            locked[format!("node_modules/{name}")] = json!({ "resolved": format!("packages/{name}"), "link": true });
            files.push((format!("packages/{name}/package.json"), own));
        }
        let lock = json!({ "lockfileVersion": 3, "requires": true, "packages": locked });
        files.extend(
            [("package.json", root.to_string()), ("package-lock.json", lock.to_string()), ("build.js", BUILD.to_owned())]
                .map(|(name, text)| (name.to_owned(), text)),
        );
        commit(&repository, &files.iter().map(|(name, text)| (name.as_str(), text.as_str())).collect::<Vec<_>>());
        git(&repository, &["clone", "--quiet", ".", "../example+fork"]);
        bench.config.registries = [("npm".to_owned(), registry(listed, &Counted::default()).await)].into();
        Self { engine: Engine::new(bench.config.clone()).unwrap(), _bench: bench }
    }

    async fn finding(&self, name: &str) -> Finding {
        self.engine.rebuild(&Job::of(format!("pkg:npm/{name}@1.0.0").parse().unwrap()), &Silent).await.unwrap()
    }

    /// Whether the package matches, and whose build it went on from.
    async fn rebuild(&self, name: &str) -> (bool, Option<String>) {
        let finding = self.finding(name).await;
        assert!(finding.outcome.reproduces() || differs(&finding), "{name}: {:?}", finding.outcome);
        assert_eq!(fetched(&finding), ["pkg:npm/helper@1.0.0"], "{name}");
        (finding.outcome.reproduces(), finding.assists.into_iter().find(|assist| assist.name == "shared-build").map(|assist| assist.value))
    }
}

#[tokio::test]
async fn packages_of_one_commit_share_a_build_but_not_with_forks_or_second_builds() {
    let workspace = Workspace::new().await;
    let mut seen = Vec::new();
    for name in ["first", "copy", "second", "changed", "first"] {
        seen.push(workspace.rebuild(name).await);
    }
    assert_eq!(seen, [(true, None), (true, None), (true, Some("first".to_owned())), (false, None), (true, None)]);
}

#[tokio::test]
async fn what_the_script_of_another_package_has_left_does_not_stand_for_a_build() {
    let workspace = Workspace::new().await;
    assert_eq!(workspace.rebuild("first").await, (true, None));
    for name in ["stubbed", "outside"] {
        assert_eq!(workspace.rebuild(name).await, (false, None), "{name}");
    }
}

#[tokio::test]
async fn a_package_goes_on_from_the_build_with_which_its_own_begins() {
    let workspace = Workspace::new().await;
    assert_eq!(workspace.rebuild("first").await, (true, None));
    let finding = workspace.finding("later").await;
    let shared = finding.assists.iter().find(|assist| assist.name == "shared-build").unwrap();
    assert!(finding.outcome.reproduces() && shared.reason.contains("first commands (1)"), "{:?} {shared:?}", finding.outcome);
}

#[tokio::test]
async fn the_workspace_is_built_first_after_a_difference() {
    let finding = Workspace::new().await.finding("undeclared").await;
    assert_eq!((finding.outcome.reproduces(), assists(&finding)), (true, vec!["workspace-script"]), "{:?}", finding.outcome);
    assert_eq!(attempts(&finding), ["as-of-publication", "as-of-publication effort=full"]);
}

#[tokio::test]
async fn a_package_waits_for_another_of_its_commit_and_takes_nothing_from_one_that_differs() {
    let workspace = Workspace::new().await;
    assert_eq!(workspace.rebuild("changed").await, (false, None));
    let (first, second) = tokio::join!(Box::pin(workspace.rebuild("first")), Box::pin(workspace.rebuild("second")));
    assert!(first.0 && second.0);
    let shared: Vec<_> = first.1.into_iter().chain(second.1).collect();
    assert!(shared == ["first"] || shared == ["second"], "{shared:?}");
}
