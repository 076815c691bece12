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

/// Tekton's name for a source, and its names for the parts of a build's definition.
const TEKTON_SOURCE: &str = "inputs/result";
const TEKTON_DEFINITIONS: [&str; 4] = ["task", "pipeline", "pipelineTask", "stepAction"];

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

    /// The input that is the source, for a package whose `own` repository may be known.
    ///
    /// Tekton lists the repositories of its pipeline and tasks first. In SLSA v1 it names each input, and in v0.2 none.
    pub(crate) fn origin(&self, own: Option<&str>) -> Origin {
        let predicate = &self.0["predicate"];
        let dependencies = || predicate["buildDefinition"]["resolvedDependencies"].as_array().into_iter().flatten();
        let sources = dependencies().filter(|input| input["name"] == TEKTON_SOURCE);
        let materials = predicate["materials"].as_array().into_iter().flatten().rev();
        Origin::own_or_first(sources, own)
            .or_else(|| dependencies().filter(|input| !is_definition(input)).find_map(Origin::of_input))
            .or_else(|| Origin::own_or_first(materials.filter(|input| !is_definition(input)), own))
            .unwrap_or_default()
    }
}

/// Whether an input is named as a part of Tekton's own definition of the build.
fn is_definition(input: &Value) -> bool {
    input["name"].as_str().and_then(|name| name.split('/').next()).is_some_and(|kind| TEKTON_DEFINITIONS.contains(&kind))
}

impl Origin {
    /// Of the inputs with a commit, the first from the package's own repository, else the first.
    fn own_or_first<'v>(inputs: impl Iterator<Item = &'v Value>, own: Option<&str>) -> Option<Self> {
        let is_own = |origin: &Self| origin.repository.as_deref().zip(own).is_some_and(|(named, own)| named.eq_ignore_ascii_case(own));
        inputs.filter_map(Self::of_input).min_by_key(|origin| !is_own(origin))
    }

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
