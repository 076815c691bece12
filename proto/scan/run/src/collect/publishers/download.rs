//! Downloads a publisher's file, and remembers the last good one.
//!
//! The remembered file exposes a host that serves an older one. It also keeps the publisher's findings in force while the host fails.
//! It is stored in the cache's memory, which neither the size limit nor `quorate cache clear` removes.

use quorate_manual::say;
use quorate_proto::Digest;
use quorate_proto::verified::VerifiedStatement;
use quorate_publishers::Publication;
use quorate_registries::cache::Cache;
use quorate_registries::cache::memory::MemoryFolder;
use quorate_report::PublisherCheck;
use tokio::task::spawn_blocking;

use super::earlier;
use crate::clock::now;
use crate::settings::trust::Publisher;

/// The result of asking one publisher.
pub(super) struct Download {
    /// The current file or, if `check` has a problem, the last good one.
    pub(super) publication: Option<Publication>,
    /// The findings of earlier files that `publication` has neither kept, corrected nor retracted.
    pub(super) lost_findings: Vec<VerifiedStatement>,
    pub(super) check: PublisherCheck,
}

pub(super) async fn of(publisher: Publisher, cache: Cache) -> Download {
    let Publisher { name, url, key, .. } = publisher;
    let file_name = format!("publisher-{}", Digest::of(format!("{key} {url}").as_bytes()).to_hex());
    let memory = MemoryFolder::open_in_cache(&cache);
    let bytes = memory.as_ref().ok().and_then(|memory| memory.read(&file_name).ok().flatten());
    // A damaged file counts as missing.
    let seen = bytes.as_deref().and_then(|bytes| Publication::time_of(bytes, key, now()).ok());

    let mut check = PublisherCheck::default();
    check.status = "read";
    let mut lost_findings = Vec::new();
    let publication = match quorate_publishers::fetch(&url, key, seen, now()).await {
        Ok(current) => {
            let store = |memory: &MemoryFolder| {
                let current_bytes = current.bytes();
                let is_new = bytes.as_ref() != Some(&current_bytes);
                lost_findings = earlier::lost_findings(memory, &file_name, bytes.as_deref().filter(|_| is_new), &current)?;
                if is_new { memory.write(&file_name, &current_bytes) } else { Ok(()) }
            };
            if let Err(error) = memory.as_ref().map_err(|error| std::io::Error::other(error.to_string())).and_then(store) {
                say!("note: the file of the publisher {name} cannot be stored, so a later scan may accept an older one: {error}");
            }
            Some(current)
        }
        Err(error) => {
            // Formats such as SARIF have no place for this.
            say!("note: the publisher {name} verifies nothing: {error}");
            check.status = error.name();
            check.problem = Some(error.to_string());
            let last_good = spawn_blocking(move || Publication::verify(&bytes?, key, None, now()).ok()).await.ok().flatten();
            if let (Ok(memory), Some(last_good)) = (&memory, &last_good) {
                lost_findings = earlier::lost_findings(memory, &file_name, None, last_good).unwrap_or_default();
            }
            last_good
        }
    };
    check.name = name;
    check.url = url.to_string();
    check.signed_at = publication.as_ref().map(Publication::signed_at);
    Download { publication, lost_findings, check }
}
