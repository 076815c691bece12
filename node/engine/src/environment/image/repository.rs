//! The operator's permission to pull build images from some repositories. Pure.

use std::str::FromStr;

use quorate_images::{Location, Reference};

/// Repositories from which build images may be pulled. Its text form is `PREFIX` or `PREFIX=MIRROR`.
///
/// `registry.example/pypa` allows that repository and all below it. With a mirror, only the mirror is asked.
#[derive(Clone, Debug, PartialEq, Eq, serde::Deserialize)]
#[serde(try_from = "String")]
#[non_exhaustive]
pub struct ImageRepository {
    prefix: String,
    mirror: String,
}

/// A text that is not a valid [`ImageRepository`].
#[derive(Debug, thiserror::Error)]
#[error("expected PREFIX or PREFIX=MIRROR, each a host with a path and without a scheme or tag, such as registry.example/pypa")]
#[non_exhaustive]
pub struct ImageRepositoryError;

impl ImageRepository {
    /// The place from which an image is pulled, if this rule allows the image.
    pub(crate) fn place_of(&self, image: &Reference) -> Option<Reference> {
        let name = repository_of(image);
        let rest = name.strip_prefix(&self.prefix).filter(|rest| rest.is_empty() || rest.starts_with('/'))?;
        let version = match image.digest() {
            Some(digest) => format!("@{digest}"),
            None => format!(":{}", image.tag()?),
        };
        Location::reference(&format!("{}{rest}{version}", self.mirror)).ok()
    }
}

/// The repository of an image with its host, as a rule names it.
pub(crate) fn repository_of(image: &Reference) -> String {
    format!("{}/{}", image.registry(), image.repository())
}

/// Refuses a prefix without a host, which would mean the default registry, and a bare host, where anybody may have an account.
fn checked(prefix: &str) -> Result<String, ImageRepositoryError> {
    let prefix = prefix.trim_end_matches('/');
    let below = format!("{prefix}/image");
    let is_whole = prefix.contains('/') && Location::reference(&below).is_ok_and(|image| repository_of(&image) == below);
    is_whole.then(|| prefix.to_owned()).ok_or(ImageRepositoryError)
}

impl FromStr for ImageRepository {
    type Err = ImageRepositoryError;

    fn from_str(text: &str) -> Result<Self, ImageRepositoryError> {
        let (prefix, mirror) = text.split_once('=').unwrap_or((text, text));
        Ok(Self { prefix: checked(prefix)?, mirror: checked(mirror)? })
    }
}

impl TryFrom<String> for ImageRepository {
    type Error = ImageRepositoryError;

    fn try_from(text: String) -> Result<Self, ImageRepositoryError> {
        text.parse()
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn place(rule: &str, image: &str) -> Option<String> {
        rule.parse::<ImageRepository>().unwrap().place_of(&Location::reference(image).ok()?).map(|place| place.whole())
    }

    #[test]
    fn a_rule_allows_its_repository_and_those_below_it() {
        for image in ["registry.example/pypa:1", "registry.example/pypa/linux:1"] {
            assert_eq!(place("registry.example/pypa/", image).as_deref(), Some(image));
        }
        for image in [
            "registry.example/pypa-evil/linux:1",
            "registry.example/other/pypa:1",
            "registry.example/pypa/../other:1",
            "registry.example:5000/pypa/linux:1",
            "registry.example.other.example/pypa/linux:1",
            "pypa/linux:1",
        ] {
            assert_eq!(place("registry.example/pypa", image), None, "{image}");
        }
    }

    #[test]
    fn a_mirror_is_asked_for_the_same_digest() {
        let digest = format!("sha256:{}", "a".repeat(64));
        let found = place("registry.example/pypa=mirror.example:5000/copies", &format!("registry.example/pypa/linux:1@{digest}"));
        assert_eq!(found, Some(format!("mirror.example:5000/copies/linux@{digest}")));
    }

    #[test]
    fn a_rule_needs_a_host_and_a_path() {
        for text in ["", "registry.example", "pypa/linux", "https://registry.example/pypa", "registry.example/a:1", "registry.example/a="] {
            assert!(text.parse::<ImageRepository>().is_err(), "{text}");
        }
    }
}
