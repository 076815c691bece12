//! The engine of a node or worker. It is made anew when the network hands out other addresses for Debian.

use std::path::PathBuf;
use std::sync::Arc;

use quorate_engine::environment::ImageRepository;
use quorate_engine::pipeline::{Engine, EngineConfig, Forges, RebuildError};
use quorate_proto::network::DebianAddresses;
use tokio::sync::Mutex;
use tokio::task::spawn_blocking;

use crate::network::with_debian;

/// The settings of an engine.
#[derive(Clone)]
pub(super) struct Recipe {
    pub(super) config: EngineConfig,
    pub(super) forges: Forges,
    pub(super) image_repositories: Vec<ImageRepository>,
    /// The data folder of a node. A worker has none.
    pub(super) data_dir: Option<PathBuf>,
    /// A folder of downloads that other workers use too.
    pub(super) shared_cache: Option<PathBuf>,
}

/// Makes the engine at its first use, because a node that only relays needs no sandbox.
pub(super) struct Engines {
    recipe: Recipe,
    current: Mutex<Option<(DebianAddresses, Arc<Engine>)>>,
}

impl Engines {
    pub(super) fn new(recipe: Recipe) -> Self {
        Self { recipe, current: Mutex::default() }
    }

    /// The engine for a job that came with these addresses. Running builds keep the engine that they began with.
    pub(super) async fn with(&self, debian: &DebianAddresses) -> Result<Arc<Engine>, RebuildError> {
        let mut current = self.current.lock().await;
        if let Some((_, engine)) = current.as_ref().filter(|(known, _)| known == debian) {
            return Ok(Arc::clone(engine));
        }
        let (recipe, addresses) = (self.recipe.clone(), debian.clone());
        let stopped = |error| RebuildError::Disk { activity: "making the engine".to_owned(), source: std::io::Error::other(error) };
        let engine = Arc::new(spawn_blocking(move || recipe.make(&addresses)).await.map_err(stopped)??);
        *current = Some((debian.clone(), Arc::clone(&engine)));
        Ok(engine)
    }
}

impl Recipe {
    fn make(self, debian: &DebianAddresses) -> Result<Engine, RebuildError> {
        let config = EngineConfig { deb: with_debian(self.config.deb, debian), ..self.config };
        let engine = Engine::sharing(config, self.shared_cache)?.with_forges(self.forges).with_image_repositories(self.image_repositories);
        match self.data_dir {
            Some(data_dir) => engine.with_data_dir(&data_dir),
            None => Ok(engine),
        }
    }
}
