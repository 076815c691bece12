//! The shared store, with PostgreSQL and MinIO on the same cores: its rate against the embedded store, and front ends of a large log.

use std::time::{Duration, Instant};

use quorate_proto::api::SubmitRequest;
use quorate_tests::services::{Postgres, S3, shared};
use tokio::runtime::Runtime;

use crate::fixture::{Network, artifact, identical};
use crate::ingest::{NODES, drained, feed, start_on, submit_all};
use crate::lookups::Connection;
use crate::{Scale, incidents};

pub(crate) fn run(runtime: &Runtime, scale: Scale, size: usize) {
    let (postgres, s3) = (Postgres::start(), S3::start("http"));
    let section = format!("[postgres]\n{}[bucket]\n{}", postgres.database("rate"), s3.settings("rate", s3.port));
    let [embedded, on_shared] = [None, Some(toml::from_str(&section).unwrap())].map(|section| {
        let mut network = Network::new(u8::try_from(NODES).unwrap());
        let feeds: Vec<_> = (0..NODES).map(|node| feed(&mut network, node, scale.results / NODES)).collect();
        let (core, _folder) = start_on(runtime, &network, section.as_ref());
        while core.app.store().log().published().head.size == 0 {
            std::thread::sleep(Duration::from_millis(10));
        }
        let began = Instant::now();
        runtime.block_on(submit_all(&core, feeds));
        let times = [began.elapsed(), drained(&core).1 - began];
        core.stop();
        times.map(|took| scale.results as f64 / took.as_secs_f64())
    });
    for (at, what) in ["results verified, durable and in the bucket", "the same, until every verdict is logged too"].into_iter().enumerate()
    {
        let percent = 100.0 * on_shared[at] / embedded[at];
        println!("{what}: {:.0} a second (goal 210) = {percent:.0} % of the embedded store's {:.0}", on_shared[at], embedded[at]);
    }
    runtime.block_on(front_ends(&postgres, &s3, size));
}

async fn front_ends(postgres: &Postgres, s3: &S3, size: usize) {
    println!("-- embedded");
    let (_, mut embedded, mut network, groups) = incidents::measure(size).await;
    let began = Instant::now();
    embedded.move_to(&shared(&postgres.database("large"), &s3.settings("large", s3.port)));
    println!("-- shared, after {:.0?} for the move", began.elapsed());
    println!("database: {}", postgres.sql("large", "select pg_size_pretty(pg_database_size('large'))"));
    let mut sequencer = embedded.beside().await;
    let mut result = |name: &str| {
        let about = artifact(name, "1", "");
        SubmitRequest { items: vec![network.nodes[0].sign(&about, identical(&about)).to_message()] }
    };
    let (first, second) = (result("first"), result("second"));
    while sequencer.client.submit(first.clone()).await.is_err() {
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    let began = Instant::now();
    let mut follower = embedded.beside().await;
    let mut connection = Connection::open(&follower.address).await;
    assert_eq!(connection.get("/readyz").await, b"ready");
    println!("a new front end: ready after {:.2?} (goal 10 s), with {} MiB", began.elapsed(), follower.memory().1);
    incidents::direct(&mut connection, groups).await;
    incidents::pages(&mut connection, groups).await;
    println!("memory after these questions: {} MiB at most (goal 300 MiB)", follower.memory().1);
    let began = Instant::now();
    sequencer.kill();
    while follower.client.submit(second.clone()).await.is_err() {
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    println!("failover, from `kill -9` to the next acknowledgement: {:.1?} (goal 10 s)", began.elapsed());
    let began = Instant::now();
    let answer = connection.get(&format!("/api/v1/affected?digest={}&builds=true&limit=1000", incidents::published(0, 0).digest)).await;
    println!("through builds: first page of {} bytes after {:.1?}", answer.len(), began.elapsed());
}
