//! An `OpenVEX` document: <https://github.com/openvex/spec>.
//!
//! That a build used a bad tool does not show that the tool changed the file. So an artifact is `under_investigation` until people
//! have declared it as compromised.

use quorate_proto::Digest;
use quorate_report::text::json_line;
use quorate_tally::State;
use serde_json::{Value, json};

use super::{identifier, summary};
use crate::commands::affected::list::{AffectedArtifact, List};

pub(super) fn write(list: &List) -> String {
    let (condemned, open): (Vec<_>, Vec<_>) = list.artifacts.iter().partition(|affected| affected.state == State::Compromised);
    let statement = |status: &str, artifacts: &[&AffectedArtifact]| {
        let products: Vec<_> = artifacts.iter().map(|affected| product(affected)).collect();
        json!({
            "vulnerability": { "name": identifier(list), "description": summary(list) },
            "products": products,
            "status": status,
        })
    };
    let mut statements = Vec::new();
    if !condemned.is_empty() {
        let mut condemned = statement("affected", &condemned);
        condemned["action_statement"] = "Remove these files, and install a release that is not listed here.".into();
        statements.push(condemned);
    }
    if !open.is_empty() {
        let mut open = statement("under_investigation", &open);
        open["status_notes"] = "Their builds used what the question is about. Rebuild them without it, and compare.".into();
        statements.push(open);
    }
    let mut document = json!({
        "@context": "https://openvex.dev/ns/v0.2.0",
        "author": format!("quorate, under policy {}", list.policy),
        "role": "Document Creator",
        "timestamp": list.asked_at.whole_seconds(),
        "version": 1,
        "tooling": concat!("quorate ", env!("CARGO_PKG_VERSION")),
        "statements": statements,
    });
    document["@id"] = format!("urn:quorate:affected:{}", Digest::of(document.to_string().as_bytes()).to_hex()).into();
    json_line(&document)
}

fn product(affected: &AffectedArtifact) -> Value {
    let artifact = &affected.artifact;
    json!({
        "@id": artifact.slot.package,
        "identifiers": { "purl": artifact.slot.package },
        "hashes": { "sha-256": artifact.digest.to_hex() },
    })
}
