//! Reads and rebuilds a container image. Its control is a second build of the same commit.

use quorate_images::layer::Limits;
use quorate_images::{Image, Location, Registry, Tree, Wanted, architecture, own_architecture};
use quorate_inspect::definition::Field;
use quorate_inspect::rebuilt::Comparison;
use quorate_inspect::release::Release;
use quorate_inspect::source::Candidate;
use quorate_proto::Timestamp;
use quorate_proto::account::Report;
use quorate_proto::result::{NotAttemptedReason, Outcome, RegistryView};
use quorate_rules::judge::case::{Heaviest, Weighing};

use super::{Made, Published, StandaloneRoute, plain};
use crate::build_dir::{BuildDir, BuildError};
use crate::ecosystems::oci::{Builder, Compared, Listing, Plan, Registries};
use crate::fetch::Inputs;
use crate::pipeline::record::Record;
use crate::pipeline::trial::Trial;
use crate::pipeline::{Engine, Job, RebuildError, Step, now};
use crate::rebuild::Built;

/// The first build of an image, with everything that its control needs.
pub(super) struct ImageBuild {
    site: Site,
    trial: Trial,
    published: Listing,
    rebuilt: Listing,
}

/// How an image is built.
struct Site {
    builder: Builder,
    plan: Plan,
    registries: Registries,
    /// The plan may name files in it.
    _folder: BuildDir,
}

/// Which of an image's two builds is meant.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Round {
    First,
    Control,
}

impl Engine {
    pub(super) async fn published_image(&self, job: &Job) -> Result<Published, RebuildError> {
        let location = match &job.artifact_path {
            Some(path) => format!("oci:{}", path.display()).parse()?,
            None => Location::of_package(&job.package)?,
        };
        let architectures = vec![job.package.qualifier("arch").map_or(own_architecture(), architecture).to_owned()];
        let image = Image::open(&location, &Wanted { architectures, ..Wanted::default() }, self.cache()).await?.swap_remove(0);
        let digests = [Some(image.digest), image.index].into_iter().flatten();
        let version = image.digest.to_string();
        let mut documents = Vec::new();
        let (package, url) = if let Location::Registry(reference) = &location {
            let registry = Registry::of(reference).await?;
            for digest in digests.clone() {
                documents.extend(registry.attestations(digest, self.cache()).await?);
            }
            (location.package(Some(&version))?, format!("docker://{location}"))
        } else {
            let named = Location::of_package(&job.package)?.package(Some(&version))?;
            (
                if plain(&job.package).qualifier("repository_url").is_some() { named } else { named.without_qualifier("repository_url") },
                "file:image".to_owned(),
            )
        };
        let file = format!("{}-{}", package.name(), image.platform().replace('/', "-")).parse();
        let file = file.map_err(|_| RebuildError::Lacking(format!("the name of {package} is too long")))?;
        let size_bytes = image.layers.iter().map(quorate_images::Layer::size_bytes).sum();
        let registry = RegistryView { url, size_bytes, index_checksum: None, published_at: None, observed_at: now() };
        let named_repository = image.label("org.opencontainers.image.source");
        let named_commit = image.label("org.opencontainers.image.revision");
        let (_, path) = self.cache().put(&image.manifest).map_err(RebuildError::disk("storing the manifest"))?;
        let release =
            Release { package, file, digest: image.digest, path, registry, settings: [].into(), way: job.way.clone(), facts: Some(image) };
        Ok(Published {
            release,
            documents,
            digests: digests.map(|digest| digest.to_hex()).collect(),
            own: None,
            named_repository,
            named_commit,
        })
    }
}

impl StandaloneRoute<'_> {
    /// Builds the image once, and compares.
    pub(super) async fn rebuild_image(&mut self, image: &Image, candidate: &Candidate, record: &mut Record) -> Result<Made, RebuildError> {
        let Self { engine, release, progress, .. } = *self;
        if !image.is_for_this_machine() {
            return Ok(Made::of(record.unbuilt(release, Outcome::NotAttempted { reason: NotAttemptedReason::ForeignPlatform })));
        }
        let builder =
            Builder::find().await.ok_or_else(|| RebuildError::Lacking("this machine builds no images: install `buildah`".to_owned()))?;
        let folder = release.settings.get(&Field::Directory).map_or("", String::as_str);
        let mut trial = Trial::in_folder(candidate, folder.as_ref());
        let published = Listing::of(image, Tree::of(image, Limits::default()).await?);
        let created = image.config["created"].as_str().and_then(|text| text.parse::<Timestamp>().ok()).map(Timestamp::unix_seconds);
        let epoch = created.or(candidate.time).unwrap_or_default().max(0);
        let reference = release.registry.url.strip_prefix("docker://");
        let is_local = reference.is_none_or(|name| Location::reference(name).is_ok_and(|it| Registry::is_local(&it)));
        let build_dir = engine.build_dir()?;
        candidate.lay_out(&build_dir.source()).await?;

        progress.step(Step::Fetch, "base images");
        let plan = match Box::pin(Plan::of(&engine.context, build_dir.source(), &release.settings, (image, epoch, is_local))).await {
            Ok(plan) => plan,
            Err(error) => return self.failed(trial, error, record),
        };
        trial.described = plan.described(&builder);
        trial.assists.clone_from(&trial.described.assists);
        let cutoff = Timestamp::from_unix_seconds(epoch.max(candidate.time.unwrap_or_default()));
        let registries = Registries::at(cutoff, &engine.context, &engine.pypi, &engine.npm).await;
        let site = Site { builder, plan, registries, _folder: build_dir };

        progress.step(Step::Build, release.file.as_str());
        let (rebuilt, inputs) = match Box::pin(self.built_image(&site, candidate, Round::First)).await {
            Ok(built) => built,
            Err(error) => return self.failed(trial, error, record),
        };
        trial.take(inputs);
        let build = ImageBuild { site, trial, published, rebuilt };
        let made = self.compared(&build, None, record);
        self.image_build = Some(build);
        made
    }

    /// Builds the image a second time. What differs between the two builds is not new code.
    pub(super) async fn control_image(&mut self, candidate: &Candidate, record: &mut Record) -> Result<Made, RebuildError> {
        let build = self.image_build.take().expect("the judge needs a rebuild before its control");
        self.progress.step(Step::Build, "the same again, as the control");
        match Box::pin(self.built_image(&build.site, candidate, Round::Control)).await {
            Ok((again, _)) => self.compared(&build, Some(&again), record),
            Err(error) => self.failed(build.trial, error, record),
        }
    }

    async fn built_image(&self, site: &Site, candidate: &Candidate, round: Round) -> Result<(Listing, Inputs), BuildError> {
        let context = &self.engine.context;
        let build_dir = context.build_dir(context.limits.clone())?;
        candidate.lay_out(&build_dir.source()).await.map_err(std::io::Error::other)?;
        let is_control = round == Round::Control;
        let (image, tree, inputs) = site.builder.build(context, &build_dir, (&site.plan, is_control), site.registries.clone()).await?;
        Ok((Listing::of(&image, tree), inputs))
    }

    fn compared(&self, build: &ImageBuild, again: Option<&Listing>, record: &mut Record) -> Result<Made, RebuildError> {
        let Compared { outcome, heaviest, members, changes } = Compared::of(&build.published, &build.rebuilt, again, &build.site.plan);
        let stored = self.engine.cache().put(build.rebuilt.text().as_bytes());
        let (digest, _) = stored.map_err(RebuildError::disk("storing the listing of the image"))?;
        let size_bytes = outcome.rebuilt().map_or(0, |rebuilt| rebuilt.size_bytes);
        let listing = Built::by_node(self.release.file.clone(), digest, size_bytes);
        let trial = build.trial.clone().compared(listing, Comparison { outcome, anomalies: Vec::new(), report: None });
        record.lap("build");
        let weighing = heaviest.map(|heaviest| Weighing {
            heaviest,
            lacks_control: heaviest == Heaviest::NewCode && again.is_none(),
            lacks_second_build: false,
        });
        let report = Report { changes, diffs: Vec::new() };
        Ok(Made { weighing, members, report, ..Made::of(record.finding_of(self.release, trial, &[], now())) })
    }

    /// A failure of the build is a fact of the case. Any other error says nothing about the image.
    fn failed(&self, trial: Trial, error: BuildError, record: &mut Record) -> Result<Made, RebuildError> {
        record.lap("build");
        let trial = trial.failed(RebuildError::unless_failure(error)?);
        Ok(Made::of(record.finding_of(self.release, trial, &[], now())))
    }
}
