//! The rebuild engine: turns a [`Job`](pipeline::Job) into a [`Finding`](finding::Finding). Start at [`pipeline::Engine`].
//!
//! In scope: registries, sources, the [`sandbox`], builds and their comparison with the published file.
//! Out of scope: signing keys, signed feeds, peers and queues.
//!
//! Each ecosystem has one module in `ecosystems/`. It implements the trait in [`ecosystem`] with the shared stages:
//! `release` → [`resolve`] → [`account`] → `fetch` → `rebuild` → `compare`.
//! [`pipeline`] runs the stages, and alone knows every ecosystem.
//!
//! The supported API is [`pipeline`], with the types in its signatures. Modules that it does not need are hidden from these docs.
//!
//! The sandbox runs its stages by starting the calling program again. So `main` must call [`sandbox::intercept`] first,
//! before it parses arguments or starts a thread.

pub mod account;
pub mod archive;
pub mod build_dir;
#[cfg_attr(doc, doc(hidden))]
pub mod changes;
#[cfg_attr(doc, doc(hidden))]
pub mod compare;
pub mod definition;
#[cfg_attr(doc, doc(hidden))]
pub mod doctor;
pub mod ecosystem;
mod ecosystems;
pub mod environment;
#[cfg_attr(doc, doc(hidden))]
pub mod fetch;
pub mod finding;
#[cfg_attr(doc, doc(hidden))]
pub mod intermediates;
pub mod pipeline;
#[cfg_attr(doc, doc(hidden))]
pub mod proxy;
#[cfg_attr(doc, doc(hidden))]
pub mod rebuild;
#[cfg_attr(doc, doc(hidden))]
pub mod release;
pub mod resolve;
pub mod sandbox;
#[cfg_attr(doc, doc(hidden))]
pub mod source;
pub mod toolchain;
#[cfg_attr(doc, doc(hidden))]
pub mod workflow;

pub use ecosystems::cargo;
#[cfg_attr(doc, doc(hidden))]
pub use ecosystems::{deb, go, golang, maven, npm, pypi};
