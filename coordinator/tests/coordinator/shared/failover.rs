//! The sequencer is killed, paused and cut off at each step of a commit, and the database is restored: nothing acknowledged is lost,
//! and no size has two roots.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_proto::verified::FeedItem;
use quorate_tests::services::{Postgres, S3, SECRET, shared};
use quorate_tests::wire::{Trap, Wire};
use quorate_tlog::{Checkpoint, TreeHead};
use rustix::process::{Pid, Signal, kill_process};

use super::{command, front_end, releases, sequences, submit, text, until};
use crate::fixture::{Network, artifact, identical};
use crate::harness::{Place, Running};
use crate::kill::verify_consistency;

/// The requests of a commit, each with its service: the swap, an entry bundle, the checkpoint, and its announcement.
const STEPS: [(Service, &str); 4] = [
    (Service::Database, "quorate-stage/2"),
    (Service::Bucket, "PUT /quorate/log/log/tile/entries"),
    (Service::Bucket, "PUT /quorate/log/log/checkpoint"),
    (Service::Database, "— quorate.example/test"),
];

#[derive(Clone, Copy, Debug)]
enum Service {
    Database,
    Bucket,
}

/// A front end with its own way to each service.
struct Front {
    running: Running,
    place: Place,
    wires: [Wire; 2],
}

/// Two front ends, and everything that clients have seen of them.
struct Cluster {
    /// The sequencer comes first.
    fronts: [Front; 2],
    postgres: Postgres,
    s3: S3,
    network: Network,
    acknowledged: Vec<FeedItem>,
    heads: Vec<TreeHead>,
    _first: Place,
}

impl Cluster {
    async fn start() -> Self {
        let (postgres, s3, network) = (Postgres::start(), S3::start("http"), Network::new(2));
        postgres.database("quorate");
        let first = Place::new(&network.policy(1));
        let front = async || {
            let wires = [postgres.port, s3.port].map(Wire::to);
            let place = front_end(&first, &shared(&postgres.settings("quorate", wires[0].port), &s3.settings("log", wires[1].port)));
            Front { running: place.start().await, place, wires }
        };
        let fronts = [front().await, front().await];
        let mut cluster = Self { fronts, postgres, s3, network, acknowledged: Vec::new(), heads: Vec::new(), _first: first };
        cluster.write(1, 3).await;
        cluster
    }

    fn sign(&mut self, count: usize) -> Vec<FeedItem> {
        let name = format!("package{}", self.network.nodes[0].head.next());
        releases(&mut self.network, &name, count).1
    }

    /// Submits new results to a front end, waits for their verdicts, and puts the sequencer first.
    async fn write(&mut self, to: usize, count: usize) {
        let name = format!("package{}", self.network.nodes[0].head.next());
        let (about, items) = releases(&mut self.network, &name, count);
        self.hand_in(to, items).await;
        for (front, artifact) in self.fronts.iter().flat_map(|front| about.iter().map(move |artifact| (front, artifact))) {
            let verdict = format!("/api/v1/artifacts/{}/verdict", artifact.digest);
            until("both have the verdict", async || text(&front.running, &verdict).await.contains("\"state\":\"reproduced\"")).await;
        }
        self.fronts[to].running.quiet().await;
        if sequences(&self.fronts[1].running).await {
            self.fronts.swap(0, 1);
        }
    }

    async fn hand_in(&mut self, to: usize, items: Vec<FeedItem>) {
        submit(&mut self.fronts[to].running, &items).await;
        self.acknowledged.extend(items);
        self.look().await;
    }

    /// Notes the checkpoints of the front ends, and of the bucket.
    async fn look(&mut self) {
        let copy = tempfile::tempdir().unwrap();
        self.s3.fetch("log/log/checkpoint", &copy.path().join("checkpoint"));
        let mut notes = vec![std::fs::read_to_string(copy.path().join("checkpoint")).unwrap()];
        for front in &self.fronts {
            notes.push(text(&front.running, "/checkpoint").await);
        }
        let key = &self.fronts[0].place.vkey;
        self.heads.extend(notes.iter().filter_map(|note| Some(*Checkpoint::open(note.as_bytes(), key).ok()?.head())));
    }

    /// Has the sequencer begin a commit, until its wire falls silent. Returns the items, which are not acknowledged.
    async fn stall(&mut self, service: Service, trap: Trap) -> Vec<FeedItem> {
        let items = self.sign(3);
        let Front { running, wires, .. } = &mut self.fronts[0];
        wires[service as usize].set(trap);
        tokio::select! {
            answer = running.submit(&items) => panic!("{trap:?}: answered {answer:?}"),
            () = until("the step is reached", async || wires[service as usize].is_silent()) => {}
        }
        // What was sent takes effect meanwhile.
        tokio::time::sleep(Duration::from_millis(200)).await;
        self.look().await;
        items
    }

    fn signal(&self, signal: Signal) {
        kill_process(Pid::from_raw(self.fronts[0].running.pid().cast_signed()).unwrap(), signal).unwrap();
    }

    /// Has the second front end write other results than the first one had begun with.
    async fn go_on(&mut self, unanswered: Vec<FeedItem>) {
        let about = artifact(&format!("other{}", self.acknowledged.len()), "1", "");
        let other = self.network.nodes[1].sign(&about, identical(&about));
        self.hand_in(1, vec![other]).await;
        self.hand_in(1, unanswered).await;
    }

    async fn verify(mut self) {
        self.write(0, 1).await;
        for front in &mut self.fronts {
            let last = front.running.quiet().await;
            let leaves = front.running.leaves(last.size).await;
            let held: BTreeSet<_> = leaves.iter().collect();
            assert_eq!(leaves.len(), held.len(), "a leaf stands twice");
            assert!(self.acknowledged.iter().all(|item| held.contains(&item.envelope)), "an acknowledged result is lost");
            for head in &self.heads {
                verify_consistency(&mut front.running, head, &last).await;
            }
            let (_, listed) = front.running.json("/api/v1/verdicts?limit=500").await;
            assert_eq!(listed["verdicts"].as_array().unwrap().len(), self.acknowledged.len(), "each result has its verdict");
            assert!(!std::fs::read_to_string(front.place.folder.path().join("stderr")).unwrap().contains(SECRET));
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "foreign: PostgreSQL and MinIO"]
async fn the_sequencer_is_killed_before_and_after_each_step() {
    let mut cluster = Cluster::start().await;
    for (service, text) in STEPS {
        for trap in [Trap::Before(text), Trap::After(text)] {
            let unanswered = cluster.stall(service, trap).await;
            let killed = &mut cluster.fronts[0];
            killed.running.kill();
            killed.wires.iter().for_each(Wire::cut);
            cluster.go_on(unanswered).await;
            cluster.fronts[0].running = cluster.fronts[0].place.start().await;
            cluster.write(0, 1).await;
        }
    }
    cluster.verify().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "foreign: PostgreSQL and MinIO"]
async fn the_sequencer_is_paused_past_its_lease_and_its_requests_arrive_late() {
    let mut cluster = Cluster::start().await;
    for (service, trap) in
        STEPS.map(|(service, text)| (service, Trap::Before(text))).into_iter().chain([(STEPS[0].0, Trap::After(STEPS[0].1))])
    {
        let unanswered = cluster.stall(service, trap).await;
        cluster.signal(Signal::STOP);
        cluster.go_on(unanswered).await;
        cluster.fronts[0].wires.iter().for_each(Wire::mend);
        cluster.signal(Signal::CONT);
        cluster.write(0, 1).await;
    }
    cluster.verify().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "foreign: PostgreSQL and MinIO"]
async fn the_sequencer_is_cut_off_from_either_service_and_the_database_crashes() {
    let mut cluster = Cluster::start().await;
    for service in [Service::Database, Service::Bucket] {
        cluster.fronts[0].wires[service as usize].silence();
        let items = cluster.sign(2);
        cluster.go_on(items).await;
        let cut_off = &cluster.fronts[0];
        until("it says so", async || text(&cut_off.running, "/readyz").await.contains("does not answer")).await;
        assert_eq!(cut_off.running.get("/api/v1/verdicts").await.0, 503, "it gives no answer that is out of date");
        cut_off.wires[service as usize].mend();
        cluster.write(0, 1).await;
    }
    cluster.postgres.crash();
    cluster.write(1, 1).await;
    cluster.verify().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "foreign: PostgreSQL and MinIO"]
async fn a_database_from_a_backup_catches_up_with_the_bucket_and_an_old_bucket_is_refused() {
    let mut cluster = Cluster::start().await;
    cluster.postgres.back_up("quorate");
    cluster.write(0, 300).await;
    cluster.postgres.restore("quorate");
    cluster.write(1, 2).await;

    // Now with a later policy, a batch of which only the tiles were written, and no front end that remembers anything.
    let policy = format!("{}# after the backup\n", cluster.network.policy(1));
    let file = cluster.fronts[0].place.folder.path().join("later.toml");
    std::fs::write(&file, &policy).unwrap();
    command(&cluster.fronts[0].place, &format!("policy --set {}", file.display())).unwrap();
    for front in &cluster.fronts {
        until("it has the policy", async || text(&front.running, "/api/v1/policy").await == policy).await;
    }
    cluster.write(0, 1).await;
    let unanswered = cluster.stall(STEPS[2].0, Trap::Before(STEPS[2].1)).await;
    for front in cluster.fronts.iter_mut().rev() {
        front.running.kill();
        front.wires.iter().for_each(Wire::cut);
    }
    cluster.postgres.restore("quorate");
    for front in &mut cluster.fronts {
        front.running = front.place.start().await;
    }
    // As many leaves as the lost batch had, so the names of their files are the same.
    let others = ["x", "y"].map(|name| artifact(name, "1", ""));
    let others = others.iter().map(|about| cluster.network.nodes[1].sign(about, identical(about))).collect();
    cluster.hand_in(1, others).await;
    cluster.hand_in(0, unanswered).await;
    assert_eq!(command(&cluster.fronts[0].place, "policy").unwrap(), policy);

    cluster.write(0, 1).await;
    let (copy, size) = (tempfile::NamedTempFile::new().unwrap(), cluster.fronts[0].running.head().await.size);
    cluster.s3.fetch("log/log/checkpoint", copy.path());
    cluster.fronts[0].running.kill();
    cluster.s3.remove("log/log/checkpoint");
    let log = cluster.fronts[1].place.folder.path().join("stderr");
    until("it refuses", async || {
        std::fs::read_to_string(&log).unwrap().contains(&format!("the bucket has 0 entries, but the log had {size}"))
    })
    .await;
    assert_eq!(cluster.postgres.sql("quorate", "select size from quorate_register"), size.to_string());
    cluster.s3.store("log/log/checkpoint", copy.path());
    cluster.fronts[0].running = cluster.fronts[0].place.start().await;
    cluster.verify().await;
}
