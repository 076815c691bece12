//! Searches differences for a part of a line or name. An index has only whole ones, so the reports themselves are read.

use std::collections::BTreeSet;

use quorate_proto::{ArtifactId, Digest};
use quorate_report::text::count;
use quorate_verify::server::{Server, VerdictList};
use quorate_verify::session::Session;

use super::proof::Prover;
use crate::input::criteria::Criteria;
use crate::output::progress::try_map;

/// Most files whose reports are read, the newest first.
const FILES_MAX: usize = 2_000;

/// Longest page of verdicts.
const PAGE_BYTES_MAX: usize = 16 << 20;

/// The files with an alert whose differences have the text. Also returns a note that says what was searched.
pub(super) async fn files_with(session: &Session, text: &str) -> anyhow::Result<(BTreeSet<Digest>, String)> {
    let (mut artifacts, mut is_cut) = (BTreeSet::new(), false);
    // The file of a drill is suspect, and needs no attention.
    for filter in [("attention", "true"), ("state", "suspect")] {
        let (listed, has_more) = newest(&session.server, filter).await?;
        artifacts.extend(listed);
        is_cut |= has_more;
    }
    let criteria = Criteria { difference: Some(text.to_owned()), is_part: true, ..Criteria::default() };
    let prover = Prover::new(session, &criteria, std::collections::HashSet::new());
    let found = try_map(&artifacts, async |artifact| Ok(prover.finds_any(artifact).await?.then_some(artifact.digest))).await?;
    let (newest, files) = (if is_cut { "newest " } else { "" }, count(artifacts.len(), "file"));
    let note = format!(
        "no whole line or name is `{text}`. As a part it was searched only in the differences of the {newest}{files} with an alert, \
         not in binary members, and not in code that matches its source"
    );
    Ok((found.into_iter().flatten().collect(), note))
}

/// The newest files whose verdicts pass a filter, and whether there are more.
async fn newest(server: &Server, filter: (&str, &str)) -> anyhow::Result<(Vec<ArtifactId>, bool)> {
    let (mut artifacts, mut before) = (Vec::new(), None);
    loop {
        let mut url = server.url(&["api", "v1", "verdicts"]);
        url.query_pairs_mut().append_pair(filter.0, filter.1).extend_pairs(before.map(|before: u64| ("before", before.to_string())));
        let page: VerdictList = server.json(url, PAGE_BYTES_MAX).await?.unwrap_or_default();
        // A server whose pages do not advance would keep us here for ever.
        before = page.next.filter(|next| before.is_none_or(|before| *next < before));
        artifacts.extend(page.verdicts);
        if before.is_none() || artifacts.len() >= FILES_MAX {
            return Ok((artifacts, before.is_some()));
        }
    }
}
