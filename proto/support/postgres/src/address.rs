//! Reads the address of a database, with the options that libpq knows. Opens no file.

use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use percent_encoding::percent_decode_str;
use tokio_postgres::Config;
use tokio_postgres::config::{Host, SslMode, TargetSessionAttrs};

/// Time after which a connection to a host that has vanished is closed.
const SILENCE_MAX: Duration = Duration::from_secs(10);

/// Time limit for getting a connection, and for each of several hosts.
const CONNECT_MAX: Duration = Duration::from_secs(5);
const HOST_MAX: Duration = Duration::from_secs(2);

const MALFORMED: &str = "`url` must look like `postgresql://USER@HOST:PORT/DATABASE`, and may end in options such as `?sslmode=…`";
const HAS_PASSWORD: &str = "`url` has a password: put it into the file that `password_file` names";

/// What `url` says.
#[derive(Clone, Debug)]
pub(crate) struct Address {
    pub(crate) config: Config,
    pub(crate) tls: TlsOptions,
}

/// The options for TLS that the driver does not know.
#[derive(Clone, Debug, Default)]
pub(crate) struct TlsOptions {
    /// `sslmode=verify-ca`: the server's certificate may have any name.
    pub(crate) takes_any_name: bool,
    /// `sslrootcert`.
    pub(crate) authority: Option<PathBuf>,
    /// `sslcert`.
    pub(crate) certificate: Option<PathBuf>,
    /// `sslkey`.
    pub(crate) key: Option<PathBuf>,
}

impl Address {
    /// Reads a URL, or libpq's `KEY=VALUE` words. `authority` comes before `sslrootcert`.
    pub(crate) fn parse(url: &str, authority: Option<PathBuf>) -> Result<Self, String> {
        let mut tls = TlsOptions::default();
        let mut config = match url.split_once('?').filter(|_| url.contains("://")) {
            Some((place, options)) => {
                let options: Vec<_> = options.split('&').filter_map(|option| tls.take(option)).collect();
                format!("{place}?{}", options.join("&")).parse::<Config>().map_err(|_| fault(place, &options))?
            }
            None => url.split(' ').filter_map(|word| tls.take(word)).collect::<Vec<_>>().join(" ").parse().map_err(|_| MALFORMED)?,
        };
        if config.get_hosts().is_empty() {
            return Err(MALFORMED.to_owned());
        }
        if config.get_password().is_some() {
            return Err(HAS_PASSWORD.to_owned());
        }
        if config.get_target_session_attrs() == TargetSessionAttrs::ReadOnly {
            return Err("`url` asks for a read-only server: remove `target_session_attrs`".to_owned());
        }
        tls.authority = authority.or(tls.authority);
        // Anybody on the way could talk a client out of TLS that is only preferred.
        if config.get_ssl_mode() == SslMode::Prefer {
            let is_plain = tls.authority.is_none() && tls.certificate.is_none() && config.get_hosts().iter().all(is_local);
            config.ssl_mode(if is_plain { SslMode::Disable } else { SslMode::Require });
        }
        set_defaults(&mut config);
        Ok(Self { config, tls })
    }

    /// Time limit for getting a connection. It lets every host have its turn.
    pub(crate) fn connect_max(&self) -> Duration {
        let hosts = u32::try_from(self.config.get_hosts().len()).unwrap_or(u32::MAX);
        self.config.get_connect_timeout().map_or(CONNECT_MAX, |each| each.saturating_mul(hosts).max(CONNECT_MAX))
    }

    /// User, hosts, ports and database, for messages.
    pub(crate) fn place(&self) -> String {
        let (user, ports) = (self.config.get_user().unwrap_or_default(), self.config.get_ports());
        let name = |(number, host): (usize, &Host)| {
            let port = ports.get(number).or(ports.first()).unwrap_or(&5432);
            match host {
                Host::Tcp(name) => format!("{name}:{port}"),
                Host::Unix(folder) => format!("{}:{port}", folder.display()),
            }
        };
        let hosts: Vec<_> = self.config.get_hosts().iter().enumerate().map(name).collect();
        format!("{user}@{}/{}", hosts.join(","), self.config.get_dbname().unwrap_or(user))
    }
}

impl TlsOptions {
    /// Notes an option. Returns it in the driver's words, if the driver needs it.
    fn take(&mut self, option: &str) -> Option<String> {
        let path = |value| Some(PathBuf::from(&*percent_decode_str(value).decode_utf8_lossy()));
        match option.split_once('=') {
            Some(("sslmode", mode @ ("verify-ca" | "verify-full"))) => {
                self.takes_any_name = mode == "verify-ca";
                return Some("sslmode=require".to_owned());
            }
            Some(("keepalives_count", count)) => return Some(format!("keepalives_retries={count}")),
            // These ask for what happens anyway.
            Some(
                ("sslmode", "allow")
                | ("sslrootcert", "system")
                | ("sslsni", "1")
                | ("sslcompression", "0")
                | ("gssencmode", "disable" | "prefer")
                | ("client_encoding", "UTF8" | "utf8" | "UTF-8" | "utf-8")
                | ("target_session_attrs", "primary")
                | ("fallback_application_name" | "pgbouncer", _),
            ) => {}
            Some(("sslrootcert", file)) => self.authority = path(file),
            Some(("sslcert", file)) => self.certificate = path(file),
            Some(("sslkey", file)) => self.key = path(file),
            _ => return Some(option.to_owned()),
        }
        None
    }
}

fn set_defaults(config: &mut Config) {
    // After a failover the former primary may still answer.
    config.target_session_attrs(TargetSessionAttrs::ReadWrite);
    if config.get_application_name().is_none() {
        config.application_name("quorate");
    }
    if config.get_tcp_user_timeout().is_none() {
        config.tcp_user_timeout(SILENCE_MAX);
    }
    if config.get_keepalives_idle() == Config::new().get_keepalives_idle() {
        config.keepalives_idle(SILENCE_MAX);
    }
    if config.get_connect_timeout().is_none() && config.get_hosts().len() > 1 {
        config.connect_timeout(HOST_MAX);
    }
}

/// Names the option that the driver refuses, unless it may be a part of a password. The driver's own error may quote one.
fn fault(place: &str, options: &[String]) -> String {
    if options.iter().any(|option| option.starts_with("password=")) {
        return HAS_PASSWORD.to_owned();
    }
    let may_be_secret = place.parse::<Config>().is_err() || options.iter().any(|option| option.contains('@'));
    let refused = options.iter().find(|option| format!("{place}?{option}").parse::<Config>().is_err());
    match refused.and_then(|option| option.split_once('=')).filter(|_| !may_be_secret) {
        Some((key, _)) => format!("the option `{key}` in `url` is not supported, or not with this value: correct or remove it"),
        None => MALFORMED.to_owned(),
    }
}

fn is_local(host: &Host) -> bool {
    match host {
        Host::Tcp(name) => name == "localhost" || name.parse::<IpAddr>().is_ok_and(|address| address.is_loopback()),
        Host::Unix(_) => true,
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn parse(place: &str) -> Result<Address, String> {
        Address::parse(&format!("postgresql://quorate@{place}"), None)
    }

    #[test]
    fn other_machines_are_reached_with_tls_unless_the_address_says_no() {
        for (place, mode) in [
            ("db.example/q", SslMode::Require),
            ("db.example/q?sslmode=prefer", SslMode::Require),
            ("db.example/q?sslmode=allow", SslMode::Require),
            ("localhost,db.example/q", SslMode::Require),
            ("db.example/q?sslmode=disable", SslMode::Disable),
            ("127.0.0.1/q", SslMode::Disable),
            ("127.0.0.1/q?sslmode=verify-full", SslMode::Require),
            ("127.0.0.1/q?sslrootcert=/authority.pem", SslMode::Require),
        ] {
            assert_eq!(parse(place).unwrap().config.get_ssl_mode(), mode, "{place}");
        }
        let words = Address::parse("host=localhost user=quorate sslmode=verify-full options='-c  a=b'", None).unwrap().config;
        assert_eq!((words.get_ssl_mode(), words.get_options()), (SslMode::Require, Some("-c  a=b")));
    }

    #[test]
    fn the_usual_options_of_libpq_are_honoured_and_others_are_named() {
        let options = "sslrootcert=/my%20ca.pem&application_name=mine&connect_timeout=9&keepalives_idle=30&keepalives_count=4\
                       &gssencmode=disable&target_session_attrs=primary&channel_binding=require";
        let address = parse(&format!("a.example,b.example:6432/q?{options}")).unwrap();
        let config = &address.config;
        assert_eq!(address.place(), "quorate@a.example:5432,b.example:6432/q");
        assert_eq!((address.connect_max().as_secs(), config.get_keepalives_idle().as_secs()), (18, 30));
        assert_eq!((config.get_application_name(), config.get_keepalives_retries()), (Some("mine"), Some(4)));
        assert_eq!(address.tls.authority, Some("/my ca.pem".into()));
        for option in
            ["sslcrl=/list", "gssencmode=require", "sslmode=yes", "target_session_attrs=read-only", "target_session_attrs=standby"]
        {
            let (said, key) = (parse(&format!("db.example/q?sslsni=1&{option}")).unwrap_err(), option.split('=').next().unwrap());
            assert!(said.contains(&format!("`{key}`")), "{said}");
        }
    }

    #[test]
    fn a_password_in_the_address_is_refused_and_not_repeated() {
        for url in [
            "postgresql://quorate:hunter2@db.example/q",
            "postgresql://quorate:1?hunter2=x@db.example:port/q",
            "postgresql://quorate@db.example/q?password=a&hunter2=b",
            "host=db.example password=hunter2",
            "mysql://quorate:hunter2@db.example",
        ] {
            assert!(Address::parse(url, None).is_err_and(|said| said.contains("`url`") && !said.contains("hunter2")), "{url}");
        }
    }
}
