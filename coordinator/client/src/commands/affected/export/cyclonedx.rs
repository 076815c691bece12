//! A `CycloneDX` document with one vulnerability: <https://cyclonedx.org/docs/1.6/json/>.

use quorate_report::text::json_line;
use quorate_tally::State;
use serde_json::{Value, json};

use super::{identifier, path, reasons, summary};
use crate::commands::affected::list::{AffectedArtifact, List};

pub(super) fn write(list: &List) -> String {
    let components: Vec<_> = list.artifacts.iter().map(component).collect();
    let affects = |affected: &AffectedArtifact| {
        let status = if affected.state == State::Compromised { "affected" } else { "unknown" };
        json!({ "ref": reference(affected), "versions": [{ "version": version(affected), "status": status }] })
    };
    let affects: Vec<_> = list.artifacts.iter().map(affects).collect();
    json_line(&json!({
        "bomFormat": "CycloneDX",
        "specVersion": "1.6",
        "version": 1,
        "metadata": {
            "timestamp": list.asked_at.whole_seconds(),
            "tools": { "components": [{ "type": "application", "name": "quorate", "version": env!("CARGO_PKG_VERSION") }] },
            "properties": [{ "name": "quorate:policy", "value": list.policy }],
        },
        "components": components,
        "vulnerabilities": [{
            "id": identifier(list),
            "description": summary(list),
            "recommendation": "Rebuild these files without what the question is about, and compare.",
            "created": list.asked_at.whole_seconds(),
            "analysis": { "state": "in_triage" },
            "affects": affects,
        }],
    }))
}

fn component(affected: &AffectedArtifact) -> Value {
    let artifact = &affected.artifact;
    let property = |name: &str, value: String| json!({ "name": format!("quorate:{name}"), "value": value });
    let reasons = reasons(affected).into_iter().map(|reason| property("because", reason));
    let path = path(affected).into_iter().map(|step| property("path", step));
    let properties: Vec<_> = [property("verdict", affected.state.name().to_owned())].into_iter().chain(path).chain(reasons).collect();
    json!({
        "type": "library",
        "bom-ref": reference(affected),
        "name": artifact.slot.package.name(),
        "version": version(affected),
        "purl": artifact.slot.package,
        "hashes": [{ "alg": "SHA-256", "content": artifact.digest.to_hex() }],
        "properties": properties,
    })
}

/// One release may have several files, and one file may be in several releases.
fn reference(affected: &AffectedArtifact) -> String {
    let artifact = &affected.artifact;
    format!("{} {} {}", artifact.slot.package, artifact.slot.file, artifact.digest)
}

fn version(affected: &AffectedArtifact) -> &str {
    affected.artifact.slot.package.version().unwrap_or_default()
}
