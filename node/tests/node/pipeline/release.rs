//! Makes tiny releases: wheels, and sources whose own backend makes the wheel without other tools.

use std::fmt::Display;
use std::path::Path;

use flate2::Compression;
use flate2::write::GzEncoder;
pub(crate) use quorate_tests::releases::{commit, git, head, packed, wheel_files, wheel_of};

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
