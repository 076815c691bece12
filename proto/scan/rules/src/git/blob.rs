//! Computes the object IDs under which a repository may store a published file.

use quorate_proto::Digest;

use super::lfs;

/// The object IDs that one file can have in a repository.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BlobIds {
    /// The ID of the bytes as they were published.
    pub exact: String,
    /// The ID of the same text with LF line endings, if it was published with CR LF. Git on Windows checks out text files that way.
    pub with_lf: Option<String>,
    /// The ID of the Git LFS pointer to the bytes.
    pub lfs_pointer: String,
}

impl BlobIds {
    /// Computes the IDs of `content`, whose SHA-256 is `digest`.
    pub fn of(content: &[u8], digest: Digest) -> Self {
        Self::hashed(content, digest, blob_id)
    }

    pub(crate) fn hashed(content: &[u8], digest: Digest, blob_id: fn(&[u8]) -> String) -> Self {
        Self {
            exact: blob_id(content),
            with_lf: memchr::memchr(b'\r', content).and_then(|_| converted(content)).as_deref().map(blob_id),
            lfs_pointer: blob_id(lfs::pointer_to(digest, content.len()).as_bytes()),
        }
    }

    /// Returns all IDs, starting with the ID of the exact bytes.
    pub fn all(self) -> Vec<String> {
        [Some(self.exact), self.with_lf, Some(self.lfs_pointer)].into_iter().flatten().collect()
    }
}

/// Computes the git object ID of `content`, for repositories that use SHA-1.
///
/// A content that was crafted to collide gets another ID, which no repository has. Git cannot notice this for a file that is never fetched.
pub fn blob_id(content: &[u8]) -> String {
    let mut hasher = sha1dc::mitigate::Hasher::new();
    hasher.update(format!("blob {}\0", content.len()).as_bytes());
    hasher.update(content);
    data_encoding::HEXLOWER.encode(hasher.finalize().unwrap_or_else(|collision| collision.digest()).as_bytes())
}

/// Computes the git object ID of `content`, for repositories that use SHA-256.
pub fn sha256_blob_id(content: &[u8]) -> String {
    Digest::of(&[format!("blob {}\0", content.len()).as_bytes(), content].concat()).to_hex()
}

/// Returns whether an object ID is from a repository that uses SHA-256.
pub fn is_sha256(id: &str) -> bool {
    id.len() == 64
}

/// Converts a text's line endings from LF to CR LF or from CR LF to LF, as git does at checkout.
///
/// Converting the result again gives back `text`. Returns `None` for binary files, for texts that mix both forms, and for texts without any
/// line ending.
pub fn converted(text: &[u8]) -> Option<Vec<u8>> {
    if text.contains(&0) {
        return None;
    }
    let count = |form: &[u8]| text.windows(form.len()).filter(|found| *found == form).count();
    let (ends, returns, pairs) = (count(b"\n"), count(b"\r"), count(b"\r\n"));
    if ends == 0 {
        return None;
    }
    match (returns, pairs) {
        (0, _) => Some(text.split_inclusive(|byte| *byte == b'\n').flat_map(with_return).collect()),
        (returns, pairs) if returns == ends && pairs == ends => Some(text.iter().copied().filter(|byte| *byte != b'\r').collect()),
        _ => None,
    }
}

/// Replaces the LF at the end of `line` with CR LF. A line without LF, such as the last line of a text, is left unchanged.
fn with_return(line: &[u8]) -> Vec<u8> {
    line.strip_suffix(b"\n").map_or_else(|| line.to_vec(), |line| [line, b"\r\n"].concat())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_texts_with_one_kind_of_line_end_have_another_form() {
        for (text, other) in [("a\nb\n", "a\r\nb\r\n"), ("\n\nlast", "\r\n\r\nlast")] {
            assert_eq!(converted(text.as_bytes()).as_deref(), Some(other.as_bytes()));
            assert_eq!(converted(other.as_bytes()).as_deref(), Some(text.as_bytes()));
        }
        for text in ["", "a", "a\r\nb\n", "a\rb\n", "a\r\r\n", "a\n\r", "\r\n\r", "a\0\n"] {
            assert_eq!(converted(text.as_bytes()), None, "{text:?}");
        }
    }
}
