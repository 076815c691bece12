//! Bytes of a text file, in the encodings that people's editors and shells write.

use std::io;

/// Decodes UTF-8 and UTF-16, with or without a byte-order mark, and the Latin letters of old Windows programs. Line ends become
/// `\n`. Returns `None` for what is no text.
pub fn decode(bytes: &[u8]) -> Option<String> {
    let text = match bytes {
        [0xEF, 0xBB, 0xBF, rest @ ..] => utf8_or_latin(rest),
        [0xFF, 0xFE, rest @ ..] => utf16(rest, u16::from_le_bytes)?,
        [0xFE, 0xFF, rest @ ..] => utf16(rest, u16::from_be_bytes)?,
        // Without a mark, the zero half of an ASCII letter tells the order.
        [first, 0, ..] if *first != 0 => utf16(bytes, u16::from_le_bytes)?,
        [0, second, ..] if *second != 0 => utf16(bytes, u16::from_be_bytes)?,
        _ => utf8_or_latin(bytes),
    };
    if text.contains('\0') {
        return None;
    }
    Some(if text.contains('\r') { text.replace("\r\n", "\n").replace('\r', "\n") } else { text })
}

/// Decodes as [`decode`] does, for use after reading a file: `fs::read(path).and_then(decode_file)`.
pub fn decode_file(bytes: impl AsRef<[u8]>) -> io::Result<String> {
    decode(bytes.as_ref()).ok_or_else(|| io::Error::new(io::ErrorKind::InvalidData, "it is not a text file: save it as UTF-8"))
}

/// Returns the text of a file whose exact bytes are hashed or signed, such as a policy. The error names any other encoding than UTF-8.
pub fn decode_exact(bytes: impl AsRef<[u8]>) -> io::Result<String> {
    let bytes = bytes.as_ref();
    let refusal = |encoding: &str| io::Error::new(io::ErrorKind::InvalidData, format!("it is saved as {encoding}: save it as UTF-8"));
    if is_utf16(bytes) {
        return Err(refusal("UTF-16"));
    }
    std::str::from_utf8(bytes).map(str::to_owned).map_err(|_| refusal("something else than UTF-8"))
}

/// Returns whether the bytes are a text in UTF-16, with or without a byte order mark.
pub fn is_utf16(bytes: &[u8]) -> bool {
    bytes.contains(&0) && decode(bytes).is_some()
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Option<String> {
    let (pairs, rest) = bytes.as_chunks::<2>();
    let units = pairs.iter().map(|pair| unit(*pair));
    char::decode_utf16(units).collect::<Result<String, _>>().ok().filter(|_| rest.is_empty())
}

/// Names and versions are ASCII in every format, so a wrong accent in a comment harms nothing.
fn utf8_or_latin(bytes: &[u8]) -> String {
    std::str::from_utf8(bytes).map_or_else(|_| bytes.iter().copied().map(char::from).collect(), str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_text_in_the_encodings_of_windows() {
        let utf16 = |unit: fn(u16) -> [u8; 2]| "a==1\r\n".encode_utf16().flat_map(unit).collect::<Vec<u8>>();
        let marked = |mark: &[u8], rest: &[u8]| [mark, rest].concat();
        for bytes in [
            b"a==1\n".to_vec(),
            b"a==1\r\n".to_vec(),
            b"a==1\r".to_vec(),
            marked(b"\xEF\xBB\xBF", b"a==1\r\n"),
            marked(b"\xFF\xFE", &utf16(u16::to_le_bytes)),
            marked(b"\xFE\xFF", &utf16(u16::to_be_bytes)),
            utf16(u16::to_le_bytes),
            utf16(u16::to_be_bytes),
        ] {
            assert_eq!(decode(&bytes).as_deref(), Some("a==1\n"), "{bytes:?}");
        }
        assert_eq!(decode(b"# M\xFCller\n").as_deref(), Some("# Müller\n"));
        assert_eq!(decode(b"PK\x03\x04\0\0"), None);
        assert_eq!(decode(b""), Some(String::new()));
    }

    #[test]
    fn an_exact_text_keeps_its_bytes_or_its_encoding_is_named() {
        let text = "\u{feff}version = 5\r\n";
        let refusal = |bytes: &[u8]| decode_exact(bytes).err().map(|error| error.to_string());
        assert_eq!(decode_exact(text).ok().as_deref(), Some(text));
        for text in [text, "version = 5\n"] {
            let utf16: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
            assert_eq!(refusal(&utf16).as_deref(), Some("it is saved as UTF-16: save it as UTF-8"));
        }
        assert_eq!(refusal(b"# M\xFCller").as_deref(), Some("it is saved as something else than UTF-8: save it as UTF-8"));
    }
}
