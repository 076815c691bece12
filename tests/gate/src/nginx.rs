//! nginx with settings of a test, and certificates that nobody else trusts.

use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, SystemTime};

use anyhow::{Context as _, ensure};
use tempfile::TempDir;
use tokio::net::TcpStream;

use crate::world::text;

/// A running nginx, which ends with this value.
pub(crate) struct Nginx {
    /// Its host and port.
    pub(crate) address: String,
    process: Child,
    folder: TempDir,
}

impl Nginx {
    /// Starts a server with these settings. `FOLDER` stands for an empty folder.
    pub(crate) async fn start(settings: &str) -> anyhow::Result<Self> {
        let folder = TempDir::new()?;
        let address = std::net::TcpListener::bind("127.0.0.1:0")?.local_addr()?;
        let settings = format!(
            "daemon off; user root; worker_processes auto; pid FOLDER/pid; error_log FOLDER/error.log; events {{}}
            http {{ client_body_temp_path FOLDER/body; proxy_temp_path FOLDER/temp; {} }}",
            settings.replace("LISTEN", &format!("listen {address}"))
        );
        std::fs::write(folder.path().join("nginx.conf"), settings.replace("FOLDER", &folder.path().display().to_string()))?;
        let mut nginx = Command::new("nginx");
        nginx.arg("-c").arg(folder.path().join("nginx.conf")).stdout(Stdio::null()).stderr(Stdio::null());
        let process = nginx.spawn().context("starting nginx")?;
        let started = Self { address: address.to_string(), process, folder };
        let until = SystemTime::now() + Duration::from_secs(10);
        while TcpStream::connect(address).await.is_err() {
            ensure!(SystemTime::now() < until, "nginx does not start");
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        Ok(started)
    }

    /// What it wrote into a file of its folder.
    pub(crate) fn read(&self, name: &str) -> anyhow::Result<String> {
        std::fs::read_to_string(self.folder.path().join(name)).with_context(|| format!("reading nginx's {name}"))
    }
}

impl Drop for Nginx {
    fn drop(&mut self) {
        // It ends its workers itself, if it is asked to.
        let _ = Command::new("kill").arg(self.process.id().to_string()).status();
        let _ = self.process.wait();
    }
}

/// Makes a certificate authority, and returns its file with the settings of a server that it vouches for.
pub(crate) fn authority(folder: &Path) -> anyhow::Result<(PathBuf, String)> {
    const SCRIPT: &str = "new() { openssl req -x509 -newkey rsa:2048 -nodes -days 2 \"$@\"; }
        new -subj /CN=own -keyout own.key -out own.pem -addext keyUsage=keyCertSign &&
        new -subj /CN=localhost -CA own.pem -CAkey own.key -keyout server.key -out server.pem \
        -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=critical,CA:FALSE";
    let made = Command::new("bash").args(["-c", SCRIPT]).current_dir(folder).output()?;
    ensure!(made.status.success(), "there is no certificate: {}", text(&made));
    let server = folder.join("server").display().to_string();
    Ok((folder.join("own.pem"), format!("LISTEN ssl; ssl_certificate {server}.pem; ssl_certificate_key {server}.key;")))
}
