//! Asks this machine's registries when packages were published, for `--min-age`.

use std::collections::BTreeSet;

use anyhow::anyhow;
use quorate_lockfile::Entry;
use quorate_lockfile::project::Item;
use quorate_proto::{PackageType, Purl, Timestamp};
use quorate_registries::cache::Currency;
use quorate_registries::{Http, RegistryError, cargo, npm};
use quorate_report::text::count;
use quorate_report::{Outcome, Reason};
use quorate_scan::collect::verdicts::Verdicts;
use tokio::sync::OnceCell;

use super::index::Index;
use crate::output::progress::try_map;

/// Each is looked for when a package needs it, and only once.
struct Registries {
    http: Http,
    pypi: OnceCell<Result<Index, String>>,
    npm: OnceCell<Result<npm::registry::Registry, String>>,
    cargo: OnceCell<Result<cargo::index::Registry, String>>,
}

/// Adds the times that decide about a package and are missing. If a registry fails, the time stays missing, and a note says why.
pub(super) async fn completed(items: &[Item], found: Vec<Verdicts>, notes: &mut Vec<String>) -> anyhow::Result<Vec<Verdicts>> {
    let registries = Registries { http: Http::new()?, pypi: OnceCell::new(), npm: OnceCell::new(), cargo: OnceCell::new() };
    let asked = try_map(items.iter().zip(&found), async |(Item { entry, .. }, Verdicts { result, published, .. })| {
        let is_public = entry.other_index().or(entry.other_host()).is_none() && Reason::outside(entry).is_none();
        let is_wanted = |purl: &&Purl| is_public && published.is_none() && purl.qualifier("repository_url").is_none();
        Ok(match entry.purl.as_ref().filter(is_wanted).filter(|_| result.outcome() == Outcome::NotEnoughEvidence) {
            Some(release) => registries.published(entry, release).await,
            None => Ok(*published),
        })
    });
    let asked = asked.await?;
    let failures: Vec<_> = asked.iter().filter_map(|time| time.as_ref().err()).collect();
    notes.extend(failures.first().map(|first| format!("no registry said how old {} are: {first:#}", count(failures.len(), "package"))));
    Ok(found.into_iter().zip(asked).map(|(checked, time)| Verdicts { published: time.unwrap_or_default(), ..checked }).collect())
}

impl Registries {
    /// The time of the newest file that may be installed.
    async fn published(&self, entry: &Entry, release: &Purl) -> anyhow::Result<Option<Timestamp>> {
        let (version, pinned) = (release.version().unwrap_or_default(), entry.sha256());
        let time = match release.kind() {
            Some(PackageType::Pypi) => {
                let index = opened(&self.pypi, Index::open(None)).await?;
                let mut files = index.files(entry).await?;
                files.retain(|file| pinned.is_empty() || file.sha256.is_some_and(|digest| pinned.contains(&digest)));
                let listed: BTreeSet<_> = files.iter().filter_map(|file| file.sha256).collect();
                let times: Option<Vec<_>> = files.iter().map(|file| file.uploaded_at).collect();
                Ok(times.filter(|_| pinned.is_subset(&listed)).and_then(|times| times.into_iter().max()))
            }
            Some(PackageType::Npm) => {
                let open = async { Ok(npm::registry::Registry::new(self.http.clone(), npm::default_registry(None).await?)) };
                let listed = opened(&self.npm, open).await?.packument(&npm::PackageName::of(release)?, Currency::Now).await;
                listed.map(|listed| listed.times.get(version).copied())
            }
            Some(PackageType::Cargo) => {
                let open = async { Ok(cargo::index::Registry::new(self.http.clone(), cargo::default_index(None).await?)) };
                let lines = opened(&self.cargo, open).await?.lines(&release.name().parse()?, Currency::Now).await;
                let is_meant =
                    |line: &cargo::index::Line| line.version.to_string() == version && pinned.iter().all(|it| *it == line.checksum);
                lines.map(|lines| lines.into_iter().find(is_meant)?.published_at)
            }
            Some(PackageType::Deb | PackageType::Golang | PackageType::Maven) | None => Ok(None),
        };
        match time {
            Err(RegistryError::NotFound { .. }) => Ok(None),
            time => Ok(time?),
        }
    }
}

async fn opened<T>(cell: &OnceCell<Result<T, String>>, open: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<&T> {
    cell.get_or_init(async || open.await.map_err(|error| format!("{error:#}"))).await.as_ref().map_err(|reason| anyhow!("{reason}"))
}
