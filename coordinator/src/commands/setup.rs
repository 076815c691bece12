//! The command `quorate-coordinator setup`: makes a log and its configuration, prints an invitation, and starts the coordinator.
//!
//! Nothing that exists is changed. The policy begins without operators, for whom the coordinator then waits. It stands in the data
//! folder, because the running coordinator adds those who join.

use std::fs;
use std::net::{SocketAddr, SocketAddrV4};
use std::os::unix::fs::MetadataExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, ensure};
use quorate_manual::say;
use quorate_tally::policy::GateRules;
use quorate_tlog::VerifierKey;

use super::config_file::{CONFIG, DATA, is_there};
use super::invite;
use crate::config::{Config, make_log};
use crate::store::files::{Paths, write_new};

const POLICY: &str = "\
# More than half of the operators must agree. For another threshold, write its number.
version = 6
threshold = \"majority\"
";

const COMPRESSION: &str = "\
# Saves disk space. Remove this key if a plain web server should publish the log's directory.
compress = true
";

/// The options of `setup`.
#[derive(Debug, clap::Args)]
pub struct Arguments {
    /// The coordinator's public URL, such as `https://quorate.example`.
    #[arg(long)]
    address: String,
    /// The permanent name of the transparency log. Default: the URL's host, followed by `/log`.
    #[arg(long)]
    origin: Option<String>,
    /// The address to listen on.
    #[arg(long, default_value = "0.0.0.0:8080")]
    listen: SocketAddr,
    /// The TLS certificate, as PEM. Without it, run the coordinator behind a TLS reverse proxy.
    #[arg(long, value_name = "FILE", requires = "tls_key")]
    tls_certificate: Option<PathBuf>,
    /// The private key of the TLS certificate, as PEM.
    #[arg(long, value_name = "FILE", requires = "tls_certificate")]
    tls_key: Option<PathBuf>,
    /// The address on which nodes connect to the mesh, over TCP and UDP.
    #[arg(long, default_value = "0.0.0.0:4001")]
    mesh_listen: SocketAddrV4,
    /// The configuration file. With a custom path, the data directory is created next to the file.
    #[arg(long, default_value = CONFIG)]
    config: PathBuf,
    /// Do not start the coordinator.
    #[arg(long)]
    no_start: bool,
    /// Do not print an invitation. `quorate-coordinator invite` prints one later.
    #[arg(long)]
    no_invitation: bool,
}

/// Sets up a coordinator, and starts it as a service or in this process.
pub fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let path = std::path::absolute(&arguments.config).context("reading --config")?;
    if is_there(&path)? {
        say!("`{}` is there already, and stays as it is; for another operator, run `quorate-coordinator invite`", path.display());
    } else {
        make(&path, arguments).with_context(|| format!("making `{}`", path.display()))?;
        if !arguments.no_invitation {
            invite::run(&invite::Arguments::usual(path.clone()))?;
        }
    }
    if arguments.no_start { Ok(()) } else { start(&path) }
}

fn start(path: &Path) -> anyhow::Result<()> {
    if path == Path::new(CONFIG) && Path::new("/run/systemd/system").exists() {
        let started = Command::new("systemctl").args(["enable", "--now", "quorate-coordinator.service"]).status();
        ensure!(started.context("starting systemctl")?.success(), "the service failed: `journalctl --unit quorate-coordinator` says why");
        return Ok(());
    }
    say!("the coordinator runs here, until you press Ctrl-C; the next time: quorate-coordinator run --config {}", path.display());
    let mut command = Command::new(std::env::current_exe().context("looking for this program")?);
    command.args(["run", "--config"]).arg(path);
    if rustix::process::geteuid().is_root() {
        let config = Config::load(path).context("loading the configuration")?;
        let owner = fs::metadata(config.data_dir).context("inspecting the data directory")?;
        command.uid(owner.uid()).gid(owner.gid());
    }
    Err(command.exec()).context("starting the coordinator")
}

fn make(path: &Path, arguments: &Arguments) -> anyhow::Result<()> {
    let address = invite::checked(&arguments.address)?;
    let (tls, ip, port) = (tls_section(arguments)?, arguments.mesh_listen.ip(), arguments.mesh_listen.port());
    let folder = path.parent().context("the path has no directory")?;
    let data = if path == Path::new(CONFIG) { PathBuf::from(DATA) } else { folder.join("data") };
    fs::create_dir_all(folder).and_then(|()| fs::create_dir_all(&data)).context("creating the directories")?;
    let host = address.split('/').nth(2).unwrap_or_default();
    let origin = log_in(&data, arguments.origin.as_deref(), &format!("{host}/log"))?;
    // A web server may already publish an existing log.
    let compression = if Paths::new(&data).has_log() { "" } else { COMPRESSION };
    let policy = data.join("policy.toml");
    if !policy.exists() {
        write_new(&policy, &format!("{POLICY}\n{}", GateRules::NEW_SECTION), 0o644).context("writing the policy")?;
    }
    let text = format!(
        "# Written by `quorate-coordinator setup`. `coordinator.example.toml` explains every key. Restart after a change.\n\
         data_dir = {}\nlisten = \"{}\"\naddress = {}\npolicy = {}\n\n[log]\norigin = {}\nkey_file = {}\n{compression}\n\
         [mesh]\nlisten = [\"/ip4/{ip}/udp/{port}/quic-v1\", \"/ip4/{ip}/tcp/{port}\"]\n{tls}",
        quoted(&data.to_string_lossy()),
        arguments.listen,
        quoted(&address),
        quoted(&policy.to_string_lossy()),
        quoted(&origin),
        quoted(&data.join("log.key").to_string_lossy()),
    );
    if tls.is_empty() && address.starts_with("https://") && !arguments.listen.ip().is_loopback() {
        let listen = arguments.listen;
        say!(
            "warning: it serves plain HTTP at {listen}: if the web server with TLS is on this machine, set `listen` to a loopback address"
        );
    }
    write_new(path, &text, 0o644).context("writing the configuration")
}

/// The section `[tls]`, after a check of its files.
fn tls_section(arguments: &Arguments) -> anyhow::Result<String> {
    let (Some(certificate), Some(key)) = (&arguments.tls_certificate, &arguments.tls_key) else { return Ok(String::new()) };
    ensure!(arguments.address.starts_with("https://"), "with a certificate, --address must begin with `https://`");
    quorate_listen::Tls::load(certificate, key)?;
    let written = |path| std::path::absolute(path).map(|path| quoted(&path.to_string_lossy()));
    Ok(format!("\n[tls]\ncertificate_file = {}\nkey_file = {}\n", written(certificate)?, written(key)?))
}

/// The origin of the log in a data folder, which is made if there is none. An existing log keeps its origin.
fn log_in(data: &Path, wanted: Option<&str>, default: &str) -> anyhow::Result<String> {
    let path = Paths::new(data).vkey();
    if !path.exists() {
        let origin = wanted.unwrap_or(default);
        make_log(data, origin)?;
        return Ok(origin.to_owned());
    }
    let reading = || format!("reading the log's public key `{}`", path.display());
    let vkey: VerifierKey = fs::read_to_string(&path).with_context(reading)?.trim_end().parse().with_context(reading)?;
    let origin = vkey.name().to_string();
    ensure!(wanted.is_none_or(|wanted| wanted == origin), "the log in `{}` has the origin `{origin}`: omit --origin", data.display());
    Ok(origin)
}

/// A text as it is written in TOML.
fn quoted(text: &str) -> String {
    toml::Value::from(text).to_string()
}
