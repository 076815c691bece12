//! Reads which crates of a `Cargo.lock` depend on which.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;

use crate::Entry;
use crate::syntax::from_toml;

/// The releases in a lock file, each with its locked dependencies.
#[derive(Debug, Default)]
pub struct LockGraph(pub(super) BTreeMap<Release, BTreeSet<Release>>);

/// A version of a crate in a lock file.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
pub struct Release {
    /// The crate's name.
    pub name: String,
    pub(super) version: String,
    /// A local crate has no source.
    pub(super) source: Option<String>,
}

#[derive(Default, Deserialize)]
struct Lock {
    package: Vec<Package>,
}

#[derive(Deserialize)]
struct Package {
    #[serde(flatten)]
    release: Release,
    #[serde(default)]
    dependencies: Vec<String>,
}

impl LockGraph {
    /// Reads a lock file. Also returns the names and versions that its crates refer to, and that it lacks. A malformed file has no crates.
    pub fn parse(text: &str) -> (Self, BTreeSet<(String, String)>) {
        let Lock { package: packages } = from_toml(text).unwrap_or_default();
        let mut graph = Self(packages.iter().map(|package| (package.release.clone(), BTreeSet::new())).collect());
        let mut dangling = BTreeSet::new();
        for Package { release, dependencies } in packages {
            let mut children = BTreeSet::new();
            for reference in dependencies {
                // Cargo writes `NAME VERSION (SOURCE)`, and leaves out as much as it can without being ambiguous.
                let mut words = reference.split(' ').map(|word| word.trim_matches(['(', ')']));
                let [name, version, source] = [(); 3].map(|()| words.next().unwrap_or_default());
                let is_meant = |child: &&Release| {
                    (version.is_empty() || child.version == version) && child.source.as_deref().unwrap_or_default().starts_with(source)
                };
                match graph.releases_of(name).find(is_meant) {
                    Some(child) => children.insert(child.clone()),
                    None => dangling.insert((name.to_owned(), version.to_owned())),
                };
            }
            graph.0.insert(release, children);
        }
        (graph, dangling)
    }

    /// Lists the locked versions of a crate.
    pub fn releases_of(&self, name: &str) -> impl Iterator<Item = &Release> {
        let first = Release { name: name.to_owned(), ..Release::default() };
        self.0.range(first..).map(|(release, _)| release).take_while(move |release| release.name == name)
    }
}

impl Release {
    /// Returns the release as an entry, which says whether and where it may be looked up.
    pub fn entry(&self) -> Entry {
        super::with_source(Entry::new("cargo", &self.name, Some(&self.version)), self.source.as_deref())
    }
}
