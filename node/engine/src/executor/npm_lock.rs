//! The exact versions and checksums that a lock file gives a build.
//!
//! [`quorate_lockfile`] reads the files of npm, yarn and pnpm. Entries without a valid name and version are skipped.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;

use quorate_inspect::checkout::tree;
use quorate_lockfile::{Pin, bun_pins, npm_pins, pnpm_pins, yarn_pins};
use quorate_registries::npm::PackageName;
use quorate_registries::npm::packument::version;

use crate::recipe::ToolName;

/// The maximum size of a lock file.
pub(crate) const LOCK_BYTES_MAX: u64 = 64 << 20;
/// Most versions to read from a lock file.
const PINS_MAX: usize = 20_000;
/// The version that yarn 2 and later write for a package of the workspace, which no registry has.
const OF_WORKSPACE: &str = "0.0.0-use.local";
/// Longest checksum, in bytes.
const INTEGRITY_BYTES_MAX: usize = 1000;

/// Exact versions by package, each with its checksum if the lock file has one.
pub type Pins = BTreeMap<PackageName, BTreeMap<String, Option<String>>>;

/// The version that a lock file chose for a requirement, by `name@range`.
pub type Choices = BTreeMap<String, String>;

/// A lock file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Lock {
    /// The tool that wrote it.
    pub kind: LockKind,
    /// The version of its format, as pnpm and yarn 2 or later write it. Else empty.
    pub format: String,
    /// The versions in it.
    pub pins: Pins,
    /// The version of each requirement, if the file states it. Only yarn's does.
    pub choices: Choices,
    /// The names under which `npm ci` installs packages from this file. Empty for lock files of other tools.
    pub names: BTreeSet<String>,
    /// Whether it lists the requirements of each package of a workspace. Lock files from before npm 7 do not.
    pub has_workspaces: bool,
    /// Whether npm has locked packages that are only peers of others.
    pub(crate) has_peers: bool,
    /// Whether it has a package from a git repository, which a build cannot fetch.
    pub(crate) has_git_dependencies: bool,
}

/// The tool that wrote a lock file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LockKind {
    /// npm. This kind is published with the package.
    Shrinkwrap,
    /// npm.
    Npm,
    /// yarn, version 1 or later.
    Yarn,
    /// pnpm.
    Pnpm,
    /// Bun.
    Bun,
}

impl LockKind {
    /// The kinds of the package managers that run on node.
    pub const ALL: [Self; 4] = [Self::Shrinkwrap, Self::Npm, Self::Yarn, Self::Pnpm];

    /// Returns all kinds, in the order in which they are looked for.
    pub(crate) fn searched() -> Vec<Self> {
        Self::ALL.into_iter().chain([Self::Bun]).collect()
    }

    /// The file's name.
    pub fn file(self) -> &'static str {
        match self {
            Self::Shrinkwrap => "npm-shrinkwrap.json",
            Self::Npm => "package-lock.json",
            Self::Yarn => "yarn.lock",
            Self::Pnpm => "pnpm-lock.yaml",
            Self::Bun => "bun.lock",
        }
    }

    /// Whether `npm ci` can read it.
    pub fn is_npms(self) -> bool {
        matches!(self, Self::Shrinkwrap | Self::Npm)
    }
}

impl Lock {
    /// Adds the versions of another lock file. `npm ci` cannot read two files, so the result has no names.
    #[must_use]
    pub fn joined(mut self, other: Self) -> Self {
        for (name, versions) in other.pins {
            self.pins.entry(name).or_default().extend(versions);
        }
        self.choices.extend(other.choices);
        Self { names: BTreeSet::new(), ..self }
    }
}

/// Reads a lock file.
pub fn parse(kind: LockKind, bytes: &[u8]) -> Lock {
    let text = String::from_utf8_lossy(bytes);
    let (pins, has_workspaces) = match kind {
        LockKind::Shrinkwrap | LockKind::Npm => npm_pins(&text),
        LockKind::Yarn => (yarn_pins(&text), false),
        LockKind::Pnpm => (pnpm_pins(&text), false),
        LockKind::Bun => (bun_pins(&text), false),
    };
    let names = pins.iter().filter_map(|pin| pin.installed.clone()).collect();
    let (pins, choices) = valid_pins(pins);
    Lock {
        kind,
        format: format(&text).unwrap_or_default().to_owned(),
        pins,
        choices,
        names,
        has_workspaces,
        has_peers: kind.is_npms() && text.contains("\"peer\": true"),
        has_git_dependencies: ["\"git+", "\"github:", ".git#", "codeload.github.com"].iter().any(|mark| text.contains(mark)),
    }
}

/// Reads and joins the lock files of these directories. Of several in one directory, that of `client` counts.
pub(crate) fn read(tree: &Path, directories: &[&Path], client: ToolName) -> io::Result<Option<Lock>> {
    let own = match client {
        ToolName::Pnpm => Some(LockKind::Pnpm),
        ToolName::Yarn => Some(LockKind::Yarn),
        ToolName::Bun => Some(LockKind::Bun),
        _ => None,
    };
    let mut locks = Vec::new();
    for directory in directories {
        for kind in own.into_iter().chain(LockKind::searched()) {
            if let Some(bytes) = tree::read(tree, directory.join(kind.file()), LOCK_BYTES_MAX)? {
                locks.push(parse(kind, &bytes));
                break;
            }
        }
    }
    Ok(locks.into_iter().reduce(Lock::joined))
}

/// Returns the versions of the entries that have a valid name and version, and the requirements that lead to them.
fn valid_pins(entries: Vec<Pin>) -> (Pins, Choices) {
    let (mut pins, mut choices) = (Pins::new(), Choices::new());
    let valid =
        |pin: Pin| Some((pin.name.parse().ok()?, version(pin.version.as_deref().filter(|text| *text != OF_WORKSPACE)?)?.to_string(), pin));
    for (name, version, pin) in entries.into_iter().filter_map(valid).take(PINS_MAX) {
        for (required, range) in &pin.requests {
            // An alias or an address keeps its range.
            let range = range.strip_prefix("npm:").unwrap_or(range);
            if !range.contains(['@', ':', '/']) {
                choices.insert(format!("{required}@{range}"), version.clone());
            }
        }
        let pinned = pins.entry(name).or_default().entry(version).or_default();
        // A version can occur twice, once without a checksum.
        *pinned = pinned.take().or(pin.integrity.filter(|text| (1..=INTEGRITY_BYTES_MAX).contains(&text.len())));
    }
    (pins, choices)
}

fn format(text: &str) -> Option<&str> {
    let mut lines = text.lines().skip_while(|line| !line.starts_with("lockfileVersion:") && !line.starts_with("__metadata:"));
    let (_, value) = lines.find(|line| !line.starts_with("__metadata:"))?.split_once(':')?;
    Some(value.trim_matches([' ', '\'', '"']))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pinned(kind: LockKind, text: &str) -> Vec<String> {
        let pins = parse(kind, text.as_bytes()).pins;
        let line =
            |name: &PackageName, version: &String, sum: &Option<String>| format!("{name}@{version} {}", sum.as_deref().unwrap_or("-"));
        pins.iter().flat_map(|(name, versions)| versions.iter().map(move |(version, sum)| line(name, version, sum))).collect()
    }

    #[test]
    fn every_generation_of_npms_lock_pins() {
        let new = r#"{"lockfileVersion":3,"packages":{"":{"version":"9.9.9"},"node_modules/a":{"version":"1.0.0","integrity":"sha512-x"},
            "node_modules/a/node_modules/@s/b":{"version":"2.0.0"},"node_modules/alias":{"name":"real","version":"3.0.0"},
            "node_modules/link":{"link":true},"packages/own":{"version":"1.0.0"}}}"#;
        assert_eq!(pinned(LockKind::Npm, new), ["@s/b@2.0.0 -", "a@1.0.0 sha512-x", "real@3.0.0 -"]);
        let old = r#"{"lockfileVersion":1,"dependencies":{"a":{"version":"1.0.0","dependencies":{"b":{"version":"2.0.0","integrity":"sha1-x"}}},
            "git":{"version":"git+ssh://x","resolved":false}}}"#;
        assert_eq!(pinned(LockKind::Shrinkwrap, old), ["a@1.0.0 -", "b@2.0.0 sha1-x"]);
    }

    #[test]
    fn both_generations_of_yarns_lock_pin() {
        let classic = "# yarn lockfile v1\n\n\n\"@s/a@^1.0.0\", \"@s/a@^1.1.0\":\n  version \"1.1.0\"\n  resolved \"https://x/y#z\"\n  integrity sha512-x\n  dependencies:\n    b \"^2\"\n\nb@^2:\n  version \"2.0.0\"\n";
        assert_eq!(pinned(LockKind::Yarn, classic), ["@s/a@1.1.0 sha512-x", "b@2.0.0 -"]);
        let berry = "__metadata:\n  version: 6\n\n\"@s/a@npm:^1.0.0, @s/a@npm:1\":\n  version: 1.1.0\n  checksum: abc\n\n\"own@^1, own@workspace:own\":\n  version: 0.0.0-use.local\n\n\"alias@npm:real@^3\":\n  version: 3.0.0\n";
        assert_eq!(pinned(LockKind::Yarn, berry), ["@s/a@1.1.0 -", "real@3.0.0 -"]);
    }

    #[test]
    fn yarns_lock_states_the_version_of_each_requirement() {
        let chosen = |text: &str| {
            let choices = parse(LockKind::Yarn, text.as_bytes()).choices;
            choices.iter().map(|(required, version)| format!("{required} {version}")).collect::<Vec<_>>()
        };
        let classic = "a@^1.0.0:\n  version \"1.0.1\"\n\n\"@s/a@>= 1 < 2\", a@^1.1.0:\n  version \"1.2.0\"\n\n\"b@git+https://x/b\":\n  version \"3.0.0\"\n";
        assert_eq!(chosen(classic), ["@s/a@>= 1 < 2 1.2.0", "a@^1.0.0 1.0.1", "a@^1.1.0 1.2.0"]);
        let berry = "\"@s/a@npm:^1.0.0, @s/a@npm:1\":\n  version: 1.1.0\n\n\"alias@npm:real@^3\":\n  version: 3.0.0\n\n\"own@workspace:.\":\n  version: 0.0.0\n";
        assert_eq!(chosen(berry), ["@s/a@1 1.1.0", "@s/a@^1.0.0 1.1.0"]);
    }

    #[test]
    fn every_generation_of_pnpms_lock_pins() {
        let text = "lockfileVersion: '6.0'\n\nimporters:\n\n  .:\n    x: 1\n\npackages:\n\n  /@s/a@1.1.0(peer@2.0.0):\n    resolution: {integrity: sha512-x}\n    dev: true\n\n  b@2.0.0:\n    resolution: {integrity: sha512-y, tarball: z}\n\nsnapshots:\n\n  d@4.0.0: {}\n";
        assert_eq!(pinned(LockKind::Pnpm, text), ["@s/a@1.1.0 sha512-x", "b@2.0.0 sha512-y"]);
        let old = "lockfileVersion: 5.4\npackages:\n  /c_d/3.0.0_peer@1:\n    resolution: {tarball: z}\n    dev: true\n";
        assert_eq!(pinned(LockKind::Pnpm, old), ["c_d@3.0.0 -"]);
    }

    #[test]
    fn an_invalid_lock_file_has_no_pins() {
        for kind in LockKind::ALL {
            for text in ["", "{", "[]", ":", "\"\":", "@:\n  version x", "packages:\n  /:\n  @:\n  a@:\n", "é@é:\n version 1"] {
                assert_eq!(pinned(kind, text), [""; 0], "{kind:?} {text:?}");
            }
        }
        let deep = "{\"dependencies\":{\"a\":".repeat(100) + "{\"version\":\"1.0.0\"}" + &"}}".repeat(100);
        assert_eq!(pinned(LockKind::Npm, &deep), [""; 0]);
    }
}
