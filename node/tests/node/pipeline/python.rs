//! Python builds: hints of the release workflow, files that are the wrong thing, and kept build environments.

use quorate_node::attest::Finding;
use quorate_node::ecosystem::ToolchainUse;
use quorate_proto::result::{Outcome, Phase};

use super::index::{Answer, Index};
use super::release::{self, COMMITTED, COPY, SDIST, WHEEL, packed, sdist_requiring, unhosted, unhosted_files, wheel, wheel_files};
use super::{Bench, built_by, failure, quick, says, version};

/// A backend that makes a compiled wheel, unless a variable says otherwise.
const SWITCHED: &str = "import os, shutil
def build_wheel(out, *_):
    name = 'demo-1.0-py3-none-any.whl' if os.environ.get('PURE') == 'yes' else 'demo-1.0-cp311-cp311-linux_x86_64.whl'
    shutil.copy('payload.bin', out + '/' + name)
    return name
";

/// Rebuilds `published` from a repository whose workflow has these steps before it publishes.
async fn released_by(steps: &str, backend: &str, published: Vec<u8>) -> Finding {
    let index = Index::serve(vec![(WHEEL, Answer::Bytes(published))]).await;
    let mut bench = Bench::new(Some(&index));
    let repository = bench.folder.path().join("example+demo");
    release::repository(&repository, backend, &wheel("print('demo')\n"));
    std::fs::create_dir_all(repository.join(".github/workflows")).unwrap();
    let workflow = format!("jobs:\n  out:\n    steps: [{steps}, run: twine upload dist/*]\n");
    std::fs::write(repository.join(".github/workflows/release.yml"), workflow).unwrap();
    release::commit(&repository, COMMITTED);
    release::git(&repository, &["tag", "--force", "v1.0"]);
    bench.config.git.mirrors = vec![format!("https://github.com/={}/{{owner}}+{{name}}", bench.folder.path().display()).parse().unwrap()];
    bench.rebuild().await.unwrap()
}

#[tokio::test]
async fn a_variable_of_the_workflow_is_an_assist_and_without_it_nothing_is_compared() {
    let finding = released_by("run: PURE=yes python -m build --wheel", SWITCHED, wheel("print('demo')\n")).await;
    assert!(matches!(finding.outcome, Outcome::Identical { .. }), "{:?}", finding.attempts);
    assert!(says(&finding, &[("workflow-variables", "PURE=yes")]), "{:?}", finding.assists);
    let finding = released_by("run: python -m build --wheel", SWITCHED, wheel("print('demo')\n")).await;
    let summary = "the build made the compiled wheel demo-1.0-cp311-cp311-linux_x86_64.whl, and the published wheel is pure Python";
    assert_eq!(failure(&finding), (Phase::Build, summary));
}

#[tokio::test]
async fn commands_of_the_workflow_run_before_the_build_and_hide_no_payload() {
    let steps = r#"run: 'cp payload.bin "made-$GITHUB_REF_NAME"', run: sh -c false, run: uv build --wheel"#;
    let backend = COPY.replace("payload.bin", "made-v1.0");
    let finding = released_by(steps, &backend, wheel("print('demo')\n")).await;
    assert!(matches!(finding.outcome, Outcome::Identical { .. }), "{:?}", finding.attempts);
    assert!(says(&finding, &[("workflow-commands", r#"cp payload.bin "made-$GITHUB_REF_NAME"; sh -c false"#)]), "{:?}", finding.assists);
    let finding = released_by(steps, &backend, wheel("print('added')\n")).await;
    assert!(matches!(finding.outcome, Outcome::Different { .. }), "{:?}", finding.attempts);
}

#[tokio::test]
async fn a_workflow_that_does_not_work_is_followed_by_a_plain_build() {
    let finding = released_by("run: touch a, run: A=b uv build", COPY, wheel("print('demo')\n")).await;
    assert_eq!((finding.attempts.len(), finding.assists.iter().filter(|assist| assist.name.starts_with("workflow")).count()), (2, 0));
    assert!(finding.outcome.reproduces(), "{:?}", finding.attempts);
}

#[tokio::test]
async fn a_build_that_makes_another_version_is_not_compared() {
    let finding = built_by(&COPY.replace("demo-1.0", "demo-0.9"), quick()).await;
    assert_eq!(failure(&finding), (Phase::Build, "the build made version 0.9, and the published file has version 1.0"));
}

/// An index in which the release needs `tool`. Version 2 of that needs `lib` as `needs` says.
async fn with_tools(needs: &str, backend: &str, published: Vec<u8>) -> Index {
    let source = sdist_requiring(&format!("import tool, lib\n{backend}{COPY}"), &published, &["tool[more]", "absent; os_name == 'nt'"]);
    let mut index = Index::new(vec![(WHEEL, Answer::Bytes(published)), (SDIST, Answer::Bytes(source))]);
    let fields = format!("Provides-Extra: more\nRequires-Dist: {needs}; extra == 'more'\nRequires-Dist: absent; extra == 'test'\n");
    let wheels = [("tool", "2", fields.as_str()), ("lib", "1", ""), ("lib", "2", "Requires-Dist: tool<2\n"), ("late", "1", "")];
    for (name, version, fields) in wheels {
        let mut files = wheel_files(name, version, "def main(): print('ran')\n");
        files[1].1.push_str(fields);
        files.push((format!("{name}-{version}.dist-info/entry_points.txt"), format!("[console_scripts]\n{name}-command = {name}:main\n")));
        index.add(&format!("{name}-{version}-py3-none-any.whl"), "2024-01-01T00:00:00Z", Answer::Bytes(packed(files)));
    }
    index.start().await
}

fn environments(bench: &Bench) -> Vec<(std::path::PathBuf, std::time::SystemTime)> {
    let derived = std::fs::read_dir(bench.config.cache_dir.join("derived")).unwrap().map(Result::unwrap);
    let kept = derived.filter(|entry| entry.file_name().to_string_lossy().starts_with("python-environment-"));
    let mut kept: Vec<_> = kept.map(|entry| (entry.path(), entry.metadata().unwrap().modified().unwrap())).collect();
    kept.sort();
    kept
}

#[tokio::test]
async fn a_kept_environment_gives_the_inputs_that_pip_gives() {
    let backend = "import os, subprocess
assert subprocess.check_output('tool-command') == b'ran\\n' and not os.access(tool.__file__, os.W_OK)
def get_requires_for_build_wheel(_): return ['late']
";
    let mut inputs = Vec::new();
    // For plain `lib`, pip has to go back from the newest version.
    for (needs, runs, kept) in [("lib<2", 2, 2), ("lib", 1, 0)] {
        let index = with_tools(needs, backend, unhosted("print('demo')\n")).await;
        let (bench, mut before) = (Bench::new(Some(&index)), None);
        for _ in 0..runs {
            let finding = bench.rebuild().await.unwrap();
            assert!(matches!(finding.outcome, Outcome::Identical { .. }), "{:?}", finding.attempts);
            assert_eq!(version(&finding, "late").as_deref(), Some("1"));
            assert_eq!(*before.get_or_insert(environments(&bench)), environments(&bench), "nothing is installed twice");
            inputs.push(finding.provenance.unwrap().predicate.build_definition.resolved_dependencies);
        }
        assert_eq!(environments(&bench).len(), kept);
    }
    assert_eq!(inputs[0], inputs[1]);
    let lib = |at: usize| inputs[at].iter().find(|input| input.name == "lib-1-py3-none-any.whl").map(|input| (&input.uri, &input.digest));
    assert!(lib(0).is_some() && lib(0) == lib(2), "{inputs:?}");
}

/// A wheel that needs a Python in this range.
fn needing_python(range: &str) -> Vec<u8> {
    let mut files = unhosted_files("print('demo')\n");
    files[1].1.extend(["Requires-Python: ", range, "\n"]);
    packed(files)
}

#[tokio::test]
async fn a_python_that_may_not_be_downloaded_is_named() {
    let index = with_tools("lib<2", "", needing_python("==3.30.*")).await;
    let mut bench = Bench::new(Some(&index));
    bench.config.toolchains = ToolchainUse::Machine;
    let finding = bench.rebuild().await.unwrap();
    let nearest = finding.assists.iter().find(|assist| assist.name == "nearest-toolchain").unwrap();
    assert!(nearest.reason.contains("Python 3.30, but this node may use only"), "{nearest:?}");
}

#[tokio::test]
#[ignore = "foreign: real registries"]
async fn a_release_is_built_with_the_python_that_it_needs() {
    let mut bench = Bench::new(None);
    // The second set of tools needs the pip of that Python.
    for needs in ["lib<2", "lib"] {
        let index = with_tools(needs, "import sys\nassert sys.version_info[:2] == (3, 14)\n", needing_python("==3.14.*")).await;
        bench.config.registries.insert("pypi".to_owned(), index.url());
        let finding = bench.rebuild().await.unwrap();
        assert!(matches!(finding.outcome, Outcome::Identical { .. }), "{:?}", finding.attempts);
        assert!(version(&finding, "python").unwrap().starts_with("3.14.") && version(&finding, "pip").is_some_and(|pip| !pip.is_empty()));
    }
}
