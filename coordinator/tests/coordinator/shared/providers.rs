//! What providers of databases and buckets do to a front end: failovers, new passwords, poolers, limits and outages.

use std::collections::HashMap;
use std::fs;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use axum::extract::Request;
use axum::http::{Method, StatusCode};
use axum::response::{IntoResponse as _, Response};
use quorate_proto::ArtifactId;
use quorate_tests::pooler::PgBouncer;
use quorate_tests::services::{Postgres, S3, shared};
use quorate_tests::wire::Wire;

use super::{answer, await_reproduced, command, front_end, releases, sequences, submit, text, until};
use crate::fixture::Network;
use crate::harness::{Place, Running, client};

/// Two front ends. The first one sequences at the start.
struct Pair {
    fronts: [Running; 2],
    places: [Place; 2],
    network: Network,
    written: Vec<ArtifactId>,
    first: Place,
}

impl Pair {
    async fn start(section: &str) -> Self {
        let network = Network::new(1);
        let first = Place::new(&network.policy(1));
        let places = [front_end(&first, section), front_end(&first, section)];
        let sequencer = places[0].start().await;
        until("the first one sequences", async || sequences(&sequencer).await).await;
        let mut pair = Self { fronts: [sequencer, places[1].start().await], places, network, written: Vec::new(), first };
        pair.write().await;
        pair
    }

    /// Submits a result to each front end, and waits until both are ready and have all verdicts so far.
    async fn write(&mut self) {
        for front in &mut self.fronts {
            let (about, items) = releases(&mut self.network, &format!("package{}", self.written.len()), 1);
            submit(front, &items).await;
            self.written.extend(about);
        }
        self.await_readiness("ready").await;
        for (front, artifact) in self.fronts.iter().flat_map(|front| self.written.iter().map(move |artifact| (front, artifact))) {
            let verdict = format!("/api/v1/artifacts/{}/verdict", artifact.digest);
            until("both have the verdict", async || text(front, &verdict).await.contains("\"state\":\"reproduced\"")).await;
        }
    }

    async fn await_readiness(&self, begins: &str) {
        for front in &self.fronts {
            until(begins, async || text(front, "/readyz").await.starts_with(begins)).await;
        }
    }

    fn log(&self, front: usize) -> String {
        fs::read_to_string(self.places[front].folder.path().join("stderr")).unwrap()
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "foreign: PostgreSQL and MinIO"]
async fn front_ends_leave_a_read_only_primary_for_the_promoted_standby_and_take_up_a_new_password() {
    let (primary, s3) = (Postgres::start(), S3::start("http"));
    let database = primary.database("quorate");
    let standby = primary.standby();
    let both = database.replace("/quorate\"", &format!(",127.0.0.1:{}/quorate\"", standby.port));
    let mut pair = Pair::start(&shared(&both, &s3.settings("log", s3.port))).await;

    // The former primary keeps its connections, and goes on answering.
    primary.set("default_transaction_read_only", "on");
    pair.await_readiness("the database or the bucket does not answer, or the database is read-only").await;
    for front in 0..2 {
        assert_eq!(pair.fronts[front].get("/readyz").await.0, 503);
        assert!(pair.log(front).contains("promote a standby"), "{}", pair.log(front));
    }
    standby.promote();
    pair.write().await;

    fs::write(primary.path("secret"), "another").unwrap();
    let others = "select pg_terminate_backend(pid) from pg_stat_activity where application_name = 'quorate'";
    standby.sql("postgres", &format!("alter role quorate password 'another'; commit; {others}"));
    pair.write().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "foreign: PostgreSQL, PgBouncer and MinIO"]
async fn a_log_moves_and_runs_behind_a_pooler_and_on_a_bucket_that_limits_writes_to_one_name() {
    let (postgres, s3) = (Postgres::start(), S3::start("http"));
    postgres.database("quorate");
    let (pooler, (port, refused)) = (PgBouncer::before(&postgres), limit_writes(s3.port).await);
    let section = shared(&postgres.settings("quorate", pooler.port), &s3.settings("log", port));
    let mut network = Network::new(1);
    let place = Place::new(&network.policy(1));
    let mut running = place.start().await;
    let (before, items) = releases(&mut network, "before", 2);
    submit(&mut running, &items).await;
    running.stop();
    let config = super::config_of(&place);
    fs::write(&config, format!("{}{section}", fs::read_to_string(&config).unwrap())).unwrap();
    command(&place, "move --to shared").unwrap();

    let places = [front_end(&place, &section), front_end(&place, &section)];
    let (mut one, mut other) = (places[0].start().await, places[1].start().await);
    for (name, front) in [("one", &mut one), ("other", &mut other)] {
        let (about, items) = releases(&mut network, name, 2);
        submit(front, &items).await;
        await_reproduced(front, &[before.clone(), about].concat()).await;
    }
    assert!(refused.load(Ordering::Relaxed) > 0, "the limit was met");
    for place in &places {
        let log = fs::read_to_string(place.folder.path().join("stderr")).unwrap();
        assert!(!log.contains("ERROR"), "{log}");
    }
}

/// Relays to an S3 server, and takes one write a second for each name, as Cloudflare R2 does. Returns its port, and counts refusals.
async fn limit_writes(server: u16) -> (u16, Arc<AtomicUsize>) {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (port, refused) = (listener.local_addr().unwrap().port(), Arc::<AtomicUsize>::default());
    let (written, counter, client) = (Arc::new(Mutex::new(HashMap::<String, Instant>::new())), Arc::clone(&refused), client());
    let is_too_soon = move |name: &str| {
        let mut written = written.lock().unwrap();
        written.retain(|_, at| at.elapsed() < Duration::from_secs(1));
        let is_recent = written.contains_key(name);
        written.entry(name.to_owned()).or_insert_with(Instant::now);
        is_recent
    };
    let relay = async move |request: Request| {
        let (head, body) = request.into_parts();
        let body = axum::body::to_bytes(body, usize::MAX).await.unwrap();
        if head.method == Method::PUT && is_too_soon(head.uri.path()) {
            counter.fetch_add(1, Ordering::Relaxed);
            return StatusCode::TOO_MANY_REQUESTS.into_response();
        }
        let request = client.request(head.method, format!("http://127.0.0.1:{server}{}", head.uri)).headers(head.headers).body(body);
        match request.send().await {
            Ok(answer) => Response::from(answer).map(axum::body::Body::new),
            Err(_) => StatusCode::BAD_GATEWAY.into_response(),
        }
    };
    let routes = axum::Router::new().fallback(move |request: Request| {
        let relay = relay.clone();
        async move { relay(request).await }
    });
    tokio::spawn(axum::serve(listener, routes).into_future());
    (port, refused)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "foreign: PostgreSQL and MinIO"]
async fn cached_reads_go_on_while_the_bucket_is_away_and_a_wrong_folder_is_named() {
    let (postgres, s3) = (Postgres::start(), S3::start("http"));
    let (database, wire) = (postgres.database("quorate"), Wire::to(s3.port));
    let mut pair = Pair::start(&shared(&database, &s3.settings("log", wire.port))).await;
    let verdicts = answer(&pair.fronts[0], "/api/v1/verdicts").await;

    wire.silence();
    pair.await_readiness("no front end sequences").await;
    // Longer than a front end answers without news of the register.
    tokio::time::sleep(Duration::from_secs(6)).await;
    for front in &pair.fronts {
        assert_eq!(answer(front, "/api/v1/verdicts").await, verdicts);
        await_reproduced(front, &pair.written).await;
    }
    wire.mend();
    pair.write().await;

    let said = command(&front_end(&pair.first, &shared(&database, &s3.settings("lgo", s3.port))), "run").unwrap_err();
    assert!(said.contains("bucket `s3://quorate/lgo` at `http://127.0.0.1:") && said.contains("check `url`"), "{said}");
}
