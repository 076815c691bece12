//! Chooses the files of a package that a machine installs, as pip, uv and npm do. See `docs/reference/scan.md`, section "Platforms".
//!
//! A file that might be installed counts as installed.

mod machine;
mod platform;
mod python;

use std::collections::{BTreeMap, BTreeSet};

use quorate_proto::{Digest, PackageType};

pub use machine::{Machine, UnknownPython, Wish};
pub use platform::{Platform, UnknownPlatform};
pub(crate) use python::MARKER_BYTES_MAX;
pub use python::Python;

use crate::installation::{Condition, File};
use crate::{Entry, Source};
use python::{Environment, Rank};

/// The files of a pure Python release: a wheel and a source distribution.
const PURE_FILES: usize = 2;

/// A release with a pure wheel counts as pure if it has at most this many files.
const FEW_FILES_MAX: usize = 8;

/// Names of the files of one release, from its registry or from results.
pub type Names = BTreeSet<(Digest, String)>;

/// The machines for which an audit is made. The default stands for all machines, and so for all files.
#[derive(Debug, Clone, Default)]
pub struct Target {
    platforms: Vec<Platform>,
    pythons: Vec<Python>,
    /// Each Python on each platform.
    environments: Vec<Environment>,
}

/// The files of a package, divided by a target.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Choice {
    /// Whether the target leaves out the whole package.
    pub is_left_out: bool,
    /// The files that may be installed. Empty if none is pinned and no name is known.
    pub installed: BTreeSet<Digest>,
    /// The number of further files that may be installed, and that are not pinned by SHA-256.
    pub unhashed: usize,
    /// The files that are not installed, with their names if these are known.
    pub apart: BTreeMap<Digest, Option<String>>,
}

impl Choice {
    /// All files that an entry pins.
    pub fn of_all(entry: &Entry) -> Self {
        Self { installed: entry.sha256(), ..Self::default() }
    }

    /// The pinned files, or else those with the wanted names. A source jar or a POM never answers for a jar.
    fn of_names(wanted: &BTreeSet<String>, pinned: BTreeSet<Digest>, names: &Names) -> Self {
        let used = names.iter().filter(|(_, name)| wanted.contains(name));
        let (unhashed, installed) = if pinned.is_empty() {
            (wanted.iter().filter(|one| names.iter().all(|(_, name)| name != *one)).count(), used.map(|(digest, _)| *digest).collect())
        } else {
            (0, pinned)
        };
        let apart = names.iter().filter(|(digest, _)| !installed.contains(digest)).map(|(digest, name)| (*digest, Some(name.clone())));
        Self { is_left_out: false, apart: apart.collect(), installed, unhashed }
    }
}

impl Target {
    /// Each of these versions of Python on each of these platforms.
    pub fn new(platforms: Vec<Platform>, pythons: Vec<Python>) -> Self {
        let on = |platform: &Platform| pythons.iter().map(|python| Environment::new(*platform, *python)).collect::<Vec<_>>();
        Self { environments: platforms.iter().flat_map(on).collect(), platforms, pythons }
    }

    /// For people: `linux-x86_64, Python 3.12`. `None` for all machines.
    pub fn name(&self) -> Option<String> {
        let platforms: Vec<_> = self.platforms.iter().map(Platform::to_string).collect();
        let pythons: Vec<_> = self.pythons.iter().map(Python::to_string).collect();
        let python = if pythons.is_empty() { String::new() } else { format!(", Python {}", pythons.join(" or ")) };
        (!platforms.is_empty()).then(|| platforms.join(" or ") + &python)
    }

    /// Divides the files that an entry pins, or else those in `names`.
    pub fn choose(&self, entry: &Entry, names: &Names) -> Choice {
        let pinned = entry.sha256();
        let wanted = entry.maven_files();
        if !wanted.is_empty() {
            return Choice::of_names(&wanted, pinned, names);
        }
        let file = |(digest, name): &(Digest, String)| File { name: Some(name.clone()), sha256: Some(*digest) };
        let published: Vec<_> = names.iter().filter(|(digest, _)| pinned.is_empty() || pinned.contains(digest)).map(file).collect();
        let locked: Vec<_> = entry.installation.files.iter().filter(|_| !pinned.is_empty()).cloned().collect();
        // uv believes the names in its lock file, and pip and Poetry those of the registry.
        let views = [completed(&locked, &published, &pinned), completed(&published, &locked, &pinned)];
        let environments: Vec<_> = self.environments.iter().filter(|one| is_wanted_in(entry, one)).collect();
        let is_left_out = if is_python(entry) { environments.is_empty() && !self.environments.is_empty() } else { self.lacks(entry) };
        let mut installed = BTreeSet::new();
        for files in views.iter().filter(|_| !is_left_out) {
            if environments.is_empty() || !entry.has_several_files() {
                installed.extend(files);
            }
            for environment in &environments {
                let best = best(files, environment, entry.installation.is_from_source);
                // If no pinned file fits, the installation fails, or runs on another machine than this target.
                installed.extend(if best.is_empty() && !pinned.is_empty() { files.iter().collect() } else { best });
            }
        }
        installed.extend(added_files(entry, &views[1]));
        let unhashed = installed.iter().filter(|file| file.sha256.is_none()).count();
        let installed: BTreeSet<_> = installed.iter().filter_map(|file| file.sha256).collect();
        let apart = views[1].iter().filter_map(|file| Some((file.sha256.filter(|digest| !installed.contains(digest))?, file.name.clone())));
        Choice { is_left_out, apart: apart.collect(), installed, unhashed }
    }

    /// Whether every platform leaves out an npm package.
    fn lacks(&self, entry: &Entry) -> bool {
        let is_on = |platform: &Platform| {
            holds(entry, |condition| match condition {
                Condition::Machines(machines) => machines.allow(platform.os(), platform.npm_cpu(), platform.npm_libc()),
                Condition::Marker(_) | Condition::Required(..) => true,
            })
        };
        !self.platforms.is_empty() && !self.platforms.iter().any(is_on)
    }
}

impl Entry {
    /// Drops the conditions under which the package is installed, so that no target leaves it out.
    pub fn install_everywhere(&mut self) {
        self.installation.conditions.clear();
    }

    /// Makes the files that a change adds count as installed, if the package has few files or the change keeps its other ones.
    pub fn count_added_files(&mut self) {
        self.installation.counts_added_files = true;
    }

    /// The names of the files of a Maven release that a build uses: its jar, unless the entry names others. None for other packages.
    pub fn maven_files(&self) -> BTreeSet<String> {
        let Some(release) = self.purl.as_ref().filter(|purl| purl.kind() == Some(PackageType::Maven)) else { return BTreeSet::new() };
        let usual = self.installation.files.is_empty().then(|| crate::maven::file(release, None, None));
        self.installation.files.iter().chain(&usual).filter_map(|file| file.name.clone()).collect()
    }

    /// Whether an installer chooses among several files of the release, by their names.
    pub fn has_several_files(&self) -> bool {
        let is_one_file = self.purl.as_ref().is_some_and(|purl| purl.qualifier("file_name").is_some());
        is_python(self) && !is_one_file && !matches!(self.source, Some(Source::Url | Source::Git))
    }

    /// Whether that choice needs names that the dependency file does not give.
    pub fn lacks_names(&self) -> bool {
        let named: BTreeSet<_> = self.installation.files.iter().filter(|file| file.name.is_some()).filter_map(|file| file.sha256).collect();
        self.has_several_files() && (named.is_empty() || !self.sha256().is_subset(&named))
    }
}

/// Returns the pinned `files` that a change adds, and that count although the target may not install them.
///
/// A package with wheels for many platforms is left out, because downloading them all would take too long.
fn added_files<'f>(entry: &Entry, files: &'f [File]) -> impl Iterator<Item = &'f File> {
    let (earlier, pinned) = (&entry.installation.change.earlier_files, entry.sha256());
    let has_pure_wheel = files.iter().filter_map(|file| file.name.as_deref()).any(|name| name.ends_with("-none-any.whl"));
    // The uploader chooses the files of a new release, so the earlier ones decide too.
    let is_pure = (1..=PURE_FILES).contains(&earlier.len()) || (has_pure_wheel && pinned.len() <= FEW_FILES_MAX);
    let counts = entry.installation.counts_added_files && (is_pure || !pinned.is_disjoint(earlier));
    files.iter().filter(move |file| counts && file.sha256.is_some_and(|digest| pinned.contains(&digest) && !earlier.contains(&digest)))
}

fn is_python(entry: &Entry) -> bool {
    entry.purl.as_ref().is_some_and(|purl| purl.kind() == Some(PackageType::Pypi))
}

fn holds(entry: &Entry, is_true: impl Fn(&Condition) -> bool) -> bool {
    entry.installation.conditions.is_empty() || entry.installation.conditions.iter().any(is_true)
}

fn is_wanted_in(entry: &Entry, environment: &Environment) -> bool {
    is_python(entry)
        && holds(entry, |condition| match condition {
            Condition::Marker(marker) => environment.may_hold(marker),
            Condition::Required(dependants, package) => dependants.reach(*package, |marker| environment.may_hold(marker)),
            Condition::Machines(_) => true,
        })
}

/// The files under the names of `first`, else under those of `second`, else without a name.
fn completed(first: &[File], second: &[File], pinned: &BTreeSet<Digest>) -> Vec<File> {
    let mut files: Vec<File> = Vec::new();
    for more in [first, second] {
        let known: BTreeSet<_> = files.iter().filter_map(|file| file.sha256).collect();
        files.extend(more.iter().filter(|file| file.sha256.is_none_or(|digest| file.name.is_some() && !known.contains(&digest))).cloned());
    }
    let known: BTreeSet<_> = files.iter().filter_map(|file| file.sha256).collect();
    files.extend(pinned.difference(&known).map(|digest| File { name: None, sha256: Some(*digest) }));
    files
}

/// The files of the best rank, and those without a name, which may have a better one.
fn best<'f>(files: &'f [File], environment: &Environment, is_from_source: bool) -> Vec<&'f File> {
    let ranks: Vec<_> = files.iter().map(|file| environment.rank(file.name.as_deref()?)).collect();
    let best = ranks.iter().flatten().min().copied();
    let is_chosen = |rank: Rank| Some(rank) == best || (is_from_source && rank == Rank::Source);
    files.iter().zip(ranks).filter(|(file, rank)| file.name.is_none() || rank.is_some_and(is_chosen)).map(|(file, _)| file).collect()
}
