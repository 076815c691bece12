//! Finds releases that name another owner's repository, because an attacker may have uploaded those that look like the package's first.

use quorate_registries::private::is_own;

use super::{Listing, ReleaseHistory, owner};
use crate::comparison::locate::Located;
use crate::definition::Field;
use crate::error::InspectError;

impl ReleaseHistory {
    /// Returns whether the `other` release names a repository, and the one that was `located` is neither of its owner nor its new home.
    pub(crate) async fn has_left_repository_of(&self, other: &Listing, located: &Located) -> Result<bool, InspectError> {
        let Some(other) = self.download(other).await? else { return Ok(false) };
        let named = other.registry.repositories();
        let Some(first) = named.first() else { return Ok(false) };
        let Some(own) = located.candidates.first().map(|own| &own.source.uri) else { return Ok(self.named().is_empty()) };
        if named.iter().any(|old| owner(old).eq_ignore_ascii_case(owner(own))) {
            return Ok(false);
        }
        Ok(!self.redirects(own, first).await? && !self.shows_move(first, own, located).await?)
    }

    /// Returns a release from another owner's repository than `own`, if no upload time shows which of the two came first.
    pub(crate) async fn rival(&self, own: &str, located: &Located) -> Result<Option<&Listing>, InspectError> {
        let release = &self.artifact.release;
        let is_chosen = release.settings.contains_key(&Field::Repository) || self.context.definitions.moves.accept(&release.package, own);
        if self.at().is_some() || is_chosen {
            return Ok(None);
        }
        for other in self.possible_rivals(own) {
            if self.has_left_repository_of(other, located).await? {
                return Ok(Some(other));
            }
        }
        Ok(None)
    }

    /// A pinned or remembered release is known to have come first. Otherwise, any release may be the only honest one.
    fn possible_rivals(&self, own: &str) -> Vec<&Listing> {
        let others = &self.releases.others;
        if let Some(pinned) = self.pinned() {
            vec![pinned]
        } else if !is_own(&self.artifact.release.package) {
            // Downloading every release of every public package would take too long.
            others.iter().rfind(|other| other.order.is_lt()).into_iter().chain(others.get(others.len() / 2)).collect()
        } else if self.remembered_repository.as_ref().is_some_and(|known| known.eq_ignore_ascii_case(own)) {
            Vec::new()
        } else {
            others.iter().collect()
        }
    }
}
