//! Reads from the name of a compiled wheel in which image, and with which Python, it was built. Pure.

use std::collections::BTreeSet;

use quorate_proto::FileName;

use crate::environment::{Platform, architecture};

/// The tags of a wheel for Linux on this machine's architecture.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Tags {
    python: String,
    abi: String,
    /// Never empty.
    platforms: BTreeSet<Platform>,
}

impl Tags {
    /// Returns `None` for all other files.
    pub(super) fn of(wheel: &FileName) -> Option<Self> {
        let mut parts = wheel.as_str().strip_suffix(".whl")?.rsplit('-');
        let platforms = parts.next()?.split('.').map(Platform::parse).collect::<Option<_>>()?;
        Some(Self { platforms, abi: parts.next()?.to_owned(), python: parts.next()?.to_owned() })
    }

    /// The platform of the image. auditwheel adds the tags of older systems on which the wheel runs too.
    pub(super) fn platform(&self) -> Platform {
        self.platforms.last().copied().unwrap_or(Platform::Linux)
    }

    /// The name that cibuildwheel has for this build, such as `cp313t-manylinux_x86_64`.
    pub(super) fn identifier(&self) -> String {
        let threads = if self.python.starts_with("cp") && self.abi.ends_with('t') { "t" } else { "" };
        format!("{}{threads}-{}_{}", self.python, self.family(), architecture())
    }

    /// The architecture by which cibuildwheel chooses the image.
    pub(super) fn architecture(&self) -> String {
        format!("{}{}", if self.python.starts_with("pp") { "pypy_" } else { "" }, architecture())
    }

    /// cibuildwheel's option for the image.
    pub(super) fn image_option(&self) -> String {
        format!("{}-{}-image", self.family(), self.architecture())
    }

    /// The name that cibuildwheel has for the image of the platform.
    pub(super) fn image_name(&self) -> String {
        match self.platform() {
            Platform::Manylinux(2, 17) => "manylinux2014".to_owned(),
            platform => platform.to_string().replace(&format!("_{}", architecture()), ""),
        }
    }

    fn family(&self) -> &'static str {
        if matches!(self.platform(), Platform::Musllinux(..)) { "musllinux" } else { "manylinux" }
    }

    /// The interpreters to look for, best first.
    pub(super) fn interpreters(&self) -> Vec<String> {
        let Self { python, abi, .. } = self;
        let folder = if matches!(abi.as_str(), "abi3" | "none") { python } else { abi };
        vec![format!("/opt/python/{python}-{folder}/bin/python"), "python3".to_owned()]
    }

    /// Whether a Python of this version gives a wheel these tags.
    pub(super) fn are_made_by(&self, version: &str) -> bool {
        let digits: String = version.split('.').take(2).collect();
        matches!(self.abi.as_str(), "abi3" | "none") || self.python.trim_start_matches(char::is_alphabetic) == digits
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn tags(text: &str) -> Option<Tags> {
        Tags::of(&format!("demo-1.0-{}.whl", text.replace("ARCH", architecture())).parse().unwrap())
    }

    #[test]
    fn the_newest_platform_tag_names_the_image() {
        let repaired = tags("cp311-cp311-manylinux2014_ARCH.manylinux_2_28_ARCH.manylinux_2_5_ARCH").unwrap();
        assert_eq!(repaired.platform(), Platform::Manylinux(2, 28));
        assert_eq!(tags("cp39-abi3-manylinux2014_ARCH"), tags("cp39-abi3-manylinux_2_17_ARCH.manylinux2014_ARCH"));
        for other in ["py3-none-any", "cp311-cp311-win32", "cp311-cp311-manylinux_2_28_sparc64", "cp311-cp311-macosx_11_0_ARCH"] {
            assert_eq!(tags(other), None, "{other}");
        }
    }

    #[test]
    fn the_python_is_that_of_the_tags() {
        for (text, folder, suits) in
            [("cp311-cp311", "cp311-cp311", true), ("cp313-cp313t", "cp313-cp313t", false), ("cp39-abi3", "cp39-cp39", true)]
        {
            let tags = tags(&format!("{text}-linux_ARCH")).unwrap();
            assert_eq!(tags.interpreters(), [format!("/opt/python/{folder}/bin/python"), "python3".to_owned()]);
            assert_eq!(tags.are_made_by("3.11.2"), suits, "{text}");
        }
    }
}
