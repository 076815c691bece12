//! The rebuild engine: turns a [`Job`](pipeline::Job) into a [`Finding`](finding::Finding). Start at [`pipeline::Engine`].
//!
//! In scope: toolchains, the [`sandbox`], builds and their comparison with the published file.
//! Out of scope: signing keys, signed feeds, peers and queues.
//!
//! The engine starts from the source comparison of `quorate-inspect`, and asks the judge of `quorate-rules` what to build. Each ecosystem
//! has one module in `ecosystems/`, which implements the trait in [`ecosystem`]. For npm, actions, `PyPI`, cargo and Maven, it plans a
//! recipe, and `executor` runs that. [`pipeline`] chooses what to try, and alone knows every ecosystem.
//!
//! The supported API is [`pipeline`], with the types in its signatures. Modules that it does not need are hidden from these docs.
//!
//! The sandbox runs its stages by starting the calling program again. So `main` must call [`sandbox::intercept`] first,
//! before it parses arguments or starts a thread.

pub mod build_dir;
#[cfg_attr(doc, doc(hidden))]
pub mod changes;
mod compiled;
pub mod debian_archive;
#[cfg_attr(doc, doc(hidden))]
pub mod doctor;
mod earlier_paths;
pub mod ecosystem;
mod ecosystems;
pub mod environment;
mod executor;
#[cfg_attr(doc, doc(hidden))]
pub mod fetch;
pub mod finding;
#[cfg_attr(doc, doc(hidden))]
pub mod intermediates;
#[cfg_attr(doc, doc(hidden))]
pub mod line_endings;
mod node_project;
pub mod pipeline;
#[cfg_attr(doc, doc(hidden))]
pub mod proxy;
#[cfg_attr(doc, doc(hidden))]
pub mod rebuild;
#[cfg_attr(doc, doc(hidden))]
pub mod recipe;
pub mod sandbox;
pub mod toolchain;
#[cfg_attr(doc, doc(hidden))]
pub mod without;
#[cfg_attr(doc, doc(hidden))]
pub mod workflow;

pub use debian_archive as archive;
pub use earlier_paths::{account, definition, resolve};
pub use ecosystems::cargo;

#[cfg_attr(doc, doc(hidden))]
pub use earlier_paths::{compare, release, source};
#[cfg_attr(doc, doc(hidden))]
pub use ecosystems::{deb, go_modules, go_modules as golang, go_programs, go_programs as go, maven, npm, pypi};
