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
mod node;
mod output;

use std::io::IsTerminal as _;
use std::path::PathBuf;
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

use crate::cli::{Cli, Command, ExportCommand, GlobalOptions, IncidentCommand, LogCommand, ResponseCommand};
use crate::commands::affected::export::{self, ListFormat};
#[cfg(unix)]
use crate::commands::gate;
use crate::commands::policy::{self, PolicyCommand};
use crate::commands::verify::Explain;
use crate::commands::what_if::{self, Alternatives};
use crate::commands::{
    advise, affected, audit, bundle, cache, compare, declare, diff, explain, history, import, incident, init, mirror, monitor, order, pack,
    publish, scan, trust, verify, vouch, watch,
};
use crate::hint::hint;
use crate::input::settings::{self, current_policy, usual_policy};
use crate::input::target::{Target, find_all};
use crate::log::files::LogFiles;
use crate::output::answer::{self, Answer};
use crate::output::exit::Exit;
use crate::output::format::{Format, FormatName};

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
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    if let Some(code) = quorate_manual::intercept(cli::program) {
        return code;
    }
    let cli = Cli::read();
    let exit = match run(&cli) {
        Ok(answer) if cli.global.format == FormatName::Human && cli.command.prints_prose() => answer.wrapped().print(),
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
        Command::Gate(_) => tokio::runtime::Builder::new_multi_thread(),
        Command::Scan(_) => tokio::runtime::Builder::new_multi_thread(),
        _ => tokio::runtime::Builder::new_current_thread(),
    };
    let runtime = runtime.enable_all().build().context("starting the async runtime")?;
    runtime.block_on(dispatch(&Setup { global: &cli.global, now: Timestamp::from(SystemTime::now()) }, cli))
}

/// Runs the command that was typed.
async fn dispatch(setup: &Setup<'_>, cli: &Cli) -> anyhow::Result<Answer> {
    let (global, paint) = (setup.global, paint());
    let format = global.format.plain();
    match &cli.command {
        Command::Scan(args) => Box::pin(scan::run(args, &Cli::scan_command(), &cli.typed, paint)).await,
        #[cfg(unix)]
        Command::Audit(args) if audit::images::are_asked(args) => setup.audit_images(args, paint).await,
        Command::Audit(args) if args.entries => audit::entries(args),
        Command::Audit(args) if !args.options.against.is_empty() => audit::against(args, global.format, paint).await,
        Command::Audit(args) => audit::run(&setup.verifier(args)?, args, global.format, paint).await,
        Command::Init(args) => init::run(args),
        Command::Diff(args) => Box::pin(diff::run(args, global.format, paint)).await,
        Command::Compare(args) => compare::run(args, global.format.of_report()?, paint),
        Command::Verify(args) => setup.verify(args, format?, paint).await,
        Command::Trust(args) => match &args.policy_command {
            None => Box::pin(trust::run(args, format?)).await,
            Some(PolicyCommand::Init(args)) => policy::init::run(args, global.server.as_deref(), setup.policy_path(), format?).await,
            Some(PolicyCommand::Update(args)) => policy::update::run(args, global.server.as_deref(), setup.policy_path(), format?).await,
            Some(PolicyCommand::Doctor) => Ok(policy::doctor::run(&setup.trust()?.policy, format?, paint)),
        },
        #[cfg(unix)]
        Command::Gate(args) => match &args.command {
            None => gate::serve(setup.trust()?, setup.policy_path(), setup.server().ok(), &args.serve).await,
            Some(gate::Command::Setup(args)) => gate::setup::run(args, paint).await,
            Some(gate::Command::Doctor(args)) => gate::doctor::run(args, format?, paint),
            Some(gate::Command::Run(args)) => gate::run::run(args).await.map(|ended| match ended {}),
            Some(gate::Command::Admission(args)) => gate::admission::serve(setup.trust()?, setup.server().ok(), args).await,
        },
        Command::Publish(command) => publish::run(command, &cli.typed).map(|replaced| match replaced {}),
        Command::Incident(IncidentCommand::Report(command)) => incident::run(&setup.session()?, command, format?, paint).await,
        Command::Incident(IncidentCommand::Response(command)) => match command.as_ref() {
            ResponseCommand::Affected(args) => match ListFormat::named(global.format) {
                Some(format) => export::run(&setup.session()?, args, format).await,
                None => affected::run(&setup.session()?, args, format?, paint).await,
            },
            ResponseCommand::WhatIf(args) => {
                let both = Alternatives::load(args, global.policy.as_deref(), current_policy().as_deref())?;
                what_if::run(&setup.session_under(both.asking().clone())?, args, &both, format?, paint).await
            }
            ResponseCommand::Order(args) => order::run(&setup.session()?, args, format?, paint).await,
            ResponseCommand::Advise(args) => advise::run(&setup.session()?, args, format?).await,
            ResponseCommand::Vouch(args) if !args.results.is_empty() => {
                vouch::from_results(&setup.trust()?, Times { clock: setup.now, as_of: setup.now }, args, format?)
            }
            ResponseCommand::Vouch(args) => vouch::run(&setup.session()?, args, format?, paint).await,
            ResponseCommand::Declare(args) => declare::run(args, global.server.as_deref(), format?).await,
        },
        Command::Log(command) => match command {
            LogCommand::Watch(args) => watch::run(&setup.session()?, args, format?, paint).await,
            LogCommand::History(args) => history::run(&setup.session()?, args, format?, paint).await,
            LogCommand::Monitor(args) => monitor::run(&setup.trust()?, &setup.log(args)?, args, format?).await,
            // `--check` must work without a server, so it gets no session.
            LogCommand::Mirror(args) if args.check => mirror::check(&setup.trust()?, args, format?).await,
            LogCommand::Mirror(args) => mirror::run(&setup.session()?, args, format?).await,
            LogCommand::Import(args) => import::run(args, setup.server()?, format?).await,
        },
        Command::Export(command) => match command {
            ExportCommand::Bundle(args) => bundle::run(&setup.session()?, args, global.format, paint).await,
            ExportCommand::Pack(args) => pack::run(setup.session()?, args, format?).await,
            ExportCommand::TlogPolicy(args) => policy::tlog::run(&setup.trust()?, args, format?),
            ExportCommand::LogKey(args) => policy::key::run(&setup.trust()?, args, format?),
        },
        Command::Cache(args) => cache::run(args, format?),
    }
}

/// Access to everything that the command line and the environment provide. Each part is read when a command asks for
/// it: `compare` needs no policy, and a bundle no server.
struct Setup<'a> {
    global: &'a GlobalOptions,
    now: Timestamp,
}

impl Setup<'_> {
    fn trust(&self) -> anyhow::Result<Trust> {
        settings::trust(self.global.policy.as_deref(), usual_policy().as_deref())
    }

    fn policy_path(&self) -> Option<PathBuf> {
        self.global.policy.clone().or_else(usual_policy)
    }

    fn server(&self) -> anyhow::Result<Server> {
        settings::server(self.global.server.as_deref())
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
            audit::images::run(&self.verifier(args)?, args, self.global.format, paint).await
        } else {
            audit::images::against(self.verifier(args).ok().as_ref(), args, self.global.format, paint).await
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

    async fn verify(&self, args: &verify::Args, format: Format, paint: Paint) -> anyhow::Result<Answer> {
        if args.explain == Some(Explain::Evidence) {
            anyhow::ensure!(
                args.bundle.is_none() && args.package.is_none() && args.as_of.is_none(),
                "--explain shows a coordinator's current evidence. With --bundle, --package or --as-of, pass --explain=policy"
            );
            return explain::run(&self.session()?, &args.targets, format, paint).await;
        }
        let (trust, found) = self.find(args).await?;
        Ok(match args.explain {
            Some(_) => policy::check::answer(&trust, found, format, paint, self.times(args).as_of),
            None => verify::answer(&trust, found, format, paint),
        })
    }

    /// Assesses what `verify` asks about: from a bundle if one is named, else from the coordinator.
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
