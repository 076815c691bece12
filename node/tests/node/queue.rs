//! One suite for the queue in files and in PostgreSQL, and how jobs move between the two.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, SystemTime};

use quorate_node::attest::Finding;
use quorate_node::pipeline::Job;
use quorate_node::queue::{Arrival, Change, Claim, Completed, Failure, JobId, Jobs, Lane, Queue, QueueError, Sourceless};
use quorate_postgres::{Database, DatabaseError, Settings};
use quorate_proto::Timestamp;
use quorate_proto::result::Outcome;
use quorate_tally::crew::{Release, Standby};
use quorate_tests::pooler::PgBouncer;
use quorate_tests::services::Postgres;

const SUITE: [fn(Run); 9] = [order, out_of_turn, one_turn, failures, findings, standing_by, counts, giving_up, clock_jumps];

/// A queue with its running node, and a clock.
struct Run {
    jobs: Box<dyn Jobs>,
    queue: Queue,
    database: Option<Settings>,
    now: Timestamp,
    _folder: tempfile::TempDir,
}

fn job(name: &str) -> Job {
    Job::of(format!("pkg:{name}@1").parse().unwrap())
}

fn finding() -> Finding {
    serde_json::from_str(include_str!("../data/golden/staged.json")).unwrap()
}

impl Run {
    fn new(database: Option<Settings>) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let (queue, now) = (Queue::open(folder.path()).unwrap(), Timestamp::from(SystemTime::now()));
        Self { jobs: queue.run(database.as_ref(), now).unwrap(), queue, database, now, _folder: folder }
    }

    fn add(&mut self, name: &str, lane: Lane) {
        // Files get their times in steps of some milliseconds.
        std::thread::sleep(Duration::from_millis(12));
        self.queue.enqueue(&job(name), lane).unwrap();
        self.wait(1);
    }

    fn wait(&mut self, seconds: u64) {
        self.now = self.now.plus(Duration::from_secs(seconds));
        self.jobs.refresh(self.now).unwrap();
    }

    fn restart(&mut self) {
        self.jobs = self.queue.run(self.database.as_ref(), self.now).unwrap();
        self.wait(0);
    }

    fn claim(&mut self) -> Option<Claim> {
        self.jobs.claim(self.now).unwrap().map(|(claim, _)| claim)
    }

    fn end(&mut self, outcome: Result<&Finding, &Failure>) -> Completed {
        let claim = self.claim().unwrap();
        self.jobs.complete(&claim, outcome, self.now).unwrap()
    }

    /// The jobs as `quorate-node queue` lists them.
    fn listed(&self) -> String {
        let (pending, rejected) = self.queue.listed(self.now).unwrap();
        let lines = pending.iter().chain(&rejected).map(|job| format!("{} {}", job.job.package.name(), job.state.name()));
        lines.collect::<Vec<_>>().join(", ")
    }
}

fn order(mut run: Run) {
    for name in ["npm/a", "npm/b", "npm/c", "pypi/d", "cargo/e", "pypi/moved"] {
        run.add(name, Lane::Feed);
    }
    run.add("npm/watched", Lane::Watched);
    run.add("pypi/moved", Lane::Asked);
    run.add("npm/watched", Lane::Feed);
    let expected = ["pypi/moved", "npm/watched", "cargo/e", "npm/a", "pypi/d", "npm/b", "npm/c"];
    assert_eq!(run.listed(), expected.map(|name| format!("{} ready", name.split_once('/').unwrap().1)).join(", "));
    let claims: Vec<_> = std::iter::from_fn(|| run.claim()).collect();
    assert_eq!(claims.iter().map(Claim::id).collect::<Vec<_>>(), expected.map(|name| JobId::of(&job(name))));
    run.add("npm/a", Lane::Feed);
    run.wait(3_600);
    assert!(run.claim().is_none() && run.listed().matches("building").count() == 7, "a claim lasts while its node runs");
    drop(claims);
    run.restart();
    run.wait(60);
    assert_eq!(std::iter::from_fn(|| run.claim()).count(), 7, "and no longer");
}

fn out_of_turn(mut run: Run) {
    let arrivals = |run: &mut Run| run.jobs.arrivals().into_iter().map(Arrival::id).collect::<Vec<_>>();
    run.add("pypi/old", Lane::Watched);
    std::thread::sleep(Duration::from_millis(12));
    let (new, _) = run.queue.enqueue_released(&job("pypi/new"), Lane::Watched, Some(run.now)).unwrap();
    run.add("pypi/last", Lane::Watched);
    assert_eq!(arrivals(&mut run), [new]);
    let (claim, _) = run.jobs.claim_early(new, run.now).unwrap().unwrap();
    assert!(run.jobs.claim_early(new, run.now).unwrap().is_none() && run.listed() == "old ready, new building, last ready");
    run.jobs.give_back(&claim, run.now).unwrap();
    drop(claim);
    run.wait(1);
    assert_eq!((run.listed().as_str(), arrivals(&mut run)), ("old ready, new ready, last ready", vec![]));
    run.restart();
    assert_eq!(arrivals(&mut run), [new], "a restart forgets which accounts were made");

    // However often a paused forge fails it, a young release is looked at again within a minute.
    for pause in [30, 60, 60, 60] {
        let (claim, _) = run.jobs.claim_early(new, run.now).unwrap().unwrap();
        let completed = run.jobs.complete(&claim, Err(&Failure::Temporary("paused".to_owned())), run.now).unwrap();
        assert_eq!(completed, Completed::Postponed(run.now.plus(Duration::from_secs(pause))));
        drop(claim);
        assert!(run.jobs.claim_early(new, run.now).unwrap().is_none());
        run.wait(pause);
        assert_eq!(arrivals(&mut run), [new]);
    }
    let (claim, _) = run.jobs.claim_early(new, run.now).unwrap().unwrap();
    run.jobs.stand_by(claim, Standby::Dissent, run.now.plus(Duration::from_hours(9)), run.now).unwrap();
    run.jobs.call(Some(&[Release::of(&job("pypi/new").package)]), run.now).unwrap();
    assert_eq!(arrivals(&mut run), [new], "a dissent brings it before the builds");
    assert_eq!(std::iter::from_fn(|| run.claim()).collect::<Vec<_>>().len(), 3);
}

fn failures(mut run: Run) {
    run.add("pypi/a", Lane::Asked);
    for pause in [30, 60, 120] {
        let until = run.now.plus(Duration::from_secs(pause));
        assert_eq!(run.end(Err(&Failure::Temporary("registry".to_owned()))), Completed::Postponed(until));
        run.restart();
        run.wait(pause - 1);
        assert!(run.claim().is_none() && run.listed() == "a waiting");
        run.wait(1);
    }
    run.add("pypi/new", Lane::Asked);
    assert_eq!(run.listed(), "new ready, a ready");
    assert_eq!(run.end(Err(&Failure::Final("no digest".to_owned()))), Completed::Rejected);
    let mut denials = 0;
    while run.end(Err(&Failure::Denied("404".to_owned()))) != Completed::Rejected {
        denials += 1;
        run.wait(3_600);
    }
    assert_eq!((denials, run.listed().as_str()), (30, "a rejected, new rejected"));
    run.add("pypi/a", Lane::Feed);
    assert_eq!(run.listed(), "a ready, new rejected");
    assert!(run.jobs.claim(run.now).unwrap().unwrap().1.retry.is_none(), "it begins anew");
}

fn findings(mut run: Run) {
    let ids = ["pypi/a", "pypi/b", "pypi/c"].map(|name| {
        run.add(name, Lane::Asked);
        let claim = run.claim().unwrap();
        assert_eq!([(); 2].map(|()| run.jobs.complete(&claim, Ok(&finding()), run.now).unwrap()), [Completed::Staged, Completed::TooLate]);
        claim.id()
    });
    run.restart();
    run.wait(3_600);
    assert!(run.claim().is_none());
    assert_eq!(run.jobs.built().unwrap().into_iter().map(|(_, id)| id).collect::<Vec<_>>(), ids);
    assert_eq!(run.jobs.staged(ids[0], run.now).unwrap(), Some(finding()));
    run.jobs.finish(ids[0]).unwrap();
    run.jobs.reject(ids[1], "too large".to_owned(), run.now).unwrap();
    let mut untagged = Finding { outcome: Outcome::SourceUnavailable { summary: String::new() }, finished_at: run.now, ..finding() };
    untagged.registry.published_at = None;
    run.jobs.revisit(ids[2], &Sourceless::of(&untagged).unwrap(), run.now).unwrap();
    assert_eq!((run.listed().as_str(), run.jobs.built().unwrap().len()), ("c waiting, b rejected", 0));
    assert_eq!(run.jobs.counts().unwrap().oldest, None, "a job that awaits its source is never overdue");
    run.add("pypi/c", Lane::Feed);
    assert_eq!(run.claim().unwrap().id(), ids[2]);
}

fn standing_by(mut run: Run) {
    for name in ["pypi/disputed", "pypi/asked", "pypi/rest"] {
        run.add(name, Lane::Watched);
        let claim = run.claim().unwrap();
        run.jobs.stand_by(claim, Standby::Dissent, run.now.plus(Duration::from_hours(9)), run.now).unwrap();
        run.add(name, Lane::Watched);
    }
    run.restart();
    assert!(run.claim().is_none());
    let releases = ["pypi/disputed", "pypi/unknown"].map(|name| Release::of(&job(name).package));
    assert_eq!([(); 2].map(|()| run.jobs.call(Some(&releases), run.now).unwrap()), [1, 0]);
    run.add("pypi/asked", Lane::Asked);
    assert_eq!(run.listed(), "asked ready, disputed ready, rest waiting");
    let _claims = [run.claim().unwrap(), run.claim().unwrap()];
    assert_eq!(run.jobs.call(None, run.now).unwrap(), 1);
    assert!(run.claim().is_some());
}

fn giving_up(mut run: Run) {
    run.add("pypi/paused", Lane::Feed);
    run.end(Err(&Failure::Temporary("registry".to_owned())));
    run.add("pypi/ready", Lane::Feed);
    run.add("pypi/listed", Lane::Watched);
    let [paused, ready, listed] = ["pypi/paused", "pypi/ready", "pypi/listed"].map(|name| JobId::of(&job(name)));
    let readiness = |run: &mut Run| -> BTreeMap<_, _> {
        let of_change = |change| match change {
            Change::Waits(job) => (job.id, Some(job.is_ready)),
            Change::Gone(id) => (id, None),
        };
        run.jobs.changes().into_iter().map(of_change).collect()
    };
    let expected = BTreeMap::from([(paused, Some(false)), (ready, Some(true)), (listed, Some(true))]);
    assert_eq!(readiness(&mut run), expected);
    run.restart();
    assert_eq!(readiness(&mut run), expected);
    for id in [paused, ready] {
        run.jobs.reject(id, "the queue is full".to_owned(), run.now).unwrap();
    }
    assert_eq!(readiness(&mut run), [(paused, None), (ready, None)].into());
    run.jobs.forget_rejected_from_feeds(1).unwrap();
    assert_eq!(run.listed(), "listed ready, ready rejected");
}

/// A job that is given back keeps its turn, so that it is not compared again.
fn one_turn(mut run: Run) {
    let turn = |run: &mut Run| match run.jobs.changes().pop() {
        Some(Change::Waits(job)) => job.turn,
        other => panic!("{other:?}"),
    };
    run.add("pypi/a", Lane::Watched);
    let first = turn(&mut run);
    let claim = run.claim().unwrap();
    run.jobs.give_back(&claim, run.now).unwrap();
    drop(claim);
    run.wait(1);
    assert_eq!(turn(&mut run), first);
}

fn counts(mut run: Run) {
    for name in ["npm/a", "npm/b", "npm/c", "npm/d", "npm/e", "npm/f"] {
        run.add(name, Lane::Feed);
    }
    let first = run.queue.listed(run.now).unwrap().0[0].added;
    for failure in [Failure::Temporary, Failure::Final] {
        run.end(Err(&failure(String::new())));
    }
    run.end(Ok(&finding()));
    let (_claim, counts) = (run.claim(), run.jobs.counts().unwrap());
    assert_eq!(counts.states, [("ready", 2), ("building", 1), ("built", 1), ("waiting", 1), ("rejected", 1)]);
    assert_eq!(counts.ready.into_iter().filter(|(_, count)| *count > 0).collect::<Vec<_>>(), [(["feed", "npm"], 2)]);
    assert_eq!(counts.oldest, Some(first));
}

#[test]
fn the_suite_passes_with_files() {
    for case in SUITE {
        case(Run::new(None));
    }
}

fn database(postgres: &Postgres, name: &str) -> Settings {
    toml::from_str(&postgres.database(name)).unwrap()
}

/// The pause of a failed job keeps its length.
fn clock_jumps(mut run: Run) {
    run.queue.enqueue(&job("pypi/a"), Lane::Watched).unwrap();
    run.wait(0);
    let claim = run.claim().unwrap();
    run.jobs.complete(&claim, Err(&Failure::Temporary("status 503".to_owned())), run.now).unwrap();
    drop(claim);
    for seconds in [365 * 86_400, -2 * 365 * 86_400, 7200] {
        run.now = Timestamp::from_unix_seconds(run.now.unix_seconds() + seconds);
        run.jobs.move_pauses(seconds, run.now).unwrap();
        run.wait(5);
        assert!(run.claim().is_none(), "{seconds}");
    }
    run.wait(20);
    assert!(run.claim().is_some());
}

#[test]
#[ignore = "foreign: PostgreSQL and MinIO"]
fn the_suite_passes_with_postgresql() {
    let postgres = Postgres::start();
    SUITE.into_iter().enumerate().for_each(|(number, case)| case(Run::new(Some(database(&postgres, &format!("case{number}"))))));
}

#[test]
#[ignore = "foreign: PostgreSQL and PgBouncer"]
fn the_suite_passes_behind_a_pooler_and_leaves_no_statement_there() {
    let postgres = Postgres::start();
    let pooler = PgBouncer::before(&postgres);
    postgres.database("quorate");
    let settings: Settings = toml::from_str(&postgres.settings("quorate", pooler.port)).unwrap();
    for case in SUITE {
        case(Run::new(Some(settings.clone())));
        postgres.sql("quorate", "delete from quorate_jobs");
    }
    let direct = toml::from_str(&postgres.settings("quorate", postgres.port)).unwrap();
    let prepared = |settings| Database::new(settings).unwrap().query("select from pg_prepared_statements", &[]).unwrap().len();
    assert_eq!([&settings, &direct].map(prepared), [0, 1]);
    let wrong = Settings { password_file: Some(postgres.path("pgbouncer.ini")), ..settings };
    assert!(matches!(Database::new(&wrong).unwrap().query("select", &[]), Err(DatabaseError::Failed { .. })));
}

#[test]
#[ignore = "foreign: PostgreSQL and MinIO"]
fn the_options_of_libpq_for_tls_are_honoured() {
    let mut postgres = Postgres::start();
    let (plain, rules) = (database(&postgres, "quorate"), postgres.path("data/pg_hba.conf"));
    let certified = "hostssl quorate all 127.0.0.1/32 scram-sha-256 clientcert=verify-ca\n";
    std::fs::write(&rules, certified.to_owned() + &std::fs::read_to_string(&rules).unwrap()).unwrap();
    postgres.set("ssl_ca_file", "../authority.pem");
    postgres.crash();
    let [authority, certificate, key] =
        ["authority.pem", "public.crt", "private.key"].map(|name| postgres.path(name).display().to_string());
    let (trusted, own) = (format!("sslrootcert={authority}"), format!("sslcert={certificate}&sslkey={key}"));
    for (host, options, refusal) in [
        ("127.0.0.1", format!("sslmode=verify-full&{trusted}&{own}"), None),
        ("other.example", format!("sslmode=verify-ca&{trusted}&{own}"), None),
        ("other.example", format!("sslmode=verify-full&{trusted}&{own}"), Some("not valid for name")),
        ("127.0.0.1", format!("sslmode=verify-ca&sslrootcert={certificate}&{own}"), Some("UnknownIssuer")),
        ("127.0.0.1", format!("sslmode=verify-ca&{own}"), Some("UnknownIssuer")),
        ("127.0.0.1", trusted.clone(), Some("requires a valid client certificate")),
    ] {
        let url = format!("postgresql://quorate@{host}:{}/quorate?hostaddr=127.0.0.1&{options}", postgres.port);
        match (Database::new(&Settings { url, ..plain.clone() }).unwrap().query("select", &[]), refusal) {
            (Ok(_), None) => {}
            (Err(DatabaseError::Failed { cause, .. }), Some(refusal)) if cause.contains(refusal) => {}
            (outcome, _) => panic!("{host} {options}: {outcome:?}"),
        }
    }
}

#[test]
#[ignore = "foreign: PostgreSQL and MinIO"]
fn no_job_is_claimed_twice_and_a_late_finding_meets_the_fence() {
    let postgres = Postgres::start();
    let settings = database(&postgres, "quorate");
    let mut runs = [(); 4].map(|()| Run::new(Some(settings.clone())));
    (0..200).for_each(|number| drop(runs[0].queue.enqueue(&job(&format!("npm/p{number}")), Lane::Feed)));
    (0..200).for_each(|_| runs[0].wait(0));
    let claims: Vec<Vec<Claim>> = std::thread::scope(|scope| {
        let threads: Vec<_> = runs.iter_mut().map(|run| scope.spawn(|| std::iter::from_fn(|| run.claim()).collect())).collect();
        threads.into_iter().map(|thread| thread.join().unwrap()).collect()
    });
    let ids: Vec<_> = claims.iter().flatten().map(Claim::id).collect();
    assert_eq!((ids.len(), ids.iter().collect::<BTreeSet<_>>().len()), (200, 200));

    let mut successor = Run::new(Some(settings));
    successor.wait(60);
    let taken: Vec<_> = std::iter::from_fn(|| successor.claim()).collect();
    for (run, claims) in runs.iter_mut().zip(&claims) {
        assert!(claims.iter().all(|late| run.jobs.complete(late, Ok(&finding()), run.now).unwrap() == Completed::TooLate));
    }
    assert_eq!((taken.len(), successor.jobs.complete(&taken[0], Ok(&finding()), successor.now).unwrap()), (200, Completed::Staged));
}

#[test]
#[ignore = "foreign: PostgreSQL and MinIO"]
fn jobs_move_into_the_database_and_back_in_every_state() {
    let postgres = Postgres::start();
    let mut run = Run::new(None);
    for name in ["npm/a", "npm/b", "npm/c", "npm/d"] {
        run.add(name, Lane::Feed);
    }
    run.end(Ok(&finding()));
    for failure in [Failure::Temporary, Failure::Final] {
        run.end(Err(&failure(String::new())));
    }
    for (database, rows) in [(Some(database(&postgres, "quorate")), "4"), (None, "0")] {
        run.database = database;
        run.restart();
        (0..4).for_each(|_| run.wait(0));
        assert_eq!(
            (run.listed().as_str(), postgres.sql("quorate", "select count(*) from quorate_jobs").as_str()),
            ("a built, d ready, b waiting, c rejected", rows)
        );
        assert_eq!(run.jobs.staged(JobId::of(&job("npm/a")), run.now).unwrap(), Some(finding()));
    }
    postgres.sql("quorate", "update quorate_schemas set version = 2");
    let newer = toml::from_str(&postgres.settings("quorate", postgres.port)).unwrap();
    assert!(
        matches!(run.queue.run(Some(&newer), run.now), Err(error @ QueueError::Database(_)) if error.to_string().contains("version 2"))
    );
}

#[test]
#[ignore = "foreign: PostgreSQL and MinIO"]
fn a_restored_database_loses_no_job_and_brings_back_no_finding() {
    let postgres = Postgres::start();
    let mut run = Run::new(Some(database(&postgres, "quorate")));
    run.add("npm/signed", Lane::Feed);
    run.end(Ok(&finding()));
    run.add("npm/again", Lane::Feed);
    run.end(Err(&Failure::Final(String::new())));
    postgres.back_up("quorate");
    run.jobs.finish(JobId::of(&job("npm/signed"))).unwrap();
    run.add("npm/done", Lane::Feed);
    run.jobs.finish(JobId::of(&job("npm/done"))).unwrap();
    run.add("npm/again", Lane::Feed);
    run.add("npm/new", Lane::Watched);

    // Under a running node, with a restart, and with a move back into files.
    let afterwards: [fn(&mut Run); 3] = [
        |_| {},
        Run::restart,
        |run| {
            run.database = None;
            run.restart();
        },
    ];
    for (round, then) in afterwards.into_iter().enumerate() {
        postgres.restore("quorate");
        then(&mut run);
        (0..3).for_each(|_| run.wait(1));
        let listed = run.listed();
        assert!(listed.starts_with("new ready") && !listed.contains("done"), "{listed}");
        assert!(round > 0 || listed == "new ready, signed ready, again ready", "{listed}");
    }
}

#[test]
#[ignore = "foreign: PostgreSQL and MinIO"]
fn jobs_that_an_earlier_release_has_queued_outlast_a_restore() {
    let postgres = Postgres::start();
    let settings = database(&postgres, "quorate");
    let mut earlier = Run::new(Some(settings.clone()));
    postgres.back_up("quorate");
    earlier.add("npm/a", Lane::Feed);
    earlier.end(Ok(&finding()));
    let mut run = Run::new(Some(settings));
    assert_eq!(run.listed(), "a built");
    postgres.restore("quorate");
    run.restart();
    assert_eq!(run.listed(), "a ready");
}
