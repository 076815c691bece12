//! Reads the files that Maven Indexer publishes: the properties, and the numbered chunks with what was added. Pure.
//!
//! A chunk is packed with gzip. It has a version byte, a time, and records to its end. A record is a count and that many fields. A field
//! has a byte of flags, a name after a length of two bytes, and a value after a length of four. Numbers are big-endian.
//!
//! The number of a [`Position`] is the time of the index, in Unix seconds. Its token names the last chunk that was read, and its chain.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, BufRead, BufReader, Read};

use flate2::read::MultiGzDecoder;
use quorate_inspect::registry::maven::repository::artifact_of;
use quorate_inspect::registry::maven::repository::is_plain;
use quorate_proto::Purl;

use crate::changes::listing::{Change, Page, Position, Rest};

const VERSION: u8 = 1;
/// Most bytes of an unpacked chunk. A week of the largest repository has about 200 MB.
const UNPACKED_BYTES_MAX: u64 = 4 << 30;
/// Most releases of a chunk. A week of the largest repository has about 90,000.
const RELEASES_MAX: usize = 2_000_000;
/// Longest value that is read, in bytes. Longer ones are descriptions and lists of classes.
const VALUE_BYTES_MAX: u64 = 4096;
/// How much older than the previous index a new file may be. A file has the time of its upload, which is before its release. Older files
/// were only indexed again.
const STAGED_SECONDS_MAX: u64 = 30 * 86_400;

/// The state of an index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Properties {
    /// Names the sequence of chunks. It changes if the index is made anew.
    chain: String,
    /// When it was published, in Unix seconds.
    published: u64,
    last: u64,
    /// The chunks that the repository still has.
    kept: BTreeSet<u64>,
}

impl Properties {
    /// Reads the file of properties.
    pub fn parse(bytes: &[u8]) -> Result<Self, &'static str> {
        let text = String::from_utf8_lossy(bytes);
        let lines = text.lines().filter_map(|line| line.trim().strip_prefix("nexus.index.")?.split_once('='));
        let values: BTreeMap<_, _> = lines.map(|(key, value)| (key.trim(), value.trim())).collect();
        let last = values.get("last-incremental").and_then(|last| last.parse().ok()).ok_or("it names no incremental index")?;
        let published = values.get("timestamp").copied().and_then(seconds).ok_or("it has no valid time")?;
        let kept = values.iter().filter(|(key, _)| key.starts_with("incremental-")).filter_map(|(_, chunk)| chunk.parse().ok());
        let chain = values.get("chain-id").map_or_default(|chain| format!("{chain:.100}"));
        Ok(Self { chain, published, last, kept: kept.chain([last]).collect() })
    }

    /// The page after a position, without its changes, and the chunk that has them. `oldest` is set if chunks are lost.
    pub(super) fn after(&self, since: Option<&Position>) -> (Page, Option<u64>) {
        let at = |number: u64, chunk: u64| Position { number, token: format!("{chunk} {}", self.chain) };
        let page = |next| Page { head: None, oldest: None, changes: Vec::new(), found: Vec::new(), next, rest: Rest::Nothing };
        let Some(since) = since else { return (page(at(self.published, self.last)), None) };
        let published = self.published.max(since.number);
        let read = since.token.split_once(' ').filter(|(_, chain)| *chain == self.chain).and_then(|(chunk, _)| chunk.parse::<u64>().ok());
        let Some(read) = read else { return (Page { oldest: Some(published), ..page(at(published, self.last)) }, None) };
        let Some(chunk) = self.kept.iter().copied().find(|chunk| *chunk > read) else { return (page(since.clone()), None) };
        let oldest = (chunk - 1 > read).then_some(published);
        let (number, rest) = if chunk < self.last { (since.number, Rest::More) } else { (published, Rest::Nothing) };
        (Page { oldest, rest, ..page(at(number, chunk)) }, Some(chunk))
    }
}

/// Reads a time such as `20260408120526.011 +0000`. It is always in UTC.
fn seconds(text: &str) -> Option<u64> {
    let time: jiff::Timestamp = format!("{}T{}Z", text.get(..8)?, text.get(8..14)?).parse().ok()?;
    time.as_second().try_into().ok()
}

/// Reads the artifacts that got releases after `since`, with their versions. Removals and summaries are skipped.
pub fn changes(chunk: &[u8], since: &Position) -> io::Result<Vec<Change>> {
    let mut bytes = BufReader::new(MultiGzDecoder::new(chunk).take(UNPACKED_BYTES_MAX));
    let [version, ..] = array::<9>(&mut bytes)?;
    if version != VERSION {
        return Err(io::Error::other(format!("the index has the unknown version {version}")));
    }
    let mut releases = BTreeSet::new();
    while !bytes.fill_buf()?.is_empty() {
        releases.extend(Record::read(&mut bytes)?.release(since.number.saturating_sub(STAGED_SECONDS_MAX)));
        if releases.len() > RELEASES_MAX {
            return Err(io::Error::other(format!("the chunk has more than {RELEASES_MAX} releases")));
        }
    }
    if bytes.get_ref().limit() == 0 {
        return Err(io::Error::other(format!("the chunk has more than {UNPACKED_BYTES_MAX} bytes")));
    }
    let mut versions: BTreeMap<Purl, BTreeSet<String>> = BTreeMap::new();
    for (name, version) in releases {
        if let Some(package) = Purl::of("maven", &name, None).ok().filter(|package| artifact_of(package).is_some()) {
            versions.entry(package).or_default().insert(version);
        }
    }
    Ok(versions.into_iter().map(|(package, versions)| Change { package, versions, files: [].into(), serial: None }).collect())
}

/// The fields of a record about an added file.
#[derive(Default)]
struct Record {
    /// The field `u`: `group|artifact|version|classifier`, and perhaps an extension.
    coordinates: String,
    /// The field `i`: packaging, time in milliseconds, and more. Its packaging is often that of a checksum, so only the POM is believed.
    info: String,
}

impl Record {
    fn read(bytes: &mut impl BufRead) -> io::Result<Self> {
        let mut record = Self::default();
        for _ in 0..u32::from_be_bytes(array(bytes)?) {
            let [_flags, length @ ..] = array::<3>(bytes)?;
            let name = text(bytes, u16::from_be_bytes(length).into())?;
            let length = u32::from_be_bytes(array(bytes)?);
            let value = text(bytes, length.into())?;
            match name.as_str() {
                "u" => record.coordinates = value,
                "i" => record.info = value,
                _ => {}
            }
        }
        Ok(record)
    }

    /// `group/artifact` and the version, if the file is of a release and not older than `from`, in Unix seconds.
    fn release(&self, from: u64) -> Option<(String, String)> {
        let mut parts = self.coordinates.split('|').map(|part| Some(part).filter(|part| is_plain(part)));
        let (group, artifact, version) = (parts.next()??, parts.next()??, parts.next()??);
        let uploaded_ms = self.info.split('|').nth(1).and_then(|time| time.parse::<u64>().ok());
        let is_new = uploaded_ms.is_none_or(|time| time / 1000 >= from) && !version.ends_with("-SNAPSHOT");
        is_new.then(|| (format!("{group}/{artifact}"), version.to_owned()))
    }
}

fn array<const N: usize>(bytes: &mut impl Read) -> io::Result<[u8; N]> {
    let mut array = [0; N];
    bytes.read_exact(&mut array)?;
    Ok(array)
}

/// Reads a text of this many bytes. A long one is skipped, and counts as empty.
fn text(bytes: &mut impl Read, length: u64) -> io::Result<String> {
    let (mut part, mut text) = (bytes.take(length), Vec::new());
    let read = if length > VALUE_BYTES_MAX { io::copy(&mut part, &mut io::sink())? } else { part.read_to_end(&mut text)? as u64 };
    if read < length {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    Ok(String::from_utf8_lossy(&text).into_owned())
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use std::io::Write as _;

    use super::*;

    const PUBLISHED: u64 = 1_775_649_926;

    #[test]
    fn chunks_are_read_in_order_and_lost_ones_are_named() {
        let text = "#Wed Apr 08 12:52:23 UTC 2026\nnexus.index.chain-id=7\nnexus.index.timestamp=20260408120526.011 +0000\n\
                    nexus.index.last-incremental=24\nnexus.index.incremental-0=24\r\nnexus.index.incremental-1=23\n";
        let properties = Properties::parse(text.as_bytes()).unwrap();
        assert_eq!(properties.after(None).0.next, Position { number: PUBLISHED, token: "24 7".to_owned() });
        for (token, chunk, next, rest, is_lost) in [
            ("24 7", None, "24 7", Rest::Nothing, false),
            ("23 7", Some(24), "24 7", Rest::Nothing, false),
            ("22 7", Some(23), "23 7", Rest::More, false),
            ("9 7", Some(23), "23 7", Rest::More, true),
            // A mirror that lags, and an index that was made anew.
            ("25 7", None, "25 7", Rest::Nothing, false),
            ("23 6", None, "24 7", Rest::Nothing, true),
        ] {
            let (page, wanted) = properties.after(Some(&Position { number: 5, token: token.to_owned() }));
            assert_eq!((wanted, page.next.token.as_str(), page.rest, page.oldest.is_some()), (chunk, next, rest, is_lost), "{token}");
        }
        assert!(Properties::parse(b"<html>").is_err() && Properties::parse(text.replace("last-", "").as_bytes()).is_err());
    }

    fn record(fields: &[(&str, &str)]) -> Vec<u8> {
        let length = |count: usize| u32::try_from(count).unwrap().to_be_bytes();
        let field = |(name, value): &(&str, &str)| {
            [&[5], &length(name.len())[2..], name.as_bytes(), &length(value.len()), value.as_bytes()].concat()
        };
        length(fields.len()).into_iter().chain(fields.iter().flat_map(field)).collect()
    }

    fn packed(bytes: &[u8]) -> Vec<u8> {
        let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        gzip.write_all(bytes).unwrap();
        gzip.finish().unwrap()
    }

    #[test]
    fn a_chunk_names_the_new_releases_of_each_artifact() {
        let new = format!("jar|{PUBLISHED}000|9|1|0|1|jar");
        let plain = [
            vec![VERSION, 0, 0, 0, 0, 0, 0, 0, 0],
            record(&[("u", "org.example|demo|1.0|NA"), ("d", &"long".repeat(2000)), ("i", &new)]),
            record(&[("u", "org.example|demo|1.0|sources|jar"), ("i", &new)]),
            record(&[("u", "org.example|demo|1.1|NA")]),
            record(&[("u", "org.example|demo|0.1|NA"), ("i", "jar|1000|9|1|0|1|jar")]),
            record(&[("u", "org.example|demo|2-SNAPSHOT|NA")]),
            record(&[("u", "org.example|../demo|1|NA")]),
            record(&[("del", "org.example|gone|1|NA")]),
            record(&[("DESCRIPTOR", "NexusIndex"), ("IDXINFO", "1.0|central")]),
        ]
        .concat();
        let (since, whole) = (Position::at(PUBLISHED), packed(&plain));
        let versions = ["1.0", "1.1"].map(str::to_owned).into();
        assert_eq!(
            changes(&whole, &since).unwrap(),
            [Change { package: "pkg:maven/org.example/demo".parse().unwrap(), versions, files: [].into(), serial: None }]
        );
        for damaged in [packed(&plain[..plain.len() - 1]), whole[..whole.len() - 1].to_vec(), packed(&[2; 9]), b"<html>".to_vec()] {
            assert!(changes(&damaged, &since).is_err());
        }
    }
}
