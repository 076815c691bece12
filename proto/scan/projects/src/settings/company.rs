//! Reads what a company states once for all commands: its git hosts, its registries and its private names.
//!
//! The project's `quorate.toml` and the user's own file have the same tables. Only the user's file can name a token.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use quorate_lockfile::{PrivateScopes, RegistryUrl};
use quorate_proto::PackageType;
use serde::Deserialize;

use super::{FILE, Keys, nearest, parse, user_folder};

/// The variable that names another file in place of the user's own.
const FILE_VARIABLE: &str = "QUORATE_CONFIG";

/// The state of the project whose `quorate.toml` counts.
#[derive(Clone, Copy, Debug)]
pub enum ProjectState<'a> {
    /// The files as they are now.
    WorkingTree,
    /// The base of a change, so that the change cannot redirect its own check.
    Revision(&'a str),
    /// None. Only the user's own file counts.
    Ignored,
}

/// A company's git hosts, registries and private names.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct Company {
    /// The table `[git]`.
    pub git: GitTable,
    /// The table `[registries]`.
    pub registries: Registries,
    /// The tables `[[private]]`.
    pub private: PrivateScopes,
    /// The same tables as they were written.
    #[serde(skip)]
    private_tables: Vec<toml::Value>,
}

/// The company's own git hosts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct GitTable {
    /// The self-hosted git hosts that Quorate may clone from. Include the port unless it is 443.
    pub hosts: Vec<String>,
    /// The file with the token for each host. Only your own settings file may have this key, not a project's.
    pub tokens: BTreeMap<String, PathBuf>,
}

/// The registries that serve public packages. Any private package that they serve too must be listed in `[[private]]`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Registries {
    /// The npm registry. Default: the one that npm uses outside the project.
    npm: Option<RegistryUrl>,
    /// The simple index for Python packages. Default: the one that your package client uses outside the project.
    pypi: Option<RegistryUrl>,
    /// The sparse index for crates. Default: the one that cargo uses outside the project.
    cargo: Option<RegistryUrl>,
    /// The Go module proxy. Default: the one that Go uses.
    #[serde(alias = "golang")]
    go: Option<RegistryUrl>,
    /// The Maven repository. Default: the one that Maven uses outside the project.
    maven: Option<RegistryUrl>,
    /// Further proxies that lock files may name.
    mirrors: Vec<RegistryUrl>,
}

impl Company {
    /// Reads the user's own file and the project's. Where they disagree, the user's file wins.
    pub fn read(state: ProjectState<'_>) -> anyhow::Result<Self> {
        let project = match state {
            ProjectState::WorkingTree => Self::of_project(None)?,
            // A scan says that the base has invalid settings. Failing would also stop the change that repairs them.
            ProjectState::Revision(revision) => Self::of_project(None).map(|_| Self::of_project(Some(revision)).unwrap_or_default())?,
            ProjectState::Ignored => Self::default(),
        };
        let named = std::env::var_os(FILE_VARIABLE).filter(|path| !path.is_empty()).map(PathBuf::from);
        ensure!(named.as_ref().is_none_or(|path| path.exists()), "the file that {FILE_VARIABLE} names does not exist");
        let path = named.or_else(|| Some(user_folder("XDG_CONFIG_HOME", ".config")?.join(FILE)));
        Ok(path.as_deref().map(Self::in_own_file).transpose()?.unwrap_or_default().or(project))
    }

    /// Reads a file of the user or of a node. A missing file states nothing.
    pub fn in_own_file(path: &Path) -> anyhow::Result<Self> {
        let read = || {
            let text = match std::fs::read(path) {
                // A user in a container may be unable to enter the home directory.
                Err(_) if !path.exists() => return Ok(Self::default()),
                bytes => bytes.and_then(quorate_lockfile::decode_file)?,
            };
            for key in parse::<toml::Table>(&text)?.keys() {
                ensure!(
                    ["git", "registries", "private"].contains(&key.as_str()),
                    "expected [git], [registries] or [[private]], not `{key}`"
                );
            }
            let mut company = Self::parse(&text)?;
            for token in company.git.tokens.values_mut() {
                let in_home = token.strip_prefix("~").ok().and_then(|rest| Some(std::env::home_dir()?.join(rest)));
                *token = std::path::absolute(in_home.unwrap_or_else(|| path.with_file_name(&*token)))?;
            }
            Ok(company)
        };
        read().with_context(|| format!("reading `{}`", path.display()))
    }

    /// Returns the text of a file that states the same registries and private names.
    pub fn registries_and_names(&self) -> String {
        let mirrors = toml::Table::from_iter([("mirrors".to_owned(), self.registries.urls().into())]);
        let tables = [("registries".to_owned(), mirrors.into()), ("private".to_owned(), self.private_tables.clone().into())];
        toml::Table::from_iter(tables).to_string()
    }

    fn of_project(revision: Option<&str>) -> anyhow::Result<Self> {
        let Some((path, text)) = nearest(revision)? else { return Ok(Self::default()) };
        let company = parse::<Keys>(&text).and_then(|_| Self::parse(&text)).with_context(|| format!("reading `{}`", path.display()))?;
        ensure!(
            company.git.tokens.is_empty(),
            "`{}` belongs to the project, so it cannot choose tokens: move `git.tokens` to ~/.config/quorate/{FILE}",
            path.display()
        );
        Ok(company)
    }

    fn parse(text: &str) -> anyhow::Result<Self> {
        let company = parse(text)?;
        let private_tables = parse::<toml::Table>(text)?.get("private").and_then(toml::Value::as_array).cloned().unwrap_or_default();
        Ok(Self { private_tables, ..company })
    }

    fn or(mut self, other: Self) -> Self {
        self.git.hosts.extend(other.git.hosts);
        self.private.extend(other.private);
        self.private_tables.extend(other.private_tables);
        Self { registries: self.registries.or(other.registries), ..self }
    }
}

impl Registries {
    /// Returns the registry from which each ecosystem's public packages are downloaded.
    pub fn by_type(&self) -> impl Iterator<Item = (PackageType, &str)> {
        let all = [
            (PackageType::Npm, &self.npm),
            (PackageType::Pypi, &self.pypi),
            (PackageType::Cargo, &self.cargo),
            (PackageType::Golang, &self.go),
            (PackageType::Maven, &self.maven),
        ];
        all.into_iter().filter_map(|(kind, url)| Some((kind, url.as_ref()?.as_str())))
    }

    /// Returns every URL that counts as a public registry.
    pub fn urls(&self) -> Vec<String> {
        let urls: BTreeSet<_> = self.by_type().map(|(_, url)| url).chain(self.mirrors.iter().map(RegistryUrl::as_str)).collect();
        urls.into_iter().map(str::to_owned).collect()
    }

    fn or(self, other: Self) -> Self {
        // The project's lock files still name a registry that the user has replaced.
        let replaced = [&other.npm, &other.pypi, &other.cargo, &other.go, &other.maven].into_iter().flatten().cloned();
        Self {
            mirrors: self.mirrors.into_iter().chain(other.mirrors).chain(replaced).collect(),
            npm: self.npm.or(other.npm),
            pypi: self.pypi.or(other.pypi),
            cargo: self.cargo.or(other.cargo),
            go: self.go.or(other.go),
            maven: self.maven.or(other.maven),
        }
    }
}
