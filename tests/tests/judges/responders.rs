//! The walk-throughs of `docs/incident.md`, typed beside a running devnet. They must print what the document shows.
//!
//! [`guide`] reads the document, and has the rules for what differs from run to run.

mod guide;

use std::fs;
use std::io::{BufRead as _, BufReader, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStderr, ChildStdin, ChildStdout, Command, Stdio};
use std::time::Instant;

use serde_json::Value;
use tempfile::TempDir;

use crate::network::text;
use crate::programs::{PATIENCE, built, program};

/// Ends the output of a command.
const END: &str = "-- end of output --";

/// The program that `deploy/devnet/run` starts. It ends with this value.
struct Devnet {
    child: Child,
    folder: TempDir,
    /// The line that users copy into a second terminal.
    export: String,
    messages: BufReader<ChildStderr>,
}

/// A shell that commands are typed into.
struct Shell {
    child: Child,
    input: ChildStdin,
    output: BufReader<ChildStdout>,
}

#[test]
#[ignore = "foreign: real registries"]
fn the_incident_guide_shows_what_its_commands_print() {
    let project = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    let document = fs::read_to_string(project.join("docs/incident.md")).unwrap();
    let Some(devnet) = Devnet::start() else { return };
    let mut shell = Shell::start(&devnet.dir());
    shell.enter(&devnet.export);
    for step in guide::steps(&document) {
        let began = Instant::now();
        let mut printed = shell.enter(&step.command);
        while !step.shows(&printed) && step.only_asks() && began.elapsed() < PATIENCE {
            printed = shell.enter(&step.command);
        }
        assert!(step.shows(&printed), "the document shows something else than this:\n$ {}\n{}", step.command, printed.join("\n"));
    }
}

impl Devnet {
    /// Starts the devnet, and waits for its verdicts. Returns `None` if this machine cannot download its packages.
    fn start() -> Option<Self> {
        let folder = tempfile::tempdir().unwrap();
        let mut run = program("quorate-devnet");
        run.arg("--dir").arg(folder.path().join("devnet")).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::piped());
        let mut child = run.spawn().unwrap();
        let messages = BufReader::new(child.stderr.take().unwrap());
        let mut devnet = Self { child, folder, export: String::new(), messages };
        let mut said = String::new();
        while !devnet.export.starts_with("export ") {
            let mut line = String::new();
            assert!(devnet.messages.read_line(&mut line).unwrap() > 0, "the devnet ended: {said}");
            said += &line;
            line.trim().clone_into(&mut devnet.export);
        }
        let skipped = said.lines().find(|line| line.contains("SKIPPED"));
        skipped.inspect(|line| eprintln!("{line}"));
        skipped.is_none().then_some(devnet)
    }

    fn dir(&self) -> PathBuf {
        self.folder.path().join("devnet")
    }
}

impl Drop for Devnet {
    fn drop(&mut self) {
        end(&self.child.id().into());
        let _ = self.child.wait();
    }
}

impl Shell {
    fn start(folder: &Path) -> Self {
        let path = format!("{}:{}", text(&built()), std::env::var("PATH").unwrap());
        let mut bash = Command::new("bash");
        bash.env("PATH", path).env_remove("RUST_LOG").current_dir(folder).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = bash.spawn().unwrap();
        let (input, output) = (child.stdin.take().unwrap(), BufReader::new(child.stdout.take().unwrap()));
        let mut shell = Self { child, input, output };
        shell.enter("exec 2>&1");
        shell
    }

    /// Types a command, and returns the lines that it prints.
    fn enter(&mut self, command: &str) -> Vec<String> {
        writeln!(self.input, "{{ {command}\n}} </dev/null; echo '{END}'").unwrap();
        (&mut self.output).lines().map(Result::unwrap).take_while(|line| line != END).collect()
    }
}

impl Drop for Shell {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Ends a process as Ctrl-C does, so that it can end its own ones.
fn end(pid: &Value) {
    let ended = Command::new("kill").arg(pid.to_string()).status().unwrap();
    assert!(ended.success(), "process {pid} does not run any more");
}
