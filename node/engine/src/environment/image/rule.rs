//! The operator's choice of a build image for one platform tag of wheels. Pure.

use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;

/// The names that manylinux had before PEP 600, with their versions of glibc.
const FORMER_NAMES: [(&str, (u32, u32)); 3] = [("manylinux1", (2, 5)), ("manylinux2010", (2, 12)), ("manylinux2014", (2, 17))];

/// A platform tag of Linux on this machine's architecture. Of two tags of one family, the greater needs the newer C library.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Platform {
    /// `linux_ARCH`, which promises nothing.
    Linux,
    /// `manylinux_MAJOR_MINOR_ARCH`.
    Manylinux(u32, u32),
    /// `musllinux_MAJOR_MINOR_ARCH`.
    Musllinux(u32, u32),
}

/// The build image for one platform. Its text form is `TAG=PATH`.
#[derive(Clone, Debug, PartialEq, Eq, serde::Deserialize)]
#[serde(try_from = "String")]
pub struct ImageRule {
    /// The platform of the wheels that are built in it.
    pub platform: Platform,
    /// A root folder or an OCI image layout.
    pub path: PathBuf,
}

/// A text that is not a valid rule.
#[derive(Debug, thiserror::Error)]
#[error("expected TAG=PATH, where TAG is a platform tag of this machine, such as manylinux_2_28_{0} or musllinux_1_2_{0}", architecture())]
pub struct ImageRuleError;

/// This machine's architecture, as platform tags spell it.
pub(crate) fn architecture() -> &'static str {
    match std::env::consts::ARCH {
        "x86" => "i686",
        "arm" => "armv7l",
        "powerpc64" => "ppc64le",
        other => other,
    }
}

impl Platform {
    /// Reads one tag. Returns `None` for other systems and architectures.
    pub fn parse(tag: &str) -> Option<Self> {
        let tag = tag.to_ascii_lowercase();
        let parts: Vec<&str> = tag.strip_suffix(architecture())?.strip_suffix('_')?.split('_').collect();
        match parts[..] {
            ["linux"] => Some(Self::Linux),
            ["manylinux", major, minor] => Some(Self::Manylinux(major.parse().ok()?, minor.parse().ok()?)),
            ["musllinux", major, minor] => Some(Self::Musllinux(major.parse().ok()?, minor.parse().ok()?)),
            [name] => FORMER_NAMES.iter().find(|(former, _)| *former == name).map(|&(_, (major, minor))| Self::Manylinux(major, minor)),
            _ => None,
        }
    }
}

impl fmt::Display for Platform {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Linux => write!(f, "linux_{}", architecture()),
            Self::Manylinux(major, minor) => write!(f, "manylinux_{major}_{minor}_{}", architecture()),
            Self::Musllinux(major, minor) => write!(f, "musllinux_{major}_{minor}_{}", architecture()),
        }
    }
}

impl FromStr for ImageRule {
    type Err = ImageRuleError;

    fn from_str(text: &str) -> Result<Self, ImageRuleError> {
        let (tag, path) = text.split_once('=').filter(|(_, path)| !path.is_empty()).ok_or(ImageRuleError)?;
        Ok(Self { platform: Platform::parse(tag).ok_or(ImageRuleError)?, path: path.into() })
    }
}

impl TryFrom<String> for ImageRule {
    type Error = ImageRuleError;

    fn try_from(text: String) -> Result<Self, ImageRuleError> {
        text.parse()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rule_names_a_platform_of_this_machine() {
        let platform = |tag: &str| format!("{tag}_{}=/images/a=b", architecture()).parse::<ImageRule>().ok().map(|rule| rule.platform);
        assert_eq!(platform("manylinux2014"), Some(Platform::Manylinux(2, 17)));
        assert_eq!(platform("Manylinux_2_17"), Some(Platform::Manylinux(2, 17)));
        assert_eq!(platform("musllinux_1_2"), Some(Platform::Musllinux(1, 2)));
        assert_eq!((platform("macosx_11_0"), platform("manylinux")), (None, None));
        for text in ["manylinux_2_28_sparc64=/image".to_owned(), "/image".to_owned(), format!("{}=", Platform::Linux)] {
            assert!(text.parse::<ImageRule>().is_err(), "{text}");
        }
    }
}
