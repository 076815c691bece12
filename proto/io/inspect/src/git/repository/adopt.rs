//! Makes a source tree a git work tree. Some build tools ask git about the tree that they run in.

use std::ffi::OsStr;
use std::path::Path;

use super::command::{Call, Reach, words};
use super::remote::Depth;
use super::{GitError, Repository};

/// Options for the sending side: it may send any commit, whoever owns the repository's folder, and may omit file contents.
/// The files are in the tree already, and a mirror may lack some contents. Both sides are on this machine, so it looks for no
/// deltas and does not compress, which would take six times as long.
const UPLOAD_PACK: &str = "--upload-pack=git -c safe.directory=* -c uploadpack.allowAnySHA1InWant=true -c uploadpack.allowFilter=true \
                           -c pack.window=0 -c pack.compression=0 upload-pack";
const FETCH: [&str; 4] = ["fetch", "--quiet", "--no-recurse-submodules", UPLOAD_PACK];
const ALONE: [&str; 2] = ["--depth=1", "--no-tags"];
/// With history, git also sends the tags of older commits if the commit is stored under a name.
const WITH_HISTORY: [&str; 1] = ["--update-shallow"];
const NAME: &str = "refs/remotes/origin/master";
const WITHOUT_CONTENTS: &str = "--filter=blob:none";
/// A minimal configuration. It omits the entries for partial clones, which older git libraries do not understand.
const CONFIG: &str = "[core]\n\trepositoryformatversion = 0\n\tfilemode = true\n\tbare = false\n";
const AUTHOR: [&str; 4] = ["-c", "user.name=quorate", "-c", "user.email=quorate@localhost"];

/// A commit as the head of a work tree.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Head {
    /// The repository that has the commit.
    pub repository: Repository,
    /// The commit.
    pub commit: String,
    /// The full name of a tag of this commit, if the work tree should have one.
    pub tag: Option<String>,
    /// Whether the work tree gets the commit's history.
    pub depth: Depth,
}

impl Repository {
    /// Makes `into` a repository whose head is `commit`, without history and file contents. The folder must already have the
    /// commit's files.
    pub async fn adopt(&self, commit: &str, into: &Path) -> Result<(), GitError> {
        init(into).await?;
        self.fetch_into(into, &[&ALONE[..], &[WITHOUT_CONTENTS]].concat(), &[commit]).await?;
        settle(commit, into).await
    }

    /// Copies a commit, or the objects of a refspec, to the repository in `into`.
    async fn fetch_into(&self, into: &Path, options: &[&str], wanted: &[&str]) -> Result<(), GitError> {
        let url = format!("file://{}", self.path().display());
        let args = [&FETCH[..], options, &["--", &url], wanted].concat();
        Call::new(&words(&args)).within(&into.join(".git")).reaching(Reach::Beside).text().await.map(drop)
    }
}

impl Head {
    /// Makes `into` look like a fresh clone: with the tag, and with the file contents if the repository has them all. The
    /// folder must already have the commit's files.
    pub async fn check_out(&self, into: &Path) -> Result<(), GitError> {
        init(into).await?;
        // If the quick way fails, the fetch finds out why.
        if self.depth == Depth::Tips && self.repository.copy_tip(&self.commit, self.tag.as_deref(), &into.join(".git")).await.is_ok() {
            return settle(&self.commit, into).await;
        }
        let (options, commit) = match self.depth {
            Depth::Tips => (&ALONE[..], self.commit.clone()),
            Depth::History => (&WITH_HISTORY[..], format!("+{}:{NAME}", self.commit)),
        };
        let tag = self.tag.as_ref().map(|tag| format!("+{tag}:{tag}"));
        let wanted: Vec<&str> = [commit.as_str()].into_iter().chain(tag.as_deref()).collect();
        // If one file's content is missing, git sends nothing. So try again without contents.
        if let Err(error) = self.repository.fetch_into(into, options, &wanted).await {
            if error.is_temporary() {
                return Err(error);
            }
            // A copy of a forge lacks only the contents of other commits, and `git archive` needs those of this one.
            let has_tip = self.depth == Depth::History && self.repository.fetch_into(into, &ALONE, &[&self.commit]).await.is_ok();
            let options = if has_tip { &["--unshallow"] } else { options };
            self.repository.fetch_into(into, &[options, &[WITHOUT_CONTENTS]].concat(), &wanted).await?;
        }
        settle(&self.commit, into).await
    }
}

/// Sets the head of the repository in `into` to `commit`, which it has already. Git then takes all files for unchanged.
async fn settle(commit: &str, into: &Path) -> Result<(), GitError> {
    let git_dir = into.join(".git");
    Call::new(&words(&["update-ref", "--no-deref", "HEAD", commit])).within(&git_dir).text().await?;
    Call::new(&words(&["read-tree", "HEAD"])).within(&git_dir).text().await?;
    std::fs::write(git_dir.join("config"), CONFIG).map_err(|source| GitError::Run { command: "config".to_owned(), source })?;
    let within = [OsStr::new("--work-tree"), into.as_os_str()];
    let listed = Call::new(&words(&["ls-files", "-z"])).within(&git_dir).bytes().await?;
    // Git compares file times to find changes, and these files have other times. Contents may also be missing on purpose, and
    // files may have the line endings with which they were published.
    let unchanged = [&within[..], &words(&["update-index", "-z", "--assume-unchanged", "--stdin"])].concat();
    Call::new(&unchanged).within(&git_dir).input(&listed).text().await.map(drop)
}

/// Makes a repository in a folder, with one commit of all its files.
pub async fn commit_all(folder: &Path) -> Result<(), GitError> {
    stage_all(folder).await?;
    work(folder, &["commit", "--quiet", "--message=files"]).await
}

/// Makes a repository in a folder, with all of its files in the index and without a commit. Takes ignored files too: projects
/// commit some of them.
pub async fn stage_all(folder: &Path) -> Result<(), GitError> {
    init(folder).await?;
    work(folder, &["add", "--all", "--force", "."]).await
}

/// Runs a command on the work tree in a folder.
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
