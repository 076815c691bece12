//! Limits the size of a tar archive's headers and contents while the archive is read.
//!
//! The `tar` crate reads long names and extended headers completely into memory before the caller sees an entry, and the untrusted archive
//! states their size. This module therefore counts the bytes that the `tar` crate actually reads. Parsing the headers in advance would not
//! be safe, because a second parser could see different records than the `tar` crate does.
//!
//! The content sizes that the entries declare are limited as well, because the holes of a sparse file expand to zeros without any bytes
//! being read from the archive.

use std::cell::Cell;
use std::io::{self, Read};
use std::rc::Rc;

/// The maximum total size, in bytes, of the headers, long names and extended records that precede one entry's content.
pub const HEADERS_BYTES_MAX: u64 = 1 << 20;

/// A reader that fails once it has read as many bytes as its [`Meter`] allows.
#[derive(Debug)]
pub struct Metered<R> {
    inner: R,
    left: Rc<Cell<u64>>,
}

/// A handle that sets how many more bytes a [`Metered`] reader may read.
#[derive(Clone, Debug)]
pub struct Meter {
    left: Rc<Cell<u64>>,
    content: Rc<Cell<u64>>,
}

impl Meter {
    /// Wraps the tar stream `inner` in a [`Metered`] reader, and returns that reader with the `Meter` that controls it. `content_max`
    /// limits the total content size, in bytes, that the archive's entries may declare.
    pub fn before<R: Read>(inner: R, content_max: u64) -> (Metered<R>, Self) {
        let left = Rc::new(Cell::new(HEADERS_BYTES_MAX));
        (Metered { inner, left: Rc::clone(&left) }, Self { left, content: Rc::new(Cell::new(content_max)) })
    }

    /// Limits the reader to [`HEADERS_BYTES_MAX`] more bytes. Call this before reading each entry's headers, once the previous entry's
    /// content has been read to its end.
    pub fn headers(&self) {
        self.left.set(HEADERS_BYTES_MAX);
    }

    /// Lifts the limit for headers, so that an entry's content can be read. `size` is the content size that the entry declares. Fails if
    /// the declared sizes of all entries so far exceed the limit for the archive.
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
