//! An engine for a machine without a sandbox and without build tools.

use tokio::sync::OnceCell;

use super::{DebianUse, Engine, EngineConfig, RebuildError};
use crate::environment::Surroundings;
use crate::sandbox::{self, CgroupUse};

impl Engine {
    /// Makes an engine for [accounts](Self::account) alone. Of this machine's programs it needs only git.
    pub fn for_accounts(config: EngineConfig) -> Result<Self, RebuildError> {
        // An account starts no sandbox, so bubblewrap is not looked for.
        let sandbox = sandbox::Config { bwrap: Some("bwrap".into()), cgroups: CgroupUse::Never, ..config.sandbox };
        let engine = Self::new(EngineConfig { sandbox, debian: DebianUse::Off, ..config })?;
        Ok(Self { host: OnceCell::new_with(Some(Surroundings::without_tools())), ..engine })
    }
}
