//! Keeps what images contain on disk, and the decisions about them in memory. An audit goes on after its request has ended.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use futures::FutureExt as _;
use futures::future::{BoxFuture, Shared};
use quorate_images::contents::{Auditor, Contents};
use quorate_images::{ImageError, Location, Reference};
use quorate_proto::{Digest, Timestamp};
use quorate_registries::cache::Cache;
use serde::{Deserialize, Serialize};
use tokio::sync::Semaphore;

use super::Admission;
use crate::clock::now;
use crate::decide::Decision;

/// A decision is made again once it is this old, and is not used once it is older than that.
const FRESH: Duration = Duration::from_secs(10);
const USABLE: Duration = Duration::from_mins(1);
/// How long an audit is kept if a registry of its packages has failed.
const UNFINISHED_KEPT: Duration = Duration::from_mins(10);
const AUDITS_AT_ONCE: usize = 2;

pub(super) struct Audits {
    auditor: Auditor,
    pub(super) cache: Cache,
    turns: Semaphore,
    decided: Mutex<HashMap<String, Slot>>,
}

#[derive(Default)]
struct Slot {
    last: Option<(Instant, Decision)>,
    running: Option<Shared<BoxFuture<'static, Decision>>>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Stored {
    audited_at: Timestamp,
    platforms: Vec<Contents>,
}

impl Audits {
    pub(super) fn new(auditor: Auditor, cache: Cache) -> Self {
        Self { auditor, cache, turns: Semaphore::new(AUDITS_AT_ONCE), decided: Mutex::default() }
    }

    fn decided(&self) -> MutexGuard<'_, HashMap<String, Slot>> {
        self.decided.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn contents(&self, image: &Reference) -> Result<Vec<Contents>, ImageError> {
        let key = format!("{} {:?}", image.digest().unwrap_or_default(), self.auditor.wanted().architectures);
        let name = format!("audit-2-{}", Digest::of(key.as_bytes()).to_hex());
        let stored = self.cache.own_derived_bytes(&name).and_then(|bytes| serde_json::from_slice::<Stored>(&bytes).ok());
        let is_usable =
            |stored: &Stored| stored.platforms.iter().all(Contents::is_final) || now() < stored.audited_at.plus(UNFINISHED_KEPT);
        let outdated = match stored {
            Some(stored) if is_usable(&stored) => return Ok(stored.platforms),
            other => other,
        };
        let _turn = self.turns.acquire().await.map_err(std::io::Error::other)?;
        tracing::info!(image = image.whole(), "audit begins");
        let platforms = match (self.auditor.audit(&Location::Registry(image.clone())).await, outdated) {
            // The bytes of a digest never change, so the earlier audit still holds.
            (Err(error), Some(outdated)) if error.is_temporary() => outdated.platforms,
            (audited, _) => audited?,
        };
        let stored = Stored { platforms, audited_at: now() };
        self.cache.put_own_derived(&name, &[&serde_json::to_vec(&stored).map_err(std::io::Error::other)?])?;
        Ok(stored.platforms)
    }
}

impl Admission {
    /// The decision about an image whose reference has a digest.
    pub(super) async fn decision(self: &Arc<Self>, image: &Reference) -> Decision {
        let key = image.clone_with_digest(image.digest().unwrap_or_default().to_owned()).whole();
        let running = {
            let mut decided = self.audits.decided();
            let last = decided.get(&key).and_then(|slot| slot.last.clone()).filter(|(at, _)| at.elapsed() < USABLE);
            if let Some((_, decision)) = last.as_ref().filter(|(at, _)| at.elapsed() < FRESH) {
                return decision.clone();
            }
            decided.retain(|_, slot| slot.running.is_some() || slot.last.as_ref().is_some_and(|(at, _)| at.elapsed() < USABLE));
            let running = decided.entry(key.clone()).or_default().running.get_or_insert_with(|| self.begin(key, image.clone())).clone();
            if let Some((_, decision)) = last {
                return decision;
            }
            running
        };
        running.await
    }

    fn begin(self: &Arc<Self>, key: String, image: Reference) -> Shared<BoxFuture<'static, Decision>> {
        let own = Arc::clone(self);
        let task = tokio::spawn(async move {
            let deciding = async {
                match own.audits.contents(&image).await {
                    Ok(platforms) => own.decide(&image, &platforms).await,
                    Err(error) => own.unread(&error),
                }
            };
            let decided = std::panic::AssertUnwindSafe(deciding).catch_unwind().await;
            let decision = decided.unwrap_or_else(|_| own.undecided("its audit has failed".to_owned()));
            own.audits.decided().insert(key, Slot { last: Some((Instant::now(), decision.clone())), running: None });
            decision
        });
        let ended = self.undecided("the webhook is ending".to_owned());
        task.map(|decided| decided.unwrap_or(ended)).boxed().shared()
    }
}
