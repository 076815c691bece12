//! Describes the way of an artifact through this node, for its trace.
//!
//! Only what is signed has spans. Earlier, they could show an outcome to others who have not committed to theirs.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use quorate_engine::finding::Finding;
use quorate_proto::Timestamp;
use quorate_traces::Span;

/// The phases of a rebuild in their usual order, each with the name of its span.
const PHASES: [(&str, &str); 9] = [
    ("prepare", "prepare"),
    ("release", "release"),
    ("infer", "infer"),
    ("resolve", "source"),
    ("plan", "plan"),
    ("fetch", "fetch"),
    ("build", "build"),
    ("compare", "compare"),
    ("intermediates", "intermediates"),
];

/// Describes a job from the time when it was `added` until its result was signed.
pub(super) fn job(finding: &Finding, added: Timestamp, signed: SystemTime) -> Span {
    let (added, built) = (added.into(), finding.finished_at.into());
    let found = Span::new("release found", added, added);
    let phases = phases(finding.started_at.into(), &finding.seconds);
    Span::new("job", added, signed)
        .with("quorate.package", &finding.package)
        .with("quorate.file", &finding.file)
        .with("quorate.outcome", finding.outcome.class())
        .of([found])
        .of(phases)
        .of([Span::new("signed", built, signed)])
}

/// Lays the phases one after another. A phase with several attempts is one span, as long as all of them.
fn phases(mut at: SystemTime, seconds: &BTreeMap<String, f64>) -> Vec<Span> {
    let phase = |(phase, name): (&str, _)| {
        let took = Duration::try_from_secs_f64(*seconds.get(phase)?).ok()?;
        let begin = at;
        at = begin.checked_add(took)?;
        Some(Span::new(name, begin, at))
    };
    PHASES.into_iter().filter_map(phase).collect()
}
