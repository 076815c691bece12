//! Reads files with a limit on their size.

use std::io::Read as _;
use std::path::Path;

use quorate_proto::bundle::{BUNDLE_BYTES_MAX, Bundle};

use crate::error::Error;

/// Reads a file. One byte more than allowed is enough for a parser to refuse one that is too long.
pub fn read_file(path: &Path, bytes_max: usize) -> Result<Vec<u8>, Error> {
    let file = std::fs::File::open(path).map_err(|source| Error::Open(path.to_owned(), source))?;
    // A buffer that grows would be copied again and again. A pipe has no size.
    let size = file.metadata().map_or(0, |found| usize::try_from(found.len()).unwrap_or(bytes_max));
    let mut bytes = Vec::with_capacity(size.min(bytes_max));
    file.take(bytes_max as u64 + 1).read_to_end(&mut bytes).map_err(|source| Error::Read(path.to_owned(), source))?;
    Ok(bytes)
}

/// Reads a bundle. Nothing in it is verified.
pub fn read_bundle(path: &Path) -> Result<Bundle, Error> {
    Bundle::parse(&read_file(path, BUNDLE_BYTES_MAX)?).map_err(|source| Error::Bundle(path.to_owned(), source))
}
