//! Small images and the packages in them, and a builder that signs provenance as Tekton Chains does.

#![expect(clippy::unwrap_used, reason = "tests")]

use std::fs;
use std::io::{Cursor, Write as _};
use std::path::Path;

use data_encoding::{BASE64, HEXLOWER};
use quorate_proto::Digest;
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_ASN1_SIGNING, EcdsaKeyPair, KeyPair as _};
use serde_json::{Value, json};
use tar::EntryType;

/// Packs entries with their contents: `folder/`, `file`, `program*`, `link->target` or `hard link=>original`.
pub fn tar<N: AsRef<str>, C: AsRef<[u8]>>(entries: &[(N, C)]) -> Vec<u8> {
    let mut tar = tar::Builder::new(Vec::new());
    for (entry, content) in entries.iter().map(|(entry, content)| (entry.as_ref(), content.as_ref())) {
        let links = [("->", EntryType::Symlink), ("=>", EntryType::Link)];
        let plain = if entry.ends_with('/') { EntryType::Directory } else { EntryType::Regular };
        let ((name, target), kind) =
            links.into_iter().find_map(|(mark, kind)| Some((entry.split_once(mark)?, kind))).unwrap_or(((entry, ""), plain));
        let (mut header, path) = (tar::Header::new_gnu(), name.trim_end_matches('*'));
        // The library refuses to write some of the names that tests need.
        header.as_old_mut().name[..path.len()].copy_from_slice(path.as_bytes());
        header.as_old_mut().linkname[..target.len()].copy_from_slice(target.as_bytes());
        header.set_entry_type(kind);
        header.set_size(content.len() as u64);
        header.set_mode(if name.ends_with(['*', '/']) { 0o755 } else { 0o644 });
        header.set_uid(0);
        header.set_gid(0);
        header.set_mtime(0);
        header.set_cksum();
        tar.append(&header, content).unwrap();
    }
    tar.into_inner().unwrap()
}

/// Compresses with gzip.
pub fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut packed = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    packed.write_all(bytes).unwrap();
    packed.finish().unwrap()
}

/// Packs a zip file, such as a wheel.
pub fn zip<N: AsRef<str>, C: AsRef<[u8]>>(members: &[(N, C)]) -> Vec<u8> {
    let mut zip = zip::ZipWriter::new(Cursor::new(Vec::new()));
    for (name, content) in members {
        zip.start_file(name.as_ref(), zip::write::SimpleFileOptions::DEFAULT.compression_level(Some(1))).unwrap();
        zip.write_all(content.as_ref()).unwrap();
    }
    zip.finish().unwrap().into_inner()
}

/// Packs a Debian package.
pub fn deb(control: &[(&str, &str)], data: &[(&str, &str)]) -> Vec<u8> {
    let parts = [("debian-binary", b"2.0\n".to_vec()), ("control.tar.gz", gzip(&tar(control))), ("data.tar.gz", gzip(&tar(data)))];
    parts.into_iter().fold(b"!<arch>\n".to_vec(), |all, (name, part)| {
        let header = format!("{name:<16}{0:<12}{0:<6}{0:<6}{1:<8}{2:<10}`\n", 0, 100_644, part.len());
        [&all, header.as_bytes(), &part, &b"\n"[..part.len() % 2]].concat()
    })
}

/// Adds a blob to an OCI layout, and returns its descriptor.
pub fn blob(layout: &Path, kind: &str, bytes: &[u8]) -> Value {
    fs::create_dir_all(layout.join("blobs/sha256")).unwrap();
    fs::write(layout.join("blobs/sha256").join(Digest::of(bytes).to_hex()), bytes).unwrap();
    json!({ "mediaType": format!("application/vnd.oci.image.{kind}"), "digest": Digest::of(bytes), "size": bytes.len() })
}

/// Adds an image to an OCI layout, and returns the descriptor of its manifest.
pub fn manifest(layout: &Path, architecture: &str, layers: &[Vec<u8>], pack: fn(&[u8]) -> Vec<u8>) -> Value {
    let rootfs = json!({ "type": "layers", "diff_ids": layers.iter().map(|layer| Digest::of(layer)).collect::<Vec<_>>() });
    let config = json!({ "os": "linux", "architecture": architecture, "config": {}, "rootfs": rootfs });
    let layers: Vec<_> = layers.iter().map(|layer| blob(layout, "layer.v1.tar+gzip", &pack(layer))).collect();
    let (kind, config) = ("application/vnd.oci.image.manifest.v1+json", blob(layout, "config.v1+json", config.to_string().as_bytes()));
    let manifest = json!({ "schemaVersion": 2, "mediaType": kind, "config": config, "layers": layers });
    let mut descriptor = blob(layout, "manifest.v1+json", manifest.to_string().as_bytes());
    descriptor["platform"] = json!({ "os": "linux", "architecture": architecture });
    descriptor
}

/// Lists these descriptors at the top of an OCI layout.
pub fn list(layout: &Path, descriptors: &[Value]) {
    fs::write(layout.join("index.json"), json!({ "schemaVersion": 2, "manifests": descriptors }).to_string()).unwrap();
    fs::write(layout.join("oci-layout"), r#"{"imageLayoutVersion":"1.0.0"}"#).unwrap();
}

/// Writes the OCI layout of one image for this machine, and returns its digest.
pub fn layout(folder: &Path, layers: &[Vec<u8>]) -> Digest {
    let own = manifest(folder, if cfg!(target_arch = "aarch64") { "arm64" } else { "amd64" }, layers, gzip);
    list(folder, std::slice::from_ref(&own));
    own["digest"].as_str().unwrap().parse().unwrap()
}

/// A builder with a key on P-256.
#[derive(Debug)]
pub struct Chains(EcdsaKeyPair);

impl Default for Chains {
    fn default() -> Self {
        let (algorithm, random) = (&ECDSA_P256_SHA256_ASN1_SIGNING, SystemRandom::new());
        Self(EcdsaKeyPair::from_pkcs8(algorithm, EcdsaKeyPair::generate_pkcs8(algorithm, &random).unwrap().as_ref(), &random).unwrap())
    }
}

impl Chains {
    /// Its public key.
    pub fn pem(&self) -> String {
        let head = HEXLOWER.decode(b"3059301306072a8648ce3d020106082a8648ce3d030107034200").unwrap();
        let text = BASE64.encode(&[&head, self.0.public_key().as_ref()].concat());
        format!("-----BEGIN PUBLIC KEY-----\n{}\n{}\n-----END PUBLIC KEY-----\n", &text[..64], &text[64..])
    }

    /// The lines of a policy that accept it.
    pub fn policy(&self) -> String {
        format!("\n[[provenance.key]]\nname = \"chains\"\npem = \"\"\"\n{}\"\"\"\n", self.pem())
    }

    /// A statement in SLSA v1 that a file comes from a commit. The repository of a task comes first.
    pub fn statement((name, digest): (&str, Digest), repository: &str, commit: &str) -> Value {
        let task =
            json!({ "name": "pipelineTask", "uri": "git+https://forge.example/tasks/catalog.git", "digest": { "sha1": "7".repeat(40) } });
        let source = json!({ "name": "inputs/result", "uri": format!("git+{repository}.git"), "digest": { "sha1": commit } });
        json!({
            "_type": "https://in-toto.io/Statement/v1", "predicateType": "https://slsa.dev/provenance/v1",
            "subject": [{ "name": name, "digest": { "sha256": digest.to_hex() } }],
            "predicate": { "buildDefinition": { "resolvedDependencies": [task, source] } },
        })
    }

    /// The DSSE envelope of a statement.
    pub fn sign(&self, statement: &Value) -> Vec<u8> {
        let (kind, payload) = ("application/vnd.in-toto+json", statement.to_string());
        let signature =
            self.0.sign(&SystemRandom::new(), format!("DSSEv1 {} {kind} {} {payload}", kind.len(), payload.len()).as_bytes()).unwrap();
        let signatures = json!([{ "keyid": "", "sig": BASE64.encode(signature.as_ref()) }]);
        json!({ "payloadType": kind, "payload": BASE64.encode(payload.as_bytes()), "signatures": signatures }).to_string().into_bytes()
    }
}
