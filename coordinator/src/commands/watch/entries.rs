//! Turns package URLs and lock files into entries of the watch list. Everybody can read the list, so private packages stay out.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use anyhow::{bail, ensure};
use quorate_lockfile::project::Item;
use quorate_lockfile::{Source, decode, without_secrets};
use quorate_projects::settings::{Company, ProjectState, withheld};
use quorate_proto::network::WatchList;
use quorate_proto::{PackageType, Purl};
use quorate_report::text::visible;

use super::saved;

const PRIVATE: &str = "is listed under [[private]], and everybody can read the watch list";

/// What a command does with the entries.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    Add,
    /// Private names count too, because they may have been added before the settings listed them.
    Remove,
}

/// The entries that these words stand for. Says which packages of a file are left out. `mirrors` count as public registries.
pub(super) fn named(words: &[String], mirrors: &[String], with_actions: bool, purpose: Purpose) -> anyhow::Result<BTreeSet<Purl>> {
    let Company { registries, mut private, .. } = Company::read(ProjectState::WorkingTree)?;
    let mut packages = BTreeSet::new();
    let mut paths = Vec::new();
    for word in words {
        if saved::is_package(word) {
            packages.insert(saved::entry(word)?);
        } else if let Some(listed) = saved::read(Path::new(word))? {
            packages.extend(listed);
        } else {
            paths.push(PathBuf::from(word));
        }
    }
    let go = wait(quorate_registries::go::Settings::of_this_machine())?;
    let mut left_out = BTreeMap::<_, Vec<_>>::new();
    let items = items(&paths, &[mirrors, &registries.urls()].concat(), with_actions)?;
    withheld::add(&mut private, items.iter().map(|item| Path::new(&item.file)).collect::<BTreeSet<_>>())?;
    let is_private = |package: &Purl| purpose == Purpose::Add && private.covers(package);
    for package in packages.extract_if(.., is_private) {
        left_out.entry(PRIVATE.to_owned()).or_default().push(package.path());
    }
    for item in items {
        let release = if item.entry.purl.as_ref().is_some_and(is_private) { Err(PRIVATE.to_owned()) } else { public(&item, &go) };
        match release {
            Ok(release) => packages.extend([release.without_version(), release]),
            Err(reason) => {
                let place = || item.entry.line.map_or_else(|| item.file.clone(), |line| format!("{}:{line}", item.file));
                left_out
                    .entry(reason)
                    .or_default()
                    .push(item.entry.name.clone().filter(|_| item.entry.unread.is_none()).unwrap_or_else(place));
            }
        }
    }
    for (reason, mut names) in left_out {
        let mut seen = BTreeSet::new();
        names.retain(|name| seen.insert(name.clone()));
        eprintln!("{}", visible(&without_secrets(&format!("left out {}: each {reason}", names.join(", ")))));
    }
    ensure!(!packages.is_empty(), "these files name no public package that nodes can rebuild");
    if purpose == Purpose::Add && !registries.urls().is_empty() {
        eprintln!("warning: your registries may serve private packages, and only [[private]] tells them apart: review the added names");
    }
    Ok(packages)
}

fn items(paths: &[PathBuf], mirrors: &[String], with_actions: bool) -> anyhow::Result<Vec<Item>> {
    if let Some(missing) = paths.iter().find(|path| !path.exists()) {
        bail!("`{}` is neither a file nor a package URL such as `pkg:pypi/click`", missing.display());
    }
    if paths.is_empty() {
        return Ok(Vec::new());
    }
    let mut items = quorate_projects::Search::new(paths, &[]).with_actions(with_actions).project()?.items;
    // An audit takes the host of most packages in an npm lock file for the public one. That is too little to publish their names.
    let mut tarballs = BTreeMap::new();
    for Item { file, entry } in &mut items {
        if entry.purl.as_ref().and_then(Purl::kind) == Some(PackageType::Npm) {
            let registries = tarballs.entry(file.clone()).or_insert_with(|| registries_in(Path::new(file)));
            entry
                .indexes
                .extend(entry.name.as_ref().and_then(|name| registries.get(name)).into_iter().flatten().map(|it| it.as_str().into()));
        }
    }
    // The machine's clients are asked only about packages without a digest.
    for item in &mut items {
        item.entry.digests.clear();
    }
    let of_machine = wait(quorate_registries::mirrors::for_items(&items))?;
    let mirrors = [mirrors, &of_machine].concat();
    for item in &mut items {
        item.entry.take_as_public(&mirrors);
    }
    Ok(items)
}

fn wait<T>(answer: impl Future<Output = T>) -> std::io::Result<T> {
    Ok(tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(answer))
}

/// The registries in the addresses of npm's tarballs in a file, by package.
fn registries_in(file: &Path) -> BTreeMap<String, BTreeSet<String>> {
    let bytes = quorate_projects::open(file).unwrap_or_default();
    let text = decode(&bytes).map_or_default(|text| text.replace("%2f", "/").replace("%2F", "/").replace("%40", "@"));
    let mut registries = BTreeMap::<_, BTreeSet<_>>::new();
    for address in text.split(|c: char| c.is_whitespace() || "\"'".contains(c)).filter(|word| word.contains("://")) {
        let Some((package, _)) = address.split_once("/-/") else { continue };
        let Some(at) = package.rfind("/@").or_else(|| package.rfind('/')) else { continue };
        registries.entry(package[at + 1..].to_owned()).or_default().insert(package[..at].to_owned());
    }
    registries
}

/// The release of an item. The error continues a sentence about it.
fn public(Item { entry, .. }: &Item, go: &quorate_registries::go::Settings) -> Result<Purl, String> {
    if let Some(reason) = &entry.unread {
        return Err(format!("was not read: {reason}"));
    }
    if let Some(action) = entry.action().and_then(|action| action.reference()) {
        // A moving tag or a branch names no release, so only the action's tags are watched.
        let pinned = action.name().selector(Some(action.reference())).ok().filter(|release| WatchList::takes(release).is_ok());
        return pinned.map_or_else(|| action.name().selector(None), Ok).map_err(|error| format!("cannot be watched, because {error}"));
    }
    if matches!(entry.source, Some(Source::Git | Source::Path | Source::Url)) {
        return Err("comes from git, a directory or a direct URL".to_owned());
    }
    if let Some(registry) = entry.indexes.first().map(ToString::to_string).or_else(|| entry.hosts.first().cloned()) {
        return Err(format!("comes from {registry} (if all packages there are public, pass it as --mirror)"));
    }
    let release = entry.purl.as_ref().ok_or("has no package URL")?;
    if release.kind() == Some(PackageType::Golang) && go.is_private(&release.path()) {
        return Err("is private by GOPRIVATE, GONOPROXY or GONOSUMDB".to_owned());
    }
    Ok(WatchList::takes(release).map(|()| release.clone())?)
}
