//! Finds a binary package in a suite, and reads how it was made from the index and from `.buildinfo` files.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use quorate_inspect::release::ChoiceError;
use quorate_proto::result::NotAttemptedReason;
use quorate_proto::{Digest, FileName, Purl, Timestamp};
use quorate_registries::apt::{paragraphs, value};
use quorate_registries::cache::{Cache, Currency};
use quorate_registries::http::date::rfc2822;
use quorate_registries::{Http, RegistryError};

use crate::debian_archive::index::{self, Binary};
use crate::debian_archive::{Signed, Suite};
use crate::ecosystems::deb::binary_only::{self, Entry};

/// Largest `.buildinfo` file, in bytes.
pub(super) const BUILDINFO_BYTES_MAX: u64 = 4 << 20;
/// Most packages in a `.buildinfo` file.
const BUILDINFO_PACKAGES_MAX: usize = 4000;

/// A suite with its checked release file and its package index.
#[derive(Clone, Debug)]
pub struct OpenSuite {
    /// The suite.
    pub suite: Suite,
    /// Its signed release file.
    pub signed: Signed,
    /// The name of the index, such as `main/binary-amd64/Packages.xz`.
    pub index: String,
    /// SHA-256 of the index.
    pub digest: Digest,
    /// The packages in the index.
    pub packages: Arc<Vec<Binary>>,
}

impl OpenSuite {
    /// Reads the package index of a suite, unless it is `known` by its digest. `None` if the archive has no such suite or index.
    pub async fn read(
        suite: &Suite,
        index: &str,
        currency: Currency,
        (http, cache): (&Http, &Cache),
        known: impl FnOnce(Digest) -> Option<Arc<Vec<Binary>>>,
    ) -> Result<Option<Self>, RegistryError> {
        let signed = match suite.signed(http, currency).await {
            Err(RegistryError::NotFound { .. }) => return Ok(None),
            other => other?,
        };
        let Some(digest) = signed.release.digest(index) else { return Ok(None) };
        let packages = if let Some(packages) = known(digest) {
            packages
        } else {
            let (_, path) = suite.index(&signed, index, http, cache).await?;
            let read = tokio::task::spawn_blocking(move || index::binaries(&path)).await;
            let url = || Box::new(signed.url.clone());
            let read = read.map_err(|error| RegistryError::Disk { url: url(), source: std::io::Error::other(error) })?;
            Arc::new(read.map_err(|error| RegistryError::Malformed { url: url(), reason: format!("{index}: {error}") })?)
        };
        Ok(Some(Self { suite: suite.clone(), signed, index: index.to_owned(), digest, packages }))
    }
}

/// Facts about a package from the index.
#[derive(Clone, Debug)]
pub struct Facts {
    /// Its index entry.
    pub binary: Binary,
    /// The release's main suite, and the package's own suite if that is another one.
    pub suites: Vec<Suite>,
    /// The dates of these suites' release files.
    pub dates: Vec<Timestamp>,
    /// Whether the source builds both packages for all architectures and packages for one.
    pub is_mixed: bool,
    /// The recorded build environment, if known.
    pub buildinfo: Option<BuildInfo>,
    /// The changelog entry that Debian added before the build, if it rebuilt the package without a new source.
    pub binary_only: Option<Entry>,
}

/// The build environment that the builder of a package recorded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BuildInfo {
    /// The installed packages and their versions.
    pub packages: BTreeMap<String, String>,
    /// When the build ran, if the file says so.
    pub built_at: Option<Timestamp>,
    /// SHA-256 of the `.buildinfo` file.
    pub digest: Digest,
}

/// Debian's name for this machine's architecture.
pub fn machine() -> &'static str {
    match std::env::consts::ARCH {
        "x86_64" => "amd64",
        "x86" => "i386",
        "aarch64" => "arm64",
        "arm" => "armhf",
        "powerpc64" => "ppc64el",
        other => other,
    }
}

/// The index to search for an architecture. Packages for all architectures are in every index.
pub fn index_name(architecture: Option<&str>) -> String {
    let architecture = architecture.filter(|name| *name != "all" && index::is_name(name)).unwrap_or(machine());
    format!("main/binary-{architecture}/Packages.xz")
}

/// Finds the entry for a package URL; `None` if the suite does not have it.
pub fn choose<'a>(packages: &'a [Binary], package: &Purl, wanted: Option<&FileName>) -> Result<Option<&'a Binary>, ChoiceError> {
    let version = package.version().ok_or_else(|| ChoiceError::NoVersion(Box::new(package.clone())))?;
    let of_arch = |binary: &&Binary| package.qualifier("arch").is_none_or(|arch| binary.architecture == arch);
    let found = packages.iter().filter(|binary| binary.package == package.name() && binary.version == version).find(of_arch);
    match (found, wanted) {
        (Some(binary), Some(file)) if file_name(binary) != file.as_str() => {
            Err(ChoiceError::UnknownFile { package: Box::new(package.clone()), file: file.clone(), known: file_name(binary).to_owned() })
        }
        (found, _) => Ok(found),
    }
}

/// The file name without its path.
pub fn file_name(binary: &Binary) -> &str {
    binary.path.rsplit('/').next().unwrap_or_default()
}

/// Refuses a package for another architecture.
pub fn refusal(binary: &Binary) -> Option<NotAttemptedReason> {
    (binary.architecture != "all" && binary.architecture != machine()).then_some(NotAttemptedReason::ForeignPlatform)
}

/// Whether the same source builds packages for all architectures and packages for one.
pub fn is_mixed(packages: &[Binary], of: &Binary) -> bool {
    let siblings = packages.iter().filter(|binary| binary.source == of.source && binary.source_version == of.source_version);
    siblings.into_iter().any(|binary| (binary.architecture == "all") != (of.architecture == "all"))
}

/// Makes the package URL of a Debian package.
pub fn package_url(name: &str, version: &str, architecture: &str) -> String {
    let text = format!("pkg:deb/debian/{name}@{}?arch={architecture}", version.replace('+', "%2B").replace(':', "%3A"));
    text.parse::<Purl>().map_or(text, |url| url.to_string())
}

/// The beginning of the names of a package's `.buildinfo` files. The architectures of the build follow.
pub(super) fn buildinfo_stem(binary: &Binary) -> String {
    let version = binary_only::version(binary).unwrap_or_else(|| binary.source_version.clone());
    // File names leave out the epoch, such as `1:`.
    let version = version.split_once(':').map_or(version.as_str(), |(_, version)| version);
    format!("{}_{version}_", binary.source)
}

/// Finds the `.buildinfo` file that lists exactly this artifact, by its SHA-256.
pub fn buildinfo(folder: &Path, binary: &Binary) -> Option<BuildInfo> {
    let start = buildinfo_stem(binary);
    let mut names: Vec<_> = std::fs::read_dir(folder).ok()?.flatten().filter_map(|entry| entry.file_name().into_string().ok()).collect();
    names.retain(|name| name.starts_with(&start) && Path::new(name).extension().is_some_and(|extension| extension == "buildinfo"));
    names.sort();
    names.iter().find_map(|name| {
        let path = folder.join(name);
        let size = std::fs::metadata(&path).ok()?.len();
        read_buildinfo(&std::fs::read(path).ok().filter(|_| size <= BUILDINFO_BYTES_MAX)?, binary)
    })
}

/// Reads a `.buildinfo` file; `None` if it does not list `binary`.
pub fn read_buildinfo(bytes: &[u8], binary: &Binary) -> Option<BuildInfo> {
    let text = String::from_utf8_lossy(bytes);
    let paragraphs = paragraphs(&text);
    let fields = paragraphs.iter().find(|fields| value(fields, "Installed-Build-Depends").is_some())?;
    let made = value(fields, "Checksums-Sha256")?;
    let is_it = made.lines().any(|line| line.split_whitespace().next().is_some_and(|digest| digest == binary.digest.to_hex()));
    if !is_it {
        return None;
    }
    let one = |text: &str| {
        let (name, version) = text.trim().split_once(" (= ")?;
        // A name may end in an architecture, such as `libc6:amd64`.
        let (name, version) = (name.split(':').next()?, version.strip_suffix(')')?);
        (index::is_name(name) && index::is_version(version)).then(|| (name.to_owned(), version.to_owned()))
    };
    let all: Option<BTreeMap<_, _>> =
        value(fields, "Installed-Build-Depends")?.split(',').filter(|text| !text.trim().is_empty()).map(one).collect();
    let packages = all.filter(|all| all.len() <= BUILDINFO_PACKAGES_MAX)?;
    Some(BuildInfo { packages, built_at: value(fields, "Build-Date").and_then(rfc2822), digest: Digest::of(bytes) })
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn binary(name: &str, architecture: &str) -> Binary {
        Binary {
            package: name.to_owned(),
            version: "1:2.0-3".to_owned(),
            architecture: architecture.to_owned(),
            source: "src".to_owned(),
            source_version: "1:2.0-3".to_owned(),
            path: format!("pool/main/s/src/{name}_2.0-3_{architecture}.deb"),
            size_bytes: 1,
            digest: Digest::of(name.as_bytes()),
        }
    }

    #[test]
    fn a_package_of_another_machine_is_refused_and_named() {
        let all = [binary("a", "all"), binary("b", "sparc64"), binary("c", machine())];
        let chosen = |purl: &str| choose(&all, &purl.parse().unwrap(), None).unwrap().map(|found| (file_name(found), refusal(found)));
        assert_eq!(chosen("pkg:deb/debian/a@1:2.0-3"), Some(("a_2.0-3_all.deb", None)));
        assert_eq!(chosen("pkg:deb/debian/a@1:2.0-3?arch=sparc64"), None);
        assert_eq!(chosen("pkg:deb/debian/a@2.0-3"), None);
        assert_eq!(chosen("pkg:deb/debian/b@1:2.0-3").unwrap().1, Some(NotAttemptedReason::ForeignPlatform));
        assert_eq!(chosen("pkg:deb/debian/c@1:2.0-3").unwrap().1, None);
        assert!(is_mixed(&all, &all[0]) && !is_mixed(&all[1..], &all[1]));
        let wrong = choose(&all, &"pkg:deb/debian/a@1:2.0-3".parse().unwrap(), Some(&"b.deb".parse().unwrap()));
        assert!(matches!(wrong, Err(ChoiceError::UnknownFile { .. })));
    }

    #[test]
    fn a_buildinfo_for_another_file_is_ignored() {
        let about = binary("a", "all");
        let text = |digest: Digest| {
            format!(
                "-----BEGIN PGP SIGNED MESSAGE-----\nHash: SHA512\n\nFormat: 1.0\nSource: src\nChecksums-Sha256:\n {} 1 a.deb\nInstalled-Build-Depends:\n autoconf (= 2.71-3),\n base-files (= 12.4+deb12u5),\n g++:amd64 (= 4:12.2)\n\n",
                digest.to_hex()
            )
        };
        let read = read_buildinfo(text(about.digest).as_bytes(), &about).unwrap();
        assert_eq!(read.packages["base-files"], "12.4+deb12u5");
        assert_eq!((read.packages.len(), read.packages["g++"].as_str()), (3, "4:12.2"));
        assert_eq!(read_buildinfo(text(Digest::of(b"other")).as_bytes(), &about), None);
        assert_eq!(read_buildinfo(text(about.digest).replace("autoconf", "--option").as_bytes(), &about), None);
    }

    #[test]
    fn versions_become_package_urls() {
        assert_eq!(package_url("a", "1:2.0+x~1", "all"), "pkg:deb/debian/a@1:2.0%2Bx~1?arch=all");
    }

    #[test]
    fn a_package_has_one_name_however_it_was_asked_for() {
        let binary = Binary { package: "g++".to_owned(), version: "1:2.0+b1~x".to_owned(), ..binary("g++", "all") };
        let stanza = format!(
            "Package: {}\nVersion: {}\nArchitecture: all\nFilename: {}\nSize: 7\nSHA256: {}\n\n",
            binary.package,
            binary.version,
            binary.path,
            binary.digest.to_hex()
        );
        let other = Some("https://deb.example/");
        for repository in [None, other] {
            let watched = crate::ecosystems::deb::watch::artifacts(stanza.as_bytes(), "debian", repository).unwrap();
            let place = repository.map_or_default(|url| format!("&repository_url={url}"));
            for asked in ["distro=bookworm", "arch=all", "arch=all&distro=debian-12&upstream=src%402.0"] {
                let asked: Purl = format!("pkg:deb/debian/g%2B%2B@1:2.0%2Bb1~x?{asked}{place}").parse().unwrap();
                assert_eq!(asked.for_architecture(&binary.architecture), watched[0].package);
            }
        }
    }
}
