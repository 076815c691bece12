//! Chooses between Maven and `javac` alone. Pure.

use std::fmt;

use super::plan::{self, MavenRun, Project};
use super::{Facts, javac};
use crate::ecosystem::Tried;

/// One way to build a file of a Maven repository.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Attempt {
    /// Runs Maven.
    Maven(MavenRun),
    /// Compiles with the `javac` of this major version.
    Javac(u16),
}

impl fmt::Display for Attempt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Maven(run) => run.fmt(f),
            Self::Javac(jdk) => write!(f, "javac={jdk}"),
        }
    }
}

/// Returns the next run of Maven, unless `javac` has taken over.
pub(super) fn by_maven(tried: &[Tried<Attempt>], facts: &Facts) -> Option<Attempt> {
    let run = |one: &Tried<Attempt>| match one.attempt {
        Attempt::Maven(attempt) => Some(Tried { attempt, outcome: one.outcome.clone(), cause: one.cause, is_toolless: one.is_toolless }),
        Attempt::Javac(_) => None,
    };
    plan::next_attempt(&tried.iter().map(run).collect::<Option<Vec<_>>>()?, facts).map(Attempt::Maven)
}

/// Returns the next compilation, if the project has no POM or if Maven has made no file.
pub(super) fn by_javac(tried: &[Tried<Attempt>], facts: &Facts, project: &Project) -> Option<Attempt> {
    let has_made_file = |one: &Tried<Attempt>| matches!(one.attempt, Attempt::Maven(_)) && one.outcome.rebuilt().is_some();
    if project.has_pom() && (by_maven(tried, facts).is_some() || tried.iter().any(has_made_file)) {
        return None;
    }
    let compiled = tried.iter().filter_map(|one| if let Attempt::Javac(jdk) = one.attempt { Some((jdk, &one.outcome)) } else { None });
    let stated = facts.published.jdk.as_deref().and_then(|version| version.split('.').next()?.parse().ok());
    javac::next_jdk(project.library.as_ref()?, stated, &compiled.collect::<Vec<_>>()).map(Attempt::Javac)
}
