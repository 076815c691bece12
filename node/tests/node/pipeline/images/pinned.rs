//! Compiled wheels whose release workflow pins the image through cibuildwheel. The images, the project and the table of images are our own.

use quorate_proto::Digest;
use quorate_tests::cluster::Registry;
use quorate_tests::images::{blob, list, zip};
use serde_json::json;

use super::image::{COMPILER, tar};
use super::*;

const REPOSITORY: &str = "registry.example/pypa/linux";
/// Compiles only with a variable of cibuildwheel's settings, and depends on the version of the image.
const PINNED_CODE: &str = "int limit(void) { return LIMIT + IMAGE; }\n";
const SETTINGS: &str = "[tool.cibuildwheel]\nenvironment = { CFLAGS = '-DLIMIT=100' }\n";
const PUBLISHERS_FLAGS: &str = "-DLIMIT=100";

/// A project with the releases 1.0 and 2.0. Release N runs cibuildwheel 3.N.0, which pins version N of the image.
struct Project {
    bench: Bench,
    rules: Vec<String>,
    /// The references in the tables of both versions of cibuildwheel.
    pins: [String; 2],
}

fn write_release(folder: &Path, number: usize, settings: &str) {
    write_source(folder, PINNED_CODE, MANYLINUX);
    let backend = BACKEND.replace("demo-1.0", &format!("demo-{number}.0")).replace("\\nVersion: 1.0", &format!("\\nVersion: {number}.0"));
    fs::write(folder.join("backend.py"), backend).unwrap();
    fs::write(folder.join("pyproject.toml"), PYPROJECT.replace("1.0", &format!("{number}.0")) + settings).unwrap();
    let workflow = format!(
        "jobs:\n  wheels:\n    steps:\n    - uses: pypa/cibuildwheel@{} # v3.{number}.0\n  \
         upload:\n    needs: wheels\n    steps:\n    - run: twine upload wheelhouse/*\n",
        number.to_string().repeat(39) + "a"
    );
    fs::create_dir_all(folder.join(".github/workflows")).unwrap();
    fs::write(folder.join(".github/workflows/release.yml"), workflow).unwrap();
}

/// The wheel of a release, as it comes out of the image of its number with these flags.
fn wheel(number: usize, flags: &str) -> Wheel {
    let folder = tempfile::tempdir().unwrap();
    write_release(folder.path(), number, "");
    compiled(folder.path(), &format!("-DIMAGE={number} {flags}"))
}

impl Project {
    fn new(settings: [&str; 2]) -> Self {
        let mut bench = Bench::new(None);
        let repository = bench.folder.path().join("example+demo");
        fs::create_dir(&repository).unwrap();
        git(&repository, &["init", "--quiet"]);
        for (number, settings) in (1..).zip(settings) {
            write_release(&repository, number, settings);
            commit(&repository, COMMITTED);
            git(&repository, &["tag", &format!("v{number}.0")]);
        }
        bench.config.git.mirrors =
            vec![format!("https://github.com/={}/{{owner}}+{{name}}", bench.folder.path().display()).parse().unwrap()];
        Self { bench, rules: Vec::new(), pins: [1, 2].map(|number| format!("{REPOSITORY}:{number}")) }
    }

    /// An engine whose index has these wheels, the oldest first.
    async fn engine(&self, wheels: [&Wheel; 2]) -> Engine {
        let mut index = Index::new(Vec::new());
        for ((name, bytes), day) in wheels.into_iter().zip(["2024-05-10T00:00:00Z", "2024-06-01T00:00:00Z"]) {
            index.add(name, day, Answer::Bytes(bytes.clone()));
        }
        index.add("helper-1.0-py3-none-any.whl", COMMITTED, Answer::Bytes(wheel_of("helper", "1.0", HELPER)));
        let architecture = Platform::Linux.to_string().replace("linux_", "");
        for (number, pin) in (1..).zip(&self.pins) {
            let members = [
                ("cibuildwheel/resources/pinned_docker_images.cfg", format!("[{architecture}]\nmanylinux_2_28 = {pin}\n")),
                (
                    "cibuildwheel/resources/defaults.toml",
                    format!("[tool.cibuildwheel]\nmanylinux-{architecture}-image = 'manylinux_2_28'\n"),
                ),
            ];
            index.add(&format!("cibuildwheel-3.{number}.0-py3-none-any.whl"), COMMITTED, Answer::Bytes(zip(&members)));
        }
        let mut config = self.bench.config.clone();
        config.registries = [("pypi".to_owned(), index.start().await.url())].into();
        Engine::new(config).unwrap().with_image_repositories(self.rules.iter().map(|rule| rule.parse().unwrap()).collect())
    }

    async fn rebuilt(&self, wheels: [&Wheel; 2]) -> Finding {
        Box::pin(self.engine(wheels).await.rebuild(&job(2), &Silent)).await.unwrap()
    }
}

fn job(number: usize) -> Job {
    Job::of(format!("pkg:pypi/demo@{number}.0").parse().unwrap())
}

fn conclusion(finding: &Finding) -> Conclusion {
    finding.account.as_ref().unwrap().conclusion
}

/// An image with the Python of the wheels, and its compiler in a version.
fn image(number: usize) -> Image {
    let image = Image::new();
    image.link_python(&format!("opt/python/{0}-{0}/bin/python", image.python));
    script(&image.root().join(COMPILER).join("cc"), &compiler(number));
    image
}

fn compiler(number: usize) -> String {
    format!("exec gcc -DIMAGE={number} $CFLAGS \"$@\"")
}

/// Pushes both versions of the image as `copies/linux`, and returns their digests.
fn push(registry: &Registry) -> [Digest; 2] {
    let base = tar(&[&image(0).root()]);
    [1, 2].map(|number| {
        let (folder, own) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        script(&own.path().join(COMPILER).join("cc"), &compiler(number));
        let (layout, layers) = (folder.path(), [&base, &tar(&[own.path()])]);
        let config = json!({
            "os": "linux", "architecture": quorate_node::deb::release::machine(), "config": { "Env": [format!("PATH=/{COMPILER}:/usr/bin:/bin")] },
            "rootfs": { "type": "layers", "diff_ids": layers.map(|layer| Digest::of(layer)) },
        });
        let manifest = json!({
            "schemaVersion": 2, "mediaType": "application/vnd.oci.image.manifest.v1+json",
            "config": blob(layout, "config.v1+json", config.to_string().as_bytes()), "layers": layers.map(|layer| blob(layout, "layer.v1.tar", layer)),
        });
        list(layout, &[blob(layout, "manifest.v1+json", manifest.to_string().as_bytes())]);
        registry.client(layout, &format!("crane push . %/copies/linux:{number}"));
        Digest::of(manifest.to_string().as_bytes())
    })
}

#[tokio::test]
async fn a_wheel_whose_image_is_not_allowed_is_not_built_and_the_result_says_what_to_allow() {
    let (mut project, wheels) = (Project::new([SETTINGS; 2]), [1, 2].map(|number| wheel(number, PUBLISHERS_FLAGS)));
    for rules in [Vec::new(), vec!["registry.example/pypa/other".to_owned()]] {
        project.rules = rules;
        let finding = project.rebuilt(wheels.each_ref()).await;
        assert_eq!(finding.outcome, Outcome::NotAttempted { reason: NotAttemptedReason::ForeignPlatform });
        assert_eq!((conclusion(&finding), assist(&finding, "missing-image")), (Conclusion::NotRebuilt, Some(project.pins[1].as_str())));
        assert!(finding.assists[0].reason.contains(&format!("`--build-image-repository {REPOSITORY}`")), "{:?}", finding.assists);
    }

    // With the permission, an account leaves the wheel to the build.
    project.rules = vec![REPOSITORY.to_owned()];
    assert!(Box::pin(project.engine(wheels.each_ref()).await.account(&job(2))).await.unwrap().lacks_build());
    project.pins[1] = REPOSITORY.to_owned();
    let finding = Box::pin(project.engine(wheels.each_ref()).await.account(&job(2))).await.unwrap();
    assert!(!finding.lacks_build() && finding.assists[0].reason.contains("latest moves"), "{:?}", finding.assists);
}

#[tokio::test]
async fn other_machine_code_accuses_only_with_an_exact_control_of_the_same_settings() {
    let image = image(1);
    let project = |settings| {
        let mut project = Project::new(settings);
        project.bench.config.images = vec![ImageRule { platform: MANYLINUX, path: image.root() }];
        project
    };
    // The operator has only the first version of the image, so the second release differs.
    let (exact, inexact, other) = (wheel(1, PUBLISHERS_FLAGS), wheel(1, "-DLIMIT=7"), wheel(2, PUBLISHERS_FLAGS));
    let repair = format!("{SETTINGS}repair-wheel-command = 'cp {{wheel}} {{dest_dir}}'\n");
    let finding = project([SETTINGS, &repair]).rebuilt([&exact, &other]).await;
    assert!(conclusion(&finding) == Conclusion::UnexplainedCode && assist(&finding, "auditwheel").is_some(), "{finding:?}");
    assert_eq!(conclusion(&project([SETTINGS; 2]).rebuilt([&inexact, &other]).await), Conclusion::TooDifferent);

    // The wheel compiles only after this command, and the control says nothing about it.
    let command = "[tool.cibuildwheel]\nbefore-all = 'echo \"int limit(void) { return 7; }\" >{project}/native.c'\n";
    let finding = project([SETTINGS, command]).rebuilt([&exact, &other]).await;
    assert_differs(&finding);
    assert!(assist(&finding, "uncertain-settings").is_some_and(|value| value.contains("may have failed")), "{:?}", finding.assists);
}

#[tokio::test]
#[ignore = "foreign: a registry"]
async fn each_release_is_built_in_the_version_of_the_image_that_it_pins() {
    let (registry, mut project) = (Registry::start(false), Project::new([SETTINGS; 2]));
    let (digests, wheels) = (push(&registry), [1, 2].map(|number| wheel(number, PUBLISHERS_FLAGS)));
    project.rules = vec![format!("registry.example/pypa={}/copies", registry.address)];
    project.pins[1] = format!("{REPOSITORY}@{}  # 2", digests[1]);
    for (number, digest) in (1..).zip(digests) {
        let finding = Box::pin(project.engine(wheels.each_ref()).await.rebuild(&job(number), &Silent)).await.unwrap();
        assert!(finding.outcome.reproduces() && conclusion(&finding) == Conclusion::NoObjection, "{:?}", finding.outcome);
        let image = finding.toolchain.iter().find(|tool| tool.name == "linux").unwrap();
        assert_eq!((image.version.as_str(), image.digest), (number.to_string().as_str(), Some(digest)));
        assert_eq!(assist(&finding, "workflow-variables"), Some("CFLAGS=-DLIMIT=100"));
    }

    // The control is built in the earlier image.
    let hijacked = project.rebuilt([&wheels[0], &wheel(2, "-DLIMIT=101")]).await;
    assert_eq!(conclusion(&hijacked), Conclusion::UnexplainedCode);

    let pinned = std::mem::replace(&mut project.pins[1], format!("{REPOSITORY}:3"));
    assert_not_built(&project.rebuilt(wheels.each_ref()).await, "the registry does not have");

    // A digest needs no registry once its image is in the cache. A tag does.
    drop(registry);
    let error = Box::pin(project.engine(wheels.each_ref()).await.rebuild(&job(2), &Silent)).await.unwrap_err();
    assert_eq!(error.disposition(), Disposition::Retry, "{error:?}");
    project.pins[1] = pinned;
    assert!(project.rebuilt(wheels.each_ref()).await.outcome.reproduces());
}
