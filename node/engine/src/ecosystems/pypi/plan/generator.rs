//! Reads the `Generator:` field of a wheel, and the versions that a build must use because of it. Pure.

use std::fmt;

use pep440_rs::Version;
use quorate_registries::pypi::file_name::ProjectName;

/// The tool that wrote a wheel.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Generator {
    /// Its normalised project name.
    pub project: String,
    /// Its version.
    pub version: Version,
}

/// A required version of a build tool.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pin {
    /// The normalised project name.
    pub project: String,
    /// The specifier, such as `==1.2`.
    pub specifier: String,
}

impl Generator {
    /// Reads a text such as `flit 3.10.1` or `setuptools (75.6.0)`.
    pub fn parse(text: &str) -> Option<Self> {
        let mut words = text.split_whitespace();
        // The text is untrusted. Only a valid project name may go into pip's constraints file.
        let (name, version) = (words.next()?.parse::<ProjectName>().ok()?.as_str().to_owned(), words.next()?);
        let version = version.trim_matches(['(', ')']).parse().ok()?;
        let project = match name.as_str() {
            "flit" => "flit-core".to_owned(),
            "bdist-wheel" => "wheel".to_owned(),
            "poetry" => "poetry-core".to_owned(),
            "uv" => "uv-build".to_owned(),
            _ => name,
        };
        Some(Self { project, version })
    }

    /// The versions that a build must use to write the same generator. `setuptools` is the version range from the metadata,
    /// for wheels that do not name setuptools. No registry has a version with a local part.
    pub fn pins(&self, setuptools: Option<&str>) -> Vec<Pin> {
        if self.version.is_local() {
            return Vec::new();
        }
        let exactly = Pin { project: self.project.clone(), specifier: format!("=={}", self.version) };
        match self.project.as_str() {
            // Since 70.1, setuptools writes wheels itself and names itself as the generator.
            "wheel" => {
                let specifier = ["<70.1"].into_iter().chain(setuptools).collect::<Vec<_>>().join(",");
                vec![exactly, Pin { project: "setuptools".to_owned(), specifier }]
            }
            _ => vec![exactly],
        }
    }

    /// The backend object, if the generator is also a backend.
    pub fn backend(&self) -> Option<&'static str> {
        match self.project.as_str() {
            "flit-core" => Some("flit_core.buildapi"),
            "hatchling" => Some("hatchling.build"),
            "poetry-core" => Some("poetry.core.masonry.api"),
            "pdm-backend" => Some("pdm.backend"),
            _ => None,
        }
    }

    /// The time that this generator writes for all members if `SOURCE_DATE_EPOCH` is not set.
    pub fn default_time(&self) -> Option<i64> {
        match self.project.as_str() {
            // 2016-01-01
            "flit-core" | "poetry-core" => Some(1_451_606_400),
            // 2020-02-02
            "hatchling" => Some(1_580_601_600),
            _ => None,
        }
    }
}

impl fmt::Display for Pin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.project, self.specifier)
    }
}
