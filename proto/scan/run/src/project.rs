//! Selects the packages of a project that need to be checked, and builds the report from their results.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use anyhow::Context as _;
use quorate_audit::{Comparison, Installed, Selection};
use quorate_inspect::Inspector;
use quorate_lockfile::project::Item;
use quorate_lockfile::target::{Choice, Names};
use quorate_lockfile::{Entry, PrivateScopes, Target};
use quorate_proto::ArtifactId;
use quorate_proto::{Digest, Purl};
use quorate_registries::cache::Cache;
use quorate_report::text::{count, visible};
use quorate_report::{Facts, NetworkSource, Outcome, Report, Row};
use quorate_tally::Policy;
use quorate_tally::conclusion::Conclusion;
use quorate_tally::cooldown::CooldownFacts;

use crate::accepted::{self, Accepted};
use crate::actions::{self, References, Resolved, Resolver};
use crate::advice::Advice;
use crate::assessment::{self, Assessor, publishers};
use crate::code::CheckedCode;
use crate::cooldown::Standards;
use crate::failure::Failures;
use crate::findings::CheckedFile;
use crate::findings::Findings;
use crate::flagged::WithFlagged;
use crate::given::Given;
use crate::malware::Malware;
use crate::network::Network;
use crate::network::lookup::NetworkLookup;
use crate::options::{Invocation, Mode};
use crate::publishers::Imported;
use crate::rows::Rows;
use crate::settings::{Settings, withheld};
use crate::upgrades::{self, Rebuilt, Upgrade};
use crate::{named, pins, review};

/// A map from each release to all entries in the dependency files that name it.
pub type Packages = BTreeMap<Purl, Vec<Entry>>;

/// What is left to do once the command line has been read.
pub enum Start<T> {
    /// `--accept` added findings to `.quorate-accepted`, so there is nothing to check.
    Accepted,
    /// The report is already complete, because no package was selected, or because the user passed `--against`, which only looks the
    /// packages up in a list.
    Reported(Box<Report>),
    /// There are packages to check.
    Selected(Box<T>),
}

/// The packages to check, together with the project's accepted findings and the user's settings.
pub struct Project {
    /// The packages, and an item for each line or file that could not be read.
    pub items: Vec<Item>,
    /// The target platforms, which determine the files of each release that are checked.
    pub target: Target,
    /// The user's policy, advisories and approvals.
    pub advice: Advice,
    pub(crate) standards: Standards,
    pub(crate) accepted: Accepted,
    /// The findings that the `--since` revision had accepted. `None` without that option.
    pub(crate) accepted_before: Option<Accepted>,
    /// What the user's coordinator or pack knows about the packages.
    pub(crate) network: Network,
    /// Where the references to actions lead.
    pub(crate) references: References,
    /// The npm releases whose checksum in the lock file must be compared with the published file, even if that file has a verdict.
    pub(crate) doubtful_pins: BTreeSet<Purl>,
    /// What OSV has said. It is set once the source comparisons have ended.
    pub(crate) malware: OnceLock<Malware>,
    /// What the trusted publishers attest. It is set at the same time.
    pub(crate) imported: OnceLock<Imported>,
    /// For each element of `items`, the versions that its package had at the `--since` revision.
    before: Vec<Vec<String>>,
    /// For each changed release, the version that it replaces.
    pinned: BTreeMap<Purl, String>,
    comparison: Comparison,
}

/// The result of checking a project's packages.
#[derive(Clone, Copy)]
pub struct Checked<'a> {
    /// What is known about each package.
    pub findings: &'a dyn Findings,
    /// The packages that have no result.
    pub failures: &'a Failures,
    /// The cache that has the downloaded files.
    pub cache: &'a Cache,
    /// The digest of the policy that was applied to the results.
    pub policy: Digest,
}

impl Project {
    /// Reads the dependency files and the user's settings.
    ///
    /// `inspector` is only called for a named package, and to resolve actions. Its requests should be in one batch.
    pub async fn select(invocation: Invocation<'_>, inspector: impl FnOnce() -> anyhow::Result<Inspector>) -> anyhow::Result<Start<Self>> {
        Self::select_asking(invocation, None, inspector).await
    }

    /// Like [`Self::select`], and asks the `coordinator` about the selected packages.
    pub(crate) async fn select_asking(
        invocation: Invocation<'_>,
        coordinator: Option<&dyn NetworkLookup>,
        inspector: impl FnOnce() -> anyhow::Result<Inspector>,
    ) -> anyhow::Result<Start<Self>> {
        invocation.sources.make_interactive()?;
        if !invocation.options.accept.is_empty() {
            Accepted::read(None)?.add(&invocation.options.accept)?;
            eprintln!("Accepted in {}. Commit that file: scans and audits in this directory obey it.", accepted::FILE);
            return Ok(Start::Accepted);
        }
        let mut options = invocation.options.audit.clone();
        if invocation.mode == Mode::Scan {
            options.include_actions_by_default();
        }
        let (packages, paths) = named::split(&options.files)?;
        options.files = paths;
        let mut named = Installed::default();
        let mut inspector = opening_once(inspector);
        if !packages.is_empty() {
            anyhow::ensure!(options.since.is_none(), "a package that is named on the command line has no git history: leave out --since");
            let inspector = inspector()?;
            let mut private = Settings::for_scan(invocation.options)?.private;
            withheld::add(&mut private, options.files.iter().map(PathBuf::as_path))?;
            named.managers = 1;
            for package in packages {
                named.items.push(named::item(package, &private, &inspector).await?);
            }
        }
        if !options.against.is_empty() {
            let mut notes = Vec::new();
            let report = crate::against::against_lists(&options, &named, invocation.sources, &mut notes).await?;
            tell(&notes);
            return Ok(Start::Reported(Box::new(report)));
        }
        let Selection { items, notes, comparison, .. } = options.read(named)?;
        tell(&notes);
        if items.is_empty() {
            // A change that edits only the settings must not be able to break them.
            Standards::read(invocation, &Policy::without_operators())?;
            return Ok(Start::Reported(Box::new(comparison.mark(Report::of_empty_scan()))));
        }
        Ok(Start::Selected(Box::new(Self::of(invocation, coordinator, items, comparison, inspector).await?)))
    }

    async fn of(
        invocation: Invocation<'_>,
        coordinator: Option<&dyn NetworkLookup>,
        mut items: Vec<Item>,
        comparison: Comparison,
        inspector: impl FnOnce() -> anyhow::Result<Inspector>,
    ) -> anyhow::Result<Self> {
        let Invocation { options, sources, policy, .. } = invocation;
        let accepted = Accepted::read(None)?;
        // If the earlier list cannot be read, all acceptances are reported as new.
        let accepted_before = options.audit.since.as_deref().map(|revision| Accepted::read(Some(revision)).unwrap_or_default());
        let mut advice = Advice::load(policy, options.pack.as_ref(), coordinator.is_some())?;
        let mut standards = Standards::read(invocation, &advice.policy)?;
        let mirrors = [sources.registry_urls(), quorate_registries::mirrors::for_items(&items).await].concat();
        let mut private = standards.private.clone();
        let files: BTreeSet<_> = items.iter().map(|item| Path::new(&item.file)).collect();
        tell(&withheld::add(&mut private, options.audit.files.iter().map(PathBuf::as_path).chain(files))?);
        quorate_registries::private::declare(&private);
        for item in &mut items {
            item.entry.take_as_public(&mirrors);
            private.apply(&mut item.entry);
        }
        let mut notes = Vec::new();
        let target = options.audit.target(sources.target_python().as_deref(), &items, &mut notes)?;
        tell(&notes);
        let Resolved { items, mut references } = Box::pin(resolve_actions(invocation, items, &private, inspector)).await?;
        let network = Network::ask(by_package(items.iter()), &mut advice, coordinator).await?;
        references.compare_with(&network);
        standards.known_since = actions::clock::known_since(&items, &network, |item, text| standards.first_pinned(item, text));
        // The revision's files do not say what an action used at that time.
        let is_nested = |item: &Item| item.entry.action().is_some_and(|action| !action.used_by().is_empty());
        let before: Vec<_> = items.iter().map(|item| if is_nested(item) { Vec::new() } else { comparison.before(item) }).collect();
        let doubtful = items.iter().zip(&before).filter(|(item, before)| has_doubtful_pin(&item.entry, before, &network));
        let doubtful_pins = doubtful.filter_map(|(item, _)| item.entry.purl.clone()).collect();
        let replaced = |(item, before): (&Item, &Vec<String>)| {
            let package = item.entry.purl.clone()?;
            let moved_from = references.moved_from(&item.entry).map(ToString::to_string);
            moved_from.or_else(|| review::replaced_version(&package, before)).map(|version| (package, version))
        };
        let pinned = items.iter().zip(&before).filter_map(replaced).collect();
        Ok(Self {
            items,
            target,
            advice,
            standards,
            accepted,
            accepted_before,
            network,
            references,
            doubtful_pins,
            malware: OnceLock::new(),
            imported: OnceLock::new(),
            before,
            pinned,
            comparison,
        })
    }

    /// Returns the IDs of OSV's malware records about an entry.
    pub(crate) fn malware_records(&self, item: &Item) -> Vec<String> {
        let records = self.malware.get().and_then(|malware| malware.records_of(&item.entry));
        records.filter(|_| Row::outside(&item.file, &item.entry).is_none()).into_iter().flatten().cloned().collect()
    }

    /// Returns the version that the project had pinned in place of `package`.
    pub(crate) fn pinned_before(&self, package: &Purl) -> Option<&str> {
        self.pinned.get(package).map(String::as_str)
    }

    /// Returns the version that the project had pinned in place of `package`, if that version is lower.
    pub(crate) fn upgraded_from(&self, package: &Purl) -> Option<String> {
        self.pinned_before(package).filter(|version| review::is_lower(version, package)).map(str::to_owned)
    }

    /// Extends the selection to the packages that are installed only on platforms other than the target.
    pub(crate) fn include_other_platforms(&mut self, findings: &dyn Findings) {
        let left_out: Vec<_> = self.items.iter().map(|item| self.choice(&item.entry, findings).is_left_out).collect();
        for (item, _) in self.items.iter_mut().zip(left_out).filter(|(_, is_left_out)| *is_left_out) {
            item.entry.install_everywhere();
        }
    }

    /// Returns all of the project's releases that can be looked up in a registry.
    pub fn packages(&self) -> Packages {
        by_package(self.items.iter())
    }

    /// Returns the releases that are worth checking. Releases that the target platform does not install, or that an advisory or a
    /// malware record already blocks, are left out. So are those from an unlisted registry, because their names may be private,
    /// and actions that could not be resolved.
    pub fn packages_to_check(&self, findings: &dyn Findings) -> Packages {
        let is_open = |item: &&Item| {
            let Item { file, entry } = item;
            let is_blocked = Row::of(file, entry, self.facts(&[])).outcome == Outcome::Violated;
            let may_be_looked_up = entry.may_be_looked_up() && self.references.failure(entry).is_none();
            !is_blocked && self.malware_records(item).is_empty() && may_be_looked_up && !self.choice(entry, findings).is_left_out
        };
        by_package(self.items.iter().filter(is_open))
    }

    /// Collects the existing verdicts of the user's coordinator or pack, and those in `earlier`, the results of rebuilds on this machine.
    pub fn given(&self, earlier: Option<&dyn Findings>) -> Given {
        Given::of(self.packages().into_keys(), &self.network, earlier)
    }

    /// Returns the facts that decide a file's cooldown. If its conclusion comes from the network, so do the kinds of its risk signals.
    pub(crate) fn cooldown_facts(&self, package: &Purl, file: &CheckedFile, cache: &Cache) -> CooldownFacts {
        let mut facts = self.standards.facts(file, cache);
        if let Some(signals) = self.network.signals_of(package, &file.conclusion).filter(|_| file.evidence.is_none()) {
            facts.signals = signals;
        }
        facts
    }

    /// Splits the files of a package into those that the target platform installs and those that it does not.
    pub fn choice(&self, entry: &Entry, findings: &dyn Findings) -> Choice {
        let Some(package) = &entry.purl else { return self.choice_among(entry, &[], &Names::default()) };
        self.choice_among(entry, &findings.conclusions(package), &findings.file_names(package))
    }

    pub(crate) fn choice_among(&self, entry: &Entry, known: &[Conclusion], names: &Names) -> Choice {
        self.facts(known).choice(entry, &self.target, names)
    }

    /// Returns whether a release must be downloaded although it has a verdict: its checksum in the lock file is in doubt, and the
    /// cache does not have the file to verify the checksum against.
    pub fn lacks_bytes(&self, package: &Purl, known: &[Conclusion], cache: &Cache) -> bool {
        self.doubtful_pins.contains(package) && known.iter().any(|file| cache.get(file.artifact.digest).is_none())
    }

    /// Builds the report. `inspector` is only called if the report needs the changes in a rebuilt package, or the commits of an upgrade.
    pub async fn report(
        &self,
        invocation: Invocation<'_>,
        checked: Checked<'_>,
        inspector: impl Fn() -> anyhow::Result<Inspector>,
    ) -> anyhow::Result<Report> {
        let findings = &WithFlagged::of(checked.findings, self, checked.cache);
        let checked = Checked { findings, ..checked };
        let Checked { cache, policy, .. } = checked;
        let _in_use = cache.lock_for_use().context("locking the cache")?;
        let mut rows = self.rows(checked);
        rows.code_of_rebuilt = self.check_rebuilt(checked, &inspector).await?;
        let decided: Vec<_> = self.items.iter().map(|item| rows.decide(item)).collect();
        let expiring = decided.iter().filter(|one| one.hold_ends().is_some()).filter_map(|one| one.acceptance.clone());
        let newly_accepted = invocation.options.accept_holds.then(|| Accepted::with_holds(expiring)).transpose()?;

        let accepted = newly_accepted.as_ref().unwrap_or(&self.accepted);
        let finish =
            |place: usize| Row { before: self.before[place].clone(), ..rows.finish(&decided[place], &self.items[place], accepted) };
        let mut finished: Vec<_> = (0..decided.len()).map(finish).collect();
        invocation.options.audit.apply_baseline(&mut finished)?;
        // Not even a baseline accepts known malware.
        for (row, _) in finished.iter_mut().zip(&decided).filter(|(_, decided)| !decided.malware.is_empty()) {
            row.outcome = Outcome::Violated;
            row.is_accepted = false;
        }
        if invocation.shows_commits() && finished.iter().any(|row| !row.before.is_empty()) {
            review::add_commits(&mut finished, findings, &inspector()?).await;
        }
        let signed = self.packages().keys().filter(|package| review::has_unverified_signature(package, findings)).count();
        if signed > 0 {
            let signed = count(signed, "package");
            eprintln!("note: the git signatures of {signed} were not verified, so they do not show who made the release");
        }

        let assessor = Assessor {
            standards: &self.standards,
            accepted,
            accepted_before: self.accepted_before.as_ref(),
            baseline: invocation.options.audit.baseline.as_deref(),
        };
        let assess = |((decided, row), item)| {
            let assessment = self.network.describe(assessor.assess(decided, row), decided, &self.standards);
            assessment::actions::describe(publishers::describe(assessment, decided), decided, item, &self.references)
        };
        let assessments: Vec<_> = decided.iter().zip(&finished).zip(&self.items).map(assess).collect();
        let report = Report::of_scan(finished.into_iter().zip(assessments).collect(), self.standards.tolerance(), policy);
        let report = report.with_trust(self.imported.get().and_then(|imported| imported.check.clone()));
        let osv = self.malware.get().and_then(|malware| malware.check.clone());
        Ok(self.comparison.mark(report.for_target(&self.target).with_osv(osv).with_network(self.network.check.clone())))
    }

    pub(crate) fn rows<'a>(&'a self, checked: Checked<'a>) -> Rows<'a> {
        let Checked { findings, failures, cache, .. } = checked;
        Rows { project: self, findings, cache, facts: self.facts(&[]), failures, code_of_rebuilt: BTreeMap::new() }
    }

    /// Finds the changes in the files whose result comes from a rebuild, as far as the report needs them.
    async fn check_rebuilt(
        &self,
        checked: Checked<'_>,
        inspector: impl Fn() -> anyhow::Result<Inspector>,
    ) -> anyhow::Result<BTreeMap<ArtifactId, Arc<CheckedCode>>> {
        let Checked { findings, cache, .. } = checked;
        let packages = self.packages_to_check(findings);
        let mut files = Vec::new();
        for package in packages.keys() {
            let pinned = self.pinned_before(package);
            let rebuilt = |conclusion| Rebuilt { package, pinned, file: CheckedFile::of(conclusion, findings, package) };
            files.extend(
                findings.conclusions(package).into_iter().map(rebuilt).filter(|file| file.needs_inspection(&self.standards, cache)),
            );
        }
        if files.is_empty() {
            return Ok(BTreeMap::new());
        }
        let inspector = inspector()?;
        inspector.accept_moves(self.advice.accepted_moves());
        Ok(upgrades::check_rebuilt(files, Upgrade { inspector: &inspector, cache, standards: &self.standards, pinned: None }).await)
    }

    fn facts<'a>(&'a self, known: &'a [Conclusion]) -> Facts<'a> {
        Facts { policy: &self.advice.policy, advisories: &self.advice.advisories, known }
    }
}

/// Returns a function that opens the inspector when it is first needed, and returns that same inspector afterwards.
fn opening_once(open: impl FnOnce() -> anyhow::Result<Inspector>) -> impl FnMut() -> anyhow::Result<Inspector> {
    let mut open = Some(open);
    let mut opened = None;
    move || {
        if let Some(open) = open.take() {
            opened = Some(open()?);
        }
        opened.clone().context("the cache could not be opened")
    }
}

/// Resolves the actions among `items`, and adds what they use. `inspector` is not called if there are none.
async fn resolve_actions(
    invocation: Invocation<'_>,
    items: Vec<Item>,
    private: &PrivateScopes,
    inspector: impl FnOnce() -> anyhow::Result<Inspector>,
) -> anyhow::Result<Resolved> {
    if !actions::has_actions(&items) {
        return Ok(Resolved::without_actions(items));
    }
    let Invocation { options, sources, .. } = invocation;
    let resolver = Resolver { inspector: inspector()?, private, time_limit: options.time_limit(), at_once: options.comparisons_at_once() };
    // A cache that cannot be opened has been replaced with a temporary one, which no other process cleans.
    let cache = sources.cache_dir().and_then(|dir| Cache::open(&dir).ok());
    let _in_use = cache.as_ref().map(Cache::lock_for_use).transpose().context("locking the cache")?;
    resolver.resolve(items).await
}

/// Returns whether only the published file can show that an npm entry pins the bytes that have a verdict. `before` are the package's
/// versions at the `--since` revision.
///
/// A pack is meant to work offline, so with one this applies only to a checksum that has changed while its version has not.
fn has_doubtful_pin(entry: &Entry, before: &[String], network: &Network) -> bool {
    let Some(package) = entry.purl.as_ref().filter(|_| pins::has_only_others(entry)) else { return false };
    let is_repinned = entry.version.iter().any(|version| before.contains(version));
    let files = network.conclusions(package);
    if files.is_empty() {
        return is_repinned;
    }
    let is_attested =
        |file: &Conclusion| network.checksums(package, file.artifact.digest).and_then(|known| pins::by_checksums(entry, known)).is_some();
    (is_repinned || network.source() == Some(NetworkSource::Network)) && !files.iter().all(is_attested)
}

/// Groups the entries by release, so that each release is checked only once, even if several dependency files name it.
fn by_package<'i>(items: impl Iterator<Item = &'i Item>) -> Packages {
    let mut packages = Packages::new();
    for Item { entry, .. } in items.filter(|item| Row::outside(&item.file, &item.entry).is_none()) {
        if let Some(purl) = entry.purl.clone().filter(|purl| purl.version().is_some()) {
            packages.entry(purl).or_default().push(entry.clone());
        }
    }
    packages
}

fn tell(notes: &[String]) {
    for note in notes {
        eprintln!("note: {}", visible(note));
    }
}
