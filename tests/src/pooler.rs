//! A real `PgBouncer` in transaction mode, on loopback. `tests/run foreign` installs it.
#![expect(clippy::unwrap_used, reason = "tests")]

use std::fs::{self, File};
use std::net::TcpStream;
use std::path::Path;
use std::process::Child;

use crate::services::{Postgres, SECRET, await_success, free_port, unprivileged};

/// A running pooler. Each transaction gets another connection to the server than the one before, if there is one.
pub struct PgBouncer {
    /// Its port.
    pub port: u16,
    server: Child,
}

impl PgBouncer {
    /// Starts it for all databases of a server.
    pub fn before(postgres: &Postgres) -> Self {
        let (folder, port) = (postgres.path(""), free_port());
        let settings = format!(
            "[databases]\n* = host=127.0.0.1 port={}\n[pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = {port}\nunix_socket_dir =\n\
             auth_type = scram-sha-256\nauth_file = users\npool_mode = transaction\ndefault_pool_size = 3\nserver_round_robin = 1\n",
            postgres.port
        );
        fs::write(folder.join("pgbouncer.ini"), settings).unwrap();
        fs::write(folder.join("users"), format!("\"quorate\" \"{SECRET}\"\n")).unwrap();
        // Debian keeps it outside of an ordinary user's `PATH`.
        let program = Some(Path::new("/usr/sbin/pgbouncer")).filter(|program| program.exists()).unwrap_or(Path::new("pgbouncer"));
        let log = File::options().append(true).open(folder.join("log")).unwrap();
        let server = unprivileged(program, &folder).arg("pgbouncer.ini").stderr(log).spawn();
        let pooler = Self { port, server: server.expect("pgbouncer: `tests/run foreign` installs it") };
        await_success(&folder, || TcpStream::connect(("127.0.0.1", port)).is_ok());
        pooler
    }
}

impl Drop for PgBouncer {
    fn drop(&mut self) {
        let _ = self.server.kill();
        let _ = self.server.wait();
    }
}
