//! Reads the registries that the configuration files of npm, pnpm and Yarn assign to scopes and to names.
//!
//! The lock files of pnpm and Yarn usually have no URLs, so only these files show that a package is private. A pull request can edit them,
//! so a scan never contacts these registries, and environment variables in their URLs are not expanded.

use std::collections::BTreeMap;

use serde::Deserialize;

use crate::syntax::from_yaml;
use crate::{address, decode};

const NPMRC: &str = ".npmrc";
const YARNRC: &str = ".yarnrc.yml";

/// The names of the files that [`registries_in`] reads.
pub const FILE_NAMES: [&str; 2] = [NPMRC, YARNRC];

/// The registry settings of one file.
#[derive(Default)]
struct Settings {
    default: Option<String>,
    /// The registry of each scope, by the scope's name without `@`.
    scopes: BTreeMap<String, String>,
}

/// The top level of `.yarnrc.yml`, or one scope in it.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Yarn {
    npm_registry_server: Option<String>,
    #[serde(default)]
    npm_scopes: BTreeMap<String, Self>,
}

/// Returns the registry of each scope, by the scope's name without `@`. A malformed file assigns none.
///
/// A scope that uses the file's default registry is left out, because that registry is a proxy for all of the project's packages.
pub fn registries_in(file_name: &str, bytes: &[u8]) -> BTreeMap<String, String> {
    let text = decode(bytes).unwrap_or_default();
    let Settings { default, mut scopes } = if file_name == YARNRC { of_yarnrc(&text) } else { of_npmrc(&text) };
    scopes.retain(|_, registry| !registry.is_empty() && !default.as_ref().is_some_and(|default| address::is_same(registry, default)));
    scopes
}

/// Returns the URL of each named registry, given the content of `pnpm-workspace.yaml`.
pub fn named_registries(bytes: &[u8]) -> BTreeMap<String, String> {
    #[derive(Deserialize)]
    struct Workspace {
        #[serde(default, rename = "namedRegistries")]
        named: BTreeMap<String, String>,
    }
    let own = from_yaml::<Workspace>(&decode(bytes).unwrap_or_default()).unwrap_or_default().into_iter().flat_map(|it| it.named);
    [("gh".to_owned(), "https://npm.pkg.github.com/".to_owned())].into_iter().chain(own).collect()
}

fn of_npmrc(text: &str) -> Settings {
    let mut settings = Settings::default();
    for (key, value) in text.lines().filter_map(|line| line.split([';', '#']).next()?.split_once('=')) {
        let [key, value] = [key, value].map(|text| text.trim().trim_matches(['"', '\'']));
        if key == "registry" {
            settings.default = Some(value.to_owned());
        } else if let Some(scope) = key.strip_prefix('@').and_then(|key| key.strip_suffix(":registry")) {
            settings.scopes.insert(scope.to_owned(), value.to_owned());
        }
    }
    settings
}

fn of_yarnrc(text: &str) -> Settings {
    let Some(Yarn { npm_registry_server, npm_scopes }) = from_yaml(text).unwrap_or_default().pop() else { return Settings::default() };
    let scopes = npm_scopes.into_iter().filter_map(|(scope, own)| Some((scope, own.npm_registry_server?)));
    Settings { default: npm_registry_server, scopes: scopes.collect() }
}
