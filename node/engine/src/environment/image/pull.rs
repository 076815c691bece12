//! Pulls a build image from a registry, by its digest. The cache keeps each version as a root of its own.

use std::path::PathBuf;

use quorate_images::{Location, Reference, Registry};
use quorate_inspect::tarball::UnpackError;
use quorate_proto::Digest;
use quorate_registries::cache::Cache;

use super::repository::repository_of;
use super::{Image, ImageError, RECIPE, Stated, unpack, wanted};
use crate::environment::{Rootfs, RootfsError};

/// The file beside a root with what its image states, so that the root serves without the layers and the registry.
const STATED: &str = "image.json";

/// Reasons why an image cannot be pulled.
#[derive(Debug, thiserror::Error)]
pub(crate) enum PullError {
    #[error(transparent)]
    Registry(#[from] quorate_images::ImageError),
    #[error(transparent)]
    Image(#[from] ImageError),
    #[error(transparent)]
    Cache(#[from] RootfsError),
}

impl PullError {
    /// Whether the registry or this machine is at fault, so that a retry may succeed.
    pub(crate) fn is_temporary(&self) -> bool {
        match self {
            Self::Registry(error) => error.is_temporary(),
            Self::Image(ImageError::Unpack(error)) => error.is_ours(),
            Self::Image(ImageError::Unknown | ImageError::Layout(_)) => false,
            Self::Image(_) | Self::Cache(_) => true,
        }
    }
}

impl Image {
    /// Takes an image from the cache, or pulls it. For a tag, the registry is asked which digest it has now.
    pub(crate) async fn pull(place: &Reference, cache: &Cache) -> Result<Self, PullError> {
        let top = match place.digest() {
            Some(text) => text.parse().map_err(|_| ImageError::Layout("its digest is not a SHA-256".to_owned()))?,
            None => Registry::of(place).await?.top_digest().await?,
        };
        let key = Digest::of(format!("pulled image {RECIPE} {} {top}", repository_of(place)).as_bytes());
        let root = Rootfs::get_or_fill(cache, key, |dir| Box::pin(fill(dir, place, top, cache))).await?;
        let path = root.folder.with_file_name(STATED);
        let read = std::fs::read(&path).and_then(|bytes| Ok(serde_json::from_slice(&bytes)?));
        Ok(Self::unpacked(read.map_err(ImageError::read(&path))?, root))
    }
}

async fn fill(dir: PathBuf, place: &Reference, top: Digest, cache: &Cache) -> Result<(), PullError> {
    let location = Location::Registry(place.clone_with_digest(top.to_string()));
    let image = quorate_images::Image::open(&location, &wanted(), cache).await?.swap_remove(0);
    let got = image.index.unwrap_or(image.digest);
    if got != top {
        return Err(ImageError::Damaged { expected: top, got }.into());
    }
    let stated = Stated::of(&image)?;
    let text = serde_json::to_vec(&stated).expect("digests and text always serialise");
    std::fs::write(dir.join(STATED), text).map_err(|error| ImageError::from(UnpackError::Io(error)))?;
    Ok(unpack(image, dir).await?)
}
