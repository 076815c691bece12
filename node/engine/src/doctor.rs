//! Finds out whether this machine can rebuild packages, and which command installs what is missing.
//!
//! Runs every needed program. An installed bubblewrap that may not make namespaces is useless, and only a run shows it.
//! In a container, [`confined`] then finds out which options are missing.
//! Install commands are known only for machines with apt. Nothing is installed or changed here.

use std::fmt::Write;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::Serialize;

use self::ban::Ban;
use self::confined::{Engine, Step};
use crate::proxy::describe;
use crate::sandbox::{self, Finished, Limits, Network, Sandbox, SandboxError};

mod ban;
mod confined;

/// The version of the JSON from [`render_json`].
const SCHEMA: &str = "quorate-doctor/v1";
/// Time limit for the test run. It normally takes milliseconds; this is for an overloaded machine.
const TRIAL: Duration = Duration::from_secs(20);

/// The things to check.
#[derive(Clone, Debug)]
pub struct DoctorConfig {
    /// Settings of the sandbox.
    pub sandbox: sandbox::Config,
    /// The Python interpreter for builds.
    pub python: PathBuf,
}

impl Default for DoctorConfig {
    fn default() -> Self {
        Self { sandbox: sandbox::Config::default(), python: "python3".into() }
    }
}

/// Whether rebuilding needs something.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Weight {
    /// No package can be rebuilt without it.
    Required,
    /// Some packages can be rebuilt without it.
    Optional,
}

/// One needed program, and whether it works.
#[derive(Clone, Debug)]
pub struct Finding {
    /// The name of the program.
    pub need: &'static str,
    /// Whether rebuilding needs it.
    pub weight: Weight,
    /// The working program, such as its version, or else the problem.
    pub found: Result<String, String>,
    /// The command that solves the problem. `None` if there is no problem, or no known command.
    pub install: Option<String>,
    /// Its purpose.
    pub why: &'static str,
}

/// Whether every required program works.
pub fn is_ready(findings: &[Finding]) -> bool {
    findings.iter().all(|finding| finding.found.is_ok() || finding.weight == Weight::Optional)
}

/// Runs every needed program. Blocks for about a tenth of a second, and may be called from async code.
pub fn examine(config: &DoctorConfig) -> Vec<Finding> {
    let python = config.python.as_path();
    let mut findings = vec![
        bubblewrap(&config.sandbox),
        git(),
        tool("python3", python, &["--version"], "python3", "builds wheels and source distributions"),
        // Debian puts `ensurepip` into a package of its own. Without it, `venv` makes environments that do not work.
        tool(
            "python3 venv",
            python,
            &["-c", "import venv, ensurepip; print(ensurepip.version())"],
            "python3-venv",
            "gives each build an environment of its own",
        ),
        tool("pip", python, &["-m", "pip", "--version"], "python3-pip", "installs build requirements"),
        tool("gpgv", Path::new("gpgv"), &["--version"], "gpgv", "checks signatures of Debian indexes and sources"),
        ecosystem("npm", "rebuilds npm packages, and names their registry"),
        ecosystem("cargo", "rebuilds crates, and names their registry"),
        mmdebstrap(),
    ];
    if !rustix::process::geteuid().is_root() {
        findings.push(user_ranges());
    }
    findings
}

/// Formats the findings for people, with the install commands at the end.
pub fn render_human(findings: &[Finding]) -> String {
    render_for("rebuild packages", findings)
}

/// The same for a machine with another task.
pub fn render_for(task: &str, findings: &[Finding]) -> String {
    let mut text = String::new();
    for finding in findings {
        // Writing to a string cannot fail.
        let _ = match &finding.found {
            Ok(found) => writeln!(text, "ok       {:<13} {found}", finding.need),
            Err(wrong) => {
                let mark = if finding.weight == Weight::Required { "missing" } else { "warning" };
                writeln!(text, "{mark}  {:<13} {wrong}\n         {:<13} {}", finding.need, "", finding.why)
            }
        };
    }
    let mut commands: Vec<&str> = findings.iter().filter_map(|finding| finding.install.as_deref()).collect();
    commands.dedup();
    let _ = match (is_ready(findings), commands.is_empty()) {
        (true, true) => writeln!(text, "this machine can {task}"),
        (true, false) => writeln!(text, "this machine can {task}; for what is missing, run:"),
        (false, true) => writeln!(text, "this machine cannot {task} yet: see the problems above"),
        (false, false) => writeln!(text, "this machine cannot {task} yet; run:"),
    };
    for command in commands {
        let _ = writeln!(text, "  {command}");
    }
    text
}

/// Formats the findings as JSON.
pub fn render_json(findings: &[Finding]) -> String {
    #[derive(Serialize)]
    struct View<'a> {
        need: &'a str,
        ok: bool,
        optional: bool,
        found: &'a str,
        install: Option<&'a str>,
        why: &'a str,
    }
    let view = |finding: &Finding| {
        serde_json::json!(View {
            need: finding.need,
            ok: finding.found.is_ok(),
            optional: finding.weight == Weight::Optional,
            found: finding.found.as_ref().unwrap_or_else(|wrong| wrong),
            install: finding.install.as_deref(),
            why: finding.why,
        })
    };
    let findings_json: Vec<_> = findings.iter().map(view).collect();
    serde_json::json!({ "schema": SCHEMA, "ready": is_ready(findings), "findings": findings_json }).to_string()
}

fn tool(need: &'static str, program: &Path, args: &[&str], package: &str, why: &'static str) -> Finding {
    let found = match quorate_programs::command(program).and_then(|mut tool| tool.args(args).env("RUST_BACKTRACE", "0").output()) {
        Ok(output) if output.status.success() => Ok(first_line(&output.stdout)),
        Ok(output) => Err(format!("{} failed: {}", program.display(), last_line(&output.stderr))),
        Err(error) => Err(format!("{}: {error}", program.display())),
    };
    let install = if found.is_err() { install(package) } else { None };
    Finding { need, weight: Weight::Required, found, install, why }
}

/// A package client without which one ecosystem is not rebuilt.
fn ecosystem(client: &'static str, why: &'static str) -> Finding {
    Finding { weight: Weight::Optional, ..tool(client, Path::new(client), &["--version"], client, why) }
}

/// Runs git, which even an account needs.
pub fn git() -> Finding {
    tool("git", Path::new("git"), &["--version"], "git", "fetches sources by tag and commit")
}

/// Runs a trivial command in the sandbox.
pub fn bubblewrap(config: &sandbox::Config) -> Finding {
    let (found, install) = match try_sandbox(config) {
        Ok(run) if run.is_clean_success() => (Ok(format!("runs; in force: {}", run.limits_in_force.join(" "))), None),
        Ok(run) => (Err(format!("a trivial command ended with {:?}, violations {:?}", run.exit, run.violations)), None),
        Err(SandboxError::NoBubblewrap) => (Err("bwrap is not in PATH".into()), install("bubblewrap")),
        Err(error @ SandboxError::Setup { .. }) => {
            let bwrap = config.bwrap.as_deref().unwrap_or(Path::new("bwrap"));
            let (wrong, install) = refusal(&confined::forbidden(bwrap), &error);
            (Err(wrong), install)
        }
        Err(error) => (Err(describe(&error)), None),
    };
    Finding { need: "bubblewrap", weight: Weight::Required, found, install, why: "runs builds with a read-only system and no network" }
}

/// Says why the machine or the container refuses the sandbox, and what to do.
fn refusal(forbidden: &[Step], error: &SandboxError) -> (String, Option<String>) {
    let ban = if let [] | [Step::Namespace | Step::Mount, ..] = forbidden { Ban::of_this_machine() } else { None };
    let problems: Vec<&str> = forbidden.iter().map(|step| step.problem()).collect();
    let problem = if problems.is_empty() { error.to_string() } else { problems.join("; ") };
    (problem, remedy(forbidden, ban, Engine::of_this_process()))
}

/// The commands that allow the sandbox. A container cannot lift a ban itself, and may need options besides.
fn remedy(forbidden: &[Step], ban: Option<Ban>, engine: Option<Engine>) -> Option<String> {
    let Some(engine) = engine else { return ban.map(|ban| as_root(ban.remedy())) };
    let options = match ban {
        Some(Ban::AppArmor) => Some(engine.remedy_with_profile(forbidden)),
        _ => (!forbidden.is_empty()).then(|| engine.remedy(forbidden)),
    };
    let on_host = ban.map(Ban::remedy_for_containers);
    on_host.into_iter().chain(options).reduce(|first, then| format!("{first}\n  {then}"))
}

fn mmdebstrap() -> Finding {
    let found = tool("mmdebstrap", Path::new("mmdebstrap"), &["--version"], "mmdebstrap", "makes Debian roots to build in");
    // In a container that cannot use it, nobody should install it.
    let install = found.install.filter(|_| rustix::process::geteuid().is_root() || !has_no_new_privileges());
    Finding { weight: Weight::Optional, install, ..found }
}

/// Whether programs such as `newuidmap` start without the rights that their files give them.
fn has_no_new_privileges() -> bool {
    fs::read_to_string("/proc/self/status").is_ok_and(|status| status.contains("NoNewPrivs:\t1"))
}

/// What mmdebstrap needs if an ordinary user runs it: programs that map users, and ranges of users and groups to map.
fn user_ranges() -> Finding {
    let id = |option| {
        let output = quorate_programs::command("id").and_then(|mut id| id.arg(option).output());
        output.map_or_default(|output| first_line(&output.stdout))
    };
    let (name, number) = (id("-un"), id("-u"));
    let has_range = |file: &&str| {
        let owners = fs::read_to_string(file).unwrap_or_default();
        owners.lines().filter_map(|line| line.split(':').next()).any(|owner| owner == name || owner == number)
    };
    let missing_tool = ["newuidmap", "newgidmap"].into_iter().find(|tool| quorate_programs::find(tool).is_err());
    let missing_range = ["/etc/subuid", "/etc/subgid"].into_iter().find(|file| !has_range(file));
    let (found, install) = match (missing_tool, missing_range) {
        _ if has_no_new_privileges() => (Err("no-new-privileges keeps newuidmap from working".into()), None),
        (Some(tool), _) => (Err(format!("{tool} is not in PATH")), install("uidmap")),
        (None, Some(file)) => {
            let command = format!("usermod --add-subuids 100000-165535 --add-subgids 100000-165535 {name}");
            (Err(format!("{file} has no range for {name}")), Some(as_root(&command)))
        }
        (None, None) => (Ok(format!("{name} has ranges in /etc/subuid and /etc/subgid")), None),
    };
    Finding { need: "newuidmap", weight: Weight::Optional, found, install, why: "makes Debian roots as an ordinary user" }
}

/// Runs a trivial command in the sandbox. Uses its own thread, because a runtime cannot start within the caller's.
fn try_sandbox(config: &sandbox::Config) -> Result<Finished, SandboxError> {
    let sandbox = Sandbox::detect(config)?;
    let command = sandbox::Command {
        root: sandbox::Root::Host,
        argv: vec!["/bin/true".into()],
        env: [].into(),
        cwd: "/".into(),
        binds: Vec::new(),
        network: Network::None,
        limits: Limits { wall: TRIAL, ..Limits::default() },
        decoys: Vec::new(),
        log: None,
    };
    let failed = |source| SandboxError::Host { activity: "testing the sandbox".into(), source };
    std::thread::scope(|scope| {
        let trial = scope.spawn(|| {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(failed)?;
            runtime.block_on(sandbox.run(&command))
        });
        trial.join().unwrap_or_else(|_| Err(failed(std::io::Error::other("the test of the sandbox crashed"))))
    })
}

fn install(package: &str) -> Option<String> {
    quorate_programs::find("apt-get").ok().map(|_| as_root(&format!("apt-get install --yes {package}")))
}

fn as_root(command: &str) -> String {
    if rustix::process::geteuid().is_root() { command.to_owned() } else { format!("sudo {command}") }
}

fn first_line(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).lines().next().unwrap_or_default().to_owned()
}

fn last_line(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).lines().last().unwrap_or_default().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_tool_names_its_package_and_its_purpose() {
        let finding = tool("git", Path::new("/no/such/git"), &["--version"], "git", "fetches sources");
        assert!(finding.found.is_err());
        assert!(!is_ready(std::slice::from_ref(&finding)));
        let text = render_human(std::slice::from_ref(&finding));
        assert!(text.contains("missing  git") && text.contains("fetches sources"), "{text}");
        if quorate_programs::find("apt-get").is_ok() {
            assert!(text.contains("apt-get install --yes git"), "{text}");
        }
    }

    #[test]
    fn json_has_a_schema_and_one_entry_a_need() {
        let finding = Finding { need: "git", weight: Weight::Required, found: Ok("2.39".into()), install: None, why: "w" };
        let expected = r#"{"findings":[{"found":"2.39","install":null,"need":"git","ok":true,"optional":false,"why":"w"}],"ready":true,"schema":"quorate-doctor/v1"}"#;
        assert_eq!(render_json(&[finding]), expected);
    }

    #[test]
    fn a_machine_without_an_optional_tool_is_ready_and_told_how_to_get_it() {
        let missing = tool("mmdebstrap", Path::new("/no/such/tool"), &[], "mmdebstrap", "w");
        let finding = Finding { weight: Weight::Optional, install: Some("get it".into()), ..missing };
        assert!(is_ready(std::slice::from_ref(&finding)));
        let text = render_human(&[finding]);
        assert!(text.contains("warning  mmdebstrap") && text.ends_with("run:\n  get it\n"), "{text}");
    }

    #[test]
    fn a_container_is_told_what_to_run_on_its_host() {
        let of = |ban, engine| remedy(&[Step::Mount], ban, engine).unwrap_or_default();
        let docker = of(Some(Ban::AppArmor), Some(Engine::Docker));
        assert!(docker.contains("apparmor_parser -r /etc/apparmor.d/quorate'  # on the host, not in this container"), "{docker}");
        assert!(docker.ends_with("\n  docker run --security-opt apparmor=quorate …"), "{docker}");
        assert!(
            of(Some(Ban::AppArmor), Some(Engine::Kubernetes)).ends_with("{appArmorProfile: {type: Localhost, localhostProfile: quorate}}")
        );
        assert!(of(Some(Ban::NoNamespaces), Some(Engine::Podman)).contains("max_user_namespaces=15000  # on the host"));
        assert_eq!(of(None, Some(Engine::Docker)), "docker run --security-opt apparmor=unconfined …");
        assert!(of(Some(Ban::AppArmor), None).contains("bwrap-userns-restrict"));
    }

    #[test]
    fn a_tool_that_runs_and_fails_is_not_found() {
        let finding = tool("venv", Path::new("/bin/sh"), &["-c", "echo no module >&2; exit 1"], "python3-venv", "w");
        assert_eq!(finding.found, Err("/bin/sh failed: no module".into()));
    }
}
