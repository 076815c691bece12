//! Rebuilds a container image from its Containerfile with buildah, and compares files and configuration. SPEC build-types.

mod build;
mod compare;
mod containerfile;
mod context;
mod proxy;

pub(crate) use build::{Builder, Plan};
pub(crate) use compare::{Compared, Listing};
pub(crate) use proxy::Registries;
