//! Writes the files that users name.

use std::io::{self, Write as _};
use std::path::Path;

use anyhow::Context as _;

/// Writes a file atomically: after a crash it has the old content or the new one. A pipe or device is written to
/// directly, because replacing it would break its reader.
pub(crate) fn write_file(path: &Path, bytes: &[u8]) -> anyhow::Result<()> {
    let is_other = std::fs::metadata(path).is_ok_and(|found| !found.is_file());
    let written = if is_other { std::fs::write(path, bytes) } else { replace(path, bytes) };
    written.with_context(|| format!("writing `{}`", path.display()))
}

fn replace(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let mut builder = tempfile::Builder::new();
    builder.prefix(".quorate-");
    #[cfg(unix)]
    builder.permissions(std::os::unix::fs::PermissionsExt::from_mode(0o666)); // less the user's umask
    // In the same folder, because a rename works only within one file system.
    let mut file = builder.tempfile_in(folder)?;
    file.write_all(bytes)?;
    // The content must be on disk before the new name is. Otherwise a crash could leave an empty file.
    file.as_file().sync_all()?;
    file.persist(path).map_err(|error| error.error)?;
    Ok(())
}
