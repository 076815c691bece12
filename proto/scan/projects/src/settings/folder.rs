//! Finds the user's directories for configuration and caches.

use std::path::PathBuf;

/// The directory `quorate` below the one that `variable` names, or else below `usual` in the user's home directory.
pub fn user_folder(variable: &str, usual: &str) -> Option<PathBuf> {
    // SPEC XDG base directories: a relative path in the environment is ignored.
    let named = std::env::var_os(variable).map(PathBuf::from).filter(|path| path.is_absolute());
    let home = || std::env::home_dir().filter(|path| path.is_absolute());
    Some(named.or_else(|| Some(home()?.join(usual)))?.join("quorate"))
}
