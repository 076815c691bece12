//! The packages that an image claims to have. That is the image's own word: it only says which packages to compare its files with.

mod origin;

use std::collections::BTreeSet;

use quorate_lockfile::deb822::{self, value};
use quorate_proto::{PackageType, Purl};
use serde_json::{Value, json};

use crate::Tree;
pub use origin::Origin;

/// dpkg's folder.
pub(crate) const DPKG: &str = "var/lib/dpkg";
/// The beginnings of the folders that are npm packages without a `node_modules` above them.
const NODE_FOLDERS: [&str; 3] = ["opt/yarn-v", "usr/share/nodejs/", "usr/lib/nodejs/"];

/// A package that an image claims to have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Installed {
    /// Its release.
    pub package: Purl,
    /// The file of the image that names it.
    pub record: String,
    /// What only its kind has.
    pub kind: Kind,
    /// Where it comes from.
    pub origin: Origin,
}

/// The kind of an installed package.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Installed by dpkg.
    Deb {
        /// Its source package.
        source: Purl,
    },
    /// Installed from a wheel.
    Wheel {
        /// The folder that has its `.dist-info`.
        site: String,
        /// The tags of the wheel.
        tags: BTreeSet<String>,
    },
    /// A folder of `node_modules`.
    Npm {
        /// That folder.
        folder: String,
    },
}

/// Whether a path lies in one of the folders in which Node's packages are installed outside of `node_modules`.
pub(crate) fn is_in_node_folder(path: &str) -> bool {
    NODE_FOLDERS.iter().any(|start| path.starts_with(start))
}

/// Whether a directory is where an installer puts an npm package: in `node_modules`, in a scope there, or in Yarn's `.store`.
pub(crate) fn is_npm_directory(directory: &str) -> bool {
    let Some((_, own)) = directory.rsplit_once("node_modules/") else { return false };
    match own.strip_prefix(".store/") {
        Some(entry) => entry.split_once('/').is_some_and(|(_, rest)| rest == "package"),
        None => !own.is_empty() && !own.starts_with('.') && own.matches('/').count() == usize::from(own.starts_with('@')),
    }
}

/// Whether a file has entries of dpkg's database.
pub(crate) fn is_dpkg_status(path: &str) -> bool {
    let (folder, name) = path.rsplit_once('/').unwrap_or(("", path));
    (folder == DPKG && name == "status") || (folder.strip_prefix(DPKG) == Some("/status.d") && !name.ends_with(".md5sums"))
}

/// Whether the text of a file tells about a package.
pub(crate) fn is_telling(path: &str, name: &str) -> bool {
    match name {
        _ if crate::held::loose::is_record(path) || crate::held::is_rpm_manifest(path) => true,
        "package.json" | ".package-lock.json" => path.contains("node_modules/"),
        "METADATA" | "WHEEL" | "RECORD" | "entry_points.txt" | "direct_url.json" | "INSTALLER" => path.contains(".dist-info/"),
        "PKG-INFO" => path.contains(".egg-info/"),
        "control" => path == name,
        "activate_this.py" | "os-release" | "conffiles" | "pyvenv.cfg" => true,
        "activate" => path.ends_with("/bin/activate"),
        "status" | "diversions" => path.starts_with(DPKG),
        _ if name.rsplit('.').next() == Some("conf") => path.strip_suffix(name) == Some("etc/"),
        _ if name.rsplit('.').next() == Some("pth") => path.strip_suffix(name).is_some_and(|folder| folder.ends_with("-packages/")),
        _ => path.starts_with(DPKG) && (path.contains("/status.d/") || name.rsplit('.').next() == Some("list")),
    }
}

/// The part of such a text that is needed.
pub(crate) fn essence(path: &str, bytes: &[u8]) -> String {
    let name = path.rsplit('/').next().unwrap_or_default();
    let text = String::from_utf8_lossy(bytes);
    let text = text.trim_start_matches('\u{feff}');
    match name {
        "pom.xml" => crate::held::properties_of_pom(text),
        "MANIFEST.MF" => text.lines().take_while(|line| !line.is_empty()).collect::<Vec<_>>().join("\n"),
        _ if name == "package.json" || crate::held::loose::is_pnpm_index(path) => {
            let manifest: Value = serde_json::from_str(text).unwrap_or_default();
            json!([manifest["name"], manifest["version"]]).to_string()
        }
        _ if matches!(name, "METADATA" | "PKG-INFO") || name.ends_with(".egg-info") => {
            text.lines().filter(|line| line.starts_with("Name:") || line.starts_with("Version:")).take(2).collect::<Vec<_>>().join("\n")
        }
        _ if name.ends_with(".gemspec") => String::new(),
        _ if crate::held::locks::ecosystems_of(path).is_some() => crate::held::locks::essence(name, bytes),
        ".package-lock.json" => origin::places_in(text),
        "RECORD" => text.lines().filter_map(|line| line.split(',').next()).collect::<Vec<_>>().join("\n"),
        _ => text.to_owned(),
    }
}

/// The distribution that the image's `os-release` names.
pub(crate) fn distribution(tree: &Tree) -> Option<&str> {
    let release = ["etc/os-release", "usr/lib/os-release"].into_iter().find_map(|path| tree.text(path))?;
    let name = release.lines().find_map(|line| line.strip_prefix("ID="))?.trim_matches(['"', '\'', '\r']);
    ((1..=32).contains(&name.len()) && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '-')).then_some(name)
}

/// All packages: those of dpkg first, and each before those within it.
pub fn all(tree: &Tree) -> Vec<Installed> {
    let distribution = distribution(tree).unwrap_or("debian");
    let (mut debs, mut others) = (Vec::new(), Vec::new());
    for (path, text) in tree.nodes().filter_map(|(path, node)| Some((path, node.content()?.text.as_deref()?))) {
        let (folder, name) = path.rsplit_once('/').unwrap_or(("", path));
        let found = |(package, kind)| {
            let origin = match kind {
                Kind::Deb { .. } => Origin::Registry,
                Kind::Wheel { .. } => Origin::of_python(tree, folder),
                Kind::Npm { .. } => Origin::of_npm(tree, folder),
            };
            Installed { package, record: path.to_owned(), kind, origin }
        };
        match name {
            _ if is_dpkg_status(path) => {
                debs.extend(deb822::paragraphs(text).iter().filter_map(|fields| deb(fields, distribution)).map(found));
            }
            "METADATA" | "PKG-INFO" => others.extend(wheel(tree, folder, text).map(found)),
            "package.json" => others.extend(npm(folder, text).map(found)),
            _ => {}
        }
    }
    others.sort_by_key(|package| package.record.matches('/').count());
    debs.extend(others);
    debs
}

/// Whether an entry of dpkg's database is that of a package which was removed.
pub(crate) fn is_removed(fields: &deb822::Paragraph) -> bool {
    value(fields, "Status").is_some_and(|status| status.ends_with(" not-installed") || status.ends_with(" config-files"))
}

pub(crate) fn deb(fields: &deb822::Paragraph, distribution: &str) -> Option<(Purl, Kind)> {
    let (name, version) = (value(fields, "Package").filter(|_| !is_removed(fields))?, value(fields, "Version")?);
    let source = value(fields, "Source").unwrap_or(name);
    let (source, source_version) = source.split_once('(').map_or((source, version), |(name, own)| (name.trim(), own.trim_end_matches(')')));
    let purl = |name: &str, version| Purl::of("deb", &format!("{distribution}/{name}"), Some(version)).ok();
    Some((purl(name, version)?.for_architecture(value(fields, "Architecture")?), Kind::Deb { source: purl(source, source_version)? }))
}

/// The package of the same name, version and architecture in a distribution.
pub(crate) fn in_distribution(package: &Purl, distribution: &str) -> Option<Purl> {
    let other = Purl::of("deb", &format!("{distribution}/{}", package.name()), package.version()).ok()?;
    Some(match package.qualifier("arch") {
        Some(architecture) => other.for_architecture(architecture),
        None => other,
    })
}

fn wheel(tree: &Tree, info: &str, metadata: &str) -> Option<(Purl, Kind)> {
    let (site, name) = info.rsplit_once('/').unwrap_or(("", info));
    let field = |name: &str| metadata.lines().find_map(|line| line.strip_prefix(name)).map(str::trim);
    let tags = tree.text(&format!("{info}/WHEEL")).unwrap_or_default().lines().filter_map(|line| line.strip_prefix("Tag:"));
    let kind = Kind::Wheel { site: site.to_owned(), tags: tags.flat_map(|tag| expanded(tag.trim())).collect() };
    Some((Purl::pypi(field("Name:").filter(|_| name.ends_with("-info"))?, field("Version:")?).ok()?, kind))
}

/// The tags for which `py2.py3-none-any` stands.
pub(crate) fn expanded(tags: &str) -> Vec<String> {
    tags.splitn(3, '-').fold(vec![String::new()], |all, part| {
        all.iter().flat_map(|before| part.split('.').take(16).map(move |one| format!("{before}-{}", one.to_lowercase()))).collect()
    })
}

fn npm(folder: &str, essence: &str) -> Option<(Purl, Kind)> {
    let (name, version): (String, String) = serde_json::from_str(essence).ok()?;
    // npm renames a package to `.NAME-HASH` while it replaces it, and may leave it so.
    let is_set_aside = folder.rsplit_once("node_modules/.").is_some_and(|(_, own)| !own.contains('/'));
    let is_top = is_npm_directory(folder) || is_set_aside;
    Some((PackageType::Npm.purl(&name, Some(&version)).ok().filter(|_| is_top)?, Kind::Npm { folder: folder.to_owned() }))
}

impl Installed {
    /// The host from which npm says that it got a package of a registry.
    pub(crate) fn npm_host<'t>(&self, tree: &'t Tree) -> Option<&'t str> {
        if let Kind::Npm { folder } = &self.kind { origin::resolved(tree, folder) } else { None }
    }

    /// The paths at which dpkg may keep a control file of the package.
    pub(crate) fn control_paths(&self, file: &str) -> [String; 2] {
        let (name, architecture) = (self.package.name(), self.package.qualifier("arch").unwrap_or_default());
        [format!("{DPKG}/info/{name}:{architecture}.{file}"), format!("{DPKG}/info/{name}.{file}")]
    }

    /// The paths that the image itself gives to the package.
    pub(crate) fn claimed(&self, tree: &Tree) -> Vec<String> {
        let lines = |path: &str| tree.text(path).unwrap_or_default().lines();
        match &self.kind {
            Kind::Deb { .. } => {
                let scripts =
                    ["preinst", "postinst", "prerm", "postrm", "config"].into_iter().flat_map(|script| self.control_paths(script));
                // Distroless images have only the list of checksums.
                let summed = lines(&format!("{}.md5sums", self.record)).filter_map(|line| line.split_once("  ")).map(|(_, path)| path);
                self.control_paths("list").iter().flat_map(|list| lines(list)).chain(summed).map(str::to_owned).chain(scripts).collect()
            }
            Kind::Wheel { site, .. } => lines(&self.record.replace("/METADATA", "/RECORD")).map(|path| format!("{site}/{path}")).collect(),
            Kind::Npm { folder } => tree
                .below(folder)
                .map(|(path, _)| path)
                .filter(|path| !path[folder.len()..].contains("/node_modules/"))
                .map(str::to_owned)
                .collect(),
        }
    }
}
