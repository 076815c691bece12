//! Reads a package for a job or a watch list, where a package URL must also say which action of a repository is meant.

use quorate_proto::Purl;
use quorate_proto::version::Versions;

use crate::release::{ReleasesError, TypedAction};

/// Parses a package URL, or an action in any spelling that [`TypedAction`] reads.
///
/// An action's directory becomes the qualifier `file_name`, as in [`ActionName::selector`](quorate_proto::action::ActionName::selector).
pub fn parse_selector(text: &str) -> Result<Purl, ReleasesError> {
    let invalid = |error: &dyn std::error::Error| ReleasesError::Purl(error.to_string());
    let package = text.parse::<Purl>();
    // Qualifiers are kept, so that the caller can use or refuse them.
    let action = TypedAction::parse(text).filter(|_| package.is_err() || !text.contains('?'));
    let Some(action) = action.transpose()? else { return package.map_err(|error| invalid(&error)) };
    if matches!(action.versions, Versions::Range(_)) {
        return Err(ReleasesError::Purl("name one tag or commit of the action, not a range of versions".to_owned()));
    }
    action.name.selector(action.reference()).map_err(|error| invalid(&error))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_spelling_of_an_action_keeps_its_directory() {
        let restore = "pkg:github/team/cache@v4.0.1?file_name=action%2Brestore";
        let table = [
            ("github:Team/Cache", Some("pkg:github/team/cache")),
            ("github:team/cache/restore@v4.0.1", Some(restore)),
            ("team/cache/restore@v4.0.1", Some(restore)),
            ("pkg:github/team/cache@v4.0.1#restore", Some(restore)),
            (restore, Some(restore)),
            ("pkg:pypi/click@8.1.8", Some("pkg:pypi/click@8.1.8")),
            ("github:team/cache@>=4", None),
            ("github:team", None),
            ("click", None),
        ];
        for (text, expected) in table {
            assert_eq!(parse_selector(text).ok(), expected.and_then(|expected| expected.parse().ok()), "{text}");
        }
    }
}
