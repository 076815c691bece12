//! Passes Go's build cache from one file of a release to the next.
//!
//! No code of the repository runs in these builds, and Go finds an entry only by the digest of all its inputs.

use std::fs;
use std::path::PathBuf;

use quorate_proto::Digest;

use super::rebuild::{CACHE, Compiled, Request, compile};
use crate::build_dir::shelf::{Origin, Shelf};
use crate::build_dir::{BuildDir, BuildError};
use crate::ecosystem::Context;

/// Most programs that are compiled with one cache. Each target adds about 100 MB.
const PROGRAMS_MAX: usize = 12;

/// The build caches of recent releases.
#[derive(Debug, Default)]
pub(crate) struct BuildCaches(Shelf<BuildCache>);

#[derive(Debug)]
struct BuildCache {
    store: BuildDir,
    version: String,
    /// The published programs that came out of it.
    programs: Vec<Digest>,
}

impl BuildCaches {
    /// Like [`compile`], with the cache that other files of the release have left. A control has another version, and a second build
    /// the same programs, so neither gets it.
    pub(crate) async fn compile(&self, context: &Context, build_dir: &BuildDir, request: &Request<'_>) -> Result<Compiled, BuildError> {
        let Some(origin) = Origin::of(&request.candidate.source) else { return compile(context, build_dir, request).await };
        let programs: Vec<_> = request.programs.iter().map(|(member, _)| member.packed.digest).collect();
        let suits = |cache: &BuildCache| cache.version == request.version && !cache.programs.iter().any(|one| programs.contains(one));
        let own = build_dir.tools().join(CACHE);
        let mut cache = match self.0.take(&origin, suits) {
            Some(cache) => fs::rename(cache.folder(), &own).map(|()| cache)?,
            None => BuildCache { store: build_dir.another()?, version: request.version.to_owned(), programs: Vec::new() },
        };
        let compiled = compile(context, build_dir, request).await?;
        cache.programs.extend(programs);
        if compiled.is_identical() && cache.programs.len() < PROGRAMS_MAX && fs::rename(&own, cache.folder()).is_ok() {
            self.0.put(origin, cache);
        }
        Ok(compiled)
    }
}

impl BuildCache {
    fn folder(&self) -> PathBuf {
        self.store.tools().join(CACHE)
    }
}
