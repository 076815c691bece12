//! The names in a data folder, and two ways of writing files there.
//!
//! - `Disk::write_durable` returns when content and name are on disk.
//! - `Disk::write_atomic` shows readers the whole file or none, but a power cut may lose or empty it. It is for files that a stage
//!   file can bring back.

use std::fs::{self, File};
use std::io::{self, BufWriter, Seek as _, Write};
use std::os::unix::fs::{MetadataExt as _, chown};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use quorate_durable::{Access, Draft, Flush, found, parent, sync_dir};

/// The names in a data folder. `docs/spec/storage.md`, section "Coordinator".
#[derive(Clone, Debug)]
pub struct Paths {
    root: PathBuf,
    publication: Publication,
    bundle_form: BundleForm,
}

/// The form in which full entry bundles are written. Both forms can always be read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum BundleForm {
    /// The files of C2SP, which any web server can publish.
    #[default]
    Plain,
    /// Gzip files, whose names end in `.gz`.
    Compressed,
}

/// The moment when a checkpoint is published.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Publication {
    /// When its batch is durable and its tiles are in place.
    AtOnce,
    /// When a quorum of witnesses has cosigned it as well.
    Witnessed,
}

/// The kinds of writes. Tests make each of them fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Point {
    /// The leaves of a batch, into their stage file.
    Stage,
    /// Size and root, into the register.
    Commit,
    /// Rows without a batch: frozen ones into the tables, or into a shared store.
    Fold,
    /// An entry bundle, tile or `checkpoint`.
    Publish,
    /// A cosigned checkpoint, to where it is served.
    Show,
    /// A sync of published files, before their stage files are removed.
    Settle,
    /// A content-addressed file.
    Blob,
    /// The version of the data folder.
    Format,
    /// The secret of a drill, before the drill is announced.
    Drill,
}

impl Point {
    const COUNT: usize = Self::Drill as usize + 1;
}

/// The ways in which a write fails in a test.
#[cfg(test)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    /// Nothing reached the disk.
    Failed,
    /// Everything reached the disk, and an error came back all the same.
    FailedButPersisted,
}

/// Files that are kept to be written over: their number and their total size.
const SPARES_MAX: usize = 64;
const SPARE_BYTES_MAX: u64 = 64 * 1024 * 1024;

/// Size of one write. Large files are put together piece by piece, so that they never stand in memory as a whole.
const PIECE_BYTES: usize = 256 * 1024;

/// Numbers of durable writes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DurableWrites {
    /// Stage files.
    pub stages: u64,
    /// Checkpoints in the index.
    pub commits: u64,
    /// Syncs of published files.
    pub settlings: u64,
    /// Files of index rows.
    pub folds: u64,
}

/// Writes files.
#[derive(Debug, Default)]
pub(crate) struct Disk {
    scratch: AtomicU64,
    begun: [AtomicU64; Point::COUNT],
    /// Files under scratch names that may be written over.
    spares: Mutex<Vec<Spare>>,
    #[cfg(test)]
    armed: Mutex<Option<(Point, Fault)>>,
}

/// A file that may be written over.
#[derive(Debug)]
struct Spare {
    path: PathBuf,
    bytes: u64,
}

impl Paths {
    /// The names under `root`.
    pub fn new(root: impl Into<PathBuf>) -> Self {
        Self { root: root.into(), publication: Publication::AtOnce, bundle_form: BundleForm::Plain }
    }

    /// The same names, with another moment of publication.
    #[must_use]
    pub fn publishing(self, publication: Publication) -> Self {
        Self { publication, ..self }
    }

    /// Returns the same names, with another form of new entry bundles.
    pub(crate) fn storing(self, bundle_form: BundleForm) -> Self {
        Self { bundle_form, ..self }
    }

    pub(crate) fn bundle_form(&self) -> BundleForm {
        self.bundle_form
    }

    /// The moment when a checkpoint is published.
    pub fn publication(&self) -> Publication {
        self.publication
    }

    /// The data folder itself.
    pub fn root(&self) -> &Path {
        &self.root
    }

    /// The version of the data folder. Read before every other file.
    pub fn format(&self) -> PathBuf {
        self.root.join("format")
    }

    /// The lock file. The one process that may write holds it with `flock`.
    pub fn lock(&self) -> PathBuf {
        self.root.join("LOCK")
    }

    /// The log as it is served: `checkpoint` and `tile/`.
    pub fn log(&self) -> PathBuf {
        self.root.join("log")
    }

    /// The published checkpoint.
    pub fn checkpoint(&self) -> PathBuf {
        self.log().join("checkpoint")
    }

    /// The checkpoint of the newest tiles. A lost index is rebuilt from it, so it is written even while witnesses have not cosigned it
    /// and it must not be served yet.
    pub fn newest_checkpoint(&self) -> PathBuf {
        match self.publication {
            Publication::AtOnce => self.checkpoint(),
            Publication::Witnessed => self.waiting_checkpoint(),
        }
    }

    /// The newest checkpoint while it waits for witnesses.
    pub fn waiting_checkpoint(&self) -> PathBuf {
        self.root.join("checkpoint.waiting")
    }

    /// The folder of stage files, each named for the position of its first leaf.
    pub fn stage(&self) -> PathBuf {
        self.root.join("stage")
    }

    /// The folder of the index.
    pub fn index(&self) -> PathBuf {
        self.root.join("index")
    }

    /// A checkpoint of this log that is larger than the log here. It exists only in an old copy of a data folder.
    pub fn longer_checkpoint(&self) -> PathBuf {
        self.root.join("longer.checkpoint")
    }

    /// An empty file that says that the log of this folder is in a shared store.
    pub fn shared(&self) -> PathBuf {
        self.root.join("shared")
    }

    /// The log's verifier key, for `check`.
    pub fn vkey(&self) -> PathBuf {
        self.root.join("log.vkey")
    }

    /// The addresses of a running coordinator.
    pub fn ready(&self) -> PathBuf {
        self.root.join("ready.json")
    }

    /// The folder of the secrets of drills, and of the socket for `quorate-coordinator drill`. Only its owner may enter.
    pub fn drills(&self) -> PathBuf {
        self.root.join("drills")
    }

    /// The signed watch list of the network.
    pub fn watch_list(&self) -> PathBuf {
        self.root.join("watch-list.json")
    }

    /// An empty file that asks the running coordinator to read its policy again.
    pub fn reload(&self) -> PathBuf {
        self.root.join("reload")
    }

    /// An empty file that stands from the first start on a copied log until somebody has confirmed that log.
    pub(crate) fn unconfirmed(&self) -> PathBuf {
        self.root.join("unconfirmed")
    }

    /// The folder of invitations. Only its owner may enter.
    pub fn invitations(&self) -> PathBuf {
        self.root.join("invitations")
    }

    /// The peers that the mesh knows. Without the file it finds them again.
    pub fn peers(&self) -> PathBuf {
        self.root.join("peers")
    }

    /// A file of evidence, named for its SHA-256.
    pub fn blob(&self, digest: &quorate_proto::Digest) -> PathBuf {
        self.root.join(blob_name(digest))
    }
}

/// The name of a file of evidence, in a data folder or a bucket.
pub(crate) fn blob_name(digest: &quorate_proto::Digest) -> String {
    let hex = digest.to_hex();
    format!("blobs/{}/{hex}", &hex[..2])
}

impl Disk {
    /// Writes a file. Once this returns, it survives a power cut.
    pub(crate) fn write_durable(&self, point: Point, path: &Path, bytes: &[u8]) -> io::Result<()> {
        self.put_together_durable(point, path, |file| file.write_all(bytes))
    }

    /// Like [`Self::write_durable`], for content that `put` writes piece by piece.
    pub(crate) fn put_together_durable(
        &self,
        point: Point,
        path: &Path,
        put: impl FnOnce(&mut BufWriter<&File>) -> io::Result<()>,
    ) -> io::Result<()> {
        self.at(point, || {
            create_folders(parent(path))?;
            let draft = self.begin_in(parent(path))?;
            let mut pieces = BufWriter::with_capacity(PIECE_BYTES, draft.file());
            put(&mut pieces)?;
            let length = pieces.into_inner()?.stream_position()?;
            // The scratch file may be an old one that was longer.
            draft.file().set_len(length)?;
            draft.replace(path, Flush::ContentAndName)
        })
    }

    /// Opens a file under a scratch name: an old one to be written over, or a new one.
    fn begin_in(&self, folder: &Path) -> io::Result<Draft> {
        let spare = {
            let mut spares = self.spares();
            let at = spares.iter().position(|spare| spare.path.parent() == Some(folder));
            at.map(|at| spares.swap_remove(at).path)
        };
        if let Some(spare) = spare
            && let Ok(file) = File::options().write(true).open(&spare)
        {
            return Draft::of(file, &spare);
        }
        Draft::named(&self.scratch_in(folder), Access::Umask)
    }

    /// Removes files in `folder`. Some are kept under scratch names and written over later: on ext4 that is faster than creating new
    /// files, which costs a search among the recently removed ones, and new blocks.
    pub(crate) fn retire(&self, folder: &Path, files: &[PathBuf]) -> io::Result<()> {
        let (mut count, mut room) = {
            let held = self.spares();
            (held.len(), SPARE_BYTES_MAX.saturating_sub(held.iter().map(|spare| spare.bytes).sum()))
        };
        let mut spares = Vec::new();
        for file in files {
            let bytes = fs::metadata(file).map_or(u64::MAX, |held| held.len());
            if count < SPARES_MAX && bytes <= room {
                let path = self.scratch_in(folder);
                fs::rename(file, &path)?;
                (count, room) = (count + 1, room - bytes);
                spares.push(Spare { path, bytes });
                continue;
            }
            found(fs::remove_file(file))?;
        }
        if !spares.is_empty() {
            // Before any of them is written over. Otherwise a power cut may bring back the old name, and with it new content.
            sync_dir(folder)?;
            self.spares().extend(spares);
        }
        Ok(())
    }

    /// Forgets the files that may be written over. The caller removes all files with scratch names.
    pub(crate) fn forget_spares(&self) {
        self.spares().clear();
    }

    fn spares(&self) -> MutexGuard<'_, Vec<Spare>> {
        // Nothing under this lock can panic half-way through a change.
        self.spares.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Writes a file without a sync. Readers see the whole file or none.
    pub(crate) fn write_atomic(&self, point: Point, path: &Path, bytes: &[u8]) -> io::Result<()> {
        self.at(point, || {
            let begin = || Draft::named(&self.scratch_in(parent(path)), Access::Umask);
            let draft = match found(begin())? {
                Some(draft) => draft,
                None => fs::create_dir_all(parent(path)).and_then(|()| begin())?,
            };
            draft.write(bytes)?.replace(path, Flush::Nothing)
        })
    }

    /// Syncs files that [`Self::write_atomic`] wrote, and the folders that name them up to `root`.
    pub(crate) fn sync(&self, files: &[PathBuf], root: &Path) -> io::Result<()> {
        self.at(Point::Settle, || {
            let mut folders = std::collections::BTreeSet::new();
            for path in files {
                // A partial tile is gone if a full one has replaced it.
                if let Some(file) = found(File::open(path))? {
                    file.sync_all()?;
                }
                folders.extend(path.ancestors().skip(1).take_while(|folder| folder.starts_with(root)).map(Path::to_path_buf));
            }
            folders.iter().rev().filter(|folder| folder.exists()).try_for_each(|folder| sync_dir(folder))
        })
    }

    /// Counts a write and runs it. Tests make it fail here.
    pub(crate) fn at<T>(&self, point: Point, write: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
        self.begun[point as usize].fetch_add(1, Ordering::Relaxed);
        self.unless_armed(point, write)
    }

    /// Numbers of durable writes so far.
    pub(crate) fn durable_writes(&self) -> DurableWrites {
        let count = |point: Point| self.begun[point as usize].load(Ordering::Relaxed);
        DurableWrites {
            stages: count(Point::Stage),
            commits: count(Point::Commit),
            settlings: count(Point::Settle),
            folds: count(Point::Fold),
        }
    }

    #[cfg(not(test))]
    #[expect(clippy::unused_self, reason = "the fault table arms it in tests")]
    fn unless_armed<T>(&self, _point: Point, write: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
        write()
    }

    #[cfg(test)]
    fn unless_armed<T>(&self, point: Point, write: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
        let fault = {
            let mut armed = self.armed.lock().expect("no test panics while it arms");
            if armed.is_some_and(|(at, _)| at == point) { armed.take() } else { None }
        };
        let injected = || io::Error::other("injected");
        match fault {
            None => write(),
            Some((_, Fault::Failed)) => Err(injected()),
            Some((_, Fault::FailedButPersisted)) => write().and(Err(injected())),
        }
    }

    /// The next write at `point` fails.
    #[cfg(test)]
    pub(crate) fn arm(&self, point: Point, fault: Fault) {
        *self.armed.lock().expect("no test panics while it arms") = Some((point, fault));
    }

    fn scratch_in(&self, folder: &Path) -> PathBuf {
        folder.join(format!(".scratch-{}", self.scratch.fetch_add(1, Ordering::Relaxed)))
    }
}

/// Whether a file is a leftover of an interrupted write, or kept to be written over.
pub(crate) fn is_scratch(path: &Path) -> bool {
    path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b".scratch-"))
}

/// Makes a small file, whole or not at all, for the owner of its folder. An existing file is an error.
pub(crate) fn write_new(path: &Path, text: &str, mode: u32) -> io::Result<()> {
    let draft = Draft::new(parent(path), Access::Mode(mode))?.write(text.as_bytes())?;
    adopt(draft.path())?;
    draft.create(path, Flush::ContentAndName)
}

/// Writes the next content of an existing file, with its mode and owner. Returns the draft and the path that it is to replace: if
/// `path` is a link, the file that it leads to.
pub(crate) fn successor(path: &Path, bytes: &[u8]) -> io::Result<(Draft, PathBuf)> {
    let path = fs::canonicalize(path)?;
    Ok((Draft::named(&path.with_added_extension("new"), Access::Private)?.inherit(&path)?.write(bytes)?, path))
}

/// Replaces an existing file durably with its [`successor`].
pub(crate) fn rewrite(path: &Path, bytes: &[u8]) -> io::Result<()> {
    successor(path, bytes).and_then(|(draft, path)| draft.replace(&path, Flush::ContentAndName))
}

/// Waits until no other process changes a file in the folder of this one. The turn ends with the value.
pub(crate) fn turn(file: &Path) -> io::Result<File> {
    let folder = File::open(parent(file))?;
    folder.lock().map(|()| folder)
}

/// Gives a new file to the owner of its folder, because root may set up what another user runs.
pub(crate) fn adopt(path: &Path) -> io::Result<()> {
    if !rustix::process::geteuid().is_root() {
        return Ok(());
    }
    let owner = fs::metadata(parent(path))?;
    chown(path, Some(owner.uid()), Some(owner.gid()))
}

/// Creates `folder` with its parents, and makes their names durable.
fn create_folders(folder: &Path) -> io::Result<()> {
    if folder.is_dir() {
        return Ok(());
    }
    create_folders(parent(folder))?;
    match fs::create_dir(folder) {
        Err(error) if error.kind() != io::ErrorKind::AlreadyExists => Err(error),
        _ => sync_dir(parent(folder)),
    }
}
