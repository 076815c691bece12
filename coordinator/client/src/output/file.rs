//! Writes the files that users name.

use std::path::Path;

use anyhow::Context as _;
use quorate_durable::{Access, Draft, Flush, parent};

/// Writes a file atomically: after a crash it has the old content or the new one. A pipe or device is written to
/// directly, because replacing it would break its reader.
pub(crate) fn write_file(path: &Path, bytes: &[u8]) -> anyhow::Result<()> {
    let is_other = std::fs::metadata(path).is_ok_and(|found| !found.is_file());
    let replace = || Draft::new(parent(path), Access::Umask)?.write(bytes)?.replace(path, Flush::Content);
    let written = if is_other { std::fs::write(path, bytes) } else { replace() };
    written.with_context(|| format!("writing `{}`", path.display()))
}
