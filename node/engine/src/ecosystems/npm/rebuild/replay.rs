//! Finds the zlib line that compressed a published tarball, before anything is built.
//!
//! One node of each line compresses the tarball's own content again. The result is compared with the published bytes.
//! The gzip header is skipped: it names the system and the level, not the version of zlib.

use std::fs;

use super::bench::{Bench, Equipment};
use crate::build_dir::{BuildDir, SOURCE};
use crate::ecosystems::npm::release::GzipHeader;
use crate::sandbox::{Exit, Mode, Network, SandboxError};

/// Largest tarball to test, in bytes.
pub const REPLAYED_BYTES_MAX: u64 = 48 << 20;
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

/// Whether a version of node compresses the content of a tarball to the published bytes.
pub async fn fits(build_dir: &BuildDir, node: &Equipment, published: &[u8], gzip: GzipHeader) -> Result<bool, SandboxError> {
    let write = || fs::write(build_dir.source().join("published.tgz"), published);
    write().map_err(|source| SandboxError::Host { activity: "copying a published tarball into the sandbox".to_owned(), source })?;
    build_dir.hand_over()?;
    let level = if gzip.is_strongest() { "strongest" } else { "default" };
    let program = node.node.display().to_string();
    let argv = [program.as_str(), "-e", REPLAY, &format!("{SOURCE}/published.tgz"), level].map(str::to_owned).into();
    let bench = Bench::new(node.clone(), node.clone());
    let finished = build_dir.run(bench.task(node, argv, Network::None, Mode::ReadOnly)).await?;
    Ok(finished.exit == Exit::Code(SAME))
}
