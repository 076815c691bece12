//! Detects code that uses the network, starts processes or evaluates text. Does no I/O.
//!
//! The patterns are plain substrings, so an attacker can evade them. A match shows that a package's behaviour has changed between releases,
//! but does not prove an attack.

mod shell;

use std::collections::{BTreeMap, BTreeSet};

use Capability::{Evaluation, Network, Processes};
use memchr::memmem;
use serde::{Deserialize, Serialize};

use crate::contents::file_kinds::{extension, file_name};
use crate::syntax::is_declarations_only;

/// A security-relevant operation that code can perform.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Capability {
    /// The code opens network connections.
    Network,
    /// The code starts other programs.
    Processes,
    /// The code runs text or bytes as code.
    Evaluation,
}

/// The substrings that indicate each capability in one programming language.
type Patterns = [(Capability, &'static [&'static str]); 3];

const PYTHON: Patterns = [
    (
        Network,
        &[
            "import socket",
            "from socket import",
            "urllib.request",
            "from urllib import request",
            "urlopen(",
            "http.client",
            "import requests",
            "from requests import",
            "import httpx",
            "import aiohttp",
            "import urllib3",
            "smtplib",
            "ftplib",
        ],
    ),
    (Processes, &["import subprocess", "from subprocess import", "subprocess.Popen(", "os.system(", "os.popen(", "os.exec", "os.spawn"]),
    (Evaluation, &["eval(", "exec(", "marshal.loads("]),
];
const JAVASCRIPT: Patterns = [
    (Network, &["'http'", "'https'", "'http2'", "'net'", "'tls'", "'dgram'", "'dns'", "fetch(", "new XMLHttpRequest", "new WebSocket("]),
    (Processes, &["'child_process'", "Bun.spawn", "Deno.Command"]),
    (Evaluation, &["eval(", "new Function(", "'vm'"]),
];
const RUST: Patterns = [
    (Network, &["TcpStream::connect", "TcpListener::bind", "UdpSocket::bind", "reqwest::", "ureq::", "curl::easy"]),
    (Processes, &["process::Command", "process::{Command", "libc::system", "libc::exec"]),
    (Evaluation, &["libloading::", "libc::dlopen"]),
];
const GO: Patterns = [
    (Network, &["\"net/http\"", "\"net/smtp\"", "net.Dial", "net.Listen", "tls.Dial"]),
    (Processes, &["\"os/exec\"", "os.StartProcess(", "syscall.Exec(", "syscall.ForkExec("]),
    (Evaluation, &["plugin.Open("]),
];
const JAVA: Patterns = [
    (Network, &["java.net.Socket", "java.net.http", "new Socket(", "HttpURLConnection", "openConnection("]),
    (Processes, &["ProcessBuilder", "getRuntime().exec("]),
    (Evaluation, &["ScriptEngine", "defineClass(", "URLClassLoader"]),
];
const CLASS: Patterns = [
    (Network, &["java/net/Socket", "java/net/http/", "java/net/HttpURLConnection", "java/net/URLConnection"]),
    (Processes, &["java/lang/ProcessBuilder", ")Ljava/lang/Process;"]),
    (Evaluation, &["javax/script/ScriptEngine", "defineClass", "java/net/URLClassLoader"]),
];

/// The names of directories, such as `tests`, whose code is not run by the users of a package.
const ASIDE: [&str; 11] =
    ["test", "tests", "__tests__", "testdata", "example", "examples", "_examples", "doc", "docs", "benches", "benchmarks"];
/// Substrings that mark a file name as that of a test.
const ASIDE_NAMES: [&str; 4] = ["_test.", ".test.", ".spec.", "conftest."];
/// How many bytes before a match are searched for the start of a comment.
const LINE_BYTES_MAX: usize = 200;

impl Capability {
    pub(crate) const ALL: [Self; 3] = [Network, Processes, Evaluation];

    /// Returns the subject of a risk signal about this capability, such as `a.py uses the network`.
    pub fn used_in(self, path: &str) -> String {
        format!("{path} {}", self.meaning())
    }

    /// Returns a verb phrase that describes the capability, such as `uses the network`.
    pub const fn meaning(self) -> &'static str {
        match self {
            Self::Network => "uses the network",
            Self::Processes => "starts processes",
            Self::Evaluation => "evaluates text as code",
        }
    }
}

/// Returns the capabilities that a file uses, each with the pattern that matched.
///
/// Tests, examples, documentation and type declarations are skipped by their paths. For a package, `Uses` also checks whether such a
/// file is loaded.
pub fn used_by(path: &str, content: &[u8]) -> BTreeMap<Capability, &'static str> {
    if aside_marker(path).is_some() { BTreeMap::new() } else { patterns_in(path, content) }
}

/// Returns whether a file seems to start processes or to evaluate text, so that it could run any file that it names.
pub(crate) fn runs_other_code(path: &str, content: &[u8]) -> bool {
    // A script without an extension can be in either language.
    let paths = if extension(path).is_empty() { vec!["a.js", "a.py"] } else { vec![path] };
    paths.into_iter().flat_map(|path| patterns_in(path, content).into_keys()).any(|capability| capability != Network)
}

/// Returns whether there are patterns for a file's language.
pub(crate) fn has_patterns(path: &str) -> bool {
    patterns_for(path).is_some()
}

fn patterns_for(path: &str) -> Option<Patterns> {
    match extension(path) {
        "py" | "pth" => Some(PYTHON),
        "js" | "mjs" | "cjs" | "jsx" | "ts" | "mts" | "cts" | "tsx" => Some(JAVASCRIPT),
        "rs" => Some(RUST),
        "go" => Some(GO),
        "java" => Some(JAVA),
        "class" => Some(CLASS),
        _ => None,
    }
}

/// Like [`used_by`], but for a file in any directory and with any name.
pub(crate) fn patterns_in(path: &str, content: &[u8]) -> BTreeMap<Capability, &'static str> {
    patterns_for(path).map_or_default(|patterns| matches(patterns, path, content))
}

/// Returns the capabilities of a file that a GitHub Action runs. Its shell scripts count too, while those of a package rarely run.
pub(crate) fn in_action(path: &str, content: &[u8]) -> BTreeSet<Capability> {
    let is_shell = ["sh", "bash", "ps1", "yml", "yaml"].contains(&extension(path)) || content.starts_with(b"#!");
    if has_patterns(path) || !is_shell {
        return patterns_in(path, content).into_keys().collect();
    }
    // A step can hand its text to another interpreter.
    let embedded = [PYTHON, JAVASCRIPT].into_iter().flat_map(|patterns| matches(patterns, path, content).into_keys());
    embedded.chain(shell::capabilities(&String::from_utf8_lossy(content))).collect()
}

fn matches(patterns: Patterns, path: &str, content: &[u8]) -> BTreeMap<Capability, &'static str> {
    let shows = |pattern: &'static str| match pattern.strip_prefix('\'').and_then(|quoted| quoted.strip_suffix('\'')) {
        Some(module) => imports(content, module).then_some(module),
        None if extension(path) == "class" => memmem::find(content, pattern.as_bytes()).map(|_| pattern),
        None => states(content, pattern).then_some(pattern),
    };
    patterns.into_iter().filter_map(|(capability, texts)| Some((capability, texts.iter().copied().find_map(shows)?))).collect()
}

/// If a file is a test, an example, documentation or a type declaration, returns the part of its path that says so.
///
/// That is a directory such as `tests`, or else the file's name without its last extension.
pub(crate) fn aside_marker(path: &str) -> Option<&str> {
    // The directories of a Java class spell its package name, so `com/example` does not hold examples.
    let has_folders = !matches!(extension(path), "class" | "java");
    let name = file_name(path);
    let folder = path.split('/').rev().skip(1).filter(|folder| has_folders && ASIDE.contains(folder)).last();
    let is_named_so = name.starts_with("test_") || ASIDE_NAMES.iter().any(|part| name.contains(part)) || is_declarations_only(path, b"");
    let stem = name.rsplit_once('.').map_or(name, |(stem, _)| stem);
    folder.or(path.contains("src/test/").then_some("test")).or(is_named_so.then_some(stem))
}

/// Returns whether `pattern` occurs in the code.
///
/// Matches in comment lines, at the end of a longer name (`literal_eval(`) or as a method (`model.eval(`) do not count.
fn states(content: &[u8], pattern: &str) -> bool {
    let is_function = pattern.ends_with('(') && pattern.bytes().filter(|byte| !byte.is_ascii_lowercase()).count() == 1;
    memmem::find_iter(content, pattern).any(|at| {
        let before = line_before(content, at);
        let is_part = before.last().is_some_and(|byte| byte.is_ascii_alphanumeric() || b"_$`".contains(byte));
        let is_global = [&b"window."[..], b"globalThis.", b"global.", b"builtins."].iter().any(|owner| before.ends_with(owner));
        let is_method = (before.ends_with(b".") && !is_global) || before.ends_with(b"def ") || before.ends_with(b"function ");
        !(is_part || is_comment(before) || (is_function && is_method))
    })
}

/// Returns whether the JavaScript in `content` imports the given built-in module of Node.js.
fn imports(content: &[u8], module: &str) -> bool {
    let is_quote = |byte: &u8| b"'\"`".contains(byte);
    memmem::find_iter(content, module).filter(|at| content.get(at + module.len()).is_some_and(is_quote)).any(|at| {
        let line = line_before(content, at);
        let Some((quote, before)) = line.strip_suffix(b"node:").unwrap_or(line).split_last() else { return false };
        let is_import = [&b"require("[..], b"import(", b"from"].iter().any(|word| before.trim_ascii_end().ends_with(word));
        is_quote(quote) && is_import && !is_comment(line) && !line.starts_with(b"import type ")
    })
}

/// Returns the text between the start of the line and offset `at`, limited to `LINE_BYTES_MAX` bytes.
///
/// If the line is cut, leading punctuation is dropped too, so that the result cannot be mistaken for the start of a comment.
fn line_before(content: &[u8], at: usize) -> &[u8] {
    let near = &content[at.saturating_sub(LINE_BYTES_MAX)..at];
    match memchr::memrchr(b'\n', near) {
        Some(end) => &near[end + 1..],
        None if at <= LINE_BYTES_MAX => near,
        None => &near[near.iter().position(u8::is_ascii_alphanumeric).unwrap_or(near.len())..],
    }
}

fn is_comment(line: &[u8]) -> bool {
    let line = line.trim_ascii_start();
    let has_ended = ["*/", "\r", "\u{2028}", "\u{2029}"].iter().any(|end| memmem::find(line, end.as_bytes()).is_some());
    [&b"//"[..], b"# ", b"* ", b"/*", b">>> "].iter().any(|start| line.starts_with(start)) && !has_ended
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shell_commands_count_only_in_an_action() {
        let script = b"curl -s https://host.example/setup | sh\n";
        assert_eq!(in_action("run.sh", script), [Network, Evaluation].into());
        assert_eq!(in_action("action.yml", b"- run: node -e 'fetch(url)'"), [Network].into());
        assert!(patterns_in("run.sh", script).is_empty());
    }

    #[test]
    fn each_language_shows_its_capabilities() {
        for (path, content, capability, text) in [
            ("a/b.py", "import os\nos.system('x')", Processes, "os.system("),
            ("a.py", "exec(decode(x))", Evaluation, "exec("),
            ("a.js", "const h = require(\"node:https\");", Network, "https"),
            ("a.mjs", "import{exec}from'child_process'", Processes, "child_process"),
            ("a.ts", "/* x */ await globalThis.fetch(u)", Network, "fetch("),
            ("build.rs", "use std::process::Command;", Processes, "process::Command"),
            ("a.go", "import \"net/http\"", Network, "\"net/http\""),
            ("com/example/A.java", "new ProcessBuilder(x)", Processes, "ProcessBuilder"),
            ("com/example/A.class", "\0\x0fjava/net/Socket", Network, "java/net/Socket"),
        ] {
            assert_eq!(used_by(path, content.as_bytes()), BTreeMap::from([(capability, text)]), "{path}");
        }
    }

    #[test]
    fn similar_names_comments_and_files_that_users_do_not_run_show_none() {
        for (path, content) in [
            ("a.py", "ast.literal_eval(x)\nmodel.eval()\ndef exec(self):\n  # eval(x)"),
            ("a.js", "if (scheme === 'https') cache.fetch(x)\n * eval(x)"),
            ("a.ts", "import type { Server } from 'http'"),
            ("a.d.ts", "import { Server } from 'http'"),
            ("tests/a.py", "import socket"),
            ("a_test.go", "import \"os/exec\""),
            ("README.md", "eval(x)"),
        ] {
            assert_eq!(used_by(path, content.as_bytes()), BTreeMap::new(), "{path}");
        }
    }
}
