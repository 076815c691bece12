//! Original archives that Debian has signed, held against upstream's tag. The added lines are harmless.

use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use quorate_node::archive::address::ArchiveSettings;
use quorate_node::archive::index::binaries_in;
use quorate_node::deb::upstream;
use quorate_node::pipeline::Engine;
use quorate_node::resolve::{GitAccess, ResolveError};
use quorate_proto::account::{Account, Conclusion, Effect, Report};
use quorate_proto::{Digest, FileName};
use quorate_registries::cache::Cache;

use super::archive::{Key, PACKAGE, Parts, serve};
use super::{config, rebuild};

const COMMITTED: [(&str, &str); 3] =
    [("configure.ac", "AC_INIT([demo], [1.0])\n"), ("Makefile.am", "bin_PROGRAMS = demo\n"), ("demo.c", "int main() {}\n")];
const GENERATED: [(&str, &str); 3] =
    [("configure", "echo checking\n"), ("Makefile.in", "all:\n"), ("m4/host.m4", "AC_DEFUN([HOST], [a=1])\n")];
/// As in xz: a macro that git never had runs a data file.
const PIPING: (&str, &str) = ("m4/host.m4", "AC_DEFUN([HOST], [cat tests/greeting | $SHELL])\n");
const CHANGED: (&str, &str) = ("configure.ac", "AC_INIT([demo], [1.0])\necho not reviewed\n");

/// A repository with the project in a subfolder, and a source package of its release.
struct Project {
    dir: tempfile::TempDir,
}

impl Project {
    fn released_with(changes: &[(&str, &str)]) -> Self {
        let project = Self { dir: tempfile::tempdir().unwrap() };
        project.run("git init --quiet demo");
        project.commit(&COMMITTED);
        project.run("git -C demo tag v1.0");
        project.write("demo-1.0", &[&COMMITTED[..], &GENERATED, changes].concat());
        project.write("debian", &[("upstream/metadata", "Repository: https://github.com/example/demo.git\n")]);
        project.write(".", &[("demo_1.0.dsc", "Format: 3.0 (quilt)\nSource: demo\nVersion: 1.0\n")]);
        project.run("tar -czf demo_1.0.orig.tar.gz demo-1.0");
        project.run("tar -czf demo_1.0.debian.tar.gz debian");
        project
    }

    fn path(&self) -> &Path {
        self.dir.path()
    }

    fn run(&self, line: &str) {
        let (program, args) = line.split_once(' ').unwrap();
        assert!(Command::new(program).args(args.split(' ')).current_dir(self.path()).status().unwrap().success(), "{line}");
    }

    fn write(&self, folder: &str, files: &[(&str, &str)]) {
        for (name, text) in files {
            let path = self.path().join(folder).join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
    }

    fn commit(&self, files: &[(&str, &str)]) {
        self.write("demo/c", files);
        self.run("git -C demo add --all");
        self.run("git -C demo -c user.name=a -c user.email=a@demo.example commit --quiet --message=commit");
    }

    fn files(&self) -> [(FileName, PathBuf); 3] {
        ["demo_1.0.dsc", "demo_1.0.orig.tar.gz", "demo_1.0.debian.tar.gz"].map(|name| (name.parse().unwrap(), self.path().join(name)))
    }

    fn git(&self) -> GitAccess {
        through(&format!("file://{}/", self.path().display()))
    }

    async fn account(&self, git: &GitAccess) -> Result<Option<(Account, Report)>, ResolveError> {
        let binary = binaries_in(Parts::honest().packages.as_bytes()).unwrap().remove(0);
        upstream::account(&binary, &self.files(), git, &Cache::open(self.path().join("cache")).unwrap()).await
    }
}

fn through(base: &str) -> GitAccess {
    GitAccess { mirrors: vec![format!("https://github.com/={base}{{name}}").parse().unwrap()], ..GitAccess::default() }
}

#[tokio::test]
async fn a_signed_archive_with_a_macro_like_that_of_xz_is_accused_before_any_build() {
    let (project, key) = (Project::released_with(&[PIPING]), Key::make().expect("gpg is installed"));
    let pool = project.files().map(|(name, path)| (name, fs::read(path).unwrap()));
    let mut sources = "Package: demo\nVersion: 1.0\nDirectory: pool\nChecksums-Sha256:\n".to_owned();
    for (name, bytes) in &pool {
        writeln!(sources, " {} {} {name}", Digest::of(bytes).to_hex(), bytes.len()).unwrap();
    }
    let mut files = Parts { sources: sources + "\n", ..Parts::honest() }.files(&key);
    files.extend(pool.map(|(name, bytes)| (format!("pool/{name}"), Some(bytes))));
    let mut config = config(project.path(), project.path().join("cache"));
    config.registries = [("deb".to_owned(), serve(files).await)].into();
    config.deb = ArchiveSettings { keyring: Some(key.keyring()), ..ArchiveSettings::default() };
    config.git = project.git();
    let account = rebuild(&Engine::new(config).unwrap(), PACKAGE).await.unwrap().account.unwrap();
    assert_eq!(account.headline("1.0"), "1.0 has code that its commit lacks. Unexplained: host.m4");
    assert!(account.conclusion.accuses() && account.report.is_some());
}

#[tokio::test]
async fn a_changed_build_script_accuses_until_upstream_has_committed_it() {
    let project = Project::released_with(&[CHANGED]);
    let (account, report) = project.account(&project.git()).await.unwrap().unwrap();
    assert_eq!((account.conclusion, account.changes[0].effect), (Conclusion::UnexplainedCode, Effect::ChangedCode));
    assert!(report.diffs[0].member == "demo-1.0/configure.ac" && report.diffs[0].diff.contains("\n+echo not reviewed\n"), "{report:?}");
    project.commit(&[CHANGED]);
    let (account, _) = project.account(&project.git()).await.unwrap().unwrap();
    assert_eq!((account.conclusion, account.members.source, account.changes.len()), (Conclusion::NoObjection, 3, GENERATED.len()));
}

#[tokio::test]
async fn without_git_or_a_tag_there_is_no_account_and_a_failing_forge_is_asked_again() {
    let project = Project::released_with(&[PIPING]);
    assert_eq!(project.account(&GitAccess::default()).await.unwrap(), None);
    let failing = through(&serve([("demo/info/refs".to_owned(), None)].into()).await);
    assert!(project.account(&failing).await.unwrap_err().is_temporary());
    project.run("git -C demo update-ref -d refs/tags/v1.0");
    assert_eq!(project.account(&project.git()).await.unwrap(), None);
}
