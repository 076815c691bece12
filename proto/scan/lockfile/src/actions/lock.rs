//! Reads `.github/workflows/actions.lock`. For a workflow that it lists, GitHub runs the locked commits, wherever the tags point.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_proto::action::{ActionRef, CommitId, VersionTag};
use serde::Deserialize;

use super::{Use, UseTarget};
use crate::decode;
use crate::syntax::{Members, from_yaml};

/// The path of the lock file in a repository.
pub const LOCK_PATH: &str = ".github/workflows/actions.lock";
const VERSIONS: [&str; 3] = ["v0.0.1", "v0.0.2", "v0.0.3"];

#[derive(Deserialize)]
struct Document {
    version: String,
    #[serde(default)]
    workflows: BTreeMap<String, Vec<String>>,
    #[serde(default)]
    dependencies: Members<Dependency>,
}

#[derive(Deserialize)]
struct Dependency {
    commit: String,
    #[serde(default)]
    uses: Vec<String>,
}

/// The locked references that one workflow leads to, each as `OWNER/REPOSITORY@REF`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct LockedActions(Arc<BTreeMap<String, LockedCommit>>);

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct LockedCommit {
    line: usize,
    commit: CommitId,
    uses: Vec<String>,
}

impl LockedActions {
    /// Reads the references of the workflow with this file name, or returns why the lock file cannot be read.
    pub fn read(bytes: &[u8], workflow: &str) -> Result<Self, String> {
        let documents: Vec<Document> = from_yaml(&decode(bytes).ok_or("it is not a text")?)?;
        let [Document { version, workflows, dependencies }] = documents.as_slice() else { return Err("it is not one document".to_owned()) };
        if !VERSIONS.contains(&version.as_str()) {
            return Err(format!("its version {version:.20} is not known: upgrade Quorate"));
        }
        let mut all = BTreeMap::new();
        for (line, pin, Dependency { commit, uses }) in &dependencies.0 {
            let commit =
                commit.strip_prefix("sha1-").and_then(|id| id.parse().ok()).ok_or_else(|| format!("line {line} has no SHA-1 commit"))?;
            let locked = LockedCommit { line: *line, commit, uses: uses.iter().map(|pin| key_of(pin)).collect() };
            if all.insert(key_of(pin), locked).is_some() {
                return Err(format!("the reference in line {line} is locked twice"));
            }
        }
        let is_own = |path: &str| path.rsplit('/').next().is_some_and(|name| name.eq_ignore_ascii_case(workflow));
        let pins = workflows.iter().filter(|(path, _)| is_own(path)).flat_map(|(_, pins)| pins);
        Ok(Self(Arc::new(all)).reachable_from(pins.map(|pin| key_of(pin)).collect()))
    }

    /// Replaces a locked reference with its commit. Returns the line of its entry, and the references that it leads to.
    pub(super) fn apply(&self, used: &mut Use) -> Option<(usize, Self)> {
        let UseTarget::Remote(reference) = &used.target else { return None };
        let named = reference.reference();
        let key = key_of(&format!("{}@{named}", reference.name().repository()));
        let locked = self.0.get(&key)?;
        let pinned = ActionRef::new(reference.name().clone(), locked.commit.as_str()).ok()?;
        let comment = if reference.commit().is_some() { used.comment.clone() } else { VersionTag::of(named).map(|_| named.to_owned()) };
        *used = Use { line: used.line, ..Use::remote(pinned, comment) };
        Some((locked.line, self.reachable_from(locked.uses.clone())))
    }

    /// Lists the references with their commits.
    pub(super) fn pins(&self) -> impl Iterator<Item = String> {
        self.0.iter().map(|(key, locked)| format!("{key} {}", locked.commit))
    }

    fn reachable_from(&self, mut left: Vec<String>) -> Self {
        let mut reached = BTreeMap::new();
        while let Some(key) = left.pop() {
            if let Some(locked) = self.0.get(&key).filter(|_| !reached.contains_key(&key)) {
                left.extend(locked.uses.iter().cloned());
                reached.insert(key, locked.clone());
            }
        }
        Self(Arc::new(reached))
    }
}

/// Returns a reference without a directory, and with its repository in lower case. The first format adds `:sha1-COMMIT`.
fn key_of(pin: &str) -> String {
    let (name, reference) = pin.split(':').next().and_then(|pin| pin.split_once('@')).unwrap_or((pin, ""));
    let repository: Vec<_> = name.split('/').take(2).collect();
    format!("{}@{reference}", repository.join("/").to_ascii_lowercase())
}
