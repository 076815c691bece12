//! The workers that may join, in the folder `workers` of the data folder.
//!
//! | file | content |
//! |---|---|
//! | `authority.key` | the key that signs the certificates of the node and its workers, for TLS only |
//! | `NAME.json` | the digest of a worker's certificate, and why it is shut out, if it is |
//! | `status` | what the workers do, while the node runs |

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::os::unix::fs::{MetadataExt as _, chown};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use quorate_durable::{self as durable, Access, Draft, Flush};
use quorate_proto::Digest;
use quorate_proto::format::Format;
use quorate_proto::invitation::is_plain_name;
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, ExtendedKeyUsagePurpose, IsCa, KeyPair, PKCS_ED25519};
use serde::{Deserialize, Serialize};

use super::Activity;
use super::link::{Credentials, JoinLine, NODE_NAME};
use crate::stored;

const WORKER: Format = Format { name: "quorate-worker", version: 1 };

/// The folder of workers.
#[derive(Clone, Debug)]
pub struct Roster {
    dir: PathBuf,
}

/// A worker that was invited.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Member {
    /// SHA-256 of its certificate.
    pub certificate: Digest,
    /// Why it is shut out, if it is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shut_out: Option<String>,
}

impl Roster {
    /// The workers of a data folder.
    pub fn of(data_dir: &Path) -> Self {
        Self { dir: data_dir.join("workers") }
    }

    /// Adds a worker, and returns the line with which it joins the node at `address`.
    pub fn invite(&self, name: &str, address: &str) -> anyhow::Result<JoinLine> {
        let path = self.path(name)?;
        let credentials = self.issue(name, ExtendedKeyUsagePurpose::ClientAuth)?;
        ensure!(!path.exists(), "there is a worker `{name}` already: choose another name, or remove it first");
        self.create(&path, &stored::encode(WORKER, &Member { certificate: Digest::of(&credentials.certificate), shut_out: None }))?;
        Ok(JoinLine { address: address.to_owned(), credentials })
    }

    /// Removes a worker. Its line is worth nothing from then on.
    pub fn remove(&self, name: &str) -> anyhow::Result<()> {
        let path = self.path(name)?;
        let removed = durable::found(fs::remove_file(&path)).with_context(|| format!("removing `{}`", path.display()))?;
        ensure!(removed.is_some(), "there is no worker `{name}`: `quorate-node workers list` shows all");
        Ok(durable::sync_dir(&self.dir)?)
    }

    /// All workers by name.
    pub fn members(&self) -> anyhow::Result<BTreeMap<String, Member>> {
        let mut members = BTreeMap::new();
        for entry in
            durable::found(fs::read_dir(&self.dir)).with_context(|| format!("reading `{}`", self.dir.display()))?.into_iter().flatten()
        {
            let file = entry?.file_name();
            let Some(name) = file.to_str().and_then(|file| file.strip_suffix(".json")).filter(|name| is_plain_name(name)) else { continue };
            let path = self.dir.join(&file);
            let bytes = durable::found(fs::read(&path)).with_context(|| format!("reading `{}`", path.display()))?;
            members.extend(stored::decode(WORKER, &path, &bytes.unwrap_or_default())?.map(|member| (name.to_owned(), member)));
        }
        Ok(members)
    }

    pub(super) fn shut_out(&self, name: &str, member: &Member) -> anyhow::Result<()> {
        Ok(durable::replace(&self.path(name)?, &stored::encode(WORKER, member))?)
    }

    /// What the workers of the running node do.
    pub fn status(&self) -> BTreeMap<String, Activity> {
        fs::read(self.dir.join("status")).ok().and_then(|bytes| serde_json::from_slice(&bytes).ok()).unwrap_or_default()
    }

    pub(super) fn show(&self, workers: &BTreeMap<String, Activity>) -> io::Result<()> {
        Draft::new(&self.dir, Access::Private)?.write(&serde_json::to_vec(workers)?)?.replace(&self.dir.join("status"), Flush::Nothing)
    }

    /// New credentials for the node's own end.
    pub(super) fn of_node(&self) -> anyhow::Result<Credentials> {
        self.issue(NODE_NAME, ExtendedKeyUsagePurpose::ServerAuth)
    }

    fn issue(&self, name: &str, purpose: ExtendedKeyUsagePurpose) -> anyhow::Result<Credentials> {
        let authority = self.authority()?;
        let hosts = Vec::from_iter((purpose == ExtendedKeyUsagePurpose::ServerAuth).then(|| name.to_owned()));
        let (mut wanted, key) = (CertificateParams::new(hosts)?, KeyPair::generate_for(&PKCS_ED25519)?);
        wanted.distinguished_name.push(DnType::CommonName, name);
        wanted.extended_key_usages.push(purpose);
        let certificate = wanted.signed_by(&key, &authority)?;
        Ok(Credentials { authority: authority.der().to_vec(), certificate: certificate.der().to_vec(), key: key.serialize_der() })
    }

    /// The authority, whose key is made at its first use. The certificate follows from the key.
    fn authority(&self) -> anyhow::Result<CertifiedIssuer<'static, KeyPair>> {
        let path = self.dir.join("authority.key");
        if !path.exists() {
            durable::private_dir(&self.dir).and_then(|()| adopt(&self.dir)).with_context(|| format!("making `{}`", self.dir.display()))?;
            let made = self.create(&path, KeyPair::generate_for(&PKCS_ED25519)?.serialize_pem().as_bytes());
            // Another process may have been faster.
            made.or_else(|error| if path.exists() { Ok(()) } else { Err(error) })?;
        }
        let reading = || format!("reading `{}`", path.display());
        let key = KeyPair::from_pem(&fs::read_to_string(&path).with_context(reading)?).with_context(reading)?;
        let mut wanted = CertificateParams::default();
        wanted.distinguished_name.push(DnType::CommonName, "Quorate workers");
        wanted.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        Ok(CertifiedIssuer::self_signed(wanted, key)?)
    }

    fn create(&self, path: &Path, bytes: &[u8]) -> anyhow::Result<()> {
        let draft = Draft::new(&self.dir, Access::Private).and_then(|draft| draft.write(bytes));
        let made = draft.and_then(|draft| adopt(draft.path()).and_then(|()| draft.create(path, Flush::ContentAndName)));
        made.with_context(|| format!("writing `{}`", path.display()))
    }

    fn path(&self, name: &str) -> anyhow::Result<PathBuf> {
        ensure!(is_plain_name(name), "the name of a worker has 1 to 64 letters, digits, `-`, `_` and `.`");
        Ok(self.dir.join(format!("{name}.json")))
    }
}

/// Gives a new file to the owner of its folder, because root may invite workers to a node that another user runs.
fn adopt(path: &Path) -> io::Result<()> {
    let owner = fs::metadata(durable::parent(path))?;
    if rustix::process::geteuid().is_root() { chown(path, Some(owner.uid()), Some(owner.gid())) } else { Ok(()) }
}
