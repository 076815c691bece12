//! The commands of `quorate-coordinator`, each with its arguments and its output.
//!
//! `run` is the [`daemon`](crate::daemon). No other module imports a command.

pub mod backup;
pub mod check;
mod config_file;
pub mod contact;
pub mod drill;
pub mod invitations;
pub mod invite;
pub mod moving;
pub mod policy;
pub mod publisher;
pub mod receiver;
pub mod remove;
pub mod setup;
pub mod volunteer;
pub mod watch;

pub use config_file::Location;
