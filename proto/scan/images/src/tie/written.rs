//! Recognises what installers and base images are known to write. Each rule reads the bytes, or names a file that nothing runs.

use quorate_proto::Digest;

use crate::layer::Content;

/// The lines of the scripts that pip and uv write for entry points, besides the import and the call.
const LAUNCHER: [&str; 12] = [
    "",
    "# -*- coding: utf-8 -*-",
    "import re",
    "import sys",
    "if __name__ == '__main__':",
    "sys.argv[0] = re.sub(r'(-script\\.pyw|\\.exe)?$', '', sys.argv[0])",
    "sys.argv[0] = sys.argv[0].removesuffix('.exe')",
    "if sys.argv[0].endswith('-script.pyw'):",
    "sys.argv[0] = sys.argv[0][:-11]",
    "if sys.argv[0].endswith('.exe'):",
    "elif sys.argv[0].endswith('.exe'):",
    "sys.argv[0] = sys.argv[0][:-4]",
];

/// The SHA-256 of each known `activate_this.py`, without the prompt and the version of Python.
const ACTIVATORS: [&str; 3] = [
    "be96f5633276d329c6f1d20723ecec4741babb29096ae9903c3da3c3c7fd7c0b", // uv 0.4 to 0.13
    "d2b4e7022a46a66d70afe39fe115441ece9cbf60ea5ea676b9b7241e13dcb156", // virtualenv 20.26 to 20.35
    "1fd304e99e460e6dc26a88e4761abe9568727410d52198244897e8bbdfec5544", // virtualenv 21.19
];
/// The names and SHA-256 of the files with which an environment patches distutils.
const PATCHES: [(&str, &str); 4] = [
    ("_virtualenv.pth", "69ac3d8f27e679c81b94ab30b3b56e9cd138219b1ba94a1fa3606d5a76a1433d"),
    ("_virtualenv.py", "6cf30c56faf2a55228914dbbd17f8088ed371ebb08f5e7fa6fd931f913fcaf1d"), // uv 0.4 to 0.9
    ("_virtualenv.py", "0f20351ea7e90039c46d3fabdef991f28b1e3ff33eb13ee6f0d5cd21ea0e8b14"), // virtualenv 20.26 to 20.31
    ("_virtualenv.py", "bec6155ff7bfc88f8e79e481f27fd7ee0a3b40eeca9bfeb41f4c4b997b2f8100"), // virtualenv 20.35
];
/// The files that installers add to a `.dist-info` folder.
const PYTHON_RECORDS: [&str; 6] = ["INSTALLER", "RECORD", "REQUESTED", "direct_url.json", "uv_build.json", "uv_cache.json"];
/// The files that npm, pnpm and Yarn add to `node_modules`.
const NPM_RECORDS: [&str; 8] = [
    ".modules.yaml",
    ".package-lock.json",
    ".package-map.json",
    ".pnpm-workspace-state-v1.json",
    ".pnpm-workspace-state.json",
    ".pnpm/lock.yaml",
    ".yarn-integrity",
    ".yarn-state.yml",
];

/// Whether an installer keeps its records at this path.
pub(super) fn is_record(path: &str) -> bool {
    path.rsplit_once(".dist-info/").is_some_and(|(_, name)| PYTHON_RECORDS.contains(&name))
        || path.rsplit_once("node_modules/").is_some_and(|(_, name)| NPM_RECORDS.contains(&name))
        || in_yarn_cache(path) == Some(".yarn-metadata.json")
}

/// The path within its package of a file in the cache of Yarn 1.
pub(super) fn in_yarn_cache(path: &str) -> Option<&str> {
    let (entry, rest) = path.split_once("/node_modules/")?;
    let is_cached = entry.rsplit_once("/v6/npm-").is_some_and(|(_, release)| !release.contains('/'));
    rest.splitn(if rest.starts_with('@') { 3 } else { 2 }, '/').last().filter(|_| is_cached)
}

/// Whether this is a script with which the base images of Debian and Ubuntu keep services from starting.
pub(super) fn is_service_stub(path: &str, content: &Content) -> bool {
    let only = match path {
        "usr/sbin/policy-rc.d" => "exit 101",
        "usr/sbin/initctl" | "sbin/initctl" => "exit 0",
        _ => return false,
    };
    whole(content).is_some_and(|text| text.starts_with("#!/bin/sh\n") && statements(text).eq([only]))
}

/// Whether this is a file that Python, uv or virtualenv writes into a new environment.
pub(super) fn is_of_environment(path: &str, content: &Content) -> bool {
    match path.rsplit_once('/') {
        Some((folder, "activate")) if folder.ends_with("/bin") => whole(content).is_some_and(super::activate::is_known),
        Some((folder, "activate_this.py")) if folder.ends_with("/bin") => whole(content).is_some_and(is_activator),
        Some((folder, name)) if folder.ends_with("/site-packages") => PATCHES.contains(&(name, &content.digest.to_hex())),
        _ => false,
    }
}

fn is_activator(text: &str) -> bool {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
    let template = |quote: char| {
        let (prompt, library) = (format!("_PROMPT\"] = {quote}"), format!("{quote}../lib/python"));
        let (start, rest) = text.split_once(&prompt)?;
        let (middle, end) = rest.trim_start_matches(is_plain).split_once(&library)?;
        Some(format!("{start}{prompt}{middle}{library}{}", end.trim_start_matches(is_plain)))
    };
    ['"', '\''].into_iter().filter_map(template).any(|text| ACTIVATORS.contains(&&*Digest::of(text.as_bytes()).to_hex()))
}

/// Whether this is a `.pth` file that only names folders, as an editable install writes it. Python runs a line that begins with `import`.
pub(super) fn is_search_path(path: &str, content: &Content) -> bool {
    let is_folder = |line: &str| line.is_empty() || (line.starts_with('/') && line.chars().all(|c| c.is_ascii_graphic() || c == ' '));
    path.rsplit('.').next() == Some("pth") && whole(content).is_some_and(|text| text.split('\n').all(is_folder))
}

/// Whether this is the script that pip or uv writes for one of these entry points.
pub(super) fn is_launcher(content: &Content, points: &str) -> bool {
    let Some((first, rest)) = whole(content).and_then(|script| script.split_once('\n')) else { return false };
    let rest = rest.replace('"', "'");
    let own: Vec<_> = rest.split(['\n', '\r']).map(str::trim).filter(|line| !LAUNCHER.contains(line)).collect();
    let mut targets = points.lines().filter_map(|line| line.split_once('=')?.1.split('[').next()?.trim().split_once(':'));
    // Nothing compares the entry points of an own project, so they may hold any text.
    let is_name = |text: &str| text.chars().all(|c| c.is_alphanumeric() || "._".contains(c));
    is_python(first)
        && targets.any(|(module, function)| {
            is_name(module)
                && is_name(function)
                && own
                    == [
                        format!("from {module} import {}", function.split('.').next().unwrap_or_default()),
                        format!("sys.exit({function}())"),
                    ]
        })
}

/// Whether this is a wheel's script, with the path of a Python as its first line. `rest` is what follows that line in the wheel.
pub(super) fn is_script(content: &Content, rest: &str) -> bool {
    let first = content.text.as_deref().and_then(|text| text.lines().next()).unwrap_or_default();
    is_python(first) && Digest::of(format!("{first}\n{rest}").as_bytes()) == content.digest
}

/// Whether a script starts Python through a shell, as installers arrange it for long paths and for environments that can be moved.
pub(super) fn is_wrapped(content: &Content) -> bool {
    content.text.as_deref().is_some_and(|text| text.starts_with("#!/bin/sh\n'''exec' "))
}

fn is_python(line: &str) -> bool {
    line.starts_with("#!/") && !line.contains(|c: char| c.is_whitespace() || c.is_control()) && super::name(line).starts_with("python")
}

/// The text of a file, if all of it was kept.
pub(super) fn whole(content: &Content) -> Option<&str> {
    content.text.as_deref().filter(|text| text.len() as u64 == content.size_bytes)
}

/// The lines of a shell script that are neither empty nor comments.
pub(super) fn statements(text: &str) -> impl Iterator<Item = &str> {
    text.split('\n').filter(|line| !line.is_empty() && !line.starts_with('#'))
}
