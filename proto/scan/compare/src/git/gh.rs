//! Asks the GitHub CLI for the token with which the user has logged in.

use std::collections::BTreeMap;
use std::process::Stdio;
use std::time::Duration;

use tokio::process::Command;
use tokio::sync::Mutex;

/// The time limit for `gh`, which may be waiting for a locked keyring.
const ANSWER_MAX: Duration = Duration::from_secs(5);

/// The answer for each host that `gh` has been asked about.
static TOKENS: Mutex<BTreeMap<String, Option<String>>> = Mutex::const_new(BTreeMap::new());

/// Returns the token for `host`, or `None` if `gh` is not installed or not logged in there. Runs `gh` at most once for each host.
pub(super) async fn token(host: &str) -> Option<String> {
    let mut tokens = TOKENS.lock().await;
    if let Some(known) = tokens.get(host) {
        return known.clone();
    }
    let token = ask(host).await;
    tokens.insert(host.to_owned(), token.clone());
    token
}

async fn ask(host: &str) -> Option<String> {
    // `gh` must not inherit a variable such as `GH_TOKEN`. It prefers that to its stored login, and would return it for another host too.
    let mut gh = Command::from(quorate_programs::command("gh").ok()?);
    gh.args(["auth", "token", "--hostname", host]).stdin(Stdio::null()).kill_on_drop(true);
    let output = tokio::time::timeout(ANSWER_MAX, gh.output()).await.ok()?.ok().filter(|output| output.status.success())?;
    String::from_utf8(output.stdout).ok()
}
