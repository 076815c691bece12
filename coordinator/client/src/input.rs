//! Parses what people type, and reads the files and settings that they name.

pub(crate) mod consent;
pub(crate) mod criteria;
pub(crate) mod key;
pub(crate) mod settings;
pub(crate) mod target;
pub(crate) mod value;
