//! Handles packages that are too large to download, so that an attacker cannot avoid a finding by padding a malicious release.

use quorate_proto::account::Account;
use quorate_proto::{FileName, Purl};
use quorate_registries::{Download, RegistryError};
use quorate_rules::judge::case::{Case, End, FileForm, RebuildFacts, Signals};
use quorate_rules::judge::source_status::{CommitPresence, SourceStatus};
use quorate_rules::judge::{Judgement, judge};
use quorate_rules::report::draft::AccountDraft;
use quorate_rules::signals::{Observations, detect};

use super::Inspector;
use crate::error::InspectError;
use crate::registry::PackageRegistry;
use crate::registry::fetch::release_in;
use crate::release::ARTIFACT_BYTES_MAX;

/// The size up to which an earlier release counts as small. A package that was already larger may have grown past the limit naturally.
const SMALL_BYTES_MAX: u64 = ARTIFACT_BYTES_MAX / 2;

impl Inspector {
    /// Reports a trust downgrade for a package that is too large to download, if an earlier release was at most half the size limit.
    ///
    /// Two earlier releases are checked: the previous release, and a much older one (at least a year older, or else the first release). A
    /// release that the registry no longer serves is treated as small. Returns `None` if no small release is found.
    pub async fn account_of_oversized<R: PackageRegistry>(
        &self,
        registry: &R,
        package: &Purl,
        file: Option<&FileName>,
    ) -> Result<Option<Account>, InspectError> {
        let listed = registry.list(package, file).await.map_err(InspectError::list(package))?;
        // Listing the other releases needs only the registry's page, so an empty file stands in for the package.
        let (digest, path) = self.services.cache.put(&[]).map_err(InspectError::disk("storing an empty file"))?;
        let release = release_in(registry, registry.canonical_name(package), listed, Download { path, digest, size_bytes: 0 }).await;
        let releases = registry.history(&release).await.map_err(InspectError::list(package))?;
        let at = release.registry.published_at;
        for earlier in releases.predecessors(at).into_iter().take(1).chain(releases.founders(at).into_iter().take(1)) {
            match registry.download(&earlier.file, SMALL_BYTES_MAX).await {
                Err(error) if error.is_temporary() => return Err(InspectError::registry(package)(error)),
                Err(RegistryError::TooLarge { .. }) => {}
                Ok(download) if download.size_bytes > SMALL_BYTES_MAX => {}
                _ => return Ok(downgraded_since(&earlier.version)),
            }
        }
        Ok(None)
    }
}

fn downgraded_since(version: &str) -> Option<Account> {
    let record = detect(Observations::Oversized { since: version, limit_bytes: ARTIFACT_BYTES_MAX });
    let unread = Case::of(FileForm::Package, SourceStatus::alone(CommitPresence::Unsearched));
    let case = Case { rebuild: Some(RebuildFacts::ended(End::Refusal)), track: Signals::of(Some(&record)), ..unread };
    let Judgement::Rules(ruling) = judge(&case) else { return None };
    Some(AccountDraft { track_record: Some(record), ..AccountDraft::default() }.account(ruling.signed()).0)
}
