//! The operator's settings for git hosts: tokens, known public repositories, and the file that says when mirrors were last updated.
//!
//! The settings store only where to find each token, never the token itself. Tokens are read on every use, so rotating one does not
//! require a restart.

use std::path::{Path, PathBuf};

use quorate_registries::interactive;
use quorate_registries::secret::redacted;
use url::Url;

use super::GitAccess;
use super::address::Forge;
use super::gh;
use crate::repository::exchange::Login;

const GITHUB: &str = "https://github.com";
/// The environment variables that can name a GitHub Enterprise host.
const GITHUB_HOSTS: [&str; 2] = ["GH_HOST", "GITHUB_SERVER_URL"];

/// The variable with tokens for any hosts, as `HOST=TOKEN`, separated by commas or white space.
const TOKENS_VARIABLE: &str = "QUORATE_GIT_TOKENS";

/// The conventional environment variables for tokens, as (token variable, default host, variables that override the host).
///
/// The variables of the GitHub CLI are in [`gh_variables`].
const VARIABLES: [(&str, &str, &[&str]); 4] = [
    ("GITHUB_TOKEN", "github.com", &["GITHUB_SERVER_URL"]),
    ("GITLAB_TOKEN", "gitlab.com", &["GITLAB_HOST", "CI_SERVER_URL"]),
    ("CODEBERG_TOKEN", "codeberg.org", &[]),
    ("BITBUCKET_TOKEN", "bitbucket.org", &[]),
];

/// One known public repository on each public git host, used to tell throttling from a real "not found".
const WELL_KNOWN: [&str; 8] = [
    "https://github.com/git/git.git",
    "https://gitlab.com/gitlab-org/gitlab-runner.git",
    "https://codeberg.org/forgejo/forgejo.git",
    "https://bitbucket.org/atlassian/aui.git",
    "https://gitlab.gnome.org/GNOME/glib.git",
    "https://gitlab.freedesktop.org/mesa/mesa.git",
    "https://salsa.debian.org/apt-team/apt.git",
    "https://invent.kde.org/frameworks/kcoreaddons.git",
];

/// Settings for git hosts. The default has no tokens.
#[derive(Clone, Debug, Default)]
pub struct Forges {
    files: Vec<TokenFile>,
    variables: Vec<(ForgeHost, &'static str)>,
    /// The hosts for which an interactive command may ask the GitHub CLI for a token.
    github_hosts: Vec<ForgeHost>,
    all_public: Vec<ForgeHost>,
    own: Vec<Forge>,
    public: Vec<PublicRepository>,
    mirror_ends_file: Option<PathBuf>,
}

/// A git host that is reached over HTTPS, such as `forge.example` or `https://forge.example:8443`.
#[derive(Clone, Debug, PartialEq, Eq, serde::Deserialize)]
#[serde(try_from = "String")]
pub struct ForgeHost(String);

/// The location of a git host's token, parsed from `HOST=FILE`. The file contains either `TOKEN` or `USER:TOKEN`.
#[derive(Clone, Debug, PartialEq, Eq, serde::Deserialize)]
#[serde(try_from = "String")]
pub struct TokenFile {
    host: ForgeHost,
    /// The path of the file that contains the token.
    pub path: PathBuf,
}

/// The URL of a repository that anyone can clone.
#[derive(Clone, Debug, PartialEq, Eq, serde::Deserialize)]
#[serde(try_from = "String")]
pub struct PublicRepository(String);

/// An invalid git host setting. The messages never quote text that could be a token.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ForgesError {
    /// The text is not a valid [`ForgeHost`].
    #[error("expected a host such as forge.example or https://forge.example:8443, without a path: tokens are sent only over HTTPS")]
    Host,
    /// The text is not a valid [`TokenFile`].
    #[error("expected HOST=FILE, such as forge.example=forge.token")]
    Rule,
    /// The text is not a valid [`PublicRepository`].
    #[error("`{0}` is not a valid repository: expected an address without a password, such as https://forge.example/owner/name.git")]
    Repository(String),
    /// `QUORATE_GIT_TOKENS` is not valid.
    #[error("{TOKENS_VARIABLE} must be a list of HOST=TOKEN, such as git.example:3000=TOKEN. Tokens are sent only over HTTPS")]
    Variable,
    /// A token file cannot be read or does not contain a token.
    #[error("the token file for {host} cannot be used: {reason}; name a file whose only line is the token")]
    File {
        /// The host that the token is for.
        host: String,
        /// What is wrong with the file.
        reason: String,
    },
}

impl Forges {
    /// Creates settings that take tokens from the conventional environment variables, such as `GITHUB_TOKEN`.
    pub fn of_environment() -> Self {
        let value = |name: &str| std::env::var(name).ok();
        let github_hosts = [ForgeHost(GITHUB.to_owned())].into_iter().chain(enterprise_host(value)).collect();
        Self { variables: variables(value), github_hosts, ..Self::default() }
    }

    /// Adds token files, which take precedence over environment variables. Fails if a file does not contain a token.
    pub fn with_tokens(mut self, files: &[TokenFile]) -> Result<Self, ForgesError> {
        listed_tokens()?;
        for file in files {
            file.login()?;
        }
        self.files.extend_from_slice(files);
        Ok(self)
    }

    /// Adds hosts for which the operator allows Quorate to publish anything that the token can read.
    ///
    /// For these hosts, the token is sent without first checking that the repository is public.
    #[must_use]
    pub fn with_all_public(mut self, hosts: &[ForgeHost]) -> Self {
        self.all_public.extend_from_slice(hosts);
        self
    }

    /// Names the company's own hosts. If one of them denies a repository, that says nothing about the package, which is probably private.
    #[must_use]
    pub fn with_own(self, own: Vec<Forge>) -> Self {
        Self { own, ..self }
    }

    pub(super) fn is_own(&self, origin: &str) -> bool {
        self.own.iter().any(|host| host.to_string().starts_with(&format!("{origin}/")))
    }

    /// Adds known public repositories. They are probed to tell whether their git host is throttling requests.
    #[must_use]
    pub fn with_public(mut self, repositories: &[PublicRepository]) -> Self {
        self.public.extend_from_slice(repositories);
        self
    }

    /// Sets the file that says when each mirror was last updated. It has one [`MirrorEnd`](super::MirrorEnd) per line.
    #[must_use]
    pub fn with_mirror_ends_file(self, path: Option<PathBuf>) -> Self {
        Self { mirror_ends_file: path, ..self }
    }

    pub(super) fn mirror_ends_file(&self) -> Option<&Path> {
        self.mirror_ends_file.as_deref()
    }

    /// Reads the token for `origin`, a URL origin such as `https://forge.example:8443`.
    pub(super) async fn login(&self, origin: &str) -> Option<Login> {
        if let Some(file) = self.files.iter().find(|file| file.host.0 == origin) {
            return file.login().inspect_err(|error| tracing::warn!(%error, "the forge is asked without a token")).ok();
        }
        if let Some((_, login)) = listed_tokens().into_iter().flatten().find(|(host, _)| host.0 == origin) {
            return Some(login);
        }
        if let Some((host, variable)) = self.variables.iter().find(|(host, _)| host.0 == origin) {
            return host.login(&std::env::var(variable).ok()?);
        }
        let host = self.github_hosts.iter().find(|host| host.0 == origin && interactive::is_enabled())?;
        host.login(&gh::token(origin.trim_start_matches("https://")).await?)
    }

    /// Returns whether there is no token for GitHub, although `access` clones that host's repositories.
    pub async fn lacks_github_token(&self, access: &GitAccess) -> bool {
        access.is_cloned(&format!("{GITHUB}/owner/name")) && self.login(GITHUB).await.is_none()
    }

    /// Returns how to pass a token for GitHub, if one is lacking.
    pub(crate) async fn advice_for_github(&self, access: &GitAccess) -> Option<String> {
        if self.lacks_github_token(access).await { token_advice(GITHUB) } else { None }
    }

    pub(super) fn is_all_public(&self, origin: &str) -> bool {
        self.all_public.iter().any(|host| host.0 == origin)
    }

    /// Returns the known public repositories at `origin`: those that the operator configured, then the built-in ones.
    pub(super) fn public_at(&self, origin: &str) -> Vec<String> {
        let all = self.public.iter().map(|repository| repository.0.as_str()).chain(WELL_KNOWN);
        all.filter(|address| address.strip_prefix(origin).is_some_and(|path| path.starts_with('/'))).map(str::to_owned).collect()
    }
}

/// Reads [`TOKENS_VARIABLE`].
fn listed_tokens() -> Result<Vec<(ForgeHost, Login)>, ForgesError> {
    let parse = |pair: &str| {
        let (host, token) = pair.split_once('=')?;
        let host: ForgeHost = host.parse().ok()?;
        host.login(token).map(|login| (host, login))
    };
    let text = std::env::var(TOKENS_VARIABLE).unwrap_or_default().replace(',', " ");
    text.split_whitespace().map(|pair| parse(pair).ok_or(ForgesError::Variable)).collect()
}

/// Says why a host may have denied the repository of a private package, and what to do.
pub(super) fn private_advice(origin: &str, has_token: bool) -> String {
    match origin.strip_prefix("https://") {
        Some(host) if has_token => format!(
            "your token for {host} cannot read it: check that the token is valid and has access, and that the release names its real repository"
        ),
        Some(host) => format!("it needs a token: set {TOKENS_VARIABLE}={host}=TOKEN"),
        None => "it needs a token, and tokens are sent only over HTTPS".to_owned(),
    }
}

/// Returns the token variables that are set, each with the host that its token is for.
///
/// CI on a self-hosted git host uses the same variable names as the public service, so the host is taken from variables such as
/// `GITHUB_SERVER_URL`. Otherwise the token would be sent to the wrong host.
fn variables(value: impl Fn(&str) -> Option<String>) -> Vec<(ForgeHost, &'static str)> {
    let set = |name: &str| value(name).filter(|text| !text.is_empty());
    let with_host = |(variable, usual, others): (&'static str, &str, &[&str])| {
        set(variable)?;
        let host = others.iter().find_map(|name| set(name)).unwrap_or_else(|| usual.to_owned());
        Some((host.parse().ok()?, variable))
    };
    gh_variables(&set).into_iter().chain(VARIABLES.into_iter().filter_map(with_host)).collect()
}

/// Returns the token variables of the GitHub CLI that are set, each with the host that `gh help environment` assigns to it.
fn gh_variables(set: &impl Fn(&str) -> Option<String>) -> Vec<(ForgeHost, &'static str)> {
    let enterprise = enterprise_host(set);
    // Workflows often copy the job's own token into `GH_TOKEN`. That token is for the server that runs the job.
    let is_of_job = set("GITHUB_SERVER_URL").is_some() && set("GH_TOKEN") == set("GITHUB_TOKEN");
    let is_cloud = |host: &ForgeHost| host.0.ends_with(".ghe.com");
    let own = enterprise.clone().filter(is_cloud).unwrap_or_else(|| ForgeHost(GITHUB.to_owned()));
    let server = enterprise.filter(|host| !is_cloud(host));
    let hosts =
        [(Some(own).filter(|_| !is_of_job), "GH_TOKEN"), (server.clone(), "GH_ENTERPRISE_TOKEN"), (server, "GITHUB_ENTERPRISE_TOKEN")];
    hosts.into_iter().filter(|(_, variable)| set(variable).is_some()).filter_map(|(host, variable)| Some((host?, variable))).collect()
}

/// Returns the GitHub Enterprise host that the environment names, if any.
fn enterprise_host(value: impl Fn(&str) -> Option<String>) -> Option<ForgeHost> {
    GITHUB_HOSTS.into_iter().filter_map(|name| value(name)?.parse::<ForgeHost>().ok()).find(|host| host.0 != GITHUB)
}

/// Returns how a user passes a token for `origin`, or `None` if no token would be sent there.
pub(super) fn token_advice(origin: &str) -> Option<String> {
    if origin == GITHUB {
        return Some(format!(
            "create one without any permission at {GITHUB}/settings/personal-access-tokens/new and set `GH_TOKEN`, \
             run `gh auth login`, or set `GITHUB_TOKEN` in a workflow"
        ));
    }
    let host = origin.strip_prefix("https://")?;
    let variable = VARIABLES.into_iter().find(|(_, usual, _)| *usual == host);
    Some(variable.map_or_else(|| format!("pass `--git-token {host}=FILE`"), |(variable, ..)| format!("set `{variable}`")))
}

impl ForgeHost {
    /// Parses `TOKEN` or `USER:TOKEN`. Returns `None` if the token is empty or contains anything but visible ASCII characters.
    fn login(&self, text: &str) -> Option<Login> {
        // Bitbucket requires its own user name for tokens. The other git hosts accept the one that GitHub uses.
        let user = if self.0 == "https://bitbucket.org" { "x-token-auth" } else { "x-access-token" };
        let (user, token) = text.trim().split_once(':').unwrap_or((user, text.trim()));
        (!token.is_empty() && token.bytes().all(|byte| byte.is_ascii_graphic())).then(|| Login::new(&self.0, user, token))
    }
}

impl TokenFile {
    fn login(&self) -> Result<Login, ForgesError> {
        let unusable = |reason: String| ForgesError::File { host: self.host.0.clone(), reason };
        let text = std::fs::read(&self.path).and_then(quorate_lockfile::decode_file).map_err(|error| unusable(error.to_string()))?;
        self.host.login(&text).ok_or_else(|| unusable("it is empty, or has spaces or several lines".to_owned()))
    }
}

impl std::fmt::Display for ForgeHost {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.0.trim_start_matches("https://"))
    }
}

impl std::fmt::Display for TokenFile {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}={}", self.host, self.path.display())
    }
}

impl std::str::FromStr for ForgeHost {
    type Err = ForgesError;

    fn from_str(text: &str) -> Result<Self, ForgesError> {
        let url = if text.contains("://") { Url::parse(text) } else { Url::parse(&format!("https://{text}")) };
        // Reject `*`, because git would treat it as a wildcard and send the token to every matching host.
        let url = url.ok().filter(|url| url.scheme() == "https" && url.path() == "/" && !text.contains(['@', '*', '?', '#']));
        url.map(|url| Self(url.origin().ascii_serialization())).ok_or(ForgesError::Host)
    }
}

impl std::str::FromStr for TokenFile {
    type Err = ForgesError;

    fn from_str(text: &str) -> Result<Self, ForgesError> {
        let (host, path) = text.split_once('=').filter(|(_, path)| !path.is_empty()).ok_or(ForgesError::Rule)?;
        Ok(Self { host: host.parse()?, path: path.into() })
    }
}

impl std::str::FromStr for PublicRepository {
    type Err = ForgesError;

    fn from_str(text: &str) -> Result<Self, ForgesError> {
        let url = Url::parse(text).ok().filter(|url| ["https", "http"].contains(&url.scheme()) && url.path() != "/" && !text.contains('@'));
        url.map(|url| Self(url.into())).ok_or_else(|| ForgesError::Repository(redacted(text)))
    }
}

impl TryFrom<String> for ForgeHost {
    type Error = ForgesError;

    fn try_from(text: String) -> Result<Self, ForgesError> {
        text.parse()
    }
}

impl TryFrom<String> for TokenFile {
    type Error = ForgesError;

    fn try_from(text: String) -> Result<Self, ForgesError> {
        text.parse()
    }
}

impl TryFrom<String> for PublicRepository {
    type Error = ForgesError;

    fn try_from(text: String) -> Result<Self, ForgesError> {
        text.parse()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_is_only_for_one_host_over_https() {
        for text in ["http://forge.example", "forge.example/team", "*.example", "me:secret@forge.example", ""] {
            assert!(text.parse::<ForgeHost>().is_err(), "{text}");
        }
        assert_eq!("Forge.example:443".parse::<ForgeHost>().ok(), Some(ForgeHost("https://forge.example".to_owned())));
    }

    #[test]
    fn the_token_of_a_self_hosted_forge_is_not_for_the_public_one() {
        let hosts = |server: &str| {
            let value = |name: &str| match name {
                "GITHUB_TOKEN" => Some("token".to_owned()),
                "GITHUB_SERVER_URL" => Some(server.to_owned()),
                _ => None,
            };
            variables(value).into_iter().map(|(host, _)| host.0).collect::<Vec<_>>()
        };
        assert_eq!(hosts(""), ["https://github.com"]);
        assert_eq!(hosts("https://forge.example"), ["https://forge.example"]);
        assert_eq!(hosts("http://forge.example"), [""; 0]);
    }

    #[test]
    fn the_variables_of_the_github_cli_are_for_the_hosts_that_it_uses_them_for() {
        let server = "GITHUB_SERVER_URL=https://forge.example";
        for (environment, expected) in [
            ("GH_TOKEN=a".to_owned(), "GH_TOKEN github.com"),
            (format!("{server} GH_TOKEN=a GITHUB_TOKEN=b"), "GH_TOKEN github.com, GITHUB_TOKEN forge.example"),
            (format!("{server} GH_TOKEN=b GITHUB_TOKEN=b"), "GITHUB_TOKEN forge.example"),
            (format!("{server} GH_ENTERPRISE_TOKEN=a"), "GH_ENTERPRISE_TOKEN forge.example"),
            ("GH_HOST=forge.example GITHUB_ENTERPRISE_TOKEN=a".to_owned(), "GITHUB_ENTERPRISE_TOKEN forge.example"),
            ("GH_HOST=team.ghe.com GH_TOKEN=a".to_owned(), "GH_TOKEN team.ghe.com"),
            ("GITHUB_SERVER_URL=https://github.com GH_ENTERPRISE_TOKEN=a".to_owned(), ""),
        ] {
            let value = |name: &str| environment.split(' ').find_map(|pair| pair.strip_prefix(name)?.strip_prefix('=')).map(str::to_owned);
            let found: Vec<_> = variables(value).iter().map(|(host, name)| format!("{name} {}", host.0.replace("https://", ""))).collect();
            assert_eq!(found.join(", "), expected, "{environment}");
        }
    }
}
