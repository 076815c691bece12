//! The repository's side of a track record, with real repositories: each departure, and its honest twin.

use std::path::PathBuf;
use std::process::Command;

use quorate_node::resolve::git::{Descent, GitAccess, Mirror, Released, Upstream};
use quorate_proto::track_record::DepartureKind::{self, NewCommitter, OffBranch, RewrittenHistory, Unsigned};
use quorate_registries::cache::Cache;

const OWNER: &str = "Ada <ada@keeper.example>";
const STRANGER: &str = "Bo <bo@stranger.example>";
const FORGE: &str = "GitHub <noreply@github.com>";
const CODE: &str = "one\ntwo\nthree\n";
const USUAL: [(DepartureKind, &str); 0] = [];

/// A repository with the releases 1.0, 1.1 and 1.2 on its default branch.
struct Project {
    folder: tempfile::TempDir,
}

impl Project {
    fn new() -> Self {
        let project = Self { folder: tempfile::tempdir().unwrap() };
        std::fs::create_dir(project.path("demo")).unwrap();
        project.git("init --quiet --initial-branch=main");
        project.git("config uploadpack.allowFilter true");
        project.write("code", CODE);
        for version in ["1.0", "1.1", "1.2"] {
            project.write(&format!("since-{version}"), "a fix\n");
            project.release(OWNER, version);
        }
        project
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn git(&self, words: &str) -> String {
        self.git_as(OWNER, words)
    }

    fn git_as(&self, who: &str, words: &str) -> String {
        let (name, mail) = who.trim_end_matches('>').split_once(" <").unwrap();
        let mut git = Command::new("git");
        git.args(["-c", &format!("user.name={name}"), "-c", &format!("user.email={mail}")]).args(words.split(' '));
        let output = git.current_dir(self.path("demo")).env("GIT_CONFIG_GLOBAL", "/dev/null").output().unwrap();
        assert!(output.status.success(), "{words}: {output:?}");
        String::from_utf8(output.stdout).unwrap().trim().to_owned()
    }

    fn write(&self, path: &str, text: &str) {
        let path = self.path("demo").join(path);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }

    fn commit(&self, who: &str, path: &str, text: &str) {
        self.write(path, text);
        self.git("add --all");
        self.git_as(who, "commit --quiet --message=work");
    }

    fn release(&self, who: &str, version: &str) {
        self.write("CHANGES.md", &format!("New in {version}\n"));
        self.commit(who, "manifest", &format!("name = demo\nversion = \"{version}\"\n"));
        self.git(&format!("tag --force v{version}"));
    }

    /// Replaces a tag by one with a signature.
    fn sign(&self, version: &str) {
        self.git(&format!("{} tag --force --sign -m. v{version} v{version}^{{}}", self.with_key()));
    }

    /// Returns the options that give git a key to sign with.
    fn with_key(&self) -> String {
        let key = self.path("key");
        if !key.exists() {
            assert!(Command::new("ssh-keygen").args(["-q", "-t", "ed25519", "-N", "", "-f"]).arg(&key).status().unwrap().success());
        }
        format!("-c gpg.format=ssh -c user.signingkey={}", key.display())
    }

    /// Opens the repository as a mirror folder, or with `file://` as a forge.
    async fn upstream(&self, scheme: &str) -> Upstream {
        let mirror = Mirror { prefix: "https://github.com/".to_owned(), template: format!("{scheme}{}", self.path("demo").display()) };
        let access = GitAccess { mirrors: vec![mirror], ..GitAccess::default() };
        access.upstream("https://github.com/keeper/demo", None, &Cache::open(self.path("cache")).unwrap()).await.unwrap()
    }

    /// The descent of the first of these versions from the others.
    async fn descent(&self, upstream: &Upstream, versions: &str, folder: &str) -> Descent {
        let tags: Vec<_> = versions.split(' ').map(|version| format!("v{version}")).collect();
        let commits = self.git(&format!("rev-parse {}^{{}}", tags.join("^{} ")));
        let all: Vec<_> =
            tags.iter().zip(commits.lines()).map(|(tag, commit)| Released { commit, version: &tag[1..], tag: Some(tag) }).collect();
        upstream.descent(all[0], &all[1..], folder).await.unwrap()
    }

    async fn expect<const N: usize>(&self, versions: &str, expected: [(DepartureKind, &str); N]) {
        assert_eq!(listed(&self.descent(&self.upstream("").await, versions, "").await), expected);
    }
}

fn listed(descent: &Descent) -> Vec<(DepartureKind, &str)> {
    descent.departures.iter().map(|departure| (departure.kind, departure.subject.as_deref().unwrap_or_default())).collect()
}

#[tokio::test]
async fn a_new_committer_is_notable_unless_somebody_known_takes_the_commit_in() {
    let project = Project::new();
    project.release(STRANGER, "1.3");
    project.expect("1.3 1.2", [(NewCommitter, "Bo")]).await;
    project.commit(OWNER, "later", "A commit on top is no merge.");
    project.git_as(STRANGER, "tag --force --annotate -m. v1.3 HEAD~");
    project.expect("1.3 1.2", [(NewCommitter, "Bo")]).await;
    project.git("tag --force --annotate -m. v1.3 HEAD~");
    project.expect("1.3 1.2", USUAL).await;

    project.git("tag --force v1.3 HEAD~");
    for (merger, is_signed, expected) in [(STRANGER, true, 1), (OWNER, false, 0), (FORGE, true, 0), (FORGE, false, 1)] {
        project.git("reset --quiet --hard v1.2");
        project.git_as(merger, &format!("{} -c commit.gpgSign={is_signed} merge --quiet --no-ff -m. v1.3", project.with_key()));
        assert_eq!(project.descent(&project.upstream("").await, "1.3 1.2", "").await.departures.len(), expected, "{merger}");
    }
}

#[tokio::test]
async fn a_forge_commits_a_signed_squash_for_the_project_and_an_edit_for_its_author() {
    let project = Project::new();
    project.release(STRANGER, "1.3");
    project.git_as(FORGE, "commit --quiet --amend --message=Update");
    project.git("tag --force v1.3");
    project.expect("1.3 1.2", [(NewCommitter, "Bo")]).await;
    project.git_as(FORGE, "commit --quiet --amend --message=Release(#12)");
    project.git("tag --force v1.3");
    project.expect("1.3 1.2", [(NewCommitter, "Bo")]).await;
    project.git_as(FORGE, &format!("{} commit --quiet --amend --no-edit --gpg-sign", project.with_key()));
    project.git("tag --force v1.3");
    project.expect("1.3 1.2", USUAL).await;
}

#[tokio::test]
async fn a_missing_signature_is_notable_after_three_signed_releases() {
    let project = Project::new();
    project.release(OWNER, "1.3");
    project.sign("1.2");
    project.sign("1.1");
    project.expect("1.3 1.2", USUAL).await;
    project.expect("1.3 1.2 1.1 1.0", USUAL).await;
    project.sign("1.0");
    project.expect("1.3 1.2", [(Unsigned, "")]).await;
    project.expect("1.3 1.2 1.1 1.0", [(Unsigned, "")]).await;
    project.sign("1.3");
    project.expect("1.3 1.2 1.1 1.0", USUAL).await;
}

#[tokio::test]
async fn a_rewritten_history_is_notable_and_a_maintenance_branch_is_not() {
    let project = Project::new();
    project.write("code", "smuggled\n");
    project.git("commit --quiet --all --amend --no-edit");
    project.release(OWNER, "1.3");
    project.expect("1.3 1.2", [(RewrittenHistory, "1.2")]).await;
    project.git("branch any v1.2");
    project.expect("1.3 1.2", USUAL).await;

    project.git("checkout --quiet --orphan other");
    project.release(OWNER, "1.3");
    project.git("branch -M main");
    project.expect("1.3 1.2 1.1", [(RewrittenHistory, "1.2")]).await;
    let (own, gone) = (project.git("rev-parse HEAD"), "1".repeat(40));
    let [own, gone] = [(&own, "1.3"), (&gone, "1.2")].map(|(commit, version)| Released { commit, version, tag: None });
    let upstream = project.upstream("").await;
    assert_eq!(listed(&upstream.descent(own, &[gone], "").await.unwrap())[0], (RewrittenHistory, "1.2"));
    assert_eq!(upstream.changed_files(gone.commit, own.commit).await.unwrap(), None);
}

#[tokio::test]
async fn a_commit_is_off_the_branch_until_that_has_its_changes() {
    let project = Project::new();
    project.git("checkout --quiet -b next");
    project.commit(OWNER, "code", &format!("{CODE}four\n"));
    project.release(OWNER, "1.3");
    project.git("checkout --quiet main");
    project.expect("1.3 1.2 1.1", [(OffBranch, "next")]).await;
    project.git("branch --delete --force next");
    project.expect("1.3 1.2 1.1", [(OffBranch, "")]).await;

    project.commit(OWNER, "code", &format!("zero\n{CODE}"));
    project.git("merge --quiet --squash v1.3");
    project.git("commit --quiet --message=squashed");
    project.release(OWNER, "1.4");
    project.expect("1.4 1.3 1.2", USUAL).await;
    assert_eq!(listed(&project.descent(&project.upstream("file://").await, "1.3 1.2 1.1", "").await), USUAL);
}

#[tokio::test]
async fn a_maintenance_branch_is_usual_once_the_predecessors_come_from_it() {
    let project = Project::new();
    project.git("checkout --quiet -b old");
    project.release(OWNER, "1.2.1");
    project.release(OWNER, "1.2.2");
    project.write("code", "only here\n");
    project.release(OWNER, "1.2.3");
    project.git("checkout --quiet main");
    project.expect("1.2.3 1.2.1 1.2", [(OffBranch, "old")]).await;
    project.expect("1.2.3 1.2.2 1.2.1", USUAL).await;
    project.git("branch --force old v1.2.2");
    project.expect("1.2.3 1.2.2 1.2.1", [(OffBranch, "")]).await;
}

#[tokio::test]
async fn a_backport_may_not_leave_out_or_remove_what_the_default_branch_keeps() {
    let project = Project::new();
    project.commit(OWNER, "code", &format!("{CODE}feature\n"));
    project.commit(OWNER, "code", &format!("{CODE}feature\ncheck\nfix\n"));
    project.release(OWNER, "2.0");
    for (start, code, is_off_branch) in [
        ("v1.2", "one\ntwo\nthree\ncheck\nfix\n", false),
        ("v1.2", "one\ntwo\nthree\nfix\n", true),
        ("v1.2", "one\nthree\ncheck\nfix\n", true),
        ("v1.2", "two\none\nthree\ncheck\nfix\n", true),
        ("v1.1", "one\ntwo\nthree\ncheck\nfix\n", true),
    ] {
        project.git(&format!("checkout --quiet -B old {start}"));
        project.write("code", code);
        project.release(OWNER, "1.2.1");
        project.git("checkout --quiet main");
        let descent = project.descent(&project.upstream("").await, "1.2.1 1.2 2.0", "").await;
        assert_eq!((descent.is_off_branch, descent.departures.len()), (is_off_branch, is_off_branch.into()), "{start} {code:?}");
    }
}

#[tokio::test]
async fn a_partial_copy_tells_who_added_what_to_a_package() {
    let project = Project::new();
    project.commit(OWNER, "a/hooks", "test\n");
    project.commit(STRANGER, "a/hooks", "test\npreinstall\n");
    project.commit("Cy <cy@other.example>", "hooks", "preinstall\n");
    project.git(&format!("update-index --add --cacheinfo 160000,{},inner", "1".repeat(40)));
    project.git("commit --quiet --message=submodule");
    project.git("tag --annotate -m. v1.3");
    let [before, added, hooked, own] = ["v1.2", "HEAD~3", "HEAD~2", "HEAD"].map(|name| project.git(&format!("rev-parse {name}")));
    let upstream = project.upstream("file://").await;
    let descent = project.descent(&upstream, "1.3 1.2", "a").await;
    let people: Vec<_> = descent.people.iter().map(|one| (&*one.name, one.commits, one.is_new, one.tagged)).collect();
    assert_eq!((listed(&descent), people), (vec![], vec![("Bo", 1, true, false), ("Ada", 2, false, true)]));
    for (text, expected) in [(None, Some((added, false))), (Some("preinstall"), Some((hooked, true))), (Some("absent"), None)] {
        assert_eq!(upstream.introduced(&descent, "hooks", text).await.unwrap(), expected);
    }
    let files = upstream.changed_files(&before, &own).await.unwrap().unwrap();
    assert_eq!(files.iter().map(|file| &*file.path).collect::<Vec<_>>(), ["a/hooks", "hooks", "inner"]);
    let code = project.git("rev-parse HEAD:code");
    let contents = upstream.contents(&[&code, files[2].after.as_ref().unwrap()], 100).await.unwrap();
    assert_eq!(contents, [Some(CODE.into()), None]);
}
