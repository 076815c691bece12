//! Writes the home directory through which cargo reaches only the recording proxy.

use std::io;
use std::path::Path;

use super::Cargo;
use crate::build_dir::{OUT, TOOLS, write_program};
use crate::recipe::Variables;

/// The proxy's port inside the sandbox.
pub(crate) const PORT: u16 = 3141;
/// The name of cargo's home below the tools folder.
pub(crate) const HOME: &str = "cargo-home";
/// The first cargo that reads `config.toml`. It warns about the older name `config`.
const CONFIG_TOML_SINCE: u64 = 70;

/// Writes a cargo home that uses the index at `address` instead of the default one.
pub(crate) fn write_home(home: &Path, address: &str, minor: u64) -> io::Result<()> {
    std::fs::create_dir_all(home)?;
    let name = if minor >= CONFIG_TOML_SINCE { "config.toml" } else { "config" };
    let config = format!(
        "[source.crates-io]\nreplace-with = \"recorded\"\n[source.recorded]\nregistry = \"{address}\"\n[net]\nretry = 1\ngit-fetch-with-cli = false\n"
    );
    std::fs::write(home.join(name), config)
}

pub(crate) fn variables() -> Variables {
    // Only the proxy exists. A dependency in another git repository then fails at once, without a long wait.
    let (home, target, proxy) = (format!("{TOOLS}/{HOME}"), format!("{OUT}/target"), format!("http://127.0.0.1:{PORT}"));
    [("CARGO_HOME", home.as_str()), ("CARGO_TARGET_DIR", &target), ("CARGO_TERM_COLOR", "never"), ("https_proxy", &proxy)]
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .into()
}

/// Writes the program `cargo` and its home into the tools folder.
pub(crate) fn lay_out(rust: &Cargo, tools: &Path) -> io::Result<()> {
    let bin = rust.program.with_file_name("").display().to_string().replace('\'', r"'\''");
    let text = format!(
        "#!/bin/sh\nexport PATH='{bin}':$PATH CARGO_HOME={TOOLS}/{HOME} CARGO_NET_OFFLINE=${{QUORATE_CARGO_OFFLINE:-true}}\n\
         exec cargo \"$@\"\n"
    );
    write_program(&tools.join("bin/cargo"), &text)?;
    write_home(&tools.join(HOME), &format!("sparse+http://127.0.0.1:{PORT}/index/"), rust.version.minor)
}
