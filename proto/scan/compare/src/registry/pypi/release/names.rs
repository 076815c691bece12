//! Extracts the parts of a distribution's file names that depend on the publisher's tools. Does no I/O.

use pep440_rs::Version;
use quorate_proto::FileName;
use quorate_registries::pypi::file_name::Distribution;

/// The parts of the file names in a distribution that depend on the publisher's tools instead of on the source.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Names {
    /// The top-level directory of a source distribution. Tools differ in how they normalise `.`, `-`, `_` and capital letters in its name.
    pub top_folder: Option<String>,
    /// The Python version in the names of a wheel's `.pth` files for namespace packages, such as `3.6`.
    pub python: Option<String>,
    /// The `Generator` field in the published wheel's `WHEEL` file. Only set if the rebuild was told to use a different build tool than the
    /// one that this field names.
    pub generator: Option<String>,
}

/// The suffix of a namespace package's `.pth` file. The Python version comes right before it, as in `demo-1.0-py3.6-nspkg.pth`.
const NAMESPACE: &str = "-nspkg.pth";

impl Names {
    /// Extracts the tool-dependent parts from the paths of a wheel's files.
    pub(super) fn of_wheel<'a>(mut members: impl Iterator<Item = &'a str>) -> Self {
        Self { python: members.find_map(python_of), ..Self::default() }
    }

    /// Records the top-level directory from the path of an entry in a source distribution. Once a directory is recorded, later entries are
    /// ignored.
    pub(super) fn see_in_source_distribution(&mut self, member: &str) {
        if self.top_folder.is_none() {
            self.top_folder = member.split('/').next().filter(|top| !matches!(*top, "" | "." | "..")).map(str::to_owned);
        }
    }

    /// Returns a copy in which `top_folder` is cleared unless it names the given package and version.
    #[must_use]
    pub fn checked(&self, package: &str, version: &str) -> Self {
        let is_own = |folder: &String| {
            let name = format!("{folder}.tar.gz").parse::<FileName>().ok();
            let found = name.and_then(|name| Distribution::parse(&name));
            found.is_some_and(|found| found.project == package && version.parse::<Version>().is_ok_and(|version| version == found.version))
        };
        Self { top_folder: self.top_folder.clone().filter(is_own), ..self.clone() }
    }
}

/// Returns the Python version in the name of a namespace package's `.pth` file, or `None` for any other file.
fn python_of(member: &str) -> Option<String> {
    let (_, version) = member.strip_suffix(NAMESPACE)?.rsplit_once("-py")?;
    let (major, minor) = version.split_once('.')?;
    let is_number = |text: &str| (1..=2).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_digit());
    (is_number(major) && is_number(minor)).then(|| version.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_namespace_file_names_the_publishers_python() {
        let of = |name: &str| Names::of_wheel(["a/__init__.py", name].into_iter()).python;
        assert_eq!(of("zope.event-4.5.0-py3.6-nspkg.pth").as_deref(), Some("3.6"));
        for name in ["a-py3.6.pth", "a-nspkg.pth", "a-py3-nspkg.pth", "a-py3.x-nspkg.pth", "a-py3.6/../b-nspkg.pth"] {
            assert_eq!(of(name), None, "{name}");
        }
    }

    #[test]
    fn only_a_top_folder_of_this_release_is_taken_over() {
        let checked = |folder: &str| {
            let mut names = Names::default();
            names.see_in_source_distribution(&format!("{folder}/setup.py"));
            names.see_in_source_distribution("later/setup.py");
            names.checked("pdfminer-six", "1.0").top_folder
        };
        for folder in ["pdfminer.six-1.0", "pdfminer_six-1.0", "PDFMiner-six-1.0.0"] {
            assert_eq!(checked(folder).as_deref(), Some(folder));
        }
        for folder in ["pdfminer-1.0", "pdfminer.six-1.1", "..", "pdfminer.six"] {
            assert_eq!(checked(folder), None, "{folder}");
        }
    }
}
