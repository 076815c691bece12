//! Finds the project's own package manager and its version, if that is not npm. Pure.

use std::fmt;

use quorate_proto::result::Assist;
use semver::Version;

use super::era::newest_of;
use super::{Project, bun, declared_in};
use crate::ecosystem::assist;
use crate::executor::npm_lock::LockKind;
use crate::executor::toolchains::node::{loose, version_text};
use crate::recipe::{Directory, Install, NodeInstall, ToolName, Versions};
use crate::workflow::Tool;

/// Since when most publishers used each major version of pnpm, in Unix seconds.
const PNPM_MAJORS: [(i64, u64); 6] = [
    (0, 6),
    (1_651_363_200, 7),  // 2022-05
    (1_679_875_200, 8),  // 2023-03-27
    (1_713_225_600, 9),  // 2024-04-16
    (1_736_294_400, 10), // 2025-01-08
    (1_780_272_000, 11), // 2026-06
];

/// A package manager other than npm, in this version or the nearest one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Manager {
    /// pnpm.
    Pnpm(Version),
    /// yarn. Version 1 and the later ones are different programs.
    Yarn(Version),
}

impl Manager {
    /// The name of its program.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Pnpm(_) => "pnpm",
            Self::Yarn(_) => "yarn",
        }
    }

    /// The wanted version.
    pub fn version(&self) -> &Version {
        let (Self::Pnpm(version) | Self::Yarn(version)) = self;
        version
    }

    /// Returns its entry among the tools of a recipe.
    pub(crate) fn tool(&self) -> (ToolName, String) {
        (if matches!(self, Self::Pnpm(_)) { ToolName::Pnpm } else { ToolName::Yarn }, version_text(self.version()))
    }

    /// Whether it is yarn 2 or later.
    pub fn is_berry(&self) -> bool {
        matches!(self, Self::Yarn(version) if version.major > 1)
    }
}

impl fmt::Display for Manager {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.name(), version_text(self.version()))
    }
}

/// The manager that installs the project: the one that wrote its lock file. Without a lock file, pnpm if the project asks for it.
pub fn own(project: &Project, date: Option<i64>) -> Option<Manager> {
    let is_for_pnpm = || declared(project, "pnpm").is_some() || project.is_pnpm_workspace;
    match project.lock.as_ref().map(|lock| (lock.kind, lock.format.as_str())) {
        Some((LockKind::Pnpm, _)) => Some(Manager::Pnpm(pnpm(project, date))),
        Some((LockKind::Yarn, format)) => Some(Manager::Yarn(declared(project, "yarn").unwrap_or_else(|| yarn_of(format)))),
        Some((LockKind::Npm | LockKind::Shrinkwrap | LockKind::Bun, _)) => None,
        None => is_for_pnpm().then(|| Manager::Pnpm(pnpm(project, date))),
    }
}

/// The assist for a manager whose version no manifest states.
pub fn guess(project: &Project, manager: &Manager) -> Option<Assist> {
    let reason = "no manifest states its version, so the release workflow, the lock file's format or the date chose it";
    declared(project, manager.name()).is_none().then(|| assist("manager-version", &manager.to_string(), reason))
}

/// The version of pnpm: from a manifest, else from the release workflow, else the one of the time that reads the lock file.
pub(crate) fn pnpm(project: &Project, date: Option<i64>) -> Version {
    let hinted = || loose(project.publication.as_ref()?.tool(Tool::Pnpm)?);
    declared(project, "pnpm").or_else(hinted).unwrap_or_else(|| {
        let of_day = PNPM_MAJORS.iter().rev().find(|(since, _)| date.is_none_or(|date| *since <= date)).unwrap_or(&PNPM_MAJORS[0]).1;
        newest_of(match project.lock.as_ref().filter(|lock| lock.kind == LockKind::Pnpm).map(|lock| lock.format.as_str()) {
            None | Some("") => of_day,
            Some("5.4") => 7,
            Some(format) if format.starts_with('5') => 6,
            Some(format) if format.starts_with('6') => 8,
            Some(_) => of_day.max(9),
        })
    })
}

fn yarn_of(format: &str) -> Version {
    newest_of(match format.parse::<u64>() {
        Err(_) => 1,
        Ok(..=4) => 2,
        Ok(5..=6) => 3,
        Ok(_) => 4,
    })
}

fn declared(project: &Project, name: &str) -> Option<Version> {
    let mut manifests = [project.workspace.as_ref(), Some(&project.manifest)].into_iter().flatten();
    manifests.find_map(|manifest| loose(declared_in(manifest).filter(|(found, _)| *found == name)?.1))
}

/// Returns the step by which a manager installs. `None` stands for npm.
pub(crate) fn step(manager: Option<&Manager>, install: NodeInstall) -> Install {
    match manager {
        Some(Manager::Pnpm(_)) => Install::Pnpm(install),
        Some(Manager::Yarn(_)) => Install::Yarn(install),
        None => Install::Npm(install),
    }
}

/// Returns the installation of a whole project by its own package manager, and that tool unless it is npm. npm installs by `of_npm`.
pub(crate) fn of_project(
    project: &Project,
    bun: Option<&str>,
    date: Option<i64>,
    of_npm: Versions,
) -> (Option<(ToolName, String)>, Install) {
    let locked = whole(project, if project.lock.is_some() { Versions::Lock } else { Versions::Date });
    match (bun.filter(|_| bun::is_installer(project)), own(project, date)) {
        (Some(version), _) => (Some((ToolName::Bun, version.to_owned())), Install::Bun(locked)),
        (None, Some(manager)) => (Some(manager.tool()), step(Some(&manager), locked)),
        (None, None) => (None, Install::Npm(whole(project, of_npm))),
    }
}

/// Returns what can choose the versions if npm installs the project.
pub(crate) fn versions_for_npm(project: &Project) -> Versions {
    match &project.lock {
        Some(lock) if lock.kind.is_npms() && project.is_locked() => Versions::Lock,
        Some(_) => Versions::ForeignLock,
        None => Versions::Date,
    }
}

/// Returns the settings that install all packages of a project.
pub(crate) fn whole(project: &Project, versions: Versions) -> NodeInstall {
    let further_lock = project.further_lock.as_deref().map(Directory::of);
    NodeInstall { directory: Directory::of(&project.root), versions: Some(versions), further_lock, ..NodeInstall::default() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::executor::npm_lock::parse;
    use serde_json::{Value, json};

    fn chosen(manifest: Value, lock: Option<(LockKind, &str)>) -> String {
        let project = Project { manifest, lock: lock.map(|(kind, text)| parse(kind, text.as_bytes())), ..Project::default() };
        let Some(manager) = own(&project, Some(1_750_000_000)) else { return "npm".to_owned() };
        format!("{manager}{}", if guess(&project, &manager).is_some() { "?" } else { "" })
    }

    #[test]
    fn the_format_of_the_lock_file_limits_the_version() {
        for (kind, text, manager) in [
            (LockKind::Pnpm, "lockfileVersion: 5.3\n", "pnpm 6?"),
            (LockKind::Pnpm, "lockfileVersion: 5.4\r\n", "pnpm 7?"),
            (LockKind::Pnpm, "lockfileVersion: '6.0'\n", "pnpm 8?"),
            (LockKind::Pnpm, "---\nlockfileVersion: \"9.0\"\n", "pnpm 10?"),
            (LockKind::Yarn, "# yarn lockfile v1\n\na@1:\n  version \"1.0.0\"\n", "yarn 1?"),
            (LockKind::Yarn, "__metadata:\n  version: 6\n", "yarn 3?"),
            (LockKind::Yarn, "__metadata:\r\n  version: 8\r\n", "yarn 4?"),
            (LockKind::Npm, "{}", "npm"),
        ] {
            assert_eq!(chosen(json!({}), Some((kind, text))), manager, "{text}");
        }
    }

    #[test]
    fn the_version_in_the_manifest_comes_first() {
        let lock = Some((LockKind::Pnpm, "lockfileVersion: '9.0'\n"));
        assert_eq!(chosen(json!({ "packageManager": "pnpm@9.1.0+sha256.abc" }), lock), "pnpm 9.1.0");
        assert_eq!(chosen(json!({ "devEngines": { "packageManager": { "name": "pnpm", "version": "^11.1.0" } } }), lock), "pnpm 11");
        assert_eq!(chosen(json!({ "packageManager": "yarn@1.22.0" }), lock), "pnpm 10?");
        assert_eq!(chosen(json!({ "packageManager": "pnpm@https://forge.example/pnpm.tgz" }), lock), "pnpm 10?");
        assert_eq!(chosen(json!({ "packageManager": "pnpm@9.1.0" }), None), "pnpm 9.1.0");
        assert_eq!(chosen(json!({}), None), "npm");
    }
}
