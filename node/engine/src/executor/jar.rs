//! Runs the step `jar/pack`. The node packs the jar itself, because the JDK's `jar` adds a mark that Gradle's jars lack.

pub(crate) mod class_path;

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Cursor, Write as _};
use std::path::{Path, PathBuf};

use quorate_inspect::checkout::tree;
use quorate_inspect::tarball::is_ours;
use quorate_proto::result::Phase;
use zip::ZipWriter;
use zip::write::FullFileOptions;

use super::session::Session;
use super::subject::{JarMetadata, UploadValue, from_upload};
use crate::build_dir::{BuildError, Failure};
use crate::rebuild::{Built, blocking};

/// The ID of the empty extra field with which some tools mark a zip file as a jar.
pub(crate) const MARK: u16 = 0xcafe;
const MEMBERS_MAX: usize = 60_000;
const MEMBERS_BYTES_MAX: u64 = 256 << 20;

/// Packs `directory`, with the metadata and the documents that the upload names. A file that the build has made takes precedence.
pub(super) async fn pack(session: &Session<'_>, directory: &Path) -> Result<Built, BuildError> {
    let Session { subject, dir, context, .. } = *session;
    let metadata = from_upload!(subject, UploadValue::JarMetadata(metadata) => metadata.clone()).unwrap_or_default();
    let documents = from_upload!(subject, UploadValue::JarDocuments(all) => all.clone()).unwrap_or_default();
    let (root, directory, cache, name) = (dir.source(), directory.to_owned(), context.cache.clone(), subject.file.clone());
    blocking(move || {
        let packed = members(&root, &directory, documents).and_then(|members| packed(members, metadata));
        let bytes = packed.map_err(|error| match error {
            error if is_ours(&error) => BuildError::Disk(error),
            error => Failure::found(Phase::Build, format!("cannot pack {}: {error}", directory.display())).into(),
        })?;
        Ok(Built::by_node(name, cache.put(&bytes)?.0, bytes.len() as u64))
    })
    .await
}

/// Reads the files below `directory`, and the `documents` of the tree.
fn members(root: &Path, directory: &Path, documents: BTreeMap<String, PathBuf>) -> io::Result<BTreeMap<String, Vec<u8>>> {
    // The build may have left a link in the directory's place.
    let top = tree::make_folder(root, directory)?.ok_or_else(|| io::Error::other("it is no directory"))?;
    let mut paths = documents;
    for folder in tree::levels(&top, &[]).flatten() {
        for entry in fs::read_dir(top.join(&folder))? {
            let name = folder.join(entry?.file_name());
            paths.insert(name.to_string_lossy().into_owned(), directory.join(name));
            if paths.len() > MEMBERS_MAX {
                return Err(io::Error::other(format!("it has more than {MEMBERS_MAX} files")));
            }
        }
    }
    let (mut members, mut bytes_left) = (BTreeMap::new(), MEMBERS_BYTES_MAX);
    for (name, path) in paths {
        let Some(content) = tree::read(root, path, bytes_left)? else { continue };
        bytes_left -= content.len() as u64;
        members.insert(name, content);
    }
    Ok(members)
}

fn packed(members: BTreeMap<String, Vec<u8>>, JarMetadata { mut files, directories, marked }: JarMetadata) -> io::Result<Vec<u8>> {
    files.extend(members);
    files.extend(directories.into_iter().map(|name| (name, Vec::new())));
    let mut zip = ZipWriter::new(Cursor::new(Vec::new()));
    for (name, content) in files {
        let mut options = FullFileOptions::default();
        if marked.as_ref() == Some(&name) {
            options.add_extra_field(MARK, [], false)?;
        }
        if name.ends_with('/') {
            zip.add_directory(name, options.unix_permissions(0o755))?;
        } else {
            zip.start_file(name, options.unix_permissions(0o644))?;
            zip.write_all(&content)?;
        }
    }
    Ok(zip.finish()?.into_inner())
}
