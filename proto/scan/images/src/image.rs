//! Finds the manifests of the wanted platforms, with their configurations and layers. Every part is checked by its digest.

use std::io::{BufReader, Read};
use std::path::Path;

use futures::{StreamExt as _, TryStreamExt as _};
use quorate_proto::Digest;
use quorate_registries::cache::{Cache, digest_of};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::layer::Limits;
use crate::store::{Blob, Store};
use crate::{ImageError, Location, Registry, blocking, codec};

/// Largest index, manifest or configuration. Registries accept manifests of this size.
pub(crate) const DOCUMENT_BYTES_MAX: u64 = 4 << 20;
/// Most indexes and manifests that are opened for one location, and most layers of an image.
const DOCUMENTS_MAX: u64 = 64;
const LAYERS_MAX: u64 = 512;
const DOWNLOADS_AT_ONCE: usize = 4;

/// The image of one platform, with its layers on this machine.
#[derive(Clone, Debug)]
pub struct Image {
    /// The digest of its manifest. A file of `docker save` may have none: then that of its configuration.
    pub digest: Digest,
    /// The bytes with that digest.
    pub manifest: Vec<u8>,
    /// The digest of the index that lists it, if there is one.
    pub index: Option<Digest>,
    /// The platforms of that index that were left out.
    pub others: Vec<String>,
    /// Its configuration.
    pub config: Value,
    /// The bytes of its configuration.
    pub config_bytes: Vec<u8>,
    /// Its layers, the lowest first.
    pub layers: Vec<Layer>,
}

/// A layer on this machine.
#[derive(Clone, Debug)]
pub struct Layer {
    blob: Blob,
    /// The digest of the stored bytes, if a manifest states it.
    pub digest: Option<Digest>,
    /// The digest of the unpacked bytes, as the configuration states it.
    pub(crate) diff_id: Option<Digest>,
}

/// The platforms to take from an index, and the limits of each image.
#[derive(Clone, Debug)]
pub struct Wanted {
    /// Architectures of Linux, such as `amd64`.
    pub architectures: Vec<String>,
    /// The limits.
    pub limits: Limits,
}

#[derive(Deserialize)]
struct Descriptor {
    digest: Digest,
    size: u64,
    #[serde(default)]
    platform: Value,
    #[serde(default)]
    annotations: Value,
}

/// An index or a manifest.
#[derive(Deserialize)]
struct Document {
    #[serde(default)]
    manifests: Vec<Descriptor>,
    config: Option<Descriptor>,
    layers: Option<Vec<Descriptor>>,
}

/// An image in the `manifest.json` of `docker save`.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Saved {
    config: String,
    repo_tags: Option<Vec<String>>,
    layers: Vec<String>,
}

enum Source<'a> {
    Registry(Box<Registry>, &'a Cache),
    Store(Store),
}

/// The name that images have for a processor, from any of its usual names.
pub fn architecture(name: &str) -> &str {
    match name {
        "x86_64" => "amd64",
        "x86" | "i686" => "386",
        "aarch64" => "arm64",
        "armv7l" => "arm",
        "powerpc64" => "ppc64le",
        other => other,
    }
}

/// This machine's architecture, as images name it.
pub fn own_architecture() -> &'static str {
    architecture(std::env::consts::ARCH)
}

impl Default for Wanted {
    fn default() -> Self {
        Self { architectures: vec![own_architecture().to_owned()], limits: Limits::default() }
    }
}

impl Image {
    /// Opens the images of the wanted platforms. Without an index, it opens the one image that there is. Never returns none.
    pub async fn open(location: &Location, wanted: &Wanted, cache: &Cache) -> Result<Vec<Self>, ImageError> {
        match location {
            Location::Registry(reference) => Self::in_registry(Registry::of(reference).await?, wanted, cache).await,
            Location::File { path, tag } => Self::in_file(path, tag.as_deref(), wanted).await,
        }
    }

    pub(crate) async fn in_registry(registry: Registry, wanted: &Wanted, cache: &Cache) -> Result<Vec<Self>, ImageError> {
        let top = registry.top().await?;
        Source::Registry(Box::new(registry), cache).images(top, true, wanted).await
    }

    async fn in_file(path: &Path, tag: Option<&str>, wanted: &Wanted) -> Result<Vec<Self>, ImageError> {
        let (owned, limits) = (path.to_owned(), wanted.limits);
        let store = blocking(move || Store::open(&owned, limits)).await?;
        let is_meant =
            |name: &str| tag.is_none_or(|tag| name == tag || name.ends_with(&format!(":{tag}")) || name.ends_with(&format!("/{tag}")));
        let unclear = |count, tags: &[String]| {
            let tags = tags.iter().take(10).map(|tag| format!("`{}`", tag.escape_debug())).collect::<Vec<_>>().join(", ");
            ImageError::Malformed(format!("`{}` has {count} such images: choose one as PATH:TAG. Its tags: [{tags}]", path.display()))
        };
        if let Some(index) = store.blob("index.json")? {
            let mut listed = parse::<Document>(&index.document()?, "index.json")?.manifests;
            let names = ["org.opencontainers.image.ref.name", "io.containerd.image.name"];
            let tags: Vec<_> = listed.iter().filter_map(|one| Some(one.annotations[names[0]].as_str()?.to_owned())).collect();
            listed.retain(|one| names.iter().any(|key| is_meant(one.annotations[key].as_str().unwrap_or_default())));
            // One image may be listed under several names, and beside its signatures.
            listed.retain(|one| one.annotations["kind"].as_str().is_none_or(|kind| kind.contains("cosignproject.cosign/image")));
            listed.sort_by_key(|one| one.digest);
            listed.dedup_by_key(|one| one.digest);
            let platforms: std::collections::BTreeSet<_> = listed.iter().map(|one| one.platform.to_string()).collect();
            if platforms.len() != listed.len() || listed.is_empty() {
                return Err(unclear(listed.len(), &tags));
            }
            let is_single = listed.len() == 1;
            let entry = |one: &Descriptor| json!({ "digest": one.digest, "size": one.size, "platform": if is_single { &Value::Null } else { &one.platform } });
            let top = json!({ "manifests": listed.iter().map(entry).collect::<Vec<_>>() });
            return Source::Store(store).images(top.to_string().into_bytes(), false, wanted).await;
        }
        let lacking = || ImageError::Malformed(format!("`{}` is no OCI layout, and no file of `docker save`", path.display()));
        let mut saved: Vec<Saved> = parse(&store.blob("manifest.json")?.ok_or_else(lacking)?.document()?, "manifest.json")?;
        let tags: Vec<_> = saved.iter().flat_map(|one| one.repo_tags.iter().flatten().cloned()).collect();
        saved.retain(|one| tag.is_none() || one.repo_tags.iter().flatten().any(|name| is_meant(name)));
        let [saved] = <[Saved; 1]>::try_from(saved).map_err(|saved| unclear(saved.len(), &tags))?;
        ImageError::limit(saved.layers.len() as u64, LAYERS_MAX, "layers")?;
        let config = member(&store, &saved.config)?.document()?;
        let layers = saved.layers.iter().map(|name| Ok((member(&store, name)?, None))).collect::<Result<_, ImageError>>()?;
        Ok(vec![Self::of(config.clone(), config, layers)?])
    }

    fn of(manifest: Vec<u8>, config_bytes: Vec<u8>, layers: Vec<(Blob, Option<Digest>)>) -> Result<Self, ImageError> {
        let config: Value = parse(&config_bytes, "the configuration")?;
        let diff_id = |place: usize| config["rootfs"]["diff_ids"][place].as_str()?.parse().ok();
        if diff_id(layers.len()).is_some() {
            return Err(ImageError::Malformed("the configuration names more layers than the manifest has".to_owned()));
        }
        let layers =
            layers.into_iter().enumerate().map(|(place, (blob, digest))| Layer { blob, digest, diff_id: diff_id(place) }).collect();
        Ok(Self { digest: Digest::of(&manifest), manifest, index: None, others: Vec::new(), config, config_bytes, layers })
    }

    /// Such as `linux/amd64`.
    pub fn platform(&self) -> String {
        platform(&self.config)
    }

    /// Whether it is for Linux on this machine's processor.
    pub fn is_for_this_machine(&self) -> bool {
        self.platform().split('/').take(2).eq(["linux", own_architecture()])
    }

    /// The value of a label, or of an annotation of the manifest.
    pub fn label(&self, name: &str) -> Option<String> {
        let manifest: Value = serde_json::from_slice(&self.manifest).unwrap_or_default();
        self.config["config"]["Labels"][name].as_str().or(manifest["annotations"][name].as_str()).map(str::to_owned)
    }
}

impl Layer {
    /// The stored bytes.
    pub fn stored(&self) -> std::io::Result<impl Read + use<>> {
        self.blob.open()
    }

    /// The tar stream. Nothing is checked.
    pub fn open(&self) -> std::io::Result<Box<dyn Read>> {
        codec::unpacked(BufReader::with_capacity(256 << 10, self.stored()?))
    }

    /// Checks the stored bytes against the manifest.
    pub fn check(&self) -> Result<(), ImageError> {
        let (got, _) = digest_of(self.stored()?)?;
        self.digest.filter(|expected| *expected != got).map_or(Ok(()), |expected| Err(ImageError::Damaged { expected, got }))
    }

    /// The number of stored bytes.
    pub fn size_bytes(&self) -> u64 {
        self.blob.size
    }
}

impl Source<'_> {
    /// `is_named`: whether the digest of `top` is a name of the image.
    async fn images(&self, top: Vec<u8>, is_named: bool, wanted: &Wanted) -> Result<Vec<Image>, ImageError> {
        let (mut open, mut images, mut others, mut index, mut opened) = (vec![(top, is_named)], Vec::new(), Vec::new(), None, 1);
        while let Some((bytes, is_named)) = open.pop() {
            let Document { manifests, config, layers } = parse(&bytes, "the manifest")?;
            match config {
                // Runtimes differ in which of the two they read.
                Some(_) if !manifests.is_empty() => return Err(ImageError::Malformed("a document is both manifest and index".to_owned())),
                Some(config) => images.push(self.image(bytes, &config, &layers.unwrap_or_default(), wanted.limits).await?),
                None => index = index.or(is_named.then(|| Digest::of(&bytes))),
            }
            for listed in manifests.iter().rev() {
                let of = |key: &str| listed.platform[key].as_str().unwrap_or_default().to_lowercase();
                let is_wanted =
                    matches!(&*of("os"), "linux" | "") && wanted.architectures.iter().any(|one| one == architecture(&of("architecture")));
                if is_wanted || of("architecture").is_empty() {
                    opened += 1;
                    ImageError::limit(opened, DOCUMENTS_MAX, "manifests")?;
                    open.push((self.manifest(listed).await?, true));
                } else if of("os") != "unknown" {
                    others.insert(0, platform(&listed.platform));
                }
            }
        }
        if images.is_empty() {
            let (wanted, others) =
                (wanted.architectures.join(" or "), if others.is_empty() { "nothing".to_owned() } else { others.join(", ") });
            return Err(ImageError::Malformed(format!("the image is not for linux/{wanted}, but for {others}")));
        }
        Ok(images.into_iter().map(|image| Image { index, others: others.clone(), ..image }).collect())
    }

    async fn image(&self, manifest: Vec<u8>, config: &Descriptor, layers: &[Descriptor], limits: Limits) -> Result<Image, ImageError> {
        ImageError::limit(layers.len() as u64, LAYERS_MAX, "layers")?;
        ImageError::limit(layers.iter().fold(0, |sum: u64, layer| sum.saturating_add(layer.size)), limits.bytes, "bytes in its layers")?;
        ImageError::limit(config.size, DOCUMENT_BYTES_MAX, "bytes in its configuration")?;
        let config = checked(config.digest, self.blob(config).await?.document()?)?;
        let blobs: Vec<_> = layers.iter().map(|layer| self.blob(layer)).collect();
        let blobs: Vec<_> = futures::stream::iter(blobs).buffered(DOWNLOADS_AT_ONCE).try_collect().await?;
        Image::of(manifest, config, blobs.into_iter().zip(layers.iter().map(|layer| Some(layer.digest))).collect())
    }

    async fn manifest(&self, listed: &Descriptor) -> Result<Vec<u8>, ImageError> {
        let bytes = match self {
            Self::Registry(registry, _) => registry.manifest(listed.digest).await?,
            Self::Store(_) => self.blob(listed).await?.document()?,
        };
        checked(listed.digest, bytes)
    }

    async fn blob(&self, listed: &Descriptor) -> Result<Blob, ImageError> {
        match self {
            Self::Registry(registry, cache) => Ok(Blob::whole(registry.blob(listed.digest, listed.size, cache).await?)?),
            Self::Store(store) => member(store, &format!("blobs/sha256/{}", listed.digest.to_hex())),
        }
    }
}

fn member(store: &Store, name: &str) -> Result<Blob, ImageError> {
    store.blob(name)?.ok_or_else(|| ImageError::Malformed(format!("the image lacks `{}`; copy it again", name.escape_debug())))
}

fn checked(expected: Digest, bytes: Vec<u8>) -> Result<Vec<u8>, ImageError> {
    let got = Digest::of(&bytes);
    if got == expected { Ok(bytes) } else { Err(ImageError::Damaged { expected, got }) }
}

fn platform(described: &Value) -> String {
    let parts = ["os", "architecture", "variant"].into_iter().filter_map(|key| described[key].as_str()).filter(|part| !part.is_empty());
    parts.map(|part| part.chars().filter(char::is_ascii_alphanumeric).take(20).collect::<String>()).collect::<Vec<_>>().join("/")
}

pub(crate) fn parse<T: DeserializeOwned>(bytes: &[u8], what: &str) -> Result<T, ImageError> {
    serde_json::from_slice(bytes).map_err(|error| ImageError::Malformed(format!("{what} is not a valid document of an image: {error}")))
}
