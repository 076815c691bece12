//! The inputs of a build: each file that the recording proxy served, with its digest.

use std::collections::BTreeMap;

use quorate_inspect::git::repository::adopt::Head;
use quorate_proto::result::Phase;

use crate::build_dir::{BuildDir, BuildError, Failure};
use crate::environment::Surroundings;
use crate::proxy::{FetchedFile, Proxy, Served, blame_or, describe};
use crate::sandbox::Finished;

/// Everything that a build gets besides its source.
#[derive(Clone, Debug, Default)]
pub struct Inputs {
    /// The fetched files, by the proxy's name for each.
    pub files: BTreeMap<String, FetchedFile>,
    /// Projects whose files have no upload times, so that newer versions could not be hidden.
    pub unfiltered: Vec<String>,
    /// Forbidden actions during the fetch phase.
    pub violations: Vec<String>,
    /// The system in which the build runs. `None` for the machine's own tools.
    pub surroundings: Option<Surroundings>,
}

impl Inputs {
    /// Collects what `proxy` has served to a command. If the command failed and a registry did too, the error is the registry's.
    pub(crate) fn served(proxy: &Proxy, build_dir: &BuildDir, phase: Phase, finished: &Finished) -> Result<Self, BuildError> {
        let Served { files, unfiltered, failures, .. } = proxy.served();
        let violations = build_dir.check(phase, finished).map_err(|failure| blame_or(failure, failures.values()))?;
        Ok(Self { files, unfiltered: unfiltered.into_iter().collect(), violations, surroundings: None })
    }
}

/// Makes the source tree a git checkout, for builds that ask git.
pub(crate) async fn check_out(build_dir: &BuildDir, head: &Head) -> Result<(), BuildError> {
    head.check_out(&build_dir.source()).await.map_err(|error| match error {
        error if error.is_temporary() => BuildError::Disk(std::io::Error::other(error)),
        error => Failure::found(Phase::Fetch, describe(&error)).into(),
    })?;
    Ok(build_dir.hand_over()?)
}
