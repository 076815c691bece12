//! Carries an installation from one build to the next.
//!
//! The next attempt for a package gets the installed files as they were. Another package of the workspace also gets the files of a
//! build whose scripts it would run first itself, so it starts from the tree that it would have alone. Those files are copied before
//! anything that the published file decides is written into the tree.

mod files;

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

use quorate_proto::result::{Assist, Tool};
use quorate_proto::{Digest, Timestamp};

use super::plan::{Call, Install, InstalledBy, Work};
use super::proxy::Withheld;
use super::rebuild::bench::Bench;
use crate::build_dir::BuildDir;
use crate::ecosystem::{SHARED_BUILD, assist};
use crate::fetch::Inputs;
use crate::sandbox::remove_tree;
use files::{Added, Listing};

/// The folder of the store for files of the source that the installation has written anew.
const REWRITTEN: &str = "rewritten";
/// Folders of a workspace in which task runners keep outputs under the digests of their inputs. Any package may have them.
const TASK_CACHES: [&str; 2] = [".nx", ".turbo"];
/// Most builds whose files a store keeps.
const LAYERS_MAX: usize = 4;

/// Everything besides the source that decides which files are installed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Terms {
    install: Install,
    tools: Vec<Tool>,
    cutoff: Option<Timestamp>,
}

/// A build directory before its installation.
#[derive(Debug)]
pub(super) struct Site {
    terms: Terms,
    listing: Listing,
    shape: Digest,
}

/// Installed requirements, outside of any build.
#[derive(Debug)]
pub(super) struct Installation {
    terms: Terms,
    shape: Digest,
    inputs: Inputs,
    added: Added,
    /// Holds the files.
    store: BuildDir,
    /// The builds whose files the store has, the newest last.
    layers: Vec<Layer>,
    /// The names of the packages that have used it.
    users: BTreeSet<String>,
}

/// All files that the scripts of one build have made.
#[derive(Debug)]
struct Layer {
    /// Names its folder in the store.
    number: usize,
    /// The scripts. `None` if the files do not show all that they have done.
    calls: Option<Vec<Call>>,
}

/// What a build has got from earlier ones.
#[derive(Debug, Default)]
pub(super) struct Start {
    files: Vec<Listing>,
    /// The number of the build's first scripts that have made these files.
    done: usize,
}

/// An installation in a build directory.
#[derive(Debug)]
pub(super) struct InUse {
    installation: Installation,
    root: PathBuf,
    /// The directory without anything that scripts have made.
    listing: Listing,
    /// The number of the first scripts that need not run.
    done: usize,
    /// This build, once the store has its files.
    built: Option<Layer>,
}

impl Terms {
    /// `None` if nothing is installed.
    pub(super) fn of(work: &Work, bench: &Bench) -> Option<Self> {
        let mut install = work.install.clone()?;
        let is_locked = install.by == InstalledBy::Lock;
        // npm leaves out packages of a workspace only for one of its packages, and never with its own lock file.
        if install.manager.is_none() && (is_locked || install.package.is_none()) {
            (install.package, install.is_whole) = (None, true);
        }
        let other = bench.other.iter().filter(|_| install.manager.is_some()).map(|other| &other.tool);
        let tools = bench.build.tools.iter().chain(other).cloned().collect();
        Some(Self { install, tools, cutoff: work.cutoff.filter(|_| !is_locked) })
    }

    /// The terms without the choice among the packages of the workspace.
    fn of_workspace(&self) -> Self {
        Self { install: Install { is_whole: true, filters: Vec::new(), ..self.install.clone() }, ..self.clone() }
    }
}

impl Site {
    /// Reads a build directory that has its source and tools. Blocks.
    pub(super) fn of(root: &Path, terms: Terms) -> io::Result<Self> {
        let listing = Listing::of(root)?;
        Ok(Self { terms, shape: listing.shape(), listing })
    }

    /// Records what has been installed since. Blocks.
    pub(super) fn installed(self, root: PathBuf, inputs: Inputs, store: BuildDir) -> io::Result<InUse> {
        let listing = Listing::of(&root)?;
        let added = listing.added(&self.listing)?;
        listing.changed(&self.listing, &added).copy(&root, &store.folder().join(REWRITTEN))?;
        let Self { terms, shape, .. } = self;
        let installation = Installation { terms, shape, inputs, added, store, layers: Vec::new(), users: BTreeSet::new() };
        Ok(InUse { installation, root, listing, done: 0, built: None })
    }
}

impl Installation {
    /// Whether installing at this site would give the same files.
    pub(super) fn is_same_as(&self, site: &Site) -> bool {
        self.terms == site.terms && self.fits(site)
    }

    /// Whether another package of the workspace may try it.
    ///
    /// A package never gets it twice, so a second build or a control starts from nothing. And no package gets an installation that has
    /// its own published file.
    pub(super) fn serves(&self, site: &Site, work: &Work, withheld: &Withheld) -> bool {
        let has_package = self.terms.install.is_whole || self.terms == site.terms || self.added.has_modules_of(&work.folder);
        let is_clean = !self.users.contains(&work.name) && !self.inputs.files.values().any(|file| withheld.covers(file));
        has_package && is_clean && self.terms.of_workspace() == site.terms.of_workspace() && self.fits(site)
    }

    fn fits(&self, site: &Site) -> bool {
        self.shape == site.shape && self.added.fits(&site.listing)
    }

    /// Puts the files into a build directory that it fits. Blocks.
    pub(super) fn move_in(self, root: &Path, work: &Work) -> io::Result<(Self, Start)> {
        self.added.move_in(&self.store.out(), root)?;
        let rewritten = self.store.folder().join(REWRITTEN);
        Listing::of(&rewritten)?.copy(&rewritten, root)?;
        let mut start = Start::default();
        let own: Vec<_> = work.steps.iter().filter_map(|step| work.call(step)).collect();
        let beginnings = self.layers.iter().filter_map(|layer| Some((layer, layer.calls.as_ref().filter(|calls| own.starts_with(calls))?)));
        if let Some((layer, calls)) = beginnings.max_by_key(|(_, calls)| calls.len()) {
            start.take(Listing::of(&self.folder_of(layer))?, &self.folder_of(layer), root)?;
            start.done = calls.len();
        }
        if let Some(newest) = self.layers.last().map(|layer| self.folder_of(layer)) {
            start.take(Listing::of(&newest)?.within(&TASK_CACHES.map(|name| work.root.join(name))), &newest, root)?;
        }
        Ok((self, start))
    }

    /// Begins its use in the build directory into which it has moved. Blocks.
    pub(super) fn in_use(self, root: PathBuf, start: &Start) -> io::Result<InUse> {
        let listing = start.files.iter().fold(Listing::of(&root)?, Listing::without);
        Ok(InUse { installation: self, listing, root, done: start.done, built: None })
    }

    /// The files that were fetched for it.
    pub(super) fn inputs(&self) -> &Inputs {
        &self.inputs
    }

    fn folder_of(&self, layer: &Layer) -> PathBuf {
        self.store.folder().join(format!("built-{}", layer.number))
    }
}

impl Start {
    fn take(&mut self, files: Listing, from: &Path, root: &Path) -> io::Result<()> {
        files.copy(from, root)?;
        self.files.push(files);
        Ok(())
    }
}

impl InUse {
    /// Names the builds whose files were in the tree from the start. `None` if the installation is the package's own.
    pub(super) fn assist(&self) -> Option<Assist> {
        let users: Vec<_> = self.installation.users.iter().map(String::as_str).collect();
        let reason = match self.done {
            0 => "the build had the installation of these packages of the same commit".to_owned(),
            count => {
                format!("the build had the installation of these packages of the same commit, and the files of its first scripts ({count})")
            }
        };
        (!users.is_empty()).then(|| assist(SHARED_BUILD, &users.join(" "), &reason))
    }

    /// The number of the first scripts whose files are in the tree.
    pub(super) fn scripts_done(&self) -> usize {
        self.done
    }

    /// Copies the files that these scripts have made. If that fails, other packages make them again. Blocks.
    pub(super) fn record_build(mut self, calls: Option<Vec<Call>>) -> Self {
        let Self { installation, root, listing, .. } = &self;
        let mut layer = Layer { number: installation.layers.last().map_or(0, |newest| newest.number + 1), calls };
        let folder = installation.folder_of(&layer);
        let copied = remove_tree(&folder).and_then(|()| Listing::of(root)).and_then(|now| {
            layer.calls.take_if(|_| !now.is_told_by_changes(listing, &installation.added));
            now.changed(listing, &installation.added).copy(root, &folder)
        });
        self.built = copied.inspect_err(|error| tracing::debug!(%error, "cannot keep the files of a build")).ok().map(|()| layer);
        self
    }

    /// Forgets the files that the scripts have made.
    pub(super) fn forget_build(&mut self) {
        self.built = None;
    }

    /// Notes that a package has used the installation, so that it does not get it again.
    pub(super) fn used_by(&mut self, name: &str) {
        self.installation.users.insert(name.to_owned());
    }

    /// Takes the installation out of the build directory. Blocks.
    pub(super) fn move_out(self) -> io::Result<Installation> {
        let Self { mut installation, root, listing, built, .. } = self;
        installation.added.move_out(&listing, &root, &installation.store.out())?;
        installation.layers.extend(built);
        if installation.layers.len() > LAYERS_MAX {
            let oldest = installation.layers.remove(0);
            remove_tree(&installation.folder_of(&oldest))?;
        }
        Ok(installation)
    }
}
