//! A server's certificate and key, which are read again when their files change.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::SystemTime;

use rustls::ServerConfig;
use rustls::pki_types::pem::{self, PemObject as _};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::TlsAcceptor;

/// The PEM parser would skip the first block of a file that begins with a byte order mark.
fn read_pem(path: &Path) -> Result<String, pem::Error> {
    fs::read(path).and_then(quorate_lockfile::decode_file).map_err(pem::Error::Io)
}

/// The TLS side of a server.
#[derive(Debug)]
pub struct Tls {
    certificate: PathBuf,
    key: PathBuf,
    modified: [Option<SystemTime>; 2],
    config: Arc<ServerConfig>,
}

impl Tls {
    /// Reads a chain of certificates and its key, both PEM.
    pub fn load(certificate: &Path, key: &Path) -> io::Result<Self> {
        let modified = modified([certificate, key]);
        let failed =
            |path: &Path, what, error| io::Error::other(format!("cannot read {what} in PEM format from `{}`: {error}", path.display()));
        let chain = read_pem(certificate).and_then(|text| CertificateDer::pem_slice_iter(text.as_bytes()).collect());
        let chain = chain.map_err(|error| failed(certificate, "certificates", error))?;
        let secret = read_pem(key).and_then(|text| PrivateKeyDer::from_pem_slice(text.as_bytes()));
        let secret = secret.map_err(|error| failed(key, "a key", error))?;
        let builder = ServerConfig::builder_with_provider(Arc::new(rustls::crypto::aws_lc_rs::default_provider()));
        let config = builder.with_safe_default_protocol_versions().and_then(|it| it.with_no_client_auth().with_single_cert(chain, secret));
        let mut config = config.map_err(|error| {
            io::Error::other(format!(
                "`{}` does not begin with a certificate for the key `{}`: {error}",
                certificate.display(),
                key.display()
            ))
        })?;
        config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
        Ok(Self { certificate: certificate.to_owned(), key: key.to_owned(), modified, config: Arc::new(config) })
    }

    /// The acceptor for the next connection. During a renewal the files may not fit each other: then the old ones stay in use.
    pub(crate) fn acceptor(&mut self) -> TlsAcceptor {
        let modified = modified([&self.certificate, &self.key]);
        if modified != self.modified {
            self.modified = modified;
            match Self::load(&self.certificate, &self.key) {
                Ok(renewed) => *self = renewed,
                Err(error) => tracing::warn!(%error, "the TLS files have changed and cannot be used: the old certificate stays in use"),
            }
        }
        Arc::clone(&self.config).into()
    }
}

fn modified(paths: [&Path; 2]) -> [Option<SystemTime>; 2] {
    paths.map(|path| fs::metadata(path).and_then(|file| file.modified()).ok())
}
