//! `quorate export tlog-policy`: exports the log and witnesses of a policy as a C2SP tlog-policy.
//!
//! Other tools need it to check the proof in a bundle. It contains nothing about operators and votes.

use anyhow::Context as _;
use quorate_audit::write_file;
use quorate_tlog::TlogPolicy;
use quorate_tlog::policy::Log;
use quorate_verify::Trust;
use serde::Serialize;

use super::Export;
use crate::output::answer::Answer;
use crate::output::exit::Exit;
use crate::output::format::Format;
use crate::output::view::json_answer;

/// The JSON answer.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct TlogView {
    origin: String,
    witnesses: usize,
    tlog_policy: String,
}

/// Prints the tlog-policy, or writes it to a file.
pub(crate) fn run(trust: &Trust, args: &Export, format: Format) -> anyhow::Result<Answer> {
    let log = trust.named_log()?;
    let policy = match log.witnesses() {
        Some(witnesses) => witnesses.clone().of_log(log.key().clone()),
        // A quorum of none: other tools then accept the log's own signature.
        None => TlogPolicy::k_of_n(vec![Log { key: log.key().clone(), url: None }], Vec::new(), 0),
    };
    let policy = policy.context("the policy's log and witnesses do not fit into one tlog-policy")?;
    let bytes = policy.to_bytes();
    if let Some(path) = &args.output {
        write_file(path, &bytes)?;
    }
    let text = String::from_utf8(bytes).context("policy key `log.witnesses` has names that are not UTF-8")?;
    let stdout = match format {
        Format::Json => json_answer(
            "policy tlog",
            Exit::Met,
            &TlogView { origin: log.key().name().to_string(), witnesses: policy.witnesses().len(), tlog_policy: text },
        ),
        Format::Human if args.output.is_some() => String::new(),
        Format::Human => text,
    };
    Ok(Answer { stdout, notes: Vec::new(), exit: Exit::Met })
}
