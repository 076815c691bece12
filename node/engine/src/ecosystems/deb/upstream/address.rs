//! Finds the upstream repositories that a source package names. Does no I/O.

use std::collections::BTreeSet;

use quorate_inspect::git::address::repository;

/// Most repositories that are asked for one source package.
const ADDRESSES_MAX: usize = 3;

/// The places that name upstream, the most reliable first: the end of a file's name, and a field. A watch file has no fields.
const PLACES: [(&str, &str); 5] = [
    ("debian/upstream/metadata", "Repository:"),
    ("debian/upstream/metadata", "Repository-Browse:"),
    (".dsc", "Homepage:"),
    ("debian/watch", ""),
    ("debian/copyright", "Source:"),
];

/// The repositories that these files name, best first. Each file is given by name and content.
pub(super) fn named(files: &[(&str, &[u8])]) -> Vec<String> {
    let mut found = Vec::new();
    for (end, field) in PLACES {
        let Some((_, content)) = files.iter().find(|(name, _)| name.ends_with(end)) else { continue };
        let text = String::from_utf8_lossy(content).replace("://api.github.com/repos/", "://github.com/");
        let mut lines = text.lines().filter(|line| !line.trim_start().starts_with('#')).skip_while(|line| !line.starts_with(field));
        let value = lines.next().into_iter().chain(lines.take_while(|line| field.is_empty() || line.starts_with([' ', '\t'])));
        found.extend(value.flat_map(|line| line.split([' ', '\t', '"', '\'', '<', '>', ','])).filter_map(repository));
    }
    let mut seen = BTreeSet::new();
    found.into_iter().filter(|address| seen.insert(address.to_lowercase())).take(ADDRESSES_MAX).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_place_names_upstream_and_other_addresses_do_not() {
        for (name, text) in [
            ("debian/upstream/metadata", "---\nRepository: \"https://github.com/o/n.git\"\nDonation: https://github.com/x/y\n"),
            ("n_1.dsc", "Homepage: https://github.com/o/n#readme\nVcs-Git: https://salsa.debian.org/debian/n.git\n"),
            ("debian/watch", "version=4\n# https://github.com/x/y\nopts=a \\\n https://github.com/o/n/tags .*/v?(\\d.*)\\.tar\\.gz\n"),
            ("debian/watch", "version=4\nhttps://api.github.com/repos/o/n/releases x\n"),
            ("debian/copyright", "Source:\n https://n.example/a/b\n <https://github.com/o/n>\nComment: https://github.com/x/y\n"),
        ] {
            assert_eq!(named(&[(name, text.as_bytes())]), ["https://github.com/o/n"], "{text}");
        }
    }
}
