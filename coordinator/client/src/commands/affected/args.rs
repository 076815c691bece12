//! The arguments of `quorate affected`.

use std::path::PathBuf;

use anyhow::ensure;
use quorate_proto::{Digest, NodeId, Timestamp};
use quorate_verify::release::Releases;
use quorate_verify::session::Session;

use super::listed;
use crate::input::criteria::{Commit, Criteria, Registry, Span, ToolQuery};
use crate::input::moment::Moment;

/// An artifact is listed if all criteria hold, or if its build used one that is listed.
#[derive(Debug, clap::Args)]
#[command(group = clap::ArgGroup::new("criteria").required(true).multiple(true))]
#[command(override_usage = "quorate affected [OPTIONS] <CRITERIA>...", next_help_heading = "Criteria (all must match)")]
pub(crate) struct Args {
    /// File that was used or produced by the build
    #[arg(long, group = "criteria", value_name = "sha256:…", value_parser = crate::input::value::digest)]
    pub(crate) digest: Option<Digest>,
    /// Package that was rebuilt, or used by the build, such as
    /// `click>=8,<9`. If repeated, one of them must match
    #[arg(long, group = "criteria", verbatim_doc_comment)]
    pub(crate) purl: Option<Vec<Releases>>,
    /// One of the packages in this file: an OSV record, a lock file,
    /// a bill of materials, or what a report of `audit` has refused
    #[arg(long, group = "criteria", value_name = "FILE", conflicts_with_all = ["purl", "digest"], verbatim_doc_comment)]
    pub(crate) list: Option<PathBuf>,
    /// Source commit, in full
    #[arg(long, group = "criteria", value_name = "HEX")]
    pub(crate) commit: Option<Commit>,
    /// Tool of the build, such as `gcc`, `gcc 12.2` or `gcc>=12,<13`.
    /// If repeated, one of them must match
    #[arg(long, group = "criteria", value_name = "NAME[@VERSION]", verbatim_doc_comment)]
    pub(crate) tool: Option<Vec<ToolQuery>>,
    /// Registry that has the file, or that the build fetched from
    #[arg(long, group = "criteria", value_name = "HOST|URL")]
    pub(crate) registry: Option<Registry>,
    /// File, digest or whole line in which the rebuilt file differs
    #[arg(long, group = "criteria", value_name = "TEXT")]
    pub(crate) difference: Option<String>,
    /// Published at this time or later, such as 2026-01-31, 12:00 or 7d
    #[arg(long, group = "criteria", value_name = "TIME")]
    pub(crate) published_since: Option<Moment>,
    /// Published at this time or earlier
    #[arg(long, group = "criteria", value_name = "TIME")]
    pub(crate) published_until: Option<Moment>,
    /// Operator that signed the result
    #[arg(long, group = "criteria", value_name = "KEY|NAME")]
    pub(crate) operator: Option<String>,
    /// Node that signed the result
    #[arg(long, group = "criteria", value_name = "KEY")]
    pub(crate) node: Option<NodeId>,
    /// Signed at this time or later
    #[arg(long, group = "criteria", value_name = "TIME")]
    pub(crate) since: Option<Moment>,
    /// Signed at this time or earlier
    #[arg(long, group = "criteria", value_name = "TIME")]
    pub(crate) until: Option<Moment>,
    /// List only what matches itself, not what was built with it
    #[arg(long, help_heading = None::<&str>)]
    pub(crate) direct: bool,
}

impl Args {
    /// The criteria, with names, times and files resolved, and a note about what of a file nobody can ask about.
    pub(super) fn criteria(&self, session: &Session) -> anyhow::Result<(Criteria, Option<String>)> {
        let now = session.times.clock;
        let (listed, left_out) = self.list.as_deref().map(listed::read).transpose()?.unwrap_or_default();
        let criteria = Criteria {
            digest: self.digest,
            purl: self.purl.clone().unwrap_or(listed),
            list: self.list.as_ref().map(|path| path.display().to_string()),
            commit: self.commit.clone(),
            tool: self.tool.clone().unwrap_or_default(),
            registry: self.registry.clone(),
            difference: self.difference.as_deref().map(|text| text.trim().to_owned()),
            operator: self.operator.as_deref().map(|text| session.trust.operator(text)).transpose()?,
            node: self.node,
            finished: span("", self.since, self.until, now)?,
            published: span("published-", self.published_since, self.published_until, now)?,
        };
        Ok((criteria, left_out))
    }
}

/// The span between two options, whose names begin with `kind`. Refuses one in which nothing can be.
fn span(kind: &str, since: Option<Moment>, until: Option<Moment>, now: Timestamp) -> anyhow::Result<Span> {
    let (since, until) = (since.map(|moment| moment.since(now)), until.map(|moment| moment.until(now)));
    if let Some(since) = since {
        ensure!(since <= now, "`--{kind}since` is in the future: {since}, and it is {} now", now.whole_seconds());
    }
    if let Some((since, until)) = since.zip(until) {
        ensure!(since <= until, "`--{kind}since` is later than `--{kind}until`: {since}, and {until}");
    }
    Ok(Span { since, until })
}
