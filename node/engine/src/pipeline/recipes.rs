//! Finds the recipe that a person has written for a release, and prints recipes. See `docs/reference/recipes.md`.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use quorate_inspect::definition::{Definitions, RecipeDefinition};
use quorate_inspect::git::repository::Repository;
use quorate_inspect::source::{Candidate, ResolveError};
use quorate_proto::result::Assist;
use quorate_proto::{PackageType, Purl};
use quorate_rules::git::EntryKind;
use serde::Deserialize as _;
use serde_json::Value;

use super::{Engine, RebuildError};
use crate::ecosystem::{COMMITTED_RECIPE, LOCAL_RECIPE, UNUSED_RECIPE, assist};
use crate::finding::Finding;
use crate::recipe::{Recipe, WrittenRecipe};

/// The name of the assist for an override or a recipe of a build definition.
pub(super) const DEFINITION: &str = "definition";

/// A written recipe, with the assist that says who has supplied it.
#[derive(Debug)]
pub(super) struct Supplied {
    pub(super) recipe: WrittenRecipe,
    pub(super) assist: Assist,
}

/// The recipes that the operator of this engine has supplied.
#[derive(Debug)]
pub(super) struct OwnRecipes {
    /// The recipe for every job.
    local: Option<Arc<Supplied>>,
    defined: Vec<(RecipeDefinition, Arc<Supplied>)>,
}

/// A recipe file of a commit.
#[derive(Debug)]
pub(super) struct CommittedFile {
    pub(super) path: PathBuf,
    /// Whether it is in a directory above the package, and so may be meant for another package.
    pub(super) is_inherited: bool,
    /// The recipe, or why it is not valid.
    pub(super) supplied: Result<Arc<Supplied>, String>,
}

impl OwnRecipes {
    /// Parses the recipes of the definitions.
    pub(super) fn of(definitions: &Definitions) -> Result<Self, RebuildError> {
        let parse = |definition: &RecipeDefinition| {
            let recipe = WrittenRecipe::of_definition(definition)
                .map_err(|error| RebuildError::Lacking(format!("cannot use the definition {}: {error}", definition.path.display())))?;
            let said = assist(DEFINITION, "the operator's recipe", &format!("{} ({})", definition.reason, definition.digest));
            Ok((definition.clone(), Arc::new(Supplied { recipe, assist: said })))
        };
        Ok(Self { local: None, defined: definitions.recipes().iter().map(parse).collect::<Result<_, RebuildError>>()? })
    }

    pub(super) fn find(&self, release: &Purl) -> Option<&Arc<Supplied>> {
        self.local.as_ref().or_else(|| self.defined.iter().find(|(definition, _)| definition.covers(release)).map(|(_, recipe)| recipe))
    }
}

impl CommittedFile {
    /// Reads the recipe that the maintainers have committed for a package.
    pub(super) async fn of(candidate: &Candidate, package: &Purl) -> Result<Option<Self>, ResolveError> {
        let Some((head, kind)) = candidate.head().zip(package.kind()) else { return Ok(None) };
        Self::find(&head.repository, &head.commit, &candidate.directory.clone().unwrap_or_default(), kind).await
    }

    /// Reads the recipe in the package's `folder`, or in the nearest directory above it that has one.
    pub(super) async fn find(
        repository: &Repository,
        commit: &str,
        folder: &Path,
        kind: PackageType,
    ) -> Result<Option<Self>, ResolveError> {
        let entries = repository.entries(commit).await?;
        let found = folder.ancestors().map(|folder| folder.join(WrittenRecipe::committed_path(kind))).find_map(|path| {
            let entry = entries.iter().find(|entry| Path::new(&entry.path) == path)?;
            matches!(entry.kind, EntryKind::File | EntryKind::Executable).then_some((path, &entry.id))
        });
        let Some((path, id)) = found else { return Ok(None) };
        let bytes = repository.objects(&[id], 16 * WrittenRecipe::BYTES_MAX).await?.pop().flatten();
        let bytes = bytes.ok_or_else(|| format!("a recipe may have at most {} bytes", WrittenRecipe::BYTES_MAX));
        let recipe = bytes.and_then(|bytes| WrittenRecipe::parse(&bytes).map_err(|error| error.to_string()));
        let said = assist(COMMITTED_RECIPE, &path.to_string_lossy(), "the maintainers have committed this recipe");
        let supplied = recipe.map(|recipe| Arc::new(Supplied { recipe, assist: said }));
        Ok(Some(Self { is_inherited: path != folder.join(WrittenRecipe::committed_path(kind)), path, supplied }))
    }

    /// Returns whether both files are valid and have the same recipe.
    pub(super) fn is_same(&self, other: &Self) -> bool {
        matches!((&self.supplied, &other.supplied), (Ok(own), Ok(other)) if own.recipe.is_same(&other.recipe))
    }

    /// Returns the assist of a result for which this recipe was not followed.
    pub(super) fn unused(&self, reason: &str) -> Assist {
        assist(UNUSED_RECIPE, &self.path.to_string_lossy(), reason)
    }
}

/// Prints the recipe of a finding's closest attempt. Returns `None` if nothing was planned.
pub fn recipe_of(finding: &Finding) -> Option<String> {
    let of_built = finding.provenance.as_ref().and_then(|found| found.predicate.build_definition.internal_parameters.get("recipe"));
    printed(of_built.or_else(|| finding.attempts.iter().find_map(|attempt| attempt.get("recipe")))?)
}

pub(super) fn printed(recipe: &Value) -> Option<String> {
    Recipe::deserialize(recipe).ok().map(|recipe| recipe.to_toml())
}

impl Engine {
    /// Builds every package by this recipe, whatever its repository or a definition says. `name` stands for it in results.
    #[must_use]
    pub fn with_recipe(mut self, recipe: WrittenRecipe, name: &str) -> Self {
        let said = assist(LOCAL_RECIPE, name, &format!("the operator has supplied this recipe ({})", recipe.digest()));
        self.recipes.local = Some(Arc::new(Supplied { recipe, assist: said }));
        self
    }

    /// Refuses a job that would ignore the recipe of [`Self::with_recipe`].
    pub(super) fn check_local_recipe(&self, package: &Purl) -> Result<(), RebuildError> {
        if self.recipes.local.is_some() { require_recipes(package) } else { Ok(()) }
    }
}

pub(super) fn require_recipes(package: &Purl) -> Result<(), RebuildError> {
    RecipeDefinition::check_type(package).map_err(RebuildError::Lacking)
}
