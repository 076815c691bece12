//! Python packages: the simple repository API in JSON (PEP 691) and HTML (PEP 503).
//!
//! | address | answer |
//! |---|---|
//! | `simple/NAME/` | the project's page, with addresses of this gate |
//! | `files/PATH` | the file at `PATH` of the host that has the registry's files |
//! | `files/PATH.metadata` | its metadata, which resolvers read for many files that are never installed |
//! | `extra/` | the same for projects of the extra indexes only. uv asks for them apart from the public ones |

mod page;

use std::sync::Arc;

use axum::extract::{Path, State};
use axum::response::Response;
use axum::routing::{get, post};
use axum::{Json, Router};
use percent_encoding::percent_decode_str;
use quorate_proto::{FileName, PackageType};
use quorate_registries::RegistryError;
use quorate_registries::address::with_slash;
use quorate_registries::cache::Currency;
use quorate_registries::integrity::Integrity;
use quorate_registries::private::registry_of;
use quorate_registries::pypi::Indexes;
use quorate_registries::pypi::file_name::{Distribution, ProjectName};
use quorate_registries::pypi::simple::{ACCEPT, INDEX_BYTES_MAX};

use crate::decide::Offer;
use crate::files::Origin;
use crate::gate::{Asked, Gate};
use crate::held::{self, Pinned};
use crate::index::answer;
use crate::refusal::{missing, unavailable};
use page::Project;

const JSON: &str = "application/vnd.pypi.simple.v1+json";
/// Old versions of pip take no other type.
const HTML: &str = "text/html";

#[derive(Clone)]
struct PyPi {
    gate: Arc<Gate>,
    indexes: Arc<Indexes>,
}

/// The routes below the address of the gate's Python registry.
pub(crate) fn routes(gate: Arc<Gate>, indexes: Indexes) -> Router {
    let extra = indexes.extra.split_last().map(|(main, extra)| Indexes { extra: extra.to_vec(), main: main.clone() });
    let all = of(Arc::clone(&gate), indexes);
    match extra {
        Some(extra) => all.nest("/extra", of(gate, extra)),
        None => all,
    }
}

fn of(gate: Arc<Gate>, indexes: Indexes) -> Router {
    let routes = Router::new().route("/simple/{project}/", get(project)).route("/simple/{project}", get(project));
    routes.route(held::PATH, post(held)).route("/files/{*path}", get(file)).with_state(PyPi { gate, indexes: Arc::new(indexes) })
}

async fn held(State(pypi): State<PyPi>, Json(asked): Json<Vec<Pinned>>) -> Json<Vec<String>> {
    let pypi = &pypi;
    let offers = |release: quorate_proto::Purl| async move {
        let Ok(name) = release.name().parse() else { return Vec::new() };
        let Ok(project) = pypi.read(name).await else { return Vec::new() };
        project.files().filter_map(|file| project.offer(file)).filter(|offer| offer.package.is_same_release(&release)).collect()
    };
    held::answer(&pypi.gate, asked, offers).await
}

async fn project(State(pypi): State<PyPi>, Path(name): Path<String>, asked: Asked) -> Response {
    let Ok(name) = name.parse::<ProjectName>() else { return missing("this is not a valid name of a Python project") };
    let mut project = match pypi.read(name).await {
        Ok(project) => project,
        Err(error) => return unavailable(&error),
    };
    let offers: Vec<Option<Offer>> = project.files().map(|file| project.offer(file)).collect();
    let known: Vec<Offer> = offers.iter().flatten().cloned().collect();
    let package = PackageType::Pypi.purl(project.name.as_str(), None).expect("a valid name");
    let mut refusals = pypi.gate.refusals(&package, &known).await.into_iter();
    let refusals: Vec<Option<String>> = offers.iter().map(|offer| offer.as_ref().and_then(|_| refusals.next().flatten())).collect();
    project.rewrite(&refusals);
    if asked.accepts(JSON) {
        answer(&asked.headers, JSON, project.json().into_bytes())
    } else {
        answer(&asked.headers, HTML, project.html().into_bytes())
    }
}

async fn file(State(pypi): State<PyPi>, Path(path): Path<String>, asked: Asked) -> Response {
    let (path, is_metadata) = path.strip_suffix(".metadata").map_or((&*path, false), |path| (path, true));
    let name = path.rsplit('/').next().and_then(|name| name.parse::<FileName>().ok());
    let project = name.as_ref().and_then(Distribution::parse).and_then(|distribution| distribution.project.parse::<ProjectName>().ok());
    let Some(project) = project else { return missing("this is not a wheel or source distribution") };
    let project = match pypi.read(project).await {
        Ok(project) => project,
        Err(error) => return unavailable(&error),
    };
    // Only what the index lists is fetched, so this address leads nowhere else.
    let listed = project.files().find_map(|file| {
        let url = project.address(file)?;
        let its_path = percent_decode_str(url.path().trim_start_matches('/')).decode_utf8_lossy();
        (its_path == path).then_some((file, url))
    });
    let Some((listed, url)) = listed else { return missing(&format!("the registry lists no such file of {}", project.name.as_str())) };
    if is_metadata {
        let mut metadata = url;
        metadata.set_path(&format!("{}.metadata", metadata.path()));
        return pypi.gate.page(&metadata, "application/octet-stream", &asked).await;
    }
    let Some(offer) = project.offer(listed) else { return missing("the file name has no valid version") };
    let integrity = offer.digest.map_or_default(Integrity::sha256);
    pypi.gate.file(offer, Origin { url, integrity }, asked).await
}

impl PyPi {
    /// Reads a project's page from the first index that has the project. Private indexes come first, so that a public one never learns
    /// the names of their projects.
    async fn read(&self, name: ProjectName) -> Result<Project, RegistryError> {
        let own = registry_of(quorate_proto::PackageType::Pypi, name.as_str()).map(Indexes::from);
        let indexes = own.as_ref().unwrap_or(&self.indexes);
        for (at, index) in indexes.all().enumerate() {
            let url = with_slash(index.clone()).join(&format!("{}/", name.as_str())).expect("a valid name is a valid path");
            match self.gate.http.bytes(&url, ACCEPT, Currency::Latest, INDEX_BYTES_MAX).await {
                Err(RegistryError::NotFound { .. }) if at < indexes.extra.len() => {}
                Err(error) => return Err(error),
                Ok(body) => return Project::parse(name, &body.bytes, body.url),
            }
        }
        unreachable!("the last index was asked")
    }
}
