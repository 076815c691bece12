//! Loads the user's policy and offline verdict database (the *pack*), which supply the advisories, approvals and verdicts that a scan uses.

use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::SystemTime;

use anyhow::Context as _;
use quorate_manual::say;
use quorate_proto::Purl;
use quorate_proto::declaration::VerifiedDeclaration;
use quorate_tally::advisories::Advisories;
use quorate_tally::pack::PACK_BYTES_MAX;
use quorate_tally::policy::POLICY_BYTES_MAX;
use quorate_tally::{Pack, Policy};

/// The user's policy, with the signed advisories and signed approvals that the policy trusts.
pub struct Advice {
    /// The policy.
    pub policy: Policy,
    /// The file that the policy was read from, and its text. `None` if the user has no policy.
    pub(crate) policy_file: Option<(PathBuf, String)>,
    /// The signed advisories from the coordinator or the offline verdict database.
    pub advisories: Arc<Advisories>,
    /// The signed approvals from the coordinator or the offline verdict database.
    pub vouches: Vec<Arc<VerifiedDeclaration>>,
    /// The offline verdict database, if the user passed `--pack`.
    pub pack: Option<Pack>,
}

impl Advice {
    /// Returns the advice of a policy alone, without signed advisories or approvals.
    pub(crate) fn of(policy: Policy) -> Self {
        Self { policy, policy_file: None, advisories: Arc::default(), vouches: Vec::new(), pack: None }
    }

    /// Replaces the signed approvals with those in `envelopes` whose signatures verify.
    pub(crate) fn set_vouches(&mut self, envelopes: &[String]) {
        self.vouches =
            envelopes.iter().filter_map(|envelope| VerifiedDeclaration::verify(envelope.as_bytes()).ok()).map(Arc::new).collect();
    }

    /// Reads the policy and the offline verdict database. If the user has no policy file, a policy that trusts no operators is used.
    pub(crate) fn load(policy: Option<&PathBuf>, pack: Option<&PathBuf>, has_coordinator: bool) -> anyhow::Result<Self> {
        // Treat an empty variable as unset, because CI services set variables that have no value to the empty string.
        let named = || std::env::var_os("QUORATE_POLICY").filter(|path| !path.is_empty()).map(PathBuf::from);
        let usual = || Some(quorate_audit::user_folder("XDG_CONFIG_HOME", ".config")?.join("policy.toml")).filter(|path| path.exists());
        let Some(path) = policy.cloned().or_else(named).or_else(usual) else {
            anyhow::ensure!(pack.is_none(), "an offline verdict database needs the policy that it was made under: pass --policy FILE");
            return Ok(Self::of(Policy::without_operators()));
        };
        let (policy, text) = read(&path, POLICY_BYTES_MAX, |bytes| {
            let text = String::from_utf8(bytes)?;
            Ok((Policy::parse(&text)?, text))
        })?;
        let pack = pack.map(|path| read(path, PACK_BYTES_MAX, |bytes| Ok(Pack::open(bytes, &policy)?))).transpose()?;
        let vouches = pack
            .as_ref()
            .map(Pack::vouches)
            .transpose()
            .context("reading the signed approvals in the offline verdict database")?
            .unwrap_or_default();
        let signed = pack.as_ref().and_then(Pack::advisories);
        if signed.is_none() && (pack.is_some() || !has_coordinator) && Advisories::can_be_signed(&policy) {
            say!("note: advisories in a log are not checked: make a pack with `quorate export pack`, and pass it with --pack");
        }
        Ok(Self { policy, policy_file: Some((path, text)), advisories: signed.unwrap_or_default(), vouches, pack })
    }

    /// Returns the repository moves that the user's reviewers have approved, as pairs of a package and its new repository URL.
    pub fn accepted_moves(&self) -> Vec<(Purl, String)> {
        self.policy.accepted_moves(&self.vouches, SystemTime::now().into())
    }
}

/// Reads a file and passes its bytes to `parse`.
///
/// At most `bytes_max + 1` bytes are read. The extra byte lets `parse` detect and reject a file that is too long.
fn read<T>(path: &Path, bytes_max: usize, parse: impl FnOnce(Vec<u8>) -> anyhow::Result<T>) -> anyhow::Result<T> {
    let reading = || format!("reading `{}`", path.display());
    let mut bytes = Vec::new();
    std::fs::File::open(path).and_then(|file| file.take(bytes_max as u64 + 1).read_to_end(&mut bytes)).with_context(reading)?;
    parse(bytes).with_context(reading)
}
