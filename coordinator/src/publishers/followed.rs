//! The list of followed publishers. It is kept beside the log, so that every front end has it.

use std::io;
use std::time::Duration;

use data_encoding::HEXLOWER;
use quorate_proto::format::Format;
use quorate_proto::{OperatorId, Timestamp};
use quorate_publishers::FolderUrl;
use serde::{Deserialize, Serialize};

use crate::store::state::State;

const FORMAT: Format = Format { name: "quorate-publisher", version: 1 };
const FOLDER: &str = "publishers";

/// A publisher that the coordinator follows.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Followed {
    format: String,
    pub(crate) operator: OperatorId,
    pub(crate) url: FolderUrl,
    every_seconds: u32,
    /// The time of the newest file whose entries are all in the log. An older file is refused.
    pub(crate) newest: Option<Timestamp>,
}

impl Followed {
    pub(crate) fn interval(&self) -> Duration {
        Duration::from_secs(self.every_seconds.into())
    }

    fn parse(name: &str, bytes: &[u8]) -> io::Result<Self> {
        let invalid = |error: &dyn std::error::Error| io::Error::new(io::ErrorKind::InvalidData, format!("`{name}`: {error}"));
        FORMAT.read_json(bytes, "format").map_err(|error| invalid(&error))?;
        serde_json::from_slice(bytes).map_err(|error| invalid(&error))
    }
}

pub(crate) fn list(state: &State) -> io::Result<Vec<Followed>> {
    state.list(FOLDER)?.iter().map(|(name, bytes)| Followed::parse(name, bytes)).collect()
}

/// Follows a publisher, or changes its URL and interval. The time of its newest file stays.
pub(crate) fn add(state: &State, operator: OperatorId, url: &FolderUrl, every_seconds: u32) -> io::Result<()> {
    update(state, operator, |old| {
        Some(Followed { format: FORMAT.marker(), operator, url: url.clone(), every_seconds, newest: old.and_then(|old| old.newest) })
    })
}

pub(crate) fn remove(state: &State, operator: OperatorId) -> io::Result<()> {
    state.remove(&name(operator))
}

/// Records the time of an imported file, unless the publisher was removed meanwhile.
pub(super) fn note_newest(state: &State, operator: OperatorId, signed_at: Timestamp) -> io::Result<()> {
    update(state, operator, |old| old.map(|old| Followed { newest: old.newest.max(Some(signed_at)), ..old }))
}

/// Changes a publisher's record. The command and the running coordinator both write it, so neither may overwrite the other's change.
fn update(state: &State, operator: OperatorId, change: impl Fn(Option<Followed>) -> Option<Followed>) -> io::Result<()> {
    let name = name(operator);
    loop {
        let old = state.get(&name)?;
        let Some(new) = change(old.as_deref().map(|bytes| Followed::parse(&name, bytes)).transpose()?) else { return Ok(()) };
        if state.swap(&name, old.as_deref(), &serde_json::to_vec(&new)?)? {
            return Ok(());
        }
    }
}

fn name(operator: OperatorId) -> String {
    format!("{FOLDER}/{}.json", HEXLOWER.encode(operator.as_bytes()))
}
