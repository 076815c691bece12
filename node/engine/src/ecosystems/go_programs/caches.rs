//! Passes Go's build cache from one file of a release to the next, as a stage.
//!
//! No code of the repository runs in these builds, and Go finds an entry only by the digest of all its inputs.

use super::rebuild::{Request, compile};
use crate::build_dir::{BuildDir, BuildError};
use crate::compiled::Compiled;
use crate::ecosystem::Context;
use crate::executor::stages::{StageCache, StageKey};

/// Go's build cache, below the build directory.
const FOLDERS: &[&str] = &["tools/cache"];
/// The maximum number of programs that are compiled with one cache. Each target adds about 100 MB.
const PROGRAMS_MAX: usize = 12;

/// The build caches of recent releases.
#[derive(Debug, Default)]
pub(crate) struct BuildCaches(StageCache<()>);

impl BuildCaches {
    /// Like [`compile`], with the cache that other files of the release have left. A control has another version, and a second build
    /// the same programs, so neither gets it.
    pub(crate) async fn compile(&self, context: &Context, build_dir: &BuildDir, request: &Request<'_>) -> Result<Compiled, BuildError> {
        let Some(stages) = self.0.lease(&request.candidate.source, build_dir, FOLDERS).await else {
            return compile(context, build_dir, request).await;
        };
        let key = StageKey::default().then(&request.version);
        let programs: Vec<_> = request.programs.iter().map(|(member, _)| member.packed.digest.to_hex()).collect();
        let earlier = stages.restore(key, &programs, |()| true).await?.map_or(0, |((), earlier)| earlier.len());
        let compiled = compile(context, build_dir, request).await?;
        if compiled.is_identical() && earlier + programs.len() < PROGRAMS_MAX {
            stages.save(key, &programs, ()).await;
        }
        Ok(compiled)
    }
}
