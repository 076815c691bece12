//! Stores signed audits as referrers of their images, fetches them, and remembers them for the time when a registry fails.

use std::time::Duration;

use quorate_proto::Digest;
use quorate_registries::cache::Cache;
use serde_json::json;

use super::signed::SignedAudit;
use crate::{ImageError, Reference, Registry};

/// The artifact type of the referrer.
const KIND: &str = "application/vnd.quorate.image-audit.v1+json";
/// How long a registry may take if an earlier answer can stand in.
const PATIENCE: Duration = Duration::from_secs(3);

/// Attaches an audit to its image. Returns the referrer's digest.
pub async fn attach(audit: &SignedAudit, registry: &Registry) -> Result<Digest, ImageError> {
    let annotations = json!({ "org.opencontainers.image.created": audit.signed_at() });
    registry.attach(audit.image(), KIND, ("audit.dsse.json", audit.bytes()), annotations).await
}

/// The audits that are attached to the manifest `subject` in the repository of `image`, whoever signed them.
///
/// The registry is asked every time, so that deleting an audit takes effect. If it fails, its last answer counts.
pub async fn fetch(
    image: &Reference,
    subject: Digest,
    registry: impl Future<Output = Result<Registry, ImageError>>,
    cache: &Cache,
) -> Result<Vec<SignedAudit>, ImageError> {
    let name = format!("signed-1-{}", Digest::of(image.clone_with_digest(subject.to_string()).whole().as_bytes()).to_hex());
    let remembered = cache.own_derived(&name).and_then(|text| serde_json::from_str::<Vec<Digest>>(&text).ok());
    let asking = async { download(&registry.await?, subject, cache).await };
    let referrers = match remembered.clone() {
        None => asking.await?,
        Some(remembered) => match tokio::time::timeout(PATIENCE, asking).await {
            Ok(Ok(referrers)) => referrers,
            Ok(Err(error)) if !error.is_temporary() => return Err(error),
            Ok(Err(_)) | Err(_) => remembered,
        },
    };
    if remembered.as_ref() != Some(&referrers) {
        cache.put_own_derived(&name, &[json!(referrers).to_string().as_bytes()])?;
    }
    let stored = referrers.iter().filter_map(|referrer| cache.own_derived_bytes(&file_of(*referrer)));
    Ok(stored.filter_map(|bytes| SignedAudit::verify(&bytes, subject)).collect())
}

/// Lists the referrers, and stores the file of each new one.
async fn download(registry: &Registry, subject: Digest, cache: &Cache) -> Result<Vec<Digest>, ImageError> {
    let referrers = registry.referrers(subject, KIND).await?;
    for referrer in referrers.iter().filter(|referrer| cache.own_derived_bytes(&file_of(**referrer)).is_none()) {
        match registry.file_of(*referrer, cache).await {
            Ok(bytes) => cache.put_own_derived(&file_of(*referrer), &[&bytes])?,
            Err(error) if error.is_temporary() => return Err(error),
            // A referrer that is deleted or malformed is no audit, and must not hide the others.
            Err(_) => {}
        }
    }
    Ok(referrers)
}

fn file_of(referrer: Digest) -> String {
    format!("referrer-1-{}", referrer.to_hex())
}
