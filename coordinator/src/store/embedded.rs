//! The embedded store: everything is in the data folder.

pub(super) mod index;
pub(super) mod inspect;
pub(super) mod recover;
