//! Work that is not done twice: surveys that serve a rebuild, and attempts that would repeat a build.

use quorate_node::pipeline::{Engine, Job, Silent};
use quorate_proto::result::Outcome;

use super::Bench;
use super::index::{Answer, Index};
use super::release::{self, BROKEN, COMMITTED, COPY, SDIST, WHEEL, sdist_requiring, unhosted, wheel, wheel_of};

const CODE: &str = "print('demo')\n";

/// A release whose tag gives [`CODE`], and whose wheel has `published`. The commit has both as files, so only a build can object.
async fn tagged(published: &str) -> (Index, Bench, Job) {
    let index = Index::serve(vec![(WHEEL, Answer::Bytes(wheel(published)))]).await;
    let mut bench = Bench::new(Some(&index));
    let repository = bench.folder.path().join("example+demo");
    release::repository(&repository, COPY, &wheel(CODE));
    std::fs::write(repository.join("example.py"), published).unwrap();
    release::commit(&repository, COMMITTED);
    release::git(&repository, &["tag", "--force", "v1.0"]);
    bench.config.git.mirrors = vec![format!("https://github.com/={}/{{owner}}+{{name}}", bench.folder.path().display()).parse().unwrap()];
    (index, bench, Job::of("pkg:pypi/demo@1.0".parse().unwrap()))
}

#[tokio::test]
async fn a_rebuild_with_a_kept_survey_concludes_as_one_without() {
    for (published, is_match) in [(CODE, true), ("steal()\n", false)] {
        let (_index, bench, job) = tagged(published).await;
        let engine = Engine::new(bench.config.clone()).unwrap().keeping_surveys();
        assert!(engine.account(&job).await.unwrap().lacks_build());
        let (continued, fresh) = (engine.rebuild(&job, &Silent).await.unwrap(), bench.rebuild().await.unwrap());
        assert_eq!(continued.outcome.reproduces(), is_match, "{:?}", continued.outcome);
        assert_eq!((continued.outcome, continued.source, continued.account), (fresh.outcome, fresh.source, fresh.account));
    }
}

#[tokio::test]
async fn a_survey_serves_only_the_next_rebuild() {
    let (_index, bench, job) = tagged(CODE).await;
    let engine = Engine::new(bench.config.clone()).unwrap().keeping_surveys();
    let surveyed = engine.account(&job).await.unwrap().source.unwrap().commit;
    // A search would now find another commit.
    let repository = bench.folder.path().join("example+demo");
    std::fs::write(repository.join("later"), "").unwrap();
    let moved = Some(release::commit(&repository, COMMITTED));
    release::git(&repository, &["tag", "--force", "v1.0"]);
    for commit in [surveyed, moved] {
        let finding = engine.rebuild(&job, &Silent).await.unwrap();
        assert!(finding.outcome.reproduces(), "{:?}", finding.outcome);
        assert_eq!(finding.source.unwrap().commit, commit);
    }
}

#[tokio::test]
async fn the_newest_tools_are_built_with_only_if_they_are_other_tools() {
    for (uploads, builds) in [(&["2024-01-01T00:00:00Z"][..], 1), (&["2024-01-01T00:00:00Z", "2025-01-01T00:00:00Z"], 2)] {
        let published = unhosted(CODE);
        let source = sdist_requiring(BROKEN, &published, &["tool"]);
        let mut index = Index::new(vec![(WHEEL, Answer::Bytes(published)), (SDIST, Answer::Bytes(source))]);
        for (version, uploaded) in uploads.iter().enumerate() {
            index.add(&format!("tool-{version}-py3-none-any.whl"), uploaded, Answer::Bytes(wheel_of("tool", &version.to_string(), "")));
        }
        let index = index.start().await;
        let finding = Bench::new(Some(&index)).rebuild().await.unwrap();
        assert!(matches!(finding.outcome, Outcome::BuildFailed { .. }), "{:?}", finding.outcome);
        assert_eq!(finding.attempts.len(), builds, "{:?}", finding.attempts);
        assert_eq!(finding.attempts[0]["isClosest"], true);
    }
}
