//! The signed watch list, and its latest changes.
//!
//! Nodes keep the list too, and hand it back when the coordinator shows another one. After a restore that brings back what the backup
//! lacks. The record of changes tells such a list from an earlier one, and keeps what the owner has changed since the restore.
//! `docs/spec/network.md`, section "The watch list".

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};
use std::time::SystemTime;

use anyhow::Context as _;
use quorate_proto::dsse::Envelope;
use quorate_proto::format::Format;
use quorate_proto::network::{WATCH_LIST_BYTES_MAX, WatchList};
use quorate_proto::statement::predicate_type;
use quorate_proto::{SecretKey, Timestamp};
use serde::{Deserialize, Serialize};

use super::{State, WATCH_CHANGES, WATCH_LIST};

const FORMAT: Format = Format { name: "quorate-watch-changes", version: 1 };

/// The predicate type of the list.
const LIST_FORMAT: Format = Format { name: "urn:quorate:watch-list", version: 1 };

/// Most changes that are remembered. A list that was lost before these is no longer taken back.
const CHANGES_MAX: usize = 64;

/// Held while a list is taken back. Otherwise a second one could meet the new list without its record, and count as known.
static TAKING: Mutex<()> = Mutex::new(());

/// The list as it was read.
pub(crate) struct Stored<'a> {
    state: &'a State,
    key: &'a SecretKey,
    signed: Option<Vec<u8>>,
    /// Without an origin if there is none yet.
    pub(crate) list: WatchList,
}

/// The changes that have led to the list. It is written after the list, and counts only if it ends with the list's serial.
#[derive(Serialize, Deserialize)]
struct Record {
    format: String,
    /// The serial of the list before the first of these changes.
    since: u64,
    changes: Vec<Change>,
}

/// Two consecutive lists, each without the packages that both have.
#[derive(Serialize, Deserialize)]
struct Change {
    before: WatchList,
    after: WatchList,
}

/// Fails if a newer release wrote the list or its record of changes.
pub(crate) fn refuse_newer(state: &State) -> anyhow::Result<()> {
    let reading = || format!("reading `{}`", state.place(WATCH_LIST).display());
    let list = state.get(WATCH_LIST).with_context(reading)?.unwrap_or_default();
    let envelope = Envelope::parse(&list, WATCH_LIST_BYTES_MAX).ok();
    if let Some(kind) = envelope.and_then(|envelope| predicate_type(envelope.payload()).ok()) {
        LIST_FORMAT.refuse_newer(kind.as_bytes()).with_context(reading)?;
    }
    LIST_FORMAT.refuse_newer(&list).with_context(reading)?;
    Ok(state.refuse_newer(WATCH_CHANGES, FORMAT)?)
}

impl<'a> Stored<'a> {
    /// Reads the list, and verifies it with the log's key.
    pub(crate) fn read(state: &'a State, key: &'a SecretKey) -> anyhow::Result<Self> {
        refuse_newer(state)?;
        let reading = || format!("reading `{}`", state.place(WATCH_LIST).display());
        let signed = state.get(WATCH_LIST).with_context(reading)?;
        let list = signed.as_ref().map(|bytes| WatchList::verify(bytes, &key.signer_id())).transpose().with_context(reading)?;
        Ok(Self { state, key, signed, list: list.unwrap_or_default() })
    }

    /// Signs a list, and puts it in the place of this one. Returns false, and changes nothing, if that has changed since it was read.
    pub(crate) fn replace(&self, list: WatchList) -> anyhow::Result<bool> {
        self.continue_from(&self.list, self.record()?, list)
    }

    /// Takes back a verified list with its envelope, unless it is this one or an earlier state of it. Returns whether it was news.
    pub(crate) fn take_back(state: &'a State, key: &'a SecretKey, offered: &WatchList, envelope: &[u8]) -> anyhow::Result<bool> {
        let _taking = TAKING.lock().unwrap_or_else(PoisonError::into_inner);
        loop {
            let stored = Self::read(state, key)?;
            let record = stored.record()?;
            if record.knows(offered.serial) {
                return Ok(false);
            }
            let is_taken = if stored.list.serial < offered.serial { stored.swap(envelope)? } else { stored.merge(offered, record)? };
            if is_taken {
                return Ok(true);
            }
        }
    }

    /// Repeats on a lost list the changes that were made after it.
    fn merge(&self, lost: &WatchList, mut record: Record) -> anyhow::Result<bool> {
        record.since = lost.serial;
        record.changes.retain(|change| change.after.serial > lost.serial);
        let merged = record.changes.iter().fold(lost.clone(), |list, change| change.apply(list));
        // This is no change of the owner's, so an even newer lost list does not get it.
        self.continue_from(&merged, record, merged.clone())
    }

    /// Stores `list`, and adds to the record how it differs from `before`.
    fn continue_from(&self, before: &WatchList, mut record: Record, list: WatchList) -> anyhow::Result<bool> {
        // The time keeps the serial rising after the file was lost, or restored from a backup.
        let now = u64::try_from(Timestamp::from(SystemTime::now()).unix_seconds())?;
        let list = WatchList { serial: now.max(self.list.serial + 1), ..list };
        record.add(Change::between(before, &list));
        let envelope = list.sign(self.key);
        WatchList::verify(envelope.bytes(), &self.key.signer_id())?;
        if !self.swap(envelope.bytes())? {
            return Ok(false);
        }
        self.state.put(WATCH_CHANGES, &serde_json::to_vec(&record)?).with_context(|| self.writing(WATCH_CHANGES))?;
        Ok(true)
    }

    fn swap(&self, envelope: &[u8]) -> anyhow::Result<bool> {
        self.state.swap(WATCH_LIST, self.signed.as_deref(), envelope).with_context(|| self.writing(WATCH_LIST))
    }

    fn writing(&self, name: &str) -> String {
        format!("writing `{}`", self.state.place(name).display())
    }

    /// The record of this list. One that is missing, damaged or about another list begins anew.
    fn record(&self) -> anyhow::Result<Record> {
        let bytes = self.state.get(WATCH_CHANGES).with_context(|| format!("reading `{}`", self.state.place(WATCH_CHANGES).display()))?;
        let record = bytes.and_then(|bytes| serde_json::from_slice::<Record>(&bytes).ok());
        let ends_here = |record: &Record| record.changes.last().is_some_and(|last| last.after.serial == self.list.serial);
        let record = record.filter(|record| FORMAT.read(&record.format).is_ok() && ends_here(record));
        Ok(record.unwrap_or_else(|| Record { format: FORMAT.marker(), since: self.list.serial, changes: Vec::new() }))
    }
}

impl Record {
    /// Whether the list has come from the one with this serial.
    fn knows(&self, serial: u64) -> bool {
        serial <= self.since || self.changes.iter().any(|change| change.after.serial == serial)
    }

    fn add(&mut self, change: Change) {
        self.changes.push(change);
        if self.changes.len() > CHANGES_MAX {
            self.since = self.changes.remove(0).after.serial;
        }
    }
}

impl Change {
    fn between(before: &WatchList, after: &WatchList) -> Self {
        Self {
            before: WatchList { packages: &before.packages - &after.packages, ..before.clone() },
            after: WatchList { packages: &after.packages - &before.packages, ..after.clone() },
        }
    }

    /// Makes the same change to another list.
    fn apply(&self, mut list: WatchList) -> WatchList {
        let Self { before, after } = self;
        list.packages = changed(&list.packages, &before.packages, &after.packages);
        list.registries = changed(&list.registries, &before.registries, &after.registries);
        list.feeds.retain(|kind, _| after.feeds.contains_key(kind) || !before.feeds.contains_key(kind));
        list.feeds.extend(after.feeds.clone().into_iter().filter(|(kind, address)| before.feeds.get(kind) != Some(address)));
        for (address, before, after) in [
            (&mut list.debian.mirror, &before.debian.mirror, &after.debian.mirror),
            (&mut list.debian.security, &before.debian.security, &after.debian.security),
            (&mut list.debian.buildinfo, &before.debian.buildinfo, &after.debian.buildinfo),
            (&mut list.debian.snapshot, &before.debian.snapshot, &after.debian.snapshot),
        ] {
            if before != after {
                address.clone_from(after);
            }
        }
        list
    }
}

/// A set without what `after` has dropped, and with what it has gained.
fn changed<T: Ord + Clone>(set: &BTreeSet<T>, before: &BTreeSet<T>, after: &BTreeSet<T>) -> BTreeSet<T> {
    &(set - &(before - after)) | &(after - before)
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use quorate_proto::PackageType;

    use super::*;

    fn list(serial: u64, packages: &str) -> WatchList {
        let packages = packages.split(' ').map(|name| format!("pkg:pypi/{name}").parse().unwrap()).collect();
        WatchList { origin: "log".to_owned(), serial, packages, ..WatchList::default() }
    }

    #[test]
    fn lost_lists_come_back_in_any_order_and_later_changes_stay() {
        let (folder, key) = (tempfile::tempdir().unwrap(), SecretKey::from_seed(&[1; 32]));
        let state = State::Files(folder.path().to_owned());
        let held = || Stored::read(&state, &key).unwrap();
        let offer = |list: &WatchList| Stored::take_back(&state, &key, list, list.clone().sign(&key).bytes()).unwrap();
        assert!(offer(&list(10, "a b")), "the backup");
        assert!(held().replace(list(0, "b new")).unwrap());
        let since_restore = held().list;

        assert!(offer(&list(20, "a b lost")));
        assert_eq!(held().list.packages, list(0, "b lost new").packages);
        assert!(offer(&list(30, "a later")));
        let merged = held().list;
        assert_eq!(merged.packages, list(0, "later new").packages);
        for known in [list(5, "old"), list(20, "a b lost"), list(25, "between"), list(30, "a later"), since_restore, merged.clone()] {
            assert!(!offer(&known) && held().list == merged, "{known:?}");
        }
    }

    #[test]
    fn a_change_touches_only_the_addresses_and_registries_that_it_has_changed() {
        let with = |feeds: &[[&str; 2]], registries: &[PackageType], snapshot: Option<&str>| {
            let mut list = list(1, "a");
            list.feeds = feeds.iter().map(|[kind, address]| ((*kind).to_owned(), (*address).to_owned())).collect();
            list.registries = registries.iter().copied().collect();
            list.debian.snapshot = snapshot.map(str::to_owned);
            list
        };
        let before = with(&[["npm", "1"], ["pypi", "1"], ["cargo", "1"]], &[PackageType::Npm], Some("1"));
        let after = with(&[["npm", "1"], ["pypi", "3"]], &[PackageType::Npm, PackageType::Maven], None);
        let lost = with(&[["npm", "2"], ["pypi", "2"], ["cargo", "1"]], &[], Some("2"));
        assert_eq!(Change::between(&before, &after).apply(lost), with(&[["npm", "2"], ["pypi", "3"]], &[PackageType::Maven], None));
    }

    #[test]
    fn files_of_a_newer_release_are_named_and_stay_as_they_are() {
        let key = SecretKey::from_seed(&[1; 32]);
        for (name, content, known) in [
            (WATCH_CHANGES, r#"{"format":"quorate-watch-changes/2","since":0,"changes":[]}"#, "quorate-watch-changes/1"),
            (WATCH_CHANGES, "quorate-watch-changes/2\nadd pkg:pypi/a\n", "quorate-watch-changes/1"),
            (WATCH_LIST, r#"{"type":"urn:quorate:watch-list/v2"}"#, "urn:quorate:watch-list/1"),
        ] {
            let folder = tempfile::tempdir().unwrap();
            let state = State::Files(folder.path().to_owned());
            state.put(name, content.as_bytes()).unwrap();
            let message = format!("{:#}", Stored::read(&state, &key).and_then(|held| held.replace(list(0, "a"))).unwrap_err());
            assert!([name, "/2 comes from a newer release", known].iter().all(|part| message.contains(part)), "{message}");
            assert_eq!(state.get(name).unwrap().unwrap(), content.as_bytes());
        }
    }
}
