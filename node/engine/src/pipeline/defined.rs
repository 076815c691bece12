//! Rebuilds with a reviewed definition. Infers the settings first, so that the result can say what the definition changed, and
//! whether the node still infers the same as at the review.

use std::mem;

use quorate_inspect::definition::{Definition, Drift, Field, Override, Settings};
use quorate_inspect::release::Release;
use quorate_proto::result::Assist;

use super::record::Record;
use super::route::Routed;
use super::{Engine, Found, Job, RebuildError, now};
use crate::ecosystem::Ecosystem;

/// The name of an assist that reports an override.
const DEFINITION: &str = "definition";
/// The name of an assist that reports an override which no longer fits.
const DRIFT: &str = "definition-drift";

impl Engine {
    pub(super) async fn infer_as<E: Routed>(&self, ecosystem: &E, job: &Job) -> Result<Settings, RebuildError> {
        let record = Record::begin(now(), E::BUILD_TYPE, self.host().await?);
        match self.look_up(ecosystem, job, &record).await? {
            Found::Release(release, None) => self.inferred(ecosystem, &release).await,
            Found::Release(..) | Found::Ended(_) => Ok(Settings::new()),
        }
    }

    /// Gives a release the settings of its definition. Returns it with the assists that say so.
    pub(super) async fn defined<E: Ecosystem>(
        &self,
        definition: &Definition,
        ecosystem: &E,
        mut release: Release<E::Facts>,
        record: &mut Record,
    ) -> Result<(Release<E::Facts>, Vec<Assist>), RebuildError> {
        // What somebody ordered has priority, and is no drift.
        let (ordered, way) = (mem::take(&mut release.settings), mem::take(&mut release.way));
        let inferred = self.inferred(ecosystem, &release).await?;
        record.lap("infer");
        let is_free = |field: &Field| !(ordered.contains_key(field) || way.newest_tools && matches!(field, Field::Tool(_)));
        let used: Vec<_> = definition.overrides.iter().filter(|change| is_free(&change.field)).collect();
        let defined = used.iter().map(|change| (change.field.clone(), change.to.clone()));
        let release = Release { settings: defined.chain(ordered).collect(), way, ..release };
        let said = used.into_iter().map(|change| override_assist(change, definition));
        let drifted = definition.drift(&inferred).into_iter().map(drift_assist);
        Ok((release, said.chain(drifted).collect()))
    }

    /// Makes the first plan that the node would build, and returns it in the fields of a definition.
    async fn inferred<E: Ecosystem>(&self, ecosystem: &E, release: &Release<E::Facts>) -> Result<Settings, RebuildError> {
        let mut settings = Settings::new();
        for tier in E::FALLBACK_ORDER {
            let candidates = ecosystem.candidates(*tier, release).await.unwrap_or_default();
            let Some(candidate) = candidates.first() else { continue };
            let source = &candidate.source;
            let known = [(Field::Repository, Some(source.uri.clone())), (Field::Commit, source.commit.clone())];
            settings.extend(known.into_iter().filter_map(|(field, value)| Some((field, value?))));
            let build_dir = self.build_dir()?;
            let Ok(laid_out) = super::fallback::lay_out(candidate, ecosystem, release, &build_dir).await else { break };
            settings.insert(Field::Directory, laid_out.folder.to_string_lossy().into_owned());
            let Some(attempt) = ecosystem.next_attempt(&[], release, candidate) else { break };
            if let Ok(plan) = ecosystem.plan(release, candidate, &laid_out, &attempt).await {
                settings.extend(ecosystem.describe(&plan).settings);
            }
            break;
        }
        Ok(settings)
    }
}

fn override_assist(change: &Override, definition: &Definition) -> Assist {
    let before = change.instead_of.as_deref().unwrap_or("nothing");
    Assist {
        name: DEFINITION.to_owned(),
        value: format!("{} = {} instead of {before}", change.field, change.to),
        reason: format!("{} ({})", definition.reason, definition.digest),
    }
}

fn drift_assist(drift: Drift) -> Assist {
    let word = |value: Option<String>| value.unwrap_or_else(|| "nothing".to_owned());
    Assist {
        name: DRIFT.to_owned(),
        value: format!("{}: {}", drift.field, word(drift.found)),
        reason: format!("inference found {} when the definition was reviewed", word(drift.reviewed)),
    }
}
