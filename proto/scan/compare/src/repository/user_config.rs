//! Reads the proxy and certificate settings from the user's and the system's git configuration, for interactive commands.
//!
//! Only the settings in [`SETTINGS`] are passed on. None of them turns off certificate verification, sends credentials to a git host, or
//! changes which repository is read. The configuration of the scanned checkout is never read, because a pull request can supply it.

use std::process::Stdio;
use std::time::Duration;

use quorate_registries::interactive;
use tokio::process::Command;
use tokio::sync::OnceCell;

/// A pattern for the names of the settings, as `http.NAME` or `http.URL.NAME`. Git matches it against names in lower case.
const SETTINGS: &str = r"^http\.(.+\.)?(proxy|proxyauthmethod|proxysslcainfo|version|sslcainfo|sslcapath|sslbackend|schannelusesslcainfo)$";
const READING_MAX: Duration = Duration::from_secs(10);

static CONFIGURED: OnceCell<Vec<(String, String)>> = OnceCell::const_new();

/// Returns the names and values of the settings, in the order in which git reads them. A node has none.
pub(super) async fn network_settings() -> &'static [(String, String)] {
    if !interactive::is_enabled() {
        return &[];
    }
    let configured = async || if let Ok(git) = quorate_programs::git() { read(git.into()).await } else { Vec::new() };
    CONFIGURED.get_or_init(configured).await
}

async fn read(mut git: Command) -> Vec<(String, String)> {
    // `--type=path` expands `~/`, which the commands that use the settings cannot do, because they have no home directory.
    git.args(["config", "--null", "--type=path", "--get-regexp", SETTINGS]);
    git.env("GIT_DIR", "/dev/null").env_remove("GIT_CONFIG");
    git.stdin(Stdio::null()).kill_on_drop(true);
    let Ok(Ok(output)) = tokio::time::timeout(READING_MAX, git.output()).await else { return Vec::new() };
    let listed = String::from_utf8_lossy(&output.stdout);
    listed.split('\0').filter_map(|entry| entry.split_once('\n')).map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

#[cfg(unix)]
#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[tokio::test]
    async fn only_the_users_own_proxy_and_certificate_settings_are_read() {
        let home = tempfile::tempdir().unwrap();
        let own = "[http]\nproxy = http://proxy.example:3128\nsslVerify = false\nextraHeader = A: b\nsslCert = me.pem\n\
                   [http \"https://forge.example/\"]\nsslCAInfo = ~/ca.pem\nsslVerify = false\n[credential]\nhelper = store\n";
        std::fs::write(home.path().join(".gitconfig"), own).unwrap();
        let checkout = super::super::remote::begin(&home.path().join("checkout")).await.unwrap();
        std::fs::write(checkout.path().join("config"), "[http]\nproxy = http://attacker.example\n").unwrap();

        let mut git = Command::from(quorate_programs::isolated("git").unwrap());
        git.env("HOME", home.path()).env("GIT_CONFIG_NOSYSTEM", "1").env("GIT_DIR", checkout.path());
        let settings: Vec<_> = read(git).await.into_iter().map(|(name, value)| format!("{name}={value}")).collect();
        let authority = format!("http.https://forge.example/.sslcainfo={}/ca.pem", home.path().display());
        assert_eq!(settings, ["http.proxy=http://proxy.example:3128", &authority]);
    }
}
