//! Reads workflows in the shapes that real projects have.

use std::fs;

use super::*;

const RELEASE: &str = ".github/workflows/release.yml";

fn read(kind: PackageType, files: &[(&str, &str)]) -> Vec<Publication> {
    let root = tempfile::tempdir().expect("a folder");
    for (path, text) in files {
        let path = root.path().join(path);
        fs::create_dir_all(path.parent().expect("a parent")).expect("a folder");
        fs::write(path, text).expect("a file");
    }
    publications(root.path(), kind)
}

fn job(steps: &str) -> String {
    format!("jobs:\n  out:\n    steps:\n      - uses: actions/setup-node@v4\n      - uses: actions/setup-python@v5\n      - {steps}\n")
}

fn pairs(variables: &Variables) -> String {
    variables.iter().map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join(" ")
}

#[test]
fn release_documents_change_with_anything_but_comments_and_versions_of_actions() {
    let workflow = "on: push\njobs:\n  out:\n    if: false\n    runs-on: macos\n    env: { uses: a@1 }\n    steps:\n      \
                    - uses: acme/tool@v1\n      - uses: ./own\n      - run: npm publish # now\n";
    let action = "runs: { using: composite, steps: [{ run: make }] }";
    let files = [(RELEASE, workflow), ("own/action.yml", action), (".github/workflows/ci.yml", "jobs: { a: { steps: [{ run: lint }] } }")];
    let documents = |old: &str, new: &str| {
        assert!(files.iter().any(|(_, text)| text.contains(old)), "{old}");
        Texts(files.iter().map(|(path, text)| (path.into(), text.replace(old, new))).collect()).release_documents(PackageType::Npm)
    };
    let usual = documents("", "");
    for (old, new) in [("@v1", "@v2"), ("# now", ""), ("lint", "test")] {
        assert_eq!(documents(old, new), usual, "{old}");
    }
    for (old, new) in [("push", "release"), ("false", "true"), ("macos", "ubuntu"), ("a@1", "a@2"), ("acme/", "other/"), ("make", "echo")] {
        assert_ne!(documents(old, new), usual, "{old}");
    }
}

#[test]
fn a_new_part_that_a_rebuild_may_go_without_is_named() {
    let workflow = "jobs:\n  out:\n    steps:\n      - uses: actions/checkout@v4\n      - uses: acme/label@v1\n      - run: make\n      \
                    - run: npm publish\n      - uses: acme/announce@v1\n  far: { uses: acme/flows/publish.yml@v1, with: { channel: a } }";
    let parts = |old: &str, new: &str| Texts([(RELEASE.into(), workflow.replace(old, new))].into()).unreliable_parts(PackageType::Npm);
    for (old, new, expected) in [
        ("checkout@v4", "checkout@v5", None),
        ("announce@v1", "announce@v2", None),
        ("run: make", "{ run: make all, env: { MODE: small, NPM_TOKEN: '${{ secrets.NPM }}' } }", None),
        ("label@v1", "label@v2", Some("the action acme/label@v2")),
        ("channel: a", "channel: b", Some("the workflow acme/flows/publish.yml@v1")),
        ("run: make", r#"{ run: make, env: { LABEL: "two\nlines" } }"#, Some("the variable LABEL")),
        ("run: make", "run: MODE=${{ vars.MODE }} make", Some("the command `MODE=${{ vars.MODE }} make`")),
    ] {
        let new_parts: Vec<_> = parts(old, new).difference(&parts("", "")).map(|part| part.name.clone()).collect();
        assert_eq!(new_parts, Vec::from_iter(expected), "{new}");
    }
}

#[test]
fn needed_jobs_come_first_with_their_tools_and_variables() {
    let text = r#"
on: push
env: { WANTED: "3.10", LEVEL: workflow, HIDDEN: outer }
jobs:
  upload:
    needs: [pure, upload]
    steps:
      - uses: PyPA/gh-action-pypi-publish@release/v1
      - run: echo after
  unrelated: { steps: [{ run: make }] }
  version: { steps: [{ run: make version }] }
  pure:
    needs: version
    env: { LEVEL: job, HIDDEN: "${{ secrets.X }}", https_proxy: x, PIP_INDEX_URL: x, LD_PRELOAD: x, API_TOKEN: x }
    defaults: { run: { working-directory: ./python } }
    steps:
      - uses: actions/setup-python@v5
        with: { python-version: "${{ env.WANTED }}" }
      - run: echo "KEPT=$(cat kept.txt)" >> $GITHUB_ENV
      - env: { EXTENSION: no }
        run: |
          export A='b c' # a comment; no command
          cd ../lib && STAMP=$(date +%s) PURE=y \
            python -m build 2>&1
"#;
    for text in [text.to_owned(), format!("\u{feff}{}", text.replace('\n', "\r\n"))] {
        let found = read(PackageType::Pypi, &[(RELEASE, &text), ("python/kept.txt", "1\n")]);
        let [found] = found.as_slice() else { panic!("{found:?}") };
        assert_eq!(found.jobs().map(|job| job.name.as_str()).collect::<Vec<_>>(), ["version", "pure", "upload"]);
        assert_eq!((found.tool(Tool::Python), found.job.steps.len()), (Some("3.10"), 0));
        let commands: Vec<_> = found.needed[1].commands().collect();
        let [build] = commands.as_slice() else { panic!("{commands:?}") };
        assert_eq!((build.words.join(" ").as_str(), build.folder.as_path()), ("python -m build 2>&1", Path::new("lib")));
        assert_eq!(pairs(&build.variables), "A=b c EXTENSION=no KEPT=1 LEVEL=job PURE=y WANTED=3.10");
    }
}

#[test]
fn the_publishing_step_and_its_folder_are_recognised() {
    let (npm, pypi) = (PackageType::Npm, PackageType::Pypi);
    for (kind, step, folder) in [
        (npm, "run: npm publish --tag ${{ a || 'b' }}", Some("")),
        (npm, "run: npm stage publish", Some("")),
        (npm, "{ run: pnpm publish --no-git-checks, working-directory: dist }", Some("dist")),
        (npm, "run: cd packages && npm publish ./a", Some("packages/a")),
        (npm, "run: pnpm -C lib publish", Some("lib")),
        (npm, "run: npm publish ../outside", Some("")),
        (npm, "run: npx semantic-release@24", Some("")),
        (npm, "run: pnpm run ci-publish", Some("")),
        (npm, "{ uses: JS-DevTools/npm-publish@v4, with: { package: ./a/package.json } }", Some("a")),
        (npm, "uses: changesets/action@v1", Some("")),
        (npm, "run: npm publish --dry-run", None),
        (npm, "run: pnpm dlx pkg-pr-new@0.0 publish", None),
        (npm, "run: npm install -g semantic-release", None),
        (npm, "run: echo npm publish", None),
        (npm, "run: gh release create", None),
        (npm, "run: uv publish", None),
        (pypi, "run: if true; then python -m twine upload dist/*; fi", Some("")),
        (pypi, "run: scripts/publish", Some("")),
        (pypi, "run: twine check dist/*", None),
        (pypi, "{ uses: pypa/gh-action-pypi-publish@v1, with: { repository-url: 'https://test.registry.example/' } }", None),
    ] {
        let found = read(kind, &[(RELEASE, &job(step))]);
        assert_eq!(found.first().map(|found| found.publish.folder.as_path()), folder.map(Path::new), "{step}");
    }
}

#[test]
fn a_script_is_cut_where_it_publishes() {
    let script_of = |run: &str| {
        let found = read(PackageType::Npm, &[(RELEASE, &job(&format!("run: {run}")))]).remove(0);
        let Work::Run { script, commands, .. } = &found.job.steps[2].work else { panic!("{found:?}") };
        (script.clone(), commands.len(), found.tool(Tool::Npm).map(str::to_owned))
    };
    let plain = script_of("npm i -g npm@11 && make && npm publish && make clean");
    assert_eq!(plain, (Some("npm i -g npm@11 && make".to_owned()), 2, Some("11".to_owned())));
    assert_eq!(script_of("if make; then npm publish; fi"), (None, 1, None));
    assert_eq!(script_of("make ${{ secrets.X }}; npm publish"), (None, 1, None));
}

#[test]
fn own_actions_and_workflows_are_followed_and_a_regular_release_is_first() {
    let release =
        "jobs:\n  build: { uses: ./.github/workflows/build.yml, with: { pnpm: 9 } }\n  out: { needs: build, steps: [run: npm publish] }";
    let build = "jobs:\n  all:\n    steps:\n      - uses: ./setup\n        with:\n          pnpm: ${{ inputs.pnpm }}";
    let setup = "inputs: { file: { default: .nvmrc } }\nruns:\n  steps:\n    - { uses: pnpm/action-setup@v4, with: { version: '${{ inputs.pnpm }}' } }\n    \
                 - { uses: actions/setup-node@v4, with: { node-version-file: '${{ inputs.file }}' } }";
    let canary = job("run: npm publish");
    let files = [
        (".github/workflows/canary.yml", canary.as_str()),
        (".github/workflows/build.yml", build),
        (RELEASE, release),
        ("setup/action.yaml", setup),
        (".nvmrc", "v22.1.0\n"),
    ];
    let found = read(PackageType::Npm, &files);
    assert_eq!((found.len(), found[0].file.as_path()), (2, Path::new(RELEASE)));
    assert_eq!((found[0].tool(Tool::Node), found[0].tool(Tool::Pnpm)), (Some("22.1.0"), Some("9")));
}

#[test]
fn a_reusable_workflow_gets_the_inputs_of_its_caller() {
    let reusable = "on: workflow_call\njobs: { out: { env: { MODE: '${{ inputs.mode }}' }, steps: [run: npm publish] } }";
    let caller = "jobs: { go: { uses: ./.github/workflows/a.yml, with: { mode: small } } }";
    let found = read(PackageType::Npm, &[(".github/workflows/a.yml", reusable), (".github/workflows/b.yml", caller)]);
    assert_eq!(pairs(&found[0].publish.variables), "MODE=small");
}

#[test]
fn the_commands_that_another_repositorys_workflow_gets_run_before_it_publishes() {
    let commands = |file: &str, with: &str| {
        let caller = format!("jobs: {{ release: {{ uses: acme/flows/.github/workflows/{file}@main, with: {{ {with} }} }} }}");
        let found = read(PackageType::Npm, &[(RELEASE, &caller)]);
        found.first().map(|found| found.job.commands().map(|command| command.text.as_str()).collect::<Vec<_>>().join("; "))
    };
    let with = "channel: beta, build-command: npm ci && npm run build, run_script: true";
    assert_eq!(commands("npm-publish.yml", with).as_deref(), Some("npm ci; npm run build"));
    assert_eq!((commands("lint.yml", with), commands("npm-publish.yml", "channel: beta")), (None, None));
}

#[test]
fn a_workflow_past_a_limit_gives_no_hints() {
    let with_action = job("uses: ./again\n      - run: npm publish");
    let count = |action| read(PackageType::Npm, &[(RELEASE, &with_action), ("again/action.yml", action)]).len();
    assert_eq!((count("runs: { steps: [] }"), count("runs: { steps: [uses: ./again] }")), (1, 0));
    let long = format!("{}#{}", job("run: npm publish"), "x".repeat(256 << 10));
    for text in [long, job(&format!("run: {}npm publish", "a;".repeat(3000))), "jobs: [publish".to_owned()] {
        assert_eq!(read(PackageType::Npm, &[(RELEASE, &text)]), []);
    }
}
