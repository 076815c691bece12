//! Fetches Sigstore's current trust roots when provenance is signed under a root that this program does not know.
//!
//! The built-in roots age, and a scan has no policy in which its user could refresh them. See "Trust roots" in `docs/spec/provenance.md`.

use std::sync::OnceLock;
use std::time::Duration;

use quorate_proto::attested::Signers;
use quorate_provenance::{Roots, TufRepository};
use quorate_registries::http::client::client;
use tokio::sync::OnceCell;

use crate::error::describe;

/// The time limit for all requests to one TUF repository.
const REFRESH_MAX: Duration = Duration::from_secs(20);

static INSTALLED: OnceLock<RootRefresh> = OnceLock::new();

/// A refresh of the built-in trust roots, which happens at most once, when it is first needed.
#[derive(Debug)]
#[non_exhaustive]
pub struct RootRefresh {
    mirror: Option<TufRepository>,
    roots: OnceCell<Vec<String>>,
}

impl RootRefresh {
    /// Prepares to ask `mirror`, or else the TUF repositories of Sigstore and GitHub.
    pub fn new(mirror: Option<TufRepository>) -> Self {
        Self { mirror, roots: OnceCell::new() }
    }

    /// Makes all inspectors of this process use the refresh. Only the first call has an effect.
    pub fn install(self) {
        INSTALLED.get_or_init(|| self);
    }

    pub(super) fn installed() -> Option<&'static Self> {
        INSTALLED.get()
    }

    /// Returns the current trust roots as JSON. A built-in root stays if its TUF repository gives no answer that verifies.
    pub async fn roots(&self) -> &[String] {
        self.roots.get_or_init(|| Box::pin(self.fetch())).await
    }

    async fn fetch(&self) -> Vec<String> {
        let mut roots = Roots::of(&Signers::default()).expect("the pinned trust roots are valid");
        let Ok(client) = client(REFRESH_MAX) else { return roots.texts() };
        for repository in self.mirror.clone().map_or_else(|| roots.repositories(), |mirror| vec![mirror]) {
            // A scan may run without a home directory, or beside other scans.
            let repository = repository.without_cache();
            match tokio::time::timeout(REFRESH_MAX, roots.refresh(&repository, &client)).await {
                Ok(Ok(())) => {}
                Ok(Err(error)) => tracing::warn!("the trust roots were not refreshed: {}", describe(&error)),
                Err(_) => tracing::warn!("the trust roots were not refreshed, because a TUF repository did not answer in time"),
            }
        }
        roots.texts()
    }
}
