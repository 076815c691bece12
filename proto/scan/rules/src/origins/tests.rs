#![expect(clippy::unwrap_used, reason = "tests")]

use std::convert::Infallible;
use std::io::{Cursor, Write as _};
use std::pin::pin;
use std::task::{Context, Poll, Waker};

use super::*;
use crate::commit_files::{CommitListing, CommitReader};
use crate::git::blob::blob_id;
use crate::git::{Entry, EntryKind};
use crate::packaging::cargo::CargoPackaging;
use crate::packaging::npm::NpmPackaging;
use crate::packaging::pypi::PythonPackaging;
use crate::releases::counterparts::Counterpart;
use crate::releases::source_changes::SourceChanges;
use crate::testing::package;
use crate::upgrade::FileOrigin;
use crate::upgrade::checks::FileChecks;

/// Paths with their contents.
type Files<'a> = &'a [(&'a str, &'a str)];

const PAYLOAD: &str = "print('not reviewed')\n";

/// What the rules say about the files that a release has beyond its commit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Finding {
    Explained,
    /// Nothing in the package can load them.
    Stray,
    /// The package's build may have made them, so only a rebuild can check them.
    MaybeGenerated,
    NewCode,
}

/// A commit with the package in its root directory.
struct Commit<'a>(Files<'a>);

impl CommitReader for Commit<'_> {
    type Error = Infallible;

    async fn listing(&self) -> Result<Option<CommitListing>, Infallible> {
        let entry = |&(path, text): &(&str, &str)| Entry { kind: EntryKind::File, id: blob_id(text.as_bytes()), path: path.to_owned() };
        Ok(Some(CommitListing { entries: self.0.iter().map(entry).collect(), submodules: Vec::new(), directory: Some(String::new()) }))
    }

    async fn contents(&self, ids: &[&str], _bytes_max: u64) -> Result<Vec<Option<Vec<u8>>>, Infallible> {
        let texts = || self.0.iter().map(|(_, text)| text.as_bytes());
        Ok(ids.iter().map(|id| texts().find(|text| blob_id(text) == *id).map(<[u8]>::to_vec)).collect())
    }
}

/// A published package, and the files of its tagged commit.
struct Release {
    packaging: &'static dyn PackagingRules,
    published: Contents,
    tree: CommitFiles,
}

impl Release {
    fn new(packaging: &'static dyn PackagingRules, published: Contents, committed: Files<'_>) -> Self {
        let commit = Commit(committed);
        let read = pin!(CommitFiles::read(&commit, &published, packaging)).poll(&mut Context::from_waker(Waker::noop()));
        let Poll::Ready(Ok(mut tree)) = read else { panic!("a commit in memory is read at once") };
        tree.accept_version();
        Self { packaging, published, tree }
    }

    /// A wheel with the `committed` and the `added` files. `settings` are further lines of the committed `pyproject.toml`.
    fn wheel(version: &str, settings: &str, committed: Files<'_>, added: Files<'_>) -> Self {
        let shared = [&[("demo/__init__.py", "fixed()\n")], committed].concat();
        let mut zip = zip::ZipWriter::new(Cursor::new(Vec::new()));
        for (path, text) in shared.iter().chain(added) {
            zip.start_file(*path, zip::write::SimpleFileOptions::default()).unwrap();
            zip.write_all(text.as_bytes()).unwrap();
        }
        let file = format!("demo-{version}-py3-none-any.whl");
        let published = Contents::of(&zip.finish().unwrap().into_inner(), &file, version, &PythonPackaging);
        let manifest = format!("[project]\nname = 'demo'\nversion = '{version}'\n{settings}\n");
        Self::new(&PythonPackaging, published, &[&shared[..], &[("pyproject.toml", &manifest)]].concat())
    }

    /// An npm package with the `committed` and the `added` files. `fields` are further members of its `package.json`.
    fn npm(version: &str, fields: &str, committed: Files<'_>, added: Files<'_>) -> Self {
        let manifest = format!(r#"{{ "name": "demo", "version": "{version}", {fields} }}"#);
        let committed = [&[("package.json", manifest.as_str())], committed].concat();
        let mut tar = tar::Builder::new(flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast()));
        for (path, text) in committed.iter().chain(added) {
            let mut header = tar::Header::new_ustar();
            header.set_size(text.len() as u64);
            header.set_mode(0o644);
            tar.append_data(&mut header, format!("package/{path}"), text.as_bytes()).unwrap();
        }
        let bytes = tar.into_inner().unwrap().finish().unwrap();
        Self::new(&NpmPackaging, Contents::of(&bytes, &format!("demo-{version}.tgz"), version, &NpmPackaging), &committed)
    }

    /// A crate with the `committed` and the `added` files. `settings` are further lines of its `Cargo.toml`.
    fn cargo(settings: &str, committed: Files<'_>, added: Files<'_>) -> Self {
        let manifest = format!("[package]\nname = 'demo'\n{settings}\n");
        let committed = [&[("Cargo.toml", manifest.as_str())], committed].concat();
        Self::new(&CargoPackaging, package(&CargoPackaging, "demo.crate", &[&committed, added].concat()), &committed)
    }

    fn after(&self, previous: &Self) -> Finding {
        self.after_all(&[previous])
    }

    /// Compares the release with its commit and with earlier releases, the nearest first. There is no rebuild.
    fn after_all(&self, earlier: &[&Self]) -> Finding {
        self.finding(earlier, None)
    }

    fn finding(&self, earlier: &[&Self], rebuilt: Option<&Contents>) -> Finding {
        let baselines: Vec<_> = earlier.iter().map(|release| Baseline::of(&release.published, &release.tree, self.packaging)).collect();
        let baselines: Vec<_> = baselines.iter().collect();
        let evidence = Evidence { packer: self.packaging, published: &self.published, tree: &self.tree, baselines: &baselines, rebuilt };
        let origins = FileOrigins::of(&evidence);
        if origins.has_new_code() {
            Finding::NewCode
        } else if origins.has_open_code() {
            Finding::MaybeGenerated
        } else if origins.stray.is_empty() {
            Finding::Explained
        } else {
            Finding::Stray
        }
    }
}

#[test]
fn the_constants_of_a_version_file_are_no_new_code_while_the_commit_is_missing() {
    let release = |version: &str, rest: &str| {
        let text = format!("version = '{version}'\nversion_tuple = ({})\n{rest}", version.replace('.', ", "));
        Release::wheel(version, "", &[], &[("demo/_version.py", &text)])
    };
    let previous = release("1.3.0", "commit_id = 'g1075b3664'\n");
    for (rest, is_versioned, is_explained) in
        [("commit_id = 'g62996f2d2'\n", false, true), (PAYLOAD, false, false), ("SERVER = 'host.example'\n", true, false)]
    {
        let mut next = release("1.4.0", rest);
        next.tree.is_versioned = is_versioned;
        assert_eq!(next.after(&previous) == Finding::Explained, is_explained, "{rest}");
    }
}

#[test]
fn a_file_that_is_added_to_a_wheel_is_stray_only_if_nothing_reaches_it() {
    let scratch = ("demo/scratch.py", PAYLOAD);
    let script = ("demo/hooks/publish.sh", "true\n");
    for (code, added, expected) in [
        ("import os\n", scratch, Finding::Stray),
        ("import os\n", script, Finding::Stray),
        ("# see scratch\nscratch = 1\n", scratch, Finding::Stray),
        ("import logging.scratch\n", scratch, Finding::Stray),
        ("def files(folder): return os.listdir(folder)\n", scratch, Finding::Stray),
        ("from . import (\n    other,\n    scratch,\n)\n", scratch, Finding::NewCode),
        ("os.system('cat hooks/* | sh')\n", script, Finding::NewCode),
        ("load('demo.scratch')\n", scratch, Finding::NewCode),
        ("import os\n", ("demo/migrations/0002_more.py", PAYLOAD), Finding::NewCode),
        ("try: from . import scratch\nexcept ImportError: pass\n", scratch, Finding::NewCode),
        ("importlib.import_module(name)\n", scratch, Finding::NewCode),
        ("for name in os.listdir(dirname(__file__)): load(name)\n", scratch, Finding::NewCode),
        ("run(name + '.sh')\n", script, Finding::NewCode),
        ("for script in Path('hooks').iterdir(): run(script)\n", script, Finding::NewCode),
        ("import os\n", ("demo/loader/__init__.py", PAYLOAD), Finding::NewCode),
        ("import os\n", ("requests/__init__.py", PAYLOAD), Finding::NewCode),
        ("import os\n", ("demo/__main__.py", PAYLOAD), Finding::NewCode),
        ("import os\n", ("demo/__pycache__/loader.cpython-311.pyc", "code"), Finding::NewCode),
        ("import os\n", ("demo-1.1.data/scripts/ls.sh", "true\n"), Finding::NewCode),
    ] {
        let loader = [("demo/loader.py", code)];
        let previous = Release::wheel("1.0", "", &loader, &[]);
        assert_eq!(Release::wheel("1.1", "", &loader, &[added]).after(&previous), expected, "{code} {added:?}");
    }
}

#[test]
fn a_file_that_the_rebuild_lacks_is_expected_only_if_the_commit_names_it_and_all_earlier_releases_had_it() {
    let named = "[tool.setuptools.package-data]\ndemo = ['zones.tar.gz']";
    let loader = ("demo/loader.py", "read('zones.tar.gz')\n");
    let with_file = Release::wheel("1.0", named, &[loader, ("demo/zones.tar.gz", "old")], &[]);
    let without_file = Release::wheel("0.9", named, &[loader], &[]);
    for (settings, earlier, expected) in [
        (named, &[&with_file][..], Finding::MaybeGenerated),
        ("", &[&with_file], Finding::NewCode),
        (named, &[&with_file, &without_file], Finding::NewCode),
        (named, &[], Finding::NewCode),
    ] {
        let release = Release::wheel("1.1", settings, &[loader], &[("demo/zones.tar.gz", "new")]);
        let rebuilt = Release::wheel("1.1", settings, &[loader], &[]).published;
        assert_eq!(release.finding(earlier, Some(&rebuilt)), expected, "{settings} after {} releases", earlier.len());
    }
}

#[test]
fn a_named_file_that_the_rebuild_lacks_may_move_only_into_src() {
    let named = "[tool.setuptools.package-data]\ndemo = ['zones.tar.gz']";
    let loader = ("demo/loader.py", "read('zones.tar.gz')\n");
    let earlier = Release::wheel("1.0", named, &[loader, ("demo/zones.tar.gz", "old")], &[]);
    let rebuilt = Release::wheel("1.1", named, &[loader], &[]).published;
    for (path, expected) in [("src/demo/zones.tar.gz", Finding::MaybeGenerated), ("other/demo/zones.tar.gz", Finding::NewCode)] {
        assert_eq!(Release::wheel("1.1", named, &[loader], &[(path, "new")]).finding(&[&earlier], Some(&rebuilt)), expected, "{path}");
    }
}

#[test]
fn a_rebuild_does_not_make_stripped_comments_a_trust_downgrade() {
    let source = [("demo/a.js", "// Explains.\nrun();\n")];
    let rebuilt = Release::wheel("1.1", "", &source, &[]).published;
    let known = Known::SourceChanges { counterpart: Counterpart::Source, changes: &SourceChanges::default() };
    for (text, expected) in [("run();\n", Generated::Usually), ("run(1);\n", Generated::No)] {
        let Release { packaging, published, tree } =
            Release::new(&PythonPackaging, Release::wheel("1.1", "", &[("demo/a.js", text)], &[]).published, &source);
        let evidence = Evidence { packer: packaging, published: &published, tree: &tree, baselines: &[], rebuilt: Some(&rebuilt) };
        let member = published.members.iter().find(|member| member.path == "demo/a.js").unwrap();
        assert_eq!(evidence.could_be_generated(member, known), expected, "{text}");
    }
}

#[test]
fn only_a_declared_dependency_explains_a_requirement() {
    let previous = Release::wheel("1.0", "", &[], &[]);
    let metadata = [("demo-1.1.dist-info/METADATA", "Requires-Dist: charlie\n")];
    assert_eq!(Release::wheel("1.1", "dependencies = ['charlie']", &[], &metadata).after(&previous), Finding::Explained);
    assert_eq!(Release::wheel("1.1", "keywords = ['charlie']", &[], &metadata).after(&previous), Finding::NewCode);
}

#[test]
fn a_module_that_would_overwrite_a_dependency_is_never_explained() {
    let previous = Release::wheel("1.0", "", &[], &[]);
    for (dependency, path) in [
        ("charlie", "charlie/__init__.py"),
        ("charlie", "charlie.py"),
        ("charlie", "Charlie/core.py"),
        ("charlie", "demo-1.1.data/platlib/charlie/core.py"),
        ("shared-charlie", "shared/charlie/core.py"),
    ] {
        let settings = format!("dependencies = ['{dependency}']");
        let metadata = format!("Requires-Dist: {dependency}\n");
        // The second content is that of a committed file.
        for (content, expected) in [("", Finding::MaybeGenerated), ("fixed()\n", Finding::MaybeGenerated), (PAYLOAD, Finding::NewCode)] {
            let release = Release::wheel("1.1", &settings, &[], &[("demo-1.1.dist-info/METADATA", &metadata), (path, content)]);
            assert_eq!(release.after(&previous), expected, "{path}: {content:?}");
        }
    }
}

#[test]
fn a_file_that_is_added_to_an_npm_package_is_stray_unless_code_can_load_it() {
    let fields = r#""scripts": { "test": "true" }, "devDependencies": { "glob": "1" }"#;
    let committed = [
        ("index.js", "const tmp = 1;\ntry { require('./local'); require('./.cache/compiled'); } catch {}\n"),
        (".circleci/config.yml", "jobs: { test: npm test }\n"),
    ];
    let previous = Release::npm("1.0.0", fields, &committed, &[]);
    for (path, expected) in [
        ("test.js", Finding::Stray),
        ("tmp.js", Finding::Stray),
        ("flake.nix", Finding::Stray),
        ("local.js", Finding::NewCode),
        (".cache/compiled.js", Finding::NewCode),
    ] {
        assert_eq!(Release::npm("1.1.0", fields, &committed, &[(path, PAYLOAD)]).after(&previous), expected, "{path}");
    }
}

#[test]
fn a_name_in_the_manifest_excuses_no_file_that_takes_over_an_import() {
    let fields = r#""exports": { "./lib/part": "./lib/part.js" }, "config": { "uses": "other" }"#;
    let committed = [("index.js", "module.exports = 1;\n"), ("lib/part.js", "module.exports = require('other');\n")];
    let previous = Release::npm("1.0.0", fields, &committed, &[]);
    assert_eq!(Release::npm("1.1.0", fields, &committed, &[]).after(&previous), Finding::Explained);
    for path in ["lib/part", "lib/part/index.js", "lib/node_modules/other/index.js"] {
        assert_eq!(Release::npm("1.1.0", fields, &committed, &[(path, PAYLOAD)]).after(&previous), Finding::NewCode, "{path}");
    }
}

#[test]
fn a_generated_file_is_no_longer_expected_once_it_hides_a_committed_module() {
    let index = ("index.js", "module.exports = require('./codes');\n");
    let previous = Release::npm("1.0.0", "", &[index], &[("codes.js", "exports.a = 1;\n")]);
    for (committed, expected) in [
        (&[index, ("codes.json", "[1]")][..], Finding::NewCode),
        (&[index, ("codes/index.json", "[1]")], Finding::NewCode),
        (&[index, ("codes/package.json", r#"{"main": "own.js"}"#), ("codes/own.js", "exports.a = 2;\n")], Finding::NewCode),
        (&[index, ("codes/package.json", r#"{"main": "../codes.js"}"#)], Finding::MaybeGenerated),
    ] {
        assert_eq!(Release::npm("1.1.0", "", committed, &[("codes.js", PAYLOAD)]).after(&previous), expected, "{committed:?}");
    }
}

#[test]
fn a_line_that_is_added_to_a_committed_file_is_new_code() {
    let committed = [("demo/core.py", "x = 1\n")];
    let previous = Release::wheel("1.0", "", &committed, &[]);
    let changed = Release::wheel("1.1", "", &[("demo/core.py", &format!("x = 1\n{PAYLOAD}"))], &[]).published;
    let release = Release::new(&PythonPackaging, changed, &[committed[0], ("demo/__init__.py", "fixed()\n")]);
    assert_eq!(release.after(&previous), Finding::NewCode);
}

#[test]
fn code_is_not_accepted_because_it_was_uploaded_twice() {
    let added = [("demo/__main__.py", PAYLOAD)];
    let honest = Release::wheel("1.0", "", &[], &[]);
    let [first, second, third] = ["1.1", "1.2", "1.3"].map(|version| Release::wheel(version, "", &[], &added));
    assert_eq!(second.after_all(&[&first, &honest]), Finding::NewCode);
    assert_eq!(third.after_all(&[&second, &first]), Finding::Explained, "all known releases have the file");
}

#[test]
fn a_file_is_not_explained_by_its_namesake_in_another_directory() {
    let (real, mock) = (("demo/check.py", "verify()\n"), ("tests/mocks/check.py", "pass\n"));
    let release = |version, published| {
        let wheel = Release::wheel(version, "", &[(real.0, published)], &[]).published;
        Release::new(&PythonPackaging, wheel, &[real, mock, ("demo/__init__.py", "fixed()\n")])
    };
    let previous = release("1.0", real.1);
    assert_eq!(release("1.1", real.1).after(&previous), Finding::Explained);
    assert_eq!(release("1.1", mock.1).after(&previous), Finding::NewCode);
}

#[test]
fn only_a_parser_can_show_that_a_mention_loads_no_python_module() {
    for (code, expected) in [
        ("\"\"\"See demo.scratch and scratch.py.\n\n>>> import scratch\n\"\"\"\n", Finding::Stray),
        ("def run():\n    'Like demo.scratch, but without import_module(name) or listdir(__file__).'\n", Finding::Stray),
        ("x = 1  # from . import scratch\nself.scratch = 'start from scratch'\n", Finding::Stray),
        ("importlib.import_module('.other', __package__)\n", Finding::Stray),
        ("x = '#'; from . import scratch\n", Finding::NewCode),
        ("from demo.scratch import *\n", Finding::NewCode),
        ("__all__ = ['scratch']\n", Finding::NewCode),
        ("importlib.import_module('demo.scr' 'atch')\n", Finding::NewCode),
        ("load = importlib.import_module\n", Finding::NewCode),
        ("from importlib import import_module as load\n", Finding::NewCode),
        ("__import__('demo', fromlist=names)\n", Finding::NewCode),
        ("os.system('python -m scratch')\n", Finding::NewCode),
        ("exec(f'from . import {name}')\n", Finding::NewCode),
        ("'from . import scratch'\nexec(__doc__)\n", Finding::NewCode),
        ("# scratch\nprint 'Python 2'\n", Finding::NewCode),
        ("# coding: utf-7\n# +AAo-from . import scratch\n", Finding::NewCode),
    ] {
        let loader = [("demo/loader.py", code)];
        let previous = Release::wheel("1.0", "", &loader, &[]);
        assert_eq!(Release::wheel("1.1", "", &loader, &[("demo/scratch.py", PAYLOAD)]).after(&previous), expected, "{code}");
    }
}

#[test]
fn only_a_parser_can_show_that_a_mention_loads_no_script() {
    for (path, code, expected) in [
        ("index.js", "// require('./scratch')\n/* require(name) */ const scratch = require('os');\n", Finding::Stray),
        ("index.js", "if (typeof require === 'function' && require.main === module) run();\n", Finding::Stray),
        ("index.mjs", "const require = createRequire(url);\nrequire('os');\n", Finding::Stray),
        ("index.ts", "/** See './scratch'. */\nexport const a: number = 1;\n", Finding::Stray),
        ("index.js", "const a = '//'; require('./scr\\x61tch');\n", Finding::NewCode),
        ("index.js", "export * from './scratch.js';\n", Finding::NewCode),
        ("index.js", "require (name);\n", Finding::NewCode),
        ("index.js", "names.map(require);\n", Finding::NewCode),
        ("index.mjs", "const load = createRequire(url);\n", Finding::NewCode),
        ("index.ts", "await import(`./${name}`);\n", Finding::NewCode),
        ("index.js", "// scratch\nfunction (\n", Finding::NewCode),
        ("index.js", "<!-- scratch\n", Finding::NewCode),
        ("index.coffee", "# scratch\n", Finding::NewCode),
    ] {
        let release = |version, added| Release::npm(version, r#""private": false"#, &[(path, code)], added);
        assert_eq!(release("1.1.0", &[("scratch.js", PAYLOAD)]).after(&release("1.0.0", &[])), expected, "{code}");
    }
}

#[test]
fn a_module_that_a_committed_package_hides_is_stray() {
    let package = ("demo/models/__init__.py", "x = 1\n");
    let module = ("demo/models.py", PAYLOAD);
    for (code, committed, added, expected) in [
        ("from . import models\nimportlib.import_module(name)\n", vec![package], vec![module], Finding::Stray),
        ("runpy.run_path(here / 'models.py')\n", vec![package], vec![module], Finding::NewCode),
        ("from . import models\n", vec![], vec![package, module], Finding::NewCode),
        ("from . import models\n", vec![module], vec![package], Finding::NewCode),
        // A directory without `__init__.py` hides nothing.
        ("from . import models\n", vec![("demo/models/a.py", "x = 1\n")], vec![module], Finding::NewCode),
    ] {
        let committed = [&committed[..], &[("demo/loader.py", code)]].concat();
        let previous = Release::wheel("1.0", "", &committed, &[]);
        assert_eq!(Release::wheel("1.1", "", &committed, &added).after(&previous), expected, "{code} {added:?}");
    }
}

#[test]
fn a_directory_that_no_cargo_target_reaches_is_stray() {
    let added = [("old/src/lib.rs", "mod parser;\n"), ("old/src/parser.rs", "fn other() {}\n"), ("old/main.rs", "fn main() {}\n")];
    for (settings, path, code, expected) in [
        ("[lib]\npath = 'src/lib.rs'", "src/a.rs", "mod parser;\n", Finding::Stray),
        // The manifest names a directory that the commit lacks, so the build may have written it.
        ("[lib]\npath = 'old/src/lib.rs'", "src/a.rs", "", Finding::MaybeGenerated),
        ("[[bin]]\nname = 'a'\npath = 'src/../old/main.rs'", "src/a.rs", "", Finding::MaybeGenerated),
        ("", "src/a.rs", "#[path = \"../old/src/parser.rs\"]\nmod a;\n", Finding::NewCode),
        ("", "src/a.rs", "include!(\"../old/main.rs\");\n", Finding::NewCode),
        ("", "build.rs", "mod old { mod src { mod parser; } }\n", Finding::NewCode),
        ("not TOML", "src/a.rs", "", Finding::NewCode),
    ] {
        let committed = [("src/lib.rs", "mod a;\n"), (path, code)];
        let previous = Release::cargo(settings, &committed, &[]);
        let release = Release::cargo(settings, &committed, &added);
        assert_eq!(release.after(&previous), expected, "{settings} {code}");
        let main = release.published.members.iter().find(|member| member.path == "old/main.rs").unwrap();
        let may_be_target = settings.contains("old/") || settings == "not TOML";
        assert_eq!(CargoPackaging.loading(&release.published, main) == crate::contents::Loading::Unknown, may_be_target, "{settings}");
    }
}

#[test]
fn the_one_changed_feature_among_two_thousand_is_found() {
    let manifest = |last: &str| {
        let features: Vec<_> = (1..2000).map(|number| format!("f{number} = ['f{}']", number - 1)).collect();
        format!("[package]\nname = 'demo'\n[features]\n{}\nf0 = ['{last}']\n", features.join("\n"))
    };
    let committed = manifest("std");
    for (last, expected) in [("std", &[][..]), ("insecure", &["features.f0"])] {
        // Cargo rewrites the manifest, so the published file is never the committed one.
        let published = package(&CargoPackaging, "demo.crate", &[("Cargo.toml", &format!("# generated\n{}", manifest(last)))]);
        let Release { packaging, published, tree } = Release::new(&CargoPackaging, published, &[("Cargo.toml", &committed)]);
        assert_eq!(published.members[0].fields().len(), 2000);
        let evidence = Evidence { packer: packaging, published: &published, tree: &tree, baselines: &[], rebuilt: None };
        let origins = FileOrigins::of(&evidence);
        assert_eq!(origins.open.iter().filter_map(|open| open.change.field.as_deref()).collect::<Vec<_>>(), expected);
        let origin = FileChecks::of(&evidence, &origins, Some("commit")).origin_of(&published.members[0]);
        assert_eq!(origin, if expected.is_empty() { FileOrigin::Manifest } else { FileOrigin::Edited });
        assert_eq!(Baseline::of(&published, &tree, packaging).adds(Effect::EntryPoint), !expected.is_empty());
    }
}

#[test]
fn a_script_in_a_wheel_matches_its_source_with_another_first_line() {
    let files = [
        ("a", "#!/usr/bin/env python -u\nrun()\n"),
        ("d.data/scripts/a", "#!python -u\nrun()\n"),
        ("d.data/scripts/b", "#!python\nother()\n"),
    ];
    let members = crate::testing::package(&crate::packaging::pypi::PythonPackaging, "demo.whl", &files).members;
    assert_eq!([1, 2].map(|place| members[place].is_stored_like(&members[0])), [true, false]);
}
