//! Downloads files whose checksum is no SHA-256, by which the cache would find them.
//!
//! A note in the cache says which file a checksum led to before. It is used only if this user wrote it.

use std::path::Path;

use quorate_proto::Digest;
use url::Url;

use super::{Download, Http, boxed, disk};
use crate::RegistryError;
use crate::cache::Cache;
use crate::integrity::Integrity;

impl Http {
    /// Downloads a file, unless the cache has it, and checks it against all its checksums. Only files of one `family` are taken for
    /// each other. It is a part of a file name.
    pub async fn download_checked(
        &self,
        url: &Url,
        integrity: &Integrity,
        family: &str,
        limit: u64,
        cache: &Cache,
    ) -> Result<Download, RegistryError> {
        let note = integrity.key().map(|key| format!("{family}-{key}"));
        if let Some(note) = &note
            && let Some(cached) = self.noted(note, cache).await
            && cached.size_bytes <= limit
            && matches!(broken(&cached.path, integrity.clone()).await, Ok(None))
        {
            return Ok(cached);
        }
        if let Some(note) = &note
            && let Some(shared) = cache.borrow(note, limit).await
            && matches!(broken(shared.path(), integrity.clone()).await, Ok(None))
        {
            cache.put_derived(note, shared.digest.to_hex().as_bytes()).map_err(disk(url))?;
            return Download::of(shared, cache).map_err(disk(url));
        }
        let download = self.download(url, None, limit, cache).await?;
        if let Some(algorithm) = broken(&download.path, integrity.clone()).await.map_err(disk(url))? {
            return Err(RegistryError::Integrity { url: boxed(url), algorithm, got: download.digest });
        }
        if let Some(note) = note {
            cache.put_derived(&note, download.digest.to_hex().as_bytes()).map_err(disk(url))?;
            cache.lend(&note, &download.path).await;
        }
        Ok(download)
    }

    async fn noted(&self, note: &str, cache: &Cache) -> Option<Download> {
        let digest = Digest::from_hex(&cache.own_derived(note)?).ok()?;
        self.held(digest, cache).await
    }
}

/// Checks a file and returns the strongest checksum that does not match, if any.
async fn broken(path: &Path, integrity: Integrity) -> std::io::Result<Option<&'static str>> {
    let path = path.to_owned();
    let verified = tokio::task::spawn_blocking(move || integrity.verify(std::fs::File::open(path)?)).await;
    verified.map_err(std::io::Error::other)?
}
