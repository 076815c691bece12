//! A release on a real registry server reaches the queue of a running node exactly once, even if the node is killed at any
//! moment.

pub(crate) mod cache;
pub(crate) mod cargo;
mod clocks;
mod debian;
mod faulty;
pub(crate) mod feeds;
mod following;
pub(crate) mod node;
pub(crate) mod npm;
mod origin;
pub(crate) mod pypi;
mod registry;
mod server;
mod whole;

use std::time::Duration;

use crate::debian::roots;
use cargo::Cargo;
use debian::Debian;
use node::{Builds, Node};
use npm::Npm;
use pypi::Pypi;
use registry::Registry;

/// Publishes before, during and after a node's run, and kills the node repeatedly.
fn every_release_lands_in_the_queue_once(registry: &impl Registry) {
    let mut node = Node::new(&registry.watch(Builds::Wait), Builds::Wait);
    node.start();
    node.until_begun();
    assert_eq!(node.handed_over(), [""; 0], "nothing was published since the watch began");
    let mut expected = registry.publish("1.0.0");
    let listed = |expected: &[String]| expected.iter().map(String::as_str).collect::<Vec<_>>().join("\n");
    let wait = |node: &Node, expected: &[String]| node.wait_for(&listed(expected).lines().collect::<Vec<_>>());
    wait(&node, &expected);
    // While the node is stopped.
    node.kill();
    expected.extend(registry.publish("1.0.1"));
    node.start();
    wait(&node, &expected);
    // While the node is killed at random moments.
    for round in 0..6_u64 {
        expected.extend(registry.publish(&format!("1.1.{round}")));
        std::thread::sleep(Duration::from_millis(round * 173 % 700));
        node.kill();
        node.start();
    }
    wait(&node, &expected);
    // Later polls add nothing twice.
    node.wait_for_poll();
    wait(&node, &expected);
    let status = node.status();
    assert_eq!(status["ok"], true, "{status}");
    // A kill between storing a job and storing its key adds one batch again.
    let handed = node.handed().values().sum::<u32>() as usize;
    assert!((expected.len()..=expected.len() * 2).contains(&handed), "{handed} for {}", expected.len());
}

#[test]
#[ignore = "foreign: verdaccio"]
fn npm_publish_lands_in_the_queue_once() {
    if let Some(registry) = Npm::start() {
        every_release_lands_in_the_queue_once(&registry);
    }
}

#[test]
#[ignore = "foreign: devpi"]
fn twine_upload_lands_in_the_queue_once_with_every_file() {
    if let Some(registry) = Pypi::start() {
        every_release_lands_in_the_queue_once(&registry);
    }
}

#[test]
#[ignore = "foreign: cargo-http-registry"]
fn cargo_publish_lands_in_the_queue_once() {
    if let Some(registry) = Cargo::start() {
        every_release_lands_in_the_queue_once(&registry);
    }
}

#[test]
fn a_package_in_a_signed_archive_lands_in_the_queue_once_and_an_unsigned_one_never() {
    let Some(registry) = Debian::start() else { return };
    every_release_lands_in_the_queue_once(&registry);
    let mut node = Node::new(&registry.watch(Builds::Wait), Builds::Wait);
    node.start();
    node.until_begun();
    registry.forge("6.6.6");
    node.until("the forgery to be noticed", || node.status()["watches"][0]["problem"]["kind"] == "untrusted");
    assert_eq!(node.handed_over(), [""; 0]);
    // Dates in an archive are whole seconds, and a new index must not be older than the last one.
    registry.sign("archive@registry.example");
    node.until("the package, when its archive vouches for it", || node.handed_over().len() == 1);
}

#[test]
fn the_status_is_read_below_the_directory_of_setup_and_refused_for_any_other_directory() {
    let dir = tempfile::tempdir().unwrap();
    let mut status = std::process::Command::new(env!("CARGO_BIN_EXE_quorate-node"));
    status.args(["watch", "status", "--dir"]).arg(dir.path());
    assert_eq!(status.output().unwrap().status.code(), Some(2));
    std::fs::create_dir_all(dir.path().join("data/queue")).unwrap();
    std::fs::write(dir.path().join("node.toml"), "").unwrap();
    assert_eq!(status.output().unwrap().status.code(), Some(0));
}
