//! Puts the log's last policy in force if the one at hand comes from a backup. Otherwise a removed operator would count again.
//!
//! A shared store does that whenever it catches up with its bucket. Two cases are left for the start:
//! - A folder into which a log was copied. It has no index yet.
//! - A policy from before the first operator, with which the store would not be opened at all.

use std::fs;
use std::path::Path;

use anyhow::{Context as _, bail};
use quorate_durable::found;
use quorate_proto::Digest;

use crate::backup::access::Access;
use crate::backup::leftovers;
use crate::config::Config;
use crate::config::log_settings::LogSettings;
use crate::store::shared::Shared;
use crate::store::state::{InForce, LOGS_COMPARISONS};
use crate::store::{PolicyText, Writer};

/// Returns the policy to run with. `held` is the one in force. Blocks.
pub(super) fn policy(config: &Config, settings: LogSettings, in_force: &InForce, held: Vec<u8>) -> anyhow::Result<Vec<u8>> {
    let is_first = PolicyText::with_anybody(&held).is_some();
    let paths = config.log_paths(settings);
    if let Some(section) = &config.shared {
        let shared = is_first.then(|| Shared::open(section)).transpose()?;
        let Some(shared) = shared else { return Ok(held) };
        if shared.has_log()? {
            // If another front end is faster, the policy changes in a moment.
            Writer::open_shared(paths, config.log_key()?, &shared)?.take_over(&shared, None)?;
        }
        return Ok(in_force.read()?);
    }
    let (is_copied, mark) = (paths.has_copied_log(), paths.root().join("restored"));
    if !paths.has_log() || (paths.index().exists() && !mark.exists() && !is_first && !is_copied) {
        return Ok(held);
    }
    if is_copied {
        leftovers::remove(&paths, config.log_key()?.signer.verifier()).context("removing files beyond the copied checkpoint")?;
        Access::new(config, config.access_lists()?)?.apply_restore().context("restoring alert destinations and invitations")?;
        write(&paths.unconfirmed(), b"")?;
        // The mark may be left from an empty log that this folder had before.
        found(fs::remove_file(paths.root().join(LOGS_COMPARISONS)))?;
    }
    // Making the index takes long, and may be interrupted.
    write(&mark, b"")?;
    let (mut writer, _) = Writer::open(paths, config.log_key()?)?;
    writer.settle()?;
    let is_earlier = is_first || writer.store().policy_leaf(Digest::of(&held))?.is_some();
    let (last, place) = (writer.store().policies()?.pop().filter(|last| *last != held), in_force.place());
    if let Some(last) = last.as_ref().filter(|last| is_copied && !is_earlier && have_other_members(&held, last)) {
        let copy = config.data_dir.join("logged-policy.toml");
        write(&copy, last)?;
        let (place, copy) = (place.display(), copy.display());
        bail!(
            "the log was restored, and `{place}` has other operators than the log's last policy: move `{copy}` to its place, start \
             again, and make your change when `/readyz` answers `ready`"
        );
    }
    if let Some(last) = last.filter(|_| is_earlier) {
        let writing = || format!("`{}` is older than the log's last policy, and must be replaced: make it writable", place.display());
        in_force.replace(&held, &last, || Ok(true)).with_context(writing)?;
        tracing::warn!("`{}` was older than the log, as after a restore: the log's last policy has replaced it", place.display());
    }
    found(fs::remove_file(&mark))?;
    Ok(in_force.read()?)
}

/// A policy that cannot be read is reported later.
fn have_other_members(one: &[u8], other: &[u8]) -> bool {
    match [one, other].map(|bytes| PolicyText::parse(bytes.to_vec())) {
        [Ok(one), Ok(other)] => one.policy.enrolled() != other.policy.enrolled(),
        _ => false,
    }
}

fn write(path: &Path, bytes: &[u8]) -> anyhow::Result<()> {
    quorate_durable::replace(path, bytes).with_context(|| format!("writing `{}`", path.display()))
}
