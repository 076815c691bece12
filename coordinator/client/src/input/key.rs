//! Key files: `ed25519-seed:` and 64 hex digits, readable by their owner only. `quorate-node` uses the same format for
//! operators' keys.

use std::fs;
use std::io::Write as _;
use std::path::Path;

use anyhow::Context as _;
use quorate_proto::{Digest, SecretKey};

use super::settings::user_folder;

const PREFIX: &str = "ed25519-seed:";

/// What to do if [`own`] finds no key.
pub(crate) const NONE_FOUND: &str =
    "no key was found: pass --key FILE, set QUORATE_KEY, or make one with `quorate incident declare key ~/.config/quorate/person.key`";

/// The key in the named file, else the one in the user's folder.
pub(crate) fn own(named: Option<&Path>) -> anyhow::Result<Option<SecretKey>> {
    let usual = || Some(user_folder("XDG_CONFIG_HOME", ".config")?.join("person.key")).filter(|path| path.exists());
    named.map(Path::to_owned).or_else(usual).map(|path| load(&path)).transpose()
}

/// Reads a key. Refuses a file that other users can read.
pub(crate) fn load(path: &Path) -> anyhow::Result<SecretKey> {
    let reading = || format!("reading the key `{}`", path.display());
    refuse_exposed(path).with_context(reading)?;
    let text = fs::read(path).and_then(quorate_lockfile::decode_file).with_context(reading)?;
    // A digest has the same text form: 32 bytes as 64 hex digits.
    let seed = text.trim().strip_prefix(PREFIX).and_then(|hex| Digest::from_hex(hex).ok());
    let seed = seed.with_context(|| format!("`{}` is not a key file: expected `{PREFIX}` and 64 lower-case hex digits", path.display()))?;
    Ok(SecretKey::from_seed(seed.as_bytes()))
}

/// Creates a key file. An existing file is not overwritten, because a lost key cannot be replaced.
pub(crate) fn generate(path: &Path) -> anyhow::Result<SecretKey> {
    let mut seed = [0; 32];
    getrandom::fill(&mut seed).context("generating a random key")?;
    let mut options = fs::File::options();
    // The mode is set at creation. Changing it later would leave a moment in which others can read the key.
    options.write(true).create_new(true);
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    let written = options.open(path).and_then(|mut file| {
        writeln!(file, "{PREFIX}{}", Digest::from_bytes(seed).to_hex())?;
        file.sync_all()
    });
    written.with_context(|| format!("writing the key `{}`", path.display()))?;
    Ok(SecretKey::from_seed(&seed))
}

#[cfg(unix)]
fn refuse_exposed(path: &Path) -> anyhow::Result<()> {
    use std::os::unix::fs::PermissionsExt as _;
    let mode = fs::metadata(path)?.permissions().mode() & 0o777;
    if mode & 0o077 != 0 {
        anyhow::bail!("other users can read it (mode {mode:03o}): run chmod 600 on it");
    }
    Ok(())
}

#[cfg(not(unix))]
#[expect(clippy::unnecessary_wraps, reason = "the same function can fail on Unix")]
fn refuse_exposed(_: &Path) -> anyhow::Result<()> {
    Ok(())
}
