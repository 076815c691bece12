//! Tells inert data and machine code from other contents. Does no I/O.

use memchr::memmem;
use quorate_proto::machine_code::MachineCode;

pub use crate::origins::version_stamp::is_stamped;

/// How far the name of a file may stand behind the words that load it, in bytes.
const LOADED_BYTES_MAX: usize = 256;
/// Extensions of inert data. Everything else is code: JSON and YAML, too, steer programs.
const INERT: [&str; 12] = ["md", "markdown", "rst", "adoc", "txt", "map", "png", "jpg", "jpeg", "gif", "ico", "webp"];
/// Extensions of the files that editors, compilers and file managers leave in a publisher's folder.
const LEFT_BEHIND: [&str; 7] = ["log", "tsbuildinfo", "iml", "swp", "ds_store", "eslintcache", "coverage"];
/// Beginnings of the names of inert files without an extension.
const DOCUMENTS: [&str; 8] = ["readme", "license", "licence", "copying", "notice", "authors", "changelog", "changes"];
/// Parts of the paths of text files that build tools act on.
const ACTED_ON: [&str; 5] = ["req", "dep", "constraint", "cmake", "entry_points"];
const COMPILED: [&str; 7] = ["so", "pyd", "dll", "dylib", "node", "exe", "wasm"];
const COMPILABLE: [&str; 11] = ["c", "cc", "cpp", "cxx", "pyx", "rs", "go", "zig", "f", "f90", "cu"];
/// Extensions of files that steer a build.
const BUILD_EXTENSIONS: [&str; 15] =
    ["toml", "cfg", "in", "lock", "lockb", "yml", "yaml", "gradle", "kts", "cmake", "mk", "sh", "gyp", "mod", "sum"];
/// Parts of the paths of further such files, in lower case.
const BUILD_NAMES: [&str; 19] = [
    "package.json",
    "package-lock.",
    "shrinkwrap",
    "pom.xml",
    "setup.py",
    "makefile",
    "justfile",
    "dockerfile",
    "cmakelists",
    "gradle",
    "tsconfig",
    ".config.",
    "requirements",
    "/build.",
    "/build_",
    "_build.",
    ".build",
    "/scripts/",
    "/.",
];
/// Extensions of backups, patches, notes, reports and scripts for a shell. No loader takes them.
const LEFTOVERS: [&str; 21] = [
    "bk",
    "bak",
    "orig",
    "rej",
    "old",
    "tmp",
    "swo",
    "patch",
    "diff",
    "sh",
    "bat",
    "ps1",
    "org",
    "out",
    "err",
    "info",
    "lcov",
    "prof",
    "cpuprofile",
    "heapsnapshot",
    "code-workspace",
];
/// Extensions of files that only a program of the package itself can load.
const RESOURCES: [&str; 18] =
    ["html", "css", "csv", "svg", "pdf", "docx", "xlsx", "mp4", "sql", "db", "sqlite", "ipynb", "snap", "lock", "zip", "tar", "gz", "tgz"];
/// Beginnings of the names of files and folders that only the tools of a package's own developers read.
const OF_DEVELOPERS: [&str; 24] = [
    ".circleci",
    ".claude",
    ".cursor",
    ".dockerignore",
    ".editorconfig",
    ".env",
    ".eslint",
    ".git",
    ".husky",
    ".hypothesis",
    ".idea",
    ".mypy_cache",
    ".node-version",
    ".nvmrc",
    ".nyc",
    ".pre-commit",
    ".prettier",
    ".pytest_cache",
    ".python-version",
    ".ruff_cache",
    ".tool-versions",
    ".travis",
    ".turbo",
    ".vscode",
];

/// The last part of a path.
pub fn file_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or_default()
}

/// The extension of a path; empty if it has none.
pub fn extension(path: &str) -> &str {
    file_name(path).rsplit_once('.').map_or("", |(_, extension)| extension)
}

/// A file's name without its extensions. A nested Java class has that of its outer class.
pub(crate) fn stem(path: &str) -> &str {
    let stem = file_name(path).split(['.', '$']).next().unwrap_or_default();
    // Kotlin compiles the functions of `A.kt` to `AKt.class`.
    stem.strip_suffix("Kt").filter(|_| extension(path) == "class").unwrap_or(stem)
}

/// The name under which Python or Node.js imports the file at this path. `a.js` and `a/index.js` have the same one.
pub(crate) fn module_name(path: &str) -> Option<&str> {
    let stem = match extension(path) {
        "" => path,
        "py" | "js" | "json" | "node" => path.rsplit_once('.')?.0,
        // Such a name may have the interpreter in it, as `a.cpython-312-darwin.so` does.
        "so" | "pyd" => &path[..path.len() - file_name(path).len() + file_name(path).find('.')?],
        _ => return None,
    };
    Some(stem.strip_suffix("/__init__").or(stem.strip_suffix("/index")).unwrap_or(stem))
}

/// Whether a member is inert data.
pub fn is_inert(path: &str, content: &[u8]) -> bool {
    let path = path.to_ascii_lowercase();
    let is_named_so = match extension(&path) {
        "" => DOCUMENTS.iter().any(|name| file_name(&path).starts_with(name)),
        "txt" => !ACTED_ON.iter().any(|part| file_name(&path).contains(part)) && !path.contains("requirements/"),
        extension => INERT.contains(&extension) || LEFT_BEHIND.contains(&extension),
    };
    is_named_so && !content.starts_with(b"#!") && !is_compiled(&path, content)
}

/// The names of the files that a module has run as code, whatever their extensions are.
pub(crate) fn loaded_as_code<'a>(path: &str, content: &'a [u8]) -> impl Iterator<Item = &'a str> + use<'a> {
    let loaders: &[&str] = match extension(path) {
        "rs" => &["include!(", "#[path"],
        "js" | "cjs" => &["require("],
        _ => &[],
    };
    let ends = loaders.iter().flat_map(move |loader| memmem::find_iter(content, loader.as_bytes()).map(move |at| at + loader.len()));
    ends.filter_map(move |end| {
        let arguments = content[end..].iter().take(LOADED_BYTES_MAX).take_while(|byte| !b")]".contains(byte)).count();
        let quoted = content[end..end + arguments].split(|byte| b"\"'`".contains(byte)).nth(1)?;
        Some(file_name(std::str::from_utf8(quoted).ok()?))
    })
}

/// The folder of the package that npm has bundled a member with, with a slash at its end.
pub(crate) fn bundled_folder(path: &str) -> Option<&str> {
    let inner = path.rsplit_once("node_modules/")?.1;
    let name_end = inner.match_indices('/').nth(usize::from(inner.starts_with('@')))?.0;
    Some(&path[..=path.len() - inner.len() + name_end])
}

/// Whether a member is machine code. A script stays a script, whatever it begins with.
pub fn is_compiled(path: &str, content: &[u8]) -> bool {
    COMPILED.contains(&extension(path)) || (MachineCode::of(content).is_some() && content.contains(&0))
}

/// The same without Java classes, which begin as some programs for macOS do.
pub(crate) fn is_machine_code(path: &str, content: &[u8]) -> bool {
    is_compiled(path, content) && extension(path) != "class"
}

/// Whether a file of a repository steers its builds: a manifest, lock file, workflow, or a tool's script or settings.
pub fn is_build_file(path: &str) -> bool {
    let path = format!("/{}", path.to_ascii_lowercase());
    BUILD_EXTENSIONS.contains(&extension(&path)) || BUILD_NAMES.iter().any(|part| path.contains(part))
}

/// Whether a file pins the versions of dependencies.
pub(crate) fn is_lock_file(path: &str) -> bool {
    ["lock", "shrinkwrap", "requirements", "constraints", "go.sum"].iter().any(|part| path.contains(part))
}

/// Whether a file is a backup, a patch, a note, a report or a script for a shell.
pub(crate) fn is_leftover(path: &str) -> bool {
    let is_report = ["coverage.xml", "junit.xml"].contains(&path);
    let is_note = file_name(path).bytes().all(|byte| byte.is_ascii_uppercase() || byte == b'_');
    LEFTOVERS.contains(&extension(path)) || path.ends_with('~') || is_report || (is_note && !path.contains('/'))
}

/// Whether the installers and loaders of Python, Node.js and Rust leave such a file alone. Tools read their settings at the top.
pub(crate) fn is_resource(path: &str) -> bool {
    let is_setting = ["json", "yml", "yaml", "toml", "ini", "cfg", "xml"].contains(&extension(path));
    let is_hidden = path.split('/').any(|part| part.starts_with('.'));
    let is_inner_setting = is_setting && path.contains('/') && !is_hidden;
    is_leftover(path) || is_of_developers(path) || RESOURCES.contains(&extension(path)) || is_inner_setting
}

/// Whether only the tools of a package's own developers read a file: their settings, or their hidden state such as `.sass-cache`.
pub(crate) fn is_of_developers(path: &str) -> bool {
    let top = path.split('/').next().unwrap_or_default();
    let is_state = top.starts_with('.') && ["cache", "history", "metadata"].iter().any(|ending| top.ends_with(ending));
    // Git itself runs the programs that `.git/config` names.
    is_state || (OF_DEVELOPERS.iter().any(|name| top.starts_with(name)) && top != ".git")
}

/// For the start-up file that setuptools writes for a namespace package: its name up to the version of Python.
pub(crate) fn namespace_of(path: &str) -> Option<&str> {
    Some(path.strip_suffix("-nspkg.pth")?.rsplit_once("-py")?.0)
}

/// Whether a compiler makes machine code of such a source file.
pub fn is_compilable(path: &str) -> bool {
    COMPILABLE.contains(&extension(path))
}

/// Whether a package's name has an operating system and a processor in it, as `demo-linux-x64` does.
pub fn names_a_platform(name: &str) -> bool {
    let systems = ["linux", "darwin", "macos", "win32", "windows", "android", "bsd", "wasi", "sunos", "aix", "openharmony"];
    let processors = ["64", "arm", "ia32", "x86", "s390", "wasm32", "universal"];
    systems.iter().any(|word| name.contains(word)) && processors.iter().any(|word| name.contains(word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_loader_of_code_makes_a_document_run() {
        let loaded = |path, text: &'static str| loaded_as_code(path, text.as_bytes()).collect::<Vec<_>>();
        let rust = r#"include!("data/table.txt"); #[path = "notes.md"] mod a; include_str!("../README.md"); include!(x); "a.txt""#;
        assert_eq!(loaded("src/lib.rs", rust), ["table.txt", "notes.md"]);
        assert_eq!(loaded("index.js", "require('./a.txt'); readFileSync('b.txt')"), ["a.txt"]);
    }

    #[test]
    fn a_bundled_member_belongs_to_the_innermost_package() {
        assert_eq!(bundled_folder("node_modules/a/lib/x.js"), Some("node_modules/a/"));
        assert_eq!(bundled_folder("node_modules/a/node_modules/@s/b/x.js"), Some("node_modules/a/node_modules/@s/b/"));
        assert_eq!([bundled_folder("node_modules/x.js"), bundled_folder("lib/a/x.js")], [None, None]);
    }

    #[test]
    fn programs_and_libraries_of_aix_are_machine_code_under_any_name() {
        for content in [&b"\x01\xf7\0\x03"[..], b"\x01\xdf\0\x04", b"<bigaf>\n\0"] {
            assert!(is_machine_code("bin/tool", content) && !is_inert("logo.png", content), "{content:?}");
        }
        assert!(!is_machine_code("notes.txt", b"<bigaf>\nbegins an archive"));
    }

    #[test]
    fn inert_data_is_a_short_list() {
        for path in ["README.md", "docs/a.RST", "LICENSE-MIT", "logo.png", "notes.txt", "lib/.DS_Store", "yarn-error.log"] {
            assert!(is_inert(path, b"text") && !is_inert(path, b"#!/bin/sh") && !is_inert(path, b"\x7fELF\0"), "{path}");
        }
        for path in ["a.json", "readme.js", "requirements.txt", "requirements/base.txt", "CMakeLists.txt", "run", "a.pickle"] {
            assert!(!is_inert(path, b"text"), "{path}");
        }
    }
}
