//! Errors in policies.

use quorate_proto::format::FormatError;

use crate::attribute::Attribute;

/// The reason why a policy is refused.
#[derive(Debug, thiserror::Error)]
pub enum PolicyError {
    /// Too large.
    #[error("policy has {got} bytes, limit {limit}")]
    TooLarge {
        /// Bytes given.
        got: usize,
        /// Bytes accepted.
        limit: usize,
    },
    /// Not TOML of the expected shape.
    #[error("malformed policy")]
    Malformed(#[source] Box<toml::de::Error>),
    /// A later release defined this version.
    #[error(transparent)]
    Version(FormatError),
    /// A key that the stated version does not have.
    #[error("policy key `{key}` needs `version = {version}`: programs for earlier versions do not know it")]
    Since {
        /// The key.
        key: &'static str,
        /// The first version with it.
        version: u32,
    },
    /// Two operators with the same key or name.
    #[error("operator `{0}` is listed twice: every key and every name must be unique")]
    DuplicateOperator(String),
    /// A rebuilder with the key or the name of another rebuilder or of an operator.
    #[error("rebuilder `{0}` needs a name and a key that no other rebuilder or operator has")]
    DuplicateRebuilder(String),
    /// A rebuilder that could never count.
    #[error("rebuilder `{0}` is in no group, and counts only there: add it to the `members` of a [[group]]")]
    LoneRebuilder(String),
    /// A group with the name of another group, an operator or a rebuilder.
    #[error("the name of group `{0}` is taken by another group, an operator or a rebuilder: choose another name")]
    DuplicateGroup(String),
    /// A name that could mislead a reader.
    #[error("name {0:?} is not valid: use 1 to 64 letters, digits, spaces or `-_.`")]
    OperatorName(String),
    /// A threshold of 0, or one that cannot be reached.
    #[error("policy key `threshold` is {threshold}: expected 1 to {operators}, the number of members")]
    Threshold {
        /// The threshold given.
        threshold: usize,
        /// The number of members: groups, and operators outside of groups.
        operators: usize,
    },
    /// A group's `k` that is 0, or that cannot be reached.
    #[error("`k` of group `{name}` is {k}: expected 1 to {members}, the number of its members")]
    GroupThreshold {
        /// The group.
        name: String,
        /// Its `k`.
        k: usize,
        /// The number of its members.
        members: usize,
    },
    /// A member of a group that the policy does not define.
    #[error("group `{group}` has the member `{member}`, but no operator, rebuilder or group has this name")]
    UnknownMember {
        /// The group.
        group: String,
        /// The name.
        member: String,
    },
    /// A member of two groups. Its vote would count twice.
    #[error("`{0}` is a member of a group more than once: it may be in one group only")]
    SharedMember(String),
    /// Groups that are members of each other.
    #[error("group `{0}` is a member of itself, directly or through other groups")]
    Cycle(String),
    /// All operators together have too few different values of an attribute.
    #[error("policy key `distinct.{attribute}` is {needed}, but all operators together have fewer different values")]
    Distinct {
        /// The attribute.
        attribute: Attribute,
        /// The required number of different values.
        needed: usize,
    },
    /// An empty list of grades: no vote could ever count.
    #[error("policy key `grades` is empty, so no vote would count: leave it out to accept every grade")]
    Grades,
    /// Two people with the same key or name, or a person with an empty `may`.
    #[error("person `{0}` needs a name and a key that no other person has, and at least one entry in `may`")]
    Person(String),
    /// A person with `packages` that could not have the intended effect.
    #[error("`packages` of person `{0}` must list at least one pattern, without versions. Such a person may not `pack`")]
    Limit(String),
    /// A package vouch with a version, or without anything that it clears.
    #[error("package vouch `{0}` needs a `package` without a version, and `members`, `repository` or `digest`")]
    PackageVouch(String),
    /// An advisory with neither or both of `digest` and `package`.
    #[error("advisory `{0}` needs either `digest` or `package`, and not both")]
    Advisory(String),
    /// A revocation with neither or both of `node` and `operator`, of an unknown operator, or of an operator with `since`.
    #[error(
        "revocation `{0}` needs either `node`, optionally with `since`, or `operator` with the name of an operator and without `since`"
    )]
    Revocation(String),
}
