//! Reduces a URL from a package's metadata, such as a link to an issue page, to the repository that it belongs to.

use url::Url;

/// The public git hosts whose repository paths are always `owner/name`.
const FLAT_FORGES: [&str; 5] = ["github.com", "codeberg.org", "bitbucket.org", "gitee.com", "opendev.org"];

/// The public git hosts that run GitLab, where groups can have subgroups.
///
/// Full host names are listed, because anybody can own a host name that starts with `gitlab.`.
const GITLABS: [&str; 11] = [
    "gitlab.com",
    "gitlab.gnome.org",
    "gitlab.freedesktop.org",
    "salsa.debian.org",
    "invent.kde.org",
    "framagit.org",
    "gitlab.cern.ch",
    "gitlab.inria.fr",
    "gitlab.kitware.com",
    "gitlab.redox-os.org",
    "gitlab.torproject.org",
];

/// The hosts whose project pages cannot be cloned with git. Most of them serve Mercurial, Subversion or Bazaar.
const NOT_GIT: [&str; 5] = ["code.google.com", "foss.heptapod.net", "launchpad.net", "sourceforge.net", "svn.apache.org"];

/// The names of a repository's web pages. They show where the repository's path ends if the URL has neither `/-/` nor `.git`.
const PAGES: &str = "activity archive badges blame blob branches commit commits compare issues merge_requests milestones pipelines \
                     pull pulls raw releases repository src tags tree uploads wiki wikis";

/// First path segments that name a page of the git host itself, and not the owner of a repository.
const NOT_OWNERS: [&str; 4] = ["sponsors", "groups", "orgs", "users"];

/// The maximum length of an owner's or a repository's name, in bytes.
const SEGMENT_BYTES_MAX: usize = 200;

/// The maximum number of segments in a repository's path. GitLab allows 20 levels of subgroups.
const SEGMENTS_MAX: usize = 22;

/// The repository that a URL points into.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RepositoryUrl {
    /// A repository on a well-known public git host, as `https://host/owner/name`.
    Public(String),
    /// A repository on any other host. Publishers choose these URLs, so the repository is used only if the user has allowed its host.
    SelfHosted {
        /// The URL as the publisher wrote it.
        url: Url,
        /// The repository's path on the host, such as `owner/name`.
        path: String,
    },
}

impl RepositoryUrl {
    /// Finds the repository in a URL. Returns `None` if the URL cannot name one.
    pub fn parse(url: &str) -> Option<Self> {
        let url = Url::parse(url.trim_start_matches("git+")).ok()?;
        let host = url.host_str()?.trim_start_matches("www.").to_lowercase();
        let segments: Vec<_> = url.path_segments()?.filter(|segment| !segment.is_empty()).collect();
        let is_flat = FLAT_FORGES.contains(&host.as_str());
        let own = segments.get(..if is_flat { 2 } else { nested_length(&segments) })?;
        let path = own.join("/");
        let is_public = is_flat || GITLABS.contains(&host.as_str());
        // On a plain git server, a repository's path may be a single name without an owner. Only the `.git` suffix distinguishes such a
        // path from a web page, so the suffix is kept.
        let is_ownerless = !is_public && own.len() == 1 && path.strip_suffix(".git").is_some();
        let path = if is_ownerless { &path } else { path.trim_end_matches(".git") };
        if !(is_ownerless || (2..=SEGMENTS_MAX).contains(&own.len())) || !path.split('/').all(is_plain) || NOT_OWNERS.contains(&own[0]) {
            return None;
        }

        if is_public {
            return Some(Self::Public(format!("https://{host}/{path}")));
        }
        Some(Self::SelfHosted { path: path.to_owned(), url })
    }
}

/// Returns the repository that `url` points into, if it is on a well-known public git host.
pub fn public_repository(url: &str) -> Option<String> {
    match RepositoryUrl::parse(url)? {
        RepositoryUrl::Public(repository) => Some(repository),
        RepositoryUrl::SelfHosted { .. } => None,
    }
}

/// Returns the repository that `url` points into, if its host is not a well-known one but may serve git.
pub fn self_hosted_repository(url: &str) -> Option<String> {
    let RepositoryUrl::SelfHosted { url, path } = RepositoryUrl::parse(url)? else { return None };
    let host = url.host_str()?;
    let is_other = NOT_GIT.iter().any(|other| format!(".{host}").ends_with(&format!(".{other}")));
    let port = url.port().filter(|_| url.scheme().starts_with("http")).map_or_default(|port| format!(":{port}"));
    (!is_other).then(|| format!("https://{host}{port}/{path}"))
}

/// Returns the URL of the git host's page that compares the commits `from` and `to`.
pub fn comparison(repository: &str, from: &str, to: &str) -> String {
    match Url::parse(repository).ok().as_ref().and_then(Url::host_str) {
        Some("bitbucket.org") => format!("{repository}/branches/compare/{to}%0D{from}"),
        Some(host) if GITLABS.contains(&host) => format!("{repository}/-/compare/{from}...{to}"),
        _ => format!("{repository}/compare/{from}...{to}"),
    }
}

/// Returns how many leading path segments name the repository: those before `/-/`, up to `.git`, or before the name of a web page.
fn nested_length(segments: &[&str]) -> usize {
    let marked = |(at, segment): (usize, &&str)| if *segment == "-" { Some(at) } else { segment.strip_suffix(".git").map(|_| at + 1) };
    let page = || (2..segments.len()).find(|at| PAGES.split(' ').any(|page| page == segments[*at]));
    segments.iter().enumerate().find_map(marked).or_else(page).unwrap_or(segments.len())
}

fn is_plain(segment: &str) -> bool {
    (1..=SEGMENT_BYTES_MAX).contains(&segment.len())
        && !segment.starts_with(['-', '.'])
        && segment.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c))
}
