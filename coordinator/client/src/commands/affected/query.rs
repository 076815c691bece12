//! Turns criteria into queries for the coordinator's index, in the spellings that it knows.
//!
//! An index answers a misspelt name with an empty list, which looks as if nothing were affected. So each name is looked up
//! first, and an unknown one is an error.

use futures::StreamExt as _;
use quorate_proto::version::{UnorderedError, VersionOrder, Versions, list_order};
use quorate_proto::{Digest, NodeId};
use quorate_report::text::plain;
use quorate_verify::release::{Releases, ReleasesError, unqualified};
use quorate_verify::server::{KnownAnswer, KnownKind, QUESTIONS_AT_ONCE, Server, ServerError};

use crate::input::criteria::{Criteria, ToolQuery};

/// Versions that are asked for one by one. Of more, all versions are asked for at once.
const VERSIONS_ASKED_MAX: usize = 40;

/// Known versions that an error lists.
const VERSIONS_SHOWN_MAX: usize = 8;

/// The parameters of one query.
type Query = Vec<(&'static str, String)>;

/// Queries that together find everything that may match.
#[derive(Debug, Default)]
pub(super) struct Queries {
    pub(super) list: Vec<Query>,
    /// Whether there may be versions that were not asked for.
    pub(super) truncated: bool,
    /// Whether some of several names are unknown, or a known version cannot be ordered.
    pub(super) unknown: bool,
    /// Names of which no known version is in the range asked for, with the known ones.
    pub(super) notes: Vec<String>,
    /// A name that an old coordinator could not look up. If it finds nothing, the name may be unknown.
    pub(super) unconfirmed: Option<String>,
}

/// A question about a name that the coordinator does not know.
#[derive(Debug, thiserror::Error)]
pub(crate) enum QueryError {
    #[error("the coordinator knows no {kind} `{name}`, so nobody can say whether anything is affected")]
    Name { kind: KnownKind, name: String, nearest: Vec<String> },
    #[error("the coordinator does not know version {version} of {kind} `{name}`, so nobody can say whether anything is affected")]
    Version { kind: KnownKind, name: String, version: String, known: Vec<String> },
    #[error("the coordinator knows nothing of what was asked for, so nobody can say whether anything is affected: {0}")]
    Nothing(String),
    #[error("the coordinator knows no result of node {0}")]
    Node(NodeId),
    #[error("the coordinator found nothing about `{0}`, and cannot say whether it knows this name: it is an older release")]
    Unconfirmed(String),
    #[error(transparent)]
    Releases(#[from] ReleasesError),
    #[error(transparent)]
    Server(#[from] ServerError),
}

impl QueryError {
    /// Whether the coordinator answered, but does not know what was asked for.
    pub(super) fn is_unknown(&self) -> bool {
        !matches!(self, Self::Releases(_) | Self::Server(_))
    }

    /// Advice for the user. The names come from the server.
    pub(crate) fn hint(&self) -> Option<String> {
        let listed = |names: &[String]| names.iter().map(|name| plain(name)).collect::<Vec<_>>().join(", ");
        match self {
            Self::Name { nearest, .. } if !nearest.is_empty() => Some(format!("similar names that it knows: {}", listed(nearest))),
            Self::Name { kind: KnownKind::Tool, .. } => {
                Some("`quorate verify --explain` shows the tools of a result as others spell them".to_owned())
            }
            Self::Version { known, .. } if !known.is_empty() => Some(format!("known versions: {}", listed(known))),
            _ => None,
        }
    }
}

/// Looks up the names in `criteria`, and builds the queries.
pub(super) async fn queries(server: &Server, criteria: &Criteria) -> Result<Queries, QueryError> {
    let mut queries = Queries { list: vec![criteria.to_query()], ..Queries::default() };
    if let Some(registry) = &criteria.registry {
        let name = registry.to_string();
        let known = server.known(KnownKind::Registry, &name).await?;
        if let Some(known) = known.filter(|known| !known.known) {
            return Err(QueryError::Name { kind: KnownKind::Registry, name, nearest: known.nearest });
        }
    }
    let tools = look_up(server, KnownKind::Tool, &criteria.tool, |tool| tool.name.clone()).await?;
    let tools = tools.into_iter().map(|(tool, known)| queries.tool(tool, known)).collect();
    queries.ask_any("tool", tools)?;
    let packages = look_up(server, KnownKind::Package, &criteria.purl, |releases| unqualified(&releases.package)).await?;
    // The index has an action under its tag, so one that is named by its commit is asked for by that commit.
    let is_at_commit = |releases: &Releases, known: &Option<KnownAnswer>| {
        releases.action_commit().is_some() && known.as_ref().is_none_or(|known| known.known)
    };
    let (commits, packages): (Vec<_>, Vec<_>) = packages.into_iter().partition(|(releases, known)| is_at_commit(releases, known));
    let commits = commits.iter().filter_map(|(releases, _)| releases.action_commit()).map(|commit| ("commit", commit.to_string()));
    let has_packages = !packages.is_empty();
    let packages = packages.into_iter().map(|(releases, known)| queries.package(releases, known)).collect();
    let files = criteria.files.iter().map(|digest| ("digest", digest)).chain(criteria.members.iter().map(|digest| ("difference", digest)));
    let files = files.map(|(name, digest)| (name, digest.to_string())).chain(commits);
    let files = files.flat_map(|(name, value)| queries.list.iter().map(move |query| with_only(query, name, value.clone())));
    let files: Vec<_> = files.collect();
    match queries.ask_any("purl", packages) {
        // The files are enough to ask about.
        Err(error) if error.is_unknown() && !files.is_empty() => (queries.list, queries.unknown) = (files, true),
        Ok(()) if !has_packages && !files.is_empty() => queries.list = files,
        asked => asked.map(|()| queries.list.extend(files))?,
    }
    if !criteria.with_part.is_empty() {
        let of = |query: &Query, digest: &Digest| {
            with_only(query, "digest", digest.to_string()).into_iter().filter(|it| it.0 != "difference").collect()
        };
        queries.list = queries.list.iter().flat_map(|query| criteria.with_part.iter().map(move |digest| of(query, digest))).collect();
    }
    Ok(queries)
}

/// A query in which a parameter has this value, and no other.
fn with_only(query: &Query, name: &'static str, value: String) -> Query {
    query.iter().filter(|(other, _)| *other != name).cloned().chain([(name, value)]).collect()
}

/// Looks up what the coordinator knows about each name.
async fn look_up<'c, T>(
    server: &Server,
    kind: KnownKind,
    asked: &'c [T],
    name: impl Fn(&T) -> String,
) -> Result<Vec<(&'c T, Option<KnownAnswer>)>, ServerError> {
    let known = asked.iter().map(|one| {
        let name = name(one);
        async move { Ok((one, server.known(kind, &name).await?)) }
    });
    futures::stream::iter(known).buffered(QUESTIONS_AT_ONCE).collect::<Vec<_>>().await.into_iter().collect()
}

/// Explains an empty answer. Returns an error if the question was about something unknown.
pub(super) async fn check_empty(server: &Server, criteria: &Criteria, queries: &Queries) -> Result<(), QueryError> {
    if let Some(name) = &queries.unconfirmed {
        return Err(QueryError::Unconfirmed(name.clone()));
    }
    let Some(node) = criteria.node else { return Ok(()) };
    let any = server.affected(&[("node", node.to_string()), ("limit", "1".to_owned())]).await?;
    if any.affected.is_empty() { Err(QueryError::Node(node)) } else { Ok(()) }
}

impl Queries {
    /// The spellings of a tool in its known versions.
    fn tool(&mut self, tool: &ToolQuery, known: Option<KnownAnswer>) -> Result<Vec<String>, QueryError> {
        let versions = self.select(KnownKind::Tool, &tool.name, &tool.versions, |version| tool.may_mean(version), None, known)?;
        let text = |version: &Option<String>| version.as_ref().map_or(tool.name.clone(), |version| format!("{}@{version}", tool.name));
        Ok(versions.iter().map(text).collect())
    }

    /// The package URLs of the known releases.
    fn package(&mut self, releases: &Releases, known: Option<KnownAnswer>) -> Result<Vec<String>, QueryError> {
        let name = unqualified(&releases.package);
        let is_meant = |version: &str| releases.check_version(version);
        let versions = self.select(KnownKind::Package, &name, &releases.versions, is_meant, releases.package.version_order(), known)?;
        Ok(versions.iter().map(|version| purl_of(releases, version.as_deref())).collect::<Result<_, _>>()?)
    }

    /// Asks for any of several names. Unknown ones are noted, unless all are unknown.
    fn ask_any(&mut self, parameter: &'static str, names: Vec<Result<Vec<String>, QueryError>>) -> Result<(), QueryError> {
        if names.is_empty() {
            return Ok(());
        }
        let count = names.len();
        let (known, mut unknown): (Vec<_>, Vec<_>) = names.into_iter().partition(Result::is_ok);
        if known.is_empty() {
            return unknown.swap_remove(0).map(drop);
        }
        self.unknown |= !unknown.is_empty();
        match unknown.as_slice() {
            [] => {}
            [Err(one)] => self.notes.push(one.to_string()),
            several => self.notes.push(format!("{} of {count} names are unknown to the coordinator: no build used them", several.len())),
        }
        self.ask_each(parameter, &known.into_iter().flatten().flatten().collect::<Vec<_>>());
        Ok(())
    }

    /// Selects the known versions that are meant. `None` in the list stands for every version.
    fn select(
        &mut self,
        kind: KnownKind,
        name: &str,
        wanted: &Versions,
        is_meant: impl Fn(&str) -> Result<bool, UnorderedError>,
        order: Option<VersionOrder>,
        known: Option<KnownAnswer>,
    ) -> Result<Vec<Option<String>>, QueryError> {
        let Some(known) = known else {
            self.unconfirmed = Some(name.to_owned());
            let one = if let Versions::One(version) = wanted { Some(version.clone()) } else { None };
            return Ok(vec![one]);
        };
        if !known.known {
            return Err(QueryError::Name { kind, name: name.to_owned(), nearest: known.nearest });
        }
        let meant: Vec<_> = known.versions.iter().filter(|version| is_meant(version) == Ok(true)).cloned().map(Some).collect();
        let unordered: Vec<_> = known.versions.iter().filter_map(|version| is_meant(version).err()).take(VERSIONS_SHOWN_MAX).collect();
        self.unknown |= !unordered.is_empty();
        self.notes.extend(unordered.iter().map(|error| plain(&format!("{name}: {error}, so nobody can say whether it is affected"))));
        if *wanted == Versions::Any || meant.len() > VERSIONS_ASKED_MAX {
            return Ok(vec![None]);
        }
        self.truncated |= known.truncated;
        if meant.is_empty() && unordered.is_empty() && !known.truncated {
            let nearest = nearest(wanted, order, known.versions);
            if let Versions::One(version) = wanted {
                return Err(QueryError::Version { kind, name: name.to_owned(), version: version.clone(), known: nearest });
            }
            self.notes.push(format!("no known version of {name} is in {wanted}; known versions: {}", nearest.join(", ")));
        }
        // No version is called like this, but the answer says whether evidence that is not indexed may have one.
        Ok(if meant.is_empty() { vec![Some(wanted.to_string())] } else { meant })
    }

    /// Repeats each query for each value of a parameter.
    fn ask_each(&mut self, parameter: &'static str, values: &[String]) {
        let with =
            |query: &Query| values.iter().map(|value| [query.as_slice(), &[(parameter, value.clone())]].concat()).collect::<Vec<_>>();
        self.list = self.list.iter().flat_map(with).collect();
    }
}

/// The known versions around the one asked for; of a range, the newest.
fn nearest(wanted: &Versions, order: Option<VersionOrder>, mut known: Vec<String>) -> Vec<String> {
    known.sort_by(|one, other| list_order(order, one, other));
    let place = match wanted {
        Versions::One(version) => known.partition_point(|other| list_order(order, other, version).is_lt()),
        Versions::Any | Versions::Range(_) => known.len(),
    };
    let first = place.saturating_sub(VERSIONS_SHOWN_MAX / 2).min(known.len().saturating_sub(VERSIONS_SHOWN_MAX));
    known.into_iter().skip(first).take(VERSIONS_SHOWN_MAX).collect()
}

/// A package URL for the index, which compares no qualifiers.
fn purl_of(releases: &Releases, version: Option<&str>) -> Result<String, ReleasesError> {
    let purl = version.map_or_else(|| Ok(releases.package.clone()), |version| releases.release(version))?;
    Ok(unqualified(&purl))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_lists_the_versions_around_the_one_asked_for() {
        let known = || (0..20).map(|minor| format!("1.{minor}")).collect::<Vec<_>>();
        let shown = |version: &str| nearest(&Versions::One(version.to_owned()), None, known());
        assert_eq!(shown("1.9.1"), ["1.6", "1.7", "1.8", "1.9", "1.10", "1.11", "1.12", "1.13"]);
        assert_eq!(shown("0.1").first().map(String::as_str), Some("1.0"));
        assert_eq!(shown("2.0").last().map(String::as_str), Some("1.19"));
        assert_eq!(nearest(&Versions::Any, None, vec!["2".to_owned(), "1".to_owned()]), ["1", "2"]);
    }
}
