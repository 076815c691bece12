//! Finds the image that a release pins through cibuildwheel, and gets it if the operator allows its repository.

use std::io;
use std::path::Path;
use std::sync::Arc;

use pep440_rs::{Operator, VersionSpecifiers};
use quorate_images::{Location, Reference};
use quorate_inspect::registry::pypi::ASIDE_BYTES_MAX;
use quorate_inspect::release::Release;
use quorate_inspect::source::{Candidate, Material};
use quorate_proto::result::{Assist, Phase, Tool};
use quorate_registries::RegistryError;
use quorate_registries::cache::Currency;
use quorate_registries::pypi::file_name::Distribution;

use super::call::NAME;
use super::setup::Setup;
use super::table::Table;
use super::tags::Tags;
use super::{Builder, python_in};
use crate::build_dir::{BuildError, Failure};
use crate::ecosystem::{Equipment, MISSING_IMAGE, assist, tool};
use crate::ecosystems::pypi::Pypi;
use crate::ecosystems::pypi::registry::Registry;
use crate::ecosystems::pypi::release::Facts;
use crate::environment::{Image, repository_of};
use crate::proxy::describe;
use crate::workflow::Texts;

/// An image that a release pins.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Pin {
    /// The image, as the release names it.
    pub(super) image: Reference,
    /// The place from which the operator has it pulled.
    place: Reference,
    /// The wheel of cibuildwheel, if the image is from its table.
    pub(super) table: Option<Tool>,
}

/// Why a release gets no pinned image.
#[derive(Debug)]
enum Unpinned {
    /// The text says why the image is not known.
    Unknown(String),
    /// The operator has not allowed its repository.
    Forbidden(Box<Reference>),
    /// The registry of cibuildwheel failed, and may answer later.
    Outage(String),
}

impl Pin {
    /// The last part of the repository's name.
    pub(super) fn name(&self) -> String {
        self.image.repository().rsplit('/').next().unwrap_or_default().to_owned()
    }
}

impl Pypi {
    /// Whether the node may pull the image of a compiled wheel. Asks no registry of images.
    pub(in crate::ecosystems::pypi) async fn pinned_equipment(
        &self,
        release: &Release<Facts>,
        candidate: &Candidate,
    ) -> Result<Equipment, BuildError> {
        let Some(tags) = Tags::of(&release.file) else { return Ok(Equipment::Unnamed) };
        let Some(setup) = setup_of(candidate, &tags).await? else { return Ok(Equipment::Unnamed) };
        match self.pin(release, &setup, &tags).await {
            Ok(_) => Ok(Equipment::Available),
            Err(Unpinned::Outage(why)) if !self.image_repositories.is_empty() => Err(BuildError::Registry(why)),
            Err(unpinned) => Ok(Equipment::Missing(unpinned.advice(&tags))),
        }
    }

    /// The builder of a compiled wheel: in the pinned image if that is allowed, else in the operator's. `None` for all other files.
    pub(in crate::ecosystems::pypi) async fn builder(
        &self,
        release: &Release<Facts>,
        candidate: &Candidate,
    ) -> Result<Option<Builder>, BuildError> {
        let Some(tags) = Tags::of(&release.file) else { return Ok(None) };
        let setup = setup_of(candidate, &tags).await?;
        if let Some(setup) = setup.as_ref().filter(|_| !self.image_repositories.is_empty()) {
            match self.pin(release, setup, &tags).await {
                Ok(pin) => return self.pulled(pin, setup.clone(), &tags).await.map(Some),
                Err(Unpinned::Outage(why)) => return Err(BuildError::Registry(why)),
                Err(Unpinned::Unknown(_) | Unpinned::Forbidden(_)) => {}
            }
        }
        let own = self.images.builder(&release.file, &self.context).await?;
        let own = own.ok_or_else(|| Failure::found(Phase::Plan, "this source pins no build image that the node may pull"))?;
        Ok(Some(Builder { setup, ..own }))
    }

    async fn pulled(&self, pin: Pin, mut setup: Setup, tags: &Tags) -> Result<Builder, BuildError> {
        let unusable = |why: &str| format!("cannot use the build image {}: {why}", pin.image.whole());
        let failed = |why: &str| BuildError::from(Failure::found(Phase::Plan, unusable(why)));
        let image = match Box::pin(Image::pull(&pin.place, &self.context.cache)).await {
            Ok(image) => image,
            Err(error) if error.is_temporary() => return Err(BuildError::Registry(unusable(&describe(&error)))),
            Err(error) => return Err(failed(&describe(&error))),
        };
        let python = Box::pin(python_in(&image, tags, &self.context)).await?.map_err(|why| failed(&why))?;
        let python = python.ok_or_else(|| failed("it lacks the Python of this wheel"))?;
        if let Some(table) = pin.table.as_ref().filter(|_| !setup.versions.as_ref().is_some_and(is_exact)) {
            setup.doubts.push(format!("{NAME} {} is a guess", table.version));
        }
        Ok(Builder { image: Arc::new(image), platform: tags.platform(), python, pin: Some(pin), setup: Some(setup) })
    }

    async fn pin(&self, release: &Release<Facts>, setup: &Setup, tags: &Tags) -> Result<Pin, Unpinned> {
        let (text, table) = if let Some(own) = setup.image.as_ref().filter(|image| image.contains(['/', ':'])) {
            (own.clone(), None)
        } else {
            let versions = setup.versions.as_ref();
            let versions = versions.ok_or_else(|| Unpinned::Unknown(format!("the release workflow names no version of {NAME}")))?;
            let (table, wheel) = self.table(release, versions).await?;
            let image = table.image(setup.image.as_deref(), tags);
            (image.ok_or_else(|| Unpinned::Unknown(format!("{NAME} {} pins no image for this wheel", wheel.version)))?, Some(wheel))
        };
        let image = Location::reference(&text).map_err(|_| Unpinned::Unknown("the name of the build image is not valid".to_owned()))?;
        if image.digest().is_none() && image.tag() == Some("latest") {
            return Err(Unpinned::Unknown(format!("{} moves to each new image", image.whole())));
        }
        match self.image_repositories.iter().find_map(|rule| rule.place_of(&image)) {
            Some(place) => Ok(Pin { image, place, table }),
            None => Err(Unpinned::Forbidden(Box::new(image))),
        }
    }

    /// The table of the newest of these versions that the publisher could have had, from the default registry.
    async fn table(&self, release: &Release<Facts>, versions: &VersionSpecifiers) -> Result<(Table, Tool), Unpinned> {
        let index = self.reader.default_index().await.map_err(|error| Unpinned::Unknown(describe(&error)))?;
        let registry = Registry::of(self.context.http.clone(), index);
        let uploaded_at = release.registry.published_at;
        let project = registry.project(&NAME.parse().expect("a valid name"), Currency::before(uploaded_at)).await?;
        let wheels = project.files.iter().filter(|file| file.name.as_str().ends_with("-none-any.whl"));
        let known = wheels.filter(|file| is_exact(versions) || uploaded_at.is_none_or(|at| file.uploaded_at < Some(at)));
        let meant = known
            .filter_map(|file| Some((Distribution::parse(&file.name)?.version, file)))
            .filter(|(version, _)| versions.contains(version));
        let newest = meant.max_by_key(|(version, _)| (!version.any_prerelease(), version.clone()));
        let (version, file) = newest.ok_or_else(|| Unpinned::Unknown(format!("the registry has no {NAME}{versions}")))?;
        let download = registry.download(file, ASIDE_BYTES_MAX, &self.context.cache).await?;
        let table = Table::read(&download.path).ok_or_else(|| Unpinned::Unknown(format!("{NAME} {version} has no table of images")))?;
        Ok((table, tool(NAME, &version.to_string(), Some(download.digest))))
    }
}

impl From<RegistryError> for Unpinned {
    fn from(error: RegistryError) -> Self {
        let why = format!("cannot get {NAME}'s table of images: {}", describe(&error));
        if error.is_temporary() { Self::Outage(why) } else { Self::Unknown(why) }
    }
}

impl Unpinned {
    fn advice(self, tags: &Tags) -> Assist {
        match self {
            Self::Forbidden(image) => {
                let flag = format!("`--build-image-repository {}`", repository_of(&image));
                let reason = format!("the release workflow pins its build image: allow it with {flag}, or in `build.image_repositories`");
                assist(MISSING_IMAGE, &image.whole(), &reason)
            }
            Self::Unknown(why) | Self::Outage(why) => {
                let reason = format!("{why}; give the publisher's image with `--build-image {}=PATH`", tags.platform());
                assist(MISSING_IMAGE, "unknown", &reason)
            }
        }
    }
}

async fn setup_of(candidate: &Candidate, tags: &Tags) -> Result<Option<Setup>, BuildError> {
    let Material::Commit { repository, commit, .. } = &candidate.material else { return Ok(None) };
    let texts = match Texts::of_commit(repository, commit).await {
        Err(error) if error.is_temporary() => return Err(io::Error::other(error).into()),
        read => read.unwrap_or_default(),
    };
    Ok(Setup::of(&texts, tags, candidate.directory.as_deref().unwrap_or(Path::new(""))))
}

fn is_exact(versions: &VersionSpecifiers) -> bool {
    versions.iter().any(|one| *one.operator() == Operator::Equal)
}
