#![expect(clippy::unwrap_used, reason = "tests")]

use super::*;
use crate::commit_files::CommitFiles;
use crate::contents::{Declared, Manifests};

/// Packaging rules without any manifests. Together with an empty commit, they make every file count as generated.
struct Bare;

impl PackagingRules for Bare {
    fn role(&self, _: &str, _: &quorate_normalize::ArchiveMember) -> Role {
        Role::Plain
    }

    fn is_source_manifest(&self, _: &str) -> bool {
        false
    }

    fn declares(&self, _: &Manifests, _: &Field) -> Declared {
        Declared::No
    }
}

/// Builds a package from `NAME=CONTENT` entries that are separated by `|`. An entry without a name becomes `a.js`.
fn file(members: &str) -> Contents {
    let mut tar = tar::Builder::new(Vec::new());
    for member in members.split('|') {
        let (name, content) = member.split_once('=').unwrap_or(("a.js", member));
        let mut header = tar::Header::new_ustar();
        header.set_size(content.len() as u64);
        header.set_mode(0o644);
        tar.append_data(&mut header, format!("package/dist/{name}"), content.as_bytes()).unwrap();
    }
    Contents::of(&tar.into_inner().unwrap(), "demo.tar", "9.9.9", &Bare)
}

/// Returns the severity of the worst difference between a release and its rebuild, first with and then without a control build.
///
/// `control` and `release` each hold the published package and the rebuilt package.
fn weighed(control: [&str; 2], release: [&str; 2], older: Option<&str>) -> [DifferenceWeight; 2] {
    let ([before, remade], [published, rebuilt]) = (control.map(file), release.map(file));
    let earlier: Vec<_> = [control[0]].into_iter().chain(older).map(file).collect();
    let (tree, anomalies) = (CommitFiles::default(), BTreeSet::new());
    let baselines: Vec<_> = earlier.iter().map(|file| Baseline::of(file, &tree, &Bare)).collect();
    let baselines: Vec<_> = baselines.iter().collect();
    let evidence = Evidence { packer: &Bare, published: &published, tree: &tree, baselines: &baselines, rebuilt: Some(&rebuilt) };
    let control = ControlBuild::of(Rebuild { published: &before, rebuilt: &remade, anomalies: &anomalies }, &published, &Bare);
    let release = Rebuild { published: &published, rebuilt: &rebuilt, anomalies: &anomalies };
    let origins = FileOrigins::of(&evidence);
    [Some(&control), None].map(|control| {
        Differences { release, evidence: &evidence, ledger: &origins, earlier: &earlier, control, lacks_a_step: false, git_history: None }
            .weigh()
            .heaviest()
    })
}

#[test]
fn only_what_is_new_accuses() {
    use DifferenceWeight::{Known, New, Packing, Unclear, Unmade};
    let exact = ["old()", "old()"];
    let banner = ["/* built 2024 */ ;old()", "old()"];
    let weekday = ["/* Monday */ ;old()", "old()"];
    let hashed = ["a-x1.js=/* built */ ;old()", "a-y1.js=old()"];
    let comments = ["//alpha\n//bravo\n//charlie\n//delta\n//echo\n//foxtrot\n//golf\n//hotel\n//india\nold()", "old()"];
    let typed = ["old()|a.ts=old", "old()"];
    for (control, release, expected) in [
        (exact, ["new();steal()", "new()"], New),
        (exact, ["pay(2)", "pay(1)"], New),
        (exact, ["new()", "check();new()"], New),
        (exact, ["new()|b.js=steal()", "new()"], New),
        (exact, ["new()|b.cjs=steal()", "new()"], New),
        (exact, ["a\0b", "a\0c"], New),
        (exact, ["one();two()", "two();one()"], Unclear),
        (exact, ["old()", "new()"], Unclear),
        (banner, ["/* built 2024 */ ;old()", "old()"], Known),
        (exact, ["new()", "new()|b.js=left()"], Packing),
        (banner, ["/* built 2025 */ ;new()", "new()"], Known),
        (banner, ["/* built 2025 */ ;new();steal()", "new()"], New),
        (banner, ["/* built 2025 */ steal();new()", "new()"], Unclear),
        (banner, ["/* built 2025 */ ;pay(2)", "pay(1)"], Unclear),
        (["/* built */ ;old()|b.js=old()", "old()|b.js=old()"], ["/* built */ ;new()|b.js=pay(2)", "new()|b.js=pay(1)"], New),
        (weekday, ["/* Friday */ ;new()", "new()"], Unclear),
        (weekday, ["/* Friday */ ;new();steal()", "new()"], New),
        (hashed, ["a-x2.js=/* built */ ;new()", "a-y2.js=new()"], Known),
        (hashed, ["a-x2.js=/* built */ ;new();steal()", "a-y2.js=new()"], New),
        (comments, ["//alpha\n//juliet\nnew()", "new()"], Unclear),
        (["a\0a", "a\0b"], ["a\0c", "a\0d"], Unclear),
        (typed, ["new()|a.ts=new", "new()"], Unmade),
        (typed, ["new()|a.ts=new|b.ts=new", "new()"], Unmade),
        (typed, ["new()|a.ts=new|b.js=steal()", "new()"], New),
        (["old()|a.mo=a\0a", "old()"], ["new()|a.mo=a\0b", "new()|a.mo=a\0c"], Unclear),
        (["old()|b.js=old()", "old()"], ["pay(2)|b.js=new()", "pay(1)|b.js=new()"], New),
    ] {
        assert_eq!(weighed(control, release, None)[0], expected, "{release:?} after {control:?}");
    }
}

#[test]
fn without_a_control_only_new_words_in_an_exact_rebuild_accuse() {
    let alone = |release| weighed(["/* built */ ;old()", "old()"], release, None)[1];
    assert_eq!(alone(["/* built */ ;new();steal()", "new()"]), DifferenceWeight::Suspected);
    assert_eq!(alone(["/* built */ ;new()", "new()"]), DifferenceWeight::Unclear);
    assert_eq!(alone(["other(helper)", "new()"]), DifferenceWeight::Unclear);
}

#[test]
fn a_payload_that_the_control_has_too_stays_new_while_one_predecessor_lacks_it() {
    let (control, release) = (["old();steal()", "old()"], ["new();steal()", "new()"]);
    assert_eq!(weighed(control, release, Some("first()"))[0], DifferenceWeight::New);
    assert_eq!(weighed(control, control, Some("first()"))[0], DifferenceWeight::New);
}

#[test]
fn a_change_in_a_member_that_no_rebuild_makes_is_not_like_the_predecessor() {
    let control = ["/* built */ ;old()|b.js=constant()", "old()"];
    let release = ["/* built */ ;new()|b.js=constant();steal()", "new()"];
    assert_eq!(weighed(control, release, None)[0], DifferenceWeight::Unmade);
    assert_eq!(weighed(control, release, Some(control[0]))[0], DifferenceWeight::Unclear);
}

#[test]
fn only_the_id_of_a_commit_may_differ_after_a_rebase() {
    let rebuilt = "version = '1.0'\n__commit_id__ = commit_id = 'g0123abc'\n";
    let is_excused = |from, to| super::differs_only_in_commit_id(&rebuilt.replace(from, to), rebuilt);
    assert!(is_excused("0123abc", "fed9876"));
    assert!(!is_excused("1.0", "2.0") && !is_excused("abc'", "abc'; run('g1'") && !is_excused("__commit_id__ =", "run();"));
}
