//! What the source of an image tells about a difference: which contents were given to the build, and which its publisher's folder
//! may have had besides.

use std::collections::HashSet;
use std::io;
use std::path::Path;

use ignore::gitignore::{Gitignore, GitignoreBuilder};
use quorate_images::Tree;
use quorate_inspect::checkout::tree;
use quorate_proto::Digest;
use quorate_registries::cache::digest_of_file;

/// Largest file of rules that is read.
const RULES_BYTES_MAX: u64 = 1 << 20;

/// The inputs of a build.
#[derive(Debug)]
pub(crate) struct Given {
    /// The contents of the commit and of the bases.
    pub(super) contents: HashSet<Digest>,
    /// The files at the top of the build's folder, with their names.
    top: HashSet<(String, Digest)>,
    ignored: Gitignore,
    /// Whether the commit has submodules or large files, which the node does not fetch.
    pub(super) is_incomplete: bool,
    /// Whether the build's folder has several, such as `Dockerfile.debug`.
    pub(super) has_other_containerfile: bool,
}

impl Given {
    /// Reads the source before anything runs in it. Blocks the thread.
    pub(super) fn read(source: &Path, folder: &Path) -> io::Result<Self> {
        let text = |path: &Path| {
            Ok::<_, io::Error>(String::from_utf8_lossy(&tree::read(source, path, RULES_BYTES_MAX)?.unwrap_or_default()).into_owned())
        };
        let (mut contents, mut top, mut rules) = (HashSet::new(), HashSet::new(), GitignoreBuilder::new(""));
        for entry in ignore::WalkBuilder::new(source).standard_filters(false).build().flatten() {
            if entry.file_type().is_some_and(|kind| kind.is_file()) {
                let (digest, size) = digest_of_file(entry.path())?;
                contents.insert(digest);
                top.extend(
                    (size > 0 && entry.path().parent() == Some(&source.join(folder)))
                        .then(|| (entry.file_name().to_string_lossy().into_owned(), digest)),
                );
            }
        }
        for line in [text(Path::new(".gitignore"))?, text(&folder.join(".gitignore"))?].iter().flat_map(|text| text.lines()) {
            // git too passes over a line that is no pattern.
            let _ = rules.add_line(None, line);
        }
        let is_incomplete = source.join(".gitmodules").exists() || text(Path::new(".gitattributes"))?.contains("filter=lfs");
        let is_recipe = |name: &str| name.split(['.', '-', '_']).any(|part| matches!(part, "containerfile" | "dockerfile"));
        let recipes = top.iter().filter(|(name, _)| is_recipe(&name.to_lowercase()) && !name.ends_with("ignore"));
        let has_other_containerfile = recipes.map(|(_, digest)| digest).collect::<HashSet<_>>().len() > 1;
        Ok(Self { contents, top, ignored: rules.build().unwrap_or_else(|_| Gitignore::empty()), is_incomplete, has_other_containerfile })
    }

    /// Whether `COPY . FOLDER` may have brought a file that git does not track, such as the output of an earlier step of a workflow.
    pub(super) fn may_be_untracked(&self, path: &str, rebuilt: &Tree) -> bool {
        let has_source = |folder: &str| {
            self.top
                .iter()
                .any(|(name, digest)| rebuilt.file(&format!("{folder}/{name}")).is_some_and(|(_, content)| content.digest == *digest))
        };
        path.match_indices('/').map(|(at, _)| (&path[..at], &path[at + 1..])).chain([("", path)]).any(|(folder, rest)| {
            (rest.starts_with(".git/") || self.ignored.matched_path_or_any_parents(rest, false).is_ignore()) && has_source(folder)
        })
    }
}
