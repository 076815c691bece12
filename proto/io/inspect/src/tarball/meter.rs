//! Limits how much a tar reader reads between two entries.
//!
//! Long names and extended headers are read whole into memory before the caller sees an entry, and the archive itself
//! states their size. So this module counts the bytes that are really read. Parsing the headers ahead could count other
//! records than the tar reader sees.
//!
//! The holes of sparse files are never read, but a reader must produce their zeros. So the sizes that entries state count
//! as well.

use std::cell::Cell;
use std::io::{self, Read};
use std::rc::Rc;

/// Most bytes of headers, long names and extended records before an entry.
pub const HEADERS_BYTES_MAX: u64 = 1 << 20;

/// A reader that fails after it has used up its allowance.
#[derive(Debug)]
pub struct Metered<R> {
    inner: R,
    left: Rc<Cell<u64>>,
}

/// Sets the allowance of a [`Metered`].
#[derive(Clone, Debug)]
pub struct Meter {
    left: Rc<Cell<u64>>,
    content: Rc<Cell<u64>>,
}

impl Meter {
    /// Wraps `inner`. Its entries may state at most `content_max` bytes of content together.
    pub fn before<R: Read>(inner: R, content_max: u64) -> (Metered<R>, Self) {
        let left = Rc::new(Cell::new(HEADERS_BYTES_MAX));
        (Metered { inner, left: Rc::clone(&left) }, Self { left, content: Rc::new(Cell::new(content_max)) })
    }

    /// Allows the next headers. The content of the previous entry must have been read to its end.
    pub fn headers(&self) {
        self.left.set(HEADERS_BYTES_MAX);
    }

    /// Allows the content of an entry, which has `size` bytes according to the archive.
    pub fn content(&self, size: u64) -> io::Result<()> {
        let too_much = || io::Error::new(io::ErrorKind::InvalidData, "the entries are larger than the limit for an archive");
        self.content.set(self.content.get().checked_sub(size).ok_or_else(too_much)?);
        self.left.set(u64::MAX);
        Ok(())
    }
}

impl<R: Read> Read for Metered<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let left = self.left.get();
        if left == 0 {
            let message = format!("an entry has more than {HEADERS_BYTES_MAX} bytes of headers");
            return Err(io::Error::new(io::ErrorKind::InvalidData, message));
        }
        let most = usize::try_from(left).map_or(buffer.len(), |left| buffer.len().min(left));
        let count = self.inner.read(&mut buffer[..most])?;
        self.left.set(left - count as u64);
        Ok(count)
    }
}
