//! The file `Packages.db` in rpm's own format, as in SUSE. See `lib/backend/ndb/rpmpkg.c`.

use super::{Database, little_endian};

/// With the version of the format.
pub(super) const MAGIC: &[u8] = b"RpmP\0\0\0\0";
const PAGE_BYTES: usize = 4096;
/// The size of a slot, of the head before a package's header, and the unit of offsets.
const BLOCK_BYTES: usize = 16;

pub(super) fn read(database: &mut Database, head: &[u8]) -> Option<()> {
    let slots = database.read(0, little_endian(head, 12, 4)?.checked_mul(PAGE_BYTES)?)?;
    // The header of the file takes the place of two slots.
    for slot in slots.get(2 * BLOCK_BYTES..)?.chunks(BLOCK_BYTES) {
        let start = little_endian(slot.strip_prefix(b"Slot")?, 4, 4)?.checked_mul(BLOCK_BYTES)?;
        if start > 0 {
            let size = little_endian(database.read(start, BLOCK_BYTES)?.strip_prefix(b"BlbS")?, 8, 4)?;
            let header = database.read(start + BLOCK_BYTES, size)?;
            database.add(&header)?;
        }
    }
    Some(())
}
