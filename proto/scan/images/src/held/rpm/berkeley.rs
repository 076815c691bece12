//! The hash file `Packages` of Berkeley DB, as in RHEL 8 and Amazon Linux 2. See `db_page.h`. Only little-endian files are read.

use super::{Database, HEADER_BYTES_MAX, little_endian};

pub(super) const MAGIC: &[u8] = b"\x61\x15\x06\x00";
const PAGE_HEADER_BYTES: usize = 26;
/// The types of pages with keys and values, and the type of a page with a part of a large value.
const BUCKETS: [u8; 2] = [2, 13];
const OVERFLOW: u8 = 7;
/// The types of values.
const IN_PAGE: u8 = 1;
const OFF_PAGE: u8 = 3;

pub(super) fn read(database: &mut Database, head: &[u8]) -> Option<()> {
    let size = little_endian(head, 20, 4).filter(|size| (512..=1 << 16).contains(size))?;
    for number in 1..=little_endian(head, 32, 4)? {
        let start = number.checked_mul(size)?;
        if BUCKETS.contains(database.read(start, PAGE_HEADER_BYTES)?.last()?) {
            let page = database.read(start, size)?;
            bucket(database, &page)?;
        }
    }
    Some(())
}

/// Reads a page whose entries are keys and values in turn. They fill it from its end.
fn bucket(database: &mut Database, page: &[u8]) -> Option<()> {
    let start = |entry: usize| little_endian(page, PAGE_HEADER_BYTES + 2 * entry, 2);
    for key in (0..little_endian(page, 20, 2)?).step_by(2) {
        match page.get(start(key + 1)?..start(key)?)? {
            // The number of the next package.
            [IN_PAGE, _, _, _, _] => {}
            [IN_PAGE, header @ ..] => database.add(header)?,
            value @ [OFF_PAGE, ..] => {
                let header = large_value(database, value, page.len())?;
                database.add(&header)?;
            }
            _ => return None,
        }
    }
    Some(())
}

fn large_value(database: &mut Database, reference: &[u8], page_bytes: usize) -> Option<Vec<u8>> {
    let size = little_endian(reference, 8, 4).filter(|size| *size <= HEADER_BYTES_MAX)?;
    let (mut value, mut next) = (Vec::new(), little_endian(reference, 4, 4)?);
    while value.len() < size {
        let page = database.read(next.checked_mul(page_bytes)?, page_bytes).filter(|page| page[PAGE_HEADER_BYTES - 1] == OVERFLOW)?;
        next = little_endian(&page, 16, 4)?;
        value.extend_from_slice(page[PAGE_HEADER_BYTES..].get(..little_endian(&page, 22, 2)?)?);
    }
    Some(value)
}
