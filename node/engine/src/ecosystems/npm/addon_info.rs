//! Reads what a Node.js addon says about its own build. Pure. The uploader writes these texts, so they only choose among harmless settings.

use memchr::memmem;
use quorate_rules::contents::file_kinds::file_name;

/// Ends the name of an addon for x86-64 Linux with glibc.
const ENDING: &str = ".linux-x64-gnu.node";
/// Begins the line that each GCC leaves in the section `.comment`, and continues it for the cross toolchain of napi-rs.
const GCC: &[u8] = b"GCC: (";
const CROSS_TOOLCHAIN: &[u8] = b"crosstool-NG ";
const RUSTC: &[u8] = b"rustc version ";
/// The directory in which cargo unpacks crates on GitHub's runners. It has a subdirectory for each registry.
const REGISTRIES: &str = "/home/runner/.cargo/registry/src/";
/// The maximum length of a version or of that subdirectory's name, in bytes.
const WORD_BYTES_MAX: usize = 64;

/// The uploader's word on how an addon was built.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct AddonInfo {
    /// Its name in the project's settings for napi-rs.
    pub(crate) name: String,
    /// The version of a stable rustc, such as `1.95.0`.
    pub(crate) rustc: String,
    /// The directory of the crates, which the messages of their panics contain.
    pub(crate) crates: Option<String>,
    pub(crate) has_symbols: bool,
}

impl AddonInfo {
    /// Returns `None` unless a stable rustc and the cross toolchain have made the file alone. No node has the publisher's own C compiler.
    pub(crate) fn of(path: &str, content: &[u8]) -> Option<Self> {
        let name = file_name(path).strip_suffix(ENDING)?.to_owned();
        let mut compilers = memmem::find_iter(content, GCC).map(|start| &content[start + GCC.len()..]).peekable();
        compilers.peek()?;
        compilers.all(|rest| rest.starts_with(CROSS_TOOLCHAIN)).then_some(())?;
        let rustc = word_after(content, RUSTC, b' ').filter(|text| semver::Version::parse(text).is_ok_and(|own| own.pre.is_empty()))?;
        let crates = word_after(content, REGISTRIES.as_bytes(), b'/').map(|registry| format!("{REGISTRIES}{registry}"));
        Some(Self { name, rustc: rustc.to_owned(), crates, has_symbols: memmem::find(content, b"\0.symtab\0").is_some() })
    }
}

/// Returns the text between the first `start` and the next `end`, if it has only lower-case letters, digits, dots and hyphens.
fn word_after<'a>(content: &'a [u8], start: &[u8], end: u8) -> Option<&'a str> {
    let rest = &content[memmem::find(content, start)? + start.len()..];
    let word = &rest[..rest.iter().take(WORD_BYTES_MAX).position(|byte| *byte == end)?];
    let is_plain = word.iter().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b".-".contains(byte));
    str::from_utf8(word).ok().filter(|_| is_plain)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_addon_of_the_cross_toolchain_and_a_stable_rustc_is_read() {
        let content = format!("GCC: (crosstool-NG 1.24) 4.8.5\0rustc version 1.95.0 (0)\0{REGISTRIES}registry.example-1f/a-1/src/lib.rs");
        let read = |old, new| AddonInfo::of("lib/demo.linux-x64-gnu.node", content.replace(old, new).as_bytes());
        let crates = Some(format!("{REGISTRIES}registry.example-1f"));
        assert_eq!(read("", ""), Some(AddonInfo { name: "demo".to_owned(), rustc: "1.95.0".to_owned(), crates, has_symbols: false }));
        assert_eq!(read("registry.example", "$(run)").map(|info| info.crates), Some(None));
        for (old, new) in [("1.95.0", "1.95.0-nightly"), ("4.8.5", "4.8.5\0GCC: (Ubuntu) 13"), ("GCC", "Other")] {
            assert_eq!(read(old, new), None, "{new}");
        }
        assert_eq!(AddonInfo::of("demo.linux-arm64-gnu.node", content.as_bytes()), None);
    }
}
