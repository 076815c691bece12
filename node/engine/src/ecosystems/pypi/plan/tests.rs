//! Tables of the rules for plans.
#![expect(clippy::unwrap_used, reason = "tests")]
use std::path::PathBuf;

use quorate_inspect::git::repository::remote::Depth;

use super::*;
use crate::executor::subject::from_upload;
use crate::recipe::Variables;

const DIRECT: Attempt = Attempt { route: Route::Direct, toolchain: Toolchain::AsPublished };

fn output(plan: &Plan) -> &PythonBuild {
    let Output::Python(step) = &plan.recipe.output else { panic!("{plan:?}") };
    step
}

fn assists(plan: &Plan) -> Vec<&str> {
    plan.assists.iter().chain(plan.upload.iter().flat_map(|taken| &taken.assists)).map(|assist| assist.name.as_str()).collect()
}

fn time(plan: &Plan) -> i64 {
    from_upload!(plan, UploadValue::Time(time) => *time).unwrap()
}

fn variables(plan: &Plan) -> Variables {
    from_upload!(plan, UploadValue::VersionVariables(all) => all.clone()).unwrap_or_default()
}

#[test]
fn the_recipe_of_a_wheel_names_its_backend_and_what_it_takes_from_the_upload() {
    let pyproject = "[build-system]\nrequires=['flit_core<4']\nbuild-backend='flit_core.buildapi'\n";
    let expected = r#"version = 1
from-upload = ["time", "names"]
install = []
build = []

[tools]
python = "3.12"

[output]
uses = "python/build"
directory = "."
backend = "flit_core.buildapi"
requires = ["flit-core<4"]
constraints = ["flit-core==3.10.1"]
"#;
    assert_eq!(planned(pyproject, "flit 3.10.1", None, None).unwrap().recipe.to_toml(), expected);
}

fn planned(pyproject: &str, generator: &str, uniform: Option<i64>, own: Option<i64>) -> Result<Plan, PlanError> {
    planned_at(None, pyproject, generator, uniform, own)
}

fn planned_at(head: Option<&Head>, pyproject: &str, generator: &str, uniform: Option<i64>, own: Option<i64>) -> Result<Plan, PlanError> {
    let facts = Metadata { generator: Some(generator.to_owned()), uniform_time: uniform, ..Metadata::default() };
    planned_for(&facts, Target::Wheel, head, pyproject, own)
}

fn planned_for(facts: &Metadata, target: Target, head: Option<&Head>, pyproject: &str, own: Option<i64>) -> Result<Plan, PlanError> {
    let manifest = Manifest::parse(pyproject, "", "").unwrap();
    let laid_out = LaidOut { folder: PathBuf::new(), manifest, time: own };
    let basis = Basis {
        facts,
        target,
        file: "demo-1.0-py2.py3-none-any.whl",
        package: "demo",
        version: "1.0",
        uploaded_at: Some(Timestamp::from_unix_seconds(1_700_000_000)),
        settings: &Settings::new(),
        generator_until: None,
        source_kind: SourceKind::SourceArchive,
        laid_out: &laid_out,
        python: "3.12",
        head,
    };
    plan(&basis, DIRECT)
}

#[test]
fn the_published_generator_pins_the_backend() {
    for (generator, expected) in [
        ("flit 3.10.1", vec!["flit-core==3.10.1"]),
        ("pdm-backend (2.4.3)", vec!["pdm-backend==2.4.3"]),
        ("setuptools (75.6.0)", vec!["setuptools==75.6.0"]),
        ("bdist_wheel (0.43.0)", vec!["wheel==0.43.0", "setuptools<70.1"]),
        ("pdm-backend (0.0.0+local)", vec![]),
        ("hand made", vec![]),
    ] {
        assert_eq!(output(&planned("", generator, None, None).unwrap()).constraints, expected, "{generator}");
    }
    let by_wheel = Generator::parse("bdist_wheel (0.43.0)").unwrap();
    assert_eq!(by_wheel.pins(Some(">=57,<62")).iter().map(ToString::to_string).collect::<Vec<_>>()[1], "setuptools<70.1,>=57,<62");
}

#[test]
fn a_uniform_time_becomes_the_epoch_and_an_assist() {
    let plan = planned("", "x", Some(1_600_000_000), Some(1)).unwrap();
    assert_eq!((time(&plan), assists(&plan).contains(&"source-date-epoch")), (1_600_000_000, true));
    let plan = planned("", "x", Some(1_600_000_000), Some(1_600_000_000)).unwrap();
    assert!(!assists(&plan).contains(&"source-date-epoch"));
    assert_eq!(time(&planned("", "x", None, None).unwrap()), 1_700_000_000);
}

fn untagged() -> Head {
    let folder = tempfile::tempdir().unwrap();
    std::fs::create_dir(folder.path().join("objects")).unwrap();
    std::fs::write(folder.path().join("HEAD"), "").unwrap();
    let repository = quorate_inspect::git::repository::Repository::open(folder.path()).unwrap();
    Head { repository, commit: "1".repeat(40), tag: None, depth: Depth::Tips }
}

#[test]
fn setuptools_scm_is_told_what_it_saw_at_the_publisher() {
    use crate::ecosystems::pypi::release::NotedCommit::{Named, Unnamed};
    use crate::ecosystems::pypi::release::ScmNotes;
    let (sdist, setuptools) = (Target::SourceDistribution, "setuptools.build_meta");
    let node = format!("{{node=\"g{}\"}} 1.0 scm-version", untagged().commit);
    for (target, backend, tag, commit, branch, expected) in [
        (sdist, setuptools, Some("v1.0"), Unnamed, None, "1.0 scm-version"),
        (sdist, setuptools, Some("v1.0"), Named, None, ""),
        (sdist, "hatchling.build", Some("v1.0"), Unnamed, None, ""),
        (Target::Wheel, setuptools, Some("v1.0"), Unnamed, None, ""),
        (sdist, setuptools, None, Named, None, &node),
        (sdist, setuptools, None, Unnamed, None, "1.0 scm-version"),
        (Target::Wheel, setuptools, Some("v1.0"), Named, Some("main"), "{branch=\"main\"} scm-branch"),
    ] {
        let facts = Metadata { scm: ScmNotes { commit: Some(commit), branch: branch.map(str::to_owned) }, ..Metadata::default() };
        let head = Head { tag: tag.map(str::to_owned), ..untagged() };
        let pyproject = format!("[build-system]\nrequires=['setuptools-scm']\nbuild-backend='{backend}'\n");
        let plan = planned_for(&facts, target, Some(&head), &pyproject, None).unwrap();
        let assists = assists(&plan).into_iter().filter(|name| name.starts_with("scm-")).map(str::to_owned);
        let told: Vec<_> = variables(&plan).into_values().chain(assists).collect();
        assert_eq!(told.join(" "), expected, "{facts:?}");
    }
}

#[test]
fn tools_that_read_git_get_the_version_if_there_is_no_tag() {
    let pyproject = "[build-system]\nrequires=['hatchling','hatch-vcs']\nbuild-backend='hatchling.build'\n";
    let at = |head: Option<&Head>| planned_at(head, pyproject, "hatchling 1.2.3", None, None).unwrap();
    let untagged = untagged();
    for head in [None, Some(&untagged)] {
        let plan = at(head);
        assert_eq!(variables(&plan)["SETUPTOOLS_SCM_PRETEND_VERSION"], "1.0");
        assert_eq!(assists(&plan)[0], "scm-version");
    }
    let tagged = Head { tag: Some("refs/tags/v1.0".to_owned()), ..untagged };
    let plan = at(Some(&tagged));
    assert_eq!((variables(&plan).len(), assists(&plan).len()), (0, 0));
}

#[test]
fn another_generator_than_the_source_names_is_an_assist() {
    let plan = planned("", "poetry-core 1.9.0", None, None).unwrap();
    assert_eq!(output(&plan).backend, "poetry.core.masonry.api");
    assert_eq!(plan.assists[0].name, "build-backend");
}

#[test]
fn a_backend_that_was_built_by_an_older_one_is_built_by_that() {
    let own = "[build-system]\nrequires=[]\nbuild-backend='poetry.core.masonry.api'\nbackend-path=['src']\n";
    let facts = |version: &str| Metadata { generator: Some(format!("poetry-core {version}")), ..Metadata::default() };
    let laid_out = LaidOut { folder: PathBuf::new(), manifest: Manifest::parse(own, "", "").unwrap(), time: None };
    let with = |facts: &Metadata| {
        let file = "poetry_core-1.9.0-py3-none-any.whl";
        let (target, source_kind) = (Target::Wheel, SourceKind::Git);
        let basis = Basis {
            facts,
            target,
            file,
            package: "poetry-core",
            version: "1.9.0",
            uploaded_at: None,
            settings: &Settings::new(),
            generator_until: None,
            source_kind,
            laid_out: &laid_out,
            python: "3.12",
            head: None,
        };
        plan(&basis, DIRECT).unwrap()
    };
    let (older, same, unknown) = (with(&facts("1.8.1")), with(&facts("1.9.0")), with(&facts("0.0.0+local")));
    assert_eq!((output(&older).constraints.clone(), output(&older).backend_path.len()), (vec!["poetry-core==1.8.1".to_owned()], 0));
    for in_tree in [same, unknown] {
        assert_eq!((output(&in_tree).constraints.len(), output(&in_tree).backend_path.len(), assists(&in_tree).len()), (0, 1, 0));
    }
}

#[test]
fn a_universal_wheel_that_the_source_does_not_ask_for_is_an_assist() {
    let plan = planned("", "bdist_wheel (0.41.0)", None, None).unwrap();
    assert_eq!((output(&plan).settings["--build-option"][0].as_str(), plan.assists[0].name.as_str()), ("--universal", "build-option"));
}

#[test]
fn a_generator_cannot_inject_a_line_of_constraints() {
    for generator in ["--index-url=http://x 1.0", "a==9\u{b}b 1.0", "a;b 1.0", "a@http://x 1.0"] {
        assert_eq!(output(&planned("", generator, None, None).unwrap()).constraints, [""; 0], "{generator}");
    }
}

#[test]
fn requirements_that_do_not_fit_a_command_line_are_a_fault_of_the_source() {
    let long = format!("setuptools{}", (0..30_000).map(|k| format!("!={k}.99")).collect::<Vec<_>>().join(","));
    let of = |requires: &str, path: &str| {
        planned(&format!("[build-system]\nrequires=[{requires}]\nbuild-backend='x'\nbackend-path=['{path}']\n"), "x", None, None)
    };
    assert!(matches!(of(&format!("'{long}'"), "."), Err(PlanError::Requirement { .. })));
    assert!(matches!(of(&"'a',".repeat(129), "."), Err(PlanError::Requirements { got: 129 })));
    assert!(matches!(of("'a'", &"x".repeat(301)), Err(PlanError::Backend { .. })));
    let nul = "[build-system]\nrequires=['a']\nbuild-backend='x'\nbackend-path=[\"\\u0000\"]\n";
    assert!(matches!(planned(nul, "x", None, None), Err(PlanError::Backend { .. })));
}

#[test]
fn requirements_that_would_end_the_process_are_refused() {
    let deep = format!("a; {}", "(".repeat(200_000));
    for text in ["pip-", "pip. >=1", "a_ ; python_version > '3'", "a[b-]", " a [b, c. ]", "a[b- x]", "a-\u{e9}", "a; p\u{e9}'", &deep] {
        assert!(requirement(text).is_none(), "{text:.20}");
    }
    assert!(["a[b-c, d_e]==1.0.*", "a-b.c_d", "a [x] (>=1)"].iter().all(|text| requirement(text).is_some()));
}

#[test]
fn requirements_that_are_options_or_addresses_are_refused() {
    let with = |text: &str| planned(&format!("[build-system]\nrequires=['{text}']\nbuild-backend='x'\n"), "x", None, None);
    assert!(matches!(with("--index-url=http://x"), Err(PlanError::Requirement { .. })));
    assert!(matches!(with("a @ https://x.example/a.whl"), Err(PlanError::AddressedRequirement { .. })));
    assert!(with("flit_core >=3,<4; python_version > \"3\"").is_ok());
}

#[test]
fn a_backend_that_runs_cargo_is_refused_in_plain_words() {
    let refused = planned("[build-system]\nrequires=['maturin']\nbuild-backend='maturin'\n", "maturin (1.9.0)", None, None).unwrap_err();
    assert!(refused.to_string().starts_with("the build needs Rust"), "{refused}");
}
