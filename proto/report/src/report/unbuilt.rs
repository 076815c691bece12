//! What a report says of the packages that pass without a build.

use super::Report;
use crate::review::Look;
use crate::status::Status;
use crate::text::{count, plain, sentence};

/// Packages of one kind that are named. The others are counted.
const NAMED_MAX: usize = 8;

impl Report {
    /// Counts them by what is known, with a word for each line. Names those of which a part is not checked.
    pub(super) fn looks(&self) -> Vec<(&'static str, String)> {
        let verified = self.packages.iter().filter(|row| row.status() == Some(Status::Verified)).count();
        let known = (verified > 0).then(|| ("passed", format!("{} by a pack or by earlier results", count(verified, "package"))));
        let line = |look: Look| {
            let rows = self.packages.iter().filter(|row| row.is_as_usual() && row.look == Some(look));
            let names: Vec<_> = rows.map(|row| plain(&row.package)).collect();
            let words =
                format!("{}{} with {}", count(names.len(), "package"), if names.len() == 1 { "" } else { ", each" }, look.meaning());
            let more = if names.len() > NAMED_MAX { ", …" } else { "" };
            match look {
                _ if names.is_empty() => None,
                Look::Source => Some(("passed", words)),
                Look::Stray | Look::Generated | Look::NoCommit => {
                    Some(("apart", format!("{words}: {}{more}", names[..names.len().min(NAMED_MAX)].join(", "))))
                }
            }
        };
        known.into_iter().chain(Look::ALL.into_iter().filter_map(line)).chain(self.waited()).collect()
    }

    /// The departures of notable packages whose wait has ended. Only those of a change are few enough to name.
    fn waited(&self) -> impl Iterator<Item = (&'static str, String)> {
        self.packages.iter().filter(|row| self.since.is_some() && row.is_as_usual()).filter_map(|row| {
            let departures = Some(&row.review.as_ref()?.departures).filter(|departures| !departures.is_empty())?;
            Some(("notable", format!("{} is past its wait: {}", plain(&row.package), sentence(&departures.join("; ")))))
        })
    }
}
