//! The versions of everything that a data folder holds, and how a version is read from a file's first line.
//!
//! A version is read before the rest of the file. A newer one is refused, and the file stays as it is.
//! Files in formats of others (signed notes, tiles, entry bundles) have no version of their own: that of the folder covers them.

use quorate_proto::format::{Format, FormatError};

/// The data folder as a whole: the file `format`.
pub(crate) const DATA: Format = Format { name: "quorate-coordinator-data", version: 5 };

/// Stage files.
pub(crate) const STAGE: Format = Format { name: "quorate-stage", version: 2 };

/// The index: which rows there are, and what they hold.
pub(crate) const INDEX: Format = Format { name: "quorate-index", version: 13 };

/// The secrets of drills, in `drills/`.
pub(crate) const DRILL: Format = Format { name: "quorate-drill", version: 1 };

/// Policies in the log.
pub(crate) const POLICY: Format = Format { name: "quorate-policy", version: 1 };

/// Longest first line that is looked at. Without a limit a damaged file would be searched to its end.
pub(crate) const MARKER_BYTES_MAX: usize = 64;

/// Reads the version in the first line. Returns it with the bytes behind that line.
pub(crate) fn split_version<'b>(format: &Format, bytes: &'b [u8]) -> Result<(u32, &'b [u8]), FormatError> {
    format.refuse_newer(bytes)?;
    let foreign = || FormatError::Foreign { name: format.name };
    let end = bytes.iter().take(MARKER_BYTES_MAX).position(|byte| *byte == b'\n').ok_or_else(foreign)?;
    let marker = std::str::from_utf8(&bytes[..end]).map_err(|_| foreign())?;
    Ok((format.read(marker)?, &bytes[end + 1..]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_version_is_read_from_the_first_line_alone() {
        assert_eq!(split_version(&STAGE, b"quorate-stage/2\nrest\n"), Ok((2, b"rest\n".as_slice())));
        assert!(matches!(split_version(&STAGE, b"quorate-stage/3\n"), Err(FormatError::Newer { found: 3, known: 2, .. })));
        let long = [b"quorate-stage/2".as_slice(), &[b' '; MARKER_BYTES_MAX], b"\n"].concat();
        for foreign in [b"".as_slice(), b"quorate-stage/2", b"quorate-rows/1\n", b"\xff\n", &long] {
            assert_eq!(split_version(&STAGE, foreign), Err(FormatError::Foreign { name: "quorate-stage" }));
        }
    }
}
