//! Runs git safely: with limits on time and output, and without prompts.
//!
//! The repositories are untrusted, so git runs no hooks, ignores replaced objects, and uses only the listed protocols. It also reads
//! neither the system's nor the user's configuration, so settings such as `core.autocrlf` cannot change a result. The only
//! exception is the proxy and certificate settings that [`user_config`] passes on.
//!
//! [`GitError::is_temporary`] decides from git's messages whether the network, this machine or the repository is at fault.

use std::ffi::{OsStr, OsString};
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::process::{Child, Command};
use tokio::time::timeout;

use super::answer::Answer;
use super::{damage, exchange, user_config};

/// Default time limit of a git command.
pub(super) const GIT_MAX: Duration = Duration::from_mins(10);

/// The maximum size of a command's standard output.
const ANSWER_BYTES_MAX: u64 = 64 << 20;
/// Maximum number of bytes of standard error to keep. That output includes git's trace of all HTTP requests.
const COMPLAINT_BYTES_MAX: u64 = 1 << 20;

/// Environment variables that git inherits besides `PATH`: only those needed to reach the network.
const KEPT: &[&str] = &[
    "http_proxy",
    "https_proxy",
    "HTTP_PROXY",
    "HTTPS_PROXY",
    "no_proxy",
    "NO_PROXY",
    "all_proxy",
    "ALL_PROXY",
    "SSL_CERT_FILE",
    "SSL_CERT_DIR",
    "GIT_SSL_CAPATH",
    "GIT_PROXY_SSL_CAINFO",
    "GIT_HTTP_PROXY_AUTHMETHOD",
    // On Windows, name resolution and temporary files need these.
    "SystemRoot",
    "TEMP",
    "TMP",
];

/// The environment of every git command. Git for Windows understands `/dev/null` too.
const FIXED: &[(&str, &str)] = &[
    ("GIT_TERMINAL_PROMPT", "0"),
    ("GIT_CONFIG_NOSYSTEM", "1"),
    ("GIT_CONFIG_GLOBAL", "/dev/null"),
    ("GIT_ATTR_NOSYSTEM", "1"),
    ("GIT_NO_REPLACE_OBJECTS", "1"),
    ("GIT_OPTIONAL_LOCKS", "0"),
    // A partial clone would otherwise fetch missing objects from a URL in the repository's own configuration.
    ("GIT_NO_LAZY_FETCH", "1"),
    // Disable password prompts and SSH, because both could use the operator's own credentials.
    ("GIT_ASKPASS", "/bin/false"),
    ("GIT_SSH_COMMAND", "/bin/false"),
    // Git's HTTP client would read passwords from `.netrc` in the home directory.
    ("HOME", if cfg!(windows) { "NUL" } else { "/nonexistent" }),
    ("LC_ALL", "C"),
    ("TZ", "UTC"),
    // Later releases of git have other defaults. `remote::begin` chooses the formats of a cached clone.
    ("GIT_DEFAULT_HASH", "sha1"),
    ("GIT_DEFAULT_REF_FORMAT", "files"),
];

/// The configuration of every git command. It overrides the settings in a mirror's own `config` file.
const SETTINGS: &[&str] = &[
    "core.hooksPath=/dev/null",
    // A mirror's own configuration could name a program here, which git would run.
    "core.fsmonitor=false",
    "core.attributesFile=/dev/null",
    // The defaults of these four settings depend on the operating system, but a commit must yield the same files everywhere.
    "core.autocrlf=false",
    "core.eol=lf",
    "core.ignoreCase=false",
    "core.precomposeUnicode=false",
    "core.symlinks=true",
    "core.protectHFS=true",
    // Repositories may have file names that only Windows forbids. Such names are written to disk only on Linux, for a rebuild.
    "core.protectNTFS=false",
    // Mirrors may belong to another user. That is safe here, because no hook or configured program runs.
    "safe.directory=*",
    "protocol.allow=never",
    "protocol.https.allow=always",
    "protocol.http.allow=always",
    "protocol.file.allow=always",
    "credential.helper=",
    "gc.auto=0",
    // A redirect could lead to a host in this machine's own network.
    "http.followRedirects=false",
    "advice.detachedHead=false",
    "log.showSignature=false",
    "core.quotePath=false",
];

/// A git command that failed.
#[derive(Debug, thiserror::Error)]
pub enum GitError {
    /// Git could not be started, or its output could not be read.
    #[error("cannot run git {command}")]
    Run {
        /// The subcommand.
        command: String,
        /// The cause.
        #[source]
        source: std::io::Error,
    },
    /// Git ended with an error in a repository on this machine.
    #[error("git {command} failed: {message}")]
    Failed {
        /// The subcommand.
        command: String,
        /// Git's error message.
        message: String,
    },
    /// A request to a git host failed. [`Answer`] tells a definite refusal from a network error.
    #[error("git {command} failed: {message}")]
    Forge {
        /// The subcommand.
        command: String,
        /// Git's error message.
        message: String,
    },
    /// Git exceeded the time limit.
    #[error("git {command} took longer than {} seconds", limit.as_secs())]
    TooLong {
        /// The subcommand.
        command: String,
        /// The time limit.
        limit: Duration,
    },
    /// The output or the repository is too large.
    #[error("git {command}: more than {limit} {what}")]
    TooLarge {
        /// The subcommand.
        command: String,
        /// What the limit counts, such as `bytes` or `entries`.
        what: &'static str,
        /// The limit.
        limit: u64,
    },
}

/// The beginnings of the messages with which git says that a repository lacks an object, or cannot check out one of its commits.
///
/// Only these are facts about a repository. Any other message, such as one about a full disk, counts as a failure of this machine.
const FACTS: &[&str] = &[
    "fatal: ambiguous argument '",
    "fatal: bad object ",
    "fatal: bad revision '",
    "fatal: not a tree object",
    "fatal: Not a valid commit name ",
    "fatal: Not a valid object name ",
    "error: bad config line ",
    "error: invalid path '",
    "error: unable to resolve config blob '",
];

/// Phrases in the messages with which git says that an object is no commit.
const OTHER_TYPE: [&str; 2] = [": expected commit type, but the object dereferences to ", ", not a commit"];

/// The commands that answer "there is none" with exit code 1 and no message.
const SILENT: [&str; 3] = ["config", "merge-base", "show-ref"];

impl GitError {
    /// Returns whether a retry may succeed even if the repository stays the same.
    pub fn is_temporary(&self) -> bool {
        match self {
            Self::Run { .. } | Self::TooLong { .. } => true,
            Self::Failed { command, message } => !is_fact(command, message),
            Self::Forge { message, .. } => Answer::in_message(message).is_none(),
            Self::TooLarge { .. } => false,
        }
    }
}

/// Returns whether a failure of a local `command` says something about the repository. Git names the cause in its first error.
fn is_fact(command: &str, message: &str) -> bool {
    if message.is_empty() {
        return SILENT.contains(&command);
    }
    let first = message.lines().find(|line| !line.starts_with("warning: ")).unwrap_or_default();
    FACTS.iter().any(|start| first.starts_with(start)) || OTHER_TYPE.iter().any(|phrase| first.contains(phrase))
}

/// One git command.
#[derive(Clone, Copy, Debug)]
pub(super) struct Call<'a> {
    /// The git directory, if the command needs one.
    git_dir: Option<&'a Path>,
    args: &'a [&'a OsStr],
    input: &'a [u8],
    envs: &'a [(&'a str, &'a OsStr)],
    limit: Duration,
    reach: Reach,
}

/// The repositories that a command may contact.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reach {
    /// No other repository, so that a partial clone cannot fetch missing objects on its own.
    Here,
    /// Other repositories on this machine.
    #[cfg_attr(not(target_os = "linux"), expect(dead_code, reason = "only the checkout for a rebuild needs it"))]
    Beside,
    /// A git host or a mirror, by https, http or file.
    Forge,
}

impl Reach {
    /// The protocols that git may use, for `GIT_ALLOW_PROTOCOL`.
    fn protocols(self) -> &'static str {
        match self {
            Self::Here => "none",
            Self::Beside => "file",
            Self::Forge => "https:http:file",
        }
    }
}

impl<'a> Call<'a> {
    pub(super) fn new(args: &'a [&'a OsStr]) -> Self {
        Self { git_dir: None, args, input: &[], envs: &[], limit: GIT_MAX, reach: Reach::Here }
    }

    pub(super) fn within(self, git_dir: &'a Path) -> Self {
        Self { git_dir: Some(git_dir), ..self }
    }

    pub(super) fn input(self, input: &'a [u8]) -> Self {
        Self { input, ..self }
    }

    pub(super) fn envs(self, envs: &'a [(&'a str, &'a OsStr)]) -> Self {
        Self { envs, ..self }
    }

    pub(super) fn limit(self, limit: Duration) -> Self {
        Self { limit, ..self }
    }

    pub(super) fn reaching(self, reach: Reach) -> Self {
        Self { reach, ..self }
    }

    /// The subcommand, for error messages.
    fn name(&self) -> String {
        let mut words = self.args.iter().filter_map(|arg| arg.to_str());
        words.find(|arg| !arg.starts_with('-') && !arg.contains(['/', '='])).unwrap_or_default().to_owned()
    }

    async fn command(&self) -> std::io::Result<Command> {
        let mut command = Command::from(quorate_programs::isolated("git")?);
        command.envs(std::env::vars_os().filter(|(key, _)| is_kept(key))).envs(FIXED.iter().copied());
        command.env("GIT_ALLOW_PROTOCOL", self.reach.protocols());
        command.envs(self.envs.iter().copied());
        if self.reach == Reach::Forge {
            configure_network(&mut command, user_config::network_settings().await);
        }
        for setting in SETTINGS {
            command.args(["-c", setting]);
        }
        if let Some(git_dir) = self.git_dir {
            command.arg("--git-dir").arg(git_dir);
        }
        command.args(self.args).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
        Ok(command)
    }

    /// Starts the command without a time limit, and discards its error messages. Dropping the result ends it.
    pub(super) async fn start(self) -> std::io::Result<Child> {
        self.command().await?.stderr(Stdio::null()).spawn()
    }

    /// Runs the command and returns its standard output.
    pub(super) async fn bytes(self) -> Result<Vec<u8>, GitError> {
        let (name, reach) = (self.name(), self.reach);
        let (success, answer, complaint) = self.ended().await?;
        let complaint = String::from_utf8_lossy(&complaint);
        // Check standard error even after a success, because some commands report a corrupt object as missing and still succeed.
        if let Some(report) = self.git_dir.and_then(|git_dir| damage::note(git_dir, &complaint)) {
            let source = std::io::Error::other(format!("the copy of the repository is damaged, and the next try replaces it: {report}"));
            return Err(GitError::Run { command: name, source });
        }
        if success {
            return Ok(answer);
        }
        let said: Vec<_> = complaint.lines().filter(|line| !exchange::is_trace(line)).collect();
        let message = said.join("\n").trim().chars().take(500).collect();
        Err(match reach {
            Reach::Forge => GitError::Forge { command: name, message },
            Reach::Here | Reach::Beside => GitError::Failed { command: name, message },
        })
    }

    /// Runs the command and returns its standard output as text.
    pub(super) async fn text(self) -> Result<String, GitError> {
        Ok(String::from_utf8_lossy(&self.bytes().await?).into_owned())
    }

    /// Runs the command. Returns whether it succeeded, its standard output and its standard error.
    pub(super) async fn ended(self) -> Result<(bool, Vec<u8>, Vec<u8>), GitError> {
        let name = self.name();
        let failed = |source| GitError::Run { command: name.clone(), source };
        let run = timeout(self.limit, ended(self.command().await.map_err(failed)?, self.input)).await;
        let (status, answer, complaint) =
            run.map_err(|_| GitError::TooLong { command: name.clone(), limit: self.limit })?.map_err(failed)?;
        if answer.len() as u64 > ANSWER_BYTES_MAX {
            return Err(GitError::TooLarge { command: name, what: "bytes of output", limit: ANSWER_BYTES_MAX });
        }
        let complaint = if self.reach == Reach::Forge { exchange::note(&complaint) } else { complaint };
        // A script around git reports a signal as an exit code above 128. Git itself never fails silently, except with exit code 1.
        if status.code().is_none_or(|code| code > 128 || (code > 1 && complaint.is_empty())) {
            return Err(failed(std::io::Error::other(format!("it ended with {status}"))));
        }
        Ok((status.success(), answer, complaint))
    }
}

/// Passes the certificate authorities, the `user_settings` and the token to a command that contacts a git host.
///
/// The settings are passed in the environment, because other users can read a command line and a proxy's URL may contain a password.
fn configure_network(command: &mut Command, user_settings: &[(String, String)]) {
    let mut settings: Vec<(String, OsString)> = Vec::new();
    let is_configured = user_settings.iter().any(|(name, _)| name.ends_with(".sslcainfo"));
    match quorate_registries::http::authorities::for_git() {
        // `GIT_SSL_CAINFO` overrides the configuration, so a file that the user has not named in that variable is only the default.
        Some(file) if is_configured && std::env::var_os("GIT_SSL_CAINFO").is_none() => {
            settings.push(("http.sslCAInfo".to_owned(), file.into()));
        }
        file => {
            command.envs(file.map(|file| ("GIT_SSL_CAINFO", file)));
        }
    }
    settings.extend(user_settings.iter().cloned().chain(exchange::token_setting()).map(|(name, value)| (name, value.into())));
    command.envs(exchange::variables().iter().copied()).env("GIT_CONFIG_COUNT", settings.len().to_string());
    for (index, (name, value)) in settings.into_iter().enumerate() {
        command.env(format!("GIT_CONFIG_KEY_{index}"), name).env(format!("GIT_CONFIG_VALUE_{index}"), value);
    }
}

/// Whether git inherits this environment variable. Windows ignores case in their names.
fn is_kept(variable: &OsStr) -> bool {
    KEPT.iter().any(|kept| variable == *kept || (cfg!(windows) && variable.eq_ignore_ascii_case(kept)))
}

/// Runs a command, and returns its exit status, standard output and standard error.
///
/// Reading stops one byte past [`ANSWER_BYTES_MAX`]. The output pipe is then closed, which ends the command.
async fn ended(mut command: Command, input: &[u8]) -> std::io::Result<(std::process::ExitStatus, Vec<u8>, Vec<u8>)> {
    let mut child = command.spawn()?;
    let (Some(mut stdin), Some(stdout), Some(mut stderr)) = (child.stdin.take(), child.stdout.take(), child.stderr.take()) else {
        return Err(std::io::Error::other("git was started without pipes"));
    };
    let (mut answer, mut complaint) = (Vec::new(), Vec::new());
    let asking = async move {
        // Ignore a write error, because git may close its standard input once it has read enough.
        let _ = stdin.write_all(input).await;
        Ok(())
    };
    let answering = async {
        let mut stdout = stdout.take(ANSWER_BYTES_MAX + 1);
        stdout.read_to_end(&mut answer).await.map(drop)
    };
    let complaining = async {
        (&mut stderr).take(COMPLAINT_BYTES_MAX).read_to_end(&mut complaint).await?;
        tokio::io::copy(&mut stderr, &mut tokio::io::sink()).await.map(drop)
    };
    tokio::try_join!(asking, answering, complaining)?;
    Ok((child.wait().await?, answer, complaint))
}

/// Converts texts to command arguments.
pub(super) fn words<'a>(texts: &[&'a str]) -> Vec<&'a OsStr> {
    texts.iter().map(|text| OsStr::new(*text)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_known_message_is_a_fact_about_a_repository() {
        let said = |message: &str| GitError::Failed { command: "show".to_owned(), message: message.to_owned() }.is_temporary();
        assert!(said("error: unable to write file: No space left on device"));
        assert!(said("fatal: unknown ref storage format 'reftable'"));
        assert!(said("error: mmap failed\nfatal: bad object 1111111111111111111111111111111111111111"));
        assert!(said("") && is_fact("merge-base", ""));
        assert!(!said("fatal: bad object 1111111111111111111111111111111111111111"));
    }
}
