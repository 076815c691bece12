//! Tests which files of a package cannot run, and builds packages in memory for other tests.
#![expect(clippy::unwrap_used, reason = "tests")]

use std::io::{Cursor, Write as _};

use super::*;
use crate::packaging::cargo::CargoPackaging;
use crate::packaging::npm::NpmPackaging;
use crate::packaging::pypi::PythonPackaging;

/// Packs `files` as version 1.0.0 of a package whose file name is `name`.
pub(crate) fn package(packaging: &dyn PackagingRules, name: &str, files: &[(&str, &str)]) -> Contents {
    let bytes = if packaging.has_top_folder(name) {
        let mut tar = tar::Builder::new(flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast()));
        for (path, text) in files {
            let mut header = tar::Header::new_ustar();
            header.set_size(text.len() as u64);
            header.set_mode(0o644);
            tar.append_data(&mut header, format!("package/{path}"), text.as_bytes()).unwrap();
        }
        tar.into_inner().unwrap().finish().unwrap()
    } else {
        let mut zip = zip::ZipWriter::new(Cursor::new(Vec::new()));
        for (path, text) in files {
            zip.start_file(*path, zip::write::SimpleFileOptions::default()).unwrap();
            zip.write_all(text.as_bytes()).unwrap();
        }
        zip.finish().unwrap().into_inner()
    };
    Contents::of(&bytes, name, "1.0.0", packaging)
}

fn inert_paths(package: &Contents) -> Vec<&str> {
    let mut paths: Vec<_> = package.inert_files().into_iter().map(|place| package.members[place].path.as_str()).collect();
    paths.sort_unstable();
    paths
}

#[test]
fn declarations_maps_and_documents_cannot_run() {
    let manifest = r#"{ "main": "a.js", "types": "a.d.ts", "scripts": { "test": "node README.md" },
        "exports": { ".": { "types": "./a.d.ts", "default": "./a.js" }, "./*": "./*.d.ts" } }"#;
    let code = "// See LICENSE.\n/** @type {import('./a.d.ts')} */\nlist.map(require('./package.json'));\n//# sourceMappingURL=a.js.map\n";
    let files = [
        ("package.json", manifest),
        ("a.js", code),
        ("tsconfig.json", r#"{ "files": ["a.d.ts"] }"#),
        ("a.d.ts", "export const a: 1;\n"),
        ("a.js.map", "{}"),
        ("a.js.flow", ""),
        ("LICENSE", ""),
        ("README.md", ""),
        ("run.d.ts", "#!/usr/bin/env node\n"),
        ("esm/package.json", r#"{ "type": "module", "sideEffects": false }"#),
        ("other/package.json", r#"{ "type": "module", "main": "../a.js" }"#),
    ];
    let expected = ["LICENSE", "README.md", "a.d.ts", "a.js.flow", "a.js.map", "esm/package.json"];
    assert_eq!(inert_paths(&package(&NpmPackaging, "demo.tgz", &files)), expected);
}

#[test]
fn a_file_that_a_script_or_a_manifest_loads_can_run() {
    for (path, content, loaded) in [
        ("package.json", r#"{ "main": "a.d.ts" }"#, "a.d.ts"),
        ("package.json", r#"{ "bin": { "a": "./a.d.ts" } }"#, "a.d.ts"),
        ("package.json", r#"{ "exports": { "types": "./b.d.ts", "require": "./a.d.ts" } }"#, "a.d.ts"),
        ("package.json", r#"{ "scripts": { "postinstall": "node a.d.ts" } }"#, "a.d.ts"),
        ("package.json", r#"{ "scripts": { "postinstall": "cat docs/* | sh" } }"#, "docs/a.md"),
        ("lib/package.json", r#"{ "main": "../a.js.map" }"#, "a.js.map"),
        ("a.js", "require('./a.d.ts');", "a.d.ts"),
        ("a.mjs", "import './A.d.ts';", "a.d.ts"),
        ("a.ts", "import './a.d';", "a.d.ts"),
        ("a.mjs", "await import('./my notes.txt');", "my notes.txt"),
        ("a.js", "require(join(__dirname, 'notes.txt'));", "notes.txt"),
        ("a.js", "eval(readFileSync('LICENSE', 'utf8'));", "LICENSE"),
        ("a.js", "Function(readFileSync(name + '.txt'))();", "notes.txt"),
        ("a.js", "// './notes.txt'\nfunction (", "notes.txt"),
        ("a.py", "exec(open('notes.txt').read())", "notes.txt"),
        ("a.sh", ". notes.txt", "notes.txt"),
        ("a.js", "require(`./NOTES.${kind}`);", "NOTES.md"),
        ("a.js", "require('loader')(__dirname + '/jobs');", "jobs/README.md"),
        ("a.py", "attach_stub(__name__, __file__)", "a.pyi"),
        ("a.js", "require(__filename + '.m' + 'ap');", "a.js.map"),
        ("a.py", "for name in os.listdir(here): exec(open(name).read())", "conf/README.md"),
        ("a.js", "run(readFileSync('worker.txt'));", "worker.txt"),
        ("a.js", "for (const name of readdirSync(__dirname + '/rules')) require('./rules/' + name);", "rules/notes.md"),
    ] {
        let package = package(&NpmPackaging, "demo.tgz", &[(path, content), (loaded, "text")]);
        assert_eq!(inert_paths(&package), [""; 0], "{content}");
    }
    let chain = [("a.js", "require('./a.txt');"), ("a.txt", "require('./b.md');"), ("b.md", ""), ("c.md", "")];
    assert_eq!(inert_paths(&package(&NpmPackaging, "demo.tgz", &chain)), ["c.md"]);
}

#[test]
fn a_file_that_leaves_the_metadata_directory_is_not_metadata() {
    let files = ["demo.dist-info/a.json", "demo.dist-info/../demo/a.json", r"demo.dist-info/..\demo\a.json"].map(|path| (path, "{}"));
    let wheel = package(&PythonPackaging, "demo-1.0.0-py3-none-any.whl", &files);
    let metadata = wheel.members.iter().filter(|member| member.role == Role::Metadata);
    assert_eq!(metadata.map(|member| &member.path).collect::<Vec<_>>(), ["demo.dist-info/a.json"]);
}

#[test]
fn a_document_of_a_crate_can_run_if_it_is_mentioned_or_there_is_a_build_script() {
    let files = [("src/lib.rs", r#"#![no_std] #[cfg_attr(all(), path = "../NOTES.md")] mod a;"#), ("README.md", ""), ("NOTES.md", "")];
    assert_eq!(inert_paths(&package(&CargoPackaging, "demo.crate", &files)), ["README.md"]);
    let with_script = [&files[..], &[("build.rs", "fn main() {}")]].concat();
    assert_eq!(inert_paths(&package(&CargoPackaging, "demo.crate", &with_script)), [""; 0]);
}

#[test]
fn the_output_of_cython_cannot_run_in_a_wheel_unless_code_names_it() {
    let files = [
        ("demo/__init__.py", "load(sources=['named.c'])\n"),
        ("demo/__init__.pyi", ""),
        ("demo/fast.cpython-312-darwin.so", "demo/fast.cpp"),
        ("demo/fast.cpp", "int translated;"),
        ("demo/marked.c", "/* Generated by Cython 3.0 */"),
        ("demo/named.c", "/* Generated by Cython 3.0 */"),
        ("demo/written.c", "int by_hand;"),
    ];
    let wheel = package(&PythonPackaging, "demo-1.0.0-py3-none-any.whl", &files);
    assert_eq!(inert_paths(&wheel), ["demo/__init__.pyi", "demo/fast.cpp", "demo/marked.c"]);
    assert_eq!(inert_paths(&package(&PythonPackaging, "demo-1.0.0.tar.gz", &files)), ["demo/__init__.pyi"]);
}
