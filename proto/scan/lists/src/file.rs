//! Checks and writes the files that users name.

use std::path::{Path, PathBuf};

use anyhow::Context as _;
use quorate_durable::{Access, Draft, Flush, parent};
use quorate_report::Format;

/// Fails if a path among the arguments of a scan passes through a tracked link that leads out of its repository.
///
/// A pull request can commit such a link under any name that a CI job uses, such as that of `--report` or `--baseline`.
pub fn check_paths(arguments: &clap::ArgMatches) -> anyhow::Result<()> {
    for id in arguments.ids().map(clap::Id::as_str) {
        let paths = arguments.try_get_many::<PathBuf>(id).ok().flatten().into_iter().flatten();
        let reports = arguments.try_get_many::<(Format, PathBuf)>(id).ok().flatten().into_iter().flatten();
        for path in paths.chain(reports.map(|(_, path)| path)) {
            quorate_projects::check_named(path).with_context(|| format!("`{}` cannot be used", path.display()))?;
        }
    }
    Ok(())
}

/// Writes a file atomically: after a crash it has the old content or the new one. A pipe or device is written to
/// directly, because replacing it would break its reader. A link is followed, and stays.
pub fn write_file(path: &Path, bytes: &[u8]) -> anyhow::Result<()> {
    let real = path.canonicalize().unwrap_or_else(|_| path.to_owned());
    let is_other = real.symlink_metadata().is_ok_and(|found| !found.is_file());
    let replace = || Draft::new(parent(&real), Access::Umask)?.write(bytes)?.replace(&real, Flush::Content);
    let written = if is_other { std::fs::write(path, bytes) } else { replace() };
    written.with_context(|| format!("writing `{}`", path.display()))
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]

    #[cfg(unix)]
    #[test]
    fn a_link_stays_and_its_target_is_written() {
        let folder = tempfile::tempdir().unwrap();
        let link = folder.path().join("link");
        std::os::unix::fs::symlink("target", &link).unwrap();
        for content in ["created", "replaced"] {
            super::write_file(&link, content.as_bytes()).unwrap();
            assert!(link.is_symlink());
            assert_eq!(std::fs::read_to_string(folder.path().join("target")).unwrap(), content);
        }
    }
}
