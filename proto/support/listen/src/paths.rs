//! Reads paths in configuration files.

use std::path::{Path, PathBuf};

/// Replaces a leading `~` by the home folder, as a shell does.
pub fn at_home(path: &Path) -> PathBuf {
    under(std::env::home_dir(), path)
}

fn under(home: Option<PathBuf>, path: &Path) -> PathBuf {
    match (path.strip_prefix("~"), home) {
        (Ok(rest), Some(home)) => home.join(rest),
        _ => path.to_path_buf(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_can_start_at_the_home_folder() {
        let home = || Some(PathBuf::from("/home/ada"));
        assert_eq!(under(home(), Path::new("~/data")), Path::new("/home/ada/data"));
        for path in ["data", "/data", "~ada/data", "a/~"] {
            assert_eq!(under(home(), Path::new(path)), Path::new(path));
        }
    }
}
