//! Fetches the modules of programs through the recording proxy, and compiles the programs without a network.

use std::collections::BTreeMap;
use std::fs;

use quorate_inspect::git::repository::adopt::Head;
use quorate_inspect::git::repository::remote::Depth;
use quorate_inspect::source::{Candidate, Material};
use quorate_proto::Digest;
use quorate_proto::result::Phase;
use quorate_rules::contents::PackageFile;
use serde_json::{Value, json};

use super::binary::BuildInfo;
use super::flags;
use super::plan::{Basis, Checkout, HEADER_CALL, Plan, plan};
use super::recipes::Recipes;
use crate::build_dir::{BuildDir, BuildError, Failure, OUT, TOOLS, Task};
use crate::compiled::{Compiled, Program};
use crate::ecosystem::{Context, Described, assist};
use crate::executor::proxies::go::{self as proxy, PORT};
use crate::executor::toolchains::go::Go;
use crate::fetch::{Inputs, check_out};
use crate::rebuild::{Built, blocking, store};
use crate::sandbox::{Mode, Network};

/// The folder of Go's build cache, below the tools folder.
const CACHE: &str = "cache";
/// The name of a compiled program in the output folder.
const PROGRAM: &str = "program";
/// The untracked file that makes Go call a checkout modified.
const UNTRACKED: &str = "untracked-by-quorate";
const GO_IN_FOLDER: &str = r#"cd "./$1" && shift && exec "$GOROOT/bin/go" "$@""#;
/// Builds Go's linker without the call `$1` in the folder `$2`, and a script that makes Go use this linker.
const BUILD_LINKER: &str = r#"set -e; cd "$2"; main=$GOROOT/src/cmd/link/internal/ld/main.go
sed "s|$1|//&|" "$main" >linker.txt
printf '{"Replace":{"%s":"%s"}}' "$main" "$2/linker.txt" >overlay.json
GOOS= GOARCH= "$GOROOT/bin/go" build -trimpath -overlay overlay.json -o link cmd/link
printf '#!/bin/sh\ncase $1 in */link) shift; exec %s/link "$@"; esac\nexec "$@"\n' "$2" >with-link
chmod +x with-link"#;

/// The programs of one release.
pub struct Request<'a> {
    /// The release's commit. The build directory has its files.
    pub candidate: &'a Candidate,
    /// The release's version.
    pub version: &'a str,
    /// The published programs.
    pub programs: &'a [(&'a PackageFile, BuildInfo)],
}

/// One program with its compiler.
struct Site<'a> {
    context: &'a Context,
    build_dir: &'a BuildDir,
    go: Go,
    plan: &'a Plan,
}

/// Compiles the programs. Fails before the first build if one of them cannot be planned.
pub async fn compile(context: &Context, build_dir: &BuildDir, request: &Request<'_>) -> Result<Compiled, BuildError> {
    let Request { candidate, version, programs } = *request;
    let Material::Commit { repository, commit, .. } = &candidate.material else {
        return Err(Failure::found(Phase::Plan, "Go programs are compiled only from a commit").into());
    };
    let tree = build_dir.source();
    let recipes = blocking(move || Ok(Recipes::read(&tree))).await?;
    let mut compiled = Compiled { recipe: flags::templates(&recipes), ..Compiled::default() };
    let planned = |(member, info): &(&PackageFile, BuildInfo)| {
        let basis = Basis { path: &member.path, info, recipes: &recipes, templates: &compiled.recipe, version, commit };
        plan(&basis).map_err(|refusal| Failure::found(Phase::Plan, format!("the Go program {} {refusal}", member.path)))
    };
    let plans = programs.iter().map(planned).collect::<Result<Vec<_>, _>>()?;
    if plans.iter().any(|plan| plan.checkout != Checkout::None) {
        // Go names the module's version after the nearest tag.
        let tag = candidate.source.reference.clone().filter(|name| name.starts_with("refs/tags/"));
        let depth = if tag.is_some() { Depth::Tips } else { Depth::History };
        check_out(build_dir, &Head { repository: repository.clone(), commit: commit.clone(), tag, depth }).await?;
    }
    build_dir.hand_over()?;
    let mut parameters = Vec::new();
    for ((member, _), plan) in programs.iter().zip(&plans) {
        let missing = || Failure::found(Phase::Plan, format!("{} needs Go {}, which this node cannot get", member.path, plan.go));
        let site = Site { context, build_dir, go: Go::get(context, &plan.go).await?.ok_or_else(missing)?, plan };
        site.fetch(&mut compiled.inputs).await?;
        let (built, ldflags) = site.build(member.packed.digest).await?;
        parameters.push(json!({ "member": member.path, "sha256": built.digest.to_hex(), "ldflags": ldflags, "plan": plan }));
        compiled.add(member, built, site);
    }
    compiled.described.parameters.insert("goPrograms".to_owned(), Value::Array(parameters));
    Ok(compiled)
}

impl Compiled {
    fn add(&mut self, member: &PackageFile, built: Built, site: Site<'_>) {
        let Described { assists, tools, .. } = &mut self.described;
        let target = ["GOOS", "GOARCH"].map(|name| site.plan.target.get(name).map_or("", String::as_str)).join("/");
        let value = format!("{}: {} for {target}", member.path, site.plan.package);
        assists.push(assist("go-program", &value, "the node compiled it with the Go version and the target that the program names"));
        if site.plan.omits_header {
            assists.push(assist("go-linker", &member.path, "the repository builds Go's linker without the header that names Go's version"));
        }
        if !tools.contains(&site.go.tool) {
            tools.push(site.go.tool);
        }
        self.inputs.violations.extend(built.violations);
        self.programs.push(Program { path: member.path.clone(), digest: built.digest, is_identical: built.digest == member.packed.digest });
    }
}

impl Site<'_> {
    /// Listing the packages downloads just the modules that this target needs.
    async fn fetch(&self, inputs: &mut Inputs) -> Result<(), BuildError> {
        let list = |network| self.go("list", &["-deps".to_owned(), "-f={{if false}}{{end}}".to_owned()], network);
        let fetched = proxy::fetch(self.context, &self.go.root, self.build_dir, list).await?;
        inputs.violations.extend(fetched.violations);
        inputs.files.extend(fetched.files);
        Ok(())
    }

    /// Tries the linker flags until the program has the published digest. Returns the first try if none gives it.
    async fn build(&self, published: Digest) -> Result<(Built, &str), BuildError> {
        let untracked = self.build_dir.source().join(UNTRACKED);
        // Neither call follows a link that the source has put there.
        let _ = fs::remove_file(&untracked);
        if self.plan.checkout == Checkout::Modified {
            let _ = fs::File::create_new(&untracked);
        }
        let mut options = vec![format!("-o={OUT}/{PROGRAM}")];
        if self.plan.omits_header {
            let finished =
                self.build_dir.run(self.task(BUILD_LINKER, vec![HEADER_CALL.to_owned(), TOOLS.to_owned()], Network::None)).await?;
            self.build_dir.check(Phase::Build, &finished)?;
            options.push(format!("-toolexec={TOOLS}/with-link"));
        }
        let mut first = None;
        for ldflags in &self.plan.ldflags {
            let task = self.go("build", &[&options[..], &[format!("-ldflags={ldflags}")]].concat(), Network::None);
            let finished = self.build_dir.run(task).await?;
            let seen = self.build_dir.check(Phase::Build, &finished)?;
            let name = PROGRAM.parse().map_err(std::io::Error::other)?;
            let built = store(self.build_dir, self.build_dir.out(), name, &self.context.cache, seen).await?;
            if built.digest == published {
                return Ok((built, ldflags));
            }
            first.get_or_insert((built, ldflags.as_str()));
        }
        Ok(first.expect("every plan has the usual flags"))
    }

    fn go(&self, command: &str, options: &[String], network: Network) -> Task {
        let first = [self.plan.module.to_string_lossy().into_owned(), command.to_owned()];
        let arguments = [&first[..], &self.plan.arguments, options, std::slice::from_ref(&self.plan.package)].concat();
        self.task(GO_IN_FOLDER, arguments, network)
    }

    fn task(&self, script: &str, arguments: Vec<String>, network: Network) -> Task {
        let argv = ["/bin/sh", "-c", script, "sh"].map(str::to_owned).into_iter().chain(arguments).collect();
        let proxy = if matches!(network, Network::None) { "off".to_owned() } else { format!("http://127.0.0.1:{PORT}") };
        let own = [
            ("GOROOT", &*self.go.root.to_string_lossy()),
            ("GOPROXY", &proxy),
            ("GOPATH", &format!("{TOOLS}/go")),
            ("GOCACHE", &format!("{TOOLS}/{CACHE}")),
            ("GOFLAGS", "-modcacherw"),
            ("GOENV", "off"),
            ("GOTOOLCHAIN", "local"),
            // Go refuses a module that is not in `go.sum`, so it needs no other source of digests.
            ("GOSUMDB", "off"),
            ("CGO_ENABLED", "0"),
        ]
        .map(|(name, value)| (name.to_owned(), value.to_owned()));
        let variables: BTreeMap<_, _> = self.plan.target.clone().into_iter().chain(own).collect();
        Task { argv, variables, network, folders: self.go.folders(), tools: Mode::ReadWrite }
    }
}
