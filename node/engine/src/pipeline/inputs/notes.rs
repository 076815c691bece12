//! Remembers the age and the scan of each input in the cache, because most builds use the same few thousand files.
//!
//! A note that cannot be read or written only costs another request or scan.

use quorate_proto::{Digest, Timestamp};
use quorate_registries::cache::Cache;

use super::Input;
use super::standing::Scan;
use crate::ecosystem::Context;
use crate::finding::builder;

/// The notes about one input.
pub(super) struct Notes<'c> {
    cache: &'c Cache,
    date_name: String,
    scan_name: String,
}

impl<'c> Notes<'c> {
    /// The notes are kept apart by registry and by access to git, because a scanned project can choose those for its own scan.
    pub(super) fn about(context: &'c Context, input: &Input) -> Self {
        let listed = format!("{} {:?} {} {:?}", input.package, input.file, input.digest, context.registries);
        let scanned = format!("{listed} {} {:?}", builder().version, context.git);
        let name = |prefix: &str, key: &str| format!("{prefix}-{}", Digest::of(key.as_bytes()).to_hex());
        Self { cache: &context.cache, date_name: name("input-date", &listed), scan_name: name("input-scan", &scanned) }
    }

    /// Returns since when the input has been public, and whether that is only the time at which this machine first saw it.
    pub(super) fn public_since(&self) -> Option<(Timestamp, bool)> {
        serde_json::from_slice(&self.cache.own_derived_bytes(&self.date_name)?).ok()
    }

    pub(super) fn keep_public_since(&self, time: Timestamp, is_undated: bool) {
        if let Ok(bytes) = serde_json::to_vec(&(time, is_undated)) {
            let _ = self.cache.put_own_derived(&self.date_name, &[&bytes]);
        }
    }

    /// Returns the result of an earlier scan, unless it has expired.
    pub(super) fn scan(&self, now: Timestamp) -> Option<Scan> {
        let (scan, until): (Scan, Option<Timestamp>) = serde_json::from_slice(&self.cache.own_derived_bytes(&self.scan_name)?).ok()?;
        until.is_none_or(|until| now < until).then_some(scan)
    }

    /// Keeps the result of a scan until a time, or else for good.
    pub(super) fn keep_scan(&self, scan: &Scan, until: Option<Timestamp>) {
        if let Ok(bytes) = serde_json::to_vec(&(scan, until)) {
            let _ = self.cache.put_own_derived(&self.scan_name, &[&bytes]);
        }
    }
}
