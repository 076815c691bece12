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
    /// Whether the project uses Babel, whose output differs from that of GNU gettext.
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
        let sources: Vec<_> = published.generated(&["mo"]).filter_map(|name| published.in_source(&name.with_extension("po"))).collect();
        let is_for_babel = text(sources.first()?).contains("generated-by: babel");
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
