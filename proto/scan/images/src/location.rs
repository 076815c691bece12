//! Where an image is, as people write it, and its package URL.

use std::fmt;
use std::path::{Path, PathBuf};
use std::str::FromStr;

use oci_client::Reference;
use quorate_proto::Purl;

use crate::ImageError;

/// Where an image is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Location {
    /// In a registry.
    Registry(Reference),
    /// In an OCI layout, or a tar file of one or of `docker save`.
    File {
        /// The folder or file.
        path: PathBuf,
        /// Chooses one of its images.
        tag: Option<String>,
    },
}

/// Reads a reference, a path, or the forms of skopeo: `docker://REF`, `oci:PATH[:TAG]`, `oci-archive:…` and `docker-archive:…`.
impl FromStr for Location {
    type Err = ImageError;

    fn from_str(text: &str) -> Result<Self, ImageError> {
        let unknown = || ImageError::Name(text.to_owned());
        if let Some(reference) = text.strip_prefix("docker://") {
            return Self::reference(reference).map(Self::Registry);
        }
        let named = ["oci:", "oci-archive:", "docker-archive:"].into_iter().find_map(|prefix| text.strip_prefix(prefix));
        let whole = named.unwrap_or(text);
        let tagged = whole.split_once(':').map(|(path, tag)| (path, Some(tag)));
        // A folder of the project may be named like its image.
        let is_image = |path: &Path| {
            path.join("oci-layout").exists() || (path.exists() && (named.is_some() || text.starts_with(['.', '/']) || !path.is_dir()))
        };
        match [(whole, None)].into_iter().chain(tagged).find(|(path, _)| is_image(Path::new(path))) {
            Some((path, tag)) => Ok(Self::File { path: path.into(), tag: tag.map(str::to_owned) }),
            None if named.is_some() || text.starts_with(['.', '/']) || text.split('.').skip(1).any(|end| matches!(end, "tar" | "tgz")) => {
                Err(unknown())
            }
            None => Self::reference(text).map(Self::Registry),
        }
    }
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Registry(reference) => f.write_str(&reference.whole()),
            Self::File { path, tag: Some(tag) } => write!(f, "{}:{tag}", path.display()),
            Self::File { path, tag: None } => write!(f, "{}", path.display()),
        }
    }
}

impl Location {
    /// Reads a reference to a registry. It never means a file of this machine.
    pub fn reference(text: &str) -> Result<Reference, ImageError> {
        text.parse().map_err(|_| ImageError::Name(text.to_owned()))
    }

    /// The image of `pkg:oci/app@sha256:…?repository_url=registry.example/team/app`. The version may be a tag.
    pub fn of_package(package: &Purl) -> Result<Self, ImageError> {
        let version = package.version().ok_or_else(|| ImageError::Name(package.to_string()))?;
        let repository = package.qualifier("repository_url").unwrap_or(package.name());
        let repository = repository.trim_start_matches("https://").trim_end_matches('/');
        Self::reference(&format!("{repository}{}{version}", if version.contains(':') { '@' } else { ':' })).map(Self::Registry)
    }

    /// The package URL of the image, with the digest or tag that the location has, or with another version.
    pub fn package(&self, version: Option<&str>) -> Result<Purl, ImageError> {
        let purl = |name: &str, own: Option<&str>| {
            let name = name.rsplit('/').next().unwrap_or_default().to_lowercase();
            Purl::of("oci", &name, version.or(own).or(Some("latest"))).map_err(|_| ImageError::Name(self.to_string()))
        };
        match self {
            Self::Registry(image) => Ok(purl(image.repository(), image.digest().or(image.tag()))?.in_repository(&format!(
                "{}/{}",
                image.registry(),
                image.repository()
            ))),
            Self::File { path, tag } => purl(
                &path.file_prefix().map_or("image".into(), |name| name.to_string_lossy()),
                tag.as_deref().and_then(|tag| tag.rsplit(':').next()),
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_reference_and_its_package_url_name_the_same_image() {
        let digest = format!("sha256:{}", "a".repeat(64));
        for text in ["registry.example:5000/team/app:1.0".to_owned(), format!("docker://registry.example/app@{digest}"), "app".to_owned()] {
            let location: Location = text.parse().unwrap();
            let package: Purl = location.package(None).unwrap().to_string().parse().unwrap();
            assert_eq!((package.name(), Location::of_package(&package).unwrap()), ("app", location));
        }
    }

    #[test]
    fn a_missing_file_is_not_asked_of_a_registry() {
        for text in ["missing.tar", "missing.tar.gz", "./missing", "oci:missing", "/missing:1", "Upper Case"] {
            assert!(matches!(text.parse::<Location>(), Err(ImageError::Name(_))), "{text}");
        }
    }
}
