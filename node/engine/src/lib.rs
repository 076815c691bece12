//! The rebuild engine: turns a [`Job`](pipeline::Job) into a [`Finding`](finding::Finding). Start at [`pipeline::Engine`].
//!
//! In scope: registries, sources, the [`sandbox`], builds and their comparison with the published file.
//! Out of scope: signing keys, signed feeds, peers and queues.
//!
//! Each ecosystem has one module in `ecosystems/`. It implements the trait in [`ecosystem`] with the shared stages:
//! [`release`] → [`resolve`] → [`account`] → [`fetch`] → [`rebuild`] → [`mod@compare`].
//! [`pipeline`] runs the stages, and alone knows every ecosystem.
//!
//! The sandbox runs its stages by starting the calling program again. So `main` must call [`sandbox::intercept`] first,
//! before it parses arguments or starts a thread.

pub mod account;
pub mod archive;
pub mod build_dir;
pub mod changes;
pub mod compare;
pub mod definition;
pub mod doctor;
pub mod ecosystem;
mod ecosystems;
pub mod environment;
pub mod fetch;
pub mod finding;
pub mod intermediates;
pub mod pipeline;
pub mod proxy;
pub mod rebuild;
pub mod release;
pub mod resolve;
pub mod sandbox;
pub mod source;
pub mod toolchain;
pub mod workflow;

pub use ecosystems::{cargo, deb, go, golang, maven, npm, pypi};
