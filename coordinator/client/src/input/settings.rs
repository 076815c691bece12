//! Finds the policy, the coordinator and the user's folders, from options and the environment.

use std::path::{Path, PathBuf};

pub(crate) use quorate_audit::user_folder;
use quorate_verify::{Server, Trust};

/// A setting that the command needs, and that the user has not given.
#[derive(Debug, thiserror::Error)]
pub(crate) enum MissingSetting {
    /// Has the default path, if there is a home folder.
    #[error("no policy was found: {}", .0.as_ref().map_or("there is no home directory".to_owned(), |p| format!("`{}` does not exist", p.display())))]
    Policy(Option<PathBuf>),
    #[error("no coordinator is configured")]
    Server,
}

/// Reads the policy at `given`, else the one at `usual`.
pub(crate) fn trust(given: Option<&Path>, usual: Option<&Path>) -> anyhow::Result<Trust> {
    let path = given.or(usual.filter(|path| path.exists()));
    Ok(Trust::load(path.ok_or_else(|| MissingSetting::Policy(usual.map(Path::to_owned)))?)?)
}

/// The coordinator at `address`.
pub(crate) fn server(address: Option<&str>) -> anyhow::Result<Server> {
    // CI services set variables without a value to an empty text.
    Ok(keeping_findings(Server::at(address.filter(|text| !text.is_empty()).ok_or(MissingSetting::Server)?)?, None))
}

/// Has verified findings kept in `directory`, or else in the user's cache.
pub(crate) fn keeping_findings(server: Server, directory: Option<PathBuf>) -> Server {
    static WARNING: std::sync::Once = std::sync::Once::new();
    let of_environment = || std::env::var_os("QUORATE_CACHE_DIR").filter(|path| !path.is_empty()).map(PathBuf::from);
    let Some(directory) = quorate_scan::settings::cache::cache_dir(directory.or_else(of_environment).as_deref()) else { return server };
    server.keeping_findings(&directory, |path, error| {
        WARNING.call_once(|| {
            eprintln!("note: a coordinator could hide an earlier finding, because `{}` cannot be used: {error}", path.display());
        });
    })
}

/// The policy in force when `--policy` names an alternative: the one in `QUORATE_POLICY`, else the usual one.
pub(crate) fn current_policy() -> Option<PathBuf> {
    std::env::var_os("QUORATE_POLICY").map(PathBuf::from).or_else(usual_policy)
}

/// `$XDG_CONFIG_HOME/quorate/policy.toml`, else `~/.config/quorate/policy.toml`.
pub(crate) fn usual_policy() -> Option<PathBuf> {
    Some(user_folder("XDG_CONFIG_HOME", ".config")?.join("policy.toml"))
}
