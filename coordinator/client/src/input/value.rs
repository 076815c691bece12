//! Parsers for the values of options that several commands have.

use quorate_proto::digest::DigestError;
use quorate_proto::{Digest, Purl, PurlPattern};
use quorate_verify::release::{Releases, ReleasesError};

/// Parses a package in any spelling.
pub(crate) fn package(text: &str) -> Result<Purl, ReleasesError> {
    text.parse::<Releases>()?.purl()
}

/// Parses a pattern for package URLs. Without a `*` it may have any spelling.
pub(crate) fn pattern(text: &str) -> Result<PurlPattern, anyhow::Error> {
    Ok(if text.contains('*') { text.parse()? } else { package(text)?.to_string().parse()? })
}

/// Parses a digest, with or without `sha256:`.
pub(crate) fn digest(text: &str) -> Result<Digest, DigestError> {
    let text = text.to_ascii_lowercase();
    Digest::from_hex(&text).or_else(|_| text.parse())
}
