//! The addresses that Quorate's wheel and system packages bring for a machine without package clients.
//!
//! `deploy/packages/build` asks the clients of the packing machine for their built-in registries, and writes them into
//! `share/quorate/registries.toml`, beside the programs' folder `bin`. The keys are those of [`former`](crate::former).
//! Two system packages cannot own one file, so the package `quorate-node` has its copy in `share/quorate-node`.

use std::collections::BTreeMap;

use url::Url;

use crate::address::{AddressError, parse};
use crate::text_of;

/// The packaged address of an ecosystem's registry. `client` has been asked, and knows none.
pub(crate) fn address(ecosystem: &str, client: &str) -> Result<Url, AddressError> {
    let text = read().and_then(|mut addresses| addresses.remove(ecosystem));
    parse(&text.ok_or_else(|| AddressError::Unknown { client: client.to_owned() })?, "registries.toml of Quorate's package")
}

fn read() -> Option<BTreeMap<String, String>> {
    let program = std::env::current_exe().ok()?;
    // uv and pipx put a symbolic link on the `PATH`, and macOS reports the link instead of its target.
    let program = program.canonicalize().unwrap_or(program);
    let share = program.parent()?.parent()?.join("share");
    let files = ["quorate", "quorate-node"].map(|package| share.join(package).join("registries.toml"));
    toml::from_str(&text_of(files.iter().find(|file| file.is_file())?)).ok()
}
