//! Decides whether a published file meets your policy, from the signed results of independent rebuilders.
//!
//! Load a policy as a [`Trust`], give a [`Verifier`] a server, pack, bundle or files of results, and call [`Verifier::decide`].
//!
//! ```
//! use quorate_verify::{ArtifactId, ArtifactSlot, Digest, Disposition, Ground, State, Trust, Verifier};
//!
//! #[tokio::main]
//! async fn main() -> Result<(), Box<dyn std::error::Error>> {
//!     let trust = Trust::load("tests/data/policy.toml")?;
//!     // With a coordinator: Verifier::from_server(trust, Server::at("https://quorate.example")?)
//!     let verifier = Verifier::from_bundle(trust, "tests/data/click.bundle")?;
//!
//!     let slot = ArtifactSlot { package: "pkg:pypi/click@8.1.8".parse()?, file: "click-8.1.8-py3-none-any.whl".parse()? };
//!     let wheel = ArtifactId { slot, digest: Digest::of(b"the published wheel") };
//!     let decision = verifier.decide(&wheel).await?;
//!     assert_eq!(decision.disposition, Disposition::Met, "{}", decision.reason);
//!     assert_eq!(decision.ground, Ground::Verdict(State::Reproduced));
//!
//!     let tampered = ArtifactId { digest: Digest::of(b"a wheel with a backdoor"), ..wheel };
//!     assert_eq!(verifier.decide(&tampered).await?.disposition, Disposition::Violated);
//!     Ok(())
//! }
//! ```
//!
//! Only [`Disposition::Met`] accepts a file. A file that nobody has rebuilt is [`Disposition::NotEnoughEvidence`], and a source that fails
//! is an [`Error`]. A coordinator is not trusted: every verdict is recomputed from its evidence. TLS needs no setup.
//!
//! The items at the root are the supported API. The modules are internal and hidden from these docs: `quorate` uses them to explain a
//! decision. `session` fetches from a `server`, and `assess` verifies the `evidence` and the coordinator's `claim`.

mod advisories;
#[doc(hidden)]
pub mod assess;
#[doc(hidden)]
pub mod claim;
mod error;
#[doc(hidden)]
pub mod evidence;
#[doc(hidden)]
pub mod feed_file;
#[doc(hidden)]
pub mod file;
mod kept;
mod lookup;
mod published;
mod results;
#[doc(hidden)]
pub mod server;
#[doc(hidden)]
pub mod session;
mod threads;
#[doc(hidden)]
pub mod trust;
#[doc(hidden)]
pub mod trusted_log;
mod verifier;

pub use error::Error;
pub use lookup::{Lookup, LookupAnswer};
#[doc(hidden)]
pub use quorate_lockfile::release;
pub use quorate_proto::{ArtifactId, ArtifactSlot, Digest, Purl};
pub use quorate_tally::decision::{Decision, Ground};
pub use quorate_tally::file_comparisons::FileComparisons;
pub use quorate_tally::{Disposition, Policy, State};
#[doc(inline)]
pub use server::Server;
#[doc(inline)]
pub use trust::Trust;
pub use verifier::Verifier;
