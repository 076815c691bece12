//! Reads which compilers made the machine code in a wheel. Each leaves its name and version in the section `.comment`.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Read as _};
use std::path::Path;

/// Text that is part of a compiler's name.
const MARKS: [&str; 3] = ["GCC: (", "clang version ", "rustc version "];
/// Longest name of a compiler.
const NAME_BYTES_MAX: u64 = 256;
/// Most bytes of one wheel that are searched, and most names that are kept.
const BYTES_MAX: u64 = 4 << 30;
const NAMES_MAX: usize = 256;

/// A compiler that the published wheel names and the rebuilt one does not.
pub(super) fn lacking(published: &Path, rebuilt: &Path) -> io::Result<Option<String>> {
    let (published, rebuilt) = (named(File::open(published)?), named(File::open(rebuilt)?));
    Ok(published.difference(&rebuilt).next().cloned())
}

/// Skips what cannot be read: the comparison reports that.
fn named(wheel: File) -> BTreeSet<String> {
    let (mut names, mut left) = (BTreeSet::new(), BYTES_MAX);
    let Ok(mut zip) = zip::ZipArchive::new(BufReader::new(wheel)) else { return names };
    for at in 0..zip.len() {
        let Ok(member) = zip.by_index(at) else { continue };
        let mut content = BufReader::new(member.take(left));
        let is_elf = content.fill_buf().is_ok_and(|head| head.starts_with(b"\x7fELF"));
        let mut text = Vec::new();
        while is_elf && names.len() < NAMES_MAX && (&mut content).take(NAME_BYTES_MAX).read_until(0, &mut text).is_ok_and(|read| read > 0) {
            names.extend(compiler(&text));
            text.clear();
        }
        left = content.get_ref().limit();
    }
    names
}

/// The name at the end of a text with a final NUL. The bytes before it can be those of another section.
fn compiler(text: &[u8]) -> Option<String> {
    let text = String::from_utf8_lossy(text.strip_suffix(b"\0").filter(|text| !text.is_empty())?);
    let start = MARKS.iter().find_map(|mark| text.find(mark))?;
    Some(text[start..].to_owned())
}
