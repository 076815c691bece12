//! Finds the changelog entry of a binary-only rebuild: one that Debian made without a new source. Its version ends in `+b1`,
//! `+b2` and so on.
//!
//! Debian's builders add this entry before the build, and the version comes from it. No source package has it, but the
//! published package does.

use std::fs::File;
use std::io::{self, BufReader, Read};
use std::path::Path;

use flate2::read::MultiGzDecoder;
use quorate_inspect::tarball::{self, UnpackError};

use crate::debian_archive::index::Binary;

/// Longest entry, in bytes. Debian's own have about 300.
const ENTRY_BYTES_MAX: usize = 4096;
/// Most members that are searched for the packed files. A package has three.
const MEMBERS_MAX: usize = 8;
/// What a package begins with, and the length of the header before each member.
const MAGIC: &[u8; 8] = b"!<arch>\n";
const HEADER_BYTES: usize = 60;

/// The changelog entry of a binary-only rebuild.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The version that it sets.
    pub version: String,
    /// Its text, with the empty line after it.
    pub text: String,
    /// Where the text comes from.
    pub origin: Origin,
}

/// Where the text of an entry comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// The published package.
    Published,
    /// The node wrote it, because the published package has no changelog of its own. The time is that of its newest file.
    Written,
}

/// The version that the entry of a binary-only rebuild sets. `None` if the package was built from its source as it is.
///
/// A binary package can have another version than its source, but both get the same number.
pub fn version(binary: &Binary) -> Option<String> {
    let (_, number) = binary.version.rsplit_once("+b")?;
    let is_number = !number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit());
    let ending = format!("+b{number}");
    (is_number && !binary.source_version.ends_with(&ending)).then(|| format!("{}{ending}", binary.source_version))
}

/// Reads the entry from the published package `deb`, or writes one. `None` for packages that are no binary-only rebuild.
pub fn entry(deb: &Path, binary: &Binary) -> Result<Option<Entry>, UnpackError> {
    let Some(version) = version(binary) else { return Ok(None) };
    let folder = format!("usr/share/doc/{}", binary.package);
    // Packages without a Debian revision have `changelog` only. Older helpers did not make a file for each architecture.
    let names = ["changelog.Debian", "changelog"].map(|name| [format!("{name}.{}.gz", binary.architecture), format!("{name}.gz")]);
    let names: Vec<_> = names.iter().flatten().map(|name| format!("{folder}/{name}")).collect();
    let (mut newest, mut found) = (0, None);
    tarball::walk_tar(data(deb)?, tarball::Limits::default(), |member| {
        newest = newest.max(member.header().mtime().unwrap_or(0));
        let path = member.path()?.into_owned();
        let is_changelog = names.iter().any(|name| Path::new(name) == path.strip_prefix("./").unwrap_or(&path));
        if found.is_none() && is_changelog && member.header().entry_type().is_file() {
            let mut text = Vec::new();
            MultiGzDecoder::new(member).take(ENTRY_BYTES_MAX as u64).read_to_end(&mut text)?;
            found = first_entry(&String::from_utf8_lossy(&text), &binary.source, &version);
        }
        Ok(())
    })?;
    let (text, origin) = match found {
        Some(text) => (text, Origin::Published),
        None => (written(binary, &version, newest), Origin::Written),
    };
    Ok(Some(Entry { version, text, origin }))
}

/// Opens the packed files of a package, which is a Unix archive.
fn data(deb: &Path) -> io::Result<Box<dyn Read>> {
    let unreadable = || io::Error::new(io::ErrorKind::InvalidData, "the published package cannot be read");
    let mut file = BufReader::new(File::open(deb)?);
    let mut magic = [0; MAGIC.len()];
    file.read_exact(&mut magic)?;
    for _ in 0..MEMBERS_MAX {
        let mut header = [0; HEADER_BYTES];
        file.read_exact(&mut header)?;
        let field = |range: std::ops::Range<usize>| std::str::from_utf8(&header[range]).map(str::trim_end).map_err(|_| unreadable());
        let size: u32 = field(48..58)?.parse().map_err(|_| unreadable())?;
        match field(0..16)?.trim_end_matches('/') {
            "data.tar" => return Ok(Box::new(file.take(size.into()))),
            "data.tar.gz" => return Ok(Box::new(MultiGzDecoder::new(file.take(size.into())))),
            "data.tar.xz" => return Ok(Box::new(tarball::xz(file.take(size.into())))),
            // Members begin at even places.
            _ => file.seek_relative(i64::from(size) + i64::from(size % 2))?,
        }
    }
    Err(unreadable())
}

/// Takes the first entry of a changelog if it is that of a binary-only rebuild, and has the usual form. A stranger wrote the
/// text, and the build reads it.
pub fn first_entry(changelog: &str, source: &str, version: &str) -> Option<String> {
    let mut lines = changelog.split_inclusive('\n');
    let head = lines.next().filter(|line| line.starts_with(&format!("{source} ({version}) ")) && line.contains("binary-only=yes"))?;
    let mut text = head.to_owned();
    for line in lines {
        text.push_str(line);
        if line.starts_with(" -- ") {
            let is_plain = line.ends_with('\n') && !text.contains(|c: char| c.is_control() && c != '\n');
            return is_plain.then(|| text + "\n");
        }
        if !line.trim().is_empty() && !line.starts_with("  ") {
            return None;
        }
    }
    None
}

fn written(binary: &Binary, version: &str, newest: u64) -> String {
    let newest = i64::try_from(newest).ok().and_then(|seconds| jiff::Timestamp::from_second(seconds).ok()).unwrap_or_default();
    format!(
        "{} ({version}) sid; urgency=low, binary-only=yes\n\n  * Binary-only non-maintainer upload for {}; no source changes.\n\n -- Build Daemon <buildd@localhost>  {}\n\n",
        binary.source,
        binary.architecture,
        newest.strftime("%a, %d %b %Y %H:%M:%S +0000")
    )
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use std::io::Write as _;

    use quorate_proto::Digest;

    use super::*;

    const ENTRY: &str = "src (1:2.0-3+b1) sid; urgency=low, binary-only=yes\n\n  * Rebuild on buildd\n\n -- all / amd64 Build Daemon (x) <buildd@d.example>  Sun, 05 Sep 2021 16:01:18 +0000\n\n";

    fn binary(version: &str, source_version: &str) -> Binary {
        Binary {
            package: "demo".to_owned(),
            version: version.to_owned(),
            architecture: "amd64".to_owned(),
            source: "src".to_owned(),
            source_version: source_version.to_owned(),
            path: String::new(),
            size_bytes: 0,
            digest: Digest::of(b""),
        }
    }

    /// A package with this file, which is compressed, and a newer one.
    fn package(name: &str, changelog: &str) -> tempfile::NamedTempFile {
        let mut packed = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::best());
        packed.write_all(changelog.as_bytes()).unwrap();
        let mut tar = tar::Builder::new(Vec::new());
        for (path, time, content) in [(name, 5, packed.finish().unwrap()), ("./usr/bin/demo", 1_630_857_678, Vec::new())] {
            let mut header = tar::Header::new_gnu();
            header.set_size(content.len() as u64);
            header.set_mtime(time);
            tar.append_data(&mut header, path, content.as_slice()).unwrap();
        }
        let data = tar.into_inner().unwrap();
        let mut deb = tempfile::NamedTempFile::new().unwrap();
        deb.write_all(MAGIC).unwrap();
        for (member, content) in [("debian-binary", &b"2.0"[..]), ("data.tar", &data)] {
            writeln!(deb, "{member:<16}{:<12}{:<6}{:<6}{:<8}{:<10}`", 0, 0, 0, 100_644, content.len()).unwrap();
            deb.write_all(content).unwrap();
            deb.write_all(&b"\n"[..content.len() % 2]).unwrap();
        }
        deb
    }

    #[test]
    fn a_binary_only_rebuild_is_known_by_its_version() {
        for (own, source, expected) in [
            ("1:2.0-3+b1", "1:2.0-3", Some("1:2.0-3+b1")),
            ("4:12.2.0-3+b12", "1.203", Some("1.203+b12")),
            ("2.0-3", "2.0-3", None),
            ("2.0-3+b1", "2.0-3+b1", None),
            ("2.0-3+beta", "2.0-3", None),
            ("2.0-3+b", "2.0-3", None),
        ] {
            assert_eq!(version(&binary(own, source)).as_deref(), expected, "{own} {source}");
        }
    }

    #[test]
    fn the_entry_comes_from_the_published_package() {
        let about = binary("1:2.0-3+b1", "1:2.0-3");
        for name in ["changelog.Debian.amd64.gz", "changelog.Debian.gz", "changelog.gz"] {
            let deb = package(&format!("./usr/share/doc/demo/{name}"), &format!("{ENTRY}src (1:2.0-3) unstable; urgency=low\n"));
            let entry = entry(deb.path(), &about).unwrap().unwrap();
            assert_eq!((entry.text.as_str(), entry.origin), (ENTRY, Origin::Published));
        }
        assert_eq!(entry(Path::new("/nonexistent"), &binary("2.0-3", "2.0-3")).unwrap(), None);
        let cut = package("./usr/share/doc/demo/changelog.gz", "");
        cut.as_file().set_len(100).unwrap();
        assert!(entry(cut.path(), &about).is_err());
    }

    #[test]
    fn a_package_without_a_changelog_gets_an_entry_with_the_time_of_its_newest_file() {
        let deb = package("./usr/share/doc/other/changelog.gz", ENTRY);
        let entry = entry(deb.path(), &binary("1:2.0-3+b1", "1:2.0-3")).unwrap().unwrap();
        assert_eq!(entry.origin, Origin::Written);
        assert!(entry.text.ends_with("  Sun, 05 Sep 2021 16:01:18 +0000\n\n"), "{}", entry.text);
        assert_eq!(first_entry(&entry.text, "src", "1:2.0-3+b1"), Some(entry.text));
    }

    #[test]
    fn an_entry_of_another_form_or_version_is_not_taken() {
        for (from, to) in [
            ("+b1", "+b2"),
            ("src ", "other "),
            ("binary-only=yes", "binary-only=no"),
            ("  * Rebuild", "Rebuild"),
            ("Rebuild", "\u{1b}[31m"),
            (" -- ", "  "),
        ] {
            assert_eq!(first_entry(&ENTRY.replace(from, to), "src", "1:2.0-3+b1"), None, "{to}");
        }
    }
}
