//! Finds the trust downgrades for a missing proof: an archive that has more than one reading, and a manifest with a setting that nobody can
//! account for. In both cases, equal files no longer prove that the commit's code is installed.
//!
//! SPEC risk-signals: Trust downgrades.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use quorate_normalize::{Structure, folded_name};
use quorate_proto::track_record::{Departure, DepartureKind, Weight};

use crate::contents::{PackageFile, REGISTRY_ENTRY};
use crate::origins::Evidence;

/// Returns a trust downgrade for each reason why the package cannot be checked by comparing its files.
pub fn missing(evidence: &Evidence<'_>, structure: &Structure) -> Vec<Departure> {
    let downgrade = |kind| move |subject: String| Departure::new(Weight::Downgraded, kind).about(&subject);
    let ambiguities = ambiguities(evidence, structure).into_iter().map(downgrade(DepartureKind::AmbiguousArchive));
    ambiguities.chain(unknown_settings(evidence).into_iter().map(downgrade(DepartureKind::UnknownSetting))).collect()
}

fn ambiguities(evidence: &Evidence<'_>, structure: &Structure) -> Vec<String> {
    let files: Vec<_> = evidence.published.members.iter().filter(|file| file.path != REGISTRY_ENTRY).collect();
    let mut found = Vec::new();
    for fault in &structure.ambiguities {
        found.push(fault.member.as_ref().map_or_else(|| fault.detail.clone(), |name| format!("{name} ({})", fault.detail)));
    }
    let links = files.iter().filter(|file| structure.links.contains(&file.packed.name) && !evidence.tree.has_link(file));
    found.extend(links.map(|file| format!("{} (a link that the commit lacks)", file.path)));
    found.extend(collisions(evidence, &files).map(|path| format!("{path} (several entries with different contents)")));
    // Installers disagree about which directory they strip if there are several, or if `./` comes before it.
    if let Some(first) = files.first().filter(|_| evidence.published.has_top_folder) {
        let elsewhere = files.iter().filter(|file| top_folder(file) != top_folder(first));
        found.extend(elsewhere.map(|file| format!("{} (in another top-level directory)", file.packed.name)));
        found.extend(top_folder(first).contains('/').then(|| format!("{} (`.` or an empty part comes first)", first.packed.name)));
    }
    found
}

/// Returns the paths at which the order of the entries, or the file system, decides what is installed.
fn collisions<'a>(evidence: &Evidence<'_>, files: &[&'a PackageFile]) -> impl Iterator<Item = &'a str> {
    let mut places: BTreeMap<String, Vec<&PackageFile>> = BTreeMap::new();
    for file in files {
        let place = if evidence.packer.is_unpacked() { folded_name(&file.path) } else { file.path.clone() };
        places.entry(place).or_default().push(file);
    }
    let is_harmless = |files: &[&PackageFile]| {
        let differ_in_case = files.len() == 2 && files[0].path != files[1].path;
        // A checkout of the commit has the same collision, and a document cannot replace code.
        let are_known = || files.iter().all(|file| evidence.tree.has_in_place(file)) || files.iter().all(|file| file.is_data());
        files.iter().all(|file| file.packed.digest == files[0].packed.digest) || (differ_in_case && are_known())
    };
    places.into_values().filter(move |files| !is_harmless(files)).map(|files| files[0].path.as_str())
}

/// Returns the start of a file's name in the archive, up to the end of its first directory. It is empty for a file beside that directory.
fn top_folder(file: &PackageFile) -> &str {
    let name = &file.packed.name;
    let start = name.len() - name.trim_start_matches(['.', '/']).len();
    name[start..].find('/').map_or("", |end| &name[..start + end])
}

/// Returns the settings that the commit lacks and that are not known to be harmless, unless all previous releases had added them too.
pub fn unknown_settings(evidence: &Evidence<'_>) -> BTreeSet<String> {
    let Evidence { packer, published, tree, baselines, .. } = *evidence;
    // Without the release's own commit, the package is not checked anyway.
    let mut found = if tree.is_versioned { tree.unknown_settings(published, packer) } else { BTreeSet::new() };
    found.retain(|setting| baselines.is_empty() || !baselines.iter().all(|earlier| earlier.unknown_settings.contains(setting)));
    found
}
