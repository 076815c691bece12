//! Measures a queue in PostgreSQL with a million jobs waiting: how many a second are claimed, completed with a finding of 90 KB, and
//! removed. `tests/components.md` derives the goal of 7.
//!
//! Run `cargo bench -p quorate-node --bench claims`; a number after `--` replaces the million. It starts a PostgreSQL of its own.

use std::time::{Duration, Instant, SystemTime};

use quorate_node::attest::Finding;
use quorate_node::queue::{Completed, Queue};
use quorate_tests::services::Postgres;

const COUNTED: Duration = Duration::from_secs(10);

fn main() -> anyhow::Result<()> {
    let waiting: u32 = std::env::args().find_map(|argument| argument.parse().ok()).unwrap_or(1_000_000);
    let (postgres, folder, now) = (Postgres::start(), tempfile::tempdir()?, || SystemTime::now().into());
    let mut jobs = Queue::open(folder.path())?.run(Some(&toml::from_str(&postgres.database("quorate"))?), now())?;
    let fill = format!(
        r#"insert into quorate_jobs (id, job, lane, kind, state, added, since)
        select sha256((package || E'\n')::bytea), ('{{"package":"' || package || '"}}')::bytea, 2, kind, 'ready', at, at
        from generate_series(1, {waiting}) number, lateral (select (array['npm', 'pypi', 'cargo'])[number % 3 + 1] kind) kinds,
            lateral (select 'pkg:' || kind || '/sample-' || number || '@1' package, now() + number * interval '1 microsecond' as at) jobs"#
    );
    for statement in [&fill, "vacuum analyze", "checkpoint"] {
        postgres.sql("quorate", statement);
    }
    let small: Finding = serde_json::from_str(include_str!("../tests/data/golden/staged.json"))?;
    for finding in [Finding { blobs: vec![vec![b'x'; 66_000]], ..small.clone() }, small] {
        let (began, mut count) = (Instant::now(), 0_u32);
        while began.elapsed() < COUNTED {
            // The node does this once in a round, which has several jobs at such a pace.
            jobs.refresh(now())?;
            let Some((claim, job)) = jobs.claim(now())? else { break };
            anyhow::ensure!(jobs.complete(&claim, Ok(&finding), now())? == Completed::Staged, "the claim has ended");
            jobs.finish(job.id)?;
            count += 1;
        }
        let (rate, kilobytes) = (f64::from(count) / began.elapsed().as_secs_f64(), serde_json::to_vec(&finding)?.len() / 1000);
        println!("{waiting} waiting, findings of {kilobytes} KB: {rate:.0} claims and completions a second (goal 7)");
    }
    let began = Instant::now();
    jobs.counts()?;
    println!("counting them for /metrics: {:.0?}", began.elapsed());
    Ok(())
}
