//! Finds releases that name another owner's repository, because an attacker may have uploaded those that look like the package's first.

use quorate_registries::private::is_own;

use super::{Listing, ReleaseHistory, owner};
use crate::comparison::locate::Located;
use crate::definition::Field;
use crate::error::InspectError;

/// A release from another owner's repository.
pub(crate) struct Rival<'a> {
    pub(crate) version: &'a str,
    /// Whether the project had pinned it.
    pub(crate) is_pinned: bool,
}

impl ReleaseHistory {
    /// Returns whether the repository that was `located` has another owner than that of the `other` release, and is not its new home.
    ///
    /// Returns `None` if the other release names no repository, or is no longer served.
    pub(crate) async fn has_left_repository_of(&self, other: &Listing, located: &Located) -> Result<Option<bool>, InspectError> {
        let Some(other) = self.download(other).await? else { return Ok(None) };
        let named = other.registry.repositories();
        let Some(first) = named.first() else { return Ok(None) };
        let Some(own) = located.candidates.first().map(|own| &own.source.uri) else { return Ok(Some(self.named().is_empty())) };
        let is_same_project = named.iter().any(|old| owner(old).eq_ignore_ascii_case(owner(own)))
            || self.upstream(own).await?.is_some_and(|upstream| self.redirects(&upstream, own, first))
            || self.shows_move(first, own, located).await?;
        Ok(Some(!is_same_project))
    }

    /// Returns a release from another owner's repository than `own`, if no upload time shows which of the two came first.
    pub(crate) async fn rival(&self, own: &str, located: &Located) -> Result<Option<Rival<'_>>, InspectError> {
        let release = &self.artifact.release;
        let is_chosen = release.settings.contains_key(&Field::Repository) || self.context.definitions.moves.accept(&release.package, own);
        if self.at().is_some() || is_chosen {
            return Ok(None);
        }
        // The pinned release is known to have come first, so it decides alone if it names a repository.
        if let Some(pinned) = self.pinned()
            && let Some(has_left) = self.has_left_repository_of(pinned, located).await?
        {
            return Ok(has_left.then_some(Rival { version: &pinned.version, is_pinned: true }));
        }
        for other in self.possible_rivals(own) {
            if self.has_left_repository_of(other, located).await? == Some(true) {
                return Ok(Some(Rival { version: &other.version, is_pinned: false }));
            }
        }
        Ok(None)
    }

    /// A remembered release is known to have come first. Otherwise, any release may be the only honest one.
    fn possible_rivals(&self, own: &str) -> Vec<&Listing> {
        let others = &self.releases.others;
        if !is_own(&self.artifact.release.package) {
            // Downloading every release of every public package would take too long.
            others.iter().rfind(|other| other.order.is_lt()).into_iter().chain(others.get(others.len() / 2)).collect()
        } else if self.remembered_repository.as_ref().is_some_and(|known| known.eq_ignore_ascii_case(own)) {
            Vec::new()
        } else {
            others.iter().collect()
        }
    }
}
