//! Reads the releases of a package: their files, their states, and what changed from one to the next.

use std::collections::{BTreeMap, BTreeSet};

use quorate_proto::version::list_order;
use quorate_proto::{ArtifactId, Purl};
use quorate_report::advice::Decision;
use quorate_tally::share::Kind;
use quorate_tally::{Flag, Policy, State};

use super::listed::{Answer, Listed};
use super::words;
use crate::store::rows::{ArtifactKey, SlotKey, VerdictRow, flag_bit, unqualified};
use crate::store::{Budget, Store, StoreError};
use crate::verdicts::built_with::BuiltWith;

/// Files that are read of a package.
const FILES_READ_MAX: usize = 1_000;

/// Releases in the table of a package. The strip has more.
const RELEASES_SHOWN: usize = 20;

/// Releases in the strip.
pub(super) const STRIP_MAX: usize = 80;

/// Files on the page of a release.
const FILES_SHOWN: usize = 70;

/// Results that are read to find a build of a release, the newest first.
const RESULTS_READ: usize = 8;

/// The data of the page of a package or a release.
pub(super) struct Package {
    /// The package, with the version that was asked for.
    pub asked: Purl,
    /// All releases, newest first.
    pub releases: Vec<Release>,
    /// The places of the releases in the table, each with what is different from the release before.
    pub shown: Vec<(usize, Vec<String>)>,
    /// The verdict that gives a release its decision, by its place. Only the releases that the page shows have one.
    pub gravest: BTreeMap<usize, Listed>,
    /// Files of the release that was asked for, with their verdicts.
    pub files: Vec<(ArtifactId, Option<Listed>)>,
    /// Whether the package has more files than were read.
    pub truncated: bool,
}

/// A release with the verdicts on its files.
pub(super) struct Release {
    pub version: String,
    /// Its package URL. It has qualifiers if the question has some, so that a mirror's releases stay apart.
    pub package: Purl,
    pub files: Vec<(ArtifactId, Option<VerdictRow>)>,
}

/// Facts about the build of a release, by its newest result.
#[derive(Default)]
struct Facts {
    source: Option<String>,
    tools: BTreeSet<String>,
}

impl Release {
    /// The gravest state of its files. Drills do not count.
    pub(super) fn state(&self) -> State {
        let real = |row: &&VerdictRow| row.flags & flag_bit(Flag::Drill) == 0;
        let states = self.files.iter().filter_map(|(_, row)| row.as_ref()).filter(real).map(|row| row.state);
        let grave = |state: &State| words::GRAVEST_FIRST.iter().position(|listed| listed == state);
        states.min_by_key(grave).unwrap_or(State::Pending)
    }

    /// Returns the verdict with the worst decision among its files. Returns `None` if only a missing verdict holds the release.
    fn gravest(&self, store: &Store, policy: &Policy) -> Result<Option<Listed>, StoreError> {
        let mut decided = Vec::new();
        let mut is_complete = true;
        for (file, _) in &self.files {
            match store.verdict(file)? {
                Some(view) if view.verdict.flags.contains(&Flag::Drill) => {}
                Some(view) => decided.push((Answer::load(store, policy, &view)?.decision, view)),
                None => is_complete = false,
            }
        }
        let state = self.state();
        let worst = decided.into_iter().max_by_key(|(decision, view)| (*decision, view.verdict.state == state));
        let worst = worst.filter(|(decision, _)| is_complete || *decision != Decision::Pass);
        worst.map(|(_, view)| Listed::load(store, policy, view)).transpose()
    }

    /// The release before changed into this one: its number of files, source and tools.
    fn changes_since(&self, before: &Self, facts: &Facts, facts_before: &Facts) -> Vec<String> {
        let mut changes = Vec::new();
        if self.files.len() != before.files.len() {
            changes.push(format!("files: {} → {}", before.files.len(), self.files.len()));
        }
        if let (Some(source), Some(source_before)) = (&facts.source, &facts_before.source)
            && source != source_before
        {
            changes.push(format!("source: {} → {}", words::plain(source_before, 100), words::plain(source, 100)));
        }
        // A release without a build names no tools.
        if !facts.tools.is_empty() && !facts_before.tools.is_empty() {
            let list = |tools: Vec<&String>| words::plain(&tools.into_iter().map(String::as_str).collect::<Vec<_>>().join(", "), 100);
            let (new, gone) =
                (list(facts.tools.difference(&facts_before.tools).collect()), list(facts_before.tools.difference(&facts.tools).collect()));
            changes.extend((!new.is_empty()).then(|| format!("new tools: {new}")));
            changes.extend((!gone.is_empty()).then(|| format!("tools no longer used: {gone}")));
        }
        changes
    }
}

impl Package {
    /// Reads a package. Without results about it there are no releases.
    pub(super) fn load(store: &Store, policy: &Policy, asked: Purl) -> Result<Self, StoreError> {
        let (mut files, truncated) = store.artifacts_of(&asked.without_version(), FILES_READ_MAX, &Budget::default())?;
        if truncated && let Some(version) = asked.version() {
            // The release that was asked for must not be among the missing ones.
            files.retain(|file| file.slot.package.version() != Some(version));
            files.extend(store.artifacts_of(&asked, FILES_READ_MAX, &Budget::default())?.0);
        }
        let mut by_version: BTreeMap<String, Vec<_>> = BTreeMap::new();
        for file in files {
            let row = store.verdict_row(&ArtifactKey::of(&file))?;
            by_version.entry(file.slot.package.version().unwrap_or_default().to_owned()).or_default().push((file, row));
        }
        let is_qualified = unqualified(&asked) != asked.to_string();
        let mut releases = Vec::new();
        for (version, mut files) in by_version {
            files.sort_by(|(one, _), (other, _)| one.slot.cmp(&other.slot));
            let package = files[0].0.slot.package.clone();
            let package = if is_qualified { package } else { unqualified(&package).parse().unwrap_or(package) };
            releases.push(Release { version, package, files });
        }
        releases.sort_by(|one, other| list_order(asked.version_order(), &other.version, &one.version));
        let mut package = Self { asked, releases, shown: Vec::new(), gravest: BTreeMap::new(), files: Vec::new(), truncated };
        package.show(store, policy)?;
        Ok(package)
    }

    /// The release that was asked for, if there are results about it.
    pub(super) fn chosen(&self) -> Option<usize> {
        self.asked.version().and_then(|version| self.releases.iter().position(|release| release.version == version))
    }

    /// Finds what was built with the release that was asked for, if that is flagged.
    pub(super) fn built_with(&self, store: &Store) -> Result<Option<BuiltWith>, StoreError> {
        self.chosen().and_then(|at| self.gravest.get(&at)).map_or(Ok(None), |listed| BuiltWith::of_verdict(store, &listed.view.verdict))
    }

    /// Returns the decision about the release at a place of the list.
    pub(super) fn decision(&self, at: usize) -> Decision {
        self.gravest.get(&at).map_or(Decision::Hold, |listed| listed.answer.decision)
    }

    fn show(&mut self, store: &Store, policy: &Policy) -> Result<(), StoreError> {
        let chosen = self.chosen();
        if let Some(at) = chosen {
            let files = self.releases[at]
                .files
                .iter()
                .take(FILES_SHOWN)
                .map(|(file, _)| Ok((file.clone(), store.verdict(file)?.map(|view| Listed::load(store, policy, view)).transpose()?)));
            self.files = files.collect::<Result<_, StoreError>>()?;
        }
        let places = chosen.map_or(0..self.releases.len().min(RELEASES_SHOWN), |at| at..at + 1);
        let mut facts = self.facts(store, places.start)?;
        for at in places {
            let before = self.facts(store, at + 1)?;
            let older = self.releases.get(at + 1);
            let changes = older.map_or_default(|older| self.releases[at].changes_since(older, &facts, &before));
            self.shown.push((at, changes));
            facts = before;
        }
        for at in (0..self.releases.len().min(STRIP_MAX)).chain(chosen.filter(|at| *at >= STRIP_MAX)) {
            if let Some(listed) = self.releases[at].gravest(store, policy)? {
                self.gravest.insert(at, listed);
            }
        }
        Ok(())
    }

    /// Facts about the release at a place of the list. There are none behind its end.
    fn facts(&self, store: &Store, at: usize) -> Result<Facts, StoreError> {
        let Some((file, _)) = self.releases.get(at).and_then(|release| release.files.first()) else { return Ok(Facts::default()) };
        let results = store.slot_rows(&[SlotKey::of(&file.slot)], Kind::Result, store.log().published().head.size)?;
        for (leaf, certificate) in results.into_iter().rev().take(RESULTS_READ) {
            let statement = store.statement(leaf, certificate)?;
            let result = statement.result();
            if let Some(source) = &result.source {
                return Ok(Facts {
                    source: Some(source.uri.clone()),
                    tools: result.toolchain.iter().map(|tool| tool.name.clone()).collect(),
                });
            }
        }
        Ok(Facts::default())
    }
}
