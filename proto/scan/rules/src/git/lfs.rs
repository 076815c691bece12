//! Reads and writes the pointer files of Git LFS. A pointer names a file's content by SHA-256 and size. Does no I/O.

use quorate_proto::Digest;

/// The fixed text that precedes the digest in a pointer file.
const BEGINNING: &str = "version https://git-lfs.github.com/spec/v1\noid sha256:";

/// Parses a pointer file, and returns the digest and size of the content that it names. Returns `None` if `content` is not a pointer.
pub fn pointer(content: &[u8]) -> Option<(Digest, u64)> {
    let rest = std::str::from_utf8(content.strip_prefix(BEGINNING.as_bytes())?).ok()?;
    let (digest, size) = rest.strip_suffix('\n')?.split_once("\nsize ")?;
    Some((Digest::from_hex(digest).ok()?, size.parse().ok()?))
}

/// Returns the pointer file that a repository stores in place of the content with this digest and size.
///
/// The format allows only one spelling, so the pointer's object ID is predictable.
pub(crate) fn pointer_to(digest: Digest, size_bytes: usize) -> String {
    format!("{BEGINNING}{}\nsize {size_bytes}\n", digest.to_hex())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_whole_pointer_names_a_content() {
        let text = pointer_to(Digest::of(b"abc"), 3);
        assert_eq!(pointer(text.as_bytes()), Some((Digest::of(b"abc"), 3)));
        for other in [format!("{text}more\n"), format!(" {text}"), text.replace("size 3", "size -3"), text.replace("sha256:b", "sha256:")] {
            assert_eq!(pointer(other.as_bytes()), None, "{other}");
        }
    }
}
