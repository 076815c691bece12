//! Reads the advisories and other declarations in a coordinator's log. The whole list is fetched, so the coordinator learns nothing about
//! the question.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_proto::Digest;
use quorate_proto::declaration::{Declaration, VerifiedDeclaration};
use quorate_tally::Policy;
use quorate_tally::advisories::Advisories;
use tokio::sync::Mutex;

use crate::server::{DECLARATIONS_MAX, Server, ServerError};

/// Most pages that are read: a million declarations.
const PAGES_MAX: usize = 2_000;

/// The advisories of a log, as far as it was read.
#[derive(Debug, Default)]
pub(crate) struct LoggedAdvisories(Mutex<Reading>);

#[derive(Debug, Default)]
struct Reading {
    /// Envelope digest of the newest declaration that was read.
    newest: Option<Digest>,
    accepted: BTreeMap<Digest, Arc<VerifiedDeclaration>>,
    /// `None` before the first reading.
    in_force: Option<Arc<Advisories>>,
}

impl LoggedAdvisories {
    /// The advisories in force. The log is read at the first call.
    pub(crate) async fn once(&self, server: &Server, policy: &Policy) -> Result<Arc<Advisories>, ServerError> {
        let mut reading = self.0.lock().await;
        match &reading.in_force {
            Some(in_force) => Ok(Arc::clone(in_force)),
            None => reading.catch_up(server, policy).await,
        }
    }

    /// The advisories in force at this moment. Takes one small request if nothing was declared since the last call.
    pub(crate) async fn current(&self, server: &Server, policy: &Policy) -> Result<Arc<Advisories>, ServerError> {
        if !Advisories::can_be_signed(policy) {
            return self.once(server, policy).await;
        }
        let newest = server.declaration_page(None, 1).await?.envelopes().next().map(Digest::of);
        let mut reading = self.0.lock().await;
        match reading.in_force.as_ref().filter(|_| reading.newest == newest) {
            Some(in_force) => Ok(Arc::clone(in_force)),
            None => reading.catch_up(server, policy).await,
        }
    }

    /// Returns the wanted ones of the declarations that the policy accepts. Takes one small request if nothing new was declared.
    pub(crate) async fn declarations(
        &self,
        server: &Server,
        policy: &Policy,
        is_wanted: impl Fn(&Declaration) -> bool,
    ) -> Result<Vec<Arc<VerifiedDeclaration>>, ServerError> {
        let newest = server.declaration_page(None, 1).await?.envelopes().next().map(Digest::of);
        let mut reading = self.0.lock().await;
        if reading.newest != newest {
            reading.newest = reading.read_new(server, policy).await?;
            reading.select_advisories(policy);
        }
        Ok(reading.accepted.values().filter(|declared| is_wanted(declared.declaration())).cloned().collect())
    }
}

impl Reading {
    async fn catch_up(&mut self, server: &Server, policy: &Policy) -> Result<Arc<Advisories>, ServerError> {
        if Advisories::can_be_signed(policy) {
            self.newest = self.read_new(server, policy).await?;
        }
        Ok(self.select_advisories(policy))
    }

    fn select_advisories(&mut self, policy: &Policy) -> Arc<Advisories> {
        Arc::clone(self.in_force.insert(Arc::new(Advisories::among(policy, self.accepted.values().map(Arc::as_ref)))))
    }

    /// Reads back to the newest known declaration, and returns the newest one of the log.
    async fn read_new(&mut self, server: &Server, policy: &Policy) -> Result<Option<Digest>, ServerError> {
        if self.in_force.is_none() {
            let kept = server.kept.advisories().into_iter().filter(|declared| policy.hears(declared.declaration()));
            self.accepted.extend(kept.map(|declared| (declared.digest(), Arc::new(declared))));
        }
        let (mut newest, mut before) = (None, None);
        for _ in 0..PAGES_MAX {
            let page = server.declaration_page(before, DECLARATIONS_MAX).await?;
            newest = newest.or_else(|| page.envelopes().next().map(Digest::of));
            let unread: Vec<_> = page.envelopes().take_while(|envelope| self.newest != Some(Digest::of(envelope))).collect();
            let unknown = unread.iter().filter(|envelope| !self.accepted.contains_key(&Digest::of(envelope)));
            let verified = unknown.filter_map(|envelope| VerifiedDeclaration::verify(envelope).ok());
            let new: Vec<_> = verified.filter(|declared| policy.hears(declared.declaration())).map(Arc::new).collect();
            server.kept.keep_advisories(&new);
            self.accepted.extend(new.into_iter().map(|declared| (declared.digest(), declared)));
            let Some(next) = page.next.filter(|_| unread.len() == page.envelopes().count()) else { return Ok(newest) };
            if before.is_some_and(|before| next >= before) {
                return Err(ServerError::RepeatedPages);
            }
            before = Some(next);
        }
        Err(ServerError::TooManyDeclarations(PAGES_MAX * DECLARATIONS_MAX))
    }
}
