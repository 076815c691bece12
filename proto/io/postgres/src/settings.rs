//! Where a database is, as a section of a configuration says it.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use rustls::{ClientConfig, RootCertStore};
use serde::{Deserialize, Serialize};
use tokio_postgres::Config;
use tokio_postgres::config::{Host, SslMode};
use tokio_postgres_rustls::MakeRustlsConnect;

/// Time after which a connection to a host that has vanished is closed.
const SILENCE_MAX: Duration = Duration::from_secs(10);

/// The settings of a database. They hold no secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Settings {
    /// Such as `postgresql://quorate@db.example/quorate`. Other machines are reached with TLS, unless it has `?sslmode=disable`.
    pub url: String,
    /// A file with the password.
    pub password_file: Option<PathBuf>,
    /// The authorities of the server's certificate, as PEM. Default: those of the system.
    pub authority_file: Option<PathBuf>,
}

impl Settings {
    /// The paths in the settings, so that relative ones can be resolved.
    pub fn paths(&mut self) -> impl Iterator<Item = &mut PathBuf> {
        self.password_file.iter_mut().chain(&mut self.authority_file)
    }

    pub(crate) fn load(&self) -> Result<(Config, MakeRustlsConnect), String> {
        let mut config = self.parse()?;
        if let Some(path) = &self.password_file {
            let password = std::fs::read_to_string(path).map_err(|error| unreadable("password_file", path, &error))?;
            config.password(password.trim_start_matches('\u{feff}').trim_end_matches(['\r', '\n']));
        }
        config.application_name("quorate").tcp_user_timeout(SILENCE_MAX).keepalives_idle(SILENCE_MAX);
        let mut roots = RootCertStore::empty();
        match &self.authority_file {
            Some(path) => {
                let read = CertificateDer::pem_file_iter(path).and_then(Iterator::collect::<Result<Vec<_>, _>>);
                roots.add_parsable_certificates(read.map_err(|error| unreadable("authority_file", path, &error))?);
                if roots.is_empty() {
                    return Err(unreadable("authority_file", path, &"it has no certificate in PEM format"));
                }
            }
            None if config.get_ssl_mode() == SslMode::Disable => {}
            None => drop(roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs)),
        }
        let tls = ClientConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()));
        let tls = tls.with_safe_default_protocol_versions().map_err(|error| error.to_string())?;
        Ok((config, MakeRustlsConnect::new(tls.with_root_certificates(roots).with_no_client_auth())))
    }

    fn parse(&self) -> Result<Config, String> {
        // With TLS, certificate and name are always verified.
        let url = self.url.replace("sslmode=verify-full", "sslmode=require").replace("sslmode=verify-ca", "sslmode=require");
        // The parser's own error may quote a part of a password.
        let parsed = url.parse::<Config>().ok().filter(|config| !config.get_hosts().is_empty());
        let mut config = parsed.ok_or("`url` must look like `postgresql://USER@HOST:PORT/DATABASE`, and may end in `?sslmode=…`")?;
        if config.get_password().is_some() {
            return Err("`url` has a password: put it into the file that `password_file` names".to_owned());
        }
        // Anybody on the way could talk a client out of TLS that is only preferred.
        if config.get_ssl_mode() == SslMode::Prefer {
            let is_plain = self.authority_file.is_none() && config.get_hosts().iter().all(is_local);
            config.ssl_mode(if is_plain { SslMode::Disable } else { SslMode::Require });
        }
        Ok(config)
    }
}

fn is_local(host: &Host) -> bool {
    match host {
        Host::Tcp(name) => name == "localhost" || name.parse::<IpAddr>().is_ok_and(|address| address.is_loopback()),
        Host::Unix(_) => true,
    }
}

/// User, host, port and database, for messages.
pub(crate) fn place(config: &Config) -> String {
    let name = |host: &Host| match host {
        Host::Tcp(name) => name.clone(),
        Host::Unix(folder) => folder.display().to_string(),
    };
    let hosts: Vec<_> = config.get_hosts().iter().map(name).collect();
    let (user, port) = (config.get_user().unwrap_or_default(), config.get_ports().first().unwrap_or(&5432));
    format!("{user}@{}:{port}/{}", hosts.join(","), config.get_dbname().unwrap_or(user))
}

fn unreadable(key: &str, path: &Path, error: &dyn std::fmt::Display) -> String {
    format!("cannot use `{key}`, which is `{}`: {error}", path.display())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(url: &str) -> Result<SslMode, String> {
        Settings { url: url.to_owned(), password_file: None, authority_file: None }.parse().map(|config| config.get_ssl_mode())
    }

    #[test]
    fn other_machines_are_reached_with_tls_unless_the_address_says_no() {
        for (place, mode) in [
            ("db.example/q", SslMode::Require),
            ("db.example/q?sslmode=prefer", SslMode::Require),
            ("localhost,db.example/q", SslMode::Require),
            ("db.example/q?sslmode=disable", SslMode::Disable),
            ("127.0.0.1/q", SslMode::Disable),
            ("127.0.0.1/q?sslmode=verify-full", SslMode::Require),
        ] {
            assert_eq!(parse(&format!("postgresql://quorate@{place}")), Ok(mode), "{place}");
        }
    }

    #[test]
    fn a_password_in_the_address_is_refused_and_not_repeated() {
        for url in ["postgresql://quorate:hunter2@db.example/q", "host=db.example password=hunter2", "mysql://quorate:hunter2@db.example"] {
            assert!(parse(url).is_err_and(|said| said.contains("`url`") && !said.contains("hunter2")), "{url}");
        }
    }
}
