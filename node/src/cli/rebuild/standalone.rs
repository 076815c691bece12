//! The options of `quorate-node rebuild` for images and release files, and for their provenance.

use std::io::Read as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail, ensure};
use quorate_engine::pipeline::{Engine, Job, subject_digests};
use quorate_engine::release::ARTIFACT_BYTES_MAX;
use quorate_images::Location;
use quorate_proto::Purl;
use quorate_proto::attested::Signers;
use quorate_provenance::{DOCUMENT_BYTES_MAX, Subject};
use quorate_registries::cache::digest_of_file;
use quorate_tally::Policy;

#[derive(clap::Args)]
#[group(skip)]
pub(super) struct Args {
    /// Rebuild this image: a reference, an OCI layout, or a file of `docker save`
    #[arg(long, value_name = "REF", conflicts_with_all = ["list", "artifact"])]
    image: Option<Location>,
    /// Provenance of the image, or of the release file in `--artifact`. Can be repeated
    #[arg(long, value_name = "FILE", conflicts_with = "list")]
    provenance: Vec<PathBuf>,
    /// Policy whose `[provenance]` table lists builder keys or other trust roots
    #[arg(long, value_name = "FILE")]
    policy: Option<PathBuf>,
    /// Sigstore trust root to use instead of the pinned ones. Can be repeated
    #[arg(long, value_name = "FILE")]
    sigstore_root: Vec<PathBuf>,
}

impl Args {
    pub(super) fn signers(&self) -> anyhow::Result<Signers> {
        let text = |path: &PathBuf| String::from_utf8(read(path)?).with_context(|| format!("`{}` is not in UTF-8", path.display()));
        let policy = |path| Policy::parse(&text(path)?).with_context(|| format!("reading the policy `{}`", path.display()));
        let mut signers = self.policy.as_ref().map(policy).transpose()?.map_or_default(|policy| policy.signers());
        if !self.sigstore_root.is_empty() {
            signers.roots = self.sigstore_root.iter().map(text).collect::<Result<_, _>>()?;
        }
        Ok(signers)
    }

    pub(super) fn documents(&self) -> anyhow::Result<Vec<Vec<u8>>> {
        self.provenance.iter().map(|path| read(path)).collect()
    }

    /// The job for a package URL, an image, or a file whose provenance names its release.
    pub(super) async fn job(
        &self,
        package: Option<&Purl>,
        artifact: Option<&Path>,
        (engine, documents): (&Engine, &[Vec<u8>]),
    ) -> anyhow::Result<Job> {
        ensure!(
            documents.is_empty() || package.is_none_or(|package| package.kind().is_none()),
            "the provenance of a package comes from its registry: leave out `--provenance`"
        );
        Ok(match (&self.image, package, artifact) {
            (Some(Location::Registry(_)), Some(_), _) => bail!("an image in a registry needs no package URL: pass only one of them"),
            (Some(image @ Location::Registry(_)), None, _) => Job::of(image.package(None)?),
            (Some(image), package, _) => {
                ensure!(
                    package.is_none_or(|package| package.package_type() == "oci"),
                    "the package URL of an image begins with `pkg:oci/`"
                );
                let package = package.cloned().map_or_else(|| image.package(None), Ok)?;
                Job { artifact_path: Some(std::path::absolute(image.to_string())?), ..Job::of(package) }
            }
            (None, Some(package), _) => Job::of(package.clone()),
            (None, None, Some(file)) => Job::of(release_of(file, engine, documents).await?),
            (None, None, None) => bail!("no release is given: pass a package URL, `--image REF`, or `--artifact FILE` with `--provenance`"),
        })
    }
}

/// `pkg:generic/FORGE/OWNER/NAME@TAG`, from the file's provenance.
async fn release_of(file: &Path, engine: &Engine, documents: &[Vec<u8>]) -> anyhow::Result<Purl> {
    let (digest, size_bytes) = digest_of_file(file).with_context(|| format!("reading `{}`", file.display()))?;
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    ensure!(size_bytes <= ARTIFACT_BYTES_MAX, "`{name}` has more than 256 MiB");
    let digests = subject_digests(file, digest).await;
    let claim = engine.claim(documents, Subject { name: &name, digests: &digests }).context("pass its provenance with `--provenance`")?;
    ensure!(!claim.attested.contradicted, "`{name}` is not the file that its provenance names: its digest is another");
    let (Some(repository), Some(commit)) = (&claim.attested.repository, &claim.attested.commit) else {
        bail!(
            "the provenance names no commit for this file ({}): name the release, such as pkg:generic/github.com/owner/name@v1.0.0",
            claim.attested.line()
        );
    };
    let tag = claim.reference.as_deref().and_then(|name| name.strip_prefix("refs/tags/"));
    Ok(Purl::of("generic", repository.split_once("://").map_or(repository, |(_, path)| path), Some(tag.unwrap_or(commit)))?)
}

fn read(path: &Path) -> anyhow::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    let read = std::fs::File::open(path).and_then(|file| file.take(DOCUMENT_BYTES_MAX + 1).read_to_end(&mut bytes));
    ensure!(
        read.with_context(|| format!("reading `{}`", path.display()))? as u64 <= DOCUMENT_BYTES_MAX,
        "`{}` has more than 4 MiB",
        path.display()
    );
    ensure!(!bytes.starts_with(b"\xff\xfe") && !bytes.starts_with(b"\xfe\xff"), "`{}` is in UTF-16: save it as UTF-8", path.display());
    Ok(bytes)
}
