//! Real git repositories and a registry on the loopback interface, for tests of the risk signals that come from git history.
#![expect(clippy::unwrap_used, clippy::disallowed_methods, reason = "tests, which start programs of their own choice")]

use std::path::PathBuf;
use std::process::Command;

use axum::http::{StatusCode, Uri};
use data_encoding::BASE64;
use quorate_proto::Timestamp;
use quorate_registries::Http;
use quorate_registries::cache::Cache;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha512};

use super::{Direct, GitAccess, Mirror};
use crate::notes::now;
use crate::repository::Repository;
use crate::{Inspector, Services};

pub(crate) const ADA: &str = "Ada <ada@keeper.example>";
pub(crate) const BO: &str = "Bo <bo@stranger.example>";
/// The registry answers with status 403 for a file that has this content.
pub(crate) const FORBIDDEN: &str = "403 Forbidden";

/// A git host whose repositories are directories, a registry that serves the files of a directory, and a cache.
pub(crate) struct Fixture {
    folder: tempfile::TempDir,
    pub(crate) registry: String,
    pub(crate) services: Services,
}

/// A repository of the fixture.
pub(crate) struct Project {
    pub(crate) url: String,
    pub(crate) folder: PathBuf,
    /// The name and address that new commits have.
    pub(crate) person: &'static str,
    /// How many days ago new commits and uploads are made.
    pub(crate) age_days: i64,
}

impl Fixture {
    pub(crate) async fn new() -> Self {
        let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
        let folder = tempfile::tempdir().unwrap();
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let registry = format!("http://{}/", listener.local_addr().unwrap());
        let root = folder.path().join("registry");
        let answer = move |uri: Uri| {
            std::future::ready(match std::fs::read(root.join(&uri.path()[1..])) {
                Ok(content) if content == FORBIDDEN.as_bytes() => Err(StatusCode::FORBIDDEN),
                content => content.map_err(|_| StatusCode::NOT_FOUND),
            })
        };
        tokio::spawn(axum::serve(listener, axum::Router::new().fallback(answer)).into_future());
        let template = format!("file://{}/git/{{name}}", folder.path().display());
        let mirror = Mirror { prefix: "https://github.com/".to_owned(), template };
        let services = Services {
            http: Http::new().unwrap(),
            cache: Cache::open(folder.path().join("cache")).unwrap(),
            git: GitAccess { mirrors: vec![mirror], direct: Direct::Never, ..GitAccess::default() },
            registries: ["npm", "golang"].map(|kind| (kind.to_owned(), registry.clone())).into(),
            python: "python3".into(),
        };
        Self { folder, registry, services }
    }

    /// Creates an empty repository, in which Ada commits 400 days ago.
    pub(crate) fn project(&self, name: &str) -> Project {
        let folder = self.folder.path().join("git").join(name);
        std::fs::create_dir_all(&folder).unwrap();
        let project = Project { url: format!("https://github.com/keeper/{name}"), folder, person: ADA, age_days: 400 };
        project.git("init --quiet --initial-branch=main");
        project.git("config uploadpack.allowFilter true");
        project
    }

    /// Makes the registry serve a file.
    pub(crate) fn serve(&self, path: &str, content: impl AsRef<[u8]>) {
        let path = self.folder.path().join("registry").join(path);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, content).unwrap();
    }

    /// Adds a release to the npm package that `manifest` names.
    pub(crate) fn publish_npm(&self, mut manifest: Value, tarball: &[u8], uploaded_at: Timestamp) {
        let [name, version] = ["name", "version"].map(|key| manifest[key].as_str().unwrap().to_owned());
        let file = format!("{}-{version}.tgz", name.rsplit('/').next().unwrap());
        let integrity = format!("sha512-{}", BASE64.encode(&Sha512::digest(tarball)));
        manifest["dist"] = json!({ "tarball": format!("{}{file}", self.registry), "integrity": integrity });
        let page = name.replace('/', "%2F");
        let served = std::fs::read(self.folder.path().join("registry").join(&page));
        let mut packument = served.map_or_else(|_| json!({ "name": name }), |text| serde_json::from_slice(&text).unwrap());
        packument["versions"][&version] = manifest;
        packument["time"][&version] = uploaded_at.to_string().into();
        self.serve(&file, tarball);
        self.serve(&page, packument.to_string());
    }

    /// Opens the only cached clone, without updating it.
    pub(crate) fn cached_clone(&self) -> Repository {
        std::fs::read_dir(self.services.cache.derived("")).unwrap().find_map(|entry| Repository::open(&entry.unwrap().path())).unwrap()
    }

    /// Creates an inspector that takes every release as older than all cooldowns.
    pub(crate) fn settled_inspector(&self) -> Inspector {
        Inspector::new(self.services.clone()).unwrap().in_one_batch().skipping_signals_before(Some(now()))
    }

    /// Replaces the cached clone by an empty one for which fetching the history has just exceeded the size limit.
    pub(crate) async fn exceed_size_limit(&self, project: &Project) {
        let clone = async || self.services.git.revisions(&project.url, &self.services.cache).await.unwrap().repository().path().to_owned();
        std::fs::remove_dir_all(clone().await).unwrap();
        std::fs::write(clone().await.join(super::target::TOO_LARGE_MARK), "").unwrap();
    }

    /// Inspects a release, and returns its risk signals as `Kind subject`.
    pub(crate) async fn signals(&self, package: &str, pinned: Option<&str>) -> Vec<String> {
        let inspector = Inspector::new(self.services.clone()).unwrap().without_remembering().upgrading_from(pinned.map(str::to_owned));
        let inspection = inspector.inspect(&package.parse().unwrap(), None).await.unwrap();
        let signals = inspection.account.unwrap().track_record.unwrap().departures.into_iter();
        signals.map(|signal| format!("{:?} {}", signal.kind, signal.subject.unwrap_or_default()).trim_end().to_owned()).collect()
    }
}

impl Project {
    pub(crate) fn time(&self) -> Timestamp {
        Timestamp::from_unix_seconds(now().unix_seconds() - self.age_days * 86_400)
    }

    /// Runs git with arguments that are separated by spaces, and returns its output.
    pub(crate) fn git(&self, arguments: &str) -> String {
        let (name, mail) = self.person.trim_end_matches('>').split_once(" <").unwrap();
        let date = format!("{} +0000", self.time().unix_seconds());
        let mut git = Command::new("git");
        git.args(["-c", &format!("user.name={name}"), "-c", &format!("user.email={mail}")]).args(arguments.split(' '));
        git.env("GIT_CONFIG_GLOBAL", "/dev/null").env("GIT_AUTHOR_DATE", &date).env("GIT_COMMITTER_DATE", &date);
        let output = git.current_dir(&self.folder).output().unwrap();
        assert!(output.status.success(), "{arguments}: {output:?}");
        String::from_utf8(output.stdout).unwrap().trim().to_owned()
    }

    /// Commits a file, and returns the commit's ID.
    pub(crate) fn commit(&self, path: &str, text: &str) -> String {
        std::fs::write(self.folder.join(path), text).unwrap();
        self.git("add --all");
        self.git("commit --quiet --allow-empty --message=work");
        self.git("rev-parse HEAD")
    }
}
