//! Copies one commit and its blobs from a local repository into a new repository, using `git pack-objects`.
//!
//! `git fetch` would unpack and hash every object a second time just to index the pack, which takes longer than many builds.

use std::io;
use std::path::Path;

use super::command::{Call, words};
use super::{GitError, Repository};

/// The `git pack-objects` command. Deltas and compression are off, because the pack never leaves this machine.
const PACK: [&str; 7] = ["-c", "pack.window=0", "-c", "pack.compression=0", "pack-objects", "--quiet", "--revs"];

impl Repository {
    /// Copies `commit`, without its history, into the empty repository at `git_dir`.
    ///
    /// `tag` is the full ref name of a tag to copy too. Fails if a blob is missing, or if the tag points to a different commit.
    pub(super) async fn copy_tip(&self, commit: &str, tag: Option<&str>, git_dir: &Path) -> Result<(), GitError> {
        let failed = |source| GitError::Run { command: "pack-objects".to_owned(), source };
        let named = match tag {
            Some(tag) => self.git(&["show-ref", "--verify", "--dereference", "--", tag]).await?,
            None => commit.to_owned(),
        };
        // For an annotated tag, `show-ref --dereference` prints the tag object first and the commit last.
        let objects: Vec<_> = named.lines().filter_map(|line| line.split(' ').next()).collect();
        let Some(top) = objects.first().filter(|_| objects.last() == Some(&commit)) else {
            return Err(failed(io::Error::other("the tag leads to another commit")));
        };
        let (source, pack) = (self.git_dir.join("objects"), git_dir.join("objects/pack/pack"));
        let args = [&words(&PACK)[..], &[pack.as_os_str()]].concat();
        let (wanted, borrowed) = (format!("--shallow {commit}\n{top}\n"), [("GIT_ALTERNATE_OBJECT_DIRECTORIES", source.as_os_str())]);
        Call::new(&args).within(git_dir).envs(&borrowed).input(wanted.as_bytes()).text().await?;
        std::fs::write(git_dir.join("shallow"), format!("{commit}\n")).map_err(failed)?;
        if let Some(tag) = tag {
            Call::new(&words(&["update-ref", "--", tag, top])).within(git_dir).text().await?;
        }
        Ok(())
    }
}
