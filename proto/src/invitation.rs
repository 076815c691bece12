//! Invitations: how a new operator joins the network of a coordinator.
//!
//! The coordinator's owner hands on an [`Invitation`], which is one word. The new operator answers with a [`Join`], signed with its
//! root key, so that nobody enrols a key of somebody else. The coordinator answers with [`Joined`].
//!
//! Out of scope: how long an invitation is valid, and who stands in the policy. See `POST /api/v1/join` in `docs/reference/routes.md`.

use std::fmt;
use std::str::FromStr;

use data_encoding::HEXLOWER;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::dsse::{DsseError, Envelope};
use crate::statement::{Predicate, Statement, StatementError, Subject};
use crate::{Digest, OperatorId, SecretKey, text};

/// Beginning of every invitation. Its number is the version of the form.
const PREFIX: &str = "quorate1:";

/// Largest envelope of a [`Join`], in bytes.
pub const JOIN_BYTES_MAX: usize = 2048;

/// One word that lets an operator join: `quorate1:TOKEN,NAME,ADDRESS,LOG`. No part needs quotes in a shell.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Invitation {
    /// The secret.
    pub token: Token,
    /// The name that the operator gets in the policy. Without one, the operator chooses it.
    pub name: Option<String>,
    /// The coordinator's address, such as `https://quorate.example`.
    pub address: String,
    /// The verifier key of the coordinator's log, which has the log's origin too.
    pub log: String,
}

/// The secret of an invitation. It is valid once.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Token([u8; 16]);

/// Asks a coordinator to add an operator to its policy. The subject is the operator.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Join {
    /// The operator's root key, which signs this.
    pub operator: OperatorId,
    /// The operator's name in the policy: see [`is_plain_name`].
    pub name: String,
    /// The secret of the invitation.
    pub token: Token,
}

/// The coordinator's answer, once its new policy is in effect.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Joined {
    /// The coordinator's policy, which has the new operator.
    pub policy: String,
    /// Multiaddresses at which nodes reach the coordinator.
    pub mesh: Vec<String>,
}

/// The text is not an invitation.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("this is not a valid invitation: copy the whole line that `quorate-coordinator invite` printed")]
pub struct InvitationError;

/// The reason why a [`Join`] is refused.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum JoinError {
    /// Malformed, too large, or not signed by the operator that it names.
    #[error("the envelope was rejected")]
    Envelope(#[source] DsseError),
    /// Not a valid statement.
    #[error("the statement was rejected")]
    Statement(#[source] StatementError),
}

impl JoinError {
    /// A short stable name for the wire.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Envelope(error) => error.name(),
            Self::Statement(error) => error.name(),
        }
    }
}

/// Whether a new operator may have this name: 1 to 64 letters, digits, `-`, `_` and `.`. Such a name needs no escapes in any file.
pub fn is_plain_name(name: &str) -> bool {
    (1..=64).contains(&name.len()) && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte))
}

/// The lines that add an operator to a policy. The name is plain, so it needs no escapes.
pub fn enrolment(name: &str, operator: OperatorId) -> String {
    format!("[[operator]]\nname = \"{name}\"\nkey = \"{operator}\"\n")
}

impl fmt::Display for Invitation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { token, name, address, log } = self;
        write!(f, "{PREFIX}{token},{},{address},{log}", name.as_deref().unwrap_or_default())
    }
}

/// Finds the word in a text, so that people may paste the whole command that they were sent.
impl FromStr for Invitation {
    type Err = InvitationError;

    fn from_str(text: &str) -> Result<Self, InvitationError> {
        let word = text.split_whitespace().find_map(|word| word.strip_prefix(PREFIX)).ok_or(InvitationError)?;
        let mut parts = word.splitn(4, ',');
        let [token, name, address, log] = std::array::from_fn(|_| parts.next().unwrap_or_default());
        let name = Some(name).filter(|name| !name.is_empty());
        if name.is_some_and(|name| !is_plain_name(name)) || !address.contains("://") || log.is_empty() {
            return Err(InvitationError);
        }
        Ok(Self { token: token.parse()?, name: name.map(str::to_owned), address: address.to_owned(), log: log.to_owned() })
    }
}

impl Token {
    /// The token with which volunteers join. It is public, and no invitation has it.
    pub const OF_VOLUNTEERS: Self = Self([0; 16]);

    /// Makes a token of random bytes.
    pub const fn from_bytes(bytes: [u8; 16]) -> Self {
        Self(bytes)
    }

    /// What the coordinator keeps.
    pub fn digest(&self) -> Digest {
        Digest::of(&self.0)
    }
}

impl fmt::Display for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&HEXLOWER.encode(&self.0))
    }
}

/// Shows the digest, because debug output may end up in a log.
impl fmt::Debug for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Token(of {})", self.digest())
    }
}

impl FromStr for Token {
    type Err = InvitationError;

    fn from_str(text: &str) -> Result<Self, InvitationError> {
        let bytes = HEXLOWER.decode(text.as_bytes()).map_err(|_| InvitationError)?;
        bytes.try_into().map(Self).map_err(|_| InvitationError)
    }
}

impl Serialize for Token {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Token {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        text::parse(deserializer)
    }
}

impl Predicate for Join {
    const TYPE: &'static str = "urn:quorate:join/v1";

    fn check(&self, subject: &[Subject]) -> Result<(), String> {
        if subject != [self.subject()] {
            return Err("the subject is not the operator".to_owned());
        }
        if !is_plain_name(&self.name) {
            return Err("`name` needs 1 to 64 letters, digits, `-`, `_` and `.`".to_owned());
        }
        Ok(())
    }
}

impl Join {
    fn subject(&self) -> Subject {
        Subject::new(self.operator.to_string(), Digest::of(self.operator.as_bytes()))
    }

    /// Signs the request with the operator's root key.
    pub fn sign(self, root: &SecretKey) -> Envelope {
        Envelope::sign(Statement::new(vec![self.subject()], self).to_payload(), root)
    }

    /// Verifies a request. Order of the checks: size, form, signature.
    pub fn verify(bytes: &[u8]) -> Result<Self, JoinError> {
        let envelope = Envelope::parse(bytes, JOIN_BYTES_MAX).map_err(JoinError::Envelope)?;
        let join = Statement::<Self>::parse(envelope.payload()).map_err(JoinError::Statement)?.predicate;
        envelope.verify(&join.operator).map_err(JoinError::Envelope)?;
        Ok(join)
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn invitation(name: Option<&str>) -> Invitation {
        Invitation {
            token: Token::from_bytes([0xab; 16]),
            name: name.map(str::to_owned),
            address: "https://quorate.example".to_owned(),
            log: "quorate.example/log+1a2b3c4d+AQIDBA==".to_owned(),
        }
    }

    #[test]
    fn an_invitation_is_one_word_and_is_found_in_the_command_that_people_copy() {
        let word = invitation(Some("alpha")).to_string();
        let expected = "quorate1:abababababababababababababababab,alpha,https://quorate.example,quorate.example/log+1a2b3c4d+AQIDBA==";
        assert_eq!(word, expected);
        assert_eq!(word.parse(), Ok(invitation(Some("alpha"))));
        let command = format!("  quorate-node setup --join {}\n", invitation(None));
        assert_eq!(command.parse(), Ok(invitation(None)));
    }

    #[test]
    fn a_cut_or_changed_invitation_is_refused() {
        let word = invitation(Some("alpha")).to_string();
        let cut = word.rsplit_once(',').unwrap().0;
        for text in
            ["", "quorate1:", cut, &word.replace("quorate1", "quorate2"), &word.replace("alpha", "al\"pha"), &word.replace("ab", "a")]
        {
            assert_eq!(text.parse::<Invitation>(), Err(InvitationError), "{text}");
        }
    }

    #[test]
    fn only_the_owner_of_a_key_can_ask_to_enrol_it() {
        let (own, other) = (SecretKey::from_seed(&[1; 32]), SecretKey::from_seed(&[2; 32]));
        let join = Join { operator: own.operator_id(), name: "alpha".to_owned(), token: Token::from_bytes([3; 16]) };
        assert_eq!(Join::verify(join.clone().sign(&own).bytes()), Ok(join.clone()));
        assert_eq!(Join::verify(join.clone().sign(&other).bytes()).unwrap_err().name(), "bad-signature");
        let spaced = Join { name: "al pha".to_owned(), ..join.clone() };
        assert_eq!(Join::verify(spaced.sign(&own).bytes()).unwrap_err().name(), "contradiction");
        assert!(!format!("{join:?}").contains(&"03".repeat(16)), "a secret in debug output");
    }
}
