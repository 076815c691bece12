//! Members that the repository seems to explain, although the rebuild has other code in their place.

use super::history::{PURE, Project, answer, committed, wheel};

type Members<'a> = &'a [(&'a str, &'a str)];

const AUTH: &str = "demo/auth.py";
const CHECK: &str = "if user.is_admin:\n    grant()\n";
const MOCK: &str = "grant()\n";

/// Rebuilds release 2.1 of a project whose commits have a mock of `auth.py`. The predecessor is `before` as committed and published.
async fn after(before: [Members<'_>; 2], source: Members<'_>, published: Members<'_>) -> String {
    let mut project = Project::new();
    committed(&project.bench.folder.path().join("example"), &[("tests/mocks/auth.py", MOCK)], 99);
    project.tag("example", "2.0", before[0], 90);
    project.upload("2.0", PURE, wheel("example", "2.0", before[1]), 90);
    project.tag("example", "2.1", source, 1);
    project.upload("2.1", PURE, wheel("example", "2.1", published), 1);
    answer(&project.rebuild("2.1", PURE).await.unwrap())
}

#[tokio::test]
async fn the_version_in_the_place_of_code_is_changed_code() {
    let source: Members<'_> = &[(AUTH, CHECK)];
    assert_eq!(after([source; 2], source, &[(AUTH, "if 2.1:\n    grant()\n")]).await, "unexplained-code, changed code auth.py");
}

#[tokio::test]
async fn a_mock_of_the_commit_in_the_place_of_its_module_is_changed_code() {
    let source: Members<'_> = &[(AUTH, CHECK)];
    assert_eq!(after([source; 2], source, &[(AUTH, MOCK)]).await, "unexplained-code, changed code auth.py");
}

#[tokio::test]
async fn a_mock_of_the_commit_at_a_new_path_is_more_than_packing() {
    let module: Members<'_> = &[(AUTH, CHECK)];
    let published: Members<'_> = &[(AUTH, CHECK), ("demo/auth/__init__.py", MOCK)];
    assert_eq!(after([module; 2], module, published).await, "too-different");
}

#[tokio::test]
async fn a_stamp_is_harmless_only_if_the_predecessor_has_one_too() {
    let source: Members<'_> = &[("demo/version.py", "__version__ = '0.0.0'\n")];
    let published: Members<'_> = &[("demo/version.py", "__version__ = '2.1'\n")];
    let stamped: Members<'_> = &[("demo/version.py", "__version__ = '2.0'\n")];
    assert_eq!(after([source, stamped], source, published).await, "like-predecessor");
    assert_eq!(after([source, source], source, published).await, "too-different");
}
