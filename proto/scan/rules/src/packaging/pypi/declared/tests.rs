//! Tests which published dependencies, entry points and settings a committed manifest explains.

use quorate_normalize::ArchiveMember;
use quorate_proto::Digest;
use quorate_proto::comparison::Executable;

use super::super::PythonPackaging;
use crate::contents::{Declared, Field, Manifests, PackagingRules, Role};

fn source(files: &[(&str, &str)]) -> Manifests {
    Manifests { own: files.iter().map(|(path, text)| ((*path).to_owned(), (*text).to_owned())).collect(), above: Vec::new() }
}

fn fields_of(path: &str, text: &str) -> Vec<Field> {
    let content = Some(text.as_bytes().into());
    let member = ArchiveMember { name: path.to_owned(), digest: Digest::of(text.as_bytes()), executable: Executable::Data, content };
    let Role::Manifest(fields) = PythonPackaging.role(path, &member) else { panic!("{path} is not a manifest") };
    fields
}

#[track_caller]
fn assert_requirements(files: &[(&str, &str)], expected: Declared, requirements: &[&str]) {
    for requirement in requirements {
        let fields = fields_of("PKG-INFO", &format!("Requires-Dist: {requirement}\n"));
        assert_eq!(PythonPackaging.declares(&source(files), &fields[0]), expected, "{requirement}");
    }
}

#[track_caller]
fn assert_entry_points(files: &[(&str, &str)], expected: Declared, lines: &[&str]) {
    for line in lines {
        let fields = fields_of("demo.dist-info/entry_points.txt", &format!("[console_scripts]\n{line}\n"));
        assert_eq!(PythonPackaging.declares(&source(files), &fields[0]), expected, "{line}");
    }
}

/// Returns the names of the settings that the `published` manifest has and the `committed` manifest does not declare.
fn new_settings(path: &str, committed: &str, published: &str) -> Vec<String> {
    let source = source(&[(path, committed)]);
    let fields = fields_of(path, published).into_iter();
    fields.filter(|field| PythonPackaging.declares(&source, field) != Declared::Yes).map(|field| field.name).collect()
}

#[test]
fn only_the_requirements_of_pyproject_declare_a_dependency() {
    let pyproject = "[project]\ndependencies = ['Py_YAML[fast] (>=5); sys_platform == \"linux\"', 'own @ https://a.example/own.whl']\n\
        [project.optional-dependencies]\ndocs = ['sphinx']\n[dependency-groups]\ndev = ['pytest']\n";
    let files = [("pyproject.toml", pyproject), ("requirements.txt", "ruff"), ("setup.py", "setup(**options)")];
    assert_requirements(&files, Declared::Yes, &["py-yaml>=5", "sphinx; extra == 'docs'", "own @ https://a.example/own.whl"]);
    assert_requirements(&files, Declared::No, &["docs", "sys_platform", "linux", "fast", "pytest", "ruff"]);
    assert_requirements(&files, Declared::No, &["sphinx @ https://a.example/own.whl", "own @ https://own.whl/a.example"]);
    assert_requirements(&files, Declared::Derivable, &["own"]);
}

#[test]
fn the_tables_of_build_backends_declare_dependencies() {
    let poetry = "[tool.poetry.dependencies]\npython = '^3.9'\nRich = { version = '*', optional = true }\n\
        own = { git = 'https://a.example/own.git', tag = 'v1' }\n[tool.poetry.group.dev.dependencies]\npytest = '*'\n";
    assert_requirements(&[("pyproject.toml", poetry)], Declared::Yes, &["rich", "own @ git+https://a.example/own.git@v1"]);
    assert_requirements(&[("pyproject.toml", poetry)], Declared::No, &["python", "optional", "pytest"]);
    for table in [
        "[tool.flit.metadata]\nrequires = ['one']\nrequires-extra = { docs = ['two'] }",
        "[tool.setuptools.dynamic]\ndependencies.file = 'requirements.in'\noptional-dependencies.docs.file = ['./requirements/b.txt']",
        "[tool.hatch.metadata.hooks.requirements_txt]\nfiles = ['requirements.in']\noptional-dependencies.docs = ['requirements/b.txt']",
        "[tool.hatch.metadata.hooks.other]\ndependencies = ['one=={{ version }}']\noptional-dependencies.docs = ['two']",
    ] {
        let pyproject = format!("[project]\ndynamic = ['dependencies', 'optional-dependencies']\n{table}");
        let files = [("pyproject.toml", &*pyproject), ("requirements.in", "one # why\n"), ("requirements/b.txt", "two==1 \\\n --hash=x")];
        assert_requirements(&files, Declared::Yes, &["one", "two"]);
        assert_requirements(&files, Declared::No, &["docs", "why", "hash"]);
    }
}

#[test]
fn only_the_requirements_of_setup_cfg_declare_a_dependency() {
    let config = "[options]\nzip_safe = no\ninstall_requires =\n  one>=1 # why\n  # old\n  two; os_name == 'nt'\n\
        [options.extras_require]\ndocs = three; four\ntest = file: test-requirements.txt\n";
    let files = [("setup.cfg", config), ("setup.py", "setup()"), ("test-requirements.txt", "five"), ("requirements.txt", "ruff")];
    assert_requirements(&files, Declared::Yes, &["one", "two", "three", "four", "five"]);
    assert_requirements(&files, Declared::No, &["zip_safe", "no", "why", "old", "os_name", "docs", "file", "ruff"]);
    assert!(PythonPackaging.is_source_manifest("test-requirements.txt"));
}

#[test]
fn literal_arguments_of_setup_declare_dependencies() {
    let script = "'''setup(install_requires=['quoted'])'''\nEXTRAS = {'docs': ['sphinx'], ':os_name==\"nt\"': 'colorama'}\n\
        setuptools.setup(name='demo', zip_safe=False, keywords=['web'], # install_requires=['old']\n\
        install_requires=['one' '>=1', \"two; os_name == 'nt'\",], extras_require=EXTRAS)";
    let files = [("setup.py", script), ("requirements.txt", "ruff")];
    assert_requirements(&files, Declared::Yes, &["one", "two", "sphinx", "colorama"]);
    assert_requirements(&files, Declared::No, &["zip_safe", "demo", "web", "docs", "old", "quoted", "os_name", "setuptools", "ruff"]);
}

#[test]
fn a_computed_dependency_is_derivable_at_best() {
    let script = "needs = open('requirements.txt', 'r').readlines() + ['one', f'two>={LEAST}', 'three%s' % PIN]\n\
        if sys.platform == 'win32':\n    needs.append('four')\nextras = {'docs': ['five']}\nextras['all'] = needs\n\
        setup(name='demo', packages=['web'], zip_safe=False, install_requires=needs, extras_require=extras)";
    let files = [("setup.py", script), ("requirements.txt", "PyYAML>=5 # why")];
    assert_requirements(&files, Declared::Derivable, &["one", "two", "three", "four", "five", "pyyaml"]);
    assert_requirements(&files, Declared::No, &["zip_safe", "r", "win32", "docs", "all", "demo", "web", "why", "needs"]);
    for script in ["setup(pbr=True)", "setup(**options)", "build_everything()"] {
        assert_requirements(&[("setup.py", script), ("requirements.txt", "one")], Declared::Derivable, &["one"]);
    }
}

#[test]
fn a_setup_script_that_does_not_parse_declares_nothing() {
    for script in ["setup(install_requires=['one']", "setup(install_requires=['one'], name='a)", &"(".repeat(100_000)] {
        assert_requirements(&[("setup.py", script)], Declared::No, &["one"]);
    }
}

#[test]
fn an_entry_point_needs_its_name_and_its_target_in_one_declaration() {
    for file in [
        ("pyproject.toml", "[project.scripts]\ndemo = 'demo.cli:main'\n[project.entry-points.group]\nother = 'demo:run'"),
        ("pyproject.toml", "[tool.poetry]\nscripts.demo = { callable = 'demo.cli:main' }\nplugins.group.other = 'demo:run'"),
        ("setup.cfg", "[options.entry_points]\nconsole_scripts =\n  demo = demo.cli:main\ngroup = other=demo:run"),
        ("setup.py", "setup(entry_points={'console_scripts': ['demo=demo.cli:main'], 'group': 'other = demo:run [x]'})"),
        ("setup.py", "setup(entry_points='''\n[console_scripts]\ndemo=demo.cli:main\n[group]\nother = demo:run\n''')"),
    ] {
        assert_entry_points(&[file], Declared::Yes, &["demo = demo.cli:main", "other=demo:run"]);
        assert_entry_points(&[file], Declared::No, &["demo = demo:run", "main = demo.cli:main"]);
    }
    let files = [("setup.py", "setup(entry_points={'console_scripts': [f'{NAME}3 = {NAME}.cli:main', 'a%d = demo:run' % MAJOR]})")];
    assert_entry_points(&files, Declared::Derivable, &["demo3 = demo.cli:main", "a3 = demo:run"]);
    assert_entry_points(&files, Declared::No, &["ls = demo:run", "demo3 = os:abort"]);
}

#[test]
fn a_new_setting_is_unexplained_although_the_source_has_its_words() {
    let committed = "[build-system]\nrequires = ['tool']\n[project]\ndependencies = ['other']\n# tool.hooks.custom\n";
    let published = committed.replace("['tool']", "['tool', 'other']") + "[tool.hooks.custom]\n";
    assert_eq!(new_settings("pyproject.toml", committed, &published), ["build-system.requires = \"other\"", "tool.hooks.custom = {}"]);
    assert_eq!(new_settings("pyproject.toml", committed, "requires = [").len(), 1);
    let committed = "[options]\nsetup_requires = tool\ninstall_requires = other\n";
    let published = "[metadata]\nversion = attr: a.b\n[options]\nsetup_requires = tool\n  other\n";
    assert_eq!(new_settings("setup.cfg", committed, published), ["[metadata] version = attr: a.b", "[options] setup_requires = other"]);
}

#[test]
fn a_manifest_in_another_layout_has_nothing_to_explain() {
    let committed = "[project]\ndynamic = ['version', 'readme']\nauthors = [{ name = 'A' }] # why\nurls.home = 'a'\n";
    let published = "[project]\nversion = \"1.0\"\ndynamic = [\n  \"readme\",\n]\n[[project.authors]]\nname = \"A\"\n\
        [project.urls]\nhome = \"a\"\n[tool]\n";
    assert_eq!(new_settings("pyproject.toml", committed, published), [""; 0]);
    let committed = "# why\r\n[options]\r\nZip_Safe: no\r\ninstall_requires = one\r\n    # old\r\n\r\n    two\r\n";
    let published = "[options]\nzip_safe = no\ninstall_requires = one\n\t\n\ttwo\n\n[egg_info]\ntag_build = \ntag_date = 0\n";
    assert_eq!(new_settings("setup.cfg", committed, published), [""; 0]);
}
