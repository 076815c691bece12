//! Remembers what `quorate gate setup` changed, so that it can be taken back: line by line, because others change these files too.

use std::fs;
use std::io::ErrorKind;
use std::ops::Range;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail};
use quorate_durable::{Access, Draft, Flush, parent};
use quorate_proto::format::Format;
use serde::{Deserialize, Serialize};
use similar::{DiffOp, DiffTag, TextDiff};
use url::Url;

/// Version 1 has no marker. A later version must have one.
const FORMAT: Format = Format { name: "quorate-gate-setup", version: 1 };

/// The changes of all files.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Record {
    pub(super) changes: Vec<Change>,
}

/// The changes of one file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Change {
    pub(super) path: PathBuf,
    /// The key in `registries.toml` that belongs to it.
    pub(super) ecosystem: Option<String>,
    /// Whether the file did not exist before.
    pub(super) created: bool,
    pub(super) pieces: Vec<Piece>,
}

/// Lines that stand in place of others.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Piece {
    pub(super) old: String,
    pub(super) new: String,
}

/// The pieces in which two texts differ.
pub(super) fn pieces(old: &str, new: &str) -> Vec<Piece> {
    differing(old, new, |_, ranges| ranges)
}

/// The same pieces, but none without a line that can be found later: where lines were removed, the next one is part of the piece.
fn findable(old: &str, new: &str) -> Vec<Piece> {
    let count = old.split_inclusive('\n').count();
    differing(old, new, |tag, [mut old, mut new]| {
        if tag == DiffTag::Delete && old.end < count {
            (old.end, new.end) = (old.end + 1, new.end + 1);
        } else if tag == DiffTag::Delete && old.start > 0 {
            (old.start, new.start) = (old.start - 1, new.start - 1);
        }
        [old, new]
    })
}

/// The lines that differ, as `widen` chooses them.
fn differing(old: &str, new: &str, widen: impl Fn(DiffTag, [Range<usize>; 2]) -> [Range<usize>; 2]) -> Vec<Piece> {
    let diff = TextDiff::from_lines(old, new);
    let piece = |op: &DiffOp| {
        let [old, new] = widen(op.tag(), [op.old_range(), op.new_range()]);
        Piece { old: old.filter_map(|at| diff.old_slice(at)).collect(), new: new.filter_map(|at| diff.new_slice(at)).collect() }
    };
    diff.ops().iter().filter(|op| op.tag() != DiffTag::Equal).map(piece).collect()
}

impl Change {
    pub(super) fn new(path: &Path, ecosystem: Option<&str>, created: bool, [old, new]: [&str; 2]) -> Self {
        let change = Self { path: path.to_owned(), ecosystem: ecosystem.map(str::to_owned), created, pieces: findable(old, new) };
        let is_exact = change.undone(new) == (old.to_owned(), Vec::new());
        // Lines that the file has more than once cannot be told apart later. Then the whole text is remembered.
        if is_exact { change } else { Self { pieces: vec![Piece { old: old.to_owned(), new: new.to_owned() }], ..change } }
    }

    /// The text without this change, and the pieces that stay because somebody has changed their lines since.
    pub(super) fn undone(&self, text: &str) -> (String, Vec<Piece>) {
        let (mut text, mut left) = (text.to_owned(), Vec::new());
        for piece in &self.pieces {
            match piece.undone(&text) {
                Some(undone) => text = undone,
                None => left.push(piece.clone()),
            }
        }
        (text, left)
    }
}

impl Piece {
    /// Whether a text still has an address that came with this piece: that of the gate, which may have another one by now.
    pub(super) fn leads(&self, text: &str) -> bool {
        let words = self.new.split(|c: char| c.is_whitespace() || "\"'<>,;".contains(c));
        let urls = words.filter_map(|word| word[word.find("http")?..].parse::<Url>().ok()).filter(Url::has_host);
        urls.map(|url| url.origin().ascii_serialization()).any(|origin| text.contains(&origin) && !self.old.contains(&origin))
    }

    fn undone(&self, text: &str) -> Option<String> {
        let is_line = |at: usize| at == 0 || text[..at].ends_with('\n');
        let mut places = text.match_indices(&self.new).map(|(at, _)| at).filter(|at| is_line(*at));
        let Some(at) = places.next().filter(|_| places.next().is_none()) else { return self.returned(text) };
        let rest = &text[at + self.new.len()..];
        // The old text may have ended without a line break, and somebody added lines since.
        let end = if self.old.is_empty() || self.old.ends_with('\n') || rest.is_empty() { "" } else { "\n" };
        Some(format!("{}{}{end}{rest}", &text[..at], self.old))
    }

    /// Puts removed lines back although the line beside them was changed: at the beginning, where later lines count more, or into
    /// pip's section for all commands. In files with other sections their place is lost.
    fn returned(&self, text: &str) -> Option<String> {
        let removed = self.old.strip_suffix(&self.new).or_else(|| self.old.strip_prefix(&self.new))?;
        if removed.is_empty() || text.contains(removed) {
            return Some(text.to_owned());
        }
        let has_sections = text.lines().any(|line| line.starts_with('['));
        let at = if has_sections { text.split_once("[global]\n").map(|(before, _)| before.len() + "[global]\n".len())? } else { 0 };
        let end = if removed.ends_with('\n') { "" } else { "\n" };
        Some(format!("{}{removed}{end}{}", &text[..at], &text[at..]))
    }
}

impl Record {
    pub(super) fn load(path: &Path) -> anyhow::Result<Self> {
        let Some(text) = read(path)? else { return Ok(Self::default()) };
        let reading = || format!("reading `{}`", path.display());
        FORMAT.refuse_newer(text.as_bytes()).with_context(reading)?;
        serde_json::from_str(&text).with_context(reading)
    }

    pub(super) fn of(&self, path: &Path) -> Option<&Change> {
        self.changes.iter().find(|change| change.path == path)
    }

    /// Replaces what is known about a file.
    pub(super) fn set(&mut self, path: &Path, change: Option<Change>) {
        self.changes.retain(|other| other.path != path);
        self.changes.extend(change);
    }

    pub(super) fn store(&self, path: &Path) -> anyhow::Result<()> {
        let text = serde_json::to_string_pretty(self).expect("a record is valid JSON");
        write(path, (!self.changes.is_empty()).then_some(text).as_deref())
    }
}

/// Reads a file, if it exists.
pub(super) fn read(path: &Path) -> anyhow::Result<Option<String>> {
    quorate_durable::found(fs::read_to_string(path)).with_context(|| format!("reading `{}`", path.display()))
}

/// Writes a file, or removes it if there is no text. A crash leaves the old file or the new one. Others' permissions stay, and a new
/// file is for its owner only: these files can have passwords.
pub(super) fn write(path: &Path, text: Option<&str>) -> anyhow::Result<()> {
    // A link stays a link: many people keep their settings in a repository.
    let path = &fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
    let written = match text {
        Some(text) => replace(path, text),
        None if path.exists() => fs::remove_file(path),
        None => Ok(()),
    };
    match written {
        Err(error) if error.kind() == ErrorKind::PermissionDenied => {
            bail!("`{}` cannot be written by this user: run the command as its owner, for example with `sudo`", path.display())
        }
        written => written.with_context(|| format!("writing `{}`", path.display())),
    }
}

/// Whether this user can write a file.
pub(super) fn is_writable(path: &Path) -> bool {
    path.ancestors().skip(1).find(|folder| folder.is_dir()).is_some_and(|folder| tempfile::tempfile_in(folder).is_ok())
}

fn replace(path: &Path, text: &str) -> std::io::Result<()> {
    fs::create_dir_all(parent(path))?;
    let access = match fs::metadata(path) {
        Ok(standing) => Access::Mode(standing.permissions().mode()),
        // Every user's apt reads it, and it has no password.
        Err(_) if parent(path).ends_with("apt.conf.d") => Access::Mode(0o644),
        Err(_) => Access::Private,
    };
    Draft::new(parent(path), access)?.write(text.as_bytes())?.replace(path, Flush::Content)
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn change(old: &str, new: &str) -> Change {
        Change::new(Path::new("/x"), None, false, [old, new])
    }

    #[test]
    fn a_change_is_taken_back_whole() {
        for (old, new) in [
            ("", "a\n"),
            ("a", "a\nb\n"),
            ("x\na=1\ny\nb=2\nz\n", "x\na=3\ny\nb=4\nc=5\nz\n"),
            ("a=1\nb\n", "c=2\na=1\nb\n"),
            ("\na\n\nb", "\na\n\n\nb\n"),
            ("a\nb\na\nc\n", "a\na\nc\n"),
        ] {
            assert_eq!(change(old, new).undone(new), (old.to_owned(), Vec::new()), "{old:?}");
        }
    }

    #[test]
    fn lines_that_others_wrote_since_stay() {
        let change = change("a=1", "a=1\nb=2\n");
        assert_eq!(change.undone("new\na=1\nb=2\nmore\n").0, "new\na=1\nmore\n");
        assert_eq!(change.undone("a=1\nb=3\n"), ("a=1\nb=3\n".to_owned(), change.pieces.clone()));
        // A line that was removed comes back to its place.
        for (old, new, later, then) in
            [("a\nb\nc\n", "a\nc\n", "a\nx\nc\ny\n", "a\nx\nb\nc\ny\n"), ("a\nb\n", "a\n", "x\na\ny\n", "x\na\nb\ny\n")]
        {
            assert_eq!(super::Change::new(Path::new("/x"), None, false, [old, new]).undone(later).0, then);
        }
    }

    #[test]
    fn a_record_of_another_shape_is_not_taken_for_an_empty_one() {
        let file = tempfile::NamedTempFile::new().unwrap();
        for (text, cause) in [(r#"{"format":"quorate-gate-setup/2"}"#, "comes from a newer release"), (r#"{"files":[]}"#, "missing field")]
        {
            fs::write(&file, text).unwrap();
            let message = format!("{:#}", Record::load(file.path()).unwrap_err());
            assert!(message.contains(cause), "{message}");
        }
    }
}
