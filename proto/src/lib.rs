//! The vocabulary of Quorate: everything that two independent implementations must compute identically.
//!
//! In scope: identifiers, signed statements, the feed chain, and the conversion to and from protobuf. In reading order:
//!
//! - Identifiers: [`digest`], [`purl`], [`package_type`], [`version`], [`pattern`], [`artifact`], [`task`], [`key`], [`time`].
//! - Signed statements: [`dsse`], [`statement`], and the predicates [`comparison`], [`result`], [`commitment`], [`provenance`],
//!   [`account`], [`track_record`], [`build_witness`], [`witness_check`], [`certificate`], [`drill`], [`declaration`] and
//!   [`source_comparison`].
//! - Feeds: the chain ([`feed`]), verification of entries ([`verified`], [`entry`]), when a node reveals a result ([`hold`]), which
//!   results of others it checks ([`claims`]), and the messages between peers ([`wire`]).
//! - Rebuilders of other networks: their keys ([`rebuilder`]), and what they have signed ([`outside`]).
//! - Joining: the [`invitation`] of a coordinator, and the answer to it. Each member then sends a [`node_report`] regularly.
//! - Files: the offline [`bundle`], the export [`link`], formats of [`machine_code`], and versions of stored files ([`format`](mod@format)).
//!
//! Out of scope: file access, sockets, clocks, randomness. Callers pass times and seeds as arguments.

pub mod account;
pub mod action;
pub mod artifact;
pub mod attested;
mod base64;
pub mod beacon;
pub mod build_witness;
pub mod bundle;
pub mod certificate;
pub mod claims;
pub mod commitment;
pub mod comparison;
pub mod declaration;
pub mod digest;
pub mod drill;
pub mod dsse;
pub mod entry;
pub mod feed;
pub mod format;
mod hidden;
pub mod hold;
pub mod invitation;
pub mod key;
pub mod link;
pub mod machine_code;
pub mod module_sum;
pub mod network;
pub mod node_report;
pub mod order;
pub mod outside;
pub mod package_type;
pub mod pattern;
mod position;
pub mod provenance;
pub mod purl;
pub mod rebuilder;
pub mod result;
mod reveal;
pub mod source_comparison;
pub mod statement;
pub mod task;
mod text;
pub mod time;
pub mod track_record;
pub mod verified;
pub mod version;
pub mod wire;
pub mod witness_check;

/// Generated protobuf messages. Only [`wire`] and the edges that carry them look inside.
#[allow(missing_docs, clippy::pedantic, reason = "generated code")]
pub mod api {
    include!(concat!(env!("OUT_DIR"), "/quorate.v1.rs"));
}

pub use artifact::{ArtifactId, ArtifactSlot, FileName};
pub use digest::{Digest, NormalDigest};
pub use hidden::is_hidden;
pub use key::{NodeId, OperatorId, SecretKey, SignerId};
pub use module_sum::ModuleSum;
pub use package_type::PackageType;
pub use pattern::PurlPattern;
pub use purl::Purl;
pub use rebuilder::RebuilderKey;
pub use task::TaskId;
pub use time::Timestamp;
