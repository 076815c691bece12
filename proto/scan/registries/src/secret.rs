//! Keeps passwords and tokens apart from the addresses that they are for.
//!
//! [`parted`] takes the user name and the password out of an address, before anything stores, signs, logs or shows it.
//! Every address from a configuration, a package client or a package URL goes through it. A secret leaves this module
//! only as a header for its own host. All HTTP clients of the process share the secrets.

use std::fmt;
use std::sync::{LazyLock, PoisonError, RwLock};

use data_encoding::BASE64;
use percent_encoding::percent_decode_str;
use reqwest::header::HeaderValue;
use url::Url;

use crate::{apt, cargo, netrc, npm};

/// Secrets that stood in addresses.
static GIVEN: RwLock<Vec<Secret>> = RwLock::new(Vec::new());
/// Secrets in the files of this machine's package clients.
static OF_CLIENTS: LazyLock<Vec<Secret>> = LazyLock::new(of_clients);

/// An `Authorization` header and the addresses that it is for.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret {
    place: Place,
    header: HeaderValue,
}

/// Addresses on one host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Place {
    /// `http` or `https`. `None` means both.
    pub scheme: Option<String>,
    /// The host.
    pub host: String,
    /// The port. `None` means every port.
    pub port: Option<u16>,
    /// The path below which a secret is preferred to others for the same host.
    pub path: String,
}

/// A text with a secret in it, for comparisons only.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Hidden(pub String);

impl fmt::Debug for Hidden {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Hidden")
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Secret({:?})", self.place)
    }
}

impl Place {
    /// Parses `host`, `host:port/path` or `https://host/path`.
    pub fn parse(text: &str) -> Option<Self> {
        let (scheme, rest) = text.split_once("://").map_or((None, text), |(scheme, rest)| (Some(scheme.to_owned()), rest));
        let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        // Brackets enclose an IPv6 address, which has colons too.
        let (host, port) = match authority.rsplit_once(':').filter(|(_, port)| !port.contains(']')) {
            Some((host, port)) => (host, Some(port.parse().ok()?)),
            None => (authority, None),
        };
        (!host.is_empty()).then(|| Self { scheme, host: host.to_ascii_lowercase(), port, path: path.to_owned() })
    }

    fn of(url: &Url) -> Option<Self> {
        let (scheme, host) = (Some(url.scheme().to_owned()), url.host_str()?.to_owned());
        Some(Self { scheme, host, port: url.port_or_known_default(), path: url.path().to_owned() })
    }

    fn has(&self, url: &Url) -> bool {
        self.scheme.as_deref().is_none_or(|scheme| scheme == url.scheme())
            && url.host_str() == Some(&self.host)
            && self.port.is_none_or(|port| Some(port) == url.port_or_known_default())
    }
}

impl Secret {
    /// A secret that is sent as it is, such as `Bearer` and a token. `None` if no header can have this text.
    pub fn new(place: Place, header: &str) -> Option<Self> {
        let mut header = HeaderValue::from_str(header).ok()?;
        header.set_sensitive(true);
        Some(Self { place, header })
    }

    /// A user name and a password.
    pub fn basic(place: Place, user: &[u8], password: &[u8]) -> Option<Self> {
        Self::new(place, &format!("Basic {}", BASE64.encode(&[user, b":", password].concat())))
    }
}

fn of_clients() -> Vec<Secret> {
    let apt = crate::platform::unix_path("/etc/apt").map_or_default(apt::secrets);
    [netrc::secrets(), npm::secrets(), cargo::secrets(), apt].concat()
}

/// Takes the user name and the password out of an address, and keeps them for requests to its host.
pub fn parted(url: Url) -> Url {
    let password = url.password().unwrap_or_default();
    if url.username().is_empty() && password.is_empty() {
        return url;
    }
    // A user name alone may be a token. But often the password for it is in a file, which clients read first.
    let is_complete = !password.is_empty() || best(&OF_CLIENTS, &url).is_none();
    let secret = Place::of(&url).and_then(|place| Secret::basic(place, &decoded(url.username()), &decoded(password)));
    if let Some(secret) = secret.filter(|_| is_complete) {
        keep(secret);
    }
    stripped(url)
}

/// The opposite of [`parted`], for the files of package clients: the address with the user name and the password that stood in it.
pub fn joined(mut url: Url) -> Url {
    let given = best(&GIVEN.read().unwrap_or_else(PoisonError::into_inner), &url);
    let basic = given.and_then(|header| BASE64.decode(header.as_bytes().strip_prefix(b"Basic ")?).ok());
    if let Some((user, password)) = basic.and_then(|text| String::from_utf8(text).ok()).as_deref().and_then(|text| text.split_once(':')) {
        // Both calls fail only for addresses without a host, which have no secret.
        let _ = url.set_username(user);
        let _ = url.set_password(Some(password).filter(|password| !password.is_empty()));
    }
    url
}

/// Uses the secret for `owner` for `other` as well, if there is no other one. For registries that ask for it on a second host.
pub fn share(owner: &Url, other: &Url) {
    if header(other).is_none()
        && owner.scheme() == other.scheme()
        && let (Some(header), Some(place)) = (header(owner), Place::of(other))
    {
        keep(Secret { place: Place { path: "/".to_owned(), ..place }, header });
    }
}

fn keep(secret: Secret) {
    let mut given = GIVEN.write().unwrap_or_else(PoisonError::into_inner);
    given.retain(|other| other.place != secret.place);
    given.push(secret);
}

/// Removes the user name and the password from an address that a registry wrote.
pub fn stripped(mut url: Url) -> Url {
    // Both calls fail only for addresses without a host, which cannot have a user either.
    let _ = url.set_username("");
    let _ = url.set_password(None);
    url
}

/// The `Authorization` header for an address, if there is one.
pub fn header(url: &Url) -> Option<HeaderValue> {
    best(&GIVEN.read().unwrap_or_else(PoisonError::into_inner), url).or_else(|| best(&OF_CLIENTS, url))
}

fn best(secrets: &[Secret], url: &Url) -> Option<HeaderValue> {
    let fit = |secret: &&Secret| if url.path().starts_with(&secret.place.path) { secret.place.path.len() + 1 } else { 0 };
    secrets.iter().filter(|secret| secret.place.has(url)).max_by_key(fit).map(|secret| secret.header.clone())
}

/// Removes user names and passwords from all addresses in a text, also from those that are percent-encoded in a package URL.
pub fn redacted(text: &str) -> String {
    let plain = without(text, "://", |c| c.is_whitespace() || "/?#\"'`<>\\".contains(c), "@");
    // Here a percent sign ends the host as well, because the slash after it is encoded.
    without(&plain, ":%2F%2F", |c| c.is_whitespace() || "&#\"'`<>\\".contains(c), "%40")
}

fn without(text: &str, begin: &str, is_end: impl Fn(char) -> bool, sign: &str) -> String {
    let mut clean = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(at) = rest.find(begin) {
        let (before, after) = rest.split_at(at + begin.len());
        clean.push_str(before);
        let authority = &after[..after.find(&is_end).unwrap_or(after.len())];
        let authority = if sign == "@" { authority } else { authority.split("%2F").next().unwrap_or_default() };
        rest = authority.rfind(sign).map_or(after, |at| &after[at + sign.len()..]);
    }
    clean + rest
}

pub(crate) fn decoded(text: &str) -> Vec<u8> {
    percent_decode_str(text).collect()
}

/// Hides the values that may be secrets in the text of a configuration that cannot be read, for an error that quotes it.
pub fn masking(text: &str, mut error: toml::de::Error) -> toml::de::Error {
    let is_secret = |line: &str| ["password", "secret", "token", "@"].iter().any(|word| line.to_ascii_lowercase().contains(word));
    let line = |line: &str| match line.split_once('=').filter(|_| is_secret(line)) {
        Some((key, value)) => format!("{key}={}", "*".repeat(value.len())),
        None => line.to_owned(),
    };
    error.set_input(Some(&text.split('\n').map(line).collect::<Vec<_>>().join("\n")));
    error
}

#[cfg(test)]
pub(crate) fn basic(place: &str, user: &str, password: &str) -> Secret {
    let place = Place::parse(place).expect("a place");
    Secret::basic(place, user.as_bytes(), password.as_bytes()).expect("a header")
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn url(text: &str) -> Url {
        text.parse().unwrap()
    }

    #[test]
    fn an_error_of_a_configuration_quotes_no_secret() {
        for text in ["a = 1\nsecret_key = \"hunter2", "a = 1\nurl = \"postgresql://me:hunter2@db.example"] {
            let error = masking(text, text.parse::<toml::Table>().unwrap_err()).to_string();
            assert!(error.contains("line 2") && !error.contains("hunter2"), "{error}");
        }
    }

    #[test]
    fn a_password_is_kept_for_its_own_host_only() {
        let clean = parted(url("https://me:s%40cret@parted.example/simple"));
        assert_eq!(clean.as_str(), "https://parted.example/simple");
        assert_eq!(joined(clean.clone()).as_str(), "https://me:s%40cret@parted.example/simple");
        let expected = format!("Basic {}", BASE64.encode(b"me:s@cret"));
        assert_eq!(header(&url("https://parted.example/files/a.whl")).unwrap().to_str().unwrap(), expected);
        for other in ["https://other.example/simple", "http://parted.example/simple", "https://parted.example:444/simple"] {
            assert_eq!(header(&url(other)), None, "{other}");
        }
        let secret = Secret::basic(Place::of(&clean).unwrap(), b"me", b"s@cret").unwrap();
        assert!(!format!("{secret:?}").contains(&BASE64.encode(b"me:s@cret")));
    }

    #[test]
    fn a_secret_is_shared_with_a_second_host_only_on_request() {
        let (owner, second) = (parted(url("https://me:x@index.example/a/")), url("https://files.example/b"));
        assert_eq!(header(&second), None);
        share(&owner, &url("http://files.example/b"));
        assert_eq!(header(&url("http://files.example/b")), None, "not without encryption");
        share(&owner, &second);
        assert_eq!(header(&second), header(&owner));
    }

    #[test]
    fn the_secret_of_the_longest_path_is_sent() {
        parted(url("http://a:1@paths.example/one/"));
        parted(url("http://b:2@paths.example/two/"));
        let sent = |text: &str| header(&url(text)).unwrap().to_str().unwrap().to_owned();
        assert_eq!(sent("http://paths.example/one/x"), format!("Basic {}", BASE64.encode(b"a:1")));
        assert_eq!(sent("http://paths.example/two/x"), format!("Basic {}", BASE64.encode(b"b:2")));
    }

    #[test]
    fn passwords_in_texts_are_removed() {
        for (text, clean) in [
            ("cannot reach http://u:p@a.example/x and https://q@b.example", "cannot reach http://a.example/x and https://b.example"),
            ("pkg:pypi/a@1?repository_url=http:%2F%2Fu:p%40a.example%2Fs", "pkg:pypi/a@1?repository_url=http:%2F%2Fa.example%2Fs"),
            ("\"http://a.example/@scope/x\"", "\"http://a.example/@scope/x\""),
            ("http://", "http://"),
        ] {
            assert_eq!(redacted(text), clean);
        }
    }

    #[test]
    fn a_place_is_a_host_with_or_without_more() {
        let place = |scheme: Option<&str>, port, path: &str| {
            Some(Place { scheme: scheme.map(str::to_owned), host: "a.example".to_owned(), port, path: path.to_owned() })
        };
        assert_eq!(Place::parse("A.example"), place(None, None, ""));
        assert_eq!(Place::parse("a.example:81/x/"), place(None, Some(81), "/x/"));
        assert_eq!(Place::parse("https://a.example/x"), place(Some("https"), None, "/x"));
        assert_eq!((Place::parse(""), Place::parse("a:b")), (None, None));
    }
}
