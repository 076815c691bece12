//! Checks the signature of a suite with `gpgv` and a keyring.

use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::process::Stdio;

use data_encoding::BASE64;
use tempfile::NamedTempFile;
use tokio::process::Command;

/// Begin of an armoured key, which gpgv cannot read.
const ARMOUR: &str = "-----BEGIN PGP PUBLIC KEY BLOCK-----";
const ARMOUR_END: &str = "-----END PGP PUBLIC KEY BLOCK-----";
pub(super) const SIGNED: &str = "-----BEGIN PGP SIGNED MESSAGE-----";
const SIGNATURE: &str = "-----BEGIN PGP SIGNATURE-----";
pub(super) const SIGNATURE_END: &str = "-----END PGP SIGNATURE-----";

/// Reasons why a text is not accepted.
#[derive(Debug, thiserror::Error)]
pub enum SignatureError {
    /// None of the trusted keys signed it.
    #[error("no key in {keyring} signed this file: {said}")]
    Unsigned {
        /// The keys.
        keyring: PathBuf,
        /// The message of gpgv.
        said: String,
    },
    /// The signature is valid, but the text is not UTF-8.
    #[error("the signed text is not UTF-8")]
    NotText,
    /// gpgv could not run.
    #[error("gpgv could not be run; check that it is installed")]
    Host(#[source] io::Error),
}

/// Checks the signature of a file and returns only the text that it covers. Text outside of it may be forged.
///
/// One good signature is enough, because archives sign with their next key long before a keyring has it. gpgv then ends with
/// an error, so its status lines decide.
pub async fn signed_text(path: &Path, keyring: &Path) -> Result<String, SignatureError> {
    let binary = without_armour(keyring).map_err(SignatureError::Host)?;
    let text = NamedTempFile::new().map_err(SignatureError::Host)?;
    let mut command = Command::from(quorate_programs::in_current_directory("gpgv").map_err(SignatureError::Host)?);
    command.arg("--keyring").arg(binary.as_ref().map_or(keyring, NamedTempFile::path));
    command.args(["--status-fd", "1", "--output"]).arg(text.path()).arg(path);
    let output = command.env("LC_ALL", "C").stdin(Stdio::null()).kill_on_drop(true).output().await.map_err(SignatureError::Host)?;
    let is_good = output.status.success()
        || has_good_signature(&String::from_utf8_lossy(&output.stdout))
            && std::fs::read_to_string(path).is_ok_and(|signed| is_one_message(&signed));
    if is_good {
        return String::from_utf8(std::fs::read(text.path()).map_err(SignatureError::Host)?).map_err(|_| SignatureError::NotText);
    }
    let said = String::from_utf8_lossy(&output.stderr).trim().chars().take(300).collect();
    Err(SignatureError::Unsigned { keyring: keyring.to_owned(), said })
}

/// Whether a trusted key signed, and no signature is wrong. Signatures of unknown keys do not count.
fn has_good_signature(status: &str) -> bool {
    let has = |word: &str| status.lines().any(|line| line.strip_prefix("[GNUPG:] ").is_some_and(|line| line.starts_with(word)));
    has("GOODSIG ") && has("VALIDSIG ") && !has("BADSIG ")
}

/// Whether a file is one signed text and nothing else. In a file with two, the good signature may belong to the other one.
fn is_one_message(text: &str) -> bool {
    let marks: Vec<_> = text.lines().map(str::trim_end).filter(|line| line.starts_with("-----")).collect();
    let text = text.trim_end();
    marks == [SIGNED, SIGNATURE, SIGNATURE_END] && text.starts_with(SIGNED) && text.ends_with(SIGNATURE_END)
}

/// A binary copy of an armoured keyring; `None` if it is binary already.
fn without_armour(keyring: &Path) -> io::Result<Option<NamedTempFile>> {
    // gpgv reports a missing keyring in its own words.
    let Some(text) = std::fs::read(keyring).ok().and_then(|bytes| String::from_utf8(bytes).ok()) else { return Ok(None) };
    if !text.contains(ARMOUR) {
        return Ok(None);
    }
    let mut file = NamedTempFile::new()?;
    for block in text.split(ARMOUR).skip(1) {
        let block = block.split(ARMOUR_END).next().unwrap_or_default();
        // Headers end at an empty line. The last line, with an equals sign before it, is a checksum.
        let lines = block.lines().map(str::trim).skip(1).skip_while(|line| line.contains(": ") || line.is_empty());
        let body: String = lines.take_while(|line| !line.starts_with('=')).collect();
        file.write_all(&BASE64.decode(body.as_bytes()).map_err(io::Error::other)?)?;
    }
    Ok(Some(file))
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn one_good_signature_beside_an_unknown_one_is_enough() {
        let good = "[GNUPG:] NEWSIG\n[GNUPG:] GOODSIG 01 demo\n[GNUPG:] VALIDSIG 01 2026\n";
        let unknown = "[GNUPG:] NEWSIG\n[GNUPG:] ERRSIG 02 22 8 01 0 9\n[GNUPG:] NO_PUBKEY 02\n";
        assert!(has_good_signature(&format!("{good}{unknown}")) && has_good_signature(&format!("{unknown}{good}")));
        for status in [unknown, "", &format!("{good}[GNUPG:] BADSIG 03 demo\n"), "gpgv: GOODSIG 01\n", "[GNUPG:] EXPKEYSIG 01 x\n"] {
            assert!(!has_good_signature(status), "{status}");
        }
    }

    #[test]
    fn a_second_message_in_a_file_is_refused() {
        let message = format!("{SIGNED}\nHash: SHA512\n\nSuite: x\n- -----\n{SIGNATURE}\n\nab\n{SIGNATURE_END}\n");
        assert!(is_one_message(&message));
        for wrong in [message.repeat(2), format!("Suite: y\n{message}"), format!("{message}Suite: y\n"), String::new()] {
            assert!(!is_one_message(&wrong), "{wrong}");
        }
    }

    #[test]
    fn an_armoured_keyring_is_read() {
        let file = NamedTempFile::new().unwrap();
        let block = format!("{ARMOUR}\nComment: x\n\na2V5\ncw==\n=AbCd\n{ARMOUR_END}\n");
        std::fs::write(file.path(), block.replace("cw==\n", "") + &block.replace("Comment: x\n", "").replace("a2V5\ncw==", "a2V5cw=="))
            .unwrap();
        assert_eq!(std::fs::read(without_armour(file.path()).unwrap().unwrap().path()).unwrap(), b"keykeys");
        std::fs::write(file.path(), b"\x99\x01binary").unwrap();
        assert!(without_armour(file.path()).unwrap().is_none());
    }
}
