#![expect(clippy::unwrap_used, reason = "tests")]

use super::*;
use crate::environment::architecture;

const ACTION: &str = "uses: pypa/cibuildwheel@v3.2.0";

/// The settings for a wheel of `CPython` 3.11. Each job is its name with its steps.
fn of_jobs(jobs: &[(&str, &[&str])], pyproject: &str) -> Option<Setup> {
    let names: Vec<_> = jobs.iter().map(|(name, _)| *name).collect();
    let jobs: Vec<_> = jobs.iter().map(|(name, steps)| format!("  {name}:\n    steps:\n    - {}\n", steps.join("\n    - "))).collect();
    let workflow = format!("jobs:\n{}  out:\n    needs: {names:?}\n    steps:\n    - run: twine upload dist/*\n", jobs.concat());
    let files = [
        (".github/workflows/release.yml", workflow.replace("ARCH", &architecture().to_uppercase())),
        ("pyproject.toml", pyproject.replace("ARCH", architecture())),
    ];
    let tags = Tags::of(&format!("demo-1.0-cp311-cp311-manylinux2014_{}.whl", architecture()).parse().unwrap()).unwrap();
    Setup::of(&Texts(files.map(|(path, text)| (path.into(), text)).into()), &tags, Path::new(""))
}

fn of(steps: &[&str], pyproject: &str) -> Option<Setup> {
    of_jobs(&[("wheels", steps)], pyproject)
}

fn with_env(env: &str, pyproject: &str) -> Setup {
    of(&[&format!("{{ {ACTION}, env: {{ {env} }} }}")], pyproject).unwrap()
}

fn variables(setup: &Setup) -> Vec<String> {
    setup.variables.iter().map(|(name, value)| format!("{name}={value}")).collect()
}

#[test]
fn the_version_is_that_of_the_action_or_of_the_installed_command() {
    let commit = "uses: pypa/cibuildwheel@7c619efba910c04005a835b110b057fc28fd6e93";
    for (steps, expected) in [
        (&[ACTION][..], Some("==3.2.0")),
        (&["uses: pypa/cibuildwheel@v3.2"], Some("==3.2.*")),
        (&[&format!("{commit}  # v3.2.0")], Some("==3.2.0")),
        (&[commit], None),
        (&["uses: pypa/cibuildwheel@main"], None),
        (&["run: python -m pip install cibuildwheel==2.23.3", "run: python -m cibuildwheel --output-dir out"], Some("==2.23.3")),
        (&["run: pipx run 'cibuildwheel[uv]~=3.1'"], Some("~=3.1")),
        (&["run: uvx cibuildwheel@3.0.1 ."], Some("==3.0.1")),
        (&["run: pip install cibuildwheel; cibuildwheel"], Some("")),
    ] {
        let setup = of(steps, "").unwrap();
        assert_eq!((setup.versions.map(|all| all.to_string()).as_deref(), setup.doubts), (expected, Vec::new()), "{steps:?}");
    }
    for step in ["run: pip install cibuildwheel", "run: cibuildwheel --print-build-identifiers", "uses: other/cibuildwheel@v3.2.0"] {
        assert_eq!(of(&[step], ""), None, "{step}");
    }
}

#[test]
fn the_step_is_the_one_for_this_wheel() {
    let old = |more: &str| format!("{{ uses: pypa/cibuildwheel@v2.23.3, {more} }}");
    let wanted = of(&[ACTION], "");
    for other in [
        "env: { CIBW_BUILD: 'cp3{7,8}-*' }",
        "env: { CIBW_SKIP: 'pp* *-manylinux*' }",
        "env: { CIBW_PLATFORM: pyodide }",
        "with: { only: cp311-win32 }",
        "with: { package-dir: other }",
    ] {
        assert_eq!(of(&[&old(other), ACTION], ""), wanted, "{other}");
    }
    assert_eq!(of_jobs(&[("build-windows", &[&old("env: {}")]), ("build", &[ACTION])], ""), wanted);
    assert_eq!(of(&[ACTION, &old("env: { CIBW_BUILD: 'cp3{7,11}-*' }")], "").unwrap().doubts.len(), 1);
}

#[test]
fn variables_go_before_overrides_and_those_before_the_tables() {
    let file = "[tool.cibuildwheel]
        environment = { A = 'top' }
        manylinux-ARCH-image = 'manylinux_2_28'
        config-settings = { mode = ['a', 'b'] }
        linux.environment = 'B=\"for linux\"'
        macos.environment = { C = 'other' }
        [[tool.cibuildwheel.overrides]]
        select = ['cp311-*']
        inherit.environment = 'append'
        environment = { D = 'more' }
        [[tool.cibuildwheel.overrides]]
        select = '*-musllinux*'
        environment = { E = 'other' }";
    let setup = with_env("CIBW_MANYLINUX_ARCH_IMAGE: '', UNPASSED: 1", file);
    assert_eq!((variables(&setup).join(" ").as_str(), setup.image.as_deref()), ("B=for linux D=more", Some("manylinux_2_28")));
    assert_eq!((setup.settings["mode"].len(), setup.doubts.len()), (2, 0));
    let env = r#"CIBW_ENVIRONMENT: A=1, CIBW_ENVIRONMENT_LINUX: "F='1'\nG=2\n", CIBW_ENVIRONMENT_PASS_LINUX: H, H: 3"#;
    assert_eq!(variables(&with_env(env, file)), ["F=1", "G=2", "H=3"]);
}

#[test]
fn a_setting_that_cannot_be_followed_is_a_doubt() {
    for (env, doubt) in [
        ("CIBW_ENVIRONMENT: 'A=${{ secrets.A }}'", "CIBW_ENVIRONMENT cannot be read"),
        ("CIBW_ENVIRONMENT: 'A=\"open'", "environment cannot be read"),
        ("CIBW_ENVIRONMENT: 'A=$(date)'", "A=$(date) is left out"),
        ("CIBW_ENVIRONMENT: PIP_INDEX_URL=https://registry.example", "PIP_INDEX_URL=https://registry.example is left out"),
        ("CIBW_ENVIRONMENT_PASS_LINUX: GITHUB_SHA", "GITHUB_SHA=$GITHUB_SHA is left out"),
        ("CIBW_BEFORE_ALL: 'sh {package}/get.sh'", "`sh /project/get.sh` may have failed"),
    ] {
        let setup = with_env(env, "");
        assert_eq!((variables(&setup), setup.doubts), (Vec::new(), vec![doubt.to_owned()]));
    }
    let setup = with_env("CIBW_MANYLINUX_ARCH_IMAGE: '${{ matrix.image }}'", "");
    assert_eq!((setup.image.as_deref(), setup.doubts.len()), (Some("manylinux2014"), 1));
}
