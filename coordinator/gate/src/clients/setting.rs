//! The files in which package clients look for their registry, and the lines that lead each of them to the gate.

use std::path::{Path, PathBuf};
use std::process::Command;

use quorate_registries::{apt, former, npm, pypi};
use url::Url;

use super::edit::{self, EditError, assigns};

/// The Python whose pip is asked.
pub(crate) const PYTHON: &str = "python3";
/// The name of the gate in files that name their registries.
const NAME: &str = "quorate-gate";
/// npm's setting for locks without addresses. They work with and without the gate.
const PORTABLE: &str = "omit-lockfile-registry-resolved";
/// pip's setting for further indexes.
const PIP_EXTRA: &str = "extra-index-url";

/// A program that installs packages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[expect(missing_docs, reason = "the variants are the names of programs")]
pub enum Client {
    Pip,
    Uv,
    Poetry,
    Pdm,
    Npm,
    Pnpm,
    Yarn,
    Cargo,
    Go,
    Maven,
    Apt,
    /// Every client that is installed.
    All,
}

/// What happens to the private registries in a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Private {
    /// The gate is asked in place of them.
    Replaced,
    /// The gate does not serve them.
    Kept,
}

/// A file of a package client. Some clients share one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Setting {
    Pip,
    Uv,
    Poetry,
    Pdm,
    /// npm and pnpm read it.
    Npmrc,
    /// Yarn 1.
    Yarnrc,
    /// Yarn 2 and later.
    YarnrcYml,
    Cargo,
    Go,
    Maven,
    Apt,
    /// apt's source lists.
    AptLists,
}

impl Client {
    /// All clients that can be set up.
    pub const EACH: [Self; 11] =
        [Self::Pip, Self::Uv, Self::Poetry, Self::Pdm, Self::Npm, Self::Pnpm, Self::Yarn, Self::Cargo, Self::Go, Self::Maven, Self::Apt];

    /// Its name in a sentence.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Poetry => "Poetry",
            Self::Pdm => "PDM",
            Self::Yarn => "Yarn",
            Self::Go => "Go",
            Self::Maven => "Maven",
            _ => self.argument(),
        }
    }

    /// Its name on the command line.
    pub fn argument(self) -> &'static str {
        match self {
            Self::Maven => "maven",
            Self::Apt => "apt",
            Self::All => "all",
            _ => self.program(),
        }
    }

    /// The program that people type.
    pub(crate) fn program(self) -> &'static str {
        match self {
            Self::Pip => "pip",
            Self::Uv => "uv",
            Self::Poetry => "poetry",
            Self::Pdm => "pdm",
            Self::Npm => "npm",
            Self::Pnpm => "pnpm",
            Self::Yarn => "yarn",
            Self::Cargo => "cargo",
            Self::Go => "go",
            Self::Maven => "mvn",
            Self::Apt => "apt-get",
            Self::All => "",
        }
    }

    /// Whether it is installed on this machine.
    pub(super) fn is_here(self) -> bool {
        let path = std::env::var_os("PATH").unwrap_or_default();
        std::env::split_paths(&path).any(|folder| folder.join(self.program()).is_file())
    }

    /// The files of the user that lead it to a registry.
    pub(crate) fn settings(self) -> &'static [Setting] {
        match self {
            Self::Pip => &[Setting::Pip],
            Self::Uv => &[Setting::Uv],
            Self::Poetry => &[Setting::Poetry],
            Self::Pdm => &[Setting::Pdm],
            Self::Npm | Self::Pnpm => &[Setting::Npmrc],
            Self::Yarn => &[Setting::Yarnrc, Setting::YarnrcYml],
            Self::Cargo => &[Setting::Cargo],
            Self::Go => &[Setting::Go],
            Self::Maven => &[Setting::Maven],
            Self::Apt => &[Setting::Apt, Setting::AptLists],
            Self::All => &[],
        }
    }

    /// What else must be done: a client's cache has files that no gate has seen.
    pub(super) fn advice(self) -> Option<&'static str> {
        Some(match self {
            Self::Pip => "pip keeps files that the gate has not seen: run `pip cache purge`",
            Self::Uv => "uv keeps files that the gate has not seen: run `uv cache clean`",
            Self::Poetry => {
                "Poetry needs a plugin for this setting: run `poetry self add poetry-plugin-pypi-mirror`, then `poetry cache clear --all --no-interaction .`"
            }
            Self::Pdm => "PDM keeps files that the gate has not seen: run `pdm cache clear`",
            Self::Npm => "npm keeps files that the gate has not seen: run `npm cache clean --force`",
            Self::Pnpm => "pnpm keeps files that the gate has not seen: run `rm -rf \"$(pnpm store path)\"`",
            Self::Yarn => "Yarn keeps files that the gate has not seen: run `yarn cache clean --all`",
            Self::Go => "Go keeps files that the gate has not seen: run `go clean -modcache`",
            Self::Maven => "Maven keeps files that the gate has not seen: run `rm -rf ~/.m2/repository`",
            // cargo has a cache for each registry, and apt empties its own.
            Self::Cargo | Self::Apt | Self::All => return None,
        })
    }
}

impl Setting {
    /// The key of its registry in `registries.toml`. apt's archives stand in files that every user can read, so it needs none.
    pub(super) fn ecosystem(self) -> Option<&'static str> {
        match self {
            Self::Pip | Self::Uv | Self::Poetry | Self::Pdm => Some("pypi"),
            Self::Npmrc | Self::Yarnrc | Self::YarnrcYml => Some("npm"),
            Self::Cargo => Some("cargo"),
            Self::Go => Some("go"),
            Self::Maven => Some("maven"),
            Self::Apt | Self::AptLists => None,
        }
    }

    /// All its files.
    pub(super) fn paths(self) -> Vec<PathBuf> {
        match self {
            Self::AptLists => apt::settings().parent().map_or_default(apt::lists_in),
            _ => self.path().into_iter().collect(),
        }
    }

    /// Where the client looks for the file. `None` without a home folder, or if there can be several files.
    pub(crate) fn path(self) -> Option<PathBuf> {
        let variable = |name: &str| std::env::var_os(name).filter(|text| !text.is_empty()).map(PathBuf::from);
        let home = variable("HOME")?;
        let config = variable("XDG_CONFIG_HOME").unwrap_or_else(|| home.join(".config"));
        // Go, Poetry and PDM ask the system for this folder. So does pip, if its own is there.
        let native = if cfg!(target_os = "macos") { home.join("Library/Application Support") } else { config.clone() };
        Some(match self {
            Self::Pip => if native.join("pip").is_dir() { native } else { config }.join("pip/pip.conf"),
            Self::Uv => config.join("uv/uv.toml"),
            Self::Poetry => variable("POETRY_CONFIG_DIR").unwrap_or_else(|| native.join("pypoetry")).join("config.toml"),
            Self::Pdm => variable("PDM_CONFIG_FILE").unwrap_or_else(|| native.join("pdm/config.toml")),
            Self::Npmrc => {
                variable("NPM_CONFIG_USERCONFIG").or_else(|| variable("npm_config_userconfig")).unwrap_or_else(|| home.join(".npmrc"))
            }
            Self::Yarnrc => home.join(".yarnrc"),
            Self::YarnrcYml => home.join(".yarnrc.yml"),
            Self::Cargo => {
                let folder = variable("CARGO_HOME").unwrap_or_else(|| home.join(".cargo"));
                // If there are both, cargo reads the one without an ending.
                Some(folder.join("config")).filter(|old| old.is_file()).unwrap_or_else(|| folder.join("config.toml"))
            }
            Self::Go => variable("GOENV").unwrap_or_else(|| native.join("go/env")),
            Self::Maven => home.join(".m2/settings.xml"),
            // The last file counts.
            Self::Apt => apt::settings().join(apt::GATE),
            Self::AptLists => return None,
        })
    }

    /// The private registries in the text of the file, with their keys in `registries.toml`.
    pub(super) fn private(self, text: &str) -> Vec<(String, Url)> {
        let extra = |address: &str| Some((former::PYPI_EXTRA.to_owned(), address.parse().ok()?));
        match self {
            Self::Pip => {
                let (_, value) = edit::parted_pip(text, PIP_EXTRA);
                value.split_whitespace().filter_map(|word| extra(&word[word.find("http")?..])).collect()
            }
            Self::Uv => pypi::extra_in_uv(text).iter().filter_map(|address| extra(address)).collect(),
            Self::Npmrc => npm::scopes_in_file(text).into_iter().map(|(scope, url)| (format!("@{scope}"), url)).collect(),
            _ => Vec::new(),
        }
    }

    /// The text with TLS for the archives that apt asked so before. Others may have copied or changed the gate's lines since.
    pub(super) fn with_tls(self, text: String) -> String {
        if self != Self::AptLists {
            return text;
        }
        edit::with_tls(&text, &apt::settings().parent().map_or_default(apt::over_tls))
    }

    /// The text of the file that leads its client to the gate. `pypi` is the public index, which uv writes into its locks.
    pub(crate) fn edit(self, text: &str, gate: &Url, pypi: Option<&str>, private: Private) -> Result<String, EditError> {
        if text.contains("\r\n") {
            return Ok(self.edit(&text.replace("\r\n", "\n"), gate, pypi, private)?.replace('\n', "\r\n"));
        }
        let at = |path: &str| below(gate, path);
        let (index, is_kept) = (at("pypi/simple/"), private == Private::Kept);
        Ok(match self {
            Self::Pip if is_kept => edit::pip(text, "index-url", &index),
            Self::Pip => edit::pip(&edit::parted_pip(text, PIP_EXTRA).0, "index-url", &index),
            Self::Uv => uv(text, gate, pypi, private)?,
            Self::Poetry => edit::toml(text, &[(&["plugins", "pypi_mirror", "url"], &index)])?,
            Self::Pdm => edit::toml(text, &[(&["pypi", "url"], &index)])?,
            Self::Npmrc => {
                let is_scope = |line: &&str| {
                    line.trim_start().starts_with('@') && line.split('=').next().is_some_and(|key| key.trim().ends_with(":registry"))
                };
                let text: String = text.split_inclusive('\n').filter(|line| is_kept || !is_scope(line)).collect();
                let text = edit::line(&text, |line| assigns(line, "registry"), &format!("registry={}", at("npm/")));
                edit::line(&text, |line| assigns(line, PORTABLE), &format!("{PORTABLE}=true"))
            }
            Self::Yarnrc => edit::line(text, |line| line.starts_with("registry "), &format!("registry \"{}\"", at("npm/"))),
            Self::YarnrcYml => {
                let text = edit::yaml(text, "npmRegistryServer", &at("npm"));
                let host = gate.host_str().filter(|_| gate.scheme() == "http");
                host.map_or_else(|| text.clone(), |host| edit::yaml_list(&text, "unsafeHttpWhitelist", host))
            }
            Self::Cargo => cargo(text, gate)?,
            Self::Go => edit::line(text, |line| assigns(line, "GOPROXY"), &format!("GOPROXY={}", at("go"))),
            Self::Maven => maven(text, gate)?,
            Self::Apt => apt_settings(gate, &apt::settings().parent().map_or_default(apt::addresses_in)),
            Self::AptLists => edit::without_tls(text),
        })
    }
}

/// An address below the gate.
pub(crate) fn below(gate: &Url, path: &str) -> String {
    format!("{}/{path}", gate.as_str().trim_end_matches('/'))
}

/// Leads cargo to the gate by replacing its default source, the only way that it has.
pub(crate) fn cargo(text: &str, gate: &Url) -> Result<String, EditError> {
    let index = format!("sparse+{}", below(gate, "cargo/"));
    edit::toml(text, &[(&["source", "crates-io", "replace-with"], NAME), (&["source", NAME, "registry"], &index)])
}

/// Leads Maven to the gate by a mirror of its default repository.
pub(crate) fn maven(text: &str, gate: &Url) -> Result<String, EditError> {
    let mirror = format!("<mirror><id>{NAME}</id><mirrorOf>central</mirrorOf><url>{}</url></mirror>", below(gate, "maven/"));
    edit::maven(text, "mirrors", &mirror)
}

/// Makes the gate apt's proxy, and tells it which archives to ask over TLS.
pub(crate) fn apt_settings(gate: &Url, archives: &[Url]) -> String {
    let over_tls = archives.iter().filter(|url| url.scheme() == "https").map(|url| format!("{} \"{url}\";\n", apt::OVER_TLS));
    format!("Acquire::http::Proxy \"{gate}\";\n") + &over_tls.collect::<String>()
}

/// uv asks the gate in place of the public index, and its locks keep public addresses. It can do so for no other index, so in place of
/// private ones stands the gate itself.
fn uv(text: &str, gate: &Url, pypi: Option<&str>, private: Private) -> Result<String, EditError> {
    let index = below(gate, "pypi/simple/");
    let extra = (private == Private::Replaced).then(|| below(gate, "pypi/extra/simple/"));
    let (text, has_default) = edit::uv(text, &index, extra.as_deref())?;
    if has_default {
        return Ok(text);
    }
    let Some(pypi) = pypi else { return edit::toml(&text, &[(&["index-url"], &index)]) };
    let features = edit::toml_list(&text, "preview-features", "proxy-index")?;
    let files = below(gate, "pypi/files/packages/");
    let table = format!("[[proxy-index]]\nname = \"{NAME}\"\nurl = \"{index}\"\nartifact-base-url = \"{files}\"\nproxy-for = \"{pypi}\"");
    Ok(edit::added(&features, &table))
}

/// The public index, if the uv of this machine can ask the gate in its place. Others ignore the setting, or stop at it.
pub(crate) async fn public_index() -> Option<String> {
    let asked = Command::new("uv").args(["--preview-features", "proxy-index", "cache", "dir"]).output().ok()?;
    let is_known = asked.status.success() && !String::from_utf8_lossy(&asked.stderr).contains("preview feature");
    if is_known { pypi::built_in(Path::new(PYTHON)).await } else { None }
}
