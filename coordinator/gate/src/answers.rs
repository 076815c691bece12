//! What was answered about releases and advisories. It spares questions, and serves while nobody can be asked.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use quorate_proto::format::Format;
use quorate_proto::{Digest, Purl, Timestamp};
use quorate_registries::cache::Cache;
use quorate_tally::Policy;
use quorate_tally::advisories::{Advisories, Notice};
use quorate_tally::comparisons::ComparisonVerdict;
use quorate_tally::cooldown::{CooldownIndex, KnownFiles};
use serde::{Deserialize, Serialize};

use crate::clock::{is_fresh, now};
use crate::judge::Known;

/// How long an answer is used without asking again.
pub(crate) const FRESH: Duration = Duration::from_mins(1);

/// How long an answer serves while nobody can be asked. An advisory from this time would be missed.
const STALE: Duration = Duration::from_hours(7 * 24);

/// The version of a kept answer. Those without one have no details.
const FORMAT: Format = Format { name: "quorate-gate-answer", version: 2 };

/// Answers in memory. An installation asks for some thousand releases.
const RECENT_MAX: usize = 10_000;

#[derive(Debug)]
pub(crate) struct Answers {
    recent: Mutex<HashMap<Purl, Recent>>,
    /// The last list of signed advisories. It does not expire.
    advisories: Mutex<Arc<Advisories>>,
    advisories_added_at: Mutex<Option<Instant>>,
    /// Has all of them, also after a restart.
    cache: Cache,
    /// Answers under another policy say nothing, unless only the rules of the gate or the cooldowns differ.
    policy: Arc<Policy>,
    basis: Digest,
}

/// An answer, and when it was given.
type Recent = (Instant, KnownFiles);

#[derive(Serialize, Deserialize)]
struct Kept {
    version: Option<u32>,
    at: Timestamp,
    known: Vec<Known>,
    /// Needs no version of its own: earlier gates ignore it, and without it each file gets its longest cooldown.
    #[serde(default)]
    cooldowns: CooldownIndex,
    /// Needs no version either: without it, no file passes by its source comparisons.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    compared: Vec<ComparisonVerdict>,
}

impl Answers {
    pub(crate) fn new(cache: Cache, policy: Arc<Policy>) -> Self {
        let kept = policy.find_stored(|digest| cache.own_derived_bytes(&advisories_name(digest)));
        let kept = kept.and_then(|bytes| serde_json::from_slice::<Vec<Notice>>(&bytes).ok());
        let advisories = Mutex::new(Arc::new(kept.into_iter().flatten().collect()));
        Self { recent: Mutex::default(), advisories, advisories_added_at: Mutex::default(), cache, basis: policy.basis(), policy }
    }

    /// Returns the answers for another policy. They include the stored ones only if those hold under that policy too.
    pub(crate) fn with_policy(&self, policy: Arc<Policy>) -> Self {
        Self::new(self.cache.clone(), policy)
    }

    pub(crate) fn advisories(&self) -> Arc<Advisories> {
        Arc::clone(&self.advisories.lock().unwrap_or_else(PoisonError::into_inner))
    }

    pub(crate) fn keep_advisories(&self, advisories: Arc<Advisories>) {
        let mut held = self.advisories.lock().unwrap_or_else(PoisonError::into_inner);
        if !Arc::ptr_eq(&held, &advisories) && *held != advisories {
            self.store_advisories(&advisories);
        }
        *held = advisories;
    }

    /// Adds the advisories that another command or policy has `verified`. They are read once a minute, because that checks each signature.
    pub(crate) fn add_advisories(&self, verified: impl FnOnce() -> Advisories) {
        let mut added_at = self.advisories_added_at.lock().unwrap_or_else(PoisonError::into_inner);
        if added_at.is_some_and(|at| at.elapsed() < FRESH) {
            return;
        }
        let verified = verified();
        let mut held = self.advisories.lock().unwrap_or_else(PoisonError::into_inner);
        Arc::make_mut(&mut held).merge(verified);
        self.store_advisories(&held);
        *added_at = Some(Instant::now());
    }

    /// Writes the advisories again if trimming the cache has removed them. Answers that outlive them would let their files pass.
    pub(crate) fn restore_advisories(&self) {
        let held = self.advisories.lock().unwrap_or_else(PoisonError::into_inner);
        if self.cache.own_derived_bytes(&advisories_name(self.basis)).is_none() {
            self.store_advisories(&held);
        }
    }

    fn store_advisories(&self, advisories: &Advisories) {
        let kept = serde_json::to_vec(&advisories.signed().collect::<Vec<_>>()).expect("advisories are plain data");
        if let Err(error) = self.cache.put_own_derived(&advisories_name(self.basis), &[&kept]) {
            tracing::warn!(%error, "the advisories could not be kept: check the disk");
        }
    }

    /// An answer that need not be asked for again.
    pub(crate) fn newest(&self, release: &Purl) -> Option<KnownFiles> {
        let recent = self.recent.lock().unwrap_or_else(PoisonError::into_inner);
        recent.get(release).filter(|(at, _)| at.elapsed() < FRESH).map(|(_, known)| known.clone())
    }

    /// The last answer, for a time in which nobody can be asked.
    pub(crate) fn last(&self, release: &Purl) -> Option<KnownFiles> {
        let bytes = self.policy.find_stored(|digest| self.cache.own_derived_bytes(&name(digest, release)))?;
        let kept: serde_json::Value = serde_json::from_slice(&bytes).ok()?;
        if let Some(Err(error)) = kept["version"].as_u64().map(|version| FORMAT.accept(version)) {
            tracing::warn!(%release, "the last answer in the gate's cache is not used: {error}");
            return None;
        }
        let kept: Kept = serde_json::from_slice(&bytes).ok()?;
        is_fresh(kept.at, STALE).then(|| {
            tracing::warn!(%release, since = %kept.at, "nobody can be asked: the last answer decides");
            let known = if kept.version.is_some() { kept.known } else { kept.known.into_iter().map(Known::upgraded).collect() };
            let mut known = KnownFiles::new(known, kept.cooldowns);
            known.compared = kept.compared;
            known
        })
    }

    pub(crate) fn keep(&self, release: &Purl, known: &KnownFiles) {
        let mut recent = self.recent.lock().unwrap_or_else(PoisonError::into_inner);
        if recent.len() >= RECENT_MAX {
            recent.retain(|_, (at, _)| at.elapsed() < FRESH);
        }
        recent.insert(release.clone(), (Instant::now(), known.clone()));
        drop(recent);
        let KnownFiles { conclusions, cooldowns, compared, .. } = known.clone();
        let kept = Kept { version: Some(FORMAT.version), at: now(), known: conclusions, cooldowns, compared };
        let kept = serde_json::to_vec(&kept).expect("an answer is plain data");
        if let Err(error) = self.cache.put_own_derived(&name(self.basis, release), &[&kept]) {
            tracing::warn!(%error, "an answer could not be kept: check the disk");
        }
    }
}

fn name(policy: Digest, release: &Purl) -> String {
    format!("answer-{}", Digest::of(format!("{policy} {release}").as_bytes()).to_hex())
}

fn advisories_name(policy: Digest) -> String {
    format!("advisories-{}", policy.to_hex())
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use quorate_proto::track_record::DepartureKind;
    use quorate_tally::conclusion::Caveat;
    use quorate_tally::cooldown::CooldownFacts;

    use super::*;

    #[test]
    fn an_answer_without_a_version_opens_with_its_accusing_votes_also_under_new_rules() {
        let folder = tempfile::tempdir().unwrap();
        let text = quorate_tests::policy(1, &[quorate_tests::Member::new(1)]).replace("version = 1", "version = 3");
        let with_rules = Policy::parse(&format!("{text}\n[gate]\nunknown = \"warn\"\n")).unwrap();
        let answers = Answers::new(Cache::open(folder.path().join("cache")).unwrap(), Arc::new(with_rules));
        let release: Purl = "pkg:pypi/a@1".parse().unwrap();
        let kept = serde_json::json!({"at": now(), "known": [{
            "artifact": {"package": release, "file": "a-1.whl", "digest": Digest::of(b"a")},
            "state": "pending",
            "disposition": "not-enough-evidence",
            "reason": "0 agree, 2 differ, 0 could not build; 2 of 3 operators have answered, threshold 3",
        }]});
        answers.cache.put_own_derived(&name(Digest::of(text.as_bytes()), &release), &[kept.to_string().as_bytes()]).unwrap();
        assert_eq!(answers.last(&release).unwrap().conclusions[0].details.caveat, Some(Caveat::Accused));
    }

    #[test]
    fn kinds_of_signal_outlast_a_restart_and_are_unknown_in_an_answer_that_lacks_them() {
        let folder = tempfile::tempdir().unwrap();
        let text = quorate_tests::policy(1, &[quorate_tests::Member::new(1)]).replace("version = 1", "version = 6");
        let open = |text: &str| Answers::new(Cache::open(folder.path().join("cache")).unwrap(), Arc::new(Policy::parse(text).unwrap()));
        let with_cooldowns = text.replace("version = 6", "version = 7") + "\n[cooldown]\n";
        let release: Purl = "pkg:pypi/a@1".parse().unwrap();
        let signals = |known: &KnownFiles| known.cooldowns.of_files(&known.conclusions).unwrap().signals;

        let kept = serde_json::json!({"version": 2, "at": now(), "known": [{
            "artifact": {"package": release, "file": "a-1.whl", "digest": Digest::of(b"a")},
            "state": "reproduced",
            "disposition": "met",
            "reason": "1 agree",
            "departure": "notable",
        }]});
        let earlier = open(&text);
        earlier.cache.put_own_derived(&name(earlier.basis, &release), &[kept.to_string().as_bytes()]).unwrap();
        let mut known = open(&with_cooldowns).last(&release).unwrap();
        assert_eq!(signals(&known), [DepartureKind::Unknown].into());

        let mut facts = CooldownFacts::default();
        facts.signals.insert(DepartureKind::Unsigned);
        known.cooldowns.insert(known.conclusions[0].artifact.clone(), facts);
        open(&with_cooldowns).keep(&release, &known);
        assert_eq!(signals(&open(&with_cooldowns).last(&release).unwrap()), [DepartureKind::Unsigned].into());
    }
}
