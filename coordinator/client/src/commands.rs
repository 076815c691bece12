//! One module for each command, with its arguments.

pub(crate) mod advise;
pub(crate) mod affected;
pub(crate) mod audit;
pub(crate) mod bundle;
pub(crate) mod cache;
pub(crate) mod compare;
pub(crate) mod declare;
pub(crate) mod diff;
pub(crate) mod explain;
#[cfg(unix)]
pub(crate) mod gate;
pub(crate) mod history;
pub(crate) mod import;
pub(crate) mod incident;
pub(crate) mod init;
pub(crate) mod mirror;
pub(crate) mod monitor;
pub(crate) mod order;
pub(crate) mod pack;
pub(crate) mod policy;
pub(crate) mod publish;
pub(crate) mod scan;
pub(crate) mod trust;
pub(crate) mod verify;
pub(crate) mod vouch;
pub(crate) mod watch;
pub(crate) mod what_if;
