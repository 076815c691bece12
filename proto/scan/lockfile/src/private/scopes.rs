//! The names that a project declares private in the `[[private]]` tables of `quorate.toml`, and the registry that each belongs to.
//!
//! See `docs/company.md`, section "Private packages".

use percent_encoding::percent_decode_str;
use quorate_proto::{PackageType, Purl};
use serde::Deserialize;
use url::Url;

use crate::{Entry, address};

/// All private scopes of a project. A package belongs to the first scope that matches its name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(from = "Vec<Scope>")]
pub struct PrivateScopes(Vec<Scope>);

/// What a scan does with a package in a private scope.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Privacy {
    /// The package is checked in the scope's registry, which its package URL now names.
    Scanned,
    /// The package is not checked.
    Skipped,
    /// The project takes the package from another place than the scope's registry, as in a dependency confusion attack.
    Misplaced {
        /// The URL or host that the project names.
        source: String,
        /// The URL of the scope's registry.
        registry: String,
    },
    /// The name may be private, but no table that applies says what to do. The package is held without a lookup.
    Withheld {
        /// Why the package is held, as a phrase that follows its name.
        reason: String,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
struct Scope {
    /// Patterns such as `npm:@corp`, `pypi:corp-*`, `cargo:corp-*`, `go:git.corp.example/team`, `maven:com.corp` or `github:corp`. They
    /// match the first segments of a name in any letter case, and `*` stands for any text within a segment.
    packages: Vec<Pattern>,
    /// The registry's `http` or `https` URL, without credentials. For skipped Go modules that have no proxy, give their git host.
    registry: RegistryUrl,
    /// Whether the packages are checked in that registry, or skipped. Advisories apply in both cases.
    #[serde(default)]
    action: Action,
    /// If set, the scope only withholds its names, for this reason. Its `registry` and `action` are not trusted.
    #[serde(skip)]
    withheld: Option<String>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Action {
    #[default]
    Scan,
    Skip,
}

/// A pattern such as `npm:@corp` or `pypi:corp-*`. It matches the first segments of a name, as the patterns of `GOPRIVATE` do.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
struct Pattern {
    /// `None` for a pattern of GitHub Actions, such as `github:corp`.
    kind: Option<PackageType>,
    name: String,
}

/// The URL of a registry in a settings file. It has no credentials, because such a file is committed.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub struct RegistryUrl(String);

impl RegistryUrl {
    /// Returns the URL as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl From<Vec<Scope>> for PrivateScopes {
    /// Adds a scope that withholds `@corp/*` for each pattern such as `npm:corp`, because its author may have forgotten the `@`.
    fn from(mut scopes: Vec<Scope>) -> Self {
        let mut guessed = Vec::new();
        for scope in &scopes {
            let unscoped =
                scope.packages.iter().filter(|pattern| pattern.kind == Some(PackageType::Npm) && !pattern.name.contains(['@', '*']));
            for Pattern { kind, name } in unscoped {
                let reason = format!(
                    "may be private and was not looked up: the [[private]] pattern npm:{name} names one package. \
                     Write npm:@{name} to list the scope"
                );
                let packages = vec![Pattern { kind: *kind, name: format!("@{name}") }];
                guessed.push(Scope { packages, withheld: Some(reason), ..scope.clone() });
            }
        }
        scopes.extend(guessed);
        Self(scopes)
    }
}

impl PrivateScopes {
    /// Adds the scopes of `others` after these.
    pub fn extend(&mut self, others: Self) {
        self.0.extend(others.0);
    }

    /// Returns the registry of a private name, unless the name is [withheld](Self::withheld).
    pub fn registry_of(&self, kind: PackageType, name: &str) -> Option<&str> {
        self.scope_of(Some(kind), name).filter(|scope| scope.withheld.is_none()).map(|scope| scope.registry.as_str())
    }

    /// Adds the names of `others`, so that their packages are [withheld](Privacy::Withheld) unless an earlier scope has them.
    pub fn withhold(&mut self, others: Self, reason: &str) {
        self.0.extend(others.0.into_iter().map(|scope| Scope { withheld: Some(reason.to_owned()), ..scope }));
    }

    /// Returns the reason why a package is [withheld](Privacy::Withheld), if it is.
    pub fn withheld(&self, package: &Purl) -> Option<&str> {
        self.scope_of_package(package)?.withheld.as_deref()
    }

    /// Returns whether a name is in a private scope. Maven's names may be written `group:artifact` or `group/artifact`.
    pub fn contains(&self, kind: PackageType, name: &str) -> bool {
        self.scope_of(Some(kind), name).is_some()
    }

    /// Returns whether a package or an action is in a private scope.
    pub fn covers(&self, package: &Purl) -> bool {
        self.scope_of_package(package).is_some()
    }

    /// Returns `package` with the URL of its scope's registry. A public package, or one that names a registry already, stays as it is.
    ///
    /// Do not contact the registry of a package that is [withheld](Self::withheld), because a pull request may have chosen it.
    pub fn locate(&self, package: Purl) -> Purl {
        match self.scope_of_package(&package).filter(|_| package.qualifier("repository_url").is_none()) {
            Some(scope) => package.in_repository(&scope.registry.0),
            None => package,
        }
    }

    /// Records the [`Privacy`] of an entry whose name is in a private scope. Call it after [`Entry::take_as_public`].
    pub fn apply(&self, entry: &mut Entry) {
        let Some(scope) = entry.purl.as_ref().and_then(|package| self.scope_of_package(package)) else { return };
        if let Some(reason) = scope.withheld.clone() {
            entry.installation.privacy = Some(Privacy::Withheld { reason });
            return;
        }
        let registry = &scope.registry.0;
        let privacy = match (scope.foreign_source(entry), scope.action) {
            // An action has no registry in which it could be checked instead.
            _ if entry.purl.as_ref().is_some_and(Purl::is_action) => Privacy::Skipped,
            (Some(source), _) => Privacy::Misplaced { source: source.to_owned(), registry: registry.clone() },
            (None, Action::Skip) => Privacy::Skipped,
            (None, Action::Scan) => {
                entry.purl = entry.purl.take().map(|package| package.in_repository(registry));
                entry.installation.private_sources.clear();
                entry.indexes.clear();
                entry.hosts.clear();
                Privacy::Scanned
            }
        };
        entry.installation.privacy = Some(privacy);
    }

    fn scope_of_package(&self, package: &Purl) -> Option<&Scope> {
        let kind = if package.is_action() { None } else { Some(package.kind()?) };
        self.scope_of(kind, &package.path())
    }

    fn scope_of(&self, kind: Option<PackageType>, name: &str) -> Option<&Scope> {
        let name = normalised(kind, name);
        self.0.iter().find(|scope| scope.packages.iter().any(|pattern| pattern.kind == kind && pattern.matches(&name)))
    }
}

impl Scope {
    /// Returns a place other than the scope's registry from which the project may take the package.
    fn foreign_source<'e>(&self, entry: &'e Entry) -> Option<&'e str> {
        let registry = &self.registry.0;
        let named = entry.purl.as_ref().and_then(|package| package.qualifier("repository_url"));
        let others = entry.location.as_deref().into_iter().chain(named);
        let mut sources = entry.installation.sources.iter().map(String::as_str).chain(others);
        let is_on_host = |source: &str| address::host(source).eq_ignore_ascii_case(address::host(registry));
        // If the pinned checksum is compared with the registry's file, no other place can supply different bytes.
        if self.action == Action::Scan && !entry.digests.is_empty() {
            let has_own_host = sources.clone().any(is_on_host);
            return sources.next().filter(|_| !has_own_host);
        }
        // Otherwise the path counts too, because one host can serve the registries of many owners.
        let foreign = sources.find(|source| !address::is_below(&percent_decode_str(source).decode_utf8_lossy(), registry));
        foreign.or_else(|| entry.installation.file_hosts.iter().map(String::as_str).find(|host| !is_on_host(host)))
    }
}

impl Pattern {
    fn matches(&self, name: &str) -> bool {
        let mut segments = name.split('/');
        self.name.split('/').enumerate().all(|(place, pattern)| {
            let matches = if self.kind == Some(PackageType::Maven) && place == 0 { matches_group } else { matches_segment };
            segments.next().is_some_and(|segment| matches(pattern, segment))
        })
    }
}

/// Matches a Maven group and the groups below it, which have the same owner. `com.corp` and `com.corp.*` mean the same.
fn matches_group(pattern: &str, group: &str) -> bool {
    let parent = pattern.strip_suffix(".*").unwrap_or(pattern);
    matches_segment(parent, group) || matches_segment(&format!("{parent}.*"), group)
}

/// Matches one segment of a name against a pattern in which `*` stands for any characters.
fn matches_segment(pattern: &str, segment: &str) -> bool {
    let Some((literal, rest)) = pattern.split_once('*') else { return pattern == segment };
    let mut literals = rest.split('*');
    let last = literals.next_back().unwrap_or_default();
    let remainder = segment.strip_prefix(literal).and_then(|text| literals.try_fold(text, |text, part| Some(text.split_once(part)?.1)));
    remainder.is_some_and(|text| text.ends_with(last))
}

/// Returns one spelling for all names that a registry takes for the same package.
fn normalised(kind: Option<PackageType>, name: &str) -> String {
    let name = name.to_lowercase();
    match kind {
        Some(PackageType::Pypi) => name.split(['-', '_', '.']).filter(|word| !word.is_empty()).collect::<Vec<_>>().join("-"),
        Some(PackageType::Cargo) => name.replace('_', "-"),
        Some(PackageType::Maven) => name.replace(':', "/"),
        Some(PackageType::Npm | PackageType::Golang | PackageType::Deb) | None => name,
    }
}

impl TryFrom<String> for Pattern {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let invalid = || {
            format!(
                "`{text}` is not a pattern such as npm:@corp, pypi:corp-*, cargo:corp-*, go:corp.example, maven:com.corp or github:corp"
            )
        };
        let (kind, name) = text.split_once(':').ok_or_else(invalid)?;
        let kind = match kind {
            quorate_proto::action::PURL_TYPE if name.trim_end_matches('/').matches('/').count() <= 1 && !name.contains('@') => None,
            kind => Some(PackageType::from_alias(kind).filter(|kind| *kind != PackageType::Deb).ok_or_else(invalid)?),
        };
        // A pattern that can match no name would silently leave the scope public.
        let is_allowed = |character: char| character.is_ascii_alphanumeric() || "@/:*-_.~".contains(character);
        let is_valid = name.chars().all(is_allowed) && !name.ends_with(['-', '_', '.']);
        let name = normalised(kind, name).trim_end_matches('/').to_owned();
        let lacks_at_sign = kind == Some(PackageType::Npm) && name.contains('/') && !name.starts_with(['@', '*']);
        if !is_valid || lacks_at_sign || name.split('/').any(str::is_empty) {
            return Err(invalid());
        }
        Ok(Self { kind, name })
    }
}

impl TryFrom<String> for RegistryUrl {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        let url = Url::parse(text.strip_prefix("sparse+").unwrap_or(&text)).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
        let url = url.ok_or("`registry` must be an http or https URL")?;
        if !url.username().is_empty() || url.password().is_some() || url.query().is_some() {
            return Err("`registry` must not contain credentials or a query: keep credentials in your package client's configuration");
        }
        Ok(Self(url.into()))
    }
}
