//! What a dependency file says about the machines that install a package, and about the names of its files.
//!
//! In doubt a package is installed: a condition that cannot be read, or that the target does not decide, counts as true.

use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_proto::Digest;
use serde::Deserialize;

use crate::Privacy;
use crate::actions::ActionUse;
use crate::earlier_origins::OriginChange;

/// Dependencies that are followed for one package. A package beyond that counts as installed.
const STEPS_MAX: usize = 1000;

/// The facts from which a [`Target`](crate::Target) chooses files.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Installation {
    /// The package is installed if one of these holds, or if there is none.
    pub(crate) conditions: Vec<Condition>,
    /// The pinned files, as far as the format describes them.
    pub(crate) files: BTreeSet<File>,
    /// The versions of Python that the project allows, such as `>=3.12`.
    pub(crate) requires_python: Option<Arc<str>>,
    /// Whether the installer is told to use no wheel.
    pub(crate) is_from_source: bool,
    /// Whether it is a part of Go itself.
    pub(crate) is_toolchain: bool,
    /// Digests of the texts that decide what is fetched and that the entry does not keep whole, such as addresses. Only a comparison
    /// of two entries reads them. The texts themselves may have passwords.
    pub(crate) fingerprints: BTreeSet<Digest>,
    /// The patch files that are applied to the package, relative to the lock file's directory.
    pub(crate) patch_files: BTreeSet<String>,
    /// The names of the packages within its archive, if the lock file has no entries for them.
    pub(crate) bundled_names: BTreeSet<String>,
    /// The keys of its entry that are neither read nor known to be harmless. Their values are among the fingerprints.
    pub(crate) unknown_keys: BTreeSet<String>,
    /// The commands that the lock file gives the package, each with its file. `None` if the format states none.
    pub(crate) commands: Option<BTreeSet<String>>,
    /// The extras that a requirements file asks for.
    pub(crate) extras: BTreeSet<String>,
    /// The name of the registry in pnpm's settings that the package comes from.
    pub(crate) registry_name: Option<String>,
    /// For something that was not read: the digest of its file, if a reviewer may accept it.
    pub(crate) reviewable: Option<Digest>,
    /// The URLs or hosts that the package comes from, if it [may be private](crate::Entry::may_be_private).
    pub(crate) private_sources: BTreeSet<String>,
    /// All URLs or hosts of registries that the project names for the package, including the public registry and its mirrors.
    pub(crate) sources: BTreeSet<String>,
    /// The file's other registries, if the package comes from its main one and that is assumed to be a proxy.
    pub(crate) other_registries: Arc<BTreeSet<String>>,
    /// The hosts in the URLs of a Python package's files.
    pub(crate) file_hosts: BTreeSet<String>,
    /// The URLs and paths of a Python package's files that no SHA-256 pins. The installer takes whatever it finds there.
    pub(crate) unpinned_places: BTreeSet<String>,
    /// How the origin differs from the revision that `--since` names.
    pub(crate) change: OriginChange,
    /// Whether the files that a change adds count as installed on every machine.
    pub(crate) counts_added_files: bool,
    /// What a scan does with the package, if its name is in a private scope.
    pub(crate) privacy: Option<Privacy>,
    /// The `uses:` key that the entry stands for, if it is from a workflow.
    pub(crate) action: Option<Box<ActionUse>>,
}

/// A file of a release.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct File {
    pub(crate) name: Option<String>,
    pub(crate) sha256: Option<Digest>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Condition {
    /// An environment marker of Python.
    Marker(String),
    /// The project depends on the package with this number.
    Required(Arc<Dependants>, usize),
    /// The machines of an npm package.
    Machines(Machines),
}

/// For each package of a lock file, the dependencies that lead to it.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Dependants(pub(crate) Vec<Vec<Dependant>>);

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Dependant {
    /// The number of the package that depends. `None` is the project itself.
    pub(crate) package: Option<usize>,
    pub(crate) marker: Option<Arc<str>>,
}

/// npm's lists of allowed values. `!` forbids a value.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub(crate) struct Machines {
    #[serde(deserialize_with = "words")]
    pub(crate) os: Vec<String>,
    #[serde(deserialize_with = "words")]
    pub(crate) cpu: Vec<String>,
    #[serde(deserialize_with = "words")]
    pub(crate) libc: Vec<String>,
}

/// Reads one word or a list of words. Anything else restricts nothing.
pub(crate) fn words<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<Vec<String>, D::Error> {
    Ok(match serde_json::Value::deserialize(deserializer)? {
        serde_json::Value::String(word) => vec![word],
        list => serde_json::from_value(list).unwrap_or_default(),
    })
}

impl Installation {
    /// Adds a text to the fingerprints.
    pub(crate) fn note(&mut self, text: &str) {
        self.fingerprints.insert(Digest::of(text.as_bytes()));
    }

    /// Takes over what another mention of the same package says.
    pub(crate) fn join(&mut self, other: Self) {
        if self.conditions.is_empty() || other.conditions.is_empty() {
            self.conditions.clear();
        } else {
            self.conditions.extend(other.conditions);
        }
        self.files.extend(other.files);
        self.fingerprints.extend(other.fingerprints);
        self.patch_files.extend(other.patch_files);
        self.bundled_names.extend(other.bundled_names);
        self.unknown_keys.extend(other.unknown_keys);
        if let Some(commands) = other.commands {
            self.commands.get_or_insert_default().extend(commands);
        }
        self.extras.extend(other.extras);
        self.file_hosts.extend(other.file_hosts);
        self.unpinned_places.extend(other.unpinned_places);
        self.is_from_source |= other.is_from_source;
    }
}

impl Dependants {
    /// Whether a chain of dependencies whose markers hold leads from the project to a package. One without dependants is a project.
    pub(crate) fn reach(&self, package: usize, holds: impl Fn(&str) -> bool) -> bool {
        self.search(package, holds, STEPS_MAX).unwrap_or(true)
    }

    /// Answers as [`reach`](Self::reach) does. `None` if that takes too many steps.
    pub(crate) fn search(&self, package: usize, holds: impl Fn(&str) -> bool, steps_max: usize) -> Option<bool> {
        let (mut seen, mut left, mut steps) = (BTreeSet::from([package]), vec![package], 0);
        while let Some(package) = left.pop() {
            let dependants = &self.0[package];
            steps += dependants.len();
            if dependants.is_empty() {
                return Some(true);
            } else if steps > steps_max {
                return None;
            }
            for dependant in dependants.iter().filter(|dependant| dependant.marker.as_deref().is_none_or(&holds)) {
                let Some(next) = dependant.package else { return Some(true) };
                left.extend(seen.insert(next).then_some(next));
            }
        }
        Some(false)
    }
}

impl Machines {
    /// The condition of a package, if it has one.
    pub(crate) fn condition(self) -> Option<Condition> {
        (self != Self::default()).then_some(Condition::Machines(self))
    }

    /// Whether a machine is allowed, by the rules of `npm-install-checks`. Only Linux has a `libc`.
    pub(crate) fn allow(&self, os: &str, cpu: &str, libc: Option<&str>) -> bool {
        let allows = |list: &[String], value: &str| {
            let is_forbidden = list.iter().any(|word| word.strip_prefix('!') == Some(value));
            let is_listed = list.iter().any(|word| word == value || word == "any");
            !is_forbidden && (is_listed || list.iter().all(|word| word.starts_with('!')))
        };
        // npm leaves out such a package on other systems. pnpm and Yarn do not.
        allows(&self.os, os) && allows(&self.cpu, cpu) && libc.is_none_or(|libc| allows(&self.libc, libc))
    }
}
