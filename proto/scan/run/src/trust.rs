//! The code behind `quorate trust`: edits the table `[trust]` of `quorate.toml`.
//!
//! An edit replaces only the bytes that it must, so the file keeps its comments, its layout, its line endings and its encoding.

use std::io::ErrorKind;
use std::num::NonZeroUsize;
use std::ops::Range;
use std::path::Path;

use anyhow::Context as _;
use quorate_projects::settings::{FILE, nearest_path, parse};
use quorate_publishers::Publication;
use toml_edit::{Document, Item, Table};

use crate::clock::now;
use crate::settings::file::Settings;
pub use crate::settings::trust::{Publisher, TrustSettings};

const UTF_8_MARK: &[u8] = b"\xEF\xBB\xBF";
const UTF_16_LE_MARK: &[u8] = b"\xFF\xFE";
const UTF_16_BE_MARK: &[u8] = b"\xFE\xFF";

/// The `quorate.toml` of the current directory, with the edits so far.
pub struct SettingsFile {
    /// The byte order mark that the file begins with, or nothing.
    mark: &'static [u8],
    text: String,
    trust: TrustSettings,
}

/// Downloads a publisher's file, and verifies it with the publisher's key.
pub async fn check(publisher: &Publisher) -> anyhow::Result<Publication> {
    let fetched = Box::pin(quorate_publishers::fetch(&publisher.url, publisher.key, None, now())).await;
    fetched.with_context(|| format!("the publisher at {} was not added", publisher.url))
}

impl SettingsFile {
    /// Reads the file. A missing file counts as empty.
    pub fn read() -> anyhow::Result<Self> {
        let bytes = match quorate_projects::open_from(Path::new(""), &nearest_path()) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
            read => read.map_err(anyhow::Error::from),
        };
        bytes.and_then(|bytes| Self::of(&bytes)).with_context(|| format!("reading `{FILE}`"))
    }

    fn of(bytes: &[u8]) -> anyhow::Result<Self> {
        let mark = [UTF_8_MARK, UTF_16_LE_MARK, UTF_16_BE_MARK].into_iter().find(|mark| bytes.starts_with(mark)).unwrap_or_default();
        let text = quorate_audit::text_of(bytes).context("it is neither UTF-8 nor UTF-16 text")?;
        // Decoding turns all line endings into line feeds, but an edit must keep CRLF. In UTF-16, a zero stands between the two bytes.
        let has_crlf = bytes.windows(2).any(|pair| pair == b"\r\n") || bytes.windows(3).any(|units| units == b"\r\0\n");
        let text = if has_crlf { text.replace('\n', "\r\n") } else { text };
        Ok(Self { mark, trust: parse::<Settings>(&text)?.trust, text })
    }

    /// Returns the table `[trust]`.
    pub const fn trust(&self) -> &TrustSettings {
        &self.trust
    }

    /// Adds a publisher at the end of the file.
    pub fn add(&mut self, publisher: &Publisher) -> anyhow::Result<()> {
        self.trust.with(publisher.clone()).map_err(anyhow::Error::msg)?;
        self.append(&format!("[[trust.publisher]]\n{}", toml::to_string(publisher)?))
    }

    /// Removes the publisher with this name. Comments above its table stay, because they may be about the whole file.
    pub fn remove(&mut self, name: &str) -> anyhow::Result<()> {
        let place = self.trust.publishers().iter().position(|publisher| publisher.name == name);
        let place = place.with_context(|| format!("no publisher is named `{name}`: `quorate trust` lists the names"))?;
        let document = Document::parse(self.text.clone())?;
        let tables = document.get("trust").and_then(|trust| trust.get("publisher")?.as_array_of_tables());
        let lines = tables.and_then(|tables| self.lines_of(tables.get(place)?)).with_context(edit_by_hand)?;
        // The blank line that separates the table from the one before it goes too.
        let before = &self.text[..lines.start];
        let without_blank = ["\r\n", "\n"].into_iter().find_map(|end| before.strip_suffix(end)).filter(|rest| rest.ends_with('\n'));
        self.replace(without_blank.unwrap_or(before).len()..lines.end, "")
    }

    /// Sets how many independent publishers must agree.
    pub fn set_threshold(&mut self, threshold: NonZeroUsize) -> anyhow::Result<()> {
        let document = Document::parse(self.text.clone())?;
        let trust = document.get("trust");
        if let Some(value) = trust.and_then(|trust| trust.get("threshold")?.span()) {
            return self.replace(value, &threshold.to_string());
        }
        match trust.and_then(Item::as_table).filter(|table| !table.is_implicit()).and_then(Table::span) {
            Some(header) => {
                let end = self.text[header.start..].find(['\r', '\n']).map_or(self.text.len(), |length| header.start + length);
                self.replace(end..end, &format!("\nthreshold = {threshold}"))
            }
            None => self.append(&format!("[trust]\nthreshold = {threshold}\n")),
        }
    }

    /// Writes the file atomically.
    pub fn write(&self) -> anyhow::Result<()> {
        quorate_audit::write_file(&nearest_path(), &self.bytes())
    }

    fn bytes(&self) -> Vec<u8> {
        let content = match self.mark {
            UTF_16_LE_MARK => self.text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            UTF_16_BE_MARK => self.text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
            _ => self.text.clone().into_bytes(),
        };
        [self.mark, &content].concat()
    }

    /// Returns the whole lines from a table's header to its last value.
    fn lines_of(&self, table: &Table) -> Option<Range<usize>> {
        let header = table.span()?;
        let last = table.iter().filter_map(|(_, value)| value.span()).map(|span| span.end).max()?;
        let start = self.text[..header.start].rfind('\n').map_or(0, |place| place + 1);
        let end = self.text[last..].find('\n').map_or(self.text.len(), |length| last + length + 1);
        Some(start..end)
    }

    /// Adds a table after a blank line.
    fn append(&mut self, table: &str) -> anyhow::Result<()> {
        let separator = match self.text.lines().next_back() {
            Some(_) if !self.text.ends_with('\n') => "\n\n",
            Some(line) if !line.is_empty() => "\n",
            _ => "",
        };
        self.replace(self.text.len()..self.text.len(), &format!("{separator}{table}"))
    }

    /// Replaces a part of the text, unless that makes the file invalid. The new lines get the file's line endings.
    fn replace(&mut self, part: Range<usize>, lines: &str) -> anyhow::Result<()> {
        let mut text = self.text.clone();
        text.replace_range(part, &lines.replace('\n', if self.text.contains("\r\n") { "\r\n" } else { "\n" }));
        self.trust = parse::<Settings>(&text).with_context(edit_by_hand)?.trust;
        self.text = text;
        Ok(())
    }
}

fn edit_by_hand() -> String {
    format!("this edit does not fit the way in which `{FILE}` writes `[trust]`, so make it by hand")
}

#[cfg(test)]
mod tests;
