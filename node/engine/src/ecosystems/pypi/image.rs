//! Builds compiled wheels in the publisher's build image: the one that the release workflow pins, or else the operator's.
//!
//! The image supplies Python, the compiler and auditwheel. Everything else is as for other wheels. SPEC: `docs/reference/build-images.md`.

mod call;
mod compilers;
mod options;
mod pinned;
mod setup;
mod table;
mod tags;

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use quorate_proto::FileName;
use quorate_proto::result::{Phase, Tool};
use quorate_registries::cache::Cache;
use tokio::sync::Mutex;

use super::hints::Hints;
use crate::build_dir::{BuildDir, BuildError, Failure, OUT, System, Task};
use crate::ecosystem::{BUILD_IMAGE, Context, assist, tool};
use crate::environment::{Image, Platform, Python, Surroundings};
use crate::executor::subject::Plan;
use crate::proxy::describe;
use crate::rebuild::{Built, blocking, store};
use crate::sandbox::{Exit, Mode, Network};
use crate::workflow::Publication;
use call::Call;
use pinned::Pin;
use setup::Setup;
use tags::Tags;

/// Where cibuildwheel puts the source. Debugging information contains this path.
const PROJECT: &str = "/project";

/// Runs the program `$0` with the first of the interpreters `$@` that the image has.
const FIRST_PYTHON: &str = r#"for python; do command -v "$python" >/dev/null && exec "$python" -I -c "$0"; done; exit 99"#;
/// How that script ends if the image has none of them.
const NO_PYTHON: Exit = Exit::Code(99);

/// Repairs the wheel `$2` for the platform `$1`, and leaves the result alone in the folder `$3`.
const REPAIR: &str = r#"command -v auditwheel >/dev/null || { echo "the build image has no auditwheel, which $1 needs"; exit 1; }
rm -rf "$3" && exec auditwheel repair --plat "$1" --wheel-dir "$3" "$2""#;
/// Runs the publisher's command `$2` in the place of that, with the empty folder `$1` for its result.
const OWN_REPAIR: &str = r#"rm -rf "$1" && mkdir "$1" && exec /bin/sh -c "$2""#;
/// The folder of the repaired wheel, in the build's result.
const REPAIRED: &str = "repaired";

/// The operator's images. Each is opened when the first wheel needs it.
#[derive(Debug, Default)]
pub(super) struct Images {
    opened: Mutex<Opened>,
}

#[derive(Debug, Default)]
struct Opened {
    images: BTreeMap<PathBuf, Arc<Image>>,
    builders: BTreeMap<Tags, Option<Builder>>,
}

/// An image, and its Python for wheels with certain tags.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Builder {
    image: Arc<Image>,
    platform: Platform,
    pub(super) python: Python,
    /// The release's name for the image. `None` if it is the operator's.
    pin: Option<Pin>,
    /// The release's settings for cibuildwheel.
    setup: Option<Setup>,
}

/// The hints for a compiled wheel, if cibuildwheel builds it. Those of the jobs for other files would mislead.
pub(super) fn hints(publications: &[Publication], wheel: &FileName, folder: &Path) -> Option<Hints> {
    Call::all(publications, &Tags::of(wheel)?, folder).first().map(Call::hints)
}

impl Images {
    /// The builder of a compiled wheel. `None` if no image is for its platform, or if that image lacks its Python.
    pub(super) async fn builder(&self, wheel: &FileName, context: &Context) -> Result<Option<Builder>, BuildError> {
        let Some(tags) = Tags::of(wheel) else { return Ok(None) };
        let Some(rule) = context.images.iter().find(|rule| rule.platform == tags.platform()) else { return Ok(None) };
        // A broken image is a fault of the node, and gives no result.
        let unusable = |why: String| io::Error::other(format!("cannot use the build image {}: {why}", rule.path.display()));
        let mut opened = self.opened.lock().await;
        // The node may have removed an unpacked image from its cache, between two builds.
        if opened.images.values().any(|image| !image.folder.is_dir()) {
            *opened = Opened::default();
        }
        if let Some(known) = opened.builders.get(&tags) {
            return Ok(known.clone());
        }
        let image = match opened.images.get(&rule.path) {
            Some(image) => Arc::clone(image),
            None => Arc::new(Box::pin(Image::open(&rule.path, &context.cache)).await.map_err(|error| unusable(describe(&error)))?),
        };
        opened.images.insert(rule.path.clone(), Arc::clone(&image));
        let python = Box::pin(python_in(&image, &tags, context)).await?.map_err(unusable)?;
        if python.is_none() {
            tracing::warn!(image = %rule.path.display(), %wheel, "the build image lacks the Python of this wheel, so it is not built");
        }
        let builder = python.map(|python| Builder { image, platform: rule.platform, python, pin: None, setup: None });
        opened.builders.insert(tags, builder.clone());
        Ok(builder)
    }
}

/// Asks the image for the Python of these tags, in the sandbox. The inner error says why that does not work.
async fn python_in(image: &Image, tags: &Tags, context: &Context) -> Result<Result<Option<Python>, String>, BuildError> {
    let build_dir = context.build_dir(context.limits.clone())?;
    build_dir.enter(system(image));
    build_dir.hand_over()?;
    let finished = build_dir.run(shell(FIRST_PYTHON, Python::QUESTION, &tags.interpreters())).await?;
    let said = finished.log_tail.lines().last().unwrap_or_default();
    Ok(match finished.exit {
        // Its folders are in the image, and not on this machine.
        Exit::Code(0) => {
            Python::from_answer(said).map(|python| tags.are_made_by(&python.version).then(|| Python { folders: Vec::new(), ..python }))
        }
        NO_PYTHON => Ok(None),
        _ => Err(format!("its Python does not run: {said}")),
    })
}

fn system(image: &Image) -> System {
    System { root: image.folder.clone(), source: PROJECT.into(), variables: image.variables.clone() }
}

fn shell(script: &str, name: &str, arguments: &[String]) -> Task {
    let argv = ["/bin/sh", "-c", script, name].map(str::to_owned).into_iter().chain(arguments.iter().cloned()).collect();
    Task { argv, variables: BTreeMap::new(), network: Network::None, folders: Vec::new(), tools: Mode::ReadOnly }
}

/// The published wheel, and the variables of its rebuild.
pub(super) struct Wanted<'a> {
    pub(super) name: &'a FileName,
    pub(super) path: PathBuf,
    pub(super) variables: BTreeMap<String, String>,
}

impl Builder {
    /// Makes a plan one for this image, with the release's settings.
    pub(super) fn apply(&self, plan: &mut Plan) {
        let origin = match &self.pin {
            Some(pin) => format!("{}, which the release workflow pins", pin.image.whole()),
            None => "the image that the operator has for its platform".to_owned(),
        };
        let reason = format!("the wheel has compiled members; it was built in {origin}");
        plan.assists.push(assist(BUILD_IMAGE, &format!("{} {}", self.platform, self.image.digest), &reason));
        if let Some(setup) = &self.setup {
            setup.apply(plan);
        }
    }

    /// The image as tools of a result, by which `quorate affected` finds it. A registry may show the digest of its index instead.
    pub(super) fn tools(&self) -> Vec<Tool> {
        let name = self.pin.as_ref().map_or_else(|| self.platform.to_string(), Pin::name);
        let tag = self.pin.as_ref().and_then(|pin| pin.image.tag());
        let version = tag.map_or_else(|| self.image.digest.to_hex(), str::to_owned);
        let index = self.image.index.map(|index| tool(&format!("{name}-index"), &version, Some(index)));
        let table = self.pin.as_ref().and_then(|pin| pin.table.clone());
        [tool(&name, &version, Some(self.image.digest))].into_iter().chain(index).chain(table).collect()
    }

    /// Makes all further commands of a build run in the image.
    pub(super) fn enter(&self, build_dir: &BuildDir) -> Surroundings {
        build_dir.enter(system(&self.image));
        self.image.surroundings.clone()
    }

    /// Repairs a built wheel. Fails if it shows that the image is not the publisher's, because its differences would prove nothing.
    pub(super) async fn finish(&self, built: Built, wanted: Wanted<'_>, build_dir: &BuildDir, cache: &Cache) -> Result<Built, BuildError> {
        let built = match self.repair_of(&built.name) {
            Some(task) => self.repair(built, Task { variables: wanted.variables, ..task }, build_dir, cache).await?,
            None => built,
        };
        let failed = |summary: String| Failure { violations: built.violations.clone(), ..Failure::found(Phase::Build, summary) };
        if Tags::of(&built.name) != Tags::of(wanted.name) {
            return Err(failed(format!("the build image made {}, which has other tags than the published wheel", built.name)).into());
        }
        let (published, cache, digest) = (wanted.path, cache.clone(), built.digest);
        let lacking = blocking(move || {
            let rebuilt = cache.get(digest).ok_or_else(|| io::Error::from(io::ErrorKind::NotFound))?;
            Ok(compilers::lacking(&published, &rebuilt)?)
        });
        match lacking.await? {
            Some(compiler) => {
                Err(failed(format!("the published wheel was compiled by `{compiler}`, which the build in the image did not use")).into())
            }
            None => Ok(built),
        }
    }

    /// The command that repairs a built wheel, if one is due.
    fn repair_of(&self, built: &FileName) -> Option<Task> {
        let (wheel, folder) = (format!("{OUT}/{built}"), format!("{OUT}/{REPAIRED}"));
        if let Some(own) = self.setup.as_ref().and_then(|setup| setup.repair.as_ref()) {
            let command = own.replace("{wheel}", &wheel).replace("{dest_dir}", &folder);
            return (!command.is_empty()).then(|| shell(OWN_REPAIR, "sh", &[folder, command]));
        }
        let is_bare = Tags::of(built).is_some_and(|tags| tags.platform() == Platform::Linux);
        (is_bare && self.platform != Platform::Linux).then(|| shell(REPAIR, "sh", &[self.platform.to_string(), wheel, folder]))
    }

    async fn repair(&self, built: Built, task: Task, build_dir: &BuildDir, cache: &Cache) -> Result<Built, BuildError> {
        let with_earlier =
            |failure: Failure| Failure { violations: [built.violations.as_slice(), &failure.violations].concat(), ..failure };
        let seen = build_dir.check(Phase::Build, &build_dir.run(task).await?).map_err(with_earlier)?;
        // The build chose what is at this path, and a link would lead to a folder of this machine.
        let folder = Some(build_dir.out().join(REPAIRED)).filter(|folder| folder.symlink_metadata().is_ok_and(|data| data.is_dir()));
        let made = folder.and_then(|folder| {
            let name: FileName = std::fs::read_dir(&folder).ok()?.next()?.ok()?.file_name().to_str()?.parse().ok()?;
            Some((folder, name))
        });
        let (folder, name) = made.ok_or_else(|| with_earlier(Failure::found(Phase::Build, "auditwheel made no wheel")))?;
        let repaired = store(build_dir, folder, name, cache, [built.violations, seen].concat()).await?;
        let repair = assist("auditwheel", &self.platform.to_string(), "the published wheel has this platform tag, which auditwheel gives");
        Ok(Built { assists: [built.assists, vec![repair]].concat(), ..repaired })
    }
}
