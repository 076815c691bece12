//! Selects the packages that an audit judges.

use quorate_lockfile::project::{Item, Project};
use quorate_projects::File;

use crate::options::AuditOptions;

/// The packages that package managers have installed. The default is for an audit of files alone.
#[derive(Debug, Default)]
pub struct Installed {
    /// The number of package managers that were asked.
    pub managers: usize,
    /// Their packages.
    pub items: Vec<Item>,
}

/// The packages that an audit judges.
#[derive(Debug)]
#[non_exhaustive]
pub struct Selection {
    /// The packages, and an item for each line or file that was not read.
    pub items: Vec<Item>,
    /// Remarks for people.
    pub notes: Vec<String>,
}

impl AuditOptions {
    /// Reads the packages to judge. It asks no package client and no registry.
    pub fn read(&self, installed: Installed) -> anyhow::Result<Selection> {
        let found = self.dependency_files(installed.managers)?.iter().map(File::items).collect::<Result<Vec<_>, _>>()?;
        let Project { mut items, notes } = installed.items.into_iter().chain(found.into_iter().flatten()).collect();
        anyhow::ensure!(!items.is_empty(), "no file names a package");
        for item in &mut items {
            item.entry.take_as_public(&self.mirror);
        }
        Ok(Selection { items, notes })
    }

    /// The files that the arguments name, and those of their folders. If package managers are asked, there is no default folder.
    pub fn dependency_files(&self, managers: usize) -> anyhow::Result<Vec<File>> {
        let is_wanted = !self.files.is_empty() || managers == 0;
        Ok(if is_wanted { quorate_projects::find(&self.files, &self.exclude)? } else { Vec::new() })
    }
}
