//! A registry that is a folder, with a repository beside it, for runs of `quorate-node rebuild`.

use std::io::{Cursor, Read as _, Write as _};
use std::path::PathBuf;

use axum::http::{Method, StatusCode, Uri, header};
use axum::response::{IntoResponse, Redirect};
use serde_json::Value;

use super::release::{commit, git};

pub(super) struct Site {
    folder: tempfile::TempDir,
    pub(super) url: String,
}

impl Site {
    /// Requests for paths that do not begin with `own` are sent to `others`.
    ///
    /// Their files get an old upload time, because a mirror may state none, and they would then be young inputs of every build.
    pub(super) async fn serve(own: &'static str, others: String) -> Self {
        let (folder, listener) = (tempfile::tempdir().unwrap(), tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap());
        let site = Self { url: format!("http://{}/", listener.local_addr().unwrap()), folder };
        let root = site.path("registry");
        let answer = move |method: Method, uri: Uri| {
            let path = &uri.path()[1..];
            std::future::ready(match std::fs::read(root.join(path)) {
                _ if !path.starts_with(own) && method == Method::HEAD => {
                    [(header::LAST_MODIFIED, "Mon, 02 Jan 2023 03:04:05 GMT")].into_response()
                }
                _ if !path.starts_with(own) => Redirect::temporary(&format!("{others}{path}")).into_response(),
                Ok(bytes) => bytes.into_response(),
                Err(_) => StatusCode::NOT_FOUND.into_response(),
            })
        };
        tokio::spawn(async { axum::serve(listener, axum::Router::new().fallback(answer)).await });
        std::fs::create_dir(site.path("demo")).unwrap();
        site.git(&["init", "--quiet", "--initial-branch=main"]);
        site
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    pub(super) fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        std::fs::create_dir_all(self.path(name).parent().unwrap()).unwrap();
        std::fs::write(self.path(name), content).unwrap();
    }

    pub(super) fn git(&self, arguments: &[&str]) -> String {
        git(&self.path("demo"), arguments)
    }

    /// Commits these files, and sets or moves the tags.
    pub(super) fn commit(&self, files: &[(&str, &str)], tags: &[&str]) -> String {
        for (name, text) in files {
            self.write(&format!("demo/{name}"), text);
        }
        let id = commit(&self.path("demo"), "2024-01-02T03:04:05Z");
        for tag in tags {
            self.git(&["tag", "--force", tag]);
        }
        id
    }

    /// The exit code, the answer, and the messages.
    pub(super) async fn rebuild(&self, arguments: &[&str], variables: &[(&str, &str)]) -> (i32, Value, String) {
        let mut node = tokio::process::Command::new(env!("CARGO_BIN_EXE_quorate-node"));
        node.args(["rebuild", "--format=json", "--no-debian", "--no-git-direct", "--machine-toolchains"]).args(arguments);
        node.args(["go", "maven"].map(|kind| format!("--registry={kind}={}", self.url))).arg("--cache-dir").arg(self.path("cache"));
        node.arg(format!("--git-mirror=https://github.com/Example/={}/{{name}}", self.folder.path().display()));
        let output = node.current_dir(self.folder.path()).env("GOSUMDB", "off").envs(variables.iter().copied()).output().await.unwrap();
        (
            output.status.code().unwrap(),
            serde_json::from_slice(&output.stdout).unwrap_or_default(),
            String::from_utf8(output.stderr).unwrap(),
        )
    }

    /// `EXIT RESULT CONCLUSION`.
    pub(super) async fn answer(&self, arguments: &[&str]) -> String {
        let (code, answer, messages) = self.rebuild(arguments, &[]).await;
        eprintln!("{messages}{} {} {}", answer["summary"], answer["attempts"], answer["differences"]);
        format!("{code} {} {}", answer["result"], answer["account"]["conclusion"]).replace('"', "")
    }
}

/// Packs the members of a zip again, after a change.
pub(super) fn repacked(zip: &[u8], change: impl FnOnce(&mut Vec<(String, Vec<u8>)>)) -> Vec<u8> {
    let (mut old, mut new) = (zip::ZipArchive::new(Cursor::new(zip)).unwrap(), zip::ZipWriter::new(Cursor::new(Vec::new())));
    let read = |index| {
        let (mut member, mut content) = (old.by_index(index).unwrap(), Vec::new());
        member.read_to_end(&mut content).unwrap();
        (String::from_utf8(member.name_raw().to_vec()).unwrap(), content)
    };
    let mut members = (0..zip::ZipArchive::new(Cursor::new(zip)).unwrap().len()).map(read).collect();
    change(&mut members);
    for (name, content) in members {
        if name.ends_with('/') {
            new.add_directory(name, zip::write::SimpleFileOptions::default()).unwrap();
        } else {
            new.start_file(name, zip::write::SimpleFileOptions::default()).unwrap();
            new.write_all(&content).unwrap();
        }
    }
    new.finish().unwrap().into_inner()
}

/// The member whose name ends so.
pub(super) fn member<'m>(members: &'m mut [(String, Vec<u8>)], end: &str) -> &'m mut (String, Vec<u8>) {
    members.iter_mut().find(|(name, _)| name.ends_with(end)).unwrap()
}
