//! Addresses in dependency files: without their secrets, and with the release that they name.

use percent_encoding::percent_decode_str;
use quorate_proto::{PackageType, Purl};

/// Parameters of an address that choose a commit or folder. The value of any other one may be a token.
const PUBLIC_PARAMETERS: [&str; 7] = ["rev", "ref", "tag", "branch", "commit", "subdirectory", "egg"];

/// A text in which no address has a user, a password or a token. `git@`, which everybody uses, stays.
pub fn without_secrets(text: &str) -> String {
    let Some((before, addresses)) = text.split_once("://") else { return text.to_owned() };
    let cleaned = addresses.split("://").map(|piece| {
        let (address, rest) = piece.split_at(piece.find(char::is_whitespace).unwrap_or(piece.len()));
        without_parameters(without_user(address)) + rest
    });
    std::iter::once(before.to_owned()).chain(cleaned).collect::<Vec<_>>().join("://")
}

fn without_user(address: &str) -> &str {
    let authority = address.split('/').next().unwrap_or(address);
    match (authority.rsplit_once('@'), authority.rsplit_once(':')) {
        (Some(("git", _)), _) => address,
        (Some((user, _)), _) => &address[user.len() + 1..],
        // What follows the colon is no port, but a password with a slash.
        (None, Some((_, port))) if port.parse::<u16>().is_err() && !authority.starts_with('[') => {
            address.split_once('@').map_or(address, |(_, rest)| rest)
        }
        (None, _) => address,
    }
}

fn without_parameters(address: &str) -> String {
    let (address, fragment) = address.split_at(address.find('#').unwrap_or(address.len()));
    let Some((path, query)) = address.split_once('?') else { return [address, fragment].concat() };
    let shown = |pair: &str| match pair.split_once('=') {
        Some((key, _)) if PUBLIC_PARAMETERS.contains(&key) => pair.to_owned(),
        Some((key, _)) => format!("{key}=***"),
        None => "***".to_owned(),
    };
    format!("{path}?{}{fragment}", query.split('&').map(shown).collect::<Vec<_>>().join("&"))
}

/// The host of an address. Anything else, such as a folder, is returned whole.
pub(crate) fn host(address: &str) -> &str {
    address.split_once("://").and_then(|(_, rest)| rest.split(['/', '?']).next()).filter(|host| !host.is_empty()).unwrap_or(address)
}

/// The host of an address in lower case, without a user or a port.
pub(crate) fn host_name(address: &str) -> String {
    let url = url::Url::parse(&format!("https://{}", host(address))).ok();
    url.as_ref().and_then(url::Url::host_str).unwrap_or(address).to_owned()
}

/// Whether an address is that of a registry, or lies below it. The scheme does not matter, and the registry may be a host alone.
pub(crate) fn is_below(address: &str, registry: &str) -> bool {
    let address = bare(address);
    address.strip_prefix(&bare(registry)).is_some_and(|rest| (rest.is_empty() || rest.starts_with('/')) && !rest.contains(".."))
}

/// Whether two URLs name the same registry.
pub(crate) fn is_same(one: &str, other: &str) -> bool {
    bare(one) == bare(other)
}

/// A URL in the form in which registries are compared: in lower case, and without scheme, user or final slash.
pub(crate) fn bare(url: &str) -> String {
    without_user(url.split_once("://").map_or(url, |(_, rest)| rest)).trim_end_matches('/').to_lowercase()
}

/// The name and version in the address of an npm tarball: `…/NAME/-/NAME-VERSION.tgz`.
pub(crate) fn npm_release(place: &str) -> Option<(String, String)> {
    let path = percent_decode_str(place.split(['#', '?']).next()?).decode_utf8().ok()?;
    let (folders, file) = path.rsplit_once("/-/")?;
    let mut folders = folders.rsplit('/');
    let (name, scope) = (folders.next()?, folders.next().filter(|scope| scope.starts_with('@')));
    let version = file.rsplit('/').next()?.strip_suffix(".tgz")?.strip_prefix(name)?.strip_prefix('-')?;
    Some((scope.map_or_else(|| name.to_owned(), |scope| format!("{scope}/{name}")), version.to_owned()))
}

/// The release whose published file has the name at the end of an address or path.
pub(crate) fn release_at(place: &str) -> Option<Purl> {
    if let Some((name, version)) = npm_release(place) {
        return PackageType::Npm.purl(&name, Some(&version)).ok();
    }
    if let Some((name, version)) = place.strip_prefix("npm:").and_then(|alias| alias.rsplit_once('@')) {
        return PackageType::Npm.purl(name, Some(version)).ok();
    }
    let file = percent_decode_str(place.split(['#', '?']).next()?.rsplit(['/', '\\', ':']).next()?).decode_utf8().ok()?;
    let (kind, suffix) = PackageType::of_file(&file)?;
    let stem = file.strip_suffix(suffix)?;
    let is_version = |text: &str| text.split_once('.').is_some_and(|(major, _)| major.parse::<u64>().is_ok());
    let (name, version) = if suffix == ".whl" {
        stem.split_once('-').and_then(|(name, rest)| Some((name, rest.split('-').next()?)))?
    } else {
        stem.match_indices('-').take(32).map(|(at, _)| (&stem[..at], &stem[at + 1..])).find(|(_, version)| is_version(version))?
    };
    kind.purl(name, Some(version)).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_lose_users_passwords_and_tokens() {
        for (text, shown) in [
            ("git+https://ci:secret@forge.example/a.git@v1", "git+https://forge.example/a.git@v1"),
            ("https://secret@forge.example/a", "https://forge.example/a"),
            ("https://ci:se@cret@forge.example/a", "https://forge.example/a"),
            ("https://ci:se/cret@forge.example/a", "https://forge.example/a"),
            ("https://files.example/a.whl?token=secret&rev=1#sha256=00", "https://files.example/a.whl?token=***&rev=1#sha256=00"),
            ("from https://a:secret@one.example and http://b:secret@two.example.", "from https://one.example and http://two.example."),
        ] {
            assert_eq!(without_secrets(text), shown);
        }
        for text in ["git+ssh://git@forge.example:a/b.git#01", "http://127.0.0.1:8080/@scope/a/-/a-1.tgz", "https://[::1]/@a/b", "a?b"] {
            assert_eq!(without_secrets(text), text);
        }
    }

    #[test]
    fn an_address_names_the_release_of_its_file() {
        for (place, release) in [
            ("https://registry.example/npm/@a%2fb/-/b-1.0.0-rc.1.tgz#00", Some("pkg:npm/%40a/b@1.0.0-rc.1")),
            ("file:vendor/left-pad-1.3.0.tgz", Some("pkg:npm/left-pad@1.3.0")),
            ("npm:@a/b@1.0.0", Some("pkg:npm/%40a/b@1.0.0")),
            ("wheels/Flit_Core-3.10.1-py3-none-any.whl", Some("pkg:pypi/flit-core@3.10.1")),
            ("https://files.example/python-3d-2.0.tar.gz", Some("pkg:pypi/python-3d@2.0")),
            ("https://forge.example/a/b/archive/main.zip", None),
        ] {
            assert_eq!(release_at(place).map(|purl| purl.to_string()).as_deref(), release, "{place}");
        }
    }

    #[test]
    fn another_index_of_a_mirrors_host_is_not_the_mirror() {
        assert!(is_below("https://u:p@Registry.example/public/simple/", "http://registry.example/public/simple"));
        assert!(is_below("https://registry.example/private", "registry.example"));
        for address in ["https://registry.example/public-not", "https://registry.example/public/../private"] {
            assert!(!is_below(address, "https://registry.example/public/"), "{address}");
        }
        assert!(!is_below("https://registry.example.other.example/", "registry.example"));
    }
}
