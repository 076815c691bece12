//! Stores the cursor of a watch, and the keys of what the watch has handled.
//!
//! A round writes jobs, then keys, then the cursor. A failure or a kill at any point loses no release:
//!
//! - Without the jobs, the cursor stays and the page is read again. Enqueuing an existing job changes nothing.
//! - Without the keys, the files are enqueued again, unless the node has signed a result for their bytes. An incomplete key is cut off.
//! - The key that marks the start of a package's watch is written last. Without it, that watch starts at the next poll.
//! - Without the cursor, the feed is read from the earlier one, and the keys identify what was handled.

mod keys;

use std::collections::HashSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use quorate_durable as durable;
use quorate_engine::changes::listing::Key;
use quorate_proto::Timestamp;
use quorate_proto::format::{Format, FormatError};
use quorate_registries::secret::redacted;
use serde::{Deserialize, Serialize};

use super::machine::Saved;
use crate::stored::StoredError;
use keys::{KeyFile, RecentKeys};

/// The newest version of the two files of a watch. The member `schema` names it.
const FORMAT: Format = Format { name: "quorate-watch", version: 1 };
const SCHEMA: &str = "quorate-watch/v1";

/// The registry or suite that a watch follows.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Watched {
    /// Type of the package URLs, such as `pypi`.
    pub kind: String,
    /// Base address of the registry.
    pub address: String,
    /// Suite of a Debian archive.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub suite: Option<String>,
}

/// The content of a watch's `.json` file.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct StateFile {
    schema: String,
    /// The registry or suite.
    pub watched: Watched,
    /// The progress of the watch.
    pub state: Saved,
}

/// The files of one watch.
#[derive(Debug)]
pub struct Store {
    watched: Watched,
    state: PathBuf,
    seen: KeyFile,
    recent: RecentKeys,
    /// The keys that were removed from the disk, and that the watch still has in memory.
    forgotten: Vec<Key>,
}

/// Why the files of a watch cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// The disk failed.
    #[error("watch file `{path}`")]
    Io {
        /// The file.
        path: PathBuf,
        /// The cause.
        #[source]
        source: io::Error,
    },
    /// The cursor cannot be read. The watch does not begin anew by itself, because it would miss releases.
    #[error("watch file `{path}` is damaged: restore it from a backup; without it the watch begins anew and misses earlier releases")]
    Damaged {
        /// The file.
        path: PathBuf,
    },
    /// A newer release wrote the file.
    #[error(transparent)]
    Stored(#[from] StoredError),
}

impl StoreError {
    /// The file that cannot be used.
    pub fn path(&self) -> &Path {
        match self {
            Self::Io { path, .. } | Self::Damaged { path } => path,
            Self::Stored(error) => error.path(),
        }
    }
}

impl Watched {
    /// Its address, and the suite of an archive.
    pub(super) fn place(&self) -> String {
        self.suite.as_ref().map_or_else(|| self.address.clone(), |suite| format!("{} {suite}", self.address))
    }

    /// Its name for people.
    pub(super) fn name(&self) -> String {
        format!("{} {}", self.kind, self.place())
    }

    /// The name of its files, without the extension.
    pub fn file_stem(&self) -> String {
        let text = format!("{}\n{}\n{}", self.kind, self.address, self.suite.as_deref().unwrap_or_default());
        format!("{}-{}", self.kind, quorate_proto::Digest::of(text.as_bytes()).to_hex())
    }
}

impl Store {
    /// Opens the files of a watch and reads them.
    pub fn open(data_dir: &Path, watched: Watched) -> Result<(Self, Option<Saved>, HashSet<Key>), StoreError> {
        let dir = folder(data_dir);
        let (state, seen) = (dir.join(watched.file_stem() + ".json"), dir.join(watched.file_stem() + ".seen"));
        let failed = |path: &Path| {
            let path = path.to_owned();
            move |source| StoreError::Io { path, source }
        };
        fs::create_dir_all(&dir).map_err(failed(&dir))?;
        let saved = match read(&state) {
            Ok(file) if file.watched == watched => Some(file.state),
            Ok(_) => return Err(StoreError::Damaged { path: state }),
            Err(StoreError::Io { source, .. }) if source.kind() == io::ErrorKind::NotFound => None,
            Err(error) => return Err(error),
        };
        let (seen, keys) = KeyFile::open(&seen).map_err(failed(&seen))?;
        let (recent, recent_keys) = RecentKeys::open(&dir.join(watched.file_stem())).map_err(failed(&dir))?;
        durable::sync_dir(&dir).map_err(failed(&dir))?;
        Ok((Self { watched, state, seen, recent, forgotten: Vec::new() }, saved, keys.into_iter().chain(recent_keys).collect()))
    }

    /// Stores keys durably. A failed write is undone by the next call.
    pub fn remember(&mut self, keys: &[Key]) -> Result<(), StoreError> {
        self.seen.append(keys).map_err(|source| StoreError::Io { path: self.seen.path().to_owned(), source })
    }

    /// Stores the keys of files that have an upload time and come from a change feed. They are kept for a week or more.
    pub(super) fn remember_for_now(&mut self, keys: &[Key], now: Timestamp) -> Result<(), StoreError> {
        let forgotten = self.recent.append(keys, now);
        self.forgotten.extend(forgotten.map_err(|source| StoreError::Io { path: durable::parent(&self.state).to_owned(), source })?);
        Ok(())
    }

    /// Takes out the keys that were forgotten since the last call, with the upload time before which all such files have been handled.
    pub(super) fn take_forgotten(&mut self) -> (Vec<Key>, Option<Timestamp>) {
        (std::mem::take(&mut self.forgotten), self.recent.horizon())
    }

    /// Stores the cursor durably.
    pub fn save(&self, saved: &Saved) -> Result<(), StoreError> {
        let file = StateFile { schema: SCHEMA.to_owned(), watched: self.watched.clone(), state: saved.clone() };
        let bytes = serde_json::to_vec(&file).expect("cursors and texts always serialise");
        durable::replace(&self.state, &bytes).map_err(|source| StoreError::Io { path: self.state.clone(), source })
    }
}

/// Reads all watches of a data folder. A damaged file is an error in its place.
pub fn read_all(data_dir: &Path) -> io::Result<Vec<Result<StateFile, StoreError>>> {
    let dir = folder(data_dir);
    let Some(entries) = durable::found(fs::read_dir(&dir))? else { return Ok(Vec::new()) };
    let mut paths: Vec<_> = entries.map(|entry| entry.map(|entry| entry.path())).collect::<io::Result<_>>()?;
    paths.retain(|path| path.extension().is_some_and(|ending| ending == "json"));
    paths.sort();
    Ok(paths.iter().map(|path| read(path)).collect())
}

fn read(path: &Path) -> Result<StateFile, StoreError> {
    let bytes = fs::read(path).map_err(|source| StoreError::Io { path: path.to_owned(), source })?;
    match FORMAT.read_json(&bytes, "schema") {
        Err(newer @ FormatError::Newer { .. }) => Err(StoredError::format(path)(newer).into()),
        _ => read_state(&bytes).ok_or_else(|| StoreError::Damaged { path: path.to_owned() }),
    }
}

/// Reads the content of a watch's file.
pub fn read_state(bytes: &[u8]) -> Option<StateFile> {
    serde_json::from_slice::<StateFile>(bytes).ok().filter(|file| FORMAT.read(&file.schema).is_ok())
}

/// Removes temporary files, and passwords that af580ee stored. Only for the process that holds the data folder, before any
/// watch starts.
pub fn sweep(data_dir: &Path) -> io::Result<()> {
    let dir = folder(data_dir);
    if !dir.exists() {
        return Ok(());
    }
    durable::sweep(&dir)?;
    for entry in fs::read_dir(&dir)? {
        let path = entry?.path();
        if path.extension().is_some_and(|ending| ending == "json") {
            part(&dir, &path)?;
        }
    }
    Ok(())
}

/// Removes passwords from a watch's file, which also changes the name of both files. A crash in between is repaired by the
/// next call: the old `.json` file goes last.
fn part(dir: &Path, old: &Path) -> io::Result<()> {
    let text = fs::read_to_string(old).unwrap_or_default();
    let clean = redacted(&text);
    let Some(file) = read_state(clean.as_bytes()).filter(|_| clean != text) else { return Ok(()) };
    let new = dir.join(file.watched.file_stem() + ".json");
    if new == old {
        return durable::replace(old, clean.as_bytes());
    }
    if !new.exists() {
        durable::found(fs::rename(old.with_extension("seen"), new.with_extension("seen")))?;
        durable::replace(&new, clean.as_bytes())?;
    }
    // If this registry was already watched without a password, its own files are newer.
    fs::remove_file(old)?;
    durable::sync_dir(dir)
}

pub(super) fn folder(data_dir: &Path) -> PathBuf {
    data_dir.join("watch")
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use quorate_engine::changes::listing::KEY_BYTES;

    use super::*;
    use quorate_proto::Timestamp;

    fn watched() -> Watched {
        Watched { kind: "npm".to_owned(), address: "http://registry.example/".to_owned(), suite: None }
    }

    fn saved() -> Saved {
        let now = Timestamp::from_unix_seconds(1000);
        let settings =
            crate::watch::source::Plan::of(quorate_proto::PackageType::Npm).settings(&crate::watch::settings::WatchConfig::default(), 0);
        let mut machine = crate::watch::machine::Machine::new(settings, None, HashSet::new(), now);
        let effects = machine.handle(crate::watch::machine::Event::Wake, now);
        match &effects[0] {
            crate::watch::machine::Effect::Save(saved) => (**saved).clone(),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn a_cursor_and_its_keys_survive_a_restart_and_an_incomplete_key_is_cut_off() {
        let dir = tempfile::tempdir().unwrap();
        let key = |name: &str| Key::begun(&format!("pkg:npm/{name}").parse().unwrap());
        let (mut store, none, keys) = Store::open(dir.path(), watched()).unwrap();
        assert!(none.is_none() && keys.is_empty());
        store.remember(&[key("a"), key("b")]).unwrap();
        store.save(&saved()).unwrap();
        drop(store);
        for torn in 0..=KEY_BYTES {
            let path = dir.path().join("watch").join(watched().file_stem() + ".seen");
            let whole = fs::read(&path).unwrap();
            fs::write(&path, [&whole[..64], &[7; KEY_BYTES][..torn % KEY_BYTES]].concat()).unwrap();
            let (mut store, state, keys) = Store::open(dir.path(), watched()).unwrap();
            assert_eq!(state.unwrap(), saved());
            assert_eq!(keys, [key("a"), key("b")].into(), "{torn}");
            store.remember(&[key("c")]).unwrap();
            assert_eq!(fs::read(&path).unwrap().len(), 96);
        }
    }

    #[test]
    fn files_whose_address_has_a_password_are_found_without_it() {
        let dir = tempfile::tempdir().unwrap();
        let secret = "http://me:s3cret@127.0.0.1:8081/simple/";
        let text = GOLDEN.replace("http://127.0.0.1:8081/simple/", secret).replace("time-out", &format!("{secret}: time-out"));
        let text = text.replace("pkg:pypi/a", "pkg:pypi/a?repository_url=http:%2F%2Fme:s3cret%40a.example");
        let old = read_state(text.as_bytes()).unwrap().watched;
        fs::create_dir(dir.path().join("watch")).unwrap();
        let path = dir.path().join("watch").join(old.file_stem() + ".json");
        fs::write(&path, &text).unwrap();
        fs::write(path.with_extension("seen"), [7; KEY_BYTES]).unwrap();
        for _ in 0..2 {
            sweep(dir.path()).unwrap();
            let golden = read_state(GOLDEN.as_bytes()).unwrap();
            let (store, saved, keys) = Store::open(dir.path(), golden.watched).unwrap();
            assert_eq!((saved.unwrap().position, keys.len()), (golden.state.position, 1));
            assert!(!fs::read_to_string(&store.state).unwrap().contains("s3cret") && !path.exists());
        }
    }

    /// Bytes of the first release.
    const GOLDEN: &str = r#"{"schema":"quorate-watch/v1","watched":{"kind":"pypi","address":"http://127.0.0.1:8081/simple/"},"state":{"began":"2026-12-18T22:36:51Z","first":null,"position":{"number":7,"token":"7"},"suspected":null,"owed":{"pkg:pypi/a":{"versions":["1"],"serial":7,"attempts":1,"notBefore":"2026-12-18T22:37:51Z"}},"polledAt":"2026-12-18T22:36:51Z","succeededAt":"2026-12-18T22:36:51Z","failures":1,"problem":{"kind":"passing","words":"time-out"},"queued":0,"remarks":[{"at":"2026-12-18T22:36:51Z","words":"a gap"}]}}"#;

    #[test]
    fn the_bytes_of_a_cursor_and_its_keys_stay_the_same() {
        let dir = tempfile::tempdir().unwrap();
        let file = read_state(GOLDEN.as_bytes()).unwrap();
        let (mut store, ..) = Store::open(dir.path(), file.watched.clone()).unwrap();
        store.save(&file.state).unwrap();
        store.remember(&[Key::from_bytes([7; KEY_BYTES])]).unwrap();
        let stem = dir.path().join("watch/pypi-aa0142fd69e086275351ee06c1c5b3476900744b12296854116b2e1ec5328090");
        assert_eq!(fs::read_to_string(stem.with_extension("json")).unwrap(), GOLDEN);
        assert_eq!(fs::read(stem.with_extension("seen")).unwrap(), [7; 32]);
        let more = GOLDEN.replace(r#""words""#, r#""new":1,"words""#).replace(r#""began""#, r#""new":{},"began""#);
        assert_eq!(read_state(more.as_bytes()).unwrap().state, file.state, "unknown members are ignored");
    }

    #[test]
    fn a_damaged_cursor_is_not_taken_for_none() {
        let dir = tempfile::tempdir().unwrap();
        Store::open(dir.path(), watched()).unwrap().0.save(&saved()).unwrap();
        let path = dir.path().join("watch").join(watched().file_stem() + ".json");
        let whole = fs::read(&path).unwrap();
        for cut in 0..whole.len() {
            fs::write(&path, &whole[..cut]).unwrap();
            assert!(matches!(Store::open(dir.path(), watched()), Err(StoreError::Damaged { .. })), "{cut}");
            assert!(matches!(read_all(dir.path()).unwrap().as_slice(), [Err(_)]));
        }
    }
}
