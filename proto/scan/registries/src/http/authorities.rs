//! The certificate authorities of a company, which HTTP clients and git trust beside those of the system.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{LazyLock, OnceLock};

use reqwest::Certificate;

/// The variables by which package clients and git are told about authorities.
const VARIABLES: [&str; 6] =
    ["SSL_CERT_FILE", "NODE_EXTRA_CA_CERTS", "PIP_CERT", "REQUESTS_CA_BUNDLE", "CARGO_HTTP_CAINFO", "GIT_SSL_CAINFO"];

/// The system's own files on Debian and on Fedora.
#[cfg(all(unix, not(target_os = "macos")))]
const SYSTEM: [&str; 2] = ["/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt"];
/// The system's own file.
#[cfg(target_os = "macos")]
const SYSTEM: [&str; 1] = ["/etc/ssl/cert.pem"];
/// Windows keeps its authorities in a certificate store, not in a file.
#[cfg(windows)]
const SYSTEM: [&str; 0] = [];

/// The certificates of the configuration, as PEM.
static CONFIGURED: OnceLock<Vec<u8>> = OnceLock::new();

/// The file with all authorities, for git.
static BUNDLE: OnceLock<PathBuf> = OnceLock::new();

/// The text of the files that the environment names, other than the system's. A file without certificates is left out.
static OF_CLIENTS: LazyLock<Vec<u8>> = LazyLock::new(|| {
    let paths: BTreeSet<_> = VARIABLES.iter().filter_map(std::env::var_os).map(PathBuf::from).collect();
    let own = paths.iter().filter(|path| !SYSTEM.iter().any(|system| *path == Path::new(system)));
    own.filter_map(|path| read(path).ok()).flatten().collect()
});

/// Reads a file that must have certificates in PEM format. Other parts, such as keys, are left out.
pub fn read(path: &Path) -> io::Result<Vec<u8>> {
    const END: &str = "-----END CERTIFICATE-----";
    let bytes = fs::read(path)?;
    let text = quorate_lockfile::decode(&bytes).unwrap_or_else(|| String::from_utf8_lossy(&bytes).into_owned());
    let blocks = text.split_inclusive(END).filter_map(|part| part.rfind("-----BEGIN CERTIFICATE-----").map(|at| &part[at..]));
    let pem: Vec<u8> = blocks.flat_map(|block| block.bytes().chain(*b"\n")).collect();
    let is_valid = Certificate::from_pem_bundle(&pem).is_ok_and(|all| !all.is_empty());
    if is_valid { Ok(pem) } else { Err(io::Error::other("it has no certificate in PEM format")) }
}

/// The certificates that the machine's package clients trust beside the system's, as PEM.
pub fn of_clients() -> &'static [u8] {
    &OF_CLIENTS
}

/// Makes all HTTP clients from now on trust the certificates in this PEM text. Only the first call counts.
pub fn trust(pem: &[u8]) {
    let _ = CONFIGURED.set(if Certificate::from_pem_bundle(pem).is_ok() { pem.to_vec() } else { Vec::new() });
}

/// Makes git trust them too. Git takes one file in place of the system's, so `bundle` is written with all of them.
pub fn share_with_git(pem: &[u8], bundle: &Path) -> io::Result<()> {
    if pem.is_empty() && of_clients().is_empty() {
        return Ok(());
    }
    let system = system_pem();
    quorate_durable::replace(bundle, &[&system, pem, of_clients()].join(&b'\n'))?;
    let _ = BUNDLE.set(bundle.to_owned());
    Ok(())
}

#[cfg(unix)]
fn system_pem() -> Vec<u8> {
    SYSTEM.iter().find_map(|path| fs::read(path).ok()).unwrap_or_default()
}

#[cfg(windows)]
fn system_pem() -> Vec<u8> {
    let mut pem = Vec::new();
    for certificate in rustls_native_certs::load_native_certs().certs {
        pem.extend(b"-----BEGIN CERTIFICATE-----\n");
        for line in data_encoding::BASE64.encode(&certificate).as_bytes().chunks(64) {
            pem.extend(line);
            pem.push(b'\n');
        }
        pem.extend(b"-----END CERTIFICATE-----\n");
    }
    pem
}

/// The value of `GIT_SSL_CAINFO`. Debian's git does not read `SSL_CERT_FILE`.
pub fn for_git() -> Option<PathBuf> {
    BUNDLE.get().cloned().or_else(|| ["GIT_SSL_CAINFO", "SSL_CERT_FILE"].iter().find_map(std::env::var_os).map(PathBuf::from))
}

/// The certificates that a new client adds to the system's, as PEM.
pub fn added_pem() -> Vec<u8> {
    [of_clients(), CONFIGURED.get().map_or_default(Vec::as_slice)].concat()
}

/// The same certificates, parsed.
pub(super) fn added() -> Vec<Certificate> {
    Certificate::from_pem_bundle(&added_pem()).unwrap_or_default()
}
