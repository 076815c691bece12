//! `quorate incident declare`: signs a declaration, and submits it to a coordinator. `docs/spec/declarations.md` describes
//! declarations.
//!
//! Signing needs no policy, because readers decide whose declarations they
//! accept.

pub(crate) mod args;
mod effect;

use std::path::Path;
use std::time::SystemTime;

use anyhow::{Context as _, bail, ensure};
use quorate_audit::write_file;
use quorate_proto::declaration::{Advisory, DECLARATION_BYTES_MAX, Declaration, Retraction, Revocation, VerifiedDeclaration, Vouch};
use quorate_proto::{Digest, SecretKey, SignerId, Timestamp};
use quorate_report::text::{count, plain};
use quorate_verify::Server;
use quorate_verify::file::read_file;
use serde::Serialize;

use crate::input::{key, settings};
use crate::log::declarations::{self, Sent};
use crate::output::answer::Answer;
use crate::output::exit::Exit;
use crate::output::format::Format;
use crate::output::render::line;
use crate::output::view::json_answer;
use args::{Declare, DeclareAdvisory, DeclareRetraction, DeclareRevocation, DeclareVouch, Signing};
use effect::Effect;

/// The JSON answer.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct DeclareView<'a> {
    digest: Digest,
    declaration: &'a Declaration,
    /// Index in the coordinator's log.
    log_index: Option<u64>,
    written: Option<String>,
    notes: &'a [String],
}

/// The JSON answer about everything that was declared under one id.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct TakenBackView<'a> {
    id: &'a str,
    signer: SignerId,
    declared: &'a [Sent],
}

/// Where a declaration is now.
enum Place<'a> {
    /// In the coordinator's log, at this index.
    Log(u64),
    /// In a file.
    File(&'a Path),
}

/// The JSON answer of `declare key`.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct KeyView {
    key: SignerId,
}

/// Signs, then submits the declaration or writes it to a file.
pub(crate) async fn run(args: &Declare, server: Option<&str>, format: Format) -> anyhow::Result<Answer> {
    match args {
        Declare::Key(args) => Ok(made(key::generate(&args.file)?.signer_id(), format)),
        Declare::Submit(args) => {
            // Verified before it is sent, so that a damaged file is reported by its name.
            let declared = VerifiedDeclaration::verify(&read_file(&args.file, DECLARATION_BYTES_MAX)?)
                .with_context(|| format!("reading `{}`", args.file.display()))?;
            hand_in(&declared, server, format).await
        }
        Declare::Advisory(args) => finish(&args.signing, |by| advisory(args, by), server, format).await,
        Declare::Vouch(args) => finish(&args.signing, |by| vouch(args, by), server, format).await,
        Declare::Revocation(args) => finish(&args.signing, |by| revocation(args, by), server, format).await,
        Declare::Retraction(DeclareRetraction { id: Some(id), signing, .. }) => {
            take_back(id, signing, &settings::server(server)?, format).await
        }
        Declare::Retraction(DeclareRetraction { statement, signing, .. }) => {
            let statement = statement.context("pass --statement or --id")?;
            finish(signing, |by| retraction(statement, &signing.reason, by), server, format).await
        }
    }
}

/// The signer, and the time of the signature.
#[derive(Clone, Copy)]
struct By {
    signer: SignerId,
    signed_at: Timestamp,
}

impl By {
    fn now(key: &SecretKey) -> Self {
        // Signed times have whole seconds.
        Self { signer: key.signer_id(), signed_at: Timestamp::from(SystemTime::now()).whole_seconds() }
    }
}

fn advisory(args: &DeclareAdvisory, By { signer, signed_at }: By) -> Declaration {
    let DeclareAdvisory { digest, package, id, signing } = args;
    let (package, reason) = (package.clone(), signing.reason.clone());
    Declaration::Advisory(Advisory { signer, signed_at, id: id.clone(), digest: *digest, package, reason })
}

fn vouch(args: &DeclareVouch, By { signer, signed_at }: By) -> Declaration {
    let DeclareVouch { digest, rebuilt, until, id, signing } = args;
    let (id, rebuilt, until, reason) = (id.clone(), rebuilt.clone(), until.expiry(signed_at).whole_seconds(), signing.reason.clone());
    Declaration::Vouch(Vouch { signer, signed_at, id, digest: *digest, rebuilt, until, reason })
}

fn revocation(args: &DeclareRevocation, By { signer, signed_at }: By) -> Declaration {
    let DeclareRevocation { node, since, signing, .. } = args;
    Declaration::Revocation(Revocation { signer, signed_at, node: *node, since: *since, reason: signing.reason.clone() })
}

fn retraction(statement: Digest, reason: &str, By { signer, signed_at }: By) -> Declaration {
    Declaration::Retraction(Retraction { signer, signed_at, statement, reason: reason.to_owned() })
}

/// Takes back everything that this key has declared under an id.
async fn take_back(id: &str, signing: &Signing, server: &Server, format: Format) -> anyhow::Result<Answer> {
    let key = key::load(&signing.key)?;
    let by = By::now(&key);
    let in_force = declarations::in_force(server, by.signer, id).await?;
    ensure!(!in_force.is_empty(), "this key has declared nothing as `{id}`, or has taken it back already");
    let retract = |declared: &VerifiedDeclaration| retraction(declared.digest(), &signing.reason, by).sign(&key);
    let retractions: Vec<_> = in_force.iter().map(retract).collect::<Result<_, _>>().context("signing the retractions")?;
    let sent = declarations::send(server, &retractions).await?;
    let stdout = match format {
        Format::Human => format!("{} of {} taken back\n", count(sent.len(), "signed statement"), plain(id)),
        Format::Json => json_answer("declare", Exit::Met, &TakenBackView { id, signer: by.signer, declared: &sent }),
    };
    Ok(Answer { stdout, notes: Vec::new(), exit: Exit::Met })
}

async fn finish(signing: &Signing, said: impl FnOnce(By) -> Declaration, server: Option<&str>, format: Format) -> anyhow::Result<Answer> {
    let key: SecretKey = key::load(&signing.key)?;
    let declared = said(By::now(&key)).sign(&key).context("signing the declaration")?;
    let Some(path) = &signing.output else { return hand_in(&declared, server, format).await };
    write_file(path, declared.bytes())?;
    Ok(answer(&declared, &Place::File(path), Vec::new(), format))
}

/// Submits a declaration, unless it can never have an effect.
async fn hand_in(declared: &VerifiedDeclaration, server: Option<&str>, format: Format) -> anyhow::Result<Answer> {
    let server = settings::server(server)?;
    let notes = match effect::of(&server, declared).await {
        Effect::Some => Vec::new(),
        Effect::NotYet(reason) => vec![format!("this has no effect so far: {reason}")],
        Effect::Unseen(reason) => vec![format!("the advisory is in force, but check its spelling: {reason}")],
        Effect::Unsure(note) => vec![note.to_owned()],
        Effect::Never(reason) => bail!("not submitted, because it would have no effect: {reason}"),
    };
    let logged = server.declare(declared.bytes()).await?;
    Ok(answer(declared, &Place::Log(logged.log_index), notes, format))
}

fn answer(declared: &VerifiedDeclaration, place: &Place<'_>, notes: Vec<String>, format: Format) -> Answer {
    let (digest, declaration) = (declared.digest(), declared.declaration());
    let (log_index, written) = match place {
        Place::Log(index) => (Some(*index), None),
        Place::File(path) => (None, Some(path.display().to_string())),
    };
    let stdout = match format {
        Format::Human => human(declared, place),
        Format::Json => json_answer("declare", Exit::Met, &DeclareView { digest, declaration, log_index, written, notes: &notes }),
    };
    Answer { stdout, notes, exit: Exit::Met }
}

fn human(declared: &VerifiedDeclaration, place: &Place<'_>) -> String {
    let declaration = declared.declaration();
    let mut text = format!("{}  {}\n", declaration.kind(), declared.digest());
    line(&mut text, "about", &plain(&declaration.subject().name));
    line(&mut text, "reason", &plain(declaration.reason()));
    line(&mut text, "signer", &declaration.signer().to_string());
    match place {
        Place::Log(index) => line(&mut text, "log index", &index.to_string()),
        Place::File(path) => line(&mut text, "written", &path.display().to_string()),
    }
    text
}

fn made(key: SignerId, format: Format) -> Answer {
    let stdout = match format {
        Format::Human => format!("{key}\n"),
        Format::Json => json_answer("declare key", Exit::Met, &KeyView { key }),
    };
    Answer { stdout, notes: Vec::new(), exit: Exit::Met }
}
