//! Gets the published file of an installed package from its registry, and lists what it contains. The lists are cached.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{BufReader, Read};
use std::path::Path;

use quorate_proto::{Digest, FileName, Purl, Timestamp};
use quorate_registries::address::with_slash;
use quorate_registries::apt::snapshot;
use quorate_registries::cache::{Cache, Currency, Reuse};
use quorate_registries::http::date;
use quorate_registries::npm::registry::Registry;
use quorate_registries::pypi::Indexes;
use quorate_registries::pypi::file_name::{self, Distribution};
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
/// Largest script whose first line an installer may change, in bytes.
const SCRIPT_BYTES_MAX: u64 = 16 << 20;
/// The distributions that build packages of the same names and versions.
pub(crate) const DISTRIBUTIONS: [&str; 2] = ["ubuntu", "debian"];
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
    /// A snapshot archive of Debian, for the versions that these no longer have.
    pub snapshot: Option<Url>,
    /// Whether these may be asked for any name, wherever the image got the package.
    pub is_all_public: bool,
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
    /// The distribution that built it, if it is a Debian package.
    distribution: Option<String>,
}

/// A group of archives, by the distribution that their addresses name.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Shelf {
    Own,
    Unnamed,
    Snapshots,
    Foreign,
}

/// A published file in the cache.
struct Fetched {
    name: String,
    published_at: Option<Timestamp>,
    download: Download,
    /// The distribution that the address of its archive names.
    distribution: Option<String>,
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
    /// A member as its installer may rewrite or rename it.
    Rewritten,
    /// A member of a source distribution.
    Source,
}

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Body {
    File(Digest),
    Link(String),
    /// A script of a wheel, without the first line, which installers replace.
    Script(String),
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
    pub(crate) sources: Sources,
    http: Http,
    cache: Cache,
}

impl From<RegistryError> for Lack {
    fn from(error: RegistryError) -> Self {
        Self { reason: error.to_string(), is_temporary: error.is_temporary() }
    }
}

impl Sources {
    /// Whether asking for this npm package tells its name to another host than the one that it came from.
    pub(crate) fn would_disclose(&self, package: &Purl, came_from: &str) -> bool {
        let has_own_registry = npm::SCOPES.contains_key(package.namespace().trim_start_matches('@'));
        !has_own_registry && self.npm.as_ref().is_some_and(|registry| registry.host_str() != Some(came_from))
    }
}

impl Listing {
    /// The distribution that built the file, if the image names another one.
    pub(crate) fn foreign_to(&self, installed: &Installed) -> Option<&str> {
        self.distribution.as_deref().filter(|built_by| *built_by != installed.package.namespace())
    }

    /// Whether the file is a source distribution.
    pub(crate) fn is_source(&self) -> bool {
        self.members.first().is_some_and(|member| member.1 == Role::Source)
    }
}

impl Shelf {
    fn of(archive: &Url, own: &str) -> Self {
        distribution_at(archive, own).map_or(Self::Unnamed, |named| if named == own { Self::Own } else { Self::Foreign })
    }
}

/// The distribution that an archive's address names. `own` is that of the image.
fn distribution_at(archive: &Url, own: &str) -> Option<String> {
    let words: Vec<_> = archive.path().split(['/', '-']).rev().chain(archive.host_str().unwrap_or_default().split('.')).collect();
    words.into_iter().find(|word| DISTRIBUTIONS.contains(word) || (*word == own && !own.is_empty())).map(str::to_owned)
}

pub(crate) fn lack(reason: &(impl ToString + ?Sized)) -> Lack {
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
        if let Some(reason) = installed.origin.why_unasked() {
            return Err(lack(reason));
        }
        let place = match &installed.kind {
            Kind::Deb { .. } => format!("{:?}", self.sources.apt.iter().chain(&self.sources.snapshot).map(Url::as_str).collect::<Vec<_>>()),
            Kind::Wheel { tags, .. } => {
                format!("{:?} {tags:?}", self.sources.pypi.iter().flat_map(Indexes::all).map(Url::as_str).collect::<Vec<_>>())
            }
            Kind::Npm { .. } => self.sources.npm.as_ref().map_or_default(Url::to_string),
        };
        let key = format!("members-2-{}", Digest::of(format!("{} {place}", installed.package).as_bytes()).to_hex());
        if let Some(known) = self.cache.own_derived_bytes(&key).and_then(|bytes| serde_json::from_slice(&bytes).ok()) {
            return Ok(known);
        }
        let Fetched { name, published_at, download, distribution } = match &installed.kind {
            Kind::Deb { source } => self.deb(installed, source.name()).await?,
            Kind::Wheel { tags, .. } => self.wheel(installed, tags).await?,
            Kind::Npm { .. } => self.tarball(installed).await?,
        };
        let file = PublishedFile { name: name.parse().map_err(|error| lack(&error))?, digest: download.digest, published_at };
        let (kind, cache) = (installed.kind.clone(), self.cache.clone());
        let listed = blocking(move || {
            let distribution = match (&kind, distribution) {
                (Kind::Deb { .. }, None) => Some(builder_of(&download.path)?.to_owned()),
                (_, named) => named,
            };
            let listing = Listing { members: members(&kind, &file.name, &download.path)?, file, distribution };
            cache.put_own_derived(&key, &[&serde_json::to_vec(&listing).map_err(std::io::Error::other)?])?;
            Ok(listing)
        });
        listed.await.map_err(|error| Lack { reason: format!("{name} cannot be read: {error}"), is_temporary: error.is_temporary() })
    }

    /// The place in the pool follows from the names, so no index is needed.
    async fn deb(&self, installed: &Installed, source: &str) -> Result<Fetched, Lack> {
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
        let (file, own) = (format!("{initial}/{source}/{name}"), package.namespace());
        let mut failure = None;
        for shelf in [Shelf::Own, Shelf::Unnamed, Shelf::Snapshots, Shelf::Foreign] {
            let archives = match shelf {
                Shelf::Snapshots => self.snapshots_with(package).await.map_err(|error| failure = Some(error)).unwrap_or_default(),
                _ => self.sources.apt.iter().filter(|archive| Shelf::of(archive, &own) == shelf).cloned().collect(),
            };
            match self.in_pools(&archives, &file, &own).await {
                Ok(Some(fetched)) => return Ok(fetched),
                Ok(None) => {}
                Err(error) => failure = Some(error),
            }
        }
        Err(failure.unwrap_or_else(|| match &self.sources.snapshot {
            None if self.sources.apt.is_empty() => unnamed("apt"),
            None if own == "debian" => lack("no archive of this machine has this version: for an old one, pass `--registry snapshot=URL`"),
            _ => lack("no archive of this machine has this version"),
        }))
    }

    /// Debian's archives as they were when they first had this version.
    async fn snapshots_with(&self, package: &Purl) -> Result<Vec<Url>, Lack> {
        let Some(service) = self.sources.snapshot.as_ref().filter(|_| package.namespace() == "debian") else { return Ok(Vec::new()) };
        let (version, architecture) = (package.version().unwrap_or_default(), package.qualifier("arch").unwrap_or_default());
        let first = snapshot::Wanted { package: package.name(), version, architecture }.first_seen(service, &self.http).await?;
        Ok(first.into_iter().map(|(archive, stamp)| archive.at(service, &stamp)).collect())
    }

    /// Fetches a file from the first of these archives that has it in any component. `own` is the distribution of the image.
    async fn in_pools(&self, archives: &[Url], file: &str, own: &str) -> Result<Option<Fetched>, Lack> {
        let mut missing = Ok(None);
        for component in COMPONENTS {
            for archive in archives {
                let url = with_slash(archive.clone()).join(&format!("pool/{component}/{file}")).map_err(|error| lack(&error))?;
                match self.http.open(&url, PACKAGE_BYTES_MAX).await {
                    Ok(answer) => {
                        let published_at = answer.headers().get("last-modified").and_then(|time| date::rfc2822(time.to_str().ok()?));
                        drop(answer);
                        let download = self.http.download(&url, None, PACKAGE_BYTES_MAX, &self.cache).await?;
                        let name = file.rsplit('/').next().unwrap_or_default().to_owned();
                        return Ok(Some(Fetched { name, published_at, download, distribution: distribution_at(archive, own) }));
                    }
                    Err(RegistryError::NotFound { .. }) => {}
                    Err(error) => missing = Err(error.into()),
                }
            }
        }
        missing
    }

    async fn wheel(&self, installed: &Installed, tags: &BTreeSet<String>) -> Result<Fetched, Lack> {
        let (project, version) = (installed.package.name(), installed.package.version().and_then(|version| version.parse().ok()));
        project.parse::<file_name::ProjectName>().map_err(|error| lack(&error))?;
        for index in self.sources.pypi.as_ref().ok_or_else(|| unnamed("pypi"))?.all() {
            let page = with_slash(index.clone()).join(&format!("{project}/")).map_err(|error| lack(&error))?;
            let body = match self.http.bytes(&page, ACCEPT, Currency::Now, INDEX_BYTES_MAX).await {
                Err(RegistryError::NotFound { .. }) => continue,
                answer => answer?,
            };
            let kind_of = |file: &simple::PublishedFile| {
                let named = Distribution::parse(&file.name)?;
                (named.project == project && Some(named.version) == version).then_some(named.kind)
            };
            let is_it = |file: &&simple::PublishedFile| {
                let own = file.name.as_str().strip_suffix(".whl").and_then(|stem| Some(&stem[stem.rmatch_indices('-').nth(2)?.0 + 1..]));
                own.is_some_and(|own| expanded(own).into_iter().collect::<BTreeSet<_>>() == *tags) && kind_of(file).is_some()
            };
            let is_source =
                |file: &&simple::PublishedFile| matches!(kind_of(file), Some(file_name::Kind::SourceTar | file_name::Kind::SourceZip));
            let files = simple::parse(&body.bytes, &body.url).map_err(|reason| lack(&reason))?.files;
            let file = files.iter().rfind(is_it).or_else(|| files.iter().rfind(is_source));
            let file = file.ok_or_else(|| lack("the index has no such wheel, and no source distribution"))?;
            let download = self.http.download(&file.url, file.sha256, PACKAGE_BYTES_MAX, &self.cache).await?;
            return Ok(Fetched { name: file.name.to_string(), published_at: file.uploaded_at, download, distribution: None });
        }
        Err(lack("no index has this project"))
    }

    async fn tarball(&self, installed: &Installed) -> Result<Fetched, Lack> {
        let registry = Registry::new(self.http.clone(), self.sources.npm.clone().ok_or_else(|| unnamed("npm"))?);
        let (name, version) =
            (npm::PackageName::of(&installed.package).map_err(|error| lack(&error))?, installed.package.version().unwrap_or_default());
        let packument = registry.packument(&name, Currency::Now).await?;
        let listed = packument.versions.get(version).and_then(|entry| Some((packument.tarball(entry)?, entry.integrity())));
        let (url, integrity) = listed.ok_or_else(|| lack("the registry does not have this version"))?;
        let download = registry.download(&url, &integrity, PACKAGE_BYTES_MAX, &self.cache).await?;
        let published_at = packument.times.get(version).copied();
        Ok(Fetched { name: format!("{}-{version}.tgz", name.flat()), published_at, download, distribution: None })
    }
}

fn members(kind: &Kind, name: &FileName, path: &Path) -> Result<Vec<Member>, ImageError> {
    let (file, budget) = (BufReader::new(File::open(path)?), &Budget::default());
    let members = match (kind, name.as_str().rsplit('.').next()) {
        (Kind::Deb { .. }, _) => return of_deb(path, budget),
        (Kind::Wheel { .. }, Some("whl")) => return of_wheel(file, Role::Data, budget),
        (Kind::Wheel { .. }, Some("zip")) => of_wheel(file, Role::Source, budget)?,
        (Kind::Wheel { .. }, _) => of_tar(scan(codec::unpacked(file)?, budget)?.0, Role::Source),
        (Kind::Npm { .. }, _) => of_tarball(path, budget)?,
    };
    // Installers drop the top folder, whatever its name is.
    Ok(members.into_iter().filter_map(|Member(path, role, body)| Some(Member(path.split_once('/')?.1.to_owned(), role, body))).collect())
}

/// npm renames `.gitignore`, and takes the carriage return out of the first line of a command.
fn of_tarball(path: &Path, budget: &Budget) -> Result<Vec<Member>, ImageError> {
    let open = || codec::unpacked(BufReader::new(File::open(path)?));
    let entries = scan(open()?, budget)?.0;
    let (mut rewritten, mut commands) = (Vec::new(), BTreeSet::new());
    for (path, content) in entries.iter().filter_map(|entry| Some((&entry.path, entry.node.content()?))) {
        if let Some(folder) = path.strip_suffix("/.gitignore") {
            rewritten.push(Member(format!("{folder}/.npmignore"), Role::Rewritten, Body::File(content.digest)));
        }
        let first = content.text.as_deref().and_then(|text| text.split_once('\n')).unwrap_or_default().0;
        if first.starts_with("#!") && first.ends_with('\r') {
            commands.insert(path);
        }
    }
    if !commands.is_empty() {
        for entry in tar::Archive::new(open()?).entries()? {
            let mut entry = entry?;
            let name = normal(&entry.path_bytes())?;
            if commands.contains(&name) && entry.size() <= SCRIPT_BYTES_MAX {
                let mut script = Vec::new();
                entry.read_to_end(&mut script)?;
                if let Some(end) = script.windows(2).position(|pair| pair == b"\r\n") {
                    script.remove(end);
                }
                rewritten.push(Member(name, Role::Rewritten, Body::File(Digest::of(&script))));
            }
        }
    }
    Ok(of_tar(entries, Role::Data).into_iter().chain(rewritten).collect())
}

/// The distribution that built a Debian package. Ubuntu's builders put its name into the version or the maintainer.
fn builder_of(path: &Path) -> Result<&'static str, ImageError> {
    let entries = scan(part(path, "control.tar")?, &Budget::default())?.0;
    let control = entries.iter().find(|entry| entry.path == "control").and_then(|entry| entry.node.content()?.text.as_deref());
    let is_of_ubuntu = |line: &str| line.starts_with("Maintainer: Ubuntu") || (line.starts_with("Version:") && line.contains("ubuntu"));
    Ok(if control.unwrap_or_default().lines().any(is_of_ubuntu) { "ubuntu" } else { "debian" })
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
        let mut member = zip.by_index(place).map_err(std::io::Error::other)?;
        let (path, size, is_folder) = (normal(member.name_raw())?, member.size(), member.is_dir());
        ImageError::limit(size, 4 * PACKAGE_BYTES_MAX, "bytes in a member")?;
        let is_script =
            path.split_once('/').is_some_and(|(top, rest)| top.rsplit('.').next() == Some("data") && rest.starts_with("scripts/"));
        if is_script && !is_folder && size <= SCRIPT_BYTES_MAX {
            let mut script = Vec::new();
            (&mut member).take(size).read_to_end(&mut script)?;
            if script.starts_with(b"#!python") {
                budget.hold(script.len())?;
                let rest = std::str::from_utf8(&script).ok().and_then(|text| text.split_once('\n'));
                members.extend(rest.map(|(_, rest)| Member(path, role, Body::Script(rest.to_owned()))));
            } else {
                members.push(Member(path, role, Body::File(Digest::of(&script))));
            }
            continue;
        }
        let digest = layer::content(&mut member.take(size), ("", size), &mut buffer, budget)?.digest;
        members.extend((!is_folder).then_some(Member(path, role, Body::File(digest))));
    }
    Ok(members)
}

fn of_deb(path: &Path, budget: &Budget) -> Result<Vec<Member>, ImageError> {
    let control = scan(part(path, "control.tar")?, budget)?.0;
    let listed =
        control.iter().find(|entry| entry.path == "conffiles").and_then(|entry| entry.node.content()?.text.clone()).unwrap_or_default();
    let mut settings: BTreeSet<_> = listed.lines().map(|line| line.trim().trim_start_matches('/')).collect();
    let data = scan(part(path, "data.tar")?, budget)?.0;
    // Debian lists its start scripts among the settings.
    for script in data.iter().filter(|entry| entry.node.is_code(&entry.path)) {
        settings.remove(&*script.path);
    }
    let mut members = of_tar(data, Role::Data);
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
