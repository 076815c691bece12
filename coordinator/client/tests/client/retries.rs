//! `quorate` asks a coordinator again while it is briefly unavailable, and gives up on one that stays down.

use std::io::{Read as _, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use quorate_proto::Digest;
use quorate_tests::{artifact, identical};
use quorate_verify::Server;

use crate::web::serve;
use crate::world::{CONTENT, World};

/// How a proxy treats a connection.
#[derive(Clone, Copy)]
enum Step {
    Close,
    Status(u16),
    Forward,
}

/// Starts a proxy for `server` that treats its n-th connection as `step` says. Returns its address and its count of connections.
fn proxy(server: &str, step: impl Fn(usize) -> Step + Send + 'static) -> (String, Arc<AtomicUsize>) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let address = format!("http://{}", listener.local_addr().expect("bound"));
    let server = server.trim_start_matches("http://").to_owned();
    let count = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&count);
    thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            let mut request = [0; 8192];
            let length = client.read(&mut request).expect("a request");
            match step(counted.fetch_add(1, Ordering::Relaxed)) {
                Step::Close => client.shutdown(Shutdown::Both).expect("closed"),
                Step::Status(status) => {
                    write!(client, "HTTP/1.1 {status} X\r\nConnection: close\r\nContent-Length: 0\r\n\r\n").expect("answered");
                }
                Step::Forward => {
                    let mut upstream = TcpStream::connect(&server).expect("connected");
                    upstream.write_all(&request[..length]).expect("forwarded");
                    std::io::copy(&mut upstream, &mut client).expect("answered");
                }
            }
        }
    });
    (address, count)
}

#[test]
fn a_command_outlasts_closed_connections_and_errors_of_a_proxy() {
    let click = artifact("click", "8.1.8", CONTENT);
    let world = World::with([identical(&click), identical(&click), identical(&click)]);
    let failures = [Step::Close, Step::Status(502), Step::Status(503), Step::Status(504)];
    let (address, _) = proxy(&serve(world.routes()), move |number| failures.get(number).copied().unwrap_or(Step::Forward));
    let ran = world.run(&["verify", &world.wheel(), "--policy", "policy.toml", "--server", &address]);
    assert_eq!(ran.code, 0, "{}{}", ran.stdout, ran.stderr);
}

#[test]
fn a_server_that_stays_down_is_waited_for_once() {
    // Fails only if a provider is installed already.
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let ask = |address: &str| runtime.block_on(Server::at(address).expect("an address").artifacts(&Digest::of(b""))).is_ok();
    let (address, count) = proxy("", |_| Step::Status(502));
    assert!(!ask(&address));
    assert!(count.swap(0, Ordering::Relaxed) > 1);
    assert!(!ask(&address));
    assert_eq!(count.load(Ordering::Relaxed), 1);

    let (address, count) = proxy("", |_| Step::Status(500));
    assert!(!ask(&address));
    assert_eq!(count.load(Ordering::Relaxed), 1, "an error of the coordinator itself is not retried");
}
