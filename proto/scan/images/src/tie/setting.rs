//! Recognises the edited settings that can make nothing run. Any other edit needs an explanation.

use super::written::{statements, whole};
use crate::layer::{Content, Node};

/// The files in `/etc` that are banners, or tables of names and numbers.
const PLAIN: [&str; 12] = [
    "debian_version",
    "ethertypes",
    "gai.conf",
    "host.conf",
    "issue",
    "issue.net",
    "legal",
    "locale.alias",
    "mime.types",
    "protocols",
    "rpc",
    "services",
];
/// The last words of the keys in `os-release`.
const RELEASE_KEYS: [&str; 10] = ["CODENAME", "COLOR", "END", "ID", "LIKE", "LOGO", "NAME", "URL", "VARIANT", "VERSION"];

/// Whether a conffile is on the list, or is an `/etc/NAME.conf` that only sets numbers.
pub(super) fn is_plain(path: &str, node: &Node) -> bool {
    let (Some(name), Some(content)) = (path.strip_prefix("etc/"), node.content()) else { return false };
    let is_conf = !name.contains('/') && name.rsplit('.').next() == Some("conf");
    PLAIN.contains(&name) || (is_conf && whole(content).is_some_and(|text| statements(text).all(sets_number)))
}

/// The key has no capitals, because a shell may read the file, and `PATH=1` names a folder.
fn sets_number(line: &str) -> bool {
    line.split_once('=').is_some_and(|(key, value)| {
        key.trim_end_matches(' ').chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || "._-".contains(c))
            && value.trim_matches(' ').parse::<i64>().is_ok()
    })
}

/// Whether this is an `os-release` that only names a system, as distroless writes it. Scripts run that file with `.`.
pub(super) fn is_plain_release(path: &str, content: &Content) -> bool {
    let is_plain = |(key, value): (&str, &str)| {
        let is_word = |text: &str| text.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c));
        let quoted = value.strip_prefix('"').and_then(|value| value.strip_suffix('"'));
        is_word(key)
            && RELEASE_KEYS.contains(&key.rsplit('_').next().unwrap_or_default())
            && quoted.map_or_else(|| is_word(value), |text| !text.contains(['"', '$', '`', '\\']))
    };
    matches!(path, "usr/lib/os-release" | "etc/os-release")
        && whole(content).is_some_and(|text| statements(text).all(|line| line.split_once('=').is_some_and(is_plain)))
}
