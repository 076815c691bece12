//! Knows the programs that only test, lint or check the format, so that the first build can do without them. Pure.
//!
//! A wrong guess costs time and nothing else: a build that went without them counts only if it makes the published files.

use std::collections::BTreeSet;

use serde_json::Value;

use super::scripts::{self, Step};
use crate::ecosystems::npm::source::Project;

/// Programs that check.
const PROGRAMS: &str = "attw ava biome c8 cypress eslint jasmine jest jshint karma mocha nyc oxlint playwright prettier publint \
                        size-limit standard tap tape tsd tslint vitest xo";
/// Options with which they change files.
const WRITING: [&str; 4] = ["--write", "--fix", "--apply", "-w"];
/// Families of packages that check or release. Each has its plugins, such as `karma-firefox-launcher`, and its scope.
const FAMILIES: &str = "arethetypeswrong ava c8 chai codecov commitlint coveralls cypress eslint istanbul jasmine jest jshint karma knip \
                        lint-staged mocha nyc playwright puppeteer semantic-release sinon size-limit standard tap tape tsd tslint \
                        typescript-eslint vitest xo";

/// The programs that the steps start only to check files. Scripts in `skipped` start none.
pub(super) fn programs(manifest: &Value, steps: &[Step], skipped: &[String]) -> BTreeSet<String> {
    let mut names: Vec<String> = steps.iter().map(|step| step.script.clone()).collect();
    let (mut seen, mut checking, mut writing) = (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
    while let Some(name) = names.pop() {
        let Some(text) = scripts::script(manifest, &name).filter(|_| !skipped.contains(&name) && seen.insert(name.clone())) else {
            continue;
        };
        names.extend(scripts::called(manifest, text).into_iter().map(str::to_owned).chain([format!("pre{name}"), format!("post{name}")]));
        for command in scripts::commands(text) {
            let Some(program) = scripts::program(command).filter(|program| is_checking_program(program)) else {
                continue;
            };
            let is_writing = command.split_whitespace().any(|word| WRITING.contains(&word));
            if is_writing { &mut writing } else { &mut checking }.insert(program.to_owned());
        }
    }
    &checking - &writing
}

/// The development requirements that only check or release, without the programs that the steps still start.
pub(super) fn requirements(project: &Project, needed: &[String]) -> Vec<String> {
    let manifests = [Some(&project.manifest), project.workspace.as_ref()].into_iter().flatten();
    let names = manifests.filter_map(|manifest| manifest["devDependencies"].as_object()).flat_map(|required| required.keys());
    let is_sibling = |name: &str| project.siblings.iter().any(|sibling| sibling.manifest["name"] == name);
    let left_out = names.filter(|name| is_checker(name) && !is_sibling(name) && !needed.contains(name));
    left_out.cloned().collect::<BTreeSet<_>>().into_iter().collect()
}

/// Returns whether a command starts a checking program without letting it change files.
pub(super) fn only_checks(command: &str) -> bool {
    scripts::program(command).is_some_and(is_checking_program) && !command.split_whitespace().any(|word| WRITING.contains(&word))
}

pub(super) fn is_checking_program(program: &str) -> bool {
    PROGRAMS.split(' ').any(|known| known == program)
}

fn is_checker(package: &str) -> bool {
    // A compiler may need the types of a package that never runs.
    let parts = package.trim_start_matches('@').split('/').filter(|_| !package.starts_with("@types/"));
    parts.into_iter().any(|part| {
        FAMILIES.split(' ').any(|family| part.strip_prefix(family).is_some_and(|rest| rest.is_empty() || rest.starts_with('-')))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ecosystems::npm::plan::scripts::Owner;
    use serde_json::json;

    #[test]
    fn a_program_that_also_writes_files_is_kept() {
        let scripts = json!({
            "prebuild": "eslint src && npm run style", "build": "tsc && CI=1 npx jest && npm run lint", "postbuild": "prettier --write dist",
            "style": "prettier --check src", "lint": "xo", "other": "mocha",
        });
        let steps = [Step { script: "build".to_owned(), of: Owner::Package }];
        let found = programs(&json!({ "scripts": scripts }), &steps, &["lint".to_owned()]);
        assert_eq!(found.into_iter().collect::<Vec<_>>(), ["eslint", "jest"]);
    }

    #[test]
    fn checkers_are_known_with_their_plugins() {
        assert!(["eslint", "eslint-plugin-n", "@team/eslint-config", "@vitest/coverage-v8", "tape"].into_iter().all(is_checker));
        assert!(!["typescript", "tapable", "@types/jest", "rollup", "prettier"].into_iter().any(is_checker));
    }
}
