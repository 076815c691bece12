//! Node reports, `urn:quorate:node-report/v1`: a node tells its coordinator what it follows, and how far it is behind.
//!
//! A report is not logged and changes no verdict. A volunteer's report also carries its results, so that no tally can ever count them.
//! Implements `docs/spec/reports.md`.

pub mod sample;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::certificate::VerifiedCertificate;
use crate::dsse::Envelope;
use crate::statement::{Predicate, Statement, StatementError, Subject, check_line};
use crate::verified::RejectError;
use crate::{Digest, NodeId, OperatorId, PackageType, SecretKey, SignerId, Timestamp};
use sample::{RESULTS_MAX, SampleResult};

/// How often a node reports.
pub const REPORT_EVERY: Duration = Duration::from_secs(30);

/// The shortest time between two reports of a volunteer.
pub const VOLUNTEER_PAUSE: Duration = Duration::from_secs(10);

/// The size limit of a request with a report, in bytes.
pub const REPORT_BYTES_MAX: usize = 128 << 10;

/// The most elements in each list of a [`NodeState`].
pub const LISTED_MAX: usize = 32;

/// The most characters in each text of a [`NodeState`].
pub const TEXT_CHARS_MAX: usize = 200;

/// A node's statement about itself. The subject is the node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct NodeReport {
    /// The operator that is responsible for the node.
    pub operator: OperatorId,
    /// The node, whose key signs the report.
    pub node: NodeId,
    /// The time of signing. A coordinator takes only reports that are newer than the node's last one.
    pub signed_at: Timestamp,
    /// The node's state.
    pub state: NodeState,
    /// The serial number of the last [call](sample::Call) that the node has received, or 0.
    #[serde(default)]
    pub calls_after: u64,
    /// The results of a volunteer that the coordinator has not acknowledged yet.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub results: Vec<SampleResult>,
}

/// What a node follows, and how far it is behind.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
#[non_exhaustive]
pub struct NodeState {
    /// The version of the program.
    pub version: String,
    /// Why the node makes or signs no results now, if that is so.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stopped: Option<String>,
    /// How many entries of the network's watch list the node follows.
    pub listed: usize,
    /// The registries that the node follows entirely.
    pub registries: BTreeSet<PackageType>,
    /// The rebuild requests that the node accepts.
    pub requests: RequestTerms,
    /// The jobs that wait.
    pub backlog: Backlog,
    /// What the node has declined of the network's watch list, and why.
    pub declined: Vec<String>,
}

/// Whose rebuild requests a node accepts, and how many.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
#[non_exhaustive]
pub struct RequestTerms {
    /// The signers whose requests the node accepts.
    pub signers: BTreeSet<SignerId>,
    /// The node's daily limit of builds for requests.
    pub builds_per_day: u32,
    /// How much of that limit the node has used today.
    pub builds_today: u32,
    /// The requests of these signers that the node has declined, each with the reason.
    pub declined: BTreeMap<Digest, String>,
}

/// The jobs that wait on a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
#[non_exhaustive]
pub struct Backlog {
    /// The jobs that are ready for their comparison or their build.
    pub jobs: usize,
    /// The longest time that a job has waited for its first comparison.
    pub comparison_delay_seconds: u64,
    /// The longest time that a requested or newly listed release has waited for its build.
    pub build_delay_seconds: u64,
}

/// The body of a request with a report.
#[derive(Serialize, Deserialize)]
struct Submission {
    certificate: String,
    envelope: String,
}

impl NodeReport {
    /// Creates a report without results, from a node that has received no calls.
    pub const fn new(operator: OperatorId, node: NodeId, signed_at: Timestamp, state: NodeState) -> Self {
        Self { operator, node, signed_at, state, calls_after: 0, results: Vec::new() }
    }

    /// Signs the report with the node's key, and returns the body of the request.
    pub fn sign(self, key: &SecretKey, certificate: &[u8]) -> Vec<u8> {
        let envelope = Envelope::sign(Statement::new(vec![self.subject()], self).to_payload(), key);
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        serde_json::to_vec(&Submission { certificate: text(certificate), envelope: text(envelope.bytes()) })
            .expect("texts always serialise")
    }

    /// Verifies the body of a request. The caller must decide whether it knows the report's operator, and whether the report is recent.
    pub fn verify(body: &[u8]) -> Result<Self, RejectError> {
        let malformed = |error: serde_json::Error| RejectError::Statement(StatementError::Malformed(error.to_string()));
        let submission: Submission = serde_json::from_slice(body).map_err(malformed)?;
        let envelope = Envelope::parse(submission.envelope.as_bytes(), REPORT_BYTES_MAX).map_err(RejectError::Envelope)?;
        // The statement is parsed before the signatures are verified, because it names the keys.
        let report = Statement::<Self>::parse(envelope.payload()).map_err(RejectError::Statement)?.predicate;
        let certificate = VerifiedCertificate::verify(submission.certificate.as_bytes(), &[report.operator].into());
        let certificate = certificate.map_err(RejectError::Certificate)?;
        envelope.verify(&certificate.node()).map_err(RejectError::Envelope)?;
        if report.node != certificate.node() {
            return Err(RejectError::ForeignFeed(report.node));
        }
        if !certificate.covers(report.signed_at.whole_seconds()) {
            return Err(RejectError::ExpiredCertificate { signed_at: report.signed_at, not_after: certificate.not_after() });
        }
        Ok(report)
    }

    fn subject(&self) -> Subject {
        Subject::new(self.node.to_string(), Digest::of(self.node.as_bytes()))
    }
}

impl NodeState {
    /// Returns why the node does not follow the rebuild request with this signer and digest, or `None` if it does.
    pub fn refusal_of(&self, signer: SignerId, request: Digest) -> Option<String> {
        let RequestTerms { signers, builds_per_day, builds_today, declined } = &self.requests;
        if let Some(reason) = self.stopped.as_ref().or_else(|| declined.get(&request)) {
            Some(reason.clone())
        } else if *builds_per_day == 0 {
            Some("it accepts no rebuild requests (`coordinator.orders_per_day` is 0)".to_owned())
        } else if !signers.contains(&signer) {
            Some("it does not accept this signer: its operator can set `coordinator.follow_requests = true`".to_owned())
        } else if builds_today >= builds_per_day {
            Some(format!("it has used its {builds_per_day} requested builds for today, and continues at midnight UTC"))
        } else {
            None
        }
    }
}

impl Predicate for NodeReport {
    const TYPE: &'static str = "urn:quorate:node-report/v1";

    fn check(&self, subject: &[Subject]) -> Result<(), String> {
        if subject != [self.subject()] {
            return Err("the subject is not the node".to_owned());
        }
        let NodeState { version, stopped, requests, declined, .. } = &self.state;
        if [declined.len(), requests.declined.len(), requests.signers.len()].into_iter().any(|length| length > LISTED_MAX) {
            return Err(format!("a list in `state` has more than {LISTED_MAX} elements"));
        }
        if self.results.len() > RESULTS_MAX {
            return Err(format!("`results` has more than {RESULTS_MAX} elements"));
        }
        let mut texts = [version].into_iter().chain(stopped).chain(declined).chain(requests.declined.values());
        texts.try_for_each(|text| check_line("state", text, TEXT_CHARS_MAX))
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use crate::certificate::NodeCertificate;

    fn key(seed: u8) -> SecretKey {
        SecretKey::from_seed(&[seed; 32])
    }

    fn at(seconds: i64) -> Timestamp {
        Timestamp::from_unix_seconds(1_800_000_000 + seconds)
    }

    #[test]
    fn only_a_certified_node_can_report_for_an_operator() {
        let (operator, node) = (key(1).operator_id(), key(2).node_id());
        let certificate = NodeCertificate { operator, node, not_before: at(0), not_after: at(60) }.sign(&key(1));
        let report = NodeReport::new(operator, node, at(1), NodeState { version: "1.0".to_owned(), ..NodeState::default() });
        let read = |report: NodeReport, seed| NodeReport::verify(&report.sign(&key(seed), certificate.bytes()));
        assert_eq!(read(report.clone(), 2), Ok(report.clone()));
        let escape = NodeState { stopped: Some("\u{1b}[2J".to_owned()), ..report.state.clone() };
        for (changed, seed, name) in [
            (report.clone(), 3, "bad-signature"),
            (NodeReport { operator: key(3).operator_id(), ..report.clone() }, 2, "unknown-operator"),
            (NodeReport { node: key(3).node_id(), ..report.clone() }, 2, "foreign-feed"),
            (NodeReport { signed_at: at(61), ..report.clone() }, 2, "expired-certificate"),
            (NodeReport { state: escape, ..report }, 2, "contradiction"),
        ] {
            assert_eq!(read(changed, seed).unwrap_err().name(), name);
        }
    }

    #[test]
    fn a_node_follows_a_request_of_an_accepted_signer_within_its_daily_limit() {
        let (signer, request) = (key(4).signer_id(), Digest::of(b"request"));
        let willing = RequestTerms { signers: [signer].into(), builds_per_day: 2, builds_today: 1, declined: BTreeMap::new() };
        let refusal = |requests| NodeState { requests, ..NodeState::default() }.refusal_of(signer, request);
        assert_eq!(refusal(willing.clone()), None);
        for (terms, words) in [
            (RequestTerms { signers: BTreeSet::new(), ..willing.clone() }, "does not accept this signer"),
            (RequestTerms { builds_per_day: 0, ..willing.clone() }, "accepts no rebuild requests"),
            (RequestTerms { builds_today: 2, ..willing.clone() }, "has used its 2"),
            (RequestTerms { declined: [(request, "private".to_owned())].into(), ..willing }, "private"),
        ] {
            assert!(refusal(terms).unwrap().contains(words), "{words}");
        }
    }
}
