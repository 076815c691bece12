//! Classifies files by name and content, for example as inert data, machine code or build files. Does no I/O.

use memchr::memmem;
use quorate_proto::machine_code::MachineCode;

pub use super::version_stamp::is_stamped;

/// How many bytes after a call such as `require(` are searched for the name of the loaded file.
const LOADED_BYTES_MAX: usize = 256;
/// The extensions of inert data. Other files count as code, including JSON and YAML, because they can control what programs do.
const INERT: [&str; 12] = ["md", "markdown", "rst", "adoc", "txt", "map", "png", "jpg", "jpeg", "gif", "ico", "webp"];
/// The extensions of files that editors, compilers and file managers leave in a publisher's directory.
const LEFT_BEHIND: [&str; 7] = ["log", "tsbuildinfo", "iml", "swp", "ds_store", "eslintcache", "coverage"];
/// The name prefixes of inert files that have no extension.
const DOCUMENTS: [&str; 8] = ["readme", "license", "licence", "copying", "notice", "authors", "changelog", "changes"];
/// Substrings that mark a `.txt` file as an input of build tools, as in `requirements.txt` or `CMakeLists.txt`.
const ACTED_ON: [&str; 5] = ["req", "dep", "constraint", "cmake", "entry_points"];
const COMPILED: [&str; 7] = ["so", "pyd", "dll", "dylib", "node", "exe", "wasm"];
const COMPILABLE: [&str; 11] = ["c", "cc", "cpp", "cxx", "pyx", "rs", "go", "zig", "f", "f90", "cu"];
/// The extensions of files that control a build.
const BUILD_EXTENSIONS: [&str; 15] =
    ["toml", "cfg", "in", "lock", "lockb", "yml", "yaml", "gradle", "kts", "cmake", "mk", "sh", "gyp", "mod", "sum"];
/// Lower-case path substrings that identify build files which `BUILD_EXTENSIONS` does not cover.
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
/// The extensions of backups, patches, notes, reports and shell scripts. No module loader loads these files.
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
/// The extensions of settings files.
const SETTINGS: [&str; 7] = ["json", "yml", "yaml", "toml", "ini", "cfg", "xml"];
/// The extensions of files that only the package's own code can load.
const RESOURCES: [&str; 19] = [
    "html", "css", "csv", "svg", "pdf", "docx", "xlsx", "mp4", "sql", "db", "sqlite", "ipynb", "snap", "lock", "nix", "zip", "tar", "gz",
    "tgz",
];
/// The hidden directories in which tools find settings while a package is built.
const OF_BUILD_TOOLS: [&str; 6] = [".cargo", ".config", ".git", ".gradle", ".mvn", ".yarn"];
/// The name prefixes of files and directories that only the development tools of a package's maintainers read.
const OF_DEVELOPERS: [&str; 25] = [
    ".circleci",
    ".claude",
    ".cursor",
    ".devcontainer",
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

/// Returns the last component of a path.
pub fn file_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or_default()
}

/// Returns the directory that contains `path`. The root is the empty path.
pub(crate) fn parent(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(directory, _)| directory)
}

/// Joins the components of a path, and resolves `.` and `..`. Returns `None` if the path leaves the root.
pub(crate) fn resolved<'p>(components: impl Iterator<Item = &'p str>) -> Option<String> {
    let mut parts = Vec::new();
    for part in components {
        match part {
            "" | "." => {}
            ".." => parts.truncate(parts.len().checked_sub(1)?),
            _ => parts.push(part),
        }
    }
    Some(parts.join("/"))
}

/// Returns the extension of a path, or an empty string if it has none.
pub fn extension(path: &str) -> &str {
    file_name(path).rsplit_once('.').map_or("", |(_, extension)| extension)
}

/// Returns a file's name without any extensions. For a nested Java class such as `A$B.class`, returns the outer class's name.
pub(crate) fn stem(path: &str) -> &str {
    let stem = file_name(path).split(['.', '$']).next().unwrap_or_default();
    // Kotlin compiles the functions of `A.kt` to `AKt.class`.
    stem.strip_suffix("Kt").filter(|_| extension(path) == "class").unwrap_or(stem)
}

/// Returns the name under which Python or Node.js imports the file at `path`. For example, both `a.js` and `a/index.js` give `a`.
pub(crate) fn module_name(path: &str) -> Option<&str> {
    let stem = match extension(path) {
        "" => path,
        "py" | "js" | "json" | "node" => path.rsplit_once('.')?.0,
        // The name of a compiled module may include the interpreter and platform, as in `a.cpython-312-darwin.so`.
        "so" | "pyd" => &path[..path.len() - file_name(path).len() + file_name(path).find('.')?],
        _ => return None,
    };
    Some(stem.strip_suffix("/__init__").or(stem.strip_suffix("/index")).unwrap_or(stem))
}

/// Returns whether a file is inert data, such as documentation or an image. A file with a shebang or with machine code is never inert.
pub fn is_inert(path: &str, content: &[u8]) -> bool {
    let path = path.to_ascii_lowercase();
    let is_named_so = match extension(&path) {
        "" => is_named_as_document(&path),
        "txt" => !ACTED_ON.iter().any(|part| file_name(&path).contains(part)) && !path.contains("requirements/"),
        extension => INERT.contains(&extension) || LEFT_BEHIND.contains(&extension),
    };
    is_named_so && !content.starts_with(b"#!") && !is_compiled(&path, content)
}

/// Returns whether a file's name begins like that of a readme, a licence or a changelog.
pub(crate) fn is_named_as_document(path: &str) -> bool {
    let name = file_name(path).to_ascii_lowercase();
    DOCUMENTS.iter().any(|start| name.starts_with(start))
}

/// Returns the names of the files that a Rust or JavaScript module loads as code, whatever their extension.
///
/// For example, `require('./a.txt')` gives `a.txt`.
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

/// Returns the directory of the bundled npm dependency that contains `path`, such as `node_modules/a/`, with a trailing slash.
pub(crate) fn bundled_folder(path: &str) -> Option<&str> {
    let inner = path.rsplit_once("node_modules/")?.1;
    let name_end = inner.match_indices('/').nth(usize::from(inner.starts_with('@')))?.0;
    Some(&path[..=path.len() - inner.len() + name_end])
}

/// Returns whether a file is compiled code, judging by its extension or its magic number.
///
/// A magic number counts only if the file also has a NUL byte, so that a script cannot pose as a binary by its first bytes.
pub fn is_compiled(path: &str, content: &[u8]) -> bool {
    COMPILED.contains(&extension(path)) || (MachineCode::of(content).is_some() && content.contains(&0))
}

/// Returns whether a file is compiled code other than a Java class. Java classes share their magic number with some macOS programs.
pub(crate) fn is_machine_code(path: &str, content: &[u8]) -> bool {
    is_compiled(path, content) && extension(path) != "class"
}

/// Returns whether a file in a repository controls the build: a manifest, a lock file, a workflow, or a build tool's script or settings.
pub fn is_build_file(path: &str) -> bool {
    let path = format!("/{}", path.to_ascii_lowercase());
    BUILD_EXTENSIONS.contains(&extension(&path)) || BUILD_NAMES.iter().any(|part| path.contains(part))
}

/// Returns whether a file pins the versions of dependencies.
pub(crate) fn is_lock_file(path: &str) -> bool {
    ["lock", "shrinkwrap", "requirements", "constraints", "go.sum"].iter().any(|part| path.contains(part))
}

/// Returns whether a file is a backup, a patch, a note, a report or a shell script.
pub(crate) fn is_leftover(path: &str) -> bool {
    let is_report = ["coverage.xml", "junit.xml"].contains(&path);
    let is_note = file_name(path).bytes().all(|byte| byte.is_ascii_uppercase() || byte == b'_');
    LEFTOVERS.contains(&extension(path)) || path.ends_with('~') || is_report || (is_note && !path.contains('/'))
}

/// Returns whether a file holds settings or lists in a format that cannot run anything by itself, such as JSON or TOML.
pub(crate) fn is_settings(path: &str) -> bool {
    let is_hidden_list = file_name(path).starts_with('.') && file_name(path).ends_with("ignore");
    SETTINGS.contains(&extension(path)) || matches!(file_name(path), "MANIFEST.in" | ".gitattributes" | ".editorconfig") || is_hidden_list
}

/// Returns whether the installers and loaders of Python, Node.js and Rust ignore this file.
///
/// A settings file such as `a.json` qualifies only in a subdirectory, because tools read their settings from the package's root.
pub(crate) fn is_resource(path: &str) -> bool {
    let is_setting = SETTINGS.contains(&extension(path));
    let is_of_build_tool = file_name(path).starts_with('.') || path.split('/').any(|part| OF_BUILD_TOOLS.contains(&part));
    let is_inner_setting = is_setting && path.contains('/') && !is_of_build_tool;
    is_leftover(path) || is_of_developers(path) || RESOURCES.contains(&extension(path)) || is_inner_setting
}

/// Returns whether this file is only for the maintainers' development tools: their settings, or a cache such as `.sass-cache`.
pub(crate) fn is_of_developers(path: &str) -> bool {
    let top = path.split('/').next().unwrap_or_default();
    let is_state = top.starts_with('.') && ["cache", "history", "metadata"].iter().any(|ending| top.ends_with(ending));
    // `.git` is excluded, because git runs the programs that `.git/config` names.
    is_state || (OF_DEVELOPERS.iter().any(|name| top.starts_with(name)) && top != ".git")
}

/// Returns whether a file has settings for a development tool. Any other data may be what a package's users import.
pub(crate) fn is_for_a_tool(path: &str, content: &[u8]) -> bool {
    let names = ["biome.", "codecov.", "lerna.", "renovate.", "tsconfig.build.", "tsconfig.eslint.", "tsconfig.test.", "typedoc."];
    let is_known = names.iter().any(|start| path.starts_with(start)) || (path.starts_with("tsconfig.") && names_no_module(content));
    is_settings(path) && (is_of_developers(path) || (is_known && !path.contains('/')))
}

/// Returns whether a `tsconfig` file cannot decide what runs. Some runtimes obey that of a dependency, and users may extend it.
fn names_no_module(content: &[u8]) -> bool {
    // The text is searched, because parsers disagree about comments and repeated keys. An escape or UTF-16 could hide a key.
    let keys = ["baseurl", "conditions", "extends", "jsx", "paths", "plugin", "references", "rootdirs", "suffixes", "ts-node", "\\", "\0"];
    let text = String::from_utf8_lossy(content).to_lowercase();
    text.contains('{') && !keys.iter().any(|key| text.contains(key))
}

/// If `path` is the `.pth` file that setuptools writes for a namespace package, returns the part before the Python version.
///
/// For example, `demo-1.0-py3.12-nspkg.pth` gives `demo-1.0`.
pub(crate) fn namespace_of(path: &str) -> Option<&str> {
    Some(path.strip_suffix("-nspkg.pth")?.rsplit_once("-py")?.0)
}

/// Returns whether `path` is a source file that is compiled to machine code, such as a C or Rust file.
pub fn is_compilable(path: &str) -> bool {
    COMPILABLE.contains(&extension(path))
}

/// Returns whether a package name contains both an operating system and a processor architecture, as `demo-linux-x64` does.
pub fn names_a_platform(name: &str) -> bool {
    let systems = ["linux", "darwin", "macos", "win32", "windows", "android", "bsd", "wasi", "sunos", "aix", "openharmony"];
    let processors = ["64", "arm", "ia32", "x86", "s390", "wasm32", "universal"];
    systems.iter().any(|word| name.contains(word)) && processors.iter().any(|word| name.contains(word))
}

/// Returns the path below `site-packages` at which a file of a Python package is installed.
///
/// Installers move the contents of a few directories, such as `demo-1.0.data/purelib`, to the top level.
pub(crate) fn installed_path(path: &str) -> &str {
    let moved = [".data/purelib/", ".data/platlib/", "/site-packages/"].iter().find_map(|folder| path.split_once(folder));
    moved.map_or(path, |(_, inside)| inside)
}

/// Returns whether a file has a name under which builds state the version. Any other module could be disabled by replacing it with constants.
pub(crate) fn is_named_for_the_version(path: &str) -> bool {
    let name = stem(path).to_ascii_lowercase().replace(['_', '-'], "");
    matches!(name.as_str(), "about" | "packageversion" | "pkgversion" | "version" | "versioninfo")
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
