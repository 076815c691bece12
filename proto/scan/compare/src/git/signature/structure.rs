//! Checks that bytes have the structure of an SSH or X.509 signature. Verifies nothing, and does no I/O.

const SEQUENCE: u8 = 0x30;
const SET: u8 = 0x31;
const OBJECT_IDENTIFIER: u8 = 0x06;
const OCTET_STRING: u8 = 0x04;
const EXPLICIT_CONTENT: u8 = 0xa0;
/// The object identifier 1.2.840.113549.1.7.2 of CMS `SignedData`.
const SIGNED_DATA: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 0x01, 0x07, 0x02];
/// Maximum depth of nested BER elements with an indefinite length.
const DEPTH_MAX: usize = 16;

/// Returns whether `bytes` are a signature in OpenSSH's `SSHSIG` format.
pub(super) fn is_ssh_signature(bytes: &[u8]) -> bool {
    let Some(mut rest) = bytes.strip_prefix(b"SSHSIG\0\0\0\x01") else { return false };
    let strings = std::iter::from_fn(|| {
        let (length, after) = rest.split_first_chunk()?;
        let (string, after) = after.split_at_checked(usize::try_from(u32::from_be_bytes(*length)).ok()?)?;
        rest = after;
        Some(string)
    });
    matches!(strings.collect::<Vec<_>>()[..], [key, _namespace, _reserved, _hash, signature] if !key.is_empty() && !signature.is_empty())
}

/// Returns whether `bytes` are a CMS `SignedData` structure (RFC 5652) with at least one signer, as `gpgsm` and `gitsign` write it.
pub(super) fn is_cms_signature(bytes: &[u8]) -> bool {
    first_signer(bytes).is_some_and(|fields| fields.iter().any(|(tag, signature)| *tag == OCTET_STRING && !signature.is_empty()))
}

/// Returns the fields of the first `SignerInfo` in a CMS signature, each as its BER tag and content.
fn first_signer(bytes: &[u8]) -> Option<Vec<(u8, &[u8])>> {
    let [(SEQUENCE, content_info)] = elements(bytes)?[..] else { return None };
    let [(OBJECT_IDENTIFIER, SIGNED_DATA), (EXPLICIT_CONTENT, content)] = elements(content_info)?[..] else { return None };
    let [(SEQUENCE, signed_data)] = elements(content)?[..] else { return None };
    let [_version, (SET, _), (SEQUENCE, _), .., (SET, signers)] = elements(signed_data)?[..] else { return None };
    let [(SEQUENCE, signer), ..] = elements(signers)?[..] else { return None };
    elements(signer)
}

/// Splits bytes into BER elements, each with its tag and its content.
fn elements(mut bytes: &[u8]) -> Option<Vec<(u8, &[u8])>> {
    let mut found = Vec::new();
    while let Some((tag, rest)) = bytes.split_first() {
        let (content, rest) = split_content(rest, 0)?;
        found.push((*tag, content));
        bytes = rest;
    }
    Some(found)
}

/// Parses a BER element whose tag byte has already been read. Returns the element's content, and the bytes after the element.
fn split_content(bytes: &[u8], depth: usize) -> Option<(&[u8], &[u8])> {
    let (first, body) = bytes.split_first()?;
    match first {
        0..0x80 => body.split_at_checked(usize::from(*first)),
        // The length is indefinite, so the content consists of nested elements and ends with two zero bytes.
        0x80 if depth < DEPTH_MAX => {
            let mut rest = body;
            while !rest.starts_with(&[0, 0]) {
                rest = split_content(rest.get(1..)?, depth + 1)?.1;
            }
            Some((&body[..body.len() - rest.len()], &rest[2..]))
        }
        0x81..=0x84 => {
            let (length, rest) = body.split_at_checked(usize::from(first & 0x7f))?;
            rest.split_at_checked(length.iter().fold(0, |sum, byte| sum << 8 | usize::from(*byte)))
        }
        _ => None,
    }
}
