//! Switches the process to the behaviour of a command that somebody waits for, such as a scan on a laptop or in CI.
//!
//! A node has a queue, so it fails a job at a rate limit and tries it again later. It also ignores the personal settings of the user that
//! it runs as. An interactive command instead [repeats refused requests](crate::http::limiter), and uses the proxies, certificate
//! authorities and GitHub login that the user has configured for other programs.

use std::path::PathBuf;
use std::sync::OnceLock;

use crate::http::authorities;
use crate::{cargo, npm};

static ENABLED: OnceLock<()> = OnceLock::new();

/// Makes this process interactive. Call it before creating an HTTP client.
pub fn enable() {
    ENABLED.get_or_init(|| {
        let files = [npm::setting("cafile"), cargo::ca_file()].into_iter().flatten().map(PathBuf::from);
        // A relative path would name a file of the scanned project.
        let files = files.filter(|path| path.is_absolute());
        let certificates: Vec<u8> = files.filter_map(|path| authorities::read(&path).ok()).flatten().collect();
        authorities::trust(&certificates);
    });
}

/// Returns whether [`enable`] has been called.
pub fn is_enabled() -> bool {
    ENABLED.get().is_some()
}
