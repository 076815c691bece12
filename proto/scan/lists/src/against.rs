//! `--against`: finds the releases of a list in dependency files. Needs neither a server nor a policy.

mod actions;
mod clues;
mod projects;

use std::collections::{BTreeSet, HashMap, HashSet};
use std::num::NonZeroUsize;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering};

use quorate_lockfile::project::{Item, ProjectError};
use quorate_lockfile::{Entry, Source};
use quorate_projects::File;
use quorate_proto::version::{Version, VersionOrder, Versions};
use quorate_proto::{PackageType, Purl};
use quorate_report::text::count;
use quorate_report::{Checked, Report, Row};

use crate::list::{List, Named, loose, name_of};
use crate::options::AuditOptions;
use crate::selection::{Comparison, Installed, Selection};

/// Most files that are read at the same time. Each can take some hundred megabytes.
const THREADS_MAX: usize = 4;

/// Origins that a row names. The rest is counted.
const ORIGINS_SHOWN_MAX: usize = 3;
/// Packages that the report names because the list has other versions of them. The rest is counted.
const OTHER_VERSIONS_SHOWN_MAX: usize = 100;

/// The note that names what no search can see, so that nobody takes "none is listed" for more than it is.
pub const NOT_SEARCHED: &str =
    "the search does not cover bundled JavaScript, source files copied without metadata, or install commands in Dockerfiles and scripts";

/// A list, by the names and digests in it.
pub struct ListIndex<'l> {
    entries: &'l [Named],
    names: HashMap<String, Vec<&'l Named>>,
    /// The entries with a group or scope, by [`Named::short_name`].
    short_names: OnceLock<HashMap<String, Vec<&'l Named>>>,
    /// The first entry of each registry.
    first_entries: OnceLock<Vec<&'l Named>>,
    digests: HashMap<&'l str, &'l str>,
}

/// What some files have. Their other packages are only counted, so memory does not grow with the number of files.
#[derive(Default)]
struct Findings {
    rows: Vec<Row>,
    packages: usize,
    /// The digests of the list that a package pins.
    pinned: HashSet<String>,
    /// A sentence about each release whose package is on the list with other versions.
    other_versions: BTreeSet<String>,
    /// The actions, which are looked up last because they may have to be resolved first.
    actions: Vec<Item>,
    /// Whether an SBOM names an action, which was looked up like a package.
    has_sbom_actions: bool,
}

/// A search for the releases of lists. The packages have been looked up, and the actions may still be resolved.
pub struct ListSearch<'o> {
    options: &'o AuditOptions,
    list: List,
    files: usize,
    findings: Findings,
    comparison: Comparison,
    /// The actions that went through resolution, each with the reason why that failed.
    resolved: Vec<(Item, Option<String>)>,
}

impl AuditOptions {
    /// Makes the report of `--against`, with the baseline applied. Adds remarks for people to `notes`.
    ///
    /// This asks no git host, so if the list names an action, every action that it does not name is reported as unclear.
    pub fn against_lists(&self, installed: &Installed, notes: &mut Vec<String>) -> anyhow::Result<Report> {
        self.search_lists(installed, notes)?.report(notes)
    }

    /// Reads the lists of `--against`, and looks up the packages in them. Adds remarks for people to `notes`.
    pub fn search_lists(&self, installed: &Installed, notes: &mut Vec<String>) -> anyhow::Result<ListSearch<'_>> {
        anyhow::ensure!(self.platform.is_empty(), "`--against` looks at the packages of all platforms: leave out `--platform`");
        let list = List::read(&self.against, None)?;
        let index = ListIndex::of(&list);
        let (files, findings, comparison) = if self.since.is_some() {
            let Selection { items, notes: more, comparison, .. } =
                self.read(Installed { managers: installed.managers, items: Vec::new() })?;
            notes.extend(more);
            let files: HashSet<_> = items.iter().map(|item| &item.file).collect();
            (files.len(), index.check_changes(&items, &comparison), comparison)
        } else {
            let files = self.dependency_files(installed.managers)?;
            let mut findings = index.search(&files, self.actions)?;
            index.check(&installed.items, &mut findings);
            if !files.is_empty() {
                findings.rows.extend(index.vendored_rows(&self.search().vendored()?));
            }
            let has_packages = findings.packages > 0 || !findings.rows.is_empty() || files.iter().any(File::has_actions);
            anyhow::ensure!(has_packages || !findings.actions.is_empty(), "no file names a package");
            (files.len() + installed.managers, findings, Comparison::default())
        };
        Ok(ListSearch { options: self, list, files, findings, comparison, resolved: Vec::new() })
    }
}

impl ListSearch<'_> {
    /// Removes the actions that must be resolved and followed, for [`Self::add_resolved`]. There are none if the list names no action.
    pub fn take_actions_to_resolve(&mut self) -> Vec<Item> {
        if self.names_actions() { std::mem::take(&mut self.findings.actions) } else { Vec::new() }
    }

    /// Adds an action after its resolution, or one that it uses. `failure` says why it was not resolved or not followed.
    pub fn add_resolved(&mut self, item: Item, failure: Option<String>) {
        self.resolved.push((item, failure));
    }

    /// Makes the report, with the baseline applied. Adds remarks for people to `notes`.
    pub fn report(mut self, notes: &mut Vec<String>) -> anyhow::Result<Report> {
        let listed = self.list.named.len() + self.list.digests.len();
        let left_out = self.left_out_workflows(notes);
        // With `--since`, nothing may have changed.
        if self.files == 0 {
            return Ok(self.comparison.mark(Report::against_list(Vec::new(), Checked { listed, ..Checked::default() })));
        }
        self.check_actions(notes);
        let Self { options, list, files, findings: Findings { mut rows, packages, pinned, other_versions, .. }, comparison, .. } = self;
        // Several files can include the same one.
        rows.sort_by(|a, b| (&a.file, a.line, &a.package).cmp(&(&b.file, b.line, &b.package)));
        rows.dedup();
        rows.extend(list.unread.iter().filter_map(|item| Row::outside(&item.file, &item.entry)).chain(left_out));
        notes.extend(list.notes.iter().cloned());
        let more = other_versions.len().saturating_sub(OTHER_VERSIONS_SHOWN_MAX);
        notes.extend(other_versions.into_iter().take(OTHER_VERSIONS_SHOWN_MAX));
        notes.extend((more > 0).then(|| format!("the list also has other versions of {}", count(more, "more release"))));
        notes.push(NOT_SEARCHED.to_owned());
        let are_all_pinned = list.digests.iter().all(|(digest, _)| pinned.contains(digest));
        if let Some((_, origin)) = list.digests.first().filter(|_| !are_all_pinned) {
            let digests = count(list.digests.len(), "digest");
            let reason = format!("{digests} can only be compared with those that lock files pin, not with the files within packages");
            // Beside names, digests only repeat what the names say.
            if list.named.is_empty() {
                rows.push(Row::unclear(origin, &Entry { name: Some(digests), ..Entry::default() }, reason));
            } else {
                notes.push(format!("the list's {reason}"));
            }
        }
        options.apply_baseline(&mut rows)?;
        Ok(comparison.mark(Report::against_list(rows, Checked { files, packages, listed })))
    }

    fn names_actions(&self) -> bool {
        self.list.named.iter().any(Named::is_action)
    }

    /// Adds a note if the list names actions and no workflow was read. If the list names nothing else, "none is listed" would be a
    /// false all-clear, so the note becomes a row, unless the user has passed `--no-actions`.
    fn left_out_workflows(&self, notes: &mut Vec<String>) -> Option<Row> {
        let has_workflows = self.options.actions || !self.findings.actions.is_empty() || !self.resolved.is_empty();
        let first = self.list.named.iter().find(|named| named.is_action()).filter(|_| !has_workflows)?;
        let reason = "the list names GitHub Actions, but workflows were not searched: pass --actions to include them".to_owned();
        if self.options.no_actions || self.findings.has_sbom_actions || !self.list.named.iter().all(Named::is_action) {
            notes.push(reason);
            return None;
        }
        Some(Row::unclear(&first.origin, &Entry { name: Some(first.name.to_string()), ..Entry::default() }, reason))
    }

    fn check_actions(&mut self, notes: &mut Vec<String>) {
        let names_actions = self.names_actions();
        let has_bare_commits = self.list.digests.iter().any(|(digest, _)| digest.starts_with("sha1:"));
        if !names_actions && has_bare_commits && !self.findings.actions.is_empty() {
            let advice = "to also search tags and composite actions, list a commit as OWNER/REPOSITORY@COMMIT";
            notes.push(format!("a commit without its repository is only compared with the commits that workflows pin: {advice}"));
        }
        let index = ListIndex::of(&self.list);
        let unresolved = std::mem::take(&mut self.findings.actions).into_iter().map(|item| (item, None));
        for (item, failure) in unresolved.chain(std::mem::take(&mut self.resolved)) {
            let Some(action) = item.entry.action().filter(|_| item.entry.unread.is_none()) else {
                self.findings.rows.extend(Row::outside(&item.file, &item.entry));
                continue;
            };
            let is_unresolved = action.reference().is_some() && !action.is_resolved();
            let cause = failure.as_deref().or(is_unresolved.then_some("it was not resolved")).or(action.unchecked_reason());
            let gap = cause.filter(|_| names_actions).map(|cause| format!("it may use a listed action: {cause}"));
            let row = index.row_of_action(&item, gap.as_deref());
            self.findings.packages += 1;
            self.findings.pinned.extend(action.commit().map(|commit| format!("sha1:{commit}")));
            self.findings.rows.extend(row.map(|row| Row { before: self.comparison.before(&item), ..row }));
        }
    }
}

impl<'l> ListIndex<'l> {
    /// Indexes a list.
    pub fn of(list: &'l List) -> Self {
        let mut names: HashMap<_, Vec<_>> = HashMap::new();
        for named in &list.named {
            names.entry(loose(&named.name)).or_insert_with(|| Vec::with_capacity(1)).push(named);
        }
        let digests = list.digests.iter().map(|(digest, origin)| (digest.as_str(), &**origin)).collect();
        Self { entries: &list.named, names, short_names: OnceLock::new(), first_entries: OnceLock::new(), digests }
    }

    /// The place in the list that has this digest, such as `sha256:…`.
    pub fn origin_of(&self, digest: &str) -> Option<&'l str> {
        self.digests.get(digest).copied()
    }

    fn search(&self, files: &[File], includes_actions: bool) -> Result<Findings, ProjectError> {
        let next = AtomicUsize::new(0);
        let work = || {
            let mut findings = Findings::default();
            while let Some(file) = files.get(next.fetch_add(1, Ordering::Relaxed)) {
                let mut items = file.items()?;
                for item in items.iter_mut().filter(|_| includes_actions) {
                    item.entry.treat_as_action();
                }
                self.check(&items, &mut findings);
            }
            Ok(findings)
        };
        let threads = std::thread::available_parallelism().map_or(1, NonZeroUsize::get).min(THREADS_MAX);
        std::thread::scope(|scope| {
            let workers: Vec<_> = (0..threads).map(|_| scope.spawn(work)).collect();
            workers.into_iter().try_fold(Findings::default(), |mut all, worker| {
                let found: Findings = worker.join().expect("readers do not panic")?;
                all.rows.extend(found.rows);
                all.pinned.extend(found.pinned);
                all.other_versions.extend(found.other_versions);
                all.actions.extend(found.actions);
                all.has_sbom_actions |= found.has_sbom_actions;
                Ok(Findings { packages: all.packages + found.packages, ..all })
            })
        })
    }

    fn check_changes(&self, items: &[Item], comparison: &Comparison) -> Findings {
        let mut findings = Findings::default();
        for item in items {
            let known = findings.rows.len();
            self.check(std::slice::from_ref(item), &mut findings);
            for row in &mut findings.rows[known..] {
                row.before = comparison.before(item);
            }
        }
        findings
    }

    fn check(&self, items: &[Item], findings: &mut Findings) {
        let earlier_rows = findings.rows.len();
        for Item { file, entry } in items.iter().filter(|item| !item.entry.gomod_only) {
            if entry.unread.is_some() {
                findings.rows.extend(Row::outside(file, entry));
                continue;
            }
            if entry.action().is_some() {
                findings.actions.push(Item { file: file.clone(), entry: entry.clone() });
                continue;
            }
            findings.packages += 1;
            findings.has_sbom_actions |= entry.purl.as_ref().and_then(Purl::as_action).is_some();
            let pinned = entry.digests.iter().find_map(|digest| self.digests.get_key_value(digest.as_str()));
            findings.pinned.extend(pinned.map(|(digest, _)| (*digest).to_owned()));
            let pinned = pinned.map(|(digest, origin)| Row::listed(file, entry, format!("{origin} has its digest {digest}")));
            let rows = [pinned, self.row(file, entry), entry.addressed().and_then(|addressed| self.row(file, &addressed))];
            let row = rows.into_iter().flatten().rev().max_by_key(|row| row.outcome);
            findings.other_versions.extend(row.is_none().then(|| self.other_version(entry)).flatten());
            findings.rows.extend(row.or_else(|| self.doubtful_entry(file, entry)));
        }
        if findings.rows.len() == earlier_rows {
            findings.rows.extend(self.incomplete_file(items));
        }
    }

    /// Says that the list has other versions of a package. A spreadsheet may have turned `1.10` into `1.1`, or the list may be incomplete.
    fn other_version(&self, entry: &Entry) -> Option<String> {
        let purl = entry.purl.as_ref().filter(|_| entry.source != Some(Source::Path))?;
        let name = name_of(purl);
        let listed: Vec<_> = self.names.get(&loose(&name))?.iter().copied().filter(|named| is_of(named, purl, &name)).collect();
        let version = purl.version().filter(|_| !listed.is_empty())?;
        Some(format!("you use {name} {version}, which is not listed, but {}", origins(&listed)))
    }

    /// The finding about a package, by its name. A folder of this machine is the user's own.
    pub fn row(&self, file: &str, entry: &Entry) -> Option<Row> {
        let (mut certain, mut possible) = (Vec::new(), Vec::new());
        let spellings = [entry.purl.as_ref(), entry.source_package.as_ref()].into_iter().flatten();
        let spellings = spellings.map(|purl| (name_of(purl), Some(purl), purl.version()));
        let bare = entry.name.clone().filter(|_| entry.purl.is_none()).map(|name| (name, None, entry.version.as_deref()));
        for (name, purl, version) in spellings.chain(bare).filter(|_| entry.source != Some(Source::Path)) {
            let all = self.names.get(&loose(&name)).into_iter().flatten();
            for named in all.filter(|named| purl.is_none_or(|purl| is_of(named, purl, &name))) {
                match has(named, purl, version, entry.constraint.as_deref()) {
                    Some(true) if purl.is_some() && !matches!(entry.source, Some(Source::Git | Source::Url)) => certain.push(*named),
                    Some(false) => {}
                    Some(true) | None => possible.push(*named),
                }
            }
        }
        if let Some(purl) = entry.purl.as_ref().filter(|purl| purl.kind() == Some(PackageType::Npm) && !purl.namespace().is_empty()) {
            let names = [purl.name().to_owned(), name_of(purl).replace(['@', '/'], "")];
            let files = names.iter().filter_map(|name| self.names.get(&loose(name))).flatten().filter(|named| named.is_of_file);
            certain.extend(files.filter(|named| has(named, Some(purl), purl.version(), None) == Some(true)));
            // A name that has lost its `@` reads like an action.
            let unscoped = self.names.get(&loose(name_of(purl).trim_start_matches('@'))).into_iter().flatten();
            let unscoped = unscoped.filter(|named| named.registry.as_deref().is_none_or(|registry| registry == purl.package_type()));
            possible.extend(unscoped.filter(|named| has(named, Some(purl), purl.version(), None) != Some(false)));
        }
        if let Some(purl) = entry.purl.as_ref().filter(|purl| purl.kind() == Some(PackageType::Maven) && entry.source != Some(Source::Path))
        {
            // Warnings often name an artifact without its group.
            let ungrouped = self.names.get(&loose(purl.name())).into_iter().flatten().filter(|named| named.may_be_in(&["maven"]));
            possible.extend(ungrouped.filter(|named| has(named, Some(purl), purl.version(), None) != Some(false)));
        }
        if !certain.is_empty() {
            return Some(Row::listed(file, entry, origins(&certain)));
        }
        let doubt = match (possible.first()?.versions.as_ref(), entry.source) {
            (_, Some(Source::Git | Source::Url)) => "it comes from no registry",
            _ if entry.purl.is_none() => "it has no package URL",
            _ if entry.version.is_none() => "the file pins no version",
            (None, _) => "the list does not say which versions",
            _ if entry.purl.as_ref().is_some_and(|purl| purl.kind() == Some(PackageType::Maven)) && !possible[0].name.contains('/') => {
                "the list does not name its group"
            }
            (Some(_), _) => "that may or may not mean this version",
        };
        Some(Row::unclear(file, entry, format!("{}, but {doubt}", origins(&possible))))
    }
}

/// Whether an entry with a similar name is about this package. Only PyPI and crates.io take `-` and `_` for the same.
fn is_of(named: &Named, purl: &Purl, name: &str) -> bool {
    let is_same = match purl.kind() {
        Some(kind @ PackageType::Pypi) => kind.purl(&named.name, None).is_ok_and(|listed| listed.name() == name),
        Some(PackageType::Cargo) => named.name.replace('_', "-").eq_ignore_ascii_case(&name.replace('_', "-")),
        Some(PackageType::Npm | PackageType::Deb | PackageType::Golang | PackageType::Maven) | None => {
            named.name.eq_ignore_ascii_case(name)
        }
    };
    let is_action = named.is_action() && purl.as_action().is_some();
    is_same && (is_action || named.registry.as_deref().is_none_or(|registry| registry == purl.package_type()))
}

/// Whether an entry has this version, or a version within the constraint. `None` if nobody can say.
fn has(named: &Named, purl: Option<&Purl>, version: Option<&str>, constraint: Option<&str>) -> Option<bool> {
    let order = purl.and_then(Purl::version_order);
    // Lists leave out build metadata, such as Go's `+incompatible`.
    let is_build = |purl: &Purl| matches!(purl.package_type(), "npm" | "cargo" | "golang");
    let bare = |version: &str| version.split('+').next().filter(|_| purl.is_some_and(is_build)).unwrap_or(version).to_owned();
    let is_rpm = purl.is_some_and(|purl| purl.package_type() == "rpm");
    match (named.versions.as_ref()?, version) {
        (Versions::Any, _) => Some(true),
        // No known order is that of rpm.
        (Versions::Range(_), _) if is_rpm => None,
        (Versions::One(listed), Some(version)) => {
            // The package URL of an rpm has its epoch in a qualifier.
            let listed = listed.split_once(':').filter(|_| is_rpm).map_or(listed.as_str(), |(_, rest)| rest);
            let is_same = Versions::One(bare(listed)).check(order, &bare(version)).ok()?;
            // `4.3` is a series for npm, `1.0+cpu` may be built from `1.0`, and a mistyped version may be any.
            let is_series =
                purl.is_some_and(is_build) && listed.matches('.').count() < 2 && Version::of(version).begins_with(&Version::of(listed));
            let is_local = version.split_once('+').is_some_and(|(public, _)| order == Some(VersionOrder::Pep440) && public == listed);
            let is_invalid = purl.and_then(Purl::kind).is_some_and(|kind| kind.version_order().compare(listed, listed).is_none());
            // Warnings often name the project's own version, without the distribution's revision.
            let is_upstream = purl.is_some_and(|purl| matches!(purl.package_type(), "deb" | "apk" | "rpm"))
                && version.rsplit_once('-').is_some_and(|(upstream, _)| upstream.rsplit(':').next() == Some(listed));
            (is_same || !(is_series || is_local || is_invalid || is_upstream)).then_some(is_same)
        }
        (range, Some(version)) => range.check(order, version).ok(),
        (Versions::One(listed), None) => constraint?.parse::<Versions>().ok()?.check(order, listed).ok().filter(|is_allowed| !is_allowed),
        (Versions::Range(_), None) => None,
    }
}

/// `MAL-1 has every version, bad.csv:7 has 1.0.0`.
fn origins(all: &[&Named]) -> String {
    let said = |named: &&Named| match &named.versions {
        None => format!("{} has its name", named.origin),
        Some(Versions::Any) => format!("{} has every version", named.origin),
        Some(versions) => format!("{} has {}", named.origin, versions.to_string().trim_start_matches('@')),
    };
    let mut all: Vec<_> = all.iter().map(said).collect();
    all.dedup();
    let more = all.split_off(all.len().min(ORIGINS_SHOWN_MAX));
    all.join(", ") + &if more.is_empty() { String::new() } else { format!(", and {} more", more.len()) }
}
