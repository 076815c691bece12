//! The table `Packages` of `rpmdb.sqlite`, as in RHEL 9, Fedora and Amazon Linux 2023. See the "Database File Format" of its makers.

use super::{Database, HEADER_BYTES_MAX, big_endian};

pub(super) const MAGIC: &[u8] = b"SQLite format 3\0";
/// The types of a table's pages.
const INTERIOR: u8 = 5;
const LEAF: u8 = 13;

#[derive(Clone, Copy)]
struct Pages {
    size: usize,
    /// The size without the bytes that are reserved at the end.
    usable: usize,
}

pub(super) fn read(database: &mut Database, head: &[u8]) -> Option<()> {
    let size = big_endian(head, 16, 2).map(|size| if size == 1 { 1 << 16 } else { size }).filter(|size| *size >= 512)?;
    let (pages, mut root) = (Pages { size, usable: size - big_endian(head, 20, 1)? }, None);
    pages.each_row(database, 1, |_, row| {
        if let [b"table", b"Packages", _, page, ..] = columns(row)?[..] {
            root = big_endian(page, 0, page.len());
        }
        Some(())
    })?;
    pages.each_row(database, root?, |database, row| database.add(columns(row)?.get(1)?))
}

impl Pages {
    fn each_row(self, database: &mut Database, root: usize, mut take: impl FnMut(&mut Database, &[u8]) -> Option<()>) -> Option<()> {
        let mut open = vec![root];
        while let Some(number) = open.pop() {
            let page = self.page(database, number)?;
            // The first page begins with the header of the file.
            let header = &page[if number == 1 { 100 } else { 0 }..];
            let cell = |pointers: usize, cell: usize| page.get(big_endian(header, pointers + 2 * cell, 2)?..);
            let cells = 0..big_endian(header, 3, 2)?;
            match header[0] {
                INTERIOR => {
                    open.push(big_endian(header, 8, 4)?);
                    open.extend(cells.map(|number| big_endian(cell(12, number)?, 0, 4)).collect::<Option<Vec<_>>>()?);
                    // Each page that waits must still be read.
                    (open.len() as u64 * self.size as u64 <= database.bytes_left).then_some(())?;
                }
                LEAF => {
                    for number in cells {
                        let row = self.row(database, cell(8, number)?)?;
                        take(database, &row)?;
                    }
                }
                _ => return None,
            }
        }
        Some(())
    }

    /// The bytes of a row: those in its cell, and those in the chain of pages after it.
    fn row(self, database: &mut Database, mut cell: &[u8]) -> Option<Vec<u8>> {
        let size = varint(&mut cell).filter(|size| *size <= HEADER_BYTES_MAX)?;
        let _row_id = varint(&mut cell)?;
        let (most, least) = (self.usable - 35, (self.usable - 12) * 32 / 255 - 23);
        if size <= most {
            return cell.get(..size).map(<[u8]>::to_vec);
        }
        let local = Some(least + (size - least) % (self.usable - 4)).filter(|local| *local <= most).unwrap_or(least);
        let (mut row, mut next) = (cell.get(..local)?.to_vec(), big_endian(cell, local, 4)?);
        while row.len() < size {
            let page = self.page(database, next)?;
            next = big_endian(&page, 0, 4)?;
            row.extend_from_slice(&page[4..self.usable]);
        }
        row.truncate(size);
        Some(row)
    }

    fn page(self, database: &mut Database, number: usize) -> Option<Vec<u8>> {
        database.read(number.checked_sub(1)?.checked_mul(self.size)?, self.size)
    }
}

/// The bytes of a row's first four columns. No others are needed.
fn columns(row: &[u8]) -> Option<Vec<&[u8]>> {
    let (mut types, mut values) = row.split_at_checked(varint(&mut &row[..])?)?;
    varint(&mut types)?;
    let mut all = Vec::new();
    while !types.is_empty() && all.len() < 4 {
        let size = match varint(&mut types)? {
            kind @ 0..=4 => kind,
            5 => 6,
            6 | 7 => 8,
            8..=11 => 0,
            kind => (kind - 12) / 2,
        };
        all.push(values.split_off(..size)?);
    }
    Some(all)
}

/// Takes a number with seven bits per byte. Numbers of nine bytes are too large for this table.
fn varint(bytes: &mut &[u8]) -> Option<usize> {
    let last = bytes.iter().take(8).position(|byte| *byte < 0x80)?;
    Some(bytes.split_off(..=last)?.iter().fold(0, |number, byte| number << 7 | usize::from(byte & 0x7f)))
}
