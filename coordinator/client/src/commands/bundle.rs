//! `quorate export bundle`: verifies a verdict and its evidence, and saves them in one file.

mod sigstore;

use std::path::PathBuf;

use anyhow::{Context as _, bail};
use quorate_audit::write_file;
use quorate_proto::bundle::Bundle;
use quorate_proto::{ArtifactId, Digest, Purl};
use quorate_report::text::Paint;
use quorate_verify::assess::{Assessment, Gathered, Subject, assess};
use quorate_verify::claim::{LogCheck, Opinion, VerdictCheck};
use quorate_verify::session::{Found, Session};
use serde::Serialize;

use crate::input::target::{Target, find_all};
use crate::input::value::package;
use crate::output::answer::Answer;
use crate::output::exit::Exit;
use crate::output::format::{Format, FormatName};
use crate::output::render;
use crate::output::view::{ArtifactView, json_answer};

/// `bundle`.
#[derive(Debug, clap::Args)]
#[command(after_help = "`--format sigstore` writes a Sigstore bundle.")]
pub(crate) struct Args {
    /// A file, a package with one artifact, or a digest
    #[arg(value_name = "FILE|PURL|DIGEST")]
    pub(crate) target: Target,
    /// Package that the file must belong to
    #[arg(long, value_name = "PURL", value_parser = package)]
    pub(crate) package: Option<Purl>,
    /// Path of the new bundle
    #[arg(short, long, value_name = "FILE", required_unless_present = "attach")]
    pub(crate) output: Option<PathBuf>,
    /// Attach the bundle to its image, as a referrer in the registry
    #[arg(long)]
    pub(crate) attach: bool,
}

/// The JSON answer.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct BundleView<'a> {
    policy: Digest,
    written: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    attached: Option<&'a str>,
    size_bytes: usize,
    refused: Option<&'a str>,
    artifact: ArtifactView<'a>,
}

/// Fetches the bundle, verifies it, and writes it.
pub(crate) async fn run(session: &Session, args: &Args, format: FormatName, paint: Paint) -> anyhow::Result<Answer> {
    // `sigstore` is the only name for a format of the file. Its report is text.
    let (is_sigstore, format) = if format == FormatName::Sigstore { (true, Format::Human) } else { (false, format.plain()?) };
    let found = find_all(session, std::slice::from_ref(&args.target), args.package.as_ref()).await?;
    let Some(artifact) = the_one(&found)? else {
        return Ok(Answer {
            stdout: String::new(),
            notes: vec!["no artifact is known for this target".to_owned()],
            exit: Exit::NotEnoughEvidence,
        });
    };
    let Some(bytes) = session.server.bundle(&artifact).await? else {
        return Ok(Answer {
            stdout: String::new(),
            notes: vec!["the coordinator has no verdict on this artifact yet".to_owned()],
            exit: Exit::NotEnoughEvidence,
        });
    };
    let bundle = Bundle::parse(&bytes).context("reading the coordinator's bundle")?;
    let assessment = assess(&session.trust, Subject::Artifact(artifact.clone()), &Gathered::from(&bundle), session.times);
    let fault = fault(&bundle, &artifact, &assessment);
    // The results that were fetched before may be newer than the bundle. The worse of both outcomes counts.
    let exit = fault.map_or(assessment.disposition.max(found.disposition()).into(), |_| Exit::Violated);
    // Written anew from what was parsed, so that the file has no content that nobody has checked.
    let mut bytes = bundle.to_bytes();
    let mut attached = None;
    if fault.is_none() {
        if is_sigstore {
            bytes = sigstore::fetch(session, &bundle).await?;
        }
        args.output.iter().try_for_each(|path| write_file(path, &bytes))?;
        if args.attach {
            attached = Some(attach(&assessment, &artifact, (&bytes, is_sigstore)).await?);
        }
    }
    let stdout = match format {
        Format::Human => human(args, &assessment, fault, (bytes.len(), attached.as_deref()), paint),
        Format::Json => json_answer(
            "bundle",
            exit,
            &BundleView {
                policy: session.trust.policy.digest(),
                written: args.output.as_ref().filter(|_| fault.is_none()).map(|path| path.display().to_string()),
                attached: attached.as_deref(),
                size_bytes: bytes.len(),
                refused: fault,
                artifact: ArtifactView::from(&assessment),
            },
        ),
    };
    Ok(Answer { stdout, notes: found.notes, exit })
}

/// Returns the reference of the referrer.
#[cfg(unix)]
async fn attach(assessment: &Assessment, artifact: &ArtifactId, (bytes, is_sigstore): (&[u8], bool)) -> anyhow::Result<String> {
    let package = &artifact.slot.package;
    let is_image = package.package_type() == "oci" && package.qualifier("repository_url").is_some();
    let (true, Ok(quorate_images::Location::Registry(image))) = (is_image, quorate_images::Location::of_package(package)) else {
        bail!("{package} is no image in a registry, so nothing can be attached to it");
    };
    let (kind, name) = if is_sigstore {
        ("application/vnd.dev.sigstore.bundle.v0.3+json", "verdict.sigstore.json")
    } else {
        ("application/vnd.quorate.bundle.v1+json", "verdict.quorate")
    };
    let annotations = serde_json::json!({ "quorate.verdict": assessment.verdict.state });
    let attached = quorate_images::Registry::of(&image).await?.attach(artifact.digest, kind, (name, bytes), annotations).await;
    Ok(format!("{}/{}@{}", image.registry(), image.repository(), attached.context("attaching the bundle")?))
}

#[cfg(not(unix))]
#[expect(clippy::unused_async, reason = "only Unix reads container registries")]
async fn attach(_: &Assessment, _: &ArtifactId, _: (&[u8], bool)) -> anyhow::Result<String> {
    bail!("--attach works on Linux and macOS")
}

/// The artifact to save. If several packages contain the same file, the one with the worst verdict.
fn the_one(found: &Found) -> anyhow::Result<Option<ArtifactId>> {
    let known: Vec<_> = found.assessments.iter().filter_map(|assessment| assessment.subject.artifact()).collect();
    match known.as_slice() {
        [] => Ok(None),
        [one] => Ok(Some((*one).clone())),
        // One file in several packages. `find` has put the one with the worst verdict first.
        [first, rest @ ..] if rest.iter().all(|other| other.digest == first.digest) => Ok(Some((*first).clone())),
        several => {
            let names: Vec<_> = several.iter().map(|artifact| format!("{} ({})", artifact.slot.file, artifact.digest)).collect();
            bail!("the package has several artifacts: name one by its digest: {}", names.join(", "))
        }
    }
}

/// The reason for not saving a bundle. A bundle that violates the policy is saved all the same: it is evidence against
/// the artifact.
fn fault(bundle: &Bundle, artifact: &ArtifactId, assessment: &Assessment) -> Option<&'static str> {
    if bundle.artifact != *artifact {
        return Some("it is about another artifact");
    }
    if matches!(assessment.log, LogCheck::Invalid { .. }) {
        return Some("the proof that its verdict is in the log is not valid");
    }
    // A bundle exists to prove what the coordinator has said, so its verdict must be there and correct.
    match &assessment.opinion {
        Opinion::Silent | Opinion::Unusable { .. } => Some("its verdict cannot be used"),
        Opinion::Says { check: VerdictCheck::Contradicts { .. }, .. } => Some("its verdict does not follow from its results"),
        Opinion::Says { check: VerdictCheck::Withheld { .. }, .. } => Some("it lacks results that its verdict names"),
        Opinion::Says { .. } => None,
    }
}

fn human(args: &Args, assessment: &Assessment, fault: Option<&str>, (size, attached): (usize, Option<&str>), paint: Paint) -> String {
    let mut text = render::verdict(assessment, paint);
    match (fault, &args.output) {
        (Some(fault), _) => render::line(&mut text, "not written", fault),
        (None, Some(path)) => render::line(&mut text, "written", &format!("{} ({size} bytes)", path.display())),
        (None, None) => {}
    }
    if let Some(referrer) = attached {
        render::line(&mut text, "attached", referrer);
    }
    text
}
