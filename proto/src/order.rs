//! Orders: a person asks nodes to rebuild releases now.
//!
//! An order is no entry of a log and changes no verdict. A coordinator keeps it until it ends, and each node decides under its own
//! policy whether to follow it.
//!
//! In scope: the statement, and the signature of the key that it names. Out of scope: whether that key counts (each policy decides),
//! and how many builds a node gives away. Implements `docs/spec/orders.md`.

pub mod way;

use std::collections::BTreeSet;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::drill::REASON_CHARS_MAX;
use crate::dsse::{DsseError, Envelope};
use crate::statement::{Predicate, Statement, StatementError, Subject, check_line};
use crate::verified::CLOCK_SKEW_MAX;
use crate::{Digest, Purl, SecretKey, SignerId, Timestamp};
use way::BuildOverrides;

/// Largest envelope of an order, in bytes.
pub const ORDER_BYTES_MAX: usize = 64 * 1024;

/// Most releases in one order.
pub const PACKAGES_MAX: usize = 256;

/// Longest time from the signature to the end of an order.
pub const ORDER_LIFE_MAX: Duration = Duration::from_hours(30 * 24);

/// Qualifiers that a package URL may have here. All others could send a node to an address that the signer chose.
const QUALIFIERS: [&str; 3] = ["arch", "distro", "file_name"];

/// Asks nodes to rebuild releases. The subject is the list of releases.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Order {
    /// The key that signs the order.
    pub signer: SignerId,
    /// The time of signing.
    pub signed_at: Timestamp,
    /// The last second in which the order is in force.
    pub until: Timestamp,
    /// The releases, the most urgent first: 1 to [`PACKAGES_MAX`], each with a version and listed once.
    pub packages: Vec<Purl>,
    /// Whether nodes that have a result build again too.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub again: bool,
    /// How the builds differ from the usual ones.
    #[serde(flatten)]
    pub way: BuildOverrides,
    /// The reason, for people: one line of 1 to [`REASON_CHARS_MAX`] characters.
    pub reason: String,
}

/// An order with a valid signature of the key that it names. Whether that key counts is decided by each policy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VerifiedOrder {
    order: Order,
    envelope: Envelope,
}

/// The reason why an order is refused.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum OrderError {
    /// Malformed, too large, or not signed by the key that it names.
    #[error("the order's envelope was rejected")]
    Envelope(#[source] DsseError),
    /// Not a valid order.
    #[error("the order's statement was rejected")]
    Statement(#[source] StatementError),
}

impl OrderError {
    /// A short stable name for the wire.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Envelope(error) => error.name(),
            Self::Statement(error) => error.name(),
        }
    }
}

impl Order {
    /// Signs the order. Fails if it breaks a rule, or if it names another key than `key`. Deterministic.
    pub fn sign(self, key: &SecretKey) -> Result<VerifiedOrder, OrderError> {
        let payload = Statement::new(vec![self.subject()], self).to_payload();
        // Verifying the new envelope applies the same rules as every reader does.
        VerifiedOrder::verify(Envelope::sign(payload, key).bytes())
    }

    fn subject(&self) -> Subject {
        let lines: String = self.packages.iter().flat_map(|package| [package.to_string(), "\n".to_owned()]).collect();
        Subject::new("packages", Digest::of(lines.as_bytes()))
    }
}

impl VerifiedOrder {
    /// Verifies an order. Order of the checks: size, form, statement, signature of the key that the statement names.
    pub fn verify(bytes: &[u8]) -> Result<Self, OrderError> {
        let envelope = Envelope::parse(bytes, ORDER_BYTES_MAX).map_err(OrderError::Envelope)?;
        // The statement is parsed before the signature is verified, because it names the key.
        let order = Statement::<Order>::parse(envelope.payload()).map_err(OrderError::Statement)?.predicate;
        envelope.verify(&order.signer).map_err(OrderError::Envelope)?;
        Ok(Self { order, envelope })
    }

    /// The order.
    pub fn order(&self) -> &Order {
        &self.order
    }

    /// SHA-256 of the envelope.
    pub fn digest(&self) -> Digest {
        self.envelope.digest()
    }

    /// The exact bytes.
    pub fn bytes(&self) -> &[u8] {
        self.envelope.bytes()
    }

    /// Whether the order was signed further in the future than clocks may differ.
    pub fn is_ahead_of(&self, now: Timestamp) -> bool {
        self.order.signed_at > now.plus(CLOCK_SKEW_MAX)
    }

    /// Whether the order is in force no more.
    pub fn has_ended(&self, now: Timestamp) -> bool {
        self.order.until < now.whole_seconds()
    }
}

impl Predicate for Order {
    const TYPE: &'static str = "urn:quorate:order/v1";

    fn check(&self, subject: &[Subject]) -> Result<(), String> {
        let count = self.packages.len();
        if !(1..=PACKAGES_MAX).contains(&count) {
            return Err(format!("`packages` has {count} releases, expected 1 to {PACKAGES_MAX}"));
        }
        check_releases("packages", &self.packages)?;
        self.way.check(&self.packages)?;
        if !self.signed_at.is_whole_seconds() || !self.until.is_whole_seconds() {
            return Err("`signedAt` and `until` must have whole seconds".to_owned());
        }
        if self.until <= self.signed_at || self.until > self.signed_at.plus(ORDER_LIFE_MAX) {
            return Err("`until` must be after `signedAt`, by 30 days at most".to_owned());
        }
        check_line("reason", &self.reason, REASON_CHARS_MAX)?;
        if subject == [self.subject()] { Ok(()) } else { Err("the subject is not the list of releases".to_owned()) }
    }
}

/// Checks that each release has a version and is listed once. `member` has the list.
fn check_releases(member: &str, releases: &[Purl]) -> Result<(), String> {
    releases.iter().try_for_each(check_package)?;
    let each: BTreeSet<_> = releases.iter().map(ToString::to_string).collect();
    if each.len() < releases.len() { Err(format!("`{member}` lists a release twice")) } else { Ok(()) }
}

fn check_package(package: &Purl) -> Result<(), String> {
    if package.version().is_none() {
        return Err(format!("`{package}` has no version"));
    }
    let rest = QUALIFIERS.iter().fold(package.clone(), |package, key| package.without_qualifier(key));
    if rest.to_string().contains('?') {
        return Err(format!("`{package}` has another qualifier than {}: nodes use their own registries", QUALIFIERS.join(", ")));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn key() -> SecretKey {
        SecretKey::from_seed(&[60; 32])
    }

    fn at(seconds: i64) -> Timestamp {
        Timestamp::from_unix_seconds(1_768_435_200 + seconds)
    }

    fn order(packages: &[&str]) -> Order {
        let packages = packages.iter().map(|text| text.parse().unwrap()).collect();
        let signer = key().signer_id();
        Order {
            signer,
            signed_at: at(0),
            until: at(3600),
            packages,
            again: false,
            way: BuildOverrides::default(),
            reason: "a backdoor in flit-core".to_owned(),
        }
    }

    #[test]
    fn a_signed_order_is_read_as_it_was_written() {
        for again in [false, true] {
            let (without, commit) = (vec!["pkg:pypi/flit-core@3.10.1".parse().unwrap()], Some("a".repeat(40)));
            let way = if again { BuildOverrides::default() } else { BuildOverrides { without, commit, newest_tools: true } };
            let other = if again { "pkg:deb/debian/hello@2.10-3?arch=amd64&distro=bookworm" } else { "pkg:npm/left-pad@1.3.0" };
            let order = Order { again, way, ..order(&["pkg:pypi/click@8.1.8", other]) };
            let signed = order.clone().sign(&key()).unwrap();
            assert_eq!(VerifiedOrder::verify(signed.bytes()).unwrap(), signed);
            assert_eq!(signed.order(), &order);
        }
        let signed = order(&["pkg:pypi/click@8.1.8"]).sign(&key()).unwrap();
        assert_eq!([0, 3600, 3601].map(|seconds| signed.has_ended(at(seconds))), [false, false, true]);
        assert_eq!([-600, -601].map(|seconds| signed.is_ahead_of(at(seconds))), [false, true]);
    }

    #[test]
    fn an_order_sends_no_node_to_an_address_and_names_each_release_once() {
        let many: Vec<_> = (0..=PACKAGES_MAX).map(|number| format!("pkg:pypi/a@{number}")).collect();
        let many: Vec<_> = many.iter().map(String::as_str).collect();
        assert!(order(&many[1..]).sign(&key()).is_ok());
        for (packages, words) in [
            (&[][..], "0 releases"),
            (&many, "257 releases"),
            (&["pkg:pypi/click"], "no version"),
            (&["pkg:pypi/click@8.1.8", "pkg:pypi/Click@8.1.8"], "twice"),
            (&["pkg:pypi/click@8.1.8?repository_url=http:%2F%2Fregistry.example"], "own registries"),
            (&["pkg:pypi/click@8.1.8?download_url=http:%2F%2Fregistry.example"], "own registries"),
        ] {
            let OrderError::Statement(error) = order(packages).sign(&key()).unwrap_err() else { panic!("{words}") };
            assert!(error.to_string().contains(words), "{error}");
        }
    }

    #[test]
    fn a_malformed_order_is_refused_by_name() {
        let good = || order(&["pkg:pypi/click@8.1.8"]);
        let refused = |order: Order| order.sign(&key()).unwrap_err().name();
        for until in [at(0), at(-1), at(30 * 24 * 3600 + 1)] {
            assert_eq!(refused(Order { until, ..good() }), "contradiction", "{until}");
        }
        for reason in ["", "two\nlines", &"x".repeat(REASON_CHARS_MAX + 1)] {
            assert_eq!(refused(Order { reason: reason.to_owned(), ..good() }), "contradiction", "{reason}");
        }
        let stranger = SecretKey::from_seed(&[61; 32]);
        assert_eq!(good().sign(&stranger).unwrap_err().name(), "bad-signature");
        let about_others = Statement::new(vec![Subject::new("packages", Digest::of(b""))], good()).to_payload();
        assert_eq!(VerifiedOrder::verify(Envelope::sign(about_others, &key()).bytes()).unwrap_err().name(), "contradiction");
        let other = Envelope::sign(br#"{"_type":"https://in-toto.io/Statement/v1","predicateType":"x"}"#.to_vec(), &key());
        assert_eq!(VerifiedOrder::verify(other.bytes()).unwrap_err().name(), "malformed-statement");
        assert_eq!(VerifiedOrder::verify(b"{}").unwrap_err().name(), "malformed-envelope");
        assert_eq!(VerifiedOrder::verify(&vec![b' '; ORDER_BYTES_MAX + 1]).unwrap_err().name(), "oversized");
    }
}
