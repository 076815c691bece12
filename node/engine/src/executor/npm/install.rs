//! Runs the steps `npm/install`, `pnpm/install`, `yarn/install` and `bun/install` through the recording proxy.
//!
//! No script of a package runs while the proxy can be reached. Plugins that the source configures for pnpm or yarn do.

use std::fs;
use std::path::Path;

use quorate_proto::Digest;
use quorate_proto::result::Phase;
use quorate_registries::npm::default_registry;
use quorate_registries::npm::registry::Registry;
use semver::Version;
use serde_json::json;

use crate::build_dir::{BuildError, Failure, violations};
use crate::ecosystem::{LEFT_OUT_REQUIREMENTS, UNUSED_LOCK, assist};
use crate::executor::npm_lock::{self, Choices, Lock, Pins};
use crate::executor::proxies::npm::{PORT, Scope, TimeMachine, Withheld};
use crate::executor::session::Session;
use crate::executor::subject::OwnRegistry;
use crate::executor::toolchains::node::Client;
use crate::fetch::Inputs;
use crate::proxy::Proxy;
use crate::recipe::{Install, NodeInstall, ToolName, Versions};
use crate::sandbox::Exit;

/// The maximum number of locked versions that pnpm may go without. Each takes another run.
const LACKING_MAX: usize = 4;

/// One installation.
struct Installation<'a> {
    step: &'a NodeInstall,
    client: Client,
    versions: Versions,
    lock: Option<Lock>,
}

pub(in crate::executor) async fn run(session: &mut Session<'_>, step: &Install) -> Result<(), BuildError> {
    let Some((name, step)) = step.of_node() else { return Ok(()) };
    let client = session.tools.node()?.client(name)?;
    let directories: Vec<&Path> = [Some(&step.directory), step.further_lock.as_ref()].into_iter().flatten().map(|it| &**it).collect();
    let lock = npm_lock::read(&session.dir.source(), &directories, name)?;
    let versions = step.versions.unwrap_or(if lock.is_some() { Versions::Lock } else { Versions::Date });
    if let Some(lock) = lock.as_ref().filter(|_| versions == Versions::Date) {
        session.progress.notes.assists.push(assist(UNUSED_LOCK, lock.kind.file(), "the date determines the versions in its place"));
    }
    let installation = Installation { step, client, versions, lock };
    let registry = installation.registry(session).await?;
    fs::write(session.dir.free_tool_path("choices.json")?, json!(registry.choices).to_string())?;
    let proxy = Proxy::start(|recorder| registry.routes(recorder))?;
    let (directory, mut lacking) = (session.inside(&step.directory), Vec::new());
    let finished = loop {
        let finished = session.dir.run(session.online_in(&directory, installation.command(&lacking), proxy.network(PORT))).await?;
        // A registry that fails must not look like one that lacks a version.
        let may_go_on = finished.exit == Exit::Code(1) && violations(&finished).is_empty() && proxy.served().failures.is_empty();
        match installation.lacking_in(&finished.log_tail).filter(|one| may_go_on && !lacking.contains(one)) {
            Some(one) if lacking.len() < LACKING_MAX => lacking.push(one),
            _ => break finished,
        }
    };
    let inputs = Inputs::served(&proxy, session.dir, Phase::Fetch, &finished)?;
    // Publication times do not matter if the installer's own lock file chooses the versions.
    session.add_inputs(if versions == Versions::Lock { Inputs { unfiltered: Vec::new(), ..inputs } } else { inputs });
    let left_out = assist(LEFT_OUT_REQUIREMENTS, &lacking.join(" "), "the lock file has them, and the registry does not");
    session.progress.notes.assists.extend((!lacking.is_empty()).then_some(left_out));
    Ok(())
}

impl Installation<'_> {
    /// Returns the view of the registry that the installer gets.
    async fn registry(&self, session: &Session<'_>) -> Result<TimeMachine, BuildError> {
        let (registry, withheld) = if let OwnRegistry::Npm(registry, withheld) = &session.subject.registry {
            (registry.clone(), withheld.clone())
        } else {
            let configured = session.context.registries.get("npm").map(String::as_str);
            let base = default_registry(configured).await.map_err(|error| BuildError::Registry(error.to_string()))?;
            // The release is not in this registry, so nothing of it can be withheld.
            let name = "release".parse().map_err(|_| Failure::found(Phase::Plan, "`release` is no package name"))?;
            let withheld = Withheld { name, version: Version::new(u64::MAX, 0, 0), digest: Digest::of(b""), others: Vec::new() };
            (Registry::new(session.context.http.clone(), base), withheld)
        };
        let is_foreign = self.versions == Versions::ForeignLock;
        // The publisher of an action sets the date of its commit, so only its lock file can limit the versions.
        let is_of_action = matches!(session.subject.registry, OwnRegistry::None);
        let mut choices = self.lock.as_ref().filter(|_| is_foreign).map_or_else(Choices::new, |lock| lock.choices.clone());
        // The registry hides the release itself, so npm must choose among the earlier ones.
        choices.retain(|required, _| !required.starts_with(&format!("{}@", withheld.name)));
        Ok(TimeMachine {
            registry,
            cutoff: session.cutoff(),
            pins: self.lock.as_ref().map_or_else(Pins::new, |lock| lock.pins.clone()),
            choices,
            scope: if is_foreign || is_of_action { Scope::Pinned } else { Scope::All },
            withheld,
            cache: session.context.cache.clone(),
        })
    }

    /// Returns the command that installs, and runs no script of a package.
    fn command(&self, lacking: &[String]) -> Vec<String> {
        let is_locked = self.versions == Versions::Lock;
        let registry = format!("--registry=http://127.0.0.1:{PORT}/");
        let (script, before, words): (_, _, &[&str]) = match (self.client.name, self.client.major) {
            (ToolName::Pnpm, _) => {
                let frozen = if is_locked { "--frozen-lockfile" } else { "--no-frozen-lockfile" };
                (include_str!("scripts/install-pnpm.sh"), Some(lacking.join(" ")), &["--ignore-scripts", frozen, &registry])
            }
            (ToolName::Yarn, ..=1) => (
                include_str!("scripts/install-yarn-1.sh"),
                None,
                &["--ignore-scripts", "--frozen-lockfile", "--ignore-engines", "--non-interactive", "--no-progress"],
            ),
            (ToolName::Yarn, 2) => (r#"exec "$@""#, None, &["--immutable", "--skip-builds"]),
            (ToolName::Yarn, _) => (r#"exec "$@""#, None, &["--immutable", "--mode=skip-build"]),
            (ToolName::Bun, _) => (
                include_str!("scripts/install-bun.sh"),
                None,
                &["--frozen-lockfile", "--ignore-scripts", "--no-progress", "--network-concurrency=8", &registry],
            ),
            _ => return self.command_of_npm(),
        };
        let mut argv: Vec<String> = ["sh", "-c", script, "sh"].map(str::to_owned).into_iter().chain(before).collect();
        argv.extend(self.client.command.iter().cloned());
        argv.extend(["install"].iter().chain(words).map(|word| (*word).to_owned()));
        if self.client.name == ToolName::Pnpm {
            // With `dedupe-peer-dependents`, pnpm installs the whole workspace in spite of a filter.
            let settings = ["engine-strict=false", "dedupe-peer-dependents=false", "enable-global-virtual-store=false", "runtime=false"];
            argv.extend(settings.map(|setting| format!("--config.{setting}")).into_iter().chain(["--reporter=append-only".to_owned()]));
            argv.extend(self.step.packages.iter().map(|package| format!("--filter={{./{}}}...", self.relative(package).display())));
        }
        argv
    }

    fn command_of_npm(&self) -> Vec<String> {
        let NodeInstall { packages, other_packages, only, omit, .. } = self.step;
        let is_locked = self.versions == Versions::Lock;
        let mut argv: Vec<String> = if only.is_empty() {
            let hidden = self.lock.as_ref().filter(|_| self.versions == Versions::ForeignLock).map_or("", |lock| lock.kind.file());
            let options = json!({
                "locked": is_locked, "without": omit,
                "package": packages.first().map(|package| self.relative(package)), "whole": other_packages,
            });
            ["sh", "-c", include_str!("scripts/install-npm.sh"), "sh", hidden, &options.to_string()].map(str::to_owned).into()
        } else {
            ["sh", "-c", include_str!("scripts/install-only.sh"), "sh"].map(str::to_owned).into()
        };
        argv.extend(self.client.command.iter().cloned());
        let is_clean = is_locked && only.is_empty();
        let words: &[&str] = if is_clean { &["ci"] } else { &["install", "--no-save", "--no-package-lock"] };
        argv.extend(words.iter().chain(&["--ignore-scripts"]).map(|word| (*word).to_owned()));
        // Newer versions of npm reject trees that the publisher's accepted. But a build may need the peers that the lock file has.
        let has_locked_peers = is_clean && self.lock.as_ref().is_some_and(|lock| lock.has_peers);
        argv.extend((!has_locked_peers).then(|| "--legacy-peer-deps".to_owned()));
        argv.extend(only.iter().cloned());
        argv
    }

    fn relative<'p>(&self, package: &'p Path) -> &'p Path {
        package.strip_prefix(&*self.step.directory).unwrap_or(package)
    }

    /// Returns the locked version, as `name@version`, for which pnpm's output says that the registry lacks it.
    fn lacking_in(&self, log: &str) -> Option<String> {
        let lock = self.lock.as_ref().filter(|_| self.client.name == ToolName::Pnpm && log.contains("404"))?;
        // pnpm 12 breaks long lines.
        let log = log.replace([' ', '\n', '│'], "");
        let pinned = lock.pins.iter().flat_map(|(name, versions)| versions.keys().map(move |version| (name, version)));
        let mut named = pinned.filter(|(name, version)| log.contains(&format!("{PORT}/{name}/-/{}-{version}.tgz", name.bare())));
        named.next().map(|(name, version)| format!("{name}@{version}"))
    }
}
