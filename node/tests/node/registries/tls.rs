//! A host with a certificate that it signed itself.

use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};

/// The running host. It ends with this value.
pub(crate) struct Host {
    child: Child,
    address: String,
}

impl Host {
    /// Starts the host. Returns `None` if openssl is not installed.
    pub(crate) fn start(folder: &Path) -> Option<Self> {
        let make = ["req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=localhost", "-keyout", "key.pem", "-out", "cert.pem"];
        if !openssl(folder).args(make).status().is_ok_and(|status| status.success()) {
            eprintln!("SKIPPED: openssl is missing (apt-get install openssl)");
            return None;
        }
        let serve = ["s_server", "-www", "-key", "key.pem", "-cert", "cert.pem", "-accept", "127.0.0.1:0"];
        let mut child = openssl(folder).args(serve).stdout(Stdio::piped()).spawn().unwrap();
        let lines = BufReader::new(child.stdout.take().unwrap()).lines();
        let address = lines.map_while(Result::ok).find_map(|line| line.strip_prefix("ACCEPT ").map(str::to_owned));
        Some(Self { child, address: address.unwrap() })
    }

    pub(crate) fn url(&self) -> String {
        format!("https://{}/", self.address)
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn openssl(folder: &Path) -> Command {
    let mut command = Command::new("openssl");
    command.current_dir(folder).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    command
}
