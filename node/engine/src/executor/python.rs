//! Runs the step `python/build`: builds a wheel or a source distribution with a PEP 517 backend.

mod backend;
mod choice;
pub(crate) mod compressed;
pub(super) mod environment;
mod names;
mod old_setuptools;
mod pip;
pub(crate) mod requirement;

use std::io;
use std::path::Path;

use quorate_inspect::checkout::tree;
use quorate_inspect::checkout::unpack::unpack;
use quorate_inspect::tarball::{UnpackError, is_ours};
use quorate_proto::result::Phase;

use super::session::Session;
use super::subject::{UploadValue, from_upload};
use crate::build_dir::{BuildError, Failure};
use crate::rebuild::{Built, blocking, store};
use crate::recipe::{PythonBuild, Route};
use backend::Hook;
pub(super) use pip::Pip;

/// Changes the tree as the route and the upload's values ask.
pub(super) async fn lay_out_source(session: &Session<'_>, step: &PythonBuild) -> Result<(), BuildError> {
    let source = session.dir.source();
    if step.route == Route::IntoDist {
        tree::make_folder(&source, &step.directory.join("dist"))?;
    }
    let files = from_upload!(session.subject, UploadValue::CompressedData(files) => files.clone()).unwrap_or_default();
    blocking(move || Ok(compressed::compress(&source, &files)?)).await
}

pub(super) async fn build(session: &mut Session<'_>, step: &PythonBuild) -> Result<Built, BuildError> {
    match Hook::of(session, step) {
        [first, second] => {
            let sdist = make(session, step, &step.directory, *first).await?;
            lay_out_again(session, sdist).await?;
            // A source distribution has the package in its top folder.
            make(session, step, Path::new(""), *second).await
        }
        hooks => make(session, step, &step.directory, hooks[0]).await,
    }
}

async fn make(session: &mut Session<'_>, step: &PythonBuild, directory: &Path, hook: Hook) -> Result<Built, BuildError> {
    let answer = backend::call(session, step, directory, hook).await?;
    let is_last = Hook::of(session, step).last() == Some(&hook);
    let published = from_upload!(session.subject, UploadValue::PythonNames(names) => names).filter(|_| is_last);
    let assists = published.into_iter().flat_map(|published| answer.renamed.iter().map(|changed| names::assist_for(*changed, published)));
    session.progress.notes.assists.extend(assists);
    store(session.dir, session.dir.out(), answer.value, &session.context.cache, Vec::new()).await
}

async fn lay_out_again(session: &Session<'_>, sdist: Built) -> Result<(), BuildError> {
    let (source, cache) = (session.dir.replace_source()?, session.context.cache.clone());
    blocking(move || {
        let path = cache.get(sdist.digest).ok_or_else(|| BuildError::Disk(io::ErrorKind::NotFound.into()))?;
        unpack(&path, sdist.name.as_str(), &source).map(|_| ()).map_err(|error| match error {
            UnpackError::Io(error) if is_ours(&error) => BuildError::Disk(error),
            error => BuildError::Failed(Failure::found(Phase::Build, format!("the source distribution cannot be unpacked: {error}"))),
        })
    })
    .await?;
    Ok(session.dir.hand_over()?)
}
