//! Finds the sources that a module compiles apart from its main ones, such as the classes for newer versions of Java.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use quorate_inspect::checkout::tree;

use super::gradle::Scripts;

/// The maximum number of directories that one search for sources reads.
pub(super) const FOLDERS_MAX: usize = 20_000;
const SETS_MAX: usize = 8;
/// Parts of the names of source sets that no release contains.
const UNPUBLISHED: [&str; 6] = ["test", "jmh", "bench", "sample", "example", "demo"];

/// A directory of sources that is compiled on its own.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct SourceSet {
    /// Its path in the module.
    pub(super) root: PathBuf,
    /// The directory of its classes in the jar. It is empty, or ends with a slash.
    pub(super) prefix: String,
    /// The version of Java for which its classes were compiled.
    pub(super) target: u16,
}

/// Returns the further source sets of the module in `folder`. `targets` has the version of Java for each published class.
///
/// A set for a version of Java always counts, so that an uploader cannot leave it out. Any other set must be named by the scripts, and
/// counts if the jar has one of its classes.
pub(super) fn find(folder: &Path, scripts: &Scripts, targets: &BTreeMap<&str, u16>) -> Vec<SourceSet> {
    let roots = tree::levels(&folder.join("src"), &[]).nth(2).into_iter().flatten().take(FOLDERS_MAX);
    let sets = roots.filter_map(|path| {
        let (name, language) = path.to_str()?.split_once('/')?;
        let version = [name, language].into_iter().find_map(|part| part.strip_prefix("java")?.parse::<u16>().ok());
        let is_named = name != "main" && language == "java" && scripts.text.contains(&format!("sourceSets.{name}.output"));
        let is_unpublished = UNPUBLISHED.iter().any(|word| format!("{name}/{language}").to_lowercase().contains(word));
        if is_unpublished || (version.is_none() && !is_named) {
            return None;
        }
        let root = Path::new("src").join(&path);
        let classes = classes_in(&folder.join(&root));
        let target_in = |prefix: &str| classes.iter().find_map(|class| targets.get(format!("{prefix}{class}").as_str()).copied());
        let of_version = version.filter(|_| !classes.is_empty()).map(|version| (format!("META-INF/versions/{version}/"), version));
        let prefixes = of_version.iter().map(|(prefix, _)| prefix.clone()).chain([String::new()]);
        let published = prefixes.into_iter().find_map(|prefix| target_in(&prefix).map(|target| (prefix, target)));
        let (prefix, target) = published.or(of_version)?;
        Some(SourceSet { root, prefix, target })
    });
    sets.take(SETS_MAX).collect()
}

/// Returns the names that the top-level classes of the sources below `root` have in a jar.
fn classes_in(root: &Path) -> Vec<String> {
    let files = tree::levels(root, &[]).flatten().take(FOLDERS_MAX).flat_map(|folder| tree::entries(root, &folder));
    let stems = files.filter_map(|path| path.to_str()?.strip_suffix(".java").map(str::to_owned));
    stems.filter(|stem| stem != "module-info").map(|stem| stem + ".class").collect()
}
