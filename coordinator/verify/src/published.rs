//! Names of published files: the packages that they belong to. Pure.

use std::collections::BTreeSet;

use quorate_lockfile::release::Releases;
use quorate_proto::{ArtifactId, PackageType, Purl};

/// The releases that a file with this name may belong to. Empty if the name is not one of a package's file.
///
/// Debian leaves the epoch out of file names, so all releases of the package are meant.
pub(crate) fn releases_of(file: &str) -> Vec<Purl> {
    let Some((kind, suffix)) = PackageType::of_file(file) else { return Vec::new() };
    let stem = &file[..file.len() - suffix.len()];
    let parse = |text: &str| format!("{}:{text}", kind.as_str()).parse::<Releases>().ok()?.purl().ok();
    let release =
        |name: &str, version: &str| parse(&format!("{name}@{version}")).filter(|_| version.starts_with(|c: char| c.is_ascii_digit()));
    match kind {
        PackageType::Deb => stem.split('_').next().and_then(parse).into_iter().collect(),
        PackageType::Pypi if matches!(suffix, ".whl" | ".egg") => {
            stem.split_once('-').and_then(|(name, rest)| release(name, rest.split('-').next()?)).into_iter().collect()
        }
        // A name may have hyphens and digits as well, so each place where a version could begin is tried.
        PackageType::Pypi | PackageType::Npm | PackageType::Cargo | PackageType::Golang | PackageType::Maven => {
            stem.match_indices('-').filter_map(|(at, _)| release(&stem[..at], &stem[at + 1..])).collect()
        }
    }
}

/// What `asked` stands for among the packages of these files and advisories: itself if it has a file, else all that differ in case.
pub(crate) fn spellings(asked: &Purl, files: &[ArtifactId], advised: &BTreeSet<Purl>) -> BTreeSet<Purl> {
    let known = files.iter().map(|file| &file.slot.package).chain(advised);
    let spelt = known.filter_map(|other| Purl::of(other.package_type(), &other.path(), asked.version()).ok());
    let others: BTreeSet<_> = spelt.filter(|other| other.folded() == *asked).collect();
    if others.is_empty() || files.iter().any(|file| file.slot.is_of(asked)) { [asked.clone()].into() } else { others }
}

/// The releases that a file's name tells, with the version and architecture of a Debian file.
pub(crate) fn named_releases(file: &str) -> Vec<Purl> {
    let debian = || {
        let [name, version, architecture] = file.strip_suffix(".deb")?.split('_').collect::<Vec<_>>()[..] else { return None };
        // apt's own cache has the epoch in its names.
        Some(PackageType::Deb.purl(name, Some(&version.replace("%3a", ":"))).ok()?.for_architecture(architecture))
    };
    debian().map_or_else(|| releases_of(file), |release| vec![release])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_name_tells_its_release() {
        for (file, releases) in [
            ("click-8.1.8-py3-none-any.whl", vec!["pkg:pypi/click@8.1.8"]),
            ("flit_core-3.10.1.tar.gz", vec!["pkg:pypi/flit-core@3.10.1"]),
            ("left-pad-1.3.0.tgz", vec!["pkg:npm/left-pad@1.3.0"]),
            ("d3-2-array-1.0.0-rc.1.tgz", vec!["pkg:npm/d3@2-array-1.0.0-rc.1", "pkg:npm/d3-2-array@1.0.0-rc.1"]),
            ("serde-1.0.0.crate", vec!["pkg:cargo/serde@1.0.0"]),
            ("xz-utils_5.4.1-0.2_amd64.deb", vec!["pkg:deb/debian/xz-utils"]),
            ("click.whl", vec![]),
            ("notes.txt", vec![]),
        ] {
            assert_eq!(releases_of(file).iter().map(Purl::to_string).collect::<Vec<_>>(), releases, "{file}");
        }
    }
}
