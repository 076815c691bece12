//! Finds the files of an index that the gate would refuse.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::join_all;
use futures::{StreamExt as _, stream};
use quorate_proto::version::list_order;
use quorate_proto::{Purl, Timestamp};
use quorate_registries::private;
use quorate_tally::State;
use quorate_tally::cooldown::KnownFiles;
use quorate_tally::policy::GateMode;

use super::Gate;
use crate::clock::now;
use crate::decide::{Action, Decision, Offer, decide_under, decide_with};
use crate::judge::{Away, Listed};

/// Releases of one index that are judged at the same time.
const AT_ONCE: usize = 8;

/// The most releases of a private package that are scanned for one index.
const PRIVATE_RELEASES_MAX: usize = 5;

impl Gate {
    /// Why files of an index would be refused: one entry for each offer. The index marks them, so that clients choose another version.
    /// It is no protection: files are judged when they are asked for.
    pub(crate) async fn refusals(&self, package: &Purl, offers: &[Offer]) -> Vec<Option<String>> {
        let refusals = match self.rules.mode {
            GateMode::Enforce if private::covers(package) => self.private_refusals(package, offers).await,
            GateMode::Enforce => self.public_refusals(package, offers).await,
            GateMode::Observe => vec![None; offers.len()],
        };
        // Without another choice a client only says that there is none. Unmarked, it asks for a file and shows the reason.
        if refusals.iter().all(Option::is_some) { vec![None; offers.len()] } else { refusals }
    }

    /// Scans only the highest releases, down to the first that passes, because a client waits for the index.
    async fn private_refusals(&self, package: &Purl, offers: &[Offer]) -> Vec<Option<String>> {
        let advised = |offer| Some(self.against(offer)).filter(|against| !against.is_empty());
        let by_advisory = |offer| mark(&decide_with(&self.rules, offer, &advised(offer)?, Ok(&[]), now()));
        let mut refusals: Vec<_> = offers.iter().map(by_advisory).collect();
        let mut versions: Vec<_> = offers.iter().filter_map(|offer| offer.package.version()).collect();
        versions.sort_by(|one, other| list_order(package.version_order(), other, one));
        versions.dedup();
        for version in versions.into_iter().take(PRIVATE_RELEASES_MAX) {
            let files: Vec<_> = (0..offers.len()).filter(|at| offers[*at].package.version() == Some(version)).collect();
            let decisions: Vec<_> = files.iter().map(|at| self.decide_private(&offers[*at])).collect();
            for (at, decision) in files.iter().zip(join_all(decisions).await) {
                refusals[*at] = mark(&decision);
            }
            if files.iter().any(|at| refusals[*at].is_none()) {
                break;
            }
        }
        refusals
    }

    async fn public_refusals(&self, package: &Purl, offers: &[Offer]) -> Vec<Option<String>> {
        let Ok(listed) = self.ask(self.judge.releases(package)).await else { return vec![None; offers.len()] };
        let mut states: BTreeMap<&Purl, Vec<Option<State>>> = BTreeMap::new();
        for Listed { release, state } in &listed {
            states.entry(release).or_default().push(*state);
        }
        let now = now();
        // Whether its age would hold the file back if nobody had rebuilt it.
        let is_young = |offer: &Offer| offer.published.is_some() && !decide_with(&self.rules, offer, &[], Ok(&[]), now).passes();
        // A notable or verified file can wait although an unknown one would pass with a warning.
        let longest_wait = self.tolerance().longest_wait();
        let may_wait = |published: Timestamp| now < published.plus(longest_wait);
        // An old file passes if a quorum has nothing against it, as far as a list can tell. Only the others are judged.
        let is_doubtful = |offer: &Offer, state: Option<State>| match state {
            None | Some(State::Reproduced | State::Equivalent | State::Explained | State::Unverified | State::Unbuildable) => {
                offer.published.is_some_and(may_wait)
            }
            Some(_) => true,
        };
        // The list has only rebuilt files, so any other young file may have source comparisons.
        let may_be_compared = |offer: &Offer| self.policy.accepts_comparisons() && offer.published.is_some_and(may_wait);
        let doubtful = |offer: &&Offer| {
            may_be_compared(offer) || states.get(&offer.package).is_some_and(|all| all.iter().any(|state| is_doubtful(offer, *state)))
        };
        let releases: BTreeSet<Purl> = offers.iter().filter(doubtful).map(|offer| offer.package.clone()).collect();
        let judged = stream::iter(releases).map(|release| async move { (release.clone(), self.known(&release).await) });
        let judged: BTreeMap<Purl, Result<KnownFiles, Away>> = judged.buffer_unordered(AT_ONCE).collect().await;
        let nothing_known = KnownFiles::default();
        let refusal = |offer: &Offer| {
            let against = self.against(offer);
            let known = match judged.get(&offer.package) {
                Some(known) => known.as_ref(),
                None if against.is_empty() && !is_young(offer) => return None,
                None => Ok(&nothing_known),
            };
            mark(&decide_under(&self.rules, self.tolerance(), offer, &against, known))
        };
        offers.iter().map(refusal).collect()
    }
}

fn mark(decision: &Decision) -> Option<String> {
    // Somebody must ask for a file before it is rebuilt.
    (!decision.passes() && decision.action != Action::Rebuild).then(|| format!("{}: {}", decision.action.shown().label(), decision.reason))
}
