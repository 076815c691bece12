//! `quorate incident affected`: finds artifacts by what they were built with or from, by whom, or when.
//!
//! The coordinator's index says where to look, after [`query`] has made sure that it knows the names. Each row is then
//! verified by [`proof`], and [`builds`] follows the verified ones from artifact to artifact. A listed artifact is therefore really
//! affected. An index that omits rows cannot be detected.
//!
//! [`list`] is the answer, from which every output is made.

pub(crate) mod args;
mod builds;
pub(crate) mod export;
pub(crate) mod list;
mod listed;
mod parts;
mod print;
pub(crate) mod proof;
pub(crate) mod query;
pub(crate) mod question;
pub(crate) mod search;

use quorate_report::text::Paint;
use quorate_verify::session::Session;

use crate::output::answer::Answer;
use crate::output::format::Format;
use args::Args;
use list::List;
use query::QueryError;

/// Answers a question, and prints the list.
pub(crate) async fn run(session: &Session, args: &Args, format: Format, paint: Paint) -> anyhow::Result<Answer> {
    let list = match search::ask(session, args).await {
        // Programs read the summary, and may ask before the first result has arrived.
        Err(error) if format == Format::Json => List::of_unknown(session, error.downcast::<QueryError>()?)?,
        list => list?,
    };
    Ok(list.answer(format, paint))
}
