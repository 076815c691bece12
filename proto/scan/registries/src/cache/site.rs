//! A folder of downloads that the workers of a site share. Nothing in it is trusted: a file is copied out and checked before its use.
//!
//! Only files whose digest a registry names go there. Pages, toolchains and build environments stay in each worker's own cache, so that
//! one worker cannot change what another one builds.

use std::fs::{self, File, FileTimes};
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use quorate_durable::{Access, Draft};
use tokio::task::spawn_blocking;

use super::files::open_regular;
use super::parts::surplus;
use super::{Arrived, Cache, place};

impl Cache {
    /// Makes the cache look for downloads in a shared folder, and put its own there.
    pub fn sharing(self, site: PathBuf) -> io::Result<Self> {
        fs::create_dir_all(&site)?;
        Ok(Self { site: Some(site), ..self })
    }

    /// Copies a file out of the shared folder. The caller checks it.
    pub(crate) async fn borrow(&self, name: &str, limit: u64) -> Option<Arrived> {
        let (cache, path) = (self.clone(), self.site.as_ref()?.join(name));
        let copy = move || {
            let file = open_regular(&path)?;
            let _ = file.set_times(FileTimes::new().set_accessed(SystemTime::now()));
            let (mut file, mut incoming, mut chunk) = (file.take(limit), cache.incoming()?, vec![0; 128 << 10]);
            loop {
                match file.read(&mut chunk)? {
                    0 => return incoming.finish(),
                    count => incoming.write(&chunk[..count])?,
                }
            }
        };
        spawn_blocking(copy).await.ok()?.ok()
    }

    /// Puts a checked download into the shared folder. A failure only costs another download.
    pub(crate) async fn lend(&self, name: &str, download: &Path) {
        let Some(site) = self.site.clone() else { return };
        let (path, download) = (site.join(name), download.to_owned());
        let copy = move || {
            let draft = Draft::new(&site, Access::Private)?;
            io::copy(&mut File::open(download)?, &mut draft.file())?;
            place(draft, &path)
        };
        if let Ok(Err(error)) = spawn_blocking(copy).await {
            tracing::warn!(%error, "cannot put a download into the shared cache");
        }
    }

    /// Removes the shared files that were not used for the longest time, until the others have at most `bytes_max` bytes together.
    pub fn trim_site(&self, bytes_max: u64) -> io::Result<()> {
        let Some(site) = &self.site else { return Ok(()) };
        let files = fs::read_dir(site)?.flatten().filter(|entry| is_ours(&entry.file_name().to_string_lossy()));
        for part in surplus(files.filter_map(|entry| self.part(entry.path())).collect(), bytes_max) {
            quorate_durable::found(fs::remove_file(part.path))?;
        }
        Ok(())
    }
}

/// Whether a name is that of a download. The folder may hold other things.
fn is_ours(name: &str) -> bool {
    name.starts_with("sha256-") || name.starts_with("npm-")
}
