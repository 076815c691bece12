//! Makes connections. It reads password and certificates for each one, so that they can change while the program runs.

use std::hash::{BuildHasher as _, RandomState};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock, Mutex, PoisonError};

use deadpool_postgres::{ConfigConnectImpl, Connect};
use futures::future::BoxFuture;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme};
use tokio::task::JoinHandle;
use tokio_postgres::config::SslMode;
use tokio_postgres::types::Type;
use tokio_postgres::{Client, Config};
use tokio_postgres_rustls::MakeRustlsConnect;

use crate::address::Address;

static SYSTEM_ROOTS: LazyLock<Arc<RootCertStore>> = LazyLock::new(|| {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    Arc::new(roots)
});

pub(crate) struct Connector {
    address: Address,
    password_file: Option<PathBuf>,
    /// What the files held when they could last be read. They may be missing for a moment while they are replaced.
    last: Mutex<(Config, MakeRustlsConnect)>,
    /// Whether any connection so far has led to a pooler.
    pub(crate) is_pooled: Arc<AtomicBool>,
}

/// Accepts every certificate of these authorities, whatever its name.
#[derive(Debug)]
struct AnyName {
    roots: Arc<RootCertStore>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl Connector {
    /// Fails if a file cannot be used.
    pub(crate) fn new(address: Address, password_file: Option<PathBuf>) -> Result<Self, String> {
        let last = Mutex::new(load(&address, password_file.as_deref())?);
        Ok(Self { address, password_file, last, is_pooled: Arc::default() })
    }

    /// Connects under a random name. A server that has not seen this name at its own start is behind a pooler.
    async fn open(&self, mut config: Config, tls: MakeRustlsConnect) -> Result<(Client, JoinHandle<()>), tokio_postgres::Error> {
        let (name, lot) = (self.address.config.get_application_name(), format!("quorate-{:x}", RandomState::new().hash_one(())));
        config.application_name(&lot);
        let (client, task) = ConfigConnectImpl { tls }.connect(&config).await?;
        let statement = "select reset_val <> $1, set_config(name, $2, false) from pg_settings where name = 'application_name'";
        let row = client.query_typed_one(statement, &[(&lot, Type::TEXT), (&name, Type::TEXT)]).await?;
        self.is_pooled.fetch_or(row.get(0), Ordering::Relaxed);
        Ok((client, task))
    }
}

impl Connect for Connector {
    fn connect(&self, _: &Config) -> BoxFuture<'_, Result<(Client, JoinHandle<()>), tokio_postgres::Error>> {
        let mut last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        if let Ok(loaded) = load(&self.address, self.password_file.as_deref()) {
            *last = loaded;
        }
        let (config, tls) = last.clone();
        Box::pin(self.open(config, tls))
    }
}

fn load(address: &Address, password_file: Option<&Path>) -> Result<(Config, MakeRustlsConnect), String> {
    let mut config = address.config.clone();
    if let Some(path) = password_file {
        let password = read_text("`password_file`", path)?;
        config.password(password.trim_end_matches('\n'));
    }
    Ok((config, MakeRustlsConnect::new(tls(address)?)))
}

fn tls(address: &Address) -> Result<ClientConfig, String> {
    let (options, provider) = (&address.tls, Arc::new(rustls::crypto::aws_lc_rs::default_provider()));
    let (roots, algorithms) = (roots(address)?, provider.signature_verification_algorithms);
    let builder = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions().map_err(|error| error.to_string())?;
    // The system's authorities give everybody a certificate, so with them the name always counts.
    let builder = if options.takes_any_name && options.authority.is_some() {
        builder.dangerous().with_custom_certificate_verifier(Arc::new(AnyName { roots, algorithms }))
    } else {
        builder.with_root_certificates(roots)
    };
    match (&options.certificate, &options.key) {
        (None, None) => Ok(builder.with_no_client_auth()),
        (Some(certificate), Some(key)) => {
            // The parser's own error may quote a part of the key.
            let secret = PrivateKeyDer::from_pem_slice(read_text("`sslkey`", key)?.as_bytes())
                .map_err(|_| unreadable("`sslkey`", key, &"no key in PEM format can be read"))?;
            builder
                .with_client_auth_cert(certificates("`sslcert`", certificate)?, secret)
                .map_err(|error| unreadable("`sslkey`", key, &error))
        }
        _ => Err("`url` needs both `sslcert` and `sslkey`, or neither".to_owned()),
    }
}

fn roots(address: &Address) -> Result<Arc<RootCertStore>, String> {
    const KEY: &str = "`authority_file` or `sslrootcert`";
    let mut roots = RootCertStore::empty();
    match &address.tls.authority {
        Some(path) => {
            roots.add_parsable_certificates(certificates(KEY, path)?);
            if roots.is_empty() {
                return Err(unreadable(KEY, path, &"it has no certificate in PEM format"));
            }
        }
        None if address.config.get_ssl_mode() == SslMode::Disable => {}
        None => return Ok(Arc::clone(&SYSTEM_ROOTS)),
    }
    Ok(Arc::new(roots))
}

fn certificates(key: &str, path: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    let text = read_text(key, path)?;
    CertificateDer::pem_slice_iter(text.as_bytes()).collect::<Result<_, _>>().map_err(|error| unreadable(key, path, &error))
}

fn read_text(key: &str, path: &Path) -> Result<String, String> {
    std::fs::read(path).and_then(quorate_lockfile::decode_file).map_err(|error| unreadable(key, path, &error))
}

fn unreadable(key: &str, path: &Path, error: &dyn std::fmt::Display) -> String {
    format!("cannot use {key}, which is `{}`: {error}", path.display())
}

impl ServerCertVerifier for AnyName {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _name: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let certificate = ParsedCertificate::try_from(certificate)?;
        rustls::client::verify_server_cert_signed_by_trust_anchor(&certificate, &self.roots, intermediates, now, self.algorithms.all)?;
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls12_signature(message, certificate, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
