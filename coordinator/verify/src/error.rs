//! The error of a question that got no answer.

use std::io;
use std::path::PathBuf;

use quorate_proto::bundle::BundleError;
use quorate_tally::pack::PackError;

use crate::feed_file::FeedFileError;
use crate::server::ServerError;

/// A question that could not be answered. It says nothing about an artifact, good or bad.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The coordinator gave no usable answer.
    #[error(transparent)]
    Server(#[from] ServerError),
    /// The file cannot be opened.
    #[error("opening `{0}`")]
    Open(PathBuf, #[source] io::Error),
    /// The file cannot be read.
    #[error("reading `{0}`")]
    Read(PathBuf, #[source] io::Error),
    /// The file exceeds this size limit.
    #[error("`{0}` has more than {1} bytes")]
    TooLarge(PathBuf, usize),
    /// The file is not a valid bundle.
    #[error("reading bundle `{0}`")]
    Bundle(PathBuf, #[source] BundleError),
    /// The file is not a valid file of results.
    #[error("reading `{0}`")]
    Results(PathBuf, #[source] FeedFileError),
    /// The file is not a pack that the policy accepts.
    #[error("reading `{0}`")]
    Pack(PathBuf, #[source] PackError),
    /// An entry of an accepted pack cannot be read.
    #[error(transparent)]
    PackEntry(#[from] PackError),
    /// The question needs a log.
    #[error("the policy names no log: add a `[log]` section with its `origin` and `key`")]
    NoLog,
    /// The question names an operator that the policy does not list.
    #[error("`{0}` is not the name or key of an operator in the policy")]
    UnknownOperator(String),
}
