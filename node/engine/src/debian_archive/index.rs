//! Reads the indexes of a Debian archive (`Packages`, `Sources`) and the `.dsc` file of a source package.
//!
//! The bytes may be hostile, so every size is limited.

use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, Read as _};
use std::path::Path;

use flate2::bufread::MultiGzDecoder;
use quorate_inspect::tarball;
use quorate_proto::Digest;
use quorate_registries::apt::{Paragraph, fields, paragraphs, value};

/// Largest index after decompression, in bytes.
const INDEX_BYTES_MAX: u64 = 1 << 30;
/// Longest paragraph of an index, in bytes. The longest one seen has about 300 KiB.
const PARAGRAPH_BYTES_MAX: usize = 8 << 20;
/// Most packages in an index. Debian's largest has about 70,000.
const ENTRIES_MAX: usize = 1_000_000;
/// Most files in a source package.
const FILES_MAX: usize = 64;
/// Longest name, version or path, in bytes.
const WORD_BYTES_MAX: usize = 1024;

/// A binary package in a `Packages` index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Binary {
    /// Its name.
    pub package: String,
    /// Its version.
    pub version: String,
    /// `all`, or the architecture that it is for.
    pub architecture: String,
    /// The source package that builds it.
    pub source: String,
    /// The version of the source package, which can differ.
    pub source_version: String,
    /// The path of its file in the archive.
    pub path: String,
    /// The file's size.
    pub size_bytes: u64,
    /// The file's SHA-256.
    pub digest: Digest,
}

/// A file of a source package.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SourceFile {
    /// Its name.
    pub name: String,
    /// Its size.
    pub size_bytes: u64,
    /// Its SHA-256.
    pub digest: Digest,
}

/// A source package, from a `Sources` index or from its `.dsc` file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SourcePackage {
    /// Its name.
    pub source: String,
    /// Its version.
    pub version: String,
    /// Its folder in the archive; empty if it was read from a `.dsc`.
    pub directory: String,
    /// Its files.
    pub files: Vec<SourceFile>,
    /// The architectures of its binary packages.
    pub architectures: Vec<String>,
    /// Its build dependencies, by field name.
    pub requires: BTreeMap<String, String>,
}

/// Reads the packages of a `Packages.xz` file. Skips entries that cannot be read.
pub fn binaries(path: &Path) -> io::Result<Vec<Binary>> {
    binaries_in(open(path)?)
}

/// Reads the packages of an uncompressed index. Skips entries that cannot be read.
pub fn binaries_in(text: impl BufRead) -> io::Result<Vec<Binary>> {
    read(text, |_| Ok(()))
}

/// Reads all packages of an uncompressed index. One unreadable entry makes the whole index an error: the caller must
/// not miss a package.
pub fn all_in(text: impl BufRead) -> io::Result<Vec<Binary>> {
    read(text, |number| Err(io::Error::other(format!("entry {number} of the index cannot be read"))))
}

/// Decompresses an index. The ending of its name tells the format.
pub fn unpacked<'a>(packed: impl BufRead + 'a, name: &str) -> Box<dyn BufRead + 'a> {
    const BUFFER_BYTES: usize = 64 << 10;
    match name.rsplit_once('.').map(|(_, ending)| ending) {
        Some("xz") => Box::new(BufReader::with_capacity(BUFFER_BYTES, tarball::xz(packed))),
        Some("gz") => Box::new(BufReader::with_capacity(BUFFER_BYTES, MultiGzDecoder::new(packed))),
        _ => Box::new(packed),
    }
}

fn read(text: impl BufRead, unreadable: impl Fn(usize) -> io::Result<()>) -> io::Result<Vec<Binary>> {
    let (mut all, mut number) = (Vec::new(), 0);
    scan(text, |paragraph| {
        number += 1;
        match binary(paragraph) {
            Some(binary) => all.push(binary),
            None => unreadable(number)?,
        }
        if all.len() > ENTRIES_MAX { Err(io::Error::other(format!("the index has more than {ENTRIES_MAX} packages"))) } else { Ok(()) }
    })?;
    Ok(all)
}

/// Finds one source package in a `Sources.xz` file.
pub fn source(path: &Path, name: &str, version: &str) -> io::Result<Option<SourcePackage>> {
    let first = format!("Package: {name}\n");
    let mut found = None;
    scan(open(path)?, |paragraph| {
        // Compare the first line before parsing, because an index has tens of thousands of paragraphs.
        if found.is_none() && paragraph.starts_with(first.as_bytes()) {
            let text = String::from_utf8_lossy(paragraph);
            found = paragraphs(&text).first().and_then(|fields| source_package(fields, "Package")).filter(|found| found.version == version);
        }
        Ok(())
    })?;
    Ok(found)
}

/// Reads a `.dsc` file. Its signature is not checked, because the signed index already has its digest.
pub fn dsc(bytes: &[u8]) -> Option<SourcePackage> {
    let text = String::from_utf8_lossy(bytes);
    paragraphs(&text).iter().find_map(|fields| source_package(fields, "Source"))
}

fn open(path: &Path) -> io::Result<impl BufRead> {
    Ok(unpacked(BufReader::new(std::fs::File::open(path)?), "index.xz"))
}

/// Calls `each` for every paragraph. Never holds the whole index in memory, which can be 1 GiB.
fn scan(mut text: impl BufRead, mut each: impl FnMut(&[u8]) -> io::Result<()>) -> io::Result<()> {
    let (mut paragraph, mut total) = (Vec::new(), 0);
    loop {
        let before = paragraph.len();
        // Read one byte more than allowed, so that a longer paragraph is noticed.
        let left = (PARAGRAPH_BYTES_MAX + 1 - before) as u64;
        let count = text.by_ref().take(left).read_until(b'\n', &mut paragraph)?;
        total += count as u64;
        if total > INDEX_BYTES_MAX {
            return Err(io::Error::other(format!("the index has more than {INDEX_BYTES_MAX} bytes")));
        }
        if paragraph.len() > PARAGRAPH_BYTES_MAX {
            return Err(io::Error::other(format!("the index has a paragraph of more than {PARAGRAPH_BYTES_MAX} bytes")));
        }
        let is_end = count == 0;
        if is_end || paragraph[before..].trim_ascii().is_empty() {
            if before > 0 {
                each(&paragraph[..before])?;
            }
            paragraph.clear();
        }
        if is_end {
            return Ok(());
        }
    }
}

/// Reads only the fields that are needed. Most of an index is descriptions.
fn binary(paragraph: &[u8]) -> Option<Binary> {
    const NAMES: [&str; 7] = ["Package", "Version", "Architecture", "Source", "Filename", "Size", "SHA256"];
    // The strict check is much faster than the lossy one.
    let text = str::from_utf8(paragraph).map_or_else(|_| String::from_utf8_lossy(paragraph), Into::into);
    let is_word = |text: &String| text.len() <= WORD_BYTES_MAX && !text.contains(char::REPLACEMENT_CHARACTER);
    let [package, version, architecture, source, path, size, digest] = fields(&text, NAMES).map(|text| text.filter(is_word));
    let (package, version) = (package?, version?);
    let (source, source_version) = match source.as_deref().map(|text| text.split_once(" (")) {
        None => (package.clone(), version.clone()),
        Some(None) => (source.unwrap_or_default(), version.clone()),
        Some(Some((source, version))) => (source.to_owned(), version.trim_end_matches(')').to_owned()),
    };
    Some(Binary {
        package,
        version,
        architecture: architecture?,
        source,
        source_version,
        path: path.filter(|path| is_plain_path(path))?,
        size_bytes: size?.parse().ok()?,
        digest: Digest::from_hex(&digest?).ok()?,
    })
}

fn source_package(fields: &Paragraph, name: &str) -> Option<SourcePackage> {
    let word = |name: &str| value(fields, name).filter(|text| text.len() <= WORD_BYTES_MAX);
    let lines = value(fields, "Checksums-Sha256")?.lines().filter(|line| !line.trim().is_empty());
    let files: Option<Vec<_>> = lines.take(FILES_MAX + 1).map(source_file).collect();
    let requires = fields.iter().filter(|(name, _)| name.starts_with("Build-")).map(|(name, value)| (name.clone(), value.clone()));
    Some(SourcePackage {
        source: word(name).filter(|name| is_name(name))?.to_owned(),
        version: word("Version").filter(|version| is_version(version))?.to_owned(),
        directory: word("Directory").unwrap_or_default().to_owned(),
        files: files.filter(|files| files.len() <= FILES_MAX)?,
        architectures: value(fields, "Architecture").unwrap_or_default().split_whitespace().map(str::to_owned).collect(),
        requires: requires.collect(),
    })
}

fn source_file(line: &str) -> Option<SourceFile> {
    let words: Vec<_> = line.split_whitespace().collect();
    let [digest, size, name] = words[..] else { return None };
    let name = Some(name).filter(|name| is_plain_path(name) && !name.contains('/'))?;
    Some(SourceFile { name: name.to_owned(), size_bytes: size.parse().ok()?, digest: Digest::from_hex(digest).ok()? })
}

/// Whether a path is relative and stays inside its folder.
fn is_plain_path(path: &str) -> bool {
    let plain = |c: char| c.is_ascii_alphanumeric() || "+-._~:/%=@,".contains(c);
    path.chars().all(plain) && path.split('/').all(|part| !part.is_empty() && part != "." && part != "..")
}

/// Whether Debian allows this package name.
pub fn is_name(name: &str) -> bool {
    let plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || "+-.".contains(c);
    name.starts_with(|c: char| c.is_ascii_alphanumeric()) && name.chars().all(plain)
}

/// Whether Debian allows this version.
pub fn is_version(version: &str) -> bool {
    version.starts_with(|c: char| c.is_ascii_digit()) && version.chars().all(|c| c.is_ascii_alphanumeric() || "+-.~:".contains(c))
}

impl SourcePackage {
    /// Its `.dsc` file.
    pub fn dsc(&self) -> Option<&SourceFile> {
        self.files.iter().find(|file| Path::new(&file.name).extension().is_some_and(|extension| extension == "dsc"))
    }

    /// The folder name that Debian's builders use for the unpacked source.
    pub fn folder(&self) -> String {
        let version = self.version.split_once(':').map_or(self.version.as_str(), |(_, version)| version);
        let upstream = version.rsplit_once('-').map_or(version, |(upstream, _)| upstream);
        format!("{}-{upstream}", self.source)
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn scanned(text: &str) -> Vec<Binary> {
        let mut all = Vec::new();
        scan(text.as_bytes(), |paragraph| {
            all.extend(binary(paragraph));
            Ok(())
        })
        .unwrap();
        all
    }

    #[test]
    fn an_index_names_the_file_and_the_source_of_each_package() {
        let hex = Digest::of(b"x").to_hex();
        let stanza = |more: &str, path: &str| {
            format!(
                "Package: a\n{more}Version: 1:2-3\nDescription: x\n Size: 9\nArchitecture: all\nFilename: {path}\nSize: 12\nSHA256: {hex}\n\n"
            )
        };
        let text = stanza("", "pool/main/a/a_2-3_all.deb")
            + "\n"
            + &stanza("Source: b (2-4)\n", "pool/b.deb")
            + &stanza("Source: c\n", "pool/c.deb")
            + &stanza("", "pool/../../etc/passwd")
            + "Package: broken\n";
        let sources: Vec<_> = scanned(&text).into_iter().map(|binary| (binary.source, binary.source_version, binary.size_bytes)).collect();
        let expected = [("a", "1:2-3", 12), ("b", "2-4", 12), ("c", "1:2-3", 12)];
        assert_eq!(sources, expected.map(|(source, version, size)| (source.to_owned(), version.to_owned(), size)));
    }

    #[test]
    fn a_paragraph_without_end_is_refused_before_memory_runs_out() {
        let text = "Package: a\n".to_owned() + &"X: y\n".repeat(PARAGRAPH_BYTES_MAX / 5 + 1);
        assert!(scan(text.as_bytes(), |_| Ok(())).is_err());
        assert!(scan("x".repeat(PARAGRAPH_BYTES_MAX + 2).as_bytes(), |_| Ok(())).is_err());
    }

    #[test]
    fn a_signed_dsc_names_its_package_and_requirements() {
        let hex = Digest::of(b"").to_hex();
        let text = format!(
            "-----BEGIN PGP SIGNED MESSAGE-----\nHash: SHA512\n\nFormat: 3.0 (native)\nSource: kernel-wedge\nArchitecture: all\nVersion: 1:2.106~deb12u1-4\nBuild-Depends: debhelper (>= 9),\n x\nChecksums-Sha256:\n {hex} 10 kernel-wedge_2.106.tar.xz\n\n-----BEGIN PGP SIGNATURE-----\n"
        );
        let found = dsc(text.as_bytes()).unwrap();
        assert_eq!(
            (found.folder().as_str(), found.requires["Build-Depends"].as_str()),
            ("kernel-wedge-2.106~deb12u1", "debhelper (>= 9),\nx")
        );
        for (from, to) in [("kernel-wedge\nA", "../x\nA"), ("1:2.106", "$(id)"), ("kernel-wedge_2.106.tar.xz", "../../x")] {
            assert_eq!(dsc(text.replace(from, to).as_bytes()), None, "{to}");
        }
    }

    #[test]
    fn compression_follows_the_file_name_and_a_partial_index_is_refused() {
        use std::io::Write as _;
        let stanza =
            format!("Package: a\nVersion: 1\nArchitecture: all\nFilename: pool/a.deb\nSize: 12\nSHA256: {}\n\n", Digest::of(b"x").to_hex());
        let mut gz = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        gz.write_all(stanza.as_bytes()).unwrap();
        assert_eq!(all_in(unpacked(&gz.finish().unwrap()[..], "Packages.gz")).unwrap(), scanned(&stanza));
        assert_eq!(all_in(unpacked(stanza.as_bytes(), "Packages")).unwrap().len(), 1);
        assert!(["Packages.xz", "Packages.gz"].iter().all(|name| all_in(unpacked(stanza.as_bytes(), name)).is_err()));
        for broken in ["SHA256", "Size", "Filename", "Version"] {
            let text = stanza.clone() + &stanza.replace(broken, "X");
            assert!(all_in(text.as_bytes()).unwrap_err().to_string().contains("entry 2"));
            assert_eq!(binaries_in(text.as_bytes()).unwrap().len(), 1);
        }
    }

    proptest::proptest! {
        #[test]
        fn no_bytes_make_a_reader_panic(bytes in proptest::collection::vec(proptest::prelude::any::<u8>(), 0..400), text in "(Package|SHA256|Source|Checksums-Sha256|Filename|-)(: | |\\n)[a-z0-9 ./\\n:()]{0,200}") {
            for bytes in [bytes.as_slice(), text.as_bytes()] {
                let _ = dsc(bytes);
                let _ = crate::debian_archive::release::ReleaseFile::parse(&String::from_utf8_lossy(bytes));
                let _ = scan(bytes, |paragraph| { let _ = binary(paragraph); Ok(()) });
            }
        }
    }
}
