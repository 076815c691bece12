//! `quorate gate admission`: runs the Kubernetes webhook of [`quorate_gate::admission`].

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use quorate_gate::admission::{Admission, PullSecrets, Settings};
use quorate_gate::upstreams::{self, Registry};
use quorate_images::Wanted;
use quorate_images::published::Sources;
use quorate_listen::Tls;
use quorate_lockfile::target::Platform;
use quorate_report::text::word;
use quorate_tally::policy::GateMode;
use quorate_verify::{Server, Trust};
use tokio::net::TcpListener;

use super::{rebuild, start};
use crate::commands::audit::images::architectures;
use crate::output::answer::Answer;
use crate::output::exit::Exit;

/// Where Kubernetes puts the files of a pod's service account.
const SERVICE_ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";

/// `admission`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Where to listen for the API server
    #[arg(long, value_name = "IP:PORT", default_value = "127.0.0.1:8443")]
    listen: SocketAddr,
    /// TLS certificate chain in PEM, reloaded when the file changes
    #[arg(long, value_name = "FILE")]
    tls_certificate: PathBuf,
    /// Private key of the TLS certificate
    #[arg(long, value_name = "FILE")]
    tls_key: PathBuf,
    /// Data directory [default: ~/.cache/quorate/admission]
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Size limit of the stored audits and downloads
    #[arg(long, value_name = "GIB", default_value = "20")]
    cache_gib: u64,
    /// Use this offline verdict database instead of a server
    #[arg(long, value_name = "FILE")]
    pack: Option<PathBuf>,
    /// A registry for images: KIND is pypi, npm, apt or snapshot
    #[arg(long = "registry", value_name = "KIND=URL", value_parser = Registry::for_images)]
    registries: Vec<Registry>,
    /// Query those registries even for names that may be private
    #[arg(long)]
    all_public: bool,
    /// Platforms of the cluster [default: linux/amd64, linux/arm64]
    #[arg(long, value_name = "PLATFORM")]
    platform: Vec<Platform>,
    /// Refuse code outside packages, unless the image was reproduced
    #[arg(long)]
    strict: bool,
    /// Admit everything and only warn, whatever the policy's mode is
    #[arg(long)]
    observe: bool,
    /// Use the pull secrets of the pods in this namespace
    #[arg(long, value_name = "NAMESPACE")]
    pull_secrets_of: Vec<String>,
    /// Location of `token` and `ca.crt` [default: those of the pod]
    #[arg(long, value_name = "DIR", requires = "pull_secrets_of")]
    service_account: Option<PathBuf>,
    /// Your node's data directory, for the rule `unknown = "rebuild"`
    #[arg(long, value_name = "DIR")]
    node: Option<PathBuf>,
}

/// Answers the API server until it is told to end.
pub(crate) async fn serve(trust: Trust, server: Option<Server>, args: &Args) -> anyhow::Result<Answer> {
    let (policy, tls) = (trust.policy.clone(), Tls::load(&args.tls_certificate, &args.tls_key)?);
    let (folder, judge) = start(trust, server, (args.data.as_deref(), "admission"), args.pack.as_deref(), args.node.as_deref())?;
    let settings = Settings {
        sources: Sources { is_all_public: args.all_public, ..upstreams::of_images(&args.registries).await? },
        wanted: Wanted { architectures: architectures(&args.platform), ..Wanted::default() },
        bytes_max: args.cache_gib.saturating_mul(1 << 30),
        is_strict: args.strict,
    };
    let mode = if args.observe { GateMode::Observe } else { policy.gate().mode };
    let admission = Admission::open_in_mode(&folder, settings, &policy, Box::new(judge), rebuild(args.node.clone()), mode);
    let admission = admission.with_context(|| format!("opening the directory `{}`", folder.display()))?;
    if !args.pull_secrets_of.is_empty() {
        admission.use_pull_secrets(pull_secrets(args).context("preparing `--pull-secrets-of`")?);
    }
    let listener = TcpListener::bind(args.listen).await.with_context(|| format!("listening on {}", args.listen))?;
    eprintln!("The webhook is open at https://{}/, in the mode `{}`.", listener.local_addr()?, word(&mode));
    admission.serve(listener, tls, quorate_listen::stop_signal().context("waiting for signals")?).await;
    Ok(Answer { stdout: String::new(), notes: Vec::new(), exit: Exit::Met })
}

/// Finds the API server as all programs in a pod do.
fn pull_secrets(args: &Args) -> anyhow::Result<PullSecrets> {
    let variable = |name| std::env::var(name).with_context(|| format!("outside of a pod, set {name} for the API server"));
    let (host, port) = (variable("KUBERNETES_SERVICE_HOST")?, variable("KUBERNETES_SERVICE_PORT")?);
    let address = if host.contains(':') { format!("https://[{host}]:{port}") } else { format!("https://{host}:{port}") };
    let server = address.parse().with_context(|| format!("`{address}` is not a valid URL of an API server"))?;
    let account = args.service_account.as_deref().unwrap_or(Path::new(SERVICE_ACCOUNT));
    PullSecrets::new(server, account, args.pull_secrets_of.iter().cloned().collect())
}
