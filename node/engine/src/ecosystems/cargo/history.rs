//! Lists the other releases of a crate. Yanked ones count: whoever can publish can also yank.

use std::sync::Arc;

use super::account::CargoPacker;
use super::release::{self, Facts};
use super::{Crates, Listing, resolve};
use crate::account::history::{History, Other};
use crate::account::inventory::{Field, Packer};
use crate::ecosystem::{Accounted, JUST_LISTED, ListError, Listed, NameAge};
use crate::release::Release;
use crate::resolve::ResolveError;
use crate::resolve::git::Wanted;

impl Accounted for Crates {
    const PACKER: &'static dyn Packer = &CargoPacker;
    const STAMPS_VERSION: bool = false;

    fn repositories(facts: &Facts) -> &[String] {
        &facts.published.repositories
    }

    async fn history(&self, release: &Release<Facts>) -> Result<History<Listed<Listing>>, ListError> {
        let (registry, own) = (Arc::new(self.registry(&release.package).await?), &release.facts.version);
        let mut lines = self.lines(&registry, &release.package, JUST_LISTED).await?;
        lines.retain(|line| line.version != *own);
        lines.sort_by(|a, b| a.version.cmp(&b.version));
        let mut others = Vec::new();
        for line in lines {
            let Some(file) = line.file_name() else { continue };
            let view = release::registry_view(&line, registry.address(&line).await?.to_string(), release.registry.observed_at);
            others.push(Other {
                version: line.version.to_string(),
                order: line.version.cmp(own),
                is_prerelease: !line.version.pre.is_empty(),
                published_at: view.published_at,
                file: Listed { file, view, refusal: None, listing: Listing { line, newest: None, registry: Arc::clone(&registry) } },
            });
        }
        Ok(History { others, is_prerelease: !own.pre.is_empty(), has_deleted: false })
    }

    async fn age_of(&self, release: &Release<Facts>, dependency: &Field) -> Result<NameAge, ListError> {
        let Ok(name) = dependency.name.parse() else { return Ok(NameAge::Unlisted) };
        let lines = self.registry(&release.package).await?.lines(&name, JUST_LISTED).await?;
        Ok(NameAge::of(lines.iter().map(|line| line.published_at)))
    }

    async fn wanted<'a>(&self, release: &'a Release<Facts>) -> Result<Wanted<'a>, ResolveError> {
        Ok(resolve::wanted(release).await)
    }

    async fn wanted_without_members<'a>(&self, release: &'a Release<Facts>) -> Result<Wanted<'a>, ResolveError> {
        Ok(resolve::without_members(release))
    }
}
