//! Turns a directory of source files into a git work tree, because some build tools query git about the directory they run in.

use std::ffi::OsStr;
use std::path::Path;

use super::command::{Call, Reach, words};
use super::remote::Depth;
use super::{GitError, Repository};

/// The `upload-pack` command for fetching from a local repository.
///
/// It may send any commit, regardless of who owns the repository's directory. It may also omit blobs, because the files are already in
/// the work tree and a mirror may be missing some blobs. Deltas and compression are off, because the transfer is local and would take
/// six times as long with them.
const UPLOAD_PACK: &str = "--upload-pack=git -c safe.directory=* -c uploadpack.allowAnySHA1InWant=true -c uploadpack.allowFilter=true \
                           -c pack.window=0 -c pack.compression=0 upload-pack";
const FETCH: [&str; 4] = ["fetch", "--quiet", "--no-recurse-submodules", UPLOAD_PACK];
const ALONE: [&str; 2] = ["--depth=1", "--no-tags"];
/// Options for a fetch with history. If the commit is fetched into a named ref ([`NAME`]), git also sends the tags of its ancestors.
const WITH_HISTORY: [&str; 1] = ["--update-shallow"];
const NAME: &str = "refs/remotes/origin/master";
const WITHOUT_CONTENTS: &str = "--filter=blob:none";
/// A minimal git configuration. It omits the partial clone settings, which older git libraries do not understand.
const CONFIG: &str = "[core]\n\trepositoryformatversion = 0\n\tfilemode = true\n\tbare = false\n";
const AUTHOR: [&str; 4] = ["-c", "user.name=quorate", "-c", "user.email=quorate@localhost"];

/// A commit to set as the `HEAD` of a work tree.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Head {
    /// The repository that contains the commit.
    pub repository: Repository,
    /// The commit ID.
    pub commit: String,
    /// The full ref name of a tag for this commit, if the work tree should have the tag.
    pub tag: Option<String>,
    /// Whether the work tree gets the commit's history.
    pub depth: Depth,
}

impl Repository {
    /// Creates a repository in `into` with `commit` as its `HEAD`, without history or blobs.
    ///
    /// The directory must already contain the commit's files.
    pub async fn adopt(&self, commit: &str, into: &Path) -> Result<(), GitError> {
        init(into).await?;
        self.fetch_into(into, &[&ALONE[..], &[WITHOUT_CONTENTS]].concat(), &[commit]).await?;
        settle(commit, into).await
    }

    /// Fetches the commits or refspecs in `wanted` from this repository into the repository in `into`.
    async fn fetch_into(&self, into: &Path, options: &[&str], wanted: &[&str]) -> Result<(), GitError> {
        let url = format!("file://{}", self.path().display());
        let args = [&FETCH[..], options, &["--", &url], wanted].concat();
        Call::new(&words(&args)).within(&into.join(".git")).reaching(Reach::Beside).text().await.map(drop)
    }
}

impl Head {
    /// Makes `into` look like a fresh clone of this commit. The directory must already contain the commit's files.
    ///
    /// The new repository gets the tag, and also the blobs if the source repository has all of them.
    pub async fn check_out(&self, into: &Path) -> Result<(), GitError> {
        init(into).await?;
        // Try the fast path first. Its error can be ignored, because the fetch below either succeeds or reports the cause.
        if self.depth == Depth::Tips && self.repository.copy_tip(&self.commit, self.tag.as_deref(), &into.join(".git")).await.is_ok() {
            return settle(&self.commit, into).await;
        }
        let (options, commit) = match self.depth {
            Depth::Tips => (&ALONE[..], self.commit.clone()),
            Depth::History => (&WITH_HISTORY[..], format!("+{}:{NAME}", self.commit)),
        };
        let tag = self.tag.as_ref().map(|tag| format!("+{tag}:{tag}"));
        let wanted: Vec<&str> = [commit.as_str()].into_iter().chain(tag.as_deref()).collect();
        // If even one blob is missing, git sends nothing. In that case, fetch again without blobs.
        if let Err(error) = self.repository.fetch_into(into, options, &wanted).await {
            // Each version of git has other words for that. If the cause was another one, the fetch below reports it.
            if !matches!(error, GitError::Failed { .. }) {
                return Err(error);
            }
            // A cached partial clone is missing only the blobs of other commits. Fetch this commit's blobs first, because `git archive`
            // needs them.
            let has_tip = self.depth == Depth::History && self.repository.fetch_into(into, &ALONE, &[&self.commit]).await.is_ok();
            let options = if has_tip { &["--unshallow"] } else { options };
            self.repository.fetch_into(into, &[options, &[WITHOUT_CONTENTS]].concat(), &wanted).await?;
        }
        settle(&self.commit, into).await
    }
}

/// Points `HEAD` of the repository in `into` at `commit`, and marks all files as unchanged. The commit must already be fetched.
async fn settle(commit: &str, into: &Path) -> Result<(), GitError> {
    let git_dir = into.join(".git");
    Call::new(&words(&["update-ref", "--no-deref", "HEAD", commit])).within(&git_dir).text().await?;
    Call::new(&words(&["read-tree", "HEAD"])).within(&git_dir).text().await?;
    std::fs::write(git_dir.join("config"), CONFIG).map_err(|source| GitError::Run { command: "config".to_owned(), source })?;
    let within = [OsStr::new("--work-tree"), into.as_os_str()];
    let listed = Call::new(&words(&["ls-files", "-z"])).within(&git_dir).bytes().await?;
    // Without `--assume-unchanged`, git could report the files as modified: their timestamps do not match the index, their blobs may
    // have been omitted, and they may have the line endings with which they were published.
    let unchanged = [&within[..], &words(&["update-index", "-z", "--assume-unchanged", "--stdin"])].concat();
    Call::new(&unchanged).within(&git_dir).input(&listed).text().await.map(drop)
}

/// Creates a repository in `folder` with a single commit that contains all of the directory's files.
pub async fn commit_all(folder: &Path) -> Result<(), GitError> {
    stage_all(folder).await?;
    work(folder, &["commit", "--quiet", "--message=files"]).await
}

/// Creates a repository in `folder` and stages all of the directory's files, without committing.
///
/// Files that match `.gitignore` are staged too, because some projects commit such files.
pub async fn stage_all(folder: &Path) -> Result<(), GitError> {
    init(folder).await?;
    work(folder, &["add", "--all", "--force", "."]).await
}

/// Runs a git command with `folder` as the work tree.
async fn work(folder: &Path, step: &[&str]) -> Result<(), GitError> {
    let within = [OsStr::new("--work-tree"), folder.as_os_str(), OsStr::new("-C"), folder.as_os_str()];
    let args = [&within[..], &words(&AUTHOR), &words(step)].concat();
    Call::new(&args).within(&folder.join(".git")).text().await.map(drop)
}

async fn init(folder: &Path) -> Result<(), GitError> {
    let args = ["-c".as_ref(), "init.defaultBranch=master".as_ref(), "init".as_ref(), "--quiet".as_ref(), "--template=".as_ref()];
    let args: Vec<&OsStr> = args.into_iter().chain([folder.as_os_str()]).collect();
    Call::new(&args).text().await.map(drop)
}
