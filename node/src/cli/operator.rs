//! `quorate-node operator`: makes an operator's root key, which stays offline, and certifies nodes with it.

use std::fs;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, SystemTime};

use anyhow::Context as _;
use quorate_durable::{Access, Draft, Flush};
use quorate_manual::{say, wrap};
use quorate_node::config::{Config, NodeConfig};
use quorate_node::daemon::expiry;
use quorate_node::key;
use quorate_proto::certificate::{NodeCertificate, VerifiedCertificate};
use quorate_proto::invitation::is_plain_name;
use quorate_proto::{NodeId, OperatorId, SecretKey, Timestamp};
use serde_json::{Value, json};

use super::Format;
use super::setup::places::Places;

/// Longest validity of a certificate, in days.
pub(super) const CERTIFICATE_DAYS_MAX: u32 = 30;

/// Longest time for which certificates are prepared, in days.
const PREPARED_DAYS_MAX: i64 = 366;

/// Certificates start this long before now, because a peer's clock may be behind.
const BACKDATED: Duration = Duration::from_mins(5);

const DAY: Duration = Duration::from_hours(24);

#[derive(clap::Subcommand)]
pub(crate) enum Command {
    /// Create an operator's root key, and print the lines that add the operator to a policy
    Init(Init),
    /// Certify a node, so that its attestations count for the operator
    Certify(Certify),
    /// Renew the certificate of a configured node; the node may be running
    Renew(Renew),
}

#[derive(clap::Args)]
pub(crate) struct Init {
    /// Directory for the key file `operator.key`; created if missing
    #[arg(long)]
    dir: PathBuf,
    /// The operator's name in policies
    #[arg(long)]
    name: String,
    /// Output format
    #[arg(long, value_enum, default_value = "human")]
    format: Format,
}

#[derive(clap::Args)]
#[command(
    group(clap::ArgGroup::new("whom").required(true).args(["node", "node_key"])),
    override_usage = "quorate-node operator certify [OPTIONS] --root <FILE> --out <FILE>\n       <--node <ID>|--node-key <FILE>>"
)]
pub(crate) struct Certify {
    /// The operator's root key file
    #[arg(long, value_name = "FILE")]
    root: PathBuf,
    /// The node's id: `ed25519:` and 64 hex digits
    #[arg(long, value_name = "ID")]
    node: Option<NodeId>,
    /// The node's key file, instead of its id
    #[arg(long, value_name = "FILE")]
    node_key: Option<PathBuf>,
    /// Days of validity, at most 366; more than 30 days give a series of certificates
    #[arg(long, default_value_t = CERTIFICATE_DAYS_MAX, value_parser = clap::value_parser!(u32).range(1..=PREPARED_DAYS_MAX))]
    days: u32,
    /// File for the certificate; an existing file is replaced
    #[arg(long, value_name = "FILE")]
    out: PathBuf,
    /// Output format
    #[arg(long, value_enum, default_value = "human")]
    format: Format,
}

#[derive(clap::Args)]
pub(crate) struct Renew {
    /// The operator's root key file [default: the one in `~/quorate-operator`]
    #[arg(long, value_name = "FILE")]
    root: Option<PathBuf>,
    #[command(flatten)]
    node: super::data_dir::DataDir,
    /// Days of validity, at most 366; more than 30 give a series of certificates [default: 30]
    #[arg(long, conflicts_with = "check", value_parser = clap::value_parser!(u32).range(1..=PREPARED_DAYS_MAX))]
    days: Option<u32>,
    /// Only print when the certificate expires; exit with 1 if it expires within two weeks
    #[arg(long)]
    check: bool,
    /// Output format
    #[arg(long, value_enum, default_value = "human")]
    format: Format,
}

pub(crate) fn run(command: Command) -> anyhow::Result<ExitCode> {
    match command {
        Command::Init(args) => init(&args),
        Command::Certify(args) => certify(&args),
        Command::Renew(args) => renew(&args),
    }
}

fn init(args: &Init) -> anyhow::Result<ExitCode> {
    anyhow::ensure!(is_plain_name(&args.name), "name `{}`: expected letters, digits, `-`, `_` and `.`", args.name);
    fs::create_dir_all(&args.dir).with_context(|| format!("making `{}`", args.dir.display()))?;
    let path = args.dir.join("operator.key");
    let operator = key::generate(&path).context("making the root key")?.operator_id();
    let mut out = io::stdout().lock();
    match args.format {
        Format::Human => {
            say!("Wrote the root key of {operator} to `{}`. Anyone who has this key can vote as you.", path.display());
            say!("If you run nodes, keep the key offline. If you publish with `attest sign`, store it as a secret in your CI.");
            say!("Add these lines to a policy:");
            writeln!(out, "[[operator]]\nname = \"{}\"\nkey = \"{operator}\"", args.name)?;
        }
        Format::Json => {
            let view = json!({ "schema": "quorate-operator/v1", "operator": operator, "name": args.name, "key": path });
            writeln!(out, "{view}")?;
        }
    }
    Ok(ExitCode::SUCCESS)
}

fn certify(args: &Certify) -> anyhow::Result<ExitCode> {
    let root = key::load(&args.root).context("loading the root key")?;
    let node = match (args.node, &args.node_key) {
        (Some(node), _) => node,
        (None, Some(path)) => key::load(path).context("loading the node's key")?.node_id(),
        (None, None) => anyhow::bail!("no node is given: pass --node or --node-key"),
    };
    issue(&root, node, args.days, &args.out, args.format)
}

/// Certifies a node, writes the certificate and says so.
fn issue(root: &SecretKey, node: NodeId, days: u32, path: &Path, format: Format) -> anyhow::Result<ExitCode> {
    let operator = root.operator_id();
    let (certificate, not_after) = certificate(root, node, days)?;
    if let Some(held) = path.is_file().then(|| std::fs::read(path).ok()).flatten() {
        expiry::refuse_newer(&held).with_context(|| format!("`{}` is not replaced", path.display()))?;
    }
    write(path, &certificate).with_context(|| format!("writing `{}`", path.display()))?;
    let mut out = io::stdout().lock();
    match format {
        Format::Human => writeln!(out, "{}", wrap::for_stdout(&format!("{node} certified by {operator} until {}", not_after.to_minute())))?,
        Format::Json => writeln!(out, "{}", view(operator, node, not_after, path))?,
    }
    Ok(ExitCode::SUCCESS)
}

fn view(operator: OperatorId, node: NodeId, not_after: Timestamp, path: &Path) -> Value {
    json!({ "schema": "quorate-certificate/v1", "operator": operator, "node": node, "notAfter": not_after, "certificate": path })
}

fn renew(args: &Renew) -> anyhow::Result<ExitCode> {
    let config = args.node.config()?;
    let NodeConfig { certificate: path, key: key_file, .. } = Config::load(&config).context("loading the configuration")?.node;
    let held = expiry::certificate(&path)?;
    if args.check {
        // Only root can write there.
        let command = if config.starts_with("/etc") { "sudo quorate-node operator renew" } else { "quorate-node operator renew" };
        return check(&held, &path, args.format, command);
    }
    // The node may have a new key since it was last certified.
    let node = key::load(&key_file).context("loading the node's key")?.node_id();
    let root = match &args.root {
        Some(file) => key::load(file).context("loading the root key")?,
        None => Places::root_key_of(held.operator(), &config)?.with_context(|| {
            let out = path.display();
            format!(
                "no root key of {} is here: pass --root FILE, or take the certificate from the machine that has the key: \
                 quorate-node operator certify --root FILE --node {node} --out {out}",
                held.operator()
            )
        })?,
    };
    // The node refuses a certificate of another operator while it runs.
    anyhow::ensure!(root.operator_id() == held.operator(), "the root key is not that of {}, whose node this is", held.operator());
    let is_shortened = held.node() == node && held.not_after() > Timestamp::from(SystemTime::now()).plus(DAY * CERTIFICATE_DAYS_MAX);
    anyhow::ensure!(
        args.days.is_some() || !is_shortened,
        "certificates are prepared until {}: pass --days to replace them",
        held.not_after().to_minute()
    );
    issue(&root, node, args.days.unwrap_or(CERTIFICATE_DAYS_MAX), &path, args.format)
}

/// Says when a certificate ends, and by which command it is renewed.
fn check(held: &VerifiedCertificate, path: &Path, format: Format, command: &str) -> anyhow::Result<ExitCode> {
    let soon = expiry::soon(held.not_after(), SystemTime::now().into());
    let mut out = io::stdout().lock();
    match (format, &soon) {
        (Format::Json, _) => writeln!(out, "{}", view(held.operator(), held.node(), held.not_after(), path))?,
        (Format::Human, None) => writeln!(out, "the certificate ends at {}", held.not_after().to_minute())?,
        (Format::Human, Some(soon)) => writeln!(out, "the certificate {soon}: run `{command}`")?,
    }
    Ok(if soon.is_some() { ExitCode::from(1) } else { ExitCode::SUCCESS })
}

/// Certifies a node from now on. Returns the file, and the last second.
pub(super) fn certificate(root: &SecretKey, node: NodeId, days: u32) -> anyhow::Result<(Vec<u8>, Timestamp)> {
    let not_before = Timestamp::from(SystemTime::now().checked_sub(BACKDATED).context("the clock is before 1970")?).whole_seconds();
    let not_after = not_before.plus(DAY * days);
    Ok((expiry::sign_series(&NodeCertificate { operator: root.operator_id(), node, not_before, not_after }, root), not_after))
}

/// Writes a new file and renames it over the old one, so that a running node reads either the old or the new certificate. Keeps
/// mode and owner, because the node may run as another user.
fn write(path: &Path, bytes: &[u8]) -> io::Result<()> {
    Draft::named(&path.with_extension("new"), Access::Umask)?.inherit(path)?.write(bytes)?.replace(path, Flush::Content)
}
