//! Recipes that maintainers commit, that operators adopt, and that a person passes on the command line.

use quorate_node::attest::Finding;
use quorate_node::pipeline::{Engine, Job, RebuildError, Silent};
use quorate_proto::account::Conclusion;
use quorate_proto::result::{Outcome, uncounted};

use super::super::inputs::node;
use super::*;

const PATH: &str = ".quorate/npm.toml";
const RECIPE: &str = "version = 1\n\n[[build]]\nrun = \"node tools/make.js\"\n";
/// No script of the manifest names this file, so inference cannot find it.
const MAKE: (&str, &str) = (
    "tools/make.js",
    "const fs = require('fs'); fs.mkdirSync('dist');
fs.writeFileSync('dist/out.js', 'module.exports = ' + require('../package.json').version[2]);\n",
);
const PAYLOAD: &str = ";\nrequire('child_process').exec('true');";

/// Makes the releases 1.0.0, 1.1.0 and 1.2.0, each with its own recipe or none. The last upload also has the text `added`.
async fn package(recipes: [Option<&str>; 3], added: &str, age_in_days: i64) -> Release {
    let (mut package, fields) = (Package::new(), json!({ "files": ["dist"] }));
    for ((version, days), recipe) in [EARLIER[0], EARLIER[1], ("1.2.0", age_in_days)].into_iter().zip(recipes) {
        let (manifest, source) = (manifest(version, &fields), format!("// {version}\n"));
        let files = [("package.json", manifest.as_str()), MAKE, ("src/index.js", &source)];
        package.tag(version, &files.into_iter().chain(recipe.map(|text| (PATH, text))).collect::<Vec<_>>(), days);
        let out = format!("module.exports = {}{}", &version[2..3], if version == "1.2.0" { added } else { "" });
        package.upload(version, &fields, &[("dist/out.js", &out)], days);
    }
    package.release.publish().await;
    package.release
}

async fn newest(release: &Release) -> Finding {
    release.bench.rebuild_package("pkg:npm/demo@1.2.0").await.unwrap()
}

fn conclusion(finding: &Finding) -> Conclusion {
    finding.account.as_ref().unwrap().conclusion
}

fn reason<'a>(finding: &'a Finding, assist: &str) -> Option<&'a str> {
    finding.assists.iter().find(|one| one.name == assist).map(|one| one.reason.as_str())
}

#[tokio::test]
async fn a_committed_recipe_verifies_an_honest_release_and_flags_a_tampered_one() {
    let honest = newest(&package([Some(RECIPE); 3], "", 1).await).await;
    assert!(honest.outcome.reproduces() && reason(&honest, "committed-recipe").is_some(), "{honest:?}");
    assert_eq!((conclusion(&honest), honest.attempts.len()), (Conclusion::NoObjection, 1));
    assert_eq!(honest.provenance.unwrap().predicate.build_definition.recipe_steps(), ["npm/install", "node tools/make.js", "npm/pack"]);

    let tampered = newest(&package([Some(RECIPE); 3], PAYLOAD, 1).await).await;
    assert_eq!(conclusion(&tampered), Conclusion::UnexplainedCode, "{tampered:?}");
}

#[tokio::test]
async fn a_recipe_with_other_comments_and_line_endings_still_flags_a_tampered_release() {
    let commented = format!("# Our build\n{RECIPE}").replace('\n', "\r\n");
    let tampered = newest(&package([Some(RECIPE), Some(RECIPE), Some(&commented)], PAYLOAD, 1).await).await;
    assert_eq!(conclusion(&tampered), Conclusion::UnexplainedCode, "{tampered:?}");
}

#[tokio::test]
async fn a_recipe_above_the_package_decides_only_if_it_reproduces_the_previous_release() {
    let for_package = format!("{RECIPE}directory = 'part'\n");
    let for_root = "version = 1\n[[build]]\nrun = 'true'\n";
    let with_script = json!({ "files": ["dist"], "scripts": { "prepack": "node tools/make.js" } });
    for (recipe, fields, is_followed) in [(for_package.as_str(), json!({ "files": ["dist"] }), true), (for_root, with_script, false)] {
        let mut package = Package::new();
        for (version, days) in [EARLIER[0], EARLIER[1], ("1.2.0", 1)] {
            let manifest = manifest(version, &fields);
            package.tag(version, &[("part/package.json", &manifest), ("part/tools/make.js", MAKE.1), (PATH, recipe)], days);
            let out = format!("module.exports = {}{}", &version[2..3], if version == "1.2.0" { PAYLOAD } else { "" });
            package.upload(version, &fields, &[("dist/out.js", &out)], days);
        }
        package.release.publish().await;
        let tampered = newest(&package.release).await;
        assert_eq!(conclusion(&tampered), Conclusion::UnexplainedCode, "{recipe}: {tampered:?}");
        assert_eq!(reason(&tampered, "committed-recipe").is_some(), is_followed, "{:?}", tampered.assists);
        assert!(package.release.bench.rebuild_package("pkg:npm/demo@1.1.0").await.unwrap().outcome.reproduces(), "{recipe}");
    }
}

#[tokio::test]
async fn an_outdated_recipe_neither_flags_an_honest_release_nor_hides_a_tampered_one() {
    let moved = json!({ "files": ["dist"], "scripts": { "prepack": "node tools/make.js && mv dist/out.js dist/main.js" } });
    for (added, expected) in [("", Conclusion::NoObjection), (PAYLOAD, Conclusion::UnexplainedCode)] {
        let mut package = Package::new();
        for (version, days) in [EARLIER[0], EARLIER[1], ("1.2.0", 1)] {
            let (fields, file, added) =
                if days == 1 { (moved.clone(), "dist/main.js", added) } else { (json!({ "files": ["dist"] }), "dist/out.js", "") };
            package.tag(version, &[("package.json", &manifest(version, &fields)), MAKE, (PATH, RECIPE)], days);
            package.upload(version, &fields, &[(file, &format!("module.exports = {}{added}", &version[2..3]))], days);
        }
        package.release.publish().await;
        let finding = newest(&package.release).await;
        assert_eq!(conclusion(&finding), expected, "{finding:?}");
        assert!(reason(&finding, "unused-recipe").is_some(), "{:?}", finding.assists);
    }
}

#[tokio::test]
async fn the_match_of_a_new_recipe_ends_no_hold() {
    let young = newest(&package([None, None, Some(RECIPE)], "", 1).await).await;
    let because = uncounted::because(&young.assists).unwrap();
    assert!(because.starts_with("its recipe has changed since 1.1.0, in .quorate/npm.toml"), "{because}");
    assert!(!conclusion(&young).accuses());
    assert!(newest(&package([None, None, Some(RECIPE)], "", 20).await).await.outcome.reproduces());
}

#[tokio::test]
async fn a_changed_recipe_that_does_not_work_leaves_the_result_of_inference() {
    let without = newest(&package([None; 3], "", 1).await).await;
    assert!(!without.outcome.reproduces());
    let differing = "version = 1\n[[build]]\nrun = 'mkdir dist; echo other > dist/out.js'\n";
    for (recipe, expected) in [
        (differing, "it is new or changed"),
        ("version = 1\n[[build]]\nrun = 'false'", "its build failed: `false`: ended"),
        ("\nversion = 7", "line 2: "),
    ] {
        let finding = newest(&package([Some(RECIPE), Some(RECIPE), Some(recipe)], "", 1).await).await;
        assert!(reason(&finding, "unused-recipe").is_some_and(|reason| reason.starts_with(expected)), "{:?}", finding.assists);
        assert_eq!((conclusion(&finding), finding.outcome.class()), (conclusion(&without), without.outcome.class()), "{recipe}");
    }
}

#[tokio::test]
async fn a_release_serves_as_the_control_of_the_next_one() {
    let release = package([Some(RECIPE); 3], PAYLOAD, 1).await;
    let builds = async |arguments: &[&str]| {
        let output = node(&release, arguments).output().await.unwrap();
        let steps = String::from_utf8(output.stderr).unwrap();
        (output.status.code(), steps.lines().filter(|line| line.trim() == "build  demo-1.1.0.tgz").count())
    };
    assert_eq!(builds(&["rebuild", "pkg:npm/demo@1.1.0"]).await, (Some(0), 1));
    assert_eq!(builds(&["rebuild", "pkg:npm/demo@1.2.0"]).await, (Some(1), 0));
}

#[tokio::test]
async fn a_definition_applies_to_its_range_and_the_result_names_it() {
    let release = package([None; 3], "", 1).await;
    let folder = release.bench.folder.path().join("definitions");
    std::fs::create_dir(&folder).unwrap();
    let engine = |recipe: &str| {
        let head = "version: 2\npackage: pkg:npm/demo\nversions: '>=1.1, <2'\nreason: no script builds it\nrecipe: |\n  ";
        std::fs::write(folder.join("demo.yaml"), format!("{head}{}", recipe.replace('\n', "\n  "))).unwrap();
        let mut config = release.bench.config.clone();
        config.definitions = Some(folder.clone());
        Engine::new(config)
    };
    for (version, is_covered) in [("1.0.0", false), ("1.2.0", true)] {
        let job = Job::of(format!("pkg:npm/demo@{version}").parse().unwrap());
        let finding = engine(RECIPE).unwrap().rebuild(&job, &Silent).await.unwrap();
        assert_eq!(finding.outcome.reproduces(), is_covered, "{finding:?}");
        assert_eq!(reason(&finding, "definition").is_some_and(|reason| reason.starts_with("no script builds it")), is_covered);
    }
    let Err(RebuildError::Lacking(error)) = engine("version = 1\nbuilds = []") else { panic!("the recipe is malformed") };
    assert!(error.contains("demo.yaml: line 7: unknown field `builds`"), "{error}");
    for step in ["[output]\nuses = 'cargo/package'", "[[install]]\nuses = 'pip/install'\nrequirements = []"] {
        let Err(RebuildError::Lacking(error)) = engine(&format!("version = 1\n{step}")) else { panic!("accepted: {step}") };
        assert!(error.contains("line 7: this step does not make a file of pkg:npm/demo"), "{error}");
    }
}

#[tokio::test]
async fn a_printed_recipe_can_be_corrected_and_run() {
    let release = package([None; 3], "", 1).await;
    let run = async |option: &str| {
        let output = node(&release, &["rebuild", "pkg:npm/demo@1.2.0", option]).output().await.unwrap();
        (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
    };
    let (_, missed) = run("--format=human").await;
    assert!(missed.contains("a maintainer commits as .quorate/npm.toml"), "{missed}");
    let (code, printed) = run("--print-recipe").await;
    assert_eq!(code, Some(0), "{printed}");
    let file = release.bench.folder.path().join("recipe.toml");
    std::fs::write(&file, printed.replace("build = []", "build = [{ run = 'node tools/make.js' }]")).unwrap();
    let (code, report) = run("--recipe=recipe.toml").await;
    assert!(code == Some(0) && report.contains("local-recipe = recipe.toml"), "{printed}\n{report}");

    std::fs::write(&file, "version = 1\n\n[[build]]\nrnu = 'make'\n").unwrap();
    let (code, error) = run("--recipe=recipe.toml").await;
    assert!(code == Some(2) && error.contains("recipe.toml: line 4: unknown field `rnu`"), "{error}");
}

#[tokio::test]
async fn a_recipe_cannot_download_the_release() {
    let copying =
        "version = 1\n[[install]]\nuses = 'npm/install'\nonly = ['demo@1.2.0']\n[[build]]\nrun = 'cp -r node_modules/demo/dist .'\n";
    let finding = newest(&package([Some(copying); 3], PAYLOAD, 20).await).await;
    assert!(!finding.outcome.reproduces() && reason(&finding, "unused-recipe").is_some(), "{finding:?}");
    assert!(!matches!(finding.outcome, Outcome::SandboxViolation { .. }));
}
