//! The SBOMs of `--sbom`: which image each one describes, and which packages it names at a path.

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::{Context as _, anyhow};
use quorate_images::{Image, Tree};
use quorate_lockfile::image_sbom::{ImageSbom, location};
use quorate_lockfile::project::{self, Item};
use quorate_proto::{Digest, Purl};
use quorate_report::Row;

/// The digest that syft records for an image from `docker save` or a Docker daemon. Such an image has no manifest, so syft makes one
/// from the image ID and the layers' diff IDs.
fn digest_by_syft(image: &Image) -> Digest {
    let descriptor = |kind: &str, size: u64, digest: &str| {
        format!(r#"{{"mediaType":"application/vnd.docker.{kind}","size":{size},"digest":"{digest}"}}"#)
    };
    let config = descriptor("container.image.v1+json", image.config_bytes.len() as u64, &Digest::of(&image.config_bytes).to_string());
    let diff_ids = image.config["rootfs"]["diff_ids"].as_array().into_iter().flatten().filter_map(|id| id.as_str());
    let layers: Vec<_> =
        image.layers.iter().zip(diff_ids).map(|(layer, id)| descriptor("image.rootfs.diff.tar.gzip", layer.size_bytes(), id)).collect();
    let layers = layers.join(",");
    let kind = "application/vnd.docker.distribution.manifest.v2+json";
    Digest::of(format!(r#"{{"schemaVersion":2,"mediaType":"{kind}","config":{config},"layers":[{layers}]}}"#).as_bytes())
}

/// The SBOM of one image.
pub(super) struct Sbom {
    pub(super) name: String,
    /// Its packages, and an item for each part that was not read.
    pub(super) items: Vec<Item>,
    facts: ImageSbom,
}

impl Sbom {
    pub(super) fn read(path: &Path) -> anyhow::Result<Self> {
        let context = || format!("reading the SBOM `{}`", path.display());
        let bytes = quorate_projects::open(path).with_context(context)?;
        let facts = ImageSbom::read(&bytes).map_err(|reason| anyhow!(reason)).with_context(context)?;
        let items = project::installation(path.to_owned(), project::parse(path, &bytes)?, &|file| quorate_projects::open_from(path, file))?;
        Ok(Self { name: path.display().to_string(), items, facts })
    }

    /// Whether this is the SBOM of the image. The digest that syft records depends on where it read the image, so it is also enough
    /// that the image has every file whose SHA-256 the SBOM records.
    pub(super) fn describes(&self, image: &Image, tree: &Tree) -> bool {
        let ImageSbom { image_digests, files, .. } = &self.facts;
        let is_named =
            [image.digest, Digest::of(&image.config_bytes), digest_by_syft(image)].iter().any(|digest| image_digests.contains(digest));
        let has_all_files = || files.iter().all(|(path, digest)| tree.file(path).is_some_and(|(_, content)| content.digest == *digest));
        is_named || (!files.is_empty() && has_all_files())
    }

    /// Returns the packages with a version that the SBOM locates at a file, or within a directory.
    pub(super) fn packages_at(&self, path: &str, is_directory: bool) -> BTreeSet<&Purl> {
        let path = location(path);
        let start = format!("{path}/");
        let below = self.facts.located.range(start.clone()..).take_while(|(inner, _)| is_directory && inner.starts_with(&start));
        // A jar or a nested `node_modules` within a directory is another package, and does not say what the directory is.
        let own = below.filter(|(inner, _)| !inner[start.len()..].contains("node_modules/"));
        let within = own.flat_map(|(_, packages)| packages).filter(|package| package.package_type() != "maven");
        self.facts.located.get(&path).into_iter().flatten().chain(within).collect()
    }

    /// Whether the SBOM names a package of this ecosystem.
    pub(super) fn covers(&self, ecosystem: &str) -> bool {
        self.items.iter().filter_map(|item| item.entry.purl.as_ref()).any(|purl| purl.package_type() == ecosystem)
    }

    /// The row for an SBOM that describes none of the searched images.
    pub(super) fn unused(&self) -> Option<Row> {
        let reason = "the SBOM describes none of the searched images: create it again from the same image and platform, with syft or Trivy";
        let Item { file, entry } = Item::unread(Path::new(&self.name), None, reason.to_owned());
        Row::outside(&file, &entry)
    }
}
