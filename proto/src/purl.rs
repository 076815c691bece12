//! Package URLs, always in canonical form.
//!
//! Implements the purl specification for the types that Quorate handles:
//! `pkg:type/namespace/name@version?qualifiers#subpath`. Two texts that mean one package become
//! one value: the type is lower-cased, names are normalised by the rules of their type, qualifiers
//! are sorted, and percent-encoding is done in one way.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::PackageType::{self, Cargo, Deb, Golang, Maven, Npm, Pypi};
use crate::text;

/// Longest package URL, in bytes. It limits the given text and the canonical form.
pub const PURL_BYTES_MAX: usize = 1024;

/// A package URL. Clones share its parts, because every statement about a release has a copy.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Purl(Arc<Parts>);

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Parts {
    package_type: String,
    namespace: Vec<String>,
    name: String,
    version: Option<String>,
    qualifiers: BTreeMap<String, String>,
    subpath: Vec<String>,
}

/// The reason why a text is not a valid package URL.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum PurlError {
    /// Too long.
    #[error("package URL has {got} bytes, limit {limit}")]
    TooLong {
        /// Bytes given.
        got: usize,
        /// Bytes accepted.
        limit: usize,
    },
    /// Does not begin with `pkg:`.
    #[error("package URL `{0}` does not begin with `pkg:`")]
    Scheme(String),
    /// A part is missing or malformed.
    #[error("package URL `{text}`: {part} is missing or malformed")]
    Part {
        /// The text as given.
        text: String,
        /// The part.
        part: &'static str,
    },
}

impl Purl {
    /// Builds the package URL of a PyPI release, `pkg:pypi/name@version`.
    pub fn pypi(name: &str, version: &str) -> Result<Self, PurlError> {
        Pypi.purl(name, Some(version))
    }

    /// Builds the package URL of a package or release of any type. A `/` in the name ends its namespace.
    pub fn of(package_type: &str, name: &str, version: Option<&str>) -> Result<Self, PurlError> {
        let name: Vec<String> = name.split('/').map(|segment| Encoded(segment).to_string()).collect();
        let version = version.map_or_default(|version| format!("@{}", Encoded(version)));
        format!("pkg:{package_type}/{}{version}", name.join("/")).parse()
    }

    /// The type, such as `pypi`.
    pub fn package_type(&self) -> &str {
        &self.0.package_type
    }

    /// The namespace's segments joined by `/`; empty where the type has none.
    pub fn namespace(&self) -> String {
        self.0.namespace.join("/")
    }

    /// The name, normalised.
    pub fn name(&self) -> &str {
        &self.0.name
    }

    /// The version. Absent if the package URL names a package, not a release.
    pub fn version(&self) -> Option<&str> {
        self.0.version.as_deref()
    }

    /// A qualifier, such as `repository_url`.
    pub fn qualifier(&self, key: &str) -> Option<&str> {
        self.0.qualifiers.get(key).map(String::as_str)
    }

    /// Adds the address of a registry other than the type's usual one.
    #[must_use]
    pub fn in_repository(self, repository_url: &str) -> Self {
        self.with_qualifier("repository_url", repository_url)
    }

    /// Sets a qualifier. Its key must be in lower case.
    #[must_use]
    pub fn with_qualifier(mut self, key: &'static str, value: &str) -> Self {
        Arc::make_mut(&mut self.0).qualifiers.insert(key.to_owned(), value.to_owned());
        self
    }

    /// Removes a qualifier, such as `file_name`.
    #[must_use]
    pub fn without_qualifier(mut self, key: &str) -> Self {
        Arc::make_mut(&mut self.0).qualifiers.remove(key);
        self
    }

    /// Names a Debian package as results do: with its architecture, and without qualifiers that only help to find it, such as
    /// `distro`.
    #[must_use]
    pub fn for_architecture(mut self, architecture: &str) -> Self {
        let qualifiers = &mut Arc::make_mut(&mut self.0).qualifiers;
        qualifiers.retain(|key, _| key == "repository_url");
        qualifiers.insert("arch".to_owned(), architecture.to_owned());
        self
    }

    /// Whether each release has a single file, so that another digest is another file.
    pub fn has_one_file(&self) -> bool {
        match self.kind() {
            Some(Cargo | Npm | Golang) => true,
            Some(Pypi | Deb | Maven) | None => false,
        }
    }

    /// Writes the path of a Go module in lower case, as the purl specification asks and bills of materials do. That may name another
    /// module, so it only serves to find the real one.
    #[must_use]
    pub fn folded(&self) -> Self {
        if self.0.package_type != Golang.as_str() {
            return self.clone();
        }
        let namespace = self.0.namespace.iter().map(|segment| segment.to_ascii_lowercase()).collect();
        Self(Arc::new(Parts { namespace, name: self.0.name.to_ascii_lowercase(), ..(*self.0).clone() }))
    }

    /// The namespace and the name, joined by `/`.
    pub fn path(&self) -> String {
        self.0.namespace.iter().chain([&self.0.name]).map(String::as_str).collect::<Vec<_>>().join("/")
    }

    /// Removes the version, for queries about a whole package.
    #[must_use]
    pub fn without_version(&self) -> Self {
        Self(Arc::new(Parts { version: None, ..(*self.0).clone() }))
    }
}

impl FromStr for Purl {
    type Err = PurlError;

    fn from_str(text: &str) -> Result<Self, PurlError> {
        parse_plain(text).map_or_else(|| parse(text).map(|(purl, _)| purl), Ok)
    }
}

/// Parses the usual package URL, one that has only type, name and version and is canonical already. Returns `None` for
/// anything else, and [`parse`] decides.
fn parse_plain(text: &str) -> Option<Purl> {
    let (package_type, path) = text.strip_prefix("pkg:").filter(|_| text.len() <= PURL_BYTES_MAX)?.split_once('/')?;
    let (name, version) = match path.split_once('@') {
        Some((name, version)) => (name, Some(version)),
        None => (path, None),
    };
    let is_plain = |text: &str| !text.is_empty() && text.bytes().all(is_unreserved);
    let is_canonical = match PackageType::from_name(package_type)? {
        Pypi => name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-')) && !name.contains("--"),
        Cargo | Npm => !matches!(name, "." | ".."),
        Deb | Golang | Maven => false,
    };
    (is_canonical && is_plain(name) && version.is_none_or(is_plain)).then(|| {
        Purl(Arc::new(Parts {
            package_type: package_type.to_owned(),
            namespace: Vec::new(),
            name: name.to_owned(),
            version: version.map(str::to_owned),
            qualifiers: BTreeMap::new(),
            subpath: Vec::new(),
        }))
    })
}

/// Whether a byte is written without percent-encoding.
fn is_unreserved(byte: u8) -> bool {
    matches!(byte, b'0'..=b'9' | b'A'..=b'Z' | b'a'..=b'z' | b'.' | b'-' | b'_' | b'~' | b':')
}

/// Parses any package URL, and returns it with its canonical text.
fn parse(text: &str) -> Result<(Purl, String), PurlError> {
    if text.len() > PURL_BYTES_MAX {
        return Err(PurlError::TooLong { got: text.len(), limit: PURL_BYTES_MAX });
    }
    let part = |part| PurlError::Part { text: text.to_owned(), part };
    let rest = text.strip_prefix("pkg:").ok_or_else(|| PurlError::Scheme(text.to_owned()))?;
    // From the end, as the purl specification asks: earlier parts may contain the later separators.
    let (rest, subpath) = split_last(rest, '#');
    let (rest, qualifiers) = split_last(rest, '?');
    let (package_type, path) = rest.trim_start_matches('/').split_once('/').ok_or_else(|| part("the type"))?;
    let package_type = package_type.to_ascii_lowercase();
    if !valid_type(&package_type) {
        return Err(part("the type"));
    }
    let (path, version) = split_version(path);
    let mut segments = decode_segments(path).ok_or_else(|| part("the name"))?;
    let name = segments.pop().ok_or_else(|| part("the name"))?;
    let parts = Parts {
        name: normal_name(&package_type, name),
        namespace: segments.into_iter().map(|s| normal_case(&package_type, s)).collect(),
        version: version.filter(|v| !v.is_empty()).map(|v| decode(v).ok_or_else(|| part("the version"))).transpose()?,
        qualifiers: parse_qualifiers(qualifiers).ok_or_else(|| part("a qualifier"))?,
        subpath: decode_segments(subpath.unwrap_or("")).ok_or_else(|| part("the subpath"))?,
        package_type,
    };
    let purl = Purl(Arc::new(parts));
    let canonical = purl.to_string();
    // Percent-encoding can make the canonical text three times as long as the given one.
    if canonical.len() > PURL_BYTES_MAX {
        return Err(PurlError::TooLong { got: canonical.len(), limit: PURL_BYTES_MAX });
    }
    Ok((purl, canonical))
}

fn split_last(text: &str, separator: char) -> (&str, Option<&str>) {
    text.rsplit_once(separator).map_or((text, None), |(left, right)| (left, Some(right)))
}

/// Splits at the `@` before the version: the last one after the last `/`. An npm scope also begins with `@`.
fn split_version(path: &str) -> (&str, Option<&str>) {
    let name_at = path.rfind('/').map_or(0, |slash| slash + 1);
    match path[name_at..].rfind('@') {
        Some(at) if at > 0 => (&path[..name_at + at], Some(&path[name_at + at + 1..])),
        _ => (path, None),
    }
}

fn valid_type(package_type: &str) -> bool {
    package_type.starts_with(|c: char| c.is_ascii_lowercase())
        && package_type.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || ".+-".contains(c))
}

/// Normalises a Python package name by PEP 503.
pub(crate) fn python_name(name: &str) -> String {
    let mut normal = String::with_capacity(name.len());
    for c in name.chars() {
        let c = if matches!(c, '_' | '.' | '-') { '-' } else { c.to_ascii_lowercase() };
        if !(c == '-' && normal.ends_with('-')) {
            normal.push(c);
        }
    }
    normal
}

fn normal_name(package_type: &str, name: String) -> String {
    if package_type == Pypi.as_str() { python_name(&name) } else { normal_case(package_type, name) }
}

fn normal_case(package_type: &str, segment: String) -> String {
    match PackageType::from_name(package_type) {
        Some(Deb) => segment.to_lowercase(),
        None if package_type == "github" => segment.to_lowercase(),
        // npm's oldest names have capitals, and `Base64` is another package than `base64`. So it is with Go's modules.
        Some(Pypi | Npm | Cargo | Golang | Maven) | None => segment,
    }
}

fn parse_qualifiers(text: Option<&str>) -> Option<BTreeMap<String, String>> {
    let mut qualifiers = BTreeMap::new();
    for pair in text.unwrap_or("").split('&').filter(|pair| !pair.is_empty()) {
        let (key, value) = pair.split_once('=')?;
        let key = key.to_ascii_lowercase();
        let valid = key.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c)) && !key.is_empty();
        let value = decode(value)?;
        // An empty value means an absent qualifier. A repeated key has no defined meaning, so it is an error.
        if !valid || (!value.is_empty() && qualifiers.insert(key, value).is_some()) {
            return None;
        }
    }
    Some(qualifiers)
}

fn decode_segments(path: &str) -> Option<Vec<String>> {
    path.split('/').filter(|s| !s.is_empty()).map(|s| decode(s).filter(|s| !matches!(s.as_str(), "." | ".."))).collect()
}

fn decode(text: &str) -> Option<String> {
    let mut bytes = Vec::with_capacity(text.len());
    let mut rest = text.as_bytes();
    while let Some((&first, tail)) = rest.split_first() {
        if first == b'%' {
            let (digits, tail) = tail.split_at_checked(2)?;
            bytes.push(data_encoding::HEXLOWER_PERMISSIVE.decode(digits).ok()?[0]);
            rest = tail;
        } else {
            bytes.push(first);
            rest = tail;
        }
    }
    String::from_utf8(bytes).ok().filter(|s| !s.chars().any(char::is_control))
}

/// Displays a text percent-encoded.
struct Encoded<'t>(&'t str);

impl fmt::Display for Encoded<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut rest = self.0;
        while let Some(at) = rest.bytes().position(|byte| !is_unreserved(byte)) {
            let (plain, coded) = rest.split_at(at);
            f.write_str(plain)?;
            let character = coded.chars().next().map_or(0, char::len_utf8);
            for byte in &coded.as_bytes()[..character] {
                write!(f, "%{byte:02X}")?;
            }
            rest = &coded[character..];
        }
        f.write_str(rest)
    }
}

impl fmt::Display for Purl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Parts { package_type, namespace, name, version, qualifiers, subpath } = &*self.0;
        write!(f, "pkg:{package_type}/")?;
        for segment in namespace {
            write!(f, "{}/", Encoded(segment))?;
        }
        Encoded(name).fmt(f)?;
        if let Some(version) = version {
            write!(f, "@{}", Encoded(version))?;
        }
        for (i, (key, value)) in qualifiers.iter().enumerate() {
            write!(f, "{}{key}={}", if i == 0 { '?' } else { '&' }, Encoded(value))?;
        }
        for (i, segment) in subpath.iter().enumerate() {
            write!(f, "{}{}", if i == 0 { '#' } else { '/' }, Encoded(segment))?;
        }
        Ok(())
    }
}

impl fmt::Debug for Purl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl Serialize for Purl {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Purl {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        text::parse(deserializer)
    }
}

/// Deserialises a package URL that must already be canonical. Signed statements accept only one text per package, so that
/// hashes over them agree.
pub(crate) fn deserialize_canonical<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Purl, D::Error> {
    text::read(deserializer, |text| {
        if let Some(purl) = parse_plain(text) {
            return Ok(purl);
        }
        let (purl, canonical) = parse(text).map_err(|error| error.to_string())?;
        if canonical == text && purl.0.subpath.is_empty() {
            Ok(purl)
        } else {
            Err(format!("package URL is not canonical, or has a subpath: expected `{purl}`"))
        }
    })
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn texts_of_one_package_become_one_value() {
        for (text, canonical) in [
            ("pkg:pypi/Click@8.1.8", "pkg:pypi/click@8.1.8"),
            ("pkg:PyPI/ruamel_yaml.clib@1", "pkg:pypi/ruamel-yaml-clib@1"),
            ("pkg:npm/%40angular/core@1.0.0", "pkg:npm/%40angular/core@1.0.0"),
            ("pkg:npm/@angular/core@1.0.0", "pkg:npm/%40angular/core@1.0.0"),
            ("pkg:npm/JSONStream@1.3.5", "pkg:npm/JSONStream@1.3.5"),
            ("pkg:cargo/serde", "pkg:cargo/serde"),
            ("pkg:deb/debian/Curl@7.50.3-1?distro=jessie&arch=i386", "pkg:deb/debian/curl@7.50.3-1?arch=i386&distro=jessie"),
            ("pkg:pypi/a@1%2Blocal", "pkg:pypi/a@1%2Blocal"),
            (
                "pkg:pypi/a@1?repository_url=http://registry.example/simple",
                "pkg:pypi/a@1?repository_url=http:%2F%2Fregistry.example%2Fsimple",
            ),
        ] {
            assert_eq!(text.parse::<Purl>().unwrap().to_string(), canonical);
        }
    }

    #[test]
    fn usual_texts_take_the_fast_parser() {
        for text in ["pkg:pypi/click@8.1.8", "pkg:pypi/flit-core", "pkg:npm/JSONStream@1.3.5", "pkg:cargo/serde_json@1.0.145"] {
            assert_eq!(parse_plain(text).unwrap().to_string(), text);
        }
    }

    #[test]
    fn malformed_texts_are_refused() {
        for text in ["", "pypi/click", "pkg:", "pkg:pypi", "pkg:pypi/", "pkg:1x/y", "pkg:a/b%zz", "pkg:a/b@%00", "pkg:a/../b"] {
            assert!(text.parse::<Purl>().is_err(), "{text}");
        }
    }

    proptest! {
        #[test]
        fn the_fast_parser_and_the_full_parser_agree(
            text in "(pkg:)(pypi|npm|cargo|deb|PyPI)/([a-zA-Z0-9._~:%/-]{0,8}|-{1,3}|[.]{1,3})(@[a-z0-9.+%:@?#/]{0,6})?",
        ) {
            if let Some(purl) = parse_plain(&text) {
                prop_assert_eq!(parse(&text), Ok((purl, text)));
            }
        }

        #[test]
        fn canonical_text_is_a_fixed_point(text in "pkg:(pypi|npm|cargo)/[a-zA-Z0-9._%@/-]{1,20}(@[a-z0-9.+%]{0,8})?(\\?[a-z]{1,3}=[a-z/:%]{0,6})?") {
            if let Ok(purl) = text.parse::<Purl>() {
                let canonical = purl.to_string();
                prop_assert_eq!(canonical.parse::<Purl>().unwrap(), purl);
            }
        }
    }
}
