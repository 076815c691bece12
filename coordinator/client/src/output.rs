//! Prints answers as text or JSON, and writes files.

pub(crate) mod answer;
pub(crate) mod exit;
pub(crate) mod format;
pub(crate) mod logging;
pub(crate) mod progress;
pub(crate) mod render;
pub(crate) mod view;
