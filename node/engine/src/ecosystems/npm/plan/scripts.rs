//! Chooses the scripts of a manifest that make published files, and their order. Pure.

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::slice;

use quorate_proto::result::Assist;
use quorate_registries::npm::PackageName;
use quorate_registries::npm::packument::{is_address, version, word};
use serde_json::Value;

use crate::ecosystem::assist;
use crate::ecosystems::npm::source::siblings::Sibling;

/// Longest name of a script to run, in bytes.
pub(super) const NAME_BYTES_MAX: usize = 100;
/// The scripts that packing runs, in order.
const PACKING: [&str; 3] = ["prepublish", "prepack", "prepare"];
/// Programs that only set up a developer's checkout. They make no published files.
const CHECKOUT_TOOLS: [&str; 8] = ["husky", "is-ci", "pinst", "simple-git-hooks", "lefthook", "git", "patch-package", "not-in-publish"];
/// Programs that build with tools from a network, which a build has not.
const ONLINE_PROGRAMS: [&str; 5] = ["bazel", "bazelisk", "ibazel", "docker", "podman"];
/// First words of the names of scripts that only check files.
const CHECKS: [&str; 10] = ["test", "lint", "audit", "typecheck", "coverage", "tdd", "size", "e2e", "playwright", "cypress"];
/// First words of script names that publishing runs and that make no files.
const IDLE: [&str; 12] =
    ["test", "lint", "audit", "typecheck", "check", "coverage", "format", "release", "version", "publish", "clean", "size"];

/// A script to run before packing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    /// Its name in the manifest.
    pub script: String,
    /// The manifest that has the script.
    pub of: Owner,
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.of {
            Owner::Package | Owner::Publishing | Owner::Workspace => f.write_str(&self.script),
            Owner::Sibling(folder) => write!(f, "{}:{}", folder.display(), self.script),
        }
    }
}

/// Selects the manifest that has a script.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Owner {
    /// The package's own.
    Package,
    /// The package's own, for a script that the build may do without. Some such scripts need the publisher's account.
    Publishing,
    /// The one of its workspace.
    Workspace,
    /// The one of another package of the workspace, in this folder.
    Sibling(PathBuf),
}

/// Chooses the scripts to run, in order. `missing` are published files that are not in the source.
///
/// These are the scripts that packing runs. If none of them makes files but some are missing, the build steps of
/// publishing scripts are used instead.
pub fn steps(manifest: &Value, missing: &[&str], assists: &mut Vec<Assist>) -> Vec<Step> {
    let packing: Vec<_> = PACKING.into_iter().filter(|name| script(manifest, name).is_some()).collect();
    let making: Vec<_> = packing.iter().copied().filter(|name| script(manifest, name).is_some_and(makes)).collect();
    for idle in packing.iter().filter(|name| !making.contains(name)) {
        assists.push(assist("skipped-script", idle, "it only sets up a developer's checkout and makes no published files"));
    }
    // Old versions of npm ran `prepublish` on packing, new ones do not. Run it only if files are missing.
    let mut steps: Vec<&str> = making.into_iter().filter(|name| *name != "prepublish" || !missing.is_empty()).collect();
    if steps.is_empty() && !missing.is_empty() {
        let publishing = ["prepublishOnly", "preversion", "version", "release"].into_iter().filter_map(|name| script(manifest, name));
        let named: Vec<&str> = publishing.flat_map(|text| called(manifest, text)).collect();
        let build = script(manifest, "build").map(|_| "build");
        let mut chosen: Vec<&str> = Vec::new();
        for name in named.into_iter().filter(|name| !is_idle(name)) {
            if !chosen.contains(&name) {
                chosen.push(name);
            }
        }
        if chosen.is_empty() && build.is_some() {
            chosen.extend(build);
            assists.push(assist("build-script", "build", "some published files are made by no script that packing runs"));
        } else if chosen.is_empty() {
            // Some projects build only before they publish, or only before their tests.
            chosen.extend(["prepublishOnly", "pretest"].into_iter().find(|name| script(manifest, name).is_some_and(makes)));
        }
        steps = chosen;
    }
    steps.into_iter().filter(|name| name.len() <= NAME_BYTES_MAX).map(|name| Step { script: name.to_owned(), of: Owner::Package }).collect()
}

/// Adds `prepublishOnly` where `npm publish` runs it: before the scripts of packing.
///
/// If it only calls other scripts, those that make files stand for it, unless they run anyway.
pub fn add_publishing(manifest: &Value, steps: &mut Vec<Step>) {
    let step = |name: &str| Step { script: name.to_owned(), of: Owner::Publishing };
    let Some(text) = script(manifest, "prepublishOnly") else { return };
    let names = if commands(text).any(|command| makes(command) && called(manifest, command).is_empty()) {
        // `build` would run twice.
        steps.retain(|known| known.script != "build" || !reaches(manifest, &[step("prepublishOnly")], "build"));
        vec!["prepublishOnly"]
    } else {
        called(manifest, text).into_iter().filter(|name| !is_idle(name) && name.len() <= NAME_BYTES_MAX).collect()
    };
    for name in names {
        if !reaches(manifest, steps, name) {
            steps.insert(steps.iter().take_while(|known| !PACKING.contains(&known.script.as_str())).count(), step(name));
        }
    }
}

/// The scripts to run if published files are still missing after the steps: `build`, and then the steps again.
///
/// Many publishers run `build` themselves, and their `prepare` or `prepack` does something else.
pub fn reserve(manifest: &Value, steps: &[Step]) -> Vec<Step> {
    let certain: Vec<_> = steps.iter().filter(|step| step.of == Owner::Package || step.script == "build").cloned().collect();
    if script(manifest, "build").is_none() || reaches(manifest, &certain, "build") {
        return Vec::new();
    }
    let again = steps.iter().filter(|step| !reaches(manifest, slice::from_ref(step), "build")).map(|step| step.script.as_str());
    ["build"].into_iter().chain(again).map(|name| Step { script: name.to_owned(), of: Owner::Publishing }).collect()
}

/// Returns the script that `npm version` runs, if it may write the version into a source file that git ignores.
pub(super) fn versioning(manifest: &Value, of: Owner) -> Option<Step> {
    let first = commands(script(manifest, "version")?).next().and_then(program)?;
    matches!(first, "node" | "genversion").then(|| Step { script: "version".to_owned(), of })
}

/// Whether the steps run the commands of this script.
fn reaches(manifest: &Value, steps: &[Step], name: &str) -> bool {
    script(manifest, name).is_some_and(|text| texts(manifest, steps).contains(&text))
}

/// The scripts that a command runs, and that only check files.
pub fn checks(command: &str) -> Vec<String> {
    runs(command).into_iter().filter(|name| CHECKS.contains(&first_word(name))).map(str::to_owned).collect()
}

/// Chooses the workspace's scripts that build a package without build scripts of its own.
pub fn steps_of_workspace(workspace: &Value, missing: &[&str], assists: &mut Vec<Assist>) -> Vec<Step> {
    // Skipped scripts of the workspace do not concern the package, so their assists are dropped.
    let steps = steps(workspace, missing, &mut Vec::new());
    for step in &steps {
        assists.push(assist("workspace-script", &step.script, "the package has no build script, so its workspace's script is run"));
    }
    steps.into_iter().map(|step| Step { of: Owner::Workspace, ..step }).collect()
}

/// Chooses the scripts that build other packages of the workspace.
pub fn steps_of_siblings(siblings: &[Sibling], assists: &mut Vec<Assist>) -> Vec<Step> {
    let of = |sibling: &Sibling| {
        let owner = Owner::Sibling(sibling.folder.clone());
        // Their built files are missing in a source. It does not matter here which ones.
        let mut steps = steps(&sibling.manifest, &["dist"], &mut Vec::new());
        let reserve = reserve(&sibling.manifest, &steps).into_iter().take(1);
        steps.splice(0..0, reserve);
        steps.into_iter().map(move |step| Step { of: owner.clone(), ..step })
    };
    let steps: Vec<Step> = siblings.iter().flat_map(of).collect();
    if !steps.is_empty() {
        let names = steps.iter().map(Step::to_string).collect::<Vec<_>>().join(" ");
        assists.push(assist("sibling-scripts", &names, "the package needs other packages of its workspace, which are built first"));
    }
    steps
}

/// The scripts that the steps run and that make no published files: tests and checks. They would only take time, or fail.
pub fn idle_scripts(manifest: &Value, steps: &[Step]) -> Vec<String> {
    let mut names: Vec<_> = texts(manifest, steps).into_iter().flat_map(|text| called(manifest, text)).map(str::to_owned).collect();
    // A project may build in a script that runs before its tests.
    let is_alone = |name: &str| script(manifest, &format!("pre{name}")).is_none_or(|text| !makes(text));
    names.retain(|name| CHECKS.contains(&first_word(name)) && is_alone(name));
    names.sort_unstable();
    names.dedup();
    names
}

/// Requirements that come from an address, such as a git repository or a file server, and not from the registry.
pub fn addressed(manifest: &Value) -> impl Iterator<Item = &str> {
    let required = ["dependencies", "devDependencies", "optionalDependencies"];
    let required = required.into_iter().flat_map(|kind| manifest[kind].as_object().into_iter().flatten());
    required.filter(|(_, range)| word(range).is_some_and(is_address)).map(|(name, _)| name.as_str())
}

pub(super) fn script<'a>(manifest: &'a Value, name: &str) -> Option<&'a str> {
    word(&manifest["scripts"][name])
}

/// The requirements of a manifest whose programs the steps call.
pub fn called_packages(manifest: &Value, steps: &[Step]) -> Vec<String> {
    called_packages_of(manifest, None, steps)
}

/// The requirements whose programs the steps call, as `name@version`. The lowest version of the range is used: it is
/// most likely older than the artifact and does not need it. Tools may be required by the workspace only.
pub fn called_packages_of<'a>(manifest: &'a Value, workspace: Option<&'a Value>, steps: &[Step]) -> Vec<String> {
    let texts = texts(manifest, steps);
    let words: Vec<&str> = texts.iter().flat_map(|text| text.split(|c: char| c.is_whitespace() || "&|;()[]\"'".contains(c))).collect();
    let is_called = |name: &PackageName| {
        let programs = programs(name.as_str());
        // A plugin may be named by one of its files.
        let is_inside = |word: &str| word.strip_prefix(name.as_str()).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'));
        words.iter().any(|word| is_inside(word) || *word == name.bare() || programs.contains(word))
    };
    let kinds = |manifest: &'a Value| ["dependencies", "devDependencies"].map(|kind| &manifest[kind]);
    let required = [Some(manifest), workspace].into_iter().flatten().flat_map(kinds).filter_map(Value::as_object).flatten();
    let named = required.filter_map(|(name, range)| Some((name.parse::<PackageName>().ok()?, word(range)?)));
    // Skip ranges that are addresses or paths, which no registry has. Skip names that begin with a hyphen, because npm
    // would read them as options.
    let plain = named.filter(|(name, range)| !range.contains([':', '/']) && !name.as_str().starts_with('-'));
    let mut found = BTreeMap::new();
    for (name, range) in plain.filter(|(name, _)| is_called(name)) {
        found.entry(name).or_insert(range);
    }
    found.into_iter().map(|(name, range)| format!("{name}@{}", lowest(range))).collect()
}

/// The programs of well-known packages whose names differ from the package's.
fn programs(package: &str) -> &'static [&'static str] {
    match package {
        "typescript" => &["tsc"],
        "@babel/cli" | "babel-cli" => &["babel"],
        "coffeescript" | "coffee-script" => &["coffee"],
        "cpy-cli" => &["cpy"],
        "del-cli" => &["del"],
        "grunt-cli" => &["grunt"],
        "gulp-cli" => &["gulp"],
        "less" => &["lessc"],
        "npm-run-all" | "npm-run-all2" => &["run-s", "run-p"],
        "postcss-cli" => &["postcss"],
        "uglify-js" | "uglify-es" => &["uglifyjs"],
        "webpack-cli" => &["webpack"],
        _ => &[],
    }
}

/// The first program of the steps that cannot work without a network, because it downloads its own tools.
pub fn online_program<'a>(manifest: &'a Value, steps: &[Step]) -> Option<&'a str> {
    started(manifest, steps).find(|program| ONLINE_PROGRAMS.contains(program))
}

/// Whether the steps leave the build to a task runner, which builds the needed packages of the workspace itself.
pub fn is_delegated(manifest: &Value, steps: &[Step]) -> bool {
    started(manifest, steps).any(|program| matches!(program, "nx" | "turbo"))
}

/// Returns whether the steps start Bun.
pub(super) fn starts_bun(manifest: &Value, steps: &[Step]) -> bool {
    started(manifest, steps).any(|program| matches!(program, "bun" | "bunx"))
}

/// Whether the steps start Go, or a program that may start it.
pub(in crate::ecosystems::npm) fn starts_go(manifest: &Value, steps: &[Step]) -> bool {
    started(manifest, steps).any(|program| matches!(program, "go" | "make"))
}

/// Whether the steps start cargo, or the release workflow does. Tools that only wrap it are not given it: they compile for long.
pub(in crate::ecosystems::npm) fn starts_cargo<'a>(
    manifest: &'a Value,
    steps: &[Step],
    of_workflow: impl Iterator<Item = &'a str>,
) -> bool {
    of_workflow
        .flat_map(str::lines)
        .flat_map(commands)
        .filter_map(program)
        .chain(started(manifest, steps))
        .any(|program| program == "cargo")
}

/// The programs that the steps start.
fn started<'a>(manifest: &'a Value, steps: &[Step]) -> impl Iterator<Item = &'a str> {
    texts(manifest, steps).into_iter().flat_map(commands).filter_map(program)
}

/// The program that a command starts.
pub(super) fn program(command: &str) -> Option<&str> {
    let command = command.split_once(" exec ").map_or(command, |(_, started)| started);
    let mut words = command.split_whitespace().filter(|word| !word.contains('='));
    words.find(|word| !matches!(*word, "npx" | "exec") && !word.starts_with('-'))
}

/// The texts of the steps' scripts, and of all scripts that these run.
pub(super) fn texts<'a>(manifest: &'a Value, steps: &[Step]) -> Vec<&'a str> {
    let mut texts: Vec<&str> = steps.iter().filter_map(|step| script(manifest, &step.script)).collect();
    let mut at = 0;
    while let Some(text) = texts.get(at).copied() {
        for inner in called(manifest, text).into_iter().filter_map(|name| script(manifest, name)) {
            if !texts.contains(&inner) {
                texts.push(inner);
            }
        }
        at += 1;
    }
    texts
}

/// The lowest version of a simple range. Other ranges stay unchanged.
fn lowest(range: &str) -> &str {
    let bare = range.trim_start_matches(['^', '~', '>', '=', ' ']);
    if version(bare).is_some() { bare } else { range }
}

/// The commands of a script.
pub(super) fn commands(text: &str) -> impl Iterator<Item = &str> {
    text.split(['&', '|', ';']).map(str::trim).filter(|command| !command.is_empty())
}

pub(super) fn makes(text: &str) -> bool {
    commands(text).any(|command| {
        let program = command.split_whitespace().find(|word| !word.contains('=')).unwrap_or_default();
        let is_checkout =
            CHECKOUT_TOOLS.contains(&program) || matches!(program, "" | "true" | "exit" | "echo" | "safe-publish-latest" | "in-publish");
        let names = runs(command);
        let is_upload = command.split_whitespace().any(|word| word == "publish");
        !is_checkout && !is_upload && (names.is_empty() || names.into_iter().any(|name| !is_idle(name)))
    })
}

fn is_idle(name: &str) -> bool {
    IDLE.contains(&first_word(name)) || name == "prepublishOnly"
}

fn first_word(name: &str) -> &str {
    name.split([':', '-', '.']).next().unwrap_or_default()
}

/// The scripts of the manifest that another script runs. `build:*` stands for all scripts that begin so.
pub(super) fn called<'a>(manifest: &'a Value, text: &'a str) -> Vec<&'a str> {
    let all = || manifest["scripts"].as_object().into_iter().flatten().map(|(name, _)| name.as_str());
    let named = commands(text).flat_map(runs).flat_map(|name| match name.split_once('*') {
        Some((start, _)) => all().filter(|name| !start.is_empty() && name.starts_with(start)).collect(),
        None => vec![name],
    });
    named.filter(|name| script(manifest, name).is_some()).collect()
}

/// The scripts that a command runs: `npm run x`, `yarn x`, `pnpm run x`, `run-s x y`.
fn runs(command: &str) -> Vec<&str> {
    let mut words = command.split_whitespace().filter(|word| !word.starts_with('-')).map(|word| word.trim_matches(['"', '\'']));
    let program = words.next().unwrap_or_default();
    if matches!(program, "run-s" | "run-p" | "npm-run-all") {
        return words.collect();
    }
    let name = match (program, words.next()) {
        ("npm" | "pnpm" | "yarn" | "bun", Some("run" | "run-script")) => words.next(),
        ("npm", Some("test" | "t")) => Some("test"),
        ("yarn" | "pnpm" | "bun", name) => name,
        _ => None,
    };
    name.into_iter().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn run(scripts: &Value, missing: &[&str]) -> (Vec<String>, Vec<String>) {
        let mut assists = Vec::new();
        let steps = steps(&json!({ "scripts": scripts }), missing, &mut assists);
        (steps.into_iter().map(|step| step.script).collect(), assists.into_iter().map(|assist| assist.name).collect())
    }

    #[test]
    fn scripts_of_packing_run_in_its_order() {
        assert_eq!(run(&json!({ "prepare": "tshy", "prepack": "rollup -c", "test": "x" }), &[]).0, ["prepack", "prepare"]);
        assert_eq!(run(&json!({ "test": "x", "prepublishOnly": "git push origin --follow-tags" }), &[]).0, [""; 0]);
        assert_eq!(
            run(&json!({ "prepack": "npmignore --auto --commentLines=auto", "prepublishOnly": "safe-publish-latest" }), &[]).0,
            ["prepack"]
        );
    }

    #[test]
    fn scripts_that_only_set_up_a_checkout_are_skipped_and_listed() {
        for text in
            ["husky install", "husky", "husky || true", "is-ci || husky install", "git config core.hooksPath .hooks", "npm run lint"]
        {
            assert_eq!(run(&json!({ "prepare": text }), &[]), (vec![], vec!["skipped-script".to_owned()]), "{text}");
        }
        assert_eq!(run(&json!({ "prepare": "husky install && npm run build", "build": "tsc" }), &[]).0, ["prepare"]);
    }

    #[test]
    fn build_steps_of_publishing_run_if_files_are_missing() {
        let scripts = || json!({ "build": "tsc", "clean": "rm -rf dist", "test": "x", "prepublishOnly": "npm run clean && npm test && npm run build" });
        assert_eq!(run(&scripts(), &["dist/a.js"]).0, ["build"]);
        assert_eq!(run(&scripts(), &[]).0, [""; 0]);
        assert_eq!(run(&json!({ "compile": "tsc", "prepublishOnly": "yarn compile" }), &["a.js"]).0, ["compile"]);
        assert_eq!(run(&json!({ "build": "tsc" }), &["a.js"]), (vec!["build".to_owned()], vec!["build-script".to_owned()]));
        assert_eq!(run(&json!({ "start": "x" }), &["a.js"]).0, [""; 0]);
    }

    #[test]
    fn a_project_may_build_only_before_it_publishes_or_tests() {
        assert_eq!(run(&json!({ "prepublishOnly": "tsc", "pretest": "tsc -p test" }), &["a.js"]).0, ["prepublishOnly"]);
        assert_eq!(run(&json!({ "prepublishOnly": "npm publish", "pretest": "tsc" }), &["a.js"]).0, ["pretest"]);
        assert_eq!(run(&json!({ "prepublishOnly": "tsc" }), &[]).0, [""; 0]);
    }

    #[test]
    fn publishing_runs_its_script_before_those_of_packing() {
        let planned = |scripts: Value| {
            let manifest = json!({ "scripts": scripts });
            let mut steps = steps(&manifest, &["a.js"], &mut Vec::new());
            add_publishing(&manifest, &mut steps);
            [&steps, &reserve(&manifest, &steps)].map(|steps| steps.iter().map(Step::to_string).collect::<Vec<_>>().join(" "))
        };
        assert_eq!(planned(json!({ "prepublishOnly": "npm run build", "prepare": "hooks", "build": "tsc" })), ["build prepare", ""]);
        assert_eq!(
            planned(json!({ "prepublishOnly": "node a.js", "prepare": "b", "prepack": "c" })),
            ["prepublishOnly prepack prepare", ""]
        );
        assert_eq!(planned(json!({ "prepublishOnly": "node docs.js", "build": "tsc" })), ["build prepublishOnly", ""]);
        assert_eq!(planned(json!({ "prepublishOnly": "yarn build && node docs.js", "build": "tsc" })), ["prepublishOnly", "build"]);
        assert_eq!(planned(json!({ "prepublishOnly": "npm run build", "prepack": "npm run build", "build": "tsc" })), ["prepack", ""]);
        assert_eq!(planned(json!({ "prepublishOnly": "git push", "prepare": "hooks", "build": "tsc" })), ["prepare", "build prepare"]);
    }

    #[test]
    fn checks_are_skipped_unless_something_is_built_before_them() {
        let scripts = json!({
            "prepare": "npm run lint && npm run clean && npm test && npm run test:size", "pretest": "tsc", "test": "x", "lint": "x", "clean": "x",
            "test:size": "x",
        });
        let step = Step { script: "prepare".to_owned(), of: Owner::Package };
        assert_eq!(idle_scripts(&json!({ "scripts": scripts }), &[step]), ["lint", "test:size"]);
    }

    #[test]
    fn needed_packages_of_the_workspace_are_built_first() {
        let sibling = |name: &str, scripts| Sibling { folder: PathBuf::from(name), manifest: json!({ "scripts": scripts }) };
        let siblings = [sibling("a", json!({ "build": "tsc" })), sibling("b", json!({})), sibling("c", json!({ "prepare": "rollup" }))];
        let mut assists = Vec::new();
        let steps: Vec<_> = steps_of_siblings(&siblings, &mut assists).iter().map(ToString::to_string).collect();
        assert_eq!(steps, ["a:build", "c:prepare"]);
        assert_eq!(assists.len(), 1);
    }

    #[test]
    fn a_workspace_script_builds_packages_without_one() {
        let workspace = json!({ "scripts": { "postinstall": "x dev", "build": "x build", "release": "yarn build && changeset publish", "prepare": "husky" } });
        let mut assists = Vec::new();
        let steps = steps_of_workspace(&workspace, &["dist/a.js"], &mut assists);
        assert_eq!(steps, [Step { script: "build".to_owned(), of: Owner::Workspace }]);
        assert_eq!(assists.iter().map(|assist| assist.name.as_str()).collect::<Vec<_>>(), ["workspace-script"]);
    }

    #[test]
    fn requirements_from_addresses_differ_from_ranges_aliases_and_paths() {
        let manifest = json!({ "devDependencies": {
            "a": "git+https://github.com/o/a.git#1", "b": "o/b", "c": "github:o/c#semver:^1", "d": "https://forge.example/d.tgz", "e": "git@forge.example:o/e",
            "f": "^1.0.0 || 2", "g": "npm:g@1", "h": "workspace:*", "i": "file:../i", "j": "../j", "k": "", "l": 7, "m": "latest",
        } });
        assert_eq!(addressed(&manifest).collect::<Vec<_>>(), ["a", "b", "c", "d", "e"]);
    }

    #[test]
    fn the_packages_that_scripts_call_are_known_by_their_programs() {
        let manifest = json!({
            "scripts": { "prepack": "npm run clean && npmignore --auto", "clean": "rimraf dist", "test": "tape" },
            "devDependencies": { "npmignore": "^0.3.0", "rimraf": "3", "tape": "5", "@scope/npmignore": "git+https://x/y" },
        });
        let steps = [Step { script: "prepack".to_owned(), of: Owner::Package }];
        assert_eq!(called_packages(&manifest, &steps), ["npmignore@0.3.0", "rimraf@3"]);
        let required = json!({ "@s/a": "1", "b": "2", "plugin": "3" });
        let plugins = json!({ "scripts": { "prepack": "bundle -g [@s/a --keep] -p b/plugin" }, "devDependencies": required });
        assert_eq!(called_packages(&plugins, &steps), ["@s/a@1", "b@2"]);
    }

    #[test]
    fn tools_that_only_the_workspace_requires_are_found_by_their_programs() {
        let manifest = json!({ "scripts": { "prepare": "run-s clean 'build:*'", "build:a": "tsc -b", "build:b": "npx rollup -c", "clean": "rimraf lib" } });
        let workspace = json!({ "devDependencies": { "typescript": "~5.2.0", "rollup": "^2.79.1", "jest": "29", "npm-run-all": "4" } });
        let steps = [Step { script: "prepare".to_owned(), of: Owner::Package }];
        let called = called_packages_of(&manifest, Some(&workspace), &steps);
        assert_eq!(called, ["npm-run-all@4", "rollup@2.79.1", "typescript@5.2.0"]);
    }

    #[test]
    fn programs_that_need_a_network_are_known_before_anything_is_installed() {
        let program = |build: &str| {
            let manifest = json!({ "scripts": { "prepare": "yarn build", "build": build } });
            online_program(&manifest, &[Step { script: "prepare".to_owned(), of: Owner::Package }]).map(str::to_owned)
        };
        assert_eq!(program("CI=1 npx bazelisk build //packages/demo").as_deref(), Some("bazelisk"));
        assert_eq!(program("tsc && docker run x").as_deref(), Some("docker"));
        assert_eq!(program("node bazel.js && echo docker"), None);
        assert_eq!(program("pnpm -w exec bazel build").as_deref(), Some("bazel"));
    }
}
