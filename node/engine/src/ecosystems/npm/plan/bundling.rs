//! Chooses the scripts that write the bundle of an action. Does no I/O.

use std::slice;

use serde_json::Value;

use super::checks;
use super::scripts::{self, Owner, Step};

/// The usual names of scripts that write a bundle, the likeliest first.
const USUAL_NAMES: [&str; 9] = ["build", "package", "bundle", "pack", "dist", "release", "compile", "prepare", "prepack"];
const BUNDLERS: [&str; 11] = ["ncc", "esbuild", "rollup", "webpack", "tsup", "tsdown", "rolldown", "rspack", "parcel", "vite", "pkgroll"];
/// The words of a command that never ends, or that publishes a release.
const UNWANTED_WORDS: [&str; 7] = ["--watch", "watch", "publish", "push", "semantic-release", "standard-version", "docker"];
/// The most scripts that are tried for files that the first scripts did not write.
const RESERVE_MAX: usize = 4;

/// The scripts of one `package.json` that a rebuild runs. Package managers add their `pre` and `post` hooks.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(in crate::ecosystems::npm) struct BundleScripts {
    /// The scripts that always run, in order.
    pub(in crate::ecosystems::npm) first: Vec<String>,
    /// The scripts that run one by one, for as long as a file that the action runs is missing.
    pub(in crate::ecosystems::npm) reserve: Vec<String>,
    /// The scripts that those call, and that only check files.
    pub(in crate::ecosystems::npm) skipped: Vec<String>,
    /// The programs that they start only to check files.
    pub(in crate::ecosystems::npm) checkers: Vec<String>,
}

impl BundleScripts {
    /// Chooses the scripts. `check_commands` are the commands with which the project's workflows check the bundle, and `outputs` are the
    /// generated files, relative to the manifest.
    pub(in crate::ecosystems::npm) fn of(manifest: &Value, check_commands: &[String], outputs: &[&str]) -> Self {
        let usable = |name: &&str| is_usable(manifest, name);
        let of_workflow: Vec<&str> = check_commands.iter().flat_map(|command| scripts::called(manifest, command)).filter(usable).collect();
        let usual: Vec<&str> = USUAL_NAMES.into_iter().filter(usable).collect();
        let all = manifest["scripts"].as_object().into_iter().flatten().map(|(name, _)| name.as_str()).filter(usable);
        let names_output = |name: &&str| texts(manifest, name).iter().any(|text| outputs.iter().any(|output| text.contains(output)));
        let (naming, others): (Vec<&str>, Vec<&str>) = all.partition(names_output);
        let starts_bundler = |name: &&str| words(manifest, name).any(|word| BUNDLERS.contains(&word));
        let preferred = usual.iter().filter(|name| of_workflow.contains(name)).chain(&usual).chain(&of_workflow);
        let likely: Vec<&str> = preferred.chain(&naming).copied().collect();
        // An unranked script that calls other scripts, such as `start`, usually does more than build.
        let calls_none = |name: &&&str| scripts::script(manifest, name).is_some_and(|text| scripts::called(manifest, text).is_empty());
        let bundling = likely.iter().chain(others.iter().filter(calls_none)).copied().filter(starts_bundler);
        let candidates: Vec<&str> = bundling.chain(likely.iter().copied()).collect();

        let mut first: Vec<&str> = Vec::new();
        first.extend(Some("postinstall").filter(|name| words(manifest, name).any(|word| word == "patch-package")));
        if let Some(main) = candidates.first().filter(|_| !outputs.is_empty()) {
            first.extend(compile_step(manifest, main));
            first.push(main);
        }
        let mut chosen = first.clone();
        for name in candidates {
            if chosen.len() < first.len() + RESERVE_MAX && chosen.iter().all(|earlier| !reaches(manifest, earlier, name)) {
                chosen.push(name);
            }
        }
        let steps: Vec<Step> = chosen.iter().map(|name| step(name)).collect();
        let skipped = scripts::idle_scripts(manifest, &steps);
        Self {
            reserve: chosen[first.len()..].iter().map(|name| (*name).to_owned()).collect(),
            first: first.into_iter().map(str::to_owned).collect(),
            checkers: checks::programs(manifest, &steps, &skipped).into_iter().collect(),
            skipped,
        }
    }
}

/// Returns the script that compiles the input of `main`, unless `main` runs that script itself or reads TypeScript directly.
fn compile_step(manifest: &Value, main: &str) -> Option<&'static str> {
    let reads_typescript = words(manifest, main).any(|word| word.rsplit_once('.').is_some_and(|(_, extension)| extension == "ts"));
    let compiles = |name: &&str| is_usable(manifest, name) && words(manifest, name).any(|word| word == "tsc" || word == "babel");
    let found = ["build", "compile"].into_iter().find(compiles)?;
    (!reads_typescript && !reaches(manifest, main, found) && !reaches(manifest, found, main)).then_some(found)
}

/// Returns whether the manifest has this script, and the script may write files and then end.
fn is_usable(manifest: &Value, name: &str) -> bool {
    let is_plain = name.len() <= scripts::NAME_BYTES_MAX && !name.starts_with('-');
    let writes = |command: &str| {
        let is_check = command.contains("--noEmit") || scripts::program(command).is_some_and(checks::is_checking_program);
        !is_check && scripts::makes(command) && scripts::called(manifest, command).is_empty()
    };
    is_plain
        && scripts::checks(&format!("npm run {name}")).is_empty()
        && scripts::script(manifest, name).is_some()
        && texts(manifest, name).into_iter().flat_map(scripts::commands).any(writes)
        && !words(manifest, name).any(|word| UNWANTED_WORDS.contains(&word))
}

fn reaches(manifest: &Value, from: &str, name: &str) -> bool {
    scripts::script(manifest, name).is_some_and(|text| texts(manifest, from).contains(&text))
}

/// Returns the texts of a script, of its hooks, and of the scripts that they call.
fn texts<'a>(manifest: &'a Value, name: &str) -> Vec<&'a str> {
    let with_hooks = ["pre", "", "post"].map(|hook| step(&format!("{hook}{name}")));
    with_hooks.iter().flat_map(|step| scripts::texts(manifest, slice::from_ref(step))).collect()
}

fn words<'a>(manifest: &'a Value, name: &str) -> impl Iterator<Item = &'a str> + use<'a> {
    let words = texts(manifest, name).into_iter().flat_map(scripts::commands).flat_map(str::split_whitespace);
    words.map(|word| word.rsplit_once("/.bin/").map_or(word, |(_, program)| program))
}

fn step(name: &str) -> Step {
    Step { script: name.to_owned(), of: Owner::Package }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn choose(scripts: &Value, check_commands: &[&str]) -> BundleScripts {
        let commands: Vec<String> = check_commands.iter().map(|command| (*command).to_owned()).collect();
        BundleScripts::of(&json!({ "scripts": scripts }), &commands, &["dist/index.js", "dist/worker.js"])
    }

    #[test]
    fn the_script_that_starts_a_bundler_is_chosen() {
        let table: [(Value, &[&str]); 10] = [
            (json!({ "build": "tsc && ncc build", "test": "jest" }), &["build"]),
            (json!({ "build": "tsc", "release": "ncc build src/main.ts && git add -f dist/" }), &["release"]),
            (json!({ "build": "tsc", "pack": "ncc build" }), &["build", "pack"]),
            (json!({ "build": "tsc", "package": "npm run build && ncc build" }), &["package"]),
            (json!({ "build": "tsc --noEmit", "package": "node scripts/build.mjs" }), &["package"]),
            (json!({ "all": "npm run lint && npm run prepare", "prepare": "ncc build src/index.js" }), &["prepare"]),
            (json!({ "bundle": "npm run format && npm run package", "package": "npx rollup -c", "format": "prettier -w ." }), &["package"]),
            (json!({ "dev": "esbuild a.js --watch", "make": "esbuild a.js", "prepare": "husky" }), &["make"]),
            (json!({ "build": "node build.js", "postinstall": "patch-package" }), &["postinstall", "build"]),
            (json!({ "release": "ncc build && git push", "test": "jest", "prepare": "husky install" }), &[]),
        ];
        for (scripts, first) in table {
            assert_eq!(choose(&scripts, &[]).first, first, "{scripts}");
        }
    }

    #[test]
    fn the_workflow_that_checks_the_bundle_decides_between_scripts() {
        let scripts = json!({ "build": "ncc build a.js", "package": "ncc build a.js --minify", "lint": "eslint ." });
        assert_eq!(choose(&scripts, &["npm run lint", "npm run package"]).first, ["package"]);
        assert_eq!(choose(&json!({ "generate": "node make.js" }), &["npm run generate"]).first, ["generate"]);
    }

    #[test]
    fn other_scripts_are_kept_in_reserve_and_checks_are_skipped() {
        let scripts = json!({
            "build": "npm run lint && npm run build:ncc && jest",
            "build:ncc": "ncc build",
            "lint": "eslint .",
            "start": "npm run build && sh run.sh",
            "update-worker": "cp node_modules/a/worker.js dist/worker.js",
        });
        let chosen = choose(&scripts, &[]);
        assert_eq!([chosen.first, chosen.reserve, chosen.skipped, chosen.checkers], [["build"], ["update-worker"], ["lint"], ["jest"]]);
    }
}
