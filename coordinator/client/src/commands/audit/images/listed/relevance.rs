//! Decides whether something that the reader of an image could not identify is relevant to a list, and writes its row.
//!
//! It is relevant unless its ecosystem, its name, its classes or an SBOM rule out every entry.

use std::collections::BTreeMap;

use quorate_audit::ListIndex;
use quorate_audit::list::{List, Named};
use quorate_images::Tree;
use quorate_images::contents::Package;
use quorate_images::held::unidentified::{self, Candidate, Classes, Known, Unidentified};
use quorate_images::held::{Held, Holding};
use quorate_images::layer::Kind;
use quorate_lockfile::Entry;
use quorate_lockfile::image_sbom::location;
use quorate_proto::Purl;
use quorate_report::{Outcome, Row, RowState};

use super::sbom::Sbom;
use super::{entry, release_key};

const UNCLEAR_ADVICE: &str = "inspect it and accept it with --baseline";
const UNREAD_ADVICE: &str = "repair or remove it";

/// The ecosystems whose packages only an SBOM names, each with the endings of the paths that show that an image uses it.
const UNSEARCHED: [(&str, &[&str]); 6] = [
    ("nuget", &[".deps.json", ".nupkg"]),
    ("composer", &["/composer/installed.json", ".phar"]),
    ("hex", &[".beam"]),
    ("pub", &["/pubspec.yaml", "/pubspec.lock"]),
    ("conda", &["/conda-meta/history"]),
    ("cran", &["/Meta/package.rds"]),
];

/// A list, prepared for questions about unidentified contents.
pub(super) struct Relevance<'l> {
    list: &'l List,
    index: &'l ListIndex<'l>,
    /// The entries that may be Maven artifacts, by their names.
    artifacts: BTreeMap<&'l str, Vec<&'l Named>>,
}

/// One image, with all that is known about it.
#[derive(Clone, Copy)]
pub(super) struct Searched<'s> {
    /// Its name in rows.
    pub(super) name: &'s str,
    pub(super) tree: &'s Tree,
    /// The packages that the reader identified.
    pub(super) packages: &'s [Package],
    pub(super) sboms: &'s [&'s Sbom],
}

impl<'l> Relevance<'l> {
    pub(super) fn of(list: &'l List, index: &'l ListIndex<'l>) -> Self {
        let mut artifacts: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for named in list.named.iter().filter(|named| named.may_be_in(&["maven"])) {
            artifacts.entry(&*named.name).or_default().push(named);
        }
        Self { list, index, artifacts }
    }

    /// Returns a row for everything in the image that is unidentified and relevant to the list.
    pub(super) fn rows(&self, image: Searched<'_>) -> Vec<Row> {
        let all = unidentified::all(image.tree);
        let mut rows: Vec<_> = all.iter().filter_map(|thing| Some((&thing.path, self.row(image, thing)?))).collect();
        // A file may be relevant for several reasons, of which the first is the most specific.
        rows.dedup_by_key(|(path, row)| (*path, row.package.clone(), row.state.clone()));
        let rows = rows.into_iter().map(|(_, row)| row);
        let unsearched = UNSEARCHED.iter().filter_map(|(ecosystem, endings)| self.unsearched(image, ecosystem, endings));
        rows.chain(unsearched).chain(self.without_source_package(image)).collect()
    }

    /// Returns a row if a package of a chiselled image may be built from a listed source package. Chisel's manifest does not name
    /// source packages, although the advisories of distributions do.
    fn without_source_package(&self, image: Searched<'_>) -> Option<Row> {
        let chiselled = image.packages.iter().filter(|package| package.path.ends_with("manifest.wall"));
        let is_listed = |package: &Package| self.index.row(image.name, &entry(Some(&package.package), None)).is_some();
        chiselled.filter(|package| !is_listed(package)).find_map(|package| {
            let named = self.index.with_version_of(&package.package)?;
            let reason = format!(
                "chisel's manifest does not name source packages, and this version may be built from {} ({}); {UNCLEAR_ADVICE}",
                named.name, named.origin
            );
            Some(image.pinned(Row::unclear(image.name, &entry(Some(&package.package), None), reason), &package.path))
        })
    }

    fn row(&self, image: Searched<'_>, thing: &Unidentified) -> Option<Row> {
        let of_sbom = image.named_by_sboms(thing);
        let suspicion = match &thing.known {
            Known::Package(package) => {
                let has_version = of_sbom.iter().any(|named| named.path().eq_ignore_ascii_case(&package.path()));
                let row = self.index.row(image.name, &entry(Some(package), None)).filter(|_| !has_version)?;
                let advice = if row.outcome == Outcome::Violated { String::new() } else { format!("; {}", image.advice(UNCLEAR_ADVICE)) };
                let reason = format!("{}; in {}: {}{advice}", row.reason, thing.path, thing.reason);
                return Some(image.pinned(Row { reason, ..row }, &thing.path));
            }
            Known::Hints { names, classes } => {
                self.by_hints(thing, names, classes, &[of_sbom.clone(), self.reported_in(image, thing)].concat())
            }
            _ if image.is_test_fixture(thing) || of_sbom.iter().any(|package| image.is_news(package, thing)) => None,
            _ => self.by_ecosystem(thing.ecosystems, thing.is_in_package),
        };
        let suspicion = suspicion.or_else(|| by_artifact(self.index, image.name, &of_sbom))?;
        let part = Entry { name: Some(thing.path.clone()), ..Entry::default() };
        Some(if thing.is_unread {
            let reason = format!("{}: {}; {suspicion}; {}", thing.path, thing.reason, image.advice(UNREAD_ADVICE));
            Row::in_state(image.name, &part, RowState::NotRead, Outcome::NotEnoughEvidence, reason)
        } else {
            let reason = format!("{}; {suspicion}; {}", thing.reason, image.advice(UNCLEAR_ADVICE));
            image.pinned(Row::unclear(image.name, &part, reason), &thing.path)
        })
    }

    /// Returns the packages that the reader identified within an archive, and that already have a row.
    fn reported_in<'s>(&self, image: Searched<'s>, thing: &Unidentified) -> Vec<&'s Purl> {
        let is_within = |package: &&Package| package.path.strip_prefix(&thing.path).is_some_and(|rest| rest.starts_with("!/"));
        let within = image.packages.iter().filter(is_within).map(|package| &package.package);
        within.filter(|package| self.index.row(image.name, &entry(Some(package), None)).is_some()).collect()
    }

    /// Names an entry that something of these ecosystems may be or contain, if nothing else is known about it.
    ///
    /// For a file of an identified package, only entries that name the ecosystem count. Otherwise every program of a base image
    /// would be relevant to every list of bare names.
    fn by_ecosystem(&self, ecosystems: &[&str], is_in_package: bool) -> Option<String> {
        if let Some(named) = self.index.example_in(ecosystems).filter(|named| named.registry.is_some() || !is_in_package) {
            return Some(format!("it may be or contain a listed package, such as {} ({})", named.name, named.origin));
        }
        let (_, origin) = self.list.digests.first().filter(|_| !is_in_package)?;
        Some(format!("it may contain a file with a listed digest ({origin})"))
    }

    /// Names the entries that the names or the classes point to. Where a version is known for a name, that version decides.
    fn by_hints(&self, thing: &Unidentified, names: &[Candidate], classes: &Classes, settled: &[&Purl]) -> Option<String> {
        let is_settled = |name: &str| settled.iter().any(|package| package.name().eq_ignore_ascii_case(name) || package.path() == name);
        let open = names.iter().filter(|candidate| !is_settled(&candidate.name));
        let by_name: Vec<_> =
            open.flat_map(|candidate| self.index.may_mean(thing.ecosystems, &candidate.name, candidate.version.as_deref())).collect();
        if let Some(first) = by_name.first() {
            return Some(format!("it may be or contain {}, and {}", first.name, ListIndex::describe(&by_name)));
        }
        if classes.is_empty() {
            return None;
        }
        let has_version = |artifact: &str| {
            is_settled(artifact)
                || names.iter().any(|candidate| candidate.version.is_some() && candidate.name.eq_ignore_ascii_case(artifact))
        };
        let mut similar = self.artifacts.iter().filter(|(name, _)| classes.may_be_of(name));
        let (name, entries) = similar.find(|(_, entries)| !has_version(&entries[0].short_name()))?;
        Some(format!("its classes suggest {name}, and {}", ListIndex::describe(entries)))
    }

    /// Returns a row if the image uses an ecosystem that the reader does not search, and no SBOM covers it.
    fn unsearched(&self, image: Searched<'_>, ecosystem: &str, endings: &[&str]) -> Option<Row> {
        let named = self.index.example_in(&[ecosystem])?;
        let (path, _) = image.tree.nodes().find(|(path, _)| endings.iter().any(|ending| path.ends_with(ending)))?;
        let reason = format!(
            "the image has packages of {ecosystem}, which only an SBOM can name; one may be listed, such as {} ({}); {}",
            named.name,
            named.origin,
            image.advice(UNCLEAR_ADVICE)
        );
        let row = Row::unclear(image.name, &Entry { name: Some(format!("/{path}")), ..Entry::default() }, reason);
        (!image.sboms.iter().any(|sbom| sbom.covers(ecosystem))).then(|| image.pinned(row, path))
    }
}

/// Compares the Maven packages of an SBOM without their groups, because syft guesses the group of a jar that has no POM.
fn by_artifact(index: &ListIndex<'_>, image: &str, of_sbom: &[&Purl]) -> Option<String> {
    let mut jars = of_sbom.iter().filter(|package| package.package_type() == "maven");
    jars.find_map(|jar| {
        let entries = index.may_mean(&["maven"], jar.name(), jar.version());
        let first = entries.first().filter(|_| index.row(image, &entry(Some(jar), None)).is_none())?;
        Some(format!("the SBOM calls it {jar}, which may be {}, and {}", first.name, ListIndex::describe(&entries)))
    })
}

impl<'s> Searched<'s> {
    /// Adds the advice to pass an SBOM, unless the image has one.
    fn advice(self, remedy: &str) -> String {
        if self.sboms.is_empty() {
            format!("pass an SBOM of the image from syft or Trivy with --sbom, or {remedy}")
        } else {
            format!("the SBOM does not identify it, so {remedy}")
        }
    }

    /// Returns the packages with a version that the SBOMs locate at the thing, and that are of its ecosystems.
    fn named_by_sboms(self, thing: &Unidentified) -> Vec<&'s Purl> {
        let is_directory = !thing.path.contains("!/") && self.tree.get(&thing.path).is_none_or(|(_, node)| node.kind == Kind::Folder);
        let all = self.sboms.iter().flat_map(|sbom| sbom.packages_at(&thing.path, is_directory));
        all.filter(|package| thing.ecosystems.is_empty() || thing.ecosystems.contains(&package.package_type())).collect()
    }

    /// Whether an SBOM's package says more about the thing than the reader knew. The tools also report the POM of a bundled library,
    /// the file name of a jar, and the Go release of a program, and none of these says what else the file contains.
    fn is_news(self, package: &Purl, thing: &Unidentified) -> bool {
        let start = location(&thing.path);
        let key = release_key(package);
        let is_identified =
            self.packages.iter().any(|known| location(&known.path).starts_with(&start) && release_key(&known.package) == key);
        let file = Held { path: thing.path.clone(), holding: Holding::NamelessJar, is_owned: false };
        let is_file_name = package.package_type() == "maven" && file.artifacts().contains(&(package.name(), package.version()));
        let is_go_release = package.package_type() == "golang" && package.path() == "stdlib";
        !is_identified && !is_file_name && !is_go_release
    }

    /// Whether the thing is a nameless archive of JavaScript among the tests of an identified npm package. Popular packages publish
    /// such fixtures, and the package's release identifies them as it does its other files.
    fn is_test_fixture(self, thing: &Unidentified) -> bool {
        let Some((directory, _)) = thing.path.rsplit_once("/test/").filter(|_| !thing.is_unread && thing.ecosystems == ["npm"]) else {
            return false;
        };
        let manifest = format!("{directory}/package.json");
        !thing.path[directory.len()..].contains("/node_modules/") && self.packages.iter().any(|package| package.path == manifest)
    }

    /// Adds the digest of the file at the path to a row, so that a baseline accepts only these bytes.
    fn pinned(self, row: Row, path: &str) -> Row {
        let file = self.tree.file(path.split("!/").next().unwrap_or(path));
        Row { digests: file.map(|(_, content)| content.digest).into_iter().collect(), ..row }
    }
}
