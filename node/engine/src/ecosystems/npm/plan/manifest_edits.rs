//! Finds out how a release tool changed the manifest before it packed the package. Pure.
//!
//! Repeats only changes whose result follows from the source, except for times. Every other change stays a difference.
//!
//! - lerna and yarn replace requirements such as `file:../sibling` and `workspace:^` by the sibling's version.
//! - Some tools write the time of the release.
//! - Some tools pack a built folder. They copy the manifest into it without the fields that only developers need.

use quorate_proto::Timestamp;
use quorate_proto::result::Assist;
use quorate_registries::npm::packument::word;
use serde_json::Value;

use crate::ecosystem::assist;
use crate::ecosystems::npm::source::Project;
use crate::executor::subject::PackageJsonEdits;

/// Fields that npm does not use in an installed package.
const OF_DEVELOPERS: [&str; 7] = ["devDependencies", "files", "packageManager", "private", "publishConfig", "scripts", "workspaces"];
/// Scripts that run when the package is installed.
const INSTALLING: [&str; 3] = ["preinstall", "install", "postinstall"];

/// The changes that lead from the project's manifest to the published one. `None` if there are none of these kinds.
pub(super) fn find(project: &Project, published: &Value, assists: &mut Vec<Assist>) -> Option<PackageJsonEdits> {
    let source = &project.manifest;
    let mut edits = PackageJsonEdits::default();
    let ranges = ranges(project, published);
    if !ranges.is_empty() {
        let names = ranges.iter().map(|(name, ..)| *name).collect::<Vec<_>>().join(" ");
        assists.push(assist("workspace-ranges", &names, "the publisher's tool replaced the folders of these packages by their versions"));
        let line = |name: &str, range: &str| format!("{}: {}", Value::from(name), Value::from(range));
        edits.replaced.extend(ranges.iter().map(|(name, old, new)| [line(name, old), line(name, new)]));
    }
    let mut times = Vec::new();
    add_times(source, published, &mut times);
    if !times.is_empty() {
        let written = times.iter().map(|(_, new)| *new).collect::<Vec<_>>().join(" ");
        assists.push(assist("manifest-times", &written, "the release process writes the time into the manifest"));
        edits.replaced.extend(times.iter().map(|(old, new)| [Value::from(*old).to_string(), Value::from(*new).to_string()]));
    }
    if let Some(left_out) = left_out(source, published) {
        assists.push(assist("manifest-fields", &left_out.join(" "), "the release process left out fields that only developers need"));
        edits.left_out = left_out;
        edits.folder = built_folder(source, published).map_or_default(str::to_owned);
    }
    Some(edits).filter(|edits| *edits != PackageJsonEdits::default())
}

/// Requirements that the source has as a folder, and the published manifest as that folder's version: `(name, old, new)`.
fn ranges<'a>(project: &'a Project, published: &'a Value) -> Vec<(&'a str, &'a str, &'a str)> {
    let kinds = ["dependencies", "devDependencies"].into_iter().filter_map(|kind| Some((kind, project.manifest[kind].as_object()?)));
    let required = kinds.flat_map(|(kind, required)| required.iter().map(move |(name, range)| (kind, name, range)));
    let changed = required.filter_map(|(kind, name, range)| {
        let (old, new) = (word(range)?, word(&published[kind][name])?);
        let (scheme, rest) = old.split_once(':')?;
        let sibling = project.siblings.iter().find(|sibling| word(&sibling.manifest["name"]) == Some(name.as_str()))?;
        let version = word(&sibling.manifest["version"])?;
        let is_version = new.strip_prefix(['^', '~']).unwrap_or(new) == version;
        let is_known = match scheme {
            "file" | "link" | "portal" => is_version,
            "workspace" => is_version || new == rest,
            _ => false,
        };
        is_known.then_some((name.as_str(), old, new))
    });
    changed.collect()
}

/// Texts that are times in both manifests, and not the same: `(old, new)`.
fn add_times<'a>(source: &'a Value, published: &'a Value, found: &mut Vec<(&'a str, &'a str)>) {
    match (source, published) {
        (Value::Object(source), Value::Object(published)) => {
            let both = source.iter().filter_map(|(name, value)| Some((value, published.get(name)?)));
            both.for_each(|(source, published)| add_times(source, published, found));
        }
        (Value::String(old), Value::String(new)) if old != new && is_time(old) && is_time(new) => found.push((old, new)),
        _ => {}
    }
}

/// Whether a text is a time as JavaScript writes it: `2023-08-27T09:29:18.290Z`.
fn is_time(text: &str) -> bool {
    text.len() == 24 && text.ends_with('Z') && text.as_bytes()[10] == b'T' && text.parse::<Timestamp>().is_ok()
}

/// The fields that only the source has, if an installed package needs none of them. Tools of developers keep their settings in
/// fields with their own names.
fn left_out(source: &Value, published: &Value) -> Option<Vec<String>> {
    let absent: Vec<_> = source.as_object()?.keys().filter(|name| published.get(name).is_none()).cloned().collect();
    let is_idle = |name: &String| match name.as_str() {
        "scripts" => INSTALLING.iter().all(|script| source["scripts"][script].is_null()),
        name => OF_DEVELOPERS.contains(&name) || source["devDependencies"].get(name).is_some(),
    };
    (published.is_object() && !absent.is_empty() && absent.iter().all(is_idle)).then_some(absent)
}

/// The folder that was packed, if the published manifest names its main file without that folder.
fn built_folder<'a>(source: &'a Value, published: &Value) -> Option<&'a str> {
    let folder = word(&source["main"])?.trim_start_matches("./").strip_suffix(word(&published["main"])?)?.strip_suffix('/')?;
    let is_plain = folder.split('/').all(|part| !part.is_empty() && !part.starts_with('.'));
    is_plain.then_some(folder)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ecosystems::npm::source::siblings::Sibling;
    use serde_json::json;

    fn rewritten(source: &Value, published: &Value) -> Option<(PackageJsonEdits, Vec<String>)> {
        let sibling = Sibling { folder: "b".into(), manifest: json!({ "name": "b", "version": "3.0.0" }) };
        let project = Project { manifest: source.clone(), siblings: vec![sibling], ..Project::default() };
        let mut assists = Vec::new();
        let edits = find(&project, published, &mut assists)?;
        Some((edits, assists.into_iter().map(|assist| assist.name).collect()))
    }

    #[test]
    fn a_folder_becomes_the_version_of_the_package_in_it() {
        let ranges = |old: &str, new: &str| {
            let [source, published] = [old, new].map(|range| json!({ "dependencies": { "b": range } }));
            rewritten(&source, &published).map(|(edits, assists)| (edits.replaced, assists))
        };
        for (old, new) in [("file:../b", "^3.0.0"), ("workspace:*", "3.0.0"), ("workspace:^", "^3.0.0"), ("workspace:^2 || 3", "^2 || 3")] {
            let replaced = vec![[format!("\"b\": \"{old}\""), format!("\"b\": \"{new}\"")]];
            assert_eq!(ranges(old, new), Some((replaced, vec!["workspace-ranges".to_owned()])), "{old}");
        }
        // Another version, an address, and a package of the registry stay differences.
        for (old, new) in
            [("file:../b", "^3.0.1"), ("file:../b", "https://forge.example/b.tgz"), ("^2.0.0", "^3.0.0"), ("npm:b@2", "3.0.0")]
        {
            assert_eq!(ranges(old, new), None, "{old} {new}");
        }
    }

    #[test]
    fn only_a_time_takes_the_place_of_a_time() {
        let times = |old: &str, new: &str| {
            let [source, published] = [old, new].map(|at| json!({ "tool": { "publishedAt": at } }));
            rewritten(&source, &published).map(|(edits, _)| edits.replaced)
        };
        let (old, new) = ("2023-08-27T09:32:20.785Z", "2023-08-27T09:29:18.290Z");
        assert_eq!(times(old, new), Some(vec![[format!("\"{old}\""), format!("\"{new}\"")]]));
        for (old, new) in [(old, old), (old, "rm -rf"), (old, "2023-08-27T99:29:18.290Z"), ("x", new), (old, "2023-08-27T09:29:18.290z;")] {
            assert_eq!(times(old, new), None, "{old} {new}");
        }
    }

    #[test]
    fn a_built_folder_gets_the_manifest_without_the_fields_of_developers() {
        let source = json!({ "name": "a", "main": "lib/index.js", "scripts": { "build": "x" }, "devDependencies": { "publisher": "1" }, "publisher": {} });
        let (found, assists) = rewritten(&source, &json!({ "name": "a", "main": "index.js" })).unwrap_or_default();
        let left_out = ["devDependencies", "publisher", "scripts"].map(str::to_owned).into();
        assert_eq!(
            (found, assists),
            (PackageJsonEdits { replaced: vec![], left_out, folder: "lib".to_owned() }, vec!["manifest-fields".to_owned()])
        );
    }

    #[test]
    fn fields_that_an_installed_package_needs_are_never_left_out() {
        for field in [json!({ "type": "module" }), json!({ "dependencies": {} }), json!({ "scripts": { "postinstall": "x" } })] {
            assert_eq!(rewritten(&field, &json!({})), None, "{field}");
        }
        assert_eq!(rewritten(&json!({ "private": true }), &Value::Null), None);
    }
}
