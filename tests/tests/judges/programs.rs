//! Runs this project's programs as processes, and sends them HTTP requests.

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::{Shutdown, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output};
use std::time::{Duration, Instant};

pub(crate) use quorate_tests::PATIENCE;
use serde_json::Value;

/// Returns the folder with the programs that cargo built.
pub(crate) fn built() -> PathBuf {
    // target/debug/build/quorate-tests/HASH/out/judges-…
    std::env::current_exe().unwrap().ancestors().nth(5).unwrap().to_owned()
}

/// Returns a command for one of this project's programs.
pub(crate) fn program(name: &str) -> Command {
    let mut command = Command::new(quorate_tests::programs::program(&built(), name));
    command
        .env("RUST_LOG", "info")
        .env("QUORATE_GIT_DIRECT", "never")
        .env("QUORATE_OSV", "off")
        .env_remove("QUORATE_POLICY")
        .env_remove("QUORATE_SERVER");
    command
}

/// Runs a program that must succeed, and returns its output.
pub(crate) fn run(name: &str, arguments: &[&str]) -> String {
    let output = program(name).args(arguments).output().unwrap();
    assert!(output.status.success(), "{name} {arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

/// Runs `quorate`. Returns the exit code, and the output with error messages.
pub(crate) fn quorate(arguments: &[&str]) -> (i32, String) {
    let output: Output = program("quorate").args(arguments).output().unwrap();
    let said = format!("{}{}", String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    (output.status.code().unwrap(), said)
}

/// A running daemon. It ends when this value is dropped.
pub(crate) struct Daemon {
    child: Child,
    /// Its `ready.json`.
    pub(crate) ready: Value,
}

impl Daemon {
    /// Starts `name run --config CONFIG` and waits until it is ready. Traces go to `collector`, if there is one.
    pub(crate) fn start(name: &str, config: &Path, data: &Path, collector: Option<&str>) -> Self {
        let log = fs::File::create(config.with_extension("log")).unwrap();
        let mut command = program(name);
        command.args(["run", "--config"]).arg(config).stdout(log.try_clone().unwrap()).stderr(log);
        command.envs(collector.map(|address| ("OTEL_EXPORTER_OTLP_ENDPOINT", address)));
        let mut child = command.spawn().unwrap();
        let pid = u64::from(child.id());
        let said = || serde_json::from_slice::<Value>(&fs::read(data.join("ready.json")).ok()?).ok().filter(|said| said["pid"] == pid);
        let ready = until(&format!("{name} to be ready"), || {
            let ended = child.try_wait().unwrap();
            assert!(ended.is_none(), "{name} ended: {}", fs::read_to_string(config.with_extension("log")).unwrap());
            said()
        });
        Self { child, ready }
    }

    /// Kills the daemon.
    pub(crate) fn kill(&mut self) {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }
}

impl Drop for Daemon {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Repeats `ask` until it returns an answer.
pub(crate) fn until<T>(what: &str, ask: impl FnMut() -> Option<T>) -> T {
    poll(what, (Duration::from_millis(10), PATIENCE), ask)
}

/// The same for an answer that needs real builds, which take long and need the processor.
pub(crate) fn until_built<T>(what: &str, ask: impl FnMut() -> Option<T>) -> T {
    poll(what, (Duration::from_millis(500), 2 * PATIENCE), ask)
}

fn poll<T>(what: &str, (pause, patience): (Duration, Duration), mut ask: impl FnMut() -> Option<T>) -> T {
    let began = Instant::now();
    loop {
        if let Some(answer) = ask() {
            return answer;
        }
        assert!(began.elapsed() < patience, "waited in vain for {what}");
        std::thread::sleep(pause);
    }
}

/// Sends a request. Returns status and body, or `None` if the answer was not complete.
pub(crate) fn http(method: &str, url: &str, body: &str) -> Option<(u16, String)> {
    http_accepting(method, url, body, "*/*")
}

/// The same, with the formats that the answer may have.
pub(crate) fn http_accepting(method: &str, url: &str, body: &str, accept: &str) -> Option<(u16, String)> {
    let rest = url.strip_prefix("http://").unwrap();
    let (host, path) = rest.split_once('/').unwrap_or((rest, ""));
    let mut stream = TcpStream::connect(host).ok()?;
    stream.set_read_timeout(Some(PATIENCE)).unwrap();
    let length = body.len();
    let head = format!("{method} /{path} HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\nAccept: {accept}\r\nContent-Length: {length}");
    write!(stream, "{head}\r\n\r\n{body}").ok()?;
    let mut answer = Vec::new();
    stream.read_to_end(&mut answer).ok()?;
    let _ = stream.shutdown(Shutdown::Both);
    let answer = String::from_utf8(answer).ok()?;
    let (head, body) = answer.split_once("\r\n\r\n")?;
    let status = head.split(' ').nth(1)?.parse().ok()?;
    let length = head.lines().find_map(|line| line.to_ascii_lowercase().strip_prefix("content-length: ")?.parse::<usize>().ok())?;
    (body.len() == length).then(|| (status, body.to_owned()))
}
