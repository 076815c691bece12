//! The changes of dependency files since a revision, in real git repositories.
#![expect(clippy::unwrap_used, clippy::disallowed_methods, reason = "tests, which start programs of their own choice")]

mod actions;
#[cfg(unix)]
mod boundary;
mod cargo_oracle;
mod history;
mod linked;
mod patches;
mod tracked;
mod unlocked;
mod unpinned;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use quorate_lockfile::FILE_BYTES_MAX;
use quorate_lockfile::project::Item;
use quorate_projects::{Changes, changes};
use quorate_proto::Digest;
use tempfile::TempDir;

const NONE: [&str; 0] = [];

/// A repository with one commit.
struct Repository(TempDir);

impl Repository {
    fn with(files: &[(&str, &str)]) -> Self {
        let repository = Self(tempfile::tempdir().unwrap());
        repository.git(&["init"]);
        repository.write(files);
        repository.commit();
        repository
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn command(&self) -> Command {
        let mut git = Command::new("git");
        git.env_clear().env("PATH", std::env::var_os("PATH").unwrap()).env("GIT_CONFIG_NOSYSTEM", "1").current_dir(self.0.path());
        git.args(["-c", "user.name=Test", "-c", "user.email=test@forge.example", "-c", "protocol.file.allow=always"]);
        git
    }

    fn git(&self, arguments: &[&str]) {
        run(self.command().args(arguments));
    }

    fn commit(&self) {
        self.git(&["add", "--all", "--force"]);
        self.git(&["commit", "--allow-empty", "-m", "change"]);
    }

    fn write(&self, files: &[(&str, &str)]) {
        for (name, text) in files {
            fs::create_dir_all(self.path(name).parent().unwrap()).unwrap();
            fs::write(self.path(name), text).unwrap();
        }
    }

    fn changes(&self, name: &str) -> Changes {
        changes(&[self.path(name)], &[], "HEAD").unwrap()
    }

    fn changed(&self, name: &str) -> Vec<String> {
        shown(&self.changes(name))
    }
}

fn run(git: &mut Command) {
    let output = git.output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

/// `NAME OLD>NEW` for each package, and `unread FILE` for what was not read.
fn shown(changes: &Changes) -> Vec<String> {
    let line = |item: &Item| match &item.entry.name {
        Some(name) => format!("{name} {}>{}", changes.earlier.of(item).join(","), item.entry.version.as_deref().unwrap_or_default()),
        None => format!("unread {}", Path::new(&item.file).file_name().unwrap().display()),
    };
    changes.project.items.iter().map(line).collect()
}

/// Commits a file. Each case replaces a text in it, and names the changes that follow.
fn assert_edits(name: &str, text: &str, cases: &[(&str, &str, &[&str])]) {
    let text = text.replace("HEX", &"0".repeat(63)).replace("BASE64", &format!("{}==", "A".repeat(85)));
    let repository = Repository::with(&[(name, &text)]);
    let same = repository.changes("");
    assert!(same.project.items.is_empty() && same.unread.is_empty() && same.left_out > 0, "{same:?}");
    for (old, new, expected) in cases {
        assert!(text.contains(old), "{old}");
        repository.write(&[(name, &text.replace(old, new))]);
        assert_eq!(repository.changed(""), *expected, "{name}: {old} becomes {new}");
    }
}

#[test]
fn uv_lock_changes_by_version_digest_address_index_and_marker() {
    let lock = r#"version = 1
requires-python = ">=3.12"
[[package]]
name = "app"
version = "0.1"
source = { virtual = "." }
dependencies = [{ name = "a" }, { name = "b", marker = "sys_platform == 'win32'" }]
[[package]]
name = "a"
version = "1.0"
source = { registry = "https://registry.example/simple" }
wheels = [{ url = "https://files.example/a/a-1.0-py3-none-any.whl", hash = "sha256:HEX1" }]
[[package]]
name = "b"
version = "2.0"
source = { registry = "https://registry.example/simple" }
dependencies = [{ name = "c" }]
[[package]]
name = "c"
version = "3.0"
source = { git = "https://forge.example/c?rev=main#abc" }
"#;
    assert_edits(
        "uv.lock",
        lock,
        &[
            ("[[package]]", "\n# moved down\n[[package]]", &[]),
            ("1.0", "1.1", &["a 1.0>1.1"]),
            ("01\"", "02\"", &["a 1.0>1.0"]),
            ("files.example", "other.example", &["a 1.0>1.0"]),
            ("registry.example", "other.example", &["a 1.0>1.0", "b 2.0>2.0"]),
            ("#abc", "#abd", &["c 3.0>3.0"]),
            (" == 'win32'", "=='win32'", &[]),
            ("'win32'", "'linux'", &["b 2.0>2.0", "c 3.0>3.0"]),
            ("{ name = \"a\" }", "{ name = \"a\" }, { name = \"c\" }", &["c 3.0>3.0"]),
            ("{ name = \"a\" }", "{ name = \"a\" }, { name = \"c\", marker = \"sys_platform == 'win32'\" }", &[]),
            ("{ name = \"a\" }", "{ name = \"a\", marker = \"os_name == 'nt'\" }", &[]),
        ],
    );
}

#[test]
fn package_lock_changes_by_version_integrity_host_and_use() {
    let lock = r#"{"lockfileVersion": 3, "packages": {
"node_modules/a": {"version": "1.0.0", "resolved": "https://registry.example/a/-/a-1.0.0.tgz", "integrity": "sha512-ABASE64"},
"node_modules/b": {"version": "2.0.0", "dev": true},
"node_modules/a/node_modules/b": {"version": "1.5.0"},
"node_modules/c": {"version": "3.0.0", "optional": true, "os": ["darwin", "win32"]},
"node_modules/d": {"version": "4.0.0", "resolved": "https://files.example/get?file=d"}}}"#;
    assert_edits(
        "package-lock.json",
        lock,
        &[
            ("\": ", "\":\n  ", &[]),
            ("2.0.0", "2.1.0", &["b 2.0.0>2.1.0"]),
            ("sha512-A", "sha512-B", &["a 1.0.0>1.0.0"]),
            ("registry.example", "other.example", &["a 1.0.0>1.0.0"]),
            ("file=d", "file=e", &["d 4.0.0>4.0.0"]),
            (", \"dev\": true", "", &["b 2.0.0>2.0.0"]),
            ("\"1.5.0\"", "\"1.5.0\", \"dev\": true", &[]),
            ("\"darwin\", \"win32\"", "\"win32\", \"darwin\"", &[]),
            ("darwin", "linux", &["c 3.0.0>3.0.0"]),
            ("node_modules/c", "node_modules/e", &["e >3.0.0"]),
        ],
    );
}

#[test]
fn pnpm_lock_changes_by_version_integrity_and_tarball() {
    let lock = "lockfileVersion: '9.0'
packages:
  a@1.0.0:
    resolution: {integrity: sha512-ABASE64}
  b@2.0.0:
    resolution: {tarball: https://registry.example/b/-/b-2.0.0.tgz}
snapshots:
  a@1.0.0: {}
  b@2.0.0: {}
";
    assert_edits(
        "pnpm-lock.yaml",
        lock,
        &[
            ("packages:", "# a comment\npackages:", &[]),
            ("1.0.0", "1.0.1", &["a 1.0.0>1.0.1"]),
            ("sha512-A", "sha512-B", &["a 1.0.0>1.0.0"]),
            ("registry.example", "other.example", &["b 2.0.0>2.0.0"]),
        ],
    );
}

#[test]
fn cargo_lock_changes_by_version_checksum_source_and_commit() {
    let lock = r#"version = 4
[[package]]
name = "a"
version = "1.0.0"
source = "registry+https://forge.example/crates.io-index"
checksum = "HEX1"
[[package]]
name = "b"
version = "2.0.0"
source = "git+https://forge.example/b#abc"
"#;
    assert_edits(
        "Cargo.lock",
        lock,
        &[
            ("version = 4", "version = 3\n", &[]),
            ("1.0.0", "1.2.0", &["a 1.0.0>1.2.0"]),
            ("01\"", "02\"", &["a 1.0.0>1.0.0"]),
            ("forge.example/crates", "other.example/crates", &["a 1.0.0>1.0.0"]),
            ("#abc", "#abd", &["b 2.0.0>2.0.0"]),
        ],
    );
}

#[test]
fn a_go_module_is_new_when_it_is_first_downloaded_or_required() {
    let sums =
        "go.example/a v1.0.0 h1:a=\ngo.example/a v1.0.0/go.mod h1:am=\ngo.example/b v1.0.0/go.mod h1:bm=\ngo.example/c v1.0.0 h1:c=\n";
    assert_edits(
        "go.sum",
        sums,
        &[
            ("h1:bm=\n", "h1:bm=\ngo.example/b v1.0.0 h1:b=\n", &["go.example/b >v1.0.0"]),
            ("v1.0.0 h1:a=", "v1.1.0 h1:new=", &["go.example/a v1.0.0>v1.1.0"]),
            ("h1:a=", "h1:other=", &["go.example/a v1.0.0>v1.0.0"]),
            ("h1:am=", "h1:other=", &["go.example/a v1.0.0>v1.0.0"]),
            ("go.example/a v1.0.0 h1:a=\n", "", &[]),
        ],
    );
    let module = "module app\ngo 1.17\nrequire go.example/a v1.0.0\n";
    let repository = Repository::with(&[("go.sum", sums), ("go.mod", module)]);
    assert_eq!(repository.changes("").left_out, 2);
    repository.write(&[("go.mod", &format!("{module}require go.example/c v1.0.0\nrequire go.example/d v1.0.0\n"))]);
    assert_eq!(repository.changed(""), ["go.example/d >v1.0.0", "go.example/c v1.0.0>v1.0.0"]);
}

#[test]
fn requirements_change_by_hash_index_marker_and_option() {
    assert_edits(
        "requirements.txt",
        "a==1 --hash=sha256:HEX1\nb==2 ; os_name == 'nt'\n# end\n",
        &[
            ("\n", "  # why\r\n\r\n", &[]),
            ("'nt'", "\"nt\"", &[]),
            ("a==1", "A == 1", &[]),
            (" ; os_name == 'nt'", "", &["b 2>2"]),
            ("--hash", "# --hash", &["a 1>1"]),
            ("# end", "--extra-index-url https://other.example/simple", &["a 1>1", "b 2>2"]),
            ("# end", "--no-binary a", &["a 1>1"]),
        ],
    );
}

#[test]
fn the_option_no_binary_counts_for_all_files_of_an_installation() {
    let (root, base) = ("-r base.pip\na==1\n", "b==1\n");
    for (path, text, expected) in
        [("base.pip", format!("--no-binary a\n{base}"), "a 1>1"), ("requirements.txt", format!("--no-binary b\n{root}"), "b 1>1")]
    {
        let repository = Repository::with(&[("requirements.txt", root), ("base.pip", base)]);
        repository.write(&[(path, &text)]);
        assert_eq!(repository.changed(""), [expected]);
    }
}

#[test]
fn included_files_are_read_at_the_revision_too() {
    let root = "-r ../lib/base.pip\n-c constraints.txt\nb\n";
    let repository =
        Repository::with(&[("app/requirements.txt", root), ("lib/base.pip", "a==1\n"), ("app/constraints.txt", "b==1\nc==1\n")]);
    for name in ["", "app", "app/requirements.txt"] {
        let same = repository.changes(name);
        assert_eq!((shown(&same).len(), same.left_out), (0, 2), "{name}");
    }
    repository.write(&[("lib/base.pip", "a==2\n")]);
    assert_eq!(repository.changed("app"), ["a 1>2"]);
    // Only a constraint had `c`, so it was not installed.
    repository.write(&[("lib/base.pip", "a==1\nc==1\n"), ("app/constraints.txt", "b==2\nc==1\n")]);
    assert_eq!(repository.changed("app"), ["b 1>2", "c >1"]);
}

#[test]
fn a_moved_package_or_renamed_file_is_no_change() {
    let repository = Repository::with(&[("one/requirements.txt", "a==1\nb==1\n"), ("two/requirements.txt", "c==1\n")]);
    repository.write(&[("one/requirements.txt", "a==1\n"), ("two/requirements.txt", "b==1\nc==1\n")]);
    assert_eq!(repository.changed(""), NONE);
    fs::rename(repository.path("one"), repository.path("three")).unwrap();
    repository.write(&[("three/requirements.txt", "a==1\nb==2\n")]);
    for name in ["", "three", "three/requirements.txt"] {
        assert_eq!(repository.changed(name), ["b 1>2"], "{name}");
    }
}

#[test]
fn a_file_that_an_earlier_audit_passed_over_makes_no_package_known() {
    let repository = Repository::with(&[("fixtures/requirements.txt", "a==1\n"), ("pins.txt", "b==1\n")]);
    repository.write(&[("requirements.txt", "a==1\nb==1\n")]);
    let found = changes(&[repository.path("")], &["fixtures".to_owned()], "HEAD").unwrap();
    assert_eq!(shown(&found), ["a >1", "b >1"]);
}

#[test]
fn what_was_not_read_stays_in_unless_nothing_of_it_has_changed() {
    let repository = Repository::with(&[
        ("pom.xml", "<project/>\n"),
        ("requirements.txt", "-r base.pip\n!!!\n"),
        ("base.pip", "a==1\n"),
        ("package.json", r#"{"dependencies": {"b": "1"}}"#),
        ("package-lock.json", r#"{"lockfileVersion": 3, "packages": {"node_modules/b": {"version": "1.0.0"}}}"#),
    ]);
    repository.write(&[("pom.xml", "<project/>\r\n")]);
    let same = repository.changes("");
    assert_eq!((shown(&same).len(), same.left_out, same.unread.len()), (0, 2, 2));
    repository.write(&[("pom.xml", "<project></project>\n"), ("base.pip", "a==1 # why\n")]);
    fs::remove_file(repository.path("package-lock.json")).unwrap();
    assert_eq!(repository.changed(""), ["unread package.json", "unread pom.xml", "unread requirements.txt"]);
}

#[test]
fn an_earlier_file_that_cannot_be_read_has_no_packages() {
    let pointer = format!("version https://git-lfs.example/spec/v1\noid {}\nsize 5\n", Digest::of(b"a==1\n"));
    let long = "#".repeat(FILE_BYTES_MAX + 1);
    let repository =
        Repository::with(&[("large/requirements.txt", &long), ("lfs/requirements.txt", &pointer), ("requirements.txt", "c==1\n\0")]);
    repository.write(&[("lfs/requirements.txt", "a==1\n")]);
    let same = repository.changes("");
    assert_eq!((shown(&same).len(), same.left_out, same.unread.len()), (0, 1, 2));
    repository.write(&[("large/requirements.txt", "d==1\n"), ("lfs/requirements.txt", "a==1\nb==1\n"), ("requirements.txt", "c==1\n")]);
    let found = repository.changes("");
    assert_eq!(shown(&found), ["d >1", "a >1", "b >1", "c >1"]);
    assert!(found.project.notes[1].ends_with("git has only a pointer of Git LFS"), "{:?}", found.project.notes);
}

#[cfg(unix)]
#[test]
fn a_link_is_followed_as_it_was_at_the_revision() {
    let outside = Repository::with(&[("pins", "b==1\n")]);
    let repository = Repository::with(&[("pins/one", "a==1\n"), ("pins/two", "a==2\n"), ("requirements.txt", "")]);
    let link = |target: &Path| {
        fs::remove_file(repository.path("requirements.txt")).unwrap();
        std::os::unix::fs::symlink(target, repository.path("requirements.txt")).unwrap();
    };
    link(Path::new("pins/one"));
    repository.commit();
    assert_eq!(repository.changed(""), NONE);
    link(Path::new("pins/two"));
    assert_eq!(repository.changed("requirements.txt"), ["a 1>2"]);
    link(&outside.path("pins"));
    repository.commit();
    assert_eq!(repository.changed(""), ["unread requirements.txt"]);
}

#[test]
fn each_repository_and_submodule_has_its_own_earlier_files() {
    let (library, repository) = (Repository::with(&[("requirements.txt", "a==1\nb==1\n")]), Repository::with(&[]));
    repository.git(&["submodule", "add", library.path("").to_str().unwrap(), "vendor/library"]);
    repository.commit();
    assert_eq!(repository.changed(""), NONE);
    repository.write(&[("vendor/library/requirements.txt", "a==2\nb==1\n")]);
    repository.git(&["-C", "vendor/library", "commit", "--all", "-m", "raise a"]);
    for name in ["", "vendor/library", "vendor/library/requirements.txt"] {
        assert_eq!(repository.changed(name), ["a 1>2"], "{name}");
    }
    library.write(&[("requirements.txt", "a==1\nb==3\n")]);
    assert_eq!(shown(&changes(&[repository.path(""), library.path("")], &[], "HEAD").unwrap()), ["a 1>2", "b 1>3"]);
}
