//! Finds cargo's default index on this machine.
//!
//! It is looked for in this order:
//! 1. the given configuration,
//! 2. a replaced source in cargo's configuration,
//! 3. the default built into cargo. No command prints it, so cargo is given a proxy on this machine, and asks it for a way to
//!    the index. The proxy ends the connection. cargo documents that the default index is sparse, and lies at the root of its
//!    host.

pub mod index;

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;

use serde::Deserialize;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::net::TcpListener;
use tokio::process::Command;
use url::Url;

use crate::address::{AddressError, parse};
use crate::former::behind_gate;
use crate::secret::{Place, Secret, redacted};
use crate::{answer, home, packaged};

/// Most replaced sources to follow in a row.
const REPLACEMENTS_MAX: usize = 5;
const CARGO_MAX: Duration = Duration::from_secs(30);
/// The first minor version of cargo that reads sparse indexes. Earlier ones would ask for a git host.
const SPARSE_MINOR: u64 = 68;

/// cargo's configuration, as far as registries need it.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct Config {
    /// The tables `[source.NAME]`.
    pub source: BTreeMap<String, Source>,
    /// The tables `[registries.NAME]`.
    pub registries: BTreeMap<String, Registry>,
}

/// A table `[source.NAME]`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct Source {
    /// The address of its index.
    pub registry: Option<String>,
    /// The source that replaces it.
    pub replace_with: Option<String>,
}

/// A table `[registries.NAME]`.
#[derive(Clone, Default, Deserialize)]
#[serde(default)]
pub struct Registry {
    /// The address of its index.
    pub index: Option<String>,
    token: Option<String>,
}

impl std::fmt::Debug for Registry {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Registry({:?})", self.index.as_deref().map(redacted))
    }
}

/// The index of packages whose package URL names no registry.
pub async fn default_index(configured: Option<&str>) -> Result<Url, AddressError> {
    if let Some(text) = configured {
        return sparse(text, "the configuration");
    }
    if let Some(text) = replaced(&config()) {
        return behind_gate(sparse(&text, "cargo's configuration")?, "cargo");
    }
    // On Windows this future is about 20 kB, which would add to that of every caller.
    match Box::pin(built_in()).await {
        Some(text) => sparse(&text, "cargo"),
        None => packaged::address("cargo", "cargo"),
    }
}

/// Reads the address of a sparse index, with or without the prefix `sparse+` of cargo's configuration.
pub fn sparse(text: &str, origin: &'static str) -> Result<Url, AddressError> {
    parse(text.trim().strip_prefix("sparse+").unwrap_or(text), origin)
}

/// The sparse address that replaces the default source in a cargo configuration.
fn replaced(config: &Config) -> Option<String> {
    let mut name = config.source.get("crates-io")?.replace_with.as_deref()?;
    for _ in 0..REPLACEMENTS_MAX {
        let source = config.source.get(name);
        if let Some(next) = source.and_then(|source| source.replace_with.as_deref()) {
            name = next;
            continue;
        }
        let address = source.and_then(|source| source.registry.as_ref());
        let address = address.or_else(|| config.registries.get(name)?.index.as_ref())?;
        return address.starts_with("sparse+").then(|| address.clone());
    }
    None
}

/// Runs cargo with a proxy that only listens, and reads the host from its first request.
async fn built_in() -> Option<String> {
    minor_in(&answer("cargo", &["--version"]).await?).filter(|minor| *minor >= SPARSE_MINOR)?;
    let scratch = tempfile::tempdir().ok()?;
    // The table `[workspace]` keeps cargo from reading a manifest that another user has put into the directory for temporary files.
    let package = "[workspace]\n[package]\nname = \"ask\"\nversion = \"0.0.0\"\nedition = \"2021\"\n\
                   [lib]\npath = \"lib.rs\"\n[dependencies]\na = \"*\"\n";
    fs::write(scratch.path().join("Cargo.toml"), package).ok()?;
    fs::write(scratch.path().join("lib.rs"), "").ok()?;
    let proxy = TcpListener::bind("127.0.0.1:0").await.ok()?;
    let address = format!("http://{}", proxy.local_addr().ok()?);
    let mut command = Command::from(quorate_programs::command("cargo").ok()?);
    command.args(["fetch", "--quiet", "--manifest-path"]).arg(scratch.path().join("Cargo.toml"));
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    command.env("CARGO_HOME", scratch.path().join("home")).env("CARGO_HTTP_PROXY", address).env("CARGO_NET_RETRY", "0");
    command.env("CARGO_REGISTRIES_CRATES_IO_PROTOCOL", "sparse").env_remove("NO_PROXY").env_remove("no_proxy").kill_on_drop(true);
    let asked = async {
        let (stream, _) = proxy.accept().await.ok()?;
        let mut line = String::new();
        BufReader::new(stream).read_line(&mut line).await.ok()?;
        host_in(&line)
    };
    let ended = async { command.output().await.ok().and(None) };
    tokio::time::timeout(CARGO_MAX, async {
        tokio::select! { host = asked => host, none = ended => none }
    })
    .await
    .ok()?
}

/// Reads the second number of a version such as `cargo 1.95.0 (f2d3ce0bd 2026-03-21)`.
fn minor_in(version: &str) -> Option<u64> {
    version.split('.').nth(1)?.parse().ok()
}

/// The address of the host in a request such as `CONNECT registry.example:443 HTTP/1.1`.
fn host_in(request: &str) -> Option<String> {
    let host = request.strip_prefix("CONNECT ")?.split(' ').next()?;
    Some(format!("https://{}/", host.strip_suffix(":443").unwrap_or(host)))
}

/// cargo's configuration of this user, with the registries and tokens that environment variables name.
fn config() -> Config {
    let read = |names| toml::from_str::<Config>(&user_file(names).unwrap_or_default()).unwrap_or_default();
    let (mut config, credentials) = (read(["config.toml", "config"]), read(["credentials.toml", "credentials"]));
    let capitals = |name: &str| name.to_uppercase().replace('-', "_");
    for (variable, _) in std::env::vars_os() {
        let name = variable.to_str().and_then(|name| name.strip_prefix("CARGO_REGISTRIES_")?.strip_suffix("_INDEX"));
        if let Some(name) = name.filter(|name| config.registries.keys().all(|known| capitals(known) != *name)) {
            config.registries.insert(name.to_lowercase().replace('_', "-"), Registry::default());
        }
    }
    for (name, registry) in credentials.registries {
        config.registries.entry(name).or_default().token = registry.token;
    }
    for (name, registry) in &mut config.registries {
        let variable = |what: &str| std::env::var(format!("CARGO_REGISTRIES_{}_{what}", capitals(name))).ok();
        registry.index = variable("INDEX").or_else(|| registry.index.take());
        registry.token = variable("TOKEN").or_else(|| registry.token.take());
    }
    config
}

/// Reads the first of these files that exists in cargo's home directory.
fn user_file(names: [&str; 2]) -> Option<String> {
    let folder = std::env::var_os("CARGO_HOME").map(PathBuf::from).or_else(|| Some(home()?.join(".cargo")))?;
    names.iter().find_map(|name| fs::read(folder.join(name)).and_then(quorate_lockfile::decode_file).ok())
}

/// Returns `http.cainfo` from the user's configuration.
pub(crate) fn ca_file() -> Option<String> {
    let config: toml::Table = user_file(["config.toml", "config"])?.parse().ok()?;
    Some(config.get("http")?.get("cainfo")?.as_str()?.to_owned())
}

fn in_cargo(config: &Config) -> Vec<Secret> {
    let secret = |registry: &Registry| {
        let index = registry.index.as_deref()?;
        // cargo sends the token without a word such as `Bearer` before it.
        Secret::new(Place::parse(index.strip_prefix("sparse+").unwrap_or(index))?, registry.token.as_deref()?)
    };
    config.registries.values().filter_map(secret).collect()
}

/// The tokens in cargo's files and variables.
pub(crate) fn secrets() -> Vec<Secret> {
    in_cargo(&config())
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn replaced(text: &str) -> Option<String> {
        super::replaced(&toml::from_str(text).unwrap())
    }

    #[tokio::test]
    async fn cargo_asks_a_proxy_for_its_default_index() {
        assert_eq!(host_in("CONNECT registry.example:443 HTTP/1.1\r\n").as_deref(), Some("https://registry.example/"));
        assert_eq!(host_in("GET / HTTP/1.1\r\n"), None);
        assert_eq!((minor_in("cargo 1.65.0\n"), minor_in("")), (Some(65), None));
        let index = sparse(&built_in().await.unwrap(), "cargo").unwrap();
        assert_eq!((index.scheme(), index.path()), ("https", "/"));
    }

    #[test]
    fn a_replaced_source_is_followed() {
        let config = "[source.crates-io]\nreplace-with = 'a'\n[source.a]\nreplace-with = 'b'\n[registries.b]\nindex = 'sparse+https://registry.example/'\n";
        assert_eq!(replaced(config).as_deref(), Some("sparse+https://registry.example/"));
        assert_eq!(replaced("[source.crates-io]\nreplace-with = 'crates-io'\n"), None);
        assert_eq!(replaced("[source.crates-io]\nreplace-with = 'a'\n[source.a]\nregistry = 'https://registry.example/git'\n"), None);
        assert_eq!(replaced(""), None);
    }

    #[test]
    fn cargo_has_a_token_for_each_registry() {
        let config: Config = toml::from_str("[registries.own]\nindex = 'sparse+https://a.example/index/'\ntoken = 'tok'\n").unwrap();
        assert_eq!(in_cargo(&config), [Secret::new(Place::parse("https://a.example/index/").unwrap(), "tok").unwrap()]);
        assert!(!format!("{config:?}").contains("tok"));
    }
}
