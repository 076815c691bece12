//! The two sides of a release: commits in a git repository, and the wheel that is published.
#![expect(clippy::unwrap_used, reason = "tests")]

use std::io::{Cursor, Write as _};
use std::path::Path;
use std::process::Command;
use std::time::SystemTime;

use data_encoding::BASE64URL_NOPAD;
use quorate_proto::{Digest, Timestamp};

/// The time so many days ago.
pub fn ago(days: i64) -> String {
    Timestamp::from_unix_seconds(Timestamp::from(SystemTime::now()).unix_seconds() - days * 86_400).to_string()
}

/// Commits files to the repository in a folder, which is made if necessary.
pub fn committed<N: AsRef<Path>, C: AsRef<[u8]>>(folder: &Path, files: &[(N, C)], days: i64) {
    for (name, content) in files {
        std::fs::create_dir_all(folder.join(name).parent().unwrap()).unwrap();
        std::fs::write(folder.join(name), content).unwrap();
    }
    git(folder, &["init", "--quiet", "--initial-branch=main"]);
    commit(folder, &ago(days));
}

/// A wheel with one module.
pub fn wheel_of(name: &str, version: &str, code: &str) -> Vec<u8> {
    packed(wheel_files(name, version, code))
}

/// The files of a wheel without its `RECORD`.
pub fn wheel_files(name: &str, version: &str, code: &str) -> Vec<(String, String)> {
    let info = format!("{name}-{version}.dist-info");
    let metadata =
        format!("Metadata-Version: 2.1\nName: {name}\nVersion: {version}\nProject-URL: Source, https://github.com/example/{name}\n");
    vec![
        (format!("{name}/__init__.py"), code.to_owned()),
        (format!("{info}/METADATA"), metadata),
        (format!("{info}/WHEEL"), "Wheel-Version: 1.0\nGenerator: by-hand 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n".to_owned()),
    ]
}

/// Packs the files of a wheel with a `RECORD`.
pub fn packed(files: Vec<(String, String)>) -> Vec<u8> {
    let info = files.iter().find_map(|(name, _)| name.strip_suffix("/WHEEL")).unwrap().to_owned();
    let line = |(name, text): &(String, String)| {
        let digest = BASE64URL_NOPAD.encode(Digest::of(text.as_bytes()).as_bytes());
        format!("{name},sha256={digest},{}\n", text.len())
    };
    let record = files.iter().map(line).collect::<String>() + &format!("{info}/RECORD,,\n");
    let mut zip = zip::ZipWriter::new(Cursor::new(Vec::new()));
    for (name, text) in files.into_iter().chain([(format!("{info}/RECORD"), record)]) {
        zip.start_file(name, zip::write::SimpleFileOptions::default()).unwrap();
        zip.write_all(text.as_bytes()).unwrap();
    }
    zip.finish().unwrap().into_inner()
}

/// Commits the files of a folder and returns the commit.
pub fn commit(folder: &Path, at: &str) -> String {
    git(folder, &["add", "--all"]);
    let mut command = Command::new("git");
    command.args(["-c", "user.name=t", "-c", "user.email=t@example.org", "commit", "--quiet", "-m", "one"]).current_dir(folder);
    assert!(command.env("GIT_AUTHOR_DATE", at).env("GIT_COMMITTER_DATE", at).status().unwrap().success());
    head(folder)
}

/// The commit that is checked out.
pub fn head(folder: &Path) -> String {
    git(folder, &["rev-parse", "HEAD"])
}

/// Runs git in a repository, and returns its output.
pub fn git(folder: &Path, args: &[&str]) -> String {
    let output = Command::new("git").arg("-C").arg(folder).args(args).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}
