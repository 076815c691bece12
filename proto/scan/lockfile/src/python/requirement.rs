//! One requirement of pip: a name with versions, an address or a path.

use std::collections::HashMap;
use std::str::FromStr;

use pep508_rs::pep440_rs::{Operator, Version};
use pep508_rs::{MarkerTree, PackageName, Requirement, VersionOrUrl};
use url::Url;

use crate::syntax::check_depth;
use crate::target::MARKER_BYTES_MAX;
use crate::{Digest, Entry, Source};

/// Longest requirement without its marker and options, in bytes.
const BYTES_MAX: usize = 4096;

/// Most different markers of one file. The library keeps some kilobytes for each, until the program ends.
const MARKERS_MAX: usize = 2000;

/// The markers of a file, each in its usual spelling.
#[derive(Default)]
pub(super) struct Markers(HashMap<String, Result<Option<String>, String>>);

impl Markers {
    fn normal(&mut self, marker: &str) -> Result<Option<String>, String> {
        if self.0.len() == MARKERS_MAX && !self.0.contains_key(marker) {
            return Err(format!("the file has too many different markers; at most {MARKERS_MAX} are read"));
        }
        self.0.entry(marker.to_owned()).or_insert_with(|| normal_marker(marker)).clone()
    }
}

/// Reads a requirement without its options. An error never quotes the text, which may be a password in a file of another kind.
pub(super) fn parse(text: &str, markers: &mut Markers) -> Result<Entry, String> {
    // An address may have a semicolon of its own.
    let end =
        if text.contains("://") { [text.find("; "), text.find(" ;").map(|at| at + 1)].into_iter().flatten().min() } else { text.find(';') };
    let (what, marker) = end.map_or((text, ""), |at| (&text[..at], &text[at + 1..]));
    let (what, marker) = (what.trim(), Some(marker.trim()).filter(|marker| !marker.is_empty()));
    if what.len() > BYTES_MAX {
        return Err(format!("it is too long; at most {BYTES_MAX} bytes are read"));
    }
    let entry = match what {
        _ if is_place(what) => place(what),
        _ => Entry { marker: marker.map(|marker| markers.normal(marker)).transpose()?.flatten(), ..named(what)? },
    };
    if what.contains("${") && !matches!(entry.source, Some(Source::Git | Source::Url)) {
        return Err(VARIABLE.to_owned());
    }
    Ok(entry.only_if(marker))
}

/// The fault of a line whose meaning depends on the environment.
pub(super) const VARIABLE: &str = "pip fills in a variable here, so nobody can say what is installed: write its value";

/// The marker in its usual spelling. `None` if it always holds.
fn normal_marker(marker: &str) -> Result<Option<String>, String> {
    check_depth(&marker.replace(['"', '#'], ""))?;
    if marker.len() > MARKER_BYTES_MAX || !marker.is_ascii() {
        return Ok(Some(marker.to_owned()));
    }
    Ok(MarkerTree::from_str(marker).map_err(|_| "its environment marker is not valid")?.try_to_string())
}

/// Whether a line begins with an address or a path, where names stand in others.
fn is_place(what: &str) -> bool {
    let first = what.split([' ', '\t', '[']).next().unwrap_or_default();
    let is_archive = [".whl", ".zip", ".tar.gz", ".tar.bz2", ".tgz"].iter().any(|ending| first.ends_with(ending));
    let is_named = first.split_once('@').is_some_and(|(name, _)| !name.contains(['/', ':']));
    first.starts_with(['.', '/', '~']) || (!is_named && (is_archive || first.contains('/') || first.starts_with("file:")))
}

/// An address or path, with the name that `#egg=` or a wheel's file name gives.
fn place(what: &str) -> Entry {
    let place = what.split(' ').next().unwrap_or_default();
    let (address, fragment) = place.split_once('#').unwrap_or((place, ""));
    let egg = fragment.split('&').find_map(|part| part.strip_prefix("egg="));
    let wheel = address.rsplit('/').next().filter(|file| file.rsplit('.').next() == Some("whl")).and_then(|file| {
        let mut parts = file.split('-');
        Some((parts.next()?, parts.next()?))
    });
    let entry = match (egg, wheel) {
        (Some(egg), _) => Entry::new("pypi", egg.split(['[', '=', '>', '<']).next().unwrap_or(egg), None),
        (None, Some((name, version))) => Entry::new("pypi", name, Some(version)),
        (None, None) => Entry::default(),
    };
    let digest = fragment.split('&').filter_map(Digest::prefixed);
    let (source, location) = match place.split_once("://") {
        Some((scheme, _)) if is_repository(scheme) => (Source::Git, place),
        Some(("file", _)) => (Source::Path, place),
        Some(_) => (Source::Url, place),
        None => (Source::Path, place.split_once('[').map_or(place, |(path, _)| path)),
    };
    entry.with(digest).from(source, Some(location))
}

fn is_repository(scheme: &str) -> bool {
    ["git", "hg", "svn", "bzr"].iter().any(|tool| scheme == *tool || scheme.strip_prefix(tool).is_some_and(|rest| rest.starts_with('+')))
}

fn named(what: &str) -> Result<Entry, String> {
    let name = what.split(|c: char| !(c.is_ascii_alphanumeric() || "._-".contains(c))).next().unwrap_or(what);
    let invalid = || if what.contains("${") { VARIABLE } else { "it is not a valid requirement" }.to_owned();
    // The parser below panics at a name or extra that ends with a dash.
    let extras = what[name.len()..].trim_start().strip_prefix('[').and_then(|rest| rest.split(']').next());
    let extras = extras.into_iter().flat_map(|extras| extras.split(',')).map(str::trim).filter(|extra| !extra.is_empty());
    if name.is_empty() || extras.chain([name]).any(|name| PackageName::from_str(name).is_err()) {
        return Err(invalid());
    }
    let written = what.split("==").nth(1).and_then(|rest| rest.trim_start_matches('=').split([',', ')']).next()).map(str::trim);
    let requirement = Requirement::<Url>::from_str(what).map_err(|_| invalid())?;
    let mut entry = match &requirement.version_or_url {
        Some(VersionOrUrl::Url(url)) => {
            let Entry { source, location, digests, version, .. } = place(url.as_str());
            Entry { digests, source, location, ..Entry::new("pypi", name, version.as_deref()) }
        }
        Some(VersionOrUrl::VersionSpecifier(specifiers)) => {
            // Further bounds cannot widen a pin.
            let pin = specifiers.iter().find(|bound| matches!(bound.operator(), Operator::Equal | Operator::ExactEqual));
            match pin.map(pep508_rs::pep440_rs::VersionSpecifier::version) {
                Some(pin) if written.is_some_and(|it| it.parse::<Version>().as_ref() == Ok(pin)) => Entry::new("pypi", name, written),
                Some(pin) => Entry::new("pypi", name, Some(&pin.to_string())),
                None => Entry { constraint: Some(specifiers.to_string()), ..Entry::new("pypi", name, None) },
            }
        }
        None => Entry { constraint: Some(String::new()), ..Entry::new("pypi", name, None) },
    };
    entry.installation.extras = requirement.extras.iter().map(ToString::to_string).collect();
    Ok(entry)
}
