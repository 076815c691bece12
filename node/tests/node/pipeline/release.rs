//! Makes tiny releases: wheels, and sources whose own backend makes the wheel without other tools.

use std::fmt::Display;
use std::io::{Cursor, Write as _};
use std::path::Path;
use std::process::Command;

use data_encoding::BASE64URL_NOPAD;
use flate2::Compression;
use flate2::write::GzEncoder;
use quorate_proto::Digest;

pub(crate) const WHEEL: &str = "demo-1.0-py3-none-any.whl";
pub(crate) const SDIST: &str = "demo-1.0.tar.gz";

/// A backend that copies a wheel from the source.
pub(crate) const COPY: &str = "import shutil
def build_wheel(out, *_):
    shutil.copy('payload.bin', out + '/demo-1.0-py3-none-any.whl')
    return 'demo-1.0-py3-none-any.whl'
";

/// A backend that fails.
pub(crate) const BROKEN: &str = "def build_wheel(out, *_):\n    raise RuntimeError('no luck today')\n";

pub(crate) fn wheel(code: &str) -> Vec<u8> {
    wheel_of("demo", "1.0", code)
}

/// A wheel that names no repository, so that its source distribution is built.
pub(crate) fn unhosted(code: &str) -> Vec<u8> {
    packed(unhosted_files(code))
}

pub(crate) fn unhosted_files(code: &str) -> Vec<(String, String)> {
    let link = "Project-URL: Source, https://github.com/example/demo\n";
    wheel_files("demo", "1.0", code).into_iter().map(|(name, text)| (name, text.replace(link, ""))).collect()
}

pub(crate) fn wheel_of(name: &str, version: &str, code: &str) -> Vec<u8> {
    packed(wheel_files(name, version, code))
}

/// The files of a wheel without its `RECORD`.
pub(crate) fn wheel_files(name: &str, version: &str, code: &str) -> Vec<(String, String)> {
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
pub(crate) fn packed(files: Vec<(String, String)>) -> Vec<u8> {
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

fn members(backend: &str, payload: &[u8], requires: &[&str]) -> Vec<(&'static str, Vec<u8>)> {
    let pyproject = format!(
        "[build-system]\nrequires = {requires:?}\nbuild-backend = \"backend\"\nbackend-path = [\".\"]\n[project]\nname = \"demo\"\nversion = \"1.0\"\n"
    );
    vec![("pyproject.toml", pyproject.into_bytes()), ("backend.py", backend.as_bytes().to_vec()), ("payload.bin", payload.to_vec())]
}

/// Makes a source distribution that contains its backend.
pub(crate) fn sdist(backend: &str, payload: &[u8]) -> Vec<u8> {
    sdist_requiring(backend, payload, &[])
}

pub(crate) fn sdist_requiring(backend: &str, payload: &[u8], requires: &[&str]) -> Vec<u8> {
    packed_below("demo-1.0", members(backend, payload, requires))
}

/// Packs a source distribution with this top folder.
pub(crate) fn packed_below<N: Display, C: AsRef<[u8]>>(top: &str, files: Vec<(N, C)>) -> Vec<u8> {
    let mut tar = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::fast()));
    for (name, content) in files {
        let content = content.as_ref();
        let mut header = tar::Header::new_gnu();
        header.set_size(content.len() as u64);
        header.set_mode(0o644);
        header.set_mtime(1_700_000_000);
        tar.append_data(&mut header, format!("{top}/{name}"), content).unwrap();
    }
    tar.into_inner().unwrap().finish().unwrap()
}

/// Makes a repository with the same source and the tag `v1.0`.
pub(crate) fn repository(folder: &Path, backend: &str, payload: &[u8]) {
    std::fs::create_dir(folder).unwrap();
    git(folder, &["init", "--quiet"]);
    for (name, content) in members(backend, payload, &[]) {
        std::fs::write(folder.join(name), content).unwrap();
    }
    commit(folder, COMMITTED);
    git(folder, &["tag", "v1.0"]);
}

/// A commit time before every upload.
pub(crate) const COMMITTED: &str = "2024-05-01T00:00:00Z";

/// Commits the files of a folder and returns the commit.
pub(crate) fn commit(folder: &Path, at: &str) -> String {
    git(folder, &["add", "--all"]);
    let mut command = Command::new("git");
    command.args(["-c", "user.name=t", "-c", "user.email=t@example.org", "commit", "--quiet", "-m", "one"]).current_dir(folder);
    assert!(command.env("GIT_AUTHOR_DATE", at).env("GIT_COMMITTER_DATE", at).status().unwrap().success());
    head(folder)
}

pub(crate) fn head(folder: &Path) -> String {
    git(folder, &["rev-parse", "HEAD"])
}

pub(crate) fn git(folder: &Path, args: &[&str]) -> String {
    let output = Command::new("git").arg("-C").arg(folder).args(args).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}
