//! Fetches the submodules of a commit. Their repositories are located with the same mirror rules as the release's own repository.

use quorate_proto::result::SOURCE_EVIDENCE_CHARS_MAX;
use quorate_registries::cache::Cache;

use super::{GitAccess, PublishedMember, lacks};
use crate::git::address::repository;
use crate::repository::Repository;
use crate::source::{Candidate, Lack, Material, ResolveError, Submodule};

/// Maximum number of submodules to fetch for one release, including nested submodules.
const SUBMODULES_MAX: usize = 32;
/// Maximum nesting depth of submodules.
const LEVELS_MAX: usize = 3;

/// A submodule that has not been fetched yet.
struct Open {
    path: String,
    commit: String,
    /// The submodule's URL from `.gitmodules`, which may be relative to `around`.
    url: Option<String>,
    /// The URL of the parent repository.
    around: String,
    level: usize,
}

impl GitAccess {
    /// Fetches the submodules of the commit in `candidate`, and adds them to it. Those that no mirror or git host provides remain in
    /// [`Candidate::lacks`].
    ///
    /// The caller must not hold the lock of any cached clone. This function locks other clones, so two processes could deadlock.
    pub(super) async fn add_submodules(
        &self,
        candidate: &mut Candidate,
        members: &[PublishedMember],
        cache: &Cache,
    ) -> Result<(), ResolveError> {
        let Material::Commit { repository, commit, submodules } = &mut candidate.material else { return Ok(()) };
        let mut open = named(repository, commit, &candidate.source.uri, "", 0).await?;
        while let Some(Open { path, commit, url, around, level }) = open.pop() {
            let address = url.and_then(|url| address(&url, &around)).filter(|_| submodules.len() < SUBMODULES_MAX);
            let Some(address) = address else { continue };
            let Some(repository) = self.with_commit(&address, &commit, cache).await? else { continue };
            candidate.lacks.retain(|lack| *lack != Lack::Submodule(path.clone()));
            candidate.lacks.extend(lacks::of(&repository, &commit, members).await?.into_iter().map(|lack| lack.below(&path)));
            if level < LEVELS_MAX {
                open.extend(named(&repository, &commit, &address, &path, level + 1).await?);
            }
            let evidence = candidate.source.evidence.take().map_or_default(|text| text + "; ");
            let evidence = format!("{evidence}submodule {path} is from {address}");
            candidate.source.evidence = Some(evidence.chars().take(SOURCE_EVIDENCE_CHARS_MAX).collect());
            submodules.push(Submodule { path, repository, commit });
        }
        Ok(())
    }
}

async fn named(repository: &Repository, commit: &str, address: &str, path: &str, level: usize) -> Result<Vec<Open>, ResolveError> {
    let listed = repository.submodules(commit).await?;
    let below = |inner: &str| if path.is_empty() { inner.to_owned() } else { format!("{path}/{inner}") };
    let open =
        listed.into_iter().map(|one| Open { path: below(&one.path), commit: one.commit, url: one.url, around: address.to_owned(), level });
    Ok(open.collect())
}

/// Resolves a submodule's `url` against `around`, the URL of the parent repository.
///
/// Returns `None` unless the result is on a known git host, because the source's author controls the URL and could point it at this
/// machine's internal network.
fn address(url: &str, around: &str) -> Option<String> {
    if url.starts_with("./") || url.starts_with("../") {
        return repository(url::Url::parse(&format!("{around}/")).ok()?.join(url).ok()?.as_str());
    }
    // Handle the scp-like syntax for SSH: `git@forge.example:owner/name.git`.
    let short = url.split_once(':').filter(|(host, path)| !host.contains('/') && !path.starts_with("//"));
    match short {
        Some((host, path)) => repository(&format!("https://{}/{path}", host.rsplit('@').next()?)),
        None => repository(url),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_submodule_may_have_a_relative_address_or_one_for_ssh() {
        let part = Some("https://github.com/owner/part".to_owned());
        for url in [
            "../part.git",
            "../../owner/part",
            "https://github.com/owner/part",
            "git@github.com:owner/part.git",
            "ssh://git@github.com/owner/part.git",
            "git://github.com/owner/part",
        ] {
            assert_eq!(address(url, "https://github.com/owner/demo"), part, "{url}");
        }
        for url in ["https://127.0.0.1/owner/part", "git@intranet.example:owner/part", "/srv/part", "file:///srv/part", "../../../.."] {
            assert_eq!(address(url, "https://github.com/owner/demo"), None, "{url}");
        }
    }
}
