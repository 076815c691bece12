//! Reads and writes the file of the peer book: UTF-8 lines, each independent of the others.
//!
//! A damaged line costs only itself. `docs/spec/storage.md`, section "Node".

use std::fmt::Write as _;

use data_encoding::BASE64;
use libp2p::PeerId;
use quorate_proto::format::{Format, FormatError};

use super::{Book, Known, PEERS_MAX, PENALTIES_MAX};
use crate::penalty::Penalty;
use crate::record::Record;

/// The version of the file. Its marker is the first line.
const FORMAT: Format = Format { name: "quorate-peers", version: 1 };

/// The marker as it is written, with a `v` before the number.
const HEADER: &str = "quorate-peers/v1";

/// The longest supported file. A book with the most peers and penalties, each with its longest line, fits.
pub(crate) const BOOK_BYTES_MAX: usize = 4 << 20;

/// The content of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BookFile {
    /// The peers and penalties of all readable lines.
    pub book: Book,
    /// Number of lines that were skipped because they are damaged.
    pub damaged_lines: usize,
}

impl Book {
    /// Returns the bytes of the file.
    pub fn encode(&self) -> Vec<u8> {
        let mut text = format!("{HEADER}\n");
        for known in self.peers.values() {
            let number = |at: Option<u64>| at.map_or_else(|| "-".to_owned(), |at| at.to_string());
            let learned_from = known.learned_from.map_or_else(|| "-".to_owned(), |peer| peer.to_string());
            let (reached, tried) = (number(known.reached_at), number(known.tried_at));
            let record = BASE64.encode(known.record.bytes());
            let _ = writeln!(text, "peer {learned_from} {reached} {} {tried} {record}", known.failures);
        }
        for (peer, penalty) in &self.penalties {
            let (thousandths, at) = penalty.parts();
            let _ = writeln!(text, "penalty {peer} {thousandths} {at}");
        }
        text.into_bytes()
    }

    /// Reads a file, and skips its damaged lines. Returns an error only if a newer release wrote the file: then the caller
    /// must not write over it.
    pub fn decode(own: PeerId, bytes: &[u8]) -> Result<BookFile, FormatError> {
        let mut file = BookFile { book: Self::new(own), damaged_lines: 0 };
        let bytes = bytes.get(..BOOK_BYTES_MAX).unwrap_or(bytes);
        let mut lines = bytes.strip_suffix(b"\n").unwrap_or(bytes).split(|byte| *byte == b'\n').map(|line| std::str::from_utf8(line).ok());
        match FORMAT.read(lines.next().flatten().unwrap_or_default()) {
            Ok(_) => {}
            Err(error @ FormatError::Newer { .. }) => return Err(error),
            // Records are signed, so the lines behind a damaged marker can still be trusted.
            Err(FormatError::Foreign { .. }) => file.damaged_lines += 1,
        }
        for line in lines {
            let is_read = line.is_some_and(|line| file.book.read_line(line).is_some());
            file.damaged_lines += usize::from(!is_read);
        }
        Ok(file)
    }

    /// Adds the content of one line. Returns `None` if the line is damaged.
    fn read_line(&mut self, line: &str) -> Option<()> {
        match line.split_once(' ')? {
            ("peer", rest) => {
                let known = parse_known(rest)?;
                if known.record.peer() != self.own && self.peers.len() < PEERS_MAX {
                    self.peers.insert(known.record.peer(), known);
                }
            }
            ("penalty", rest) => {
                let (peer, penalty) = parse_penalty(rest)?;
                if self.penalties.len() < PENALTIES_MAX {
                    self.penalties.insert(peer, penalty);
                }
            }
            _ => return None,
        }
        Some(())
    }
}

fn parse_known(line: &str) -> Option<Known> {
    let [learned_from, reached, failures, tried, record] = line.split(' ').collect::<Vec<_>>().try_into().ok()?;
    let record = Record::verify(&BASE64.decode(record.as_bytes()).ok()?).ok()?;
    Some(Known {
        record,
        learned_from: optional(learned_from)?.0,
        reached_at: optional(reached)?.0,
        failures: failures.parse().ok()?,
        tried_at: optional(tried)?.0,
    })
}

fn parse_penalty(line: &str) -> Option<(PeerId, Penalty)> {
    let [peer, thousandths, at] = line.split(' ').collect::<Vec<_>>().try_into().ok()?;
    Some((peer.parse().ok()?, Penalty::from_parts(thousandths.parse().ok()?, at.parse().ok()?)))
}

/// Parses a field that is `-` if it has no value. Returns `None` if the field is damaged.
fn optional<T: std::str::FromStr>(text: &str) -> Option<Maybe<T>> {
    if text == "-" { Some(Maybe(None)) } else { text.parse().ok().map(|value| Maybe(Some(value))) }
}

/// The value of a field, if it has one. Keeps a missing value apart from a damaged field.
struct Maybe<T>(Option<T>);
