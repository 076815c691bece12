//! The user's policy and pack, whose advisories, vouches and verdicts an audit obeys.

use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::Context as _;
use quorate_proto::declaration::VerifiedDeclaration;
use quorate_tally::advisories::Advisories;
use quorate_tally::pack::PACK_BYTES_MAX;
use quorate_tally::policy::POLICY_BYTES_MAX;
use quorate_tally::{Pack, Policy};

#[derive(clap::Args)]
pub(super) struct AdvisoryArgs {
    /// Policy whose advisories and vouches count [default: that of `quorate`, if there is one]
    #[arg(long, value_name = "FILE")]
    policy: Option<PathBuf>,
    /// Pack of `quorate pack` under that policy. Only packages without a verdict in it are examined here
    #[arg(long, value_name = "FILE")]
    pack: Option<PathBuf>,
}

/// The user's policy, with the signed advisories and vouches that it accepts.
pub(super) struct Advice {
    pub(super) policy: Policy,
    pub(super) advisories: Arc<Advisories>,
    pub(super) vouches: Vec<Arc<VerifiedDeclaration>>,
    pub(super) pack: Option<Pack>,
}

impl AdvisoryArgs {
    /// Reads the policy and the pack. `None` if the user has no policy.
    pub(super) fn load(&self) -> anyhow::Result<Option<Advice>> {
        // CI services set variables without a value to an empty text.
        let named = || std::env::var_os("QUORATE_POLICY").filter(|path| !path.is_empty()).map(PathBuf::from);
        let usual = || crate::cli::user_folder("XDG_CONFIG_HOME", ".config", "quorate/policy.toml").filter(|path| path.exists());
        let Some(path) = self.policy.clone().or_else(named).or_else(usual) else {
            anyhow::ensure!(self.pack.is_none(), "a pack needs the policy that it was made under: pass --policy FILE");
            return Ok(None);
        };
        let policy = read(&path, POLICY_BYTES_MAX, |bytes| Ok(Policy::parse(&String::from_utf8(bytes)?)?))?;
        let pack = self.pack.as_ref().map(|path| read(path, PACK_BYTES_MAX, |bytes| Ok(Pack::open(bytes, &policy)?))).transpose()?;
        let vouches = pack.as_ref().map(Pack::vouches).transpose().context("reading the vouches of the pack")?.unwrap_or_default();
        let signed = pack.as_ref().and_then(Pack::advisories);
        if signed.is_none() && Advisories::can_be_signed(&policy) {
            eprintln!("note: advisories in a log are not checked: make a pack with `quorate pack`, and pass it with --pack");
        }
        Ok(Some(Advice { policy, advisories: signed.unwrap_or_default(), vouches, pack }))
    }
}

/// Reads one byte more than allowed, so that `parse` refuses a file that is too long.
fn read<T>(path: &Path, bytes_max: usize, parse: impl FnOnce(Vec<u8>) -> anyhow::Result<T>) -> anyhow::Result<T> {
    let reading = || format!("reading `{}`", path.display());
    let mut bytes = Vec::new();
    std::fs::File::open(path).and_then(|file| file.take(bytes_max as u64 + 1).read_to_end(&mut bytes)).with_context(reading)?;
    parse(bytes).with_context(reading)
}
