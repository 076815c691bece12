//! `quorate export log-key`: exports the public key of the policy's log as PEM.
//!
//! Tools that verify Sigstore bundles or SLSA summaries need it.

use quorate_audit::write_file;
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
struct KeyView<'a> {
    origin: &'a str,
    pem: &'a str,
}

/// Prints the key, or writes it to a file.
pub(crate) fn run(trust: &Trust, args: &Export, format: Format) -> anyhow::Result<Answer> {
    let key = trust.named_log()?.key();
    let pem = key.to_pem();
    if let Some(path) = &args.output {
        write_file(path, pem.as_bytes())?;
    }
    let stdout = match format {
        Format::Json => json_answer("policy key", Exit::Met, &KeyView { origin: key.name().as_str(), pem: &pem }),
        Format::Human if args.output.is_some() => String::new(),
        Format::Human => pem,
    };
    Ok(Answer { stdout, notes: Vec::new(), exit: Exit::Met })
}
