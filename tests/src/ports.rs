//! Ports for servers that must know their address before they start.

use std::fs::File;
use std::net::{TcpListener, UdpSocket};
use std::ops::Range;
use std::sync::Mutex;

/// These are below the ports that Linux gives to outgoing connections and to servers on port 0, so none of those can take one.
const PORTS: Range<u16> = 20_000..32_000;

/// The locks of this process. They end with it.
static RESERVED: Mutex<Vec<File>> = Mutex::new(Vec::new());

/// Reserves a port that is free for TCP and UDP. No other test gets it until this process ends, also while its server restarts.
///
/// # Panics
/// If all ports are taken.
pub fn free_port() -> u16 {
    PORTS.into_iter().find(|&port| reserve(port).is_some()).expect("a free port")
}

fn reserve(port: u16) -> Option<()> {
    let lock = File::create(std::env::temp_dir().join(format!("quorate-test-port-{port}"))).ok()?;
    lock.try_lock().ok()?;
    TcpListener::bind(("127.0.0.1", port)).ok()?;
    UdpSocket::bind(("127.0.0.1", port)).ok()?;
    RESERVED.lock().ok()?.push(lock);
    Some(())
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_port_is_given_out_once_even_if_nobody_listens_on_it() {
        let port = free_port();
        assert_ne!(free_port(), port);
        assert_eq!(reserve(port), None);
        TcpListener::bind(("127.0.0.1", port)).unwrap();
    }
}
