//! Finds the attestations of a rebuilderd, by version 1 of its interface.
//!
//! Rebuilderd signs an in-toto link for each package that it rebuilt bit by bit. Of other packages it says only on its web page that
//! they differ, and a page without a signature is nothing to import.

use std::collections::BTreeSet;

use anyhow::{Context as _, bail, ensure};
use quorate_proto::{Purl, RebuilderKey};
use quorate_report::text::count;
use quorate_verify::Server;
use quorate_verify::release::Releases;
use serde::Deserialize;

use super::{Imported, Log};

/// Packages on a page. Rebuilderd sets no limit of its own.
const PAGE: usize = 1_000;

/// Largest page that is accepted, in bytes.
const PAGE_BYTES_MAX: usize = 8 << 20;

/// Largest attestation that is fetched, in bytes. Whether the log takes it is decided later.
const ATTESTATION_BYTES_MAX: usize = 1 << 20;

/// The arguments of `import rebuilderd`.
#[derive(Debug, clap::Args)]
pub(super) struct Args {
    /// URL of the rebuilderd instance
    #[arg(value_name = "URL")]
    url: String,
    /// Packages, such as `deb:curl` [default: all that it lists]
    #[arg(value_name = "PACKAGE")]
    packages: Vec<Releases>,
}

#[derive(Deserialize)]
struct Keys {
    current: Vec<String>,
}

#[derive(Deserialize)]
struct Page {
    records: Vec<Package>,
}

/// A binary package, and the last build of it.
#[derive(Deserialize)]
struct Package {
    id: u64,
    name: String,
    version: String,
    url: String,
    build_id: Option<u64>,
    artifact_id: Option<u64>,
    attestation_log_id: Option<u64>,
}

pub(super) async fn run(log: &Log, args: &Args) -> anyhow::Result<Imported> {
    let service = Server::at(&args.url)?;
    let keys = service.log_file("api/v1/meta/public-keys", PAGE_BYTES_MAX).await?;
    let keys = keys.with_context(|| format!("{} does not publish the keys of a rebuilderd: check the URL", args.url))?;
    let reading = || format!("reading the keys of {}", args.url);
    let Keys { current } = serde_json::from_slice(&keys).with_context(reading)?;
    let keys: Vec<RebuilderKey> = current.iter().map(|key| key.parse()).collect::<Result<_, _>>().with_context(reading)?;
    let Some(by) = keys.iter().find_map(|key| log.policy.rebuilder(key)) else {
        let key = keys.first().map_or_else(|| "key".to_owned(), ToString::to_string);
        bail!(
            "the coordinator's policy lists no rebuilder with the key of {}: its owner has to add a [[rebuilder]] with `key = \"{key}\"`",
            args.url
        )
    };
    let known = log.known(&by.key).await?;
    // Several releases of a distribution may have the same file.
    let (listed, mut seen) = (wanted(&service, &args.packages).await?, BTreeSet::new());
    let signed: Vec<_> = listed.iter().filter(|one| one.attestation().is_some() && seen.insert(&one.url)).collect();
    let unsigned = listed.iter().filter(|one| seen.insert(&one.url)).count();
    let (old, new): (Vec<_>, Vec<_>) = signed.into_iter().partition(|one| known.names(one.file()));
    let fetch = async |package: &&Package| {
        let path = package.attestation().unwrap_or_default();
        let text = service.log_file(&path, ATTESTATION_BYTES_MAX).await?.unwrap_or_default();
        anyhow::Ok((package.name.clone(), String::from_utf8_lossy(&text).into_owned()))
    };
    let mut imported = log.import(by, &known, &new, fetch).await?;
    imported.known += old.len();
    if unsigned > 0 {
        imported.notes.push(format!("{} left out: not reproduced there", count(unsigned, "package")));
    }
    Ok(imported)
}

/// The packages that the user has named, or all.
async fn wanted(service: &Server, packages: &[Releases]) -> anyhow::Result<Vec<Package>> {
    if packages.is_empty() {
        return list(service, None).await;
    }
    let mut wanted = Vec::new();
    for releases in packages {
        let before = wanted.len();
        wanted.extend(list(service, Some(&releases.package)).await?.into_iter().filter(|one| releases.include_version(&one.version)));
        ensure!(wanted.len() > before, "this rebuilderd lists no {releases}");
    }
    Ok(wanted)
}

/// Lists all packages, or those with the name and architecture of one.
async fn list(service: &Server, wanted: Option<&Purl>) -> anyhow::Result<Vec<Package>> {
    let (mut found, mut after, mut read) = (Vec::new(), None, BTreeSet::new());
    loop {
        let mut url = service.url(&["api", "v1", "packages", "binary"]);
        url.query_pairs_mut().append_pair("limit", &PAGE.to_string()).extend_pairs(after.map(|after: u64| ("after", after.to_string())));
        if let Some(purl) = wanted {
            let architecture = purl.qualifier("arch").map(|architecture| ("architecture", architecture));
            url.query_pairs_mut().append_pair("name", purl.name()).extend_pairs(architecture);
        }
        let page: Option<Page> = service.json(url, PAGE_BYTES_MAX).await.context("listing the packages of the rebuilderd")?;
        let records = page.map_or_default(|page| page.records);
        let last = records.last().map(|package| package.id);
        // A server that repeats its pages would keep us here for ever. The numbers need not grow: coordinators sort by name.
        let is_last = records.len() < PAGE || !read.insert(last);
        found.extend(records);
        if is_last {
            return Ok(found);
        }
        after = last;
    }
}

impl Package {
    /// The path of its attestation, if it has one.
    fn attestation(&self) -> Option<String> {
        self.attestation_log_id?;
        Some(format!("api/v1/builds/{}/artifacts/{}/attestation", self.build_id?, self.artifact_id?))
    }

    /// The name of the published file, if the address ends in it.
    fn file(&self) -> &str {
        self.url.rsplit('/').next().unwrap_or_default()
    }
}
