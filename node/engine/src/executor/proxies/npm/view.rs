//! Makes the document of a package as it was at a given moment. Pure.

use quorate_proto::Timestamp;
use quorate_registries::npm::PackageName;
use quorate_registries::npm::packument::Packument;
use quorate_registries::npm::packument::{is_address, version, word};
use semver::Version;
use serde_json::{Map, Value, json};

use super::{PORT, Scope, TimeMachine};
use crate::executor::npm_lock::Choices;

/// The versions that a build can see.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Visible<'a> {
    pub(super) versions: Vec<&'a str>,
    /// The version that npm takes if a requirement allows it: the pinned one, else the one with the tag `latest`, else the newest.
    pub(super) latest: Option<&'a str>,
    /// Whether nothing was hidden because of its time: there is no moment, or the registry reports no times.
    pub(super) is_unfiltered: bool,
}

/// Selects the versions from before the moment and the pinned ones. The release that is being rebuilt is left out, and
/// so are versions without a checksum, because their bytes cannot be checked.
pub(super) fn visible<'a>(name: &PackageName, packument: &'a Packument, machine: &TimeMachine) -> Visible<'a> {
    let cutoff = machine.cutoff;
    let pinned = machine.pins.get(name);
    let is_pinned_alone = pinned.is_some() && machine.scope == Scope::Pinned;
    let is_unfiltered = !is_pinned_alone && (cutoff.is_none() || packument.times.is_empty());
    let is_visible = |text: &str| {
        let Some(parsed) = version(text) else { return false };
        let is_pinned = pinned.is_some_and(|versions| versions.contains_key(text));
        let is_before = cutoff.zip(packument.times.get(text)).is_some_and(|(cutoff, time): (Timestamp, &Timestamp)| *time < cutoff);
        !machine.withheld.hides(name, &parsed) && (is_pinned || (!is_pinned_alone && (is_unfiltered || is_before)))
    };
    let checkable = packument.versions.iter().filter(|(_, entry)| !entry.integrity().is_empty());
    let versions: Vec<_> = checkable.map(|(text, _)| text.as_str()).filter(|text| is_visible(text)).collect();
    let offered: Vec<_> = versions.iter().copied().filter(|text| pinned.is_some_and(|pinned| pinned.contains_key(*text))).collect();
    // A publisher can keep a newer version from being the default.
    let tagged = versions.iter().copied().find(|text| packument.tags.get("latest").is_some_and(|tagged| tagged == text));
    let latest = latest(&offered).or(tagged).or_else(|| latest(&versions));
    Visible { is_unfiltered: is_unfiltered && !versions.is_empty(), versions, latest }
}

/// Writes the document for npm. Requirements get the versions that the lock file chose: npm would choose the newest one for
/// all that fit it.
pub(super) fn render(name: &PackageName, packument: &Packument, visible: &Visible<'_>, choices: &Choices) -> String {
    let mut versions = Map::new();
    for text in &visible.versions {
        let mut entry = packument.versions[*text].clone();
        entry.name = json!(name);
        entry.version = json!(text);
        // Drop requirements from addresses: npm would try to fetch them, but only the proxy can be reached.
        for required in [&mut entry.dependencies, &mut entry.optional_dependencies] {
            if let Some(required) = required.as_object_mut() {
                required.retain(|_, range| !word(range).is_some_and(is_address));
                for (name, range) in required.iter_mut().filter(|_| !choices.is_empty()) {
                    if let Some(chosen) = word(range).and_then(|range| choices.get(&format!("{name}@{range}"))) {
                        *range = json!(chosen);
                    }
                }
            }
        }
        entry.dist.tarball = json!(format!("http://127.0.0.1:{PORT}/{name}/-/{}-{text}.tgz", name.bare()));
        versions.insert((*text).to_owned(), serde_json::to_value(entry).unwrap_or_default());
    }
    let tags: Map<String, Value> = visible.latest.map(|latest| ("latest".to_owned(), json!(latest))).into_iter().collect();
    let times = visible.versions.iter().filter_map(|text| Some(((*text).to_owned(), json!(packument.times.get(*text)?))));
    json!({ "name": name, "dist-tags": tags, "versions": versions, "time": times.collect::<Map<_, _>>() }).to_string()
}

/// The highest stable version, else the highest.
fn latest<'a>(versions: &[&'a str]) -> Option<&'a str> {
    let parsed = |text: &&'a str| version(text).map(|version| (version, *text));
    let all: Vec<(Version, &str)> = versions.iter().filter_map(parsed).collect();
    let stable = all.iter().filter(|(version, _)| version.pre.is_empty()).max();
    stable.or_else(|| all.iter().max()).map(|(_, text)| *text)
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use crate::ecosystems::npm::proxy::Withheld;
    use quorate_proto::Digest;
    use quorate_registries::Http;
    use quorate_registries::cache::Cache;
    use quorate_registries::npm::packument;
    use quorate_registries::npm::registry::Registry;

    fn packument(versions: &[(&str, Option<&str>)]) -> Packument {
        let dist = json!({ "tarball": "https://registry.example/x.tgz", "shasum": "a9993e364706816aba3e25717850c26c9cd0d89d" });
        let entries: Map<_, _> = versions.iter().map(|(text, _)| ((*text).to_owned(), json!({ "dist": dist, "gitHead": "x" }))).collect();
        let times: Map<_, _> = versions.iter().filter_map(|(text, time)| Some(((*text).to_owned(), json!(time.as_ref()?)))).collect();
        let text = json!({ "versions": entries, "time": times }).to_string();
        packument::parse(text.as_bytes(), &"https://registry.example/a".parse().unwrap()).unwrap()
    }

    fn machine(cutoff: Option<&str>, pins: &[(&str, &str)], scope: Scope) -> (tempfile::TempDir, TimeMachine) {
        let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
        let folder = tempfile::tempdir().unwrap();
        let pin = |(name, text): &(&str, &str)| (name.parse().unwrap(), [((*text).to_owned(), None)].into());
        let machine = TimeMachine {
            registry: Registry::new(Http::new().unwrap(), "https://registry.example/".parse().unwrap()),
            cutoff: cutoff.map(|text| text.parse().unwrap()),
            pins: pins.iter().map(pin).collect(),
            choices: Choices::new(),
            scope,
            withheld: Withheld {
                name: "demo".parse().unwrap(),
                version: Version::new(2, 0, 0),
                digest: Digest::of(b""),
                others: vec!["pkg:npm/other@1.1.0".parse().unwrap()],
            },
            cache: Cache::open(folder.path()).unwrap(),
        };
        (folder, machine)
    }

    const TIMES: [(&str, Option<&str>); 4] = [
        ("1.0.0", Some("2024-01-01T00:00:00Z")),
        ("1.1.0", Some("2024-06-01T00:00:00Z")),
        ("1.2.0-rc.1", Some("2024-02-01T00:00:00Z")),
        ("1.2.0", None),
    ];

    fn seen(name: &str, machine: &TimeMachine, versions: &[(&str, Option<&str>)]) -> (Vec<String>, bool) {
        let packument = packument(versions);
        let visible = visible(&name.parse().unwrap(), &packument, machine);
        (visible.versions.iter().map(ToString::to_string).collect(), visible.is_unfiltered)
    }

    #[test]
    fn versions_published_at_or_after_the_moment_are_hidden() {
        let (_folder, machine) = machine(Some("2024-06-01T00:00:00Z"), &[], Scope::All);
        assert_eq!(seen("a", &machine, &TIMES), (vec!["1.0.0".to_owned(), "1.2.0-rc.1".to_owned()], false));
        let untimed = [("1.0.0", None), ("1.1.0", None)];
        assert_eq!(seen("a", &machine, &untimed), (vec!["1.0.0".to_owned(), "1.1.0".to_owned()], true));
    }

    #[test]
    fn pinned_versions_are_shown_whatever_their_times() {
        let (_folder, all) = machine(Some("2024-01-15T00:00:00Z"), &[("a", "1.1.0")], Scope::All);
        assert_eq!(seen("a", &all, &TIMES).0, ["1.0.0", "1.1.0"]);
        let (_folder, alone) = machine(None, &[("a", "1.1.0")], Scope::Pinned);
        assert_eq!(seen("a", &alone, &TIMES), (vec!["1.1.0".to_owned()], false));
        assert_eq!(seen("b", &alone, &TIMES).0.len(), 4);
        // npm prefers this version to newer ones.
        let (_folder, today) = machine(None, &[("a", "1.0.0")], Scope::All);
        assert_eq!(visible(&"a".parse().unwrap(), &packument(&TIMES), &today).latest, Some("1.0.0"));
    }

    #[test]
    fn the_registrys_latest_counts_once_it_is_published() {
        let latest_at = |cutoff, tagged: &str| {
            let mut packument = packument(&TIMES);
            packument.tags.insert("latest".to_owned(), tagged.to_owned());
            visible(&"a".parse().unwrap(), &packument, &machine(Some(cutoff), &[], Scope::All).1).latest.map(str::to_owned)
        };
        assert_eq!(latest_at("2025-01-01T00:00:00Z", "1.0.0").as_deref(), Some("1.0.0"));
        assert_eq!(latest_at("2024-05-01T00:00:00Z", "1.1.0").as_deref(), Some("1.0.0"));
    }

    #[test]
    fn the_release_itself_is_hidden_even_if_it_is_pinned() {
        let (_folder, machine) = machine(None, &[("demo", "2.0.0")], Scope::All);
        let own = [("1.9.0", Some("2024-01-01T00:00:00Z")), ("2.0.0", Some("2024-01-01T00:00:00Z")), ("2.0.1-rc.1", None), ("3.0.0", None)];
        assert_eq!(seen("demo", &machine, &own).0, ["1.9.0"]);
    }

    #[test]
    fn a_release_that_the_build_must_not_use_is_hidden_even_if_it_is_pinned() {
        let (_folder, machine) = machine(None, &[("other", "1.1.0")], Scope::All);
        assert_eq!(seen("other", &machine, &[("1.0.0", None), ("1.1.0", None)]).0, ["1.0.0"]);
    }

    #[test]
    fn requirements_from_addresses_are_not_offered_and_others_have_the_version_of_the_lock_file() {
        let (_folder, machine) = machine(None, &[], Scope::All);
        let name = "a".parse().unwrap();
        let mut packument = packument(&[("1.0.0", None)]);
        packument.versions.get_mut("1.0.0").unwrap().dependencies =
            json!({ "b": "^1.0.0", "c": "git+https://forge.example/c.git", "d": "o/d" });
        let requires = |choices| {
            let page = render(&name, &packument, &visible(&name, &packument, &machine), &choices);
            serde_json::from_str::<Value>(&page).unwrap()["versions"]["1.0.0"]["dependencies"].clone()
        };
        assert_eq!(requires(Choices::new()), json!({ "b": "^1.0.0" }));
        assert_eq!(requires([("b@^1.0.0".to_owned(), "1.0.1".to_owned())].into()), json!({ "b": "1.0.1" }));
    }

    #[test]
    fn tags_match_the_moment_and_tarballs_come_from_the_proxy() {
        let (_folder, machine) = machine(Some("2024-06-01T00:00:00Z"), &[], Scope::All);
        let (name, packument) = ("@s/a".parse().unwrap(), packument(&TIMES));
        let page: Value = serde_json::from_str(&render(&name, &packument, &visible(&name, &packument, &machine), &Choices::new())).unwrap();
        assert_eq!(page["dist-tags"], json!({ "latest": "1.0.0" }));
        assert_eq!(page["versions"]["1.0.0"]["dist"]["tarball"], "http://127.0.0.1:4873/@s/a/-/a-1.0.0.tgz");
        assert_eq!(page["versions"]["1.0.0"].get("gitHead"), None);
        assert_eq!(latest(&["1.0.0-rc.1", "1.0.0-rc.2"]), Some("1.0.0-rc.2"));
    }
}
