//! Decides whether the node does its work, from what it knows about itself. Reads no clock, file or socket.

use quorate_proto::Timestamp;
use quorate_schedule::Load;

use super::safety::Danger;
use super::sight::Sight;

/// Free disk space below which most builds fail.
const FREE_BYTES_MIN: u64 = 1 << 30;

/// Whether the node may sign.
#[derive(Clone, Copy, Debug)]
pub(super) struct Signing {
    pub(super) certificate: Certified,
    pub(super) danger: Option<Danger>,
    /// Whether the network's policy lacks the node's operator.
    pub(super) is_removed: bool,
}

/// The validity of the node's certificate.
#[derive(Clone, Copy, Debug)]
pub(super) struct Certified {
    pub(super) is_valid: bool,
    pub(super) end: Timestamp,
}

/// The free space of the disk that a folder is on.
#[derive(Clone, Copy, Debug)]
pub(super) struct Free {
    pub(super) folder: &'static str,
    pub(super) bytes: u64,
}

/// Why the node does not do its work.
#[derive(Clone, Debug, thiserror::Error)]
pub(super) enum Problem {
    #[error("nothing is signed: the certificate is not valid now: renew it with `quorate-node operator certify`")]
    Certificate,
    #[error("nothing is signed: {0}")]
    Danger(Danger),
    #[error("the disk of the folder `{}` is full, so builds fail: it has {} MiB left, and needs {}", .0.folder, .0.bytes >> 20, FREE_BYTES_MIN >> 20)]
    Disk(Free),
    #[error("this operator is not in the network's policy, so its results do not count: ask the network's owner for an invitation")]
    Removed,
    #[error("the coordinator does not take this volunteer's results: {0}")]
    Refused(String),
    #[error("the node has reached `limits.download_bytes_per_day`, so it reads no new release and casts no vote until midnight UTC")]
    Limit,
    #[error("new releases pass unseen, because a watch keeps failing: {0}; `quorate-node watch status` says more")]
    Blind(String),
    #[error(
        "the node is behind its registries: {} releases wait for a comparison, the oldest for {} minutes, and an urgent build has waited for \
         {} minutes: add workers, or follow fewer packages",
        .0.uncompared,
        .0.delay.as_secs() / 60,
        .0.build_delay.as_secs() / 60
    )]
    Behind(Load),
    #[error("{0}")]
    Unfollowed(String),
    #[error("no build begins and nothing is signed, because the queue cannot be used: {0}")]
    Queue(String),
    #[error("the task that {0} has stopped: the node's log says why; restart the node once that is fixed")]
    Task(&'static str),
}

impl Problem {
    /// Every [`Problem::name`].
    pub(super) const NAMES: [&str; 9] = ["backlog", "certificate", "clock", "disk", "feed", "membership", "queue", "task", "watch"];

    /// The part of the node that needs attention.
    pub(super) fn name(&self) -> &'static str {
        match self {
            Self::Certificate => "certificate",
            Self::Danger(Danger::ClockAhead { .. } | Danger::ClockBack { .. }) => "clock",
            Self::Danger(Danger::Starting | Danger::Unconfirmed | Danger::Settling { .. } | Danger::OldCopy) => "feed",
            Self::Behind(_) => "backlog",
            Self::Disk(_) => "disk",
            Self::Removed | Self::Refused(_) => "membership",
            Self::Blind(_) | Self::Unfollowed(_) | Self::Limit => "watch",
            Self::Queue(_) => "queue",
            Self::Task(_) => "task",
        }
    }
}

/// Returns every reason why the node does not do its work.
pub(super) fn problems(signing: &Signing, free: &[Free], sight: &Sight, outage: Option<String>, stopped: &[&'static str]) -> Vec<Problem> {
    let certificate = (!signing.certificate.is_valid).then_some(Problem::Certificate);
    let fullest = free.iter().min_by_key(|free| free.bytes).filter(|free| free.bytes < FREE_BYTES_MIN);
    [certificate, signing.danger.map(Problem::Danger), fullest.copied().map(Problem::Disk), signing.is_removed.then_some(Problem::Removed)]
        .into_iter()
        .flatten()
        .chain(sight.refusal.clone().map(Problem::Refused))
        .chain(sight.is_at_limit.then_some(Problem::Limit))
        .chain(sight.blind().map(Problem::Blind))
        .chain(sight.unfollowed.iter().cloned().map(Problem::Unfollowed))
        .chain(sight.load.is_behind().then_some(Problem::Behind(sight.load)))
        .chain(outage.map(Problem::Queue))
        .chain(stopped.iter().copied().map(Problem::Task))
        .collect()
}
