//! An audited image in a report: what belongs to its packages, and where it runs. Its rows say whether these packages are verified.

use std::fmt::Write as _;

use quorate_proto::{Digest, Purl};
use serde::Serialize;

use crate::text::{count, plain};

/// Workloads that people see by name.
const WORKLOADS_SHOWN_MAX: usize = 5;

/// The image of one platform.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ImageSummary {
    /// Its name, as in the `file` of its rows.
    pub name: String,
    /// The digest of its manifest.
    pub digest: Digest,
    /// Such as `linux/amd64`.
    pub platform: String,
    /// The numbers of its regular files. Absent if they were only compared with a list.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub files: Option<FileCounts>,
    /// Where it runs.
    pub workloads: Vec<Workload>,
    /// Its packages.
    pub packages: Vec<ImagePackage>,
}

/// The numbers of an image's regular files.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct FileCounts {
    /// All.
    pub all: u64,
    /// Those that belong to a published package, whatever its verdict is.
    pub of_packages: u64,
    /// Bytecode that its source gives.
    pub recomputed: u64,
    /// Those of packages whose published files were not at hand.
    pub not_compared: u64,
}

/// A container or image volume of a Kubernetes object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Workload {
    /// The object's namespace.
    pub namespace: String,
    /// Its kind and name, such as `Pod/web-5d9c-x2`.
    pub object: String,
    /// The kind and name of its controller.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub owner: Option<String>,
    /// The name of the container or volume.
    pub container: String,
}

/// A package in an image.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ImagePackage {
    /// Its release.
    pub package: Purl,
    /// The file of the image that names it.
    pub path: String,
    /// SHA-256 of the published file with which the image was compared.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub digest: Option<Digest>,
    /// How many files and links of the image equal its members.
    pub files: usize,
    /// For a package that fails the audit: the repositories and commits that operators name.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub commits: Vec<String>,
}

impl ImageSummary {
    /// `shop/Pod/web-x2 (ReplicaSet/web), container app; and 3 more`. Empty if it runs nowhere.
    pub fn places(&self) -> String {
        let place = |Workload { namespace, object, owner, container }: &Workload| {
            format!("{namespace}/{object}{}, container {container}", owner.as_ref().map_or_default(|owner| format!(" ({owner})")))
        };
        let more = self.workloads.len().checked_sub(WORKLOADS_SHOWN_MAX).filter(|more| *more > 0).map(|more| format!("and {more} more"));
        self.workloads.iter().take(WORKLOADS_SHOWN_MAX).map(place).chain(more).collect::<Vec<_>>().join("; ")
    }

    /// What belongs to packages, in one sentence.
    pub(crate) fn files_line(&self) -> Option<String> {
        let FileCounts { all, of_packages, recomputed, not_compared } = self.files?;
        let rest = [
            (recomputed, "recomputed"),
            (not_compared, "not compared"),
            (all.saturating_sub(of_packages + recomputed + not_compared), "others"),
        ];
        let rest: String =
            rest.iter().filter(|(number, _)| *number > 0).flat_map(|(number, what)| [format!(", {number} "), (*what).to_owned()]).collect();
        Some(format!("{of_packages} of {all} files belong to {}{rest}", count(self.packages.len(), "package")))
    }

    pub(crate) fn human(&self) -> String {
        let name = self.name.strip_suffix(&format!(" ({})", self.platform)).unwrap_or(&self.name);
        let mut text = format!("image    {} {} {}\n", plain(name), plain(&self.platform), self.digest);
        for (label, line) in [("files", self.files_line()), ("runs", Some(self.places()).filter(|places| !places.is_empty()))] {
            if let Some(line) = line {
                let _ = writeln!(text, "  {label:<7}{}", plain(&line));
            }
        }
        text
    }
}
