//! Tests which files count for the first use of a capability.

use super::Uses;
use crate::capability::Capability;
use crate::contents::PackagingRules;
use crate::packaging::cargo::CargoPackaging;
use crate::packaging::npm::NpmPackaging;
use crate::packaging::pypi::PythonPackaging;
use crate::releases::habits::Habits;
use crate::testing::package;

const SCRIPT: &str = "require('child_process').exec('git status');\n";
const PYTHON: &str = "import subprocess\n";

/// Returns whether a package starts processes, if it has the `others` and a file at `path` that does so.
fn counts(packaging: &dyn PackagingRules, name: &str, others: &[(&str, &str)], path: &str) -> bool {
    let code = match path.rsplit('.').next() {
        Some("py" | "pth") => PYTHON,
        Some("rs") => "use std::process::Command;\n",
        _ => SCRIPT,
    };
    let published = package(packaging, name, &[others, &[(path, code)]].concat());
    let uses = Uses::of(&published, packaging);
    uses.main.into_iter().chain(uses.auxiliary).eq([(Capability::Processes, path)])
}

#[test]
fn a_file_of_an_npm_package_counts_unless_it_is_auxiliary_and_nothing_reaches_it() {
    for (other, content, path, expected) in [
        ("index.js", "", "lib/unused.js", true),
        ("index.js", "", "lib/scripts/run.js", true),
        ("index.js", "require('./run'); /a/.test(b); // scripts/run.js", "scripts/run.js", false),
        ("index.js", "require('./run'); /a/.test(b);", "test/run.js", false),
        ("index.js", "require('./run');", "run.test.js", false),
        ("index.js", "require(name);", "index.d.ts", true),
        ("index.js", "", "types/index.test-d.ts", false),
        ("index.js", "require(name);", "types/index.test-d.ts", true),
        ("index.js", "require('./index.tst');", "index.tst.ts", true),
        ("index.js", "require('./release');", "etc/release.py", false),
        ("package.json", r#"{ "main": "index.js", "scripts": { "bench": "node benchmark/index.js" } }"#, "benchmark/index.js", false),
        ("tsconfig.json", r#"{ "include": ["test/*"] }"#, "test/run.js", false),
        ("index.js", "require('./test/run');", "test/run.js", true),
        ("index.js", "import './examples';", "examples/index.js", true),
        ("index.js", "require('./run.test');", "run.test.js", true),
        ("index.js", "require('./a.d.ts');", "a.d.ts", true),
        ("index.js", "require(name);", "benchmark/run.js", true),
        ("index.js", "start('python', 'etc/release.py');", "etc/release.py", true),
        ("package.json", r#"{ "scripts": { "postinstall": "node scripts/run" } }"#, "scripts/run.js", true),
        ("package.json", r#"{ "bin": "examples/run.js" }"#, "examples/run.js", true),
        ("package.json", r#"{ "exports": { "./*": "./examples/*.js" } }"#, "examples/run.js", true),
    ] {
        assert_eq!(counts(&NpmPackaging, "demo.tgz", &[(other, content)], path), expected, "{content}: {path}");
    }
    let chain = [("index.js", "require('./scripts/a');"), ("scripts/a.js", "require('./b');")];
    assert!(counts(&NpmPackaging, "demo.tgz", &chain, "scripts/b.js"));
}

#[test]
fn a_script_in_a_crate_counts_only_if_the_crate_can_start_it() {
    for (other, content, path, expected) in [
        ("src/lib.rs", "// A release build.", "etc/release.py", false),
        ("Makefile", "release:\n\tpython etc/release.py", "etc/release.py", false),
        ("src/lib.rs", "mod tests { fn basic() {} }", "tests/basic.rs", false),
        ("build.rs", r#"run("etc/release.py")"#, "etc/release.py", true),
        ("src/lib.rs", r#"#[path = "../tests/basic.rs"] mod a;"#, "tests/basic.rs", true),
        ("src/lib.rs", "mod examples;", "src/examples/mod.rs", true),
        ("Cargo.toml", "[package]\nbuild = 'scripts/main.rs'", "scripts/main.rs", true),
    ] {
        let files = [(other, content), ("Cargo.toml", "[[test]]\npath = 'tests/basic.rs'")];
        let files = if other == "Cargo.toml" { &files[..1] } else { &files };
        assert_eq!(counts(&CargoPackaging, "demo.crate", files, path), expected, "{content}: {path}");
    }
}

#[test]
fn a_python_test_counts_if_it_is_imported() {
    const WHEEL: &str = "demo-1.0.0-py3-none-any.whl";
    const SOURCE: &str = "demo-1.0.0.tar.gz";
    for (name, other, content, path, expected) in [
        (WHEEL, "demo/__init__.py", "'See demo.tests.run.'\nfrom . import run", "demo/tests/run.py", false),
        (SOURCE, "pyproject.toml", "[tool.pytest]\ntestpaths = ['tests']", "tests/run.py", false),
        (SOURCE, "setup.py", "setup()", "scripts/run.py", false),
        (WHEEL, "demo/__init__.py", "from .tests import run", "demo/tests/run.py", true),
        (WHEEL, "demo/__init__.py", "importlib.import_module(name)", "demo/test_run.py", true),
        (WHEEL, "demo/__init__.py", "", "test_run.pth", true),
        (WHEEL, "demo-1.0.0.dist-info/entry_points.txt", "run = demo.examples.run:main", "demo/examples/run.py", true),
        (SOURCE, "pyproject.toml", "[build-system]\nbackend-path = ['scripts']", "scripts/run.py", true),
        (SOURCE, "scripts/__init__.py", "", "scripts/run.py", true),
    ] {
        assert_eq!(counts(&PythonPackaging, name, &[(other, content)], path), expected, "{content}: {path}");
    }
}

#[test]
fn an_auxiliary_file_does_not_excuse_the_first_use_in_other_code() {
    let habits =
        |index: &str| Habits::of(&package(&NpmPackaging, "demo.tgz", &[("index.js", index), ("scripts/run.js", SCRIPT)]), &NpmPackaging);
    let unused = habits("");
    let loaded = habits("require('./scripts/run');");
    let in_main = habits(SCRIPT);
    for (release, usual, is_new) in [
        (&loaded, &unused, true),
        (&in_main, &unused, true),
        (&in_main, &loaded, true),
        (&loaded, &loaded, false),
        (&loaded, &in_main, false),
    ] {
        assert_eq!(release.capabilities_since(usual).contains(&Capability::Processes), is_new, "{release:?} after {usual:?}");
    }
}

#[test]
fn habits_that_were_stored_without_auxiliary_capabilities_are_read() {
    let stored = r#"{ "platform": null, "tools": [], "capabilities": ["network"], "hasMachineCode": false }"#;
    let habits: Habits = serde_json::from_str(stored).expect("the earlier format is read");
    assert_eq!((habits.capabilities, habits.auxiliary_capabilities), ([Capability::Network].into(), [].into()));
}

#[test]
fn a_comment_a_docstring_or_a_type_shows_no_capability() {
    for (path, content, expected) in [
        ("a.js", "done(); // Unlike fetch(url)\n/*\nrequire('child_process')\n*/", 0),
        ("a.js", "// A comment.\rfetch(url);", 1),
        ("a.js", "// A comment.\u{2028}fetch(url);", 1),
        ("a.d.ts", "import { Server } from 'http';\nexport declare function serve(): Server;", 0),
        ("a.js", "done('//'); fetch(url);", 1),
        ("a.py", "\"\"\"Example:\n\nimport socket\n\"\"\"\n", 0),
        ("a.py", "\"\"\"\nimport socket\n\"\"\"\nexec(__doc__)\n", 2),
    ] {
        let packaging: &dyn PackagingRules = if path == "a.py" { &PythonPackaging } else { &NpmPackaging };
        let published = package(packaging, "demo.tgz", &[(path, content), ("loader.js", "require(name);")]);
        let uses = Uses::of(&published, packaging);
        assert_eq!(uses.main.len() + uses.auxiliary.len(), expected, "{content}");
    }
}
