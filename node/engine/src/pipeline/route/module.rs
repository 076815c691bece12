//! The route of a Go module. Its inspection is complete without a build, so this only puts it into the form of a finding.

use quorate_inspect::inspector::module::{ModuleInspection, RebuiltZip};
use quorate_inspect::source::SourceTier;

use super::{Routed, withhold};
use crate::ecosystem::assist;
use crate::ecosystems::go_modules::Modules;
use crate::finding::Finding;
use crate::pipeline::fallback::Target;
use crate::pipeline::record::Record;
use crate::pipeline::trial::Trial;
use crate::pipeline::{Engine, RebuildError, Step, now};
use crate::rebuild::Built;

impl Routed for Modules {
    const ACCOUNTS_UNBUILT: bool = true;

    async fn finding(engine: &Engine, target: &Target<'_, Self>, record: &mut Record) -> Result<Finding, RebuildError> {
        let Target { ecosystem, release, progress, .. } = *target;
        progress.step(Step::Resolve, SourceTier::Git.name());
        let ModuleInspection { inspection, zip } = engine.inspector.inspect_module(&ecosystem.reader, release).await?;
        record.lap("account");
        let mut finding = match zip {
            None => record.unbuilt(release, inspection.outcome.clone()),
            Some(RebuiltZip { commit, digest, size_bytes, comparison }) => {
                let reason = "members that equal the commit's files keep their published deflate streams: only Go compresses as Go does";
                let mut built = Built::by_node(release.file.clone(), digest, size_bytes);
                built.assists.push(assist("compressed-streams", "as published", reason));
                record.finding_of(release, Trial::of(&commit).compared(built, comparison), &[], now())
            }
        };
        if finding.outcome != inspection.outcome {
            withhold(&mut finding, inspection.outcome);
        }
        finding.account = inspection.account.map(Box::new);
        finding.blobs.extend(inspection.report);
        Ok(finding)
    }
}
