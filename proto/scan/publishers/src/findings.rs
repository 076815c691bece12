//! The unsigned findings, which the job that runs package code hands to the job that has the key.

use std::collections::BTreeSet;

use quorate_proto::Digest;
use quorate_proto::NodeId;
use quorate_proto::format::Format;
use quorate_proto::result::RebuildResult;
use quorate_proto::statement::{Predicate as _, Statement};
use serde::{Deserialize, Serialize};

use crate::FINDINGS_BYTES_MAX;
use crate::error::WriteError;

const FORMAT: Format = Format { name: "quorate-findings", version: 1 };

/// The outcome of one run's rebuilds.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Findings {
    format: String,
    /// The results. Signing replaces their operator, their position in the feed and their time.
    pub results: Vec<Statement<RebuildResult>>,
    /// The node keys of the earlier runs that the new file leaves out.
    #[serde(default)]
    pub drop_runs: BTreeSet<NodeId>,
    /// The envelope digests of the earlier results about private packages. Any other finding of a dropped run is signed again.
    #[serde(default)]
    pub withdrawn: BTreeSet<Digest>,
    /// Whether the job has read a published file, and so has left out the results that it contains.
    #[serde(default)]
    pub continues: bool,
}

impl Findings {
    /// Returns findings that keep all earlier runs.
    pub fn new(results: Vec<Statement<RebuildResult>>) -> Self {
        Self { format: FORMAT.marker(), results, drop_runs: BTreeSet::new(), withdrawn: BTreeSet::new(), continues: false }
    }

    /// Reads findings. They are untrusted, because a package may have escaped from the sandbox of the job that wrote them.
    pub fn parse(bytes: &[u8]) -> Result<Self, WriteError> {
        #[derive(Deserialize)]
        struct Marked {
            format: String,
        }
        if bytes.len() > FINDINGS_BYTES_MAX {
            return Err(WriteError::Oversized);
        }
        let invalid = |error: serde_json::Error| WriteError::Invalid(error.to_string());
        let Marked { format } = serde_json::from_slice(bytes).map_err(invalid)?;
        FORMAT.read(&format).map_err(|error| WriteError::Invalid(error.to_string()))?;
        let findings: Self = serde_json::from_slice(bytes).map_err(invalid)?;
        findings.check()?;
        Ok(findings)
    }

    /// Checks that each result is a valid statement, and that no artifact has two.
    pub(crate) fn check(&self) -> Result<(), WriteError> {
        let mut artifacts = BTreeSet::new();
        for (index, result) in self.results.iter().enumerate() {
            let invalid = |reason| WriteError::Invalid(format!("result {}: {reason}", index + 1));
            result.predicate.check(&result.subject).map_err(invalid)?;
            if !artifacts.insert(result.artifact()) {
                return Err(invalid("an earlier result is about the same file".to_owned()));
            }
        }
        Ok(())
    }

    /// Removes results from the end until the findings are within their size limit. Returns how many it removed.
    pub fn shorten_to_fit(&mut self) -> usize {
        let before = self.results.len();
        let mut bytes = self.to_bytes().len();
        while bytes > FINDINGS_BYTES_MAX
            && let Some(last) = self.results.pop()
        {
            bytes -= last.to_payload().len();
        }
        before - self.results.len()
    }

    /// Returns the findings as JSON.
    pub fn to_bytes(&self) -> Vec<u8> {
        serde_json::to_vec(self).expect("findings have only strings, numbers, lists and structs")
    }
}
