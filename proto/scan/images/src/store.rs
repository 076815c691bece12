//! The files of an OCI layout or of `docker save`, in a folder or within a tar file.

use std::collections::HashMap;
use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Read, Seek as _, SeekFrom};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use tempfile::TempPath;

use crate::image::DOCUMENT_BYTES_MAX;
use crate::layer::{Limits, normal};
use crate::{ImageError, codec};

/// Most members of a tar file with images.
const MEMBERS_MAX: usize = 100_000;

/// Bytes in a file of this machine.
#[derive(Clone, Debug)]
pub(crate) struct Blob {
    path: PathBuf,
    offset: u64,
    pub(crate) size: u64,
    /// Keeps the unpacked copy of a compressed file.
    copy: Option<Arc<TempPath>>,
}

#[derive(Debug)]
pub(crate) enum Store {
    Folder(PathBuf),
    Tar(HashMap<String, Blob>),
}

impl Blob {
    pub(crate) fn whole(path: PathBuf) -> io::Result<Self> {
        let data = path.metadata().map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", path.display())))?;
        Ok(Self { size: if data.is_file() { data.len() } else { 0 }, path, offset: 0, copy: None })
    }

    pub(crate) fn open(&self) -> io::Result<io::Take<File>> {
        let mut file = File::open(&self.path)?;
        file.seek(SeekFrom::Start(self.offset))?;
        Ok(file.take(self.size))
    }

    pub(crate) fn document(&self) -> Result<Vec<u8>, ImageError> {
        ImageError::limit(self.size, DOCUMENT_BYTES_MAX, "bytes in a manifest or configuration")?;
        let mut bytes = Vec::new();
        self.open()?.read_to_end(&mut bytes)?;
        Ok(bytes)
    }
}

impl Store {
    pub(crate) fn open(path: &Path, limits: Limits) -> Result<Self, ImageError> {
        if path.is_dir() {
            return Ok(Self::Folder(path.to_owned()));
        }
        let mut file = BufReader::new(File::open(path)?);
        // Members are read in any order, which needs a plain file.
        let whole = if codec::is_compressed(file.fill_buf()?) || !path.is_file() {
            let mut copy = tempfile::NamedTempFile::new()?;
            let size = io::copy(&mut codec::unpacked(file)?.take(limits.bytes + 1), &mut copy)?;
            ImageError::limit(size, limits.bytes, "bytes")?;
            Blob { path: copy.path().to_owned(), offset: 0, size, copy: Some(Arc::new(copy.into_temp_path())) }
        } else {
            Blob::whole(path.to_owned())?
        };
        // The reader's message quotes the file's bytes.
        let unreadable = |_| ImageError::Malformed(format!("`{}` is cut off, or is no tar file of an image", path.display()));
        members(&whole).map(Self::Tar).map_err(unreadable)
    }

    /// `None` if there is no such file.
    pub(crate) fn blob(&self, name: &str) -> Result<Option<Blob>, ImageError> {
        let name = normal(name.as_bytes())?;
        Ok(match self {
            Self::Folder(folder) => Some(folder.join(name)).filter(|path| path.exists()).map(Blob::whole).transpose()?,
            Self::Tar(members) => members.get(&name).cloned(),
        })
    }
}

fn members(whole: &Blob) -> io::Result<HashMap<String, Blob>> {
    let (mut members, mut links) = (HashMap::new(), Vec::new());
    for entry in tar::Archive::new(File::open(&whole.path)?).entries_with_seek()?.take(MEMBERS_MAX) {
        let entry = entry?;
        let (name, offset, size) = (normal(&entry.path_bytes()).map_err(io::Error::other)?, entry.raw_file_position(), entry.size());
        if offset.saturating_add(size) > whole.size {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        match entry.link_name_bytes() {
            // Docker links a layer that occurs twice, from a folder at the top.
            Some(target) => links.push((name, String::from_utf8_lossy(&target).trim_start_matches("../").to_owned())),
            None => drop(members.insert(name, Blob { path: whole.path.clone(), offset, size, copy: whole.copy.clone() })),
        }
    }
    for (name, target) in links {
        members.extend(members.get(&target).cloned().map(|blob| (name, blob)));
    }
    Ok(members)
}
