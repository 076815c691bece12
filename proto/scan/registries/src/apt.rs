//! Finds the archives in apt's source lists, in both of their formats.
//!
//! A gate cannot see into TLS. So `quorate gate setup apt` lets apt ask its archives without, and writes those that had it into a file of
//! apt's settings. Every user can read this file, and everybody but apt asks these archives over TLS as before.

pub mod snapshot;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

pub use quorate_lockfile::deb822::{Paragraph, fields, paragraphs, value};
use url::Url;

use crate::netrc::in_netrc;
use crate::secret::{Secret, parted, stripped};
use crate::text_of;

/// The file of `quorate gate setup` among apt's settings.
pub const GATE: &str = "zz-quorate-gate";

/// The setting in it that names an archive with TLS. apt itself ignores it.
pub const OVER_TLS: &str = "Quorate::Tls::";

/// The beginning of an address that names a file with one mirror in each line.
const MIRRORS: &str = "mirror+file:";

/// Debian's releases. No other system has suites of these names.
const RELEASES: [&str; 7] = ["buster", "bullseye", "bookworm", "trixie", "forky", "duke", "sid"];
/// Debian's other names for them, which vendors use too.
const ROLES: [&str; 5] = ["oldoldstable", "oldstable", "stable", "testing", "unstable"];

/// One archive in apt's lists.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Archive {
    /// Its base address.
    pub uri: String,
    /// The keyring for its signatures, if the list names one.
    pub signed_by: Option<String>,
    /// Whether the component `main` is used, as Debian's own archives have it.
    pub has_main: bool,
    /// The suites that are used.
    pub suites: Vec<String>,
}

/// The folder of apt's settings, which apt itself knows best.
pub fn settings() -> PathBuf {
    let text = apt_config(&["shell", "FOLDER", "Dir::Etc::parts/f"]);
    let folder = text.trim().strip_prefix("FOLDER='").and_then(|rest| rest.strip_suffix('\''));
    folder.map_or_else(|| Path::new("/etc/apt/apt.conf.d").to_owned(), PathBuf::from)
}

/// What `apt-config` prints. It is empty on a machine without apt.
fn apt_config(args: &[&str]) -> String {
    let asked = quorate_programs::command("apt-config").and_then(|mut command| command.args(args).output());
    asked.map_or_default(|output| String::from_utf8_lossy(&output.stdout).into_owned())
}

/// The first archive in apt's lists that is signed with Debian's keys, else the first that names no keys and looks like Debian's.
/// Security archives are skipped, because they have only updates.
pub fn mirror_in(apt_folder: &Path) -> Option<Url> {
    let archives = archives_in(apt_folder);
    let chosen = likeliest(archives.iter().filter(|archive| !is_security(archive)));
    addresses_of(chosen?, &over_tls(apt_folder)).into_iter().next()
}

/// The addresses of all archives in apt's lists, with all mirrors.
pub fn addresses_in(apt_folder: &Path) -> Vec<Url> {
    let over_tls = over_tls(apt_folder);
    archives_in(apt_folder).iter().flat_map(|archive| addresses_of(archive, &over_tls)).collect()
}

/// The archive of security updates in apt's lists, if any.
pub fn security_in(apt_folder: &Path) -> Option<Url> {
    let archives = archives_in(apt_folder);
    let security = likeliest(archives.iter().filter(|archive| is_security(archive)))?;
    addresses_of(security, &over_tls(apt_folder)).into_iter().next()
}

/// apt's source lists, and the files with mirrors that they name.
pub fn lists_in(apt_folder: &Path) -> Vec<PathBuf> {
    let archives = archives_in(apt_folder);
    let mirrors = archives.iter().filter_map(|archive| archive.uri.strip_prefix(MIRRORS)).map(PathBuf::from);
    let mut files: Vec<_> = source_lists(apt_folder).into_iter().chain(mirrors).filter(|file| file.is_file()).collect();
    files.sort();
    files.dedup();
    files
}

fn source_lists(apt_folder: &Path) -> Vec<PathBuf> {
    let more = fs::read_dir(apt_folder.join("sources.list.d")).into_iter().flatten().flatten().map(|entry| entry.path());
    let is_list = |path: &PathBuf| path.extension().is_some_and(|ending| ending == "list" || ending == "sources");
    let mut files: Vec<_> = more.filter(is_list).chain([apt_folder.join("sources.list")]).collect();
    files.sort();
    files
}

fn archives_in(apt_folder: &Path) -> Vec<Archive> {
    let read = |file: PathBuf| {
        let text = text_of(&file);
        if file.extension().is_some_and(|ending| ending == "sources") { archives_in_sources(&text) } else { archives_in_list(&text) }
    };
    source_lists(apt_folder).into_iter().flat_map(read).collect()
}

/// The archives that apt asked over TLS before it was led to a gate.
pub fn over_tls(apt_folder: &Path) -> Vec<Url> {
    let text = text_of(apt_folder.join("apt.conf.d").join(GATE));
    let values = text.lines().filter_map(|line| line.strip_prefix(OVER_TLS));
    values.filter_map(|value| value.split('"').nth(1)?.parse().ok()).collect()
}

/// The certificate authorities that apt's settings name for its archives, by host.
pub(crate) fn authorities() -> BTreeMap<String, PathBuf> {
    let dump = apt_config(&["dump", "Acquire::https"]);
    let archives = settings().parent().map_or_default(addresses_in);
    let hosts = archives.iter().filter(|url| url.scheme() == "https").filter_map(Url::host_str);
    hosts.filter_map(|host| Some((host.to_owned(), authority_in(&dump, host)?))).collect()
}

/// Reads lines such as `Acquire::https::CAInfo "/etc/ssl/own.pem";`. Those with a host count more.
fn authority_in(dump: &str, host: &str) -> Option<PathBuf> {
    let value = |name: String| {
        let found = dump.lines().filter_map(|line| line.split_once(' ')).find(|(key, _)| key.eq_ignore_ascii_case(&name))?;
        Some(found.1.trim_matches(['"', ';'])).filter(|path| !path.is_empty()).map(PathBuf::from)
    };
    value(format!("Acquire::https::{host}::CAInfo")).or_else(|| value("Acquire::https::CAInfo".to_owned()))
}

/// The first of the archives that are most likely Debian's own.
fn likeliest<'a>(archives: impl Iterator<Item = &'a Archive>) -> Option<&'a Archive> {
    let doubt = |archive: &Archive| {
        let uses = |names: &[&str]| archive.suites.iter().any(|suite| names.contains(&suite.trim_end_matches("-security")));
        let is_named = archive.uri.trim_end_matches('/').trim_end_matches("-security").ends_with("/debian");
        match &archive.signed_by {
            Some(key) => key.contains("debian-archive").then_some(0),
            None if is_named && (uses(&RELEASES) || uses(&ROLES)) => Some(1),
            None => uses(&RELEASES).then_some(2),
        }
    };
    let ranked = archives.filter(|archive| archive.has_main).filter_map(|archive| Some((doubt(archive)?, archive)));
    ranked.min_by_key(|(doubt, _)| *doubt).map(|(_, archive)| archive)
}

fn is_security(archive: &Archive) -> bool {
    archive.uri.trim_end_matches('/').trim_end_matches(".list").ends_with("-security")
}

/// The address of an archive, or those of its mirrors.
fn addresses_of(archive: &Archive, over_tls: &[Url]) -> Vec<Url> {
    let mirrors = archive.uri.strip_prefix(MIRRORS).map(text_of);
    let text = mirrors.unwrap_or_else(|| archive.uri.clone());
    let words = text.lines().filter(|line| !line.starts_with('#')).filter_map(|line| line.split_whitespace().next());
    let urls = words.filter_map(|word| word.parse::<Url>().ok()).filter(|url| matches!(url.scheme(), "http" | "https"));
    let whole = |url: Url| {
        let mut secure = url.clone();
        // It fails for no address with http.
        let _ = secure.set_scheme("https");
        parted(if over_tls.contains(&stripped(secure.clone())) { secure } else { url })
    };
    urls.map(whole).collect()
}

/// apt sends a password over plain HTTP only if the entry says `http://`.
pub(crate) fn secrets(folder: &Path) -> Vec<Secret> {
    let more = fs::read_dir(folder.join("auth.conf.d")).into_iter().flatten().flatten().map(|entry| entry.path());
    let mut files: Vec<_> = more.filter(|path| path.extension().is_some_and(|ending| ending == "conf")).collect();
    files.sort();
    files.insert(0, folder.join("auth.conf"));
    files.iter().flat_map(|path| in_netrc(&text_of(path), Some("https"))).collect()
}

/// Reads the archives in a deb822 file (`*.sources`).
pub fn archives_in_sources(text: &str) -> Vec<Archive> {
    let mut archives = Vec::new();
    for paragraph in paragraphs(text) {
        let field = |name: &str| value(&paragraph, name);
        if field("Enabled").is_some_and(|enabled| enabled.eq_ignore_ascii_case("no")) {
            continue;
        }
        let has_main = field("Components").is_some_and(|components| components.split_whitespace().any(|component| component == "main"));
        for uri in field("URIs").unwrap_or_default().split_whitespace() {
            let suites = field("Suites").unwrap_or_default().split_whitespace().map(str::to_owned).collect();
            archives.push(Archive { uri: uri.to_owned(), signed_by: field("Signed-By").map(str::to_owned), has_main, suites });
        }
    }
    archives
}

/// Reads the archives in a one-line file (`*.list`).
pub fn archives_in_list(text: &str) -> Vec<Archive> {
    text.lines().filter_map(archive_in_line).collect()
}

fn archive_in_line(line: &str) -> Option<Archive> {
    let line = line.split('#').next()?.trim();
    let rest = line.strip_prefix("deb-src").or_else(|| line.strip_prefix("deb"))?.trim_start();
    let (options, rest) = match rest.strip_prefix('[') {
        Some(rest) => rest.split_once(']')?,
        None => ("", rest),
    };
    let mut words = rest.split_whitespace();
    let (uri, suite) = (words.next()?, words.next()?);
    let signed_by = options.split_whitespace().find_map(|option| option.strip_prefix("signed-by=")).map(str::to_owned);
    Some(Archive { uri: uri.to_owned(), signed_by, has_main: words.any(|word| word == "main"), suites: vec![suite.to_owned()] })
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use crate::secret::basic;

    #[test]
    fn both_forms_of_source_list_are_read() {
        let sources = "Types: deb\n# a remark\nURIs: http://debian.example/debian\nSuites: bookworm bookworm-updates\nComponents: main\nSigned-By: /k.gpg\n\nURIs: http://off.example\nComponents: main\nEnabled: no\n\nURIs: http://other.example\nComponents: extra\n";
        let archive = |uri: &str, key: Option<&str>, has_main, suites: &str| Archive {
            uri: uri.to_owned(),
            signed_by: key.map(str::to_owned),
            has_main,
            suites: suites.split_whitespace().map(str::to_owned).collect(),
        };
        let debian = |suites| archive("http://debian.example/debian", Some("/k.gpg"), true, suites);
        assert_eq!(archives_in_sources(sources), [debian("bookworm bookworm-updates"), archive("http://other.example", None, false, "")]);
        let list = "# deb http://no.example x main\ndeb [arch=amd64 signed-by=/k.gpg] http://debian.example/debian trixie main contrib\ndeb http://plain.example ./\n";
        assert_eq!(archives_in_list(list), [debian("trixie"), archive("http://plain.example", None, false, "./")]);
    }

    #[test]
    fn a_list_without_keys_is_debians_only_by_its_suite() {
        let found = |list: &str| {
            let dir = tempfile::tempdir().unwrap();
            fs::write(dir.path().join("sources.list"), list).unwrap();
            [mirror_in(dir.path()), security_in(dir.path())].map(|url| url.map_or_default(String::from))
        };
        let others = "deb http://u.example/ubuntu jammy main\ndeb http://u.example/ubuntu jammy-security main\ndeb http://v.example/deb stable main\n";
        assert_eq!(found(others), ["", ""]);
        assert_eq!(found("deb http://m.example/mirror trixie main\n"), ["http://m.example/mirror", ""]);
        let debian = "deb http://d.example/debian stable main\ndeb http://d.example/debian-security bookworm-security main\n";
        let all = format!("{others}deb http://v.example/apt bookworm main\n{debian}");
        assert_eq!(found(&all), ["http://d.example/debian", "http://d.example/debian-security"]);
    }

    #[test]
    fn the_machines_own_mirror_is_the_one_signed_by_debian() {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join("sources.list.d")).unwrap();
        fs::write(dir.path().join("sources.list"), "deb http://vendor.example/x stable main\n").unwrap();
        let sources = "URIs: http://debian.example/debian-security\nComponents: main\nSigned-By: /usr/share/keyrings/debian-archive-keyring.gpg\n\nURIs: http://debian.example/debian\nComponents: main\nSigned-By: /usr/share/keyrings/debian-archive-keyring.gpg\n";
        fs::write(dir.path().join("sources.list.d/debian.sources"), sources).unwrap();
        assert_eq!(mirror_in(dir.path()).unwrap().as_str(), "http://debian.example/debian");
        assert_eq!(security_in(dir.path()).unwrap().as_str(), "http://debian.example/debian-security");
        let mirrors = dir.path().join("debian.list");
        fs::write(&mirrors, "# ours\nhttps://mirror.example/debian\tpriority:1\nhttps://other.example/debian\n").unwrap();
        let listed = sources.replace("http://debian.example/debian\n", &format!("mirror+file:{}\n", mirrors.display()));
        fs::write(dir.path().join("sources.list.d/debian.sources"), listed).unwrap();
        assert_eq!(mirror_in(dir.path()).unwrap().as_str(), "https://mirror.example/debian");
        assert!(lists_in(dir.path()).contains(&mirrors));
    }

    #[test]
    fn archives_behind_a_gate_are_asked_over_tls_as_before() {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join("apt.conf.d")).unwrap();
        fs::write(dir.path().join("sources.list"), "deb http://a.example:444/x ./\ndeb http://a.example/y stable main\n").unwrap();
        fs::write(dir.path().join("apt.conf.d").join(GATE), format!("{OVER_TLS} \"https://a.example:444/x\";\n")).unwrap();
        let addresses: Vec<String> = addresses_in(dir.path()).into_iter().map(Into::into).collect();
        assert_eq!(addresses, ["https://a.example:444/x", "http://a.example/y"]);
    }

    #[test]
    fn an_archive_can_have_its_own_certificate_authority() {
        let dump = "Acquire::https \"\";\nAcquire::https::CaInfo \"/all.pem\";\nAcquire::https::a.example::CAInfo \"/a.pem\";\n";
        assert_eq!(authority_in(dump, "a.example"), Some("/a.pem".into()));
        assert_eq!((authority_in(dump, "b.example"), authority_in("", "b.example")), (Some("/all.pem".into()), None));
    }

    #[test]
    fn apt_keeps_passwords_from_plain_http_unless_the_entry_says_so() {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir(folder.path().join("auth.conf.d")).unwrap();
        fs::write(folder.path().join("auth.conf"), "machine a.example/debian login u password p").unwrap();
        fs::write(folder.path().join("auth.conf.d/b.conf"), "machine http://b.example login v password q").unwrap();
        fs::write(folder.path().join("auth.conf.d/b.conf.dpkg-old"), "machine c.example login v password q").unwrap();
        assert_eq!(secrets(folder.path()), [basic("https://a.example/debian", "u", "p"), basic("http://b.example", "v", "q")]);
    }
}
