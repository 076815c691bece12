//! The policy in force. The embedded store reads it from the configured file. A shared store keeps it in a row, and reads the file
//! only at its first start.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use anyhow::{Context as _, ensure};
use quorate_durable::{Flush, found};

use super::{POLICY, State, away};
use crate::store::files::{Paths, successor, turn};
use crate::store::log::unverified_head;
use crate::store::policy_text::PolicyText;

/// Where the policy in force is.
#[derive(Clone, Debug)]
pub(crate) struct InForce {
    file: PathBuf,
    pub(crate) state: State,
    changing: Arc<Mutex<()>>,
}

impl InForce {
    /// `file` is the policy that the configuration names.
    pub(crate) fn new(file: &Path, state: State) -> Self {
        Self { file: file.to_owned(), state, changing: Arc::default() }
    }

    /// Where it is, for messages.
    pub(crate) fn place(&self) -> PathBuf {
        match &self.state {
            State::Files(_) => self.file.clone(),
            State::Table(_) => self.state.place(POLICY),
        }
    }

    /// The exact bytes.
    pub(crate) fn read(&self) -> io::Result<Vec<u8>> {
        if let State::Files(_) = self.state {
            return fs::read(&self.file);
        }
        if let Some(held) = self.state.get(POLICY)? {
            return Ok(held);
        }
        let unusable = |reason: String| io::Error::other(format!("the database has none yet, and `{}`: {reason}", self.file.display()));
        let first = fs::read(&self.file).map_err(|error| unusable(error.to_string()))?;
        if PolicyText::with_anybody(&first).is_none() {
            PolicyText::parse(first.clone()).map_err(|error| unusable(format!("{error:#}")))?;
        }
        self.state.get_or_put(POLICY, first)
    }

    /// Says so if the file is not the policy in force, because somebody may have edited it in vain.
    pub(crate) fn note_other_file(&self, policy: &[u8]) {
        if found(fs::read(&self.file)).ok().flatten().is_some_and(|file| file != policy) {
            let file = self.file.display();
            tracing::info!(
                "the policy in the database is in force, and differs from `{file}`: `quorate-coordinator policy` shows and sets it"
            );
        }
    }

    /// Puts `new` in the place of `old`, if `may` agrees at the last moment. Returns false if that or anything else is in the way.
    pub(crate) fn replace(&self, old: &[u8], new: &[u8], may: impl FnOnce() -> io::Result<bool>) -> io::Result<bool> {
        if let State::Table(_) = self.state {
            return Ok(may()? && self.state.swap(POLICY, Some(old), new)?);
        }
        let _turn = turn(&self.file)?;
        let (draft, path) = successor(&self.file, new)?;
        draft.file().sync_all()?;
        if fs::read(&self.file)? == old && may()? { draft.replace(&path, Flush::ContentAndName).map(|()| true) } else { Ok(false) }
    }

    /// Replaces the policy for a command, and has the running coordinator read it.
    pub(crate) fn put(&self, old: &[u8], new: &[u8]) -> anyhow::Result<()> {
        ensure!(
            !matches!(&self.state, State::Files(root) if Paths::new(root).has_copied_log()),
            "the log was restored, and may have a newer policy: start the coordinator, and run this again when `/readyz` answers `ready`"
        );
        let replaced = self.replace(old, new, || Ok(true)).with_context(|| format!("writing `{}`", self.place().display()))?;
        ensure!(replaced, "the policy has changed meanwhile: run the command again");
        self.announce().context("the policy is changed, but the coordinator cannot be told: check the permissions of its data directory")
    }

    /// Tells the running coordinator that the policy was replaced. It logs no further verdict under the old one.
    pub(crate) fn announce(&self) -> io::Result<()> {
        let State::Files(root) = &self.state else { return Ok(()) };
        fs::write(Paths::new(root).reload(), "")
    }

    /// Whether a command or a join has announced a change that the running coordinator has not cleared yet.
    pub(crate) fn is_announced(&self) -> bool {
        matches!(&self.state, State::Files(root) if Paths::new(root).reload().exists())
    }

    /// Lets the tally log verdicts again, once the announced change has been dealt with.
    pub(crate) fn clear_announcement(&self) {
        let State::Files(root) = &self.state else { return };
        if let Err(error) = found(fs::remove_file(Paths::new(root).reload())) {
            tracing::error!(%error, "the file `reload` in the data directory cannot be removed, and no verdict is logged until it is gone");
        }
    }

    /// Whether the policy is kept in the database of a shared store.
    pub(crate) fn is_shared(&self) -> bool {
        matches!(self.state, State::Table(_))
    }

    /// Keeps this process from reading the policy in the middle of a join, which may write it twice.
    pub(crate) fn lock(&self) -> MutexGuard<'_, ()> {
        self.changing.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    /// Returns the size of the log, for a command that runs beside the coordinator.
    pub(crate) fn log_size(&self) -> io::Result<u64> {
        match self {
            Self::Files(root) => {
                let paths = Paths::new(root);
                let notes = [found(fs::read(paths.checkpoint()))?, found(fs::read(paths.waiting_checkpoint()))?];
                Ok(notes.iter().flatten().filter_map(|note| unverified_head(note)).map(|head| head.size).max().unwrap_or(0))
            }
            Self::Table(database) => {
                let rows = database.query("select size from quorate_register", &[]).map_err(away)?;
                Ok(rows.first().map_or(0, |row| row.get::<_, i64>(0).cast_unsigned()))
            }
        }
    }

    /// Whether another policy than `running` waits to take effect. An edit of the file alone is not announced, so it does not count.
    pub(crate) fn has_replaced_policy(&self, running: &[u8]) -> io::Result<bool> {
        match self {
            Self::Files(root) => Ok(Paths::new(root).reload().exists()),
            Self::Table(_) => Ok(self.get(POLICY)?.as_deref() != Some(running)),
        }
    }
}
