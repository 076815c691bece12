//! Announces the earlier releases that a comparison will probably need, so that their tags arrive in the same request as the release's own.
//!
//! A wrong guess costs a request or some bytes, and never changes a result.

use quorate_rules::contents::file_kinds::{extension, is_compiled};

use super::{PREDECESSORS, ReleaseHistory};
use crate::error::InspectError;
use crate::git::batch;

/// The top-level directories in which packages usually have the output of a build.
const OUTPUT_FOLDERS: [&str; 6] = ["build", "cjs", "dist", "esm", "out", "umd"];

impl ReleaseHistory {
    /// Announces the previous releases, and the much older release that unchecked code is compared with.
    pub(super) async fn expect_earlier_tags(&self) {
        let wanted = self.artifact.registry.wanted_without_members().await;
        let previous = self.releases.predecessors(self.at()).into_iter().take(PREDECESSORS);
        for release in previous.chain(self.releases.anchors(self.at()).into_iter().take(1)) {
            for address in self.established.iter().chain(self.named().first()) {
                batch::expect(address, wanted.expecting(&release.version));
            }
        }
    }

    /// Returns whether the names of the package's files suggest that it has code which its commit lacks.
    pub(super) async fn looks_built(&self) -> Result<bool, InspectError> {
        let is_output = |path: &str| {
            let is_in_output = path.split_once('/').is_some_and(|(top, rest)| OUTPUT_FOLDERS.contains(&top) || rest.ends_with(".d.ts"));
            is_in_output || extension(path) == "map" || path.ends_with("/_version.py") || is_compiled(path, b"")
        };
        Ok(self.wanted().await?.members.iter().any(|member| is_output(&member.path)))
    }
}
