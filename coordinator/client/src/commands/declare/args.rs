//! The arguments of `quorate incident declare`.

use std::path::PathBuf;

use quorate_audit::Moment;
use quorate_proto::{Digest, NodeId, PurlPattern};

use crate::input::value::{digest, pattern};

/// `declare`: signs a statement, and submits it unless `--output` is given.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Declare {
    /// Declare a file or packages as compromised
    Advisory(DeclareAdvisory),
    /// Approve one exact difference in a file. `quorate incident vouch` is easier to use
    Vouch(DeclareVouch),
    /// Revoke a node of your operator, or all of them
    Revocation(DeclareRevocation),
    /// Withdraw your own advisory or approval, or an attestation of your operator
    Retraction(DeclareRetraction),
    /// Submit a declaration that was written with --output
    Submit(DeclareSubmit),
    /// Create a key file, and print the public key for use in policies
    Key(DeclareKey),
}

/// Arguments of every command that signs.
#[derive(Debug, clap::Args)]
pub(crate) struct Signing {
    /// Reason to publish, as a single line
    #[arg(long, value_name = "TEXT")]
    pub(crate) reason: String,
    /// Your secret key file, as made by `quorate incident declare key`
    #[arg(long, value_name = "FILE")]
    pub(crate) key: PathBuf,
    /// Write the declaration to this file, and do not submit it
    #[arg(short, long, value_name = "FILE")]
    pub(crate) output: Option<PathBuf>,
}

/// `declare advisory`.
#[derive(Debug, clap::Args)]
#[command(group = clap::ArgGroup::new("about").required(true))]
#[command(
    override_usage = "quorate incident declare advisory [OPTIONS] --id <ID> --reason <TEXT> --key <FILE>\n       <--digest <sha256:…>|--package <PATTERN>>"
)]
pub(crate) struct DeclareAdvisory {
    /// Digest of the compromised file
    #[arg(long, group = "about", value_name = "sha256:…", value_parser = digest)]
    pub(crate) digest: Option<Digest>,
    /// Package URL of compromised packages; `*` matches any text
    #[arg(long, group = "about", value_name = "PATTERN", value_parser = pattern)]
    pub(crate) package: Option<PurlPattern>,
    /// Identifier, such as the number of a public advisory
    #[arg(long)]
    pub(crate) id: String,
    #[command(flatten)]
    pub(crate) signing: Signing,
}

/// `declare vouch`.
#[derive(Debug, clap::Args)]
#[command(
    override_usage = "quorate incident declare vouch [OPTIONS] --digest <sha256:…> --rebuilt <nf1:…|sha256:…> --until <TIME>\n       --id <ID> --reason <TEXT> --key <FILE>"
)]
pub(crate) struct DeclareVouch {
    /// Digest of the published file
    #[arg(long, value_name = "sha256:…", value_parser = digest)]
    pub(crate) digest: Digest,
    /// Digest that rebuilds produce (see `quorate verify --explain`)
    #[arg(long, value_name = "nf1:…|sha256:…")]
    pub(crate) rebuilt: String,
    /// Expiry, such as 2027-01-31, or 90d for 90 days from now
    #[arg(long, value_name = "TIME")]
    pub(crate) until: Moment,
    /// Identifier of the declaration
    #[arg(long)]
    pub(crate) id: String,
    #[command(flatten)]
    pub(crate) signing: Signing,
}

/// `declare revocation`.
#[derive(Debug, clap::Args)]
#[command(group = clap::ArgGroup::new("whose").required(true))]
pub(crate) struct DeclareRevocation {
    /// The node to revoke
    #[arg(long, group = "whose", value_name = "KEY")]
    pub(crate) node: Option<NodeId>,
    /// First entry of the node's journal to revoke
    #[arg(long, value_name = "SEQUENCE", default_value = "0", conflicts_with = "all_nodes")]
    pub(crate) since: u64,
    /// Revoke every entry of every node of the operator
    #[arg(long, group = "whose")]
    pub(crate) all_nodes: bool,
    #[command(flatten)]
    pub(crate) signing: Signing,
}

/// `declare retraction`.
#[derive(Debug, clap::Args)]
#[command(group = clap::ArgGroup::new("what").required(true))]
#[command(
    override_usage = "quorate incident declare retraction [OPTIONS] --reason <TEXT> --key <FILE>\n       <--statement <sha256:…>|--id <ID>>"
)]
pub(crate) struct DeclareRetraction {
    /// Digest of the signed advisory, approval or attestation
    #[arg(long, group = "what", value_name = "sha256:…", value_parser = digest)]
    pub(crate) statement: Option<Digest>,
    /// Withdraw everything that you declared under this identifier
    #[arg(long, group = "what", conflicts_with = "output")]
    pub(crate) id: Option<String>,
    #[command(flatten)]
    pub(crate) signing: Signing,
}

/// `declare submit`.
#[derive(Debug, clap::Args)]
pub(crate) struct DeclareSubmit {
    /// The signed declaration
    #[arg(value_name = "FILE")]
    pub(crate) file: PathBuf,
}

/// `declare key`.
#[derive(Debug, clap::Args)]
pub(crate) struct DeclareKey {
    /// Path of the new key file. It must not exist
    #[arg(value_name = "FILE")]
    pub(crate) file: PathBuf,
}
