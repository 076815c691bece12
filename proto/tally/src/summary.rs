//! Verdicts as SLSA Verification Summary Attestations v1.
//!
//! Other tools read the summary. Quorate reads the complete verdict, in the field [`VERDICT_FIELD`]. There are two summaries of
//! a verdict, which differ in their levels: one for the log ([`Verdict::to_statement`]), and one for other tools
//! ([`Verdict::to_summary`]). Implements `docs/spec/statements.md`, sections "Verdict" and "Summary for other tools".

use std::collections::BTreeMap;

use quorate_proto::statement::{DigestSet, Predicate, Statement, Subject};
use quorate_proto::{Digest, Timestamp};
use serde::{Deserialize, Serialize};

use crate::state::State;
use crate::verdict::Verdict;
use crate::version::TallyVersion;

/// The field with the complete verdict. Its name is a URI, as in-toto requires for extensions.
pub const VERDICT_FIELD: &str = "urn:quorate:verdict/v1";

/// Largest verdict envelope, in bytes. It must fit into a log entry.
pub const VERDICT_ENVELOPE_BYTES_MAX: usize = 60 * 1024;

/// The signer of a verdict, and the state of the log that it considered.
#[derive(Clone, Debug)]
pub struct Verifier {
    /// The signer, as a URI.
    pub id: String,
    /// The time of the verdict.
    pub time: Timestamp,
    /// The size of the log. All entries before it were considered.
    pub log_size: u64,
}

/// The predicate of a verification summary.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct VerdictSummary {
    /// The signer.
    pub verifier: VerifierId,
    /// The time of the verdict.
    pub time_verified: Timestamp,
    /// The release.
    pub resource_uri: String,
    /// The digest of the policy.
    pub policy: Descriptor,
    /// The envelopes behind the verdict: results, commitments, checks and declarations.
    pub input_attestations: Vec<Descriptor>,
    /// `PASSED` or `FAILED`.
    pub verification_result: String,
    /// What was verified, as names of SLSA and of Quorate.
    pub verified_levels: Vec<String>,
    /// The version of SLSA.
    pub slsa_version: String,
    /// The complete verdict.
    #[serde(rename = "urn:quorate:verdict/v1")]
    pub verdict: Verdict,
    /// The size of the log. All entries before it were considered.
    #[serde(rename = "urn:quorate:log-size/v1")]
    pub log_size: u64,
}

/// The signer of a verdict.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VerifierId {
    /// The signer, as a URI.
    pub id: String,
    /// The version of each part of its software.
    pub version: BTreeMap<String, String>,
}

/// A file, identified by its digest.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Descriptor {
    /// Its name. Only a policy has one, because SLSA requires it there.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub uri: Option<String>,
    /// Its digest.
    pub digest: DigestSet,
}

impl From<Digest> for Descriptor {
    fn from(sha256: Digest) -> Self {
        Self { uri: None, digest: DigestSet { sha256 } }
    }
}

impl Verdict {
    /// Builds the statement for the log.
    pub fn to_statement(&self, verifier: &Verifier) -> Statement<VerdictSummary> {
        let subject = Subject::new(self.artifact.slot.file.as_str(), self.artifact.digest);
        let predicate = VerdictSummary {
            verifier: VerifierId { id: verifier.id.clone(), version: BTreeMap::from([("tally".to_owned(), self.engine.clone())]) },
            time_verified: verifier.time,
            resource_uri: self.artifact.slot.package.to_string(),
            policy: Descriptor { uri: Some(format!("urn:quorate:policy:{}", self.policy)), ..self.policy.into() },
            input_attestations: self.inputs(),
            verification_result: self.result().to_owned(),
            verified_levels: owned(self.logged_levels()),
            slsa_version: "1.2".to_owned(),
            verdict: self.clone(),
            log_size: verifier.log_size,
        };
        Statement::new(vec![subject], predicate)
    }

    /// Builds the statement for other people's tools.
    pub fn to_summary(&self, verifier: &Verifier) -> Statement<VerdictSummary> {
        let mut statement = self.to_statement(verifier);
        statement.predicate.verified_levels = owned(self.levels());
        statement
    }

    fn inputs(&self) -> Vec<Descriptor> {
        self.rests_on().into_iter().map(Descriptor::from).collect()
    }

    fn result(&self) -> &'static str {
        if self.state.is_verified() { "PASSED" } else { "FAILED" }
    }

    /// The levels in the log. Programs of commit af580ee refuse a logged verdict by rules that they know with any others.
    fn logged_levels(&self) -> &'static [&'static str] {
        let claims_too_much = self.is_reproduced_for_one() && TallyVersion::named(&self.engine) >= Some(TallyVersion::V9);
        if self.is_reproduced() && !claims_too_much { &["SLSA_BUILD_REPRODUCED"] } else { &[] }
    }

    /// Whether two operators got the published bytes.
    fn is_reproduced(&self) -> bool {
        self.state == State::Reproduced && self.identical() >= 2
    }

    /// Whether they did under a policy by which a single operator decides about any file.
    pub(crate) fn is_reproduced_for_one(&self) -> bool {
        self.is_reproduced() && self.threshold < 2
    }

    /// The levels for other people's tools. `slsa-verifier` refuses every summary with `SLSA_BUILD_REPRODUCED`, since it expects a
    /// number at the end of each SLSA level. So what the verdict shows has a name of its own.
    fn levels(&self) -> &'static [&'static str] {
        match self.result() {
            "FAILED" => &["FAILED"],
            _ if self.is_reproduced() && !self.is_reproduced_for_one() => &["SLSA_BUILD_LEVEL_0", "QUORATE_REPRODUCED"],
            _ => &["SLSA_BUILD_LEVEL_0"],
        }
    }
}

fn owned(levels: &[&str]) -> Vec<String> {
    levels.iter().map(|level| (*level).to_owned()).collect()
}

impl Predicate for VerdictSummary {
    const TYPE: &'static str = "https://slsa.dev/verification_summary/v1";

    fn check(&self, subject: &[Subject]) -> Result<(), String> {
        let artifact = &self.verdict.artifact;
        if subject != [Subject::new(artifact.slot.file.as_str(), artifact.digest)] {
            return Err("the subject is not the verdict's artifact".to_owned());
        }
        if self.policy.digest.sha256 != self.verdict.policy {
            return Err("the summary and the verdict name different policies".to_owned());
        }
        // Other tools read only the summary. If it could differ from the verdict, they would believe another answer than Quorate.
        if TallyVersion::named(&self.verdict.engine).is_some() && !self.follows() {
            return Err("the summary contradicts the verdict in it".to_owned());
        }
        Ok(())
    }
}

impl VerdictSummary {
    /// Whether the summary follows from the verdict. Only possible for verdicts of a known [`TallyVersion`].
    fn follows(&self) -> bool {
        let Self { verdict, .. } = self;
        self.verifier.version.get("tally") == Some(&verdict.engine)
            && self.resource_uri == verdict.artifact.slot.package.to_string()
            && self.input_attestations == verdict.inputs()
            && self.verification_result == verdict.result()
            && [verdict.logged_levels(), verdict.levels()].iter().any(|levels| self.verified_levels == *levels)
    }
}
