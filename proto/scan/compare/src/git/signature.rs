//! Reads the signatures of tags and commits, and verifies them with the operator's trusted keys.
//!
//! A signature by an unknown key proves nothing. Its key's fingerprint or ID is still recorded, because whoever reads the rebuild
//! attestation may recognise the key.

mod packet;
mod structure;

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use data_encoding::BASE64;
use quorate_proto::result::{SignatureFormat, SignatureState, SignedObject, SourceSignature};
use tokio::process::Command;

use crate::repository::{GitError, Repository};

/// The keys that the operator trusts to sign tags and commits.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SourceKeys {
    /// The path of a file of trusted SSH keys, in the allowed signers format of `ssh-keygen`.
    pub allowed_signers: Option<PathBuf>,
    /// The path of a keyring of trusted OpenPGP keys, for `gpgv`.
    pub keyring: Option<PathBuf>,
}

const OBJECT_BYTES_MAX: u64 = 1 << 20;
const PGP: &str = "-----BEGIN PGP SIGNATURE-----";
const SSH: &str = "-----BEGIN SSH SIGNATURE-----";
const PGP_MESSAGE: &str = "-----BEGIN PGP MESSAGE-----";
const X509: &str = "-----BEGIN SIGNED MESSAGE-----";

/// A signature and the bytes that it signs.
struct Signed {
    format: SignatureFormat,
    armor: String,
    payload: Vec<u8>,
}

/// Reads and verifies the signature of the tag object `tag`, or else of `commit`.
///
/// Returns `None` if neither has an OpenPGP or SSH signature that identifies its key.
pub(super) async fn of(
    repository: &Repository,
    tag: Option<&str>,
    commit: &str,
    keys: &SourceKeys,
) -> Result<Option<SourceSignature>, GitError> {
    let (ids, kinds): (Vec<_>, Vec<_>) = tag.map(|id| (id, SignedObject::Tag)).into_iter().chain([(commit, SignedObject::Commit)]).unzip();
    let mut signed = repository.objects(&ids, OBJECT_BYTES_MAX).await?.into_iter().zip(kinds).filter_map(|(bytes, object)| {
        let signed = signed_in(&bytes?, object)?;
        Some((key(&signed)?, signed, object))
    });
    let Some((key, signed, object)) = signed.next() else { return Ok(None) };
    let state = match signed.format {
        SignatureFormat::Ssh => ssh_state(&signed, keys.allowed_signers.as_deref()).await,
        SignatureFormat::OpenPgp => openpgp_state(&signed, keys.keyring.as_deref()).await,
    };
    Ok(Some(SourceSignature { object, format: signed.format, key, state }))
}

/// Returns the format of the signature in a raw tag or commit object, and the signing key's fingerprint or ID. Verifies nothing.
pub fn named_key(bytes: &[u8], object: SignedObject) -> Option<(SignatureFormat, String)> {
    let signed = signed_in(bytes, object)?;
    Some((signed.format, key(&signed)?))
}

/// Returns whether a raw tag or commit object has a well-formed OpenPGP, SSH or X.509 signature. The signature is not verified.
pub(super) fn is_signed(bytes: &[u8], object: SignedObject) -> bool {
    // A lossy conversion is enough: names and messages may be in any encoding, but the signature block is ASCII.
    let text = String::from_utf8_lossy(bytes);
    match object {
        SignedObject::Tag => {
            let start = [PGP, PGP_MESSAGE, SSH, X509].iter().filter_map(|begin| text.rfind(&format!("\n{begin}"))).max();
            start.is_some_and(|at| is_well_formed(&text[at + 1..]))
        }
        SignedObject::Commit => {
            let headers = text.split("\n\n").next().unwrap_or_default();
            ["gpgsig ", "gpgsig-sha256 "].iter().any(|name| is_well_formed(&split_header(headers, name).0))
        }
    }
}

fn is_well_formed(armor: &str) -> bool {
    let Some(bytes) = unarmored(armor) else { return false };
    match armor.lines().next().map(str::trim) {
        Some(PGP | PGP_MESSAGE) => packet::is_openpgp_signature(&bytes),
        Some(SSH) => structure::is_ssh_signature(&bytes),
        Some(X509) => structure::is_cms_signature(&bytes),
        _ => false,
    }
}

fn signed_in(bytes: &[u8], object: SignedObject) -> Option<Signed> {
    match object {
        SignedObject::Tag => in_tag(bytes),
        SignedObject::Commit => in_commit(bytes),
    }
}

/// Splits a tag object into its signature, which follows the message, and the signed bytes before it.
fn in_tag(bytes: &[u8]) -> Option<Signed> {
    let text = std::str::from_utf8(bytes).ok()?;
    let at = [PGP, SSH].iter().filter_map(|begin| text.rfind(&format!("\n{begin}"))).max()? + 1;
    signed(text[at..].to_owned(), bytes[..at].to_vec())
}

/// Splits a commit object into its signature, which is the multi-line `gpgsig` header, and the signed bytes, which are all the rest.
fn in_commit(bytes: &[u8]) -> Option<Signed> {
    let end = bytes.windows(2).position(|pair| pair == b"\n\n")? + 1;
    let (armor, rest) = split_header(std::str::from_utf8(&bytes[..end]).ok()?, "gpgsig ");
    signed(armor, [rest.as_bytes(), &bytes[end..]].concat())
}

/// Splits a commit's headers in two: the value of the header that begins with `name`, and all other headers.
fn split_header(header: &str, name: &str) -> (String, String) {
    let (mut armor, mut rest, mut inside) = (String::new(), String::new(), false);
    for line in header.split_inclusive('\n') {
        if let Some(first) = line.strip_prefix(name) {
            inside = true;
            armor.push_str(first);
        } else if let Some(more) = line.strip_prefix(' ').filter(|_| inside) {
            armor.push_str(more);
        } else {
            inside = false;
            rest.push_str(line);
        }
    }
    (armor, rest)
}

fn signed(armor: String, payload: Vec<u8>) -> Option<Signed> {
    let format = match armor.lines().next()?.trim() {
        PGP => SignatureFormat::OpenPgp,
        SSH => SignatureFormat::Ssh,
        _ => return None,
    };
    Some(Signed { format, armor, payload })
}

/// Returns the fingerprint or ID of the key that the signature claims to be made with.
fn key(signed: &Signed) -> Option<String> {
    let bytes = unarmored(&signed.armor)?;
    match signed.format {
        SignatureFormat::OpenPgp => packet::issuer(&bytes),
        SignatureFormat::Ssh => packet::ssh_fingerprint(&bytes),
    }
}

/// Decodes the Base64 body of an ASCII-armored signature, skipping the armor headers and OpenPGP's checksum line.
fn unarmored(armor: &str) -> Option<Vec<u8>> {
    let lines = armor.lines().skip(1).take_while(|line| !line.starts_with("-----END"));
    let body: String = lines.map(str::trim).filter(|line| !line.contains(':') && !line.starts_with('=')).collect();
    BASE64.decode(body.as_bytes()).ok()
}

async fn ssh_state(signed: &Signed, allowed: Option<&Path>) -> SignatureState {
    let Some(Ok(allowed)) = allowed.map(std::path::absolute) else { return SignatureState::UnknownKey };
    let Ok(signature) = file_of(signed.armor.as_bytes()) else { return SignatureState::UnknownKey };
    let find = ["-Y".as_ref(), "find-principals".as_ref(), "-s".as_ref(), signature.path().as_os_str(), "-f".as_ref(), allowed.as_os_str()];
    let Some((true, said)) = run("ssh-keygen", &find, &[]).await else { return SignatureState::UnknownKey };
    let Some(principal) = said.lines().next() else { return SignatureState::UnknownKey };
    let verify = ["-Y".as_ref(), "verify".as_ref(), "-n".as_ref(), "git".as_ref(), "-I".as_ref(), principal.as_ref()];
    let files = ["-s".as_ref(), signature.path().as_os_str(), "-f".as_ref(), allowed.as_os_str()];
    match run("ssh-keygen", &[&verify[..], &files[..]].concat(), &signed.payload).await {
        Some((true, _)) => SignatureState::Verified,
        Some((false, _)) => SignatureState::Bad,
        None => SignatureState::UnknownKey,
    }
}

async fn openpgp_state(signed: &Signed, keyring: Option<&Path>) -> SignatureState {
    let Some(Ok(keyring)) = keyring.map(std::path::absolute) else { return SignatureState::UnknownKey };
    let (Ok(signature), Ok(payload)) = (file_of(signed.armor.as_bytes()), file_of(&signed.payload)) else {
        return SignatureState::UnknownKey;
    };
    let args = ["--status-fd".as_ref(), "1".as_ref(), "--keyring".as_ref(), keyring.as_os_str()];
    let files = [signature.path().as_os_str(), payload.path().as_os_str()];
    let Some((_, said)) = run("gpgv", &[&args[..], &files[..]].concat(), &[]).await else { return SignatureState::UnknownKey };
    let has =
        |word: &str| said.lines().any(|line| line.strip_prefix("[GNUPG:] ").is_some_and(|status| status.split(' ').next() == Some(word)));
    // Require `GOODSIG` too, because `gpgv` prints `VALIDSIG` even for expired and revoked keys.
    match (has("VALIDSIG") && has("GOODSIG"), has("BADSIG") || has("REVKEYSIG")) {
        (true, false) => SignatureState::Verified,
        (_, true) => SignatureState::Bad,
        (false, false) => SignatureState::UnknownKey,
    }
}

fn file_of(bytes: &[u8]) -> std::io::Result<tempfile::NamedTempFile> {
    let mut file = tempfile::NamedTempFile::new()?;
    file.write_all(bytes)?;
    file.flush()?;
    Ok(file)
}

/// Runs a program, and returns whether it succeeded and its standard output. Returns `None` if it cannot be started or times out.
async fn run(program: &str, args: &[&std::ffi::OsStr], input: &[u8]) -> Option<(bool, String)> {
    let input_file = file_of(input).ok()?;
    let mut command = Command::from(quorate_programs::isolated(program).ok()?);
    command.env("HOME", "/nonexistent").env("LC_ALL", "C").args(args);
    command.stdin(Stdio::from(std::fs::File::open(input_file.path()).ok()?)).kill_on_drop(true);
    let output = tokio::time::timeout(std::time::Duration::from_secs(30), command.output()).await.ok()?.ok()?;
    Some((output.status.success(), String::from_utf8_lossy(&output.stdout).into_owned()))
}

#[cfg(test)]
mod tests;
