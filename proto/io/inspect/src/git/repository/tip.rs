//! Copies one commit with its contents from a repository of this machine into a new one.
//!
//! A fetch would unpack and hash every object a second time, only to index the pack. That takes longer than many builds.

use std::io;
use std::path::Path;

use super::command::{Call, words};
use super::{GitError, Repository};

/// Looks for no deltas and does not compress, because the pack never leaves this machine.
const PACK: [&str; 7] = ["-c", "pack.window=0", "-c", "pack.compression=0", "pack-objects", "--quiet", "--revs"];

impl Repository {
    /// Gives the empty repository at `git_dir` a commit without its history, and a tag of it by its full name. Fails if a content is
    /// missing, or if the tag leads to another commit.
    pub(super) async fn copy_tip(&self, commit: &str, tag: Option<&str>, git_dir: &Path) -> Result<(), GitError> {
        let failed = |source| GitError::Run { command: "pack-objects".to_owned(), source };
        let named = match tag {
            Some(tag) => self.git(&["show-ref", "--verify", "--dereference", "--", tag]).await?,
            None => commit.to_owned(),
        };
        // The tag's own object comes first, and the commit last.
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
