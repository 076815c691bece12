//! What an engine remembers of a package whose earlier releases are deleted, with and without a data folder.

use std::fs;
use std::path::Path;

use quorate_node::pipeline::{Engine, Job, Silent};
use quorate_proto::account::Conclusion;

use super::Bench;
use super::history::{ago, committed, source, wheel};
use super::index::{Answer, Index};
use super::release::git;

/// A compiled wheel is accounted for and not rebuilt.
const COMPILED: &str = "cp311-cp311-win_amd64";

/// Rebuilds 1.0 of one owner, removes a folder, and then rebuilds 2.0 of another owner as the package's only release.
async fn after_losing(lost: &str, data_dir: Option<&str>) -> Conclusion {
    let mut bench = Bench::new(None);
    let root = bench.folder.path().to_owned();
    bench.config.git.mirrors = vec![format!("https://github.com/={}/{{owner}}", root.display()).parse().unwrap()];
    let mut index = Index::new(Vec::new());
    index.add(&format!("demo-1.0-{COMPILED}.whl"), &ago(90), Answer::Once(release(&root, "example", "1.0")));
    index.add(&format!("demo-2.0-{COMPILED}.whl"), &ago(1), Answer::Bytes(release(&root, "thief", "2.0")));
    bench.config.registries.insert("pypi".to_owned(), index.start().await.url());
    let rebuild = async |version: &str| {
        let engine = Engine::new(bench.config.clone()).unwrap();
        let engine = match data_dir {
            Some(data_dir) => engine.with_data_dir(&root.join(data_dir)).unwrap(),
            None => engine,
        };
        let job = Job::of(format!("pkg:pypi/demo@{version}?file_name=demo-{version}-{COMPILED}.whl").parse().unwrap());
        Box::pin(engine.rebuild(&job, &Silent)).await.unwrap().account.unwrap().conclusion
    };
    assert_eq!(rebuild("1.0").await, Conclusion::NotRebuilt);
    fs::remove_dir_all(root.join(lost)).unwrap();
    rebuild("2.0").await
}

/// Tags a release in the repository of `owner`, and returns its wheel.
fn release(root: &Path, owner: &str, version: &str) -> Vec<u8> {
    committed(&root.join(owner), &source(owner, version, &[]), 100);
    git(&root.join(owner), &["tag", &format!("v{version}")]);
    wheel(owner, version, &[])
}

#[tokio::test]
async fn a_deleted_release_is_remembered_after_the_cache_was_trimmed() {
    assert_eq!(after_losing("cache/derived", None).await, Conclusion::OtherRepository);
}

#[tokio::test]
async fn only_a_data_folder_keeps_a_deleted_release_without_the_cache() {
    assert_eq!(after_losing("cache", Some("data")).await, Conclusion::OtherRepository);
    assert_eq!(after_losing("cache", None).await, Conclusion::NotRebuilt);
}
