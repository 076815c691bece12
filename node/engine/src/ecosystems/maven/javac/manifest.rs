//! Decides whether a rebuilt jar may have the published `MANIFEST.MF`, which only the project's build tool could write. Pure.

use quorate_normalize::jar_manifest;
use quorate_rules::packaging::maven::entry_points;

use super::gradle::Scripts;

/// The beginnings of the attributes that say what a jar is, who has built it, and which packages it shares. None of them starts code.
const DESCRIPTIVE: &str = "manifest-version automatic-module-name multi-release implementation- specification- build- built- created-by \
                           tool bnd- import-package export-package private-package require-capability provide-capability \
                           bundle-manifestversion bundle-name bundle-symbolicname bundle-version bundle-description bundle-license \
                           bundle-docurl bundle-vendor bundle-scm bundle-developers bundle-copyright";

/// Returns whether each attribute is descriptive, or is set by a line of the scripts. One that starts code needs that line's very value.
pub(super) fn only_describes(manifest: &[u8], scripts: &Scripts) -> bool {
    let (Some(sections), Some(entry_points)) = (jar_manifest(manifest), entry_points(manifest)) else { return false };
    let is_explained = |attribute: &(String, String)| {
        let (name, value) = (attribute.0.to_lowercase(), &attribute.1);
        let sets_it = |line: &str| {
            let has = |wanted: &dyn Fn(&str) -> bool| line.split(['"', '\'', '<', '>']).any(wanted);
            has(&|part| part.eq_ignore_ascii_case(&name)) && (!entry_points.contains(attribute) || has(&|part| part == value))
        };
        DESCRIPTIVE.split(' ').any(|start| name.starts_with(start)) || scripts.text.lines().any(sets_it)
    };
    sections.iter().flatten().all(is_explained)
}
