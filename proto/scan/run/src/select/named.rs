//! Reads the packages that are named on the command line, such as `npm:chalk@5.3.0` or `github:actions/checkout@v4`.

use std::path::{Path, PathBuf};
use std::str::FromStr;

use anyhow::Context as _;
use quorate_inspect::registry::ListError;
use quorate_inspect::{InspectError, Inspector};
use quorate_lockfile::actions::Use;
use quorate_lockfile::project::Item;
use quorate_lockfile::release::{Releases, ReleasesError, TypedAction};
use quorate_lockfile::{Entry, PrivateScopes};
use quorate_manual::say;
use quorate_proto::Purl;
use quorate_proto::action::{ActionName, ActionRef};
use quorate_proto::version::Versions;
use quorate_report::text::visible;

/// The text that reports show instead of a dependency file's name for a package that was named on the command line.
pub(crate) const COMMAND_LINE: &str = "command line";

/// A package or an action that is named on the command line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Named {
    pub(crate) releases: Releases,
    /// The action with its directory, which `releases` leaves out.
    pub(crate) action: Option<ActionName>,
}

impl FromStr for Named {
    type Err = ReleasesError;

    fn from_str(text: &str) -> Result<Self, ReleasesError> {
        let action = TypedAction::parse(text).and_then(Result::ok).map(|action| action.name);
        Ok(Self { releases: text.parse()?, action })
    }
}

/// Separates the arguments that name packages from those that name paths. An existing path always counts as a path.
pub(crate) fn split(arguments: &[PathBuf]) -> anyhow::Result<(Vec<Named>, Vec<PathBuf>)> {
    let mut packages = Vec::new();
    let mut paths = Vec::new();
    for argument in arguments {
        match argument.to_str().filter(|_| !argument.exists()).map(|text| (text, without_installer_syntax(text).parse::<Named>())) {
            Some((_, Ok(package))) => packages.push(package),
            Some((text, Err(error))) if !looks_like_path(text, &error) => {
                return Err(error).with_context(|| format!("`{text}` is neither a file nor a package"));
            }
            _ => paths.push(argument.clone()),
        }
    }
    Ok((packages, paths))
}

/// Removes what people add to a name when they install a package, but what selects no release: `@latest`, and extras such as `[socks]`.
fn without_installer_syntax(text: &str) -> String {
    // `latest` can be a tag or a branch of an action.
    if TypedAction::parse(text).is_some() {
        return text.to_owned();
    }
    let text = text.strip_suffix("@latest").unwrap_or(text);
    match text.split_once('[').and_then(|(name, rest)| Some((name, rest.split_once(']')?.1))) {
        Some((name, version)) if !name.ends_with(['@', ':']) => format!("{name}{version}"),
        _ => text.to_owned(),
    }
}

/// Returns whether an argument that failed to parse as a package is more likely the path of a missing file.
///
/// For example, `web/missing.lock` looks like a path, while `chalk@5.3.0` looks like a package that lacks its `npm:` prefix.
fn looks_like_path(text: &str, error: &ReleasesError) -> bool {
    let has_file_extension = Path::new(text).extension().is_some() && !text.contains('@');
    let has_directory = text.contains(['/', '\\']) && !text.starts_with('@');
    matches!(error, ReleasesError::Registry(_)) && (text == "-" || has_file_extension || has_directory)
}

/// Returns the release that an argument names. If it has no version, the registry is asked for the newest.
pub(crate) async fn release(named: Releases, inspector: &Inspector) -> anyhow::Result<Purl> {
    let Releases { package, versions } = named;
    let version = match versions {
        Versions::One(version) => version,
        Versions::Any => inspector.newest_version(&package).await.map_err(with_remedy)?,
        Versions::Range(_) => {
            anyhow::bail!("a scan checks one release of {package}, not a range: name one version, or none for the newest")
        }
    };
    let release = Purl::of(package.package_type(), &package.path(), Some(&version))?;
    let of_file = ["classifier", "type"].into_iter().filter_map(|key| Some((key, package.qualifier(key)?)));
    let release = of_file.fold(release, |release, (key, value)| release.with_qualifier(key, value));
    Ok(package.qualifier("repository_url").into_iter().fold(release, Purl::in_repository))
}

/// Suggests naming a version if the registry has refused to list them, because some proxies serve only releases that are named.
fn with_remedy(error: InspectError) -> anyhow::Error {
    let is_refused = error.is_outage() && matches!(error, InspectError::List { source: ListError::Registry(_), .. });
    let error = anyhow::Error::new(error);
    if is_refused {
        anyhow::anyhow!("{error:#}. If the registry does not list versions, name one: add `@VERSION` to the package")
    } else {
        error
    }
}

/// Creates the item to scan for a package named on the command line. A private name is only looked up in its own registry.
pub(crate) async fn item(named: Named, private: &PrivateScopes, inspector: &Inspector) -> anyhow::Result<Item> {
    let Named { releases: named, action } = named;
    let is_newest = matches!(named.versions, Versions::Any);
    if let Some(reason) = private.withheld(&named.package) {
        anyhow::bail!("{} {reason}", named.package.path());
    }
    if action.is_some() && private.covers(&named.package) {
        anyhow::bail!("{} is not looked up, because a [[private]] table of quorate.toml lists it", named.package.path());
    }
    let release = release(Releases { package: private.locate(named.package), ..named }, inspector).await?;
    let version = release.version().map(str::to_owned);
    if let Some(version) = version.as_ref().filter(|_| is_newest) {
        say!("note: checking {} {}, the newest release", visible(&release.path()), visible(version));
    }
    let entry = match action.zip(version.as_deref()) {
        Some((action, reference)) => Entry::of_action(Use::remote(ActionRef::new(action, reference)?, None)),
        None => Entry { name: Some(release.path()), version, purl: Some(release), ..Entry::default() }.respelt(),
    };
    Ok(Item { file: COMMAND_LINE.to_owned(), entry })
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn an_argument_is_a_package_only_if_it_names_its_registry_and_is_not_a_file() {
        let arguments = ["npm:chalk@5.3.0", "npm:@types/node", "pypi:click==8.1.8", "Cargo.toml", "web/missing.lock", "missing.txt", "-"];
        let (packages, paths) = split(&arguments.map(PathBuf::from)).unwrap();
        let packages: Vec<_> = packages.iter().map(|named| named.releases.package.path()).collect();
        assert_eq!(packages, ["chalk", "@types/node", "click"]);
        assert_eq!(paths, ["Cargo.toml", "web/missing.lock", "missing.txt", "-"].map(PathBuf::from));
    }

    #[test]
    fn latest_and_extras_select_no_release() {
        let parsed = |text: &str| split(&[text.into()]).unwrap().0;
        assert_eq!(parsed("npm:@types/node@latest"), parsed("npm:@types/node"));
        assert_eq!(parsed("go:forge.example/team/tool@latest"), parsed("go:forge.example/team/tool"));
        assert_eq!(parsed("pypi:requests[socks,security]==2.32.3"), parsed("pypi:requests==2.32.3"));
    }

    #[test]
    fn a_bare_package_name_gets_advice() {
        for text in ["chalk", "chalk@5.3.0", "@types/node"] {
            let error = format!("{:#}", split(&[text.into()]).unwrap_err());
            assert!(error.contains("does not say which registry"), "{text}: {error}");
        }
    }
}
