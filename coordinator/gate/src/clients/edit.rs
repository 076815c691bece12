//! Changes one setting in the text of a configuration file, and leaves everything else as it is. Pure.

use std::path::Path;

use quorate_registries::secret::stripped;
use roxmltree::{Document, Node};
use toml_edit::{Array, ArrayOfTables, DocumentMut, Item, Table, TableLike, TomlError, value};
use url::Url;

/// Why a file cannot be changed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum EditError {
    /// It is not TOML.
    #[error("not valid TOML")]
    Toml(#[from] TomlError),
    /// A setting has an unexpected form.
    #[error("`{0}` has an unexpected form")]
    Form(String),
    /// It is not XML.
    #[error("not valid XML")]
    Xml(#[from] roxmltree::Error),
    /// It is XML, but no settings of Maven.
    #[error("no element `<settings>`")]
    Settings,
}

/// Replaces each line that `is_key` recognises, or adds the line at the end.
pub(super) fn line(text: &str, is_key: impl Fn(&str) -> bool, new: &str) -> String {
    if text.lines().any(&is_key) { replaced(text, is_key, new) } else { added(text, new) }
}

fn replaced(text: &str, is_key: impl Fn(&str) -> bool, new: &str) -> String {
    let new = format!("{new}\n");
    text.split_inclusive('\n').map(|old| if is_key(old) { &new } else { old }).collect()
}

/// Adds a line at the end.
pub(super) fn added(text: &str, new: &str) -> String {
    let end = if text.is_empty() || text.ends_with('\n') { "" } else { "\n" };
    format!("{text}{end}{new}\n")
}

/// Whether a line assigns a value to `key`, as in `key = value`.
pub(super) fn assigns(line: &str, key: &str) -> bool {
    line.split_once('=').is_some_and(|(name, _)| name.trim() == key)
}

/// Whether a line of pip's file begins a setting.
fn is_pip(line: &str, key: &str) -> bool {
    line.split_once(['=', ':']).is_some_and(|(name, _)| name.trim().replace('_', "-") == key)
}

/// Takes `key` out of pip's file, with the further lines of its value. These are indented, and may have remarks between them. Returns the
/// other lines, and these.
pub(super) fn parted_pip(text: &str, key: &str) -> (String, String) {
    let mut is_value = false;
    let stays = |line: &&str| {
        if line.trim().is_empty() || line.starts_with(['#', ';']) {
            return true;
        }
        is_value = if line.starts_with([' ', '\t']) { is_value } else { is_pip(line, key) };
        !is_value
    };
    text.split_inclusive('\n').partition(stays)
}

/// Sets `key` in pip's file: in the section for all commands, and in those of single commands that have it, which count more.
pub(super) fn pip(text: &str, key: &str, new: &str) -> String {
    const ALL: &str = "[global]";
    let is_key = |line: &str| is_pip(line, key);
    let new = format!("{key} = {new}");
    let mut section = text.lines().skip_while(|line| line.trim() != ALL).skip(1).take_while(|line| !line.starts_with('['));
    let edited = replaced(text, is_key, &new);
    if section.any(is_key) { edited } else { line(&edited, |line| line.trim() == ALL, &format!("{ALL}\n{new}")) }
}

/// Sets values in a TOML file, each at a path of tables.
pub(super) fn toml(text: &str, settings: &[(&[&str], &str)]) -> Result<String, EditError> {
    let mut document: DocumentMut = text.parse()?;
    for (path, text) in settings {
        let (key, tables) = path.split_last().expect("a path has a key");
        let mut table = document.as_table_mut();
        for name in tables {
            let next = table.entry(name).or_insert_with(|| {
                let mut new = Table::new();
                new.set_implicit(true);
                Item::Table(new)
            });
            table = next.as_table_mut().ok_or_else(|| EditError::Form((*name).to_owned()))?;
        }
        table.insert(key, value(*text));
    }
    Ok(document.to_string())
}

/// Lets cargo install programs to a folder, unless its file names another one.
pub(crate) fn installs_to(text: &str, folder: &Path) -> Result<String, EditError> {
    let document: DocumentMut = text.parse()?;
    let is_named = document.get("install").and_then(|install| install.get("root")).is_some();
    if is_named { Ok(text.to_owned()) } else { toml(text, &[(&["install", "root"], &folder.display().to_string())]) }
}

/// Adds an entry to a list at the top of a TOML file.
pub(super) fn toml_list(text: &str, key: &str, entry: &str) -> Result<String, EditError> {
    let mut document: DocumentMut = text.parse()?;
    let list = document.entry(key).or_insert_with(|| value(Array::new())).as_array_mut();
    let list = list.ok_or_else(|| EditError::Form(key.to_owned()))?;
    if !list.iter().any(|standing| standing.as_str() == Some(entry)) {
        list.push(entry);
    }
    Ok(document.to_string())
}

/// Changes the addresses of indexes where they stand in uv's file: to `main` for the default one, and to `extra`, if given, for others.
/// Says whether the file names a default one. uv takes no package from an explicit index in this file.
pub(super) fn uv(text: &str, main: &str, extra: Option<&str>) -> Result<(String, bool), EditError> {
    let mut document: DocumentMut = text.parse()?;
    let has_default = indexes_of_uv(document.as_table_mut(), main, extra);
    if let Some(pip) = document.get_mut("pip").and_then(Item::as_table_like_mut) {
        indexes_of_uv(pip, main, extra);
    }
    Ok((document.to_string(), has_default))
}

fn indexes_of_uv(table: &mut dyn TableLike, main: &str, extra: Option<&str>) -> bool {
    let mut has_default = false;
    for index in table.get_mut("index").and_then(Item::as_array_of_tables_mut).into_iter().flat_map(ArrayOfTables::iter_mut) {
        let is = |key: &str| index.get(key).and_then(Item::as_bool) == Some(true);
        let (is_default, is_explicit) = (is("default"), is("explicit"));
        has_default |= is_default;
        if let Some(url) = if is_default { Some(main) } else { extra.filter(|_| !is_explicit) } {
            index.insert("url", value(url));
        }
    }
    if let Some(url) = table.get_mut("index-url") {
        *url = value(main);
        has_default = true;
    }
    if let (Some(urls), Some(extra)) = (table.get_mut("extra-index-url"), extra) {
        *urls = value(Array::from_iter([extra]));
    }
    has_default
}

/// Lets apt ask the archives in a source list without TLS, which a gate cannot see into. Remarks stay, and schemes such as `tor+https`.
pub(crate) fn without_tls(text: &str) -> String {
    const SCHEME: &str = "https://";
    let plain = |line: &str| {
        let mut parts = line.split(SCHEME);
        let first = parts.next().unwrap_or_default().to_owned();
        parts.fold(first, |before, part| {
            let scheme = if before.trim_start().starts_with('#') || before.ends_with('+') { SCHEME } else { "http://" };
            before + scheme + part
        })
    };
    text.split_inclusive('\n').map(plain).collect()
}

/// Lets apt ask archives in a source list over TLS again: those of `over_tls`, and others on their hosts if the address has a password.
pub(super) fn with_tls(text: &str, over_tls: &[Url]) -> String {
    let secure = |word: &str| {
        let secure = format!("https://{}", word.strip_prefix("http://")?);
        let url: Url = secure.trim_end().parse().ok()?;
        let is_known = |known: &Url| *known == stripped(url.clone()) || (url.password().is_some() && known.origin() == url.origin());
        over_tls.iter().any(is_known).then_some(secure)
    };
    let line = |line: &str| -> String {
        if line.trim_start().starts_with('#') {
            return line.to_owned();
        }
        line.split_inclusive(char::is_whitespace).map(|word| secure(word).unwrap_or_else(|| word.to_owned())).collect()
    };
    text.split_inclusive('\n').map(line).collect()
}

/// Adds an element to a list of Maven's settings, before all others, and makes the list if there is none.
pub(super) fn maven(text: &str, list: &str, element: &str) -> Result<String, EditError> {
    if text.trim().is_empty() {
        return Ok(format!("<settings>\n  <{list}>\n    {element}\n  </{list}>\n</settings>\n"));
    }
    let document = Document::parse(text)?;
    let root = document.root_element();
    if root.tag_name().name() != "settings" {
        return Err(EditError::Settings);
    }
    let standing = root.children().find(|child| child.tag_name().name() == list);
    let (node, new) = match standing {
        Some(list) => (list, format!("\n    {element}")),
        None => (root, format!("\n  <{list}>\n    {element}\n  </{list}>")),
    };
    Ok(within(text, node, &new))
}

/// Puts text behind the start tag of an element.
fn within(text: &str, node: Node<'_, '_>, new: &str) -> String {
    let (start, name) = (node.range().start, node.tag_name().name());
    let tag = &text[node.range()];
    // A value in quotes may have a `>`, so the tag ends behind the last attribute.
    let inner = node.attributes().map(|attribute| attribute.range().end).max().unwrap_or(start + 1);
    let end = inner + text[inner..].find('>').expect("a start tag ends");
    if tag[..=end - start].ends_with("/>") {
        let open = text[..end - 1].trim_end();
        return format!("{open}>{new}\n</{name}>{}", &text[end + 1..]);
    }
    format!("{}{new}{}", &text[..=end], &text[end + 1..])
}

/// Sets a text in a YAML file without nested keys of the same name.
pub(super) fn yaml(text: &str, key: &str, new: &str) -> String {
    line(text, |line| line.starts_with(&format!("{key}:")), &format!("{key}: \"{new}\""))
}

/// Adds an entry to a list in a YAML file, in either of its forms.
pub(super) fn yaml_list(text: &str, key: &str, entry: &str) -> String {
    let head = format!("{key}:");
    let mut lines = text.split_inclusive('\n').skip_while(|line| !line.starts_with(&head));
    let Some(first) = lines.next() else { return added(text, &format!("{head}\n  - \"{entry}\"")) };
    let items: Vec<_> = lines.take_while(|line| line.trim_start().starts_with('-')).collect();
    if first.contains(entry) || items.iter().any(|item| item.contains(entry)) {
        return text.to_owned();
    }
    let new = match first.split_once('[') {
        Some((_, rest)) if rest.trim() == "]" => format!("{head} [\"{entry}\"]"),
        Some((_, rest)) => format!("{head} [\"{entry}\", {}", rest.trim_end()),
        None => {
            let indent = items.first().map_or("  ", |item| &item[..item.len() - item.trim_start().len()]);
            format!("{}\n{indent}- \"{entry}\"", first.trim_end())
        }
    };
    line(text, |line| line.starts_with(&head), &new)
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_line_is_replaced_or_added() {
        let edit = |text| line(text, |line| assigns(line, "registry"), "registry=new");
        assert_eq!(edit("a=1\nregistry = old\nb=2"), "a=1\nregistry=new\nb=2");
        assert_eq!(edit("@own:registry=x"), "@own:registry=x\nregistry=new\n");
        assert_eq!(edit(""), "registry=new\n");
    }

    #[test]
    fn pip_gets_its_index_for_all_commands() {
        let edit = |text| pip(text, "index-url", "new");
        assert_eq!(edit("[global]\nindex_url: old\n# index-url = a\n"), "[global]\nindex-url = new\n# index-url = a\n");
        assert_eq!(edit("[global]\ntimeout = 9\n"), "[global]\nindex-url = new\ntimeout = 9\n");
        assert_eq!(edit("[install]\nindex-url = old\n"), "[install]\nindex-url = new\n[global]\nindex-url = new\n");
    }

    #[test]
    fn toml_keeps_remarks_and_order() {
        let path: &[&str] = &["source", "crates-io", "replace-with"];
        let edited = toml("# mine\n[net]\nretry = 3 # often\n", &[(path, "gate")]).unwrap();
        assert_eq!(edited, "# mine\n[net]\nretry = 3 # often\n\n[source.crates-io]\nreplace-with = \"gate\"\n");
        assert!(matches!(toml("source = 1", &[(path, "gate")]), Err(EditError::Form(_))));
        assert!(matches!(toml("a = ", &[(path, "gate")]), Err(EditError::Toml(_))));
    }

    #[test]
    fn pip_loses_its_further_indexes() {
        let more = "extra-index-url =\n  a\n# why\n\n\tb\n";
        let parted = |text: &str| parted_pip(text, "extra-index-url");
        assert_eq!(
            parted(&format!("[global]\n{more}timeout = 9\n")),
            ("[global]\n# why\n\ntimeout = 9\n".to_owned(), "extra-index-url =\n  a\n\tb\n".to_owned())
        );
        assert_eq!(parted("[install]\nextra_index_url: a\n[list]\nindex-url =\n  b").0, "[install]\n[list]\nindex-url =\n  b");
    }

    #[test]
    fn indexes_of_uv_are_replaced_where_they_stand() {
        let edit = |text: &str| uv(text, "main", Some("extra")).unwrap();
        let indexes = "[[index]]\nname = \"own\"\nurl = \"EXTRA\"\n\n[[index]]\nurl = \"MAIN\"\ndefault = true\n\n[[index]]\nurl = \"x\"\nexplicit = true\n";
        let changed = |text: &str| text.replace("MAIN", "main").replace("EXTRA", "extra");
        for (text, has_default) in [
            (indexes, true),
            ("index-url = \"MAIN\"\nextra-index-url = [\"EXTRA\"]\n", true),
            ("[pip]\nindex-url = \"MAIN\"\nextra-index-url = [\"EXTRA\"]\n", false),
            ("resolution = \"lowest\"\n", false),
        ] {
            assert_eq!(edit(text), (changed(text), has_default));
        }
        assert_eq!(toml_list("a = [\"x\"]\n[b]\n", "a", "y").unwrap(), "a = [\"x\", \"y\"]\n[b]\n");
        assert_eq!(toml_list("[b]\n", "a", "y").unwrap(), "a = [\"y\"]\n[b]\n");
    }

    #[test]
    fn apt_asks_without_tls() {
        let lists = "# see https://a.example\ndeb [signed-by=/k.gpg] https://a.example:444/x ./\nURIs: https://b.example tor+https://c.example\n https://d.example\n";
        let plain = "# see https://a.example\ndeb [signed-by=/k.gpg] http://a.example:444/x ./\nURIs: http://b.example tor+https://c.example\n http://d.example\n";
        assert_eq!(without_tls(lists), plain);
        let over_tls = ["https://a.example:444/x", "https://b.example", "https://d.example"].map(|url| url.parse().unwrap());
        assert_eq!(with_tls(plain, &over_tls), lists);
        let others = "# http://b.example\ndeb http://b.example/other ./\ndeb http://me:secret@c.example ./\n";
        assert_eq!(with_tls(others, &over_tls), others);
        assert_eq!(with_tls("deb http://me:secret@b.example/other ./", &over_tls), "deb https://me:secret@b.example/other ./");
    }

    #[test]
    fn maven_gets_an_element_before_all_others() {
        let edit = |text| maven(text, "mirrors", "<m/>").unwrap();
        assert_eq!(edit(""), "<settings>\n  <mirrors>\n    <m/>\n  </mirrors>\n</settings>\n");
        assert_eq!(
            edit("<settings a='>'><mirrors><o/></mirrors></settings>"),
            "<settings a='>'><mirrors>\n    <m/><o/></mirrors></settings>"
        );
        assert_eq!(edit("<settings><mirrors /></settings>"), "<settings><mirrors>\n    <m/>\n</mirrors></settings>");
        assert_eq!(edit("<settings/>"), "<settings>\n  <mirrors>\n    <m/>\n  </mirrors>\n</settings>");
        assert!(maven("<project/>", "mirrors", "").is_err() && maven("<settings>", "mirrors", "").is_err());
    }

    #[test]
    fn yaml_lists_have_two_forms() {
        let edit = |text| yaml_list(text, "hosts", "a.example");
        assert_eq!(edit("x: 1\n"), "x: 1\nhosts:\n  - \"a.example\"\n");
        assert_eq!(edit("hosts:\n    - b\nx: 1\n"), "hosts:\n    - \"a.example\"\n    - b\nx: 1\n");
        assert_eq!(edit("hosts: [b]\n"), "hosts: [\"a.example\", b]\n");
        assert_eq!(edit("hosts: []\n"), "hosts: [\"a.example\"]\n");
        assert_eq!(edit("hosts:\n  - a.example\n"), "hosts:\n  - a.example\n");
        assert_eq!(yaml("a: 1\n", "b", "x"), "a: 1\nb: \"x\"\n");
    }
}
