//! Advises on an npm tarball that nodes may verify although it was packed without its build.

use quorate_engine::release::unpublished::Unpublished;
use quorate_normalize::Limits;
use quorate_proto::PackageType;
use serde_json::Value;

use super::differences::listed;
use super::remedy::Remedy;

/// Most bytes of members to hold while looking for the manifest.
const HELD_BYTES_MAX: u64 = 128 << 20;
/// What Node.js appends to `main`.
const MAIN_ENDINGS: [&str; 7] = ["", ".js", ".json", ".node", "/index.js", "/index.json", "/index.node"];
const PREPUBLISH_ONLY: &str = "neither `npm pack` nor `npm publish FILE` runs the script `prepublishOnly`: if it builds anything, move \
                               that to `prepack`";

pub(super) fn advice(file: &Unpublished) -> anyhow::Result<Vec<Remedy>> {
    if file.package.kind() != Some(PackageType::Npm) {
        return Ok(Vec::new());
    }
    let members = quorate_normalize::members(&std::fs::read(&file.path)?, file.file.as_str(), &Limits::default(), HELD_BYTES_MAX);
    // The finding already says so if the file is beyond the limits.
    let members = members.unwrap_or_default().all;
    let paths: Vec<_> = members.iter().map(|member| member.name.split_once('/').map_or("", |(_, path)| path)).collect();
    let manifest = members.iter().zip(&paths).find(|(_, path)| **path == "package.json").and_then(|(member, _)| member.content.as_deref());
    let manifest: Value = manifest.and_then(|content| serde_json::from_slice(content).ok()).unwrap_or_default();
    let mut advice = Vec::new();
    let missing = missing_targets(&manifest, &paths);
    if !missing.is_empty() {
        let text = format!("package.json names {}, which the file lacks: build before you pack, and check `files`", listed(&missing));
        advice.push(Remedy::new("missing-entry-point", text));
    }
    let mut ranges = ["dependencies", "optionalDependencies", "peerDependencies"].into_iter().flat_map(|table| texts(&manifest[table]));
    if let Some(range) = ranges.find(|range| range.starts_with("workspace:") || range.starts_with("catalog:")) {
        let text = format!("package.json has the range `{range}`, which nobody can install: pack with the workspace's own package manager");
        advice.push(Remedy::new("workspace-range", text));
    }
    if manifest["scripts"]["prepublishOnly"].is_string() {
        advice.push(Remedy::new("prepublish-only", PREPUBLISH_ONLY));
    }
    Ok(advice)
}

/// The targets of `main`, `bin` and `exports` that are not among the paths.
fn missing_targets<'a>(manifest: &'a Value, paths: &[&str]) -> Vec<&'a str> {
    let has = |target: &str| {
        let target = target.trim_start_matches("./");
        match target.split_once('*').map(|(start, _)| start).or(target.strip_suffix('/')) {
            Some(start) => paths.iter().any(|path| path.starts_with(start)),
            None => paths.contains(&target),
        }
    };
    let is_found = |main: &str| main.is_empty() || MAIN_ENDINGS.iter().any(|ending| has(&format!("{main}{ending}")));
    let mut missing = [texts(&manifest["bin"]), texts(&manifest["exports"])].concat();
    missing.retain(|target| !has(target));
    missing.extend(manifest["main"].as_str().filter(|main| !is_found(main)));
    missing.sort_unstable();
    missing.dedup();
    missing
}

fn texts(value: &Value) -> Vec<&str> {
    match value {
        Value::String(text) => vec![text],
        Value::Array(list) => list.iter().flat_map(texts).collect(),
        Value::Object(table) => table.values().flat_map(texts).collect(),
        _ => Vec::new(),
    }
}
