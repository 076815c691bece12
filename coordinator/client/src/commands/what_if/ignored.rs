//! Results that the alternative ignores: those of a node since a place in its feed, and builds with a tool or in an environment.
//!
//! They become entries of the alternative policy, with the same effect as a revocation or retraction that a person writes into it.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Write as _};
use std::str::FromStr;

use anyhow::Context as _;
use quorate_proto::key::KeyError;
use quorate_proto::{ArtifactId, Digest, NodeId, OperatorId};
use quorate_tally::Policy;
use quorate_verify::session::Session;

use super::Args;
use crate::commands::affected::list::List;
use crate::commands::affected::question::Question;
use crate::commands::affected::search;

/// A place in the feed of a node: `KEY`, or `KEY@SEQUENCE`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct FeedCursor {
    node: NodeId,
    since: u64,
}

/// An invalid [`FeedCursor`].
#[derive(Debug, thiserror::Error)]
pub(crate) enum FeedCursorError {
    #[error(transparent)]
    Key(#[from] KeyError),
    #[error("expected a sequence number behind the `@`, not `{0}`")]
    Sequence(String),
}

impl FromStr for FeedCursor {
    type Err = FeedCursorError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (node, since) = text.split_once('@').unwrap_or((text, "0"));
        let since = since.parse().map_err(|_| FeedCursorError::Sequence(since.to_owned()))?;
        Ok(Self { node: node.parse()?, since })
    }
}

impl fmt::Display for FeedCursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.node, self.since)
    }
}

/// The results to ignore, and the policy that does so.
#[derive(Debug)]
pub(super) struct Ignored {
    /// Text of the policy, with revocations of the nodes.
    policy: String,
    operators: Vec<OperatorId>,
    nodes: Vec<FeedCursor>,
    /// Questions of `affected` that find builds.
    builds: Vec<[String; 2]>,
}

/// The artifacts that nodes, tools and environments had a part in.
#[derive(Default)]
pub(super) struct Part {
    /// The builds to ignore, by their artifact.
    pub(super) results: BTreeMap<ArtifactId, BTreeSet<Digest>>,
    /// Artifacts with a build that could not be checked.
    pub(super) unchecked: BTreeSet<ArtifactId>,
    /// Whether there may be more artifacts.
    pub(super) is_cut: bool,
}

impl Ignored {
    /// `policy` is the text of the alternative policy, and `operators` are removed from it.
    pub(super) fn new(args: &Args, mut policy: String, operators: Vec<OperatorId>) -> Self {
        for FeedCursor { node, since } in &args.without_node {
            let _ = write!(policy, "\n[[revocation]]\nnode = \"{node}\"\nsince = {since}\nreason = \"what if\"\n");
        }
        let direct = |question: String| ["--direct".to_owned(), question];
        let tools = args.without_tool.iter().map(|tool| direct(format!("--tool={tool}")));
        let environments = args.without_environment.iter().map(|digest| direct(format!("--digest={digest}")));
        Self { policy, operators, nodes: args.without_node.clone(), builds: tools.chain(environments).collect() }
    }

    /// Whether only results of nodes, tools or environments are ignored. No other artifact can change then.
    pub(super) fn is_some(&self) -> bool {
        !self.nodes.is_empty() || !self.builds.is_empty()
    }

    /// What is ignored besides operators, in words.
    pub(super) fn words(&self) -> Vec<String> {
        let nodes = self.nodes.iter().map(|place| format!("node {place}"));
        nodes.chain(self.builds.iter().map(|[_, question]| question.trim_start_matches("--").replacen('=', " ", 1))).collect()
    }

    /// Finds the artifacts that the nodes, tools and environments had a part in, with the builds to ignore.
    pub(super) async fn find(&self, session: &Session, notes: &mut Vec<String>) -> anyhow::Result<Part> {
        let mut part = Part::default();
        for place in &self.nodes {
            let list = part.ask(session, &["--direct".to_owned(), format!("--node={}", place.node)], notes).await?;
            for affected in list.artifacts {
                // The policy ignores these results itself.
                part.results.entry(affected.artifact).or_default();
            }
        }
        for question in &self.builds {
            let list = part.ask(session, question, notes).await?;
            for affected in list.artifacts {
                part.results.entry(affected.artifact).or_default().extend(affected.results.iter().map(|result| result.result));
            }
        }
        Ok(part)
    }

    /// The alternative policy for an artifact, of which these results are ignored.
    pub(super) fn policy(&self, results: &BTreeSet<Digest>) -> anyhow::Result<Policy> {
        let retraction = |result: &Digest| format!("\n[[retraction]]\nresult = \"{result}\"\nreason = \"what if\"\n");
        let text = self.policy.clone() + &results.iter().map(retraction).collect::<String>();
        let policy = Policy::parse(&text).context("adding what is ignored to the policy")?;
        Ok(self.operators.iter().fold(policy, |policy, operator| policy.distrusting(*operator)))
    }
}

impl Part {
    /// Whether the answer may lack something.
    pub(super) fn is_incomplete(&self) -> bool {
        self.is_cut || !self.unchecked.is_empty()
    }

    /// Asks a question of `affected`, and keeps what its answer may lack.
    async fn ask(&mut self, session: &Session, question: &[String], notes: &mut Vec<String>) -> anyhow::Result<List> {
        let list = search::ask(session, &Question::parse(question)?.args).await?;
        notes.extend(list.notes());
        self.unchecked.extend(list.gaps.unchecked.iter().cloned());
        self.is_cut |= list.gaps.truncated || list.gaps.unknown;
        Ok(list)
    }
}
