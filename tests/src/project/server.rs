//! An HTTP server on a loopback port that answers each path as a test has told it to.

use std::collections::BTreeMap;
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;

/// The answer to a request.
#[derive(Clone, Debug)]
pub enum Reply {
    /// A file.
    Bytes(Vec<u8>),
    /// An error with this status code.
    Status(u16),
    /// No answer at all, until the client gives up.
    Silence,
}

type Replies = Arc<Mutex<BTreeMap<String, Reply>>>;

/// A server that runs until the test program ends.
#[derive(Debug)]
pub struct Server {
    /// Its URL, without a slash at the end.
    pub url: String,
    replies: Replies,
    requests: Arc<AtomicUsize>,
}

impl Server {
    /// Starts a server that has no files.
    pub fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let server = Self { url, replies: Replies::default(), requests: Arc::default() };
        let requests = Arc::clone(&server.requests);
        let replies = Arc::clone(&server.replies);
        thread::spawn(move || {
            for connection in listener.incoming().flatten() {
                requests.fetch_add(1, Ordering::SeqCst);
                let replies = Arc::clone(&replies);
                thread::spawn(move || answer(&connection, &replies));
            }
        });
        server
    }

    /// Returns the number of requests so far. Each has a connection of its own.
    pub fn request_count(&self) -> usize {
        self.requests.load(Ordering::SeqCst)
    }

    /// Sets the answer for a path, which is given without its first slash. Paths without an answer are not found.
    pub fn set(&self, path: &str, reply: Reply) {
        self.replies.lock().unwrap().insert(format!("/{path}"), reply);
    }
}

fn answer(mut connection: &TcpStream, replies: &Replies) -> io::Result<()> {
    let head: Vec<_> = BufReader::new(connection).lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
    let Some(path) = head.first().and_then(|line| line.split([' ', '?']).nth(1)) else { return Ok(()) };
    let reply = replies.lock().unwrap().get(path).cloned();
    let (status, body) = match reply.unwrap_or(Reply::Status(404)) {
        Reply::Bytes(bytes) => (200, bytes),
        Reply::Status(status) => (status, Vec::new()),
        Reply::Silence => return io::copy(&mut connection, &mut io::sink()).map(drop),
    };
    let media_type = if path.starts_with("/simple/") { "application/vnd.pypi.simple.v1+json" } else { "application/octet-stream" };
    let head = format!("HTTP/1.1 {status} -\r\nContent-Type: {media_type}\r\nContent-Length: {}\r\nConnection: close\r\n\r\n", body.len());
    connection.write_all(&[head.into_bytes(), body].concat())
}
