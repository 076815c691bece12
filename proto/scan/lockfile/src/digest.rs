//! Digests of published archives, as dependency files write them.

use data_encoding::{BASE64, HEXLOWER, HEXLOWER_PERMISSIVE};
use serde::Serialize;

/// The digest of a published archive: `sha256:` and lower-case hex, likewise `sha1`, `sha384` and `sha512`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Digest(String);

impl From<quorate_proto::Digest> for Digest {
    fn from(digest: quorate_proto::Digest) -> Self {
        Self(digest.to_string())
    }
}

impl Digest {
    /// The text of the digest.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns the forms in which lock files write the digest's value: hex, and base64.
    pub fn spellings(&self) -> [String; 2] {
        let hex = self.0.rsplit(':').next().unwrap_or_default();
        [hex.to_owned(), BASE64.encode(&HEXLOWER.decode(hex.as_bytes()).unwrap_or_default())]
    }

    fn of(algorithm: &str, bytes: &[u8]) -> Option<Self> {
        let algorithm = algorithm.to_ascii_lowercase().replace('-', "");
        let length = match algorithm.as_str() {
            "sha1" => 20,
            "sha256" => 32,
            "sha384" => 48,
            "sha512" => 64,
            _ => return None,
        };
        (bytes.len() == length).then(|| Self(format!("{algorithm}:{}", HEXLOWER.encode(bytes))))
    }

    /// Reads the algorithm's name, in any spelling, and hex of any case.
    pub(crate) fn hex(algorithm: &str, hex: &str) -> Option<Self> {
        Self::of(algorithm, &HEXLOWER_PERMISSIVE.decode(hex.trim().as_bytes()).ok()?)
    }

    /// Reads `sha256:hex`. Hex alone is SHA-256, as old files of Poetry have it.
    pub(crate) fn prefixed(text: &str) -> Option<Self> {
        let (algorithm, hex) = text.split_once([':', '=']).unwrap_or(("sha256", text));
        Self::hex(algorithm, hex)
    }

    /// Like [`Self::prefixed`], for a hash that an installer checks. One of an algorithm that is not known here pins nothing.
    pub(crate) fn pinned(text: &str) -> Result<Option<Self>, String> {
        let algorithm = text.split_once([':', '=']).map_or("sha256", |(algorithm, _)| algorithm);
        let digest = Self::prefixed(text);
        if digest.is_none() && algorithm.eq_ignore_ascii_case("sha256") {
            Err("one of its hashes is not valid".to_owned())
        } else {
            Ok(digest)
        }
    }

    /// Reads npm's `integrity`: one or more of `sha512-base64`, each perhaps followed by `?options`. Clients compare the
    /// strongest algorithm only, so a SHA-256 beside a stronger digest is left out.
    pub(crate) fn integrity(text: &str) -> impl Iterator<Item = Self> {
        let is_stronger = |one: &str| one.starts_with("sha512-") || one.starts_with("sha384-");
        let has_stronger = text.split_ascii_whitespace().any(is_stronger);
        text.split_ascii_whitespace().filter_map(move |one| {
            let (algorithm, rest) = one.split_once('-').filter(|(algorithm, _)| !has_stronger || *algorithm != "sha256")?;
            Self::of(algorithm, &BASE64.decode(rest.split('?').next()?.as_bytes()).ok()?)
        })
    }
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "tests")]
mod tests {
    use super::*;

    #[test]
    fn spellings_of_one_digest() {
        let expected = format!("sha1:{}", "00".repeat(19) + "ab");
        let hex = "00".repeat(19) + "AB";
        assert_eq!(Digest::hex("SHA-1", &hex).unwrap().as_str(), expected);
        assert_eq!(Digest::prefixed(&format!("sha1={hex}")).unwrap().as_str(), expected);
        let integrity = format!("md5-AAAA sha1-{}?opt", BASE64.encode(&HEXLOWER_PERMISSIVE.decode(hex.as_bytes()).unwrap()));
        assert_eq!(Digest::integrity(&integrity).map(|digest| digest.0).collect::<Vec<_>>(), [expected]);
        assert_eq!(Digest::prefixed("sha256:abcd"), None);
    }
}
