//! A relay on loopback that stands for the network between two programs, and fails when a test says so.
#![expect(clippy::unwrap_used, reason = "tests")]

use std::io::{Read as _, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::{Arc, Condvar, Mutex};
use std::thread;

/// A way to a server.
pub struct Wire {
    /// The port that clients connect to.
    pub port: u16,
    shared: Arc<Shared>,
}

/// The moment at which a wire falls silent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trap {
    /// Before the server gets a request with this text.
    Before(&'static str),
    /// After it got one, and before the client gets the answer.
    After(&'static str),
}

#[derive(Default)]
struct Shared {
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Default)]
struct State {
    /// Whether bytes are held back: those to the server, and those to the client.
    holds: [bool; 2],
    trap: Option<Trap>,
    sockets: Vec<TcpStream>,
    is_gone: bool,
}

impl Wire {
    /// Relays to a port on loopback.
    pub fn to(server: u16) -> Self {
        let (listener, shared) = (TcpListener::bind("127.0.0.1:0").unwrap(), Arc::<Shared>::default());
        let wire = Self { port: listener.local_addr().unwrap().port(), shared: Arc::clone(&shared) };
        thread::spawn(move || {
            for client in listener.incoming().flatten().take_while(|_| !shared.state.lock().unwrap().is_gone) {
                let Ok(server) = TcpStream::connect(("127.0.0.1", server)) else { continue };
                for (way, from, to) in [(0, &client, &server), (1, &server, &client)] {
                    let _ = from.set_nodelay(true);
                    shared.state.lock().unwrap().sockets.extend(from.try_clone());
                    let (shared, from, to) = (Arc::clone(&shared), from.try_clone().unwrap(), to.try_clone().unwrap());
                    thread::spawn(move || shared.relay(way, from, to));
                }
            }
        });
        wire
    }

    /// Holds all bytes back from now on.
    pub fn silence(&self) {
        self.change(|state| state.holds = [true; 2]);
    }

    /// Falls silent at a later moment.
    pub fn set(&self, trap: Trap) {
        self.change(|state| state.trap = Some(trap));
    }

    /// Whether it has fallen silent.
    pub fn is_silent(&self) -> bool {
        self.shared.state.lock().unwrap().holds[1]
    }

    /// Delivers what was held back, and goes on.
    pub fn mend(&self) {
        self.change(|state| (state.holds, state.trap) = ([false; 2], None));
    }

    /// Closes all connections. What was held back is lost, and new ones work.
    pub fn cut(&self) {
        self.change(|state| state.sockets.drain(..).for_each(|socket| drop(socket.shutdown(Shutdown::Both))));
        self.mend();
    }

    fn change(&self, change: impl FnOnce(&mut State)) {
        change(&mut self.shared.state.lock().unwrap());
        self.shared.changed.notify_all();
    }
}

impl Drop for Wire {
    fn drop(&mut self) {
        self.cut();
        self.change(|state| state.is_gone = true);
        // Wakes the thread that accepts.
        let _ = TcpStream::connect(("127.0.0.1", self.port));
    }
}

impl Shared {
    fn relay(&self, way: usize, mut from: TcpStream, mut to: TcpStream) {
        let mut buffer = vec![0; 64 << 10];
        while let Ok(count @ 1..) = from.read(&mut buffer) {
            let (bytes, mut state) = (&buffer[..count], self.state.lock().unwrap());
            let is_due =
                |(Trap::Before(text) | Trap::After(text)): &mut Trap| bytes.windows(text.len()).any(|part| part == text.as_bytes());
            if let Some(trap) = state.trap.take_if(|trap| way == 0 && is_due(trap)) {
                state.holds = [matches!(trap, Trap::Before(_)), true];
            }
            drop(self.changed.wait_while(state, |state| state.holds[way]).unwrap());
            if to.write_all(bytes).is_err() {
                break;
            }
        }
        let _ = to.shutdown(Shutdown::Both);
    }
}
