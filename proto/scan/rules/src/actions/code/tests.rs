//! Tables for the files that an action runs.
#![expect(clippy::unwrap_used, reason = "tests")]

use quorate_lockfile::actions::read_manifest;

use super::*;
use crate::git::EntryKind;
use crate::git::blob::blob_id;

/// Paths with their contents. The first is the manifest.
type Files<'a> = &'a [(&'a str, &'a str)];

const ROOT: (&str, &str) = ("action.yml", "runs: {using: node20, main: index.js}");
const DIST: (&str, &str) = ("action.yml", "runs: {using: node20, main: dist/index.js}");
const PLAIN: &str = "console.log('hello');";
const LINK: &str = "link";
const SUBMODULE: &str = "submodule";
const LACKING: &str = "lacking";

fn entries(files: Files<'_>) -> Vec<Entry> {
    let mut entries = Vec::new();
    for (path, text) in files {
        let kind = match *text {
            LINK => EntryKind::Link,
            SUBMODULE => EntryKind::Submodule,
            _ => EntryKind::File,
        };
        entries.push(Entry { kind, id: blob_id(format!("{path}{text}").as_bytes()), path: (*path).to_owned() });
    }
    entries
}

/// Returns the code of an action, and the paths of the files whose content was needed.
fn traced(files: Files<'_>, previous: Option<&ActionCode>) -> (ActionCode, Vec<String>) {
    let entries = entries(files);
    let definition = read_manifest(files[0].1.as_bytes());
    let mut blobs = Blobs::new();
    let mut read = Vec::new();
    loop {
        match ActionCode::of(CommittedAction::new(&entries, &entries[0], &definition).after(previous), &blobs) {
            Ok(code) => return (code, read),
            Err(ids) => {
                for id in ids {
                    let (path, text) = files[entries.iter().position(|entry| entry.id == id).unwrap()];
                    read.push(path.to_owned());
                    assert!(blobs.insert(id, (text != LACKING).then(|| text.into())).is_none(), "{path} is asked for twice");
                }
            }
        }
    }
}

/// Lists the generated files, and then the doubtful ones with a question mark.
fn unchecked(files: Files<'_>, previous: Option<Files<'_>>) -> String {
    let previous = previous.map(|files| traced(files, None).0);
    let code = traced(files, previous.as_ref()).0;
    let doubts: BTreeSet<_> = code.doubts.iter().map(|doubt| format!("{}?", doubt.path)).collect();
    code.generated.into_iter().map(|file| file.path).chain(doubts).collect::<Vec<_>>().join(" ")
}

fn composite(step: &str) -> String {
    format!("runs:\n  using: composite\n  steps:\n    - run: {step}\n      shell: bash\n")
}

#[test]
fn a_bundle_is_unchecked_with_its_output_directory_and_is_not_downloaded() {
    let manifest = ("save/action.yml", "runs: {using: node20, main: ../dist/save/index.js}");
    let others = ["dist/save/index.js", "dist/chunk.js", "dist/matcher.json", "dist/licenses.txt", "dist/index.js.map", "src/a.ts"];
    let files: Vec<_> = [manifest].into_iter().chain(others.map(|path| (path, PLAIN))).collect();
    let (code, read) = traced(&files, None);
    let paths = |files: &[Entry]| files.iter().map(|file| file.path.as_str()).collect::<Vec<_>>().join(" ");
    assert_eq!(paths(&code.generated), "dist/chunk.js dist/save/index.js");
    assert_eq!(paths(&code.runs), "dist/chunk.js dist/matcher.json dist/save/index.js save/action.yml");
    assert_eq!(code.entry_points, ["dist/save/index.js"]);
    assert_eq!(read, ["save/action.yml"]);
    assert!(code.can_be_rebuilt());
}

#[test]
fn only_parsed_source_is_checked() {
    let minified = format!("console.log('{}');", "a".repeat(2000));
    let long = format!("{PLAIN}\n").repeat(10_000);
    let table: [(Files<'_>, &str); 20] = [
        (&[ROOT, ("index.js", "require('fs'); require('./lib/a')"), ("lib/a.js", PLAIN), ("test/index.js", "eval(x)")], ""),
        (&[ROOT, ("index.js", PLAIN), ("package.json", r#"{"scripts": {"test": "node --test"}}"#)], ""),
        (&[ROOT, ("index.js", PLAIN), ("build.js", PLAIN), ("package.json", r#"{"scripts": {"build": "node build.js"}}"#)], "index.js"),
        (&[ROOT, ("index.js", PLAIN), ("package.json", r#"{"scripts": {"prepare": "ncc build a.js"}}"#)], "index.js"),
        (&[ROOT, ("index.js", PLAIN), ("package.json", "{")], "index.js"),
        (&[ROOT, ("index.js", &minified), ("12.index.js", &minified), ("eslint.config.js", PLAIN)], "12.index.js index.js"),
        (&[ROOT, ("index.js", &long)], "index.js"),
        (&[ROOT, ("index.js", "__nccwpck_require__(1)")], "index.js"),
        (&[ROOT, ("index.js", LACKING)], "index.js"),
        (&[ROOT, ("index.js", PLAIN), ("INDEX.js", &minified)], "INDEX.js"),
        (&[ROOT, ("index.js", "require('./dist/a.js')"), ("dist/a.js", PLAIN)], "dist/a.js"),
        (&[ROOT, ("index.js", "require('./lib/a')"), ("lib/a.js", &minified), ("lib/b.js", PLAIN)], "lib/a.js lib/b.js"),
        (&[ROOT, ("index.js", "require('a')"), ("node_modules/a/index.js", PLAIN)], "node_modules/a/index.js"),
        (&[ROOT, ("index.js", "require('#a')")], "index.js?"),
        (&[ROOT, ("index.js", "require(process.env.A)")], "index.js?"),
        (&[ROOT, ("index.js", "require('node:vm')")], "index.js?"),
        (&[ROOT, ("index.js", "// $Format:%B$")], "index.js?"),
        (&[ROOT, ("index.js", "function (")], "index.js?"),
        (&[ROOT, ("index.js", "require('./a.txt')"), ("a.txt", PLAIN)], "a.txt?"),
        (&[ROOT, ("index.js", "spawn(__dirname + '/run.sh')"), ("run.sh", "./tool"), ("tool", "\0ELF")], "tool?"),
    ];
    for (row, (files, expected)) in table.into_iter().enumerate() {
        assert_eq!(unchecked(files, None), expected, "row {row}");
    }
}

#[test]
fn what_the_tree_does_not_show_is_never_cleared() {
    let table: [(Files<'_>, &str); 9] = [
        (&[DIST], "action.yml?"),
        (&[DIST, ("dist", LINK)], "dist?"),
        (&[DIST, ("dist", SUBMODULE)], "dist?"),
        (&[DIST, ("dist/index.js", LINK)], "dist/index.js?"),
        (&[DIST, ("dist/index.js", PLAIN), ("node_modules", LINK)], "dist/index.js node_modules?"),
        (&[ROOT, ("index.js", PLAIN), ("action.yaml", DIST.1)], "action.yml?"),
        (&[ROOT, ("index.js", "require('./a')"), ("a/index.js", PLAIN), ("a/package.json", "{}")], "index.js?"),
        (&[("action.yml", "runs: {using: node20, main: ../index.js}"), ("index.js", PLAIN)], "action.yml?"),
        (&[("action.yml", "runs: {using: docker, image: Dockerfile}")], "action.yml?"),
    ];
    for (files, expected) in table {
        assert_eq!(unchecked(files, None), expected, "{files:?}");
        assert!(!traced(files, None).0.can_be_rebuilt());
    }
}

#[test]
fn a_bundle_does_not_become_source_by_losing_its_build() {
    let bundled: Files<'_> = &[DIST, ("dist/index.js", PLAIN)];
    let with_post = ("action.yml", "runs: {using: node20, main: dist/index.js, post: cleanup.js}");
    let hidden = composite("node $(find /home -name 'ind*')");
    let table: [(Files<'_>, &str); 4] = [
        (&[ROOT, ("index.js", PLAIN)], "index.js"),
        (&[("action.yml", "runs: {using: node20, main: src/a.js}"), ("src/a.js", PLAIN)], "src/a.js"),
        (&[with_post, ("dist/index.js", PLAIN), ("cleanup.js", PLAIN)], "cleanup.js dist/index.js"),
        (&[("action.yml", &hidden), ("dist/index.js", PLAIN)], "dist/index.js"),
    ];
    for (files, expected) in table {
        assert_eq!(unchecked(files, Some(bundled)), expected, "{files:?}");
    }
    let dependency = ("node_modules/a/index.js", PLAIN);
    let grown = [ROOT, ("index.js", "require('./b')"), ("b.js", PLAIN), dependency];
    assert_eq!(unchecked(&grown, Some(&[ROOT, ("index.js", PLAIN), dependency])), dependency.0, "new source beside dependencies is source");
}

#[test]
fn a_composite_action_is_checked_unless_it_may_run_a_bundle() {
    let table: [(&str, Files<'_>, &str); 5] = [
        ("node dist/index.js", &[("dist/index.js", PLAIN)], ""),
        ("$GITHUB_ACTION_PATH/run.sh", &[("run.sh", "echo hello")], ""),
        ("node ${{ github.action_path }}/dist/$NAME", &[("dist/index.js", PLAIN)], "dist/index.js"),
        ("$GITHUB_ACTION_PATH/run.sh", &[("run.sh", "node a.js"), ("a.js", "__webpack_require__(1)")], "a.js"),
        ("$GITHUB_ACTION_PATH/bin/tool-$RUNNER_OS", &[("bin/tool-Linux", "\0ELF")], "bin/tool-Linux?"),
    ];
    for (step, others, expected) in table {
        let manifest = composite(step);
        assert_eq!(unchecked(&[&[("action.yml", manifest.as_str())], others].concat(), None), expected, "{step}");
    }
}

#[test]
fn a_chain_of_imports_beyond_the_limit_is_unchecked() {
    let chain: Vec<_> = (0..20).map(|link| (format!("{link}.js"), format!("require('./{}')", link + 1))).collect();
    let mut files = vec![ROOT, ("index.js", "require('./0')")];
    files.extend(chain.iter().map(|(path, text)| (path.as_str(), text.as_str())));
    assert_eq!(unchecked(&files, None), "15.js?");
}

/// Returns whether a commit only adds build output, if it writes and removes these files of `base`.
fn is_only_output(base: Files<'_>, written: Files<'_>, removed: &str) -> bool {
    let is_kept = |path: &str| path != removed && written.iter().all(|file| file.0 != path);
    let mut files: Vec<_> = base.iter().filter(|file| is_kept(file.0)).chain(written).copied().collect();
    files.sort_by_key(|file| file.0 != "action.yml");
    let own = entries(&files);
    let earlier = entries(base);
    let changes = BranchChanges::of(&traced(&files, None).0, &own, &earlier);
    let all = own.iter().zip(&files).chain(earlier.iter().zip(base));
    let wanted = all.filter(|(entry, _)| changes.wanted().contains(&entry.id.as_str()));
    changes.is_only_output(&wanted.map(|(entry, file)| (entry.id.clone(), Some(file.1.into()))).collect())
}

#[test]
fn a_commit_outside_the_branches_may_only_add_build_output() {
    let package = ("package.json", r#"{"version": "1.0.0", "exports": {"a": "x", "b": "y"}}"#);
    let lock = ("package-lock.json", r#"{"version": "1.0.0", "packages": {"": {"version": "1.0.0"}, "a": {"version": "1.0.0"}}}"#);
    let others = ["src/a.js", "README.md", ".gitignore", "dist/old.js", "__tests__/a.js"].map(|path| (path, PLAIN));
    let base = [&[DIST, package, lock][..], &others].concat();
    let bundle = ("dist/index.js", PLAIN);
    let table = [
        ("dist/index.js.map", "new", true),
        ("dist/LICENSE", "new", true),
        ("node_modules/a/index.js", "new", true),
        ("README.md", "new", true),
        (".gitignore", "new", true),
        ("dist/package.json", r#"{"type": "module"}"#, true),
        ("package.json", r#"{"version":"1.1.0","exports":{"a":"x","b":"y"}}"#, true),
        ("package-lock.json", r#"{"version": "1.1.0", "packages": {"": {"version": "1.1.0"}, "a": {"version": "1.0.0"}}}"#, true),
        ("package-lock.json", r#"{"version": "1.1.0", "packages": {"": {"version": "1.1.0"}, "a": {"version": "1.1.0"}}}"#, false),
        ("package.json", r#"{"version": "1.1.0", "exports": {"b": "y", "a": "x"}}"#, false),
        ("package.json", r#"{"version": "1.1.0-';run()//", "exports": {"a": "x", "b": "y"}}"#, false),
        ("package.json", "{", false),
        ("dist/package.json", r#"{"main": "other.js"}"#, false),
        ("dist/settings.json", "{}", false),
        ("action.yml", "runs: {using: node20, main: dist/index.js, post: dist/old.js}", false),
        ("src/a.js", "new", false),
        ("src/changelog", "new", false),
        ("version.txt", "new", false),
        (".npmrc", "new", false),
        ("README.md", LINK, false),
    ];
    for (path, text, expected) in table {
        assert_eq!(is_only_output(&base, &[bundle, (path, text)], ""), expected, "{path}: {text}");
    }
    for (path, expected) in [("README.md", true), ("dist/old.js", true), ("__tests__/a.js", true), (lock.0, false), ("src/a.js", false)] {
        assert_eq!(is_only_output(&base, &[bundle], path), expected, "without {path}");
    }
    assert!(!is_only_output(&[ROOT, ("index.js", PLAIN)], &[("index.js", "run();")], ""));
    assert!(!is_only_output(&[ROOT, ("index.js", "require('./a.md');"), ("a.md", PLAIN)], &[("a.md", "run();")], ""));
}
