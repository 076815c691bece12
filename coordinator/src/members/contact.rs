//! How visitors reach the network's owner.

use std::io;

use quorate_proto::format::Format;
use serde::{Deserialize, Serialize};

use crate::store::state::{Document, State};

const FORMAT: Format = Format { name: "quorate-contact", version: 1 };

#[derive(Serialize, Deserialize)]
struct Contact {
    text: String,
}

fn document(state: &State) -> Document<'_> {
    Document { state, name: "volunteering/contact.json".to_owned(), format: FORMAT }
}

pub(crate) fn read(state: &State) -> io::Result<Option<String>> {
    Ok(document(state).read::<Contact>()?.map(|contact| contact.text).filter(|text| !text.is_empty()))
}

/// Stores the contact. An empty text removes it.
pub(crate) fn write(state: &State, text: &str) -> io::Result<()> {
    document(state).update(|contact| *contact = Some(Contact { text: text.to_owned() }))
}
