//! Gives the engine its memory of earlier releases. SPEC source-comparison: Earlier releases.

use std::path::Path;

use quorate_images::Location;
use quorate_inspect::memory::tags::TagMemory;
use quorate_inspect::memory::{Memory, Origin, OriginMemory};
use quorate_proto::Purl;
use quorate_registries::cache::memory::MemoryFolder;

use super::{Engine, Job, RebuildError};

impl Job {
    /// The name under which its package is remembered, for [`Engine::memory`] and [`Engine::origin_memory`].
    pub fn remembered_as(&self) -> Purl {
        let package = self.without_secret().with_chosen_file().map_or_else(|_| self.package.clone(), |job| job.package);
        if package.package_type() != "oci" {
            return package;
        }
        // Results name an image with its whole address, also where a job leaves the registry out.
        Location::of_package(&package).and_then(|image| image.package(None)).unwrap_or(package)
    }
}

impl Engine {
    /// Keeps what the engine must not forget in the folder `memory` of `data_dir`: the repositories of packages, release files
    /// and images, and the head of Go's checksum database. The first use of a data folder carries over what the cache has.
    ///
    /// Without this call the engine keeps them in its cache folder. Trimming leaves them there, but deleting the cache does not.
    pub fn with_data_dir(self, data_dir: &Path) -> Result<Self, RebuildError> {
        let failed = RebuildError::disk(format!("opening the memory in {}", data_dir.display()));
        let folder = MemoryFolder::open_in_data(data_dir, self.cache()).map_err(failed)?;
        Ok(Self { inspector: self.inspector.with_memory(folder), ..self })
    }

    /// What the engine remembers of the earlier releases of a package.
    pub fn memory(&self, package: &Purl) -> Memory<'_> {
        self.inspector.memory(package)
    }

    /// What the engine remembers of the earlier releases of a release file or image.
    pub fn origin_memory(&self, package: &Purl) -> OriginMemory<'_> {
        self.inspector.origin_memory(package)
    }

    /// Returns the commits that the engine remembers for the version tags of an action.
    pub fn tag_memory(&self, package: &Purl) -> TagMemory {
        self.inspector.tag_memory(package)
    }

    /// The remembered release of a release file or image. A disk that fails is an error, because the file would look new.
    pub(super) fn recall_origin(&self, package: &Purl) -> Result<Option<Origin>, RebuildError> {
        self.origin_memory(package).read().map_err(RebuildError::disk("reading the remembered release"))
    }

    /// Remembers a release file or image that was reproduced, unless a later one is remembered.
    pub(super) fn keep_origin(&self, package: &Purl, origin: &Origin) -> Result<(), RebuildError> {
        self.origin_memory(package).keep(origin).map_err(RebuildError::disk("remembering the release"))
    }
}
