//! Changes manifests of the source into those that the publisher packed, or that give the published result with another cargo.

use quorate_proto::result::Assist;

use crate::ecosystem::assist;
use crate::ecosystems::cargo::release::Published;

/// A manifest's new text, and the assist that records the change.
pub(super) type Changed = (String, Assist);

/// The crate's manifest without its dev-dependencies, if it was published so. Some tools remove them, because they may name
/// crates that are not published yet.
pub(super) fn without_dev_dependencies(published: &Published, own: &str) -> Option<Changed> {
    let text = published.original.clone().filter(|text| is_cut(text, own))?;
    Some((text, assist("no-dev-dependencies", "Cargo.toml", "the publisher removed the dev-dependencies before packing")))
}

/// The workspace's manifest with the resolver that the published manifest implies. Newer versions of cargo copy the resolver from
/// the workspace, and a workspace without a package of its own has the oldest one if it names none.
pub(super) fn with_resolver(published: &Published, workspace: &str) -> Option<Changed> {
    let has = |start: &str| workspace.lines().any(|line| line.trim_start().starts_with(start));
    let is_without = published.implies_resolver && !has("resolver") && !has("[package]");
    let (before, after) = workspace.split_once("[workspace]\n").filter(|_| is_without)?;
    let reason = "the published manifest implies this resolver, and this cargo would name that of the workspace";
    Some((format!("{before}[workspace]\nresolver = \"2\"\n{after}"), assist("resolver", "2", reason)))
}

/// Whether `published` has the lines of `own` without its dev-dependencies. Empty lines do not count.
fn is_cut(published: &str, own: &str) -> bool {
    let mut is_kept = true;
    let kept = own.lines().filter(|line| {
        if line.starts_with('[') {
            is_kept = !["dev-dependencies", "dev_dependencies"].iter().any(|name| line.contains(name));
        }
        is_kept
    });
    let is_full = |line: &&str| !line.trim().is_empty();
    let all = own.lines().filter(is_full).count();
    let kept: Vec<_> = kept.filter(is_full).collect();
    kept.len() < all && published.lines().filter(is_full).eq(kept)
}

#[cfg(test)]
mod tests {
    use super::*;

    const OWN: &str = "[package]\nname = \"a\"\n\n[dependencies]\nx = \"1\"\n\n[dev-dependencies]\ny = \"1\"\n\n[[example]]\nname = \"e\"\n\n[target.'cfg(unix)'.dev-dependencies.z]\nversion = \"1\"\n";

    #[test]
    fn only_dev_dependencies_may_be_missing() {
        let cut = "[package]\nname = \"a\"\n\n[dependencies]\nx = \"1\"\n\n[[example]]\nname = \"e\"\n";
        assert!(is_cut(cut, OWN));
        assert!(!is_cut(OWN, OWN) && !is_cut(cut, cut));
        for (from, to) in [("x = \"1\"", "x = \"2\""), ("x = \"1\"\n", ""), ("[[example]]", "[dev-dependencies]\ny = \"1\"\n[[example]]")] {
            assert!(!is_cut(&cut.replace(from, to), OWN), "{to}");
        }
    }

    #[test]
    fn a_resolver_is_set_only_where_cargo_would_copy_the_oldest_one() {
        let published = Published { implies_resolver: true, ..Published::default() };
        let set = |published: &Published, workspace: &str| with_resolver(published, workspace).map(|(text, _)| text);
        let virtual_workspace = "[workspace]\nmembers = [\"a\"]\n";
        assert_eq!(set(&published, virtual_workspace).as_deref(), Some("[workspace]\nresolver = \"2\"\nmembers = [\"a\"]\n"));
        assert_eq!(set(&Published::default(), virtual_workspace), None);
        for other in ["[workspace]\nresolver = \"1\"\n", "[package]\nname = \"a\"\n[workspace]\n", "[package]\n"] {
            assert_eq!(set(&published, other), None, "{other}");
        }
    }
}
