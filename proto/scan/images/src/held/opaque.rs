//! Recognises the archives that are not opened, and the programs that have packages built in without listing them.

use std::collections::BTreeSet;
use std::io::{self, Read};

use memchr::memmem;

use super::unidentified::{ANY, CARGO, Ecosystems, GO, Known, MAVEN, NPM, PYPI, Unidentified};

/// The first bytes of the formats that are not opened.
const FORMATS: [(&[u8], &str); 16] = [
    (b"!<arch>\ndebian-binary", "a Debian package"),
    (b"\xed\xab\xee\xdb", "an RPM package"),
    (b"ADBd", "an apk 3 package"),
    (b"7z\xbc\xaf\x27\x1c", "a 7z archive"),
    (b"Rar!\x1a\x07", "a RAR archive"),
    (b"MSCF\0\0\0\0", "a cabinet file"),
    (b"xar!\0", "a xar archive"),
    (b"07070100", "a cpio archive"),
    (b"hsqs", "a SquashFS image"),
    (b"JM\x01\0PK", "a Java module"),
    (b"\xca\xfe\xd0\x0d", "a Pack200 archive"),
    (b"\x04\x22\x4d\x18", "an LZ4 file"),
    (b"LZIP\x01", "an lzip file"),
    (b"\x89LZO\0", "an lzop file"),
    (b"\x5d\0\0\x80\0", "an LZMA file"),
    (b"\x1f\x9d\x90", "a file from `compress`"),
];
/// The endings of packages and archives. They count if the first bytes say nothing.
const ENDINGS: [&str; 8] = ["7z", "apk", "asar", "cpio", "deb", "iso", "rar", "rpm"];
/// Where an ordinary system has compressed text.
const TEXT_DIRECTORIES: [&str; 4] = ["usr/share/info/", "usr/share/man/", "var/lib/apt/lists/", "var/log/"];

/// Bytes that a toolchain puts into its programs, with the ecosystem that it links and the reason to report.
const MARKS: [(&[u8], Ecosystems, &str); 7] = [
    (b"runtime.goexit", GO, NO_MODULES),
    (super::go::HEADER, GO, NO_MODULES),
    (b"/rustc/", CARGO, NO_CRATES),
    (b"RUST_BACKTRACE", CARGO, NO_CRATES),
    (b"MEI\x0c\x0b\x0a\x0b\x0e", PYPI, "PyInstaller has bundled Python packages into the program"),
    (b"com.oracle.svm.core", MAVEN, "GraalVM has compiled Java libraries into the program"),
    (b"fce680ab2cc467b6e072b8b5df1996b2:1", NPM, "the program is a single executable application of Node.js"),
];
const NO_MODULES: &str = "the Go program does not list its modules";
const NO_CRATES: &str = "the Rust program does not list its crates, as one from `cargo auditable` does";
/// The bytes that are kept between two pieces of a program. No mark is longer.
const OVERLAP_BYTES: usize = 40;

/// A file that is not opened, by its first bytes or its name.
pub(super) fn archive(head: &[u8], name: &str, place: &str) -> Option<Unidentified> {
    let format = FORMATS.iter().find(|(start, _)| head.starts_with(start)).map(|(_, format)| *format);
    let has_ending = name.rsplit_once('.').is_some_and(|(_, ending)| ENDINGS.contains(&ending));
    let format = format.or(has_ending.then_some("named like an archive")).filter(|_| !is_compressed_text(name))?;
    Some(Unidentified::unread(place, &format!("it is {format}, and that format is not searched"), ANY))
}

pub(super) fn is_compressed_text(path: &str) -> bool {
    TEXT_DIRECTORIES.iter().any(|directory| path.starts_with(directory))
}

/// A program that is searched for [`MARKS`] while it is read.
pub(super) struct Marked<R> {
    program: R,
    kept: Vec<u8>,
    found: BTreeSet<(Ecosystems, &'static str)>,
}

impl<R> Marked<R> {
    pub(super) const fn new(program: R) -> Self {
        Self { program, kept: Vec::new(), found: BTreeSet::new() }
    }

    /// What the program has built in, apart from the ecosystems whose packages it lists.
    pub(super) fn finish(self, head: &[u8], listed: &[Ecosystems]) -> Vec<Unidentified> {
        let unlisted = self.found.into_iter().filter(|(ecosystems, _)| !listed.contains(ecosystems));
        let packed = memmem::find(head, b"UPX!").map(|_| Unidentified::unread("", "the program is compressed with UPX", ANY));
        unlisted.map(|(ecosystems, reason)| Unidentified::new("", reason, ecosystems, Known::Nothing)).chain(packed).collect()
    }
}

impl<R: Read> Read for Marked<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let count = self.program.read(into)?;
        self.kept.extend_from_slice(&into[..count]);
        let marks = MARKS.iter().filter(|(mark, ..)| memmem::find(&self.kept, mark).is_some());
        self.found.extend(marks.map(|(_, ecosystems, reason)| (*ecosystems, *reason)));
        self.kept.drain(..self.kept.len().saturating_sub(OVERLAP_BYTES));
        Ok(count)
    }
}
