//! Finds the advisories and malware records about the inputs of a build. They unsettle an input of any age.

use std::sync::{PoisonError, RwLock};

use quorate_inspect::git::Direct;
use quorate_proto::Purl;
use quorate_proto::provenance::Provenance;
use quorate_registries::osv::{Osv, Records, TIME_LIMIT, configured_server};
use quorate_registries::private;
use quorate_tally::Policy;
use quorate_tally::advisories::{Advisories, Notice};
use quorate_tally::decision::Question;

use super::Input;
use crate::ecosystem::Context;
use crate::pipeline::{Engine, RebuildError};

/// The sources of reports about inputs.
#[derive(Debug)]
pub(in crate::pipeline) struct Reports {
    advisories: RwLock<Advisories>,
    osv: Option<Osv>,
}

impl Engine {
    /// Replaces the advisories in force. A build does not count if it has used a file that one of them names.
    pub fn accept_advisories(&self, notices: impl IntoIterator<Item = Notice>) {
        *self.reports.advisories.write().unwrap_or_else(PoisonError::into_inner) = notices.into_iter().collect();
    }
}

/// Returns whether a build of `release` has fetched a file that an advisory blocks. The advisory may be newer than the build.
pub fn has_blocked_input(provenance: &Provenance, release: &Purl, advisories: &Advisories, policy: &Policy) -> bool {
    let mut inputs = provenance.build_definition.resolved_dependencies.iter().filter_map(|file| Input::of_file(file, release));
    inputs.any(|input| !advisories.against(policy, input.question()).is_empty())
}

impl Input {
    fn question(&self) -> Question<'_> {
        Question { package: Some(&self.package), file: self.file.as_ref(), digest: Some(self.digest) }
    }
}

impl Reports {
    pub(in crate::pipeline) fn new(context: &Context) -> Result<Self, RebuildError> {
        let reaches_public_hosts = context.git.direct.unless_forbidden() == Direct::Clone;
        let server = configured_server(reaches_public_hosts).map_err(|error| RebuildError::Lacking(error.to_string()))?;
        Ok(Self { advisories: RwLock::default(), osv: server.map(|server| Osv::new(context.http.clone(), &server)) })
    }

    /// Returns for each input what has been reported about it, as a predicate.
    pub(super) async fn about(&self, inputs: Vec<&Input>) -> Vec<Option<String>> {
        let records = self.malware_records(inputs.iter().map(|input| input.package.clone()).collect()).await;
        let (advisories, policy) = (self.advisories.read().unwrap_or_else(PoisonError::into_inner), Policy::without_operators());
        let report = |input: &&Input| {
            let advisory = advisories.against(&policy, input.question()).first().map(|notice| format!("has the advisory {}", notice.id));
            advisory.or_else(|| Some(format!("has the malware record {}", records.get(&input.package)?.first()?)))
        };
        inputs.iter().map(report).collect()
    }

    /// Asks OSV about the public ones among `releases`. As in a scan, a server that fails reports nothing.
    async fn malware_records(&self, mut releases: Vec<Purl>) -> Records {
        releases.retain(|release| Osv::can_name(release) && !private::covers(release) && !private::has_other_registry(release));
        releases.dedup();
        let Some(osv) = self.osv.as_ref().filter(|_| !releases.is_empty()) else { return Records::new() };
        let answer = osv.malware(&releases, TIME_LIMIT).await;
        if let Some(error) = &answer.error {
            tracing::warn!(error = error as &dyn std::error::Error, "the inputs of a build were not checked against OSV's malware records");
        }
        answer.records
    }
}
