//! Compiled wheels, built in a build image. The publisher compiles on this machine, with the compiler that the image has too.

mod image;
mod pinned;

use std::fs;
use std::path::Path;
use std::process::Command;

use quorate_node::attest::Finding;
use quorate_node::environment::{ImageRule, Inventory, Platform};
use quorate_node::pipeline::{Disposition, Engine, Job, RebuildError, Silent};
use quorate_proto::account::Conclusion;
use quorate_proto::result::{EnvironmentClass, NotAttemptedReason, Outcome};

use super::Bench;
use super::index::{Answer, Index};
use super::release::{COMMITTED, commit, git, wheel_of};
use image::{Image, run, script};

const MANYLINUX: Platform = Platform::Manylinux(2, 28);
const PYPROJECT: &str = "[build-system]
requires = [\"helper\"]
build-backend = \"backend\"
backend-path = [\".\"]
[project]
name = \"demo\"
version = \"1.0\"
";
const HELPER: &str =
    "FLAGS = '-g -O1 -ffreestanding -shared -fPIC -nostdlib -fno-use-linker-plugin -Wl,--no-as-needed -l:libc.so.6'.split()\n";
const CODE: &str = "#ifndef IN_IMAGE\n#error another compiler\n#endif\nint limit(void) { return 100; }\n";
/// Compiles `native.c` with debugging information, which contains the folder of the build.
const BACKEND: &str = r"import base64, hashlib, subprocess, sys, zipfile

def build_wheel(out, *_):
    import helper
    subprocess.run(['cc', '-o', 'native.so', 'native.c'] + helper.FLAGS, check=True)
    tag = 'cp%d%d-cp%d%d-' % (sys.version_info[:2] * 2) + open('PLATFORM').read()
    files = {
        'demo/native.so': open('native.so', 'rb').read(),
        'demo-1.0.dist-info/METADATA': b'Metadata-Version: 2.1\nName: demo\nVersion: 1.0\nHome-page: https://github.com/example/demo\n',
        'demo-1.0.dist-info/WHEEL': b'Wheel-Version: 1.0\nGenerator: by-hand 1.0\nRoot-Is-Purelib: false\nTag: %s\n' % tag.encode(),
    }
    hashed = lambda content: base64.urlsafe_b64encode(hashlib.sha256(content).digest()).decode().rstrip('=')
    rows = ''.join('%s,sha256=%s,%d\n' % (name, hashed(content), len(content)) for name, content in files.items())
    with zipfile.ZipFile('%s/demo-1.0-%s.whl' % (out, tag), 'w') as wheel:
        for name, content in [*files.items(), ('demo-1.0.dist-info/RECORD', rows + 'demo-1.0.dist-info/RECORD,,\n')]:
            wheel.writestr(name, content)
    return 'demo-1.0-%s.whl' % tag
";

type Wheel = (String, Vec<u8>);

fn write_source(folder: &Path, code: &str, platform: Platform) {
    fs::create_dir_all(folder).unwrap();
    for (name, text) in [("pyproject.toml", PYPROJECT), ("backend.py", BACKEND), ("native.c", code), ("PLATFORM", &platform.to_string())] {
        fs::write(folder.join(name), text).unwrap();
    }
}

/// The wheel that a publisher makes of this code in `/project`.
fn published(code: &str, platform: Platform) -> Wheel {
    let folder = tempfile::tempdir().unwrap();
    write_source(folder.path(), code, platform);
    compiled(folder.path(), "-DIN_IMAGE")
}

/// The wheel of the source in a folder, from a compiler with these flags.
fn compiled(folder: &Path, flags: &str) -> Wheel {
    fs::write(folder.join("helper.py"), HELPER).unwrap();
    script(&folder.join("bin/cc"), &format!("exec /usr/bin/gcc {flags} -fdebug-prefix-map=\"$PWD\"=/project \"$@\""));
    let path = format!("{}/bin:{}", folder.display(), std::env::var("PATH").unwrap());
    let mut python = Command::new("python3");
    let name = run(python.args(["-c", "import backend; print(backend.build_wheel('.'))"]).env("PATH", path).current_dir(folder));
    let bytes = fs::read(folder.join(&name)).unwrap();
    (name, bytes)
}

/// A node with one image, and a repository whose backend gives wheels this platform tag.
fn bench(image: &Path, platform: Platform) -> Bench {
    let mut bench = Bench::new(None);
    let repository = bench.folder.path().join("example+demo");
    write_source(&repository, CODE, platform);
    git(&repository, &["init", "--quiet"]);
    commit(&repository, COMMITTED);
    git(&repository, &["tag", "v1.0"]);
    bench.config.git.mirrors = vec![format!("https://github.com/={}/{{owner}}+{{name}}", bench.folder.path().display()).parse().unwrap()];
    bench.config.images = vec![ImageRule { platform: MANYLINUX, path: image.to_owned() }];
    bench
}

async fn rebuilt(bench: &Bench, (name, bytes): Wheel) -> Result<Finding, RebuildError> {
    let mut index = Index::new(vec![(&name, Answer::Bytes(bytes))]);
    index.add("helper-1.0-py3-none-any.whl", COMMITTED, Answer::Bytes(wheel_of("helper", "1.0", HELPER)));
    let mut config = bench.config.clone();
    config.registries = [("pypi".to_owned(), index.start().await.url())].into();
    Box::pin(Engine::new(config).unwrap().rebuild(&Job::of("pkg:pypi/demo@1.0".parse().unwrap()), &Silent)).await
}

fn assist<'a>(finding: &'a Finding, name: &str) -> Option<&'a str> {
    finding.assists.iter().find(|assist| assist.name == name).map(|assist| assist.value.as_str())
}

/// A first release has no control, so other machine code neither accuses nor verifies it.
fn assert_differs(finding: &Finding) {
    let Outcome::Different { differences, .. } = &finding.outcome else { panic!("{:?}", finding.outcome) };
    assert_eq!(differences.members[0].member, "demo/native.so");
    assert_eq!(finding.account.as_ref().unwrap().conclusion, Conclusion::TooDifferent);
}

fn assert_not_built(finding: &Finding, words: &str) {
    assert!(matches!(&finding.outcome, Outcome::BuildFailed { summary, .. } if summary.contains(words)), "{:?}", finding.outcome);
}

#[tokio::test]
async fn a_compiled_wheel_is_rebuilt_in_an_oci_layout_and_a_changed_constant_is_found() {
    let image = Image::new();
    image.link_python(&format!("opt/python/{0}-{0}/bin/python", image.python));
    let (layout, digest, layer) = image.layout();
    let (bench, honest) = (bench(&layout, MANYLINUX), published(CODE, MANYLINUX));

    // A layer with other bytes is a fault of the node, so it gives no result.
    let intact = fs::read(&layer).unwrap();
    fs::write(&layer, [intact.as_slice(), b"\0"].concat()).unwrap();
    let error = rebuilt(&bench, honest.clone()).await.unwrap_err();
    assert!(error.disposition() == Disposition::Retry && format!("{error:?}").contains("copy the image again"), "{error:?}");
    fs::write(&layer, intact).unwrap();

    let finding = rebuilt(&bench, honest.clone()).await.unwrap();
    assert!(finding.outcome.reproduces(), "{:?}", finding.outcome);
    assert_eq!(assist(&finding, "build-image"), Some(format!("{MANYLINUX} {digest}").as_str()));
    assert_eq!(
        (finding.environment.class, Inventory::parse(&finding.blobs[0]).unwrap().tools[0].digest),
        (EnvironmentClass::Rootfs, Some(digest))
    );
    assert!(finding.toolchain.iter().any(|tool| tool.name == "helper" && tool.digest.is_some()), "{:?}", finding.toolchain);

    assert_differs(&rebuilt(&bench, published(&CODE.replace("100", "101"), MANYLINUX)).await.unwrap());

    let (name, bytes) = honest;
    for other in [name.replace(&image.python, "cp27"), name.replace("_2_28_", "_2_34_")] {
        let finding = rebuilt(&bench, (other, bytes.clone())).await.unwrap();
        assert_eq!(finding.outcome, Outcome::NotAttempted { reason: NotAttemptedReason::ForeignPlatform });
    }
}

#[tokio::test]
async fn a_root_folder_builds_with_its_python3_and_accuses_nobody_if_it_is_the_wrong_image() {
    let image = Image::new();
    image.link_python("usr/local/bin/python3");
    let tagging = bench(&image.root(), MANYLINUX);
    let finding = rebuilt(&tagging, published(CODE, MANYLINUX)).await.unwrap();
    assert!(finding.outcome.reproduces(), "{:?}", finding.outcome);

    let by_another = published(&format!("{CODE}__asm__(\".ident \\\"GCC: (Other) 1.0\\\"\");\n"), MANYLINUX);
    assert_not_built(&rebuilt(&tagging, by_another).await.unwrap(), "compiled by `GCC: (Other) 1.0`");
    let bare = bench(&image.root(), Platform::Linux);
    assert_not_built(&rebuilt(&bare, published(CODE, MANYLINUX)).await.unwrap(), "has no auditwheel");
}

#[tokio::test]
#[ignore = "foreign: auditwheel and patchelf from the Python registry"]
async fn the_images_auditwheel_repairs_the_wheel_as_the_publishers_did() {
    let image = Image::new();
    image.link_python("usr/local/bin/python3");
    let tools = image.root().join("opt/tools");
    run(Command::new("python3").args(["-m", "pip", "install", "--quiet", "auditwheel==6.4.2", "patchelf", "--target"]).arg(&tools));
    script(
        &image.root().join("usr/local/bin/auditwheel"),
        "PATH=$PATH:/opt/tools/bin PYTHONPATH=/opt/tools exec python3 -m auditwheel \"$@\"",
    );
    let repaired = |code: &str| {
        let (folder, (name, bytes)) = (tempfile::tempdir().unwrap(), published(code, Platform::Linux));
        fs::write(folder.path().join(&name), bytes).unwrap();
        let mut auditwheel = Command::new("python3");
        auditwheel.args(["-m", "auditwheel", "repair", "--plat", &MANYLINUX.to_string(), &name]).current_dir(folder.path());
        run(auditwheel.env("PYTHONPATH", &tools).env("PATH", format!("{}:{}/bin", std::env::var("PATH").unwrap(), tools.display())));
        let made = fs::read_dir(folder.path().join("wheelhouse")).unwrap().next().unwrap().unwrap();
        (made.file_name().into_string().unwrap(), fs::read(made.path()).unwrap())
    };
    let bench = bench(&image.root(), Platform::Linux);
    let finding = rebuilt(&bench, repaired(CODE)).await.unwrap();
    assert!(finding.outcome.reproduces(), "{:?}", finding.outcome);
    assert_eq!(assist(&finding, "auditwheel"), Some(MANYLINUX.to_string().as_str()));
    assert_differs(&rebuilt(&bench, repaired(&CODE.replace("100", "101"))).await.unwrap());
}
