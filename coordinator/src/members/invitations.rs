//! Invitations, each kept beside the log under the digest of its secret.
//!
//! One is written once when the invitation is made, and once more when it is used. So `invite` works while the coordinator runs,
//! and before. [`crate::members::joining`] decides what an invitation opens.
//!
//! A backup may have an invitation as unused. So the policy names the invitation of each operator that joins, and the log decides.

use std::sync::Arc;
use std::{fmt, io};

use quorate_proto::format::{Format, FormatError};
use quorate_proto::invitation::Token;
use quorate_proto::{OperatorId, Timestamp};
use serde::{Deserialize, Serialize};

use crate::store::Store;
use crate::store::state::State;

const FORMAT: Format = Format { name: "quorate-invitation", version: 1 };

/// The number of hex digits of an id. They are the first of the secret's digest.
const ID_DIGITS: usize = 16;

/// `until` of a withdrawn invitation, in Unix seconds. So every release refuses it.
const WITHDRAWN: i64 = 0;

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

/// Whether an invitation can still be used.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Status {
    Open(Timestamp),
    Used(OperatorId),
    Withdrawn,
    Expired(Timestamp),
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

/// Has [`mark_used`] run whenever this process begins to write the log, for as long as the store is open.
pub(crate) fn follow_log(store: &Arc<Store>) {
    let (mut turns, store) = (store.turns(), Arc::downgrade(store));
    turns.mark_changed();
    tokio::spawn(async move {
        while turns.changed().await.is_ok() {
            let Some(store) = store.upgrade().filter(|store| store.is_leading()) else { continue };
            if let Ok(Err(error)) = tokio::task::spawn_blocking(move || mark_used(&store)).await {
                tracing::warn!(%error, "the invitations cannot be compared with the log, so used ones may be listed as open");
            }
        }
    });
}

/// Marks the invitations as used that a policy in the log names.
fn mark_used(store: &Store) -> io::Result<()> {
    let state = store.state();
    let unused: Vec<_> = Invited::all(&state)?.into_iter().filter(|invited| invited.terms.used_by.is_none()).collect();
    let policies = if unused.is_empty() { Vec::new() } else { store.policies().map_err(io::Error::other)? };
    for invited in unused {
        if let Some(operator) = invited.user_in(&policies) {
            invited.use_up(&state, operator)?;
        }
    }
    Ok(())
}

impl Terms {
    pub(crate) fn status(&self, now: Timestamp) -> Status {
        match self.used_by {
            Some(operator) => Status::Used(operator),
            None if self.until.unix_seconds() == WITHDRAWN => Status::Withdrawn,
            None if now > self.until => Status::Expired(self.until),
            None => Status::Open(self.until),
        }
    }
}

impl fmt::Display for Status {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Open(until) => write!(f, "open until {}", until.to_minute()),
            Self::Used(operator) => write!(f, "used by {operator}"),
            Self::Withdrawn => f.write_str("withdrawn"),
            Self::Expired(until) => write!(f, "expired at {}", until.to_minute()),
        }
    }
}

impl Invited {
    /// Finds an invitation by its secret.
    pub(crate) fn find(state: &State, token: &Token) -> io::Result<Option<Self>> {
        let name = name_of(token);
        state.get(&name)?.map(|bytes| Self::decode(name, bytes)).transpose()
    }

    /// All invitations, in the order of their ends.
    pub(crate) fn all(state: &State) -> io::Result<Vec<Self>> {
        let mut all =
            state.list("invitations")?.into_iter().map(|(name, bytes)| Self::decode(name, bytes)).collect::<io::Result<Vec<_>>>()?;
        all.sort_by_key(|invited| (invited.terms.until, invited.id()));
        Ok(all)
    }

    fn decode(name: String, bytes: Vec<u8>) -> io::Result<Self> {
        if let Err(newer @ FormatError::Newer { .. }) = FORMAT.read_json(&bytes, "format") {
            return Err(io::Error::other(format!("`{name}`: {newer}")));
        }
        let damaged = |error| io::Error::other(format!("`{name}` is damaged ({error}): remove it"));
        let Kept { terms, .. } = serde_json::from_slice(&bytes).map_err(damaged)?;
        Ok(Self { name, bytes, terms })
    }

    /// Names the invitation in public.
    pub(crate) fn id(&self) -> String {
        self.name.trim_start_matches("invitations/").chars().take(ID_DIGITS).collect()
    }

    /// The words that name the invitation in a policy, in a comment before the lines of its operator.
    pub(crate) fn mention(&self) -> String {
        format!("Its id is {}.", self.id())
    }

    /// The operator that has joined with this invitation, by the first of these policies that names it.
    pub(crate) fn user_in(&self, policies: &[Vec<u8>]) -> Option<OperatorId> {
        let mention = self.mention();
        policies.iter().find_map(|policy| {
            let (_, lines) = str::from_utf8(policy).ok()?.split_once(&mention)?;
            lines.lines().find_map(|line| line.strip_prefix("key = \"")?.split('"').next()?.parse().ok())
        })
    }

    /// Ends the invitation durably. Returns false if it has changed since it was read.
    pub(crate) fn withdraw(&self, state: &State) -> io::Result<bool> {
        let ended = encode(Terms { until: Timestamp::from_unix_seconds(WITHDRAWN), ..self.terms.clone() })?;
        state.swap(&self.name, Some(&self.bytes), ended.as_bytes())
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
