//! Names of published files: the packages that they belong to. Pure.

use quorate_proto::Purl;

use crate::release::Releases;

/// Ends of the names of packages' files, and the registries that use them.
const ENDS: [(&str, &[&str]); 8] = [
    (".whl", &["pypi"]),
    (".tar.gz", &["pypi"]),
    (".tar.bz2", &["pypi"]),
    (".zip", &["pypi"]),
    (".egg", &["pypi"]),
    (".tgz", &["npm"]),
    (".crate", &["cargo"]),
    (".deb", &["deb"]),
];

/// The releases that a file with this name may belong to. Empty if the name is not one of a package's file.
///
/// Debian leaves the epoch out of file names, so all releases of the package are meant.
pub(crate) fn releases_of(file: &str) -> Vec<Purl> {
    let Some((end, registries)) = ENDS.iter().find(|(end, _)| file.ends_with(end)) else { return Vec::new() };
    let stem = &file[..file.len() - end.len()];
    let texts = match *end {
        ".deb" => stem.split('_').next().map(str::to_owned).into_iter().collect(),
        ".whl" | ".egg" => stem.split_once('-').map(|(name, rest)| release(name, rest.split('-').next())).into_iter().collect(),
        // A name may have hyphens and digits as well, so each place where a version could begin is tried.
        _ => stem.match_indices('-').map(|(at, _)| release(&stem[..at], Some(&stem[at + 1..]))).collect::<Vec<_>>(),
    };
    let begins_with_digit = |text: &&String| {
        *end == ".deb" || text.split_once('@').is_some_and(|(_, version)| version.starts_with(|c: char| c.is_ascii_digit()))
    };
    let parse =
        |text: String| registries.iter().filter_map(move |registry| format!("{registry}:{text}").parse::<Releases>().ok()?.purl().ok());
    texts.iter().filter(begins_with_digit).cloned().flat_map(parse).collect()
}

/// The releases that a file's name tells, with the version and architecture of a Debian file.
pub(crate) fn named_releases(file: &str) -> Vec<Purl> {
    let debian = || {
        let [name, version, architecture] = file.strip_suffix(".deb")?.split('_').collect::<Vec<_>>()[..] else { return None };
        // apt's own cache has the epoch in its names.
        Some(Purl::of("deb", &format!("debian/{name}"), Some(&version.replace("%3a", ":"))).ok()?.for_architecture(architecture))
    };
    debian().map_or_else(|| releases_of(file), |release| vec![release])
}

fn release(name: &str, version: Option<&str>) -> String {
    format!("{name}@{}", version.unwrap_or_default())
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
