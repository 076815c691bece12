//! Plans the build of one program. Takes from its build information only what cannot bring in other code. Pure.

use std::collections::BTreeMap;
use std::path::PathBuf;

use quorate_rules::contents::file_kinds::file_name;
use serde::Serialize;

use super::binary::BuildInfo;
use super::flags::{self, Values};
use super::recipes::Recipes;

/// Variables that choose the target.
const TARGET: [&str; 11] =
    ["GOOS", "GOARCH", "GO386", "GOAMD64", "GOARM", "GOARM64", "GOMIPS", "GOMIPS64", "GOPPC64", "GORISCV64", "GOWASM"];
/// Settings that are not passed on. Go derives them from the source, or the repository states them.
const IGNORED: [&str; 7] = ["DefaultGODEBUG", "-ldflags", "-pgo", "vcs", "vcs.modified", "vcs.revision", "vcs.time"];
/// Build tags of Go's standard library.
const STANDARD_TAGS: [&str; 4] = ["netgo", "osusergo", "purego", "timetzdata"];
/// The call that some projects remove from Go's linker, so that scanners do not recognise their program.
pub(super) const HEADER_CALL: &str = "ctxt.buildinfo";

/// Everything that the build of one program needs. The provenance shows it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Plan {
    pub(super) go: String,
    /// The module's folder in the source, and the main package in it.
    pub(super) module: PathBuf,
    pub(super) package: String,
    pub(super) target: BTreeMap<String, String>,
    pub(super) arguments: Vec<String>,
    pub(super) checkout: Checkout,
    /// Whether the linker is built without [`HEADER_CALL`].
    pub(super) omits_header: bool,
    /// The linker flags to try.
    #[serde(skip)]
    pub(super) ldflags: Vec<String>,
}

/// What the program says about the git checkout in which it was built.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Checkout {
    None,
    Clean,
    /// An empty untracked file is enough for that.
    Modified,
}

/// Input for a plan.
pub(super) struct Basis<'a> {
    /// The program's path in the published file.
    pub(super) path: &'a str,
    pub(super) info: &'a BuildInfo,
    pub(super) recipes: &'a Recipes,
    pub(super) templates: &'a [String],
    pub(super) version: &'a str,
    pub(super) commit: &'a str,
}

/// Why a program is not built. Each text follows the program's name.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Refusal {
    #[error("names no released version of Go")]
    Version,
    #[error("was built with {0}, which the node does not repeat")]
    Setting(String),
    #[error("was built without -trimpath, so it has the folders of the publisher's machine in it")]
    Paths,
    #[error("was built from {0}, which is not a package of this repository")]
    Foreign(String),
    #[error("was built with {0}, which no build file of the repository names")]
    Unnamed(String),
}

pub(super) fn plan(basis: &Basis<'_>) -> Result<Plan, Refusal> {
    let Basis { info, recipes, version, commit, .. } = *basis;
    let go = match info.go_version.split('.').map(str::parse).collect::<Result<Vec<u16>, _>>().as_deref() {
        Ok([1, minor]) => format!("1.{minor}.0"),
        Ok([1, minor, patch]) => format!("1.{minor}.{patch}"),
        _ => return Err(Refusal::Version),
    };
    let (target, mut arguments) = settings(info, recipes)?;
    let is_plain =
        |part: &str| !part.starts_with('.') && !part.is_empty() && part.chars().all(|c| c.is_alphanumeric() || "-_.".contains(c));
    let found = recipes.module_with(&info.main).filter(|(_, _, inside)| inside.is_empty() || inside.split('/').all(is_plain));
    let (module, folder, inside) = found.ok_or_else(|| Refusal::Foreign(info.main.clone()))?;
    // A repository also has programs for its developers, which must not take the place of the released one.
    let is_named = file_name(basis.path).split('.').next() == Some(file_name(inside)) || recipes.has(&format!("./{inside}"));
    if !inside.is_empty() && !is_named {
        return Err(Refusal::Unnamed(format!("the main package {inside}")));
    }
    let checkout = match (info.setting("vcs"), info.setting("vcs.modified")) {
        ("git", "true") => Checkout::Modified,
        ("git", _) => Checkout::Clean,
        _ => Checkout::None,
    };
    arguments.push(format!("-buildvcs={}", checkout != Checkout::None));
    Ok(Plan {
        go,
        module: folder.to_owned(),
        package: format!("./{inside}"),
        target,
        arguments,
        checkout,
        omits_header: !info.has_header && recipes.has(HEADER_CALL),
        ldflags: flags::candidates(basis.templates, &Values { module, version, commit, times: &info.times }),
    })
}

/// The variables and the arguments. Refuses every setting that is not known to be harmless.
fn settings(info: &BuildInfo, recipes: &Recipes) -> Result<(BTreeMap<String, String>, Vec<String>), Refusal> {
    let (mut target, mut arguments) = (BTreeMap::new(), Vec::new());
    for (name, value) in &info.settings {
        let is_word = value.len() <= 200 && value.chars().all(|c| c.is_ascii_alphanumeric() || "_.,".contains(c));
        match (name.as_str(), value.as_str()) {
            ("-compiler", "gc") | ("-buildmode", "exe") | ("CGO_ENABLED", "0") => {}
            ("-trimpath", "true") | ("-buildmode", "pie") => arguments.push(format!("{name}={value}")),
            ("-tags", _) if is_word => {
                if let Some(tag) = value.split(',').find(|tag| !STANDARD_TAGS.contains(tag) && !recipes.has_build_tag(tag)) {
                    return Err(Refusal::Unnamed(format!("the build tag {tag}")));
                }
                arguments.push(format!("{name}={value}"));
            }
            (known, _) if TARGET.contains(&known) && is_word => drop(target.insert(name.clone(), value.clone())),
            // `CGO_ENABLED` says more than the flags of the C compiler beside it.
            (known, _) if IGNORED.contains(&known) || (known.starts_with("CGO_") && known.ends_with("FLAGS")) => {}
            _ => return Err(Refusal::Setting(format!("{name}={value}"))),
        }
    }
    if info.setting("-trimpath").is_empty() { Err(Refusal::Paths) } else { Ok((target, arguments)) }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn planned(main: &str, (name, value): (&str, &str)) -> Result<Plan, Refusal> {
        let settings = [("-trimpath", "true"), ("GOOS", "linux"), (name, value)].map(|(name, value)| (name.to_owned(), value.to_owned()));
        let info = BuildInfo { go_version: "1.20".to_owned(), main: main.to_owned(), settings: settings.into(), ..BuildInfo::default() };
        let modules = vec![("a.example/m".to_owned(), "go".into())];
        let recipes = Recipes { texts: vec!["go build -tags slim ./cli".to_owned()], modules, has_goreleaser: false };
        plan(&Basis { path: "bin/demo.exe", info: &info, recipes: &recipes, templates: &[], version: "1.0.0", commit: "" })
    }

    #[test]
    fn the_uploader_cannot_choose_flags_that_bring_in_code() {
        let plain = planned("a.example/m", ("CGO_ENABLED", "0")).unwrap();
        assert_eq!((plain.go.as_str(), plain.omits_header), ("1.20.0", false));
        assert_eq!(planned("a.example/m", ("-ldflags", "-X main.server=other.example")), Ok(plain));
        for setting in [("-toolexec", "x"), ("-overlay", "x"), ("-gcflags", "-B"), ("CGO_ENABLED", "1"), ("GOFLAGS", "x"), ("GOOS", "a -b")]
        {
            assert!(matches!(planned("a.example/m", setting), Err(Refusal::Setting(_))), "{setting:?}");
        }
        assert!(matches!(planned("a.example/m", ("-tags", "slim,insecure")), Err(Refusal::Unnamed(_))));
        assert!(planned("a.example/m", ("-tags", "slim,netgo")).unwrap().arguments.contains(&"-tags=slim,netgo".to_owned()));
    }

    #[test]
    fn the_main_package_is_one_that_the_repository_releases() {
        let package = |main| planned(main, ("GOARCH", "arm64")).map(|plan| plan.package);
        assert_eq!((package("a.example/m/cmd/demo"), package("a.example/m/cli")), (Ok("./cmd/demo".to_owned()), Ok("./cli".to_owned())));
        assert!(matches!(package("a.example/m/tools/debug"), Err(Refusal::Unnamed(_))));
        for main in ["other.example/demo", "a.example/mdemo", "a.example/m/../demo", "a.example/m/.../demo"] {
            assert!(matches!(package(main), Err(Refusal::Foreign(_))), "{main}");
        }
    }
}
