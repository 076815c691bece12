//! Downloads toolchains from a small conda channel on this machine, with the real command.

use std::collections::BTreeMap;
use std::io::{Cursor, Write as _};
use std::path::Path;
use std::process::Output;

use axum::Router;
use axum::http::{StatusCode, Uri};
use quorate_proto::Digest;
use serde_json::{Value, json};

use crate::counted::Counted;

const SUBDIR: &str = if cfg!(target_arch = "aarch64") { "linux-aarch64" } else { "linux-64" };
const PLACEHOLDER: &str = "/place/of/the/build";

fn tar(files: &[(&str, &str)]) -> Vec<u8> {
    let mut builder = tar::Builder::new(Vec::new());
    for (name, content) in files {
        let mut header = tar::Header::new_gnu();
        header.set_size(content.len() as u64);
        header.set_mode(0o755);
        builder.append_data(&mut header, name, content.as_bytes()).unwrap();
    }
    builder.into_inner().unwrap()
}

fn zstd(bytes: &[u8]) -> Vec<u8> {
    ruzstd::encoding::compress_to_vec(bytes, ruzstd::encoding::CompressionLevel::Fastest)
}

fn conda(files: &[(&str, &str)], marked: &str) -> Vec<u8> {
    let path = json!({ "_path": marked, "path_type": "hardlink", "file_mode": "text", "prefix_placeholder": PLACEHOLDER });
    let paths = json!({ "paths_version": 1, "paths": [path] }).to_string();
    let mut zip = zip::ZipWriter::new(Cursor::new(Vec::new()));
    for (name, tar) in [("pkg-x.tar.zst", tar(files)), ("info-x.tar.zst", tar(&[("info/paths.json", &paths)]))] {
        zip.start_file(name, zip::write::SimpleFileOptions::default().compression_method(zip::CompressionMethod::Stored)).unwrap();
        zip.write_all(&zstd(&tar)).unwrap();
    }
    zip.finish().unwrap().into_inner()
}

fn tar_bz2(files: &[(&str, &str)]) -> Vec<u8> {
    let mut packed = bzip2::write::BzEncoder::new(Vec::new(), bzip2::Compression::fast());
    packed.write_all(&tar(files)).unwrap();
    packed.finish().unwrap()
}

/// Serves a channel whose list has this name. The file of Go is not the one that the list states.
async fn channel(list_name: &str, counted: &Counted) -> String {
    let python = format!("#!/bin/sh\ncat {PLACEHOLDER}/lib/libz.so\n");
    let packages = [
        ("python-3.12.4-a_0.conda", conda(&[("bin/python", &python), ("share/man/python.1", "")], "bin/python"), vec!["libzlib <2", "tk"]),
        ("libzlib-1.3-a_0.tar.bz2", tar_bz2(&[("lib/libz.so", "zlib 1.3")]), vec![]),
        ("libzlib-2.0-a_0.tar.bz2", tar_bz2(&[("lib/libz.so", "zlib 2.0")]), vec![]),
        ("rust-1.1.2-a_0.conda", conda(&[("bin/rustdoc", ""), ("bin/cargo", "#!/bin/sh\necho 1.1.2")], "bin/rustdoc"), vec!["gcc"]),
        ("go-1.2.3-a_0.conda", conda(&[("bin/go", "honest")], "bin/go"), vec![]),
    ];
    let (mut list, mut files) = (json!({ "info": { "subdir": SUBDIR }, "removed": [] }), BTreeMap::new());
    for (file, bytes, depends) in packages {
        let parts: Vec<_> = file.split('-').collect();
        let entry =
            json!({ "name": parts[0], "version": parts[1], "build": "a_0", "depends": depends, "sha256": Digest::of(&bytes).to_hex() });
        list[if file.contains(".conda") { "packages.conda" } else { "packages" }][file] = entry;
        files.insert(file.to_owned(), if parts[0] == "go" { conda(&[("bin/go", "changed")], "bin/go") } else { bytes });
    }
    let list = list.to_string().into_bytes();
    files.insert(list_name.to_owned(), if list_name.contains(".zst") { zstd(&list) } else { list });
    let serve = move |uri: Uri| {
        let name = uri.path().strip_prefix(&format!("/conda-forge/{SUBDIR}/"));
        std::future::ready(name.and_then(|name| files.get(name).cloned()).ok_or(StatusCode::NOT_FOUND))
    };
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(axum::serve(listener, counted.layer(Router::new().fallback(serve))).into_future());
    address
}

async fn fetch(home: &Path, arguments: &[&str]) -> Output {
    let mut command = tokio::process::Command::new(env!("CARGO_BIN_EXE_quorate-node"));
    command.args(["toolchains", "fetch", "--format", "json", "--no-debian"]).args(arguments);
    command.env_clear().env("PATH", std::env::var_os("PATH").unwrap()).env("HOME", home).env("QUORATE_CACHE_DIR", home.join("cache"));
    command.output().await.unwrap()
}

fn fetched(output: &Output) -> Value {
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    serde_json::from_slice(&output.stdout).unwrap()
}

#[tokio::test]
async fn python_is_downloaded_once_with_its_libraries_and_finds_them() {
    let (home, counted) = (tempfile::tempdir().unwrap(), Counted::default());
    let mirror = format!("conda={}/conda-forge", channel("repodata.json.zst", &counted).await);
    let arguments = ["python", "3.12", "--registry", &mirror];
    let python = fetched(&fetch(home.path(), &arguments).await);
    assert_eq!(python["provenance"]["uri"], "pkg:conda/python@3.12.4?build=a_0&channel=conda-forge");
    assert_eq!(python["provenance"]["builtWith"][0]["version"], "1.3");
    let folder = Path::new(python["folder"].as_str().unwrap());
    assert_eq!(std::process::Command::new(folder.join("bin/python")).output().unwrap().stdout, b"zlib 1.3");
    assert_eq!(counted.asked().len(), 3);
    assert_eq!((fetched(&fetch(home.path(), &arguments).await), counted.asked().len()), (python.clone(), 0));
    // A changed toolchain is replaced. The list is still known.
    std::fs::write(folder.join("lib/libz.so"), "changed").unwrap();
    assert_eq!((fetched(&fetch(home.path(), &arguments).await), counted.asked().len()), (python.clone(), 2));
}

#[tokio::test]
async fn only_cargo_is_kept_of_rust_from_the_mirror_in_the_conda_configuration() {
    let home = tempfile::tempdir().unwrap();
    std::fs::write(home.path().join(".condarc"), format!("channel_alias: {}\n", channel("repodata.json", &Counted::default()).await))
        .unwrap();
    let cargo = fetched(&fetch(home.path(), &["cargo", "1.1.0"]).await);
    assert_eq!(cargo["version"], "1.1.2");
    let names = |folder: &Path| std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().file_name()).collect::<Vec<_>>();
    assert_eq!(names(&Path::new(cargo["folder"].as_str().unwrap()).join("bin")), ["cargo"]);
    assert!(names(&home.path().join("cache/sha256")).is_empty());
}

#[tokio::test]
async fn a_package_with_another_digest_and_a_missing_version_are_refused() {
    let home = tempfile::tempdir().unwrap();
    let mirror = format!("conda={}/conda-forge", channel("repodata.json.zst", &Counted::default()).await);
    for (version, cause) in [("1.2.3", "but its index says"), ("1.2.4", "conda-forge has no go 1.2.4")] {
        let output = fetch(home.path(), &["go", version, "--registry", &mirror]).await;
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success() && said.contains(cause), "{said}");
    }
    assert!(!home.path().join("cache/derived/toolchains/go").exists());
}

#[tokio::test]
#[ignore = "foreign: conda-forge"]
async fn the_real_python_loads_its_libraries_with_default_settings() {
    let cache = tempfile::tempdir().unwrap();
    let mut fetch = tokio::process::Command::new(env!("CARGO_BIN_EXE_quorate-node"));
    fetch.args(["toolchains", "fetch", "python", "3.12", "--format", "json", "--cache-dir"]).arg(cache.path());
    let python = fetched(&fetch.output().await.unwrap());
    let folder = python["folder"].as_str().unwrap();
    let code = "import bz2, ctypes, lzma, pyexpat, sqlite3, ssl, sysconfig, zlib; print(sysconfig.get_config_var('prefix'))";
    let output = std::process::Command::new(format!("{folder}/bin/python")).args(["-I", "-B", "-c", code]).output().unwrap();
    assert_eq!(String::from_utf8_lossy(&output.stdout).trim(), folder, "{}", String::from_utf8_lossy(&output.stderr));
}
