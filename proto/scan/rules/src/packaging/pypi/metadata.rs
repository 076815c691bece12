//! Reads the headers of a `METADATA`, `PKG-INFO` or `WHEEL` file.
//!
//! This reader accepts any bytes, so that a malformed file cannot hide a dependency. The reader in `quorate-normalize` has the opposite
//! task: it refuses a file that installers might read in different ways, because it declares two files equal.

/// The headers of a file, each on one line.
pub(super) struct Metadata(Vec<String>);

impl Metadata {
    /// Joins the continuation lines, and drops the text after the first empty line.
    pub(super) fn of(content: &[u8]) -> Self {
        let text = String::from_utf8_lossy(content).replace("\r\n", "\n").replace('\r', "\n").replace("\n ", " ").replace("\n\t", " ");
        Self(text.lines().take_while(|line| !line.is_empty()).map(str::to_owned).collect())
    }

    pub(super) fn lines(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(String::as_str)
    }

    /// Returns the values of all headers with this name, in any letter case.
    pub(super) fn values(&self, name: &'static str) -> impl Iterator<Item = &str> {
        let headers = self.lines().filter_map(|line| line.split_once(':'));
        headers.filter(move |(key, _)| key.trim().eq_ignore_ascii_case(name)).map(|(_, value)| value)
    }
}
