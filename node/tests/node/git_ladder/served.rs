//! The search against a real git server: redirects, strangers' commits, histories without contents, and failures half way.

use std::fs;
use std::process::Command;

use quorate_node::release::repository::repository;
use quorate_node::resolve::git::{Direct, GitAccess, Miss, Released, Upstream, blob_id};
use quorate_node::resolve::{Candidate, Lack, Material, ResolveError};
use quorate_node::source::git::Repository;
use quorate_node::source::git::adopt::Head;
use quorate_node::source::git::remote::Depth;
use quorate_proto::Digest;
use quorate_proto::result::FoundBy;
use quorate_registries::cache::Cache;

use super::server::{Manner, Request, Server};
use super::{ADDRESS, World, members, missed};

pub(super) fn wait<T>(future: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(future)
}

/// A repository with the tag of the wanted version, and the tag's commit.
pub(super) fn released() -> (World, String) {
    let mut world = World::new();
    world.commit(&[("manifest", "demo 1.2.2"), ("code", "old")]);
    let tagged = world.commit(&[("manifest", "demo 1.2.3"), ("code", "reviewed")]);
    world.git(&["tag", "v1.2.3"]);
    (world, tagged)
}

/// Makes a commit that only `reference` has.
fn aside(world: &mut World, reference: &str, code: &str) -> String {
    world.git(&["checkout", "--quiet", "--detach"]);
    let commit = world.commit(&[("code", code)]);
    world.git(&["update-ref", reference, &commit]);
    world.git(&["checkout", "--quiet", "-"]);
    commit
}

fn upstream(world: &World, access: &GitAccess, address: &str) -> Result<Upstream, ResolveError> {
    wait(access.upstream(address, None, &Cache::open(world.dir.path().join("cache")).unwrap()))
}

pub(super) fn copy(candidate: &Candidate) -> &Repository {
    let Material::Commit { repository, .. } = &candidate.material else { panic!("{candidate:?}") };
    repository
}

fn commits(found: &[Candidate]) -> Vec<&str> {
    found.iter().map(|candidate| candidate.source.commit.as_deref().unwrap()).collect()
}

#[test]
fn gitlab_answers_only_with_the_ending_git_and_has_subgroups() {
    let (world, tagged) = released();
    fs::rename(world.repository(), world.dir.path().join("owner+group+demo")).unwrap();
    let server = Server::start(&world, |request| match request.repository.strip_suffix(".git") {
        None => Manner::Redirect(format!("/{}.git", request.repository)),
        Some("former/demo") => Manner::Redirect("/owner/group/demo.git".to_owned()),
        Some(_) => Manner::Usual,
    });
    let mut access = server.access();
    access.mirrors[0].prefix = "https://gitlab.com/".to_owned();
    let named = [repository("https://gitlab.com/owner/group/demo/-/tree/main").unwrap()];
    assert_eq!(commits(&world.find_with(&access, |wanted| wanted.repositories = &named).unwrap()), [&tagged]);
    assert_eq!(upstream(&world, &access, &named[0]).unwrap().moved(), None);
    assert_eq!(upstream(&world, &access, "https://gitlab.com/former/demo").unwrap().moved(), Some(named[0].as_str()));
}

#[test]
fn a_self_hosted_forge_is_asked_only_if_it_is_configured_and_has_no_mirror() {
    let (world, tagged) = released();
    let server =
        Server::start(
            &world,
            |request| if request.repository == "former/demo" { Manner::Redirect("/owner/demo".to_owned()) } else { Manner::Usual },
        );
    let [address, former] = ["owner", "former"].map(|owner| format!("{}/{owner}/demo", server.url));
    assert_eq!(repository(&address), None);
    let direct = GitAccess { forges: vec![server.url.parse().unwrap()], direct: Direct::Clone, ..GitAccess::default() };
    direct.admit_forges();
    let named = [repository(&format!("git+{address}.git")).unwrap()];
    let with_mirror =
        |place: &str| GitAccess { mirrors: vec![format!("{}/OWNER/={place}", server.url).parse().unwrap()], ..direct.clone() };

    // The forge is not asked if the mirror lacks the repository or redirects to it, or if cloning is off.
    let empty = with_mirror(world.dir.path().join("absent").to_str().unwrap());
    assert_eq!(missed(world.find_with(&empty, |wanted| wanted.repositories = &named)), [Miss::NoMirrorFolder(address.clone())]);
    let away = Manner::Redirect(former.clone());
    let sending = with_mirror(&format!("{}/{{name}}", Server::start(&world, move |_| away.clone()).url));
    assert!(matches!(missed(world.find_with(&sending, |wanted| wanted.repositories = &named))[..], [Miss::Moved { .. }]));
    let off = GitAccess { direct: Direct::Never, ..direct.clone() };
    assert_eq!(missed(world.find_with(&off, |wanted| wanted.repositories = &named)), [Miss::NoMirror(address.clone())]);
    assert!(server.requests().is_empty());

    // A redirect to a mirrored address ends at the mirror.
    let mirrored = with_mirror(world.repository().to_str().unwrap());
    assert_eq!(upstream(&world, &mirrored, &former).unwrap().moved(), Some(address.as_str()));
    assert!(server.requests().iter().all(|request| request.repository == "former/demo"));
    assert_eq!(commits(&world.find_with(&direct, |wanted| wanted.repositories = &named).unwrap()), [&tagged]);
}

#[test]
fn a_strangers_commit_is_named_and_the_tag_is_built() {
    let (mut world, tagged) = released();
    let proposed = aside(&mut world, "refs/pull/1/head", "not reviewed");
    world.git(&["update-ref", "refs/remotes/origin/pr/1", &proposed]);
    let served = Server::start(&world, |_| Manner::Usual).access();
    // The second search on the server finds the stranger's commit in the copy.
    for access in [&world.access(), &served, &served] {
        let published = members(&[("code", "not reviewed")]);
        let found = world.find_with(access, |wanted| (wanted.commit, wanted.members) = (Some(proposed.as_str()), published)).unwrap();
        assert_eq!(commits(&found), [&tagged]);
        let evidence = found[0].source.evidence.as_ref().unwrap();
        assert!(evidence.contains("foreign-commit") && evidence.contains(&proposed), "{evidence}");
        let [old, added] = ["old", "not reviewed"].map(|code| blob_id(code.as_bytes()));
        assert_eq!(wait(upstream(&world, access, ADDRESS).unwrap().holding(&[&old, &added])).unwrap(), [old].into());
    }
}

#[test]
fn a_squashed_commit_counts_by_its_tree() {
    let (mut world, _) = released();
    let proposed = aside(&mut world, "refs/pull/1/head", "merged");
    assert_ne!(world.commit(&[("code", "merged")]), proposed);
    world.commit(&[("code", "later")]);
    for access in [world.access(), Server::start(&world, |_| Manner::Usual).access()] {
        let found = world.find_with(&access, |wanted| wanted.commit = Some(&proposed)).unwrap();
        assert_eq!((commits(&found)[1], found[1].source.found_by, found[1].lacks.len()), (proposed.as_str(), FoundBy::PublisherCommit, 0));
    }
}

#[test]
fn the_history_follows_the_forges_branches() {
    let (mut world, tagged) = released();
    world.git(&["branch", "--move", "unusual"]);
    let [idea, fix] = ["idea", "1.x"].map(|branch| aside(&mut world, &format!("refs/heads/{branch}"), branch));
    let newest = world.commit(&[("code", "newest")]);
    let served = Server::start(&world, |_| Manner::Usual).access();
    let blob = blob_id(b"idea");
    for access in [&world.access(), &served] {
        let history = upstream(&world, access, ADDRESS).unwrap();
        let earlier = [Released { commit: &tagged, version: "1.2.3", tag: None }];
        let is_off = |commit| wait(history.descent(Released { commit, version: "1.2.4", tag: None }, &earlier, "")).unwrap().is_off_branch;
        assert_eq!([&*newest, &fix, &idea].map(is_off), [false, true, true]);
        assert_eq!(["code", "absent"].map(|path| wait(history.at_tip(path)).unwrap()), [Some(b"newest".to_vec()), None]);
        assert_eq!(wait(history.holding(&[&blob])).unwrap().len(), 1);
    }
    // A branch is deleted, and the forge's default branch does not exist.
    world.git(&["branch", "--quiet", "-D", "idea"]);
    world.git(&["symbolic-ref", "HEAD", "refs/heads/absent"]);
    assert!(wait(upstream(&world, &served, ADDRESS).unwrap().holding(&[&blob])).unwrap().is_empty());
    assert_eq!(commits(&world.find_with(&served, |wanted| wanted.commit = Some(&idea)).unwrap()), [&tagged]);
}

#[test]
fn a_history_is_searched_without_its_contents_and_in_few_requests() {
    let mut world = World::new();
    for step in 0..40 {
        world.commit(&[
            ("manifest", &format!("demo 0.{step}.0")),
            ("code", &format!("step {step}")),
            (&format!("f{step}"), &step.to_string()),
        ]);
    }
    world.git(&["tag", "v0.39.0"]);
    world.commit(&[("manifest", "demo 1.2.3")]);
    let true_one = world.commit(&[("code", "published")]);
    world.commit(&[("code", "later")]);
    for manner in [Manner::Usual, Manner::Unfiltered, Manner::FirstProtocol] {
        let is_filtered = matches!(manner, Manner::Usual);
        let server = Server::start(&world, move |_| manner.clone());
        let found = world.find_with(&server.access(), |wanted| wanted.members = members(&[("code", "published")])).unwrap();
        assert_eq!((commits(&found)[0], found[0].source.found_by), (true_one.as_str(), FoundBy::Content));
        assert!(found.iter().all(|candidate| candidate.lacks.is_empty()));
        assert_eq!(wait(copy(&found[0]).sizes(&[&blob_id(b"step 7")])).unwrap() == [None], is_filtered);
        // The history, its manifests, and the files of each candidate.
        assert!(server.requests().iter().filter(|request| request.is_download()).count() <= 2 + found.len());

        // Build tools that ask git see the history, and the contents of the commit.
        let tree = tempfile::tempdir().unwrap();
        wait(found[0].lay_out(tree.path())).unwrap();
        let head = Head { repository: copy(&found[0]).clone(), commit: true_one.clone(), tag: None, depth: Depth::History };
        wait(head.check_out(tree.path())).unwrap();
        let git = |args: [&str; 2]| Command::new("git").args(args).current_dir(tree.path()).output().unwrap().stdout;
        assert!(git(["describe", "--tags"]).starts_with(b"v0.39.0-2-"));
        assert_eq!(git(["show", "HEAD:code"]), b"published");
    }
}

#[test]
fn a_tag_that_is_pushed_later_does_not_cut_the_copied_history() {
    let (mut world, _) = released();
    let access = Server::start(&world, |_| Manner::Usual).access();
    let history = upstream(&world, &access, ADDRESS).unwrap();
    let next = world.commit(&[("manifest", "demo 1.2.4")]);
    world.git(&["tag", "--annotate", "--message=tag", "v1.2.4"]);
    let found = world.find_with(&access, |wanted| wanted.version = "1.2.4".to_owned()).unwrap();
    assert_eq!((commits(&found), found[0].lacks.len()), (vec![next.as_str()], 0));
    assert!(!copy(&found[0]).path().join("shallow").exists());
    assert_eq!(wait(history.holding(&[&blob_id(b"old")])).unwrap().len(), 1);
}

#[test]
fn the_tag_is_built_if_the_history_is_too_large_and_a_refused_history_decides_nothing() {
    let (mut world, tagged) = released();
    let proposed = aside(&mut world, "refs/pull/1/head", "changed");
    let refusing = |request: &Request| if request.body.contains("filter blob:") { Manner::Status(401) } else { Manner::Usual };
    let find = |access: &GitAccess| {
        world.find_with(access, |wanted| (wanted.commit, wanted.members) = (Some(proposed.as_str()), members(&[("code", "changed")])))
    };
    assert!(find(&Server::start(&world, refusing).access()).unwrap_err().is_temporary());

    let access = Server::start(&world, refusing).access();
    // The note that a copy keeps when its history has exceeded the limit.
    fs::write(copy(&world.find_with(&access, |_| ()).unwrap()[0]).path().join("quorate-too-large"), "").unwrap();
    let found = find(&access).unwrap();
    assert_eq!(commits(&found), [&tagged]);
    assert!(found[0].source.evidence.as_ref().unwrap().contains("search-too-long"));
    assert!(matches!(missed(world.find_with(&access, |wanted| wanted.version = "1.2.2".to_owned()))[..], [Miss::TooLong { .. }]));
}

#[test]
fn a_mirror_folder_says_when_it_was_last_fetched() {
    let (world, _) = released();
    let has_ended =
        || world.misses(|wanted| wanted.version = "2.0.0".to_owned()).iter().any(|miss| matches!(miss, Miss::MirrorEnds { .. }));
    assert!(!has_ended());
    for (folder, text, expected) in [
        (world.dir.path().to_owned(), "2023-01-01T00:00:00Z\n", true),
        (world.repository(), "2024-01-01T00:00:00Z\n", false),
        (world.repository(), "yesterday", true),
        (world.repository(), "", false),
    ] {
        fs::write(folder.join("quorate-fetched"), text).unwrap();
        assert_eq!(has_ended(), expected, "{text}");
    }
}

#[test]
fn the_end_of_a_mirror_matters_only_if_no_commit_is_found() {
    let (world, tagged) = released();
    let ending = |end: &str| GitAccess { mirror_ends: vec![end.parse().unwrap()], ..world.access() };
    let misses = |end| missed(world.find_with(&ending(end), |wanted| wanted.version = "2.0.0".to_owned()));
    assert!(matches!(misses("2023-01-01")[..], [Miss::NoCommit { .. }, Miss::MirrorEnds { .. }]));
    assert!(matches!(misses("2024-01-01")[..], [Miss::NoCommit { .. }]));
    assert_eq!(commits(&world.find_with(&ending("2023-01-01"), |_| ()).unwrap()), [&tagged]);
}

#[test]
fn a_published_member_is_the_content_of_its_lfs_pointer() {
    let mut world = World::new();
    let pointer = format!("version https://git-lfs.github.com/spec/v1\noid sha256:{}\nsize 5\n", Digest::of(b"large").to_hex());
    world.commit(&[("manifest", "demo 1.2.3"), (".gitattributes", "*.bin filter=lfs\n"), ("a.bin", &pointer)]);
    world.git(&["tag", "v1.2.3"]);
    let access = Server::start(&world, |_| Manner::Usual).access();
    let lacks = |content| world.find_with(&access, |wanted| wanted.members = members(&[("a.bin", content)])).unwrap().remove(0).lacks;
    assert_eq!((lacks("large"), lacks("other")), (vec![], vec![Lack::LargeFile("a.bin".to_owned())]));
}
