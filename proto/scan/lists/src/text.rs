//! Decodes the text files that users name.

/// Decodes a text file as [`quorate_lockfile::decode`] does. Returns `None` if the bytes are not a text.
pub fn text_of(bytes: &[u8]) -> Option<String> {
    quorate_lockfile::decode(bytes)
}
