//! The node's copy of its company's registries and private names, which `setup` writes beside `node.toml`.

use std::path::Path;

use quorate_lockfile::PrivateScopes;
use quorate_projects::settings::Company;
use quorate_registries::private;

pub(super) const FILE: &str = "company.toml";

/// Makes this process obey the file beside `config`, if there is one.
pub(super) fn obey(config: &Path) -> anyhow::Result<()> {
    let company = Company::in_own_file(&config.with_file_name(FILE))?;
    // Withheld names give no access to private repositories, which a node's public attestations could quote.
    let mut names = PrivateScopes::default();
    names.withhold(company.private, "is private");
    private::declare(&names);
    private::declare_proxies(&company.registries.urls());
    Ok(())
}
