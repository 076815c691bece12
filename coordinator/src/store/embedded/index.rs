//! The index in the data folder: a register in sled, and rows in fjall. Decides which rows count, and when they are derived again.

mod layers;
mod register;
mod tables;

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use quorate_durable::{found, sync_dir};
use quorate_tlog::TreeHead;

use crate::store::files::{Disk, Point};
use crate::store::index::{CommitError, Index, IndexError, Rows, Rung};
pub(crate) use layers::Layers;
use register::SledRegister;
use tables::Tables;

/// An open index.
pub(crate) struct EmbeddedIndex {
    pub(crate) rows: Arc<Layers>,
    register: SledRegister,
    path: PathBuf,
}

impl EmbeddedIndex {
    /// Opens the index. Rows that are damaged or of an earlier release stay until new ones are durable, so a crash loses nothing.
    pub(crate) fn open(path: &Path) -> Result<(Self, Rung), IndexError> {
        let (register, rung) = SledRegister::open(path)?;
        let mut index = Self { rows: Arc::default(), register, path: path.to_owned() };
        let (damage, rung) = match index.verified() {
            Ok(Some(rows)) => {
                index.rows = Arc::new(rows);
                index.remove_leftovers().map_err(IndexError::Io)?;
                return Ok((index, rung));
            }
            Ok(None) if rung == Rung::Rebuild => return Ok((index, rung)),
            Ok(None) => (IndexError::Damaged { file: path.to_owned(), what: rung.to_string() }, rung),
            Err(damage @ IndexError::Damaged { .. }) => {
                tracing::warn!(%damage, "the index is damaged");
                (damage, Rung::DamagedRows)
            }
            Err(error) => return Err(error),
        };
        let _ = index.rows.noting::<()>(Err(damage));
        Ok((index, rung))
    }

    /// Opens an index for `check`: it must be whole, and no row is changed. Rows of an earlier release are not read.
    pub(crate) fn open_as_it_is(path: &Path) -> Result<Self, IndexError> {
        let index = Self { rows: Arc::default(), register: SledRegister::open_as_it_is(path)?, path: path.to_owned() };
        Ok(Self { rows: Arc::new(index.verified()?.unwrap_or_default()), ..index })
    }

    fn verified(&self) -> Result<Option<Layers>, IndexError> {
        self.register.generation()?.map(|generation| Tables::verified(&self.folder(generation)).map(Layers::over)).transpose()
    }

    /// A reader of the rows.
    pub(crate) fn index(&self) -> Index {
        Index(self.rows.clone())
    }

    /// Size and root of the committed log.
    pub(crate) fn head(&self) -> Result<TreeHead, IndexError> {
        self.register.head()
    }

    /// Size of the log up to which rows are on disk.
    pub(crate) fn folded(&self) -> Result<u64, IndexError> {
        self.rows.folded()?.map_or_else(|| self.register.earlier_folded(), Ok)
    }

    /// The second durable write of a batch: puts `new` in the place of `old`, or changes nothing. The rows follow from the stage file;
    /// they can be seen from here on.
    pub(crate) fn commit(&self, disk: &Disk, [old, new]: [TreeHead; 2], rows: Rows) -> Result<(), CommitError> {
        disk.at(Point::Commit, || self.register.swap(old, new).map_err(io::Error::other)).map_err(CommitError)?;
        self.rows.add(rows);
        Ok(())
    }

    /// Empty rows beside those that count, for a rebuild.
    pub(crate) fn beside(&self) -> Result<Arc<Layers>, IndexError> {
        let folder = self.folder(self.next_generation()?);
        found(fs::remove_dir_all(&folder)).map_err(IndexError::Io)?;
        Ok(Arc::new(Layers::over(Tables::open(&folder)?)))
    }

    /// Puts the folded rows from [`Self::beside`] in the place of all rows. They belong to the log of `head`. The next start after a
    /// crash sees either all old rows or all new ones.
    pub(crate) fn replace_rows(&self, rebuilt: &Layers, head: TreeHead) -> Result<(), IndexError> {
        sync_dir(&self.path).map_err(IndexError::Io)?;
        self.register.declare(self.next_generation()?, head)?;
        self.rows.replace(rebuilt);
        self.remove_leftovers().map_err(IndexError::Io)
    }

    /// Removes the folders of rows that do not count.
    fn remove_leftovers(&self) -> io::Result<()> {
        let counting = self.rows.tables().map(|tables| tables.folder.clone());
        for entry in fs::read_dir(&self.path)? {
            let entry = entry?;
            if entry.file_name().to_string_lossy().starts_with("rows") && Some(entry.path()) != counting {
                fs::remove_dir_all(entry.path())?;
            }
        }
        Ok(())
    }

    fn next_generation(&self) -> Result<u64, IndexError> {
        Ok(self.register.generation()?.map_or(0, |generation| generation + 1))
    }

    fn folder(&self, generation: u64) -> PathBuf {
        self.path.join(format!("rows-{generation}"))
    }
}

#[cfg(test)]
mod tests;
