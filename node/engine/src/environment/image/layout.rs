//! Reads an OCI image layout: finds the image of this machine, and checks each blob against its digest.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufRead as _, BufReader, Read, Seek as _};
use std::path::{Path, PathBuf};

use flate2::bufread::MultiGzDecoder;
use quorate_proto::Digest;
use quorate_registries::cache::digest_of;
use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::ImageError;
use crate::source::unpack::Limits;

/// Largest index, manifest or configuration. Registries accept manifests of this size.
const DOCUMENT_BYTES_MAX: u64 = 4 << 20;
/// Most indexes above a manifest.
const DEPTH_MAX: usize = 4;

/// The image of a layout that is for this machine.
pub(super) struct Manifest {
    pub(super) digest: Digest,
    /// The lowest layer comes first.
    pub(super) layers: Vec<Blob>,
    pub(super) variables: BTreeMap<String, String>,
}

/// A descriptor of a blob.
#[derive(Deserialize)]
pub(super) struct Blob {
    digest: Digest,
    size: u64,
    platform: Option<Machine>,
}

#[derive(Deserialize)]
struct Machine {
    architecture: String,
    os: String,
}

/// An index or a manifest.
#[derive(Deserialize)]
struct Document {
    #[serde(default)]
    manifests: Vec<Blob>,
    config: Option<Blob>,
    #[serde(default)]
    layers: Vec<Blob>,
}

#[derive(Deserialize)]
struct Configuration {
    #[serde(flatten)]
    machine: Machine,
    config: Option<Defaults>,
}

#[derive(Deserialize)]
struct Defaults {
    #[serde(rename = "Env")]
    variables: Option<Vec<String>>,
}

impl Manifest {
    pub(super) fn read(layout: &Path, limits: Limits) -> Result<Self, ImageError> {
        let path = layout.join("index.json");
        let mut document: Document = parse(File::open(&path).map_err(ImageError::read(&path))?, &path)?;
        for _ in 0..DEPTH_MAX {
            let chosen = choose(document.manifests)?;
            document = chosen.document(layout)?;
            let Some(configuration) = &document.config else { continue };
            let Configuration { machine, config } = configuration.document(layout)?;
            if !machine.is_this() {
                let Machine { architecture, os } = machine;
                return Err(ImageError::Layout(format!("the image is for {os}/{architecture}; this node needs linux/{}", this())));
            }
            super::layer::check(0, document.layers.iter().fold(0u64, |sum, layer| sum.saturating_add(layer.size)), limits)?;
            let lines = config.and_then(|config| config.variables).unwrap_or_default();
            let variables = lines.iter().filter_map(|line| line.split_once('=')).map(|(name, value)| (name.to_owned(), value.to_owned()));
            return Ok(Self { digest: chosen.digest, layers: document.layers, variables: variables.collect() });
        }
        Err(ImageError::Layout(format!("the layout has more than {DEPTH_MAX} indexes above its image")))
    }
}

fn choose(mut listed: Vec<Blob>) -> Result<Blob, ImageError> {
    listed.retain(|blob| blob.platform.as_ref().is_none_or(Machine::is_this));
    // One image may be listed under several names.
    listed.sort_by_key(|blob| blob.digest);
    listed.dedup_by_key(|blob| blob.digest);
    let several = |listed: Vec<Blob>| format!("the layout has {} images for linux/{}; it must have exactly one", listed.len(), this());
    <[Blob; 1]>::try_from(listed).map(|[blob]| blob).map_err(|listed| ImageError::Layout(several(listed)))
}

/// This machine's architecture, as images spell it.
fn this() -> &'static str {
    match std::env::consts::ARCH {
        "x86_64" => "amd64",
        "x86" => "386",
        "aarch64" => "arm64",
        "powerpc64" => "ppc64le",
        other => other,
    }
}

impl Machine {
    fn is_this(&self) -> bool {
        self.os == "linux" && self.architecture == this()
    }
}

impl Blob {
    /// Opens a layer as a tar stream, once its digest is checked.
    pub(super) fn open(&self, layout: &Path) -> Result<Box<dyn Read>, ImageError> {
        let path = self.path(layout);
        let mut file = BufReader::new(self.checked(&path)?);
        let head = file.fill_buf().map_err(ImageError::read(&path))?;
        let (is_gzip, is_zstd) = (head.starts_with(b"\x1f\x8b"), head.starts_with(b"\x28\xb5\x2f\xfd"));
        if is_zstd {
            let remedy = "copy the image with `skopeo copy --dest-compress-format gzip --dest-force-compress-format`";
            return Err(ImageError::Layout(format!("layer {} is compressed with zstd; {remedy}", self.digest)));
        }
        Ok(if is_gzip { Box::new(MultiGzDecoder::new(file)) } else { Box::new(file) })
    }

    fn document<T: DeserializeOwned>(&self, layout: &Path) -> Result<T, ImageError> {
        let path = self.path(layout);
        if self.size > DOCUMENT_BYTES_MAX {
            return Err(ImageError::Layout(format!("{} has more than {DOCUMENT_BYTES_MAX} bytes", path.display())));
        }
        parse(self.checked(&path)?, &path)
    }

    fn path(&self, layout: &Path) -> PathBuf {
        layout.join("blobs/sha256").join(self.digest.to_hex())
    }

    fn checked(&self, path: &Path) -> Result<File, ImageError> {
        let mut file = File::open(path).map_err(ImageError::read(path))?;
        // One byte more than stated is enough to change the digest.
        let (got, _) = digest_of((&file).take(self.size.saturating_add(1))).map_err(ImageError::read(path))?;
        if got != self.digest {
            return Err(ImageError::Damaged { expected: self.digest, got });
        }
        file.rewind().map_err(ImageError::read(path))?;
        Ok(file)
    }
}

fn parse<T: DeserializeOwned>(file: File, path: &Path) -> Result<T, ImageError> {
    let parsed = serde_json::from_reader(BufReader::new(file.take(DOCUMENT_BYTES_MAX)));
    parsed.map_err(|error| ImageError::Layout(format!("{} is not a valid document of an OCI image: {error}", path.display())))
}
