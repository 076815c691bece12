//! Makes a root with additional packages from another root. The caller has chosen and checked the packages.
//!
//! mmdebstrap does this too, because it works without root rights. It gets the first root as a tar stream. apt installs
//! only the given files, because it has no package lists. The new root comes out as a stream.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use quorate_proto::Digest;
use tokio::process::Command;

use super::{FORGET, Rootfs, RootfsError, RootfsSpec, mmdebstrap};
use crate::proxy::FetchedFile;

/// Part of every key. Increase it when roots are extended in another way.
const RECIPE: u32 = 1;
/// The folder for the package files at the top of the new root, during the installation.
pub(super) const DEBS: &str = "quorate-debs";
const UNPACK: &str = r#"--setup-hook=tar --extract --numeric-owner --directory "$1""#;
/// Installs the package files. The proxy address refuses connections, so apt cannot download anything else.
const INSTALL: &str = r#"--customize-hook=chroot "$1" sh -c 'apt-get --quiet --yes --no-install-recommends --allow-downgrades -o Acquire::http::Proxy=http://127.0.0.1:9 -o Dpkg::Options::=--force-unsafe-io install /quorate-debs/*.deb'"#;
const TIDY: &str = r#"--customize-hook=rm -rf "$1/quorate-debs""#;

/// A root and the packages to add to it.
pub(super) struct Extension<'a> {
    /// The description of the first root.
    pub(super) spec: &'a RootfsSpec,
    /// The first root.
    pub(super) base: &'a Rootfs,
    /// The package files on this machine.
    pub(super) debs: &'a [(FetchedFile, PathBuf)],
}

impl Extension<'_> {
    /// The key of the new root: a digest of everything that determines its content.
    pub(super) fn key(&self) -> Digest {
        let mut digests: Vec<_> = self.debs.iter().map(|(file, _)| file.digest).collect();
        digests.sort();
        let text = serde_json::to_vec(&(RECIPE, self.spec.key(), self.base.environment.digest, digests));
        Digest::of(&text.expect("numbers and digests always serialise"))
    }

    /// The command that makes the new root. It reads the first root from its input.
    pub(super) fn maker(&self, dir: &Path) -> Result<Command, RootfsError> {
        self.gather(&dir.join(DEBS)).map_err(RootfsError::host("copying packages"))?;
        let mut tar = super::tar()?;
        tar.args(["--create", "--numeric-owner", "--directory"]).arg(&self.base.folder).arg(".").arg("--directory").arg(dir).arg(DEBS);
        if !rustix::process::geteuid().is_root() {
            tar.args(["--owner=0", "--group=0"]);
        }
        let tar = tar.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn();
        let stream = tar.map_err(RootfsError::host("starting tar"))?.stdout.map(TryInto::<Stdio>::try_into);
        let mut command = mmdebstrap()?;
        command.args(["--variant=custom", "--skip=update", UNPACK, INSTALL, TIDY, FORGET, "", "-"]);
        command.stdin(stream.transpose().map_err(RootfsError::host("reading from tar"))?.unwrap_or_else(Stdio::null));
        Ok(command)
    }

    /// Copies the packages under numbered names. Names from a package could be read as options.
    fn gather(&self, folder: &Path) -> std::io::Result<()> {
        fs::create_dir(folder)?;
        for (number, (_, path)) in self.debs.iter().enumerate() {
            fs::copy(path, folder.join(format!("{number:04}.deb")))?;
        }
        Ok(())
    }
}
