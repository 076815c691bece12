//! Gets the published file of an installed package from its registry, and lists what it contains. The lists are cached.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{BufReader, Read};
use std::path::Path;

use quorate_proto::{Digest, FileName, Timestamp};
use quorate_registries::address::with_slash;
use quorate_registries::cache::{Cache, Currency, Reuse};
use quorate_registries::http::date;
use quorate_registries::npm::registry::Registry;
use quorate_registries::pypi::Indexes;
use quorate_registries::pypi::file_name::Distribution;
use quorate_registries::pypi::simple::{self, ACCEPT, INDEX_BYTES_MAX};
use quorate_registries::{Download, Http, RegistryError, npm};
use serde::{Deserialize, Serialize};
use url::Url;

use crate::installed::{Installed, Kind, expanded};
use crate::layer::{self, Budget, Entry, normal, scan};
use crate::{ImageError, blocking, codec};

/// Largest package that is compared, in bytes.
const PACKAGE_BYTES_MAX: u64 = 2 << 30;
/// Largest wheel within a Debian package that is listed.
const INNER_BYTES_MAX: u64 = 32 << 20;
/// The components of Debian and Ubuntu, the likeliest first.
const COMPONENTS: [&str; 6] = ["main", "updates/main", "universe", "contrib", "non-free", "non-free-firmware"];

/// The registries of packages. One that is missing leaves its packages uncompared.
#[derive(Clone, Debug, Default)]
pub struct Sources {
    /// The indexes of Python packages.
    pub pypi: Option<Indexes>,
    /// The registry of npm packages.
    pub npm: Option<Url>,
    /// The archives of Debian packages.
    pub apt: Vec<Url>,
}

/// A published file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PublishedFile {
    /// Its name.
    pub name: FileName,
    /// Its SHA-256.
    pub digest: Digest,
    /// When it was published, if its registry says so.
    pub published_at: Option<Timestamp>,
}

/// A published file with its members.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Listing {
    pub(crate) file: PublishedFile,
    pub(crate) members: Vec<Member>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Member(pub(crate) String, pub(crate) Role, pub(crate) Body);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Role {
    Data,
    /// A file that Debian means to be edited.
    Setting,
    /// A control file of a Debian package.
    Control,
    /// A member of a wheel within a Debian package, which `venv` installs.
    Inner,
}

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Body {
    File(Digest),
    Link(String),
}

/// Why a package cannot be compared.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Lack {
    /// The reason.
    pub reason: String,
    /// Whether a retry may succeed.
    pub is_temporary: bool,
}

/// Fetches and lists packages.
#[derive(Debug)]
pub(crate) struct Packages {
    sources: Sources,
    http: Http,
    cache: Cache,
}

impl From<RegistryError> for Lack {
    fn from(error: RegistryError) -> Self {
        Self { reason: error.to_string(), is_temporary: error.is_temporary() }
    }
}

fn lack(reason: &(impl ToString + ?Sized)) -> Lack {
    Lack { reason: reason.to_string(), is_temporary: false }
}

fn unnamed(kind: &str) -> Lack {
    Lack { reason: format!("no registry is known for it: pass `--registry {kind}=URL`"), is_temporary: true }
}

impl Packages {
    pub(crate) fn new(sources: Sources, cache: Cache) -> Result<Self, ImageError> {
        Ok(Self { sources, http: Http::new().map_err(std::io::Error::other)?.keeping(cache.clone(), Reuse::Kept), cache })
    }

    pub(crate) async fn listing(&self, installed: &Installed) -> Result<Listing, Lack> {
        let place = match &installed.kind {
            Kind::Deb { .. } => format!("{:?}", self.sources.apt.iter().map(Url::as_str).collect::<Vec<_>>()),
            Kind::Wheel { tags, .. } => {
                format!("{:?} {tags:?}", self.sources.pypi.iter().flat_map(Indexes::all).map(Url::as_str).collect::<Vec<_>>())
            }
            Kind::Npm { .. } => self.sources.npm.as_ref().map(Url::to_string).unwrap_or_default(),
        };
        let key = format!("members-1-{}", Digest::of(format!("{} {place}", installed.package).as_bytes()).to_hex());
        if let Some(known) = self.cache.own_derived_bytes(&key).and_then(|bytes| serde_json::from_slice(&bytes).ok()) {
            return Ok(known);
        }
        let (name, published_at, download) = match &installed.kind {
            Kind::Deb { source } => self.deb(installed, source.name()).await?,
            Kind::Wheel { tags, .. } => self.wheel(installed, tags).await?,
            Kind::Npm { .. } => self.tarball(installed).await?,
        };
        let file = PublishedFile { name: name.parse().map_err(|error| lack(&error))?, digest: download.digest, published_at };
        let (kind, cache) = (installed.kind.clone(), self.cache.clone());
        let listed = blocking(move || {
            let listing = Listing { file, members: members(&kind, &download.path)? };
            cache.put_own_derived(&key, &[&serde_json::to_vec(&listing).map_err(std::io::Error::other)?])?;
            Ok(listing)
        });
        listed.await.map_err(|error| Lack { reason: format!("{name} cannot be read: {error}"), is_temporary: error.is_temporary() })
    }

    /// The place in the pool follows from the names, so no index is needed.
    async fn deb(&self, installed: &Installed, source: &str) -> Result<(String, Option<Timestamp>, Download), Lack> {
        let package = &installed.package;
        let version = package.version().unwrap_or_default();
        let name = format!(
            "{}_{}_{}.deb",
            package.name(),
            version.splitn(2, ':').last().unwrap_or(version),
            package.qualifier("arch").unwrap_or_default()
        );
        if !format!("{source}{name}").chars().all(|c| c.is_ascii_alphanumeric() || "+-._~".contains(c)) || source.starts_with('.') {
            return Err(lack("its name is not that of a Debian package"));
        }
        let initial: String = source.chars().take(if source.starts_with("lib") { 4 } else { 1 }).collect();
        let mut missing = if self.sources.apt.is_empty() { unnamed("apt") } else { lack("no archive of this machine has this version") };
        let places: Vec<_> =
            COMPONENTS.into_iter().flat_map(|component| self.sources.apt.iter().map(move |archive| (component, archive))).collect();
        for (component, archive) in places {
            let url =
                with_slash(archive.clone()).join(&format!("pool/{component}/{initial}/{source}/{name}")).map_err(|error| lack(&error))?;
            match self.http.open(&url, PACKAGE_BYTES_MAX).await {
                Ok(answer) => {
                    let modified = answer.headers().get("last-modified").and_then(|time| date::rfc2822(time.to_str().ok()?));
                    drop(answer);
                    return Ok((name, modified, self.http.download(&url, None, PACKAGE_BYTES_MAX, &self.cache).await?));
                }
                Err(RegistryError::NotFound { .. }) => {}
                Err(error) => missing = error.into(),
            }
        }
        Err(missing)
    }

    async fn wheel(&self, installed: &Installed, tags: &BTreeSet<String>) -> Result<(String, Option<Timestamp>, Download), Lack> {
        let (project, version) = (installed.package.name(), installed.package.version().and_then(|version| version.parse().ok()));
        project.parse::<quorate_registries::pypi::file_name::ProjectName>().map_err(|error| lack(&error))?;
        for index in self.sources.pypi.as_ref().ok_or_else(|| unnamed("pypi"))?.all() {
            let page = with_slash(index.clone()).join(&format!("{project}/")).map_err(|error| lack(&error))?;
            let body = match self.http.bytes(&page, ACCEPT, Currency::Now, INDEX_BYTES_MAX).await {
                Err(RegistryError::NotFound { .. }) => continue,
                answer => answer?,
            };
            let is_it = |file: &simple::PublishedFile| {
                let own = file.name.as_str().strip_suffix(".whl").and_then(|stem| Some(&stem[stem.rmatch_indices('-').nth(2)?.0 + 1..]));
                own.is_some_and(|own| expanded(own).into_iter().collect::<BTreeSet<_>>() == *tags)
                    && Distribution::parse(&file.name).is_some_and(|named| named.project == project && Some(named.version) == version)
            };
            let file = simple::parse(&body.bytes, &body.url).map_err(|reason| lack(&reason))?.files.into_iter().rfind(is_it);
            let file = file.ok_or_else(|| lack("the index has no such wheel: it may have been built from source"))?;
            return Ok((
                file.name.to_string(),
                file.uploaded_at,
                self.http.download(&file.url, file.sha256, PACKAGE_BYTES_MAX, &self.cache).await?,
            ));
        }
        Err(lack("no index has this project"))
    }

    async fn tarball(&self, installed: &Installed) -> Result<(String, Option<Timestamp>, Download), Lack> {
        let registry = Registry::new(self.http.clone(), self.sources.npm.clone().ok_or_else(|| unnamed("npm"))?);
        let (name, version) =
            (npm::PackageName::of(&installed.package).map_err(|error| lack(&error))?, installed.package.version().unwrap_or_default());
        let packument = registry.packument(&name, Currency::Now).await?;
        let listed = packument.versions.get(version).and_then(|entry| Some((packument.tarball(entry)?, entry.integrity())));
        let (url, integrity) = listed.ok_or_else(|| lack("the registry does not have this version"))?;
        let download = registry.download(&url, &integrity, PACKAGE_BYTES_MAX, &self.cache).await?;
        Ok((format!("{}-{version}.tgz", name.flat()), packument.times.get(version).copied(), download))
    }
}

fn members(kind: &Kind, path: &Path) -> Result<Vec<Member>, ImageError> {
    let (file, budget) = (BufReader::new(File::open(path)?), &Budget::default());
    match kind {
        Kind::Deb { .. } => of_deb(path, budget),
        Kind::Wheel { .. } => of_wheel(file, Role::Data, budget),
        // npm drops the top folder, whatever its name is.
        Kind::Npm { .. } => Ok(of_tar(scan(codec::unpacked(file)?, budget)?.0, Role::Data)
            .into_iter()
            .filter_map(|Member(path, role, body)| Some(Member(path.split_once('/')?.1.to_owned(), role, body)))
            .collect()),
    }
}

fn of_tar(entries: Vec<Entry>, role: Role) -> Vec<Member> {
    let mut members: Vec<Member> = Vec::new();
    for Entry { path, node, original } in entries {
        let linked = original.and_then(|original| members.iter().rfind(|member| member.0 == original));
        let body = match (node.kind, linked) {
            (_, Some(Member(.., Body::File(digest)))) => Body::File(*digest),
            (layer::Kind::File(content), _) => Body::File(content.digest),
            (layer::Kind::Link(target), _) => Body::Link(target),
            _ => continue,
        };
        members.push(Member(path, role, body));
    }
    members
}

fn of_wheel(file: impl Read + std::io::Seek, role: Role, budget: &Budget) -> Result<Vec<Member>, ImageError> {
    let (mut zip, mut members, mut buffer) = (zip::ZipArchive::new(file).map_err(std::io::Error::other)?, Vec::new(), vec![0; 64 << 10]);
    for place in 0..zip.len() {
        let member = zip.by_index(place).map_err(std::io::Error::other)?;
        let (path, size, is_folder) = (normal(member.name_raw())?, member.size(), member.is_dir());
        ImageError::limit(size, 4 * PACKAGE_BYTES_MAX, "bytes in a member")?;
        let digest = layer::content(&mut member.take(size), ("", size), &mut buffer, budget)?.digest;
        members.extend((!is_folder).then_some(Member(path, role, Body::File(digest))));
    }
    Ok(members)
}

fn of_deb(path: &Path, budget: &Budget) -> Result<Vec<Member>, ImageError> {
    let control = scan(part(path, "control.tar")?, budget)?.0;
    let listed =
        control.iter().find(|entry| entry.path == "conffiles").and_then(|entry| entry.node.content()?.text.clone()).unwrap_or_default();
    let settings: BTreeSet<_> = listed.lines().map(|line| line.trim().trim_start_matches('/')).collect();
    let mut members = of_tar(scan(part(path, "data.tar")?, budget)?.0, Role::Data);
    members.iter_mut().filter(|member| settings.contains(&*member.0)).for_each(|member| member.1 = Role::Setting);
    let is_wheel = |name: &[u8]| name.ends_with(b".whl");
    if members.iter().any(|member| is_wheel(member.0.as_bytes())) {
        for entry in tar::Archive::new(part(path, "data.tar")?).entries()? {
            let (mut entry, mut wheel) = (entry?, Vec::new());
            if is_wheel(&entry.path_bytes()) && entry.size() <= INNER_BYTES_MAX {
                entry.read_to_end(&mut wheel)?;
                members.extend(of_wheel(std::io::Cursor::new(wheel), Role::Inner, budget).unwrap_or_default());
            }
        }
    }
    members.extend(of_tar(control, Role::Control));
    Ok(members)
}

/// Opens the member of an `ar` archive whose name begins like this.
fn part(path: &Path, name: &str) -> Result<Box<dyn Read>, ImageError> {
    let (mut file, mut header) = (BufReader::new(File::open(path)?), [0; 60]);
    file.seek_relative(b"!<arch>\n".len().try_into().map_err(std::io::Error::other)?)?;
    loop {
        file.read_exact(&mut header)?;
        let size: u32 = String::from_utf8_lossy(&header[48..58]).trim().parse().map_err(std::io::Error::other)?;
        if header.starts_with(name.as_bytes()) {
            return Ok(codec::unpacked(file.take(size.into()))?);
        }
        file.seek_relative(i64::from(size) + i64::from(size % 2))?;
    }
}
