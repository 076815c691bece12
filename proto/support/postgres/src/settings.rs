//! Where a database is, as a section of a configuration says it.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

/// The settings of a database. They hold no secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Settings {
    /// A URL such as `postgresql://quorate@db.example/quorate`. Remote connections use TLS, unless the URL has `?sslmode=disable`.
    pub url: String,
    /// A file with the password. It is read for each new connection.
    pub password_file: Option<PathBuf>,
    /// The authorities of the server's certificate, as PEM. Default: `sslrootcert` in `url`, else those of the system.
    pub authority_file: Option<PathBuf>,
}

impl Settings {
    /// The paths in the settings, so that relative ones can be resolved.
    pub fn paths(&mut self) -> impl Iterator<Item = &mut PathBuf> {
        self.password_file.iter_mut().chain(&mut self.authority_file)
    }
}
