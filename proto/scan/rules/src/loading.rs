//! Decides which files of a package can be loaded or run. Does no I/O.
//!
//! There are four questions. Each has its own search, because a wrong answer to each has a different cost:
//!
//! | module | question | a file that the search misses |
//! |---|---|---|
//! | [`inert`] | Does anything name a file that is not code by its kind? | is not checked at all |
//! | [`references`] | Can one file load another, by name or by listing a directory? | is held for review, and not flagged |
//! | [`capabilities`] | Does a test or a script count for the package's capabilities? | raises no signal about a capability |
//! | [`install_files`] | Which files does an installation run? | raises no signal, but is still unchecked code |

pub(crate) mod capabilities;
mod inert;
pub(crate) mod install_files;
pub(crate) mod references;
