//! Searches differences for a part of a line or name. An index has only whole ones, so the reports themselves are read.

use std::collections::BTreeSet;

use quorate_proto::Digest;
use quorate_report::text::count;
use quorate_verify::server::VerdictList;
use quorate_verify::session::Session;

use super::proof::Prover;
use crate::input::criteria::Criteria;
use crate::output::progress::try_map;

/// Most files whose reports are read, the newest first.
const FILES_MAX: usize = 2_000;

/// Longest page of verdicts.
const PAGE_BYTES_MAX: usize = 16 << 20;

/// The files that need attention and whose differences have the text. Also returns a note that says what was searched.
pub(super) async fn files_with(session: &Session, text: &str) -> anyhow::Result<(BTreeSet<Digest>, String)> {
    let (mut artifacts, mut before) = (Vec::new(), None);
    while artifacts.len() < FILES_MAX {
        let mut url = session.server.url(&["api", "v1", "verdicts"]);
        url.query_pairs_mut().append_pair("attention", "true").extend_pairs(before.map(|before: u64| ("before", before.to_string())));
        let page: VerdictList = session.server.json(url, PAGE_BYTES_MAX).await?.unwrap_or_default();
        // A server whose pages do not advance would keep us here for ever.
        before = page.next.filter(|next| !page.verdicts.is_empty() && before.is_none_or(|before| *next < before));
        artifacts.extend(page.verdicts);
        if before.is_none() {
            break;
        }
    }
    let criteria = Criteria { difference: Some(text.to_owned()), is_part: true, ..Criteria::default() };
    let prover = Prover::new(session, &criteria, std::collections::HashSet::new());
    let found = try_map(&artifacts, async |artifact| Ok(prover.finds_any(artifact).await?.then_some(artifact.digest))).await?;
    let (newest, files) = (if before.is_some() { "newest " } else { "" }, count(artifacts.len(), "file"));
    let note = format!(
        "no whole line or name is `{text}`. As a part it was searched only in the differences of the {newest}{files} with an alert, \
         not in binary members, and not in code that matches its source"
    );
    Ok((found.into_iter().flatten().collect(), note))
}
