//! `quorate advise`: signs one advisory about everything that a question finds.
//!
//! A signed advisory names one file. So that every reader of the log understands it, this command signs one for each file, all with
//! the same id, and `declare retraction --id` takes them back together.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::path::PathBuf;
use std::time::SystemTime;

use anyhow::Context as _;
use quorate_proto::declaration::{Advisory, Declaration, VerifiedDeclaration};
use quorate_proto::{Digest, SecretKey, SignerId, Timestamp};
use quorate_report::text::{count, plain};
use quorate_verify::session::Session;
use serde::Serialize;

use crate::commands::affected::list::List;
use crate::commands::affected::search;
use crate::input::consent::agreed;
use crate::input::key;
use crate::log::declarations::{self, Sent};
use crate::output::answer::Answer;
use crate::output::exit::Exit;
use crate::output::format::Format;
use crate::output::render::line;
use crate::output::view::json_answer;

/// Files that people see before they agree. The others are counted.
const SHOWN_MAX: usize = 20;

/// The arguments of `advise`.
#[derive(Debug, clap::Args)]
#[group(skip)]
#[command(override_usage = "quorate advise [OPTIONS] --id <ID> --reason <TEXT> --key <FILE> <CRITERIA>...")]
pub(crate) struct Args {
    /// Identifier, such as the number of a public advisory
    #[arg(long)]
    id: String,
    /// Public reason, in one line
    #[arg(long, value_name = "TEXT")]
    reason: String,
    /// Your secret key file, as made by `quorate declare key`
    #[arg(long, value_name = "FILE")]
    key: PathBuf,
    /// Send the advisory without asking
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    question: crate::commands::affected::args::Args,
}

/// The JSON answer.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct AdviseView<'a> {
    id: &'a str,
    reason: &'a str,
    signer: SignerId,
    question: &'a str,
    /// Number of affected artifacts.
    artifacts: usize,
    /// Number of files that this id named already.
    already: usize,
    declared: &'a [Sent],
    notes: &'a [String],
}

/// An advisory that is not sent yet.
struct Draft<'a> {
    args: &'a Args,
    signer: SignerId,
    list: &'a List,
    already: usize,
    declared: Vec<VerifiedDeclaration>,
}

/// Asks the question, shows the advisory, and sends it.
pub(crate) async fn run(session: &Session, args: &Args, format: Format) -> anyhow::Result<Answer> {
    let key = key::load(&args.key)?;
    let list = search::ask(session, &args.question).await?;
    let draft = Draft::new(session, args, &key, &list).await?;
    let (mut notes, mut sent) = (list.notes(), Vec::new());
    // Other than with `affected`, finding something is what was asked for.
    let mut exit = if list.exit() == Exit::Failed { Exit::Failed } else { Exit::Met };
    if list.artifacts.is_empty() {
        notes.push("nothing is affected, so there is nothing to declare".to_owned());
    } else if draft.declared.is_empty() {
        notes.push(format!("{} names all of these files already", args.id));
    } else if args.yes || agreed(&draft.human())? {
        sent = declarations::send(&session.server, &draft.declared).await?;
    } else {
        notes.push("nothing was sent, because nobody agreed: `--yes` sends this without asking".to_owned());
        exit = Exit::Failed;
    }
    let stdout = match format {
        // Who was asked has seen the draft.
        Format::Human if args.yes || draft.declared.is_empty() => draft.human() + &draft.outcome(&sent),
        Format::Human => draft.outcome(&sent),
        Format::Json => json_answer("advise", exit, &draft.view(&sent, &notes)),
    };
    Ok(Answer { stdout, notes, exit })
}

impl<'a> Draft<'a> {
    /// Signs an advisory for each file that this id does not name yet.
    async fn new(session: &Session, args: &'a Args, key: &SecretKey, list: &'a List) -> anyhow::Result<Self> {
        let signer = key.signer_id();
        let files: BTreeSet<Digest> = list.artifacts.iter().map(|affected| affected.artifact.digest).collect();
        let earlier = declarations::in_force(&session.server, signer, &args.id).await?;
        let named = earlier.iter().filter_map(|declared| match declared.declaration() {
            Declaration::Advisory(advisory) => advisory.digest,
            _ => None,
        });
        let named: BTreeSet<Digest> = named.collect();
        // Signed times have whole seconds.
        let signed_at = Timestamp::from(SystemTime::now()).whole_seconds();
        let sign = |digest: &Digest| {
            let (id, reason) = (args.id.clone(), args.reason.clone());
            Declaration::Advisory(Advisory { signer, signed_at, id, digest: Some(*digest), package: None, reason }).sign(key)
        };
        let declared = files.difference(&named).map(sign).collect::<Result<_, _>>().context("signing the advisory")?;
        Ok(Self { args, signer, list, already: files.intersection(&named).count(), declared })
    }

    /// What the advisory says.
    fn human(&self) -> String {
        let mut text = format!("advisory {}\n", plain(&self.args.id));
        line(&mut text, "reason", &plain(&self.args.reason));
        line(&mut text, "signer", &self.signer.to_string());
        line(&mut text, "question", &plain(&self.list.question));
        line(&mut text, "files", &self.files());
        for affected in self.list.artifacts.iter().take(SHOWN_MAX) {
            let artifact = &affected.artifact;
            let _ = writeln!(text, "    {} of {}, {}", artifact.slot.file, artifact.slot.package, artifact.digest);
        }
        if self.list.artifacts.len() > SHOWN_MAX {
            let _ = writeln!(text, "    and {} more", self.list.artifacts.len() - SHOWN_MAX);
        }
        text
    }

    fn files(&self) -> String {
        let already = if self.already > 0 { format!(", and {} that it names already", self.already) } else { String::new() };
        format!("{}{already}", self.declared.len())
    }

    fn outcome(&self, sent: &[Sent]) -> String {
        if sent.is_empty() {
            return String::new();
        }
        let id = plain(&self.args.id);
        format!(
            "{} sent. To take the advisory back: quorate declare retraction --id '{id}' --reason TEXT --key FILE\n",
            count(sent.len(), "signed statement")
        )
    }

    fn view(&self, declared: &'a [Sent], notes: &'a [String]) -> AdviseView<'a> {
        AdviseView {
            id: &self.args.id,
            reason: &self.args.reason,
            signer: self.signer,
            question: &self.list.question,
            artifacts: self.list.artifacts.len(),
            already: self.already,
            declared,
            notes,
        }
    }
}
