//! News: a verdict with the advisories behind it, or an advisory that no verdict carries.

use std::sync::Arc;

use quorate_proto::declaration::{Declaration, VerifiedDeclaration};
use quorate_proto::{Digest, Timestamp};
use quorate_tally::Policy;
use serde_json::{Value, json};

use super::alert::{alert, page_of};
use crate::store::{Store, VerdictView};
use crate::verdicts::advisories::{Bulletin, behind};

/// The subject of one message.
#[derive(Debug)]
pub(crate) enum News {
    Verdict(Arc<VerdictView>, Vec<Bulletin>),
    Advised(Bulletin, Timestamp),
    /// The signer has taken the advisory back.
    Withdrawn(Bulletin, Timestamp),
}

impl News {
    pub(crate) fn of_verdict(view: Arc<VerdictView>, policy: &Policy, store: &Store) -> Self {
        let advisories = behind(&view.verdict, policy, &store.declarations());
        Self::Verdict(view, advisories)
    }

    /// The news in a declaration, if it is an advisory that the policy hears, or takes one back.
    pub(crate) fn of_declaration(declared: &VerifiedDeclaration, policy: &Policy, store: &Store) -> Option<Self> {
        let time = declared.declaration().signed_at();
        let Declaration::Retraction(back) = declared.declaration() else {
            return Some(Self::Advised(Bulletin::declared(policy, declared)?, time));
        };
        let known = store.declarations();
        let earlier = known.at(known.leaf_of(&back.statement)?).filter(|earlier| earlier.signer() == back.signer)?;
        Some(Self::Withdrawn(Bulletin::declared(policy, earlier)?, time))
    }

    /// The advisory, unless this is a verdict.
    pub(crate) fn bulletin(&self) -> Option<&Bulletin> {
        match self {
            Self::Verdict(..) => None,
            Self::Advised(bulletin, _) | Self::Withdrawn(bulletin, _) => Some(bulletin),
        }
    }

    /// The type of its event.
    pub(crate) fn kind(&self) -> &'static str {
        match self {
            Self::Verdict(..) => "verdict.published",
            Self::Advised(..) => "advisory.published",
            Self::Withdrawn(..) => "advisory.withdrawn",
        }
    }

    /// A name that is the same whenever it is sent, so that receivers can tell a repetition.
    pub(crate) fn id(&self) -> String {
        match self {
            Self::Verdict(view, _) => format!("verdict_{}", Digest::of(&view.envelope).to_hex()),
            Self::Advised(bulletin, _) => format!("advisory_{}", bulletin.key().to_hex()),
            Self::Withdrawn(bulletin, _) => format!("withdrawal_{}", bulletin.key().to_hex()),
        }
    }

    pub(crate) fn time(&self) -> Timestamp {
        match self {
            Self::Verdict(view, _) => view.time,
            Self::Advised(_, time) | Self::Withdrawn(_, time) => *time,
        }
    }

    /// Its JSON.
    pub(crate) fn data(&self) -> Value {
        match self {
            Self::Verdict(view, advisories) => alert(view, advisories),
            Self::Advised(bulletin, _) | Self::Withdrawn(bulletin, _) => json!(bulletin),
        }
    }

    /// The address of its page, from that of the dashboard on.
    pub(crate) fn page(&self) -> String {
        match self {
            Self::Verdict(view, _) => page_of(&view.verdict.artifact),
            Self::Advised(bulletin, _) => bulletin.page(),
            Self::Withdrawn(..) => "incidents".to_owned(),
        }
    }
}
