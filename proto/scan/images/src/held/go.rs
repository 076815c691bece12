//! Finds the list of modules in a Go program while its bytes pass by.

use std::io::{self, Read};

use memchr::memmem;
use quorate_proto::Purl;

use super::Holding;
use super::unidentified::{GO, Known, Unidentified};

/// The bytes before the lines that `go version -m` prints.
pub const START: &[u8] = b"\x30\x77\xaf\x0c\x92\x74\x08\x02\x41\xe1\xc1\x07\xe6\xd6\x18\xe6path\t";
/// The bytes after them.
pub const END: &[u8] = b"\xf9\x32\x43\x31\x86\x18\x20\x72\x00\x82\x42\x10\x41\x16\xd8\xf2";
/// Most bytes between the two.
pub const LINES_BYTES_MAX: usize = 1 << 20;

/// Begins the header after which a program of Go 1.18 or later names its release of Go, in a text with one byte of length.
pub(super) const HEADER: &[u8] = b"\xff Go buildinf:";
const HEADER_BYTES: usize = 32;
/// The bytes that are kept between two pieces. They have room for the header and that text.
const OVERLAP_BYTES: usize = HEADER_BYTES + 128;

/// The search in one program. A program that embeds others has several lists.
#[derive(Default)]
pub(super) struct Search {
    /// The bytes since the start of a list, or else the last ones, in which a start or a header may begin.
    kept: Vec<u8>,
    /// How many of them were searched for lists.
    done: usize,
    pub(super) found: Vec<Holding>,
    /// The modules without a version.
    pub(super) unidentified: Vec<Unidentified>,
    /// Whether a list was found that names all modules of its program.
    pub(super) has_list: bool,
}

/// A program that is searched while it is read.
struct Watched<'s, R>(R, &'s mut Search);

impl<R: Read> Read for Watched<'_, R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        self.0.read(into).inspect(|count| self.1.feed(&into[..*count]))
    }
}

impl Search {
    pub(super) fn watching(&mut self, program: impl Read) -> impl Read {
        Watched(program, self)
    }

    fn feed(&mut self, bytes: &[u8]) {
        self.kept.extend_from_slice(bytes);
        for release in memmem::find_iter(&self.kept, HEADER).filter_map(|at| standard_library(self.kept.get(at + HEADER_BYTES..)?)) {
            if !self.found.contains(&release) {
                self.found.push(release);
            }
        }
        let mut done = self.done;
        while let Some(start) = memmem::find(&self.kept[done..], START).map(|at| done + at) {
            let rest = &self.kept[start + START.len()..];
            // A tool that reads Go programs has these bytes too, and no text after them.
            match (memmem::find(rest, END), memchr::memchr(0, rest)) {
                (Some(end), zero) if zero.is_none_or(|zero| zero > end) => {
                    let lines = String::from_utf8_lossy(&rest[..end]).into_owned();
                    self.add_modules(&lines);
                }
                // The end has a zero too, and may not be whole yet.
                (_, Some(zero)) if rest.len() - zero >= END.len() => {}
                _ if rest.len() > LINES_BYTES_MAX => {
                    self.found.push(Holding::NotRead("its list of modules has more than 1 MiB".to_owned()));
                }
                _ => return self.keep_from(start),
            }
            done = start + START.len();
        }
        self.keep_from(done.max(self.kept.len().saturating_sub(START.len() - 1)));
    }

    /// Forgets the bytes before the place where the search for lists goes on, apart from the overlap.
    fn keep_from(&mut self, place: usize) {
        self.done = place.min(OVERLAP_BYTES);
        self.kept.drain(..place - self.done);
    }

    /// Adds the modules of one list, whose first line is the path of the main package.
    fn add_modules(&mut self, lines: &str) {
        let modules = modules(lines);
        // Go's own tools and single files need no module. Any other program without one was built in GOPATH mode.
        self.has_list |= !modules.is_empty() || lines.starts_with("cmd/") || lines.starts_with("command-line-arguments\n");
        for (path, version) in modules {
            if let Some(release) = version.and_then(|version| Purl::of("golang", path, Some(version)).ok()) {
                self.found.push(Holding::Release(release));
            } else {
                let reason = "the module was built from a directory, so the program does not record its version";
                self.unidentified.push(Unidentified::new("", reason, GO, Known::package("golang", path)));
            }
        }
    }
}

/// The standard library of the release that the bytes after a header name.
fn standard_library(bytes: &[u8]) -> Option<Holding> {
    let (length, rest) = bytes.split_first()?;
    let name = std::str::from_utf8(rest.get(..usize::from(*length))?).ok()?;
    quorate_lockfile::go_standard_library(name).map(Holding::Release)
}

/// The path and version of each module. A line `=>` replaces the module before it, or only its version if it names a directory.
fn modules(text: &str) -> Vec<(&str, Option<&str>)> {
    let mut all = Vec::new();
    for line in text.lines() {
        let mut fields = line.split('\t');
        let (Some(kind @ ("mod" | "dep" | "=>")), Some(path)) = (fields.next(), fields.next()) else { continue };
        let version = fields.next().filter(|version| version.starts_with('v'));
        let replaced = if kind == "=>" { all.pop() } else { None };
        all.push(match replaced {
            Some((original, _)) if version.is_none() => (original, None),
            _ => (path, version),
        });
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_list_is_found_however_the_program_is_cut_into_pieces() {
        let lines = "app\nmod\tapp\t(devel)\t\ndep\ta.example/a\tv1.0.0\th1:\ndep\tb.example/b\tv1.0.0\n=>\tc.example/c\tv2.0.0\th1:\n";
        let header = [HEADER, &[0; 18], b"\x08go1.22.3"].concat();
        let program = [b"\x7fELF", START, b"\0code", &header, START, lines.as_bytes(), END, b"\0more"].concat();
        for size in 1..=program.len() {
            let mut search = Search::default();
            program.chunks(size).for_each(|piece| search.feed(piece));
            let expected = ["pkg:golang/stdlib@v1.22.3", "pkg:golang/a.example/a@v1.0.0", "pkg:golang/c.example/c@v2.0.0"];
            assert_eq!(search.found, expected.map(|text| Holding::Release(text.parse().expect("valid"))), "{size}");
        }
    }
}
