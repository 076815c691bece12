//! pip's requirements files: lines, comments and options, as pip's `req_file.py` reads them.

use std::collections::BTreeSet;

use super::normal;
use super::requirement::{self, Markers, VARIABLE};
use crate::met::{Met, Parts};
use crate::{Entry, Include, without_secrets};

/// What Python takes for the end of a line, besides `\n`. An editor shows most of them as a space.
const LINE_ENDS: [char; 8] = ['\x0b', '\x0c', '\x1c', '\x1d', '\x1e', '\u{85}', '\u{2028}', '\u{2029}'];

/// Longest options of one requirement, in bytes: about 5,000 hashes.
const OPTIONS_BYTES_MAX: usize = 512 << 10;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Meaning {
    Include,
    Constrain,
    Editable,
    Index,
    Hash,
    NoBinary,
    /// Has a value, and adds no package.
    Setting,
    /// Has no value, and adds no package.
    Flag,
}

const OPTIONS: [(&str, Meaning); 27] = [
    ("-r", Meaning::Include),
    ("--requirement", Meaning::Include),
    ("-c", Meaning::Constrain),
    ("--constraint", Meaning::Constrain),
    ("-e", Meaning::Editable),
    ("--editable", Meaning::Editable),
    ("-i", Meaning::Index),
    ("--index-url", Meaning::Index),
    ("--pypi-url", Meaning::Index),
    ("--extra-index-url", Meaning::Index),
    ("-f", Meaning::Index),
    ("--find-links", Meaning::Index),
    ("--hash", Meaning::Hash),
    ("--no-binary", Meaning::NoBinary),
    ("--only-binary", Meaning::Setting),
    ("--trusted-host", Meaning::Setting),
    ("--use-feature", Meaning::Setting),
    ("--uploaded-prior-to", Meaning::Setting),
    ("--all-releases", Meaning::Setting),
    ("--only-final", Meaning::Setting),
    ("--config-settings", Meaning::Setting),
    ("--global-option", Meaning::Setting),
    ("--install-option", Meaning::Setting),
    ("--no-index", Meaning::Flag),
    ("--prefer-binary", Meaning::Flag),
    ("--require-hashes", Meaning::Flag),
    ("--pre", Meaning::Flag),
];

/// Reads every line. One that pip would not take, or that only pip's environment explains, is a fault.
pub(crate) fn parse(text: &str) -> Parts {
    let (mut parts, from_source) = read(text);
    from_source.mark(parts.entries.iter_mut());
    parts
}

/// The packages that `--no-binary` makes pip build from their source distributions. The option counts for all files of an installation.
pub(crate) struct FromSource(BTreeSet<String>);

impl FromSource {
    pub(crate) fn of(text: &str) -> Self {
        read(text).1
    }

    pub(crate) fn mark<'e>(&self, entries: impl Iterator<Item = &'e mut Entry>) {
        for entry in entries.filter(|_| !self.0.is_empty()) {
            let is_named = entry.name.as_deref().is_some_and(|name| self.0.contains(&normal(name)));
            entry.installation.is_from_source |= is_named || self.0.contains(":all:");
        }
    }
}

fn read(text: &str) -> (Parts, FromSource) {
    let (mut from_source, mut markers) = (BTreeSet::new(), Markers::default());
    let lines = logical_lines(text).flat_map(|(number, line)| {
        read_line(number, &line, &mut from_source, &mut markers).unwrap_or_else(|reason| vec![Met::not_read(number, &reason)])
    });
    let parts = encoding(text).into_iter().chain(lines).collect();
    (parts, FromSource(from_source))
}

/// pip decodes a file as a comment in its first two lines says. In some encodings, what looks like a comment here is a requirement.
fn encoding(text: &str) -> Option<Met> {
    let mut comments = (1..).zip(text.lines()).take(2).filter(|(_, line)| line.starts_with('#'));
    let (number, name) =
        comments.find_map(|(number, line)| Some((number, line.split_once("coding:").or(line.split_once("coding="))?.1)))?;
    let name = name.split_whitespace().next()?.to_ascii_lowercase().replace(['-', '_'], "");
    let is_like_ascii = ["utf8", "ascii", "usascii", "latin", "iso8859", "cp125", "windows125"].iter().any(|known| name.starts_with(known));
    (!is_like_ascii).then(|| Met::not_read(number, "it makes pip read the file in an unusual encoding: use UTF-8"))
}

/// Joins lines that end with `\`, and drops comments. Each line has the number of its first part.
fn logical_lines(text: &str) -> impl Iterator<Item = (usize, String)> {
    let mut lines = (1..).zip(text.lines()).flat_map(|(number, line)| line.split(LINE_ENDS).map(move |part| (number, part)));
    std::iter::from_fn(move || {
        let (number, mut next) = lines.find(|(_, line)| !without_comment(line).is_empty())?;
        let mut line = String::new();
        while let Some(part) = without_comment(next).strip_suffix('\\') {
            line.push_str(part);
            next = lines.next().map_or("", |(_, next)| next);
        }
        Some((number, line + without_comment(next)))
    })
}

fn without_comment(line: &str) -> &str {
    line[..word_with('#', line)].trim_end()
}

/// The place of the first word that begins with `first`, or the end of the line.
fn word_with(first: char, line: &str) -> usize {
    let begins_word = |at: &usize| line[..*at].chars().next_back().is_none_or(char::is_whitespace);
    line.match_indices(first).map(|(at, _)| at).find(begins_word).unwrap_or(line.len())
}

fn read_line(number: usize, line: &str, from_source: &mut BTreeSet<String>, markers: &mut Markers) -> Result<Vec<Met>, String> {
    let (what, options) = line.split_at(word_with('-', line));
    let options = options_in(options)?;
    let hashes = || options.iter().filter(|(meaning, _)| *meaning == Meaning::Hash).map(|(_, hash)| hash);
    let mut package = |what: &str| Met::at(number, requirement::parse(what, markers).and_then(|entry| entry.with_hashes(hashes())));
    let mut all = vec![if what.trim().is_empty() { Met::Nothing } else { package(what) }];
    for (meaning, value) in &options {
        if matches!(meaning, Meaning::Include | Meaning::Constrain) && value.contains("://") {
            all.push(Met::not_read(number, &format!("it includes {value}, which is not fetched")));
        }
        all.push(match meaning {
            Meaning::Include | Meaning::Constrain if value.contains("${") => Met::not_read(number, VARIABLE),
            Meaning::Include | Meaning::Constrain => {
                Met::Include(Include { path: without_secrets(value), only_constrains: *meaning == Meaning::Constrain })
            }
            // Without any sign of an address, it is a folder.
            Meaning::Editable if !value.contains(['/', '@', '=', '.']) => package(&format!("./{value}")),
            Meaning::Editable => package(value),
            Meaning::Index => Met::Index(without_secrets(value)),
            Meaning::NoBinary => {
                from_source.extend(value.split(',').map(normal));
                Met::Nothing
            }
            Meaning::Hash | Meaning::Setting | Meaning::Flag => Met::Nothing,
        });
    }
    Ok(all)
}

/// Splits options as Python's `optparse` does: `-r file`, `-rfile`, `--requirement=file`, and abbreviations such as `--requirem file`.
fn options_in(text: &str) -> Result<Vec<(Meaning, String)>, String> {
    if text.len() > OPTIONS_BYTES_MAX {
        return Err(format!("its options are too long; at most {OPTIONS_BYTES_MAX} bytes are read"));
    }
    let mut words = shlex::split(text).ok_or("one of its quotes is not closed")?.into_iter().peekable();
    let mut options = Vec::new();
    while let Some(word) = words.next() {
        let (name, attached) = match word.split_at_checked(2) {
            Some(("--", _)) => word.split_once('=').map_or((word.as_str(), None), |(name, value)| (name, Some(value))),
            Some((name, value)) if name.starts_with('-') => (name, Some(value).filter(|value| !value.is_empty())),
            _ => return Err("it has a word that belongs to no option".to_owned()),
        };
        let mut begun = OPTIONS.iter().filter(|(known, _)| known.starts_with(name));
        let meaning = OPTIONS.iter().find(|(known, _)| *known == name).or_else(|| begun.next().filter(|_| begun.next().is_none()));
        let (_, meaning) = meaning.ok_or_else(|| format!("{name:.30} is not an option of pip"))?;
        let value = if *meaning == Meaning::Flag { Some(String::new()) } else { attached.map(str::to_owned).or_else(|| words.next()) };
        let mut value = value.ok_or_else(|| format!("{name} lacks its value"))?;
        // A marker, or the address after a name.
        while let Some(more) = words.next_if(|word| *meaning == Meaning::Editable && !word.starts_with('-')) {
            value.extend([" ", &more]);
        }
        options.push((*meaning, value));
    }
    Ok(options)
}
