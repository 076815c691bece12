//! Asks the coordinator's index a question, and verifies each row of its answer.

use std::collections::{BTreeMap, BTreeSet};

use futures::StreamExt as _;
use quorate_audit::list;
use quorate_proto::version::Versions;
use quorate_proto::{ArtifactId, Digest};
use quorate_verify::server::{AffectedRow, QUESTIONS_AT_ONCE, Server, ServerError};
use quorate_verify::session::Session;

use super::args::Args;
use super::list::{Gaps, List};
use super::listed::{self, NO_MEMBERS, Resolved};
use super::proof::{NOT_COUNTED, Prover};
use super::query::{self, QueryError};
use super::{builds, parts};
use crate::input::criteria::{Criteria, Criterion};
use crate::output::progress::try_map;

/// Number of rows in a page.
const ROWS_MAX: usize = 1000;

/// Rows that are read for one query. They take some hundred bytes of memory each.
const ROWS_READ_MAX: usize = 2_000_000;

/// Queries the coordinator's index, and verifies every row.
pub(crate) async fn ask(session: &Session, args: &Args) -> anyhow::Result<List> {
    ask_about(session, args, args.listed()?.as_ref()).await
}

/// The same, with the file of `--list` read already.
pub(crate) async fn ask_about(session: &Session, args: &Args, listed: Option<&list::List>) -> anyhow::Result<List> {
    let Resolved { criteria, mut gaps } = listed::resolve(session, args, listed).await?;
    let follows_builds = !args.direct && criteria.are_about_files();
    let mut list = verified(session, criteria.clone(), follows_builds).await?;
    match criteria.difference.as_deref().filter(|_| list.artifacts.is_empty()) {
        Some(digest) if digest.parse::<Digest>().is_ok() => gaps.push(format!("nothing was found by {digest}, but {NO_MEMBERS}")),
        Some(text) => {
            let (with_part, note) = parts::files_with(session, text).await?;
            gaps.push(note);
            if !with_part.is_empty() {
                list = verified(session, Criteria { is_part: true, with_part, ..criteria }, follows_builds).await?;
                // Other results about these files are not the coordinator's fault.
                list.gaps.refused.remove(&Criterion::Difference.refusal());
            }
        }
        None => {}
    }
    list.gaps.unknown |= !gaps.is_empty();
    list.notes.extend(listed.into_iter().flat_map(|listed| listed.notes.clone()).chain(gaps));
    Ok(list)
}

async fn verified(session: &Session, criteria: Criteria, follows_builds: bool) -> anyhow::Result<List> {
    let (rows, mut list) = find(session, criteria, follows_builds).await?;
    let mut by_artifact: BTreeMap<ArtifactId, Vec<Digest>> = BTreeMap::new();
    for row in rows {
        by_artifact.entry(row.artifact).or_default().push(row.result);
    }
    let suspects = by_artifact.keys().filter(|_| follows_builds).map(|artifact| artifact.digest).collect();
    let prover = Prover::new(session, &list.criteria, suspects);
    let checked = try_map(by_artifact, async |(artifact, results)| Ok((prover.check(&artifact, &results).await, artifact))).await?;
    let mut sound = Vec::new();
    for (rows, artifact) in checked {
        for row in rows {
            match row {
                Ok(checked) => sound.push(checked),
                Err(fault) => list.gaps.add(artifact.clone(), fault),
            }
        }
    }
    let (artifacts, faults) = builds::follow(sound);
    for (artifact, fault) in faults {
        list.gaps.add(artifact, fault);
    }
    // A range of a tool is asked for by the order of every ecosystem, so rows outside it are not the coordinator's fault.
    if list.criteria.tool.iter().any(|tool| matches!(tool.versions, Versions::Range(_))) {
        list.gaps.refused.remove(&Criterion::Tool.refusal());
    }
    // That the results of a node do not count under the policy does not mean that it has signed nothing.
    list.gaps.unknown |= artifacts.is_empty() && list.criteria.node.is_some() && list.gaps.refused.contains_key(NOT_COUNTED);
    Ok(List { artifacts, ..list })
}

/// Asks the index for rows.
async fn find(session: &Session, criteria: Criteria, follows_builds: bool) -> Result<(BTreeSet<AffectedRow>, List), QueryError> {
    let mut queries = query::queries(&session.server, &criteria).await?;
    let gaps = Gaps { truncated: queries.truncated, unknown: queries.unknown, ..Gaps::default() };
    let answers = queries.list.iter().map(|parameters| all_pages(&session.server, parameters, follows_builds));
    let answers: Vec<_> = futures::stream::iter(answers).buffered(QUESTIONS_AT_ONCE).collect().await;
    let mut list = List { gaps, notes: std::mem::take(&mut queries.notes), follows_builds, ..List::empty(session, criteria) };
    let (mut rows, mut is_old) = (BTreeSet::new(), false);
    for answer in answers {
        let answer = answer?;
        list.gaps.truncated |= answer.truncated;
        is_old |= answer.is_direct_only;
        rows.extend(answer.rows);
    }
    if is_old {
        list.notes.push("the coordinator is an older release: what was built with these artifacts is missing".to_owned());
    }
    if rows.is_empty() && !list.gaps.truncated {
        query::check_empty(&session.server, &list.criteria, &queries).await?;
    }
    Ok((rows, list))
}

/// All pages of the answer to one query.
#[derive(Default)]
struct Answered {
    rows: Vec<AffectedRow>,
    truncated: bool,
    /// Whether the coordinator cannot follow builds, although it was asked to.
    is_direct_only: bool,
}

async fn all_pages(server: &Server, parameters: &[(&'static str, String)], follows_builds: bool) -> Result<Answered, ServerError> {
    let mut answered = Answered::default();
    let (mut follows_builds, mut before) = (follows_builds, None);
    loop {
        let builds = follows_builds.then(|| ("builds", "true".to_owned()));
        let page = before.map(|before: u64| ("before", before.to_string()));
        let rest = [Some(("limit", ROWS_MAX.to_string())), builds, page].into_iter().flatten();
        let answer = match server.affected(&parameters.iter().cloned().chain(rest).collect::<Vec<_>>()).await {
            // Coordinators refuse parameters that they do not know.
            Err(ServerError::Status { status: 400, .. }) if follows_builds && before.is_none() => {
                (follows_builds, answered.is_direct_only) = (false, true);
                continue;
            }
            answer => answer?,
        };
        // A server may send more rows than were requested.
        answered.rows.extend(answer.affected.into_iter().take(ROWS_MAX));
        // A server whose pages do not advance would keep us here for ever.
        let next = answer.next.filter(|next| before.is_none_or(|before| *next < before));
        if next.is_none() || answered.rows.len() >= ROWS_READ_MAX {
            answered.truncated = answer.truncated;
            return Ok(answered);
        }
        before = next;
    }
}
