//! Invitations in the data folder: one file for each, named for the digest of its secret.
//!
//! A file is written once when the invitation is made, and once more when it is used. So `invite` works while the coordinator runs,
//! and before. [`crate::joining`] decides what an invitation opens.

pub mod command;

use std::fs;
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::PathBuf;

use quorate_durable::found;
use quorate_proto::format::{Format, FormatError};
use quorate_proto::invitation::Token;
use quorate_proto::{OperatorId, Timestamp};
use serde::{Deserialize, Serialize};

use crate::store::files::{Paths, adopt, rewrite, write_new};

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

/// The file of an invitation.
#[derive(Debug)]
pub(crate) struct Invited {
    path: PathBuf,
    pub(crate) terms: Terms,
}

/// Keeps a new invitation.
pub(crate) fn keep(paths: &Paths, token: &Token, terms: Terms) -> io::Result<()> {
    let (folder, path) = (paths.invitations(), path_of(paths, token));
    match fs::DirBuilder::new().mode(0o700).create(&folder) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
        made => made.and_then(|()| adopt(&folder))?,
    }
    write_new(&path, &encode(terms)?, 0o600)
}

impl Invited {
    /// Finds an invitation by its secret.
    pub(crate) fn find(paths: &Paths, token: &Token) -> io::Result<Option<Self>> {
        let path = path_of(paths, token);
        let Some(bytes) = found(fs::read(&path))? else { return Ok(None) };
        if let Err(newer @ FormatError::Newer { .. }) = FORMAT.read_json(&bytes, "format") {
            return Err(io::Error::other(newer));
        }
        let Kept { terms, .. } = serde_json::from_slice(&bytes).map_err(io::Error::other)?;
        Ok(Some(Self { path, terms }))
    }

    /// Records durably who has used it.
    pub(crate) fn use_up(self, operator: OperatorId) -> io::Result<()> {
        if self.terms.used_by == Some(operator) {
            return Ok(());
        }
        rewrite(&self.path, encode(Terms { used_by: Some(operator), ..self.terms })?.as_bytes())
    }
}

fn path_of(paths: &Paths, token: &Token) -> PathBuf {
    paths.invitations().join(token.digest().to_hex()).with_extension("json")
}

fn encode(terms: Terms) -> io::Result<String> {
    serde_json::to_string(&Kept { format: FORMAT.marker(), terms }).map_err(io::Error::other)
}
