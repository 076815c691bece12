//! Decides which package of a repository a tag belongs to. Does no I/O. SPEC source-comparison: The commit.
//!
//! A tag belongs to the package that its prefix describes best. This matters because the uploader chooses the version: with only a
//! registry token, an attacker could publish the version of a sibling's tag, and so pass off an old commit as a tagged release.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use super::tags::{SEPARATORS, TagName, WORDS, words};

/// A language or registry, with the files that mark its packages and the words that tags use for it.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Ecosystem {
    /// The names of the manifests. An entry that starts with a dot is an extension.
    manifests: &'static [&'static str],
    words: &'static [&'static str],
}

static ECOSYSTEMS: [Ecosystem; 11] = [
    Ecosystem { manifests: &["package.json"], words: &["js", "javascript", "ts", "typescript", "node", "nodejs", "npm"] },
    Ecosystem { manifests: &["pyproject.toml", "setup.cfg", "setup.py"], words: &["py", "python", "pypi"] },
    Ecosystem { manifests: &["Cargo.toml"], words: &["rs", "rust", "cargo", "crate", "crates"] },
    Ecosystem { manifests: &["pom.xml", "build.gradle", "build.gradle.kts"], words: &["java", "jvm", "kotlin", "maven"] },
    Ecosystem { manifests: &["go.mod"], words: &["go", "golang"] },
    Ecosystem { manifests: &[".gemspec"], words: &["rb", "ruby", "gem"] },
    Ecosystem { manifests: &[".csproj"], words: &["csharp", "dotnet", "nuget"] },
    Ecosystem { manifests: &["composer.json"], words: &["php"] },
    Ecosystem { manifests: &["Package.swift"], words: &["swift"] },
    Ecosystem { manifests: &["pubspec.yaml"], words: &["dart", "flutter"] },
    Ecosystem { manifests: &["Chart.yaml"], words: &["helm", "chart", "charts"] },
];

impl Ecosystem {
    /// Returns the ecosystem whose manifests have this file name.
    pub(super) fn of(file: &str) -> Option<&'static Self> {
        let is_it = |manifest: &&str| file == *manifest || (manifest.starts_with('.') && file.ends_with(manifest));
        ECOSYSTEMS.iter().find(|ecosystem| ecosystem.manifests.iter().any(is_it))
    }

    fn is_called(&self, word: &str) -> bool {
        self.words.contains(&word)
    }
}

/// A package in a commit, with everything by which a tag can refer to it.
#[derive(Clone, Debug, Default)]
pub(super) struct Component {
    pub(super) ecosystem: Option<&'static Ecosystem>,
    /// The package's directory, which is empty for the repository's root. `None` if the commit has no manifest for the package.
    pub(super) directory: Option<String>,
    /// The name in the package's manifest, and the component name that the configuration of release-please gives it.
    pub(super) names: Vec<String>,
    /// Other names that the ecosystem's release tools use in tags, such as the name of a Maven parent.
    pub(super) aliases: Vec<String>,
    pub(super) version: DeclaredVersion,
}

/// How the version in a committed manifest relates to the wanted version.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum DeclaredVersion {
    /// The manifest leaves the version to a tool.
    #[default]
    Dynamic,
    Wanted,
    Other,
}

/// How a tag's prefix describes a package, from best to worst. The examples are for `@demo/sdk-core` in `packages/base`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Description {
    /// The exact name: `@demo/sdk-core@1.2.3`.
    Name,
    /// The name without its scope or in another spelling, or an alias: `sdk-core-v1.2.3`.
    Alias,
    /// The end of the directory's path: `packages/base/v1.2.3` or `base-v1.2.3`.
    Directory,
    /// The end of the name: `core-v1.2.3`.
    ShortName,
    /// One of the above, together with a word for the ecosystem: `js/core-v1.2.3`.
    Qualified,
    /// A group that the package is in, namely its ecosystem, its project or a parent directory: `js/v1.2.3` or `demo-v1.2.3`.
    Group,
    /// Nothing but the version: `v1.2.3` or `release-1.2.3`.
    Plain,
}

/// Whose tag a tag is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Owner {
    /// The tag is the wanted package's, alone or together with others that are released in lockstep.
    Wanted,
    /// The prefix describes no package, but nothing suggests that the tag is for anything but the wanted package.
    Presumed,
    /// The tag does not count. The text completes a sentence that starts with the tag's name.
    Other(String),
}

/// Returns the words of a name, a path or a prefix, without generic words such as `release`.
fn label(text: &str) -> Vec<String> {
    words(text).into_iter().filter(|word| !WORDS.contains(&word.as_str())).collect()
}

/// Returns whether `words` are those of the last one or more components of `path`.
fn ends_path(path: &str, words: &[String]) -> bool {
    let tails = path.match_indices('/').map(|(at, _)| &path[at..]);
    std::iter::once(path).chain(tails).any(|tail| label(tail) == words)
}

impl Component {
    /// Returns how a tag's `prefix` describes this package, or `None` if it does not.
    pub(super) fn described_by(&self, prefix: &str) -> Option<Description> {
        if self.names.iter().any(|name| !name.is_empty() && name.eq_ignore_ascii_case(prefix.trim_end_matches(SEPARATORS))) {
            return Some(Description::Name);
        }
        let all = label(prefix);
        if all.is_empty() {
            return Some(Description::Plain);
        }
        let rest: Vec<_> = all.iter().filter(|word| !self.ecosystem.is_some_and(|own| own.is_called(word))).cloned().collect();
        if let Some(description) = self.identified_by(&all) {
            Some(description)
        } else if rest.is_empty() {
            Some(Description::Group)
        } else if self.identified_by(&rest).is_some() {
            Some(Description::Qualified)
        } else {
            (self.is_in_group(&all) || self.is_in_group(&rest)).then_some(Description::Group)
        }
    }

    fn identified_by(&self, words: &[String]) -> Option<Description> {
        let names = || self.names.iter().chain(&self.aliases);
        let unscoped = |name: &str| label(name.rsplit(['/', ':']).next().unwrap_or_default());
        if names().any(|name| label(name) == words || unscoped(name) == words) {
            Some(Description::Alias)
        } else if self.directory.as_deref().is_some_and(|directory| ends_path(directory, words)) {
            Some(Description::Directory)
        } else {
            names().any(|name| label(name).ends_with(words)).then_some(Description::ShortName)
        }
    }

    fn is_in_group(&self, words: &[String]) -> bool {
        let directory = self.directory.as_deref().unwrap_or_default();
        let mut parents = directory.match_indices('/').map(|(at, _)| &directory[..at]);
        parents.any(|parent| ends_path(parent, words)) || self.names.iter().any(|name| label(name).starts_with(words))
    }

    /// Returns whether `prefix` names this package's ecosystem and nothing else.
    fn is_of_ecosystem(&self, prefix: &str) -> bool {
        let words = label(prefix);
        !words.is_empty() && self.ecosystem.is_some_and(|own| words.iter().all(|word| own.is_called(word)))
    }

    fn is_at_root(&self) -> bool {
        self.directory.as_deref() == Some("")
    }

    fn as_owner(&self) -> Owner {
        let place = self.directory.as_deref().filter(|directory| !directory.is_empty()).unwrap_or("the root directory");
        let name = self.names.first().map_or_default(|name| format!("{name} "));
        Owner::Other(format!("belongs to the package {name}in {place}"))
    }
}

/// The packages and directories of a tagged commit.
#[derive(Debug, Default)]
pub(super) struct Components {
    pub(super) wanted: Component,
    /// All other packages, of any ecosystem.
    pub(super) siblings: Vec<Component>,
    pub(super) directories: BTreeSet<String>,
}

/// A prefix that describes the wanted package, and no sibling better.
struct Claim<'a> {
    description: Description,
    /// The siblings that the prefix describes equally well.
    rivals: Vec<&'a Component>,
}

impl Components {
    /// Decides whose tag `tag` is. `all` are the repository's tags.
    pub(super) fn owner(&self, tag: TagName<'_>, all: &[TagName<'_>]) -> Owner {
        let claim = match self.claim(tag.prefix) {
            Ok(claim) => claim,
            Err(Some(sibling)) => return sibling.as_owner(),
            Err(None) if self.may_presume(tag.prefix) => return Owner::Presumed,
            Err(None) => return Owner::Other("does not name this package".to_owned()),
        };
        // A shared tag gives the uploader no choice of commit if the commit's own manifest has the version.
        if self.wanted.version == DeclaredVersion::Wanted {
            return Owner::Wanted;
        }
        // Such a prefix stands for one package, so it is ambiguous and not shared if it also fits a package in another directory.
        let is_for_one = matches!(claim.description, Description::Directory | Description::ShortName | Description::Qualified);
        let takes_it = |rival: &&&Component| {
            (is_for_one && rival.directory != self.wanted.directory)
                || (rival.version == DeclaredVersion::Wanted && self.wanted.version == DeclaredVersion::Other)
        };
        if let Some(rival) = claim.rivals.iter().find(takes_it) {
            return rival.as_owner();
        }
        match self.own_prefix(tag, &claim, all) {
            Some(prefix) => Owner::Other(format!("is not of this package, whose tags start with {prefix}")),
            None => Owner::Wanted,
        }
    }

    /// Returns the wanted package's claim to a prefix. The error is the sibling that the prefix describes better, if there is one.
    fn claim(&self, prefix: &str) -> Result<Claim<'_>, Option<&Component>> {
        let described: Vec<_> = self.siblings.iter().filter_map(|sibling| Some((sibling.described_by(prefix)?, sibling))).collect();
        let best = described.iter().min_by_key(|(description, _)| *description);
        let is_best = |own: &Description| best.is_none_or(|(other, _)| own <= other);
        let description = self.wanted.described_by(prefix).filter(is_best).ok_or(best.map(|(_, sibling)| *sibling))?;
        // `python-v1.2.3` is the Python package's tag, even if the wanted package is a crate with the name `demo-python`.
        if description != Description::Name
            && !self.wanted.is_of_ecosystem(prefix)
            && let Some(sibling) = self.siblings.iter().find(|sibling| sibling.is_of_ecosystem(prefix))
        {
            return Err(Some(sibling));
        }
        let rivals = described.iter().filter(|(other, _)| *other == description).map(|(_, sibling)| *sibling).collect();
        Ok(Claim { description, rivals })
    }

    /// Returns the prefix of the wanted package's own tags, if `tag` is a shared tag and the package had its own tags by that version.
    fn own_prefix<'t>(&self, tag: TagName<'_>, claim: &Claim<'_>, all: &[TagName<'t>]) -> Option<&'t str> {
        if claim.rivals.is_empty() && (claim.description != Description::Plain || self.wanted.is_at_root()) {
            return None;
        }
        let mut latest: BTreeMap<&str, Vec<u64>> = BTreeMap::new();
        let version = tag.numbers();
        for other in all {
            let numbers = other.numbers();
            if numbers <= version && *other != tag && latest.get(other.prefix).is_none_or(|known| *known < numbers) {
                latest.insert(other.prefix, numbers);
            }
        }
        let is_own = |prefix: &str| {
            let is_narrower = |other: Claim<'_>| other.rivals.len() < claim.rivals.len().max(1);
            self.wanted.described_by(prefix).is_some_and(|description| description != Description::Plain)
                && self.claim(prefix).is_ok_and(is_narrower)
        };
        let (prefix, numbers) = latest.iter().filter(|(prefix, _)| is_own(prefix)).max_by_key(|(_, numbers)| *numbers)?;
        // A project's main package often drops the prefix of its first tags, while the other packages are only examples or tools.
        let may_be_main = |rival: &&Component| rival.is_at_root() && rival.version != DeclaredVersion::Other;
        let is_main = self.wanted.is_at_root() && !claim.rivals.iter().any(may_be_main);
        let has_switched = is_main && latest.get(tag.prefix).is_some_and(|shared| shared > numbers);
        (!has_switched).then_some(*prefix)
    }

    /// Returns whether a prefix that describes no package may be an arbitrary component name of the wanted package.
    ///
    /// The prefix must not be a scoped package name, a directory or another ecosystem. Either the package's manifest has the version, or
    /// it leaves the version to a tool and there is no sibling that the prefix could stand for.
    fn may_presume(&self, prefix: &str) -> bool {
        let words = label(prefix);
        let named: Vec<_> = ECOSYSTEMS.iter().filter(|ecosystem| words.iter().any(|word| ecosystem.is_called(word))).collect();
        let may_be_meant = |package: &Component| named.is_empty() || package.ecosystem.is_some_and(|own| named.contains(&own));
        let names_something = prefix.starts_with('@') || self.directories.iter().any(|directory| ends_path(directory, &words));
        let is_unambiguous = match self.wanted.version {
            DeclaredVersion::Wanted => true,
            DeclaredVersion::Dynamic => !self.siblings.iter().any(may_be_meant),
            DeclaredVersion::Other => false,
        };
        !names_something && self.wanted.directory.is_some() && may_be_meant(&self.wanted) && is_unambiguous
    }

    /// Returns the index in `all` of the wanted package's tag with the highest version below that of `tag`.
    pub(super) fn previous(&self, tag: TagName<'_>, all: &[TagName<'_>]) -> Option<usize> {
        let prefixes: BTreeSet<_> = all.iter().map(|other| other.prefix).collect();
        let own: BTreeSet<_> = prefixes.into_iter().filter(|prefix| self.claim(prefix).is_ok()).collect();
        let version = tag.numbers();
        let lower = all.iter().enumerate().filter(|(_, other)| own.contains(other.prefix) && other.numbers() < version);
        lower.max_by_key(|(_, other)| other.numbers()).map(|(index, _)| index)
    }
}
