//! Versions of the files that the command keeps for later runs.
//!
//! A version is read before the rest of a file. A newer one is refused, and the file stays as it is. Bundles and policies
//! have their versions in `quorate_proto` and `quorate_tally`.

use quorate_proto::format::Format;

/// A mirror: the first line of the file [`MIRROR_MARKER`] in its folder.
pub(crate) const MIRROR: Format = Format { name: "quorate-mirror", version: 1 };

/// The file with a mirror's version. Releases up to commit af580ee did not write it, and their mirrors have version 1.
pub(crate) const MIRROR_MARKER: &str = "format";

/// The file of `monitor --state`. Version 1 is the bare checkpoint, which other tools can read; it has no marker.
pub(crate) const MONITOR_STATE: Format = Format { name: "quorate-monitor-state", version: 1 };
