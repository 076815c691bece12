//! Reads and copies repositories of forges.
//!
//! A copy starts with only the wanted commits. History is fetched when a search needs it, without file contents.
//! A later update brings the contents of the new commits along. Copying stops if the copy grows past its limit.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate_registries::traffic;

use super::answer::Answer;
use super::command::{Call, GIT_MAX, GitError, Reach, words};
use super::{Repository, Tag, exchange};

/// Most bytes of a copied repository.
pub const COPY_BYTES_MAX: u64 = 4 << 30;
/// The refspecs of a project's own history.
pub const BRANCHES_AND_TAGS: [&str; 2] = ["+refs/heads/*:refs/heads/*", "+refs/tags/*:refs/tags/*"];
/// Most file contents in one request. Each takes 50 bytes, and web servers often refuse requests above 1 MiB.
pub const BLOBS_AT_ONCE_MAX: usize = 10_000;
/// Settings of a fetch without file contents. They stay out of the copy's configuration: git would otherwise stop at each missing
/// object instead of reporting it.
const PARTIAL: [&str; 4] = ["-c", "remote.forge.promisor=true", "-c", "remote.forge.partialCloneFilter=blob:none"];
/// Settings of every fetch. All objects stay in packs, which the copy's seal lists, and git repacks nothing by itself.
const PACKED: [&str; 4] = ["-c", "fetch.unpackLimit=1", "-c", "maintenance.auto=false"];
/// An update leaves out contents above this size, and stops at these limits. Then the history is fetched without contents.
const UPDATE_FILTER: &str = "--filter=blob:limit=8m";
const UPDATE_BYTES_MAX: u64 = 64 << 20;
const UPDATE_MAX: Duration = Duration::from_mins(2);
/// A fetch that reaches its time limit with fewer bytes was held up by the forge. Its repository is not too large.
const STALLED_BYTES_MAX: u64 = 1 << 20;
/// Time limit of a single request.
const GREETING_MAX: Duration = Duration::from_mins(1);
/// Pause between two measurements of a growing copy.
const GROWTH_LOOK: Duration = Duration::from_millis(500);
/// Most lines of git's trace that are searched for a redirect.
const TRACE_LINES_MAX: usize = 2000;

/// The branches and tags that a forge lists for a repository.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Advertised {
    /// The tags.
    pub tags: Vec<Tag>,
    /// The whole list as text. Compare two texts to see whether anything changed.
    pub state: String,
}

/// Asks a forge for the branches and tags of a repository.
pub async fn advertised(url: &str) -> Result<Advertised, GitError> {
    traffic::repository();
    let state = Call::new(&words(&["ls-remote", "--heads", "--tags", "--", url])).reaching(Reach::Forge).text().await?;
    if state.is_empty() && !speaks_git(url).await? {
        let message = "the answer is not a list of branches and tags".to_owned();
        return Err(GitError::Forge { command: "ls-remote".to_owned(), message });
    }
    Ok(Advertised { tags: tags_in(&state), state })
}

/// Whether an address speaks git's own protocol. Git takes some web pages, such as the log-in page of a network, for an empty list.
async fn speaks_git(url: &str) -> Result<bool, GitError> {
    traffic::repository();
    let args = words(&["ls-remote", "--heads", "--", url]);
    let trace: [(&str, &OsStr); 1] = [("GIT_TRACE_PACKET", "1".as_ref())];
    let (_, _, said) = Call::new(&args).envs(&trace).reaching(Reach::Forge).ended().await?;
    Ok(String::from_utf8_lossy(&said).contains(" packet: "))
}

/// Asks in one request whether a forge shows a repository. Needs [`exchange::observed`], and an address with HTTP or HTTPS.
pub(crate) async fn greet(url: &str) -> Result<(), GitError> {
    traffic::repository();
    // Git's helper for HTTP asks for the server's capabilities, and then finds the end of its input.
    let args = words(&["remote-http", url, url]);
    let ended = Call::new(&args).input(b"stateless-connect git-upload-pack\n").limit(GREETING_MAX).reaching(Reach::Forge).text().await;
    if exchange::last().has_repository {
        return Ok(());
    }
    ended?;
    Err(GitError::Forge { command: "ls-remote".to_owned(), message: "the answer is not that of a repository".to_owned() })
}

/// Parses the tags in the output of `ls-remote`.
pub fn tags_in(state: &str) -> Vec<Tag> {
    let mut tags: BTreeMap<String, Tag> = BTreeMap::new();
    for line in state.lines() {
        let Some((id, name)) = line.split_once("\trefs/tags/") else { continue };
        // An annotated tag is listed twice: as the tag object, and then with `^{}` as its commit.
        let plain = name.trim_end_matches("^{}");
        let tag =
            tags.entry(plain.to_owned()).or_insert_with(|| Tag { name: plain.to_owned(), object: id.to_owned(), commit: String::new() });
        id.clone_into(&mut tag.commit);
    }
    tags.into_values().collect()
}

/// Returns the address to which a forge redirects requests for `url`, without following it.
pub async fn redirection(url: &str) -> Option<String> {
    traffic::repository();
    let args = words(&["ls-remote", "--heads", "--", url]);
    let trace: [(&str, &OsStr); 2] = [("GIT_TRACE_CURL", "1".as_ref()), ("GIT_TRACE_CURL_NO_DATA", "1".as_ref())];
    let (_, _, said) = Call::new(&args).envs(&trace).reaching(Reach::Forge).ended().await.ok()?;
    target_in(&String::from_utf8_lossy(&said), url)
}

/// Finds the first redirect in a trace of git, and returns the address of its repository.
pub fn target_in(trace: &str, url: &str) -> Option<String> {
    let header = |line: &str| {
        let at = line.to_ascii_lowercase().find("<= recv header: location: ")?;
        Some(line[at + "<= recv header: location: ".len()..].trim().to_owned())
    };
    let target = trace.lines().take(TRACE_LINES_MAX).find_map(header)?;
    let mut asked = url::Url::parse(url).ok()?;
    asked.set_password(None).and(asked.set_username("")).ok()?;
    let target = asked.join(&target).ok()?;
    // Ignore redirects to local files, from https to http, and to addresses with a password.
    let is_plain = target.scheme() == "https" || (target.scheme() == "http" && asked.scheme() == "http");
    if !is_plain || !target.username().is_empty() || target.password().is_some() {
        return None;
    }
    let bare = target.as_str().split("/info/refs").next()?.split(['?', '#']).next()?;
    // An ending `.git` stays: GitLab answers only there.
    Some(bare.trim_end_matches('/').to_owned())
}

/// Opens the repository in `folder`, or makes an empty bare one.
pub async fn begin(folder: &Path) -> Result<Repository, GitError> {
    if let Some(repository) = Repository::open(folder) {
        return Ok(repository);
    }
    let init = [&words(&["init", "--quiet", "--bare", "--template="])[..], &[folder.as_os_str()]].concat();
    Call::new(&init).text().await?;
    Ok(Repository { git_dir: folder.to_owned() })
}

/// The amount of history to copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Depth {
    /// Only the named commits.
    Tips,
    /// The named commits and all their ancestors.
    History,
}

/// The limits of one fetch.
#[derive(Clone, Copy)]
struct Limits {
    time: Duration,
    /// Most bytes that the copy may gain.
    growth_bytes: u64,
    /// Whether git may fetch by itself the contents that new ones are stored as differences from.
    fetches_bases: bool,
}

const USUAL: Limits = Limits { time: GIT_MAX, growth_bytes: COPY_BYTES_MAX, fetches_bases: false };

impl Repository {
    /// Copies the references or commits in `wanted` from `url`. History comes without file contents, if the forge can omit them.
    /// References that match a pattern and are gone from the forge are removed.
    pub async fn copy_from(&self, url: &str, wanted: &[String], depth: Depth) -> Result<(), GitError> {
        let wanted: Vec<_> = wanted.iter().map(String::as_str).collect();
        match depth {
            Depth::Tips => self.fetch(url, &["fetch", "--depth=1"], &wanted, USUAL).await,
            Depth::History => self.fetch(url, &self.with_history("--filter=blob:none"), &wanted, USUAL).await,
        }
    }

    /// Copies what the copy lacks of the references in `wanted`, with history and file contents, if that is little.
    pub(crate) async fn update_from(&self, url: &str, wanted: &[String]) -> Result<(), GitError> {
        let wanted: Vec<_> = wanted.iter().map(String::as_str).collect();
        let limits = Limits { time: UPDATE_MAX, growth_bytes: UPDATE_BYTES_MAX, fetches_bases: true };
        self.fetch(url, &self.with_history(UPDATE_FILTER), &wanted, limits).await
    }

    /// Lists the copy's branches and tags as a forge does.
    pub(crate) async fn listing(&self) -> Result<String, GitError> {
        Ok(self.git(&["show-ref", "--heads", "--tags", "--dereference"]).await?.replace(' ', "\t"))
    }

    /// Removes a reference, if the copy has it.
    pub(crate) async fn remove_reference(&self, name: &str) -> Result<(), GitError> {
        self.git(&["update-ref", "-d", name]).await.map(drop)
    }

    /// The command that fetches history, with the contents that `filter` lets through.
    fn with_history(&self, filter: &'static str) -> Vec<&'static str> {
        let deeper = self.git_dir.join("shallow").is_file().then_some("--unshallow");
        [&PARTIAL[..], &["fetch", filter, "--prune"], deeper.as_slice()].concat()
    }

    /// Copies file contents from `url`.
    pub async fn copy_blobs(&self, url: &str, ids: &[&str]) -> Result<(), GitError> {
        // If the forge learned which commits the copy has, it would omit their contents.
        let command = [&PARTIAL[..], &["-c", "fetch.negotiationAlgorithm=noop", "fetch", "--filter=blob:none"]].concat();
        for some in ids.chunks(BLOBS_AT_ONCE_MAX) {
            match self.fetch(url, &command, some, USUAL).await {
                // A server with git's first protocol may omit contents, and then refuse to send single ones.
                Err(error) if is_lacking(&error) => return self.fetch(url, &["fetch", "--refetch"], &BRANCHES_AND_TAGS, USUAL).await,
                fetched => fetched?,
            }
        }
        Ok(())
    }

    /// Whether commits were copied without their file contents.
    pub fn is_partial(&self) -> bool {
        self.pack_files().any(|path| path.extension().is_some_and(|ending| ending == "promisor"))
    }

    async fn fetch(&self, url: &str, command: &[&str], wanted: &[&str], limits: Limits) -> Result<(), GitError> {
        self.remove_leftovers();
        let (remote, wanted) = (format!("remote.forge.url={url}"), wanted.join("\n") + "\n");
        let options = ["--quiet", "--force", "--no-tags", "--no-recurse-submodules", "--no-write-fetch-head", "--no-auto-gc", "--stdin"];
        let args = words(&[&["-c", &remote], &PACKED[..], command, &options, &["forge"]].concat());
        let envs = [("GIT_NO_LAZY_FETCH", OsStr::new(if limits.fetches_bases { "0" } else { "1" }))];
        let before = self.size_bytes().await;
        traffic::repository();
        let call = Call::new(&args).within(&self.git_dir).input(wanted.as_bytes()).envs(&envs).limit(limits.time).reaching(Reach::Forge);
        let fetched = tokio::select! {
            fetched = call.text() => fetched.map(drop),
            () = self.outgrown(COPY_BYTES_MAX.min(before + limits.growth_bytes)) => Err(too_large()),
        };
        let fetched = match fetched {
            Err(GitError::TooLong { command, .. }) if self.size_bytes().await < before + STALLED_BYTES_MAX => {
                Err(GitError::Forge { command, message: "the forge has sent almost nothing within the time limit".to_owned() })
            }
            fetched => fetched,
        };
        fetched.inspect_err(|_| self.remove_leftovers())?;
        self.seal().map_err(|source| GitError::Run { command: "fetch".to_owned(), source })
    }

    /// Removes what a stopped fetch leaves behind. Its lock would block the next fetch, and its pack would count against the limit.
    fn remove_leftovers(&self) {
        let packs = self.pack_files().filter(|path| path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"tmp_")));
        for path in packs.chain([self.git_dir.join("shallow.lock")]) {
            // If a file stays, git reports it.
            let _ = std::fs::remove_file(path);
        }
    }

    pub(super) fn pack_files(&self) -> impl Iterator<Item = PathBuf> {
        std::fs::read_dir(self.git_dir.join("objects/pack")).into_iter().flatten().flatten().map(|entry| entry.path())
    }

    /// Returns when the copy exceeds this size.
    async fn outgrown(&self, bytes_max: u64) {
        loop {
            tokio::time::sleep(GROWTH_LOOK).await;
            if self.size_bytes().await > bytes_max {
                return;
            }
        }
    }

    async fn size_bytes(&self) -> u64 {
        let folder = self.git_dir.join("objects");
        tokio::task::spawn_blocking(move || size_of(&folder)).await.unwrap_or(0)
    }
}

/// The error for a copy that exceeds [`COPY_BYTES_MAX`].
pub fn too_large() -> GitError {
    GitError::TooLarge { command: "fetch".to_owned(), what: "bytes of history", limit: COPY_BYTES_MAX }
}

/// Whether the forge answered that it does not have, or does not send, a requested reference or object.
pub fn is_lacking(error: &GitError) -> bool {
    matches!(error, GitError::Forge { message, .. } if Answer::in_message(message) == Some(Answer::Lacking))
}

fn size_of(folder: &Path) -> u64 {
    let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    let size = |entry: std::fs::DirEntry| match entry.metadata() {
        Ok(meta) if meta.is_dir() => size_of(&entry.path()),
        Ok(meta) => meta.len(),
        Err(_) => 0,
    };
    entries.map(size).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn redirects_to_files_passwords_or_plain_http_are_ignored() {
        let target = |url: &str, location: &str| target_in(&format!("x <= Recv header: location: {location}\r\n"), url);
        let asked = "https://forge.example/o/n.git";
        let moved = Some("https://forge.example/o/m".to_owned());
        assert_eq!(target(asked, "/o/m.git/info/refs?service=git-upload-pack").as_deref(), Some("https://forge.example/o/m.git"));
        assert_eq!(target("https://me:secret@forge.example/o/n", "/o/m/info/refs"), moved);
        assert_eq!(target("http://forge.example/o/n", "https://forge.example/o/m/info/refs?x"), moved);
        assert!(target("http://forge.example/o/n", "/o/m").is_some());
        for location in [
            "file://forge.example/etc",
            "http://forge.example/o/m",
            "ssh://forge.example/o/m",
            "https://user:secret@forge.example/o/m",
            "x://",
        ] {
            assert_eq!(target(asked, location), None, "{location}");
        }
    }
}
