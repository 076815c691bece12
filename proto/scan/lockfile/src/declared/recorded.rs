//! Compares the conditions of Python requirements with those for which uv has resolved a lock file.
//!
//! A locked package can need further packages on another platform, for another version of Python, or with an extra.

use pep508_rs::MarkerTree;
use pep508_rs::pep440_rs::VersionSpecifiers;
use serde_json::Value;

use super::{Declared, Manifest, Role, is_evaluated};
use crate::python::normal;
use crate::syntax::{from_toml, members, strings};

/// The inputs of a resolution, as a lock file of uv records them.
#[derive(Debug)]
pub(super) struct Recorded {
    pub(super) lock: Value,
    /// The versions of Python that were resolved.
    pythons: MarkerTree,
}

impl Recorded {
    pub(super) fn of(text: &str) -> Self {
        let lock: Value = from_toml(text).unwrap_or_default();
        Self { pythons: pythons_in(&lock), lock }
    }

    /// Returns whether uv has resolved a package of `manifest` for the extra and the platforms of a declaration.
    pub(super) fn has_use(&self, manifest: &Manifest, declared: &Declared) -> bool {
        let Role::Use { extra, marker } = &declared.role else { return false };
        let (name, extra) = (&*normal(&declared.name), extra.as_deref());
        let own = manifest.own().map(|(own, _)| normal(own));
        // A build may replace a reference to the package's own extra with that extra's requirements, which are compared anyway.
        if own.as_deref() == Some(name) {
            return true;
        }
        let package = self.lock["package"].as_array().into_iter().flatten().find(|package| package["name"].as_str() == own.as_deref());
        let (list, groups) = match package {
            Some(package) => (&package["metadata"]["requires-dist"], &package["metadata"]["requires-dev"]),
            // A script and the root of a virtual workspace are not packages.
            None => (&self.lock["manifest"]["requirements"], &self.lock["manifest"]["dependency-groups"]),
        };
        let of_settings = ["overrides", "constraints"].iter().filter(|_| extra.is_some()).map(|key| &self.lock["manifest"][key]);
        // uv records the extras and groups of a local dependency even if it has not resolved them.
        let is_optional =
            !strings(&manifest.document["project"]["dependencies"]).flat_map(Declared::of_requirement).any(|one| one == *declared);
        let records = members(groups)
            .filter(|_| is_optional)
            .map(|(_, group)| group)
            .chain([list])
            .chain(of_settings)
            .filter_map(Value::as_array)
            .flatten();
        let has_extra = |record: &&Value| extra.is_none_or(|extra| strings(&record["extras"]).any(|recorded| recorded == extra));
        let records = records.filter(|record| record["name"] == name).filter(has_extra);
        let markers = records.map(|record| record["marker"].as_str().unwrap_or_default());
        self.is_within(marker, &markers.filter(|marker| is_optional || !marker.contains("extra")).collect::<Vec<_>>())
    }

    /// Lists the settings by which a workspace supports platforms or versions of Python that were not resolved.
    pub(super) fn wider_support(&self, workspace: &[&Manifest], roots: &[&Manifest]) -> Vec<Declared> {
        let mut pythons = MarkerTree::TRUE;
        for member in workspace {
            pythons.and(pythons_in(&member.document["project"]));
        }
        let environments: Vec<_> = roots.iter().flat_map(|root| strings(&root.document["tool"]["uv"]["environments"])).collect();
        let resolved: Vec<_> = strings(&self.lock["supported-markers"]).collect();
        let has_platforms =
            resolved.is_empty() || (!environments.is_empty() && environments.iter().all(|one| self.is_within(one, &resolved)));
        let has_pythons = pythons.is_disjoint(&self.pythons.negate());
        let of_pythons = (!has_pythons).then(|| Declared::of_setting("requires-python", pythons.try_to_string().unwrap_or_default()));
        of_pythons
            .into_iter()
            .chain((!has_platforms).then(|| Declared::of_setting("tool.uv.environments", environments.join(" or "))))
            .collect()
    }

    /// Returns whether one of the `recorded` markers holds wherever `marker` does. An empty marker always holds.
    fn is_within(&self, marker: &str, recorded: &[&str]) -> bool {
        let Some(mut wanted) = parse(marker) else { return recorded.contains(&marker) };
        wanted.and(self.pythons.clone());
        let together = recorded.iter().map(|one| format!("({one})")).collect::<Vec<_>>().join(" or ");
        let candidates = recorded.iter().copied().chain((!recorded.is_empty()).then_some(together.as_str()));
        wanted.is_false() || candidates.filter_map(parse).any(|one| wanted.is_disjoint(&one.negate()))
    }
}

/// Parses a marker, and takes every extra in it for switched on.
fn parse(marker: &str) -> Option<MarkerTree> {
    if marker.is_empty() {
        return Some(MarkerTree::TRUE);
    }
    let tree: MarkerTree = Some(marker).filter(|marker| is_evaluated(marker))?.parse().ok()?;
    let mut text = tree.simplify_extras_with(|_| true).try_to_string().unwrap_or_default();
    // uv records these platforms under another key.
    for (system, platform) in [
        ("Windows", "win32"),
        ("Darwin", "darwin"),
        ("Linux", "linux"),
        ("AIX", "aix"),
        ("Emscripten", "emscripten"),
        ("Android", "android"),
    ] {
        for operator in ["==", "!="] {
            text = text.replace(&format!("platform_system {operator} '{system}'"), &format!("sys_platform {operator} '{platform}'"));
        }
    }
    if text.is_empty() { Some(MarkerTree::TRUE) } else { text.parse().ok() }
}

/// Returns the marker for the versions of Python that the `requires-python` of a table allows.
pub(super) fn pythons_in(table: &Value) -> MarkerTree {
    let bounds = table["requires-python"].as_str().and_then(|text| text.parse::<VersionSpecifiers>().ok()).into_iter().flatten();
    let bounds = bounds.map(|bound| {
        let wildcard = if bound.operator().is_star() { ".*" } else { "" };
        format!("python_full_version {} '{}{wildcard}'", bound.operator(), bound.version())
    });
    parse(&bounds.collect::<Vec<_>>().join(" and ")).unwrap_or(MarkerTree::TRUE)
}
