//! Finds the repository from which Maven takes packages on this machine: a mirror in its settings, else the address that is
//! built into Maven. Without `mvn`, the address comes from Quorate's package, or from a distribution of Maven or Gradle on the disk.

mod distributions;

use std::path::{Path, PathBuf};

use roxmltree::{Document, Node};
use url::Url;

use crate::address::{AddressError, parse};
use crate::former::behind_gate;
use crate::npm::expanded;
use crate::{answer, home, text_of};

/// The warning for everybody who turns on Maven's feed.
pub const FOLLOW_WARNING: &str = "Maven Central publishes its index about once a week, so a release can be found more than a week late. \
    It also blocks the IP addresses of heavy consumers, which stops every other build behind the same address. Follow all of maven only \
    through a repository manager of your own, and list the packages that you need sooner";
/// The file in which Maven keeps its default repository, within its library `maven-model-builder`.
const SUPER_POM: &str = "org/apache/maven/model/pom-4.0.0.xml";
/// Since Maven 3.10, that file only names a property. This class of the same library has its default, which this variable replaces.
const INTERPOLATOR: &str = "org/apache/maven/model/interpolation/ModelInterpolator.class";
const CENTRAL_VARIABLE: &str = "MAVEN_REPO_CENTRAL";
/// The name of the default repository.
const CENTRAL: &str = "central";

/// The repository of packages for which a project names no other.
pub async fn default_repository(configured: Option<&str>) -> Result<Url, AddressError> {
    if let Some(text) = configured {
        return parse(text, "the configuration");
    }
    let version = answer("mvn", &["--version"]).await.unwrap_or_default();
    let installation = installation_in(&version);
    let user = home().map(|home| home.join(".m2/settings.xml"));
    let machine = installation.as_ref().map(|folder| folder.join("conf/settings.xml"));
    if let Some(text) = user.into_iter().chain(machine).find_map(|path| mirror_in(&text_of(path))) {
        return behind_gate(parse(&text, "Maven's settings")?, "maven");
    }
    match installation.as_deref().and_then(built_in) {
        Some(text) => parse(&text, "Maven"),
        None => {
            crate::packaged::address("maven", "mvn").or_else(|unknown| parse(&distributions::address().ok_or(unknown)?, "Maven or Gradle"))
        }
    }
}

/// Reads Maven's folder from the output of `mvn --version`.
fn installation_in(version: &str) -> Option<PathBuf> {
    version.lines().find_map(|line| line.strip_prefix("Maven home: ")).map(|path| path.trim().into())
}

/// The first mirror of the default repository, with the user name and password of its server.
fn mirror_in(settings: &str) -> Option<String> {
    let document = Document::parse(settings).ok()?;
    let mirror = elements(&document, "mirror").find(|mirror| text(*mirror, "mirrorOf").is_some_and(|of| is_of_central(&of)))?;
    let (id, address) = (text(mirror, "id"), text(mirror, "url")?);
    let server = elements(&document, "server").find(|server| id.is_some() && text(*server, "id") == id);
    let secret = server.and_then(|server| Some((text(server, "username")?, text(server, "password")?)));
    let Some(((user, password), mut url)) = secret.zip(address.parse::<Url>().ok()) else { return Some(address) };
    // Both calls fail only for addresses without a host.
    let _ = url.set_username(&user);
    let _ = url.set_password(Some(&password));
    Some(url.into())
}

/// Whether a list such as `external:*,!internal` has the default repository.
fn is_of_central(list: &str) -> bool {
    let names: Vec<_> = list.split(',').map(str::trim).collect();
    !names.contains(&"!central") && names.iter().any(|name| ["*", "external:*", CENTRAL].contains(name))
}

fn elements<'a>(document: &'a Document<'a>, name: &'static str) -> impl Iterator<Item = Node<'a, 'a>> {
    document.descendants().filter(move |node| node.tag_name().name() == name)
}

/// The text of a child, with the values of variables such as `${env.NAME}`.
fn text(node: Node<'_, '_>, name: &str) -> Option<String> {
    let child = node.children().find(|child| child.tag_name().name() == name)?;
    Some(expanded(&child.text()?.trim().replace("${env.", "${")))
}

fn built_in(installation: &Path) -> Option<String> {
    let read = |name| distributions::library_file(installation, "maven-model-builder", name);
    let pom = String::from_utf8(read(SUPER_POM)?).ok()?;
    let document = Document::parse(&pom).ok()?;
    let central = elements(&document, "repository").find(|repository| text(*repository, "id").as_deref() == Some(CENTRAL))?;
    let of_variable = || std::env::var(CENTRAL_VARIABLE).ok().filter(|address| !address.is_empty());
    let stated = text(central, "url").filter(|address| !address.is_empty());
    stated.or_else(of_variable).or_else(|| distributions::central_in_class(&read(INTERPOLATOR)?))
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use std::fs::File;
    use std::io::Write as _;

    use super::*;

    #[test]
    fn a_mirror_of_the_default_repository_is_used_with_its_password() {
        let settings = |of: &str| {
            format!(
                "<settings xmlns='http://maven.example/'><servers><server><id>m</id><username>me</username><password>p@ss</password></server></servers>
                <mirrors><mirror><id>o</id><mirrorOf>other</mirrorOf><url>https://o.example</url></mirror>
                <mirror><id>m</id><mirrorOf>{of}</mirrorOf><url>https://m.example/maven</url></mirror></mirrors></settings>"
            )
        };
        for of in ["central", "*", "external:*, !own"] {
            assert_eq!(mirror_in(&settings(of)).as_deref(), Some("https://me:p%40ss@m.example/maven"), "{of}");
        }
        assert_eq!((mirror_in(&settings("*,!central")), mirror_in("<settings/>"), mirror_in("")), (None, None, None));
    }

    #[test]
    fn the_built_in_repository_stands_in_mavens_library() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::create_dir(folder.path().join("lib")).unwrap();
        let mut jar = zip::ZipWriter::new(File::create(folder.path().join("lib/maven-model-builder-3.x.jar")).unwrap());
        jar.start_file(SUPER_POM, zip::write::SimpleFileOptions::default()).unwrap();
        let repository = "<repository><id>central</id><url>https://registry.example/maven2</url></repository>";
        write!(jar, "<project><repositories>{repository}</repositories></project>").unwrap();
        jar.finish().unwrap();
        let installation = installation_in(&format!("Apache Maven 3.8.7\nMaven home: {}\n", folder.path().display())).unwrap();
        assert_eq!(built_in(&installation).as_deref(), Some("https://registry.example/maven2"));
    }
}
