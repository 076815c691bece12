//! Reads the XML of registry feeds with `roxmltree`, within limits. Pure.
//!
//! Document types are refused, because attacks define entities in them.

use roxmltree::{Document, Error, Node, ParsingOptions};

/// Deepest nesting.
const DEPTH_MAX: usize = 32;
/// Longest name of an element.
const NAME_BYTES_MAX: usize = 100;
/// Most attributes of an element, and most namespace declarations of a document. The parser needs quadratic time for both.
const ATTRIBUTES_MAX: usize = 32;
const NAMESPACES_MAX: usize = 1000;
/// Most elements and texts. A full page of a changelog, 50,000 entries, has a third of that.
const NODES_MAX: u32 = 4_000_000;

/// A part of a document.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Piece<'a> {
    /// The start of an element.
    Open(&'a str),
    /// The end of an element.
    Close(&'a str),
    /// Text, with references such as `&amp;` replaced.
    Text(String),
}

/// A fault in a document.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid XML at byte {offset}: {reason}")]
pub struct XmlError {
    /// The position of the fault.
    pub offset: usize,
    /// A description of the fault.
    pub reason: &'static str,
}

/// Parses a whole document.
pub(crate) fn parse(bytes: &[u8]) -> Result<Document<'_>, XmlError> {
    let text = std::str::from_utf8(bytes).map_err(|error| XmlError { offset: error.valid_up_to(), reason: "not UTF-8" })?;
    check_limits(text)?;
    Document::parse_with_options(text, ParsingOptions { nodes_limit: NODES_MAX, ..ParsingOptions::default() }).map_err(|error| {
        let line: usize = text.split_inclusive('\n').take(error.pos().row as usize - 1).map(str::len).sum();
        let offset = line + text[line..].chars().take(error.pos().col as usize - 1).map(char::len_utf8).sum::<usize>();
        let (offset, reason) = match error {
            Error::DtdDetected => (offset, "document types are not allowed"),
            Error::NodesLimitReached => (offset, "the document has too many elements"),
            Error::UnknownNamespace(..) => (offset, "a namespace prefix is not declared"),
            Error::NoRootNode | Error::UnclosedRootNode | Error::UnexpectedEndOfStream => (text.len(), "the document ends too early"),
            _ => (offset, "the document is not well-formed"),
        };
        XmlError { offset, reason }
    })
}

/// Replaces invalid UTF-8 and the characters that XML forbids with U+FFFD, because publishers choose some texts of a feed.
pub(crate) fn without_forbidden_characters(bytes: &[u8]) -> String {
    let is_forbidden = |c: char| matches!(c, '\0'..='\u{8}' | '\u{b}' | '\u{c}' | '\u{e}'..='\u{1f}' | '\u{fffe}' | '\u{ffff}');
    let text = String::from_utf8_lossy(bytes).replace(is_forbidden, "\u{fffd}");
    let mut parts = text.split("&#");
    let mut clean = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (number, rest) = part.split_once(';').unwrap_or_default();
        let code = number.strip_prefix('x').map_or_else(|| number.parse(), |hex| u32::from_str_radix(hex, 16));
        match code.map(char::from_u32) {
            Ok(Some(c)) if !is_forbidden(c) => clean.extend(["&#", part]),
            Ok(_) => clean.extend(["\u{fffd}", rest]),
            Err(_) => clean.extend(["\u{fffd}", part]),
        }
    }
    clean
}

/// Checks the limits that the parser has no option for, before it spends time and memory. Syntax errors are left to the parser.
fn check_limits(text: &str) -> Result<(), XmlError> {
    let (mut rest, mut depth, mut namespaces) = (text, 0_usize, 0);
    while let Some((_, markup)) = rest.split_once('<') {
        let mut others = [("!--", "-->"), ("![CDATA[", "]]>"), ("?", "?>"), ("/", ">")].into_iter();
        if let Some((inside, end)) = others.find_map(|(begin, end)| Some((markup.strip_prefix(begin)?, end))) {
            depth = depth.saturating_sub(usize::from(markup.starts_with('/')));
            rest = inside.split_once(end).unwrap_or_default().1;
            continue;
        }
        let (mut quote, mut attributes) = (None, 0);
        let end = markup.find(|c| {
            if quote.map_or(matches!(c, '"' | '\''), |open| open == c) {
                quote = quote.xor(Some(c));
            }
            attributes += usize::from(c == '=' && quote.is_none());
            c == '>' && quote.is_none()
        });
        let (tag, after) = markup.split_at(end.unwrap_or(markup.len()));
        namespaces += tag.matches("xmlns").count();
        let limits = [
            (depth >= DEPTH_MAX, "elements are nested too deeply"),
            (name_in(tag).len() > NAME_BYTES_MAX, "an element name is too long"),
            (attributes > ATTRIBUTES_MAX || namespaces > NAMESPACES_MAX, "there are too many attributes"),
        ];
        if let Some((_, reason)) = limits.into_iter().find(|(is_over, _)| *is_over) {
            return Err(XmlError { offset: text.len() - markup.len() - 1, reason });
        }
        depth += usize::from(!tag.ends_with('/'));
        rest = after;
    }
    Ok(())
}

/// The name at the start of a tag, with its prefix.
fn name_in(tag: &str) -> &str {
    tag.split(|c: char| c.is_ascii_whitespace() || c == '/' || c == '>').next().unwrap_or_default()
}

/// Gives the elements and texts of a document in their order. Attributes and comments are skipped.
#[derive(Clone, Debug)]
pub struct Reader<'a> {
    pieces: std::vec::IntoIter<Piece<'a>>,
    open: Vec<&'a str>,
}

impl<'a> Reader<'a> {
    /// Parses a whole document.
    pub fn new(bytes: &'a [u8]) -> Result<Self, XmlError> {
        let mut pieces = Vec::new();
        flatten(parse(bytes)?.root_element(), &mut pieces);
        Ok(Self { pieces: pieces.into_iter(), open: Vec::new() })
    }

    /// The names of the open elements, outermost first.
    pub fn path(&self) -> &[&'a str] {
        &self.open
    }

    /// The next part; `None` at the end of the document.
    pub fn piece(&mut self) -> Result<Option<Piece<'a>>, XmlError> {
        Ok(self.pieces.next().inspect(|piece| match piece {
            Piece::Open(name) => self.open.push(name),
            Piece::Close(_) => drop(self.open.pop()),
            Piece::Text(_) => {}
        }))
    }
}

fn flatten<'a>(node: Node<'_, 'a>, pieces: &mut Vec<Piece<'a>>) {
    if node.is_element() {
        let name = name_in(&node.document().input_text()[node.range().start + 1..]);
        pieces.push(Piece::Open(name));
        node.children().for_each(|child| flatten(child, pieces));
        pieces.push(Piece::Close(name));
    } else if node.is_text() {
        pieces.push(Piece::Text(node.text().unwrap_or_default().to_owned()));
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use proptest::prelude::*;

    fn pieces(text: &str) -> Result<String, XmlError> {
        let mut reader = Reader::new(text.as_bytes())?;
        let mut all = String::new();
        while let Some(piece) = reader.piece()? {
            all = match piece {
                Piece::Open(name) => format!("{all}<{name}"),
                Piece::Close(name) => format!("{all}>{name}"),
                Piece::Text(text) => format!("{all}'{text}'"),
            };
        }
        Ok(all)
    }

    #[test]
    fn xml_of_feeds_is_read() {
        for (text, expected) in [
            ("<?xml version='1.0'?>\n<a/>\n", "<a>a"),
            ("<a><!-- x --><b k='1>2'>t</b ></a>", "<a<b't'>b>a"),
            ("<a>1 &lt; &#50; &#x26; &amp;</a>", "<a'1 < 2 & &'>a"),
            ("<a><![CDATA[<raw>&]]></a>", "<a'<raw>&'>a"),
        ] {
            assert_eq!(pieces(text).unwrap(), expected, "{text}");
        }
    }

    #[test]
    fn hostile_xml_is_refused() {
        let deep = "<a>".repeat(40);
        for text in [
            "",
            " ",
            "text",
            "<a>",
            "</a>",
            "<a></b>",
            "<a/><b/>",
            "<a>&unknown;</a>",
            "<a>&#0;</a>",
            "<a>&",
            "<!DOCTYPE a><a/>",
            "<a b='",
            "<1/>",
            "<a><![CDATA[x</a>",
            "<a/>x",
            &deep,
        ] {
            assert!(pieces(text).is_err(), "{text}");
        }
    }

    #[test]
    fn limits_hold_for_well_formed_documents() {
        let check = |max: usize, document: fn(usize) -> String| {
            assert!(pieces(&document(max)).is_ok(), "{}", document(1));
            assert!(pieces(&document(max + 1)).is_err(), "{}", document(1));
        };
        check(DEPTH_MAX, |n| "<a k='\"/>'><!--></a>--><![CDATA[</a>]]><?p </a>?>".repeat(n) + &"</a>".repeat(n));
        check(NAME_BYTES_MAX, |n| format!("\u{feff}<{}/>", "a".repeat(n)));
        check(ATTRIBUTES_MAX, |n| format!("<a {}/>", (0..n).map(|k| format!("k{k}='=>'")).collect::<Vec<_>>().join(" ")));
        check(NAMESPACES_MAX, |n| format!("<a>{}</a>", "<b xmlns='x'>xmlns</b>".repeat(n)));
    }

    #[test]
    fn forbidden_characters_are_replaced_in_every_form() {
        let text = without_forbidden_characters(b"<a>\x08\xff&#8;&#xD800;&#xFFFF;&#65;&#<![CDATA[\x00]]></a>");
        assert_eq!(pieces(&text).unwrap().replace('\u{fffd}', "?"), "<a'?????A??'>a");
    }

    #[test]
    fn an_error_names_its_byte() {
        assert_eq!(pieces("<a>\né</b>").unwrap_err().offset, 6);
    }

    proptest! {
        #[test]
        fn nothing_makes_it_panic_or_loop(text in "[<>/a-c&;!?\\[\\]#x0-9 '\"-]{0,80}") {
            let _ = pieces(&text);
        }
    }
}
