//! Files at a revision, and the time at which a hash was first pinned.

use std::time::UNIX_EPOCH;

use quorate_projects::{first_pinned, read_at};

use super::{Repository, run};

/// The time of the first commit, in seconds since 1970.
const START: u64 = 1_700_000_000;

/// A repository whose commits give `app/go.sum` these contents, each at its number of seconds after [`START`].
fn with_history(versions: &[(u64, &str)]) -> Repository {
    let repository = Repository::with(&[]);
    for (seconds, text) in versions {
        repository.write(&[("app/go.sum", text)]);
        repository.git(&["add", "--all"]);
        run(repository.command().env("GIT_COMMITTER_DATE", format!("{} +0000", START + seconds)).args(["commit", "-m", "pin"]));
    }
    repository
}

fn pinned(repository: &Repository, file: &str, text: &str, revision: Option<&str>) -> Option<u64> {
    first_pinned(&repository.path(file), text, revision).map(|time| time.duration_since(UNIX_EPOCH).unwrap().as_secs() - START)
}

#[test]
fn a_file_is_read_as_it_was_at_the_revision() {
    let repository = Repository::with(&[("app/quorate.toml", "before")]);
    repository.write(&[("app/quorate.toml", "after"), ("added", "")]);
    repository.commit();
    let read = |revision, name| read_at(revision, &repository.path(name));
    assert_eq!(read("HEAD~1", "app/quorate.toml").unwrap().unwrap(), b"before");
    assert_eq!([read("HEAD~1", "added").unwrap(), read("HEAD", "gone/file").unwrap()], [None, None]);
    assert!(read("unknown", "added").is_err() && read("--all", "added").is_err() && read("HEAD", "app").is_err());
    std::fs::remove_dir_all(repository.path(".git")).unwrap();
    assert_eq!(read("HEAD", "added").unwrap(), None);
}

#[test]
fn the_first_commit_with_a_hash_gives_its_time() {
    let repository = with_history(&[(10, "a h1:a=\n"), (20, "b h1:b=\n"), (30, "a h1:a=\nc h1:c=\n"), (5, "a h1:a=\nc h1:c=\n\n")]);
    repository.write(&[("app/go.sum", "d h1:d=\n")]);
    let times = |revision| ["h1:a=", "h1:b=", "h1:c=", "h1:d=", ""].map(|text| pinned(&repository, "app/go.sum", text, revision));
    assert_eq!(times(None), [Some(10), Some(20), Some(30), None, None]);
    assert_eq!(times(Some("HEAD~2")), [Some(10), Some(20), None, None, None]);
    assert_eq!([times(Some("unknown")), times(Some("--all"))], [[None; 5]; 2]);
}

#[test]
fn a_shallow_or_partial_clone_gives_a_later_time_and_fetches_nothing() {
    let repository = with_history(&[(10, "a h1:a=\n"), (20, "a h1:a=\nb h1:b=\n")]);
    repository.git(&["config", "uploadpack.allowFilter", "true"]);
    let origin = format!("file://{}", repository.path("").display());
    for (name, option) in [("shallow", "--depth=1"), ("partial", "--filter=blob:none")] {
        repository.git(&["clone", option, &origin, name]);
        assert_eq!(pinned(&repository, &format!("{name}/app/go.sum"), "h1:a=", None), Some(20), "{name}");
    }
}

#[test]
fn the_history_of_a_submodule_gives_no_time() {
    let library = with_history(&[(10, "a h1:a=\n")]);
    let repository = Repository::with(&[]);
    repository.git(&["submodule", "add", library.path("").to_str().unwrap(), "library"]);
    repository.commit();
    assert_eq!(pinned(&repository, "library/app/go.sum", "h1:a=", None), None);
}

#[cfg(unix)]
#[test]
fn git_starts_no_program_that_the_checkout_names() {
    let repository = with_history(&[(10, "a h1:a=\n")]);
    repository.write(&[(".gitattributes", "* diff=own filter=own\n")]);
    for key in ["core.fsmonitor", "diff.external", "diff.own.textconv", "filter.own.smudge", "filter.own.clean"] {
        repository.git(&["config", key, &format!("touch '{}'; true", repository.path("started").display())]);
    }
    assert_eq!(pinned(&repository, "app/go.sum", "h1:a=", None), Some(10));
    assert!(read_at("HEAD", &repository.path("app/go.sum")).unwrap().is_some());
    assert_eq!(quorate_projects::find(&[repository.path("")], &[]).unwrap().len(), 1);
    assert!(!repository.path("started").exists());
}
