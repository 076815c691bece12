//! `quorate verify`: checks whether an artifact meets the user's policy.

use std::cmp::Reverse;
use std::path::PathBuf;

use quorate_audit::Moment;
use quorate_proto::Purl;
use quorate_report::text::Paint;
use quorate_verify::Trust;
use quorate_verify::session::Found;

use crate::input::target::{TARGETS, Target};
use crate::input::value::package;
use crate::output::answer::Answer;
use crate::output::exit::Exit;
use crate::output::format::Format;
use crate::output::render;
use crate::output::view::{ArtifactView, ReportView, json_answer};

/// `verify`.
#[derive(Debug, Default, clap::Args)]
pub(crate) struct Args {
    #[arg(value_name = "FILE|PURL|DIGEST", required_unless_present = "bundle", help = TARGETS)]
    pub(crate) targets: Vec<Target>,
    /// Also show the code to review and each operator's finding, or with `=policy`, each step of your policy
    #[arg(long, value_enum, value_name = "policy", hide_possible_values = true)]
    #[arg(num_args = 0..=1, require_equals = true, default_missing_value = "evidence")]
    pub(crate) explain: Option<Explain>,
    /// Read the evidence from this bundle instead of a server
    #[arg(long, value_name = "BUNDLE")]
    pub(crate) bundle: Option<PathBuf>,
    /// Package that the files must belong to
    #[arg(long, value_name = "PURL", value_parser = package)]
    pub(crate) package: Option<Purl>,
    /// Check the age of attestations and approvals at this time [default: now]
    #[arg(long, value_name = "TIME")]
    pub(crate) as_of: Option<Moment>,
}

/// What `--explain` adds to the verdict.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Explain {
    Evidence,
    Policy,
}

/// Prints the assessments.
pub(crate) fn answer(trust: &Trust, found: Found, format: Format, paint: Paint) -> Answer {
    let exit = Exit::from(found.disposition());
    let stdout = match format {
        Format::Human => {
            let mut files: Vec<_> = found.assessments.iter().collect();
            files.sort_by_key(|file| Reverse(file.disposition));
            let texts = files.into_iter().map(|file| render::verdict(file, paint) + &render::what_to_do(file, None, paint));
            render::entries(texts, &found, paint)
        }
        Format::Json => json_answer(
            "verify",
            exit,
            &ReportView {
                policy: trust.policy.digest(),
                artifacts: found.assessments.iter().map(ArtifactView::from).collect(),
                notes: &found.notes,
            },
        ),
    };
    Answer { stdout, notes: found.notes, exit }
}
