//! Reads the commit hash that `git archive` records in a tar archive, as `git get-tar-commit-id` does.
//!
//! The hash is in the archive's first entry, a pax global header with the record `comment=<hex>`.

use std::io::Read;

use quorate_proto::result::is_commit;

const BLOCK: usize = 512;
/// The maximum size of the records in the pax global header, in bytes. `git archive` writes about fifty bytes.
const RECORDS_BYTES_MAX: usize = 4096;

/// Returns the commit hash that `git archive` recorded in the first entry of the uncompressed stream `tar`, or `None` if there is none.
pub fn commit_id(mut tar: impl Read) -> Option<String> {
    let mut header = [0; BLOCK];
    tar.read_exact(&mut header).ok()?;
    // Byte 156 is the entry's type, and bytes 124 to 135 are its size in octal (POSIX ustar).
    if header[156] != b'g' {
        return None;
    }
    let size = std::str::from_utf8(&header[124..135]).ok()?.trim_matches(['\0', ' ']);
    let size = usize::from_str_radix(size, 8).ok().filter(|size| *size <= RECORDS_BYTES_MAX)?;
    let mut records = vec![0; size];
    tar.read_exact(&mut records).ok()?;
    commit_in(&records)
}

/// Returns the commit hash in the `comment` record of a pax header, or `None` if `records` has no such record or its value is not a hash.
pub fn commit_in(records: &[u8]) -> Option<String> {
    let comment = tar::PaxExtensions::new(records).flatten().find(|record| record.key() == Ok("comment"))?;
    comment.value().ok().filter(|text| is_commit(text)).map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tar(records: &[u8], kind: u8) -> Vec<u8> {
        let mut header = [0_u8; BLOCK];
        header[124..135].copy_from_slice(format!("{:011o}", records.len()).as_bytes());
        header[156] = kind;
        let mut bytes = header.to_vec();
        bytes.extend_from_slice(records);
        bytes.resize(bytes.len().next_multiple_of(BLOCK), 0);
        bytes
    }

    #[test]
    fn a_git_archive_names_its_commit() {
        let commit = "934813e4d421071a1b3db3973c02fe2721359a6e";
        let record = format!("52 comment={commit}\n");
        assert_eq!(commit_id(tar(record.as_bytes(), b'g').as_slice()).as_deref(), Some(commit));
        assert_eq!(commit_id(tar(record.as_bytes(), b'x').as_slice()), None);
    }

    #[test]
    fn records_that_lie_about_their_length_are_refused() {
        for records in [&b"99999 comment=aa\n"[..], b"0 comment=aa\n", b"1 ", b"x comment=aa\n", b"", b"17 comment=main\n"] {
            assert_eq!(commit_id(tar(records, b'g').as_slice()), None);
        }
        assert_eq!(commit_id(&[0; 100][..]), None);
        assert_eq!(commit_in(b"13 path=abcd\n11 comment\n").as_deref(), None);
    }
}
