//! Reads GitHub Actions as people type them.

use quorate_proto::PackageType;
use quorate_proto::action::{ActionName, ActionRef};
use quorate_proto::version::Versions;

use super::{Releases, ReleasesError};

/// The prefixes that leave no doubt that an action is meant.
const PREFIXES: [&str; 3] = ["pkg:github/", "pkg:githubactions/", "github:"];

/// The characters that can end an action's name and begin its versions.
const NAME_ENDS: [char; 6] = ['@', '<', '>', '=', '^', ' '];

/// An action, and the commit, tag, branch or range of versions that was typed after it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct TypedAction {
    /// The action, with its directory.
    pub name: ActionName,
    /// A commit, tag or branch is [`Versions::One`]. A full commit ID is in lower case.
    pub versions: Versions,
}

impl TypedAction {
    /// Reads an action in any spelling. Returns `None` if the text is not written as an action, and an error if it is a malformed one.
    pub fn parse(text: &str) -> Option<Result<Self, ReleasesError>> {
        let text = text.trim();
        let plain = with_prefix(text).or_else(|| in_uses_line(text)).or_else(|| in_url(text)).or_else(|| without_prefix(text))?;
        Some(Self::of_plain(&plain).map_err(|cause| ReleasesError::Purl(format!("`{text}` does not name an action: {cause}"))))
    }

    /// Reads `OWNER/REPOSITORY[/DIRECTORY]`, followed by nothing, by `@REFERENCE` or by a range.
    fn of_plain(text: &str) -> Result<Self, String> {
        let (name, rest) = text.split_at(text.find(NAME_ENDS).unwrap_or(text.len()));
        let name = name.parse::<ActionName>().map_err(|error| error.to_string())?;
        let is_range = rest.contains(['<', '>', '=', '^', '~', '*', ',', '|', ' ']) || rest.rsplit('.').next() == Some("x");
        let versions = match rest.strip_prefix('@').filter(|_| !is_range) {
            Some(reference) => {
                let reference = ActionRef::new(name.clone(), reference).map_err(|error| error.to_string())?;
                Versions::One(reference.reference().to_owned())
            }
            None => super::versions(rest).map_err(|error| error.to_string())?,
        };
        Ok(Self { name, versions })
    }

    /// Returns the commit, tag or branch, if exactly one was typed.
    pub fn reference(&self) -> Option<&str> {
        match &self.versions {
            Versions::One(reference) => Some(reference),
            Versions::Any | Versions::Range(_) => None,
        }
    }

    /// Returns the action as a workflow would use it, if exactly one commit, tag or branch was typed.
    pub fn to_ref(&self) -> Option<ActionRef> {
        ActionRef::new(self.name.clone(), self.reference()?).ok()
    }

    /// Returns whether a name without a prefix can be that of an action. No owner on GitHub has a dot or an `@` in its name, so Go
    /// modules, Maven groups and npm scopes cannot.
    pub fn is_bare_name(name: &str) -> bool {
        let is_owner = |owner: &str| {
            owner.starts_with(|c: char| c.is_ascii_alphanumeric()) && owner.chars().all(|c| c.is_ascii_alphanumeric() || c == '-')
        };
        name.split_once('/').is_some_and(|(owner, _)| is_owner(owner)) && !name.contains(' ') && name.parse::<ActionName>().is_ok()
    }
}

/// A release belongs to the whole repository, so the action's directory is left out.
impl From<TypedAction> for Releases {
    fn from(action: TypedAction) -> Self {
        Self { package: action.name.package(), versions: action.versions }
    }
}

/// Removes one of [`PREFIXES`] and any qualifiers, and moves the subpath of a package URL behind the name.
fn with_prefix(text: &str) -> Option<String> {
    let has_prefix = |prefix: &&str| text.get(..prefix.len()).is_some_and(|start| start.eq_ignore_ascii_case(prefix));
    let rest = text[PREFIXES.into_iter().find(has_prefix)?.len()..].trim_start();
    let (rest, directory) = rest.split_once('#').unwrap_or((rest, ""));
    let rest = rest.split('?').next().unwrap_or(rest).trim_end();
    let (name, versions) = rest.split_at(rest.find(NAME_ENDS).unwrap_or(rest.len()));
    let decoded = |text: &str| text.replace("%2F", "/").replace("%2f", "/").replace("%2B", "+").replace("%2A", "*");
    // After a space, `#` begins a comment.
    let directory = if directory.starts_with(' ') { "" } else { directory };
    Some(decoded(&format!("{name}/{directory}{versions}")))
}

/// Returns the value of a line such as `- uses: "owner/repository@v1" # comment`.
fn in_uses_line(text: &str) -> Option<String> {
    let value = text.trim_start_matches(['-', ' ']).strip_prefix("uses:")?;
    Some(value.split_whitespace().next().unwrap_or_default().trim_matches(['"', '\'']).to_owned())
}

/// Reads the URL of a commit or of a release on GitHub.
fn in_url(text: &str) -> Option<String> {
    let path = text.strip_prefix("https://github.com/")?.split(['?', '#']).next()?;
    match path.trim_end_matches('/').split('/').collect::<Vec<_>>()[..] {
        [owner, repository, "commit", reference] | [owner, repository, "releases", "tag", reference] => {
            Some(format!("{owner}/{repository}@{reference}"))
        }
        _ => None,
    }
}

/// Reads `owner/repository@reference`, with or without a comment. `npm/left-pad@1.3.0` is more likely a mistyped package.
fn without_prefix(text: &str) -> Option<String> {
    let text = text.split(" #").next()?.trim_end();
    let (name, _) = text.split_once('@')?;
    let is_of_registry = PackageType::from_alias(name.split('/').next()?).is_some();
    (TypedAction::is_bare_name(name) && !is_of_registry).then(|| text.to_owned())
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    const COMMIT: &str = "0e58ed8671d6b60d0890c21b07f8835ace038e67";

    fn read(text: &str) -> Option<String> {
        TypedAction::parse(text).map(|action| action.map_or_else(|_| "error".to_owned(), |it| format!("{}{}", it.name, it.versions)))
    }

    #[test]
    fn an_action_has_many_spellings() {
        for (text, expected) in [
            ("pkg:github/Team/Deploy@v1.2.3#setup/node", "team/deploy/setup/node@v1.2.3"),
            ("pkg:githubactions/team/deploy/setup@1.2.3?x=y", "team/deploy/setup@1.2.3"),
            ("pkg:github/team/deploy@release%2Fv1", "team/deploy@release/v1"),
            ("pkg:github/team/deploy", "team/deploy"),
            ("GitHub:team/deploy<46.0.1", "team/deploy<46.0.1"),
            ("github:npm/setup@v1 # v1.0.0", "npm/setup@v1"),
            ("team/deploy/setup@main", "team/deploy/setup@main"),
            ("team/deploy@>=1.0.0,<1.2.0", "team/deploy>=1.0.0,<1.2.0"),
            ("team/deploy@*", "team/deploy"),
            ("team/deploy@v4.x", "team/deploy==v4.*"),
            ("  - uses: 'Team/Deploy@v4' # the newest", "team/deploy@v4"),
            ("https://github.com/team/deploy/releases/tag/v1.2.3", "team/deploy@v1.2.3"),
            ("uses: ./local", "error"),
            ("github:team", "error"),
            ("team/deploy@", "error"),
            ("team/deploy@--upload-pack", "error"),
        ] {
            assert_eq!(read(text).as_deref(), Some(expected), "{text}");
        }
        for text in [format!("team/deploy@{} # v1", COMMIT.to_uppercase()), format!("https://github.com/team/deploy/commit/{COMMIT}#diff")]
        {
            assert_eq!(TypedAction::parse(&text).unwrap().unwrap().to_ref().unwrap().to_string(), format!("team/deploy@{COMMIT}"));
        }
    }

    #[test]
    fn a_package_of_a_registry_is_not_an_action() {
        for text in [
            "@team/deploy@1.0.0",
            "github.com/team/deploy@v1.0.0",
            "npm:team/deploy@1",
            "npm/left-pad@1.3.0",
            "team/deploy",
            "./a/b@1",
            "a@1",
        ] {
            assert_eq!(read(text), None, "{text}");
        }
    }

    #[test]
    fn releases_of_an_action_belong_to_its_repository() {
        let releases: Releases = "team/deploy/setup@1.2.0".parse().unwrap();
        assert_eq!(releases.purl().unwrap().to_string(), "pkg:github/team/deploy@1.2.0");
        assert_eq!(["v1.2.0", "1.2.0", "v1.2", COMMIT].map(|version| releases.include_version(version)), [true, true, false, false]);
        assert_eq!(releases.action_commit(), None);
        assert_eq!(format!("team/deploy@{COMMIT}").parse::<Releases>().unwrap().action_commit().unwrap().as_str(), COMMIT);
    }
}
