//! Compares a published archive with a rebuilt one: takes two byte slices and returns a [`Comparison`].
//!
//! In scope:
//! - reading archives and compressed streams from their raw structure;
//! - the lint, which runs before anything is normalised;
//! - the normal form and its digest, and the passes that lead to it;
//! - the list of differences, with readable diffs of texts.
//!
//! Out of scope: files on disk, time, downloads, and what a difference means for a verdict.
//!
//! Memory is bounded: contents are hashed while they stream. Only small generated files and texts that differ are
//! held.
//!
//! The specification is `docs/spec/normal-form.md`. Reading order, from the bottom up: [`limits`], [`pass`], `names`,
//! `reading` (the result of reading one archive), `lint`, `manifest` (generated files), `unpack`, `packed`, `tar`,
//! `zip`, `ar`, `deb`, `archive`, [`form`], `pairing`, [`mod@compare`].

mod ar;
mod archive;
pub mod compare;
mod deb;
mod diff;
mod executable;
mod fields;
pub mod form;
pub mod limits;
mod lint;
mod manifest;
mod members;
mod names;
mod packed;
mod pairing;
pub mod pass;
mod reading;
mod tape;
mod tar;
mod unpack;
mod zip;

pub use compare::{
    CompareError, Comparison, Detail, HeaderReplay, Input, MemberDifference, ReplayOutcome, SideForm, Unshown, compare, lint, listings,
};
pub use diff::{published_diff, reversed_diff};
pub use form::{FormError, NormalForm, content_digests, normal_form};
pub use limits::{LimitError, Limits, Quantity};
pub use manifest::jar::jar_manifest;
pub use members::{ArchiveMember, Members, Structure, members, members_with_structure};
pub use names::folded_name;
pub use pass::Pass;
pub use reading::{Codec, Container};
