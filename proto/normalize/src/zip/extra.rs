//! Extra fields of zip headers. Zip64, time and owner fields are known; every other field is a finding.

use quorate_proto::comparison::AnomalyKind;

use crate::fields::Fields;
use crate::pass::Pass;
use crate::reading::{Facts, Findings, describe};

const ZIP64: u16 = 0x0001;
const NTFS_TIMES: u16 = 0x000a;
const EXTENDED_TIMESTAMP: u16 = 0x5455;
/// Info-ZIP's first Unix field, with times and optionally owners.
const UNIX_OLD: u16 = 0x5855;
const UNIX_OWNER: u16 = 0x7855;
const UNIX_OWNER_NEW: u16 = 0x7875;

/// The fields with which Java marks a jar, and Android aligns its members. Other fields can rename a member.
const JAR_MARKS: [u16; 2] = [0xcafe, 0xd935];

/// Most bytes that passes drop of one header. One field of each kind fits, but no hidden data.
const DROPPED_BYTES_MAX: usize = 128;

/// The extra fields of one header.
pub(super) struct Extra<'a> {
    /// The 64-bit values of the zip64 field, in their order.
    pub(super) zip64: Option<Vec<u64>>,
    pub(super) facts: Facts<'a>,
    /// Number of bytes dropped so far.
    dropped_bytes: usize,
}

/// Returns the pass that drops a field, and the longest form of the field. A longer one carries something else.
fn dropped(tag: u16) -> Option<(Pass, usize)> {
    match tag {
        NTFS_TIMES => Some((Pass::ZipExtraTimestamps, 32)),
        EXTENDED_TIMESTAMP => Some((Pass::ZipExtraTimestamps, 13)),
        UNIX_OLD => Some((Pass::ZipExtraTimestamps, 12)),
        UNIX_OWNER => Some((Pass::ZipExtraOwner, 8)),
        UNIX_OWNER_NEW => Some((Pass::ZipExtraOwner, 19)),
        _ => None,
    }
}

/// Reads all fields of a header. Unknown and truncated ones become findings.
pub(super) fn parse<'a>(bytes: &'a [u8], name: &[u8], findings: &mut Findings) -> Extra<'a> {
    let mut fields = Fields::new(bytes);
    let mut extra = Extra { zip64: None, facts: Facts::default(), dropped_bytes: 0 };
    while !fields.rest().is_empty() {
        let rest = fields.rest();
        let Some((tag, value)) = next(&mut fields) else {
            findings.add(AnomalyKind::NonCanonical, Some(name), format!("extra field cut off: {}", describe(rest)));
            break;
        };
        extra.take(tag, value, name, findings);
    }
    extra
}

fn next<'a>(fields: &mut Fields<'a>) -> Option<(u16, &'a [u8])> {
    let (tag, len) = (fields.u16()?, fields.u16()?);
    Some((tag, fields.take(usize::from(len))?))
}

impl<'a> Extra<'a> {
    fn take(&mut self, tag: u16, value: &'a [u8], name: &[u8], findings: &mut Findings) {
        let is_short = self.dropped_bytes.saturating_add(value.len()) <= DROPPED_BYTES_MAX;
        let kind = dropped(tag).filter(|(_, len_max)| value.len() <= *len_max && is_short);
        match (tag, kind) {
            (ZIP64, _) if self.zip64.is_none() && value.len().is_multiple_of(8) && !value.is_empty() => {
                let mut fields = Fields::new(value);
                self.zip64 = Some(std::iter::from_fn(|| fields.u64()).collect());
            }
            (_, Some((pass, _))) => self.drop_field(pass, tag, value),
            _ => {
                let add = if JAR_MARKS.contains(&tag) { Findings::add_harmless } else { Findings::add };
                add(findings, AnomalyKind::NonCanonical, Some(name), format!("extra field {tag:#06x}: {}", describe(value)));
            }
        }
    }

    fn drop_field(&mut self, pass: Pass, tag: u16, value: &'a [u8]) {
        self.dropped_bytes = self.dropped_bytes.saturating_add(value.len());
        self.facts.add(pass, tag.to_le_bytes().to_vec());
        self.facts.add(pass, value);
    }
}
