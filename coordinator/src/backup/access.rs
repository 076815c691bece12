//! Keeps a restore from bringing back a removed receiver or a withdrawn invitation.
//!
//! The access list names what is in force, and is copied with the log. After a restore, whatever it does not name is out of force. So a
//! missing or damaged list gives nobody access. `docs/spec/storage.md`, section "The access list".

use std::collections::BTreeSet;
use std::time::SystemTime;

use anyhow::{Context as _, bail, ensure};
use quorate_proto::Digest;
use ring::hmac;

use crate::alerts::receivers::added::{self, Added, Target};
use crate::alerts::receivers::{disabled, secret};
use crate::config::{AlertsSection, Config, load_key};
use crate::members::invitations::{Invited, Status};
use crate::store::access_list::{AccessList, AccessLists};
use crate::store::files::Paths;
use crate::store::state::ACCESS_LIST;

/// How often an update is tried while other processes change the list.
const ATTEMPTS: usize = 8;

/// A coordinator's receivers and invitations, and the lists that name them.
pub(crate) struct Access {
    lists: AccessLists,
    paths: Paths,
    configured: AlertsSection,
    /// Makes fingerprints secret, so that nobody can test a guessed address against the public list.
    key: hmac::Key,
}

struct Receiver {
    name: String,
    /// Its URL, or its mail addresses.
    target: String,
    is_added: bool,
}

impl Access {
    pub(crate) fn new(config: &Config, lists: AccessLists) -> anyhow::Result<Self> {
        let log_key = load_key(&config.log.key_file).context("loading the log's key")?;
        let key = hmac::Key::new(hmac::HMAC_SHA256, &log_key.seed());
        Ok(Self { lists, paths: Paths::new(&config.data_dir), configured: config.alerts.clone(), key })
    }

    /// Publishes what is in force now, and returns the list's bytes. If the state turns out to be older than the log's list, as in a
    /// restored database, that list is applied first.
    pub(crate) fn update(&self) -> anyhow::Result<Vec<u8>> {
        self.synchronize(false)
    }

    /// As [`Self::update`], but a log that was just copied into the data folder counts as a restore even if the lists agree. The
    /// configuration may be older than both, and the copy may have no list.
    pub(crate) fn apply_restore(&self) -> anyhow::Result<()> {
        self.synchronize(self.paths.has_log() && !self.paths.index().exists() && !self.paths.stage().exists()).map(drop)
    }

    /// The places of the lists.
    pub(crate) fn lists(&self) -> &AccessLists {
        &self.lists
    }

    fn synchronize(&self, mut is_copied: bool) -> anyhow::Result<Vec<u8>> {
        let state = &self.lists.state;
        let parse = |bytes: Option<&[u8]>| bytes.map_or(Ok(None), AccessList::parse).context("reading the access list");
        for _ in 0..ATTEMPTS {
            // The copies are written in the other order. So only a restore makes the published one look newer.
            let published_bytes = self.lists.published().context("reading the log's access list")?;
            let own_bytes = state.get(ACCESS_LIST).context("reading the access list")?;
            let published = parse(published_bytes.as_deref())?;
            let own = parse(own_bytes.as_deref())?.unwrap_or_default();
            let newer = published.clone().filter(|published| published.serial >= own.serial && *published != own);
            let is_restored = std::mem::take(&mut is_copied) || newer.is_some();
            let last = newer.unwrap_or(own);
            if is_restored {
                self.restrict_to(published.is_some().then_some(&last))?;
            }
            let fingerprints = self.in_force()?;
            let serial = last.serial.saturating_add(u64::from(fingerprints != last.fingerprints));
            let bytes = AccessList { serial, fingerprints }.encode();
            let is_kept = own_bytes.as_ref() == Some(&bytes) || state.swap(ACCESS_LIST, own_bytes.as_deref(), &bytes)?;
            let is_published = published_bytes.as_ref() == Some(&bytes);
            if is_kept && (is_published || self.lists.publish(published_bytes.as_deref(), bytes.clone())?) {
                return Ok(bytes);
            }
        }
        bail!("other processes keep changing the access list")
    }

    /// Takes everything out of force that the list does not name.
    fn restrict_to(&self, list: Option<&AccessList>) -> anyhow::Result<()> {
        let state = &self.lists.state;
        let has = |parts: &[&str]| list.is_some_and(|list| list.fingerprints.contains(&self.fingerprint(parts)));
        ensure!(
            list.is_none() || has(&["log"]),
            "the access list was made with another key than `log.key_file`: restore the log's own key"
        );
        for Receiver { name, target, is_added } in self.receivers()? {
            if has(&["receiver", &name, &target]) {
                continue;
            }
            if is_added && list.is_some() && !has(&["receiver", &name]) {
                added::remove(&name, state)?;
                added::forget_place(&name, state)?;
                tracing::warn!(receiver = name, "a restored alert destination is removed, because the log's access list does not have it");
            } else {
                disabled::disable(&name, state)?;
                tracing::warn!(receiver = name, "a restored alert destination is {}", disabled::explain(&name));
            }
        }
        for invited in self.open_invitations()? {
            if !has(&["invitation", &invited.id()]) && invited.withdraw(state)? {
                tracing::warn!(id = invited.id(), "a restored invitation is withdrawn, because the log's access list does not have it");
            }
        }
        Ok(())
    }

    fn in_force(&self) -> anyhow::Result<BTreeSet<Digest>> {
        let mut fingerprints = BTreeSet::from([self.fingerprint(&["log"])]);
        for Receiver { name, target, .. } in self.receivers()? {
            // The name alone tells a receiver that was removed from one whose address has changed.
            fingerprints.insert(self.fingerprint(&["receiver", &name]));
            if !disabled::is_disabled(&name, &self.lists.state)? {
                fingerprints.insert(self.fingerprint(&["receiver", &name, &target]));
            }
        }
        fingerprints.extend(self.open_invitations()?.iter().map(|invited| self.fingerprint(&["invitation", &invited.id()])));
        Ok(fingerprints)
    }

    /// The configured and the added receivers. One whose address cannot be read has an empty target, and gets no alerts anyway.
    fn receivers(&self) -> anyhow::Result<Vec<Receiver>> {
        let mut receivers = Vec::new();
        for hook in &self.configured.webhook {
            let target = hook.url.clone().or_else(|| secret(hook.url_file.as_deref()?).ok()).unwrap_or_default();
            receivers.push(Receiver { name: hook.name.clone(), target, is_added: false });
        }
        for mail in &self.configured.mail {
            receivers.push(Receiver { name: mail.name.clone(), target: mail.to.join(","), is_added: false });
        }
        for (name, settings) in added::list(&self.lists.state).context("reading the alert destinations")? {
            let target = match Added::parse(&settings).map(|added| added.target) {
                Ok(Target::Webhook { url, .. }) => url,
                Ok(Target::Mail { to, .. }) => to.join(","),
                Err(_) => String::new(),
            };
            receivers.push(Receiver { name, target, is_added: true });
        }
        Ok(receivers)
    }

    /// The invitations that are neither used nor withdrawn. Expired ones count, so that the list does not depend on a clock.
    fn open_invitations(&self) -> anyhow::Result<Vec<Invited>> {
        let mut all = Invited::all(&self.lists.state).context("reading the invitations")?;
        let now = SystemTime::now().into();
        all.retain(|invited| matches!(invited.terms.status(now), Status::Open(_) | Status::Expired(_)));
        Ok(all)
    }

    fn fingerprint(&self, parts: &[&str]) -> Digest {
        let text = format!("quorate-access-list\n{}", parts.join("\n"));
        Digest::of(hmac::sign(&self.key, text.as_bytes()).as_ref())
    }
}
