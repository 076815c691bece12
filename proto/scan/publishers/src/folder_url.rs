//! The URL of a publisher's folder.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use url::{Host, Url};

use crate::FILE_NAME;

/// The URL of a publisher's folder. It uses https unless it is on loopback, and it ends with a slash.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct FolderUrl(Url);

/// The reason why a text is not a publisher's URL. No message repeats the text, because it may contain a password.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum UrlError {
    /// The text is not a URL.
    #[error("a publisher's URL must look like `https://team.example/quorate/`")]
    Malformed,
    /// The URL does not use https.
    #[error("a publisher's URL must use https; plain http is only allowed on loopback")]
    Insecure,
    /// The URL has parts that a public folder does not need.
    #[error("a publisher's URL must not have credentials, a query or a fragment")]
    NotPlain,
}

impl FolderUrl {
    /// Returns the URL as text.
    pub fn as_str(&self) -> &str {
        self.0.as_str()
    }

    /// Returns the URL of the file with the attestations.
    pub(crate) fn file(&self) -> Url {
        self.0.join(FILE_NAME).expect("a plain file name can be joined to any http URL")
    }
}

pub(crate) fn is_loopback(url: &Url) -> bool {
    match url.host() {
        Some(Host::Domain(name)) => name == "localhost",
        Some(Host::Ipv4(address)) => address.is_loopback(),
        Some(Host::Ipv6(address)) => address.is_loopback(),
        None => false,
    }
}

impl FromStr for FolderUrl {
    type Err = UrlError;

    fn from_str(text: &str) -> Result<Self, UrlError> {
        let mut url: Url = text.parse().map_err(|_| UrlError::Malformed)?;
        if !(url.scheme() == "https" || (url.scheme() == "http" && is_loopback(&url))) {
            return Err(UrlError::Insecure);
        }
        if !url.username().is_empty() || url.password().is_some() || url.query().is_some() || url.fragment().is_some() {
            return Err(UrlError::NotPlain);
        }
        if !url.path().ends_with('/') {
            url.set_path(&format!("{}/", url.path()));
        }
        Ok(Self(url))
    }
}

impl TryFrom<String> for FolderUrl {
    type Error = UrlError;

    fn try_from(text: String) -> Result<Self, UrlError> {
        text.parse()
    }
}

impl From<FolderUrl> for String {
    fn from(url: FolderUrl) -> Self {
        url.0.into()
    }
}

impl fmt::Display for FolderUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plain_http_is_only_allowed_on_loopback() {
        for (text, expected) in [
            ("https://team.example/quorate", Ok("https://team.example/quorate/attestations.txt")),
            ("http://127.0.0.1:8000", Ok("http://127.0.0.1:8000/attestations.txt")),
            ("http://[::1]/a/", Ok("http://[::1]/a/attestations.txt")),
            ("http://localhost/", Ok("http://localhost/attestations.txt")),
            ("http://team.example/", Err(UrlError::Insecure)),
            ("http://127.0.0.1.team.example/", Err(UrlError::Insecure)),
            ("file:///srv/quorate", Err(UrlError::Insecure)),
            ("https://me:secret@team.example/", Err(UrlError::NotPlain)),
            ("https://team.example/?token=1", Err(UrlError::NotPlain)),
            ("team.example", Err(UrlError::Malformed)),
        ] {
            assert_eq!(text.parse::<FolderUrl>().map(|url| url.file().to_string()), expected.map(str::to_owned), "{text}");
        }
    }
}
