//! What a team declares as its own or as its base, and which unexplained parts of an image that accounts for.
//!
//! A declaration verifies nothing. It never covers a changed file, and lists, advisories and verdicts still count.

pub mod attached;
pub mod signed;

use std::collections::{BTreeMap, HashSet};
use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io;
use std::path::Path;

use quorate_proto::Digest;
use quorate_registries::cache::Cache;
use serde::{Deserialize, Serialize};

use crate::contents::{Contents, Finding, Oddity, Package};
use crate::installed::{self, Installed, Origin};
use crate::layer::{Form, Kind, Node, digest_of};
use crate::tie::Ties;
use crate::{Image, ImageError, Location, Tree, Wanted};

/// The folders of a checkout that hold nothing of the team's.
const FOREIGN_FOLDERS: [&str; 3] = [".git", "node_modules", "site-packages"];

/// The declaration that accounts for a file or package.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Whose {
    /// A checkout has a file with this name and these bytes.
    Source,
    /// The team has stated the digest.
    Stated,
    /// A base image has the same bytes at the same path.
    Base,
}

/// The parts of one image that declarations account for.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Declared {
    /// Findings, by their paths.
    pub files: BTreeMap<String, Whose>,
    /// Packages that were not compared, by their places in the image's list.
    pub packages: BTreeMap<usize, Whose>,
}

/// All that a team has declared.
#[derive(Debug, Default)]
pub struct Declarations {
    sources: HashSet<(OsString, Digest)>,
    digests: HashSet<Digest>,
    bases: Vec<Base>,
}

#[derive(Debug)]
struct Base {
    tree: Tree,
    installed: Vec<Installed>,
}

fn is_declarable(finding: &Finding) -> bool {
    matches!(finding.oddity, Oddity::Unowned | Oddity::NotChecked)
}

impl Contents {
    /// Whether a further declaration could account for a file or package.
    pub fn has_undeclared_parts(&self) -> bool {
        let Declared { files, packages } = &self.declared;
        self.findings.iter().any(|finding| is_declarable(finding) && !files.contains_key(&finding.path))
            || self.packages.iter().enumerate().any(|(place, package)| package.published.is_err() && !packages.contains_key(&place))
    }
}

impl Declarations {
    /// Declares the files of a checkout, apart from ignored ones and installed packages.
    pub fn add_source(&mut self, folder: &Path) -> io::Result<()> {
        let mut walk = ignore::WalkBuilder::new(folder);
        walk.standard_filters(false).git_ignore(true).require_git(false);
        walk.filter_entry(|entry| !FOREIGN_FOLDERS.iter().any(|name| entry.file_name() == *name));
        for entry in walk.build() {
            let entry = entry.map_err(io::Error::other)?;
            if entry.file_type().is_some_and(|kind| kind.is_file()) {
                self.sources.insert((entry.file_name().to_owned(), digest_of(File::open(entry.path())?)?));
            }
        }
        Ok(())
    }

    /// Declares the file with these bytes.
    pub fn add_digest(&mut self, digest: Digest) {
        self.digests.insert(digest);
    }

    /// Declares the files of the wanted platforms of a base image.
    pub async fn add_base(&mut self, location: &Location, wanted: &Wanted, cache: &Cache) -> Result<(), ImageError> {
        if matches!(location, Location::Registry(reference) if reference.digest().is_none()) {
            return Err(ImageError::Malformed("a tag can move: name the base image by its digest, as NAME@sha256:…".to_owned()));
        }
        for image in Image::open(location, wanted, cache).await? {
            let tree = Tree::of(&image, wanted.limits).await?;
            self.bases.push(Base { installed: installed::all(&tree), tree });
        }
        Ok(())
    }

    /// Finds the findings and packages of an image that the declarations account for.
    pub(crate) fn cover(
        &self,
        tree: &Tree,
        installed: &[Installed],
        packages: &[Package],
        findings: &[Finding],
        ties: &Ties<'_>,
    ) -> Declared {
        let open = findings.iter().filter(|finding| is_declarable(finding));
        let files = open.filter_map(|finding| Some((finding.path.clone(), self.of_file(tree, &finding.path[1..])?)));
        let not_compared = packages.iter().enumerate().filter(|(_, package)| package.published.is_err());
        let packages = not_compared.filter_map(|(place, package)| {
            let claim = installed.iter().find(|one| one.package == package.package && one.record == package.path[1..])?;
            Some((place, self.of_package(tree, claim, ties)?))
        });
        Declared { files: files.collect(), packages: packages.collect() }
    }

    fn of_file(&self, tree: &Tree, path: &str) -> Option<Whose> {
        let name = Path::new(path).file_name().map(OsStr::to_owned)?;
        let content = tree.file(path).map(|(_, content)| content);
        // A program that lies in a checkout is no source, and nobody has read it.
        let is_compiled = content.is_some_and(|content| content.is_compiled(path));
        match content.map(|content| content.digest) {
            _ if self.bases.iter().any(|base| base.has(tree, path)) => Some(Whose::Base),
            Some(digest) if !is_compiled && self.sources.contains(&(name, digest)) => Some(Whose::Source),
            Some(digest) if self.digests.contains(&digest) => Some(Whose::Stated),
            _ => None,
        }
    }

    fn of_package(&self, tree: &Tree, claim: &Installed, ties: &Ties<'_>) -> Option<Whose> {
        // Each file of an own project that can run is a finding, and needs a declaration by itself.
        if matches!(claim.origin, Origin::Own | Origin::Private) && !self.sources.is_empty() {
            return Some(Whose::Source);
        }
        let paths = claim.claimed(tree);
        let mut bases = self.bases.iter().filter(|base| base.installed.iter().any(|one| one.package == claim.package));
        if bases.any(|base| paths.iter().all(|path| tree.get(path).is_none() || base.has(tree, path))) {
            return Some(Whose::Base);
        }
        // Some installers do not record that a package is the team's own. Bytecode is a finding by itself.
        let is_written = |path: &str, node: &Node| {
            let is_bytecode = node.content().is_some_and(|content| matches!(content.form, Form::Bytecode { .. }));
            node.kind == Kind::Folder
                || ties.is_tied(path)
                || (path.contains(".dist-info/") && !node.is_code(path))
                || (is_bytecode && crate::bytecode::source_of(path).is_some())
        };
        let files = paths.iter().filter_map(|path| tree.get(path)).filter(|(path, node)| !is_written(path, node));
        let owners: Vec<_> = files.map(|(path, _)| self.of_file(tree, path)).collect::<Option<_>>()?;
        (claim.origin == Origin::Registry && owners.contains(&Whose::Source)).then_some(Whose::Source)
    }
}

impl Base {
    /// Whether the path is the same here as in the image. A link must also lead to the same bytes.
    fn has(&self, image: &Tree, path: &str) -> bool {
        let digest = |tree: &Tree| tree.file(path).map(|(_, content)| content.digest);
        match (self.tree.get(path).map(|(_, node)| &node.kind), image.get(path).map(|(_, node)| &node.kind)) {
            (Some(Kind::File(_)), Some(Kind::File(_))) => digest(&self.tree) == digest(image),
            (Some(ours), Some(theirs)) => ours == theirs && digest(&self.tree) == digest(image),
            _ => false,
        }
    }
}
