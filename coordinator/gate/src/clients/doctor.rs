//! Finds lock files and settings by which packages come past the gate.
//!
//! It reads the files of the current folder, the user's own, and the environment. [`rules`] knows the lines to look for.

mod rules;

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{fmt, fs};

use quorate_registries::apt;
use quorate_report::text::{Paint, Tone, visible};
use serde::Serialize;
use url::Url;

use super::edit::without_tls;
use super::setting::Client;
use rules::{elsewhere, in_file, reads};

/// Longest file to read.
const FILE_BYTES_MAX: u64 = 64 << 20;

/// Files that say which client a project uses.
const PROJECTS: [(&str, Client); 11] = [
    ("requirements.txt", Client::Pip),
    ("uv.lock", Client::Uv),
    ("poetry.lock", Client::Poetry),
    ("pdm.lock", Client::Pdm),
    ("package-lock.json", Client::Npm),
    ("npm-shrinkwrap.json", Client::Npm),
    ("pnpm-lock.yaml", Client::Pnpm),
    ("yarn.lock", Client::Yarn),
    ("Cargo.toml", Client::Cargo),
    ("go.mod", Client::Go),
    ("pom.xml", Client::Maven),
];

/// Variables that lead a client to its registry.
const VARIABLES: [(&str, Client); 14] = [
    ("PIP_INDEX_URL", Client::Pip),
    ("PIP_EXTRA_INDEX_URL", Client::Pip),
    ("UV_DEFAULT_INDEX", Client::Uv),
    ("UV_INDEX_URL", Client::Uv),
    ("UV_INDEX", Client::Uv),
    ("UV_EXTRA_INDEX_URL", Client::Uv),
    ("UV_PROXY_INDEX", Client::Uv),
    ("POETRY_PYPI_MIRROR_URL", Client::Poetry),
    ("PDM_PYPI_URL", Client::Pdm),
    ("npm_config_registry", Client::Npm),
    ("pnpm_config_registry", Client::Pnpm),
    ("YARN_REGISTRY", Client::Yarn),
    ("YARN_NPM_REGISTRY_SERVER", Client::Yarn),
    ("GOPROXY", Client::Go),
];

/// A way past the gate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Finding {
    client: &'static str,
    /// A file with its line, or a variable.
    place: String,
    problem: String,
    /// What to do.
    mend: String,
}

/// Looks for all ways past the gate.
pub fn findings(gate: &Url) -> Vec<Finding> {
    let mut findings = in_project(gate);
    findings.extend(in_settings(gate));
    let variables = std::env::vars_os().filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)));
    findings.extend(in_variables(gate, variables));
    findings
}

/// Ways past the gate that no variable closes, for the command that is about to run in the current folder. `is_replaced` says that uv
/// asks the gate in place of the public index.
pub(super) fn of_command(command: &[OsString], gate: &Url, is_replaced: bool) -> Vec<String> {
    let words: Vec<_> = command.iter().filter_map(|word| word.to_str()).flat_map(|word| word.split([' ', ';', '&', '"', '\''])).collect();
    // `/usr/bin/pip3.12`, `python -mpip`, `sh -c 'pip install'`.
    let programs = words.iter().filter_map(|word| word.rsplit('/').next());
    let programs: Vec<_> =
        programs.map(|word| word.trim_start_matches("-m").trim_end_matches(|c: char| c.is_ascii_digit() || c == '.')).collect();
    let is_named = |client: &Client| programs.contains(&client.program());
    // A script or `make` may start any of them.
    let may_run = |client: Client| is_named(&client) || !PROJECTS.map(|(_, client)| client).iter().any(is_named);
    let files = [
        ("requirements.txt", Client::Pip),
        ("uv.lock", Client::Uv),
        ("package-lock.json", Client::Npm),
        ("npm-shrinkwrap.json", Client::Npm),
        ("yarn.lock", Client::Yarn),
    ];
    let required = words.windows(2).filter(|pair| ["-r", "-c", "--requirement"].contains(&pair[0]) && pair[1] != "requirements.txt");
    let files = files.into_iter().chain(required.map(|pair| (pair[1], Client::Pip)));
    let own = files.filter(|(name, client)| may_run(*client) && !(is_replaced && *name == "uv.lock"));
    let plugin = if is_named(&Client::Poetry) { without_plugin(".") } else { None };
    // No variable replaces the further indexes in uv's file.
    let indexes = if is_named(&Client::Uv) { in_files(Client::Uv, gate) } else { Vec::new() };
    own.flat_map(|(name, client)| in_own(client, name, gate)).chain(plugin).chain(indexes).map(|finding| finding.to_string()).collect()
}

/// Reads a file of the current folder. npm replaces the addresses of its default registry in a lock by those of the gate, and no others.
fn in_own(client: Client, name: &str, gate: &Url) -> Vec<Finding> {
    let text = text(Path::new(name));
    let usual = if client == Client::Npm && !text.is_empty() { usual_of_npm() } else { None };
    in_file(client, name, &text, &usual.into_iter().chain([gate.clone()]).collect::<Vec<_>>())
}

/// The registry that npm uses without any configuration.
fn usual_of_npm() -> Option<Url> {
    let mut npm = Command::new("npm");
    // npm refuses one file for both.
    npm.args(["config", "get", "registry", "--userconfig=/dev/null/user", "--globalconfig=/dev/null/machine"]);
    npm.current_dir("/").stderr(Stdio::null());
    let output = npm.env_remove("npm_config_registry").env_remove("NPM_CONFIG_REGISTRY").output().ok()?;
    String::from_utf8(output.stdout).ok()?.trim().parse().ok()
}

/// Reads the files of the current folder, and asks whether the project's clients know the gate at all.
fn in_project(gate: &Url) -> Vec<Finding> {
    let mut all = Vec::new();
    for (file, client) in PROJECTS.into_iter().filter(|(file, _)| Path::new(file).exists()) {
        if !uses_gate(client, gate) {
            let problem = format!("{} does not ask the gate", client.name());
            all.push(Finding::new(client, file, problem, format!("run `quorate gate setup {}`", client.argument())));
        } else if client == Client::Poetry {
            all.extend(without_plugin(file));
        }
    }
    let mut names: Vec<String> =
        fs::read_dir(".").into_iter().flatten().flatten().filter_map(|entry| entry.file_name().into_string().ok()).collect();
    names.extend([".cargo/config.toml", ".cargo/config"].map(str::to_owned));
    names.sort();
    // In place of the public index uv asks the gate, even for the addresses in a lock.
    let is_replaced =
        std::env::var_os("UV_PROXY_INDEX").is_some() || settings(Client::Uv).any(|(_, text)| text.contains("[[proxy-index]]"));
    for name in names.iter().filter(|name| !(is_replaced && *name == "uv.lock")) {
        for client in Client::EACH.into_iter().filter(|client| reads(*client, name)) {
            all.extend(in_own(client, name, gate));
        }
    }
    all
}

/// Reads the files of the user and of the machine, and apt's lists.
fn in_settings(gate: &Url) -> Vec<Finding> {
    let mut all: Vec<_> = Client::EACH.into_iter().flat_map(|client| in_files(client, gate)).collect();
    if uses_gate(Client::Apt, gate) {
        all.extend(apt::settings().parent().map_or_default(apt::lists_in).iter().filter_map(|path| over_tls(path)));
    }
    all
}

/// Reads the files of one client.
fn in_files(client: Client, gate: &Url) -> Vec<Finding> {
    let found = settings(client).flat_map(|(path, text)| {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let all = in_file(client, &name, &text, std::slice::from_ref(gate)).into_iter();
        all.map(|finding| Finding { place: path.with_file_name(&finding.place).display().to_string(), ..finding }).collect::<Vec<_>>()
    });
    found.collect()
}

/// The first archive in a source list that apt still asks over TLS.
fn over_tls(path: &Path) -> Option<Finding> {
    let at = text(path).lines().position(|line| without_tls(line) != line)?;
    let problem = "the gate refuses this archive, because it cannot see into https".to_owned();
    let mend = "run `sudo quorate gate setup apt`. Or let it go past the gate: `Acquire::https::Proxy \"DIRECT\";`".to_owned();
    Some(Finding::new(Client::Apt, &format!("{}:{}", path.display(), at + 1), problem, mend))
}

/// Variables that name other registries, and those that cargo ignores.
fn in_variables(gate: &Url, variables: impl Iterator<Item = (String, String)>) -> Vec<Finding> {
    let finding = |(name, value): (String, String)| {
        if name.starts_with("CARGO_SOURCE_") {
            let mend = "run `quorate gate setup cargo`".to_owned();
            return Some(Finding::new(Client::Cargo, &name, "cargo ignores this variable".to_owned(), mend));
        }
        let (_, client) = VARIABLES.into_iter().find(|(known, _)| *known == name)?;
        let host = elsewhere(&format!("{name}={value}"), std::slice::from_ref(gate))?;
        let problem = format!("{} gets packages from {host}, past the gate", client.name());
        Some(Finding::new(client, &name, problem, format!("run `unset {name}`")))
    };
    variables.filter_map(finding).collect()
}

/// Whether a variable or a file of the user leads a client to the gate.
fn uses_gate(client: Client, gate: &Url) -> bool {
    let address = gate.as_str().trim_end_matches('/');
    let mut variables = VARIABLES.into_iter().filter(|(_, owner)| *owner == client).filter_map(|(name, _)| std::env::var(name).ok());
    variables.any(|value| value.contains(address)) || settings(client).any(|(_, text)| text.contains(address))
}

/// The files of a client for this user and for the whole machine, with their texts.
fn settings(client: Client) -> impl Iterator<Item = (PathBuf, String)> {
    let own = client.settings().iter().filter_map(|setting| setting.path());
    own.chain(of_machine(client)).map(|path| (path.clone(), text(&path)))
}

/// Files for all users of the machine. `quorate gate setup` leaves them as they are.
fn of_machine(client: Client) -> Vec<PathBuf> {
    let (name, more) = match client {
        Client::Pip => ("pip/pip.conf", "/etc/pip.conf"),
        Client::Uv => ("uv/uv.toml", "/etc/uv/uv.toml"),
        Client::Npm => return vec!["/etc/npmrc".into(), "/usr/etc/npmrc".into()],
        _ => return Vec::new(),
    };
    let folders = std::env::var("XDG_CONFIG_DIRS").unwrap_or_else(|_| "/etc/xdg".to_owned());
    folders.split(':').map(|folder| Path::new(folder).join(name)).chain([more.into()]).collect()
}

fn without_plugin(place: &str) -> Option<Finding> {
    // The command writes a file into its folder of settings.
    let scratch = tempfile::tempdir().ok()?;
    let mut poetry = Command::new("poetry");
    let asked = poetry.args(["self", "show", "plugins"]).env("POETRY_CONFIG_DIR", scratch.path()).stderr(Stdio::null()).output();
    let has_plugin = asked.is_ok_and(|output| String::from_utf8_lossy(&output.stdout).contains("poetry-plugin-pypi-mirror"));
    let problem = "Poetry ignores the address of the gate without a plugin".to_owned();
    let mend = "run `poetry self add poetry-plugin-pypi-mirror`".to_owned();
    (!has_plugin).then(|| Finding::new(Client::Poetry, place, problem, mend))
}

fn text(path: &Path) -> String {
    let is_short = fs::metadata(path).is_ok_and(|found| found.is_file() && found.len() <= FILE_BYTES_MAX);
    if is_short { String::from_utf8_lossy(&fs::read(path).unwrap_or_default()).into_owned() } else { String::new() }
}

impl Finding {
    fn new(client: Client, place: &str, problem: String, mend: String) -> Self {
        Self { client: client.argument(), place: place.to_owned(), problem, mend }
    }

    /// The finding and its remedy, as lines for a terminal.
    pub fn shown(&self, paint: Paint) -> String {
        let head = format!("{}: {}", self.place, self.problem);
        format!("{}\n  {}\n", paint.tone(Tone::Bad, &visible(&head)), visible(&self.mend))
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}: {}", self.place, self.problem, self.mend)
    }
}
