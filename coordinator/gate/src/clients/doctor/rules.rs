//! Lines of projects' and users' files by which a package client goes past the gate. Pure.

use quorate_report::text::count;
use roxmltree::{Document, Node};
use url::Url;

use super::Finding;
use crate::clients::setting::Client;

/// A kind of line that can name another registry.
struct Rule {
    client: Client,
    /// The names of files, with `*` for any text.
    files: &'static [&'static str],
    /// Whether a line names a registry. It comes with the head of its section, such as `[[source]]`.
    names: fn(&str, &str) -> bool,
    mend: &'static str,
}

const REMOVE: &str = "remove the line, and the client asks the gate";
const UNLESS_TRUSTED: &str = "remove it, unless you trust this registry without the gate";

/// Maven's files with repositories.
const XML: [&str; 2] = ["pom.xml", "settings.xml"];

const RULES: &[Rule] = &[
    Rule {
        client: Client::Pip,
        files: &["requirements*.txt", "requirements*.in", "constraints*.txt"],
        names: |_, line| ["-i", "--index-url", "--extra-index-url", "-f", "--find-links"].iter().any(|option| has_option(line, option)),
        mend: REMOVE,
    },
    Rule {
        client: Client::Pip,
        files: &["pip.conf"],
        names: |_, line| !line.starts_with("proxy"),
        mend: "run `quorate gate setup pip`. If the line stays, remove it, unless you trust this registry without the gate",
    },
    Rule {
        client: Client::Pip,
        files: &["Pipfile"],
        names: |section, line| section == "[[source]]" && line.starts_with("url"),
        mend: "run `pipenv install --pypi-mirror` with the gate's address",
    },
    Rule {
        client: Client::Uv,
        files: &["uv.toml"],
        names: |section, line| {
            !section.contains("proxy-index") && ["url", "index-url", "extra-index-url"].iter().any(|key| is_key(line, key))
        },
        mend: "run `quorate gate setup uv`. If the line stays, remove it, unless you trust this registry without the gate",
    },
    Rule {
        client: Client::Uv,
        files: &["uv.lock"],
        names: |_, line| line.contains("url = "),
        mend: "`uv sync --frozen` does not ask the gate: run `quorate gate setup uv` with uv 0.13.15 or later, which then does",
    },
    Rule {
        client: Client::Uv,
        files: &["pyproject.toml"],
        names: |section, line| section == "[[tool.uv.index]]" && is_key(line, "url"),
        mend: UNLESS_TRUSTED,
    },
    Rule {
        client: Client::Poetry,
        files: &["pyproject.toml"],
        names: |section, line| section == "[[tool.poetry.source]]" && is_key(line, "url"),
        mend: UNLESS_TRUSTED,
    },
    Rule {
        client: Client::Pdm,
        files: &["pyproject.toml"],
        names: |section, line| section == "[[tool.pdm.source]]" && is_key(line, "url"),
        mend: UNLESS_TRUSTED,
    },
    Rule {
        client: Client::Npm,
        // The second one is for the whole machine.
        files: &[".npmrc", "npmrc"],
        names: |_, line| line.split_once('=').is_some_and(|(key, _)| key.trim().ends_with("registry")),
        mend: "have this line in your own `~/.npmrc` only, and run `quorate gate setup npm`",
    },
    Rule {
        client: Client::Npm,
        files: &["package-lock.json", "npm-shrinkwrap.json"],
        names: |_, line| line.starts_with("\"resolved\": \"http"),
        mend: "run `npm install --package-lock-only --omit-lockfile-registry-resolved`: then the lock names no registry",
    },
    Rule { client: Client::Pnpm, files: &["pnpm-workspace.yaml"], names: |_, _| true, mend: REMOVE },
    Rule {
        client: Client::Yarn,
        files: &["yarn.lock"],
        names: |_, line| line.starts_with("resolved \"http"),
        mend: "Yarn 1 never asks the gate with this lock: put the gate's address in place of the registry's there, on this machine only, or change to Yarn 4",
    },
    Rule { client: Client::Yarn, files: &[".yarnrc"], names: |_, line| line.contains("registry"), mend: REMOVE },
    Rule { client: Client::Yarn, files: &[".yarnrc.yml"], names: |_, line| line.starts_with("npmRegistryServer:"), mend: REMOVE },
    Rule {
        client: Client::Cargo,
        files: &["config.toml", ".cargo/config.toml", ".cargo/config"],
        names: |_, line| is_key(line, "registry") || is_key(line, "index"),
        mend: UNLESS_TRUSTED,
    },
    Rule { client: Client::Go, files: &["env"], names: |_, line| line.starts_with("GOPROXY"), mend: "run `quorate gate setup go`" },
];

/// Whether a client reads a file with this name.
pub(super) fn reads(client: Client, name: &str) -> bool {
    let is_own = |rule: &Rule| rule.client == client && rule.files.iter().any(|pattern| fits(name, pattern));
    RULES.iter().any(is_own) || (client == Client::Maven && XML.contains(&name))
}

/// Finds the lines by which a client goes to other registries than `trusted`: the gate, and what leads to it.
pub(super) fn in_file(client: Client, name: &str, text: &str, trusted: &[Url]) -> Vec<Finding> {
    let rules = RULES.iter().filter(|rule| rule.client == client && rule.files.iter().any(|pattern| fits(name, pattern)));
    let mut all: Vec<Finding> = rules.filter_map(|rule| first(rule, name, text, trusted)).collect();
    if client == Client::Npm && name == ".npmrc" {
        all.extend(never_replaced(text));
    }
    if client == Client::Maven && XML.contains(&name) {
        all.extend(repositories(name, text, trusted));
    }
    all
}

/// The first line that a rule finds, with the number of the others.
fn first(rule: &Rule, name: &str, text: &str, trusted: &[Url]) -> Option<Finding> {
    let (mut section, mut found) = ("", Vec::new());
    for (at, line) in text.lines().enumerate() {
        let line = line.trim();
        if line.starts_with('[') && line.ends_with(']') {
            section = line;
        }
        if !line.starts_with(['#', ';']) && (rule.names)(section, line) {
            found.extend(elsewhere(line, trusted).map(|host| (at + 1, host)));
        }
    }
    let ((line, host), rest) = found.split_first()?;
    let more = if rest.is_empty() { String::new() } else { format!(" ({})", count(rest.len(), "more line")) };
    let problem = format!("{} gets packages from {host}, past the gate{more}", rule.client.name());
    Some(Finding::new(rule.client, &format!("{name}:{line}"), problem, rule.mend.to_owned()))
}

fn never_replaced(text: &str) -> Option<Finding> {
    let is_never =
        |line: &str| line.split_once('=').is_some_and(|(key, value)| key.trim() == "replace-registry-host" && value.trim() == "never");
    let at = text.lines().position(is_never)?;
    let problem = "npm gets the files of a lock from the addresses in it, past the gate".to_owned();
    Some(Finding::new(Client::Npm, &format!(".npmrc:{}", at + 1), problem, REMOVE.to_owned()))
}

/// Maven's repositories, other than those to publish to.
fn repositories(name: &str, text: &str, trusted: &[Url]) -> Vec<Finding> {
    let Ok(document) = Document::parse(text) else { return Vec::new() };
    let is_source = |node: &Node<'_, '_>| {
        ["repository", "pluginRepository"].contains(&node.tag_name().name())
            && !node.ancestors().any(|parent| parent.tag_name().name() == "distributionManagement")
    };
    let found = document.descendants().filter(is_source).filter_map(|repository| {
        let url = repository.children().find(|child| child.tag_name().name() == "url")?;
        let place = format!("{name}:{}", document.text_pos_at(url.range().start).row);
        let problem = format!("Maven gets packages from {}, past the gate", elsewhere(url.text()?, trusted)?);
        Some(Finding::new(Client::Maven, &place, problem, UNLESS_TRUSTED.to_owned()))
    });
    found.collect()
}

/// The host of the first address in a line that is not trusted. Go's word `direct` means the hosts of the sources.
pub(super) fn elsewhere(line: &str, trusted: &[Url]) -> Option<String> {
    let starts = line.match_indices("http").map(|(at, _)| &line[at..]);
    let addresses = starts.filter(|rest| rest.starts_with("http://") || rest.starts_with("https://"));
    let urls = addresses.filter_map(|rest| rest.split(|c: char| c.is_whitespace() || "\"'<>,|".contains(c)).next()?.parse::<Url>().ok());
    let other = urls.into_iter().find(|url| trusted.iter().all(|trusted| trusted.origin() != url.origin()));
    let is_direct = line.starts_with("GOPROXY") && line.contains("direct");
    other.and_then(|url| url.host_str().map(str::to_owned)).or_else(|| is_direct.then(|| "the hosts of sources".to_owned()))
}

fn has_option(line: &str, option: &str) -> bool {
    line.strip_prefix(option).is_some_and(|rest| rest.starts_with([' ', '=']))
}

fn is_key(line: &str, key: &str) -> bool {
    line.split_once('=').is_some_and(|(name, _)| name.trim() == key)
}

fn fits(name: &str, pattern: &str) -> bool {
    match pattern.split_once('*') {
        Some((start, end)) => name.len() >= pattern.len() - 1 && name.starts_with(start) && name.ends_with(end),
        None => name == pattern,
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn places(name: &str, text: &str) -> Vec<String> {
        let trusted = ["http://127.0.0.1:8620/".parse().unwrap()];
        Client::EACH.into_iter().flat_map(|client| in_file(client, name, text, &trusted)).map(|finding| finding.place).collect()
    }

    #[test]
    fn lines_that_name_another_registry_are_found() {
        for (name, text, line) in [
            ("requirements-dev.txt", "# -i https://a.example\nclick==8\n--extra-index-url=https://a.example/simple\n", 3),
            ("Pipfile", "[[source]]\nurl = 'https://a.example'\n", 2),
            ("pyproject.toml", "[project.urls]\nurl = 'https://home.example'\n[[tool.uv.index]]\nurl = 'https://a.example'\n", 4),
            (".npmrc", "registry=http://127.0.0.1:8620/npm/\n@own:registry=https://a.example/\n", 2),
            (".npmrc", "replace-registry-host = never\n", 1),
            ("yarn.lock", "# yarn lockfile v1\na@1:\n  version \"1\"\n  resolved \"https://a.example/a.tgz#00\"\n", 4),
            (".yarnrc.yml", "npmScopes:\n  own:\n    npmRegistryServer: \"https://a.example\"\n", 3),
            ("pnpm-workspace.yaml", "registries:\n  default: https://a.example\n", 2),
            (".cargo/config.toml", "[registries.own]\nindex = 'sparse+https://a.example/'\n", 2),
            ("env", "GOPROXY=http://127.0.0.1:8620/go,direct\n", 1),
            ("pom.xml", "<project><repositories><repository>\n<url>https://a.example</url></repository></repositories></project>", 2),
        ] {
            assert_eq!(places(name, text), [format!("{name}:{line}")], "{text}");
        }
    }

    #[test]
    fn lines_that_lead_to_the_gate_or_nowhere_are_not() {
        for (name, text) in [
            ("requirements.txt", "--index-url http://127.0.0.1:8620/pypi/simple/\nclick==8 # see https://a.example\n"),
            ("yarn.lock", "a@1:\n  resolved \"http://127.0.0.1:8620/npm/a/-/a-1.tgz\"\n"),
            (
                "pom.xml",
                "<project><url>https://a.example</url><distributionManagement><repository><url>https://a.example</url></repository></distributionManagement></project>",
            ),
            ("pom.xml", "<project"),
            ("README.md", "https://a.example"),
        ] {
            assert_eq!(places(name, text), [""; 0], "{text}");
        }
    }
}
