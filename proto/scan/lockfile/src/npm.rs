//! The formats of npm, Yarn, pnpm and Bun.

pub(crate) mod bun;
pub(crate) mod lock;
pub(crate) mod pnpm;
pub(crate) mod yarn;

use percent_encoding::percent_decode_str;
use quorate_proto::version::without_v;
use url::Url;

use crate::address::npm_release;
use crate::{Digest, Entry, Source};

/// Returns whether `version` is in `range`, or `None` if one of them is something else, such as an address or a tag.
pub(crate) fn is_in_range(version: &str, range: &str) -> Option<bool> {
    let range = nodejs_semver::Range::parse(range).ok().filter(|_| !range.contains([':', '/']))?;
    Some(range.satisfies(&version.parse().ok()?))
}

/// A package in the lock file's own words, for a program that installs from the file. Nothing in it is validated.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Pin {
    /// The name in the registry.
    pub name: String,
    /// The version, or an address.
    pub version: Option<String>,
    /// The checksums, such as `sha512-…`.
    pub integrity: Option<String>,
    /// The folder name in `node_modules`. Only npm states it.
    pub installed: Option<String>,
    /// The requirements that resolve to it, as name and range. Only Yarn states them.
    pub requests: Vec<(String, String)>,
}

/// Splits `name@version`. A scope begins with another `@`.
pub(crate) fn split(spec: &str) -> (&str, &str) {
    let at = spec.char_indices().skip(1).find(|(_, c)| *c == '@').map_or(spec.len(), |(at, _)| at);
    (&spec[..at], spec.get(at + 1..).unwrap_or_default())
}

/// Begins the entry of a package that is installed under a name. Its version can be an address, and `resolved` is where its
/// archive was found.
fn entry(installed: &str, name: &str, version: &str, resolved: Option<&str>) -> Entry {
    let resolved = resolved.filter(|place| !place.is_empty());
    let addressed = resolved.filter(|_| version.is_empty()).and_then(npm_release);
    let version = addressed.as_ref().map_or_else(|| without_v(version.trim().trim_start_matches('=')), |(_, version)| version);
    let is_version = version.starts_with(|c: char| c.is_ascii_digit()) && !version.contains(['/', ' ']);
    let place = resolved.or((version.contains([':', '/']) || is_local(version)).then_some(version));
    // pnpm 5 and 6 write an address below the registry without the registry's own part.
    let is_relative =
        |place: &&str| !place.contains(':') && !is_local(place) && npm_release(place).is_some_and(|(a, b)| a == name && b == version);
    let place = place.filter(|place| !is_relative(place));
    let published = place.and_then(|place| published_name(place, version));
    let name = published.as_deref().unwrap_or(name);
    let alias = (name != installed).then(|| installed.to_owned());
    let entry = Entry { alias, ..Entry::new("npm", name, is_version.then_some(version)) };
    let Some(place) = place else { return Entry { constraint: (!is_version).then(|| version.to_owned()), ..entry } };
    let digest = place.rsplit_once('#').and_then(|(_, fragment)| Digest::hex("sha1", fragment));
    match source(name, version, place) {
        _ if published.is_some() => entry.with(digest).at(place),
        // The fragment of a repository's address is a commit.
        Source::Git => entry.from(Source::Git, Some(place)),
        source => entry.with(digest).from(source, Some(place)),
    }
}

/// The name in an address of the public registry, which has its files at `/NAME/-/FILE` below the root of a host. `None` if the file
/// is that of another version: the address decides what is installed.
fn published_name(place: &str, version: &str) -> Option<String> {
    let address = web_address(place).filter(|address| address.port().is_none())?;
    let path = percent_decode_str(address.path()).decode_utf8().ok()?;
    let (name, file) = path.strip_prefix('/')?.split_once("/-/")?;
    let is_name = name.split('/').count() <= if name.starts_with('@') { 2 } else { 1 };
    (is_name && is_archive_of(file, name, version)).then(|| name.to_owned())
}

/// Whether a file is called `NAME-VERSION.tgz`, or `VERSION.tgz`. Registries may leave out the `+` of a version and what follows.
fn is_archive_of(file: &str, name: &str, version: &str) -> bool {
    let Some(stem) = file.strip_suffix(".tgz") else { return false };
    let unscoped = name.rsplit('/').next().unwrap_or(name);
    let found = stem.strip_prefix(unscoped).and_then(|rest| rest.strip_prefix('-')).unwrap_or(stem);
    found.split('+').next() == version.split('+').next()
}

fn web_address(place: &str) -> Option<Url> {
    Url::parse(place).ok().filter(|url| matches!(url.scheme(), "http" | "https"))
}

/// What kind of place an address is that is not the public registry's.
fn source(name: &str, version: &str, place: &str) -> Source {
    match web_address(place).map(|address| percent_decode_str(address.path()).decode_utf8_lossy().into_owned()) {
        Some(path) if path.rsplit('.').next() == Some("git") => Source::Git,
        Some(path) if is_release_in(&path, name, version) => Source::OtherRegistry,
        None if ["git", "bitbucket:", "gist:", "ssh:"].iter().any(|begin| place.starts_with(begin)) || is_shorthand(place) => Source::Git,
        None if is_local(place) || (!place.contains(':') && place.contains('/') && !place.contains("/-/")) => Source::Path,
        _ => Source::Url,
    }
}

/// Whether a place is marked as a folder or file of this machine.
pub(crate) fn is_local(place: &str) -> bool {
    let is_archive = !place.contains([':', '/']) && place.strip_suffix(".tgz").is_some();
    is_archive || ["file:", "link:", "workspace:", "portal:", "root:", ".", "/", "~/"].iter().any(|begin| place.starts_with(begin))
}

/// Whether a path leads to an archive of this version below a folder of the package. `/@scope/NAME/` is another package's.
fn is_release_in(path: &str, name: &str, version: &str) -> bool {
    let is_folder = |(root, _): (&str, &str)| !root.contains('@');
    path.split_once(&format!("/{name}/")).is_some_and(is_folder)
        && path.rsplit('/').next().is_some_and(|file| is_archive_of(file, name, version))
}

/// `user/repository`, which npm reads as a repository of its usual forge.
fn is_shorthand(place: &str) -> bool {
    let repository = place.split('#').next().unwrap_or(place);
    repository.split('/').count() == 2 && !repository.starts_with(['.', '/', '~']) && !repository.contains(':')
}
