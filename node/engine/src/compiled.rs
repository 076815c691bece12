//! The machine code that a node has compiled for a release, apart from the file that contains it.

use quorate_proto::Digest;

use crate::ecosystem::Described;
use crate::fetch::Inputs;

/// The programs as the node compiled them.
#[derive(Debug, Default)]
pub struct Compiled {
    /// The programs, in the order of the request.
    pub programs: Vec<Program>,
    /// Tools, settings and assists.
    pub described: Described,
    /// The fetched modules or crates.
    pub inputs: Inputs,
    /// The settings in the repository's build files, such as linker flags. Two releases with the same ones are built in the same way.
    pub recipe: Vec<String>,
}

/// One compiled program.
#[derive(Debug)]
pub struct Program {
    /// Its path in the published file, below the top folder.
    pub path: String,
    /// SHA-256 of its bytes. The cache has them under this digest.
    pub digest: Digest,
    /// Whether these are the published bytes.
    pub is_identical: bool,
}

impl Compiled {
    /// Whether all programs have the published bytes.
    pub fn is_identical(&self) -> bool {
        self.programs.iter().all(|program| program.is_identical)
    }
}
