//! Recognizes build output and build scripts by name and content. Each pattern here can only make a file unchecked.

use std::collections::BTreeMap;

use memchr::memmem;
use serde::Deserialize;

use super::tree::directories;
use crate::contents::file_kinds::{extension, file_name, is_compiled, is_inert};
use crate::contents::words;
use crate::git::{Entry, EntryKind};
use crate::syntax::is_declarations_only;

pub(super) const MODULES: &str = "node_modules";
/// The size of the largest file that counts as written by hand, in bytes.
const SOURCE_BYTES_MAX: usize = 128 << 10;
/// The longest line in a file that counts as written by hand, in bytes.
const LINE_BYTES_MAX: usize = 1000;

const OUTPUT_DIRECTORIES: [&str; 8] = ["dist", "build", "out", "output", "bundle", "bundled", "compiled", "generated"];
const SCRIPTS: [&str; 12] = ["sh", "bash", "zsh", "ps1", "psm1", "bat", "cmd", "py", "rb", "pl", "ts", "mts"];
/// The extensions of packed code that [`is_compiled`] does not know.
const PACKED: [&str; 7] = ["jar", "pyc", "pyz", "whl", "zip", "tgz", "gz"];
/// Text that bundlers and compilers write.
const TOOL_MARKS: [&str; 7] = ["__webpack_", "__nccwpck_", "__commonJS", "__toESM", "__esModule", "parcelRequire", "sourceMappingURL="];
/// The first words in the names of scripts that generate code.
const BUILD_SCRIPTS: [&str; 6] = ["build", "bundle", "compile", "dist", "pack", "package"];
const BUILD_TOOLS: [&str; 13] =
    ["babel", "browserify", "esbuild", "ncc", "parcel", "rolldown", "rollup", "swc", "tsc", "tsdown", "tsup", "vite", "webpack"];
/// The modules of Node.js that can be imported without the prefix `node:`.
const BUILT_IN: &str = "assert async_hooks buffer child_process cluster console constants crypto dgram diagnostics_channel dns domain \
    events fs http http2 https net os path perf_hooks process punycode querystring readline stream string_decoder timers tls tty url \
    util v8 worker_threads zlib";
/// The modules of Node.js that run text as code, or change how imports are resolved.
const LOADERS: [&str; 4] = ["inspector", "module", "repl", "vm"];

/// Returns the outermost directory around `path` that is named like build output.
pub(super) fn output_directory(path: &str) -> Option<&str> {
    directories(path).filter(|directory| OUTPUT_DIRECTORIES.contains(&file_name(directory).to_lowercase().as_str())).last()
}

pub(super) fn is_dependency(path: &str) -> bool {
    path.split('/').any(|part| part.eq_ignore_ascii_case(MODULES))
}

pub(super) fn is_javascript(path: &str) -> bool {
    has_extension(path, &["js", "cjs", "mjs"])
}

pub(super) fn is_json(path: &str) -> bool {
    has_extension(path, &["json"])
}

/// Returns whether a file is documentation, a source map or a type declaration, which runs only if other code asks for it by name.
pub(super) fn is_passive(file: &Entry) -> bool {
    file.kind != EntryKind::Submodule && (is_inert(&file.path, b"") || is_declarations_only(&file.path, b""))
}

/// Returns whether a file is of a kind that a step or a script can start.
pub(super) fn is_program(file: &Entry) -> bool {
    let is_named_so = is_javascript(&file.path) || has_extension(&file.path, &SCRIPTS) || is_binary(&file.path);
    is_named_so || (!is_passive(file) && (file.kind != EntryKind::File || extension(&file.path).is_empty()))
}

/// Returns whether a file's name marks it as compiled or packed code.
pub(super) fn is_binary(path: &str) -> bool {
    is_compiled(path, b"") || has_extension(path, &PACKED)
}

/// Returns the text of a file, if its size and its lines are those of a file that people write and review.
pub(super) fn readable(content: &[u8]) -> Option<&str> {
    let has_short_lines = || content.split(|byte| *byte == b'\n').all(|line| line.len() <= LINE_BYTES_MAX);
    let is_readable = content.len() <= SOURCE_BYTES_MAX && !content.contains(&0) && has_short_lines();
    str::from_utf8(content).ok().filter(|_| is_readable)
}

pub(super) fn has_tool_mark(content: &[u8]) -> bool {
    TOOL_MARKS.iter().any(|mark| memmem::find(content, mark.as_bytes()).is_some())
}

/// Returns whether `git archive` may replace a part of the file, for example with the commit message. The runner downloads such an archive.
pub(super) fn has_placeholder(content: &[u8]) -> bool {
    memmem::find(content, b"$Format:").is_some()
}

/// Returns whether a `package.json` has a script that generates code, or cannot be read.
pub(super) fn has_build_script(manifest: &[u8]) -> bool {
    #[derive(Deserialize)]
    struct Manifest {
        #[serde(default)]
        scripts: BTreeMap<String, String>,
    }
    let Ok(Manifest { scripts }) = serde_json::from_slice(manifest) else { return true };
    scripts.iter().any(|(name, command)| {
        let first_word = name.split([':', '-', '_']).next().unwrap_or_default();
        BUILD_SCRIPTS.contains(&first_word) || words(command).any(|word| BUILD_TOOLS.contains(&word))
    })
}

/// Returns whether an import names a module of Node.js that loads no further code.
pub(super) fn is_built_in(import: &str) -> bool {
    let is_listed = BUILT_IN.split_whitespace().any(|name| import.split('/').next() == Some(name));
    !is_loader(import) && (is_listed || import.starts_with("node:"))
}

pub(super) fn is_loader(import: &str) -> bool {
    import.trim_start_matches("node:").split('/').next().is_some_and(|name| LOADERS.contains(&name))
}

fn has_extension(path: &str, extensions: &[&str]) -> bool {
    extensions.iter().any(|known| known.eq_ignore_ascii_case(extension(path)))
}
