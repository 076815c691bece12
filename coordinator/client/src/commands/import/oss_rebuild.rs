//! Reads attestation bundles of OSS Rebuild: a DSSE envelope on each line.
//!
//! A bundle compares the rebuilt file with the published one, and describes the build. Only the comparison is imported.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use quorate_proto::outside::{OutsideError, OutsideResult};
use quorate_tally::{Policy, Rebuilder};
use quorate_verify::file::read_file;

use super::{Imported, Log};

/// Largest bundle that is read, in bytes. The description of a build may be long.
const BUNDLE_BYTES_MAX: usize = 16 << 20;

/// The arguments of `import oss-rebuild`.
#[derive(Debug, clap::Args)]
pub(super) struct Args {
    /// Bundles as the service publishes them (`rebuild.intoto.jsonl`)
    #[arg(value_name = "FILE", required = true)]
    files: Vec<PathBuf>,
}

pub(super) async fn run(log: &Log, args: &Args) -> anyhow::Result<Imported> {
    let mut found = Vec::new();
    for path in &args.files {
        found.extend(comparisons(path, &log.policy)?);
    }
    let mut imported = Imported::default();
    for by in log.policy.rebuilders() {
        let own: Vec<_> = found.iter().filter(|(signer, ..)| *signer == by).collect();
        if !own.is_empty() {
            let known = log.known(&by.key).await?;
            let ready = async |(_, name, line): &&(&Rebuilder, String, String)| anyhow::Ok((name.clone(), line.clone()));
            imported.extend(log.import(by, &known, &own, ready).await?);
        }
    }
    Ok(imported)
}

/// The comparisons in a bundle, each with its signer.
fn comparisons<'p>(path: &Path, policy: &'p Policy) -> anyhow::Result<Vec<(&'p Rebuilder, String, String)>> {
    let name = path.display().to_string();
    let bytes = read_file(path, BUNDLE_BYTES_MAX)?;
    ensure!(bytes.len() <= BUNDLE_BYTES_MAX, "`{name}` is too long for an attestation bundle");
    let text = String::from_utf8(bytes).with_context(|| format!("reading `{name}`"))?;
    let mut found = Vec::new();
    for line in text.lines().filter(|line| !line.trim().is_empty()) {
        let read = |by: &Rebuilder| OutsideResult::verify(&OutsideResult::assemble(&by.key, line));
        let mut readings = policy.rebuilders().iter().map(|by| (by, read(by)));
        let signed = readings.find(|(_, read)| !matches!(read, Err(OutsideError::Signature(_))));
        let (by, read) = signed.with_context(|| format!("no [[rebuilder]] of the coordinator's policy has signed `{name}`"))?;
        match read {
            Ok(_) => found.push((by, name.clone(), line.to_owned())),
            // The description of a build is not needed in the log, which it may be too long for.
            Err(OutsideError::SaysNothing | OutsideError::TooLarge { .. }) => {}
            Err(error) => return Err(error).with_context(|| format!("reading `{name}`")),
        }
    }
    ensure!(!found.is_empty(), "`{name}` compares no published file with a rebuilt one: pass the bundle as the service publishes it");
    Ok(found)
}
