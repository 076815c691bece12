//! Notices that the copy of a repository is damaged. A missing or unreadable object must not look like a fact about a project.
//!
//! Each fetch lists the copy's packs in a seal, which shows files that are lost or cut. Git reports other damage when it reads.

use std::fs;
use std::io;
use std::path::Path;
use std::time::SystemTime;

use super::Repository;

/// The file with the size and the name of each pack. Only copies have one.
const SEAL: &str = "quorate-packs";
/// The file of a copy in which git has met damage.
const DAMAGED: &str = "quorate-damaged";
/// Most files of packs. Each fetch adds up to four, and git becomes slow with many.
const PACK_FILES_MAX: usize = 3_000;

/// Beginnings of git's messages about a damaged repository.
const REPORTS: [&str; 19] = [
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
    "fatal: bad config ",
    "fatal: bad shallow line",
    "fatal: unexpected line in ",
    "fatal: not a git repository",
    "warning: ignoring broken ref ",
];

impl Repository {
    /// Lists the packs of a copy in its seal.
    pub(crate) fn seal(&self) -> io::Result<()> {
        let line = |path: std::path::PathBuf| {
            let name = path.file_name()?.to_str().filter(|name| name.starts_with("pack-") && !name.contains(".keep"))?;
            Some(format!("{} {name}\n", path.metadata().ok()?.len()))
        };
        fs::write(self.git_dir.join(SEAL), self.pack_files().filter_map(line).collect::<String>())
    }

    /// Whether the copy has a seal. Those of earlier versions have none.
    pub(crate) fn is_sealed(&self) -> bool {
        self.git_dir.join(SEAL).exists()
    }

    /// Whether a copy has all its packs, and git has reported no damage.
    pub(crate) fn is_sound(&self) -> bool {
        let is_there = |line: &str| {
            let found = line.split_once(' ').map(|(size, name)| (size, self.git_dir.join("objects/pack").join(name).metadata()));
            matches!(found, Some((size, Ok(meta))) if size.parse() == Ok(meta.len()))
        };
        let seal = fs::read_to_string(self.git_dir.join(SEAL)).unwrap_or_default();
        // Another job may be writing the last line.
        let mut whole_lines = seal.split_inclusive('\n').filter_map(|line| line.strip_suffix('\n'));
        !self.git_dir.join(DAMAGED).exists() && whole_lines.all(is_there)
    }

    /// Whether a copy has so many packs that a new one serves better.
    pub(crate) fn is_scattered(&self) -> bool {
        self.pack_files().count() > PACK_FILES_MAX
    }

    /// When a copy was made. It tells the copy from one that has replaced it.
    pub(crate) fn made_at(&self) -> Option<SystemTime> {
        self.git_dir.join("HEAD").metadata().and_then(|meta| meta.modified()).ok()
    }
}

/// Marks a copy as damaged if git's standard error says so, and returns the line that does. Writes nothing into mirrors.
pub(super) fn note<'a>(git_dir: &Path, complaint: &'a str) -> Option<&'a str> {
    let report = complaint.lines().find(|line| REPORTS.iter().any(|start| line.starts_with(start)))?;
    if !git_dir.join(SEAL).exists() {
        return None;
    }
    // Without the mark, the next job meets the same damage and tries again.
    let _ = fs::write(git_dir.join(DAMAGED), "");
    Some(report)
}
