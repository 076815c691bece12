//! A build image of our own, as a root folder and as an OCI layout.

use std::fs;
use std::io::Write as _;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};
use std::process::Command;

use quorate_proto::Digest;
use serde_json::{Value, json};

/// The folder of the image's compiler. Sources compile only with this one.
pub(super) const COMPILER: &str = "opt/rh/demo/root/usr/bin";

pub(super) struct Image {
    folder: tempfile::TempDir,
    /// The tag of its Python, such as `cp311`.
    pub(super) python: String,
    interpreter: String,
}

pub(super) fn script(path: &Path, line: &str) {
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, format!("#!/bin/sh\n{line}\n")).unwrap();
    fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
}

pub(super) fn run(command: &mut Command) -> String {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}

impl Image {
    pub(super) fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let root = folder.path().join("root");
        let said = run(Command::new("python3").args(["-c", include_str!("root.py")]).arg(&root));
        script(&root.join(COMPILER).join("cc"), "exec gcc -DIN_IMAGE \"$@\"");
        let (python, interpreter) = said.split_once(' ').unwrap();
        Self { folder, python: python.to_owned(), interpreter: interpreter.to_owned() }
    }

    pub(super) fn root(&self) -> PathBuf {
        self.folder.path().join("root")
    }

    /// Makes the interpreter available at a path of the image.
    pub(super) fn link_python(&self, path: &str) {
        let path = self.root().join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        symlink(&self.interpreter, path).unwrap();
    }

    /// Packs the root as it is now. The lower layer has a compiler that fails, and the upper one removes it.
    ///
    /// Returns the layout, the digest of the image, and the file of the upper layer.
    pub(super) fn layout(&self) -> (PathBuf, Digest, PathBuf) {
        let layout = self.folder.path().join("layout");
        let blobs = layout.join("blobs/sha256");
        fs::create_dir_all(&blobs).unwrap();
        let blob = |kind: &str, bytes: &[u8]| {
            let digest = Digest::of(bytes);
            fs::write(blobs.join(digest.to_hex()), bytes).unwrap();
            json!({ "mediaType": format!("application/vnd.oci.image.{kind}"), "digest": digest, "size": bytes.len() })
        };
        let document = |kind: &str, value: Value| blob(&format!("{kind}.v1+json"), value.to_string().as_bytes());
        let (failing, upper) = (self.folder.path().join("lower"), self.folder.path().join("upper"));
        script(&failing.join("opt/first/cc"), "exit 1");
        script(&upper.join("opt/first/.wh.cc"), "");
        let mut packed = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        packed.write_all(&tar(&[&upper])).unwrap();
        let packed = packed.finish().unwrap();
        let layers = [blob("layer.v1.tar", &tar(&[&self.root(), &failing])), blob("layer.v1.tar+gzip", &packed)];
        let architecture = quorate_node::deb::release::machine();
        let variables = [format!("PATH=/opt/first:/{COMPILER}:/usr/local/bin:/usr/bin:/bin")];
        let config = document("config", json!({ "os": "linux", "architecture": architecture, "config": { "Env": variables } }));
        let mut own = document("manifest", json!({ "schemaVersion": 2, "config": config, "layers": layers }));
        let mut other = document("manifest", json!({ "schemaVersion": 2 }));
        own["platform"] = json!({ "os": "linux", "architecture": architecture });
        other["platform"] = json!({ "os": "linux", "architecture": "sparc64" });
        let digest = own["digest"].as_str().unwrap().parse().unwrap();
        let index = document("index", json!({ "schemaVersion": 2, "manifests": [other, own] }));
        fs::write(layout.join("index.json"), json!({ "schemaVersion": 2, "manifests": [index] }).to_string()).unwrap();
        fs::write(layout.join("oci-layout"), r#"{"imageLayoutVersion":"1.0.0"}"#).unwrap();
        (layout, digest, blobs.join(Digest::of(&packed).to_hex()))
    }
}

pub(super) fn tar(folders: &[&Path]) -> Vec<u8> {
    let mut tar = tar::Builder::new(Vec::new());
    tar.follow_symlinks(false);
    for folder in folders {
        tar.append_dir_all(".", folder).unwrap();
    }
    tar.into_inner().unwrap()
}
