//! Finds the repository of a Go module, and the module's directory in that repository.

use url::{Host, Url};

use super::{Info, ModuleProxy, Origin, page};
use crate::git::Direct;
use crate::git::address::repository;
use crate::notes::now;
use crate::source::ResolveError;

/// Well-known module path prefixes, each with its repository on GitHub. The first match wins.
///
/// A `*` matches one path segment, which replaces the `*` in the repository's name.
const KNOWN: [(&str, &str); 26] = [
    ("cloud.google.com/go", "googleapis/google-cloud-go"),
    ("dario.cat/*", "darccio/*"),
    ("filippo.io/*", "FiloSottile/*"),
    ("go.etcd.io/*", "etcd-io/*"),
    ("go.mongodb.org/mongo-driver", "mongodb/mongo-go-driver"),
    ("go.opentelemetry.io/auto", "open-telemetry/opentelemetry-go-instrumentation"),
    ("go.opentelemetry.io/collector", "open-telemetry/opentelemetry-collector"),
    ("go.opentelemetry.io/contrib", "open-telemetry/opentelemetry-go-contrib"),
    ("go.opentelemetry.io/otel", "open-telemetry/opentelemetry-go"),
    ("go.opentelemetry.io/proto", "open-telemetry/opentelemetry-proto-go"),
    ("go.uber.org/*", "uber-go/*"),
    ("go.yaml.in/yaml", "yaml/go-yaml"),
    ("golang.org/x/*", "golang/*"),
    ("google.golang.org/api", "googleapis/google-api-go-client"),
    ("google.golang.org/appengine", "golang/appengine"),
    ("google.golang.org/genproto", "googleapis/go-genproto"),
    ("google.golang.org/grpc", "grpc/grpc-go"),
    ("google.golang.org/protobuf", "protocolbuffers/protobuf-go"),
    ("gorm.io/gorm", "go-gorm/gorm"),
    ("gotest.tools/gotestsum", "gotestyourself/gotestsum"),
    ("gotest.tools", "gotestyourself/gotest.tools"),
    ("honnef.co/go/tools", "dominikh/go-tools"),
    ("k8s.io/*", "kubernetes/*"),
    ("mvdan.cc/*", "mvdan/*"),
    ("rsc.io/*", "rsc/*"),
    ("sigs.k8s.io/*", "kubernetes-sigs/*"),
];
/// The maximum number of leading path segments that are tried as a repository URL. Hosts with nested groups, such as GitLab, need more than
/// the usual three.
const PARTS_MAX: usize = 6;

/// A possible location of a module's source: a repository and a directory in it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Place {
    pub(super) repository: String,
    /// The module's directory, without a major version subdirectory such as `v2`. It is also the prefix of the module's tags.
    pub(super) folder: String,
    pub(super) told_by: ToldBy,
}

/// Where the URL of a module's repository came from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ToldBy {
    Path,
    Table,
    Page,
    Proxy,
    Definition,
}

impl ToldBy {
    pub(super) fn words(self) -> &'static str {
        match self {
            Self::Path => "the module's path names the repository",
            Self::Table => "the repository is from the table of known paths",
            Self::Page => "the go-import page names the repository",
            Self::Proxy => "only the proxy names the repository",
            Self::Definition => "a definition names the repository",
        }
    }
}

impl ModuleProxy {
    /// Returns the possible locations of a module's source, most likely first. `path` is the module path without its major version suffix.
    pub(super) async fn places(&self, path: &str, info: &Info) -> Result<Vec<Place>, ResolveError> {
        let mut places = known(path);
        if places.is_empty() && self.services.git.direct == Direct::Clone {
            places.extend(self.on_its_page(path).await?);
        }
        if let Some(Origin { url, folder, .. }) = info.origin.as_ref().filter(|_| places.is_empty()) {
            places.extend(repository(url).map(|repository| Place { repository, folder: folder.clone(), told_by: ToldBy::Proxy }));
        }
        Ok(places)
    }

    async fn on_its_page(&self, path: &str) -> Result<Option<Place>, ResolveError> {
        let url = Url::parse(&format!("https://{path}?go-get=1")).ok().filter(|url| matches!(url.host(), Some(Host::Domain(_))));
        let Some(url) = url else { return Ok(None) };
        Ok(page::read(&url, &self.services.http, &self.services.cache, now(), |text| imported(text, path)).await?)
    }
}

/// Returns the locations that follow from the module path alone, without a network request.
fn known(path: &str) -> Vec<Place> {
    let parts: Vec<_> = path.split('/').collect();
    let place = |address: &str, length: usize, told_by| {
        Some(Place { repository: repository(&format!("https://{address}"))?, folder: parts.get(length..)?.join("/"), told_by })
    };
    let name = |part: &str| part.rsplit_once(".v").map(|(name, _)| name.to_owned());
    let listed = match parts[..] {
        ["gopkg.in", own, ..] if let Some(name) = name(own) => Some((format!("go-{name}/{name}"), 2)),
        ["gopkg.in", owner, own, ..] => name(own).map(|name| (format!("{owner}/{name}"), 3)),
        _ => KNOWN.iter().find_map(|(start, repository)| {
            let own = parts.get(..start.split('/').count())?;
            let fits = start.split('/').zip(own).all(|(wanted, part)| wanted == "*" || wanted == *part);
            fits.then(|| (repository.replace('*', own[own.len() - 1]), own.len()))
        }),
    };
    if let Some((repository, length)) = listed {
        return place(&format!("github.com/{repository}"), length, ToldBy::Table).into_iter().collect();
    }
    let mut places: Vec<_> = (2..=parts.len().min(PARTS_MAX)).filter_map(|end| place(&parts[..end].join("/"), end, ToldBy::Path)).collect();
    places.dedup_by(|later, first| later.repository == first.repository);
    places
}

/// Returns the location of the module `path` according to the page's `<meta name="go-import" content="PREFIX git URL [DIRECTORY]">` tag.
fn imported(page: &str, path: &str) -> Option<Place> {
    let tags = page.split("<meta").skip(1).filter_map(|rest| rest.split('>').next()).filter(|tag| tag.contains("go-import"));
    tags.filter_map(|tag| tag.split_once("content=")?.1.split(['"', '\'']).nth(1)).find_map(|content| {
        let [prefix, "git", address, ref above @ ..] = content.split_whitespace().collect::<Vec<_>>()[..] else { return None };
        let below = path.strip_prefix(prefix).filter(|rest| rest.is_empty() || rest.starts_with('/'))?;
        let folder = format!("{}{below}", above.concat()).trim_matches('/').to_owned();
        Some(Place { repository: repository(address)?, folder, told_by: ToldBy::Page })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(places: impl IntoIterator<Item = Place>) -> String {
        places.into_iter().map(|place| format!("{} {}", &place.repository["https://".len()..], place.folder)).collect::<Vec<_>>().join(", ")
    }

    #[test]
    fn a_path_tells_its_repository_and_folder() {
        for (path, places) in [
            ("github.com/Team/name/sub/folder", "github.com/Team/name sub/folder"),
            ("gitlab.com/team/group/name", "gitlab.com/team/group name, gitlab.com/team/group/name "),
            ("gopkg.in/yaml.v3", "github.com/go-yaml/yaml "),
            ("gopkg.in/team/name.v1", "github.com/team/name "),
            ("go.uber.org/zap/exp", "github.com/uber-go/zap exp"),
            ("gotest.tools", "github.com/gotestyourself/gotest.tools "),
            ("go.uber.org.example/zap", ""),
        ] {
            assert_eq!(words(known(path)), places);
        }
    }

    #[test]
    fn a_page_counts_only_for_paths_below_its_prefix() {
        let page = "<meta name=go-source content='a b'><meta content=\"go.example/a mod https://registry.example\" name=\"go-import\">
            <meta name=\"go-import\" content=\"go.example/a\n git https://github.com/team/a.git go\"/>";
        let found = ["go.example/a", "go.example/a/b", "go.example/ab"].map(|path| words(imported(page, path)));
        assert_eq!(found, ["github.com/team/a go", "github.com/team/a go/b", ""]);
    }
}
