//! Ed25519 keys of nodes ([`NodeId`]), operators ([`OperatorId`]) and signers of declarations ([`SignerId`]).
//!
//! An identifier is the raw public key, so a signature can be checked without looking up a key. Text form
//! `ed25519:<64 hex digits>`. DSSE key ids are the hex SHA-256 of the raw key.
//!
//! Every signature is checked with `verify_strict`. Batch verification accepts some signatures that `verify_strict` refuses,
//! so two readers could disagree about an entry.

use std::cell::RefCell;
use std::fmt;
use std::str::FromStr;

use data_encoding::HEXLOWER;
use ed25519_dalek::{Signature, Signer as _, SigningKey, VerifyingKey};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::{Digest, text};

/// A node's public key. Many nodes may belong to one operator.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NodeId([u8; 32]);

/// An operator's public root key. Operators vote: a quorum counts operators, not nodes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct OperatorId([u8; 32]);

/// The public key of the signer of a [declaration](crate::declaration): a person's key, or an operator's root key.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SignerId([u8; 32]);

/// A secret Ed25519 key of a node, an operator or a coordinator. Wiped from memory on drop.
pub struct SecretKey(SigningKey);

/// The reason why a public key is refused.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum KeyError {
    /// Not the text form of a key.
    #[error("malformed key `{0}`: expected `ed25519:` and 64 lower-case hex digits")]
    Malformed(String),
    /// 32 bytes that are not a point on the curve, or a point of small order. Anybody can forge signatures for the latter.
    #[error("key `{0}` is not a usable Ed25519 public key")]
    Unusable(String),
}

/// The signature does not match the key and the message.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
#[error("signature does not verify")]
pub struct SignatureError;

impl SecretKey {
    /// Derives the key from a 32-byte RFC 8032 seed.
    pub fn from_seed(seed: &[u8; 32]) -> Self {
        Self(SigningKey::from_bytes(seed))
    }

    /// The seed, to be written to a file that only its owner can read.
    pub fn seed(&self) -> [u8; 32] {
        self.0.to_bytes()
    }

    /// Signs `message`; deterministic by RFC 8032.
    pub fn sign(&self, message: &[u8]) -> [u8; 64] {
        self.0.sign(message).to_bytes()
    }

    /// The public key as a node's identity.
    pub fn node_id(&self) -> NodeId {
        NodeId(self.0.verifying_key().to_bytes())
    }

    /// The public key as an operator's identity.
    pub fn operator_id(&self) -> OperatorId {
        OperatorId(self.0.verifying_key().to_bytes())
    }

    /// The public key as the identity of a signer of declarations.
    pub fn signer_id(&self) -> SignerId {
        SignerId(self.0.verifying_key().to_bytes())
    }
}

/// Operators sign declarations with their root key.
impl From<OperatorId> for SignerId {
    fn from(operator: OperatorId) -> Self {
        Self(operator.0)
    }
}

impl fmt::Debug for SecretKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SecretKey(of {})", self.node_id())
    }
}

/// A public key that verifies signatures.
pub trait PublicKey {
    /// The 32 raw bytes.
    fn key_bytes(&self) -> &[u8; 32];

    /// The DSSE key id: SHA-256 of the raw key, in hex.
    fn key_id(&self) -> String {
        Digest::of(self.key_bytes()).to_hex()
    }

    /// Whether this is the key's DSSE key id.
    fn has_key_id(&self, key_id: &str) -> bool {
        unpacked(self.key_bytes(), |known| known.key_id == key_id).unwrap_or_else(|| self.key_id() == key_id)
    }

    /// Checks a signature with `verify_strict`.
    fn verify(&self, message: &[u8], signature: &[u8; 64]) -> Result<(), SignatureError> {
        let check = |known: &Unpacked| known.point.verify_strict(message, &Signature::from_bytes(signature));
        unpacked(self.key_bytes(), check).ok_or(SignatureError)?.map_err(|_| SignatureError)
    }
}

fn usable(bytes: [u8; 32]) -> Result<[u8; 32], KeyError> {
    unpacked(&bytes, |_| bytes).ok_or_else(|| KeyError::Unusable(HEXLOWER.encode(&bytes)))
}

/// How many keys each thread caches.
const UNPACKED_KEPT: usize = 16;

/// A usable key in the form that verification needs, with its key id.
struct Unpacked {
    point: VerifyingKey,
    key_id: String,
}

thread_local! {
    /// A cache of usable keys, the last used first. Unpacking a key costs a tenth of verifying a signature, and a feed has the
    /// same few keys in every entry. The cache only saves time, it never changes an answer.
    static UNPACKED: RefCell<Vec<Unpacked>> = const { RefCell::new(Vec::new()) };
}

/// Calls `read` with the unpacked key. `None` if the key is unusable.
fn unpacked<T>(bytes: &[u8; 32], read: impl FnOnce(&Unpacked) -> T) -> Option<T> {
    UNPACKED.with_borrow_mut(|kept| {
        if let Some(at) = kept.iter().position(|known| known.point.as_bytes() == bytes) {
            kept.swap(0, at);
        } else {
            // A weak key accepts some signatures for every message.
            let point = VerifyingKey::from_bytes(bytes).ok().filter(|point| !point.is_weak())?;
            // An unusable key never gets here, so it cannot displace a good one.
            kept.truncate(UNPACKED_KEPT - 1);
            kept.insert(0, Unpacked { point, key_id: Digest::of(bytes).to_hex() });
        }
        kept.first().map(read)
    })
}

macro_rules! public_key {
    ($type:ident) => {
        impl $type {
            /// Accepts 32 raw bytes if they are a usable key.
            pub fn from_bytes(bytes: [u8; 32]) -> Result<Self, KeyError> {
                usable(bytes).map(Self)
            }

            /// The 32 raw bytes.
            pub const fn as_bytes(&self) -> &[u8; 32] {
                &self.0
            }
        }

        impl PublicKey for $type {
            fn key_bytes(&self) -> &[u8; 32] {
                &self.0
            }
        }

        impl fmt::Display for $type {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "ed25519:{}", HEXLOWER.encode(&self.0))
            }
        }

        impl fmt::Debug for $type {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Display::fmt(self, f)
            }
        }

        impl FromStr for $type {
            type Err = KeyError;

            fn from_str(text: &str) -> Result<Self, KeyError> {
                let malformed = || KeyError::Malformed(text.chars().take(100).collect());
                let hex = text.strip_prefix("ed25519:").ok_or_else(malformed)?;
                Self::from_bytes(text::bytes_of_hex(hex).ok_or_else(malformed)?)
            }
        }

        impl Serialize for $type {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.collect_str(self)
            }
        }

        impl<'de> Deserialize<'de> for $type {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                text::parse(deserializer)
            }
        }
    };
}

public_key!(NodeId);
public_key!(OperatorId);
public_key!(SignerId);

#[cfg(test)]
mod tests {
    use super::*;
    use curve25519_dalek::constants::{ED25519_BASEPOINT_POINT, EIGHT_TORSION};
    use curve25519_dalek::scalar::Scalar;
    use ed25519_dalek::Verifier as _;
    use sha2::{Digest as _, Sha512};

    /// Signs with a point of small order, as the owner of a key can. `torsion` is a part of the key.
    fn sign_with_small_order(torsion: usize, message: &[u8]) -> Option<(VerifyingKey, [u8; 64])> {
        let secret = Scalar::from(7_u8);
        let key = (ED25519_BASEPOINT_POINT * secret + EIGHT_TORSION[torsion]).compress().to_bytes();
        EIGHT_TORSION.iter().find_map(|point| {
            let encoding = point.compress().to_bytes();
            let hash = Sha512::digest([&encoding, &key, message].concat());
            let challenge = Scalar::from_bytes_mod_order_wide(&hash.into());
            let signature = [encoding, (challenge * secret).to_bytes()].concat().try_into().expect("64 bytes");
            let key = VerifyingKey::from_bytes(&key).expect("a point");
            key.verify(message, &Signature::from_bytes(&signature)).is_ok().then_some((key, signature))
        })
    }

    #[test]
    fn a_signature_with_a_point_of_small_order_is_refused() {
        for torsion in 0..8 {
            let signed = (0..20_u8).filter_map(|message| Some((message, sign_with_small_order(torsion, &[message])?)));
            let signed: Vec<_> = signed.collect();
            assert!(signed.len() > 5, "{}", signed.len());
            for (message, (key, signature)) in signed {
                assert!(key.verify_strict(&[message], &Signature::from_bytes(&signature)).is_err());
                let id = NodeId::from_bytes(key.to_bytes()).expect("a usable key");
                assert_eq!(id.verify(&[message], &signature), Err(SignatureError));
            }
        }
    }

    #[test]
    fn a_signature_verifies_under_its_key_and_message_only() {
        let key = SecretKey::from_seed(&[7; 32]);
        let signature = key.sign(b"message");
        assert_eq!(key.node_id().verify(b"message", &signature), Ok(()));
        assert!(key.node_id().verify(b"massage", &signature).is_err());
        assert!(SecretKey::from_seed(&[8; 32]).node_id().verify(b"message", &signature).is_err());
    }

    #[test]
    fn a_key_of_small_order_is_refused() {
        let mut identity = [0; 32];
        identity[0] = 1;
        assert!(matches!(NodeId::from_bytes(identity), Err(KeyError::Unusable(_))));
    }

    #[test]
    fn text_form_round_trips() {
        let id = SecretKey::from_seed(&[7; 32]).operator_id();
        assert_eq!(id.to_string().parse(), Ok(id));
        assert!("ed25519:00".parse::<OperatorId>().is_err());
    }
}
