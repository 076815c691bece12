//! Replaces files that cargo itself wrote into a packed crate. Every other byte of the tar stream stays.

use std::io::{self, Read, Write as _};
use std::path::Path;

use flate2::read::GzDecoder;
use flate2::{Compression, GzBuilder};

/// Most bytes of a crate's tar stream.
const TAR_BYTES_MAX: u64 = 512 << 20;
const BLOCK_BYTES: usize = 512;

/// A packed crate without its compression.
#[derive(Debug)]
pub(super) struct Packed(Vec<u8>);

impl Packed {
    pub(super) fn read(compressed: impl Read) -> io::Result<Self> {
        let mut tar = Vec::new();
        GzDecoder::new(compressed).take(TAR_BYTES_MAX + 1).read_to_end(&mut tar)?;
        if tar.len() as u64 > TAR_BYTES_MAX {
            return Err(io::Error::other(format!("it unpacks to more than {TAR_BYTES_MAX} bytes")));
        }
        Ok(Self(tar))
    }

    /// Changes the text of the file with this name in the crate's top folder, if there is one.
    pub(super) fn change(&mut self, name: &str, change: impl FnOnce(&str) -> String) -> io::Result<()> {
        let mut archive = tar::Archive::new(self.0.as_slice());
        let is_named = |path: &Path| path.components().count() == 2 && path.ends_with(name);
        let found = archive.entries()?.find(|entry| entry.as_ref().map_or(true, |entry| entry.path().is_ok_and(|path| is_named(&path))));
        let Some(mut entry) = found.transpose()? else { return Ok(()) };
        let mut old = String::new();
        entry.read_to_string(&mut old)?;
        let (mut header, new) = (entry.header().clone(), change(&old));
        header.set_size(new.len() as u64);
        header.set_cksum();
        let mut member = [header.as_bytes(), new.as_bytes()].concat();
        member.resize(member.len().next_multiple_of(BLOCK_BYTES), 0);
        let start = usize::try_from(entry.raw_header_position()).map_err(io::Error::other)?;
        let end = (start + BLOCK_BYTES + old.len().next_multiple_of(BLOCK_BYTES)).min(self.0.len());
        self.0.splice(start..end, member);
        Ok(())
    }

    /// Compresses the crate as cargo does.
    pub(super) fn compressed(&self, file_name: &str) -> io::Result<Vec<u8>> {
        let mut encoder = GzBuilder::new().filename(file_name).write(Vec::new(), Compression::best());
        encoder.write_all(&self.0)?;
        encoder.finish()
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn tar(lock: &str) -> Vec<u8> {
        let mut builder = tar::Builder::new(Vec::new());
        for (name, text) in [("a-1/example/Cargo.lock", "inner"), ("a-1/Cargo.lock", lock), ("a-1/src/lib.rs", "code")] {
            let mut header = tar::Header::new_gnu();
            header.set_size(text.len() as u64);
            builder.append_data(&mut header, name, text.as_bytes()).unwrap();
        }
        builder.into_inner().unwrap()
    }

    #[test]
    fn a_changed_crate_is_the_one_that_was_packed_with_that_text() {
        for (old, new) in [(1, 2000), (2000, 0), (512, 513)] {
            let mut packed = Packed(tar(&"o".repeat(old)));
            packed.change("Cargo.lock", |_| "n".repeat(new)).unwrap();
            packed.change("lib.rs", |_| "other code".to_owned()).unwrap();
            assert_eq!(Packed::read(packed.compressed("a-1.crate").unwrap().as_slice()).unwrap().0, tar(&"n".repeat(new)));
        }
    }
}
