//! Compares the `.module` file of a private release with its POM, because no commit contains that file.
//!
//! The scan of the main jar does that too, but a module file can send Gradle elsewhere, so that it never requests that jar.

use anyhow::Context as _;
use quorate_proto::Purl;
use quorate_registries::Http;
use quorate_registries::cache::Currency;
use quorate_rules::packaging::maven::gradle_module::beyond_pom;
use quorate_rules::packaging::maven::pom::{Coordinates, POM_BYTES_MAX, Pom};
use url::Url;

use crate::decide::{Action, Decision};

/// Returns a hold if `module`, which the registry has at `url`, may give Gradle a jar or dependency that Maven would not get.
pub(super) async fn refuse_module(package: &Purl, module: &[u8], url: &Url, http: &Http) -> Option<Decision> {
    let version = package.version().unwrap_or_default().to_owned();
    let release = Coordinates { group: package.namespace(), artifact: package.name().to_owned(), version };
    let reason = match pom_beside(url, http).await {
        Ok(pom) => format!("its module file differs from its POM: {}", beyond_pom(Some(module), &pom, &release).first()?.name),
        Err(error) => format!("its module file could not be compared with its POM: {error:#}"),
    };
    Some(Decision::new(Action::Hold, reason))
}

async fn pom_beside(module: &Url, http: &Http) -> anyhow::Result<Pom> {
    let mut url = module.clone();
    url.set_path(&format!("{}.pom", module.path().trim_end_matches(".module")));
    Pom::parse(&http.bytes(&url, "*/*", Currency::Latest, POM_BYTES_MAX).await?.bytes).context("the POM is not valid XML")
}
