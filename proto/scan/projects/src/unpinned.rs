//! Says which changes may make a Python client install packages that nothing pins, where the files cannot show whether they do.

use std::collections::BTreeSet;
use std::path::Path;

use quorate_lockfile::declared::Manifest;
use quorate_lockfile::project::shown;

use crate::File;
use crate::coverage::Coverage;
use crate::manifest::read_manifest;
use crate::review::States;

/// Returns a note for each such change. `changed` has the manifests, settings and lock files that differ from the revision.
pub(crate) fn notes(states @ States { folder, now, .. }: States<'_>, coverage: &Coverage<'_>, changed: &BTreeSet<&Path>) -> Vec<String> {
    let mut notes = Vec::new();
    for file @ File { path, .. } in Coverage::files_of_pip(now) {
        let input = file.at(&path.with_extension("in"));
        // Comments and hashes prove nothing, because people edit compiled files, and uv adds packages even to a file with hashes.
        if changed.contains(path.as_path()) {
            let name = shown(path);
            notes.push(format!("the scan cannot tell whether `{name}` pins all indirect dependencies: install it with `--no-deps`"));
        } else if !states.is_unchanged(&input) {
            notes.push(not_compiled(path, &input.path));
        }
    }
    for (path, manifest) in changed.iter().filter_map(|path| Some((path, coverage.manifest(path)?))) {
        let earlier = read_manifest(path, &|path| folder.open(path));
        if manifest.build_requirements().any(|line| earlier.iter().flat_map(Manifest::build_requirements).all(|other| other != line)) {
            notes.push(format!("`{}` has new build requirements, and the scan does not check those packages", shown(path)));
        }
        // A pin in any requirements file covers a dependency, because no file says which groups it was compiled for.
        if earlier.is_some_and(|earlier| !manifest.has_dependencies_of(&earlier)) {
            let unchanged = coverage.requirements_files_of(path).filter(|lock| !changed.contains(lock));
            notes.extend(unchanged.map(|lock| not_compiled(lock, path)));
        }
    }
    notes
}

fn not_compiled(requirements: &Path, input: &Path) -> String {
    let (requirements, input) = (shown(requirements), shown(input));
    format!("`{input}` has changed, and the scan cannot tell whether `{requirements}` still pins all that it should: compile it again")
}
