//! Packs a commit with `git archive`. Some publishers upload such an archive as it is, without npm.

use quorate_inspect::git::repository::adopt::Head;
use quorate_inspect::git::repository::remote::Depth;
use quorate_inspect::source::{Candidate, Material};
use quorate_proto::FileName;
use quorate_registries::cache::Cache;
use serde_json::json;

use super::ended;
use crate::build_dir::{BuildDir, BuildError, OUT, SOURCE, Task};
use crate::ecosystem::{Described, assist, object};
use crate::ecosystems::npm::release::Archive;
use crate::fetch::{Inputs, check_out};
use crate::rebuild::{Built, store};
use crate::sandbox::{Mode, Network};

/// Packs the head of the source tree. `gzip -n` writes neither a name nor a time.
const PACK: &str = r#"
cd "$1" || exit 1
git --git-dir="$2/.git" -c safe.directory='*' -c core.attributesFile=/dev/null archive --format=tar --prefix="$3/" HEAD >packed.tar &&
gzip -n <packed.tar >"./$4"
"#;

/// How to pack a commit.
#[derive(Clone, Debug)]
pub struct GitArchive {
    head: Head,
    /// The folder at the top of the published file.
    top: String,
}

impl GitArchive {
    /// Plans the archive. `None` if the candidate is not a commit, or if the published file has no folder at the top.
    pub fn of(archive: &Archive, candidate: &Candidate) -> Option<Self> {
        let Material::Commit { repository, commit, .. } = &candidate.material else { return None };
        let head = Head { repository: repository.clone(), commit: commit.clone(), tag: None, depth: Depth::Tips };
        Some(Self { head, top: archive.top.clone() }).filter(|plan| !plan.top.is_empty())
    }

    /// Describes the plan for the provenance.
    pub fn describe(&self) -> Described {
        let parameters = object(json!({ "packedWith": "git archive", "prefix": format!("{}/", self.top), "scripts": [] }));
        let reason = "the published file has the header that `git archive` writes";
        let assists = vec![assist("packer", "git archive", reason)];
        Described { words: "git archive".to_owned(), parameters, assists, ..Described::default() }
    }

    /// Makes the source tree a checkout of the commit.
    pub async fn fetch(&self, build_dir: &BuildDir) -> Result<Inputs, BuildError> {
        check_out(build_dir, &self.head).await?;
        Ok(Inputs::default())
    }

    /// Packs the commit into a file of this name.
    pub async fn rebuild(&self, build_dir: &BuildDir, name: &FileName, cache: &Cache) -> Result<Built, BuildError> {
        let mut seen = Vec::new();
        let argv = ["sh", "-c", PACK, "sh", OUT, SOURCE, &self.top, name.as_str()].map(str::to_owned).into();
        let variables = [("GIT_CONFIG_NOSYSTEM", "1"), ("GIT_CONFIG_GLOBAL", "/dev/null"), ("GIT_ATTR_NOSYSTEM", "1")];
        let variables = variables.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        let task = Task { argv, variables, network: Network::None, folders: Vec::new(), tools: Mode::ReadOnly };
        ended(build_dir, task, &mut seen).await?;
        store(build_dir, build_dir.out(), name.clone(), cache, seen).await
    }
}
