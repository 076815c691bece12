//! A real PostgreSQL and a real S3 server on loopback, each in a temporary folder. `tests/run foreign` installs both.
#![expect(clippy::unwrap_used, reason = "tests")]

use std::fs::{self, File};
use std::os::unix::fs::{PermissionsExt as _, chown};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, geteuid, kill_process};
use tempfile::TempDir;

use crate::PATIENCE;
pub use crate::free_port;

/// The password of both. No log may have it.
pub const SECRET: &str = "s3cret-of-the-tests";

/// PostgreSQL refuses to run as root, so root runs it as this user.
const NOBODY: u32 = 65_534;

/// A running PostgreSQL with the user `quorate`. It accepts connections with and without TLS.
pub struct Postgres {
    folder: TempDir,
    /// Its port.
    pub port: u16,
    server: Child,
}

/// A running MinIO with the user `quorate`.
pub struct S3 {
    folder: TempDir,
    /// Its port.
    pub port: u16,
    scheme: &'static str,
    server: Child,
}

impl Postgres {
    /// Starts it.
    pub fn start() -> Self {
        let folder = Self::folder();
        let options = ["--pgdata=data", "--username=quorate", "--pwfile=secret", "--auth=scram-sha-256", "--no-sync", "--locale=C"];
        output(of_postgres("initdb", folder.path()).args(options));
        Self::run_in(folder)
    }

    /// Starts a synchronous standby of it.
    #[must_use]
    pub fn standby(&self) -> Self {
        let folder = Self::folder();
        let options = ["--write-recovery-conf", "--checkpoint=fast", "--no-sync", "--pgdata"];
        output(self.client("pg_basebackup", "postgres").args(options).arg(folder.path().join("data")));
        let standby = Self::run_in(folder);
        self.set("synchronous_standby_names", "*");
        await_success(standby.folder.path(), || self.sql("postgres", "select sync_state from pg_stat_replication") == "sync");
        standby
    }

    /// Makes a standby the primary.
    pub fn promote(&self) {
        assert_eq!(self.sql("postgres", "select pg_promote()"), "t");
    }

    /// Changes a setting, for open connections too.
    pub fn set(&self, name: &str, value: &str) {
        self.sql("postgres", &format!("alter system set {name} = '{value}'"));
        self.sql("postgres", "select pg_reload_conf()");
    }

    fn folder() -> TempDir {
        let folder = with_secrets();
        if geteuid().is_root() {
            let files = fs::read_dir(folder.path()).unwrap().map(|file| file.unwrap().path());
            files.chain([folder.path().to_owned()]).for_each(|path| chown(path, Some(NOBODY), Some(NOBODY)).unwrap());
        }
        folder
    }

    fn run_in(folder: TempDir) -> Self {
        let port = free_port();
        let postgres = Self { server: Self::launch(folder.path(), port), folder, port };
        postgres.await_ready();
        postgres
    }

    fn launch(folder: &Path, port: u16) -> Child {
        let mut command = of_postgres("postgres", folder);
        command.args(["-D", "data", "-h", "127.0.0.1", "-k", "", "-l", "-p", &port.to_string()]);
        command.args(["--ssl_cert_file=../public.crt", "--ssl_key_file=../private.key", "--dynamic_shared_memory_type=mmap"]);
        command.stderr(File::options().create(true).append(true).open(folder.join("log")).unwrap()).spawn().unwrap()
    }

    fn await_ready(&self) {
        await_success(self.folder.path(), || {
            self.client("psql", "postgres").args(["--command", "select"]).output().unwrap().status.success()
        });
    }

    /// Ends it as a crash does, and starts it again.
    pub fn crash(&mut self) {
        self.end();
        self.server = Self::launch(self.folder.path(), self.port);
        self.await_ready();
    }

    /// Ends it as a crash does. [`Self::crash`] starts it again.
    pub fn end(&mut self) {
        if !matches!(self.server.try_wait(), Ok(None)) {
            return;
        }
        let _ = kill_process(Pid::from_child(&self.server), Signal::QUIT);
        let _ = self.server.wait();
    }

    /// Runs statements, and returns their rows.
    pub fn sql(&self, database: &str, statements: &str) -> String {
        let options = ["--no-psqlrc", "--quiet", "--tuples-only", "--no-align", "--command", statements];
        output(self.client("psql", database).args(options)).trim_end().to_owned()
    }

    /// Creates a database. Returns the keys of a section for it.
    pub fn database(&self, name: &str) -> String {
        self.sql("postgres", &format!("create database {name}"));
        self.settings(name, self.port)
    }

    /// The keys of a section for a database that is reached at this port.
    pub fn settings(&self, name: &str, port: u16) -> String {
        format!("url = \"postgresql://quorate@127.0.0.1:{port}/{name}\"\npassword_file = \"{}\"\n", self.path("secret").display())
    }

    /// Makes a backup, as `pg_dump` does.
    pub fn back_up(&self, database: &str) {
        output(self.client("pg_dump", database).args(["--format=custom", "--file=backup"]));
    }

    /// Puts the backup in the place of the tables, while their users go on.
    pub fn restore(&self, database: &str) {
        let restore =
            || self.client("pg_restore", database).args(["--dbname", database, "--clean", "--single-transaction", "backup"]).output();
        // It may lose a deadlock.
        await_success(self.folder.path(), || restore().unwrap().status.success());
    }

    /// A file beside its data: `secret`, or `authority.pem`.
    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn client(&self, program: &str, database: &str) -> Command {
        let mut command = of_postgres(program, self.folder.path());
        command.envs([("PGHOST", "127.0.0.1"), ("PGUSER", "quorate"), ("PGPASSWORD", SECRET), ("PGDATABASE", database)]);
        command.env("PGPORT", self.port.to_string()).env("PGSSLMODE", "disable");
        command
    }
}

impl Drop for Postgres {
    fn drop(&mut self) {
        self.end();
    }
}

/// A program of the newest PostgreSQL. Debian keeps them outside of `PATH`.
fn of_postgres(program: &str, folder: &Path) -> Command {
    let versions = fs::read_dir("/usr/lib/postgresql").into_iter().flatten().flatten();
    let newest = versions.map(|version| version.path().join("bin")).filter(|programs| programs.join("initdb").exists()).max();
    unprivileged(&newest.unwrap_or_default().join(program), folder)
}

/// A program that refuses to run as root.
pub(crate) fn unprivileged(program: &Path, folder: &Path) -> Command {
    let mut command = Command::new(program);
    if geteuid().is_root() {
        command.uid(NOBODY).gid(NOBODY);
    }
    command.current_dir(folder).env("HOME", folder).env("LC_ALL", "C").stdin(Stdio::null());
    command
}

impl S3 {
    /// Starts it for `http` or `https`.
    pub fn start(scheme: &'static str) -> Self {
        let (folder, port) = (with_secrets(), free_port());
        let mut command = Command::new("minio");
        command.args(["server", "data", "--quiet", "--address", &format!("127.0.0.1:{port}"), "--certs-dir"]);
        command.arg(if scheme == "https" { "." } else { "none" }).current_dir(folder.path()).env("HOME", folder.path());
        command.envs([("MINIO_ROOT_USER", "quorate"), ("MINIO_ROOT_PASSWORD", SECRET), ("MINIO_BROWSER", "off"), ("MINIO_UPDATE", "off")]);
        let log = File::create(folder.path().join("log")).unwrap();
        let server =
            command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log).spawn().expect("minio: `tests/run foreign` installs it");
        let s3 = Self { folder, port, scheme, server };
        await_success(s3.folder.path(), || s3.request("PUT", "quorate").output().unwrap().status.success());
        s3
    }

    /// The keys of a section for a folder of its bucket, which is reached at this port.
    pub fn settings(&self, folder: &str, port: u16) -> String {
        let (scheme, secret) = (self.scheme, self.path("secret"));
        format!(
            "url = \"s3://quorate/{folder}\"\nendpoint = \"{scheme}://127.0.0.1:{port}\"\naccess_key_id = \"quorate\"\nsecret_key_file = \"{}\"\n",
            secret.display()
        )
    }

    /// The names in a folder of its bucket, relative to that folder.
    pub fn list(&self, folder: &str) -> Vec<String> {
        let listed = output(&mut self.request("GET", &format!("quorate?prefix={}%2F", folder.replace('/', "%2F"))));
        listed.split("<Key>").skip(1).map(|rest| rest.split('<').next().unwrap()[folder.len() + 1..].to_owned()).collect()
    }

    /// Copies a folder of its bucket, with another client than the coordinator's.
    pub fn download(&self, folder: &str, to: &Path) {
        for name in self.list(folder) {
            self.fetch(&format!("{folder}/{name}"), &to.join(name));
        }
    }

    /// Copies a file out of its bucket.
    pub fn fetch(&self, name: &str, to: &Path) {
        output(self.request("GET", &format!("quorate/{name}")).args(["--create-dirs", "--output"]).arg(to));
    }

    /// Copies a file into its bucket.
    pub fn store(&self, name: &str, from: &Path) {
        let options = ["--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD", "--upload-file"];
        output(self.request("PUT", &format!("quorate/{name}")).args(options).arg(from));
    }

    /// Removes a file from its bucket.
    pub fn remove(&self, name: &str) {
        output(&mut self.request("DELETE", &format!("quorate/{name}")));
    }

    /// A file beside its data: `secret`, or `authority.pem`.
    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn request(&self, method: &str, path: &str) -> Command {
        let mut command = Command::new("curl");
        command.args(["--silent", "--show-error", "--fail", "--noproxy", "*", "--aws-sigv4", "aws:amz:us-east-1:s3", "--request", method]);
        command.args(["--user", &format!("quorate:{SECRET}"), "--cacert"]).arg(self.path("authority.pem"));
        command.arg(format!("{}://127.0.0.1:{}/{path}", self.scheme, self.port));
        command
    }
}

impl Drop for S3 {
    fn drop(&mut self) {
        let _ = self.server.kill();
        let _ = self.server.wait();
    }
}

/// The section `[shared]` of a coordinator, from the keys for both services.
pub fn shared(postgres: &str, bucket: &str) -> String {
    format!("[shared.postgres]\n{postgres}[shared.bucket]\n{bucket}")
}

/// A folder with the password, an authority, and its certificate for this machine.
pub(crate) fn with_secrets() -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("secret"), format!("{SECRET}\n")).unwrap();
    for options in [
        "-subj /CN=authority -keyout authority.key -out authority.pem",
        "-subj /CN=server -keyout private.key -out public.crt -CA authority.pem -CAkey authority.key \
         -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1",
    ] {
        let words = "req -x509 -days 2 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256".split(' ').chain(options.split_whitespace());
        output(Command::new("openssl").args(words).current_dir(folder.path()));
    }
    fs::set_permissions(folder.path().join("private.key"), fs::Permissions::from_mode(0o600)).unwrap();
    folder
}

pub(crate) fn output(command: &mut Command) -> String {
    let ended = command.output().unwrap_or_else(|error| panic!("{command:?}: {error}; `tests/run foreign` installs it"));
    assert!(ended.status.success(), "{command:?}: {}", String::from_utf8_lossy(&ended.stderr));
    String::from_utf8_lossy(&ended.stdout).into_owned()
}

pub(crate) fn await_success(folder: &Path, works: impl Fn() -> bool) {
    let began = Instant::now();
    while !works() {
        assert!(began.elapsed() < PATIENCE, "{}", fs::read_to_string(folder.join("log")).unwrap_or_default());
        std::thread::sleep(Duration::from_millis(100));
    }
}
