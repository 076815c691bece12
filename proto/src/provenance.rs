//! SLSA provenance v1 of the *rebuilt* files: everything that a build used.
//!
//! Provenance can have megabytes, so a result names it by the digest of its envelope. Incident queries search its
//! `resolvedDependencies`.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::statement::{DigestSet, Predicate, Subject};
use crate::{Digest, Timestamp};

/// Largest provenance envelope, environment inventory or difference report, in bytes.
pub const BLOB_BYTES_MAX: usize = 4 * 1024 * 1024;

/// The predicate of a provenance statement.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Provenance {
    /// The parameters of the build, and the files that they resolved to.
    pub build_definition: BuildDefinition,
    /// The builder, and the time of the build.
    pub run_details: RunDetails,
}

/// The parameters of a build, and the files that they resolved to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct BuildDefinition {
    /// How to read the parameters, such as `urn:quorate:build/pypi/v1`.
    pub build_type: String,
    /// The parameters of the request: package, artifact, source.
    pub external_parameters: Map<String, Value>,
    /// The parameters that the builder chose: backend, environment, options.
    #[serde(default, skip_serializing_if = "Map::is_empty")]
    pub internal_parameters: Map<String, Value>,
    /// The source, the toolchain, the environment, and every fetched file.
    #[serde(default)]
    pub resolved_dependencies: Vec<ResourceDescriptor>,
}

impl BuildDefinition {
    /// Whether it names everything that the build used. A node shortens a long one, and says so.
    pub fn names_all(&self) -> bool {
        let shortened = self.internal_parameters.get("shortened");
        shortened.is_none_or(|note| note["dependenciesListed"] == note["dependenciesFound"])
    }

    /// Returns each step of the build's recipe in one line, in order. Another node wrote them, so escape them before you show them.
    ///
    /// The list is empty if the provenance has no recipe. It also has steps that this program could not run itself.
    pub fn recipe_steps(&self) -> Vec<String> {
        const STEPS_MAX: usize = 129;
        const STEP_CHARS_MAX: usize = 300;
        let Some(recipe) = self.internal_parameters.get("recipe") else { return Vec::new() };
        let lists = ["install", "build"].into_iter().filter_map(|stage| recipe[stage].as_array()).flatten();
        let line = |step: &Value| {
            let what = step["run"].as_str().or(step["uses"].as_str())?.trim().replace('\n', "; ");
            let what = if what.chars().count() > STEP_CHARS_MAX { format!("{what:.STEP_CHARS_MAX$}…") } else { what };
            let directory = step["directory"].as_str().filter(|directory| *directory != ".");
            Some(directory.map_or(what.clone(), |directory| format!("{what} (in {directory})")))
        };
        lists.chain([&recipe["output"]]).filter_map(line).take(STEPS_MAX).collect()
    }
}

/// The builder, and the time of the build.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunDetails {
    /// The builder.
    pub builder: ProvenanceBuilder,
    /// The time of the build.
    pub metadata: BuildMetadata,
}

/// The builder's identity.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProvenanceBuilder {
    /// `urn:quorate:node:<node id>`.
    pub id: String,
    /// Version of each part of the builder.
    pub version: std::collections::BTreeMap<String, String>,
}

/// The time of a build.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct BuildMetadata {
    /// The start.
    pub started_on: Timestamp,
    /// The end.
    pub finished_on: Timestamp,
}

/// An in-toto resource descriptor.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ResourceDescriptor {
    /// The role in this build, such as `source`, `environment` or `python`, or a file name.
    pub name: String,
    /// The origin: a package URL if there is one, otherwise an address.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub uri: Option<String>,
    /// Its digest, if it is one file.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub digest: Option<DigestSet>,
    /// Further facts, such as `commit`, `version` and `fetchedFrom`.
    #[serde(default, skip_serializing_if = "Map::is_empty")]
    pub annotations: Map<String, Value>,
}

impl ResourceDescriptor {
    /// Describes a file with its digest.
    pub fn file(name: impl Into<String>, uri: impl Into<String>, digest: Digest) -> Self {
        Self { name: name.into(), uri: Some(uri.into()), digest: Some(DigestSet { sha256: digest }), annotations: Map::new() }
    }

    /// Adds an annotation.
    #[must_use]
    pub fn with(mut self, key: &str, value: impl Into<Value>) -> Self {
        self.annotations.insert(key.to_owned(), value.into());
        self
    }
}

impl Predicate for Provenance {
    const TYPE: &'static str = "https://slsa.dev/provenance/v1";

    fn check(&self, subject: &[Subject]) -> Result<(), String> {
        if subject.is_empty() { Err("provenance has no subject".to_owned()) } else { Ok(()) }
    }
}
