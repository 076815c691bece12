//! The relay of process 1: connects `127.0.0.1:port` inside with the proxy's unix socket outside. It only copies
//! bytes; the proxy filters and records.

use std::io;
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::os::unix::net::UnixStream;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use super::init::RelaySpec;

/// Most connections at once. More are closed on arrival. Installers use about ten.
pub(super) const CONNECTIONS_MAX: usize = 32;

/// Starts the relay. The port is open when this returns, so the command can connect at once.
pub(super) fn start(spec: &RelaySpec) -> io::Result<()> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, spec.port))?;
    let socket = spec.socket.clone();
    let open = Arc::new(AtomicUsize::new(0));
    thread::Builder::new().spawn(move || {
        for inside in listener.incoming().flatten() {
            let slot = Slot::take(&open);
            if let (Some(slot), Ok(outside)) = (slot, UnixStream::connect(&socket)) {
                // If no thread can be started, the closure drops both ends, which closes the connection.
                let _ = thread::Builder::new().spawn(move || carry(&inside, &outside, &slot));
            }
        }
    })?;
    Ok(())
}

/// One of the [`CONNECTIONS_MAX`] open connections. Dropping it frees the slot.
struct Slot(Arc<AtomicUsize>);

impl Slot {
    fn take(open: &Arc<AtomicUsize>) -> Option<Self> {
        let slot = Self(Arc::clone(open));
        (open.fetch_add(1, Ordering::Relaxed) < CONNECTIONS_MAX).then_some(slot)
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Copies in both directions until both are closed. Passes on each end of file.
fn carry(inside: &TcpStream, outside: &UnixStream, _slot: &Slot) {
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
