//! `quorate gate`: a proxy between package clients and registries that lets only those files through that the consumer's policy
//! allows.
//!
//! | question | module |
//! |---|---|
//! | What is known about a release? | `judge`, `verdicts`, `answers` |
//! | Does a private package match its source? | `private` |
//! | May the file pass? | `gate` asks `decide`, which renders [`quorate_tally::passage`] |
//! | Where does it come from, and is it whole? | `files` |
//! | How does the client get it? | `deliver`, `refusal`, `index` |
//! | What does one registry's protocol look like? | `pypi`, `npm`, `cargo`, `go`, `maven`, `apt` |
//! | What has the gate done? | `journal`, `status` |
//! | What happens when the policy file changes? | `reload` |
//! | Which registries does it serve? | `upstreams`, `registries` |
//! | May the parts of an image pass? | `image`, with the declarations of `signed` |
//! | Which images may a Kubernetes cluster run? | `admission` |
//! | How are package clients pointed at it? | `clients` |
//!
//! In scope: which bytes reach a package client. Out of scope: how a verdict is made, which `quorate_verify` knows.
//!
//! This crate is internal to Quorate, so its items are hidden from the API docs.

#[doc(hidden)]
pub mod admission;
mod answers;
mod apt;
mod cargo;
#[doc(hidden)]
pub mod clients;
mod clock;
#[doc(hidden)]
pub mod decide;
mod deliver;
mod files;
mod gate;
mod go;
mod held;
#[doc(hidden)]
pub mod image;
mod index;
mod journal;
#[doc(hidden)]
pub mod judge;
mod maven;
mod npm;
mod private;
mod pypi;
mod refusal;
mod registries;
mod reload;
mod server;
#[doc(hidden)]
pub mod signed;
mod status;
#[doc(hidden)]
pub mod upstreams;
mod verdicts;

#[doc(hidden)]
pub use gate::{Gate, Rebuild};
#[doc(hidden)]
pub use registries::{Registries, Upstreams, listed};
#[doc(hidden)]
pub use reload::{MakeJudge, PolicyFile};
#[doc(hidden)]
pub use server::{serve, serve_following};
#[doc(hidden)]
pub use verdicts::Verdicts;
