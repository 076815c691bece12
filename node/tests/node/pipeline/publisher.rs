//! Releases whose files depend on the publisher's machine: its line endings, its Python, its tools. They are rebuilt with an
//! assist. Any other change must still be found.

use std::path::PathBuf;

use quorate_node::attest::Finding;
use quorate_proto::result::Outcome;

use super::Bench;
use super::index::{Answer, Index};
use super::release::{COMMITTED, SDIST, WHEEL, commit, git, packed, packed_below, wheel_files};

/// A backend that packs the files of its tree. Like setuptools, it writes its Python version into the name of a `.pth` file.
const PACK: &str = "import base64, glob, hashlib, sys, tarfile, zipfile

def build_wheel(out, *_):
    info, rows = 'demo-1.0.dist-info/RECORD', ''
    with zipfile.ZipFile(out + '/demo-1.0-py3-none-any.whl', 'w') as wheel:
        for path in sorted(glob.glob('demo*/*') + glob.glob('*.pth')):
            name = path.replace('-nspkg', '-py%d.%d-nspkg' % sys.version_info[:2])
            content = open(path, 'rb').read()
            digest = base64.urlsafe_b64encode(hashlib.sha256(content).digest()).decode().rstrip('=')
            rows += '%s,sha256=%s,%d\\n' % (name, digest, len(content))
            wheel.writestr(name, content)
        wheel.writestr(info, rows + info + ',,\\n')
    return 'demo-1.0-py3-none-any.whl'

def build_sdist(out, *_):
    with tarfile.open(out + '/demo-1.0.tar.gz', 'w:gz') as sdist:
        for name in ['PKG-INFO', 'pyproject.toml']:
            sdist.add(name, 'demo-1.0/' + name)
    return 'demo-1.0.tar.gz'
";
const PYPROJECT: &str = "[build-system]
requires = []
build-backend = \"backend\"
backend-path = [\".\"]
[project]
name = \"demo\"
version = \"1.0\"
";
const PKG_INFO: &str = "Metadata-Version: 2.1\nName: demo\nVersion: 1.0\nProject-URL: Source, https://github.com/example/demo\n";

/// Published files, and the repository of their source.
struct World {
    bench: Bench,
    _index: Index,
}

impl World {
    /// The repository has the files of a wheel with `code`, and the backend.
    async fn new(published: Vec<(&str, Vec<u8>)>, code: &str) -> Self {
        let index = Index::serve(published.into_iter().map(|(name, bytes)| (name, Answer::Bytes(bytes))).collect()).await;
        let mut bench = Bench::new(Some(&index));
        let template = format!("https://github.com/={}/{{owner}}+{{name}}", bench.folder.path().display());
        bench.config.git.mirrors = vec![template.parse().unwrap()];
        let world = Self { bench, _index: index };
        std::fs::create_dir(world.repository()).unwrap();
        git(&world.repository(), &["init", "--quiet"]);
        let own = [("backend.py", PACK), ("pyproject.toml", PYPROJECT), ("PKG-INFO", PKG_INFO)];
        for (path, text) in own {
            world.write(path, text);
        }
        for (path, text) in &wheel_files("demo", "1.0", code) {
            world.write(path, text);
        }
        world
    }

    fn repository(&self) -> PathBuf {
        self.bench.folder.path().join("example+demo")
    }

    fn write(&self, path: &str, text: &str) {
        let path = self.repository().join(path);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }

    fn tag(&self, name: &str) -> String {
        let commit = commit(&self.repository(), COMMITTED);
        git(&self.repository(), &["tag", name]);
        commit
    }

    async fn finding(&self) -> Finding {
        self.bench.rebuild().await.unwrap()
    }
}

/// Rebuilds a published wheel from a repository with the files of `code` and one more.
async fn rebuilt(published: Vec<(String, String)>, code: &str, (path, text): (&str, &str)) -> Finding {
    let world = World::new(vec![(WHEEL, packed(published))], code).await;
    world.write(path, text);
    world.tag("v1.0");
    world.finding().await
}

/// The assists, except that for the time: the published files here have no time of their commit.
fn assists(finding: &Finding) -> Vec<(&str, &str)> {
    let all = finding.assists.iter().map(|assist| (assist.name.as_str(), assist.value.as_str()));
    all.filter(|(name, _)| *name != "source-date-epoch").collect()
}

fn is_equivalent(finding: &Finding) -> bool {
    matches!(finding.outcome, Outcome::Equivalent { .. })
}

/// The members that differ.
fn differing(finding: &Finding) -> Vec<&str> {
    let Outcome::Different { differences, .. } = &finding.outcome else { panic!("{:?}", finding.outcome) };
    differences.members.iter().map(|difference| difference.member.as_str()).collect()
}

const CODE: &str = "a = 1\nb = 2\n";

#[tokio::test]
async fn a_wheel_from_windows_is_rebuilt_with_its_line_endings() {
    let with = |code: &str| [wheel_files("demo", "1.0", code), vec![("demo/both.txt".to_owned(), "one\n".to_owned())]].concat();
    let finding = rebuilt(with("a = 1\r\nb = 2\r\n"), CODE, ("demo/both.txt", "one\n")).await;
    assert!(is_equivalent(&finding), "{:?}", finding.outcome);
    assert_eq!(assists(&finding), [("line-endings", "1: demo/__init__.py")]);
    let evidence = finding.source.as_ref().unwrap().evidence.as_deref().unwrap();
    assert!(evidence.contains("matched 2 of 2"), "{evidence}");
    let attempts: Vec<_> = finding.attempts.iter().map(|attempt| attempt["attempt"].as_str().unwrap()).collect();
    assert_eq!(attempts, ["route=direct tools=as-published", "route=direct tools=as-published files=as-published"]);
    // Any other byte, and any other mixture of line endings, is a difference.
    for published in ["a = 1\r\nb = 3\r\n", "a = 1\r\nb = 2\n", "a = 1\r\r\nb = 2\r\r\n", "a = 1\rb = 2\r"] {
        let finding = rebuilt(with(published), CODE, ("demo/both.txt", "one\n")).await;
        assert_eq!(differing(&finding), ["demo/__init__.py", "demo-1.0.dist-info/RECORD"], "{published:?}");
        assert_eq!(assists(&finding), [], "{published:?}");
    }
}

#[tokio::test]
async fn a_symbolic_link_that_windows_published_as_a_text_is_one_in_the_rebuild() {
    for (published, is_equal) in [("../LICENSE", true), ("../LICENCE", false)] {
        let files = [wheel_files("demo", "1.0", CODE), vec![("demo/LICENSE".to_owned(), published.to_owned())]].concat();
        let world = World::new(vec![(WHEEL, packed(files))], CODE).await;
        world.write("LICENSE", "Do what you like.\n");
        std::os::unix::fs::symlink("../LICENSE", world.repository().join("demo/LICENSE")).unwrap();
        world.tag("v1.0");
        let finding = world.finding().await;
        assert_eq!(is_equivalent(&finding), is_equal, "{:?}", finding.outcome);
        assert_eq!(assists(&finding), [("links-as-text", "1: demo/LICENSE")][..usize::from(is_equal)]);
    }
}

#[tokio::test]
async fn a_namespace_file_is_named_after_the_publishers_python() {
    let with = |name: &str, text: &str| [wheel_files("demo", "1.0", CODE), vec![(name.to_owned(), text.to_owned())]].concat();
    let source = ("demo-1.0-nspkg.pth", "import sys\n");
    let finding = rebuilt(with("demo-1.0-py3.6-nspkg.pth", "import sys\n"), CODE, source).await;
    assert!(is_equivalent(&finding), "{:?}", finding.outcome);
    assert_eq!(assists(&finding), [("python-in-name", "3.6")]);
    // Python runs this file at every start, so its content and the rest of its name must be those of the source.
    let finding = rebuilt(with("demo-1.0-py3.6-nspkg.pth", "import os\n"), CODE, source).await;
    assert_eq!(differing(&finding), ["demo-1.0-py3.6-nspkg.pth", "demo-1.0.dist-info/RECORD"]);
    let finding = rebuilt(with("other-1.0-py3.6-nspkg.pth", "import sys\n"), CODE, source).await;
    assert!(differing(&finding).contains(&"other-1.0-py3.6-nspkg.pth"));
}

/// Rebuilds a published source distribution that has these files below `top`.
async fn rebuilt_below(top: &str, pkg_info: &str) -> Finding {
    let published = packed_below(top, vec![("PKG-INFO", pkg_info), ("pyproject.toml", PYPROJECT)]);
    let world = World::new(vec![(SDIST, published)], CODE).await;
    world.tag("v1.0");
    world.finding().await
}

#[tokio::test]
async fn a_top_folder_has_the_published_spelling() {
    let finding = rebuilt_below("Demo-1.0", PKG_INFO).await;
    assert!(is_equivalent(&finding), "{:?}", finding.outcome);
    assert_eq!(assists(&finding), [("top-folder", "Demo-1.0")]);
    let finding = rebuilt_below("Demo-1.0", &PKG_INFO.replace("example/demo\n", "example/demo\nLicense: other\n")).await;
    assert_eq!(differing(&finding), ["Demo-1.0/PKG-INFO"]);
    for top in ["other-1.0", "demo-1.1"] {
        let finding = rebuilt_below(top, PKG_INFO).await;
        assert!(!differing(&finding).is_empty() && assists(&finding).is_empty(), "{top}");
    }
}

#[tokio::test]
async fn a_package_url_chooses_one_file_and_names_the_release_in_the_result() {
    let published = packed_below("demo-1.0", vec![("PKG-INFO", PKG_INFO), ("pyproject.toml", PYPROJECT)]);
    let world = World::new(vec![(WHEEL, packed(wheel_files("demo", "1.0", CODE))), (SDIST, published)], CODE).await;
    world.tag("v1.0");
    let finding = world.bench.rebuild_package("pkg:pypi/demo@1.0?file_name=demo-1.0.tar.gz").await.unwrap();
    assert_eq!((finding.file.as_str(), finding.package.to_string().as_str()), (SDIST, "pkg:pypi/demo@1.0"));
    let error = world.bench.rebuild_package("pkg:pypi/demo@1.0?file_name=demo-2.0.tar.gz").await.unwrap_err();
    assert!(format!("{error:?}").contains("demo-2.0.tar.gz"), "{error:?}");
}

#[tokio::test]
async fn the_source_distribution_tells_which_commit_made_the_wheel() {
    // After the tag, the publisher corrected a text that the wheel has only in its metadata.
    let files = |text: &str| {
        let described = format!("{PKG_INFO}\n{text}");
        wheel_files("demo", "1.0", CODE)
            .into_iter()
            .map(move |(path, old)| if path.ends_with("METADATA") { (path, described.clone()) } else { (path, old) })
    };
    let sdist = packed_below("demo-1.0", vec![("PKG-INFO", PKG_INFO), ("pyproject.toml", PYPROJECT), ("README", "right\n")]);
    let world = World::new(vec![(WHEEL, packed(files("right\n").collect())), (SDIST, sdist)], CODE).await;
    let write = |text: &str| {
        world.write("README", text);
        files(text).for_each(|(path, text)| world.write(&path, &text));
    };
    write("wrong\n");
    world.tag("v1.0");
    write("right\n");
    let corrected = commit(&world.repository(), COMMITTED);
    let finding = world.finding().await;
    assert!(is_equivalent(&finding), "{:?}", finding.outcome);
    assert_eq!((finding.source.as_ref().unwrap().commit.as_ref(), finding.attempts.len()), (Some(&corrected), 1));
    assert_eq!(assists(&finding), []);
}
