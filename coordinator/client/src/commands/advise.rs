//! `quorate incident advise`: signs one advisory about everything that a question finds.
//!
//! A signed advisory names one file or one pattern. So that every reader of the log understands it, this command signs one for each
//! file, and for each release of a list, all with the same id, and `declare retraction --id` takes them back together.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::path::PathBuf;
use std::time::SystemTime;

use anyhow::{Context as _, ensure};
use quorate_lockfile::Entry;
use quorate_proto::action::{CommitId, VersionTag};
use quorate_proto::declaration::{Advisory, Declaration, VerifiedDeclaration};
use quorate_proto::version::{VersionOrder, Versions};
use quorate_proto::{PackageType, Purl, SecretKey, SignerId, Timestamp};
use quorate_report::text::{count, plain};
use quorate_tally::advisories::Scope;
use quorate_verify::session::Session;
use serde::Serialize;

use crate::commands::affected::list::List;
use crate::commands::affected::query::QueryError;
use crate::commands::affected::search;
use crate::input::consent::agreed;
use crate::input::key;
use crate::log::declarations::{self, Sent};
use crate::output::answer::Answer;
use crate::output::exit::Exit;
use crate::output::format::Format;
use crate::output::render::line;
use crate::output::view::json_answer;
use quorate_audit::list;

/// Files that people see before they agree. The others are counted.
const SHOWN_MAX: usize = 20;

/// The arguments of `advise`.
#[derive(Debug, clap::Args)]
#[group(skip)]
#[command(override_usage = "quorate incident advise [OPTIONS] --id <ID> --reason <TEXT> --key <FILE> <CRITERIA>...")]
pub(crate) struct Args {
    /// Identifier, such as the number of a public advisory
    #[arg(long)]
    id: String,
    /// Reason to publish, as a single line
    #[arg(long, value_name = "TEXT")]
    reason: String,
    /// Your secret key file, as made by `quorate incident declare key`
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
    /// The releases and packages among `declared`.
    packages: Vec<String>,
    declared: Vec<VerifiedDeclaration>,
}

/// Asks the question, shows the advisory, and sends it.
pub(crate) async fn run(session: &Session, args: &Args, format: Format) -> anyhow::Result<Answer> {
    let key = key::load(&args.key)?;
    let listed = args.question.listed()?;
    // With further criteria, only what matches them all is meant.
    let whole = listed.as_ref().filter(|_| args.question.is_list_alone(session).unwrap_or(false));
    let (scopes, left_out) = whole.map(scopes_of).transpose()?.unwrap_or_default();
    let list = match search::ask_about(session, &args.question, listed.as_ref()).await {
        Err(error) if let Some(path) = whole.and(args.question.list.as_ref()) => {
            List { question: format!("packages in {}", path.display()), ..List::of_unknown(session, error.downcast::<QueryError>()?)? }
        }
        list => list?,
    };
    let draft = Draft::new(session, args, &key, &list, scopes).await?;
    // Other than with `affected`, finding something is what was asked for.
    let has_failed = if whole.is_some() { !left_out.is_empty() } else { list.exit() == Exit::Failed };
    let mut exit = if has_failed { Exit::Failed } else { Exit::Met };
    let found = if whole.is_some() && list.artifacts.is_empty() { Vec::new() } else { list.notes() };
    let (mut notes, mut sent) = ([found, left_out].concat(), Vec::new());
    if draft.declared.is_empty() && draft.already == 0 {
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

/// What a list names, whether or not anybody rebuilt it, and notes about what an advisory cannot name.
fn scopes_of(list: &list::List) -> anyhow::Result<(Vec<Scope>, Vec<String>)> {
    let (mut scopes, mut left_out) = (Vec::new(), Vec::new());
    for named in &list.named {
        // The same name in another registry is somebody else's honest package.
        ensure!(named.registry.is_some(), "{} does not say in which registry `{}` is: pass --ecosystem", named.origin, named.name);
        let releases = named.releases().pop().filter(|_| named.versions.is_some());
        // OSV names Debian's source packages, and an advisory binary ones.
        let releases = releases.filter(|releases| !list.has_records || releases.package.kind() != Some(PackageType::Deb));
        let release = releases
            .and_then(|releases| releases.purl().ok())
            .and_then(|purl| Entry { purl: Some(purl), ..Entry::default() }.respelt().purl);
        // npm and cargo have no release `4.3`.
        let is_release = |purl: &Purl| match (purl.kind().map(PackageType::version_order), purl.version()) {
            (Some(order), Some(version)) => {
                order.compare(version, version).is_some() && (order != VersionOrder::Semver || version.matches('.').count() > 1)
            }
            // A branch or a tag such as `v4` will point to honest commits again, and an abbreviated commit ID may become ambiguous.
            (None, Some(version)) if purl.is_action() => {
                version.parse::<CommitId>().is_ok() || VersionTag::of(version).is_some_and(VersionTag::is_full)
            }
            _ => true,
        };
        match release.filter(is_release).and_then(|release| release.to_string().parse().ok()) {
            Some(pattern) => scopes.push(Scope::Package(pattern)),
            None => left_out.push(format!("{}{} ({})", named.name, named.versions.as_ref().unwrap_or(&Versions::Any), named.origin)),
        }
    }
    scopes.extend(list.digests.iter().filter_map(|(digest, _)| digest.parse().ok()).map(Scope::Digest));
    let ranges = left_out.first().map(|first| {
        let entries = count(left_out.len(), "line");
        format!("NOT signed, except for files that somebody rebuilt: {entries} such as {first}. An advisory names one version or all: list the versions")
    });
    let unread = list.unread.first().map(|first| {
        let (lines, reason) = (count(list.unread.len(), "line"), first.entry.unread.as_deref().unwrap_or_default());
        format!("NOT signed: {lines} that could not be read, such as {}: {reason}", first.place())
    });
    Ok((scopes, ranges.into_iter().chain(unread).collect()))
}

impl<'a> Draft<'a> {
    /// Signs an advisory for each affected file and each of `listed` that this id does not name yet.
    async fn new(session: &Session, args: &'a Args, key: &SecretKey, list: &'a List, listed: Vec<Scope>) -> anyhow::Result<Self> {
        let signer = key.signer_id();
        let files = list.artifacts.iter().map(|affected| Scope::Digest(affected.artifact.digest));
        let wanted: BTreeMap<_, _> = files.chain(listed).map(|scope| (scope.to_string(), scope)).collect();
        let earlier = declarations::in_force(&session.server, signer, &args.id).await?;
        let named = earlier.iter().filter_map(|declared| match declared.declaration() {
            Declaration::Advisory(advisory) => Scope::of(advisory.digest, advisory.package.as_ref()),
            _ => None,
        });
        let named: BTreeSet<_> = named.map(|scope| scope.to_string()).collect();
        // Signed times have whole seconds.
        let signed_at = Timestamp::from(SystemTime::now()).whole_seconds();
        let sign = |(_, scope): (&String, &Scope)| {
            let (id, reason) = (args.id.clone(), args.reason.clone());
            let (digest, package) = match scope {
                Scope::Digest(digest) => (Some(*digest), None),
                Scope::Package(pattern) => (None, Some(pattern.clone())),
            };
            Declaration::Advisory(Advisory { signer, signed_at, id, digest, package, reason }).sign(key)
        };
        let declared = wanted.iter().filter(|(name, _)| !named.contains(*name)).map(sign);
        let declared: Vec<_> = declared.collect::<Result<_, _>>().context("signing the advisory")?;
        let packages = wanted.iter().filter(|(name, scope)| matches!(scope, Scope::Package(_)) && !named.contains(*name));
        let packages = packages.map(|(name, _)| name.clone()).collect();
        Ok(Self { args, signer, list, already: wanted.len() - declared.len(), packages, declared })
    }

    /// What the advisory says.
    fn human(&self) -> String {
        let mut text = format!("advisory {}\n", plain(&self.args.id));
        line(&mut text, "reason", &plain(&self.args.reason));
        line(&mut text, "signer", &self.signer.to_string());
        line(&mut text, "criteria", &plain(&self.list.question));
        line(&mut text, "files", &self.files());
        for affected in self.list.artifacts.iter().take(SHOWN_MAX) {
            let artifact = &affected.artifact;
            let _ = writeln!(text, "    {} of {}, {}", artifact.slot.file, artifact.slot.package, artifact.digest);
        }
        if self.list.artifacts.len() > SHOWN_MAX {
            let _ = writeln!(text, "    and {} more", self.list.artifacts.len() - SHOWN_MAX);
        }
        if !self.packages.is_empty() {
            line(&mut text, "packages", &self.packages.len().to_string());
            text.extend(self.packages.iter().take(SHOWN_MAX).flat_map(|package| ["    ", package, "\n"]));
            text.extend(self.packages.len().checked_sub(SHOWN_MAX + 1).map(|more| format!("    and {} more\n", more + 1)));
        }
        text
    }

    fn files(&self) -> String {
        let already = if self.already > 0 { format!(", and {} that it names already", self.already) } else { String::new() };
        format!("{}{already}", self.declared.len() - self.packages.len())
    }

    fn outcome(&self, sent: &[Sent]) -> String {
        if sent.is_empty() {
            return String::new();
        }
        let id = plain(&self.args.id);
        format!(
            "{} sent. To take the advisory back: quorate incident declare retraction --id '{id}' --reason TEXT --key FILE\n",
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
