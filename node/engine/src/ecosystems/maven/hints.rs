//! Reads the fields of a `.buildspec` of Reproducible Central. Such a file is a shell script, and is never run.

use quorate_inspect::registry::maven::repository::is_plain;
use quorate_registries::RegistryError;
use quorate_registries::address::{self, below, with_slash};
use quorate_registries::cache::Currency;
use quorate_rules::packaging::maven::pom::Coordinates;

use crate::build_dir::BuildError;
use crate::ecosystem::Context;
use crate::proxy::describe;

const BYTES_MAX: u64 = 64 << 10;

/// What somebody else needed to rebuild a release.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Hints {
    pub(super) jdk: Option<String>,
    pub(super) maven: Option<String>,
    pub(super) zone: Option<String>,
    pub(super) umask: Option<u32>,
    pub(super) has_crlf: bool,
    pub(super) profiles: Vec<String>,
}

impl Hints {
    /// The hints of the configured copy. None if there is no copy, or if it lacks the release.
    pub(super) async fn of(context: &Context, release: &Coordinates) -> Result<Self, BuildError> {
        let base = context.registries.get(super::HINTS).map(|text| address::parse(text, "the configuration")).transpose();
        let base = base.map_err(|error| BuildError::Registry(error.to_string()))?.map(with_slash);
        let Some(url) = base.and_then(|base| below(&base, &(release.folder() + &release.file(".buildspec")))) else {
            return Ok(Self::default());
        };
        match context.http.bytes(&url, "*/*", Currency::Latest, BYTES_MAX).await {
            Ok(body) => Ok(Self::parse(&String::from_utf8_lossy(&body.bytes))),
            Err(RegistryError::NotFound { .. }) => Ok(Self::default()),
            Err(error) => Err(BuildError::Registry(describe(&error))),
        }
    }

    fn parse(text: &str) -> Self {
        let field = |name: &str| text.lines().find_map(|line| Some(line.strip_prefix(name)?.strip_prefix('=')?.trim().trim_matches('"')));
        let number = |text: &str| text.split('.').all(|part| part.parse::<u16>().is_ok()).then(|| text.to_owned());
        let profiles = field("command").into_iter().flat_map(str::split_whitespace).filter_map(|word| word.strip_prefix("-P"));
        Self {
            jdk: field("jdk").and_then(number),
            maven: field("tool").and_then(|tool| number(tool.strip_prefix("mvn-")?)),
            zone: field("timezone").filter(|zone| zone.split('/').all(is_plain)).map(str::to_owned),
            umask: field("umask").and_then(|mask| u32::from_str_radix(mask, 8).ok()).map(|mask| mask & 0o066),
            has_crlf: field("newline") == Some("crlf"),
            profiles: profiles.flat_map(|list| list.split(',')).filter(|id| is_plain(id)).map(str::to_owned).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_plain_values_are_taken() {
        let text =
            "tool=mvn-3.6.3\r\njdk=11\nnewline=crlf\ntimezone=\"Europe/Paris\"\numask=002\ncommand=\"mvn -Pa,$(b),c package; other\"\n";
        let Hints { jdk, maven, zone, umask, has_crlf, profiles } = Hints::parse(text);
        assert_eq!([jdk, maven, zone].map(Option::unwrap_or_default), ["11", "3.6.3", "Europe/Paris"]);
        assert_eq!((umask, has_crlf, profiles.join(" ")), (Some(2), true, "a c".to_owned()));
        assert_eq!(Hints::parse("jdk=$(a)\ntool=mvn-`a`\ntimezone=../a b\n"), Hints::default());
    }
}
