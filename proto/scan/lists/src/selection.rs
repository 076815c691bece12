//! Selects the packages that an audit judges.

use quorate_lockfile::project::{Item, Project};
use quorate_projects::{CargoChange, Changes, EarlierVersions, File, Search};
use quorate_report::text::count;
use quorate_report::{Report, Since};

use crate::options::AuditOptions;

/// Files that a note names. The rest is counted.
const FILES_SHOWN_MAX: usize = 3;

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
    /// The effect of `--since`.
    pub comparison: Comparison,
    /// The actions that `--since` has left out, although a tag or branch that they lead to may have moved.
    pub unchanged_actions: Vec<Item>,
    /// The cargo projects that have changed since the revision.
    pub cargo_changes: Vec<CargoChange>,
}

/// The effect of `--since`, and of the paths that the project's settings exclude. Without them, its methods add nothing.
#[derive(Debug, Default)]
pub struct Comparison {
    since: Option<Since>,
    earlier: EarlierVersions,
    excluded_files: usize,
}

impl Comparison {
    /// The versions that a package had at the revision. Empty if it was added.
    pub fn before(&self, item: &Item) -> Vec<String> {
        self.earlier.of(item)
    }

    /// Adds the revision to a report, with the number of packages that were left out.
    pub fn mark(&self, report: Report) -> Report {
        let report = report.excluding(self.excluded_files);
        match &self.since {
            Some(since) => report.since(since.clone()),
            None => report,
        }
    }
}

impl AuditOptions {
    /// Reads the packages to judge. It asks no package client and no registry.
    pub fn read(&self, installed: Installed) -> anyhow::Result<Selection> {
        let mut selection = match &self.since {
            Some(revision) => {
                anyhow::ensure!(installed.managers == 0, "installed packages have no git history: leave out --since");
                self.changed(revision)?
            }
            None => self.all(installed)?,
        };
        for item in &mut selection.items {
            item.entry.take_as_public(&self.mirror);
            if self.actions {
                item.entry.treat_as_action();
            }
        }
        Ok(selection)
    }

    /// The files that the arguments name, and those of their folders. If package managers are asked, there is no default folder.
    pub fn dependency_files(&self, managers: usize) -> anyhow::Result<Vec<File>> {
        self.files_and_excluded(managers).map(|(files, _)| files)
    }

    fn files_and_excluded(&self, managers: usize) -> anyhow::Result<(Vec<File>, usize)> {
        if self.files.is_empty() && managers > 0 {
            return Ok((Vec::new(), 0));
        }
        self.search().find_and_count_excluded().map_err(|error| self.with_hint(error.into()))
    }

    /// Adds to the error of a search that `--actions` is missing, if the project has workflows and no other dependency file.
    fn with_hint(&self, error: anyhow::Error) -> anyhow::Error {
        let has_only_workflows = self.search().find().is_err() && self.search().with_actions(true).find().is_ok();
        if has_only_workflows && !self.no_actions {
            anyhow::anyhow!("{error:#}\nhint: to check the GitHub Actions in the workflows, pass --actions")
        } else {
            error
        }
    }

    pub(crate) fn search(&self) -> Search<'_> {
        Search::new(&self.files, &self.exclude).with_actions(self.actions).without(&self.exclusion)
    }

    fn all(&self, installed: Installed) -> anyhow::Result<Selection> {
        let (files, excluded_files) = self.files_and_excluded(installed.managers)?;
        let found = files.iter().map(File::items).collect::<Result<Vec<_>, _>>()?;
        let Project { items, notes } = installed.items.into_iter().chain(found.into_iter().flatten()).collect();
        // A workflow need not use any action.
        anyhow::ensure!(!items.is_empty() || excluded_files > 0 || files.iter().any(File::has_actions), "no file names a package");
        Ok(Selection {
            items,
            notes,
            comparison: Comparison { excluded_files, ..Comparison::default() },
            unchanged_actions: Vec::new(),
            cargo_changes: Vec::new(),
        })
    }

    fn changed(&self, revision: &str) -> anyhow::Result<Selection> {
        let Changes {
            project: Project { items, mut notes }, left_out, unread, earlier, excluded, unchanged_actions, cargo_changes, ..
        } = self.search().changes(revision).map_err(|error| self.with_hint(error.into()))?;
        if !unread.is_empty() {
            let shown: Vec<_> = unread.iter().take(FILES_SHOWN_MAX).map(String::as_str).collect();
            let more = if unread.len() > shown.len() { ", …" } else { "" };
            let files = count(unread.len(), "file");
            notes.push(format!(
                "left out {files} that cannot be read in full, and in which no dependency changed since {revision}: {}{more}",
                shown.join(", ")
            ));
        }
        let since = Some(Since { revision: revision.to_owned(), left_out });
        Ok(Selection {
            items,
            notes,
            comparison: Comparison { since, earlier, excluded_files: excluded },
            unchanged_actions,
            cargo_changes,
        })
    }
}
