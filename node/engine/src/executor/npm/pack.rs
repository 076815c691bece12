//! Runs the steps `npm/pack`, `pnpm/pack`, `yarn/pack` and `git/archive`, after the changes that the upload's values ask for.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use flate2::read::MultiGzDecoder;
use quorate_inspect::checkout::tree;
use quorate_inspect::registry::npm::release::{manifest, read_members};
use quorate_proto::FileName;
use quorate_proto::result::Phase;
use serde_json::json;

use super::packed_folder;
use crate::build_dir::{BuildError, Failure, OUT, TOOLS};
use crate::ecosystem::assist;
use crate::executor::session::Session;
use crate::executor::subject::{FileList, UploadValue, from_upload};
use crate::rebuild::{Built, blocking, store};
use crate::recipe::{NodePack, ToolName};

/// The folder for copies of the unchanged files, below the tools folder.
const KEPT: &str = "kept";
/// The maximum number of times that pnpm packs. It writes a workspace's requirements in the order in which it happens to read them.
const PACKINGS_MAX: usize = 8;

/// Runs `clean-publish`, which leaves the package in a new folder, and gives that folder a fixed name. Depending on the version it was
/// `tmpXXXXXXa1b2c3` or `tmpa1b2c3`.
const CLEAN: &str = r#"PATH="$1/node_modules/.bin:$PATH" clean-publish --without-publish && mv -T "$(ls -dt tmp*/ | head -n 1)" "$2""#;
/// Arguments: a script for `sed`, and the files that it changes if the build has made them.
const STAMP: &str = r#"script=$1; shift; for file; do [ ! -f "./$file" ] || sed -i -e "$script" "./$file" || exit; done"#;
/// Makes the manifest end with the argument, in place of its own newlines.
const END_MANIFEST: &str = r#"[ ! -f package.json ] || { text=$(cat package.json) && printf %s%s "$text" "$1" >package.json; }"#;
const WITHOUT_MODES: &str = "find . -name node_modules -prune -o -type f -perm /111 -exec chmod a-x {} +";
/// Packs the head of the source tree. `gzip -n` writes neither a name nor a time.
const GIT_ARCHIVE: &str = r#"GIT_CONFIG_NOSYSTEM=1 GIT_CONFIG_GLOBAL=/dev/null GIT_ATTR_NOSYSTEM=1 \
git --git-dir="$1/.git" -c safe.directory='*' -c core.attributesFile=/dev/null archive --format=tar --prefix="$2/" HEAD >packed.tar &&
gzip -n <packed.tar >"./$3""#;

/// Copies the files that will be packed exactly as they are in the source, before any command can change them.
pub(in crate::executor) fn keep_unchanged_files(session: &Session<'_>) -> io::Result<()> {
    let names = from_upload!(session.subject, UploadValue::UnchangedFiles(names) => names);
    let Some((names, (_, step))) = names.zip(session.recipe.output.of_node()) else { return Ok(()) };
    let (source, kept) = (session.dir.source(), session.dir.tools().join(KEPT));
    fs::create_dir_all(&kept)?;
    for name in names {
        let Some(mut file) = tree::open(&source, &step.directory.join(name))? else { continue };
        let copy = kept.join(name);
        fs::create_dir_all(copy.parent().unwrap_or(&kept))?;
        // The mask drops set-user bits.
        let mode = file.metadata()?.permissions().mode() & 0o777;
        io::copy(&mut file, &mut fs::File::create(&copy)?)?;
        fs::set_permissions(&copy, Permissions::from_mode(mode))?;
    }
    Ok(())
}

/// Writes the release's version into a manifest that has only a placeholder.
pub(in crate::executor) async fn set_version(session: &mut Session<'_>) -> Result<(), BuildError> {
    let version = from_upload!(session.subject, UploadValue::Version(version) => version);
    let Some((version, (_, step))) = version.zip(session.recipe.output.of_node()) else { return Ok(()) };
    let words = ["version", "--no-git-tag-version", "--allow-same-version", "--ignore-scripts", "--workspaces-update=false", version];
    let npm = session.tools.node()?.client(ToolName::Npm)?.command;
    session.run(session.offline_in(&session.inside(&step.directory), npm.iter().map(String::as_str).chain(words))).await
}

/// Returns whether the tree still lacks one of the published files that the source lacks.
pub(in crate::executor) async fn lacks_files(session: &Session<'_>) -> Result<bool, BuildError> {
    let missing = from_upload!(session.subject, UploadValue::FileList(list) => list.missing.len());
    Ok(Some(published_folder(session).await?.1) < missing)
}

pub(in crate::executor) async fn run(session: &mut Session<'_>) -> Result<Built, BuildError> {
    let Some((packer, step)) = session.recipe.output.of_node() else { return Err(Failure::found(Phase::Plan, "nothing packs").into()) };
    if let Some(edits) = from_upload!(session.subject, UploadValue::PackageJsonEdits(edits) => json!(edits).to_string()) {
        session
            .run(session.offline_in(&session.inside(&step.directory), ["node", "-e", include_str!("scripts/edit-manifest.js"), &edits]))
            .await?;
    }
    let (chosen, made) = published_folder(session).await?;
    // The uploader can add files, but cannot make a build fail that way: one made file is enough for a comparison.
    let has_missing = from_upload!(session.subject, UploadValue::FileList(list) => !list.missing.is_empty()) == Some(true);
    if let Some(failure) = session.progress.notes.ignored_failure.take().filter(|_| has_missing && made == 0) {
        return Err(failure.into());
    }
    let folder = prepare(session, step, session.inside(&chosen)).await?;
    for _ in 0..PACKINGS_MAX {
        pack(session, packer, &folder).await?;
        if !is_reordered(session).await? {
            break;
        }
    }
    if let Some(inner) = chosen.strip_prefix(&*step.directory).unwrap_or(&chosen).to_str().filter(|inner| !inner.is_empty()) {
        let reason = "the build makes a whole package there, and the recipe or the published files point to it";
        session.progress.notes.assists.push(assist("packed-folder", inner, reason));
    }
    let name = only_tarball(&session.dir.out()).ok_or_else(|| Failure::found(Phase::Build, "packing made no tarball, or more than one"))?;
    store(session.dir, session.dir.out(), name, &session.context.cache, Vec::new()).await
}

/// Packs the commit as some publishers do, without npm.
pub(in crate::executor) async fn git_archive(session: &mut Session<'_>) -> Result<Built, BuildError> {
    let (source, file) = (session.inside(Path::new("")), &session.subject.file);
    let top = from_upload!(session.subject, UploadValue::TopFolder(name) => name.as_str()).unwrap_or("package");
    session.run(session.offline_in(OUT, ["sh", "-c", GIT_ARCHIVE, "sh", &source, top, file.as_str()])).await?;
    store(session.dir, session.dir.out(), file.clone(), &session.context.cache, Vec::new()).await
}

/// Returns the folder of the tree that was published, and how many of the files that the source lacks are now in it.
async fn published_folder(session: &Session<'_>) -> Result<(PathBuf, usize), BuildError> {
    let step = session.recipe.output.of_node().map_or_default(|(_, step)| step.clone());
    let (tree, own, named) = (session.dir.source(), step.directory.to_path_buf(), step.packed_directory.map(|named| named.to_path_buf()));
    let Some(FileList { package, all, missing }) = from_upload!(session.subject, UploadValue::FileList(list) => list.clone()) else {
        return Ok((named.unwrap_or(own), 0));
    };
    blocking(move || {
        let folder = match named {
            Some(named) if packed_folder::has_package(&tree, &named, &package) => named,
            _ => packed_folder::packed_folder(&tree, &own, &all)?,
        };
        let made = packed_folder::count(&tree, &folder, &missing)?;
        Ok((folder, made))
    })
    .await
}

/// Changes the files in the folder to pack as the publisher's tools did. Returns that folder, or another one that they made.
async fn prepare(session: &mut Session<'_>, step: &NodePack, mut folder: String) -> Result<String, BuildError> {
    let subject = session.subject;
    if from_upload!(subject, UploadValue::UnchangedFiles(names) => names).is_some() {
        // A command may have left a symbolic link under one of these names.
        let copy = ["cp", "-R", "--remove-destination", "--", &format!("{TOOLS}/{KEPT}/."), &session.inside(&step.directory)];
        session.run(session.offline(copy)).await?;
    }
    if let Some(licences) = from_upload!(subject, UploadValue::Licences(paths) => paths) {
        // `-n` keeps a licence file that the package already has.
        let copy = ["cp", "-n", "-t", &folder, "--"].map(str::to_owned).into_iter().chain(licences.iter().map(|path| session.inside(path)));
        session.run(session.offline(copy)).await?;
    }
    write_version(session, &folder).await?;
    if step.clean_publish {
        let installed = session.recipe.install.iter().find_map(|step| Some(session.inside(&step.of_node()?.1.directory)));
        let cleaned = format!("{folder}/cleaned-package");
        session.run(session.offline_in(&folder, ["sh", "-c", CLEAN, "sh", &installed.unwrap_or_default(), &cleaned])).await?;
        folder = cleaned;
    }
    if let Some(commit) = from_upload!(subject, UploadValue::Commit { id, .. } => id) {
        session.run(session.offline_in(&folder, ["node", "-e", include_str!("scripts/add-commit.js"), "package.json", commit])).await?;
    }
    if from_upload!(subject, UploadValue::PlainModes => ()).is_some() {
        session.run(session.offline_in(&folder, ["sh", "-c", WITHOUT_MODES])).await?;
    }
    Ok(folder)
}

/// Does what a release tool does that writes the version after the build.
async fn write_version(session: &mut Session<'_>, folder: &str) -> Result<(), BuildError> {
    let subject = session.subject;
    let Some(version) = from_upload!(subject, UploadValue::Version(version) => version) else { return Ok(()) };
    if let Some((placeholder, names)) = from_upload!(subject, UploadValue::StampedFiles { placeholder, names } => (placeholder, names)) {
        // Both texts consist of letters, digits, dots, hyphens and plus signs.
        let script = format!("s/{}/{version}/g", placeholder.replace('.', "[.]"));
        let stamp = ["sh", "-c", STAMP, "sh", &script].into_iter().chain(names.iter().map(String::as_str));
        session.run(session.offline_in(folder, stamp)).await?;
    }
    if let Some(ending) = from_upload!(subject, UploadValue::FinalNewlines(count) => "\n".repeat(*count)) {
        session.run(session.offline_in(folder, ["sh", "-c", END_MANIFEST, "sh", &ending])).await?;
    }
    Ok(())
}

/// Packs a folder. It runs no scripts, because they could change the files again. yarn 2 and later cannot be kept from that.
async fn pack(session: &mut Session<'_>, packer: ToolName, folder: &str) -> Result<(), BuildError> {
    let (client, file) = (session.tools.node()?.packer(packer)?, format!("{OUT}/{}", session.subject.file));
    let (directory, words): (_, &[&str]) = match (packer, client.major) {
        (ToolName::Pnpm, _) => (folder, &["pack", "--pack-destination", OUT, "--config.ignore-scripts=true"]),
        (ToolName::Yarn, ..=1) => (folder, &["pack", "--ignore-scripts", "--filename", &file]),
        (ToolName::Yarn, _) => (folder, &["pack", "--out", &file]),
        // Some versions of npm run `prepare` although they are told to run no script.
        _ => (OUT, &["pack", folder, "--ignore-scripts", "--script-shell=/bin/true"]),
    };
    session.run(session.offline_in(directory, client.command.iter().map(String::as_str).chain(words.iter().copied()))).await
}

/// Returns whether the packed manifest has the values of the published one, but other bytes.
async fn is_reordered(session: &Session<'_>) -> Result<bool, BuildError> {
    let Some(published) = from_upload!(session.subject, UploadValue::DependencyOrder(text) => text.clone()) else { return Ok(false) };
    let out = session.dir.out();
    blocking(move || {
        let file = only_tarball(&out).and_then(|name| tree::open(&out, name.as_str().as_ref()).ok()?);
        let packed = file.and_then(|file| read_members(MultiGzDecoder::new(file)).ok());
        Ok(packed.is_some_and(|packed| packed.manifest_text != published && packed.manifest == manifest(&published)))
    })
    .await
}

/// Returns the tarball in a folder, if there is exactly one.
fn only_tarball(out: &Path) -> Option<FileName> {
    let names = fs::read_dir(out).ok()?.flatten().filter_map(|entry| entry.file_name().into_string().ok());
    let mut tarballs = names.filter(|name| Path::new(name).extension().is_some_and(|ending| ending == "tgz"));
    let first = tarballs.next()?;
    tarballs.next().is_none().then(|| first.parse().ok()).flatten()
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn two_tarballs_are_refused() {
        let folder = tempfile::tempdir().unwrap();
        assert_eq!(only_tarball(folder.path()), None);
        fs::write(folder.path().join("a-1.0.0.tgz"), "").unwrap();
        fs::write(folder.path().join("log"), "").unwrap();
        assert_eq!(only_tarball(folder.path()).unwrap().as_str(), "a-1.0.0.tgz");
        fs::write(folder.path().join("b-1.0.0.tgz"), "").unwrap();
        assert_eq!(only_tarball(folder.path()), None);
    }
}
