//! The intermediate files of builds: the engine finds them, and the node stores their digests.

mod keep;

pub use keep::{Kept, KeptError};
pub use quorate_engine::intermediates::*;
