//! Chooses a JDK: the very release that built a file, else one of its major version, else the next that can be had.

use std::path::{Path, PathBuf};

use quorate_inspect::registry::maven::jar::jdk_version;
use quorate_proto::result::{Assist, Phase, Tool};
use quorate_rules::packaging::maven::OTHER_JDK;

use crate::build_dir::{BuildError, Failure};
use crate::ecosystem::{Context, NEAREST_TOOLCHAIN, assist, tool};
use crate::toolchain::Kind;

/// The major versions with long support.
pub(crate) const USUAL: [u16; 5] = [8, 11, 17, 21, 25];
/// Where distributions install JDKs.
const INSTALLED: &str = "/usr/lib/jvm";

/// A JDK on this machine.
#[derive(Debug)]
pub(crate) struct Jdk {
    pub(crate) home: PathBuf,
    /// The folders that a sandbox must show.
    pub(crate) folders: Vec<PathBuf>,
    pub(crate) tool: Tool,
}

impl Jdk {
    pub(crate) async fn nearest(context: &Context, wanted: &str) -> Result<Self, BuildError> {
        let own = major(wanted);
        let (installed, mut others) = (installed(), USUAL);
        others.sort_by_key(|usual| (*usual < own, usual.abs_diff(own)));
        for version in [wanted.to_owned(), own.to_string()].into_iter().chain(others.map(|major| major.to_string())) {
            if let Some(toolchain) = context.toolchain(Kind::Java, &version).await? {
                let home = Some(toolchain.folder.join("lib/jvm")).filter(|home| home.is_dir()).unwrap_or_else(|| toolchain.folder.clone());
                return Ok(Self { home, tool: toolchain.tool(), folders: vec![toolchain.folder] });
            }
            if let Some((own, home)) = installed.iter().find(|(own, _)| is_release_of(own, &version)) {
                // Debian keeps a JDK's settings there.
                let settings = PathBuf::from(format!("/etc/java-{}-openjdk", major(own)));
                let folders = Vec::from_iter(Some(settings).filter(|folder| folder.is_dir()));
                return Ok(Self { home: home.clone(), folders, tool: tool(Kind::Java.name(), own, None) });
            }
        }
        Err(Failure::found(Phase::Plan, format!("JDK {wanted} cannot be had, nor any other")).into())
    }

    /// What a result must say if this is not the wanted JDK.
    pub(crate) fn assist(&self, wanted: &str) -> Option<Assist> {
        let own = &self.tool.version;
        let name = if major(own) == major(wanted) { NEAREST_TOOLCHAIN } else { OTHER_JDK };
        (!is_release_of(own, wanted)).then(|| assist(name, &format!("java {own}"), &format!("JDK {wanted} cannot be had")))
    }
}

fn major(version: &str) -> u16 {
    version.split('.').next().and_then(|major| major.parse().ok()).unwrap_or(0)
}

fn is_release_of(version: &str, wanted: &str) -> bool {
    format!("{version}.").starts_with(&format!("{wanted}."))
}

/// The versions and folders of this machine's own JDKs.
fn installed() -> Vec<(String, PathBuf)> {
    let homes = Path::new(INSTALLED).read_dir().into_iter().flatten().flatten().filter_map(|entry| entry.path().canonicalize().ok());
    let versioned = homes.filter(|home| home.join("bin/javac").is_file()).filter_map(|home| {
        let release = std::fs::read_to_string(home.join("release")).ok()?;
        Some((jdk_version(release.lines().find_map(|line| line.strip_prefix("JAVA_VERSION="))?.trim_matches('"')), home))
    });
    let mut all: Vec<_> = versioned.collect();
    all.sort();
    all
}
