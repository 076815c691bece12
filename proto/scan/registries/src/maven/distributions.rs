//! Reads the address of the default Maven repository from a distribution of Gradle or Maven, without running it.
//!
//! Most Java projects only have a wrapper, `gradlew` or `mvnw`. It is the project's own code and must not run, but it leaves a
//! distribution in the user's home directory.

use std::fs::File;
use std::io::Read as _;
use std::path::{Path, PathBuf};

use url::Url;
use zip::ZipArchive;

use super::built_in;
use crate::home;
use crate::platform::directory_in;

/// The class with Gradle's constant `MAVEN_CENTRAL_URL`, in its library `gradle-core-api`.
const GRADLE_CLASS: &str = "org/gradle/api/artifacts/ArtifactRepositoryContainer.class";
/// The path of that URL. The class also has the URL of another repository, with a longer path.
const CENTRAL_PATH: &str = "/maven2";
/// The tag of a string in a class file's constant pool. Its length follows in two bytes.
const STRING_TAG: u8 = 1;
const LIBRARY_FILE_BYTES_MAX: u64 = 1 << 20;

/// Returns the address that is built into the first usable distribution on this machine.
pub(super) fn address() -> Option<String> {
    // CI jobs often set these variables to a directory of the checkout, where the scanned change could plant another address.
    let project = std::env::current_dir().and_then(std::fs::canonicalize).ok()?;
    let checkout = project.ancestors().find(|directory| directory.join(".git").exists()).unwrap_or(&project);
    let outside = |variable: &str| directory_in(variable)?.canonicalize().ok().filter(|directory| !directory.starts_with(checkout));
    let installed = ["GRADLE_HOME", "MAVEN_HOME"].into_iter().filter_map(outside).chain(gradle_on_path());
    let in_home = [".gradle", ".m2"].into_iter().filter_map(|name| Some(home()?.join(name)));
    let downloaded = outside("GRADLE_USER_HOME").into_iter().chain(in_home).flat_map(|directory| downloaded_by_wrappers(&directory));
    installed.chain(downloaded).find_map(|distribution| address_in(&distribution))
}

/// Returns the directories that may hold the distribution of the `gradle` on the `PATH`. Homebrew puts it into `libexec`.
fn gradle_on_path() -> Vec<PathBuf> {
    let search_path = std::env::var_os("PATH").unwrap_or_default();
    let directories = std::env::split_paths(&search_path).filter(|directory| directory.is_absolute());
    let programs = directories.filter_map(|directory| directory.join("gradle").canonicalize().ok());
    let roots = programs.filter_map(|program| Some(program.parent()?.parent()?.to_owned()));
    roots.flat_map(|root| [root.join("libexec"), root]).collect()
}

/// Returns the directories below a user's Gradle or Maven directory that may hold a distribution. Wrappers differ in the depth.
fn downloaded_by_wrappers(user_directory: &Path) -> Vec<PathBuf> {
    let names = entries_of(&user_directory.join("wrapper/dists"));
    let hashes: Vec<_> = names.iter().flat_map(|directory| entries_of(directory)).collect();
    let unpacked: Vec<_> = hashes.iter().flat_map(|directory| entries_of(directory)).collect();
    [unpacked, hashes].concat()
}

/// Returns the entries of a directory in descending order, so that newer versions usually come first.
fn entries_of(directory: &Path) -> Vec<PathBuf> {
    let mut entries: Vec<_> = directory.read_dir().into_iter().flatten().flatten().map(|entry| entry.path()).collect();
    entries.sort_by(|one, other| other.cmp(one));
    entries
}

fn address_in(distribution: &Path) -> Option<String> {
    built_in(distribution).or_else(|| central_in_class(&library_file(distribution, "gradle-core-api", GRADLE_CLASS)?))
}

/// Reads the file `name` from a distribution's jar whose name starts with `library`.
pub(super) fn library_file(distribution: &Path, library: &str, name: &str) -> Option<Vec<u8>> {
    let is_library = |path: &PathBuf| path.file_name().unwrap_or_default().to_string_lossy().starts_with(library);
    entries_of(&distribution.join("lib")).into_iter().filter(is_library).find_map(|jar| {
        let mut archive = ZipArchive::new(File::open(jar).ok()?).ok()?;
        let mut content = Vec::new();
        archive.by_name(name).ok()?.take(LIBRARY_FILE_BYTES_MAX).read_to_end(&mut content).ok()?;
        Some(content)
    })
}

/// Finds the default repository's URL among the string constants of a class file.
pub(super) fn central_in_class(class: &[u8]) -> Option<String> {
    (0..class.len()).find_map(|start| {
        let &[STRING_TAG, high, low, ref rest @ ..] = &class[start..] else { return None };
        let constant = rest.get(..usize::from(u16::from_be_bytes([high, low]))).filter(|text| text.starts_with(b"https://"))?;
        let url = Url::parse(std::str::from_utf8(constant).ok()?).ok()?;
        (url.path().trim_end_matches('/') == CENTRAL_PATH).then(|| url.into())
    })
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use std::io::Write as _;

    use super::*;

    fn write_jar(path: &Path, name: &str, content: &[u8]) {
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        let mut jar = zip::ZipWriter::new(File::create(path).unwrap());
        jar.start_file(name, zip::write::SimpleFileOptions::default()).unwrap();
        jar.write_all(content).unwrap();
        jar.finish().unwrap();
    }

    fn found_below(user_directory: &Path) -> Option<String> {
        downloaded_by_wrappers(user_directory).iter().find_map(|distribution| address_in(distribution))
    }

    #[test]
    fn the_address_is_read_from_the_gradle_that_a_wrapper_has_downloaded() {
        let user_directory = tempfile::tempdir().unwrap();
        assert_eq!(found_below(user_directory.path()), None);
        let mut class = vec![0xCA, 0xFE, 0xBA, 0xBE];
        for constant in ["GOOGLE_URL", "https://other.example/android/maven2/", "MAVEN_CENTRAL_URL", "https://registry.example/maven2/"] {
            class.push(STRING_TAG);
            class.extend(u16::try_from(constant.len()).unwrap().to_be_bytes());
            class.extend(constant.as_bytes());
        }
        let libraries = user_directory.path().join("wrapper/dists/gradle-9.3.1-bin/a1b2/gradle-9.3.1/lib");
        write_jar(&libraries.join("gradle-core-api-9.3.1.jar"), GRADLE_CLASS, &class);
        write_jar(&libraries.join("gradle-core-api-extensions-9.3.1.jar"), "Other.class", b"");
        assert_eq!(found_below(user_directory.path()).as_deref(), Some("https://registry.example/maven2/"));
        assert_eq!(central_in_class(&class[..class.len() - 1]), None);
    }

    #[test]
    fn a_maven_whose_pom_only_names_a_property_has_the_address_in_a_class() {
        let (maven, address) = (tempfile::tempdir().unwrap(), "https://registry.example/maven2");
        let pom = b"<project><repository><id>central</id><url>${maven.repo.central}</url></repository></project>";
        write_jar(&maven.path().join("lib/maven-model-builder-3.10.jar"), super::super::SUPER_POM, pom);
        assert_eq!(address_in(maven.path()), None);
        let class = [&[STRING_TAG, 0, u8::try_from(address.len()).unwrap()], address.as_bytes()].concat();
        write_jar(&maven.path().join("lib/maven-model-builder-classes.jar"), super::super::INTERPOLATOR, &class);
        assert_eq!(address_in(maven.path()).as_deref(), Some(address));
    }

    #[test]
    fn the_address_is_read_from_the_maven_that_a_wrapper_has_downloaded() {
        let pom = b"<project><repository><id>central</id><url>https://registry.example/maven2</url></repository></project>";
        for distribution in ["apache-maven-3.9.9/a1b2", "apache-maven-3.8.7-bin/a1b2/apache-maven-3.8.7"] {
            let user_directory = tempfile::tempdir().unwrap();
            let jar = user_directory.path().join(format!("wrapper/dists/{distribution}/lib/maven-model-builder-3.jar"));
            write_jar(&jar, super::super::SUPER_POM, pom);
            assert_eq!(found_below(user_directory.path()).as_deref(), Some("https://registry.example/maven2"));
        }
    }
}
