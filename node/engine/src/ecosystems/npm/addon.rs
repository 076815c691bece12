//! Compiles a Node.js addon of Rust, as `napi build --use-napi-cross` does for x86-64 Linux. SPEC build-types: Node.js addons.
//!
//! That build takes its linker from the npm registry, so it depends on no container image and on nothing of the publisher's system.

mod project;

use quorate_inspect::checkout::tree;
use quorate_inspect::source::Candidate;
use quorate_proto::Timestamp;
use quorate_proto::result::Phase;
use quorate_rules::contents::PackageFile;
use serde_json::json;

use super::Npm;
use super::addon_info::AddonInfo;
use super::plan::addon::{self, OUTPUT};
use crate::build_dir::{BuildDir, BuildError, Failure};
use crate::compiled::{Compiled, Program};
use crate::ecosystem::{Described, assist, object};
use crate::executor::subject::{OwnRegistry, Subject};
use crate::node_project::checkout_path;

/// The maximum size of a compiled addon, in bytes.
const BYTES_MAX: u64 = 256 << 20;

/// The addon of one release.
pub(crate) struct AddonRequest<'a> {
    /// The release's commit. The build directory has its files.
    pub(crate) candidate: &'a Candidate,
    pub(crate) released_at: Option<Timestamp>,
    pub(crate) member: &'a PackageFile,
    pub(crate) info: &'a AddonInfo,
}

impl Npm {
    pub(crate) async fn compile_addon(&self, build_dir: &BuildDir, request: &AddonRequest<'_>) -> Result<Compiled, BuildError> {
        let AddonRequest { candidate, released_at, member, info } = *request;
        let root = build_dir.source();
        if std::env::consts::ARCH != "x86_64" {
            return Err(Failure::found(Phase::Plan, "only a node on x86-64 can compile this addon").into());
        }
        let project = project::find(&root, &info.name)?;
        let mut plan = addon::plan(&project, info, released_at.map(Timestamp::unix_seconds))?;
        plan.recipe.source.path = checkout_path(candidate);
        let subject = Subject::new(candidate, &"addon".parse().expect("a word is a file name"), released_at, OwnRegistry::None);
        let execution = self.executor.prepare(plan, subject).await?;
        let mut described = Described { tools: execution.tools.described(), ..Described::default() };
        if !described.tools.iter().any(|tool| tool.name == "rustc" && tool.version == info.rustc) {
            return Err(
                Failure::found(Phase::Plan, format!("{} needs rustc {}, which this node cannot get", member.path, info.rustc)).into()
            );
        }
        let mut inputs = self.executor.fetch(&execution, build_dir).await?;
        let (violations, assists) = self.executor.finish_in_tree(&execution, build_dir).await?;
        inputs.violations.extend(violations);

        let content = tree::read(&root, project.folder.join(OUTPUT), BYTES_MAX);
        let content = content.ok().flatten().ok_or_else(|| Failure::found(Phase::Build, "the build has made no addon that can be read"))?;
        let (digest, _) = self.context.cache.put(&content)?;
        let reason = "the node compiled it with the version of Rust that it names, and with the cross toolchain of napi-rs";
        described.assists = [assist("node-addon", &member.path, reason)].into_iter().chain(assists).collect();
        described.parameters =
            object(json!({ "nodeAddon": { "member": member.path, "sha256": digest.to_hex(), "recipe": execution.recipe } }));
        let program = Program { path: member.path.clone(), digest, is_identical: digest == member.packed.digest };
        // Without a lock file the publisher may have had other crates, so no other commit counts as built in the same way.
        let unlocked = candidate.source.commit.clone().filter(|_| !project.has_cargo_lock);
        Ok(Compiled { programs: vec![program], described, inputs, recipe: project.settings.into_iter().chain(unlocked).collect() })
    }
}
