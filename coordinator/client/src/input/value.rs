//! Parsers for the values of options that several commands have.

use quorate_proto::digest::DigestError;
use quorate_proto::{Digest, Purl, PurlPattern};
use quorate_verify::release::{Releases, ReleasesError};

/// Parses a package in any spelling.
pub(crate) fn package(text: &str) -> Result<Purl, ReleasesError> {
    text.parse::<Releases>()?.purl()
}

/// Parses a pattern for package URLs. It may have any spelling.
pub(crate) fn pattern(text: &str) -> Result<PurlPattern, anyhow::Error> {
    Ok(if text.contains('*') { PurlPattern::as_typed(text)? } else { package(text)?.to_string().parse()? })
}

/// Parses a digest, with or without `sha256:`.
pub(crate) fn digest(text: &str) -> Result<Digest, DigestError> {
    let text = text.to_ascii_lowercase();
    Digest::from_hex(&text).or_else(|_| text.parse())
}

/// The first digits of a SHA-256, or all of them, in lower case.
#[derive(Clone, Debug)]
pub(crate) struct Digits(pub(crate) String);

/// Parses a digest that may be cut short, as tables show it.
pub(crate) fn digits(text: &str) -> Result<Digits, &'static str> {
    let text = text.trim().to_ascii_lowercase();
    let hex = text.strip_prefix("sha256:").unwrap_or(&text).trim_end_matches(['…', '.']);
    let is_valid = (8..=64).contains(&hex.len()) && hex.bytes().all(|byte| byte.is_ascii_hexdigit());
    is_valid.then(|| Digits(hex.to_owned())).ok_or("expected a SHA-256, or at least its first eight digits")
}
