//! Restores an old copy of a feed and sets clocks wrong: the node signs nothing that would silence its operator.

use std::sync::Mutex;

use quorate_proto::api::{EntryProofView, ProveEntryRequest};
use tonic::{Request, Response, Status};

use super::*;

impl Node {
    /// The command that starts the node. Its log goes to the file `log`.
    pub(super) fn logged(&self, args: &[&str]) -> Command {
        let mut command = program();
        let log = fs::File::create(self.path("log")).unwrap();
        command.args(["run", "--config", text(&self.path("node.toml"))]).args(args).stderr(log);
        command
    }

    pub(super) fn has_logged(&self, words: &str) -> bool {
        fs::read_to_string(self.path("log")).unwrap().contains(words)
    }

    /// Starts the node, and waits until it says why it signs nothing.
    fn refuses(&self, mut command: Command, reason: &str) {
        let before = self.entries().len();
        let child = command.spawn().unwrap();
        until(reason, || self.has_logged(reason));
        assert_eq!(terminate(child), 0);
        assert_eq!(self.entries().len(), before, "{reason}");
    }

    /// Signs the result of one job.
    fn signs(&self, mut command: Command) {
        let before = self.entries().len();
        let child = command.spawn().unwrap();
        until("a result", || self.entries().len() > before);
        assert_eq!(terminate(child), 0);
    }
}

fn copy(from: &Path, to: &Path) {
    fs::create_dir(to).unwrap();
    fs::set_permissions(to, fs::metadata(from).unwrap().permissions()).unwrap();
    for entry in fs::read_dir(from).unwrap().map(Result::unwrap) {
        let to = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            copy(&entry.path(), &to);
        } else {
            fs::copy(entry.path(), to).unwrap();
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_feed_from_an_old_backup_is_not_continued_before_a_peer_has_answered() {
    let listener = Listener::start(0).await;
    let address = listener.mesh.listening().await.unwrap();
    let node = Node::new(&address);
    let Listener { feeds, mesh, dir: _dir } = listener.enrol(node.operator).await;
    let (data, backup) = (node.path("data"), node.path("backup"));
    for number in 1..=2 {
        node.add_built(number);
        let child = node.logged(&[]).spawn().unwrap();
        let began = Instant::now();
        while feeds.heads().await.iter().all(|(other, head)| *other != node.id || head.next() < number as u64) {
            assert!(began.elapsed() < PATIENCE, "the peer lacks entry {number}");
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        assert_eq!(terminate(child), 0);
        if number == 1 {
            copy(&data, &backup);
        }
    }
    mesh.stop().await;
    fs::remove_dir_all(&data).unwrap();
    copy(&backup, &data);
    node.add_built(3);
    node.refuses(node.logged(&[]), "start it with --alone");
    node.signs(node.logged(&["--alone"]));
    // Now there are two histories. The node learns of the other one, and says what its operator can do.
    let port = address[0].iter().find_map(|part| part.to_string().strip_prefix("/tcp/").and_then(|port| port.parse().ok()));
    let _mesh = super::mesh(&SecretKey::from_seed(&[42; 32]), &feeds, port.unwrap());
    let mut child = node.logged(&[]).spawn().unwrap();
    until("the end of the node", || child.try_wait().unwrap().is_some());
    assert_eq!(child.wait().unwrap().code(), Some(2));
    let command = format!("quorate incident declare revocation --node {} --since 1 --reason", node.id);
    assert!(node.has_logged(&command), "{}", fs::read_to_string(node.path("log")).unwrap());
}

/// Makes the clock of a program show a later time, by the number of seconds in `AHEAD`.
const CLOCK: &str = r#"
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
int clock_gettime(clockid_t id, struct timespec *at) {
    int failed = syscall(SYS_clock_gettime, id, at);
    if (!failed && id == CLOCK_REALTIME) at->tv_sec += atol(getenv("AHEAD"));
    return failed;
}
"#;

/// Starts the program an hour ahead of this machine's clock.
fn an_hour_ahead(node: &Node, mut command: Command) -> Command {
    let (source, library) = (node.path("clock.c"), node.path("clock.so"));
    fs::write(&source, CLOCK).unwrap();
    let built = Command::new("cc").args(["-shared", "-fPIC", "-D_GNU_SOURCE", "-o", text(&library), text(&source)]).status().unwrap();
    assert!(built.success());
    command.env("LD_PRELOAD", library).env("AHEAD", "3600");
    command
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_whose_clock_is_ahead_of_its_peers_signs_nothing_until_it_is_set() {
    let listener = Listener::start(0).await;
    let node = Node::new(&listener.mesh.listening().await.unwrap());
    node.add_built(1);
    node.refuses(an_hour_ahead(&node, node.logged(&[])), "seconds ahead of most others");
    node.signs(node.logged(&[]));
}

#[test]
fn a_node_whose_clock_was_ahead_says_until_when_peers_accept_nothing() {
    let node = Node::new(&[]);
    node.add_built(1);
    node.signs(an_hour_ahead(&node, node.logged(&[])));
    node.add_built(2);
    node.refuses(node.logged(&[]), "peers accept nothing of this feed until then");
}

/// Answers like a coordinator whose clock and log the test sets. A real one has the clock of this machine.
#[derive(Clone, Default)]
struct Coordinator(Arc<Mutex<Says>>);

#[derive(Clone, Copy, Default)]
struct Says {
    has_more: bool,
    clock_seconds: i64,
}

impl Coordinator {
    async fn serve(&self) -> String {
        let answer = |coordinator: axum::extract::State<Self>, request: axum::extract::Request| async move {
            tonic::server::Grpc::new(tonic_prost::ProstCodec::default()).unary(coordinator.0, request).await.map(axum::body::Body::new)
        };
        // Submissions fail, so every entry stays with the node.
        let router = axum::Router::new().route("/quorate.v1.Coordinator/ProveEntry", axum::routing::post(answer)).with_state(self.clone());
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        tokio::spawn(async move { axum::serve(listener, router).await });
        format!("http://{address}")
    }
}

impl tonic::server::UnaryService<ProveEntryRequest> for Coordinator {
    type Response = EntryProofView;
    type Future = std::future::Ready<Result<Response<EntryProofView>, Status>>;

    fn call(&mut self, _: Request<ProveEntryRequest>) -> Self::Future {
        let says = *self.0.lock().unwrap();
        let proof = if says.has_more { "a proof" } else { "" };
        let mut response = Response::new(EntryProofView { note: "a note".into(), proof: proof.into() });
        let time = jiff::Timestamp::from_second(jiff::Timestamp::now().as_second() + says.clock_seconds).unwrap();
        let date = jiff::fmt::rfc2822::DateTimePrinter::new().timestamp_to_rfc9110_string(&time).unwrap();
        response.metadata_mut().insert("date", date.parse().unwrap());
        std::future::ready(Ok(response))
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_whose_clock_or_feed_contradicts_its_coordinator_signs_nothing() {
    let (node, coordinator) = (Node::new(&[]), Coordinator::default());
    append(&node.path("node.toml"), &format!("[coordinator]\nsubmit = \"{}\"\n", coordinator.serve().await));
    coordinator.0.lock().unwrap().clock_seconds = -3600;
    node.add_built(1);
    node.refuses(node.logged(&[]), "seconds ahead of most others");
    coordinator.0.lock().unwrap().clock_seconds = 0;
    node.signs(node.logged(&[]));
    coordinator.0.lock().unwrap().has_more = true;
    node.add_built(2);
    node.refuses(node.logged(&[]), "the coordinator has entries of this feed that are missing here");
}
