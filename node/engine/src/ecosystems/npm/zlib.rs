//! Finds the line of zlib that compressed a published tarball, before anything is built.
//!
//! One node of each line compresses the tarball's own content again. The result is compared with the published bytes.
//! The gzip header is skipped: it names the system and the level, not the version of zlib.

use std::collections::BTreeMap;
use std::path::{Path, absolute};

use super::plan::era::{self, Basis, Zlib};
use crate::build_dir::{BuildError, SOURCE, Task};
use crate::ecosystem::Context;
use crate::executor::toolchains::node::classify;
use crate::executor::toolchains::npm::{Source, entry_point};
use crate::sandbox::{Exit, Mode, Network};
use crate::toolchain::Kind;

/// The maximum size of a tarball that is tested.
const TARBALL_BYTES_MAX: u64 = 48 << 20;
/// The script's exit code for equal bytes. Node itself does not use it.
const SAME: i32 = 42;

/// The script that compresses a tarball again. A gzip header has 10 bytes.
const REPLAY: &str = "\
const zlib = require('zlib'), fs = require('fs');
const published = fs.readFileSync(process.argv[1]);
const options = process.argv[2] === 'strongest' ? { level: 9 } : {};
const again = zlib.gzipSync(zlib.gunzipSync(published, { maxOutputLength: 1 << 29 }), options);
process.exit(again.slice(10).equals(published.slice(10)) ? 42 : 43);
";

/// Returns the line that compresses the content of `tarball` to its own bytes.
pub(super) async fn find(tarball: &Path, basis: &Basis, source: &Source, context: &Context) -> Result<Option<Zlib>, BuildError> {
    // A file that was not packed on Linux may come from another zlib, which cannot be tested here.
    if basis.gzip.is_foreign() || tarball.metadata()?.len() > TARBALL_BYTES_MAX {
        return Ok(None);
    }
    let build_dir = context.build_dir(context.limits.clone())?;
    tokio::fs::write(build_dir.source().join("published.tgz"), tokio::fs::read(tarball).await?).await?;
    build_dir.hand_over()?;
    let level = if basis.gzip.is_strongest() { "strongest" } else { "default" };
    for version in era::representatives(basis) {
        let node = classify(source.get(Kind::Node, &version).await)?;
        let program = absolute(entry_point(&node))?.display().to_string();
        let argv = [program.as_str(), "-e", REPLAY, &format!("{SOURCE}/published.tgz"), level].map(str::to_owned).into();
        let task = Task {
            argv,
            variables: BTreeMap::new(),
            network: Network::None,
            folders: vec![absolute(&node.folder)?],
            tools: Mode::ReadOnly,
        };
        if build_dir.run(task).await?.exit == Exit::Code(SAME) {
            return Ok(Some(Zlib::of(&version)));
        }
    }
    Ok(None)
}
