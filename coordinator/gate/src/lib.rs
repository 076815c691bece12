//! `quorate gate`: a proxy between package clients and registries that lets only those files through that the consumer's policy
//! allows.
//!
//! | question | module |
//! |---|---|
//! | What is known about a release? | [`judge`], [`Verdicts`], `answers` |
//! | May the file pass? | [`decide`](mod@decide) |
//! | Where does it come from, and is it whole? | `files` |
//! | How does the client get it? | `deliver`, `refusal`, `index` |
//! | What does one registry's protocol look like? | `pypi`, `npm`, `cargo`, `go`, `maven`, `apt` |
//! | What has the gate done? | `journal`, `status` |
//! | Which registries does it serve? | [`upstreams`], `registries` |
//! | Which images may a Kubernetes cluster run? | [`admission`] |
//! | How are package clients pointed at it? | [`clients`] |
//!
//! In scope: which bytes reach a package client. Out of scope: how a verdict is made, which `quorate_verify` knows.

pub mod admission;
mod answers;
mod apt;
mod cargo;
pub mod clients;
pub mod decide;
mod deliver;
mod files;
mod gate;
mod go;
mod held;
mod index;
mod journal;
pub mod judge;
mod maven;
mod npm;
mod pypi;
mod refusal;
mod registries;
mod server;
mod status;
pub mod upstreams;
mod verdicts;

pub use gate::{Gate, Rebuild};
pub use registries::{Registries, listed};
pub use server::{Upstreams, serve};
pub use verdicts::Verdicts;
