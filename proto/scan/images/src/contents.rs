//! What an image contains: its packages, and the files that these do not explain. It says nothing about verdicts.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

use futures::StreamExt as _;
use quorate_proto::{Digest, Purl};
use quorate_registries::cache::Cache;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::declared::{Declarations, Declared};
use crate::installed::{self, Installed, Kind, Origin};
use crate::published::{DISTRIBUTIONS, Lack, Listing, Packages, PublishedFile, Sources, lack};
use crate::tie::Ties;
use crate::{Image, ImageError, Location, Tree, Wanted, blocking, bytecode};

const PACKAGES_AT_ONCE: usize = 8;

/// The package databases whose packages are not compared, with their managers.
const UNREAD: [(&str, &str); 3] = [("lib/apk/db/installed", "apk"), ("var/lib/rpm", "rpm"), ("usr/lib/sysimage/rpm", "rpm")];

/// The contents of the image of one platform.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Contents {
    /// The digest of its manifest.
    pub digest: Digest,
    /// The digest of the index that lists it.
    pub index: Option<Digest>,
    /// Such as `linux/amd64`.
    pub platform: String,
    /// The numbers of its files.
    pub counts: Counts,
    /// Its packages.
    pub packages: Vec<Package>,
    /// The files that they do not explain.
    pub findings: Vec<Finding>,
    /// What its archives and programs hold.
    pub held: Vec<crate::held::Held>,
    /// The findings and packages that the team's declarations account for.
    pub declared: Declared,
    /// The paths of the bytecode that its source gives.
    #[serde(default)]
    pub recomputed: BTreeSet<String>,
    /// What was not looked at.
    pub notes: Vec<String>,
}

/// The numbers of regular files.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Counts {
    /// All.
    pub files: u64,
    /// Equal to a member of a published package, or written for one by its installer.
    pub of_packages: u64,
    /// Bytecode that its source gives.
    pub recomputed: u64,
    /// Of packages whose published files were not at hand.
    pub not_compared: u64,
}

/// A package in an image.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Package {
    /// Its release.
    pub package: Purl,
    /// Its source package, if it is one of Debian.
    pub source: Option<Purl>,
    /// The file of the image that names it.
    pub path: String,
    /// The published file with which the image was compared, or why there is none.
    pub published: Result<PublishedFile, Lack>,
    /// How many files and links of the image equal its members.
    pub files: usize,
    /// Where the image says that it comes from.
    #[serde(default)]
    pub origin: Origin,
}

/// A file that no package explains.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Finding {
    /// Its path.
    pub path: String,
    /// Its SHA-256, if it is a regular file.
    pub digest: Option<Digest>,
    /// Whether it may have been published by itself: machine code, a jar, or a tar file.
    pub is_program: bool,
    /// What is odd about it.
    pub oddity: Oddity,
}

/// What is odd about a file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Oddity {
    /// It differs from the member of this package.
    Changed(Purl),
    /// It differs from a setting of this package, or is a link that leads to another package's file.
    Configured(Purl),
    /// It belongs to no package, and is not known to be inert.
    Unowned,
    /// It is bytecode that no Python of this machine gives for its source.
    NotChecked,
}

/// Finds out what images contain.
#[derive(Debug)]
pub struct Auditor {
    packages: Packages,
    cache: Cache,
    wanted: Wanted,
    python: Option<PathBuf>,
    declarations: Declarations,
}

impl Oddity {
    /// Its state in reports.
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Changed(_) => "changed",
            Self::Configured(_) => "configured",
            Self::Unowned => "unowned",
            Self::NotChecked => "not-checked",
        }
    }

    /// What it says about a file, for people.
    pub fn meaning(&self) -> String {
        match self {
            Self::Changed(package) => format!("differs from the file in {package}"),
            Self::Configured(package) => format!("a setting or link of {package} that was edited"),
            Self::Unowned => "belongs to no package, and may run or steer a program".to_owned(),
            Self::NotChecked => "bytecode that no Python of this machine gives for its source".to_owned(),
        }
    }
}

impl Package {
    /// The package as the image claims it.
    pub fn claimed(installed: &Installed, published: Result<PublishedFile, Lack>) -> Self {
        let source = if let Kind::Deb { source } = &installed.kind { Some(source.clone()) } else { None };
        Self {
            package: installed.package.clone(),
            source,
            path: format!("/{}", installed.record),
            published,
            files: 0,
            origin: installed.origin,
        }
    }

    /// The same Debian package under the names of other distributions. Only the image says which one it is of.
    pub fn namesakes(&self) -> impl Iterator<Item = Self> {
        let others = DISTRIBUTIONS.into_iter().filter(|other| *other != self.package.namespace());
        others.filter_map(|other| self.in_distribution(other))
    }

    fn in_distribution(&self, distribution: &str) -> Option<Self> {
        let source = installed::in_distribution(self.source.as_ref()?, distribution);
        Some(Self { package: installed::in_distribution(&self.package, distribution)?, source, ..self.clone() })
    }

    /// Ties the files of a package, if its published file is at hand.
    fn tied(installed: &Installed, listing: Result<Listing, Lack>, ties: &mut Ties<'_>) -> Self {
        match listing.and_then(|listing| Ok((ties.compare(installed, &listing).map_err(|reason| lack(&reason))?, listing))) {
            Ok((files, listing)) => {
                let package = Self { files, ..Self::claimed(installed, Ok(listing.file.clone())) };
                // The bytes say more than the image's `os-release`.
                listing.foreign_to(installed).and_then(|other| package.in_distribution(other)).unwrap_or(package)
            }
            Err(lack) => {
                if installed.origin == Origin::Registry {
                    ties.claim(installed);
                }
                Self::claimed(installed, Err(lack))
            }
        }
    }
}

impl Contents {
    /// Whether another audit would find the same.
    pub fn is_final(&self) -> bool {
        !self.packages.iter().any(|package| package.published.as_ref().is_err_and(|lack| lack.is_temporary))
    }
}

/// Says what an audit of this image does not look at.
pub fn notes(image: &Image, tree: &Tree) -> Vec<String> {
    let unread = UNREAD.iter().find(|(path, _)| tree.get(path).is_some());
    let unread = unread.map(|(_, manager)| format!("the packages of {manager} are not compared, so their files belong to no package"));
    let others = (!image.others.is_empty()).then(|| format!("not audited: {}; `--platform` chooses others", image.others.join(", ")));
    unread.into_iter().chain(others).collect()
}

/// The words of an image's entry point and command, each as a path.
fn paths_in_command(config: &Value) -> Vec<String> {
    let settings = &config["config"];
    let arguments = ["Entrypoint", "Cmd"].into_iter().filter_map(|key| settings[key].as_array()).flatten().filter_map(Value::as_str);
    let words = arguments.flat_map(|argument| argument.split(|c: char| c.is_whitespace() || "\"';&|<".contains(c)));
    let folder = settings["WorkingDir"].as_str().unwrap_or_default();
    words.map(|word| if word.starts_with('/') { word.to_owned() } else { format!("{folder}/{word}") }).collect()
}

impl Auditor {
    /// `python` recomputes bytecode, besides the interpreters in `PATH`.
    pub fn new(sources: Sources, cache: Cache, wanted: Wanted, python: Option<PathBuf>) -> Result<Self, ImageError> {
        Ok(Self { packages: Packages::new(sources, cache.clone())?, cache, wanted, python, declarations: Declarations::default() })
    }

    /// The same auditor with what a team has declared.
    #[must_use]
    pub fn declaring(self, declarations: Declarations) -> Self {
        Self { declarations, ..self }
    }

    /// The platforms and limits.
    pub fn wanted(&self) -> &Wanted {
        &self.wanted
    }

    /// The settings that a stored audit must have been made with.
    pub fn scope(&self) -> String {
        let Sources { snapshot, is_all_public, .. } = &self.packages.sources;
        format!("{:?} {:?} {is_all_public}", self.wanted.architectures, snapshot.as_ref().map(url::Url::as_str))
    }

    /// The contents of the wanted platforms of an image. A release that `has_verdicts` is public, wherever the image got it.
    pub async fn audit<F: Future<Output = bool>>(
        &self,
        location: &Location,
        has_verdicts: impl Fn(Purl) -> F,
    ) -> Result<Vec<Contents>, ImageError> {
        self.contents_of_all(Image::open(location, &self.wanted, &self.cache).await?, has_verdicts).await
    }

    /// Like [`Self::audit`], for a repository that is open already. The image's layers are kept in `layers`.
    pub async fn audit_in<F: Future<Output = bool>>(
        &self,
        registry: crate::Registry,
        layers: &Cache,
        has_verdicts: impl Fn(Purl) -> F,
    ) -> Result<Vec<Contents>, ImageError> {
        self.contents_of_all(Image::in_registry(registry, &self.wanted, layers).await?, has_verdicts).await
    }

    async fn contents_of_all<F: Future<Output = bool>>(
        &self,
        images: Vec<Image>,
        has_verdicts: impl Fn(Purl) -> F,
    ) -> Result<Vec<Contents>, ImageError> {
        let mut all = Vec::new();
        for image in images {
            all.push(self.contents(image, &has_verdicts).await?);
        }
        Ok(all)
    }

    /// The packages that an image claims to have. Only those whose names may be private keep the origin `Private`.
    async fn installed<F: Future<Output = bool>>(&self, tree: &Tree, has_verdicts: impl Fn(Purl) -> F) -> Vec<Installed> {
        let (sources, mut all) = (&self.packages.sources, installed::all(tree));
        let is_from_elsewhere = |one: &Installed| match one.origin {
            Origin::Registry => one.npm_host(tree).is_some_and(|host| sources.would_disclose(&one.package, host)),
            origin => origin == Origin::Private,
        };
        let doubtful: Vec<_> = all.iter_mut().filter(|one| is_from_elsewhere(one)).collect();
        let questions: Vec<_> = doubtful.iter().map(|one| has_verdicts(one.package.clone())).collect();
        let mut answers = futures::stream::iter(questions).buffered(PACKAGES_AT_ONCE);
        for one in doubtful {
            let is_public = sources.is_all_public || answers.next().await == Some(true);
            one.origin = if is_public { Origin::Registry } else { Origin::Private };
        }
        all
    }

    async fn contents<F: Future<Output = bool>>(&self, image: Image, has_verdicts: impl Fn(Purl) -> F) -> Result<Contents, ImageError> {
        let tree = Arc::new(Tree::of(&image, self.wanted.limits).await?);
        let all = self.installed(&tree, has_verdicts).await;
        let (mut ties, mut packages) = (Ties::new(&tree), Vec::new());
        // No registry is asked for what came within a package before it.
        let depth = |one: &Installed| {
            (!matches!(one.kind, Kind::Deb { .. }))
                .then(|| one.record.matches("node_modules/").count() + one.record.matches("/_vendor/").count())
        };
        let mut rounds = std::collections::BTreeMap::<_, Vec<_>>::new();
        for one in &all {
            rounds.entry(depth(one)).or_default().push(one);
        }
        for mut round in rounds.into_values() {
            round.retain(|one| !ties.is_part(one));
            let origin = |one: &Installed| if ties.is_of_system(one) { Origin::System } else { one.origin };
            let round: Vec<_> = round.into_iter().map(|one| Installed { origin: origin(one), ..one.clone() }).collect();
            let listings: Vec<_> = round.iter().map(|one| self.packages.listing(one)).collect();
            let mut listings = futures::stream::iter(listings).buffered(PACKAGES_AT_ONCE);
            for one in &round {
                let Some(listing) = listings.next().await else { break };
                packages.push(Package::tied(one, listing, &mut ties));
            }
        }
        all.iter().filter(|one| matches!(one.kind, Kind::Wheel { .. })).for_each(|one| ties.tie_launchers(one));
        let ((mut counts, mut findings), notes) = (ties.conclude(&paths_in_command(&image.config)), notes(&image, &tree));
        let held = crate::held::beside(&tree, &all, &packages, &findings, &ties);
        let declared = self.declarations.cover(&tree, &all, &packages, &findings, &ties);
        let (digest, index, platform, python) = (image.digest, image.index, image.platform(), self.python.clone());
        blocking(move || {
            let unchecked: Vec<_> = findings.iter().filter(|one| one.oddity == Oddity::NotChecked).map(|one| &one.path[1..]).collect();
            let same = bytecode::recomputed(&unchecked, &tree, &image.layers, python.as_deref())?;
            findings.retain(|finding| !same.contains(&finding.path[1..]));
            counts.recomputed = same.len() as u64;
            let recomputed = same.iter().map(|path| format!("/{path}")).collect();
            Ok(Contents { digest, index, platform, counts, packages, findings, held, declared, recomputed, notes })
        })
        .await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_words_of_the_command_are_paths() {
        let config = serde_json::json!({ "config": { "WorkingDir": "/app", "Entrypoint": ["/bin/sh"], "Cmd": ["sh a.txt;/b.txt"] } });
        assert_eq!(paths_in_command(&config), ["/bin/sh", "/app/sh", "/app/a.txt", "/b.txt"]);
    }
}
