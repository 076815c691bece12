//! Compiles the translations of a Python package. Many publishers do that by hand or with a task runner, before the backend starts.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use quorate_inspect::checkout::tree;

use super::generated::Published;
use crate::ecosystem::assist;
use crate::executor::subject::Plan;
use crate::recipe::{Command, Install};

/// The files with a project's own build code, and the words that show that this code may compile the translations itself.
const BUILD_CODE: [&str; 2] = ["setup.py", super::javascript::HOOK_FILE];
const COMPILERS: [&str; 6] = ["babel", "compile_catalog", "compilemessages", "gettext", "msgfmt", "polib"];
const FILE_BYTES_MAX: u64 = 4 << 20;
/// The maximum number of directories with translations, and their maximum depth.
const FOLDERS_MAX: usize = 32;
const DEPTH_MAX: usize = 10;

/// The `.po` files of a source, whose `.mo` files were published but not committed.
#[derive(Clone, Debug)]
pub(super) struct Translations {
    /// The directories that have a subdirectory for each language.
    folders: BTreeSet<PathBuf>,
    /// Whether Babel seems to have compiled them. Its output differs from that of GNU gettext.
    is_for_babel: bool,
}

impl Translations {
    /// `folder` is the package's directory in the tree.
    pub(super) fn find(tree: &Path, folder: &Path, published: &Published<'_>) -> Option<Self> {
        // gettext expects each file at `LANGUAGE/LC_MESSAGES/DOMAIN.mo`.
        tree::levels(&tree.join(folder), &[".git", "node_modules"])
            .take(DEPTH_MAX)
            .flatten()
            .find(|inner| inner.ends_with("LC_MESSAGES"))?;
        let text = |path: &Path| {
            String::from_utf8_lossy(&tree::read(tree, path, FILE_BYTES_MAX).ok().flatten().unwrap_or_default()).to_lowercase()
        };
        let with_source = |name| Some((name, published.in_source(&Path::with_extension(name, "po"))?));
        let (compiled, sources): (Vec<&Path>, Vec<_>) = published.generated(&["mo"]).filter_map(with_source).unzip();
        // Bytes 20 to 23 have the size of a hash table, which only GNU gettext writes.
        let is_for_babel = published.content(compiled.first()?, 24).ends_with(&[0; 4]);
        if BUILD_CODE.iter().map(|name| text(&folder.join(name))).any(|code| COMPILERS.iter().any(|word| code.contains(word))) {
            return None;
        }
        let folders: BTreeSet<_> = sources.iter().filter_map(|source| source.ancestors().nth(3).map(Path::to_owned)).collect();
        (1..=FOLDERS_MAX).contains(&folders.len()).then_some(Self { folders, is_for_babel })
    }

    /// Adds a command that compiles each file that no earlier command has compiled.
    pub(super) fn apply(&self, plan: &mut Plan) {
        let (tool, compile) = if self.is_for_babel {
            plan.recipe.install.push(Install::Pip { requirements: vec!["babel".to_owned()] });
            ("babel", r#"python -m babel.messages.frontend --quiet compile -l "$(basename "${po%/*/*}")" -i "$po""#)
        } else {
            ("msgfmt", r#"msgfmt "$po""#)
        };
        let pattern = |folder: &PathBuf| Some(format!("{}/*/*/*.po", shlex::try_quote(Path::new(".").join(folder).to_str()?).ok()?));
        let patterns = self.folders.iter().filter_map(pattern).collect::<Vec<_>>().join(" ");
        let run = format!("set +e\nfor po in {patterns}; do\n  [ -e \"${{po%.po}}.mo\" ] || {compile} -o \"${{po%.po}}.mo\"\ndone");
        plan.recipe.build.push(Command { run, optional: true, ..Command::default() });
        plan.assists.push(assist("translations", tool, "the published file has compiled translations, and the source only their texts"));
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use std::fs::{self, File};

    use flate2::Compression;
    use flate2::write::GzEncoder;

    use super::*;

    #[test]
    fn a_file_without_a_hash_table_is_compiled_with_babel() {
        let tree = tempfile::tempdir().unwrap();
        fs::create_dir_all(tree.path().join("de/LC_MESSAGES")).unwrap();
        fs::write(tree.path().join("de/LC_MESSAGES/a.po"), "").unwrap();
        for (table_size, expected) in [(0, true), (5, false)] {
            let (path, mut content) = (tree.path().join("demo-1.tar.gz"), [0; 40]);
            content[20] = table_size;
            let mut archive = tar::Builder::new(GzEncoder::new(File::create(&path).unwrap(), Compression::fast()));
            let mut header = tar::Header::new_ustar();
            header.set_size(content.len() as u64);
            header.set_mode(0o644);
            archive.append_data(&mut header, "demo-1/de/LC_MESSAGES/a.mo", &content[..]).unwrap();
            archive.into_inner().unwrap().finish().unwrap();
            let published = Published::new(tree.path(), Path::new(""), &path);
            assert_eq!(Translations::find(tree.path(), Path::new(""), &published).unwrap().is_for_babel, expected);
        }
    }
}
