//! Go's settings on this machine, from its variables and files: the module proxy, the checksum database, and the private modules.

use std::path::PathBuf;

use quorate_proto::PackageType;
use url::Url;

use crate::address::{AddressError, parse};
use crate::former::behind_gate;
use crate::platform::directory_in;
use crate::{answer, home, packaged, text_of};

/// Which modules may be asked for where.
#[derive(Clone, Debug, Default)]
pub struct Settings {
    /// `GOSUMDB`: a name, perhaps with a key and an address, or `off`. Empty if the machine does not say.
    pub database: String,
    private: String,
    no_proxy: String,
    no_database: String,
}

impl Settings {
    /// Asks Go, or else reads what it would read.
    pub async fn of_this_machine() -> Self {
        let [database, private, no_proxy, no_database] = variables(["GOSUMDB", "GOPRIVATE", "GONOPROXY", "GONOSUMDB"]).await;
        let or_private = |own: String| if own.is_empty() { private.clone() } else { own };
        Self { database, no_proxy: or_private(no_proxy), no_database: or_private(no_database), private }
    }

    /// Whether the name of a module must not be published.
    pub fn is_private(&self, module: &str) -> bool {
        [&self.private, &self.no_proxy, &self.no_database].into_iter().any(|patterns| is_excluded(patterns, module))
    }

    /// Whether the proxy may be asked for a module.
    pub fn uses_proxy(&self, module: &str) -> bool {
        !is_excluded(&self.no_proxy, module)
    }

    /// Whether the checksum database may be asked for a module.
    pub fn uses_database(&self, module: &str) -> bool {
        self.database != "off" && !is_excluded(&self.no_database, module)
    }
}

/// Whether these patterns of Go's settings, or the project's private scopes, keep a module away from public servers.
fn is_excluded(patterns: &str, module: &str) -> bool {
    is_among(patterns, module) || crate::private::is_declared(PackageType::Golang, module)
}

/// Whether one of these patterns matches the first parts of a module's path.
fn is_among(patterns: &str, module: &str) -> bool {
    patterns.split(',').map(|pattern| pattern.trim().trim_end_matches('/')).filter(|pattern| !pattern.is_empty()).any(|pattern| {
        let mut parts = module.split('/');
        pattern.split('/').all(|own| parts.next().is_some_and(|part| glob::Pattern::new(own).is_ok_and(|own| own.matches(part))))
    })
}

async fn variables<const N: usize>(names: [&str; N]) -> [String; N] {
    let asked = answer("go", &[&["env"], &names[..]].concat()).await;
    if let Some(values) = asked.and_then(|text| text.lines().map(str::to_owned).collect::<Vec<_>>().try_into().ok()) {
        return values;
    }
    let file = config_directory().map_or_default(|directory| text_of(directory.join("go/env")));
    names.map(|name| std::env::var(name).ok().or_else(|| assigned(&file, name).map(str::to_owned)).unwrap_or_default())
}

/// The directory below which `go env -w` stores its settings.
fn config_directory() -> Option<PathBuf> {
    if cfg!(windows) {
        return directory_in("APPDATA");
    }
    Some(home()?.join(if cfg!(target_os = "macos") { "Library/Application Support" } else { ".config" }))
}

/// The value of a variable in a file such as `go.env`.
pub fn assigned<'t>(file: &'t str, name: &str) -> Option<&'t str> {
    file.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix('='))
}

/// Writes `B` as `!b`, as module paths and versions are written in addresses.
pub fn escaped(text: &str) -> String {
    text.chars().flat_map(|c| c.is_ascii_uppercase().then_some('!').into_iter().chain([c.to_ascii_lowercase()])).collect()
}

/// Reads `!b` as `B`.
pub fn unescaped(text: &str) -> String {
    let mut is_capital = false;
    let letter = |c: char| {
        let capital = std::mem::replace(&mut is_capital, c == '!');
        (c != '!').then(|| if capital { c.to_ascii_uppercase() } else { c })
    };
    text.chars().filter_map(letter).collect()
}

/// The proxy of all modules.
pub async fn default_proxy(configured: Option<&str>) -> Result<Url, AddressError> {
    if let Some(text) = configured {
        return parse(text, "the configuration");
    }
    let [list] = variables(["GOPROXY"]).await;
    match first(&list) {
        Some(text) => behind_gate(parse(text, "Go's configuration")?, "go"),
        None if list.is_empty() => packaged::address("go", "go env GOPROXY"),
        None => Err(AddressError::Unknown { client: "go env GOPROXY".to_owned() }),
    }
}

/// The first entry that is an address. The others are the words `direct` and `off`, or files.
fn first(list: &str) -> Option<&str> {
    list.split([',', '|']).map(str::trim).find(|entry| entry.starts_with("http://") || entry.starts_with("https://"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn capitals_are_escaped_in_addresses() {
        assert_eq!(escaped("forge.example/BurntSushi/toml"), "forge.example/!burnt!sushi/toml");
        assert_eq!(unescaped("forge.example/!burnt!sushi/toml"), "forge.example/BurntSushi/toml");
    }

    #[test]
    fn a_pattern_matches_whole_parts_from_the_start() {
        let is_private = |module| is_among("*.corp.example, forge.example/team/,", module);
        assert!(["git.corp.example/a/b", "forge.example/team", "forge.example/team/a"].into_iter().all(is_private));
        assert!(!["corp.example/a", "forge.example/teams/a", "forge.example", "a.example/x.corp.example"].into_iter().any(is_private));
    }

    #[test]
    fn the_first_address_is_the_proxy() {
        assert_eq!(first("direct|https://a.example/go,https://b.example,direct\n"), Some("https://a.example/go"));
        assert_eq!((first("direct\n"), first("off"), first("")), (None, None, None));
    }
}
