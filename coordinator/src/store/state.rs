//! What a coordinator keeps beside its log: orders, invitations, secrets of drills, receivers and their cursors, the watch list, the
//! reports of nodes, and volunteers.
//!
//! Each has a name such as `orders/ID.json`. It is a file of the data folder, or a row of a shared store. Every write is durable.

mod document;
mod in_force;
pub(crate) mod watch_list;

use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use quorate_durable::{found, parent, sync_dir};
use quorate_postgres::{Database, ToSql};
use quorate_proto::format::{Format, FormatError};

use super::files::{adopt, rewrite, turn, write_new};
pub(crate) use document::Document;
pub(crate) use in_force::InForce;

/// The folders, and the names outside of them.
pub(crate) const FOLDERS: [&str; 9] =
    ["alerts", "drills", "invitations", "orders", "publishers", "receivers", "reports", "volunteering", "volunteers"];
pub(crate) const WATCH_LIST: &str = "watch-list.json";
pub(crate) const WATCH_CHANGES: &str = "watch-changes.json";
pub(crate) const WEBHOOK_KEY: &str = "alerts/signing.key";

/// The two copies of the access list: the one that belongs to the state, and the one that belongs to the log.
pub(crate) const ACCESS_LIST: &str = "access-list";
pub(super) const PUBLISHED_ACCESS_LIST: &str = "log/access-list";

/// An empty mark: the log began with a release that knows comparisons, so they are logged by default.
pub(crate) const LOGS_COMPARISONS: &str = "logs-comparisons";

/// The policy in force. Only a shared store has it here.
pub(crate) const POLICY: &str = "policy.toml";

/// Where the state is.
#[derive(Clone, Debug)]
pub(crate) enum State {
    Files(PathBuf),
    Table(Database),
}

impl State {
    /// Fails, and names the file, if a newer release wrote it. Call this before replacing a file that was not read.
    pub(crate) fn refuse_newer(&self, name: &str, format: Format) -> io::Result<()> {
        let named = |error: &dyn std::error::Error| io::Error::other(format!("reading `{}`: {error}", self.place(name).display()));
        let bytes = self.get(name).map_err(|error| named(&error))?.unwrap_or_default();
        match format.read_json(&bytes, "format") {
            Err(newer @ FormatError::Newer { .. }) => Err(named(&newer)),
            _ => Ok(()),
        }
    }

    pub(crate) fn get(&self, name: &str) -> io::Result<Option<Vec<u8>>> {
        match self {
            Self::Files(root) => found(fs::read(root.join(name))),
            Self::Table(database) => {
                let rows = database.query("select value from quorate_state where name = $1", &[&name]).map_err(away)?;
                Ok(rows.first().map(|row| row.get(0)))
            }
        }
    }

    /// Everything in a folder whose name ends in `.json`, with its name. Other files are what a killed process has left.
    pub(crate) fn list(&self, folder: &str) -> io::Result<Vec<(String, Vec<u8>)>> {
        let root = match self {
            Self::Files(root) => root,
            Self::Table(database) => {
                let rows = database.query("select name, value from quorate_state where name like $1 || '/%.json'", &[&folder]);
                return Ok(rows.map_err(away)?.iter().map(|row| (row.get(0), row.get(1))).collect());
            }
        };
        let mut listed = Vec::new();
        for entry in found(fs::read_dir(root.join(folder)))?.into_iter().flatten() {
            let name = format!("{folder}/{}", entry?.file_name().display());
            if Path::new(&name).extension().is_some_and(|extension| extension == "json") {
                listed.extend(self.get(&name)?.map(|bytes| (name, bytes)));
            }
        }
        Ok(listed)
    }

    pub(crate) fn put(&self, name: &str, bytes: &[u8]) -> io::Result<()> {
        let path = match self {
            Self::Files(root) => root.join(name),
            Self::Table(database) => {
                let statement = "insert into quorate_state values ($1, $2) on conflict (name) do update set value = $2";
                return changes(database, statement, &[&name, &bytes]).map(drop);
            }
        };
        if path.exists() {
            return rewrite(&path, bytes);
        }
        make_folder(name, parent(&path))?;
        let is_public = name == WATCH_LIST || name == PUBLISHED_ACCESS_LIST || name.starts_with("orders/");
        write_new(&path, std::str::from_utf8(bytes).map_err(io::Error::other)?, if is_public { 0o644 } else { 0o600 })
    }

    /// Puts `new` in the place of `old`. Returns false, and changes nothing, if something else is there.
    pub(crate) fn swap(&self, name: &str, old: Option<&[u8]>, new: &[u8]) -> io::Result<bool> {
        match (self, old) {
            (Self::Files(root), _) => {
                let path = root.join(name);
                make_folder(name, parent(&path))?;
                let _turn = turn(&path)?;
                if self.get(name)?.as_deref() == old { self.put(name, new).map(|()| true) } else { Ok(false) }
            }
            (Self::Table(database), None) => {
                changes(database, "insert into quorate_state values ($1, $2) on conflict do nothing", &[&name, &new])
            }
            (Self::Table(database), Some(old)) => {
                changes(database, "update quorate_state set value = $2 where name = $1 and value = $3", &[&name, &new, &old])
            }
        }
    }

    /// What is there, after `new` was put there if nothing was.
    pub(crate) fn get_or_put(&self, name: &str, new: Vec<u8>) -> io::Result<Vec<u8>> {
        self.swap(name, None, &new)?;
        Ok(self.get(name)?.unwrap_or(new))
    }

    pub(crate) fn remove(&self, name: &str) -> io::Result<()> {
        match self {
            Self::Files(root) => found(fs::remove_file(root.join(name))).map(drop),
            Self::Table(database) => changes(database, "delete from quorate_state where name = $1", &[&name]).map(drop),
        }
    }

    /// Where something is, for messages.
    pub(crate) fn place(&self, name: &str) -> PathBuf {
        match self {
            Self::Files(root) => root.join(name),
            Self::Table(_) => Path::new("quorate_state").join(name),
        }
    }
}

fn make_folder(name: &str, folder: &Path) -> io::Result<()> {
    if folder.is_dir() {
        return Ok(());
    }
    let is_secret = name.starts_with("drills/") || name.starts_with("invitations/");
    match DirBuilder::new().mode(if is_secret { 0o700 } else { 0o755 }).create(folder) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(()),
        made => made.and_then(|()| adopt(folder)).and_then(|()| sync_dir(parent(folder))),
    }
}

fn changes(database: &Database, statement: &str, values: &[&(dyn ToSql + Sync)]) -> io::Result<bool> {
    Ok(database.execute(statement, values).map_err(away)? == 1)
}

/// An error of the database or the bucket. Clients are told to come back.
pub(crate) fn away(error: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> io::Error {
    io::Error::new(io::ErrorKind::NotConnected, error)
}
