//! Decides whether stored facts can replace the inspection of a file.
//!
//! They can if they are about the very bytes that would be installed, and if the file passes with them under the current settings. Any
//! other file is inspected again, because its report needs the changes, and because a missing tag can appear.

use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_lockfile::Entry;
use quorate_lockfile::target::Names;

use super::Task;
use crate::clock::now;
use crate::collect::code::CheckedCode;
use crate::collect::fact_cache::{FileFacts, ReleaseFacts};
use crate::collect::findings::{CheckedFile, CheckedRelease, Findings};
use crate::collect::pins::{self, PinMatch};
use crate::select::files::{self, ChosenFile};

impl Task {
    /// Returns the `tasks` that must ask a registry or a git host. Adds the results of the others to `findings`.
    pub(in crate::collect::comparisons) fn unsettled(tasks: Vec<Self>, findings: &mut Findings) -> Vec<Self> {
        let mut unsettled = Vec::new();
        for task in tasks {
            if let Some(release) = task.recall_release() {
                findings.insert(task.package, release);
            } else {
                unsettled.push(task);
            }
        }
        unsettled
    }

    /// Returns the stored facts about the release. There are none if an operator has flagged it, because it may have found something new.
    pub(super) fn stored_facts(&self) -> ReleaseFacts {
        if self.known.network.has_objection(&self.package) { ReleaseFacts::default() } else { self.facts.recall(&self.package, now()) }
    }

    /// Returns the release's result from stored facts alone, if the dependency files pin every file that would be installed.
    fn recall_release(&self) -> Option<CheckedRelease> {
        let stored = self.stored_facts();
        let mut release = CheckedRelease::default();
        let chosen = if let Some(chosen) = files::without_index(&self.package, &self.entries).ok()? {
            chosen
        } else {
            release.unusual.clone_from(&stored.unusual);
            self.choose_from_stored_list(&stored.names, &mut release)?
        };
        for file in chosen {
            let facts = self.find(&stored, &file).filter(|facts| self.pin_match(facts, &release.names) == PinMatch::Same)?;
            release.files.push(self.passing(facts)?);
        }
        Some(release)
    }

    /// Returns one file's result from the `stored` facts. Without a pinned hash, the registry is asked whether it still has the same file.
    pub(super) async fn recall_file(&self, stored: &ReleaseFacts, file: &ChosenFile, names: &Names) -> Option<CheckedFile> {
        let facts = self.find(stored, file)?;
        let checked = self.passing(facts)?;
        let is_same = match self.pin_match(facts, names) {
            PinMatch::Same => true,
            PinMatch::Unpinned => self.inspector.published_digest(&self.package, file.clone()).await == Some(facts.artifact.digest),
            PinMatch::Different => false,
        };
        is_same.then_some(checked)
    }

    /// Chooses among the files that a Python index listed earlier. A release can gain files at any time, so the `stored` list is only used
    /// if it has every file that the dependency files allow.
    fn choose_from_stored_list(&self, stored: &Names, release: &mut CheckedRelease) -> Option<Vec<ChosenFile>> {
        let digests: BTreeSet<_> = stored.iter().map(|(digest, _)| *digest).collect();
        if !self.entries.iter().map(Entry::sha256).all(|pinned| !pinned.is_empty() && pinned.is_subset(&digests)) {
            return None;
        }
        let listed = stored.iter().map(|(digest, name)| Some((name.parse().ok()?, *digest))).collect::<Option<_>>()?;
        self.choose_listed(listed, release).ok()
    }

    fn find<'s>(&self, stored: &'s ReleaseFacts, file: &ChosenFile) -> Option<&'s FileFacts> {
        let upgraded_from = self.known.upgraded_from(&self.package);
        stored.files.iter().find(|facts| facts.chosen == *file && facts.upgraded_from == upgraded_from)
    }

    /// Compares the file that `facts` are about with the one that would be installed. `names` is the list of a Python index, or empty.
    fn pin_match(&self, facts: &FileFacts, names: &Names) -> PinMatch {
        if names.is_empty() {
            pins::compare(&self.entries, facts.artifact.digest, &facts.checksums, facts.account.sum)
        } else {
            PinMatch::of(names.contains(&(facts.artifact.digest, facts.artifact.slot.file.to_string())))
        }
    }

    /// Returns the result that follows from `facts` today, unless the decision or the report needs the file's changes.
    pub(super) fn passing(&self, facts: &FileFacts) -> Option<CheckedFile> {
        // Facts are never stored for an unread repository, and a file that passes gets no advice about rebuilds.
        let code = CheckedCode::of_origin(facts.worst);
        let file = CheckedFile { code: Some(Arc::new(code)), ..self.conclude(facts) };
        (!self.upgrade(&self.inspector).needs_changes(&file)).then_some(file)
    }
}
