//! The rebuild engine: turns a [`Job`](pipeline::Job) into a [`Finding`](finding::Finding). Start at [`pipeline::Engine`].
//!
//! In scope: registries, sources, the [`sandbox`], builds and their comparison with the published file.
//! Out of scope: signing keys, signed feeds, peers and queues.
//!
//! Each ecosystem has one module: [`cargo`], [`deb`], [`golang`], [`maven`], [`npm`], [`pypi`]. It implements the trait in [`ecosystem`] with the
//! shared stages: `registry` → [`release`] → [`resolve`] → [`account`] → [`fetch`] → [`rebuild`] → [`mod@compare`].
//! [`pipeline`] runs the stages in this order, and alone knows every ecosystem. No stage calls an earlier one.
//! [`go`] compiles the Go programs that packages of npm and PyPI contain. `oci` and `release_file` judge what no package registry has.
//!
//! The sandbox runs its stages by starting the calling program again. So `main` must call [`sandbox::intercept`] first,
//! before it parses arguments or starts a thread.

pub mod account;
pub mod archive;
pub mod build_dir;
pub mod cargo;
pub mod changes;
pub mod compare;
pub mod deb;
pub mod definition;
pub mod doctor;
pub mod ecosystem;
pub mod environment;
pub mod fetch;
pub mod finding;
pub mod go;
pub mod golang;
pub mod intermediates;
pub mod maven;
pub mod npm;
mod oci;
pub mod pipeline;
pub mod proxy;
pub mod pypi;
pub mod rebuild;
pub mod release;
mod release_file;
pub mod resolve;
pub mod sandbox;
pub mod source;
pub mod toolchain;
pub mod workflow;
