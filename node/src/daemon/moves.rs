//! Learns which new repositories reviewers have accepted, and which advisories are in force: from the node's policy, and from the
//! declarations in the coordinator's log.
//!
//! Only declarations of people count whom the node's own policy lists. A coordinator can withhold one, but cannot make one.
//! Signers of provenance and Debian's addresses reach each job by the same way.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use quorate_proto::Purl;
use quorate_proto::declaration::{Declaration, VerifiedDeclaration};
use quorate_proto::network::DebianAddresses;
use quorate_registries::cache::Currency;
use quorate_registries::{Http, RegistryError};
use quorate_tally::Policy;
use quorate_tally::advisories::{Advisories, Notice};
use serde::Deserialize;
use tokio::sync::{Mutex, watch};
use url::Url;

/// The longest time that a build waits for the coordinator.
const PATIENCE: Duration = Duration::from_secs(10);

/// How often a node with workers asks.
const FOLLOW_EVERY: Duration = Duration::from_secs(5);

/// Declarations that are asked for at once, and the size of the largest such page.
const PAGE_ROWS: usize = 500;
const PAGE_BYTES_MAX: u64 = 16 << 20;

/// What people have declared, as far as it matters to a job.
#[derive(Clone)]
pub(super) struct Declared {
    /// The accepted repositories, each with its package.
    pub(super) moves: Vec<(Purl, String)>,
    pub(super) advisories: Arc<Vec<Notice>>,
}

/// The accepted repositories and the advisories, as far as the log was read.
pub(super) struct Moves {
    policy: Policy,
    /// The list of declarations. `None` without a coordinator, or without anybody who may vouch or advise.
    list: Option<(Http, Url)>,
    read: Mutex<Read>,
    /// What was in force when the log was read last.
    known: watch::Sender<Declared>,
    debian: watch::Sender<DebianAddresses>,
}

#[derive(Default)]
struct Read {
    /// The log index of the newest declaration that was read.
    newest: Option<u64>,
    /// Vouches for repositories, advisories and retractions.
    kept: Vec<Arc<VerifiedDeclaration>>,
}

/// The answer of a coordinator, newest first. Only the envelopes are trusted.
#[derive(Deserialize)]
struct Page {
    declarations: Vec<Row>,
    next: Option<u64>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Row {
    log_index: u64,
    envelope: String,
}

impl Declared {
    fn of(policy: &Policy, declarations: &[Arc<VerifiedDeclaration>]) -> Self {
        let advisories = Advisories::among(policy, declarations.iter().map(Arc::as_ref)).with_those_of(policy);
        Self { moves: policy.accepted_moves(declarations, SystemTime::now().into()), advisories: Arc::new(advisories) }
    }
}

impl Moves {
    pub(super) fn new(policy: &Policy, coordinator: Option<&str>) -> Self {
        let url = |address: &str| Url::parse(&format!("{}/api/v1/declarations", address.trim_end_matches('/'))).ok();
        let has_signers = policy.takes_vouches() || Advisories::can_be_signed(policy);
        let list = coordinator.filter(|_| has_signers).and_then(|address| Some((Http::new().ok()?, url(address)?)));
        let known = watch::Sender::new(Declared::of(policy, &[]));
        Self { policy: policy.clone(), list, read: Mutex::default(), known, debian: watch::Sender::default() }
    }

    /// What is known without a request.
    pub(super) fn known(&self) -> Declared {
        self.known.borrow().clone()
    }

    /// Whose provenance verifies under the same policy.
    pub(super) fn signers(&self) -> quorate_proto::attested::Signers {
        self.policy.signers()
    }

    /// The addresses of Debian's services that the network hands out.
    pub(super) fn debian(&self) -> DebianAddresses {
        self.debian.borrow().clone()
    }

    /// Sets these addresses for the jobs that are handed out from now on.
    pub(super) fn set_debian(&self, handed: DebianAddresses) {
        self.debian.send_replace(handed);
    }

    /// Keeps [`Self::known`] up to date, for the jobs of workers.
    pub(super) async fn follow(self: Arc<Self>) {
        loop {
            self.known.send_replace(self.current().await);
            tokio::time::sleep(FOLLOW_EVERY).await;
        }
    }

    /// What is in force. Takes one small request if nothing was declared since the last call. Without an answer, what is known holds.
    pub(super) async fn current(&self) -> Declared {
        let mut read = self.read.lock().await;
        if let Ok(Err(error)) = tokio::time::timeout(PATIENCE, self.catch_up(&mut read)).await {
            // The task that submits results reports a coordinator that does not answer.
            tracing::debug!(error = &error as &dyn std::error::Error, "no list of declarations");
        }
        Declared::of(&self.policy, &read.kept)
    }

    async fn catch_up(&self, read: &mut Read) -> Result<(), RegistryError> {
        let Some((http, list)) = &self.list else { return Ok(()) };
        let (mut newest, mut kept, mut before) = (read.newest, Vec::new(), None::<u64>);
        loop {
            let mut url = list.clone();
            let limit = if before.is_none() { 1 } else { PAGE_ROWS };
            url.query_pairs_mut().append_pair("limit", &limit.to_string()).extend_pairs(before.map(|at| ("before", at.to_string())));
            let answer = http.bytes(&url, "application/json", Currency::Now, PAGE_BYTES_MAX).await?;
            let page: Page = serde_json::from_slice(&answer.bytes)
                .map_err(|error| RegistryError::Unreadable { url: Box::new(url.clone()), reason: error.to_string() })?;
            for row in page.declarations.iter().filter(|row| Some(row.log_index) > read.newest) {
                newest = newest.max(Some(row.log_index));
                kept.extend(VerifiedDeclaration::verify(row.envelope.as_bytes()).ok().filter(|one| self.matters(one)).map(Arc::new));
            }
            // A server whose pages do not advance would keep the node here.
            before = page.next.filter(|next| Some(*next) > read.newest && before.is_none_or(|before| *next < before));
            if before.is_none() {
                read.newest = newest;
                read.kept.extend(kept);
                return Ok(());
            }
        }
    }

    fn matters(&self, declared: &VerifiedDeclaration) -> bool {
        self.policy.hears(declared.declaration())
            && match declared.declaration() {
                Declaration::PackageVouch(vouch) => vouch.repository.is_some(),
                other => matches!(other, Declaration::Advisory(_) | Declaration::Retraction(_)),
            }
    }
}
