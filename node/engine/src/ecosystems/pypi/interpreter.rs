//! Chooses the Python of a build: the machine's own if the release runs on it, else a downloaded one.

use pep440_rs::{Version, VersionSpecifiers};
use quorate_proto::Digest;
use quorate_proto::result::Assist;

use crate::build_dir::BuildError;
use crate::ecosystem::{Context, NEAREST_TOOLCHAIN, ToolchainUse, assist};
use crate::environment::Python;
use crate::proxy::describe;
use crate::toolchain::download::DownloadError;
use crate::toolchain::{Kind, Toolchain};

/// The minor versions of Python 3 that may be downloaded. The sandbox's own scripts need the lowest.
const MINORS: std::ops::RangeInclusive<u64> = 8..=30;

/// What a release says about its Python.
#[derive(Clone, Copy, Debug)]
pub(super) struct Needs<'a> {
    /// The published `Requires-Python`.
    pub requires: Option<&'a str>,
    /// The published file's name.
    pub file: &'a str,
    /// The minor version in the release workflow.
    pub hinted: Option<u64>,
}

/// A Python for a build.
#[derive(Debug)]
pub(super) struct Interpreter {
    pub python: Python,
    /// The digest of its files, if it was downloaded.
    pub digest: Option<Digest>,
    pub assist: Option<Assist>,
}

impl Needs<'_> {
    /// The minor version to use in the place of the machine's, if that does not fit and another one does.
    pub(super) fn instead_of(&self, machine: &str) -> Option<u64> {
        let machine: Version = machine.parse().ok()?;
        let own = *machine.release().get(1)?;
        let fits = |minor: &u64| self.allows(&Version::new([3, *minor, 99]));
        let nearest = || MINORS.filter(fits).min_by_key(|minor| minor.abs_diff(own));
        if self.allows(&machine) { None } else { self.hinted.filter(|minor| MINORS.contains(minor) && fits(minor)).or_else(nearest) }
    }

    fn allows(&self, python: &Version) -> bool {
        let minor = python.release().get(1).copied().unwrap_or_default();
        let tags = self.file.strip_suffix(".whl").and_then(|name| name.rsplit('-').nth(2)).unwrap_or("py3");
        let is_exact = !self.file.contains("-abi3-");
        let fits = |tag: &str| match (tag.get(..3), tag.get(3..).and_then(|number| number.parse::<u64>().ok())) {
            (Some("cp3"), Some(wanted)) if is_exact => minor == wanted,
            (Some("cp3" | "py3"), Some(lowest)) => minor >= lowest,
            _ => true,
        };
        let requires = self.requires.and_then(|text| text.parse::<VersionSpecifiers>().ok());
        tags.split('.').any(fits) && requires.is_none_or(|allowed| allowed.contains(python))
    }
}

impl Interpreter {
    /// Gets Python 3.`minor`, or the machine's for `None`. The machine's also stands in for a version that cannot be had.
    pub(super) async fn get(context: &Context, machine: &Python, minor: Option<u64>) -> Result<Self, BuildError> {
        let own = |assist| Self { python: machine.clone(), digest: None, assist };
        let wanted = minor.filter(|minor| MINORS.contains(minor)).map(|minor| format!("3.{minor}"));
        let Some(wanted) = wanted.filter(|wanted| !machine.version.starts_with(&format!("{wanted}."))) else { return Ok(own(None)) };
        let found = match context.toolchains {
            ToolchainUse::Machine => None,
            ToolchainUse::Exact => match context.downloads().get(Kind::Python, &wanted).await {
                Ok(toolchain) => Some(toolchain),
                Err(DownloadError::Unpack(error)) => return Err(error.into()),
                Err(DownloadError::Channel(error)) if error.is_temporary() => {
                    return Err(BuildError::Registry(describe(&DownloadError::Channel(error))));
                }
                Err(_) => None,
            },
        };
        let reason = format!("the release needs Python {wanted}, which this node cannot download");
        Ok(found.map_or_else(
            || own(Some(assist(NEAREST_TOOLCHAIN, &format!("python {}", machine.version), &reason))),
            |it| Self::of(it, &wanted),
        ))
    }

    fn of(Toolchain { folder, version, digest, .. }: Toolchain, minor: &str) -> Self {
        let bundled = std::fs::read_dir(folder.join(format!("lib/python{minor}/ensurepip/_bundled"))).into_iter().flatten().flatten();
        let mut pips = bundled.filter_map(|entry| Some(entry.file_name().to_str()?.strip_prefix("pip-")?.split('-').next()?.to_owned()));
        let executable = folder.join(format!("bin/python{minor}"));
        Self {
            python: Python { executable, folders: vec![folder], version, pip: pips.next().unwrap_or_default() },
            digest: Some(digest),
            assist: None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_python_is_used_only_if_the_machines_does_not_fit() {
        for (requires, file, hinted, expected) in [
            (">=3.9", "a-1-py3-none-any.whl", Some(13), None),
            ("not valid", "a-1.tar.gz", None, None),
            (">=3.12.1", "a-1.tar.gz", None, Some(12)),
            (">=3.12", "a-1-py3-none-any.whl", Some(14), Some(14)),
            (">=3.13", "a-1-py3-none-any.whl", Some(12), Some(13)),
            (">=3.6,<3.10", "a-1-py2.py3-none-any.whl", None, Some(9)),
            ("<3", "a-1.tar.gz", None, None),
            (">=3", "a-1-py38-none-any.whl", None, None),
            (">=3", "a-1-py313-none-any.whl", None, Some(13)),
            (">=3", "a-1-cp310-none-any.whl", Some(12), Some(10)),
            (">=3", "a-1-cp39-abi3-linux_x86_64.whl", None, None),
        ] {
            assert_eq!(Needs { requires: Some(requires), file, hinted }.instead_of("3.11.7"), expected, "{requires} {file}");
        }
    }
}
