//! `quorate`: the command for people who use packages, and for those who respond to incidents.
//!
//! `scan` and `diff` are a shell around [`quorate_scan`]. The other commands are a shell around [`quorate_verify`], which
//! recomputes every verdict from signed statements under the user's own policy.
//!
//! [`cli`] lists the [`commands`]. Each of them takes [`input`] and produces [`output`], and some read the [`log`].

mod cli;
mod commands;
mod hint;
mod input;
mod log;
mod output;

use std::io::IsTerminal as _;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::SystemTime;

use anyhow::Context as _;
use quorate_proto::Timestamp;
use quorate_report::text::Paint;
use quorate_verify::assess::Times;
use quorate_verify::file::read_bundle;
use quorate_verify::session::{Found, Session};
use quorate_verify::{Server, Trust, Verifier};

use crate::cli::{Cli, Command};
use crate::commands::affected::export::{self, ListFormat};
use crate::commands::policy::{self, PolicyCommand};
use crate::commands::what_if::{self, Alternatives};
#[cfg(unix)]
use crate::commands::{admission, gate};
use crate::commands::{
    advise, affected, audit, bundle, cache, compare, declare, diff, explain, history, import, incident, init, mirror, monitor, order, pack,
    scan, trust, verify, vouch, watch,
};
use crate::hint::hint;
use crate::input::settings::{self, current_policy, usual_policy};
use crate::input::target::{Target, find_all};
use crate::log::files::LogFiles;
use crate::output::answer::{self, Answer};
use crate::output::exit::Exit;

#[cfg(all(feature = "jemalloc", not(target_env = "msvc")))]
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

/// The allocator of glibc keeps what each thread has once used, which almost doubles the memory of a scan.
#[cfg(not(all(feature = "jemalloc", not(target_env = "msvc"))))]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Windows gives the main thread only 1 MiB, which is too little for an unoptimised scan.
const STACK_BYTES: usize = 16 << 20;

fn main() -> ExitCode {
    match std::thread::Builder::new().name("main".to_owned()).stack_size(STACK_BYTES).spawn(run_and_report) {
        Ok(thread) => thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)),
        Err(_) => run_and_report(),
    }
}

fn run_and_report() -> ExitCode {
    // Fails only if a provider is installed already, which is as good.
    let _ = rustls::crypto::ring::default_provider().install_default();
    if let Some(code) = quorate_manual::intercept(<Cli as clap::CommandFactory>::command) {
        return code;
    }
    let cli = Cli::read();
    let exit = match run(&cli) {
        Ok(answer) => answer.print(),
        Err(error) => {
            answer::report(&error, hint(&error).as_deref());
            Exit::Failed
        }
    };
    exit.into()
}

fn run(cli: &Cli) -> anyhow::Result<Answer> {
    if matches!(cli.command, Command::Scan(_) | Command::Audit(_)) {
        quorate_audit::check_paths(&cli.typed)?;
    }
    // By default the allocator keeps freed memory for seconds, in which a scan unpacks many more archives.
    #[cfg(not(all(feature = "jemalloc", not(target_env = "msvc"))))]
    if matches!(cli.command, Command::Scan(_)) {
        mimalloc::option_set(mimalloc::sys::mi_option_purge_delay, 0);
    }
    let mut runtime = match cli.command {
        // It passes many files on at the same time.
        #[cfg(unix)]
        Command::Gate(_) | Command::Admission(_) => tokio::runtime::Builder::new_multi_thread(),
        Command::Scan(_) => tokio::runtime::Builder::new_multi_thread(),
        _ => tokio::runtime::Builder::new_current_thread(),
    };
    let runtime = runtime.enable_all().build().context("starting the async runtime")?;
    runtime.block_on(dispatch(&Setup { cli, now: Timestamp::from(SystemTime::now()) }))
}

/// Runs the command that was typed.
async fn dispatch(setup: &Setup<'_>) -> anyhow::Result<Answer> {
    let (cli, paint) = (setup.cli, paint());
    let format = cli.format.plain();
    match &cli.command {
        Command::Scan(args) => Box::pin(scan::run(args, &Cli::scan_command(), &cli.typed, paint)).await,
        Command::Init(args) => init::run(args),
        Command::Diff(args) => Box::pin(diff::run(args, cli.format, paint)).await,
        Command::Trust(args) => Box::pin(trust::run(args, format?)).await,
        Command::Cache(args) => cache::run(args, format?),
        Command::Verify(args) => {
            let (format, (trust, found)) = (format?, setup.find(args).await?);
            Ok(verify::answer(&trust, found, format, paint))
        }
        Command::Explain(args) => explain::run(&setup.session()?, &args.targets, format?, paint).await,
        #[cfg(unix)]
        Command::Audit(args) if audit::images::are_asked(args) => setup.audit_images(args, paint).await,
        #[cfg(unix)]
        Command::Admission(args) => admission::serve(setup.trust()?, setup.server().ok(), args).await,
        Command::Audit(args) if args.entries => audit::entries(args),
        Command::Audit(args) if !args.options.against.is_empty() => audit::against(args, cli.format, paint).await,
        Command::Audit(args) => audit::run(&setup.verifier(args)?, args, cli.format, paint).await,
        Command::Bundle(args) => bundle::run(&setup.session()?, args, cli.format, paint).await,
        Command::Pack(args) => pack::run(setup.session()?, args, format?).await,
        #[cfg(unix)]
        Command::Gate(args) => match &args.command {
            None => gate::serve(setup.trust()?, cli.policy.clone().or_else(usual_policy), setup.server().ok(), &args.serve).await,
            Some(gate::Command::Setup(args)) => gate::setup::run(args, paint).await,
            Some(gate::Command::Doctor(args)) => gate::doctor::run(args, format?, paint),
            Some(gate::Command::Run(args)) => gate::run::run(args).await.map(|ended| match ended {}),
        },
        Command::Affected(args) => match ListFormat::named(cli.format) {
            Some(format) => export::run(&setup.session()?, args, format).await,
            None => affected::run(&setup.session()?, args, format?, paint).await,
        },
        Command::History(args) => history::run(&setup.session()?, args, format?, paint).await,
        Command::Advise(args) => advise::run(&setup.session()?, args, format?).await,
        Command::Vouch(args) if !args.results.is_empty() => {
            vouch::from_results(&setup.trust()?, Times { clock: setup.now, as_of: setup.now }, args, format?)
        }
        Command::Vouch(args) => vouch::run(&setup.session()?, args, format?, paint).await,
        Command::Order(args) => order::run(&setup.session()?, args, format?, paint).await,
        Command::Incident(args) => incident::run(&setup.session()?, args, format?, paint).await,
        Command::Watch(args) => watch::run(&setup.session()?, args, format?, paint).await,
        Command::Monitor(args) => monitor::run(&setup.trust()?, &setup.log(args)?, args, format?).await,
        // `--check` must work without a server, so it gets no session.
        Command::Mirror(args) if args.check => mirror::check(&setup.trust()?, args, format?).await,
        Command::Mirror(args) => mirror::run(&setup.session()?, args, format?).await,
        Command::Compare(args) => compare::run(args, cli.format.of_report()?, paint),
        Command::Policy(PolicyCommand::Doctor) => Ok(policy::doctor::run(&setup.trust()?.policy, format?, paint)),
        Command::Policy(PolicyCommand::Check(args)) => {
            let (format, (trust, found)) = (format?, setup.find(args).await?);
            Ok(policy::check::answer(&trust, found, format, paint, setup.times(args).as_of))
        }
        Command::Policy(PolicyCommand::Tlog(args)) => policy::tlog::run(&setup.trust()?, args, format?),
        Command::Policy(PolicyCommand::Key(args)) => policy::key::run(&setup.trust()?, args, format?),
        Command::Policy(PolicyCommand::Init(args)) => {
            policy::init::run(args, cli.server.as_deref(), cli.policy.clone().or_else(usual_policy), format?).await
        }
        Command::Policy(PolicyCommand::Update(args)) => {
            policy::update::run(args, cli.server.as_deref(), cli.policy.clone().or_else(usual_policy), format?).await
        }
        Command::WhatIf(args) => {
            let both = Alternatives::load(args, cli.policy.as_deref(), current_policy().as_deref())?;
            what_if::run(&setup.session_under(both.asking().clone())?, args, &both, format?, paint).await
        }
        Command::Declare(args) => declare::run(args, cli.server.as_deref(), format?).await,
        Command::Import(args) => import::run(args, setup.server()?, format?).await,
    }
}

/// Access to everything that the command line and the environment provide. Each part is read when a command asks for
/// it: `compare` needs no policy, and a bundle no server.
struct Setup<'a> {
    cli: &'a Cli,
    now: Timestamp,
}

impl Setup<'_> {
    fn trust(&self) -> anyhow::Result<Trust> {
        settings::trust(self.cli.policy.as_deref(), usual_policy().as_deref())
    }

    fn server(&self) -> anyhow::Result<Server> {
        settings::server(self.cli.server.as_deref())
    }

    fn session(&self) -> anyhow::Result<Session> {
        // The policy first: who has neither policy nor server has to write a policy first.
        self.session_under(self.trust()?)
    }

    fn session_under(&self, trust: Trust) -> anyhow::Result<Session> {
        let times = Times { clock: self.now, as_of: self.now };
        Ok(Session::new(trust, self.server()?, times))
    }

    /// The source of the verdicts for `audit`.
    fn verifier(&self, args: &audit::Args) -> anyhow::Result<Verifier> {
        let trust = self.trust()?;
        Ok(match &args.pack {
            Some(path) => Verifier::from_pack(trust, path)?,
            None if !args.results.is_empty() => Verifier::from_results(trust, &args.results)?,
            None => Verifier::from_server(trust, self.server()?),
        })
    }

    /// A list needs neither policy nor server, but with them the answer names commits.
    #[cfg(unix)]
    async fn audit_images(&self, args: &audit::Args, paint: Paint) -> anyhow::Result<Answer> {
        if args.options.against.is_empty() {
            audit::images::run(&self.verifier(args)?, args, self.cli.format, paint).await
        } else {
            audit::images::against(self.verifier(args).ok().as_ref(), args, self.cli.format, paint).await
        }
    }

    fn times(&self, args: &verify::Args) -> Times {
        Times { clock: self.now, as_of: args.as_of.map_or(self.now, |moment| moment.until(self.now)) }
    }

    /// The log that `monitor` reads: a mirror if one is named, else the coordinator's.
    fn log(&self, args: &monitor::Args) -> anyhow::Result<LogFiles> {
        Ok(match &args.mirror {
            Some(folder) => LogFiles::mirror(folder)?,
            None => LogFiles::Served(self.server()?),
        })
    }

    /// Assesses what `verify` and `policy check` ask about: from a bundle if one is named, else from the coordinator.
    async fn find(&self, args: &verify::Args) -> anyhow::Result<(Arc<Trust>, Found)> {
        if let Some(path) = &args.bundle {
            let trust = Arc::new(self.trust()?);
            let bundle = read_bundle(path)?;
            let queries = args.targets.iter().map(Target::query).collect::<anyhow::Result<Vec<_>>>()?;
            let package = args.package.as_ref().or_else(|| args.targets.iter().find_map(Target::repository));
            let found = Found::in_bundle(&trust, &bundle, &queries, package, self.times(args));
            return Ok((trust, found));
        }
        let session = self.session()?.at(self.times(args));
        let found = find_all(&session, &args.targets, args.package.as_ref()).await?;
        Ok((session.trust, found))
    }
}

/// Colours for a terminal that shows them, unless the user asked for none (`NO_COLOR`).
fn paint() -> Paint {
    let unwanted = std::env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty());
    let dumb = std::env::var_os("TERM").is_some_and(|term| term == "dumb");
    if std::io::stdout().is_terminal() && !unwanted && !dumb { Paint::Colour } else { Paint::Plain }
}
