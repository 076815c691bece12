//! Finds npm's default registry on this machine: from the given configuration, else from `npm config get registry`,
//! which reads npm's own configuration files and variables. A scope can have a registry of its own, as `@scope:registry` in
//! these files says, or said before `quorate gate setup`. Its packages are never requested from another one.

pub mod change_feed;
pub mod name;
pub mod packument;
pub mod registry;

pub use name::PackageName;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::LazyLock;

use data_encoding::BASE64;
use url::Url;

use crate::address::{AddressError, parse, with_slash};
use crate::former::{self, behind_gate};
use crate::platform::directory_in;
use crate::secret::{Place, Secret};
use crate::{home, packaged, printed, text_of};

/// The registries of this machine's scopes, each with a slash at its end.
pub static SCOPES: LazyLock<BTreeMap<String, Url>> = LazyLock::new(|| scopes_in(&npmrc(), &former::read()));

/// The registries of scopes in a text of npm's configuration file.
pub fn scopes_in_file(text: &str) -> BTreeMap<String, Url> {
    scopes_in(&settings(text), &BTreeMap::new())
}

/// Reads the registries of scopes from npm's settings. `former` has those from before `quorate gate setup`.
fn scopes_in(settings: &[(String, String)], former: &BTreeMap<String, String>) -> BTreeMap<String, Url> {
    let now = settings.iter().filter_map(|(name, address)| Some((name.strip_suffix(":registry")?, address)));
    let all = former.iter().map(|(name, address)| (name.as_str(), address)).chain(now);
    let scope = |(name, address): (&str, &String)| {
        let url = with_slash(parse(address, "npm's configuration").ok()?);
        Some((name.strip_prefix('@')?.to_owned(), url)).filter(|(_, url)| !former::is_gate(former, url))
    };
    all.filter_map(scope).collect()
}

/// The registry of packages whose package URL names no registry.
pub async fn default_registry(configured: Option<&str>) -> Result<Url, AddressError> {
    find_default_registry(configured).await.inspect(use_configured_proxy)
}

/// Makes an interactive command reach `registry`, and the registries of scopes, through the proxy in npm's settings.
fn use_configured_proxy(registry: &Url) {
    if crate::interactive::is_enabled()
        && let Some(proxy) = setting("https-proxy").or_else(|| setting("proxy"))
    {
        let exceptions = setting("noproxy");
        for registry in SCOPES.values().chain([registry]) {
            crate::http::proxies::route(registry, &proxy, exceptions.as_deref());
        }
    }
}

/// Returns a setting from npm's variables, or else from the user's or the machine's files.
pub(crate) fn setting(name: &str) -> Option<String> {
    let variable = format!("npm_config_{}", name.replace('-', "_"));
    let named = std::env::var(&variable).or_else(|_| std::env::var(variable.to_uppercase())).ok().filter(|text| !text.is_empty());
    let value = named.or_else(|| npmrc().into_iter().rfind(|(other, _)| other == name).map(|(_, text)| text));
    value.filter(|text| !["", "null", "false"].contains(&text.as_str()))
}

async fn find_default_registry(configured: Option<&str>) -> Result<Url, AddressError> {
    if let Some(text) = configured {
        return parse(text, "the configuration");
    }
    match ask_npm().await.as_deref().and_then(answer_in).or_else(configured_without_npm) {
        Some(text) => behind_gate(parse(&text, "npm's configuration")?, "npm"),
        None => packaged::address("npm", "npm config get registry"),
    }
}

/// Asks npm for its registry. npm expands `${NAME}` in its settings, so it inherits the secrets that the user's settings name.
async fn ask_npm() -> Option<String> {
    let npm = quorate_programs::find("npm").ok()?;
    // npm also reads a file below its prefix, which is the directory of its installation unless the user has set another.
    let prefixes = npm.ancestors().nth(2).map(PathBuf::from).into_iter().chain(setting("prefix").map(PathBuf::from));
    let files = npmrc_files().chain(prefixes.map(|prefix| prefix.join("etc/npmrc")));
    let variables = std::env::vars_os().map(|(_, value)| value.to_string_lossy().into_owned());
    let texts: Vec<_> = files.map(text_of).chain(variables).collect();
    let is_named = |name: &str| texts.iter().any(|text| text.contains(&format!("${{{name}}}")) || text.contains(&format!("${{{name}?}}")));
    let command = quorate_programs::command_keeping(&npm, is_named).ok()?;
    printed(command, &["config", "get", "registry"]).await
}

/// The registry in npm's variable or files, which pnpm, Yarn and Bun read too.
fn configured_without_npm() -> Option<String> {
    setting("registry")
}

/// Reads the address from npm's output. Old versions print warnings before it.
fn answer_in(text: &str) -> Option<String> {
    let last = text.lines().rev().map(str::trim).find(|line| !line.is_empty())?;
    (last != "undefined" && last != "null").then(|| last.to_owned())
}

/// The settings in npm's files.
fn npmrc() -> Vec<(String, String)> {
    npmrc_files().flat_map(|path| settings(&text_of(path))).collect()
}

/// npm's files: first the machine's, then the user's, which count more.
fn npmrc_files() -> impl Iterator<Item = PathBuf> {
    let named = |variable: &str| std::env::var_os(variable).or_else(|| std::env::var_os(variable.to_lowercase())).map(PathBuf::from);
    let machine = named("NPM_CONFIG_GLOBALCONFIG").map_or_else(global_npmrc_files, |path| vec![path]);
    let user = named("NPM_CONFIG_USERCONFIG").or_else(|| Some(home()?.join(".npmrc")));
    machine.into_iter().chain(user)
}

/// The places of npm's global configuration file in the usual installations of Node.js.
fn global_npmrc_files() -> Vec<PathBuf> {
    if cfg!(windows) {
        directory_in("APPDATA").map(|directory| directory.join("npm/etc/npmrc")).into_iter().collect()
    } else if cfg!(target_os = "macos") {
        vec!["/usr/local/etc/npmrc".into(), "/opt/homebrew/etc/npmrc".into()]
    } else {
        vec!["/etc/npmrc".into(), "/usr/etc/npmrc".into()]
    }
}

/// Reads the lines `name = value`, and replaces variables such as `${NAME}` in the values.
fn settings(text: &str) -> Vec<(String, String)> {
    let lines = text.lines().map(str::trim).filter(|line| !line.starts_with(['#', ';']));
    let setting = |line: &str| line.split_once('=').map(|(name, value)| (name.trim().to_owned(), expanded(value.trim().trim_matches('"'))));
    lines.filter_map(setting).collect()
}

pub(crate) fn expanded(value: &str) -> String {
    let (mut text, mut rest) = (String::new(), value);
    while let Some((before, (name, after))) = rest.split_once("${").and_then(|(before, after)| Some((before, after.split_once('}')?))) {
        text.push_str(before);
        text.push_str(&std::env::var(name).unwrap_or_default());
        rest = after;
    }
    text + rest
}

/// Reads entries such as `//registry.example/npm/:_authToken=…`.
fn in_npmrc(settings: &[(String, String)]) -> Vec<Secret> {
    let value = |name: &str| settings.iter().rev().find(|(other, _)| other == name).map(|(_, value)| value.as_str());
    let secret = |(name, text): &(String, String)| {
        let (place, key) = name.strip_prefix("//")?.rsplit_once(':')?;
        let at = Place::parse(place)?;
        match key {
            "_authToken" => Secret::new(at, &format!("Bearer {text}")),
            "_auth" => Secret::new(at, &format!("Basic {text}")),
            "_password" => Secret::basic(at, value(&format!("//{place}:username"))?.as_bytes(), &BASE64.decode(text.as_bytes()).ok()?),
            _ => None,
        }
    };
    settings.iter().filter_map(secret).collect()
}

/// The passwords and tokens in npm's files.
pub(crate) fn secrets() -> Vec<Secret> {
    in_npmrc(&npmrc())
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use crate::secret::basic;

    #[test]
    fn a_scope_has_its_own_registry() {
        let settings = [
            ("@own:registry", "https://registry.example/npm"),
            ("registry", "https://other.example"),
            ("@bad:registry", "x"),
            ("@moved:registry", "http://127.0.0.1:8620/npm/"),
        ];
        let former =
            toml::from_str("gate = 'http://127.0.0.1:8620/'\n'@own' = 'https://old.example/'\n'@moved' = 'https://m.example/'").unwrap();
        let scopes = scopes_in(&settings.map(|(name, value)| (name.to_owned(), value.to_owned())), &former);
        let all: Vec<_> = scopes.iter().map(|(scope, url)| (scope.as_str(), url.as_str())).collect();
        assert_eq!(all, [("moved", "https://m.example/"), ("own", "https://registry.example/npm/")]);
    }

    #[test]
    fn the_last_line_is_the_answer() {
        assert_eq!(answer_in("\nhttps://registry.example/\n\n").as_deref(), Some("https://registry.example/"));
        assert_eq!(answer_in("undefined\n"), None);
        assert_eq!(answer_in(""), None);
    }

    #[test]
    fn npmrc_has_tokens_and_passwords_by_address() {
        let text = "registry=https://a.example/\n//a.example/npm/:_authToken=\"tok\"\n; //c.example/:_authToken=no\n//b.example/:username=u\n//b.example/:_password=cA==\n";
        let token = Secret::new(Place::parse("a.example/npm/").unwrap(), "Bearer tok").unwrap();
        assert_eq!(in_npmrc(&settings(text)), [token, basic("b.example/", "u", "p")]);
        assert_eq!(expanded("a${NO_SUCH_VARIABLE}b${"), "ab${");
    }
}
