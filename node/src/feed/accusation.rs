//! Says in one line why a result speaks against a file, for the node's own operator. Pure.

use quorate_proto::account::Account;
use quorate_proto::result::{Outcome, Source};
use quorate_proto::track_record::Weight;
use quorate_proto::{Purl, is_hidden};
use quorate_tally::word::objects;

/// Longest line, in characters.
const CHARS_MAX: usize = 400;

/// The parts of a result or finding that can accuse.
#[derive(Clone, Copy, Debug)]
#[expect(missing_docs, reason = "the members of a result")]
pub struct Grounds<'a> {
    pub package: &'a Purl,
    pub outcome: &'a Outcome,
    pub source: Option<&'a Source>,
    pub account: Option<&'a Account>,
}

impl Grounds<'_> {
    /// The headline, if the result is a vote against the file or reports a moved tag. Publishers wrote parts of it, so hidden characters
    /// are replaced.
    pub fn accusation(self) -> Option<String> {
        let version = self.package.version().unwrap_or_default();
        let headline = match self.account {
            Some(account) if account.conclusion.accuses() => account.headline_with(version, self.outcome, self.source),
            Some(account) if self.package.is_action() && account.departure() == Some(Weight::Downgraded) => {
                account.headline_about(self.package, self.outcome, self.source)
            }
            account if objects(self.outcome, account) => format!("{version} differs from its rebuild"),
            _ => return None,
        };
        let shown = |c: char| if is_hidden(c) || c.is_control() { char::REPLACEMENT_CHARACTER } else { c };
        Some(headline.chars().take(CHARS_MAX).map(shown).collect())
    }
}
