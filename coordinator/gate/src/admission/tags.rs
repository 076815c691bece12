//! Resolves tags to digests, and remembers the answers on disk for the time when a registry fails.

use quorate_images::ImageError;
use quorate_proto::Digest;
use quorate_registries::cache::Cache;
use tokio::time::{Instant, timeout_at};

use super::pull::Pull;

/// The image that a reference names.
pub(super) struct Pinned {
    /// Its reference has a digest.
    pub(super) pull: Pull,
    /// The registry's failure, if the digest is a remembered one.
    pub(super) failure: Option<ImageError>,
}

/// Asks the registry every time, so that a moved tag is seen at once.
pub(super) async fn pin(pull: &Pull, cache: &Cache, deadline: Instant) -> Result<Pinned, ImageError> {
    let image = &pull.image;
    if image.digest().is_some() {
        return Ok(Pinned { pull: pull.clone(), failure: None });
    }
    let places = pull.places("tag-1", &image.whole());
    let read = |name: &String| cache.own_derived(name).and_then(|text| text.parse::<Digest>().ok());
    let remembered = places.all().find_map(read);
    // A silent registry must leave time to decide about the remembered digest.
    let reserve = deadline.saturating_duration_since(Instant::now()) / 2;
    let deadline = if remembered.is_some() { deadline - reserve } else { deadline };
    let answer = timeout_at(deadline, pull.resolve()).await;
    let answer = answer.unwrap_or_else(|_| Err(ImageError::Registry(image.registry().to_owned(), "it did not answer in time".to_owned())));
    let (digest, failure) = match (answer, remembered) {
        (Ok((_, digest)), _) => (digest, None),
        // This includes a refused login, which is how a limit of the token service shows.
        (Err(error), Some(digest)) if error.is_temporary() => (digest, Some(error)),
        (Err(error), _) => return Err(error),
    };
    if failure.is_none()
        && read(&places.own) != Some(digest)
        && let Err(error) = cache.put_own_derived(&places.own, &[digest.to_string().as_bytes()])
    {
        tracing::warn!(%error, image = image.whole(), "the digest of a tag cannot be stored");
    }
    Ok(Pinned { pull: pull.of_digest(digest.to_string()), failure })
}
