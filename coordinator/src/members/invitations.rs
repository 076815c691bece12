//! Invitations, each kept beside the log under the digest of its secret.
//!
//! One is written once when the invitation is made, and once more when it is used. So `invite` works while the coordinator runs,
//! and before. [`crate::members::joining`] decides what an invitation opens.

use std::io;

use quorate_proto::format::{Format, FormatError};
use quorate_proto::invitation::Token;
use quorate_proto::{OperatorId, Timestamp};
use serde::{Deserialize, Serialize};

use crate::store::state::State;

const FORMAT: Format = Format { name: "quorate-invitation", version: 1 };

/// Terms of an invitation, and the operator that has used it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Terms {
    /// The name that the operator gets. Without one, the operator chooses it.
    pub name: Option<String>,
    /// Last second of validity.
    pub until: Timestamp,
    /// The operator that has used it.
    pub used_by: Option<OperatorId>,
}

#[derive(Serialize, Deserialize)]
struct Kept {
    format: String,
    #[serde(flatten)]
    terms: Terms,
}

/// An invitation as it was read.
#[derive(Debug)]
pub(crate) struct Invited {
    name: String,
    bytes: Vec<u8>,
    pub(crate) terms: Terms,
}

/// Keeps a new invitation.
pub(crate) fn keep(state: &State, token: &Token, terms: Terms) -> io::Result<()> {
    state.put(&name_of(token), encode(terms)?.as_bytes())
}

impl Invited {
    /// Finds an invitation by its secret.
    pub(crate) fn find(state: &State, token: &Token) -> io::Result<Option<Self>> {
        let name = name_of(token);
        let Some(bytes) = state.get(&name)? else { return Ok(None) };
        if let Err(newer @ FormatError::Newer { .. }) = FORMAT.read_json(&bytes, "format") {
            return Err(io::Error::other(newer));
        }
        let Kept { terms, .. } = serde_json::from_slice(&bytes).map_err(io::Error::other)?;
        Ok(Some(Self { name, bytes, terms }))
    }

    /// Records durably who has used it. Returns false if somebody else was faster.
    pub(crate) fn use_up(&self, state: &State, operator: OperatorId) -> io::Result<bool> {
        let used = encode(Terms { used_by: Some(operator), ..self.terms.clone() })?.into_bytes();
        Ok(self.terms.used_by == Some(operator)
            || state.swap(&self.name, Some(&self.bytes), &used)?
            || state.get(&self.name)? == Some(used))
    }
}

fn name_of(token: &Token) -> String {
    format!("invitations/{}.json", token.digest().to_hex())
}

fn encode(terms: Terms) -> io::Result<String> {
    serde_json::to_string(&Kept { format: FORMAT.marker(), terms }).map_err(io::Error::other)
}
