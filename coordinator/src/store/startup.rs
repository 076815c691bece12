//! Opens a store, and recovers it after a failed write. This file chooses between the two kinds of store.
//!
//! Writer and readers see only the [`Register`] and the [`Objects`] that they get here.

use std::fs::{self, File};
use std::sync::Arc;

use super::embedded::{Embedded, log_files, refuse_shared};
use super::files::{Disk, Paths};
use super::index::{Index, Rung};
use super::log::LogKey;
use super::objects::Objects;
use super::register::Register;
use super::shared::{Shared, SharedObjects};
use super::state::State;
use super::writer::{Writer, prepare};
use super::{Store, StoreError};

/// The kind of store that is in use.
pub(super) enum Backend {
    Embedded(Arc<Embedded>),
    Shared(Arc<Shared>),
}

/// What a [`Store`] is made of.
pub(super) struct StoreParts {
    pub(super) backend: Backend,
    pub(super) register: Arc<dyn Register>,
    pub(super) objects: Arc<dyn Objects>,
    pub(super) index: Index,
    pub(super) state: State,
    /// Whether this process writes the log from its start on.
    pub(super) is_leading: bool,
    pub(super) paths: Paths,
    pub(super) disk: Arc<Disk>,
    pub(super) lock: File,
}

impl Writer {
    /// Locks the data folder, brings it to this release's version, and recovers it from whatever state a crash left.
    pub fn open(paths: Paths, key: LogKey) -> Result<(Self, Rung), StoreError> {
        refuse_shared(&paths)?;
        let (writer, rung) = Self::open_folder(paths, key)?;
        log_files::restore_plain_bundles(&writer.store.disk, &writer.store.paths, writer.log.size());
        Ok((writer, rung))
    }

    /// Opens the embedded store, even if the folder says that its log is in a shared store.
    pub(super) fn open_folder(paths: Paths, key: LogKey) -> Result<(Self, Rung), StoreError> {
        let (disk, lock) = prepare(&paths)?;
        let (embedded, rung) = Embedded::open(&paths, &disk)?;
        let embedded = Arc::new(embedded);
        let parts = StoreParts {
            register: embedded.clone(),
            objects: embedded.folder.clone(),
            index: embedded.index.index(),
            backend: Backend::Embedded(embedded),
            state: State::Files(paths.root().to_owned()),
            is_leading: true,
            paths,
            disk,
            lock,
        };
        let mut writer = Self::of(Store::new(parts), key)?;
        let store = Arc::clone(&writer.store);
        if rung == Rung::Rebuild
            && let Backend::Embedded(embedded) = &store.backend
        {
            writer.rebuild(embedded)?;
        }
        writer.recover()?;
        store.resume_shown(fs::read(store.paths.checkpoint()).unwrap_or_default(), writer.key.signer.verifier());
        Ok((writer, rung))
    }

    /// Opens a shared store as a follower. The data folder keeps nothing of the log.
    pub(crate) fn open_shared(paths: Paths, key: LogKey, shared: &Arc<Shared>) -> Result<Self, StoreError> {
        let (disk, lock) = prepare(&paths)?;
        shared.admit(&paths, &disk, &key)?;
        let parts = StoreParts {
            backend: Backend::Shared(Arc::clone(shared)),
            register: shared.clone(),
            objects: Arc::new(SharedObjects::new(shared, paths.publication())),
            index: shared.index(),
            state: shared.state(),
            is_leading: false,
            paths,
            disk,
            lock,
        };
        let mut writer = Self::of(Store::new(parts), key)?;
        writer.begin_following(shared)?;
        Ok(writer)
    }

    /// Brings the writer into line with what is stored. Idempotent.
    pub fn recover(&mut self) -> Result<(), StoreError> {
        let store = Arc::clone(&self.store);
        match &store.backend {
            Backend::Embedded(embedded) => self.recover_embedded(embedded),
            Backend::Shared(shared) => self.take_over(shared, None)?.then_some(()).ok_or(StoreError::Deposed),
        }
    }
}

impl Store {
    /// The shared store, if it is in use. Only start-up, health and the follower may ask.
    pub(crate) fn shared(&self) -> Option<&Arc<Shared>> {
        match &self.backend {
            Backend::Embedded(_) => None,
            Backend::Shared(shared) => Some(shared),
        }
    }
}
