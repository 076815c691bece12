//! The arguments of `quorate incident affected`.

use std::borrow::Cow;
use std::path::PathBuf;

use anyhow::ensure;
use quorate_audit::Moment;
use quorate_audit::list::{self, List};
use quorate_proto::{NodeId, Timestamp};
use quorate_verify::release::Releases;
use quorate_verify::session::Session;

use crate::input::criteria::{Commit, Criteria, Registry, Span, ToolQuery};
use crate::input::value::{self, Digits};

/// An artifact is listed if all criteria hold, or if its build used one that is listed.
#[derive(Debug, clap::Args)]
#[command(group = clap::ArgGroup::new("criteria").required(true).multiple(true))]
#[command(override_usage = "quorate incident affected [OPTIONS] <CRITERIA>...", next_help_heading = "Criteria (all must match)")]
pub(crate) struct Args {
    /// Digest, or digest prefix, of a file that a build used or produced
    #[arg(long, group = "criteria", value_name = "sha256:…", value_parser = value::digits)]
    pub(crate) digest: Option<Digits>,
    /// Package that was rebuilt, or used by the build, such as
    /// `click>=8,<9`. If repeated, one of them must match
    #[arg(long, group = "criteria")]
    pub(crate) purl: Option<Vec<Releases>>,
    /// Any package in this file: OSV records, CSV, plain text,
    /// a lock file, or the refused packages of a scan's report
    #[arg(long, group = "criteria", value_name = "FILE", conflicts_with_all = ["purl", "digest"])]
    pub(crate) list: Option<PathBuf>,
    /// Ecosystem to assume where the list does not name one
    #[arg(long, value_name = "NAME", requires = "list", value_parser = list::registry)]
    pub(crate) ecosystem: Option<Cow<'static, str>>,
    /// Artifacts named by this advisory (policy or transparency log)
    #[arg(long, group = "criteria", value_name = "ID")]
    pub(crate) advisory: Option<String>,
    /// Source commit, in full
    #[arg(long, group = "criteria", value_name = "HEX")]
    pub(crate) commit: Option<Commit>,
    /// Tool of the build, such as `gcc`, `gcc 12.2` or `gcc>=12,<13`.
    /// If repeated, one of them must match
    #[arg(long, group = "criteria", value_name = "NAME[@VERSION]")]
    pub(crate) tool: Option<Vec<ToolQuery>>,
    /// Registry that has the file, or that the build fetched from
    #[arg(long, group = "criteria", value_name = "HOST|URL")]
    pub(crate) registry: Option<Registry>,
    /// File, digest or text in which the rebuilt file differs
    #[arg(long, group = "criteria", value_name = "TEXT")]
    pub(crate) difference: Option<String>,
    /// Published at this time or later, such as 2026-01-31, 12:00 or 7d
    #[arg(long, group = "criteria", value_name = "TIME")]
    pub(crate) published_since: Option<Moment>,
    /// Published at this time or earlier
    #[arg(long, group = "criteria", value_name = "TIME")]
    pub(crate) published_until: Option<Moment>,
    /// Operator that signed the attestation
    #[arg(long, group = "criteria", value_name = "KEY|NAME")]
    pub(crate) operator: Option<String>,
    /// Node that signed the attestation
    #[arg(long, group = "criteria", value_name = "KEY")]
    pub(crate) node: Option<NodeId>,
    /// Signed at this time or later
    #[arg(long, group = "criteria", value_name = "TIME")]
    pub(crate) since: Option<Moment>,
    /// Signed at this time or earlier
    #[arg(long, group = "criteria", value_name = "TIME")]
    pub(crate) until: Option<Moment>,
    /// List only direct matches, and not the artifacts built with them
    #[arg(long, help_heading = None::<&str>)]
    pub(crate) direct: bool,
}

impl Args {
    /// Reads the file of `--list`.
    pub(crate) fn listed(&self) -> anyhow::Result<Option<List>> {
        self.list.as_ref().map(|path| List::read(std::slice::from_ref(path), self.ecosystem.as_ref())).transpose()
    }

    /// Whether nothing but a list says what is meant.
    pub(crate) fn is_list_alone(&self, session: &Session) -> anyhow::Result<bool> {
        let criteria = self.criteria(session)?;
        Ok(criteria.to_query().is_empty() && criteria.tool.is_empty())
    }

    /// The criteria, with names and times resolved. What only a coordinator can resolve is left out.
    pub(super) fn criteria(&self, session: &Session) -> anyhow::Result<Criteria> {
        let now = session.times.clock;
        let difference = self.difference.as_deref().map(str::trim);
        ensure!(difference.is_none_or(|text| text.contains(|c| c != '*')), "`--difference` needs a text");
        Ok(Criteria {
            purl: self.purl.clone().unwrap_or_default(),
            list: self.list.as_ref().map(|path| path.display().to_string()),
            commit: self.commit.clone(),
            tool: self.tool.clone().unwrap_or_default(),
            registry: self.registry.clone(),
            difference: difference.map(|text| value::digest(text).map_or_else(|_| text.to_owned(), |digest| digest.to_string())),
            operator: self.operator.as_deref().map(|text| session.trust.operator(text)).transpose()?,
            node: self.node,
            finished: span("", self.since, self.until, now)?,
            published: span("published-", self.published_since, self.published_until, now)?,
            ..Criteria::default()
        })
    }
}

/// The span between two options, whose names begin with `kind`. Refuses one in which nothing can be.
fn span(kind: &str, since: Option<Moment>, until: Option<Moment>, now: Timestamp) -> anyhow::Result<Span> {
    let (since, until) = (since.map(|moment| moment.since(now)), until.map(|moment| moment.until(now)));
    if let Some(since) = since {
        ensure!(since <= now, "`--{kind}since` is in the future: {}, and it is {} now", since.to_next_minute(), now.to_minute());
    }
    if let Some((since, until)) = since.zip(until) {
        ensure!(since <= until, "`--{kind}since` is later than `--{kind}until`: {}, and {}", since.to_next_minute(), until.to_minute());
    }
    Ok(Span { since, until })
}
