//! Chooses the conda packages that make up a toolchain, and the files of them that builds need. Pure.

use std::collections::{BTreeSet, VecDeque};
use std::path::Path;

use rattler_conda_types::{MatchSpec, ParseStrictness, Version};

use super::Kind;
use super::index::Package;

/// Requirements of Python that builds do without: the system has them, or they serve windows, installers and compilers.
const LEFT_OUT: [&str; 13] = [
    "ca-certificates",
    "libgcc",
    "libgcc-ng",
    "liblzma-devel",
    "libstdcxx",
    "libstdcxx-ng",
    "pip",
    "python_abi",
    "tk",
    "tzdata",
    "xorg-libx11",
    "xz-gpl-tools",
    "xz-tools",
];
/// Words in the names of builds that are not the usual `CPython`.
const OTHER_BUILDS: [&str; 3] = ["pypy", "graalpy", "debug"];

/// A toolchain that conda-forge has with the same output as its makers' own build.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Product {
    Cargo,
    /// cargo and rustc.
    Rust,
    /// The standard library that rustc needs to compile for this machine. The channel lists it among the packages for every platform.
    RustLibrary,
    Go,
    Java,
    Python,
}

impl Product {
    /// `None` for tools that come from npm's registry. conda-forge's node compresses with another zlib.
    pub(super) fn of(kind: Kind) -> Option<Self> {
        [(Kind::Cargo, Self::Cargo), (Kind::Go, Self::Go), (Kind::Java, Self::Java), (Kind::Python, Self::Python)]
            .into_iter()
            .find_map(|(own, product)| (own == kind).then_some(product))
    }

    /// The package that has the program.
    pub(super) fn package(self) -> &'static str {
        match self {
            Self::Cargo | Self::Rust => "rust",
            Self::RustLibrary if cfg!(target_arch = "aarch64") => "rust-std-aarch64-unknown-linux-gnu",
            Self::RustLibrary => "rust-std-x86_64-unknown-linux-gnu",
            Self::Go => "go",
            Self::Java => "openjdk",
            Self::Python => "python",
        }
    }

    /// Returns a part of the toolchain that comes in a package for every platform.
    pub(super) fn common_part(self) -> Option<Self> {
        (self == Self::Rust).then_some(Self::RustLibrary)
    }

    /// Returns what follows the version in the name of its directory, so that a cargo with rustc is not taken for one without.
    pub(super) fn mark(self) -> &'static str {
        if self == Self::Rust { "@rustc" } else { "" }
    }

    /// The only file to unpack, if one is enough.
    pub(super) fn only_file(self) -> Option<&'static Path> {
        (self == Self::Cargo).then(|| Path::new("bin/cargo"))
    }

    /// Whether builds need a file. Rust's package unpacks to more than a gigabyte.
    pub(super) fn needs(self, path: &Path) -> bool {
        let is_below = |folders: &[&str]| folders.iter().any(|folder| path.starts_with(folder));
        match self {
            Self::Cargo => self.only_file() == Some(path),
            Self::Rust | Self::RustLibrary => is_below(&["bin/cargo", "bin/rustc", "lib"]),
            Self::Go => {
                let is_test = path.iter().any(|part| part == "testdata") || path.to_string_lossy().ends_with("_test.go");
                is_below(&["bin", "go"]) && !is_below(&["go/api", "go/doc", "go/test"]) && !is_test
            }
            Self::Java => {
                !path.starts_with("info") && !path.ends_with("src.zip") && !path.iter().any(|part| part == "man" || part == "demo")
            }
            Self::Python => is_below(&["bin", "include", "lib", "ssl"]) && path.extension().is_none_or(|ending| ending != "a"),
        }
    }

    /// The names of the libraries that some build of the program needs.
    pub(super) fn libraries(self, index: &[Package]) -> BTreeSet<&str> {
        let builds = index.iter().filter(|package| self.is_program(package));
        builds.flat_map(|package| self.requirements(package)).map(name_of).collect()
    }

    /// The newest build of a version such as `3.12` or `3.12.4` whose libraries can be had, and then these libraries.
    pub(super) fn choose<'a>(self, index: &'a [Package], version: &str) -> Option<Vec<&'a Package>> {
        let fitting = index.iter().filter(|package| self.is_program(package) && is_release_of(&package.version, version));
        newest_first(fitting).into_iter().find_map(|program| self.with_libraries(program, index))
    }

    fn is_program(self, package: &Package) -> bool {
        let is_free_threaded = package.build.contains("_cp3") && package.build.ends_with('t');
        package.name == self.package() && !is_free_threaded && !OTHER_BUILDS.iter().any(|word| package.build.contains(word))
    }

    /// Rust, Go and Java need only the system's own libraries.
    fn requirements(self, package: &Package) -> impl Iterator<Item = &str> {
        let is_needed = |name: &str| !name.starts_with('_') && !name.starts_with("ld_impl") && !LEFT_OUT.contains(&name);
        package.depends.iter().map(String::as_str).filter(move |text| self == Self::Python && is_needed(name_of(text)))
    }

    /// Takes the newest library that meets all requirements so far, and whose own requirements can be met beside them.
    fn with_libraries<'a>(self, program: &'a Package, index: &'a [Package]) -> Option<Vec<&'a Package>> {
        let mut chosen = vec![program];
        let mut open: VecDeque<_> = self.requirements(program).collect();
        while let Some(requirement) = open.pop_front() {
            let name = name_of(requirement);
            if chosen.iter().any(|package| package.name == name) {
                continue;
            }
            let is_possible = |text: &str| self.offers(name_of(text), &chosen, index).into_iter().any(meets(text));
            let offers = newest_first(self.offers(name, &chosen, index));
            let library = offers.into_iter().find(|library| self.requirements(library).all(is_possible))?;
            open.extend(self.requirements(library));
            chosen.push(library);
        }
        Some(chosen)
    }

    /// The packages of a name that fit those that are chosen already.
    fn offers<'a>(self, name: &str, chosen: &[&'a Package], index: &'a [Package]) -> Vec<&'a Package> {
        if let Some(own) = chosen.iter().find(|package| package.name == name) {
            return vec![own];
        }
        let required = chosen.iter().flat_map(|package| self.requirements(package)).filter(|text| name_of(text) == name);
        let tests: Vec<_> = required.map(meets).collect();
        index.iter().filter(|package| package.name == name && tests.iter().all(|test| test(package))).collect()
    }
}

/// Whether `version` is a final release, and is `wanted` or begins with its numbers. `1.20` is also `1.20.0`.
pub(super) fn is_release_of(version: &str, wanted: &str) -> bool {
    numbers(version).zip(numbers(wanted)).is_some_and(|(own, wanted)| own.iter().chain(&[0]).take(wanted.len()).eq(&wanted))
}

/// The parts of a version that has only numbers.
pub(super) fn numbers(version: &str) -> Option<Vec<u64>> {
    version.split('.').map(|part| part.parse().ok()).collect()
}

fn name_of(requirement: &str) -> &str {
    requirement.split([' ', '=', '<', '>', '!', '[']).next().unwrap_or(requirement)
}

fn meets(requirement: &str) -> impl Fn(&Package) -> bool + use<> {
    let spec = MatchSpec::from_str(requirement, ParseStrictness::Lenient).ok();
    move |package| {
        let (Some(spec), Ok(version)) = (&spec, package.version.parse::<Version>()) else { return false };
        spec.version.as_ref().is_none_or(|wanted| wanted.matches(&version))
            && spec.build.as_ref().is_none_or(|wanted| wanted.matches(&package.build))
    }
}

/// Leaves out packages without a digest. Of two Go builds, the one without a C compiler comes first.
fn newest_first<'a>(packages: impl IntoIterator<Item = &'a Package>) -> Vec<&'a Package> {
    let mut packages: Vec<_> = packages.into_iter().filter(|package| package.sha256.is_some()).collect();
    packages.sort_by_cached_key(|package| {
        let is_usual = package.track_features.as_ref().is_none_or(|features| features == "");
        let is_without_c = package.depends.iter().any(|text| text.ends_with(" nocgo"));
        let is_quick = package.file.rsplit('.').next() == Some("conda");
        let version = package.version.parse::<Version>().ok();
        std::cmp::Reverse((is_usual, version, is_without_c, package.build_number, is_quick, package.file.clone()))
    });
    packages
}

#[cfg(test)]
mod tests {
    use super::*;

    fn package(file: &str, depends: &[&str]) -> Package {
        let parts: Vec<_> = file.split('-').map(str::to_owned).collect();
        Package {
            file: file.to_owned(),
            name: parts[0].clone(),
            version: parts[1].clone(),
            build: parts[2].clone(),
            depends: depends.iter().map(|text| (*text).to_owned()).collect(),
            sha256: Some(String::new()),
            ..Package::default()
        }
    }

    #[test]
    fn the_newest_usual_python_is_chosen_whose_libraries_can_be_had() {
        let index = [
            package("python-3.1.9-a", &[]),
            package("python-3.12.9-a", &["libffi >=3.4,<3.5.0a0", "libsqlite", "tk >=8", "__glibc >=2.17"]),
            package("python-3.12.10-a", &["libffi >=9"]),
            package("python-3.12.11-a_cp312t", &[]),
            package("python-3.12.12-0_pypy", &[]),
            package("python-3.12.13rc1-a", &[]),
            Package { sha256: None, ..package("python-3.12.14-a", &[]) },
            package("libffi-3.4.6-a", &["libgcc >=13"]),
            package("libffi-3.5.2-a", &[]),
            package("libsqlite-3.50-a", &["libzlib 1.3.* a"]),
            package("libsqlite-3.51-a", &["icu"]),
            package("libsqlite-3.52-a", &["libffi >=3.5"]),
            package("libzlib-1.3.1-a", &[]),
            package("libzlib-1.3.2-b", &[]),
        ];
        let files = |version| Some(Product::Python.choose(&index, version)?.iter().map(|one| one.file.as_str()).collect::<Vec<_>>());
        assert_eq!(files("3.12"), Some(vec!["python-3.12.9-a", "libffi-3.4.6-a", "libsqlite-3.50-a", "libzlib-1.3.1-a"]));
        assert_eq!(files("3.1"), Some(vec!["python-3.1.9-a"]));
        assert_eq!((files("3.12.10"), files("3.13"), files("")), (None, None, None));
    }

    #[test]
    fn a_version_without_a_patch_number_is_patch_zero() {
        assert!(is_release_of("1.20", "1.20.0") && is_release_of("1.20.3", "1.20"));
        assert!(!is_release_of("1.20.3", "1.20.0") && !is_release_of("1.20", "1.20.3") && !is_release_of("1.2.0", "1.20"));
    }
}
