//! Tests the removal of old entries from the own feed: SPEC feed: Pruning.

use quorate_gossip::FeedStore as _;
use quorate_proto::format::{Format, FormatError};
use quorate_tests::{Member, SIGNED_AT, artifact, different, failed, identical};

use super::*;

const HOUR: Duration = Duration::from_hours(1);
const DAYS_3: Duration = Duration::from_hours(72);

/// A node whose results each name an evidence file, and another node.
struct Node {
    dir: TempDir,
    own: Member,
    other: Member,
}

fn later() -> Timestamp {
    Timestamp::from_unix_seconds(SIGNED_AT).plus(DAYS_3 + HOUR)
}

fn file(number: u64) -> ArtifactId {
    artifact("a", &number.to_string(), b"a")
}

fn evidence(number: u64) -> Digest {
    Digest::of(&number.to_le_bytes())
}

impl Node {
    fn new() -> Self {
        let node = Self { dir: tempfile::tempdir().unwrap(), own: Member::new(1), other: Member::new(2) };
        begin(node.dir.path(), &node.own.node()).unwrap();
        node
    }

    fn open(&self) -> Result<Feeds, FeedError> {
        let own = Own { node: self.own.node(), operator: self.own.operator() };
        let blobs = BlobStore::open(&self.dir.path().join("blobs")).unwrap();
        Feeds::open(self.dir.path(), own, [self.own.operator(), self.other.operator()].into(), blobs)
    }

    fn path(&self, ending: &str) -> PathBuf {
        own::feeds_dir(self.dir.path()).join(format!("{}.{ending}", own::stem(&self.own.node())))
    }

    /// Signs `count` results. Entry 2 flags its file, and the others are failed builds.
    fn sign(&mut self, feeds: &Feeds, count: u64) -> Vec<FeedItem> {
        let next = |_| {
            let number = self.own.position().sequence;
            let outcome = if number == 2 { different("b", "m") } else { failed() };
            let mut result = self.own.result(&file(number), outcome, self.own.position());
            result.provenance = Some(feeds.blobs().put(&number.to_le_bytes()).unwrap());
            feeds.sign(|_| Ok(self.own.enters(&file(number), result))).unwrap()
        };
        (0..count).map(next).collect()
    }
}

/// Checks what a node knows after entries 0 to 3 were removed, if release 1 is listed.
fn assert_remembered(feeds: &Feeds) {
    assert_eq!([0, 1, 2, 3].map(|number| feeds.has_signed(&file(number))), [false, true, true, false]);
    let is_news = |number, outcome: &Outcome| feeds.is_news(&file(number), Word::of(&file(number), outcome, &[]));
    assert!(!is_news(0, &failed()), "the same result is not signed again");
    assert!(is_news(0, &identical(&file(0))) && is_news(0, &different("b", "m")));
    assert!(!is_news(2, &failed()), "a failed build does not replace the removed mismatch");
}

#[test]
fn the_feed_continues_after_a_removal_and_a_restart() {
    let mut node = Node::new();
    let feeds = node.open().unwrap();
    let items = node.sign(&feeds, 20);
    let mut shared = node.other.result(&file(0), failed(), node.other.position());
    shared.provenance = Some(evidence(3));
    assert_eq!(take(&feeds, &[node.other.enters(&file(0), shared)]), [Accepted::New]);
    feeds.set_listed([file(1).slot.package]);
    feeds.trim_own(2, later()).unwrap();
    assert_eq!(feeds.own_first(), 0, "a tenth is not worth rewriting the file");
    feeds.trim_own(10, later()).unwrap();
    assert_eq!([0, 3, 9, 10].map(|number| feeds.blobs().has(evidence(number))), [false, true, false, true]);
    assert_remembered(&feeds);
    let bytes = feeds.own_bytes();
    assert_eq!(bytes, fs::metadata(node.path("feed")).unwrap().len() + 10 * 4096);
    drop(feeds);

    let feeds = node.open().unwrap();
    assert_eq!((feeds.own_bytes(), feeds.own_end().0), (bytes, 20));
    assert_eq!(feeds.own_items_since(0, usize::MAX).unwrap(), (10, items[10..].to_vec()));
    assert_eq!(take(&feeds, &items), [Accepted::Duplicate; 20], "a peer may still have the removed entries");
    assert_remembered(&feeds);
    feeds.set_listed([file(1).slot.package]);
    node.sign(&feeds, 2);
    feeds.trim_own(u64::MAX, later()).unwrap();
    drop(feeds);

    let feeds = node.open().unwrap();
    assert_eq!((feeds.own_first(), feeds.own_end().0), (21, 22), "the last entry stays");
    assert_remembered(&feeds);
}

/// Each step of a removal is stopped by a directory in the place of the file that it replaces or removes.
#[tokio::test]
async fn a_removal_that_stops_at_any_step_loses_no_entry_and_is_completed_after_a_restart() {
    for step in 0..4 {
        let mut node = Node::new();
        let feeds = node.open().unwrap();
        let items = node.sign(&feeds, 8);
        feeds.set_listed([file(1).slot.package]);
        let hex = evidence(2).to_hex();
        let blob = node.dir.path().join("blobs").join(&hex[..2]).join(&hex);
        let blocked = [node.path("kept"), node.path("digests"), blob, node.path("feed")][step].clone();
        let saved = fs::read(&blocked).ok();
        if step == 3 {
            // The feed file is read by the earlier steps, so the old file is put back afterwards.
            feeds.trim_own(4, later()).unwrap();
        } else {
            quorate_durable::found(fs::remove_file(&blocked)).unwrap();
            fs::create_dir(&blocked).unwrap();
            feeds.trim_own(4, later()).unwrap_err();
            fs::remove_dir(&blocked).unwrap();
        }
        drop(feeds);
        saved.inspect(|bytes| fs::write(&blocked, bytes).unwrap());

        let feeds = node.open().unwrap();
        assert_eq!(feeds.own_items(0, usize::MAX).unwrap(), items, "step {step}");
        // A peer returns a file that was removed already. It must not count as another node's.
        feeds.put_blob(0_u64.to_le_bytes().to_vec()).await;
        feeds.trim(1).unwrap();
        assert!(feeds.blobs().has(evidence(0)), "step {step}");
        feeds.set_listed([file(1).slot.package]);
        feeds.trim_own(4, later()).unwrap();
        drop(feeds);
        let feeds = node.open().unwrap();
        assert_eq!((0..8).filter(|number| feeds.blobs().has(evidence(*number))).collect::<Vec<_>>(), [4, 5, 6, 7], "step {step}");
        assert_eq!(record::scan(&fs::read(node.path("kept")).unwrap()).0.len(), 2);
        assert_remembered(&feeds);
    }
}

#[test]
fn young_entries_and_open_commitments_stay() {
    let bench = Bench::today();
    let feeds = bench.open().unwrap();
    sign(&feeds, &bench.own);
    commit(&feeds, &bench.own, &slot(100));
    (0..2).for_each(|_| drop(sign(&feeds, &bench.own)));
    let removable = |after: Duration| feeds.own_removable(bench.own.at.plus(after));
    assert_eq!([DAYS_3.saturating_sub(HOUR), DAYS_3, DAYS_3 + 3 * HOUR].map(removable), [0..0, 0..1, 0..3]);
    let holds = || fs::read_dir(bench.dir.path().join("holds")).unwrap().count();
    feeds.trim_own(4, bench.own.at.plus(DAYS_3)).unwrap();
    assert_eq!((feeds.own_first(), holds()), (1, 1));
    feeds.trim_own(4, bench.own.at.plus(DAYS_3 + 3 * HOUR)).unwrap();
    assert_eq!((feeds.own_first(), holds()), (3, 0), "the commitment was due three days ago");
}

#[test]
fn a_second_history_stops_a_node_that_has_removed_entries() {
    for is_proof in [false, true] {
        let mut node = Node::new();
        let feeds = node.open().unwrap();
        let items = node.sign(&feeds, 6);
        feeds.trim_own(4, later()).unwrap();
        let mut twin = Member::new(1);
        let second: Vec<_> = (0..5).map(|number| twin.says(&file(number), identical(&file(number)))).collect();
        if is_proof {
            feeds.accept_proof([items[1].clone(), second[1].clone()]);
        } else {
            assert_eq!(take(&feeds, &second).last(), Some(&Accepted::Rejected(reason::OWN_FEED)));
        }
        let reason = feeds.halted().borrow().clone().unwrap();
        assert!(reason.contains(if is_proof { "--since 1 " } else { "--since 4 " }), "{reason}");
        drop(feeds);
        assert!(matches!(node.open(), Err(FeedError::Halted { .. })));
    }
}

#[test]
fn a_trimmed_feed_has_its_own_version_and_must_reach_its_mark() {
    let mut node = Node::new();
    let feeds = node.open().unwrap();
    node.sign(&feeds, 6);
    feeds.trim_own(4, later()).unwrap();
    drop(feeds);
    let whole = fs::read(node.path("feed")).unwrap();
    let earlier_release = Format { name: "QTAIL", version: 1 };
    assert!(matches!(earlier_release.read_first_line(&whole), Err(FormatError::Newer { found: 2, .. })));
    let copy_of_a_peer = [b"QTAIL/1\n", &whole[8..]].concat();
    for damaged in [&whole[..8], &whole[..whole.len() - 1], &copy_of_a_peer] {
        fs::write(node.path("feed"), damaged).unwrap();
        assert!(matches!(node.open(), Err(FeedError::Lost { published: 6, .. })));
    }
    fs::write(node.path("feed"), whole).unwrap();
    for (ending, newer) in [("kept", "QFEED/2\n"), ("digests", "quorate-result-digests/2\n")] {
        fs::write(node.path(ending), newer).unwrap();
        assert!(matches!(node.open(), Err(FeedError::Stored(_))), "{ending}");
        fs::write(node.path(ending), "damaged").unwrap();
        assert_eq!(node.open().unwrap().own_end().0, 6);
    }
}
