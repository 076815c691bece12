//! The inputs of a build: each file that the recording proxy served, with its digest.

use std::collections::BTreeMap;

use crate::environment::Surroundings;
use crate::proxy::FetchedFile;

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
