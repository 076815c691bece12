//! The environment variables of the package managers of Node.js. Pure.

use super::Client;
use crate::build_dir::TOOLS;
use crate::executor::proxies::npm::PORT;
use crate::recipe::{ToolName, Variables};
use crate::sandbox::Network;

/// The connections of one installer to the proxy. The defaults of pnpm and yarn are above what the sandbox carries at once.
const CONNECTIONS: &str = "8";

/// Returns the variables for npm and the other `clients`.
pub(crate) fn of(clients: &[Client], network: &Network) -> Variables {
    let mut variables = variables_of_npm();
    variables.extend(clients.iter().flat_map(|client| variables_of(client, network)));
    // npm then fails at once where it would try to reach the registry several times.
    variables.extend((*network == Network::None).then(|| ("npm_config_offline".to_owned(), "true".to_owned())));
    variables
}

/// Environment variables that keep npm inside the sandbox and its output the same in every run.
fn variables_of_npm() -> Variables {
    let fixed = [
        ("npm_config_registry", format!("http://127.0.0.1:{PORT}/")),
        ("npm_config_cache", "/tmp/npm-cache".to_owned()),
        ("npm_config_userconfig", format!("{TOOLS}/npmrc")),
        ("npm_config_globalconfig", format!("{TOOLS}/npmrc-global")),
        // This folder must exist: npm 1 fails without it.
        ("npm_config_prefix", "/tmp".to_owned()),
        ("npm_config_update_notifier", "false".to_owned()),
        ("npm_config_audit", "false".to_owned()),
        ("npm_config_fund", "false".to_owned()),
        ("npm_config_progress", "false".to_owned()),
        ("npm_config_loglevel", "error".to_owned()),
        ("npm_config_fetch_retries", "1".to_owned()),
        ("npm_config_maxsockets", CONNECTIONS.to_owned()),
        ("npm_config_replace_registry_host", "always".to_owned()),
        ("NO_UPDATE_NOTIFIER", "1".to_owned()),
        // husky would install git hooks, which a packed file never contains.
        ("HUSKY", "0".to_owned()),
        // Task runners would ask their makers' servers, or leave a process behind.
        ("DO_NOT_TRACK", "1".to_owned()),
        ("NX_DAEMON", "false".to_owned()),
        ("NX_NO_CLOUD", "true".to_owned()),
        ("TURBO_NO_UPDATE_NOTIFIER", "1".to_owned()),
        // Turborepo would start ten compilers at once, which exceeds the sandbox's memory.
        ("TURBO_CONCURRENCY", "2".to_owned()),
        ("COREPACK_ENABLE_DOWNLOAD_PROMPT", "0".to_owned()),
        // Otherwise pnpm downloads the version of itself that the source names, and fails without a network.
        ("npm_config_manage_package_manager_versions", "false".to_owned()),
        ("npm_config_package_manager_strict", "false".to_owned()),
        // Otherwise node-gyp downloads the headers of node.
        ("npm_config_nodedir", "/usr".to_owned()),
    ];
    fixed.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
}

/// The same for pnpm and yarn. pnpm 11 and later ignore the variables of npm, and yarn 2 and later refuse settings that they do not know.
fn variables_of(client: &Client, network: &Network) -> Variables {
    let proxy = format!("http://127.0.0.1:{PORT}");
    let (proxy, folder) = (proxy.as_str(), format!("{TOOLS}/yarn"));
    let is_offline = *network == Network::None;
    let is_berry = client.name == ToolName::Yarn && client.major > 1;
    let mut all = vec![("CI", "true"), ("GIT_ALLOW_PROTOCOL", "file")];
    all.extend(match client.name {
        ToolName::Pnpm => vec![
            ("pnpm_config_registry", proxy),
            ("pnpm_config_fetch_retries", "0"),
            ("npm_config_fetch_retries", "0"),
            ("pnpm_config_network_concurrency", CONNECTIONS),
            ("pnpm_config_update_notifier", "false"),
            ("pnpm_config_pm_on_fail", "ignore"),
            ("pnpm_config_runtime_on_fail", "ignore"),
            ("pnpm_config_verify_deps_before_run", "false"),
            // These checks ask for the document of every package, and their answers change with time.
            ("pnpm_config_trust_lockfile", "true"),
            ("pnpm_config_minimum_release_age", "0"),
        ],
        ToolName::Yarn if is_berry => vec![
            ("YARN_IGNORE_PATH", "1"),
            ("YARN_NPM_REGISTRY_SERVER", proxy),
            ("YARN_UNSAFE_HTTP_WHITELIST", "127.0.0.1"),
            ("YARN_GLOBAL_FOLDER", folder.as_str()),
            ("YARN_ENABLE_TELEMETRY", "0"),
            ("YARN_ENABLE_COLORS", "0"),
            ("YARN_ENABLE_NETWORK", if is_offline { "0" } else { "1" }),
        ],
        ToolName::Yarn => vec![("YARN_IGNORE_PATH", "1"), ("YARN_REGISTRY", proxy), ("YARN_DISABLE_SELF_UPDATE_CHECK", "true")],
        _ => return Variables::new(),
    });
    if is_berry && client.major >= 3 {
        all.push(("YARN_NETWORK_CONCURRENCY", CONNECTIONS));
    }
    if is_berry && client.major >= 4 {
        // In hardened mode, yarn resolves the lock file again, and rejects it because the proxy serves abridged metadata.
        all.push(("YARN_ENABLE_HARDENED_MODE", "0"));
    }
    if !is_offline {
        // The proxy refuses requirements from other hosts. Without this, asking for one would count as a violation.
        all.extend([("https_proxy", proxy), ("no_proxy", "127.0.0.1")]);
        all.extend(is_berry.then_some(("YARN_HTTPS_PROXY", proxy)));
    }
    all.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}
