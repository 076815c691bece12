//! Reads single facts from a project's git history: a file at a revision, and the time at which a hash was first pinned.

use std::collections::{BTreeMap, HashMap};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, SystemTime};

use quorate_lockfile::project::ProjectError;
use quorate_programs::MissingObjects;

use crate::Error;
use crate::checkout::{Reader, top_of};
use crate::earlier::Revision;
use crate::git::{self, nearest_checkout};
use crate::search::Root;

/// Every line that a file has ever had, with the time of the first commit in which the file had it.
type Lines = HashMap<String, SystemTime>;

/// The histories that have been read, by commit and file. A scan asks about hundreds of modules of one `go.sum`, and reading all versions
/// of that file can take seconds.
static HISTORIES: Mutex<BTreeMap<(String, PathBuf), Lines>> = Mutex::new(BTreeMap::new());

/// Returns the content of a file at a git revision. A relative path starts in the current directory.
///
/// Returns `None` if the file did not exist at the revision, or if the directory is not in a checkout.
pub fn read_at(revision: &str, path: &Path) -> Result<Option<Vec<u8>>, Error> {
    let mut revision = Revision::named(revision)?;
    let unreadable = |source| ProjectError::Io { path: path.to_owned(), source };
    // Git resolves all of a relative path, so that a link in the working tree cannot redirect it.
    let directory = path.ancestors().skip(1).find(|directory| path.is_absolute() && directory.is_dir()).unwrap_or(Path::new("."));
    if nearest_checkout(&directory.canonicalize().map_err(unreadable)?).is_none() {
        return Ok(None);
    }
    match revision.folder_of(&Root::new(directory, &[])?)?.open(path) {
        Ok(bytes) => Ok(Some(bytes)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(unreadable(error).into()),
    }
}

/// Fails if the checkout of the current directory lacks the revision.
pub fn check_revision(revision: &str) -> Result<(), Error> {
    read_at(revision, Path::new(crate::settings::FILE))
        .map(drop)
        .or_else(|error| if let Error::Git(_) = error { Err(error) } else { Ok(()) })
}

/// Returns the committer time of the first commit in which a line of the dependency file contains `text`, or `None` if it is unknown.
///
/// The history of `revision` is searched, or that of `HEAD` if there is no revision. Nothing is fetched, so a shallow or partial clone
/// gives the time of a later commit. A file in a submodule has no such time, because other people may write the submodule's history.
pub fn first_pinned(file: &Path, text: &str, revision: Option<&str>) -> Option<SystemTime> {
    let revision = revision.unwrap_or("HEAD");
    if text.is_empty() || Revision::named(revision).is_err() {
        return None;
    }
    let directory = Path::new(".").join(file).parent()?.canonicalize().ok()?;
    let top = top_of(nearest_checkout(&directory)?).ok()?;
    let file = directory.join(file.file_name()?);
    let commit = printed(&top, &["rev-parse", "--verify", "--quiet", &format!("{revision}^{{commit}}")])?;
    let mut histories = HISTORIES.lock().unwrap_or_else(PoisonError::into_inner);
    let history = histories.entry((commit.trim().to_owned(), file));
    let lines = history.or_insert_with_key(|(commit, file)| lines_of(&top, commit, file).unwrap_or_default());
    lines.iter().filter(|(line, _)| line.contains(text)).map(|(_, time)| *time).min()
}

/// Reads each version of a file in the history of `tip`. Only plumbing commands are used, because they run no diff driver or filter.
fn lines_of(top: &Path, tip: &str, file: &Path) -> Option<Lines> {
    let names = file.strip_prefix(top).ok()?.iter().map(|name| name.to_str()).collect::<Option<Vec<_>>>()?;
    let name = names.join("/");
    let commits = printed(top, &["--literal-pathspecs", "rev-list", "--timestamp", "--simplify-merges", "--date-order", tip, "--", &name])?;
    let mut reader = Reader::start(top, MissingObjects::Leave).ok()?;
    let mut lines = Lines::new();
    // Children come before their parents. So the first commit is the last to set a line's time, whatever dates later commits claim.
    for (seconds, commit) in commits.lines().filter_map(|line| line.split_once(' ')) {
        let time = seconds.parse().ok().and_then(|seconds| SystemTime::UNIX_EPOCH.checked_add(Duration::from_secs(seconds)));
        let content = match reader.read(commit, name.as_bytes()) {
            Ok(blob) => blob.bytes,
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            // Git stops at the first version that a partial clone lacks.
            Err(_) => break,
        };
        if let Some((time, content)) = time.zip(content) {
            lines.extend(String::from_utf8_lossy(&content).lines().map(|line| (line.to_owned(), time)));
        }
    }
    Some(lines)
}

fn printed(top: &Path, arguments: &[&str]) -> Option<String> {
    String::from_utf8(git::run(top, arguments, MissingObjects::Leave).ok()?).ok()
}
