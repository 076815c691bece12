//! Decides what a policy says about a file. Every consumer asks [`decide`], and then
//! [`decide_passage`](crate::passage::decide_passage), which adds the file's age and the consumer's settings.
//!
//! It does not know where conclusions come from. Implements `docs/spec/decision.md`.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::BTreeSet;

use quorate_proto::{ArtifactId, Digest, FileName, Purl};

use crate::advisories::Notice;
use crate::conclusion::{Caveat, Conclusion, Details};
use crate::policy::Disposition;
use crate::state::State;

/// A file, as far as the asker knows it.
#[derive(Clone, Copy, Debug, Default)]
pub struct Question<'a> {
    /// Its release.
    pub package: Option<&'a Purl>,
    /// Its name in the registry.
    pub file: Option<&'a FileName>,
    /// Its SHA-256. Without one, the asker must check the bytes against [`Decision::only`].
    pub digest: Option<Digest>,
}

/// What a policy says about a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Decision {
    /// The answer.
    pub disposition: Disposition,
    /// What the answer rests on.
    pub ground: Ground,
    /// Why, in one line.
    pub reason: String,
    /// Source and severity, and whether a lack of evidence can be excused.
    pub details: Details,
    /// The only bytes that may pass under the file's name. `None`: any.
    pub only: Option<BTreeSet<Digest>>,
}

/// What a decision rests on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ground {
    /// An advisory names the file or its release.
    Advisory,
    /// The verdict on the file.
    Verdict(State),
    /// A quorum got this other file from the registry.
    OtherBytes(Digest),
    /// There is no verdict on the file.
    NoVerdict,
}

/// Decides about a file. `advisories` are those [against it](crate::advisories::Advisories::against), and `known` are the conclusions
/// about the files of its release.
pub fn decide(question: Question<'_>, advisories: &[Notice], known: &[Conclusion]) -> Decision {
    let known = &*question.without_other_moves(known);
    let own = question.own(known);
    let details = own.map_or_default(|own| own.details.clone());
    if !advisories.is_empty() {
        let reason = advisories.iter().map(Notice::to_string).collect::<Vec<_>>().join("; ");
        let details = Details { sources: details.sources, ..Details::default() };
        return Decision { disposition: Disposition::Violated, ground: Ground::Advisory, reason, details, only: None };
    }
    let decision = Decision {
        disposition: own.map_or(Disposition::NotEnoughEvidence, |own| own.disposition),
        ground: own.map_or(Ground::NoVerdict, |own| Ground::Verdict(own.state)),
        reason: own.map_or_else(|| "nobody has rebuilt it yet".to_owned(), |own| own.reason.clone()),
        details,
        only: None,
    };
    let named = || known.iter().filter(|file| question.has_name_of(file));
    match decision.disposition {
        Disposition::Violated => Decision { details: Details { caveat: None, ..decision.details }, ..decision },
        Disposition::Met => {
            let is_as_good =
                |file: &&Conclusion| file.disposition == Disposition::Met && file.details.departure <= decision.details.departure;
            let met = named().chain(own).filter(is_as_good);
            let decision = Decision { only: Some(met.map(|file| file.artifact.digest).collect()), ..decision };
            if decision.details.caveat.is_some() { decision.within_release(known) } else { decision }
        }
        Disposition::NotEnoughEvidence => {
            // One operator may claim to have seen any file, so only a quorum says which bytes were published.
            let seen: BTreeSet<_> = named().filter(|file| file.state.is_seen()).map(|file| file.artifact.digest).collect();
            match seen.first().filter(|_| question.digest.is_some_and(|digest| !seen.contains(&digest))) {
                Some(&published) => Decision::other_bytes(published, seen),
                None => Decision { only: Some(seen).filter(|seen| !seen.is_empty()), ..decision }.within_release(known),
            }
        }
    }
}

impl Question<'_> {
    /// Leaves out the other commits that an action's tag has moved to, because they say nothing about the commit in question.
    fn without_other_moves(self, known: &[Conclusion]) -> Cow<'_, [Conclusion]> {
        let is_other_move = |file: &Conclusion| file.is_moved_tag() && self.digest.is_some_and(|digest| digest != file.artifact.digest);
        if known.iter().any(is_other_move) { known.iter().filter(|file| !is_other_move(file)).cloned().collect() } else { known.into() }
    }

    /// The conclusion about this very file. Without a digest a good one goes first, since only its bytes will pass.
    fn own(self, known: &[Conclusion]) -> Option<&Conclusion> {
        let gravity = |file: &&Conclusion| (file.disposition.rank(), file.details.caveat, file.details.departure);
        match self.digest {
            Some(_) => self.candidates(known).max_by_key(gravity),
            None => self.candidates(known).min_by_key(|file| (file.disposition != Disposition::Met, Reverse(gravity(file)))),
        }
    }

    /// Returns the conclusions about the files that the question can mean.
    pub(crate) fn candidates(self, known: &[Conclusion]) -> impl Iterator<Item = &Conclusion> {
        let named = known.iter().filter(move |file| self.file.is_none() || self.has_name_of(file));
        named.filter(move |file| self.digest.is_none_or(|digest| file.artifact.digest == digest))
    }

    fn has_name_of(self, known: &Conclusion) -> bool {
        self.names(&known.artifact)
    }

    /// Where a release has one file, the network and the registry may name it differently.
    pub(crate) fn names(self, file: &ArtifactId) -> bool {
        self.package.is_some_and(Purl::has_one_file) || self.file == Some(&file.slot.file)
    }
}

impl Decision {
    /// Returns the decision about a file under whose name a quorum got only other bytes. `published` is the first of `seen`.
    pub(crate) fn other_bytes(published: Digest, seen: BTreeSet<Digest>) -> Self {
        Self {
            disposition: Disposition::Violated,
            ground: Ground::OtherBytes(published),
            reason: format!("not the published file: that is {published}"),
            details: Details::default(),
            only: Some(seen),
        }
    }

    /// Adds what speaks against the release: whoever changed one of its files could change the others, too. A departure
    /// accuses nobody, so it holds only its own file.
    fn within_release(mut self, known: &[Conclusion]) -> Self {
        let caveat_of = |file: &Conclusion| match (file.disposition, file.state) {
            (Disposition::Met, _) => None,
            (_, State::Suspect | State::Contested | State::Compromised) => Some(Caveat::BadRelease),
            _ => file.details.caveat.filter(|caveat| *caveat == Caveat::Accused),
        };
        if let Some(other) = known.iter().max_by_key(|file| caveat_of(file)).filter(|file| caveat_of(file) > self.details.caveat) {
            self.details.caveat = caveat_of(other);
            self.reason = format!("{}, which is of the same release, is {}: {}", other.artifact.slot.file, other.state, other.reason);
        }
        if let Some(caution) = self.details.caution() {
            self.reason = format!("{}; {caution}", self.reason);
        }
        self
    }
}

impl Ground {
    /// The file's state, if it has one.
    pub const fn state(self) -> Option<State> {
        match self {
            Self::Advisory => Some(State::Compromised),
            Self::Verdict(state) => Some(state),
            Self::OtherBytes(_) | Self::NoVerdict => None,
        }
    }
}
