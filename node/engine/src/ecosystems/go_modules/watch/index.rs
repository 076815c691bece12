//! Reads a proxy's index: one line of JSON for each version, in the order in which the proxy first served them. Pure.

use quorate_proto::Timestamp;
use serde::Deserialize;

use crate::changes::listing::Position;

/// Entries per request. The index sends no more.
pub(super) const ROWS: usize = 2000;
/// Largest page, in bytes. An entry has about 150 bytes.
pub(super) const PAGE_BYTES_MAX: u64 = 16 << 20;

/// One version of a module.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "PascalCase")]
#[non_exhaustive]
pub struct Entry {
    /// The path of the module.
    pub path: String,
    /// The version.
    pub version: String,
    /// When the proxy first served it.
    #[serde(rename = "Timestamp")]
    pub at: Timestamp,
}

/// Reads a page. One unreadable entry makes it an error: skipped, it would be a release that nobody notices.
pub fn entries(bytes: &[u8]) -> Result<Vec<Entry>, String> {
    let entries: Result<_, _> = serde_json::Deserializer::from_slice(bytes).into_iter().collect();
    entries.map_err(|error| format!("the index of modules cannot be read: {error}"))
}

/// The position at a time. Its number counts microseconds.
pub(super) fn position(at: Timestamp) -> Position {
    let token = at.to_string();
    let number = token.parse::<jiff::Timestamp>().ok().and_then(|at| u64::try_from(at.as_microsecond()).ok());
    Position { number: number.unwrap_or(0), token }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_page_has_one_version_a_line_and_is_read_whole_or_not_at_all() {
        let line = "{\"Path\":\"forge.example/A/b\",\"Version\":\"v0.3.0\",\"Timestamp\":\"2019-04-10T19:08:52.997264Z\"}\n";
        let read = entries(line.repeat(2).as_bytes()).unwrap();
        assert_eq!((read.len(), read[0].path.as_str(), read[0].version.as_str()), (2, "forge.example/A/b", "v0.3.0"));
        assert_eq!(position(read[0].at), Position { number: 1_554_923_332_997_264, token: "2019-04-10T19:08:52.997264Z".to_owned() });
        assert_eq!(entries(b"").unwrap(), []);
        for page in [&line[..40], "<html>", "{\"error\":\"quota\"}"] {
            assert!(entries(page.as_bytes()).is_err(), "{page}");
        }
    }
}
