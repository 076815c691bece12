//! Reads container images, and ties their files to published packages. Nothing of an image runs, and only its zip files are copied to disk.
//!
//! | question | module |
//! |---|---|
//! | Where is an image? | [`Location`], [`Registry`], `store` |
//! | Which manifest, configuration and layers has it? | [`Image`] |
//! | Which files has it? | `codec`, [`layer`], [`Tree`] |
//! | Which packages does it claim to have? | [`installed`] |
//! | Which others do its archives and programs hold? | [`held`] |
//! | What may be a package, and could not be identified? | [`held::unidentified`] |
//! | What do these packages really contain? | [`published`] |
//! | Which file belongs to which package? | `tie`, `bytecode`, `marshal`, [`contents`] |
//! | Which of the rest are the team's own, or of its base image? | [`declared`] |
//! | Which images does a Kubernetes object run? | [`workload`] |
//!
//! Out of scope: verdicts, and how an image is built. See `docs/images.md` and `docs/spec/image-audits.md`.
//!
//! This crate is internal: see "Libraries" in `CONTRIBUTING.md`.
#![cfg_attr(doc, doc(hidden))]

mod bytecode;
mod codec;
pub mod contents;
pub mod declared;
mod error;
pub mod held;
mod image;
pub mod installed;
pub mod layer;
mod location;
mod marshal;
pub mod published;
mod registry;
mod store;
mod tie;
mod tree;
pub mod workload;

pub use error::ImageError;
pub use image::{Image, Layer, Wanted, architecture, own_architecture};
pub use location::Location;
pub use oci_client::Reference;
pub use registry::{Login, Registry};
pub use tree::Tree;

/// Runs blocking work in a thread for it.
async fn blocking<T: Send + 'static>(work: impl FnOnce() -> Result<T, ImageError> + Send + 'static) -> Result<T, ImageError> {
    tokio::task::spawn_blocking(work).await.map_err(std::io::Error::other)?
}
