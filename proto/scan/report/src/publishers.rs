//! What a scan says about the publishers that a project trusts, and about their attestations.

use quorate_proto::Timestamp;
use serde::Serialize;

use crate::assessment::Prose;
use crate::text::count;

/// The trusted publishers of a scan.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct TrustCheck {
    /// How many independent publishers must agree.
    pub threshold: usize,
    /// How many independent publishers the project trusts. A group counts as one.
    pub independent: usize,
    /// The publishers, in the order of the settings.
    pub publishers: Vec<PublisherCheck>,
}

/// The result of reading one publisher's file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct PublisherCheck {
    /// The publisher's name in the settings.
    pub name: String,
    /// The URL of its directory.
    pub url: String,
    /// `read`, or the kind of problem.
    pub status: &'static str,
    /// Why the file verifies nothing. It may quote the host.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
    /// When the file in use was signed. After a problem, that is the last good file, of which only the findings count.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub signed_at: Option<Timestamp>,
}

/// What one publisher attests about one published file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct PublisherVote {
    /// The publisher's name in the settings.
    pub publisher: String,
    /// The name of the published file.
    pub file: String,
    /// The publisher's result.
    pub result: PublisherResult,
    /// What the publisher has found, unless the file matches. It may quote the package.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub detail: Option<String>,
}

/// The result of a publisher's rebuild, ordered from the worst to the best.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum PublisherResult {
    /// The file does not match its source.
    Mismatch,
    /// The rebuild differs too widely to tell whether the file has new code.
    TooDifferent,
    /// The build failed, or differs for a harmless reason.
    Undecided,
    /// The rebuild matches the file.
    Match,
}

impl PublisherVote {
    /// Describes a publisher's result.
    pub const fn new(publisher: String, file: String, result: PublisherResult, detail: Option<String>) -> Self {
        Self { publisher, file, result, detail }
    }
}

impl TrustCheck {
    /// Returns a warning if the project trusts fewer independent publishers than must agree.
    pub fn shortfall(&self) -> Option<String> {
        let trusted = count(self.independent, "independent publisher");
        (self.independent < self.threshold).then(|| {
            format!(
                "Publishers verify nothing yet: {} must agree, and the project trusts {trusted}. Findings still hold packages.",
                self.threshold
            )
        })
    }

    /// Returns a sentence for each reason why the publishers verify less than they could.
    pub(crate) fn warnings(&self) -> Vec<Prose> {
        let problems = self.publishers.iter().filter_map(PublisherCheck::warning);
        problems.chain(self.shortfall().map(Prose::new)).collect()
    }
}

impl PublisherCheck {
    fn warning(&self) -> Option<Prose> {
        let problem = self.problem.as_ref()?;
        let text = Prose::new("The publisher ").quoting(&self.name).then(" verifies nothing: ").quoting(problem).then(".");
        Some(if self.signed_at.is_some() { text.then(" The findings in its last good file still count.") } else { text })
    }
}

impl Prose {
    /// Appends a list of names, such as `acme, initech and umbrella`.
    #[must_use]
    pub fn listing(self, names: &[impl AsRef<str>]) -> Self {
        let separator = |place: usize| match place {
            0 => "",
            _ if place + 1 == names.len() => " and ",
            _ => ", ",
        };
        names.iter().enumerate().fold(self, |text, (place, name)| text.then(separator(place)).quoting(name.as_ref()))
    }
}
