//! Packages and releases as people type them: `pkg:pypi/click@8.1.8`, `click==8.1.8`, `npm:left-pad@1.3.0`, or the address
//! of a package's page. Pure.

mod action;

use std::fmt;
use std::str::FromStr;

use quorate_proto::action::CommitId;
use quorate_proto::purl::PurlError;
use quorate_proto::version::{UnorderedError, Version, Versions, VersionsError, without_v};
use quorate_proto::{PackageType, Purl};

pub use action::TypedAction;

/// Some or all releases of a package.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Releases {
    /// The package, without a version.
    pub package: Purl,
    /// Its releases that are meant.
    pub versions: Versions,
}

/// A text that names no package.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
#[expect(missing_docs, reason = "the messages describe the fields")]
pub enum ReleasesError {
    #[error(transparent)]
    Version(#[from] VersionsError),
    #[error("{0}")]
    Purl(String),
    #[error(
        "`{0}` does not say which registry is meant: write one like `pypi:click==8.1.8`, `npm:left-pad@1.3.0` or `pkg:cargo/serde@1.0.0`"
    )]
    Registry(String),
    #[error("`{0}` is not the address of a package's page. To check a file, download it first")]
    Page(String),
    #[error("`{0}` names several versions: give one, or none for all")]
    Several(String),
}

/// Splits a name from what follows it, such as `@1.0`, `==1.0` or ` 1.0`. The first character is always part of the name, as
/// in the npm scope `@types`.
pub fn split_name(text: &str) -> (&str, &str) {
    let ends = |c: char| c.is_whitespace() || "@=<>!~^(".contains(c);
    let end = text.char_indices().skip(1).find(|(_, c)| ends(*c)).map_or(text.len(), |(at, _)| at);
    text.split_at(end)
}

/// Reads the versions after a name. `@` and parentheses around them have no meaning of their own.
pub fn versions(text: &str) -> Result<Versions, VersionsError> {
    let trimmed = text.trim();
    let bare = trimmed.strip_prefix('@').unwrap_or(trimmed);
    let bare =
        bare.strip_prefix('(').and_then(|inner| inner.strip_suffix(')')).filter(|inner| !inner.starts_with(',')).unwrap_or(bare).trim();
    if trimmed.is_empty() { Ok(Versions::Any) } else { bare.parse() }
}

/// A package URL without qualifiers and subpath. In canonical form, `?` and `#` occur only before those.
pub fn unqualified(package: &Purl) -> String {
    let mut text = package.to_string();
    text.truncate(text.find(['?', '#']).unwrap_or(text.len()));
    text
}

impl FromStr for Releases {
    type Err = ReleasesError;

    fn from_str(text: &str) -> Result<Self, ReleasesError> {
        let text = text.trim();
        match TypedAction::parse(text) {
            Some(Ok(action)) => return Ok(action.into()),
            Some(Err(error)) if !text.starts_with("pkg:") => return Err(error),
            // A package URL is valid even if it names no action.
            Some(Err(_)) | None => {}
        }
        if text.starts_with("pkg:") {
            return Self::of_purl(text);
        }
        if text.starts_with("https://") || text.starts_with("http://") {
            return Self::of_page(text).ok_or_else(|| ReleasesError::Page(text.to_owned()));
        }
        let (registry, rest) = text.split_once(':').unwrap_or(("", text));
        let of = |kind: PackageType, text: &str| match kind {
            PackageType::Maven => Self::of_purl(&format!("pkg:maven/{}", text.replacen(':', "/", 1).replacen(':', "@", 1))),
            _ => Self::of_purl(&format!("pkg:{}/{text}", kind.path())),
        };
        match PackageType::from_alias(registry.trim()) {
            Some(kind) => of(kind, rest.trim()),
            None if let Some(kind) = by_form(text) => of(kind, text),
            None if is_debian(text) => of(PackageType::Deb, text),
            // Only Python writes `==` or `>=` behind a name.
            None if is_python(text) => of(PackageType::Pypi, text),
            None => Err(ReleasesError::Registry(text.to_owned())),
        }
    }
}

impl From<&Purl> for Releases {
    fn from(purl: &Purl) -> Self {
        let versions = purl.version().map_or(Versions::Any, |version| Versions::One(version.to_owned()));
        Self { package: purl.without_version(), versions }
    }
}

/// The kind of a release that is written as only Go or Maven do: `forge.example/team/module@v1.0.0`, `org.example:library:1.0`.
fn by_form(text: &str) -> Option<PackageType> {
    let (name, version) = split_name(text);
    let module = PackageType::of_name(name).filter(|kind| {
        *kind == PackageType::Golang && without_v(version.trim_start_matches(['@', ' '])).starts_with(|c: char| c.is_ascii_digit())
    });
    let coordinates = name.rsplit_once(':').filter(|(_, version)| version.starts_with(|c: char| c.is_ascii_digit()));
    module.or_else(|| PackageType::of_name(coordinates?.0).filter(|kind| *kind == PackageType::Maven))
}

/// Whether a text is written as for apt: with one `=`, and a version that no Python package has.
fn is_debian(text: &str) -> bool {
    let version = split_name(text).1.trim_start().strip_prefix('=').filter(|rest| !rest.starts_with('='));
    version.is_some_and(|version| version.contains(['-', '~', ':']) || version.contains("+deb"))
}

fn is_python(text: &str) -> bool {
    split_name(text).1.trim_start().starts_with(['=', '<', '>', '!', '~']) && !text.contains('/')
}

impl Releases {
    /// Reads a package URL, behind whose name any spelling of versions may stand. The parser of package URLs would take
    /// `click==8.1.8` for a name.
    fn of_purl(text: &str) -> Result<Self, ReleasesError> {
        let end = text.find(['?', '#']).unwrap_or(text.len());
        let (path, qualifiers) = text.split_at(end);
        let name_at = path.rfind('/').map_or(0, |slash| slash + 1);
        let (name, rest) = split_name(&path[name_at..]);
        let parse = |text: &str| text.parse::<Purl>().map_err(|error| ReleasesError::Purl(error.to_string()));
        let package = parse(&format!("{}{name}{qualifiers}", &path[..name_at]))?;
        // A version in a package URL may be percent-encoded.
        let exact = rest.strip_prefix('@').filter(|rest| rest.contains('%')).map(|_| parse(text)).transpose()?;
        let exact = exact.and_then(|purl| purl.version().map(|version| Versions::One(version.to_owned())));
        Ok(Self { package, versions: exact.map_or_else(|| versions(rest), Ok)? })
    }

    /// Reads the address of a package's page, on whatever host.
    fn of_page(text: &str) -> Option<Self> {
        let path = text.split_once("://")?.1.split(['?', '#']).next()?;
        let segments: Vec<_> = path.split('/').skip(1).filter(|segment| !segment.is_empty()).collect();
        let (kind, between, rest) = PackageType::ALL.into_iter().find_map(|kind| {
            // The folder before the name, and the one between name and version.
            let (folder, between) = match kind {
                PackageType::Pypi => ("project", ""),
                PackageType::Npm => ("package", "v"),
                PackageType::Cargo => ("crates", ""),
                PackageType::Deb | PackageType::Golang | PackageType::Maven => return None,
            };
            Some((kind, between, segments.strip_prefix(&[folder])?))
        })?;
        let scope_length = usize::from(rest.first()?.starts_with('@'));
        let (name, rest) = rest.split_at_checked(1 + scope_length)?;
        let version = match rest {
            [] => String::new(),
            [version] if between.is_empty() => format!("@{version}"),
            [folder, version] if *folder == between => format!("@{version}"),
            _ => return None,
        };
        format!("{}:{}{version}", kind.as_str(), name.join("/")).parse().ok()
    }

    /// The releases of this name in every registry, for a text that names none.
    pub fn in_any_registry(text: &str) -> Vec<Self> {
        PackageType::OF_BARE_NAMES.iter().filter_map(|kind| format!("{}:{text}", kind.as_str()).parse().ok()).collect()
    }

    /// The package URL, if one release or the whole package is meant.
    pub fn purl(&self) -> Result<Purl, ReleasesError> {
        match &self.versions {
            Versions::Any => Ok(self.package.clone()),
            Versions::One(version) => self.release(version),
            Versions::Range(_) => Err(ReleasesError::Several(self.to_string())),
        }
    }

    /// Returns the commit, if this names an action by a full commit ID.
    pub fn action_commit(&self) -> Option<CommitId> {
        match &self.versions {
            Versions::One(version) if self.package.is_action() => version.parse().ok(),
            Versions::Any | Versions::One(_) | Versions::Range(_) => None,
        }
    }

    /// The package URL of one release.
    pub fn release(&self, version: &str) -> Result<Purl, ReleasesError> {
        let bare = match self.package.kind() {
            Some(PackageType::Pypi | PackageType::Npm | PackageType::Cargo) => without_v(version),
            Some(PackageType::Golang) => &format!("v{}", without_v(version)),
            Some(PackageType::Deb | PackageType::Maven) | None => version,
        };
        let version: String = url::form_urlencoded::byte_serialize(bare.as_bytes()).collect();
        let package = self.package.to_string();
        let (path, qualifiers) = package.split_at(package.find(['?', '#']).unwrap_or(package.len()));
        format!("{path}@{version}{qualifiers}").parse().map_err(|error: PurlError| ReleasesError::Purl(error.to_string()))
    }

    /// Whether a package URL names one of these releases. Qualifiers are ignored, because a compromised release is as
    /// dangerous when it comes from a mirror. So is the case of a Go module's path, which lists and old evidence have lost.
    pub fn include(&self, found: &Purl) -> bool {
        let of = |purl: &Purl| (purl.package_type().to_owned(), purl.namespace(), purl.name().to_owned());
        of(&found.folded()) == of(&self.package.folded())
            && found.version().map_or(self.versions == Versions::Any, |version| self.include_version(version))
    }

    /// Whether this version of the package may be meant. One that cannot be ordered may.
    pub fn include_version(&self, found: &str) -> bool {
        self.check_version(found).unwrap_or(true)
    }

    /// Whether this version of the package is meant. Of a Debian version people may leave out epoch and revision.
    pub fn check_version(&self, found: &str) -> Result<bool, UnorderedError> {
        match (&self.versions, self.package.version_order()) {
            // `v4` and `v4.0.0` are different tags.
            (Versions::One(wanted), _) if self.package.is_action() => Ok(without_v(wanted) == without_v(found)),
            // Elsewhere `1.0.0-1` is another release than `1.0.0`.
            (Versions::One(wanted), None) => Ok(Version::of(wanted) == Version::of(found)),
            (versions, order) => versions.check(order, found),
        }
    }
}

impl fmt::Display for Releases {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.package, self.versions)
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn purl(text: &str) -> Result<String, ReleasesError> {
        Ok(text.parse::<Releases>()?.purl()?.to_string())
    }

    #[test]
    fn a_release_has_many_spellings() {
        for (text, canonical) in [
            ("pkg:pypi/click@8.1.8", "pkg:pypi/click@8.1.8"),
            ("pkg:pypi/Click==8.1.8", "pkg:pypi/click@8.1.8"),
            ("pkg:pypi/click@v8.1.8?repository_url=https://a.example", "pkg:pypi/click@8.1.8?repository_url=https:%2F%2Fa.example"),
            ("pkg:pypi/a@1%2Blocal", "pkg:pypi/a@1%2Blocal"),
            ("pkg:golang/example.com/mod@v1.2.3", "pkg:golang/example.com/mod@v1.2.3"),
            ("example.com/Mod@v1.2.3+incompatible", "pkg:golang/example.com/Mod@v1.2.3%2Bincompatible"),
            ("example.com/mod@1.2.3", "pkg:golang/example.com/mod@v1.2.3"),
            ("go:example.com/mod@1.2.3", "pkg:golang/example.com/mod@v1.2.3"),
            ("org.example:core:1.0.Final", "pkg:maven/org.example/core@1.0.Final"),
            ("maven:org.example:core", "pkg:maven/org.example/core"),
            ("pkg:npm/@angular/core@1.0.0", "pkg:npm/%40angular/core@1.0.0"),
            ("click==8.1.8", "pkg:pypi/click@8.1.8"),
            ("click == 8.1.8", "pkg:pypi/click@8.1.8"),
            ("npm:left-pad@1.3.0", "pkg:npm/left-pad@1.3.0"),
            ("npm:@angular/core@1.0.0", "pkg:npm/%40angular/core@1.0.0"),
            ("PyPI: Flit_Core 3.10.1", "pkg:pypi/flit-core@3.10.1"),
            ("cargo:serde", "pkg:cargo/serde"),
            ("deb:xz-utils (= 1:5.4.1-0.2)", "pkg:deb/debian/xz-utils@1:5.4.1-0.2"),
            ("openssl=3.0.11-1~deb12u2", "pkg:deb/debian/openssl@3.0.11-1~deb12u2"),
            ("ca-certificates=20230311+deb12u1", "pkg:deb/debian/ca-certificates@20230311%2Bdeb12u1"),
            ("click=8.1.8", "pkg:pypi/click@8.1.8"),
            ("https://registry.example/project/click/8.1.8/", "pkg:pypi/click@8.1.8"),
            ("https://registry.example/project/click/#files", "pkg:pypi/click"),
            ("https://registry.example/package/left-pad/v/1.3.0", "pkg:npm/left-pad@1.3.0"),
            ("https://registry.example/package/@angular/core", "pkg:npm/%40angular/core"),
            ("https://registry.example/crates/serde/1.0.0", "pkg:cargo/serde@1.0.0"),
        ] {
            assert_eq!(purl(text).as_deref(), Ok(canonical), "{text}");
        }
    }

    #[test]
    fn what_could_be_misunderstood_is_refused() {
        for text in
            ["pkg:", "pkg:pypi/click==", "pkg:pypi/click~=8.1", "click>=8", "click@8.1.8", "https://a.example/click-8.1.8.whl", "npm:"]
        {
            assert!(purl(text).is_err(), "{text}");
        }
        assert_eq!(purl("pypi:click>=8,<9"), Err(ReleasesError::Several("pkg:pypi/click>=8,<9".to_owned())));
    }

    #[test]
    fn a_debian_version_may_lack_epoch_and_revision() {
        let include = |asked: &str, version: &str| asked.parse::<Releases>().unwrap().include_version(version);
        for asked in ["deb:a@1:5.4.1-0.2", "deb:a@1:5.4.1", "deb:a@5.4.1-0.2", "deb:a@5.4.1"] {
            assert!(include(asked, "1:5.4.1-0.2") && !include(asked, "1:5.4.2-0.2"), "{asked}");
        }
        assert!(!include("deb:a@5.4", "1:5.4.1-0.2") && !include("deb:a@5.4.1-0.1", "1:5.4.1-0.2"));
        assert!(!include("npm:a@1.0.0", "1.0.0-beta") && !include("npm:a@1.0.0", "1.0.0-1"));
    }

    #[test]
    fn releases_include_those_of_mirrors() {
        let range: Releases = "pkg:pypi/flit_core>=3.9,<3.11".parse().unwrap();
        let found = |text: &str| range.include(&text.parse().unwrap());
        assert!(found("pkg:pypi/flit-core@3.10.1?repository_url=https://a.example"));
        assert!(
            !found("pkg:pypi/flit-core@3.11")
                && !found("pkg:pypi/flit@3.10")
                && !found("pkg:npm/flit-core@3.10")
                && !found("pkg:pypi/flit-core")
        );
    }
}
