//! The releases that the devnet rebuilds, with the verdicts that are expected.

use std::path::Path;

use anyhow::{Context as _, bail};
use quorate_devnet::upstream::{Kind, Upload, Upstream};
use quorate_proto::{Digest, Purl};
use tokio::process::Command;

use crate::backdoor;

/// Wheels whose upstream tag is in a signed source archive, so that they can be rebuilt without a git host. The first available one
/// is used.
const FROM_TAG: [(&str, &str); 2] = [("click", "8.1.8"), ("rich", "13.9.4")];

/// A wheel with such an archive too, made by setuptools. It has the file times of its publisher's disk, so no rebuild has its bytes.
const WITH_OWN_TIMES: [(&str, &str); 1] = [("iniconfig", "1.1.1")];

/// A release with the verdict that is expected.
#[derive(Clone, Debug)]
pub(crate) struct Case {
    /// The release.
    pub package: Purl,
    /// The artifact's file name.
    pub file: String,
    /// The artifact's digest.
    pub digest: Digest,
    /// The artifact's size.
    pub size_bytes: usize,
    /// The expected verdict.
    pub expected: Expected,
}

/// The expected verdict on a release.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Expected {
    /// This state.
    State(&'static str),
    /// The state `reproduced`, and every operator built a tag of the repository.
    FromTag,
    /// The state `reproduced`, but the file waits: every operator finds the package's first install script.
    Held,
    /// The state `suspect`, and every operator misses the commit.
    Hijacked,
    /// The state `suspect`. Every operator that built reports the added file, and one operator lies.
    Backdoor {
        /// Path of the added file in the wheel.
        member: String,
    },
    /// The state `suspect`. Every operator built the tag, and reports the generated file that differs.
    Generated {
        /// Path of that file in the wheel.
        member: String,
    },
    /// Any state.
    Any,
}

impl Case {
    pub(crate) fn of(upload: &Upload, expected: Expected) -> Self {
        let (package, file) = (upload.package.clone(), upload.file.clone());
        Self { package, file, digest: upload.digest(), size_bytes: upload.content.len(), expected }
    }

    /// Whether the wheel has the backdoor.
    pub(crate) fn is_backdoored(&self) -> bool {
        matches!(self.expected, Expected::Backdoor { .. })
    }
}

impl Expected {
    /// Returns the expected state for the table.
    pub(crate) fn state(&self) -> &'static str {
        match self {
            Self::State(state) => state,
            Self::FromTag | Self::Held => "reproduced",
            Self::Backdoor { .. } | Self::Generated { .. } | Self::Hijacked => "suspect",
            Self::Any => "any",
        }
    }
}

/// Downloads the wheels with this machine's pip, and publishes the one with the backdoor on a local index.
pub(crate) async fn prepare(dir: &Path, upstream: &Upstream, more: &[Purl]) -> anyhow::Result<Vec<Case>> {
    let downloads = dir.join("published");
    let advice = "pip's registry has none of the packages: `python3 -m pip download --no-deps click==8.1.8` shows why";
    let wheel = first_of(&FROM_TAG, &downloads).await.context(advice)?;
    let mut cases = vec![Case::of(&wheel, Expected::State("reproduced")), publish_with_backdoor(wheel, upstream)?];
    match first_of(&WITH_OWN_TIMES, &downloads).await {
        Some(wheel) => cases.push(Case::of(&wheel, Expected::State("equivalent"))),
        None => eprintln!("SKIPPED: the wheel made by setuptools: pip's registry does not have it"),
    }
    for package in more {
        cases.push(Case::of(&download(package, &downloads).await?, Expected::Any));
    }
    Ok(cases)
}

async fn first_of(candidates: &[(&str, &str)], downloads: &Path) -> Option<Upload> {
    for (name, version) in candidates {
        let package = Purl::pypi(name, version).expect("the names above are package names");
        match download(&package, downloads).await {
            Ok(wheel) => return Some(wheel),
            Err(error) => eprintln!("{package} cannot be downloaded: {error:#}"),
        }
    }
    None
}

/// Downloads the wheel of a release with pip.
async fn download(package: &Purl, downloads: &Path) -> anyhow::Result<Upload> {
    let version = package.version().with_context(|| format!("{package} names no version"))?;
    let folder = downloads.join(format!("{}-{version}", package.name()));
    let output = Command::new("python3")
        .args(["-m", "pip", "download", "--quiet", "--no-deps", "--only-binary", ":all:", "--dest"])
        .arg(&folder)
        .arg(format!("{}=={version}", package.name()))
        // Wheels from a local folder would not be the published ones.
        .env_remove("PIP_FIND_LINKS")
        .output()
        .await
        .context("running pip")?;
    if !output.status.success() {
        bail!("pip failed: {}", String::from_utf8_lossy(&output.stderr).lines().last().unwrap_or("it printed no reason"));
    }
    let entry = std::fs::read_dir(&folder)?.next().context("pip has downloaded nothing")??;
    Ok(Upload::new(package.clone(), entry.file_name().to_string_lossy().into_owned(), tokio::fs::read(entry.path()).await?))
}

/// Publishes the wheel with a backdoor. It gets an index of its own, where it does not hide the real wheel.
fn publish_with_backdoor(wheel: Upload, upstream: &Upstream) -> anyhow::Result<Case> {
    const READER: &str = "mirror";
    let expected = Expected::Backdoor { member: format!("{}/{}", wheel.package.name(), backdoor::MEMBER) };
    let package = wheel.package.clone().in_repository(&upstream.registry(Kind::Pypi, READER));
    let wheel = Upload { content: backdoor::add_to(&wheel.content, package.name())?, only_for: Some(READER), ..wheel };
    let case = Case { package, ..Case::of(&wheel, expected) };
    upstream.publish(&[wheel]);
    Ok(case)
}
