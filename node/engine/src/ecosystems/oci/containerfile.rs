//! Reads the little of a Containerfile that the node needs: its bases and arguments. buildah reads the rest. Pure.

use std::collections::{BTreeMap, BTreeSet};

/// A Containerfile, prepared for a build.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Containerfile {
    /// Its text, with the node's arguments declared in each stage.
    pub(super) text: String,
    /// The images that it takes files from.
    pub(super) bases: BTreeSet<String>,
    /// The arguments that a publisher may have set, and that the node does not.
    pub(super) open: BTreeSet<String>,
    /// What each of these decides.
    pub(super) steered: BTreeSet<(String, Steered)>,
    /// Whether a stage before the last is used by no other, so that a publisher may have built it with `--target`.
    pub(super) has_other_target: bool,
}

/// What an argument can decide about an image.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Steered {
    /// Which files it has.
    Files,
    /// The member of the configuration with this name.
    Setting(&'static str),
    /// Its base.
    Everything,
}

/// The arguments that every builder sets by itself.
const PREDEFINED: [&str; 8] =
    ["BUILDARCH", "BUILDOS", "BUILDPLATFORM", "BUILDVARIANT", "TARGETARCH", "TARGETOS", "TARGETPLATFORM", "TARGETVARIANT"];

/// `declared` become variables of every step, and are not stored in the image. `given` are the values of a definition.
pub(super) fn read(text: &str, declared: &[&str], given: &BTreeMap<String, String>) -> Containerfile {
    let (mut file, mut stages, mut values) = (Containerfile::default(), vec!["scratch".to_owned()], given.clone());
    let (mut unused, mut last) = (BTreeSet::new(), None);
    let mut lines = text.trim_start_matches('\u{feff}').lines();
    while let Some(instruction) = next(&mut lines, &mut file.text) {
        let words: Vec<_> = instruction.split_whitespace().collect();
        let mut named: Vec<&str> =
            words.iter().filter_map(|word| word.strip_prefix("--")).flat_map(|flag| flag.split([',']).filter_map(from)).collect();
        let plain: Vec<_> = words.iter().skip(1).copied().filter(|word| !word.starts_with("--")).collect();
        let (keyword, mut stage) = (words.first().map(|word| word.to_ascii_uppercase()), None);
        match keyword.as_deref() {
            Some("FROM") => {
                named.extend(plain.first());
                stage = plain.get(2).map(|name| name.to_lowercase());
                unused.extend(std::mem::replace(&mut last, stage.clone()));
                file.text.extend(declared.iter().flat_map(|name| ["ARG ", name, "\n"]));
            }
            Some("ARG") => {
                for (name, value) in plain.iter().map(|word| word.split_once('=').unwrap_or((word, ""))) {
                    let is_known = given.contains_key(name) || declared.contains(&name) || PREDEFINED.contains(&name);
                    file.open.extend((!is_known).then(|| name.to_owned()));
                    let value = expanded(value.trim_matches(['"', '\'']), &values);
                    values.entry(name.to_owned()).or_insert(value);
                }
            }
            _ => {}
        }
        if let Some(steered) = keyword.and_then(|keyword| steered_by(&keyword, &words)) {
            let used = file.open.iter().filter(|name| ["$", "${"].iter().any(|sign| instruction.contains(&format!("{sign}{name}"))));
            file.steered.extend(used.map(|name| (name.clone(), steered)));
        }
        let images: Vec<_> = named.iter().map(|name| expanded(name, &values)).collect();
        unused.retain(|stage| images.iter().all(|name| name.to_lowercase() != *stage));
        file.bases.extend(images.into_iter().filter(|name| !stages.contains(&name.to_lowercase()) && name.parse::<u16>().is_err()));
        stages.extend(stage);
    }
    Containerfile { has_other_target: !unused.is_empty(), ..file }
}

/// What an argument decides that this instruction uses. A step without a condition changes files, but seldom adds any.
fn steered_by(keyword: &str, words: &[&str]) -> Option<Steered> {
    let is_condition = |word: &&str| ["if", "case", "for", "test", "[", "[["].contains(word) || word.contains(":+");
    match keyword {
        // An argument that is made of another one may be used anywhere.
        "FROM" | "ARG" => Some(Steered::Everything),
        "ADD" | "COPY" | "WORKDIR" => Some(Steered::Files),
        "RUN" => words.iter().any(is_condition).then_some(Steered::Files),
        "ENV" => Some(Steered::Setting("Env")),
        "USER" => Some(Steered::Setting("User")),
        _ => None,
    }
}

/// The values that the history of an image states for arguments. The last one counts.
pub(super) fn stated<'h>(steps: impl Iterator<Item = &'h str>) -> BTreeMap<String, String> {
    let of_step = |step: &'h str| {
        let words: Vec<_> = step.trim_start_matches("RUN ").split(' ').collect();
        // `|2 A=1 B=2 /bin/sh -c …`, or `ARG A=1`.
        let count = if words[0] == "ARG" { words.len() - 1 } else { words[0].strip_prefix('|')?.parse().ok()? };
        let is_whole = words.get(count.checked_add(1)?).is_none_or(|next| next.starts_with('/'));
        words.get(1..=count).filter(|_| is_whole)?.iter().map(|word| word.split_once('=')).collect::<Option<Vec<_>>>()
    };
    steps.filter_map(of_step).flatten().map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

fn from(flag: &str) -> Option<&str> {
    flag.trim_start_matches("mount=").strip_prefix("from=")
}

/// Reads one instruction without its comments and here-documents, and copies all its lines.
fn next<'t>(lines: &mut impl Iterator<Item = &'t str>, copy: &mut String) -> Option<String> {
    let mut instruction = None::<String>;
    for line in lines.by_ref() {
        copy.extend([line, "\n"]);
        if !line.trim().is_empty() && !line.trim_start().starts_with('#') {
            let continued = line.trim_end().strip_suffix('\\');
            instruction.get_or_insert_default().push_str(continued.unwrap_or(line));
            if continued.is_none() {
                break;
            }
        }
    }
    let ends = instruction.iter().flat_map(|text| text.split_whitespace()).filter_map(|word| word.strip_prefix("<<"));
    for end in ends.map(|end| end.trim_matches(['-', '"', '\''])).filter(|end| end.starts_with(char::is_alphabetic)) {
        lines.by_ref().inspect(|line| copy.extend([line, "\n"])).find(|line| line.trim() == end);
    }
    instruction
}

fn expanded(text: &str, values: &BTreeMap<String, String>) -> String {
    // In this order a name comes after the longer ones that begin with it.
    values.iter().rev().fold(text.to_owned(), |text, (name, value)| {
        let replaced = text.replace(&format!("${{{name}}}"), value).replace(&format!("${name}"), value);
        if replaced.len() > 1024 { text } else { replaced }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bases_are_the_images_that_are_no_stages() {
        let text = "ARG BASE=\"a@sha256:1\"\r\n# FROM comment\nfrom --platform=x ${BASE} \\\n  as Build\nRUN <<EOF\nfrom os import path\nEOF\n\
                    FROM build\nCOPY --from=0 a b\nRUN --mount=type=bind,from=c true\nFROM scratch\nARG OWN V=1\nCOPY --from=b:1 a b\n";
        let file = read(text, &["OWN"], &[("V".to_owned(), "2".to_owned())].into());
        assert_eq!(
            (Vec::from_iter(&file.bases), Vec::from_iter(&file.open)),
            (vec![&"a@sha256:1".into(), &"b:1".into(), &"c".into()], vec![&"BASE".into()])
        );
        assert_eq!(file.text.matches("\nARG OWN\n").count(), 3);
        assert!(file.text.contains("as Build\nARG OWN\nRUN <<EOF\nfrom os import path\nEOF\nFROM build"), "{}", file.text);
        assert!(!file.has_other_target && read("FROM a AS test\nFROM a\n", &[], &[].into()).has_other_target);
    }

    #[test]
    fn an_argument_steers_what_uses_it() {
        let text = "FROM a AS b\nARG V DEBUG TARGETARCH\nRUN echo $V\nRUN [ ${DEBUG} ] && true\nCOPY $TARGETARCH .\nFROM b\nENV V=$V\n";
        let expected = [("DEBUG".to_owned(), Steered::Files), ("V".to_owned(), Steered::Setting("Env"))];
        assert_eq!(read(text, &[], &[].into()).steered, expected.into());
    }

    #[test]
    fn a_history_states_values_without_spaces() {
        let steps = ["ARG A=1", "RUN |2 A=2 B= /bin/sh -c C=3 x", "|1 D=two words /bin/sh -c x", "|9 E=1", "|0", "", "ARG F"];
        assert_eq!(stated(steps.into_iter()), [("A".to_owned(), "2".to_owned()), ("B".to_owned(), String::new())].into());
    }
}
