//! Compresses data files of a source tree that the publisher compresses before the build, by a step that is in no repository.
//!
//! Only names come from the published file. Contents come from the tree, and the comparison looks into both archives. The uploader
//! cannot take code away with this: it applies to kinds of data whose compressed form the source's own manifests pack.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use flate2::Compression;
use flate2::write::GzEncoder;
use quorate_inspect::checkout::tree;

const DATA: [&str; 5] = ["json", "xml", "csv", "tsv", "txt"];
const MANIFEST_BYTES_MAX: u64 = 1 << 20;

/// The files of the tree that the wheel has as `published` members with the ending `.gz`. `folder` is the package's folder.
pub(crate) fn find(root: &Path, folder: &Path, manifests: &str, published: &[String]) -> Vec<PathBuf> {
    let template = tree::read(root, folder.join("MANIFEST.in"), MANIFEST_BYTES_MAX).ok().flatten().unwrap_or_default();
    let template = String::from_utf8_lossy(&template);
    let included = || template.lines().filter(|line| line.split_whitespace().next().is_some_and(|word| word.ends_with("include")));
    let is_packed = |kind: &&str| included().chain([manifests]).any(|text| text.contains(&format!("*.{kind}.gz")));
    let kinds: Vec<_> = DATA.into_iter().filter(is_packed).collect();
    let exists = |path: &Path| tree::open(root, path).is_ok_and(|file| file.is_some());
    let in_tree = |member: &String| {
        let plain = Path::new(member.strip_suffix(".gz")?);
        kinds.contains(&plain.extension()?.to_str()?).then_some(())?;
        let path = [folder.join(plain), folder.join("src").join(plain)].into_iter().find(|path| exists(path))?;
        (!exists(&path.with_added_extension("gz"))).then_some(path)
    };
    published.iter().filter_map(in_tree).collect()
}

/// Replaces each file by its compressed form. Skips a file behind a link. No code of the source may have run yet.
pub(crate) fn compress(root: &Path, files: &[PathBuf]) -> io::Result<()> {
    for path in files {
        let folder = tree::make_folder(root, path.parent().unwrap_or(path))?;
        let Some(mut plain) = folder.and(tree::open(root, path)?) else { continue };
        let packed = match File::create_new(root.join(path).with_added_extension("gz")) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => continue,
            file => file?,
        };
        packed.set_permissions(plain.metadata()?.permissions())?;
        let mut packed = GzEncoder::new(packed, Compression::fast());
        io::copy(&mut plain, &mut packed)?;
        packed.finish()?;
        fs::remove_file(root.join(path))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn only_data_whose_compressed_form_the_source_packs_is_compressed() {
        let root = tempfile::tempdir().unwrap();
        fs::create_dir_all(root.path().join("src/a")).unwrap();
        for name in ["model.json", "rules.txt", "check.py", "both.json", "both.json.gz"] {
            fs::write(root.path().join("src/a").join(name), name).unwrap();
        }
        let published =
            ["model.json", "rules.txt", "check.py", "both.json", "new.json", "../../../x.json"].map(|name| format!("a/{name}.gz"));
        assert!(find(root.path(), Path::new(""), "", &published).is_empty());
        fs::write(root.path().join("MANIFEST.in"), "recursive-include src *.json.gz *.py.gz\nexclude *.txt.gz\n").unwrap();
        let found = find(root.path(), Path::new(""), "", &published);
        assert_eq!(found, [Path::new("src/a/model.json")]);
        compress(root.path(), &found).unwrap();
        let packed = File::open(root.path().join("src/a/model.json.gz")).unwrap();
        assert_eq!(io::read_to_string(flate2::read::GzDecoder::new(packed)).unwrap(), "model.json");
        assert!(!root.path().join("src/a/model.json").exists());
    }
}
