//! The relay of process 1: connects `127.0.0.1:port` inside with the proxy's unix socket outside. It only copies
//! bytes; the proxy filters and records.

use std::io;
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::os::unix::net::UnixStream;
use std::sync::Arc;
use std::thread;

use super::spec::RelaySpec;

/// Most connections at once. More wait until one is closed, so an installer that keeps its connections open must be set to fewer.
pub(super) const CONNECTIONS_MAX: usize = 32;

/// Starts the relay. The port is open when this returns, so the command can connect at once.
pub(super) fn start(spec: &RelaySpec) -> io::Result<()> {
    let listener = Arc::new(TcpListener::bind((Ipv4Addr::LOCALHOST, spec.port))?);
    for _ in 0..CONNECTIONS_MAX {
        let (listener, socket) = (Arc::clone(&listener), spec.socket.clone());
        thread::Builder::new().spawn(move || {
            for inside in listener.incoming().flatten() {
                if let Ok(outside) = UnixStream::connect(&socket) {
                    carry(&inside, &outside);
                }
            }
        })?;
    }
    Ok(())
}

/// Copies in both directions until both are closed. Passes on each end of file.
fn carry(inside: &TcpStream, outside: &UnixStream) {
    // Installers send many small requests, which the kernel would otherwise delay to join them.
    let _ = inside.set_nodelay(true);
    thread::scope(|scope| {
        let upward = thread::Builder::new().spawn_scoped(scope, || {
            let _ = io::copy(&mut &*inside, &mut &*outside);
            let _ = outside.shutdown(Shutdown::Write);
        });
        if upward.is_ok() {
            let _ = io::copy(&mut &*outside, &mut &*inside);
        }
        let _ = inside.shutdown(Shutdown::Write);
    });
}
