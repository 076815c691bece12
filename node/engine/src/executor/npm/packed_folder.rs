//! Finds the folder that a publisher packed. Some projects build a whole package, with its manifest, in a folder of their own.

use std::io;
use std::path::{Path, PathBuf};

use quorate_inspect::checkout::tree;
use quorate_inspect::registry::npm::release::manifest;

const MANIFEST_BYTES_MAX: u64 = 4 << 20;
/// Usual names of such folders.
const NAMES: [&str; 8] = ["build", "dist", "lib", "npm", "npmDist", "out", "package", "pkg"];

/// The folder that has the most of the published files: `own`, or a folder with a manifest in it.
pub(super) fn packed_folder(tree: &Path, own: &Path, published: &[String]) -> io::Result<PathBuf> {
    let (mut best, mut most) = (own.to_owned(), count(tree, own, published)?);
    for name in NAMES {
        let folder = own.join(name);
        if tree::open(tree, &folder.join("package.json"))?.is_some() {
            let files = count(tree, &folder, published)?;
            if files > most {
                (best, most) = (folder, files);
            }
        }
    }
    Ok(best)
}

/// Whether a folder has the manifest of this package.
pub(super) fn has_package(tree: &Path, folder: &Path, name: &str) -> bool {
    matches!(tree::read(tree, folder.join("package.json"), MANIFEST_BYTES_MAX), Ok(Some(text)) if manifest(&text)["name"] == name)
}

/// How many of the files a folder has.
pub(super) fn count(tree: &Path, folder: &Path, files: &[String]) -> io::Result<usize> {
    files.iter().map(|file| Ok(usize::from(tree::open(tree, &folder.join(file))?.is_some()))).sum()
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_folder_with_a_manifest_and_more_of_the_published_files_was_packed() {
        let dir = tempfile::tempdir().unwrap();
        let packed = |files: &[&str], published: &[&str]| {
            for file in files {
                let path = dir.path().join("demo").join(file);
                std::fs::create_dir_all(path.parent().unwrap()).unwrap();
                std::fs::write(path, "").unwrap();
            }
            let published: Vec<_> = published.iter().map(|file| (*file).to_owned()).collect();
            packed_folder(dir.path(), Path::new("demo"), &published).unwrap()
        };
        assert_eq!(packed(&["package.json", "dist/a.js", "dist/b.js"], &["package.json", "a.js", "b.js"]), Path::new("demo"));
        assert_eq!(packed(&["dist/package.json"], &["package.json", "a.js", "b.js"]), Path::new("demo/dist"));
        assert_eq!(packed(&[], &["package.json", "dist/a.js", "dist/package.json"]), Path::new("demo"));
    }
}
