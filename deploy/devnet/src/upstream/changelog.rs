//! Serves the change feed of the Python index, as PyPI's XML-RPC interface does. Each reader has a feed of its own.

use std::collections::BTreeMap;
use std::sync::{MutexGuard, PoisonError};

use axum::Router;
use axum::extract::{Path, State};
use axum::routing::post;

use super::{Upload, Upstream};

/// The feeds, by their readers.
pub(super) type Changelogs = BTreeMap<String, Changelog>;

#[derive(Debug, Default)]
pub(super) struct Changelog {
    /// The entries as XML. The first has the serial 1.
    entries: Vec<String>,
    /// Whether the reader has asked for the changes after a serial.
    is_followed: bool,
}

pub(super) fn routes() -> Router<Upstream> {
    Router::new().route("/{reader}/changelog", post(call))
}

impl Upstream {
    /// The address of a reader's change feed of the Python index.
    pub fn changelog(&self, reader: &str) -> String {
        format!("http://{}/{reader}/changelog", self.address)
    }

    /// Whether a reader follows its feed, and so learns of every later entry.
    pub fn is_followed_by(&self, reader: &str) -> bool {
        self.changelogs().get(reader).is_some_and(|changelog| changelog.is_followed)
    }

    /// Adds a published file to one reader's feed.
    pub fn announce(&self, upload: &Upload, reader: &str) {
        let mut changelogs = self.changelogs();
        let entries = &mut changelogs.entry(reader.to_owned()).or_default().entries;
        let text = |text: &str| format!("<value><string>{text}</string></value>");
        let (action, serial) = (format!("add py3 file {}", upload.file), entries.len() + 1);
        let time = format!("<value><int>{}</int></value>", upload.at.unix_seconds());
        entries.push(array(&[text(upload.package.name()), text(upload.version()), time, text(&action), number(serial)]));
    }

    fn changelogs(&self) -> MutexGuard<'_, Changelogs> {
        self.changelogs.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Answers `changelog_since_serial`, which has a number, or else `changelog_last_serial`.
async fn call(State(upstream): State<Upstream>, Path(reader): Path<String>, request: String) -> String {
    let since = request.split_once("<int>").and_then(|(_, rest)| rest.split_once('<')?.0.parse::<usize>().ok());
    let mut changelogs = upstream.changelogs();
    let Changelog { entries, is_followed } = changelogs.entry(reader).or_default();
    *is_followed |= since.is_some();
    let value = since.map_or_else(|| number(entries.len()), |since| array(entries.get(since..).unwrap_or_default()));
    format!("<methodResponse><params><param>{value}</param></params></methodResponse>")
}

fn number(value: usize) -> String {
    format!("<value><int>{value}</int></value>")
}

fn array(values: &[String]) -> String {
    format!("<value><array><data>{}</data></array></value>", values.concat())
}
