//! Finds the code that runs automatically once a new dependency is installed: its build, or a start-up file in its wheel.

use pep440_rs::{Version, VersionSpecifiers};
use quorate_proto::Timestamp;
use quorate_proto::account::Effect;
use quorate_registries::pypi::file_name::{Distribution, Kind};
use quorate_registries::pypi::simple::PublishedFile;
use quorate_rules::contents::{Contents, Field, Role};
use quorate_rules::packaging::pypi::{PythonPackaging, version_specifiers};
use quorate_rules::releases::ONE_UPLOAD;

use super::release::Facts;
use super::{ASIDE_BYTES_MAX, PypiIndex};
use crate::registry::{JUST_LISTED, ListError, read_contents};
use crate::release::Release;

/// What runs when a dependency has no wheel.
const BUILD: &str = "the build of its source distribution";

impl PypiIndex {
    /// Returns the start-up files in a wheel of `dependency`, or says that it has no wheel. `published` is the package that requires it.
    pub(super) async fn scripts_of(
        &self,
        release: &Release<Facts>,
        published: &Contents,
        dependency: &Field,
    ) -> Result<Vec<String>, ListError> {
        let Some(name) = dependency.name.parse().ok().filter(|_| dependency.place().is_empty()) else { return Ok(Vec::new()) };
        let project = self.index_for(&release.package).await?.project(&name, JUST_LISTED).await?;
        let specifiers = version_specifiers(published, &dependency.name).and_then(|text| text.parse().ok());
        let Some((file, parts)) = selected(&project.files, specifiers.as_ref(), release.registry.published_at) else {
            return Ok(Vec::new());
        };
        if matches!(parts.kind, Kind::SourceTar | Kind::SourceZip) {
            return Ok(vec![BUILD.to_owned()]);
        }
        if file.size_bytes.is_some_and(|size| size > ASIDE_BYTES_MAX) {
            return Ok(Vec::new());
        }
        let download = self.get(file, ASIDE_BYTES_MAX).await?;
        let wheel = read_contents(&download.path, &file.name, &parts.version.to_string(), &PythonPackaging).await;
        let files = wheel.into_iter().flat_map(|wheel| wheel.members);
        Ok(files.filter(|file| file.role == Role::Hook(Effect::StartupFile)).map(|file| file.path).collect())
    }
}

/// Returns a file of the version that an installer chose at the time `at`. A wheel for every platform is preferred, and then any wheel.
fn selected<'a>(
    files: &'a [PublishedFile],
    specifiers: Option<&VersionSpecifiers>,
    at: Option<Timestamp>,
) -> Option<(&'a PublishedFile, Distribution)> {
    let matches = |version: &Version| specifiers.is_none_or(|specifiers| specifiers.contains(version));
    files.iter().filter_map(|file| Some((file, Distribution::parse(&file.name)?))).max_by_key(|(file, parts)| {
        let is_in_time = file.uploaded_at.zip(at).is_none_or(|(own, at)| own <= at.plus(ONE_UPLOAD));
        let kind = (parts.kind == Kind::PureWheel, parts.kind == Kind::PlatformWheel, file.name.as_str().contains("manylinux"));
        (matches(&parts.version), is_in_time, !parts.version.any_prerelease(), parts.version.clone(), kind)
    })
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use quorate_registries::pypi::simple::parse;
    use serde_json::json;

    use super::*;

    #[test]
    fn the_file_is_the_one_that_an_installer_chooses() {
        let names = ["demo-1.0.tar.gz", "demo-2.0-py3-none-any.whl", "demo-2.0.tar.gz", "demo-3.0rc1-py3-none-any.whl"];
        let files = names.map(|name| json!({ "filename": name, "url": name, "hashes": {} }));
        let page = json!({ "meta": { "api-version": "1.1" }, "name": "demo", "files": files }).to_string();
        let project = parse(page.as_bytes(), &"https://registry.example/demo/".parse().unwrap()).unwrap();
        for (specifiers, expected) in [(">=1", names[1]), ("<2", names[0]), (">2.0", names[3])] {
            let (file, _) = selected(&project.files, Some(&specifiers.parse().unwrap()), None).unwrap();
            assert_eq!(file.name.as_str(), expected, "{specifiers}");
        }
    }
}
