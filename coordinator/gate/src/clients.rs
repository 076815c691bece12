//! Points package clients at the gate: for good with [`setup`], or for one command with [`environment`]. [`doctor`] finds what bypasses it.

pub mod address;
pub mod doctor;
mod edit;
pub mod environment;
pub mod held;
mod private;
mod record;
pub(crate) mod setting;
pub mod setup;

pub use setting::Client;
