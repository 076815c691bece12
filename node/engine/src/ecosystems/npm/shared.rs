//! Carries an installation from one build to the next. SPEC build-npm: Shared work.
//!
//! The next attempt for a package gets the installed files as they were. Another package of the workspace also gets the files that
//! scripts have made. Those are copied before anything that the published file decides is written into the tree.

mod files;

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

use quorate_proto::result::{Assist, Tool};
use quorate_proto::{Digest, Timestamp};

use super::plan::{Install, InstalledBy, Work};
use super::proxy::Withheld;
use super::rebuild::bench::Bench;
use crate::build_dir::BuildDir;
use crate::ecosystem::{SHARED_BUILD, assist};
use crate::fetch::Inputs;
use crate::sandbox::remove_tree;
use files::{Added, Listing};

/// The folder of the store for files of the source that the installation has written anew.
const REWRITTEN: &str = "rewritten";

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
    /// The folders of the packages whose made files the store has, in the order of their builds.
    builds: Vec<PathBuf>,
    /// The names of the packages that have used it.
    users: BTreeSet<String>,
}

/// An installation in a build directory.
#[derive(Debug)]
pub(super) struct InUse {
    installation: Installation,
    root: PathBuf,
    /// The directory before the first script.
    listing: Listing,
    /// The package's folder, once the store has the files that its scripts have made.
    built: Option<PathBuf>,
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
        let installation = Installation { terms, shape, inputs, added, store, builds: Vec::new(), users: BTreeSet::new() };
        Ok(InUse { installation, root, listing, built: None })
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
    ///
    /// `own` is the package's folder in it. What other builds have written there may be a stub, so the package must make it itself.
    pub(super) fn move_in(self, root: &Path, own: &Path) -> io::Result<Self> {
        self.added.move_in(&self.store.out(), root)?;
        let rewritten = self.store.folder().join(REWRITTEN);
        Listing::of(&rewritten)?.copy(&rewritten, root)?;
        let own = own.strip_prefix(root).map_err(io::Error::other)?;
        for layer in (0..self.builds.len()).map(|at| self.layer(at)) {
            Listing::of(&layer)?.without(own).copy(&layer, root)?;
        }
        Ok(self)
    }

    /// Begins its use in the build directory into which it has moved. Blocks.
    pub(super) fn in_use(self, root: PathBuf) -> io::Result<InUse> {
        Ok(InUse { installation: self, listing: Listing::of(&root)?, root, built: None })
    }

    /// The files that were fetched for it.
    pub(super) fn inputs(&self) -> &Inputs {
        &self.inputs
    }

    fn layer(&self, at: usize) -> PathBuf {
        self.store.folder().join(format!("built-{at}"))
    }
}

impl InUse {
    /// Names the builds whose files were in the tree from the start. `None` if the installation is the package's own.
    pub(super) fn assist(&self) -> Option<Assist> {
        let users: Vec<_> = self.installation.users.iter().map(String::as_str).collect();
        let reason = "the build went on from the installed and built files of these packages of the same commit";
        (!users.is_empty()).then(|| assist(SHARED_BUILD, &users.join(" "), reason))
    }

    /// Copies the files that the scripts have made. If that fails, other packages make them again. Blocks.
    pub(super) fn record_build(mut self, folder: PathBuf) -> Self {
        let Self { installation, root, listing, .. } = &self;
        let layer = installation.layer(installation.builds.len());
        let copied = remove_tree(&layer)
            .and_then(|()| Listing::of(root))
            .and_then(|now| now.changed(listing, &installation.added).copy(root, &layer));
        self.built = copied.inspect_err(|error| tracing::debug!(%error, "cannot keep the files of a build")).ok().map(|()| folder);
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
        let Self { mut installation, root, listing, built } = self;
        installation.added.move_out(&listing, &root, &installation.store.out())?;
        installation.builds.extend(built);
        Ok(installation)
    }
}
