//! Reads the text of a suite's release file. The caller has checked its signature. Pure.

use std::collections::BTreeMap;

use quorate_proto::{Digest, Timestamp};
use quorate_registries::apt;
use quorate_registries::http::date::rfc2822;

/// Most files in a release file. Debian's own have about 5,000.
const FILES_MAX: usize = 100_000;
/// Largest package index to download, compressed and uncompressed, in bytes.
const PACKED_BYTES_MAX: u64 = 128 << 20;
const PLAIN_BYTES_MAX: u64 = 512 << 20;

/// The release file of a suite.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReleaseFile {
    /// When the archive made it.
    pub date: Timestamp,
    /// When it expires.
    pub valid_until: Option<Timestamp>,
    /// Whether the archive also serves indexes by digest.
    pub has_hashes: bool,
    files: BTreeMap<String, (Digest, u64)>,
}

/// A file that the release file lists.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Named {
    /// Its name without the folder.
    pub name: String,
    /// Its SHA-256.
    pub digest: Digest,
    /// Its size.
    pub size_bytes: u64,
}

impl ReleaseFile {
    /// Reads the signed text.
    pub fn parse(text: &str) -> Result<Self, String> {
        let paragraphs = apt::paragraphs(text);
        let [paragraph] = paragraphs.as_slice() else {
            return Err(format!("the release file has {} paragraphs instead of one", paragraphs.len()));
        };
        let time = |name| apt::value(paragraph, name).map(|text| rfc2822(text).ok_or_else(|| format!("{name} is not a valid date")));
        let date = time("Date").ok_or("the release file has no Date")??;
        let list = apt::value(paragraph, "SHA256").ok_or("the release file has no SHA256 list")?;
        let mut files = BTreeMap::new();
        for line in list.lines().filter(|line| !line.is_empty()) {
            let words: Vec<_> = line.split_whitespace().collect();
            let [digest, size, name] = words.as_slice() else {
                return Err("the SHA256 list has an invalid line".to_owned());
            };
            let digest = Digest::from_hex(digest).map_err(|_| "the SHA256 list has an invalid digest")?;
            files.insert((*name).to_owned(), (digest, size.parse().map_err(|_| "the SHA256 list has an invalid size")?));
            if files.len() > FILES_MAX {
                return Err(format!("the release file lists more than {FILES_MAX} files"));
            }
        }
        let has_hashes = apt::value(paragraph, "Acquire-By-Hash").is_some_and(|value| value == "yes");
        Ok(Self { date, valid_until: time("Valid-Until").transpose()?, has_hashes, files })
    }

    /// The SHA-256 of an index.
    pub fn digest(&self, name: &str) -> Option<Digest> {
        self.files.get(name).map(|(digest, _)| *digest)
    }

    /// The smallest supported form of the `Packages` index in a folder.
    pub fn packages(&self, folder: &str) -> Option<Named> {
        ["Packages.xz", "Packages.gz", "Packages"].into_iter().find_map(|name| {
            let (digest, size_bytes) = *self.files.get(&format!("{folder}/{name}"))?;
            let limit = if name == "Packages" { PLAIN_BYTES_MAX } else { PACKED_BYTES_MAX };
            (size_bytes <= limit).then(|| Named { name: name.to_owned(), digest, size_bytes })
        })
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_release_names_its_indexes_by_digest_and_size() {
        let hex = Digest::of(b"x").to_hex();
        let text = format!(
            "Suite: s\nDate: Sat, 11 Oct 2025 09:00:00 UTC\nAcquire-By-Hash: yes\nMD5Sum:\n 00 1 main/source/Sources.xz\nSHA256:\n {hex} 12 main/binary-amd64/Packages.gz\n {hex} 99 main/binary-amd64/Packages\n"
        );
        let release = ReleaseFile::parse(&text).unwrap();
        let named = release.packages("main/binary-amd64").unwrap();
        assert_eq!((named.name.as_str(), named.size_bytes, release.has_hashes), ("Packages.gz", 12, true));
        assert_eq!(
            (release.digest("main/binary-amd64/Packages"), release.digest("main/source/Sources.xz")),
            (Some(Digest::of(b"x")), None)
        );
        assert_eq!(release.packages("main/binary-i386"), None);
        for wrong in [
            text.replace("Date", "Day"),
            text.replace("SHA256", "SHA1"),
            text.replace(" 12 ", " -1 "),
            text.clone() + "\nDate: x\n",
            text.replace("Sat,", "Xyz,"),
        ] {
            assert!(ReleaseFile::parse(&wrong).is_err(), "{wrong}");
        }
    }
}
