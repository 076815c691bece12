//! A small Debian archive on loopback, signed with a key for this test.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;

use axum::Router;
use axum::extract::{Path as UrlPath, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use lzma_rust2::{XzOptions, XzWriter};
use quorate_node::deb::release::machine;
use quorate_proto::Digest;

use super::counted::Counted;

/// The one package of the archive.
pub(crate) const PACKAGE: &str = "pkg:deb/debian/demo@1.0?distro=demo";

/// Files by path. `None` answers with status 500.
pub(crate) type Files = BTreeMap<String, Option<Vec<u8>>>;

/// A signing key, and the keyring that trusts it.
pub(crate) struct Key {
    home: tempfile::TempDir,
}

impl Key {
    /// Makes a key. Returns `None` if gpg is not installed.
    pub(crate) fn make() -> Option<Self> {
        let key = Self { home: tempfile::Builder::new().prefix("gpg").tempdir().unwrap() };
        let made = key.gpg(&["--passphrase", "", "--quick-gen-key", "demo <demo@example>", "ed25519", "sign", "never"], b"");
        if made.is_none() {
            eprintln!("SKIPPED: gpg is missing (apt-get install gpg)");
        }
        let public = made.and_then(|_| key.gpg(&["--export"], b""))?;
        std::fs::write(key.keyring(), public).unwrap();
        Some(key)
    }

    pub(crate) fn keyring(&self) -> PathBuf {
        self.home.path().join("keyring.gpg")
    }

    fn sign(&self, text: &str) -> Vec<u8> {
        self.gpg(&["--clearsign"], text.as_bytes()).unwrap()
    }

    fn gpg(&self, args: &[&str], input: &[u8]) -> Option<Vec<u8>> {
        let mut command = Command::new("gpg");
        command.arg("--homedir").arg(self.home.path()).args(["--batch", "--yes", "--pinentry-mode", "loopback"]).args(args);
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn().ok()?;
        child.stdin.take().unwrap().write_all(input).unwrap();
        let output = child.wait_with_output().unwrap();
        output.status.success().then_some(output.stdout)
    }
}

impl Drop for Key {
    fn drop(&mut self) {
        let _ = Command::new("gpgconf").arg("--homedir").arg(self.home.path()).args(["--kill", "gpg-agent"]).status();
    }
}

/// The parts of an archive. Change them, then call [`Parts::files`].
pub(crate) struct Parts {
    pub(crate) packages: String,
    pub(crate) sources: String,
    pub(crate) dsc: String,
}

/// The published file.
pub(crate) const DEB: &[u8] = b"the published bytes";

impl Parts {
    pub(crate) fn honest() -> Self {
        let tar = Digest::of(b"tar").to_hex();
        let dsc =
            format!("Format: 3.0 (native)\nSource: demo\nVersion: 1.0\nArchitecture: all\nChecksums-Sha256:\n {tar} 3 demo_1.0.tar.xz\n");
        let deb = Digest::of(DEB).to_hex();
        let packages = format!(
            "Package: demo\nVersion: 1.0\nArchitecture: all\nFilename: pool/demo_1.0_all.deb\nSize: {}\nSHA256: {deb}\n\n",
            DEB.len()
        );
        let sources = sources(&dsc);
        Self { packages, sources, dsc }
    }

    /// The files, signed by `key`.
    pub(crate) fn files(&self, key: &Key) -> Files {
        let indexes =
            [(format!("main/binary-{}/Packages.xz", machine()), &self.packages), ("main/source/Sources.xz".to_owned(), &self.sources)];
        let mut release = "Suite: demo\nDate: Sat, 11 Jul 2026 10:16:37 UTC\nSHA256:\n".to_owned();
        let mut files = Files::new();
        for (name, text) in indexes {
            let bytes = xz(text);
            writeln!(release, " {} {} {name}", Digest::of(&bytes).to_hex(), bytes.len()).unwrap();
            // apt reads an index only if its uncompressed form is listed too.
            writeln!(release, " {} {} {}", Digest::of(text.as_bytes()).to_hex(), text.len(), name.trim_end_matches(".xz")).unwrap();
            files.insert(format!("dists/demo/{name}"), Some(bytes));
        }
        files.insert("dists/demo/InRelease".to_owned(), Some(key.sign(&release)));
        files.insert("pool/demo_1.0_all.deb".to_owned(), Some(DEB.to_vec()));
        files.insert("pool/demo_1.0.dsc".to_owned(), Some(self.dsc.clone().into_bytes()));
        files.insert("pool/demo_1.0.tar.xz".to_owned(), Some(b"tar".to_vec()));
        files
    }
}

/// A `Sources` index that names this `.dsc`.
pub(crate) fn sources(dsc: &str) -> String {
    let (own, tar) = (Digest::of(dsc.as_bytes()).to_hex(), Digest::of(b"tar").to_hex());
    let size = dsc.len();
    format!("Package: demo\nVersion: 1.0\nDirectory: pool\nChecksums-Sha256:\n {own} {size} demo_1.0.dsc\n {tar} 3 demo_1.0.tar.xz\n\n")
}

fn xz(text: &str) -> Vec<u8> {
    let mut writer = XzWriter::new(Vec::new(), XzOptions::with_preset(1)).unwrap();
    writer.write_all(text.as_bytes()).unwrap();
    writer.finish().unwrap()
}

/// Serves the files and returns the base address.
pub(crate) async fn serve(files: Files) -> String {
    serve_counted(files, &Counted::default()).await
}

/// Like [`serve`], and records every request.
pub(crate) async fn serve_counted(files: Files, counted: &Counted) -> String {
    let router = Router::new().route("/{*path}", get(answer)).with_state(Arc::new(files));
    let router = counted.layer(router);
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move { axum::serve(listener, router).await.unwrap() });
    format!("http://{address}/")
}

async fn answer(State(files): State<Arc<Files>>, UrlPath(path): UrlPath<String>) -> Response {
    match files.get(&path) {
        Some(Some(bytes)) => bytes.clone().into_response(),
        Some(None) => StatusCode::INTERNAL_SERVER_ERROR.into_response(),
        None => StatusCode::NOT_FOUND.into_response(),
    }
}

/// Makes a native source package with dpkg-source: its `.dsc` and its archive. Returns `None` if dpkg-dev is not
/// installed.
pub(crate) fn native(folder: &Path, control: &str) -> Option<[PathBuf; 2]> {
    native_with(folder, &[("control", control), ("rules", "#!/usr/bin/make -f\n%:\n\ttrue\n")])
}

/// Like [`native`], with these files in the folder `debian`.
pub(crate) fn native_with(folder: &Path, files: &[(&str, &str)]) -> Option<[PathBuf; 2]> {
    let tree = folder.join("demo-1.0");
    std::fs::create_dir_all(tree.join("debian/source")).unwrap();
    let changelog = "demo (1.0) bookworm; urgency=low\n\n  * First.\n\n -- A B <a@b.example>  Sat, 11 Jul 2026 10:16:37 +0000\n";
    for (name, text) in [("changelog", changelog), ("source/format", "3.0 (native)\n")].iter().chain(files) {
        std::fs::write(tree.join("debian").join(name), text).unwrap();
    }
    let made = Command::new("dpkg-source").args(["--build", "demo-1.0"]).current_dir(folder).stdout(Stdio::null()).status();
    made.is_ok_and(|made| made.success()).then(|| ["demo_1.0.dsc", "demo_1.0.tar.xz"].map(|name| folder.join(name)))
}
