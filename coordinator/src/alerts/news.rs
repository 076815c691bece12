//! News: a verdict with the advisories behind it, or an advisory that no verdict carries.

use std::sync::Arc;

use quorate_proto::declaration::{Declaration, VerifiedDeclaration};
use quorate_proto::{ArtifactId, Digest, Timestamp};
use quorate_tally::Policy;
use serde_json::{Value, json};
use tokio::task::block_in_place;

use super::alert::{alert, page_of};
use super::early::Role;
use crate::attendance::roll_call::ShortageAlarm;
use crate::store::backup::Alarm;
use crate::store::{Store, VerdictView};
use crate::verdicts::advisories::{Bulletin, behind};
use crate::verdicts::answer::Answer;
use crate::verdicts::built_with::BuiltWith;
use crate::verdicts::taint::Taint;

/// Explains the alarm about the backup.
pub(crate) const BACKUP_LAGS: &str = "the backup of the log is behind or has stopped, so the log would end if the coordinator lost its \
    disk: check `quorate log mirror --follow` on the backup machine";

/// The subject of one message. An [`Answer`] is the decision about the file at the time of the message.
#[derive(Debug)]
pub(crate) enum News {
    Verdict(Arc<VerdictView>, Vec<Bulletin>, Answer, Option<BuiltWith>),
    /// An early warning.
    Warned(Arc<VerdictView>, Answer),
    /// The file of an early warning needs no attention after all.
    Cleared(Arc<VerdictView>, Answer),
    Advised(Bulletin, Timestamp, Option<BuiltWith>),
    /// The signer has taken the advisory back.
    Withdrawn(Bulletin, Timestamp),
    /// Requested builds show that a tool has changed a file. Only receivers get this.
    Tainted(Taint),
    /// The continuous backup lags, or no longer does. Only receivers get this. The text is the name of the log.
    Backup(Alarm, String),
    /// Too few operators are at work, or enough are again. Only receivers get this. The text is the name of the log.
    Operators(ShortageAlarm, String),
}

/// Decides about a verdict. If its results cannot be read, a risk signal holds the file, because its cooldown is then unknown.
fn answer_to(view: &VerdictView, policy: &Policy, store: &Store) -> Answer {
    let loaded = view.verdict.departure.and_then(|_| block_in_place(|| Answer::load(store, policy, view)).ok());
    loaded.unwrap_or_else(|| Answer::of(policy, &view.verdict, &[]))
}

impl News {
    pub(crate) fn of_verdict(view: Arc<VerdictView>, policy: &Policy, store: &Store) -> Self {
        let advisories = behind(&view.verdict, policy, &store.declarations());
        let answer = answer_to(&view, policy, store);
        Self::Verdict(view, advisories, answer, None)
    }

    /// The news that a verdict is in this role.
    pub(crate) fn in_role(role: Role, view: Arc<VerdictView>, policy: &Policy, store: &Store) -> Self {
        match role {
            Role::Warning => Self::Warned(Arc::clone(&view), answer_to(&view, policy, store)),
            Role::Clearing => Self::Cleared(Arc::clone(&view), answer_to(&view, policy, store)),
            Role::Plain | Role::Interim => Self::of_verdict(view, policy, store),
        }
    }

    /// The news in a declaration, if it is an advisory that the policy hears, or takes one back.
    pub(crate) fn of_declaration(declared: &VerifiedDeclaration, policy: &Policy, store: &Store) -> Option<Self> {
        let time = declared.declaration().signed_at();
        let Declaration::Retraction(back) = declared.declaration() else {
            return Some(Self::Advised(Bulletin::declared(policy, declared)?, time, None));
        };
        let known = store.declarations();
        let earlier = known.at(known.leaf_of(&back.statement)?).filter(|earlier| earlier.signer() == back.signer)?;
        Some(Self::Withdrawn(Bulletin::declared(policy, earlier)?, time))
    }

    /// Adds the releases that were built with the subject of an alert. If the index cannot say, the alert goes out without them.
    pub(crate) fn with_builds(mut self, store: &Store) -> Self {
        let (found, builds) = match &mut self {
            Self::Verdict(view, _, _, builds) => (block_in_place(|| BuiltWith::of_verdict(store, &view.verdict)), builds),
            Self::Advised(bulletin, _, builds) => (block_in_place(|| BuiltWith::of_advisory(store, bulletin)), builds),
            _ => return self,
        };
        *builds =
            found.inspect_err(|error| tracing::warn!(%error, "an alert does not list what was built with its package")).ok().flatten();
        self
    }

    /// The releases that were built with its subject, if [`Self::with_builds`] has found any.
    pub(crate) fn builds(&self) -> Option<&BuiltWith> {
        if let Self::Verdict(.., builds) | Self::Advised(.., builds) = self { builds.as_ref() } else { None }
    }

    /// The advisory, unless this is a verdict.
    pub(crate) fn bulletin(&self) -> Option<&Bulletin> {
        match self {
            Self::Verdict(..) | Self::Warned(..) | Self::Cleared(..) | Self::Tainted(_) | Self::Backup(..) | Self::Operators(..) => None,
            Self::Advised(bulletin, ..) | Self::Withdrawn(bulletin, _) => Some(bulletin),
        }
    }

    /// The type of its event.
    pub(crate) fn kind(&self) -> &'static str {
        match self {
            Self::Verdict(..) => "verdict.published",
            Self::Warned(..) => "warning.published",
            Self::Cleared(..) => "warning.cleared",
            Self::Advised(..) => "advisory.published",
            Self::Withdrawn(..) => "advisory.withdrawn",
            Self::Tainted(_) => "taint.found",
            Self::Backup(Alarm { is_raised: true, .. }, _) => "backup.lagging",
            Self::Backup(..) => "backup.recovered",
            Self::Operators(alarm, _) if alarm.shortages.is_empty() => "operators.recovered",
            Self::Operators(..) => "operators.missing",
        }
    }

    /// A name that is the same whenever it is sent, so that receivers can tell a repetition.
    pub(crate) fn id(&self) -> String {
        match self {
            Self::Verdict(view, ..) | Self::Warned(view, _) | Self::Cleared(view, _) => {
                format!("verdict_{}", Digest::of(&view.envelope).to_hex())
            }
            Self::Advised(bulletin, ..) => format!("advisory_{}", bulletin.key().to_hex()),
            Self::Withdrawn(bulletin, _) => format!("withdrawal_{}", bulletin.key().to_hex()),
            Self::Tainted(taint) => format!("taint_{}_{}", taint.artifact.digest.to_hex(), taint.time.unix_seconds()),
            Self::Backup(..) | Self::Operators(..) => format!("{}_{}", self.kind().replace('.', "_"), self.time().unix_seconds()),
        }
    }

    pub(crate) fn time(&self) -> Timestamp {
        match self {
            Self::Verdict(view, ..) | Self::Warned(view, _) | Self::Cleared(view, _) => view.time,
            Self::Advised(_, time, _) | Self::Withdrawn(_, time) => *time,
            Self::Tainted(taint) => taint.time,
            Self::Backup(alarm, _) => alarm.since,
            Self::Operators(alarm, _) => alarm.since,
        }
    }

    /// Its JSON.
    pub(crate) fn data(&self) -> Value {
        let mut data = match self {
            Self::Verdict(view, advisories, ..) => alert(view, advisories),
            Self::Warned(view, _) => {
                let mut data = alert(view, &[]);
                data["graceUntil"] = json!(view.verdict.grace_until);
                data
            }
            Self::Cleared(view, _) => alert(view, &[]),
            Self::Advised(bulletin, ..) | Self::Withdrawn(bulletin, _) => json!(bulletin),
            Self::Tainted(taint) => {
                let ArtifactId { slot, digest } = &taint.artifact;
                json!({"package": slot.package, "file": slot.file, "digest": digest, "taint": taint})
            }
            Self::Backup(alarm, log) => json!({"lagging": alarm.is_raised, "log": log}),
            Self::Operators(alarm, log) => json!({"shortages": alarm.shortages, "log": log}),
        };
        if let Some(builds) = self.builds() {
            data["builtWith"] = json!(builds);
        }
        data
    }

    /// The address of its page, from that of the dashboard on.
    pub(crate) fn page(&self) -> String {
        match self {
            Self::Verdict(view, ..) | Self::Warned(view, _) | Self::Cleared(view, _) => page_of(&view.verdict.artifact),
            Self::Advised(bulletin, ..) => bulletin.page(),
            Self::Tainted(taint) => page_of(&taint.artifact),
            Self::Withdrawn(..) => "incidents".to_owned(),
            Self::Backup(..) | Self::Operators(..) => "readyz".to_owned(),
        }
    }
}
