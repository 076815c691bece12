//! One line of a pasted list: a package with its versions, or a digest. Pure.

use std::borrow::Cow;
use std::sync::Arc;

use quorate_lockfile::release::Releases;
use quorate_proto::PackageType;
use quorate_proto::action::PURL_TYPE;
use quorate_proto::version::{Versions, without_v};

use super::{List, Named, action};

/// Longest line, in bytes.
const LINE_BYTES_MAX: usize = 64 << 10;

/// Types of package URLs, each with what else people call its registry.
const REGISTRIES: [(&str, &[&str]); 14] = [
    ("npm", &["npmjs", "node", "nodejs", "javascript", "yarn", "pnpm"]),
    ("pypi", &["pip", "python"]),
    ("cargo", &["crates.io", "crates", "crate", "rust"]),
    ("deb", &["debian", "ubuntu", "apt", "dpkg"]),
    ("golang", &["go"]),
    ("maven", &["java", "gradle"]),
    ("apk", &["alpine", "wolfi", "chainguard"]),
    ("rpm", &["red hat", "redhat", "rhel", "fedora", "almalinux", "rocky linux", "suse", "opensuse", "mageia", "openeuler"]),
    ("gem", &["rubygems", "ruby"]),
    ("nuget", &[]),
    ("composer", &["packagist"]),
    ("pub", &[]),
    ("hex", &[]),
    (PURL_TYPE, &["github actions", "github-actions", "github_actions", "githubactions", "actions"]),
];

/// Words between a name and its versions, or between versions.
const FILLERS: [&str; 6] = ["version", "versions", "and", "or", "&", "v"];

/// The type of the package URLs of a registry.
pub fn registry(name: &str) -> Result<Cow<'static, str>, &'static str> {
    let is_named = |known: &&str| known.eq_ignore_ascii_case(name.trim());
    let found = REGISTRIES.iter().find(|(kind, others)| is_named(kind) || others.iter().any(is_named));
    found.map(|(kind, _)| Cow::Borrowed(*kind)).ok_or("expected npm, pypi, cargo, deb, golang, maven or github")
}

/// Adds what a line names. An error says why it was not understood.
pub(super) fn read(list: &mut List, line: &str, origin: &Arc<str>) -> Result<(), String> {
    if line.len() > LINE_BYTES_MAX {
        return Err(format!("it is too long; at most {LINE_BYTES_MAX} bytes are read"));
    }
    let line = bare(line);
    if let Some(digest) = line.split_whitespace().next().and_then(digest) {
        list.digests.push((digest, Arc::clone(origin)));
    } else if line.contains(char::is_alphanumeric) {
        let several = || {
            let words = line.split([',', ';', ' ', '\t']).filter(|word| !word.is_empty());
            words.map(|word| meanings(word, origin)).collect::<Option<Vec<_>>>().map(|all| all.concat())
        };
        let are_pinned = |all: &Vec<Named>| all.iter().all(|named| named.versions != Some(Versions::Any));
        let is_enumeration = line.split(',').all(|name| !name.trim().contains(char::is_whitespace) && name.contains(char::is_alphabetic));
        // A remark such as `(2m downloads)` has no version.
        let remark = line.strip_suffix(')').and_then(|line| line.rsplit_once(" (")).filter(|(_, remark)| !remark.contains('.'));
        let one = meanings(&line, origin).or_else(|| meanings(remark?.0, origin).filter(are_pinned));
        let all = one.or_else(|| several().filter(|all| is_enumeration || are_pinned(all)));
        let all = all.ok_or("it is not a package with its versions, such as `left-pad@1.3.0`: correct it, or begin it with `#`")?;
        list.named.extend(all.into_iter().flat_map(Named::each));
    }
    Ok(())
}

/// A line without comment, bullet, number, quotes and marks of Markdown.
pub(super) fn bare(line: &str) -> String {
    let marked = line.split_once('[').and_then(|(before, rest)| Some((before, rest.split_once("](")?)));
    let unlinked = marked.and_then(|(before, (text, rest))| Some([before, text, rest.split_once(')')?.1].concat()));
    let line = unlinked.as_deref().unwrap_or(line);
    let is_comment = |at: &usize| line[..*at].chars().next_back().is_none_or(char::is_whitespace);
    let end = line.match_indices('#').chain(line.match_indices("//")).map(|(at, _)| at).filter(is_comment).min();
    let line =
        line[..end.unwrap_or(line.len())].replace("**", "").replace(['`', '"', '\'', '“', '”', '\u{200b}'], "").replace('\u{a0}', " ");
    let is_bullet = |word: &str| {
        ["-", "*", "+", "•", "·", "–"].contains(&word) || word.strip_suffix(['.', ')']).is_some_and(|it| it.parse::<u32>().is_ok())
    };
    let line = line.trim().split_once(char::is_whitespace).filter(|(word, _)| is_bullet(word)).map_or(line.as_str(), |(_, rest)| rest);
    line.trim_matches([' ', '\t', ',', ';', '|']).to_owned()
}

/// A digest in hex, with or without the name of its algorithm.
pub(super) fn digest(text: &str) -> Option<String> {
    let hex = text.rsplit([':', '=']).next().filter(|hex| hex.bytes().all(|byte| byte.is_ascii_hexdigit()))?;
    let (_, algorithm) = [(40, "sha1"), (64, "sha256"), (128, "sha512")].into_iter().find(|(length, _)| *length == hex.len())?;
    let named = text[..text.len() - hex.len()].to_ascii_lowercase().replace(['-', ':', '='], "");
    (named.is_empty() || named == algorithm).then(|| format!("{algorithm}:{}", hex.to_ascii_lowercase()))
}

/// The packages and actions that a text can mean. `None` if there are none.
pub(super) fn meanings(text: &str, origin: &Arc<str>) -> Option<Vec<Named>> {
    Some(action::meanings(text, package(text, origin), origin)).filter(|all| !all.is_empty())
}

/// A package in any spelling. Without versions, all are meant.
fn package(text: &str, origin: &Arc<str>) -> Option<Named> {
    if text.starts_with("pkg:") || text.contains("://") {
        let releases: Releases = text.parse().ok()?;
        return Some(Named::of(&releases, Arc::clone(origin)));
    }
    // `npm 1.0.0` is a release of npm itself.
    let (first, rest) = text.split_once([':', ',', ';', '\t', '|', ' ', '/']).unwrap_or_default();
    // In `actions/checkout`, the first word is an owner.
    let of_registry = registry(first).ok().filter(|registry| registry != PURL_TYPE && versions(rest).is_none());
    let text = if of_registry.is_some() { rest.trim_start_matches([' ', ',', ';', '\t', '|']) } else { text };
    if let Some((name, version)) = of_rpm(text) {
        let (registry, versions) = (Some(Cow::Borrowed("rpm")), Some(Versions::One(version.to_owned())));
        return Some(Named { registry, name: name.into(), versions, is_of_file: false, origin: Arc::clone(origin) });
    }
    let file = of_file(text);
    let (is_of_file, (name, versions)) = (file.is_some(), file.or_else(|| name_and_versions(text))?);
    let registry = of_registry.or_else(|| name.starts_with('@').then_some(Cow::Borrowed("npm")));
    Some(Named { registry, name: name.into(), versions: Some(versions), is_of_file, origin: Arc::clone(origin) })
}

/// `NAME-[EPOCH:]VERSION-RELEASE.ARCH[.rpm]`, as `rpm -qa` and dnf print it.
fn of_rpm(text: &str) -> Option<(&str, &str)> {
    let stem = without_rpm_architecture(text.strip_suffix(".rpm").unwrap_or(text))?;
    let (at, _) = stem.rmatch_indices('-').nth(1)?;
    Some((&stem[..at], &stem[at + 1..])).filter(|(name, version)| is_name(name) && !version.contains([' ', '\t', ',', ';']))
}

fn without_rpm_architecture(text: &str) -> Option<&str> {
    let (stem, architecture) = text.rsplit_once('.')?;
    ["x86_64", "aarch64", "noarch", "i686", "ppc64le", "s390x"].contains(&architecture).then_some(stem)
}

/// `left-pad-1.3.0`, with or without the ending of a published file.
fn of_file(text: &str) -> Option<(String, Versions)> {
    let suffix = PackageType::of_file(text).map_or("", |(_, suffix)| suffix);
    let stem = Some(&text[..text.len() - suffix.len()]).filter(|stem| is_name(stem))?;
    let is_version = |text: &str| text.split_once('.').is_some_and(|(major, rest)| major.parse::<u64>().is_ok() && begins_number(rest));
    let (name, version) = stem.match_indices('-').map(|(at, _)| (&stem[..at], &stem[at + 1..])).find(|(_, rest)| is_version(rest))?;
    let version = version.split('-').next().filter(|_| suffix == ".whl").unwrap_or(version);
    Some((name.to_owned(), Versions::One(version.to_owned())))
}

fn name_and_versions(text: &str) -> Option<(String, Versions)> {
    // A colon before a letter ends Maven's group, or begins dpkg's architecture.
    let ends = |(at, c): &(usize, char)| match c {
        ':' => !text[at + 1..].starts_with(char::is_alphabetic) || versions(&text[*at..]).is_some(),
        _ => c.is_whitespace() || "@=<>!~^(,;|[".contains(*c),
    };
    let (name, rest) = text.split_at(text.char_indices().skip(1).find(ends).map_or(text.len(), |(at, _)| at));
    let name = [":amd64", ":arm64", ":i386", ":all"].into_iter().find_map(|architecture| name.strip_suffix(architecture)).unwrap_or(name);
    let name = without_rpm_architecture(name).unwrap_or(name);
    let name = Some(name.replace(':', "/")).filter(|name| is_name(name) && (!name.contains('/') || name.contains(['@', '.'])))?;
    Some((name, if rest.trim().is_empty() { Versions::Any } else { versions(rest)? }))
}

fn is_name(text: &str) -> bool {
    let is_plain = text.strip_prefix('@').unwrap_or(text).chars().all(|c| c.is_ascii_alphanumeric() || "-_./+".contains(c));
    is_plain && text.len() <= 214 && text.contains(char::is_alphabetic)
}

fn begins_number(text: &str) -> bool {
    without_v(text).starts_with(|c: char| c.is_ascii_digit())
}

/// Versions as people list them: `1.0.1, 1.0.2`, `(v1.0.1 and v1.0.2)`, `@1.0.1, @1.0.2`, `1.0.1 to 1.0.5`, `all versions`, or a range.
pub(super) fn versions(text: &str) -> Option<Versions> {
    let text = text.trim_start_matches([' ', '\t', '@', ':', '-', '–', '—', ',', ';', '|']).trim().trim_end_matches('.');
    let text = text.replace(['@', '"', '\'', '`'], "").replace('≤', "<=").replace('≥', ">=").replace('–', "-");
    let text = ["<br>", "<br/>", "<br />"].iter().fold(text, |text, line_break| text.replace(line_break, ","));
    // Brackets around one or many versions are those of a list. Around two they may also be an interval, which includes both.
    let inner = text.strip_prefix('(').and_then(|rest| rest.strip_suffix(')'));
    let inner = inner.filter(|inner| !inner.starts_with(',') && !inner.ends_with(','));
    let inner = inner.or(text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).filter(|inner| inner.matches(',').count() != 1));
    let text = inner.filter(|inner| !inner.contains([']', ')'])).unwrap_or(&text);
    // A spreadsheet writes dates with slashes too, but without dots.
    let text = if text.contains('.') { text.replace('/', ",") } else { text.to_owned() };
    let text = text.replace("||", "\u{1}").replace([';', '|', '\t', '\n'], ",").replace('\u{1}', "||");
    let parts: Vec<_> = text.split(',').map(part).filter(|part| !part.is_empty()).collect();
    // Several whole ranges are alternatives.
    let are_ranges = parts.iter().any(|part| part.contains(" - ") || (part.contains('>') && part.contains('<')));
    let text = parts.join(if are_ranges { "||" } else { "," });
    if ["all", "any", ">=0", ">= 0", "(,)"].iter().any(|every| text.eq_ignore_ascii_case(every)) {
        return Some(Versions::Any);
    }
    // A word such as `removed` would be a valid version of some package.
    let mut words = text.split([',', ' ', '|', '=', '<', '>', '!', '^', '[', ']', '(', ')']).map(|word| word.trim_start_matches('~'));
    words
        .all(|word| ["", "-", "*"].contains(&word) || (begins_number(word) && word.is_ascii() && !is_date(word)))
        .then(|| text.parse().ok())?
}

/// What stands between two commas, without filling words, and with ranges as npm writes them.
fn part(text: &str) -> String {
    let is_release = |text: &str| without_v(text).split('.').all(|number| number.parse::<u64>().is_ok()) && text.contains('.');
    // `1.2-3.1` is a Debian version.
    let are_ends = |first: &str, last: &str| {
        let (dots, majors) = ([first, last].map(|end| end.matches('.').count()), [first, last].map(|end| without_v(end).split('.').next()));
        is_release(first) && is_release(last) && dots[0] == dots[1] && (dots[0] > 1 || majors[0] == majors[1])
    };
    let words = text.split_whitespace().filter(|word| !FILLERS.contains(&word.trim_end_matches(':').to_lowercase().as_str()));
    let words = words.map(|word| match (word.split_once('-'), word.strip_suffix('+')) {
        _ if ["to", "through"].contains(&word) => "-".to_owned(),
        (Some((first, last)), _) if are_ends(first, last) => format!("{first} - {last}"),
        (_, Some(first)) => format!(">={first}"),
        _ => word.to_owned(),
    });
    words.collect::<Vec<_>>().join(" ")
}

/// `2026-01-31`, and what a spreadsheet makes of a version: `04.03.2004`, `4/3/2004`, `4-Mar`.
fn is_date(word: &str) -> bool {
    let lengths = |separator| word.split(separator).map(str::len).collect::<Vec<_>>();
    let has_month =
        word.split_once('-').is_some_and(|(day, month)| day.len() <= 2 && month.len() == 3 && month.starts_with(char::is_uppercase));
    lengths('.') == [2, 2, 4] || (!word.contains('.') && (has_month || matches!(lengths('-')[..], [4, 2, _, ..])))
}
