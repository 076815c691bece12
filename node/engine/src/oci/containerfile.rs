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
}

/// `declared` become variables of every step, and are not stored in the image. `given` are the values of a definition.
pub(super) fn read(text: &str, declared: &[&str], given: &BTreeMap<String, String>) -> Containerfile {
    let (mut file, mut stages, mut values) = (Containerfile::default(), vec!["scratch".to_owned()], given.clone());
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
                file.text.extend(declared.iter().flat_map(|name| ["ARG ", name, "\n"]));
            }
            Some("ARG") => {
                for (name, value) in plain.iter().map(|word| word.split_once('=').unwrap_or((word, ""))) {
                    file.open.extend((!given.contains_key(name) && !declared.contains(&name)).then(|| name.to_owned()));
                    let value = expanded(value.trim_matches(['"', '\'']), &values);
                    values.entry(name.to_owned()).or_insert(value);
                }
            }
            _ => {}
        }
        let images = named.iter().map(|name| expanded(name, &values));
        file.bases.extend(images.filter(|name| !stages.contains(&name.to_lowercase()) && name.parse::<u16>().is_err()));
        stages.extend(stage);
    }
    file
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
    }
}
