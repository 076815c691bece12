//! The limit on other nodes' feeds and evidence.

use std::path::Path;
use std::time::{Duration, Instant};

use quorate_gossip::{Accepted, FeedStore as _};
use quorate_node::feed::{self, Feeds};
use quorate_proto::Digest;
use quorate_proto::verified::FeedItem;
use quorate_tests::{Member, artifact, failed, identical};

use crate::peer::{open, serve, take};

const LIMIT: u64 = 100_000;

fn evidence(member: &Member, number: u64) -> Vec<u8> {
    format!("{} {number:2000}", member.node()).into_bytes()
}

/// The next result of a member. It names a file of 2 KB.
fn next(member: &mut Member) -> FeedItem {
    let position = member.position();
    let artifact = artifact("a", &position.sequence.to_string(), b"a");
    let mut result = member.result(&artifact, identical(&artifact), position);
    result.provenance = Some(Digest::of(&evidence(member, position.sequence)));
    member.enters(&artifact, result)
}

async fn fill(feeds: &Feeds, member: &mut Member, count: u64) -> Vec<FeedItem> {
    let first = member.position().sequence;
    let items: Vec<_> = (0..count).map(|_| next(member)).collect();
    assert!(take(feeds, &items).iter().all(|outcome| *outcome == Accepted::New));
    for number in first..first + count {
        feeds.put_blob(evidence(member, number)).await;
    }
    items
}

fn bytes_in(path: &Path) -> u64 {
    path.read_dir().map_or_else(|_| path.metadata().unwrap().len(), |folder| folder.map(|entry| bytes_in(&entry.unwrap().path())).sum())
}

fn kept(dir: &Path, member: &Member) -> Vec<u64> {
    feed::read(dir, member.node()).unwrap().iter().map(|entry| entry.position().sequence).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_oldest_entries_of_the_busiest_operator_make_room() {
    let (dir, mut own, mut others) = (tempfile::tempdir().unwrap(), Member::new(9), [1, 2, 3].map(Member::new));
    let feeds = open(dir.path(), &own, &others);
    let busy = fill(&feeds, &mut others[0], 60).await;
    fill(&feeds, &mut others[1], 5).await;
    fill(&feeds, &mut others[2], 5).await;
    feeds.enrol([&own, &others[0], &others[1]].map(Member::operator).into());
    // The own result names a file that the busy node named first.
    let (shared, file) = (Digest::of(&evidence(&others[0], 0)), artifact("own", "1", b"a"));
    let mut result = own.result(&file, identical(&file), own.position());
    result.provenance = Some(shared);
    feeds.sign(|_| Ok(own.enters(&file, result))).unwrap();
    feeds.trim(100 * LIMIT).unwrap();
    assert_eq!(kept(dir.path(), &others[0]).len(), 60);

    feeds.trim(LIMIT).unwrap();
    let newest = kept(dir.path(), &others[0]);
    assert!((LIMIT / 2..LIMIT).contains(&bytes_in(dir.path())) && newest.last() == Some(&59), "{newest:?}");
    assert_eq!((kept(dir.path(), &others[1]).len(), kept(dir.path(), &others[2])), (5, vec![4]), "a quiet one, and a removed one");
    let has = |number| feeds.blobs().has(Digest::of(&evidence(&others[0], number)));
    assert_eq!([0, 1, newest[0] - 1, newest[0]].map(has), [true, false, false, true]);
    assert_eq!(feeds.entries(others[0].node(), 58, 1 << 20).await, busy[58..]);

    // It goes on after a restart, and old entries do not come back.
    drop(feeds);
    let feeds = open(dir.path(), &own, &others);
    assert_eq!(take(&feeds, &busy[..2]), [Accepted::Duplicate; 2]);
    assert!(!feeds.wanted_blobs().await.contains(&Digest::of(&evidence(&others[0], 1))));
    fill(&feeds, &mut others[0], 60).await;
    feeds.trim(LIMIT).unwrap();
    assert!(bytes_in(dir.path()) < LIMIT && feeds.blobs().has(shared) && kept(dir.path(), &others[0]).last() == Some(&119));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_history_that_parts_in_a_removed_entry_is_proven_and_the_proof_stays() {
    let (dir, own, mut others) = (tempfile::tempdir().unwrap(), Member::new(9), [Member::new(1)]);
    let feeds = open(dir.path(), &own, &others);
    fill(&feeds, &mut others[0], 40).await;
    feeds.trim(1).unwrap();
    assert_eq!(kept(dir.path(), &others[0]), [39]);
    let mut twin = Member::new(1);
    twin.says(&artifact("b", "1", b"b"), failed());
    let second: Vec<_> = (1..40).map(|_| next(&mut twin)).collect();
    assert_eq!(take(&feeds, &second).last(), Some(&Accepted::Equivocation));
    fill(&feeds, &mut others[0], 5).await;
    feeds.trim(1).unwrap();
    drop(feeds);
    assert_eq!(open(dir.path(), &own, &others).equivocations()[0].sequence(), 39);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_late_joiner_gets_the_rest_from_a_peer_that_has_all() {
    let mut others = [1, 2].map(Member::new);
    // The feed that is asked for first is the one without a beginning.
    others.sort_by_key(Member::node);
    let (dirs, peers) = ([(); 3].map(|()| tempfile::tempdir().unwrap()), [7, 8, 9].map(Member::new));
    let [trimmed, whole, joiner] = [0, 1, 2].map(|n| open(dirs[n].path(), &peers[n], &others));
    take(&whole, &fill(&trimmed, &mut others[0], 60).await);
    fill(&trimmed, &mut others[1], 3).await;
    trimmed.trim(LIMIT).unwrap();
    let until = async |member: &Member, count: usize| {
        let began = Instant::now();
        while kept(dirs[2].path(), member).len() < count {
            assert!(began.elapsed() < quorate_tests::PATIENCE, "{:?}", kept(dirs[2].path(), member));
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    let mesh = serve(&joiner, &peers[2], Vec::new());
    let _trimmed = serve(&trimmed, &peers[0], mesh.listening().await.unwrap());
    until(&others[1], 3).await;
    assert!(kept(dirs[2].path(), &others[0]).is_empty(), "no entry is skipped on a peer's word");
    let _whole = serve(&whole, &peers[1], mesh.listening().await.unwrap());
    until(&others[0], 60).await;
}
