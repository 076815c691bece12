//! Defines programs, environment variables and folders for every command of an npm build. Pure.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use quorate_proto::result::Tool;

use crate::build_dir::{TOOLS, Task};
use crate::npm::proxy::PORT;
use crate::sandbox::{Mode, Network};

/// A node and a package manager. Their paths are the same inside and outside of the sandbox.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Equipment {
    /// The runtime's program.
    pub node: PathBuf,
    /// The main script of the package manager.
    pub npm: PathBuf,
    /// Folders outside of `/usr` that the sandbox must show.
    pub folders: Vec<PathBuf>,
    /// Both tools, described for a result.
    pub tools: Vec<Tool>,
}

/// The tools of a build.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bench {
    /// Installs requirements and runs scripts.
    pub build: Equipment,
    /// Packs.
    pub pack: Equipment,
}

impl Equipment {
    /// The first words of a command that runs the package manager.
    pub fn npm_command(&self) -> [String; 2] {
        [&self.node, &self.npm].map(|path| path.display().to_string())
    }
}

impl Bench {
    /// Describes a command for the sandbox.
    pub fn task(&self, with: &Equipment, argv: Vec<String>, network: Network, tools: Mode) -> Task {
        let mut folders: Vec<_> = self.build.folders.iter().chain(&self.pack.folders).cloned().collect();
        folders.sort();
        folders.dedup();
        let mut variables = variables(with);
        if network == Network::None {
            // npm then fails at once where it would try to reach the registry several times.
            variables.insert("npm_config_offline".to_owned(), "true".to_owned());
        }
        Task { argv, variables, network, folders, tools }
    }
}

/// Environment variables that keep npm inside the sandbox and its output the same in every run.
fn variables(with: &Equipment) -> BTreeMap<String, String> {
    let own = with.node.parent().unwrap_or(Path::new("/usr/bin")).display();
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
        ("npm_config_maxsockets", "8".to_owned()),
        ("npm_config_replace_registry_host", "always".to_owned()),
        ("NO_UPDATE_NOTIFIER", "1".to_owned()),
        // husky would install git hooks, which a packed file never contains.
        ("HUSKY", "0".to_owned()),
        ("COREPACK_ENABLE_DOWNLOAD_PROMPT", "0".to_owned()),
        // Otherwise pnpm downloads the version of itself that the source names, and fails without a network.
        ("npm_config_manage_package_manager_versions", "false".to_owned()),
        ("npm_config_package_manager_strict", "false".to_owned()),
        ("PATH", format!("{TOOLS}/bin:{own}:/usr/local/bin:/usr/bin:/bin")),
    ];
    fixed.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
}
