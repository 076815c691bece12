//! Reads rows in order, one page after the other.

use super::{Index, IndexError, Row};

/// Rows that the first look reads. Each further look reads [`GROWTH`] times as many, up to [`LOOK_ROWS_MAX`]: most scans want a few
/// rows, and some want all.
const LOOK_ROWS: usize = 8;
const GROWTH: usize = 8;
const LOOK_ROWS_MAX: usize = 512;

/// The order of a scan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Order {
    /// Smallest key first.
    Ascending,
    /// Largest key first.
    Descending,
}

/// Rows with keys in a range. They are read in portions, so that the writer can go on in between.
pub(crate) struct Scan {
    index: Index,
    from: Vec<u8>,
    /// The first key behind the range.
    to: Vec<u8>,
    order: Order,
    found: std::vec::IntoIter<Row>,
    looks: u32,
    ended: bool,
}

impl Iterator for Scan {
    type Item = Result<Row, IndexError>;

    fn next(&mut self) -> Option<Self::Item> {
        if let Some(row) = self.found.next() {
            return Some(Ok(row));
        }
        if self.ended {
            return None;
        }
        match self.look() {
            Ok(rows) => self.found = rows.into_iter(),
            Err(error) => {
                self.ended = true;
                return Some(Err(error));
            }
        }
        self.found.next().map(Ok)
    }
}

impl Scan {
    pub(super) fn new(index: Index, from: Vec<u8>, to: Vec<u8>, order: Order) -> Self {
        Self { index, from, to, order, found: Vec::new().into_iter(), looks: 0, ended: false }
    }

    fn look(&mut self) -> Result<Vec<Row>, IndexError> {
        let limit = LOOK_ROWS.saturating_mul(GROWTH.saturating_pow(self.looks)).min(LOOK_ROWS_MAX);
        self.looks += 1;
        let rows = if self.from < self.to { self.index.0.page(&self.from, &self.to, self.order, limit)? } else { Vec::new() };
        self.ended = rows.len() < limit;
        if let Some((last, _)) = rows.last() {
            match self.order {
                Order::Ascending => self.from = [last.as_slice(), &[0]].concat(),
                Order::Descending => self.to.clone_from(last),
            }
        }
        Ok(rows)
    }
}

/// The first key behind all keys that begin with `prefix`. The key of every row begins with an ASCII character.
pub(in crate::store) fn behind(prefix: &[u8]) -> Vec<u8> {
    let Some(last) = prefix.iter().rposition(|byte| *byte != 0xff) else { return vec![0x80] };
    let mut end = prefix[..=last].to_vec();
    end[last] += 1;
    end
}
