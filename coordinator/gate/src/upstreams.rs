//! Finds the registries behind the gate: those that were named, else those that this machine's package clients use.

use std::path::Path;
use std::str::FromStr;

use quorate_images::published::Sources;
use quorate_registries::address::AddressError;
use quorate_registries::pypi::Indexes;
use quorate_registries::{apt, cargo, go, maven, npm, pypi};
use url::Url;

use crate::clients::setting::PYTHON;
use crate::registries::Upstreams;

/// A registry on the command line, such as `npm=https://registry.example/`.
#[derive(Clone, Debug)]
pub struct Registry {
    kind: String,
    address: String,
}

/// The result of [`find`].
pub struct Discovery {
    /// The registries to serve.
    pub found: Upstreams,
    /// Each kind with its address, or with the reason why it is missing.
    pub shown: Vec<(&'static str, String)>,
}

const KINDS: [&str; 6] = ["pypi", "npm", "cargo", "go", "maven", "apt"];

impl Registry {
    fn parse(text: &str, kinds: &[&str]) -> Result<Self, String> {
        let (kind, address) = text.split_once('=').ok_or("write a kind and an address, such as `npm=https://registry.example/`")?;
        if !kinds.contains(&kind) {
            return Err(format!("`{kind}` is none of {}", kinds.join(", ")));
        }
        Ok(Self { kind: kind.to_owned(), address: address.to_owned() })
    }

    /// Reads a registry for [`of_images`], which also knows the kind `snapshot`.
    pub fn for_images(text: &str) -> Result<Self, String> {
        Self::parse(text, &[&KINDS[..], &["snapshot"]].concat())
    }
}

impl FromStr for Registry {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        Self::parse(text, &KINDS)
    }
}

/// Finds the registry of each kind.
pub async fn find(named: &[Registry]) -> Result<Discovery, AddressError> {
    let configured = |kind: &str| named.iter().find(|registry| registry.kind == kind).map(|registry| registry.address.as_str());
    let (pypi, npm, cargo, go, maven) = tokio::join!(
        pypi::default_index(configured("pypi"), Path::new(PYTHON)),
        npm::default_registry(configured("npm")),
        cargo::default_index(configured("cargo")),
        go::default_proxy(configured("go")),
        maven::default_repository(configured("maven")),
    );
    let mut pypi = pypi;
    // Else a private project would be asked for at the named index.
    if let (Ok(indexes), Some(_)) = (&mut pypi, configured("pypi")) {
        indexes.extra = pypi::extra_indexes(Path::new(PYTHON)).await?;
    }
    let apt = match configured("apt") {
        Some(text) => vec![quorate_registries::address::parse(text, "`--registry`")?],
        None => apt::settings().parent().map_or_default(apt::addresses_in),
    };
    let mut shown = Vec::new();
    let pypi = shown_as(&mut shown, "pypi", pypi, |indexes: &Indexes| joined(indexes.all()))?;
    let mut one = |kind, found| shown_as(&mut shown, kind, found, Url::to_string);
    let (npm, cargo, go, maven) = (one("npm", npm)?, one("cargo", cargo)?, one("go", go)?, one("maven", maven)?);
    if !apt.is_empty() {
        shown.push(("apt", joined(apt.iter())));
    }
    Ok(Discovery { found: Upstreams { pypi, npm, cargo, go, maven, apt }, shown })
}

/// Finds the registries with whose packages the files of images are compared. Debian has two archives, so `apt` can be repeated.
pub async fn of_images(named: &[Registry]) -> Result<Sources, AddressError> {
    let all = |kind: &'static str| named.iter().filter(move |registry| registry.kind == kind).map(|registry| registry.address.as_str());
    let (pypi, npm) = tokio::join!(pypi::default_index(all("pypi").next(), Path::new(PYTHON)), npm::default_registry(all("npm").next()));
    let parse = |text| quorate_registries::address::parse(text, "`--registry`");
    let snapshot = all("snapshot").next().map(parse).transpose()?;
    let mut apt: Vec<_> = all("apt").map(parse).collect::<Result<_, _>>()?;
    if apt.is_empty() {
        apt = apt::settings().parent().map_or_default(apt::addresses_in);
        apt.dedup();
    }
    let unshown = &mut Vec::new();
    let (pypi, npm) = (shown_as(unshown, "pypi", pypi, |_| String::new())?, shown_as(unshown, "npm", npm, |_| String::new())?);
    Ok(Sources { pypi, npm, apt, snapshot, is_all_public: false })
}

/// A client that is not installed needs no registry. A wrong address is an error.
fn shown_as<T>(
    shown: &mut Vec<(&'static str, String)>,
    kind: &'static str,
    found: Result<T, AddressError>,
    text: impl Fn(&T) -> String,
) -> Result<Option<T>, AddressError> {
    match found {
        Ok(registry) => {
            shown.push((kind, text(&registry)));
            Ok(Some(registry))
        }
        Err(AddressError::Unknown { .. }) => {
            shown.push((kind, format!("not served: name its registry with `--registry {kind}=URL`")));
            Ok(None)
        }
        Err(error) => Err(error),
    }
}

fn joined<'u>(all: impl Iterator<Item = &'u Url>) -> String {
    all.map(Url::as_str).collect::<Vec<_>>().join(", ")
}
