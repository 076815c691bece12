//! Reads a crate index over cargo's sparse protocol.
//!
//! The index has one small file per crate, with one line per version. Its `config.json` has the download address.

use std::time::Duration;

use quorate_proto::{Digest, FileName, Timestamp};
use semver::Version;
use serde::Deserialize;
use tokio::sync::OnceCell;
use url::Url;

use crate::address::with_slash;
use crate::cache::{Cache, Currency};
use crate::secret::{self, redacted};
use crate::{Download, Http, RegistryError};

/// Largest index file of one crate, in bytes. The largest one seen has about 12 MiB.
pub const INDEX_BYTES_MAX: u64 = 64 << 20;
/// Content types for the `Accept` header.
const ACCEPT: &str = "text/plain";
const ACCEPT_CONFIG: &str = "application/json";
const CONFIG_BYTES_MAX: u64 = 64 << 10;
/// How long a cached `config.json` may be used. A wrong address does no harm: downloads are checked by digest.
const CONFIG_AGE_MAX: Duration = Duration::from_hours(1);
/// Longest name of a crate that registries accept, in bytes.
const NAME_BYTES_MAX: usize = 64;
const VERSIONS_MAX: usize = 100_000;

/// One index.
#[derive(Debug)]
pub struct Registry {
    http: Http,
    index: Url,
    config: OnceCell<IndexConfig>,
    /// Versions that are listed although the index does not have them yet.
    unpublished: Vec<Line>,
}

/// `config.json` of an index.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct IndexConfig {
    /// Download address, with or without markers such as `{crate}`.
    pub dl: String,
    /// Whether downloads need the token of the index too, even on another host.
    #[serde(default, rename = "auth-required")]
    pub needs_token: bool,
}

/// A valid name of a crate.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct CrateName(String);

/// A text that is not a valid name of a crate.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a valid crate name")]
pub struct CrateNameError(String);

/// One version of a crate: a line of its index file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Line {
    /// The unchanged text of the line.
    pub text: String,
    /// The crate's name as its publisher spells it.
    pub name: String,
    /// The version.
    pub version: Version,
    /// SHA-256 of the `.crate` file.
    pub checksum: Digest,
    /// Whether it is yanked now.
    pub is_yanked: bool,
    /// When it was published.
    pub published_at: Option<Timestamp>,
    /// Crates that it needs when another crate uses it: no development dependencies.
    pub dependencies: Vec<CrateName>,
}

#[derive(Deserialize)]
struct LineOnWire {
    name: String,
    vers: String,
    cksum: String,
    #[serde(default)]
    yanked: bool,
    pubtime: Option<String>,
    #[serde(default)]
    deps: Vec<DependencyOnWire>,
}

#[derive(Deserialize)]
struct DependencyOnWire {
    name: String,
    package: Option<String>,
    kind: Option<String>,
    registry: Option<String>,
}

impl std::str::FromStr for CrateName {
    type Err = CrateNameError;

    fn from_str(text: &str) -> Result<Self, CrateNameError> {
        let is_plain = |c: char| c.is_ascii_alphanumeric() || c == '-' || c == '_';
        let is_name = (1..=NAME_BYTES_MAX).contains(&text.len()) && text.chars().all(is_plain);
        if is_name { Ok(Self(text.to_owned())) } else { Err(CrateNameError(text.chars().take(100).collect())) }
    }
}

impl std::fmt::Display for CrateName {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0)
    }
}

impl CrateName {
    /// The text.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The path of the crate's file in an index, such as `se/rd/serde`.
    pub fn index_path(&self) -> String {
        let name = self.0.to_ascii_lowercase();
        match name.len() {
            1 => format!("1/{name}"),
            2 => format!("2/{name}"),
            3 => format!("3/{}/{name}", &name[..1]),
            _ => format!("{}/{}/{name}", &name[..2], &name[2..4]),
        }
    }
}

impl Registry {
    /// Creates a client for the index at `index`, the base address of its sparse files.
    pub fn new(http: Http, index: Url) -> Self {
        Self { http, index: with_slash(index), config: OnceCell::new(), unpublished: Vec::new() }
    }

    /// Lists these versions as if they had been published. Their files cannot be downloaded.
    #[must_use]
    pub fn with_unpublished(self, unpublished: Vec<Line>) -> Self {
        Self { unpublished, ..self }
    }

    /// The base address, ending in a slash.
    pub fn index(&self) -> &Url {
        &self.index
    }

    /// Fetches all versions of a crate.
    pub async fn lines(&self, name: &CrateName, currency: Currency) -> Result<Vec<Line>, RegistryError> {
        let unpublished: Vec<_> = self.unpublished.iter().filter(|line| is_same(&line.name, name.as_str())).cloned().collect();
        let mut lines = match self.published_lines(name, currency).await {
            Err(RegistryError::NotFound { .. }) if !unpublished.is_empty() => Vec::new(),
            lines => lines?,
        };
        lines.extend(unpublished);
        Ok(lines)
    }

    async fn published_lines(&self, name: &CrateName, currency: Currency) -> Result<Vec<Line>, RegistryError> {
        let url = self.join(&name.index_path())?;
        let body = self.http.bytes(&url, ACCEPT, currency, INDEX_BYTES_MAX).await?;
        match parse(&body.bytes, name) {
            Ok(lines) => Ok(lines),
            Err(reason) => Err(self.http.unreadable(url, ACCEPT, reason).await),
        }
    }

    /// The download address of a version.
    pub async fn address(&self, line: &Line) -> Result<Url, RegistryError> {
        let config = self.config.get_or_try_init(|| self.read_config()).await?;
        let text = redacted(&download_address(&config.dl, line));
        let malformed = |reason: String| RegistryError::Malformed { url: Box::new(self.index.clone()), reason };
        let url =
            Url::parse(&text).map_err(|error| malformed(format!("`dl` in config.json gives the invalid address {text:?}: {error}")))?;
        if !matches!(url.scheme(), "http" | "https") {
            return Err(malformed(format!("`dl` in config.json gives {text:?}, which is not an HTTP address")));
        }
        if config.needs_token {
            secret::share(&self.index, &url);
        }
        Ok(url)
    }

    /// Downloads the file of a version and checks it against the index.
    pub async fn download(&self, line: &Line, limit: u64, cache: &Cache) -> Result<Download, RegistryError> {
        self.http.download(&self.address(line).await?, Some(line.checksum), limit, cache).await
    }

    async fn read_config(&self) -> Result<IndexConfig, RegistryError> {
        let url = self.join("config.json")?;
        let body = self.http.bytes(&url, ACCEPT_CONFIG, Currency::Within(CONFIG_AGE_MAX), CONFIG_BYTES_MAX).await?;
        match serde_json::from_slice(&body.bytes) {
            Ok(config) => Ok(config),
            Err(error) => Err(self.http.unreadable(url, ACCEPT_CONFIG, error.to_string()).await),
        }
    }

    fn join(&self, path: &str) -> Result<Url, RegistryError> {
        let malformed = |error: url::ParseError| RegistryError::Malformed { url: Box::new(self.index.clone()), reason: error.to_string() };
        self.index.join(path).map_err(malformed)
    }
}

impl Line {
    /// The name of the `.crate` file.
    pub fn file_name(&self) -> Option<FileName> {
        format!("{}-{}.crate", self.name, self.version).parse().ok()
    }

    /// The line as it is while the version is yanked, or while it is not.
    pub fn with_yanked(&self, yanked: bool) -> String {
        if self.is_yanked == yanked {
            return self.text.clone();
        }
        let Ok(mut value) = serde_json::from_str::<serde_json::Value>(&self.text) else { return self.text.clone() };
        value["yanked"] = yanked.into();
        value.to_string()
    }
}

/// Reads an index file and skips lines that cannot be read, as cargo does. A file of another crate is an error.
pub fn parse(bytes: &[u8], name: &CrateName) -> Result<Vec<Line>, String> {
    read(bytes, name, |_| Ok(()))
}

/// Reads an index file in which every line must be valid. For callers that must not miss a release.
pub fn parse_whole(bytes: &[u8], name: &CrateName) -> Result<Vec<Line>, String> {
    read(bytes, name, |number| Err(format!("line {number} is not a valid release of {name}")))
}

fn read(bytes: &[u8], name: &CrateName, unreadable: impl Fn(usize) -> Result<(), String>) -> Result<Vec<Line>, String> {
    let text = std::str::from_utf8(bytes).map_err(|error| error.to_string())?;
    let mut lines = Vec::new();
    let (is_cut, last) = (!text.ends_with('\n'), text.lines().count().saturating_sub(1));
    for (at, text) in text.lines().enumerate().filter(|(_, line)| !line.trim().is_empty()) {
        let Some(line) = parse_line(text) else {
            if is_cut && at == last {
                return Err("the file ends in the middle of a line".to_owned());
            }
            unreadable(at + 1)?;
            continue;
        };
        if !is_same(&line.name, name.as_str()) {
            return Err(format!("the file is about another crate, {:?}", line.name.chars().take(100).collect::<String>()));
        }
        lines.push(line);
        if lines.len() > VERSIONS_MAX {
            return Err(format!("the crate has more than {VERSIONS_MAX} versions"));
        }
    }
    // An error message has no valid line either.
    if lines.is_empty() && !text.trim().is_empty() {
        return Err(format!("no line is a release of {name}"));
    }
    Ok(lines)
}

fn parse_line(text: &str) -> Option<Line> {
    let wire: LineOnWire = serde_json::from_str(text).ok()?;
    wire.name.parse::<CrateName>().ok()?;
    let dependency = |dep: &DependencyOnWire| {
        let is_followed = dep.kind.as_deref() != Some("dev") && dep.registry.is_none();
        is_followed.then(|| dep.package.as_ref().unwrap_or(&dep.name).parse().ok()).flatten()
    };
    Some(Line {
        text: text.to_owned(),
        checksum: Digest::from_hex(&wire.cksum).ok()?,
        name: wire.name,
        version: Version::parse(&wire.vers).ok()?,
        is_yanked: wire.yanked,
        published_at: wire.pubtime.and_then(|text| text.parse().ok()),
        dependencies: wire.deps.iter().filter_map(dependency).collect(),
    })
}

/// Whether two names are one to a registry: case, `-` and `_` do not count.
pub fn is_same(one: &str, other: &str) -> bool {
    let normal = |text: &str| text.to_ascii_lowercase().replace('_', "-");
    normal(one) == normal(other)
}

/// Replaces the markers of `dl`. Without markers, `/{crate}/{version}/download` is appended.
fn download_address(template: &str, line: &Line) -> String {
    let prefix = line.name.parse::<CrateName>().map_or_default(|name| name.index_path());
    let lower = prefix.rsplit_once('/').map_or("", |(prefix, _)| prefix).to_owned();
    // `{prefix}` keeps upper-case letters of the name, `{lowerprefix}` does not.
    let upper = if lower.contains('/') && lower.len() == 5 {
        format!("{}/{}", &line.name[..2], &line.name[2..4])
    } else {
        lower.replace(|c: char| c.is_ascii_lowercase(), &line.name[..1])
    };
    let version = line.version.to_string();
    let checksum = line.checksum.to_hex();
    let markers = [
        ("{crate}", line.name.as_str()),
        ("{version}", &version),
        ("{prefix}", &upper),
        ("{lowerprefix}", &lower),
        ("{sha256-checksum}", &checksum),
    ];
    if markers.iter().all(|(marker, _)| !template.contains(marker)) {
        return format!("{}/{}/{version}/download", template.trim_end_matches('/'), line.name);
    }
    markers.iter().fold(template.to_owned(), |text, (marker, value)| text.replace(marker, value))
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    const LINE: &str = r#"{"name":"Demo_x","vers":"1.2.3","deps":[{"name":"a","kind":"normal"},{"name":"b","kind":"dev"},{"name":"c","package":"d","kind":"build"},{"name":"e","registry":"https://other.example"}],"cksum":"0000000000000000000000000000000000000000000000000000000000000000","features":{},"yanked":true,"pubtime":"2024-05-17T16:45:26Z"}"#;

    fn name(text: &str) -> CrateName {
        text.parse().unwrap()
    }

    #[test]
    fn a_line_says_version_time_and_dependencies() {
        let lines = parse(format!("{LINE}\nnonsense\n").as_bytes(), &name("demo-x")).unwrap();
        let [line] = lines.as_slice() else { panic!() };
        assert_eq!((line.version.to_string().as_str(), line.is_yanked), ("1.2.3", true));
        assert_eq!(line.published_at.unwrap().unix_seconds(), 1_715_964_326);
        assert_eq!(line.dependencies, [name("a"), name("d")]);
        assert!(line.with_yanked(false).contains(r#""yanked":false"#));
        assert_eq!(line.file_name().unwrap().as_str(), "Demo_x-1.2.3.crate");
    }

    #[test]
    fn a_file_of_another_crate_is_refused() {
        assert!(parse(LINE.as_bytes(), &name("demo")).is_err());
        assert!(parse(b"\xff\xfe", &name("demo")).is_err() && parse(b"{\"error\":\"quota\"}\n", &name("demo")).is_err());
        assert!(parse(&LINE.as_bytes()[..LINE.len() / 2], &name("demo-x")).is_err(), "a cut file is not one without versions");
    }

    #[test]
    fn names_map_to_index_paths() {
        for (text, path) in [("a", "1/a"), ("ab", "2/ab"), ("Abc", "3/a/abc"), ("Serde", "se/rd/serde")] {
            assert_eq!(name(text).index_path(), path);
        }
        for text in ["", "..", "a/b", "a b", "é", "x".repeat(65).as_str(), "http://host"] {
            assert!(text.parse::<CrateName>().is_err(), "{text}");
        }
    }

    #[test]
    fn a_download_address_follows_the_template() {
        let line = parse(LINE.as_bytes(), &name("demo-x")).unwrap().remove(0);
        for (template, expected) in [
            ("https://registry.example/dl", "https://registry.example/dl/Demo_x/1.2.3/download"),
            ("https://registry.example/{crate}/{version}.crate", "https://registry.example/Demo_x/1.2.3.crate"),
            ("https://registry.example/{prefix}/{lowerprefix}", "https://registry.example/De/mo/de/mo"),
        ] {
            assert_eq!(download_address(template, &line), expected);
        }
    }
}
