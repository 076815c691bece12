//! Defines what registries announce, and the HTTP client that all watches share.
//!
//! [`listing`] has published files and positions in a feed. [`wire`] sends requests. [`problem`] classifies failures.

pub mod listing;
pub mod problem;
pub(crate) mod rss;
pub mod wire;
pub mod xml;
