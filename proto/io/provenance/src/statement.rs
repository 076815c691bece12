//! Reads an in-toto statement: its files, and the source that SLSA provenance v0.2 or v1 names.

use quorate_proto::result::is_commit;
use serde_json::Value;
use sigstore_verify::crypto::CertificateInfo;

use crate::envelope::Envelope;

const SLSA: [&str; 2] = ["https://slsa.dev/provenance/v1", "https://slsa.dev/provenance/v0.2"];

/// The end of PEP 740's predicate type. It has no predicate: the certificate names the source.
const PUBLISH: &str = "/attestations/publish/v1";

/// The issuer of certificates that name their repository without its forge.
const GITHUB: &str = "https://token.actions.githubusercontent.com";

pub(crate) struct Statement(Value);

/// Where a file is said to come from.
#[derive(Debug, Default)]
pub(crate) struct Origin {
    pub(crate) repository: Option<String>,
    pub(crate) commit: Option<String>,
    pub(crate) reference: Option<String>,
}

impl Statement {
    /// A payload that cannot be read says nothing.
    pub(crate) fn of(envelope: &Envelope) -> Self {
        Self(envelope.payload().and_then(|payload| serde_json::from_slice(&payload).ok()).unwrap_or_default())
    }

    pub(crate) fn predicate_type(&self) -> &str {
        self.0["predicateType"].as_str().unwrap_or_default()
    }

    /// Sigstore verifies statements of any type, also a bill of materials or a scan of somebody else's file.
    pub(crate) fn is_provenance(&self) -> bool {
        SLSA.contains(&self.predicate_type()) || (self.predicate_type().ends_with(PUBLISH) && self.0["predicate"].is_null())
    }

    pub(crate) fn has(&self, digest: &str) -> bool {
        self.subjects().any(|(_, own)| own == digest)
    }

    pub(crate) fn digest_of(&self, name: &str) -> Option<&str> {
        self.subjects().find(|(own, _)| own.rsplit('/').next() == Some(name)).map(|(_, digest)| digest)
    }

    fn subjects(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0["subject"].as_array().into_iter().flatten().flat_map(|subject| {
            let digests = ["sha256", "sha512"].into_iter().filter_map(|algorithm| subject["digest"][algorithm].as_str());
            digests.map(|digest| (subject["name"].as_str().unwrap_or_default(), digest))
        })
    }

    /// The first input with a commit. Tekton lists the repositories of its tasks too, and names that of the source.
    pub(crate) fn origin(&self) -> Origin {
        let predicate = &self.0["predicate"];
        let lists = [&predicate["buildDefinition"]["resolvedDependencies"], &predicate["materials"]];
        let inputs = lists.into_iter().filter_map(Value::as_array).flatten();
        let mut inputs = inputs.filter(|input| !["task", "pipeline", "pipelineTask"].iter().any(|name| input["name"] == *name));
        inputs.find_map(Origin::of_input).unwrap_or_default()
    }
}

impl Origin {
    /// Reads `git+https://forge.example/team/tool.git@refs/tags/v1` with its commit.
    fn of_input(input: &Value) -> Option<Self> {
        let commit = ["gitCommit", "sha1"].into_iter().find_map(|key| input["digest"][key].as_str()).filter(|commit| is_commit(commit))?;
        let address = input["uri"].as_str()?.trim_start_matches("git+");
        let (address, reference) = address.rsplit_once('@').filter(|(before, _)| before.matches('/').count() > 2).unwrap_or((address, ""));
        Some(Self {
            repository: Some(address.trim_end_matches('/').trim_end_matches(".git").to_owned()),
            commit: Some(commit.to_owned()),
            reference: reference.starts_with("refs/").then(|| reference.to_owned()),
        })
    }

    /// With a reusable workflow the certificate's subject is the builder, so the source comes from its extensions.
    pub(crate) fn of_certificate(certificate: &CertificateInfo) -> Option<Self> {
        let (claims, former) = (&certificate.ci_claims, &certificate.ci_claims.deprecated_github);
        let short = former.workflow_repository.as_ref().filter(|_| certificate.issuer.as_deref() == Some(GITHUB));
        let repository = claims.source_repository_uri.clone().or_else(|| Some(format!("https://github.com/{}", short?)))?;
        let commit = claims.source_repository_digest.clone().or_else(|| former.workflow_sha.clone()).filter(|commit| is_commit(commit))?;
        let reference = claims.source_repository_ref.clone().or_else(|| former.workflow_ref.clone());
        Some(Self { repository: Some(repository), commit: Some(commit), reference })
    }
}
