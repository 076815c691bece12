//! Reads the commit that the maintainer means to release. Needs no history, so a shallow checkout will do.

use std::path::{Path, PathBuf};
use std::process::Stdio;

use anyhow::Context as _;
use quorate_programs::MissingObjects;

/// The maintainer's git checkout.
pub(super) struct Checkout {
    /// The commit of `HEAD`.
    pub(super) commit: String,
    /// The names of its tags.
    pub(super) tags: Vec<String>,
    /// The names of the tags of all commits.
    pub(super) all_tags: Vec<String>,
    /// The tracked files that differ from the commit.
    pub(super) changed: Vec<String>,
    /// Whether the checkout has only a part of the history.
    pub(super) is_shallow: bool,
    folder: PathBuf,
}

impl Checkout {
    pub(super) fn read(folder: &Path) -> anyhow::Result<Self> {
        let read = || {
            let commit = git(folder, &["rev-parse", "--verify", "HEAD^{commit}"])?;
            let names = |filter: &[&str]| {
                let listed = git(folder, &[&["for-each-ref", "--format=%(refname:strip=2)"], filter, &["refs/tags"]].concat())?;
                anyhow::Ok(listed.lines().map(str::to_owned).collect())
            };
            let changed = git(folder, &["diff", "--name-only", "--no-ext-diff", "HEAD", "--"]).unwrap_or_default();
            let changed = changed.lines().map(str::to_owned).collect();
            let is_shallow = git(folder, &["rev-parse", "--is-shallow-repository"])? == "true";
            let tags = names(&["--points-at", &commit])?;
            anyhow::Ok(Self { changed, tags, all_tags: names(&[])?, commit, is_shallow, folder: folder.to_owned() })
        };
        read().with_context(|| {
            format!(
                "`{}` is not a git checkout with a commit; run the check in the release's checkout, or pass --checkout DIR",
                folder.display()
            )
        })
    }

    /// Returns whether any file of the commit contains `text`.
    pub(super) fn mentions(&self, text: &str) -> bool {
        git(&self.folder, &["grep", "--quiet", "--fixed-strings", "-e", text, &self.commit, "--", ":/"]).is_ok()
    }
}

fn git(folder: &Path, args: &[&str]) -> anyhow::Result<String> {
    let git = quorate_programs::git_in(folder, MissingObjects::Download);
    let output = git.and_then(|mut git| git.args(args).stdin(Stdio::null()).output()).context("running git")?;
    anyhow::ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr).trim());
    Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
