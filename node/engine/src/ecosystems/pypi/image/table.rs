//! Reads the images that a version of cibuildwheel pins, from its wheel. None of its code runs.

use std::fs::File;
use std::io::{BufReader, Read as _};
use std::path::Path;

use super::tags::Tags;

const IMAGES: &str = "cibuildwheel/resources/pinned_docker_images.cfg";
const DEFAULTS: &str = "cibuildwheel/resources/defaults.toml";
const MEMBER_BYTES_MAX: u64 = 256 << 10;

/// The texts of both members.
#[derive(Debug)]
pub(super) struct Table {
    images: String,
    defaults: String,
}

impl Table {
    /// `None` if the wheel lacks a member, as those before version 2 do.
    pub(super) fn read(wheel: &Path) -> Option<Self> {
        let mut zip = zip::ZipArchive::new(BufReader::new(File::open(wheel).ok()?)).ok()?;
        let mut member = |name: &str| {
            let mut text = String::new();
            zip.by_name(name).ok()?.take(MEMBER_BYTES_MAX).read_to_string(&mut text).ok().map(|_| text)
        };
        Some(Self { images: member(IMAGES)?, defaults: member(DEFAULTS)? })
    }

    /// The reference of the image with this name, or of the default one, for a wheel with these tags.
    pub(super) fn image(&self, name: Option<&str>, tags: &Tags) -> Option<String> {
        let defaults: toml::Value = toml::from_str(&self.defaults).ok()?;
        let name = name.or_else(|| defaults.get("tool")?.get("cibuildwheel")?.get(tags.image_option())?.as_str())?;
        let heading = format!("[{}]", tags.architecture());
        let section = self.images.lines().map(str::trim).skip_while(|line| *line != heading).skip(1);
        let mut rows = section.take_while(|line| !line.starts_with('[')).filter_map(|line| line.split_once('='));
        let (_, value) = rows.find(|(key, _)| key.trim() == name)?;
        let (reference, comment) = value.split_once('#').unwrap_or((value, ""));
        // Beside a digest stands its tag, by which people know the version.
        Some(match (reference.trim().split_once('@'), comment.split_whitespace().next()) {
            (Some((repository, digest)), Some(tag)) if !repository.rsplit('/').next()?.contains(':') => {
                format!("{repository}:{tag}@{digest}")
            }
            _ => reference.trim().to_owned(),
        })
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use crate::environment::architecture;

    #[test]
    fn a_name_is_looked_up_in_the_section_of_the_architecture() {
        let own = architecture();
        let images = format!(
            "[sparc]\nold = registry.example/a/sparc:1\n\n[{own}]\nold = registry.example/a/old:1\n\
             new = registry.example/a/new@sha256:00  # 2026.12.09-1\n\n[vax]\nother = registry.example/a/vax:1\n"
        );
        let table = Table { images, defaults: format!("[tool.cibuildwheel]\nmanylinux-{own}-image = 'new'\n") };
        let tags = Tags::of(&format!("demo-1.0-cp311-cp311-manylinux2014_{own}.whl").parse().unwrap()).unwrap();
        assert_eq!(table.image(None, &tags).unwrap(), "registry.example/a/new:2026.12.09-1@sha256:00");
        assert_eq!(table.image(Some("old"), &tags).unwrap(), "registry.example/a/old:1");
        assert_eq!(table.image(Some("other"), &tags), None);
    }
}
