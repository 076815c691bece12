//! Finds the Python indexes that this machine uses.
//!
//! The given configuration names one index and replaces all others. Else they come from pip's configuration, then from that
//! of uv, and at last from the default in pip's help text. Extra indexes that `quorate gate setup` took out of these files count too.
//! An extra index is asked before the main one, and only a project that it does not have is looked for further. So the name of a
//! private project never reaches a public index.

pub mod file_name;
pub mod html;
pub mod project_name;
pub mod simple;

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use serde::Deserialize;
use url::Url;

use crate::address::{AddressError, parse};
use crate::former::{self, behind_gate};
use crate::platform::directory_in;
use crate::secret::{decoded, stripped};
use crate::{answer, home, printed};

/// How long `keyring` may take. It could wait for somebody who unlocks it.
const KEYRING_MAX: Duration = Duration::from_secs(20);

/// The value of `PIP_CONFIG_FILE` that makes pip ignore all of its configuration files: Python's `os.devnull`.
const NULL_DEVICE: &str = if cfg!(windows) { "nul" } else { "/dev/null" };

/// The indexes of build requirements, and of packages whose package URL names no registry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Indexes {
    /// Indexes that are asked first, in this order.
    pub extra: Vec<Url>,
    /// The index that is asked last.
    pub main: Url,
}

impl Indexes {
    /// All indexes, in the order in which they are asked.
    pub fn all(&self) -> impl Iterator<Item = &Url> {
        self.extra.iter().chain([&self.main])
    }
}

impl From<Url> for Indexes {
    fn from(main: Url) -> Self {
        Self { extra: Vec::new(), main }
    }
}

/// Addresses in the configuration of one client.
#[derive(Debug, Default, PartialEq, Eq)]
struct Configured {
    main: Option<String>,
    extra: Vec<String>,
}

/// uv's configuration file, as far as it names indexes.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
struct UvConfig {
    index: Vec<UvIndex>,
    index_url: Option<String>,
    extra_index_url: Vec<String>,
    pip: Option<Box<UvConfig>>,
}

#[derive(Deserialize)]
struct UvIndex {
    #[serde(default)]
    name: String,
    url: String,
    #[serde(default)]
    default: bool,
    /// An explicit index is used only for packages that a project assigns to it.
    #[serde(default)]
    explicit: bool,
}

/// Finds the indexes of this machine.
pub async fn default_index(configured: Option<&str>, python: &Path) -> Result<Indexes, AddressError> {
    if let Some(text) = configured {
        return Ok(index(text.to_owned(), "the configuration").await?.into());
    }
    let clients = clients(python).await;
    let extra = extra(&clients).await?;
    if let Some(text) = clients.into_iter().find_map(|client| client.main) {
        return Ok(Indexes { extra, main: behind_gate(index(text, "pip's or uv's configuration").await?, "pypi")? });
    }
    match built_in(python).await {
        Some(text) => Ok(Indexes { extra, main: parse(&text, "pip's or uv's help")? }),
        None => Ok(Indexes { extra, main: crate::packaged::address("pypi", &format!("{} -m pip", python.display()))? }),
    }
}

/// Finds the extra indexes of this machine, whatever its main index is.
pub async fn extra_indexes(python: &Path) -> Result<Vec<Url>, AddressError> {
    extra(&clients(python).await).await
}

/// The extra indexes in a text of uv's configuration file.
pub fn extra_in_uv(text: &str) -> Vec<String> {
    in_uv(text).extra
}

/// The configurations of pip and uv. That of pip counts more.
async fn clients(python: &Path) -> [Configured; 2] {
    [pip(python, &["config", "list"]).await.as_deref().map_or_else(in_variables_of_pip, in_pip), uv()]
}

/// Reads pip's variables, for a machine without pip.
fn in_variables_of_pip() -> Configured {
    let variable = |name| std::env::var(name).ok().filter(|text| !text.is_empty());
    let extra = variable("PIP_EXTRA_INDEX_URL").unwrap_or_default();
    Configured { main: variable("PIP_INDEX_URL"), extra: extra.split_whitespace().map(str::to_owned).collect() }
}

async fn extra(clients: &[Configured]) -> Result<Vec<Url>, AddressError> {
    let former = former::read();
    let before = former.get(former::PYPI_EXTRA).into_iter().flat_map(|text| text.split_whitespace()).map(str::to_owned);
    let now = clients.iter().flat_map(|client| client.extra.iter().cloned());
    let mut extra = Vec::new();
    // The last password for an address counts, so the clients' own files come last.
    for text in before.chain(now) {
        let url = index(text, "pip's or uv's extra indexes").await?;
        if !former::is_gate(&former, &url) && !extra.contains(&url) {
            extra.push(url);
        }
    }
    Ok(extra)
}

/// The index that pip uses without any configuration, else that of uv. Only their help texts name it.
pub async fn built_in(python: &Path) -> Option<String> {
    let help = pip(python, &["install", "--help"]).await;
    match help.as_deref().and_then(default_in_help) {
        Some(text) => Some(text),
        None => answer("uv", &["pip", "install", "--help"]).await.as_deref().and_then(default_in_help),
    }
}

/// The output of pip, from the first interpreter that runs it successfully.
async fn pip(python: &Path, args: &[&str]) -> Option<String> {
    for interpreter in interpreters(python) {
        let Some(command) = pip_command(interpreter, args) else { continue };
        if let Some(text) = printed(command, args).await {
            return Some(text).filter(|text| !text.trim().is_empty());
        }
    }
    None
}

/// The command `python -m pip`, to which the caller adds `args`. pip expands no variable in its configuration, so it needs no secret.
fn pip_command(python: &Path, args: &[&str]) -> Option<Command> {
    let mut command = quorate_programs::command(python).ok()?;
    if args[0] == "install" {
        // Else the help text names the configured index.
        command.env("PIP_CONFIG_FILE", NULL_DEVICE).env_remove("PIP_INDEX_URL");
    }
    command.args(["-m", "pip"]);
    Some(command)
}

/// The programs to try for `python`. On Windows, the default `python3` is often missing or only a shortcut to the Microsoft Store.
fn interpreters(python: &Path) -> Vec<&Path> {
    if cfg!(windows) && python == Path::new("python3") { vec![Path::new("python"), Path::new("py"), python] } else { vec![python] }
}

async fn index(text: String, origin: &'static str) -> Result<Url, AddressError> {
    parse(&with_password(text, Path::new("keyring")).await, origin)
}

/// Adds the password from `keyring` to an address that has only a user name. `program` is the command to run.
async fn with_password(text: String, program: &Path) -> String {
    let Some(mut url) = text.parse::<Url>().ok().filter(|url| !url.username().is_empty() && url.password().is_none()) else {
        return text;
    };
    let (user, bare) = (String::from_utf8_lossy(&decoded(url.username())).into_owned(), stripped(url.clone()));
    for service in [bare.as_str(), bare.authority()] {
        let Ok(keyring) = quorate_programs::credential_helper(program) else { break };
        let output = tokio::time::timeout(KEYRING_MAX, printed(keyring, &["get", service, &user])).await.ok().flatten();
        if let Some(password) = output.as_deref().map(str::trim_end).filter(|password| !password.is_empty()) {
            // Fails only for addresses without a host.
            let _ = url.set_password(Some(password));
            return url.into();
        }
    }
    text
}

/// Reads the output of `pip config list`: lines such as `global.index-url='https://…'`, with Python's quotes.
fn in_pip(list: &str) -> Configured {
    let value = |name: &str| {
        // In pip's order: a variable counts more than a command's section, and that more than the section for all commands.
        let sections = [":env:", "install", "global"].into_iter();
        let value = |section: &str| list.lines().find_map(|line| line.strip_prefix(&format!("{section}.{name}=")));
        sections.map(value).find_map(|value| value).map(|text| text.trim().trim_matches(['\'', '"']).replace("\\n", " "))
    };
    let extra = value("extra-index-url").unwrap_or_default();
    Configured { main: value("index-url"), extra: extra.split_whitespace().map(str::to_owned).collect() }
}

/// Reads uv's variables, and its files for this user and this machine.
fn uv() -> Configured {
    let variable = |names: [&str; 2]| names.iter().find_map(|name| std::env::var(name).ok().filter(|text| !text.is_empty()));
    let main = variable(["UV_DEFAULT_INDEX", "UV_INDEX_URL"]);
    let extra = variable(["UV_INDEX", "UV_EXTRA_INDEX_URL"]).unwrap_or_default();
    let mut files = uv_directories().into_iter().flatten().map(|directory| directory.join("uv/uv.toml"));
    let file = files.find_map(|path| std::fs::read(path).and_then(quorate_lockfile::decode_file).ok()).unwrap_or_default();
    let mut found = in_uv(&file);
    found.main = main.map(|text| UvIndex::parse(&text).address()).or(found.main);
    found.extra.splice(0..0, extra.split_whitespace().map(|text| UvIndex::parse(text).address()));
    found
}

/// The directories below which uv looks for the user's configuration and for the machine's.
fn uv_directories() -> [Option<PathBuf>; 2] {
    if cfg!(windows) {
        return [directory_in("APPDATA"), directory_in("PROGRAMDATA")];
    }
    let user = std::env::var_os("XDG_CONFIG_HOME").map(PathBuf::from).or_else(|| Some(home()?.join(".config")));
    [user, Some(PathBuf::from("/etc"))]
}

impl UvIndex {
    /// Parses `https://…` or `name=https://…`.
    fn parse(text: &str) -> Self {
        let is_name = |name: &str| name.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c));
        let (name, url) = text.split_once('=').filter(|(name, _)| is_name(name)).unwrap_or(("", text));
        Self { name: name.to_owned(), url: url.to_owned(), default: false, explicit: false }
    }

    /// The address, with the user name and password in variables such as `UV_INDEX_NAME_PASSWORD`.
    fn address(self) -> String {
        let name = self.name.to_uppercase().replace(|c: char| !c.is_ascii_alphanumeric(), "_");
        let variable = |what: &str| std::env::var(format!("UV_INDEX_{name}_{what}")).ok();
        let (user, password) = (variable("USERNAME"), variable("PASSWORD"));
        match self.url.parse::<Url>() {
            Ok(mut url) if user.is_some() || password.is_some() => {
                // Both calls fail only for addresses without a host.
                let _ = user.map(|user| url.set_username(&user));
                let _ = password.map(|password| url.set_password(Some(&password)));
                url.into()
            }
            _ => self.url,
        }
    }
}

fn in_uv(text: &str) -> Configured {
    let config: UvConfig = toml::from_str(text).unwrap_or_default();
    let pip = config.pip.map_or_default(|pip| *pip);
    let (default, more): (Vec<_>, Vec<_>) = config.index.into_iter().filter(|index| !index.explicit).partition(|index| index.default);
    let main = default.into_iter().next().map(UvIndex::address).or(config.index_url).or(pip.index_url);
    let extra = more.into_iter().map(UvIndex::address).chain(config.extra_index_url).chain(pip.extra_index_url);
    Configured { main, extra: extra.collect() }
}

/// Finds the address in `--index-url <url> … (default https://…)`, or `default: <https://…>`. Lines of the help text can break
/// anywhere.
fn default_in_help(help: &str) -> Option<String> {
    let (_, option) = help.split_once("--index-url")?;
    let words = option.split_whitespace().take(40).map(|word| word.trim_matches(['<', '>', '.', '(', ')']));
    words.into_iter().find(|word| word.starts_with("https://") || word.starts_with("http://")).map(str::to_owned)
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn configured(main: &str, extra: &[&str]) -> Configured {
        Configured { main: Some(main.to_owned()), extra: extra.iter().map(ToString::to_string).collect() }
    }

    #[test]
    fn pip_help_names_its_default_index() {
        let help = "Package Index Options:\n  -i, --index-url <url>       Base URL of the Index (default\n                              https://registry.example/simple). This should point\n";
        assert_eq!(default_in_help(help).as_deref(), Some("https://registry.example/simple"));
        let help = "(Deprecated: use `--index-url` instead) The URL (by\n default: <https://registry.example/simple>) [env: X]";
        assert_eq!(default_in_help(help).as_deref(), Some("https://registry.example/simple"));
        assert_eq!(default_in_help("no such option"), None);
    }

    #[test]
    fn pip_lists_its_indexes_with_their_passwords() {
        let list = "global.cert='x'\nglobal.extra-index-url='\\nhttps://u:p@a.example/s\\nhttps://b.example'\nglobal.index-url='https://c.example'\ninstall.index-url='https://d.example'\n";
        assert_eq!(in_pip(list), configured("https://d.example", &["https://u:p@a.example/s", "https://b.example"]));
        assert_eq!(in_pip(&format!("{list}:env:.index-url='https://e.example'\n")).main.as_deref(), Some("https://e.example"));
        assert_eq!(in_pip(""), Configured::default());
    }

    #[test]
    fn uv_names_indexes_in_two_forms() {
        let new = "[[index]]\nname = 'a'\nurl = 'https://a.example'\n[[index]]\nurl = 'https://b.example'\ndefault = true\n[[index]]\nurl = 'https://c.example'\nexplicit = true\n";
        assert_eq!(in_uv(new), configured("https://b.example", &["https://a.example"]));
        let old = "index-url = 'https://b.example'\nextra-index-url = ['https://a.example']\n";
        assert_eq!(in_uv(old), configured("https://b.example", &["https://a.example"]));
        assert_eq!(in_uv(&format!("[pip]\n{old}")), in_uv(old));
        for text in ["own=https://a.example/?x=1", "https://a.example/?x=1"] {
            assert_eq!(UvIndex::parse(text).address(), "https://a.example/?x=1");
        }
    }

    #[test]
    fn pip_runs_outside_the_project_although_its_interpreter_is_in_it() {
        let project = std::env::current_dir().unwrap();
        let command = pip_command(Path::new(".venv/bin/python"), &["config", "list"]).unwrap();
        assert!(!command.get_current_dir().unwrap().starts_with(&project));
        assert_eq!(Path::new(command.get_program()), project.join(".venv/bin/python"));
    }

    #[cfg(unix)]
    #[tokio::test]
    async fn keyring_knows_the_password_of_a_user() {
        let folder = tempfile::tempdir().unwrap();
        let program = folder.path().join("keyring");
        std::fs::write(&program, "#!/bin/sh\n[ \"$*\" = 'get a.example:81 me@b' ] && echo 'p@ss word'\n").unwrap();
        std::fs::set_permissions(&program, std::os::unix::fs::PermissionsExt::from_mode(0o755)).unwrap();
        let asked = async |text: &str| with_password(text.to_owned(), &program).await;
        assert_eq!(asked("http://me%40b@a.example:81/s").await, "http://me%40b:p%40ss%20word@a.example:81/s");
        for text in ["http://other@a.example:81/s", "http://me%40b:own@a.example:81/s", "http://a.example:81/s"] {
            assert_eq!(asked(text).await, text);
        }
    }
}
