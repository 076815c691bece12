//! The page `/search`: finds packages and files by what people type.

use maud::{Html, html};
use quorate_proto::{ArtifactId, Purl};
use quorate_tally::Policy;
use serde::Deserialize;

use super::advised::Advised;
use super::chooser::Chooser;
use super::join::Owner;
use super::layout::{artifact_path, package_path};
use super::typed::{Typed, release_of_file};
use super::{maintainers, words};
use crate::store::{Budget, Store, StoreError};

/// Longest text that is searched, in characters. The rest is ignored.
const TEXT_CHARS_MAX: usize = 1_024;

/// Files with one name or with the same first digits that are looked up. One more than the page shows.
const FILES_MAX: usize = 51;

/// Files that are read to find a release, or a file by its name. Beyond that, the search leads to the package's page.
const LOOKS_MAX: usize = 1_000;

/// Names that are compared to find similar ones, for all packages that a text can mean together.
const NAMES_MAX: usize = 50_000;

/// What people can type, for the empty page.
const EXAMPLES: [(&str, &str); 6] = [
    ("click", "a package, in every registry"),
    ("click 8.1.8", "a release; also click==8.1.8, npm:left-pad@1.3.0 or @babel/parser@7.23.0"),
    ("pkg:pypi/click@8.1.8", "a package URL"),
    ("click-8.1.8-py3-none-any.whl", "a published file"),
    ("sha256:63c132bb…", "the SHA-256 of a published file, or its first eight digits"),
    ("TEAM-9", "the id of an advisory"),
];

#[derive(Deserialize)]
pub(super) struct SearchQuery {
    #[serde(default)]
    q: String,
}

/// The answer to a search.
#[derive(Default)]
pub(super) struct Search {
    pub text: String,
    packages: Vec<Purl>,
    files: Vec<ArtifactId>,
    table: Chooser,
    advised: Advised,
    /// Whether the text is the id of that advisory.
    is_advisory: bool,
    /// Packages with similar names. Only if nothing was found.
    similar: Vec<Purl>,
}

impl SearchQuery {
    pub(super) fn text(self) -> String {
        self.q.trim().chars().take(TEXT_CHARS_MAX).collect()
    }
}

impl Search {
    pub(super) fn load(store: &Store, policy: &Policy, text: String) -> Result<Self, StoreError> {
        // A line of go.sum means its sum, whichever module it names.
        let sum = text.split_whitespace().find_map(|word| word.parse::<quorate_proto::ModuleSum>().ok());
        let typed = if sum.is_some() { Typed::default() } else { Typed::read(&text) };
        let files = sum.map(|sum| store.artifacts_with_sum(sum)).transpose()?.unwrap_or_default();
        let mut search = Self { text, files, ..Self::default() };
        if let Some(digest) = &typed.digest {
            search.files = store.artifacts_beginning(digest, FILES_MAX)?;
        }
        match &typed.file {
            Some(file) => search.add_files(store, file, &typed.packages)?,
            None => search.add_packages(store, &typed.packages)?,
        }
        if search.is_empty() {
            search.similar = similar(store, &typed.packages)?;
            // The name of an npm file lacks the scope of its package.
            if let Some(file) = &typed.file {
                let similar = search.similar.clone();
                search.add_files(store, file, &similar)?;
            }
        }
        search.advised = Advised::about(store, policy, |bulletin| {
            let is_file = bulletin.digest().zip(typed.digest.as_ref()).is_some_and(|(named, first)| named.as_bytes().starts_with(first));
            is_file || typed.packages.iter().any(|package| bulletin.concerns(package))
        });
        let with_id = Advised::with_id(store, policy, &search.text);
        if !with_id.is_empty() {
            (search.advised, search.is_advisory) = (with_id, true);
        }
        search.table = Chooser::load(store, policy, search.files.clone())?;
        Ok(search)
    }

    /// The address of the page that was meant, if nothing else can be.
    pub(super) fn only(&self) -> Option<String> {
        match (self.packages.as_slice(), self.files.as_slice()) {
            _ if self.is_advisory => None,
            ([package], []) => Some(package_path(package)),
            ([], [file]) => Some(artifact_path(file)),
            _ => None,
        }
    }

    fn is_empty(&self) -> bool {
        self.packages.is_empty() && self.files.is_empty()
    }

    fn add_files(&mut self, store: &Store, name: &str, packages: &[Purl]) -> Result<(), StoreError> {
        let budget = Budget::of(LOOKS_MAX);
        let named = |package: &Purl| -> Result<_, StoreError> {
            let (mut files, truncated) = store.artifacts_of(package, usize::MAX, &budget)?;
            files.retain(|file| file.slot.file.as_str().eq_ignore_ascii_case(name));
            files.truncate(FILES_MAX);
            Ok((files, truncated))
        };
        for package in packages {
            // One release is looked at first, because a package can have thousands.
            let release = release_of_file(package, name);
            let (files, truncated) = match release.as_ref().map(&named).transpose()? {
                Some((files, _)) if !files.is_empty() => (files, false),
                _ => named(package)?,
            };
            if let Some(release) = release.filter(|_| files.is_empty())
                && is_compared(store, &release)?
            {
                self.packages.push(release);
                continue;
            }
            self.packages.extend(truncated.then(|| package.clone()));
            self.files.extend(files);
        }
        Ok(())
    }

    fn add_packages(&mut self, store: &Store, packages: &[Purl]) -> Result<(), StoreError> {
        // Known packages without the version that was typed. Their pages show the versions that there are.
        let mut other_versions = Vec::new();
        for package in packages {
            if !is_known(store, package)? {
                other_versions.extend(is_known(store, &package.without_version())?.then(|| package.clone()));
            } else if !self.packages.iter().any(|known| known == package || known.folded() == *package) {
                self.packages.push(package.clone());
            }
        }
        if self.is_empty() {
            self.packages = other_versions;
        }
        Ok(())
    }

    pub(super) fn render(&self, owner: &Owner) -> Html {
        html! {
            section class="lead" {
                h1 { (self.heading()) }
                @if !self.text.is_empty() { p class="sub" { "You searched for " strong class="break" { (words::plain(&self.text, 200)) } "." } }
            }
            (self.advised.render())
            @if self.text.is_empty() {
                (examples())
            } @else if self.is_advisory && self.is_empty() {
                p class="quiet" { "To find what was built with these, use " code { "quorate incident affected --advisory " (words::plain(&self.text, 64)) } "." }
            } @else if self.is_empty() {
                (self.nearest(owner))
            } @else {
                @if !self.packages.is_empty() { (packages(&self.packages)) }
                @if !self.files.is_empty() { (self.table.table()) }
            }
        }
    }

    fn heading(&self) -> &'static str {
        match (self.text.is_empty(), self.is_empty()) {
            (true, _) => "Search",
            _ if self.is_advisory => "Advisory",
            (_, true) if !self.advised.is_empty() => "Named by an advisory",
            (_, true) => "Nothing found",
            _ => "Several matches",
        }
    }

    fn nearest(&self, owner: &Owner) -> Html {
        html! {
            @if self.similar.is_empty() {
                p { "A package or file appears here after a node has compared or rebuilt it." }
            } @else {
                h2 { "Similar names" }
                (packages(&self.similar))
            }
            (maintainers::how_to_watch(self.text.parse().ok().as_ref(), owner))
            p class="quiet" { "To find what was built with a tool, a file or a commit, use " code { "quorate incident affected" } "." }
        }
    }
}

/// Up to two files of a package or release.
fn files_of(store: &Store, package: &Purl) -> Result<Vec<ArtifactId>, StoreError> {
    store.artifacts_of(package, 2, &Budget::of(LOOKS_MAX)).map(|(files, _)| files)
}

fn is_compared(store: &Store, package: &Purl) -> Result<bool, StoreError> {
    Ok(!store.compared_releases_of(package, 1)?.is_empty())
}

fn is_known(store: &Store, package: &Purl) -> Result<bool, StoreError> {
    Ok(!files_of(store, package)?.is_empty() || is_compared(store, package)?)
}

/// The packages that were typed and those with similar names, as far as they have files.
fn similar(store: &Store, typed: &[Purl]) -> Result<Vec<Purl>, StoreError> {
    let mut similar = Vec::new();
    for package in typed {
        let known = store.known_package(package, &Budget::of(NAMES_MAX / typed.len()))?;
        let nearest = known.nearest.iter().filter_map(|name| name.parse().ok());
        for package in known.found.then(|| package.without_version()).into_iter().chain(nearest) {
            if !similar.contains(&package) && is_known(store, &package)? {
                similar.push(package);
            }
        }
    }
    Ok(similar)
}

fn packages(packages: &[Purl]) -> Html {
    html! {
        ul class="names" { @for package in packages {
            @let (name, version) = words::package(package);
            li { span class="eco" { (words::plain(package.package_type(), 20)) } " " a href=(package_path(package)) { (name) " " (version) } }
        } }
    }
}

fn examples() -> Html {
    html! {
        p { "Type one of these into the field above:" }
        dl { @for (text, meaning) in EXAMPLES { dt { code class="break" { (text) } } dd { (meaning) } } }
    }
}
