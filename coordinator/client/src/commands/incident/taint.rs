//! Describes what a compromised tool has put into a file: the lines that builds without the tool do not give.

use std::collections::BTreeMap;

use quorate_proto::result::Outcome;
use quorate_proto::verified::VerifiedStatement;
use quorate_proto::{Digest, FileName, Purl};
use quorate_report::advice::advise_command;
use quorate_tally::State;
use quorate_tally::taint::foreign_code;
use quorate_verify::Server;
use serde::Serialize;

use crate::commands::affected::list::AffectedArtifact;
use crate::commands::explain::{ReportFile, detail_lines};

/// The maximum number of changed files that are shown of one artifact, and of lines for each.
const FILES_MAX: usize = 5;
const LINES_MAX: usize = 20;

/// A tainted artifact.
#[derive(Debug, Serialize)]
pub(super) struct Tainted {
    pub(super) package: Purl,
    pub(super) file: FileName,
    digest: Digest,
    pub(super) differences: Vec<ChangedFile>,
    /// The command that blocks the artifact. `None` if an advisory does so already.
    pub(super) command: Option<String>,
}

/// A file inside the artifact whose code differs.
#[derive(Debug, Serialize)]
pub(super) struct ChangedFile {
    pub(super) member: String,
    /// An escaped diff, in which a plus marks what only the published file has. Empty if the coordinator lacks the report.
    pub(super) lines: Vec<String>,
}

impl Tainted {
    /// Describes an artifact by the `differing` builds. Their reports add only the lines, so one that cannot be read is left out.
    pub(super) async fn of(server: &Server, affected: &AffectedArtifact, differing: &[&VerifiedStatement]) -> Self {
        let mut files: BTreeMap<&str, Vec<String>> = BTreeMap::new();
        for statement in differing {
            let Outcome::Different { differences, .. } = &statement.result().outcome else { continue };
            let lacks_lines = foreign_code(statement.result()).any(|one| files.get(one.member.as_str()).is_none_or(Vec::is_empty));
            let report = match differences.report.filter(|_| lacks_lines) {
                Some(digest) => {
                    server.blob(&digest).await.ok().flatten().and_then(|bytes| serde_json::from_slice::<ReportFile>(&bytes).ok())
                }
                None => None,
            };
            for difference in foreign_code(statement.result()) {
                let lines = files.entry(&difference.member).or_default();
                let reported = report.iter().flat_map(|report| &report.differences).find(|one| one.difference == *difference);
                if lines.is_empty() {
                    lines.extend(detail_lines(reported.and_then(|one| one.detail.as_ref())).into_iter().take(LINES_MAX));
                }
            }
        }
        let artifact = &affected.artifact;
        Self {
            package: artifact.slot.package.clone(),
            file: artifact.slot.file.clone(),
            digest: artifact.digest,
            differences: files
                .into_iter()
                .take(FILES_MAX)
                .map(|(member, lines)| ChangedFile { member: member.to_owned(), lines })
                .collect(),
            command: (affected.state != State::Compromised).then(|| advise_command(artifact.digest)),
        }
    }
}
