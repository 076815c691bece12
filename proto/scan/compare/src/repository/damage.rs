//! Detects corruption in a cached clone, so that a missing or unreadable object is not mistaken for a fact about the project.
//!
//! After each fetch, the names and sizes of the clone's pack files are written to a *seal* file, which later reveals deleted or
//! truncated packs. Other corruption is detected from git's error messages.

use std::path::Path;
use std::time::SystemTime;
use std::{fs, io};

use super::Repository;

/// The name of the seal file, which lists the size and name of each pack file. Cached clones have one, and mirrors do not.
const SEAL: &str = "quorate-packs";
/// The name of the empty file that is created in a cached clone when git reports corruption.
const DAMAGED: &str = "quorate-damaged";
/// Maximum number of files in a clone's pack directory. Each fetch adds up to four, and git slows down when there are many.
const PACK_FILES_MAX: usize = 3_000;

/// The prefixes of further messages with which git reports a corrupt repository. These need not name a file.
const REPORTS: [&str; 20] = [
    "error: inflate: ",
    "error: packfile ",
    "error: index file ",
    "error: wrong index ",
    "error: non-monotonic index ",
    "error: bad packed object ",
    "error: failed to read delta ",
    "error: failed to unpack compressed delta ",
    "error: object file ",
    "error: cannot lock ref ",
    "fatal: packed object ",
    "fatal: loose object ",
    "fatal: bad object refs/",
    "fatal: missing object ",
    "fatal: bad boolean config ",
    "fatal: bad config ",
    "fatal: bad numeric config ",
    "fatal: bad shallow line",
    "fatal: not a git repository",
    "warning: ignoring broken ref ",
];

impl Repository {
    /// Records the sizes and names of the clone's pack files in `quorate-packs`, so that a deleted or truncated pack can be detected later.
    pub(crate) fn seal(&self) -> io::Result<()> {
        let line = |path: std::path::PathBuf| {
            let name = path.file_name()?.to_str().filter(|name| name.starts_with("pack-") && !name.contains(".keep"))?;
            Some(format!("{} {name}\n", path.metadata().ok()?.len()))
        };
        fs::write(self.git_dir.join(SEAL), self.pack_files().filter_map(line).collect::<String>())
    }

    /// Returns whether the clone has a record of its pack files (`quorate-packs`). Clones made by older versions of Quorate do not.
    pub(crate) fn is_sealed(&self) -> bool {
        self.git_dir.join(SEAL).exists()
    }

    /// Returns a value that changes with every fetch into a cached clone, or `None` for a mirror.
    pub(super) fn last_fetch(&self) -> Option<(SystemTime, u64)> {
        let seal = self.git_dir.join(SEAL).metadata().ok()?;
        Some((seal.modified().ok()?, seal.len()))
    }

    /// Returns whether the clone is intact: every pack listed in `quorate-packs` has its recorded size, and git has reported no corruption.
    pub(crate) fn is_sound(&self) -> bool {
        let is_there = |line: &str| {
            let found = line.split_once(' ').map(|(size, name)| (size, self.git_dir.join("objects/pack").join(name).metadata()));
            matches!(found, Some((size, Ok(meta))) if size.parse() == Ok(meta.len()))
        };
        let seal = fs::read_to_string(self.git_dir.join(SEAL)).unwrap_or_default();
        // Ignore an incomplete last line, because another job may still be writing it.
        let mut whole_lines = seal.split_inclusive('\n').filter_map(|line| line.strip_suffix('\n'));
        !self.git_dir.join(DAMAGED).exists() && whole_lines.all(is_there)
    }

    /// Returns whether the clone has so many pack files that it should be replaced with a fresh clone.
    pub(crate) fn is_scattered(&self) -> bool {
        self.pack_files().count() > PACK_FILES_MAX
    }

    /// Returns when the clone was created. This distinguishes the clone from a later replacement at the same path.
    pub(crate) fn made_at(&self) -> Option<SystemTime> {
        self.git_dir.join("HEAD").metadata().and_then(|meta| meta.modified()).ok()
    }
}

/// Marks a cached clone as corrupt if git's standard error (`complaint`) reports corruption, and returns the line that reports it.
///
/// Returns `None` for a repository without a `quorate-packs` file, such as a mirror, so nothing is ever written into a mirror.
pub(super) fn note<'a>(git_dir: &Path, complaint: &'a str) -> Option<&'a str> {
    let report = complaint.lines().find(|line| blames_file_in(git_dir, line) || REPORTS.iter().any(|start| line.starts_with(start)))?;
    if !git_dir.join(SEAL).exists() {
        return None;
    }
    // A write error can be ignored: the next job hits the same corruption and tries to write the file again.
    let _ = fs::write(git_dir.join(DAMAGED), "");
    Some(report)
}

/// Returns whether a line is an error about one of the clone's own files, such as a truncated list of refs or a stale lock.
///
/// Git would repeat such an error for as long as the clone exists, whatever its wording.
fn blames_file_in(git_dir: &Path, line: &str) -> bool {
    (line.starts_with("fatal: ") || line.starts_with("error: ")) && line.contains(&format!("{}/", git_dir.display()))
}
