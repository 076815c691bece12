//! Forges that refuse, redirect, limit and break off, and how the search reports each.

use std::io::{Read as _, Write as _};
use std::net::TcpListener;

use quorate_node::resolve::git::{GitAccess, Miss};

use super::{ADDRESS, World, missed, through};

/// A forge that gives the same answer to every request. `PORT` in the answer becomes its own port. An answer with an empty line
/// is sent as it is.
fn forge(answer: &'static str) -> GitAccess {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    std::thread::spawn(move || {
        for stream in listener.incoming() {
            let Ok(mut stream) = stream else { return };
            let mut request = [0; 4096];
            let _ = stream.read(&mut request);
            let is_moved = String::from_utf8_lossy(&request).contains("/moved/");
            let answer = if is_moved { "HTTP/1.1 401 No\r\nWWW-Authenticate: Basic realm=x" } else { answer };
            let end =
                if answer.is_empty() || answer.contains("\r\n\r\n") { "" } else { "\r\nContent-Length: 0\r\nConnection: close\r\n\r\n" };
            let _ = stream.write_all((answer.replace("PORT", &port.to_string()) + end).as_bytes());
        }
    });
    through(format!("http://127.0.0.1:{port}/{{owner}}/{{name}}"))
}

#[test]
fn refusals_of_a_forge_are_named() {
    let world = World::new();
    let said = |answer| missed(world.find_with(&forge(answer), |_| ()));
    assert_eq!(said("HTTP/1.1 401 No\r\nWWW-Authenticate: Basic realm=x"), [Miss::NeedsPassword(ADDRESS.to_owned())]);
    assert_eq!(said("HTTP/1.1 404 No"), [Miss::NoRepository(ADDRESS.to_owned())]);
    assert_eq!(said("HTTP/1.1 410 No"), [Miss::NoRepository(ADDRESS.to_owned())]);
}

#[test]
fn a_busy_blocked_or_broken_forge_says_nothing_about_the_release() {
    let world = World::new();
    for answer in [
        "HTTP/1.1 403 No",
        "HTTP/1.1 408 No",
        "HTTP/1.1 429 No\r\nRetry-After: 60",
        "HTTP/1.1 500 No",
        "HTTP/1.1 503 No",
        "HTTP/1.1 302 Found\r\nLocation: http://log-in.example/",
        // The connection ends without an answer, in the middle of one, and after a page for people.
        "",
        "HTTP/1.1 200 OK\r\nContent-Type: application/x-git-upload-pack-advertisement\r\nContent-Length: 99\r\n\r\n001e#",
        "HTTP/1.1 200 OK\r\nContent-Type: text/html\r\nContent-Length: 5\r\nConnection: close\r\n\r\nhello",
    ] {
        let error = world.find_with(&forge(answer), |_| ()).unwrap_err();
        assert!(error.is_temporary(), "{answer}: {error:?}");
    }
}

#[test]
fn a_repository_that_does_not_answer_is_not_replaced_by_another() {
    let mut world = World::new();
    world.commit(&[("manifest", "demo 1.2.3")]);
    world.git(&["tag", "v1.2.3"]);
    let mut access = forge("HTTP/1.1 503 No");
    access.mirrors[0].prefix = "https://github.com/busy/".to_owned();
    access.mirrors.extend(world.access().mirrors);
    let both = ["https://github.com/busy/demo", ADDRESS].map(str::to_owned);
    let error = world.find_with(&access, |wanted| wanted.repositories = &both).unwrap_err();
    assert!(error.is_temporary(), "{error:?}");
    let found = world.find_with(&access, |wanted| wanted.repositories = &both[1..]);
    assert_eq!(found.unwrap().len(), 1);
}

#[test]
fn one_redirect_on_the_same_host_is_followed_and_none_to_another() {
    let world = World::new();
    let away = missed(
        world.find_with(&forge("HTTP/1.1 301 Gone\r\nLocation: http://other.example/new/demo/info/refs?service=git-upload-pack"), |_| ()),
    );
    assert_eq!(away, [Miss::Moved { address: ADDRESS.to_owned(), to: "http://other.example/new/demo".to_owned() }]);
    // The second address answers, and its answer counts.
    let here = missed(world.find_with(&forge("HTTP/1.1 301 Gone\r\nLocation: /moved/demo/info/refs?service=git-upload-pack"), |_| ()));
    assert_eq!(here, [Miss::NeedsPassword(ADDRESS.to_owned())]);
    let circle = missed(world.find_with(&forge("HTTP/1.1 301 Gone\r\nLocation: http://127.0.0.1:PORT/x/y/info/refs"), |_| ()));
    assert!(matches!(circle[..], [Miss::Unreadable { .. }]), "{circle:?}");
}
