//! Keeps the names of private packages out of the requests of `npm audit`, which name every package of a project.

use std::io::Read as _;

use flate2::read::GzDecoder;
use serde_json::{Map, Value};

/// The longest request, also after it has been decompressed.
pub(super) const REQUEST_BYTES_MAX: usize = 16 << 20;
const GZIP_MAGIC: [u8; 2] = [0x1f, 0x8b];

/// Returns a request without its private packages, or the reason why it must not be passed on.
///
/// Older clients send a tree instead of a list. Removing a package from it would silently leave its dependencies unaudited.
pub(super) fn without_private(request: &[u8], is_private: impl Fn(&str) -> bool) -> Result<String, &'static str> {
    let parsed = if request.starts_with(&GZIP_MAGIC) {
        serde_json::from_reader(std::io::BufReader::new(GzDecoder::new(request).take(REQUEST_BYTES_MAX as u64)))
    } else {
        serde_json::from_slice(request)
    };
    let mut packages: Map<String, Value> = parsed.map_err(|_| "an audit request must be a JSON object of at most 16 MiB")?;
    packages.retain(|name, _| !is_private(name));
    let text = Value::Object(packages).to_string();
    if names_any(&text, is_private) {
        return Err("this audit would send the names of private packages to a public registry: use `npm audit` of npm 7 or later");
    }
    Ok(text)
}

/// Returns whether JSON or the words of a search contain a private name.
pub(super) fn names_any(text: &str, is_private: impl Fn(&str) -> bool) -> bool {
    text.split(['"', ':', ' ', ',']).map(name_in).any(is_private)
}

/// Returns the name in `NAME@VERSION`, or in `NAME` alone.
pub(super) fn name_in(release: &str) -> &str {
    release.rsplit_once('@').map(|(name, _)| name).filter(|name| !name.is_empty()).unwrap_or(release)
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]

    use super::*;

    fn public(request: &[u8]) -> Option<String> {
        without_private(request, |name| name == "@corp/lib").ok()
    }

    #[test]
    fn a_list_loses_its_private_packages_whether_it_is_compressed_or_not() {
        let plain = br#"{"@corp\/lib": ["1.0.0"], "ms": ["2.1.3"]}"#.as_slice();
        let mut compressed = Vec::new();
        flate2::read::GzEncoder::new(plain, flate2::Compression::fast()).read_to_end(&mut compressed).unwrap();
        for request in [plain, &compressed] {
            assert_eq!(public(request).unwrap(), r#"{"ms":["2.1.3"]}"#);
        }
    }

    #[test]
    fn any_other_request_is_passed_on_only_if_it_names_no_private_package() {
        assert!(public(br#"{"requires": {"ms": "^2"}}"#).is_some());
        for request in [r#"{"requires": {"@corp/lib": "^1"}}"#, r#"{"requires": {"alias": "npm:@corp/lib@1"}}"#, "not JSON"] {
            assert_eq!(public(request.as_bytes()), None, "{request}");
        }
    }
}
