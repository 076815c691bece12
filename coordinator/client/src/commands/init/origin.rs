//! Asks git where the project is hosted, and finds the company's copy of Quorate there.

use std::path::Path;

use anyhow::{Context as _, ensure};
use quorate_programs::MissingObjects;
use quorate_scan::SourceOptions;
use url::Url;

/// The remote `origin` of the project.
pub(super) struct Origin {
    /// The web address of its host, such as `https://git.example:3000`.
    pub(super) server: String,
    /// The owner and the name of the repository.
    path: String,
    /// The URL with which git reaches it. It may contain a password.
    remote: String,
}

impl Origin {
    /// `hosts` are the company's git hosts, if any are stated already.
    pub(super) fn of_checkout(hosts: &[String]) -> Option<Self> {
        let remote = git(&["config", "remote.origin.url"])?;
        let url = if remote.contains("://") { remote.clone() } else { format!("ssh://{}", remote.replacen(':', "/", 1)) };
        let url = Url::parse(&url).ok().filter(|_| remote.contains(':'))?;
        // The port of SSH says nothing about that of the web server.
        let mut known = hosts.iter().filter_map(|host| Url::parse(&format!("https://{}", host.trim_start_matches("https://"))).ok());
        let web = if url.scheme().starts_with("http") { Some(url.clone()) } else { known.find(|known| known.host_str() == url.host_str()) };
        let server = web.map_or(format!("https://{}", url.host_str()?), |web| web.origin().ascii_serialization());
        Some(Self { server, path: url.path().trim_matches('/').trim_end_matches(".git").to_owned(), remote })
    }

    /// Returns whether the web server is only assumed to use port 443.
    pub(super) fn has_assumed_port(&self) -> bool {
        self.is_self_hosted() && !self.remote.starts_with("http") && self.server.matches(':').count() == 1
    }

    pub(super) fn is_self_hosted(&self) -> bool {
        !quorate_scan::settings::sources::is_known_git_host(&self.server)
    }

    /// Returns the repository and the commit that a workflow runs. Without a commit in `named`, the host is asked for the newest.
    pub(super) fn copy_of_quorate(&self, named: Option<&str>) -> anyhow::Result<(String, String)> {
        let sibling = format!("{}/quorate", self.path.rsplit_once('/').map_or("", |(owner, _)| owner));
        let named = named.unwrap_or(&sibling);
        let (repository, commit) = named.split_once('@').map_or((named, None), |(repository, commit)| (repository, Some(commit)));
        let is_name = |name: &str| !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c));
        ensure!(repository.contains('/') && repository.split('/').all(is_name), "pass --from as OWNER/NAME or OWNER/NAME@COMMIT");
        let commit = commit.map(str::to_owned).or_else(|| self.newest_commit(repository)).with_context(|| {
            format!(
                "the workflow needs a copy of Quorate's repository, and {repository} could not be read on the host of `origin`: push a copy there, \
                 or name yours with `--from OWNER/NAME@COMMIT`"
            )
        })?;
        let is_hash = [40, 64].contains(&commit.len()) && commit.bytes().all(|byte| byte.is_ascii_hexdigit());
        ensure!(is_hash, "--from needs the full hash of a commit, because a tag or branch can move");
        Ok((repository.to_owned(), commit))
    }

    fn newest_commit(&self, repository: &str) -> Option<String> {
        let (host, _) = self.remote.rsplit_once(&self.path).filter(|_| SourceOptions::of_environment().clones())?;
        let listing = git(&["ls-remote", "--", &format!("{host}{repository}.git"), "HEAD"])?;
        listing.split_whitespace().next().map(str::to_owned)
    }
}

/// A repository that was pushed, and not cloned, does not know the default branch of its remote.
pub(super) fn default_branch() -> String {
    let of_remote = git(&["symbolic-ref", "refs/remotes/origin/HEAD"]).map(|name| name.replacen("refs/remotes/origin/", "", 1));
    let usual = || ["main", "master"].into_iter().find(|name| git(&["rev-parse", "--verify", name]).is_some()).map(str::to_owned);
    of_remote.or_else(usual).or_else(|| git(&["symbolic-ref", "--short", "HEAD"])).unwrap_or_else(|| "main".to_owned())
}

/// Returns what git prints in the current directory, or `None` if it fails. Git has the user's credentials.
pub(super) fn git(arguments: &[&str]) -> Option<String> {
    let output = quorate_programs::git_in(Path::new("."), MissingObjects::Download).ok()?.args(arguments).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
