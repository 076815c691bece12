//! Takes a container image to its finding. An image is built a second time before it is accused.

use quorate_images::layer::Limits;
use quorate_images::{Image, Location, Registry, Tree, Wanted, architecture, own_architecture};
use quorate_proto::Timestamp;
use quorate_proto::account::{Account, Conclusion, Report};
use quorate_proto::result::{NotAttemptedReason, Outcome, RegistryView};

use super::{Published, plain, unbuilt};
use crate::account::report::attach;
use crate::build_dir::BuildError;
use crate::compare::Comparison;
use crate::definition::Field;
use crate::ecosystems::oci::{Builder, Compared, Listing, Plan, Registries};
use crate::fetch::Inputs;
use crate::finding::Finding;
use crate::pipeline::fallback::Trial;
use crate::pipeline::record::Record;
use crate::pipeline::{Engine, Job, Progress, RebuildError, Step, now};
use crate::rebuild::Built;
use crate::release::Release;
use crate::resolve::{Candidate, LaidOut};

/// One image to build.
struct Site<'a> {
    builder: &'a Builder,
    candidate: &'a Candidate,
    plan: &'a Plan,
    registries: &'a Registries,
}

impl Engine {
    pub(super) async fn published_image(&self, job: &Job) -> Result<Published, RebuildError> {
        let location = match &job.artifact_path {
            Some(path) => format!("oci:{}", path.display()).parse()?,
            None => Location::of_package(&job.package)?,
        };
        let architectures = vec![job.package.qualifier("arch").map_or(own_architecture(), architecture).to_owned()];
        let image = Image::open(&location, &Wanted { architectures, ..Wanted::default() }, self.cache()).await?.swap_remove(0);
        let (digests, version) = ([Some(image.digest), image.index].into_iter().flatten(), image.digest.to_string());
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
        let named = (image.label("org.opencontainers.image.source"), image.label("org.opencontainers.image.revision"));
        let (_, path) = self.cache().put(&image.manifest).map_err(RebuildError::disk("storing the manifest"))?;
        let release =
            Release { package, file, digest: image.digest, path, registry, settings: [].into(), way: job.way.clone(), facts: Some(image) };
        Ok(Published { release, documents, digests: digests.map(|digest| digest.to_hex()).collect(), own: None, named })
    }

    pub(super) async fn judge_image<F>(
        &self,
        (release, image): (&Release<F>, &Image),
        candidate: &Candidate,
        record: &mut Record,
        progress: &dyn Progress,
    ) -> Result<Finding, RebuildError> {
        if !image.is_for_this_machine() {
            return Ok(unbuilt(
                record,
                release,
                Outcome::NotAttempted { reason: NotAttemptedReason::ForeignPlatform },
                Conclusion::NotRebuilt,
            ));
        }
        let builder =
            Builder::find().await.ok_or_else(|| RebuildError::Lacking("this machine builds no images: install `buildah`".to_owned()))?;
        let folder = release.settings.get(&Field::Directory).cloned().unwrap_or_default().into();
        let mut trial = Trial::of(candidate, &LaidOut { folder, manifest: (), time: None });
        let published = Listing::of(image, Tree::of(image, Limits::default()).await?);
        let created = image.config["created"].as_str().and_then(|text| text.parse::<Timestamp>().ok()).map(Timestamp::unix_seconds);
        let epoch = created.or(candidate.time).unwrap_or_default().max(0);
        let is_local = release
            .registry
            .url
            .strip_prefix("docker://")
            .is_none_or(|name| Location::reference(name).is_ok_and(|it| Registry::is_local(&it)));
        let build_dir = self.build_dir()?;
        candidate.lay_out(&build_dir.source()).await?;
        let compared = async {
            progress.step(Step::Fetch, "base images");
            let plan = Plan::of(&self.context, build_dir.source(), &release.settings, (image, epoch, is_local)).await?;
            trial.described = plan.described(&builder);
            trial.assists.clone_from(&trial.described.assists);
            let cutoff = Timestamp::from_unix_seconds(epoch.max(candidate.time.unwrap_or_default()));
            let registries = Registries::at(cutoff, &self.context, &self.pypi, &self.npm).await;
            let site = Site { builder: &builder, candidate, plan: &plan, registries: &registries };
            progress.step(Step::Build, release.file.as_str());
            let (rebuilt, inputs) = self.built_image(&site, false).await?;
            trial.take(inputs);
            let mut compared = Compared::of(&published, &rebuilt, None, &plan);
            if compared.conclusion.accuses() {
                progress.step(Step::Build, "the same again, as the control");
                compared = Compared::of(&published, &rebuilt, Some(&self.built_image(&site, true).await?.0), &plan);
            }
            Ok((self.cache().put(rebuilt.text().as_bytes())?.0, compared))
        };
        let compared = Box::pin(compared).await;
        record.lap("build");
        let (trial, mut account, changes) = match compared {
            Ok((digest, Compared { outcome, conclusion, members, changes })) => {
                let size_bytes = outcome.rebuilt().map_or(0, |rebuilt| rebuilt.size_bytes);
                let built = Built { name: release.file.clone(), digest, size_bytes, violations: Vec::new(), assists: Vec::new() };
                (
                    trial.compared(built, Comparison { outcome, anomalies: Vec::new(), report: None }),
                    Account { conclusion, members, ..Account::default() },
                    changes,
                )
            }
            Err(BuildError::Failed(failure)) => (trial.failed(failure), Account::default(), Vec::new()),
            Err(BuildError::Sandbox(error)) => return Err(error.into()),
            Err(error) => return Err(RebuildError::Build(error)),
        };
        let mut finding = record.finding_of(release, trial, &[], now());
        finding.blobs.extend(attach(&mut account, Report { changes, diffs: Vec::new() }));
        Ok(Finding { account: Some(Box::new(account)), ..finding })
    }

    async fn built_image(&self, site: &Site<'_>, is_control: bool) -> Result<(Listing, Inputs), BuildError> {
        let build_dir = self.context.build_dir(self.context.limits.clone())?;
        site.candidate.lay_out(&build_dir.source()).await.map_err(std::io::Error::other)?;
        let (image, tree, inputs) = site.builder.build(&self.context, &build_dir, (site.plan, is_control), site.registries.clone()).await?;
        Ok((Listing::of(&image, tree), inputs))
    }
}
