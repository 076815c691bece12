//! Looks up a module in Go's checksum database, which is a transparency log.
//!
//! Verifies that the log includes the module's entry, and that the log is consistent with the last tree head that this node saw.

use quorate_proto::module_sum::SumEntry;
use quorate_proto::{Digest, ModuleSum};
use quorate_registries::RegistryError;
use quorate_registries::address::{self, below, with_slash};
use quorate_registries::cache::memory::MemoryFolder;
use quorate_registries::go::escaped;
use quorate_tlog::merkle::{TreeView, consistency_tiles, inclusion_tiles};
use quorate_tlog::tile::{MemoryTiles, TilePath};
use quorate_tlog::{SignedNote, TreeHead, VerifierKey, leaf_hash};
use url::Url;

use super::module::Module;
use super::{Facts, ModuleProxy, PAGE_BYTES_MAX};
use crate::error::describe;
use crate::git::Direct;
use crate::services::Services;

/// The public key of Go's default checksum database, in Go's `NAME+ID+KEY` format but without `NAME`. The ID is a hash of the name and the
/// key, so parsing fails if any other database's name is put in front.
const DEFAULT_KEY: &str = "+033de0ae+Ac4zctda0e5eza+HJyk9SxEdh+s3Ux18htTTAD8OuAn8";
const ANY: &str = "*/*";

/// The result of looking up a module in the checksum database.
pub(crate) enum Recorded {
    /// The database has this checksum for the module, in the given verified entry.
    Sum(ModuleSum, SumEntry),
    /// The database was not queried or has no entry. The text gives the reason.
    Nothing(&'static str),
}

struct Database<'c> {
    services: &'c Services,
    memory_folder: &'c MemoryFolder,
    base: Url,
    key: VerifierKey,
}

impl ModuleProxy {
    /// Looks up a module in the checksum database that Go's settings select.
    ///
    /// A response that fails verification is returned as an error, because it is no evidence for or against the module.
    pub(crate) async fn recorded(&self, Facts { listing, .. }: &Facts, memory_folder: &MemoryFolder) -> Result<Recorded, RegistryError> {
        let settings = self.settings().await;
        if !settings.uses_database(&listing.module.path) {
            return Ok(Recorded::Nothing("Go's settings exclude the checksum database"));
        }
        let setting = if settings.database.is_empty() { self.default_of("GOSUMDB").await } else { Some(settings.database.clone()) };
        let (setting, services) = (setting.unwrap_or_default(), &self.services);
        let (key, own) = setting.split_once(' ').map_or((&*setting, None), |(key, address)| (key, address::parse(address, "GOSUMDB").ok()));
        let Ok(key) = key.parse().or_else(|_| format!("{key}{DEFAULT_KEY}").parse::<VerifierKey>()) else {
            return Ok(Recorded::Nothing("GOSUMDB names no checksum database with a key"));
        };
        let relayed = below(&listing.proxy, &format!("sumdb/{}/", key.name()));
        let direct = format!("https://{}/", key.name()).parse().ok().filter(|_| services.git.direct == Direct::Clone);
        let base = match (own, relayed) {
            (Some(own), _) => Some(with_slash(own)),
            (None, Some(relayed)) if get(services, &relayed, "supported").await?.is_some() => Some(relayed),
            (None, _) => direct,
        };
        let Some(base) = base else { return Ok(Recorded::Nothing("the proxy does not relay the checksum database")) };
        Database { services, memory_folder, base, key }.look_up(&listing.module).await
    }
}

impl Database<'_> {
    async fn look_up(&self, Module { path, version }: &Module) -> Result<Recorded, RegistryError> {
        let page = escaped(&format!("lookup/{path}@{version}"));
        let Some(answer) = get(self.services, &self.base, &page).await? else {
            return Ok(Recorded::Nothing("the checksum database has no entry for it"));
        };
        let answer = String::from_utf8_lossy(&answer);
        let parts = answer.split_once('\n').and_then(|(index, rest)| {
            let (record, note) = rest.split_at(rest.find("\n\n")? + 1);
            let sum = record.lines().find_map(|line| line.strip_prefix(&format!("{path} {version} "))?.parse().ok())?;
            Some((index.parse().ok()?, record, sum, &note[1..], self.head(&note[1..])?))
        });
        let Some((index, record, sum, note, head)) = parts else {
            return Err(self.invalid(&[page], "it is no entry of this module with a valid signature").await);
        };
        let head = self.advance(head, note, &page).await?;
        let (tiles, mut pages) = self.tiles(inclusion_tiles(index, head.size)).await?;
        if !TreeView::new(head, &tiles).and_then(|tree| tree.inclusion(index)).is_ok_and(|(leaf, _)| leaf == leaf_hash(record.as_bytes())) {
            pages.insert(0, page);
            return Err(self.invalid(&pages, "the signed tree does not have the entry").await);
        }
        let root = Digest::from_bytes(*head.root.as_bytes());
        Ok(Recorded::Sum(sum, SumEntry { database: self.key.name().to_string(), index, tree_size: head.size, root }))
    }

    /// Checks that `head` is consistent with the largest tree head seen so far, and stores and returns the larger of the two.
    ///
    /// Fails unless the smaller tree is a prefix of the larger one. `note` is the signed form of `head`, and `page` is the path of the
    /// response that contained it.
    async fn advance(&self, head: TreeHead, note: &str, page: &str) -> Result<TreeHead, RegistryError> {
        let name = format!("sumdb-{}", Digest::of(self.key.public()).to_hex());
        let disk = |source| RegistryError::Disk { url: Box::new(self.base.clone()), source };
        let known = self.memory_folder.read(&name).map_err(disk)?.and_then(|note| self.head(&String::from_utf8_lossy(&note)));
        if let Some(known) = known.filter(|known| *known != head) {
            let (old, new) = if known.size < head.size { (known, head) } else { (head, known) };
            let (tiles, mut pages) = self.tiles(consistency_tiles(old.size, new.size)).await?;
            let proof = TreeView::new(new, &tiles).and_then(|tree| tree.consistency(old.size));
            if !proof.as_ref().is_ok_and(|(proven, _)| *proven == old) {
                let two = || format!("the database has signed two histories, of {} and {} entries", old.size, new.size);
                pages.insert(0, page.to_owned());
                return Err(self.invalid(&pages, &proof.map_or_else(|error| describe(&error), |_| two())).await);
            }
        }
        if let Some(known) = known.filter(|known| known.size >= head.size) {
            return Ok(known);
        }
        self.memory_folder.write(&name, note.as_bytes()).map_err(disk)?;
        Ok(head)
    }

    /// Parses a signed tree head and verifies the database's signature on it. Signatures by other keys are ignored.
    fn head(&self, note: &str) -> Option<TreeHead> {
        let note = SignedNote::parse(note.as_bytes()).ok()?.open(std::slice::from_ref(&self.key)).ok()?;
        let mut lines = note.text().strip_prefix("go.sum database tree\n")?.lines();
        Some(TreeHead { size: lines.next()?.parse().ok()?, root: lines.next()?.parse().ok()? })
    }

    /// Fetches the `wanted` Merkle tree tiles, and returns them with the URL paths that were requested.
    ///
    /// If a partial tile is missing, the full tile is fetched instead, because the server deletes a partial tile once the full one exists.
    async fn tiles(&self, wanted: impl IntoIterator<Item = TilePath>) -> Result<(MemoryTiles, Vec<String>), RegistryError> {
        let (mut tiles, mut pages) = (MemoryTiles::default(), Vec::new());
        for path in wanted {
            let own = path.path().replacen("tile/", "tile/8/", 1);
            for page in [own.as_str()].into_iter().chain(own.split_once(".p/").map(|(full, _)| full)) {
                pages.push(page.to_owned());
                if let Some(tile) = get(self.services, &self.base, page).await? {
                    tiles.0.insert(path, tile);
                    break;
                }
            }
        }
        Ok((tiles, pages))
    }

    /// Removes all `pages` from the HTTP cache, so that the invalid responses are not reused. Returns an error that names the first page.
    async fn invalid(&self, pages: &[String], reason: &str) -> RegistryError {
        let urls: Vec<_> = pages.iter().filter_map(|page| below(&self.base, page)).collect();
        for url in &urls {
            self.services.http.forget(url, ANY).await;
        }
        RegistryError::Unreadable { url: Box::new(urls.first().unwrap_or(&self.base).clone()), reason: reason.to_owned() }
    }
}

async fn get(services: &Services, base: &Url, page: &str) -> Result<Option<Vec<u8>>, RegistryError> {
    let Some(url) = below(base, page) else { return Ok(None) };
    match services.http.lasting(&url, PAGE_BYTES_MAX).await {
        Err(RegistryError::NotFound { .. }) => Ok(None),
        body => Ok(Some(body?.to_vec())),
    }
}
