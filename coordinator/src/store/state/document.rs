//! A small JSON document in the state, which several processes may change at the same time.

use std::io;

use quorate_proto::format::{Format, FormatError};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::State;

/// The place and the format of a document.
pub(crate) struct Document<'s> {
    pub(crate) state: &'s State,
    pub(crate) name: String,
    pub(crate) format: Format,
}

#[derive(Serialize, Deserialize)]
struct Marked<T> {
    format: String,
    #[serde(flatten)]
    content: T,
}

impl Document<'_> {
    pub(crate) fn read<T: DeserializeOwned>(&self) -> io::Result<Option<T>> {
        self.state.get(&self.name)?.map_or(Ok(None), |bytes| self.decode(&bytes))
    }

    /// A damaged document counts as missing, but one of a newer release is an error.
    pub(crate) fn decode<T: DeserializeOwned>(&self, bytes: &[u8]) -> io::Result<Option<T>> {
        let place = self.state.place(&self.name);
        if let Err(newer @ FormatError::Newer { .. }) = self.format.read_json(bytes, "format") {
            return Err(io::Error::other(format!("`{}`: {newer}", place.display())));
        }
        let read = serde_json::from_slice::<Marked<T>>(bytes);
        Ok(read.inspect_err(|error| tracing::warn!(%error, "`{}` is damaged, and is ignored", place.display())).ok().map(|it| it.content))
    }

    /// Lets `change` edit or create the document, and stores it if it has changed. `change` runs again if another process was faster.
    pub(crate) fn update<T: Serialize + DeserializeOwned, R>(&self, mut change: impl FnMut(&mut Option<T>) -> R) -> io::Result<R> {
        loop {
            let old = self.state.get(&self.name)?;
            let mut content = old.as_ref().map_or(Ok(None), |bytes| self.decode(bytes))?;
            let outcome = change(&mut content);
            let Some(content) = content else { return Ok(outcome) };
            let new = serde_json::to_vec(&Marked { format: self.format.marker(), content })?;
            if old.as_ref() == Some(&new) || self.state.swap(&self.name, old.as_deref(), &new)? {
                return Ok(outcome);
            }
        }
    }
}
