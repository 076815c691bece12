//! Lists and fetches remote repositories.
//!
//! A cached clone starts as a shallow clone of only the wanted commits. When a search needs the history, it is fetched without blobs.
//! Later updates fetch new commits together with their blobs. A fetch is aborted if the clone grows past its size limit.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate_registries::traffic;
use quorate_rules::git::blob::is_sha256;

use super::answer::Answer;
use super::command::{Call, GIT_MAX, GitError, Reach, words};
use super::{Repository, Tag, exchange};

/// Maximum size in bytes of a cached clone.
pub const COPY_BYTES_MAX: u64 = 4 << 30;
/// The refspecs that fetch all branches and tags, but no pull request refs.
pub const BRANCHES_AND_TAGS: [&str; 2] = ["+refs/heads/*:refs/heads/*", "+refs/tags/*:refs/tags/*"];
/// Maximum number of blobs to ask for in one request. Each ID takes 50 bytes, and web servers often refuse requests over 1 MiB.
pub const BLOBS_AT_ONCE_MAX: usize = 10_000;
/// Settings for a fetch without blobs.
///
/// They are passed on the command line and never saved in the clone's configuration, because git would then abort at a missing object
/// instead of reporting it as missing.
const PARTIAL: [&str; 4] = ["-c", "remote.forge.promisor=true", "-c", "remote.forge.partialCloneFilter=blob:none"];
/// Settings for every fetch. They keep all objects in pack files and stop git from repacking, because corruption is detected by comparing
/// the pack files with their recorded names and sizes.
const PACKED: [&str; 4] = ["-c", "fetch.unpackLimit=1", "-c", "maintenance.auto=false"];
/// When an existing clone is updated, blobs larger than this are omitted. If the update exceeds [`UPDATE_BYTES_MAX`] or [`UPDATE_MAX`], it
/// is aborted, and the history is fetched without blobs when needed.
const UPDATE_FILTER: &str = "--filter=blob:limit=8m";
const UPDATE_BYTES_MAX: u64 = 64 << 20;
const UPDATE_MAX: Duration = Duration::from_mins(2);
/// If a fetch times out after receiving fewer bytes than this, the cause is a stalled git host and not an oversized repository.
const STALLED_BYTES_MAX: u64 = 1 << 20;
/// Time limit for the single request that [`greet`] sends.
const GREETING_MAX: Duration = Duration::from_mins(1);
/// How often the size of a clone is checked during a fetch.
const GROWTH_LOOK: Duration = Duration::from_millis(500);
/// Maximum number of lines of git's trace to search for a redirect.
const TRACE_LINES_MAX: usize = 2000;

/// The branches and tags that a git host advertises for a repository.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Advertised {
    /// The tags.
    pub tags: Vec<Tag>,
    /// The raw output of `git ls-remote`. Callers can compare two outputs to detect a change.
    pub state: String,
}

/// Lists the branches and tags of the remote repository at `url`.
pub async fn advertised(url: &str) -> Result<Advertised, GitError> {
    traffic::repository();
    let state = Call::new(&words(&["ls-remote", "--heads", "--tags", "--", url])).reaching(Reach::Forge).text().await?;
    if state.is_empty() && !speaks_git(url).await? {
        let message = "the answer is not a list of branches and tags".to_owned();
        return Err(GitError::Forge { command: "ls-remote".to_owned(), message });
    }
    Ok(Advertised { tags: tags_in(&state), state })
}

/// Returns whether the server at `url` speaks the git protocol.
///
/// Git treats some web pages, such as a captive portal's login page, as a repository without refs.
async fn speaks_git(url: &str) -> Result<bool, GitError> {
    traffic::repository();
    let args = words(&["ls-remote", "--heads", "--", url]);
    let trace: [(&str, &OsStr); 1] = [("GIT_TRACE_PACKET", "1".as_ref())];
    let (_, _, said) = Call::new(&args).envs(&trace).reaching(Reach::Forge).ended().await?;
    Ok(String::from_utf8_lossy(&said).contains(" packet: "))
}

/// Checks with a single request whether the git host serves the repository at `url`.
///
/// Must be called inside [`exchange::observed`], with an HTTP or HTTPS URL.
pub(crate) async fn greet(url: &str) -> Result<(), GitError> {
    traffic::repository();
    // `git remote-http` requests the server's capabilities, then exits because its input has ended.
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
        // An annotated tag is listed twice: first with the ID of the tag object, then with the suffix `^{}` and the commit ID.
        let plain = name.trim_end_matches("^{}");
        let tag =
            tags.entry(plain.to_owned()).or_insert_with(|| Tag { name: plain.to_owned(), object: id.to_owned(), commit: String::new() });
        id.clone_into(&mut tag.commit);
    }
    tags.into_values().collect()
}

/// Returns the URL to which the git host redirects requests for `url`, without following the redirect.
pub async fn redirection(url: &str) -> Option<String> {
    traffic::repository();
    let args = words(&["ls-remote", "--heads", "--", url]);
    let trace: [(&str, &OsStr); 2] = [("GIT_TRACE_CURL", "1".as_ref()), ("GIT_TRACE_CURL_NO_DATA", "1".as_ref())];
    let (_, _, said) = Call::new(&args).envs(&trace).reaching(Reach::Forge).ended().await.ok()?;
    target_in(&String::from_utf8_lossy(&said), url)
}

/// Finds the first redirect in git's HTTP `trace` of a request for `url`, and returns the repository URL that it points to.
pub fn target_in(trace: &str, url: &str) -> Option<String> {
    let header = |line: &str| {
        let at = line.to_ascii_lowercase().find("<= recv header: location: ")?;
        Some(line[at + "<= recv header: location: ".len()..].trim().to_owned())
    };
    let target = trace.lines().take(TRACE_LINES_MAX).find_map(header)?;
    let mut asked = url::Url::parse(url).ok()?;
    asked.set_password(None).and(asked.set_username("")).ok()?;
    let target = asked.join(&target).ok()?;
    // Ignore redirects to other schemes such as `file`, downgrades from HTTPS to HTTP, and URLs that contain credentials.
    let is_plain = target.scheme() == "https" || (target.scheme() == "http" && asked.scheme() == "http");
    if !is_plain || !target.username().is_empty() || target.password().is_some() {
        return None;
    }
    let bare = target.as_str().split("/info/refs").next()?.split(['?', '#']).next()?;
    // Keep a `.git` suffix, because GitLab serves the repository only at the URL with the suffix.
    Some(bare.trim_end_matches('/').to_owned())
}

/// Opens the repository in `folder`, or creates an empty bare repository there.
pub async fn begin(folder: &Path) -> Result<Repository, GitError> {
    begin_for(folder, "").await
}

/// Works like [`begin`]. A new repository gets the hash function of the remote whose `git ls-remote` output is `listing`.
pub(crate) async fn begin_for(folder: &Path, listing: &str) -> Result<Repository, GitError> {
    if let Some(repository) = Repository::open(folder) {
        return Ok(repository);
    }
    let hash = if listing.split('\t').next().is_some_and(is_sha256) { "--object-format=sha256" } else { "--object-format=sha1" };
    let mut options = vec!["init", "--quiet", "--bare", "--template=", hash];
    // By default git stores each tag as a file of that name, which fails where file names ignore case or some are forbidden.
    if !cfg!(target_os = "linux") && has_reftable(&super::version().await?) {
        options.push("--ref-format=reftable");
    }
    Call::new(&[&words(&options)[..], &[folder.as_os_str()]].concat()).text().await?;
    Ok(Repository { git_dir: folder.to_owned(), folder: None })
}

/// Returns whether the git that prints `version` can store refs in a table. Git 2.44 has the option, but not the format.
fn has_reftable(version: &str) -> bool {
    let numbers = version.trim_start_matches("git version ").split('.').map_while(|number| number.parse::<u32>().ok());
    numbers.ge([2, 45])
}

/// How much history to fetch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Depth {
    /// Only the named commits.
    Tips,
    /// The named commits and all their ancestors.
    History,
}

/// The resource limits for one fetch.
#[derive(Clone, Copy)]
struct Limits {
    time: Duration,
    /// The maximum number of bytes by which the clone may grow.
    growth_bytes: u64,
    /// Whether git may lazily fetch missing blobs that it needs as delta bases for the new objects.
    fetches_bases: bool,
}

const USUAL: Limits = Limits { time: GIT_MAX, growth_bytes: COPY_BYTES_MAX, fetches_bases: false };

impl Repository {
    /// Fetches the refspecs or commits in `wanted` from `url`.
    ///
    /// With [`Depth::History`], blobs are omitted if the git host supports filters, and local refs that match a wildcard refspec but no
    /// longer exist on the host are pruned.
    pub async fn copy_from(&self, url: &str, wanted: &[String], depth: Depth) -> Result<(), GitError> {
        let wanted: Vec<_> = wanted.iter().map(String::as_str).collect();
        match depth {
            Depth::Tips => self.fetch(url, &["fetch", "--depth=1"], &wanted, USUAL).await,
            Depth::History => self.fetch(url, &self.with_history("--filter=blob:none"), &wanted, USUAL).await,
        }
    }

    /// Fetches the newest `depth` commits of each of `wanted`, without blobs.
    pub(crate) async fn copy_trees(&self, url: &str, wanted: &[String], depth: usize) -> Result<(), GitError> {
        let wanted: Vec<_> = wanted.iter().map(String::as_str).collect();
        let depth = format!("--depth={depth}");
        self.fetch(url, &[&PARTIAL[..], &["fetch", "--filter=blob:none", &depth]].concat(), &wanted, USUAL).await
    }

    /// Returns whether some commits were fetched without their parents.
    pub(crate) fn is_shallow(&self) -> bool {
        self.git_dir.join("shallow").is_file()
    }

    /// Fetches the new commits of the refs in `wanted`, with their history and blobs. Fails if the update is too large or too slow.
    pub(crate) async fn update_from(&self, url: &str, wanted: &[String]) -> Result<(), GitError> {
        let wanted: Vec<_> = wanted.iter().map(String::as_str).collect();
        let limits = Limits { time: UPDATE_MAX, growth_bytes: UPDATE_BYTES_MAX, fetches_bases: true };
        self.fetch(url, &self.with_history(UPDATE_FILTER), &wanted, limits).await
    }

    /// Lists the clone's branches and tags in the format of `git ls-remote`.
    pub(crate) async fn listing(&self) -> Result<String, GitError> {
        Ok(self.git(&["show-ref", "--heads", "--tags", "--dereference"]).await?.replace(' ', "\t"))
    }

    /// Stores all refs in one file. Git otherwise keeps a file for each, which is slow and wastes space if there are thousands.
    pub(crate) async fn pack_references(&self) -> Result<(), GitError> {
        self.git(&["pack-refs", "--all"]).await.map(drop)
    }

    /// Deletes the ref `name`, if it exists.
    pub(crate) async fn remove_reference(&self, name: &str) -> Result<(), GitError> {
        self.git(&["update-ref", "-d", name]).await.map(drop)
    }

    /// Returns the git arguments for fetching the full history, with `filter` selecting which blobs to include.
    fn with_history(&self, filter: &'static str) -> Vec<&'static str> {
        let deeper = self.is_shallow().then_some("--unshallow");
        [&PARTIAL[..], &["fetch", filter, "--prune"], deeper.as_slice()].concat()
    }

    /// Fetches the blobs with these `ids` from `url`.
    pub async fn copy_blobs(&self, url: &str, ids: &[&str]) -> Result<(), GitError> {
        // Turn off negotiation: if the git host learned which commits the clone has, it would assume that the clone has their blobs
        // too, and omit them.
        let command = [&PARTIAL[..], &["-c", "fetch.negotiationAlgorithm=noop", "fetch", "--filter=blob:none"]].concat();
        for some in ids.chunks(BLOBS_AT_ONCE_MAX) {
            match self.fetch(url, &command, some, USUAL).await {
                // A server that uses git's original protocol may support filters but refuse requests for individual blobs. Fall back to
                // fetching all branches and tags again without a filter.
                Err(error) if is_lacking(&error) => return self.fetch(url, &["fetch", "--refetch"], &BRANCHES_AND_TAGS, USUAL).await,
                fetched => fetched?,
            }
        }
        Ok(())
    }

    /// Returns whether this is a partial clone, i.e. whether some commits were fetched without their blobs.
    pub fn is_partial(&self) -> bool {
        self.pack_files().any(|path| path.extension().is_some_and(|ending| ending == "promisor"))
    }

    /// Returns whether nothing has been fetched into this cached clone yet.
    pub(crate) fn is_empty(&self) -> bool {
        self.pack_files().next().is_none()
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
        let growth_bytes = self.size_bytes().await.saturating_sub(before);
        traffic::other_bytes(growth_bytes);
        let fetched = match fetched {
            Err(GitError::TooLong { command, .. }) if growth_bytes < STALLED_BYTES_MAX => {
                exchange::note_stall();
                Err(GitError::Forge { command, message: "the forge has sent almost nothing within the time limit".to_owned() })
            }
            fetched => fetched,
        };
        fetched.inspect_err(|_| self.remove_leftovers())?;
        self.seal().map_err(|source| GitError::Run { command: "fetch".to_owned(), source })
    }

    /// Removes the lock file and temporary packs that an aborted fetch leaves behind.
    ///
    /// The lock file would block the next fetch, and the packs would count towards the size limit.
    fn remove_leftovers(&self) {
        let packs = self.pack_files().filter(|path| path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"tmp_")));
        for path in packs.chain([self.git_dir.join("shallow.lock")]) {
            // Errors can be ignored: if a remaining file gets in the way, git reports it.
            let _ = std::fs::remove_file(path);
        }
    }

    pub(super) fn pack_files(&self) -> impl Iterator<Item = PathBuf> {
        std::fs::read_dir(self.git_dir.join("objects/pack")).into_iter().flatten().flatten().map(|entry| entry.path())
    }

    /// Completes once the clone is larger than `bytes_max`.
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

/// Returns the error for a clone that exceeds [`COPY_BYTES_MAX`].
pub fn too_large() -> GitError {
    GitError::TooLarge { command: "fetch".to_owned(), what: "bytes of history", limit: COPY_BYTES_MAX }
}

/// Returns the error for a fetch that exceeds its time limit.
pub(crate) fn too_slow() -> GitError {
    GitError::TooLong { command: "fetch".to_owned(), limit: USUAL.time }
}

/// Returns whether `error` says that the git host does not have, or refuses to send, a requested ref or object.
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

    #[test]
    fn refs_are_stored_in_a_table_from_git_2_45_on() {
        let versions = ["2.39.5 (Apple Git-154)", "2.44.0", "2.45.0", "2.51.0.windows.1", "3.0.0"];
        assert_eq!(versions.map(|version| has_reftable(&format!("git version {version}\n"))), [false, false, true, true, true]);
    }
}
