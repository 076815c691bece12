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

/// The SHA-256 of the `activate_this.py` of uv 0.13, without the prompt and the version of Python.
const ACTIVATOR: &str = "be96f5633276d329c6f1d20723ecec4741babb29096ae9903c3da3c3c7fd7c0b";
/// The files that installers add to a `.dist-info` folder.
const PYTHON_RECORDS: [&str; 6] = ["INSTALLER", "RECORD", "REQUESTED", "direct_url.json", "uv_build.json", "uv_cache.json"];
/// The files that npm, pnpm and Yarn add to `node_modules`.
const NPM_RECORDS: [&str; 7] = [
    ".modules.yaml",
    ".package-lock.json",
    ".pnpm-workspace-state-v1.json",
    ".pnpm-workspace-state.json",
    ".pnpm/lock.yaml",
    ".yarn-integrity",
    ".yarn-state.yml",
];
/// The last words of the keys in `os-release`.
const RELEASE_KEYS: [&str; 10] = ["CODENAME", "COLOR", "END", "ID", "LIKE", "LOGO", "NAME", "URL", "VARIANT", "VERSION"];
/// The names of scripts that a shell reads, although they have no `#!`.
const SHELL_FILES: [&str; 9] = [".bash_logout", ".bashrc", ".profile", "bash.bashrc", "envvars", "profile", "zprofile", "zshenv", "zshrc"];
/// The beginnings of the paths in `/etc` whose settings hold commands.
const COMMAND_PLACES: [&str; 13] = [
    "anacrontab",
    "apt/apt.conf",
    "bash_completion",
    "cron",
    "default/",
    "dpkg/dpkg.cfg",
    "environment",
    "ld.so.",
    "logrotate",
    "pam.",
    "profile.d/",
    "sudo",
    "systemd/",
];

/// Whether an installer keeps its records at this path.
pub(super) fn is_record(path: &str) -> bool {
    path.rsplit_once(".dist-info/").is_some_and(|(_, name)| PYTHON_RECORDS.contains(&name))
        || path.rsplit_once("node_modules/").is_some_and(|(_, name)| NPM_RECORDS.contains(&name))
}

/// Whether the setting at this path is run by a shell, or names commands and libraries to run.
pub(super) fn holds_commands(path: &str) -> bool {
    let in_etc = path.strip_prefix("etc/").unwrap_or_default();
    COMMAND_PLACES.iter().any(|start| in_etc.starts_with(start)) || SHELL_FILES.contains(&super::name(path))
}

/// Whether this is an `os-release` that only names a system, as distroless writes it. Scripts run that file with `.`.
pub(super) fn is_plain_release(path: &str, content: &Content) -> bool {
    let is_plain = |(key, value): (&str, &str)| {
        let is_word = |text: &str| text.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c));
        let quoted = value.strip_prefix('"').and_then(|value| value.strip_suffix('"'));
        is_word(key)
            && RELEASE_KEYS.contains(&key.rsplit('_').next().unwrap_or_default())
            && quoted.map_or_else(|| is_word(value), |text| !text.contains(['"', '$', '`', '\\']))
    };
    matches!(path, "usr/lib/os-release" | "etc/os-release")
        && whole(content).is_some_and(|text| statements(text).all(|line| line.split_once('=').is_some_and(is_plain)))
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

/// Whether this is the `activate_this.py` that uv writes into an environment.
pub(super) fn is_activator(path: &str, content: &Content) -> bool {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
    let template = || {
        let (start, rest) = whole(content)?.split_once("_PROMPT\"] = \"")?;
        let (middle, end) = rest.trim_start_matches(is_plain).split_once("\"../lib/python")?;
        Some(format!("{start}_PROMPT\"] = \"{middle}\"../lib/python{}", end.trim_start_matches(is_plain)))
    };
    (path.ends_with("/bin/activate_this.py") && template().is_some_and(|text| Digest::of(text.as_bytes()).to_hex() == ACTIVATOR))
        || (path.ends_with("/bin/activate") && whole(content).is_some_and(super::activate::is_known))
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
fn whole(content: &Content) -> Option<&str> {
    content.text.as_deref().filter(|text| text.len() as u64 == content.size_bytes)
}

/// The lines of a shell script that are neither empty nor comments.
fn statements(text: &str) -> impl Iterator<Item = &str> {
    text.split('\n').filter(|line| !line.is_empty() && !line.starts_with('#'))
}
