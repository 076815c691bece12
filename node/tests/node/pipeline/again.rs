//! Rebuilds the same release twice: checks what is downloaded again, and that changes are noticed.

use quorate_proto::result::Outcome;
use quorate_registries::cache::Reuse;
use quorate_registries::traffic::Fetched;

use super::Bench;
use super::counted::{Counted, damage};
use super::index::{Answer, Index, UPLOADED};
use super::release::{COPY, SDIST, WHEEL, sdist_requiring, unhosted, wheel_of};

const NEEDED: &str = "needed-1.5-py3-none-any.whl";
const PAGE: &str = "/simple/demo/";

/// The requests of the second and every later rebuild.
pub(super) const ONE_LOOK: Fetched = Fetched { requests: 1, unchanged: 1, size_bytes: 0, repositories: 0, roots: 0 };

/// Rebuilds a release once. Its source distribution needs another project's wheel.
async fn rebuilt_once() -> (Bench, Counted) {
    let published = unhosted("print('demo')\n");
    let source = sdist_requiring(&format!("import needed\n{COPY}"), &published, &["needed>=1"]);
    let mut index = Index::new(vec![(WHEEL, Answer::Bytes(published)), (SDIST, Answer::Bytes(source))]);
    index.add(NEEDED, "2024-01-01T00:00:00Z", Answer::Bytes(wheel_of("needed", "1.5", "x = 1\n")));
    let index = index.start().await;
    let bench = Bench::new(Some(&index));
    let finding = bench.rebuild().await.unwrap();
    assert!(matches!(finding.outcome, Outcome::Identical { .. }), "{:?}", finding.outcome);
    let asked = index.counted.asked();
    // Only the first rebuild asks for the requirement's page again, to learn its age.
    assert_eq!((finding.fetched.requests, finding.fetched.unchanged), (asked.len() as u64, 1));
    let files = || asked.iter().filter(|(path, _)| path.starts_with("/files/"));
    assert!(files().count() == 3 && finding.fetched.size_bytes > 1000, "{asked:?}");
    (bench, index.counted.clone())
}

#[tokio::test]
async fn a_second_rebuild_only_asks_whether_pages_have_changed() {
    let (bench, counted) = rebuilt_once().await;
    for _ in 0..2 {
        let finding = bench.rebuild().await.unwrap();
        assert!(matches!(finding.outcome, Outcome::Identical { .. }), "{:?}", finding.outcome);
        assert_eq!(counted.asked(), [(PAGE.to_owned(), 304)]);
        assert_eq!(finding.fetched, ONE_LOOK);
    }
}

#[tokio::test]
async fn a_changed_digest_is_noticed_although_everything_is_cached() {
    let (bench, counted) = rebuilt_once().await;
    let before = quorate_proto::Digest::of(&unhosted("print('demo')\n"));
    let after = quorate_proto::Digest::of(b"other");
    counted.edit(PAGE, &before.to_hex(), &after.to_hex());
    super::bad_input::assert_contradiction(&bench.rebuild().await.unwrap_err());
    assert_eq!(counted.asked(), [(PAGE.to_owned(), 200), (format!("/files/{WHEEL}"), 200)]);
}

#[tokio::test]
async fn a_damaged_file_in_the_cache_is_downloaded_again() {
    let (bench, counted) = rebuilt_once().await;
    // The wheel, its source distribution, what that requires, and the environment in which that is installed.
    assert_eq!(damage(&bench.config.cache_dir), 4);
    let finding = bench.rebuild().await.unwrap();
    assert!(matches!(finding.outcome, Outcome::Identical { .. }), "{:?}", finding.outcome);
    let mut asked = counted.asked();
    asked.sort();
    let files = [WHEEL, SDIST, NEEDED].map(|name| (format!("/files/{name}"), 200));
    assert_eq!(asked, [&files[..], &[(PAGE.to_owned(), 304)]].concat());
    assert_eq!(bench.rebuild().await.unwrap().fetched, ONE_LOOK);
}

#[tokio::test]
async fn everything_is_downloaded_again_on_request() {
    let (mut bench, counted) = rebuilt_once().await;
    bench.config.reuse = Reuse::Anew;
    let finding = bench.rebuild().await.unwrap();
    assert!(matches!(finding.outcome, Outcome::Identical { .. }), "{:?}", finding.outcome);
    assert_eq!(finding.registry.published_at.unwrap().to_string(), UPLOADED);
    let asked = counted.asked();
    assert!(asked.len() >= 5 && asked.iter().all(|(_, status)| *status == 200), "{asked:?}");
}
