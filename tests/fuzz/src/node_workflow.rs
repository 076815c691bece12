//! Release workflows. The input is the workflow, then after a zero byte the text of every other file of the tree.

use std::path::{Component, Path, PathBuf};

use quorate_node::workflow::{Job, publications_in};
use quorate_proto::PackageType;

/// No hint leaves the tree, holds an expression, or steers the sandbox.
pub(super) fn run(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    let (workflow, other) = text.split_once('\0').unwrap_or((&text, ""));
    let is_inside = |path: &Path| path.components().all(|part| matches!(part, Component::Normal(_)));
    let paths = [PathBuf::from("release.yml")];
    let files = |path: &Path| {
        assert!(is_inside(path), "{}", path.display());
        Some(if path == paths[0] { workflow } else { other }.to_owned())
    };
    for found in [PackageType::Npm, PackageType::Pypi].into_iter().flat_map(|kind| publications_in(&paths, kind, &files)) {
        for command in found.jobs().flat_map(Job::commands).chain([&found.publish]) {
            assert!(is_inside(&command.folder) && !command.words.is_empty(), "{command:?}");
            for (name, value) in &command.variables {
                assert!(!name.is_empty() && !name.contains(['=', '\0']) && !value.contains('\0'), "{name}");
                assert!(!["PATH", "HOME", "LD_PRELOAD", "HTTPS_PROXY"].contains(&name.to_ascii_uppercase().as_str()), "{name}");
                assert!(!value.contains("${{"), "{value}");
            }
        }
    }
}
