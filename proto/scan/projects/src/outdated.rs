//! Finds the lock files that a change leaves outdated, because they lack something that a manifest newly requires.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Component, Path, PathBuf};

use quorate_lockfile::project::{Item, shown};
use quorate_proto::Digest;
use serde_json::json;

use crate::coverage::{Coverage, Missing, parse};
use crate::earlier::Earlier;
use crate::search::Found;
use crate::unlocked::{Unlocked, change_of_settings, for_review, has_same_dependencies, listed};
use crate::{File, Origin};

/// What lock files newly lack for one manifest.
struct Lacking {
    manifest: File,
    locks: BTreeSet<String>,
    /// The packages that it may need. This is empty if its requirements were not read.
    names: BTreeSet<String>,
    /// Whether one of them is new. Otherwise only features or extras have changed.
    has_new_name: bool,
    /// The requirements and the switches that a reviewer accepts with the manifest. Other manifests can change both.
    circumstances: BTreeSet<String>,
}

/// What all lock files newly lack, by manifest.
#[derive(Default)]
struct Findings(BTreeMap<PathBuf, Lacking>);

/// Compares each manifest with its lock files. `changed` has the manifests, settings and lock files that differ from the revision.
pub(crate) fn changes(folder: &Earlier, now: &Found, then: &Found, changed: &BTreeSet<&Path>, notes: &mut BTreeSet<String>) -> Unlocked {
    let open_then = |_: &File, path: &Path| folder.open(path);
    let (coverage, earlier) = (Coverage::of(now, &File::open), LazyCell::new(|| Coverage::of(then, &open_then)));
    // The search reports a manifest that no lock file covers, if its dependencies have changed.
    let has_own_item =
        |path: &Path| changed.contains(path) && now.files.iter().any(|file| file.path == path && !has_same_dependencies(file, folder));
    let (mut items, mut findings, mut outside) = (Vec::new(), Findings::default(), BTreeSet::new());
    for file @ File { path, .. } in &now.compared {
        let Some((ecosystem, project)) = coverage.project_of(path) else { continue };
        // A manifest that the lock file does not cover, such as an example's, counts only if another manifest installs it.
        if path.parent() != Some(project) && now.files.iter().any(|file| file.path == *path) {
            continue;
        }
        let has_change = changed.iter().any(|file| file.starts_with(project) || file.ends_with("pnpm-workspace.yaml"));
        // The search does not see a change to a local dependency outside of its directory.
        let may_have_change = path.parent() == Some(project) && coverage.may_lead_out(path);
        let missing = if has_change || may_have_change { coverage.missing(path) } else { continue };
        let at = |path: &Path| File { path: path.to_owned(), ..file.clone() };
        for other in missing.linked.iter().filter(|other| other.components().any(|part| part == Component::ParentDir)) {
            items.extend(change_of_settings(&at(other), folder));
            outside.extend(other.canonicalize());
        }

        let known = if missing.requirements.is_empty() && missing.unread.is_empty() { continue } else { earlier.missing(path) };
        for other in missing.unread.iter().filter(|other| !has_own_item(other)).map(|other| at(other)) {
            let is_same = folder.has_same(&other.path, &other.open(&other.path)) || has_same_dependencies(&other, folder);
            if !(is_same && known.unread.contains(&other.path)) {
                findings.about(other, &missing);
            }
        }
        let switched: Vec<_> = missing.switches.iter().filter(|(other, its)| known.switches.get(*other) != Some(its)).collect();
        let all_switches = LazyCell::new(|| Digest::of(json!(missing.switches.values().collect::<Vec<_>>()).to_string().as_bytes()));
        for requirement @ (member, declared) in &missing.requirements {
            let (is_new, name) = (!known.requirements.contains(requirement), &declared.name);
            if declared.is_feature_of_crate(ecosystem) {
                notes.extend((is_new && !changed.contains(project.join("Cargo.lock").as_path())).then(|| {
                    format!("a new feature of `{name}` may need crates that Cargo.lock lacks: build with `--locked`, which refuses them")
                }));
            } else if switched.iter().any(|(other, _)| *other != member) || ((is_new || !switched.is_empty()) && !has_own_item(member)) {
                let lacking = findings.about(at(member), &missing);
                lacking.names.insert(name.clone());
                lacking.has_new_name |= is_new;
                lacking.circumstances.extend([json!(declared).to_string(), all_switches.to_string()]);
            }
        }
    }
    items.extend(findings.0.into_values().map(Lacking::into_item));
    let is_installed =
        |file: &&File| matches!(file.origin, Origin::Unreadable(_)) && file.path.canonicalize().is_ok_and(|real| outside.contains(&real));
    let locked_elsewhere = now.files.iter().filter(is_installed).filter(|file| !needs_own_lock(file, then, folder));
    Unlocked { items, locked_elsewhere: locked_elsewhere.map(|file| file.path.clone()).collect() }
}

/// Returns whether a local dependency newly leaves something unpinned that only its developers install, such as a test library.
fn needs_own_lock(file: &File, then: &Found, folder: &Earlier) -> bool {
    let had_no_lock = then.files.iter().any(|earlier| earlier.path == file.path);
    let earlier = folder.open(&file.path).ok().filter(|_| had_no_lock).and_then(|bytes| parse(&file.path, &bytes));
    let now = file.open(&file.path).ok().and_then(|bytes| parse(&file.path, &bytes));
    now.is_none_or(|now| now.differs_for_developers(earlier.as_ref()))
}

impl Findings {
    /// Returns the finding about a manifest, after adding the lock file that lacks something for it.
    fn about(&mut self, manifest: File, missing: &Missing) -> &mut Lacking {
        let (locks, names, circumstances) = (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
        // Two projects can reach one manifest on different paths.
        let path = PathBuf::from(shown(&manifest.path));
        let lacking = self.0.entry(path).or_insert(Lacking { manifest, locks, names, has_new_name: false, circumstances });
        lacking.locks.insert(shown(&missing.lock));
        lacking
    }
}

impl Lacking {
    fn into_item(self) -> Item {
        let (names, locks) = (listed(&self.names), listed(&self.locks));
        let reason = if self.names.is_empty() {
            format!("the scan cannot read the requirements of this local dependency, so they may be missing from {locks}")
        } else if self.has_new_name {
            format!("it now requires a version of {names} that is missing from {locks}: update the lock file")
        } else {
            format!(
                "features or extras have changed, and may switch on its requirement of {names}, which is missing from {locks}: \
                 update the lock file, and accept this finding if the requirement stays unused"
            )
        };
        let mut item = for_review(&self.manifest, reason);
        let accepted = item.entry.reviewable_digest().map(|own| json!([own, self.locks, self.circumstances]));
        item.entry.make_reviewable(accepted.map(|accepted| Digest::of(accepted.to_string().as_bytes())));
        item
    }
}
