//! Wheels whose build needs a Node.js project, `CMake` or compiled translations. None of them hides a payload.

use std::process::Command;

use quorate_node::ecosystem::ToolchainUse;

use super::super::npm::helper_registry;
use super::{Answer, PURE, Project, answer, committed, git, packed, wheel, wheel_files};

const GENERATED: &str = "demo/static/app.js";
const PAYLOAD: &str = "require('child_process').exec('true');\n";
const ANSWERS: [&str; 2] = ["reproduced", "unexplained-code, changed code app.js"];

/// A backend that runs `HOOK`, and then puts `app.js` into the committed wheel.
const BACKEND: &str = "import base64, hashlib, subprocess, zipfile
def build_wheel(out, *_):
    HOOK
    name, made = 'demo-VERSION-py3-none-any.whl', open('app.js', 'rb').read()
    digest = lambda content: base64.urlsafe_b64encode(hashlib.sha256(content).digest()).rstrip(b'=') + b',%d' % len(content)
    with zipfile.ZipFile('payload.bin') as old, zipfile.ZipFile(out + '/' + name, 'w') as new:
        for member in old.infolist():
            content = old.read(member).replace(digest(b'empty'), digest(made))
            new.writestr(member, made if member.filename.endswith('app.js') else content)
    return name
";

/// Makes three releases whose `app.js` ends with `output`. The last one also has the payload.
fn project(requires: &str, hook: &str, files: &[(&str, &str)], output: &str) -> Project {
    let mut project = Project::new();
    let folder = project.bench.folder.path().join("example");
    for (version, days) in [("1.0", 200), ("1.1", 100), ("1.2", 1)] {
        let build = format!("[build-system]\nrequires = [{requires}]\nbuild-backend = 'backend'\nbackend-path = ['.']\n");
        let manifest = format!("{build}[project]\nname = 'demo'\nversion = '{version}'\n");
        let (backend, source) = (BACKEND.replace("HOOK", hook).replace("VERSION", version), format!("days = {days};\n"));
        let texts = [("pyproject.toml", &*manifest), ("backend.py", &backend), ("demo/__init__.py", "x = 1\n"), ("web/app.ts", &source)];
        let mut all: Vec<_> = texts.iter().chain(files).map(|(name, text)| (*name, text.as_bytes().to_vec())).collect();
        all.push(("payload.bin", wheel("example", version, &[(GENERATED, "empty")])));
        committed(&folder, &all, days + 1);
        git(&folder, &["tag", &format!("v{version}")]);
        let generated = format!("{source}{output}{}", if version == "1.2" { PAYLOAD } else { "" });
        project.upload(version, PURE, wheel("example", version, &[(GENERATED, &generated)]), days);
    }
    project
}

#[tokio::test]
async fn a_node_project_is_installed_for_the_backend_or_built_before_it() {
    let manifest =
        r#"{ "scripts": { "build": "(cat app.ts && node -p 'require(`helper`)') > ../app.js" }, "dependencies": { "helper": "1" } }"#;
    let by_hook = "subprocess.run('npm install && npm run build', shell=True, cwd='web', check=True)";
    for (hook, named) in [(by_hook, "# Runs npm.\n"), ("pass", "")] {
        for (version, expected) in ["1.1", "1.2"].into_iter().zip(ANSWERS) {
            let mut project = project("", hook, &[("web/package.json", manifest), ("hatch_build.py", named)], "helped by 1.0.0\n\n");
            project.bench.config.toolchains = ToolchainUse::Machine;
            project.bench.config.registries.insert("npm".to_owned(), helper_registry().await);
            let finding = project.rebuild(version, PURE).await.unwrap();
            assert_eq!(answer(&finding), expected, "{hook} {:?}", finding.attempts);
            let build = finding.provenance.unwrap().predicate.build_definition;
            assert_eq!(build.internal_parameters["recipe"]["source"]["path"], "/home/runner/work/demo/demo");
            let inputs = build.resolved_dependencies;
            assert!(inputs.iter().any(|input| input.uri.as_deref() == Some("pkg:npm/helper@1.0.0")), "{inputs:?}");
        }
    }
}

#[tokio::test]
async fn a_backend_gets_the_cmake_of_githubs_runners_or_else_that_of_the_day() {
    let hook = "import cmake; open('app.js', 'w').write(open('web/app.ts').read() + cmake.TEMPLATE)";
    let workflow =
        [(".github/workflows/release.yml", "jobs: { out: { steps: [run: python -m build --wheel, run: twine upload dist/*] } }")];
    for (files, used) in [(&workflow[..], "3.31.6"), (&[], "4.0.0")] {
        for (version, expected) in ["1.1", "1.2"].into_iter().zip(ANSWERS) {
            let mut project = project("'scikit-build-core'", hook, files, &format!("// {used}"));
            for (name, version) in [("scikit_build_core", "1"), ("cmake", "3.31.6"), ("cmake", "4.0.0")] {
                let tool = packed(wheel_files(name, version, &format!("TEMPLATE = '// {version}'\n")));
                project.index.add(&format!("{name}-{version}-py3-none-any.whl"), "2024-01-01T00:00:00Z", Answer::Bytes(tool));
            }
            let finding = project.rebuild(version, PURE).await.unwrap();
            assert_eq!(answer(&finding), expected, "{used} {:?}", finding.attempts);
        }
    }
}

#[tokio::test]
async fn translations_are_compiled_before_the_backend() {
    const COMPILED: &str = "demo/locale/de/LC_MESSAGES/demo.mo";
    let text = COMPILED.replace(".mo", ".po");
    for (last, expected) in [("1.1", "reproduced"), ("1.2", "unexplained-code, changed code demo.mo")] {
        let mut project = Project::new();
        let folder = project.bench.folder.path().join("example");
        for (version, days, published) in [("1.0", 200, "Ja"), ("1.1", 100, "Ja"), ("1.2", 1, "Nein")] {
            let build = "[build-system]\nrequires = []\nbuild-backend = 'backend'\nbackend-path = ['.']\n";
            let files = [
                ("pyproject.toml", format!("{build}[project]\nname = 'demo'\nversion = '{version}'\n").into_bytes()),
                ("backend.py", BACKEND.replace("HOOK", "pass").replace("VERSION", version).replace("app.js", COMPILED).into()),
                ("demo/__init__.py", "x = 1\n".into()),
                (&text, format!("msgid \"Yes\"\nmsgstr \"Ja {version}\"\n").into()),
                ("payload.bin", wheel("example", version, &[(COMPILED, "empty")])),
            ];
            committed(&folder, &files, days + 1);
            git(&folder, &["tag", &format!("v{version}")]);
            let publish = format!(
                "sed s/Ja/{published}/ {text} | msgfmt -o {COMPILED} - && python3 -Bc 'import backend; backend.build_wheel(\"..\")' && rm {COMPILED}"
            );
            assert!(Command::new("sh").args(["-c", &publish]).current_dir(&folder).status().unwrap().success());
            project.upload(version, PURE, std::fs::read(folder.with_file_name(format!("demo-{version}-py3-none-any.whl"))).unwrap(), days);
        }
        let finding = project.rebuild(last, PURE).await.unwrap();
        assert_eq!(answer(&finding), expected, "{:?}", finding.attempts);
    }
}
