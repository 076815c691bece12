//! DSSE v1 envelopes with one Ed25519 signature, in one canonical encoding.
//!
//! Feeds and logs hash the bytes of an envelope. If one envelope had two encodings, anybody could make a second hash for
//! it. So only the canonical form is accepted: JSON without white space, exactly
//! `{"payloadType":…,"payload":…,"signatures":[{"keyid":…,"sig":…}]}` in this order, with standard padded base64.
//! Payload bytes are kept as they are and never serialised again.

use std::io::Write as _;

use data_encoding::BASE64;
use serde::{Deserialize, Serialize};

use crate::key::{PublicKey, SecretKey};
use crate::{Digest, base64};

/// Payload type of every envelope here: an in-toto statement.
pub const IN_TOTO_JSON: &str = "application/vnd.in-toto+json";

/// Length of a signature in base64.
const SIGNATURE_TEXT_BYTES: usize = 88;

/// An envelope that has the canonical form. Its signature is not yet checked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Envelope {
    message: Message,
    key_id: String,
    signature: [u8; 64],
    bytes: Vec<u8>,
}

/// The signed bytes: the pre-authentication encoding (PAE) of DSSE v1. It ends with the payload.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Message {
    bytes: Vec<u8>,
    payload_at: usize,
}

/// The reason why an envelope is refused.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum DsseError {
    /// Too large.
    #[error("envelope has {got} bytes, limit {limit}")]
    TooLarge {
        /// Bytes given.
        got: usize,
        /// Bytes accepted.
        limit: usize,
    },
    /// Not the JSON of an envelope with one signature.
    #[error("envelope is malformed: {0}")]
    Malformed(String),
    /// Another encoding than the canonical one.
    #[error("envelope is not in canonical form")]
    NotCanonical,
    /// A payload that is not an in-toto statement.
    #[error("envelope has payload type `{0}`, expected `{IN_TOTO_JSON}`")]
    PayloadType(String),
    /// Signed with another key than the expected one.
    #[error("envelope names key id `{got}`, expected `{expected}`")]
    KeyId {
        /// The key id in the envelope.
        got: String,
        /// The key id of the signer that was expected.
        expected: String,
    },
    /// The signature does not verify.
    #[error("envelope signature does not verify")]
    Signature,
}

impl DsseError {
    /// A short stable name, for counters and for the wire.
    pub fn name(&self) -> &'static str {
        match self {
            Self::TooLarge { .. } => "oversized",
            Self::Signature | Self::KeyId { .. } => "bad-signature",
            Self::Malformed(_) | Self::NotCanonical | Self::PayloadType(_) => "malformed-envelope",
        }
    }
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Json<'a> {
    payload_type: &'a str,
    payload: &'a str,
    #[serde(borrow)]
    signatures: [JsonSignature<'a>; 1],
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct JsonSignature<'a> {
    keyid: &'a str,
    sig: &'a str,
}

impl Envelope {
    /// Signs `payload`, the bytes of an in-toto statement.
    pub fn sign(payload: Vec<u8>, key: &SecretKey) -> Self {
        let message = Message::of(payload);
        let signature = key.sign(&message.bytes);
        Self::assemble(message, key.node_id().key_id(), signature)
    }

    fn assemble(message: Message, key_id: String, signature: [u8; 64]) -> Self {
        let json = Json {
            payload_type: IN_TOTO_JSON,
            payload: &BASE64.encode(message.payload()),
            signatures: [JsonSignature { keyid: &key_id, sig: &BASE64.encode(&signature) }],
        };
        let bytes = serde_json::to_vec(&json).expect("strings and arrays always serialise");
        Self { message, key_id, signature, bytes }
    }

    /// Parses an envelope of at most `limit` bytes.
    pub fn parse(bytes: &[u8], limit: usize) -> Result<Self, DsseError> {
        // Checked first, so that a huge input costs no parsing.
        if bytes.len() > limit {
            return Err(DsseError::TooLarge { got: bytes.len(), limit });
        }
        Self::parse_plain(bytes).map_or_else(|| Self::parse_json(bytes), Ok)
    }

    /// Parses the usual envelope without a JSON parser: exactly the bytes that [`Self::assemble`] writes when the key id
    /// needs no escapes. Returns `None` for anything else, and [`Self::parse_json`] decides.
    ///
    /// Strict base64 gives equal contents equal texts, so the envelope need not be encoded again to compare it.
    fn parse_plain(bytes: &[u8]) -> Option<Self> {
        let rest = bytes.strip_prefix(br#"{"payloadType":""#)?.strip_prefix(IN_TOTO_JSON.as_bytes())?;
        let rest = rest.strip_prefix(br#"","payload":""#)?.strip_suffix(br#""}]}"#)?;
        // The short parts are taken from the end, so that the long payload is read only once, by its decoder.
        let (rest, signature) = rest.split_last_chunk::<SIGNATURE_TEXT_BYTES>()?;
        let signature = base64::decode(signature)?.try_into().ok()?;
        let (rest, key_id) = last_text(rest.strip_suffix(br#"","sig":""#)?)?;
        let message = Message::decode(rest.strip_suffix(br#"","signatures":[{"keyid":"#)?)?;
        Some(Self { message, key_id: key_id.to_owned(), signature, bytes: bytes.to_vec() })
    }

    fn parse_json(bytes: &[u8]) -> Result<Self, DsseError> {
        let json: Json<'_> = serde_json::from_slice(bytes).map_err(|e| DsseError::Malformed(e.to_string()))?;
        if json.payload_type != IN_TOTO_JSON {
            return Err(DsseError::PayloadType(json.payload_type.chars().take(100).collect()));
        }
        let [JsonSignature { keyid, sig }] = json.signatures;
        let decode = |text: &str, what| BASE64.decode(text.as_bytes()).map_err(|_| DsseError::Malformed(format!("{what} is not base64")));
        let signature = decode(sig, "the signature")?;
        let signature = signature.try_into().map_err(|_| DsseError::Malformed("the signature does not have 64 bytes".to_owned()))?;
        let envelope = Self::assemble(Message::of(decode(json.payload, "the payload")?), keyid.to_owned(), signature);
        // Encoding the parts again and comparing all bytes is the simplest complete test of the canonical form.
        if envelope.bytes == bytes { Ok(envelope) } else { Err(DsseError::NotCanonical) }
    }

    /// Verifies that `signer` signed this payload.
    pub fn verify(&self, signer: &impl PublicKey) -> Result<(), DsseError> {
        // The key id is not signed. It is compared all the same, because a changed one would give the envelope a second digest.
        if !signer.has_key_id(&self.key_id) {
            return Err(DsseError::KeyId { got: self.key_id.chars().take(100).collect(), expected: signer.key_id() });
        }
        signer.verify(&self.message.bytes, &self.signature).map_err(|_| DsseError::Signature)
    }

    /// The exact signed bytes.
    pub fn payload(&self) -> &[u8] {
        self.message.payload()
    }

    /// The key id that the envelope names. Only [`Self::verify`] checks whether that key signed.
    pub fn key_id(&self) -> &str {
        &self.key_id
    }

    /// The exact bytes of the envelope.
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// The exact bytes of the envelope, without a copy.
    pub fn into_bytes(self) -> Vec<u8> {
        self.bytes
    }

    /// SHA-256 of [`Self::bytes`]. Feeds, indexes and bundles refer to an envelope by it.
    pub fn digest(&self) -> Digest {
        Digest::of(&self.bytes)
    }
}

/// The bytes that a signature over `payload` covers.
pub(crate) fn signed_bytes(payload_type: &str, payload: &[u8]) -> Vec<u8> {
    [&Message::begin(payload_type, payload.len()).bytes, payload].concat()
}

impl Message {
    fn of(payload: Vec<u8>) -> Self {
        let mut message = Self::begin(IN_TOTO_JSON, payload.len());
        message.bytes.extend(payload);
        message
    }

    /// Builds the message from a payload in base64, decoded in place. `None` if the base64 is not canonical.
    fn decode(text: &[u8]) -> Option<Self> {
        // The signed bytes state the payload's length before the payload, so it is needed before decoding.
        let padding = text.iter().rev().take_while(|byte| **byte == b'=').count();
        let mut message = Self::begin(IN_TOTO_JSON, (text.len() / 4 * 3).checked_sub(padding)?);
        base64::decode_into(text, &mut message.bytes)?;
        Some(message)
    }

    fn begin(payload_type: &str, payload_bytes: usize) -> Self {
        let mut bytes = Vec::with_capacity(payload_type.len() + payload_bytes + 32);
        write!(bytes, "DSSEv1 {} {payload_type} {payload_bytes} ", payload_type.len()).expect("memory takes what is written");
        Self { payload_at: bytes.len(), bytes }
    }

    fn payload(&self) -> &[u8] {
        &self.bytes[self.payload_at..]
    }
}

/// Splits at the last quotation mark. `None` if the text after it needs JSON escapes or is not printable ASCII.
fn last_text(bytes: &[u8]) -> Option<(&[u8], &str)> {
    let quote = bytes.iter().rposition(|byte| *byte == b'"')?;
    let text = &bytes[quote + 1..];
    let is_plain = text.iter().all(|byte| matches!(byte, b' '..=b'~') && *byte != b'\\');
    if is_plain { Some((&bytes[..quote], std::str::from_utf8(text).ok()?)) } else { None }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use proptest::prelude::*;

    fn key() -> SecretKey {
        SecretKey::from_seed(&[3; 32])
    }

    #[test]
    fn the_signed_bytes_are_the_pre_authentication_encoding_of_dsse_v1() {
        // The example of the DSSE v1 protocol page.
        let begun = Message::begin("http://example.com/HelloWorld", b"hello world".len());
        assert_eq!([&begun.bytes[..], b"hello world"].concat(), b"DSSEv1 29 http://example.com/HelloWorld 11 hello world");
    }

    #[test]
    fn another_encoding_of_the_same_envelope_is_refused() {
        let envelope = Envelope::sign(b"{}".to_vec(), &key());
        let spaced = String::from_utf8(envelope.bytes().to_vec()).unwrap().replace("\":", "\": ");
        assert_eq!(Envelope::parse(spaced.as_bytes(), 1000), Err(DsseError::NotCanonical));
    }

    #[test]
    fn an_oversized_envelope_is_refused_before_it_is_parsed() {
        assert_eq!(Envelope::parse(&[b'{'; 11], 10), Err(DsseError::TooLarge { got: 11, limit: 10 }));
    }

    #[test]
    fn another_key_is_named_in_the_error() {
        let envelope = Envelope::sign(b"{}".to_vec(), &key());
        let other = SecretKey::from_seed(&[4; 32]).node_id();
        assert!(matches!(envelope.verify(&other), Err(DsseError::KeyId { .. })));
    }

    /// The same envelope with its payload encoded as two pieces of base64, each with its own padding.
    fn in_pieces(envelope: &Envelope, cut: usize) -> Vec<u8> {
        let (head, tail) = envelope.payload().split_at(cut);
        let text = |payload: &[u8]| BASE64.encode(payload);
        let bytes = String::from_utf8(envelope.bytes().to_vec()).unwrap();
        bytes.replacen(&text(envelope.payload()), &(text(head) + &text(tail)), 1).into_bytes()
    }

    #[test]
    fn padding_in_the_middle_of_a_payload_is_refused() {
        let envelope = Envelope::sign(b"{\"hello\":1}".to_vec(), &key());
        for cut in 1..envelope.payload().len() {
            let pieces = in_pieces(&envelope, cut);
            let expected = if cut % 3 == 0 { Ok(envelope.clone()) } else { Err(DsseError::NotCanonical) };
            assert_eq!(Envelope::parse(&pieces, 1000), expected, "cut at {cut}");
        }
    }

    proptest! {
        #[test]
        fn a_signed_envelope_round_trips_and_verifies(payload: Vec<u8>) {
            let envelope = Envelope::sign(payload, &key());
            prop_assert_eq!(Envelope::parse_plain(envelope.bytes()), Some(envelope.clone()));
            let parsed = Envelope::parse(envelope.bytes(), 1 << 20).unwrap();
            prop_assert_eq!(parsed.verify(&key().node_id()), Ok(()));
            prop_assert_eq!(parsed, envelope);
        }

        #[test]
        fn the_fast_parser_and_the_json_parser_agree(payload: Vec<u8>, key_id in ".{0,8}", cut: prop::sample::Index, byte: u8) {
            let mut bytes = Envelope::assemble(Message::of(payload), key_id, [5; 64]).bytes;
            let whole = Envelope::parse_json(&bytes);
            prop_assert_eq!(Envelope::parse(&bytes, 1 << 20), whole);
            let at = cut.index(bytes.len());
            bytes[at] = byte;
            prop_assert_eq!(Envelope::parse(&bytes, 1 << 20), Envelope::parse_json(&bytes));
        }

        #[test]
        fn a_flipped_bit_never_verifies(payload: Vec<u8>, position: prop::sample::Index, bit in 0_u8..8) {
            let mut bytes = Envelope::sign(payload, &key()).bytes().to_vec();
            let at = position.index(bytes.len());
            bytes[at] ^= 1 << bit;
            let verified = Envelope::parse(&bytes, 1 << 20).and_then(|e| e.verify(&key().node_id()));
            prop_assert!(verified.is_err());
        }

        #[test]
        fn any_bytes_are_parsed_without_a_panic(bytes: Vec<u8>) {
            let _ = Envelope::parse(&bytes, 1 << 20);
        }
    }
}
