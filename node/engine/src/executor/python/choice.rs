//! Chooses the wheels for build requirements where the choice is plain, which saves starting pip.
//!
//! The choice is plain if the newest allowed version of each project has one pure wheel, and these versions fit together. pip
//! then chooses the same. Everything else is left to pip, including the words for a failure.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use pep440_rs::{Version, VersionSpecifier, VersionSpecifiers};
use pep508_rs::{MarkerEnvironment, MarkerEnvironmentBuilder, PackageName, Requirement, VersionOrUrl};
use quorate_registries::pypi::file_name::{Distribution, ProjectName};
use quorate_registries::pypi::simple::PublishedFile;

use super::requirement::requirement;
use crate::environment::Python;
use crate::executor::proxies::python::{TimeMachine, fetched, page};
use crate::proxy::FetchedFile;
use quorate_inspect::registry::pypi::release::wheel_needs;

/// Most wheels, the largest one, and most requirements of one. Larger sets go through the proxy and its limits.
const WHEELS_MAX: usize = 32;
const WHEEL_BYTES_MAX: u64 = 16 << 20;
const REQUIREMENTS_MAX: usize = 256;

/// A chosen wheel, which is in the cache.
#[derive(Debug)]
pub(super) struct Wheel {
    pub file: FetchedFile,
    pub path: PathBuf,
    /// Whether newer versions could not be hidden.
    pub is_unfiltered: bool,
    version: Version,
    requires: Vec<Requirement>,
}

/// Chooses and downloads the wheels for `requirements`, ordered by project. `None` if the choice is not plain.
pub(super) async fn choose(
    machine: &TimeMachine,
    interpreter: &Python,
    constraints: &[String],
    requirements: &[String],
) -> Option<Vec<Wheel>> {
    let (markers, constraints) = (markers(interpreter)?, parsed(constraints)?);
    let python: Version = interpreter.version.parse().ok()?;
    let mut open = parsed(requirements)?;
    open.retain(|wanted| wanted.evaluate_markers(&markers, &[]));
    let (mut chosen, mut expanded) = (BTreeMap::<PackageName, Wheel>::new(), BTreeSet::new());
    while !open.is_empty() {
        let names: BTreeSet<_> = open.iter().map(|wanted| wanted.name.clone()).filter(|name| !chosen.contains_key(name)).collect();
        (chosen.len() + names.len() <= WHEELS_MAX).then_some(())?;
        let mut picks = Vec::new();
        for name in &names {
            let allowed = open.iter().chain(&constraints).filter(|wanted| wanted.name == *name).flat_map(specifiers).cloned().collect();
            picks.push(pick(machine, name.to_string().parse().ok()?, allowed, &python));
        }
        for (name, wheel) in names.into_iter().zip(futures::future::join_all(picks).await) {
            chosen.insert(name, wheel?);
        }
        for wanted in std::mem::take(&mut open) {
            let wheel = &chosen[&wanted.name];
            specifiers(&wanted).iter().all(|specifier| specifier.contains(&wheel.version)).then_some(())?;
            for extra in wanted.extras.iter().cloned().map(Some).chain([None]) {
                if expanded.insert((wanted.name.clone(), extra.clone())) {
                    open.extend(wheel.requires.iter().filter(|more| more.evaluate_markers(&markers, extra.as_slice())).cloned());
                }
            }
            (open.len() <= WHEELS_MAX * REQUIREMENTS_MAX).then_some(())?;
        }
    }
    Some(chosen.into_values().collect())
}

async fn pick(machine: &TimeMachine, name: ProjectName, allowed: Vec<VersionSpecifier>, python: &Version) -> Option<Wheel> {
    let project = machine.project(&name).await.ok()??;
    let visible = page::visible(&name, &project, machine.cutoff, &machine.withheld);
    let (version, file) = newest(&visible.files, &allowed, python)?;
    let download = machine.http.download(&file.url, file.sha256, WHEEL_BYTES_MAX, &machine.cache).await.ok()?;
    let path = download.path.clone();
    let needs = tokio::task::spawn_blocking(move || wheel_needs(&path)).await.ok()??;
    (runs_on(needs.python.as_deref(), python) && needs.projects.len() <= REQUIREMENTS_MAX).then_some(())?;
    let file = fetched(file, download.digest, download.size_bytes);
    Some(Wheel { file, path: download.path, is_unfiltered: visible.unfiltered, version, requires: parsed(&needs.projects)? })
}

/// The newest allowed release that has wheels, if exactly one of them is for Python 3 and none is compiled.
fn newest<'a>(files: &[&'a PublishedFile], allowed: &[VersionSpecifier], python: &Version) -> Option<(Version, &'a PublishedFile)> {
    // Versions of pip disagree on when a requirement asks for pre-releases.
    allowed.iter().all(|specifier| !specifier.any_prerelease()).then_some(())?;
    let wheels = files.iter().filter(|file| file.name.as_str().rsplit('.').next() == Some("whl"));
    let mut wheels: Vec<_> = wheels.filter_map(|file| Some((Distribution::parse(&file.name)?.version, *file))).collect();
    wheels.retain(|(version, _)| !version.any_prerelease() && allowed.iter().all(|specifier| specifier.contains(version)));
    wheels.sort_by(|a, b| b.0.cmp(&a.0));
    let (version, _) = wheels.iter().find(|(_, file)| runs_on(file.requires_python.as_deref(), python))?;
    let is_for_python_2 = |file: &PublishedFile| file.name.as_str().ends_with("-py2-none-any.whl");
    let of_version: Vec<_> = wheels.iter().filter(|(other, file)| other == version && !is_for_python_2(file)).collect();
    let [(_, only)] = of_version.as_slice() else { return None };
    ["-py3-none-any.whl", "-py2.py3-none-any.whl"].iter().any(|end| only.name.as_str().ends_with(end)).then(|| (version.clone(), *only))
}

/// Whether a `Requires-Python` allows this version. Like pip, ignores one that is not valid.
fn runs_on(requires: Option<&str>, python: &Version) -> bool {
    requires.and_then(|text| text.parse::<VersionSpecifiers>().ok()).is_none_or(|allowed| allowed.contains(python))
}

fn specifiers(wanted: &Requirement) -> &[VersionSpecifier] {
    match &wanted.version_or_url {
        Some(VersionOrUrl::VersionSpecifier(specifiers)) => specifiers,
        _ => &[],
    }
}

/// `None` if a requirement is not valid, is an address, or asks for the kernel's version.
fn parsed(texts: &[String]) -> Option<Vec<Requirement>> {
    let is_plain = |text: &&String| !["@", "platform_release", "platform_version"].iter().any(|word| text.contains(word));
    texts.iter().map(|text| requirement(Some(text).filter(is_plain)?)).collect()
}

/// The values of markers for `CPython` on this machine. `None` for other interpreters.
fn markers(python: &Python) -> Option<MarkerEnvironment> {
    python.executable.file_name()?.to_str()?.starts_with("python").then_some(())?;
    let markers = MarkerEnvironmentBuilder {
        implementation_name: "cpython",
        implementation_version: &python.version,
        os_name: "posix",
        platform_machine: std::env::consts::ARCH,
        platform_python_implementation: "CPython",
        platform_release: "",
        platform_system: "Linux",
        platform_version: "",
        python_full_version: &python.version,
        python_version: python.version.rsplit_once('.')?.0,
        sys_platform: "linux",
    };
    markers.try_into().ok()
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn the_newest_pure_wheel_is_chosen_or_pip_decides() {
        let file = |(name, python): (&str, &str)| PublishedFile {
            name: name.parse().unwrap(),
            url: "https://registry.example/a".parse().unwrap(),
            sha256: None,
            size_bytes: None,
            uploaded_at: None,
            requires_python: Some(python.to_owned()),
            provenance: None,
        };
        let files = [
            ("a-1-py3-none-any.whl", ">=3"),
            ("a-1-cp311-cp311-linux_x86_64.whl", ">=3"),
            ("a-9-py2-none-any.whl", ">=2"),
            ("a-9-py3-none-any.whl", "not valid"),
            ("a-10-py2.py3-none-any.whl", ">=3"),
            ("a-11-py3-none-any.whl", ">=3.12"),
            ("a-12rc1-py3-none-any.whl", ">=3"),
            ("a-13.tar.gz", ">=3"),
        ]
        .map(file);
        for (allowed, expected) in [
            (">=1", Some("a-10-py2.py3-none-any.whl")),
            ("<10", Some("a-9-py3-none-any.whl")),
            ("<9", None),
            (">=1rc1", None),
            ("==13", None),
        ] {
            let found = newest(&files.each_ref(), &[allowed.parse().unwrap()], &"3.11.7".parse().unwrap());
            assert_eq!(found.map(|(_, file)| file.name.as_str()), expected, "{allowed}");
        }
    }
}
