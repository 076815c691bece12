//! Decides which registry to use.
//!
//! The order is the same for every ecosystem: the package URL's `repository_url`, the configuration, and then the
//! machine's own package client. The program itself contains no registry's address.

mod handed;

use quorate_proto::Purl;
use url::Url;

pub use self::handed::{HandedError, handed};
use crate::secret::{parted, redacted};

/// Why there is no usable registry address.
#[derive(Debug, thiserror::Error)]
pub enum AddressError {
    /// The text is not a valid address.
    #[error("registry address `{text}` (from {origin}) is not an http or https URL")]
    Malformed {
        /// The text.
        text: String,
        /// The origin of the text, such as the package URL.
        origin: &'static str,
    },
    /// The text is not a valid suite name.
    #[error("`{0}` is not a valid suite name of a Debian archive")]
    Suite(String),
    /// apt uses no archive of Debian, as on Ubuntu or Fedora.
    #[error("apt's source lists name no Debian archive; set `registry.deb.mirror_url`, or pass --debian-mirror")]
    NoDebian,
    /// The package client was led to the gate, and the address from before is lost.
    #[error(
        "the package client uses the gate, and nothing says which registry it used before: add `{0} = \"https://…\"` to ~/.config/quorate/gate/registries.toml"
    )]
    BehindGate(&'static str),
    /// No address is configured, and the package client does not know one.
    #[error(
        "no registry address, because `{client}` is missing or names none: install or configure that client, or pass `--registry {}=URL`",
        registry_type(.client)
    )]
    Unknown {
        /// The package client that was asked.
        client: String,
    },
}

/// Returns the type under which `--registry` names the registry of the package client that the command `client` runs.
fn registry_type(client: &str) -> &str {
    match client.split(' ').next() {
        Some("mvn") => "maven",
        Some("go") => "golang",
        Some("apt") => "deb",
        Some(program @ ("cargo" | "npm")) => program,
        _ if client.split(' ').any(|word| word == "pip") => "pypi",
        _ => "TYPE",
    }
}

/// The registry in the qualifier `repository_url` of a package URL.
pub fn named_by(package: &Purl) -> Option<Result<Url, AddressError>> {
    package.qualifier("repository_url").map(|text| parse(text, "the package URL"))
}

/// The package URL without a user name and password in its `repository_url`. They are kept for requests to that registry.
pub fn without_secret(package: &Purl) -> Purl {
    let url = package.qualifier("repository_url").and_then(|text| Some((text, text.parse::<Url>().ok()?)));
    match url.filter(|(_, url)| !url.username().is_empty() || url.password().is_some()) {
        Some((text, url)) => {
            parted(url);
            package.clone().in_repository(&redacted(text))
        }
        None => package.clone(),
    }
}

/// Parses an address, without a user name and password in it. They are kept for requests to that host. `origin` says where the
/// text comes from, for the error.
pub fn parse(text: &str, origin: &'static str) -> Result<Url, AddressError> {
    let url = text.trim().parse::<Url>().ok().filter(|url| matches!(url.scheme(), "http" | "https"));
    url.map(parted).ok_or_else(|| AddressError::Malformed { text: redacted(text).chars().take(200).collect(), origin })
}

/// Adds a slash at the end, so that `Url::join` appends to the path and does not replace its last part.
pub fn with_slash(mut base: Url) -> Url {
    if !base.path().ends_with('/') {
        let path = format!("{}/", base.path());
        base.set_path(&path);
    }
    base
}

/// Adds parts to the path of an address, and escapes them.
pub fn with_parts(base: &Url, parts: &[&str]) -> Url {
    let mut url = base.clone();
    // Every address with http or https has a path.
    if let Ok(mut path) = url.path_segments_mut() {
        path.pop_if_empty().extend(parts);
    }
    url
}

/// The address of the file `path` below a registry, or `None` if it leads elsewhere.
pub fn below(base: &Url, path: &str) -> Option<Url> {
    let is_file = |url: &Url| url.as_str().starts_with(base.as_str()) && url.query().is_none() && url.fragment().is_none();
    base.join(path).ok().filter(is_file)
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn the_advice_for_an_unknown_address_names_the_registry_type() {
        for (client, kind) in
            [("mvn", "maven"), ("go env GOPROXY", "golang"), ("npm config get registry", "npm"), ("python3 -m pip", "pypi")]
        {
            let message = AddressError::Unknown { client: client.to_owned() }.to_string();
            assert!(message.ends_with(&format!("`--registry {kind}=URL`")), "{message}");
        }
    }

    #[test]
    fn a_package_url_can_name_its_registry() {
        let package: Purl = "pkg:pypi/a@1?repository_url=http://registry.example/simple".parse().unwrap();
        assert_eq!(named_by(&package).unwrap().unwrap().as_str(), "http://registry.example/simple");
        let package: Purl = "pkg:pypi/a@1?repository_url=file:///etc".parse().unwrap();
        assert!(named_by(&package).unwrap().is_err());
    }

    #[test]
    fn no_address_and_no_error_has_a_password() {
        let package: Purl = "pkg:pypi/a@1?repository_url=http://u:p%40q@registry.example/simple".parse().unwrap();
        assert_eq!(named_by(&package).unwrap().unwrap().as_str(), "http://registry.example/simple");
        assert_eq!(without_secret(&package), "pkg:pypi/a@1?repository_url=http://registry.example/simple".parse().unwrap());
        assert_eq!(without_secret(&without_secret(&package)), without_secret(&package));
        assert!(!parse("ftp://u:secret@registry.example", "a test").unwrap_err().to_string().contains("secret"));
    }
}
