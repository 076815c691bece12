//! `quorate-node setup`: makes an operator with a node, lets it join a network, starts it, and shows its first result.
//!
//! Every step leaves alone what is there. So the command can be repeated, and goes on where it stopped. `node.toml` is written last:
//! a node that has one is complete.

mod allowed;
mod choices;
mod files;
mod first;
mod join;
pub(super) mod places;
mod registries;
mod service;

use std::fs;
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{ExitCode, Stdio};
use std::str::FromStr;

use anyhow::{Context as _, bail, ensure};
use quorate_engine::resolve::git::Mirror;
use quorate_manual::say;
use quorate_node::config::{Config, Participation};
use quorate_node::daemon::expiry;
use quorate_node::network::{self, Known};
use quorate_node::queue::IS_PRIVATE;
use quorate_node::{feed, key};
use quorate_projects::settings::ProjectState;
use quorate_proto::invitation::{Invitation, Joined, enrolment};
use quorate_proto::{NodeId, OperatorId, PackageType, Purl};
use quorate_registries::Http;
use quorate_registries::http::authorities;
use quorate_registries::maven::FOLLOW_WARNING;
use quorate_registries::npm::change_feed;
use quorate_scan::settings::sources::Stated;
use quorate_tally::Policy;
use url::Url;

use super::{FAILED, company, operator, print};
use allowed::Allowed;
use choices::{Choices, ask};
use files::Wishes;
use join::JoinError;
use places::{Owner, Places, RootKey};

/// A volunteer's certificates last for a year, because a stolen key of one that has no vote can do little harm.
const VOLUNTEER_DAYS: u32 = 365;

const TOKEN_FILE: &str = "github.token";

#[derive(clap::Args)]
pub(crate) struct Args {
    /// The operator's name in policies: letters, digits, `-`, `_` and `.`
    #[arg(long)]
    name: Option<String>,
    /// The invitation token that `quorate-coordinator invite` printed
    #[arg(long, value_name = "INVITATION")]
    join: Option<String>,
    /// Help the network at this URL as a volunteer, which needs no invitation and has no vote
    #[arg(long, value_name = "URL", conflicts_with = "join", value_parser = coordinator_address)]
    volunteer: Option<String>,
    /// Accept rebuild requests from the signers in the network's policy, also from those who are added later
    #[arg(long)]
    follow_requests: bool,
    /// A package to rebuild whenever it is released, such as `pkg:pypi/click`; can be repeated
    #[arg(long, value_name = "PURL", value_parser = quorate_lockfile::selector::parse_selector)]
    watch: Vec<Purl>,
    /// Registries that the network may ask this node to watch in full [default: none]
    ///
    /// Give `all`, or a list such as `pypi,npm`. With --volunteer, the node allows `pypi,npm,cargo,golang` unless you choose.
    #[arg(long, value_name = "TYPES")]
    allow_registries: Option<Allowed>,
    /// URL of npm's change feed, the database with `_changes` [default: the network's]
    #[arg(long, value_name = "URL")]
    npm_feed: Option<String>,
    /// Mirror for repositories, as PREFIX=TEMPLATE; can be repeated
    ///
    /// Repositories without a mirror are cloned from their git host.
    #[arg(long, value_name = "RULE")]
    git_mirror: Vec<Mirror>,
    /// Certificate authorities of your company, as PEM [default: those of your package clients]
    #[arg(long, value_name = "FILE")]
    authorities: Option<PathBuf>,
    /// Serve `/healthz`, `/readyz` and `/metrics` at this address, such as `127.0.0.1:9100`
    #[arg(long, value_name = "ADDRESS")]
    monitoring: Option<SocketAddr>,
    /// The package to rebuild first, or `none`
    #[arg(long, value_name = "PURL", default_value = "pkg:pypi/iniconfig@2.0.0")]
    first: First,
    /// A single directory for all files [default: the usual folders of this user]
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
    /// Write the files, but do not start the node
    #[arg(long)]
    no_start: bool,
    /// Ask no questions
    #[arg(long, short)]
    yes: bool,
}

/// The package that is rebuilt first.
#[derive(Clone, Debug)]
struct First(Option<Purl>);

impl FromStr for First {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if text == "none" { Ok(Self(None)) } else { text.parse().map(|package| Self(Some(package))).map_err(|error| format!("{error}")) }
    }
}

pub(crate) async fn run(args: Args) -> anyhow::Result<ExitCode> {
    // An error of clap would repeat the secret.
    let invitation = args.join.as_deref().map(parse_invitation).transpose()?;
    let feed = args.npm_feed.as_deref().map(change_feed::parse).transpose()?;
    let places = Places::choose(args.dir.as_deref())?;
    let path = places.config();
    if path.exists() {
        keep(&places, invitation.map(|invitation| invitation.address).or_else(|| args.volunteer.clone()), &args, feed.as_ref())?;
        volunteer_again(&places, &args).await?;
    } else {
        make(&places, &args, invitation).await?;
    }
    let is_ready = examine(&places)?;
    if args.no_start {
        say!("to start the node, run the same command without --no-start, or: quorate-node run --config {}", path.display());
        return Ok(ExitCode::SUCCESS);
    }
    ensure!(is_ready, "this machine cannot rebuild packages yet: install what is missing, and run this command again");
    let config = Config::load(&path).context("loading the configuration")?;
    let foreground = if service::is_running(&config.data_dir) { None } else { service::start(&places)? };
    let first = async {
        // A volunteer casts no vote that could be shown.
        let Some(package) = args.first.0.as_ref().filter(|_| args.volunteer.is_none()) else { return Ok(ExitCode::SUCCESS) };
        Ok(if first::vote(&places, &config, package).await? { ExitCode::SUCCESS } else { ExitCode::from(FAILED) })
    };
    let Some(node) = foreground else { return first.await };
    let mut node = std::pin::pin!(node.end());
    tokio::select! {
        ended = &mut node => return ended,
        // The node does its work without a first vote, too.
        shown = first => if let Err(error) = shown { say!("error: {error:#}") },
    }
    node.await
}

/// Says that a node is there already. Refuses to put it into another network, or to change its registries or its npm feed.
fn keep(places: &Places, coordinator: Option<String>, args: &Args, feed: Option<&Url>) -> anyhow::Result<()> {
    let path = places.config();
    let config = Config::load(&path).context("loading the configuration")?;
    if coordinator.is_some_and(|address| config.coordinator.submit != Some(address)) {
        bail!(
            "`{}` is there already, and not in this network: stop the node, move this file and `policy.toml` away, and run this command \
             again. Keys and results stay. Or pass --dir DIR for a new node",
            path.display()
        );
    }
    if args.follow_requests && !Participation::load(&path)?.follows_requests {
        bail!(
            "`{}` is there already: write `follow_requests = true` into its section `[coordinator]`, and restart the node",
            path.display()
        );
    }
    if let Some(allowed) =
        args.allow_registries.as_ref().filter(|allowed| **allowed != Allowed::of(config.watch.network_registries.clone()))
    {
        bail!("`{}` is there already: write `{}` into its section `[watch]`, and restart the node", path.display(), allowed.setting());
    }
    let stored = config.watch.npm.changes_url.and_then(|text| text.parse::<Url>().ok());
    if let Some(feed) = feed.filter(|feed| stored.as_ref() != Some(*feed)) {
        let setting = files::npm_feed_setting(feed);
        bail!("`{}` is there already: write `{setting}` into its section `[watch.npm]`, and restart the node", path.display());
    }
    say!("`{}` is there already, and stays as it is", path.display());
    Ok(())
}

/// Makes all files of a node.
async fn make(places: &Places, args: &Args, invitation: Option<Invitation>) -> anyhow::Result<()> {
    ensure!(!service::is_running(&places.data), "a node still runs in `{}`: stop it first", places.data.display());
    let stated = Stated::read(ProjectState::WorkingTree)?;
    if let Some(package) = args.watch.iter().find(|package| stated.company.private.covers(package)) {
        bail!("cannot watch {package}, because {IS_PRIVATE}");
    }
    let trusted = match &args.authorities {
        Some(path) => authorities::read(path).with_context(|| format!("reading `{}`", path.display()))?,
        // The service does not have this user's environment.
        None => authorities::of_clients().to_vec(),
    };
    authorities::trust(&trusted);
    let invitation = match (invitation, &args.volunteer) {
        (_, Some(address)) => Some(join::open_invitation(address).await?),
        (None, None) if args.may_ask() => {
            ask("Invitation to a network, or nothing for a node of your own:", |answer| answer.map(parse_invitation).transpose())?
        }
        (given, None) => given,
    };
    let policy_file = places.settings.join("policy.toml");
    invitation.as_ref().map_or(Ok(()), |invitation| refuse_other_policy(&policy_file, invitation))?;
    let Choices { name, allowed, follows_requests, npm_feed, github_token } = Choices::make(places, args, invitation.as_ref(), &stated)?;
    let root = root_key(places, &name)?;
    let joined = match &invitation {
        Some(invitation) => Some(join(invitation, &name, &root).await?),
        None => None,
    };
    places.make_folders()?;
    let node = node_key(places)?;
    certify(places, &root, node, if args.volunteer.is_some() { VOLUNTEER_DAYS } else { operator::CERTIFICATE_DAYS_MAX })?;
    let network = invitation.as_ref().zip(joined.as_ref());
    let operator = root.key.operator_id();
    let policy = match network {
        Some((invitation, joined)) => files::joined_policy(joined, invitation)?,
        None => files::own_policy(&name, operator),
    };
    places.write_missing(&policy_file, policy.as_bytes(), Owner::Caller)?;
    if let Some((invitation, _)) = network {
        learn_network(places, &invitation.address, &policy).await?;
    }
    let authorities = (!trusted.is_empty()).then_some("authorities.pem");
    authorities.map_or(Ok(()), |name| places.write_missing(&places.settings.join(name), &trusted, Owner::Caller))?;
    let registries = registries::to_store(&stated.company.registries, places.service.is_some()).await;
    keep_company(places, &stated)?;
    github_token.as_ref().map_or(Ok(()), |token| places.write_secret(&places.settings.join(TOKEN_FILE), token.as_bytes()))?;
    let wishes = Wishes {
        coordinator: network,
        is_volunteer: args.volunteer.is_some(),
        follows_requests,
        watch: &args.watch,
        allowed,
        npm_feed: npm_feed.as_ref(),
        mirrors: &args.git_mirror.iter().map(with_absolute_directory).collect::<io::Result<Vec<_>>>()?,
        git_hosts: stated.company.git.hosts.clone(),
        git_tokens: stated.tokens.iter().map(ToString::to_string).chain(github_token.map(|_| format!("github.com={TOKEN_FILE}"))).collect(),
        registries: &registries,
        authorities,
        monitoring: args.monitoring,
    };
    let configuration = files::configuration(places, &wishes);
    places.write_missing(&places.config(), configuration.as_bytes(), Owner::Caller)?;
    report_membership(&wishes, &name, operator)?;
    say!("node      {node}, configured by {}", places.config().display());
    say!("root key  {}", root.path.display());
    if wishes.is_volunteer {
        say!("          It identifies you. Keep it safe: you need it once a year, to renew.");
    } else {
        say!("          It votes for you. Move it to a place that stays offline: you need it once a month, to renew.");
    }
    Ok(())
}

fn refuse_other_policy(path: &Path, invitation: &Invitation) -> anyhow::Result<()> {
    if path.exists() {
        let held = fs::read(path).and_then(quorate_lockfile::decode_exact).with_context(|| format!("reading `{}`", path.display()))?;
        ensure!(files::is_of_network(&held, invitation), "`{}` is not of this network: move it away first", path.display());
    }
    Ok(())
}

/// Says what the node takes from the settings files, and stores the part for which `node.toml` has no keys.
fn keep_company(places: &Places, Stated { company, hosts, .. }: &Stated) -> anyhow::Result<()> {
    for host in hosts {
        say!("git host  {host}");
    }
    let registries = company.registries.urls();
    for registry in &registries {
        say!("registry  {registry}");
    }
    if registries.is_empty() && company.private == quorate_lockfile::PrivateScopes::default() {
        return Ok(());
    }
    let path = places.settings.join(company::FILE);
    say!("private   the node never rebuilds the names in {}; add new ones there too", path.display());
    places.write_missing(&path, company.registries_and_names().as_bytes(), Owner::Caller)
}

/// The node may run in any directory, so a mirror in a relative one would not be found.
fn with_absolute_directory(mirror: &Mirror) -> io::Result<Mirror> {
    let mut mirror = mirror.clone();
    if !mirror.template.contains("://") {
        mirror.template = std::path::absolute(&mirror.template)?.to_string_lossy().into_owned();
    }
    Ok(mirror)
}

/// Says which network the node is in, and what that network may ask of it.
fn report_membership(wishes: &Wishes<'_>, name: &str, operator: OperatorId) -> anyhow::Result<()> {
    let allowed = &wishes.allowed;
    if let Some((invitation, _)) = wishes.coordinator {
        say!("joined {} as `{name}`", invitation.address);
        if wishes.is_volunteer {
            say!("you are a volunteer: the node has no vote, and its mismatches call the operators who do. Your results appear at");
            say!("{}/operators. `[limits]` in the configuration keeps it to half of the time and 20 GiB a day", invitation.address);
        }
        say!("{}", allowed.summary());
    } else {
        say!("this node is in no network yet. Whoever wants to count its results adds these lines to a policy:");
        print(&enrolment(name, operator))?;
    }
    if allowed.has(PackageType::Maven) {
        say!("warning: {FOLLOW_WARNING}");
    }
    Ok(())
}

/// Stores the network's watch list, so that `doctor` knows it before the first start.
async fn learn_network(places: &Places, coordinator: &str, policy: &str) -> anyhow::Result<()> {
    let (policy, mut known) = (Policy::parse(policy)?, Known::default());
    // Coordinators of earlier releases have no such list, and the node asks again anyway.
    if let Some(log) = policy.log()
        && known.ask(&Http::new()?, coordinator, log).await.is_ok()
    {
        places.write_missing(&network::path(&places.data), &known.to_file(), Owner::Node)?;
    }
    Ok(())
}

/// Repeats a volunteer's request to join, because the coordinator may have removed it. Otherwise the request changes nothing.
async fn volunteer_again(places: &Places, args: &Args) -> anyhow::Result<()> {
    let Some(address) = &args.volunteer else { return Ok(()) };
    let name = choices::name(places, args, None)?;
    if places.key_file(&name).exists() {
        join(&join::open_invitation(address).await?, &name, &root_key(places, &name)?).await?;
    } else {
        say!("note: if the coordinator has removed this volunteer, put its root key back at {}", places.key_file(&name).display());
    }
    Ok(())
}

/// The operator's root key. Makes it for a new node only: a coordinator must not enrol an operator who has not certified this node.
fn root_key(places: &Places, name: &str) -> anyhow::Result<RootKey> {
    let certificate = places.data.join("certificate.json");
    if !certificate.exists() {
        return places.root_key(name);
    }
    let operator = expiry::certificate(&certificate)?.operator();
    let path = places.key_file(name);
    let expected = || format!("`{}` must be the root key of {operator}, whose node this is: put it there for this step", path.display());
    let key = key::load(&path).with_context(expected)?;
    ensure!(key.operator_id() == operator, expected());
    Ok(RootKey { key, path, is_new: false })
}

async fn join(invitation: &Invitation, name: &str, root: &RootKey) -> anyhow::Result<Joined> {
    let joined = join::join(invitation, name, &root.key).await;
    if matches!(joined, Err(JoinError::Refused(_))) && root.is_new {
        // Nobody has enrolled this key. Another attempt, perhaps with another name, makes a new one.
        fs::remove_file(&root.path).with_context(|| format!("removing `{}`", root.path.display()))?;
    }
    Ok(joined?)
}

/// The node's key. It is made together with its feed.
fn node_key(places: &Places) -> anyhow::Result<NodeId> {
    let path = places.data.join("node.key");
    if !path.exists() {
        let made = places.program()?.args(["key", "init", "--dir"]).arg(&places.data).stdout(Stdio::null()).status();
        ensure!(made.context("starting `key init`")?.success(), "the node's key could not be made");
    }
    let is_begun = !feed::begun(&places.data).context("looking for the node's feed")?.is_empty();
    ensure!(is_begun, "`{}` has no journal: remove it if this node never ran, else restore its data directory", path.display());
    Ok(key::load(&path).context("loading the node's key")?.node_id())
}

fn certify(places: &Places, root: &RootKey, node: NodeId, days: u32) -> anyhow::Result<()> {
    let (certificate, _) = operator::certificate(&root.key, node, days)?;
    places.write_missing(&places.data.join("certificate.json"), &certificate, Owner::Node)
}

/// Runs `doctor` as the user as whom the node will run. Prints what is wrong, and returns whether the node can work.
fn examine(places: &Places) -> anyhow::Result<bool> {
    let examined = places.program()?.args(["doctor", "--config"]).arg(places.config()).output().context("starting `doctor`")?;
    for line in String::from_utf8_lossy(&examined.stdout).lines().filter(|line| !line.starts_with("ok ")) {
        say!("{line}");
    }
    eprint!("{}", String::from_utf8_lossy(&examined.stderr));
    Ok(examined.status.success())
}

/// Checks the address of a coordinator, and removes a slash at its end.
fn coordinator_address(text: &str) -> Result<String, &'static str> {
    let url = text.trim().parse::<Url>().ok().filter(|url| matches!(url.scheme(), "http" | "https") && url.query().is_none());
    let url = url.filter(|url| url.fragment().is_none()).ok_or("expected the URL of a coordinator, such as https://quorate.example")?;
    Ok(url.as_str().trim_end_matches('/').to_owned())
}

/// Parses an invitation. One that comes from `"$(cat FILE)"` may begin with the file's byte order mark.
fn parse_invitation(text: &str) -> anyhow::Result<Invitation> {
    let text = quorate_lockfile::decode_file(text)?;
    quorate_node::stored::refuse_newer_token("quorate", &text).context("reading the invitation")?;
    Ok(text.parse()?)
}
