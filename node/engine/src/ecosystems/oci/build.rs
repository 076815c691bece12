//! Fetches the bases of an image by their digests, and runs buildah in the sandbox, with the recording proxy as its only network.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use quorate_images::layer::Limits;
use quorate_images::{Image, ImageError, Location, Registry, Tree, Wanted};
use quorate_inspect::checkout::tree;
use quorate_inspect::definition::{Field, Settings};
use quorate_proto::result::{Phase, Tool};
use serde_json::json;

use super::containerfile::{self, Containerfile, Steered};
use super::context::Given;
use super::proxy::{self, Registries};
use crate::build_dir::{BuildDir, BuildError, BuildRoot, Failure, SOURCE, Task};
use crate::ecosystem::{Context, Described, assist, tool};
use crate::ecosystems::npm::proxy::PORT;
use crate::fetch::Inputs;
use crate::proxy::{FetchedFile, Proxy};
use crate::rebuild::blocking;
use crate::sandbox::{Mode, Root};

const BUILD: &str = include_str!("build.sh");
const NAMES: [&str; 2] = ["Containerfile", "Dockerfile"];
const CONTAINERFILE_BYTES_MAX: u64 = 256 << 10;
const BASES_MAX: usize = 16;
const VALUE_BYTES_MAX: usize = 1024;

/// This machine's buildah.
#[derive(Debug)]
pub(crate) struct Builder {
    path: PathBuf,
    tool: Tool,
}

/// Everything that a build needs besides its source.
#[derive(Debug)]
pub(crate) struct Plan {
    folder: PathBuf,
    name: &'static str,
    file: Containerfile,
    arguments: BTreeMap<String, String>,
    /// The values that the published image's history states for open arguments. Its publisher wrote them, so only the control uses them.
    stated: BTreeMap<String, String>,
    bases: Vec<(String, Image)>,
    epoch: i64,
    pub(super) given: Given,
}

fn refusal(summary: String) -> BuildError {
    Failure::found(Phase::Plan, summary).into()
}

fn unusable(what: &str, error: &ImageError) -> BuildError {
    let summary = format!("cannot read {what}: {error}");
    if error.is_temporary() { BuildError::Registry(summary) } else { Failure::found(Phase::Fetch, summary).into() }
}

impl Plan {
    /// `is_local`: whether the image comes from this machine. Only then may its source name a registry on this machine.
    pub(crate) async fn of(
        context: &Context,
        source: PathBuf,
        settings: &Settings,
        (published, epoch, is_local): (&Image, i64, bool),
    ) -> Result<Self, BuildError> {
        let folder = PathBuf::from(settings.get(&Field::Directory).cloned().unwrap_or_default());
        let read = |name| Some((name, tree::read(&source, folder.join(name), CONTAINERFILE_BYTES_MAX).ok()??));
        let missing =
            || refusal("the commit has no Containerfile or Dockerfile at its top: a definition can set `source.directory`".to_owned());
        let (name, text) = NAMES.into_iter().find_map(read).ok_or_else(missing)?;
        let epoch = settings.get(&Field::Epoch).and_then(|text| text.parse().ok()).unwrap_or(epoch);
        let defined = settings
            .iter()
            .filter_map(|(field, value)| if let Field::Variable(name) = field { Some((name.clone(), value.clone())) } else { None });
        let mut arguments: BTreeMap<_, _> = defined.collect();
        let own: Vec<_> = proxy::variables().into_iter().chain([("SOURCE_DATE_EPOCH", epoch.to_string())]).collect();
        let file = containerfile::read(&String::from_utf8_lossy(&text), &own.iter().map(|(name, _)| *name).collect::<Vec<_>>(), &arguments);
        arguments.extend(own.into_iter().map(|(name, value)| (name.to_owned(), value)));
        if file.bases.len() > BASES_MAX {
            return Err(refusal(format!("the {name} has more than {BASES_MAX} base images")));
        }
        let within = folder.clone();
        let (mut given, mut bases) = (blocking(move || Ok(Given::read(&source, &within)?)).await?, Vec::new());
        for base in &file.bases {
            let pinned = Location::reference(base).ok().filter(|reference| reference.digest().is_some());
            let pinned = pinned.ok_or_else(|| refusal(format!("the base image {base} is not pinned: write it as NAME@sha256:DIGEST")))?;
            if Registry::is_local(&pinned) && !is_local {
                return Err(refusal(format!("the base image {base} is on its publisher's own machine")));
            }
            let failed = |error| unusable(base, &error);
            let image = Image::open(&Location::Registry(pinned), &Wanted::default(), &context.cache).await.map_err(failed)?.swap_remove(0);
            let tree = Tree::of(&image, Limits::default()).await.map_err(failed)?;
            given.contents.extend(tree.nodes().filter_map(|(_, node)| Some(node.content()?.digest)));
            bases.push((base.clone(), image));
        }
        let steps = published.config["history"].as_array().into_iter().flatten().filter_map(|step| step["created_by"].as_str());
        let mut stated = containerfile::stated(steps);
        stated.retain(|name, value| file.open.contains(name) && value.len() <= VALUE_BYTES_MAX && !value.contains('\0'));
        Ok(Self { folder, name, file, arguments, stated, bases, epoch, given })
    }

    /// Whether the publisher may have decided this in a way that neither the build nor its control repeats.
    pub(super) fn may_differ_in(&self, what: Steered) -> bool {
        let is_open =
            |(name, steered): &(String, Steered)| [what, Steered::Everything].contains(steered) && !self.stated.contains_key(name);
        self.file.has_other_target || self.given.has_other_containerfile || self.file.steered.iter().any(is_open)
    }

    /// Whether the publisher may have set arguments that the node does not know.
    pub(super) fn has_open_arguments(&self) -> bool {
        !self.file.open.is_empty()
    }

    /// The plan as the provenance describes it.
    pub(crate) fn described(&self, builder: &Builder) -> Described {
        let parameters = [("containerfile", json!(self.folder.join(self.name))), ("arguments", json!(self.arguments))];
        let epoch = assist("source-date-epoch", &self.epoch.to_string(), "the time of the image, or of its commit");
        let parameters = parameters.into_iter().map(|(name, value)| (name.to_owned(), value)).collect();
        Described { parameters, assists: vec![epoch], tools: vec![builder.tool.clone()], ..Described::default() }
    }
}

impl Builder {
    /// `None` if buildah is not installed.
    pub(crate) async fn find() -> Option<Self> {
        let path = quorate_programs::find("buildah").ok()?.canonicalize().ok()?;
        let mut buildah = tokio::process::Command::from(quorate_programs::command(&path).ok()?);
        let said = buildah.arg("--version").kill_on_drop(true).output().await.ok()?.stdout;
        Some(Self { tool: tool("buildah", String::from_utf8(said).ok()?.split(' ').nth(2)?, None), path })
    }

    /// Builds the source in `build_dir`. A control build has the arguments that the published image states.
    pub(crate) async fn build(
        &self,
        context: &Context,
        build_dir: &BuildDir,
        (plan, is_control): (&Plan, bool),
        registries: Registries,
    ) -> Result<(Image, Tree, Inputs), BuildError> {
        let (tools, text, images) = (build_dir.tools(), plan.file.text.clone(), plan.bases.clone());
        blocking(move || {
            images.iter().enumerate().try_for_each(|(number, (_, image))| copy(image, &tools.join(number.to_string())))?;
            Ok(fs::write(tools.join("Containerfile"), text)?)
        })
        .await?;
        build_dir.hand_over()?;
        let proxy = Proxy::start(|recorder| registries.routes(recorder))?;
        let first = ["/bin/sh", "-c", BUILD, "sh", &self.path.to_string_lossy(), &plan.folder.to_string_lossy(), &plan.epoch.to_string()]
            .map(str::to_owned);
        let stated = plan.stated.iter().filter(|_| is_control);
        let options = plan.arguments.iter().chain(stated).map(|(name, value)| format!("--build-arg={name}={value}"));
        let argv =
            first.into_iter().chain(plan.bases.iter().map(|(name, _)| name.clone())).chain(["--".to_owned()]).chain(options).collect();
        let folders = self.path.ancestors().nth(2).filter(|prefix| !prefix.starts_with("/usr") && prefix.join("conda-meta").is_dir());
        let folders = folders.or((!self.path.starts_with("/usr")).then_some(&self.path)).map(Path::to_owned).into_iter().collect();
        let task = Task { argv, variables: BTreeMap::new(), network: proxy.network(PORT), folders, tools: Mode::ReadOnly };
        let finished = build_dir.run_in(task, &BuildRoot { root: Root::Builder, source: SOURCE.into() }).await?;
        let mut inputs = Inputs::served(&proxy, build_dir, Phase::Build, &finished)?;
        let built = store_image(build_dir, context, inputs.violations.clone()).await?;
        let failed = |error| unusable("the built image", &error);
        let image = Image::open(&Location::File { path: built, tag: None }, &Wanted::default(), &context.cache)
            .await
            .map_err(failed)?
            .swap_remove(0);
        let tree = Tree::of(&image, Limits::default()).await.map_err(failed)?;
        inputs.files.extend(plan.bases.iter().filter_map(|(name, image)| Some((name.clone(), fetched(name, image)?))));
        Ok((image, tree, inputs))
    }
}

/// The build may have put anything into its folder, so the image is read from a copy in the cache.
async fn store_image(build_dir: &BuildDir, context: &Context, seen: Vec<String>) -> Result<PathBuf, BuildError> {
    let (out, cache, limit, name) =
        (build_dir.out(), context.cache.clone(), build_dir.limits().file_bytes_max, "image.tar".parse().map_err(io::Error::other)?);
    blocking(move || {
        let built = crate::rebuild::take_in(&out, name, &cache, seen, limit)?;
        Ok(cache.get(built.digest).ok_or(io::Error::from(io::ErrorKind::NotFound))?)
    })
    .await
}

/// Writes an image in the form of buildah's `dir:`.
fn copy(image: &Image, folder: &Path) -> io::Result<()> {
    fs::create_dir(folder)?;
    fs::write(folder.join("version"), "Directory Transport Version: 1.1\n")?;
    fs::write(folder.join("manifest.json"), &image.manifest)?;
    fs::write(folder.join(quorate_proto::Digest::of(&image.config_bytes).to_hex()), &image.config_bytes)?;
    for (layer, digest) in image.layers.iter().filter_map(|layer| Some((layer, layer.digest?))) {
        io::copy(&mut layer.stored()?, &mut File::create(folder.join(digest.to_hex()))?)?;
    }
    Ok(())
}

/// A base among the dependencies of the provenance, where `quorate affected` finds it.
fn fetched(name: &str, image: &Image) -> Option<FetchedFile> {
    let reference = Location::reference(name).ok()?;
    let (version, url) = (image.digest.to_string(), format!("https://{}/{}", reference.registry(), reference.repository()).parse().ok()?);
    let package = Location::Registry(reference).package(Some(&version)).ok()?;
    let (project, size_bytes) = (package.name().to_owned(), image.manifest.len() as u64);
    Some(FetchedFile { name: project.parse().ok()?, project, version, uri: package.to_string(), url, digest: image.digest, size_bytes })
}
