//! Tests of the order of jobs in a folder.

#![expect(clippy::unwrap_used, reason = "tests")]
use super::*;
use crate::queue::Enqueued;

fn job(package: &str) -> Job {
    Job::of(package.parse().unwrap())
}

fn at(seconds: i64) -> Timestamp {
    Timestamp::from_unix_seconds(seconds)
}

fn number(backlog: &Backlog, state: &str) -> usize {
    backlog.counts().states.iter().find(|(name, _)| *name == state).unwrap().1
}

fn next(backlog: &mut Backlog) -> Option<String> {
    backlog.claim_next(at(100_000)).unwrap().map(|(_, job)| job.package.to_string())
}

#[test]
fn jobs_from_before_and_after_the_start_are_built_once_and_people_come_first() {
    let dir = tempfile::tempdir().unwrap();
    let queue = Queue::open(dir.path()).unwrap();
    queue.enqueue(&job("pkg:pypi/a@1"), Lane::Feed).unwrap();
    queue.enqueue(&job("pkg:pypi/b@1"), Lane::Feed).unwrap();
    let mut backlog = Backlog::open(queue.clone(), at(0)).unwrap();
    queue.enqueue(&job("pkg:pypi/c@1"), Lane::Watched).unwrap();
    assert_eq!(queue.enqueue(&job("pkg:pypi/b@1"), Lane::Asked).unwrap().1, Enqueued::Already);
    backlog.refresh(at(0)).unwrap();
    let ready = backlog.counts().ready.into_iter().filter(|(_, count)| *count > 0);
    assert_eq!(ready.collect::<Vec<_>>(), [(["asked", "pypi"], 1), (["watched", "pypi"], 1), (["feed", "pypi"], 1)]);
    let order: Vec<_> = std::iter::from_fn(|| next(&mut backlog)).collect();
    assert_eq!(order, ["pkg:pypi/b@1", "pkg:pypi/c@1", "pkg:pypi/a@1"]);
    backlog.refresh(at(0)).unwrap();
    assert_eq!((next(&mut backlog), number(&backlog, "building")), (None, 3));
}

#[test]
fn a_job_that_failed_comes_back_after_its_pause_and_one_that_was_given_up_when_it_is_added_again() {
    let dir = tempfile::tempdir().unwrap();
    let queue = Queue::open(dir.path()).unwrap();
    let (id, _) = queue.enqueue(&job("pkg:pypi/a@1"), Lane::Asked).unwrap();
    let mut backlog = Backlog::open(queue.clone(), at(0)).unwrap();
    drop(backlog.claim_next(at(100_000)).unwrap());
    let until = backlog.postpone(id, "registry".to_owned(), at(1000)).unwrap();
    backlog.refresh(at(1001)).unwrap();
    assert_eq!((next(&mut backlog), number(&backlog, "waiting")), (None, 1));
    backlog.refresh(until).unwrap();
    drop(backlog.claim_next(at(100_000)).unwrap().unwrap());
    backlog.reject(id, "no digest".to_owned(), until).unwrap();
    assert_eq!((number(&backlog, "rejected"), number(&backlog, "building")), (1, 0));
    queue.enqueue(&job("pkg:pypi/a@1"), Lane::Asked).unwrap();
    backlog.refresh(until).unwrap();
    assert_eq!((number(&backlog, "rejected"), next(&mut backlog).as_deref()), (0, Some("pkg:pypi/a@1")));
}

#[test]
fn a_job_that_fails_again_and_again_does_not_hold_up_new_ones() {
    let dir = tempfile::tempdir().unwrap();
    let queue = Queue::open(dir.path()).unwrap();
    let (failing, _) = queue.enqueue(&job("pkg:pypi/failing@1"), Lane::Asked).unwrap();
    queue.postpone(failing, "registry".to_owned(), Timestamp::from(std::time::SystemTime::now())).unwrap();
    queue.enqueue(&job("pkg:pypi/new@1"), Lane::Asked).unwrap();
    let later = Timestamp::from(std::time::SystemTime::now()).plus(Duration::from_hours(1));
    let mut backlog = Backlog::open(queue, later).unwrap();
    let order = [(); 2].map(|()| backlog.claim_next(later).unwrap().unwrap().1.package.to_string());
    assert_eq!(order, ["pkg:pypi/new@1", "pkg:pypi/failing@1"]);
}

#[test]
fn a_job_stands_by_over_a_restart_until_a_dissent_or_a_person_calls_it() {
    let dir = tempfile::tempdir().unwrap();
    let queue = Queue::open(dir.path()).unwrap();
    let [disputed, asked] = ["pkg:pypi/a@1", "pkg:pypi/b@1"].map(job);
    let mut backlog = Backlog::open(queue.clone(), at(0)).unwrap();
    for job in [&disputed, &asked] {
        queue.enqueue(job, Lane::Watched).unwrap();
        backlog.refresh(at(0)).unwrap();
        let (claim, _) = backlog.claim_next(at(0)).unwrap().unwrap();
        backlog.stand_by(claim, Standby::Dissent, at(200_000), at(0)).unwrap();
        assert_eq!(queue.enqueue(job, Lane::Watched).unwrap().1, Enqueued::Already);
    }
    let mut backlog = Backlog::open(queue.clone(), at(0)).unwrap();
    assert_eq!((next(&mut backlog), number(&backlog, "waiting"), backlog.counts().oldest), (None, 2, None));
    backlog.call(Release::of(&disputed.package), at(0)).unwrap();
    assert_eq!([next(&mut backlog), next(&mut backlog)], [Some("pkg:pypi/a@1".to_owned()), None]);
    queue.enqueue(&asked, Lane::Asked).unwrap();
    backlog.refresh(at(0)).unwrap();
    assert_eq!((next(&mut backlog).as_deref(), backlog.standing_by().len(), number(&backlog, "waiting")), (Some("pkg:pypi/b@1"), 0, 0));
}

#[test]
fn without_notices_the_folder_is_read_again() {
    let dir = tempfile::tempdir().unwrap();
    let queue = Queue::open(dir.path()).unwrap();
    let mut backlog = Backlog { news: None, ..Backlog::open(queue.clone(), at(0)).unwrap() };
    queue.enqueue(&job("pkg:pypi/a@1"), Lane::Asked).unwrap();
    backlog.refresh(at(0)).unwrap();
    assert_eq!(next(&mut backlog), None);
    backlog.opened = Instant::now().checked_sub(AGAIN_EVERY).unwrap();
    backlog.refresh(at(0)).unwrap();
    assert_eq!(next(&mut backlog).as_deref(), Some("pkg:pypi/a@1"));
}

#[test]
fn waiting_jobs_from_feeds_can_be_given_up_and_only_the_latest_are_remembered() {
    let dir = tempfile::tempdir().unwrap();
    let queue = Queue::open(dir.path()).unwrap();
    let (paused, _) = queue.enqueue(&job("pkg:pypi/paused@1"), Lane::Feed).unwrap();
    queue.postpone(paused, "registry".to_owned(), at(0)).unwrap();
    let (ready, _) = queue.enqueue(&job("pkg:pypi/ready@1"), Lane::Feed).unwrap();
    let (listed, _) = queue.enqueue(&job("pkg:pypi/listed@1"), Lane::Watched).unwrap();
    let mut backlog = Backlog::open(queue.clone(), at(0)).unwrap();
    assert_eq!(backlog.changes().len(), 3);

    for id in [paused, ready, listed] {
        backlog.reject(id, "the queue is full".to_owned(), at(0)).unwrap();
    }
    assert_eq!(["ready", "waiting", "rejected"].map(|state| number(&backlog, state)), [0, 0, 3]);
    assert!(matches!(backlog.changes()[..], [Change::Gone(_), Change::Gone(_), Change::Gone(_)]));

    let mut restarted = Backlog::open(queue.clone(), at(0)).unwrap();
    restarted.forget_rejected_from_feeds(1).unwrap();
    assert_eq!(queue.rejected().unwrap().len(), 2);
    restarted.forget_rejected_from_feeds(0).unwrap();
    assert_eq!(queue.rejected().unwrap().iter().map(|job| job.id).collect::<Vec<_>>(), [listed]);
}
