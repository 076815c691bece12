//! Parses YAML into a tree that keeps positions and duplicate keys, both of which deserializing would lose.

use std::collections::HashMap;
use std::ops::Range;
use std::rc::Rc;

use serde_saphyr::granit_parser::{Event, Parser, Span};

use crate::syntax::too_deep;
use crate::{DEPTH_MAX, Fault};

/// The size of the largest file that is read, in bytes.
const BYTES_MAX: usize = 2 << 20;

/// The largest [weight](Node::weight) of a file. This bounds the work of every walk through the tree.
const WEIGHT_MAX: usize = 16 << 20;
const NODE_WEIGHT: usize = 32;

/// How far behind a value its comment is looked for, in bytes.
const COMMENT_DISTANCE_MAX: usize = 1000;

/// GitHub's parser ends a line at these characters, as YAML 1.1 does, while this parser does not.
const OLD_LINE_BREAKS: [char; 3] = ['\u{85}', '\u{2028}', '\u{2029}'];

/// A parsed file.
pub(super) struct Document {
    text: String,
    /// The top node of each YAML document in the file.
    pub(super) roots: Vec<Rc<Node>>,
    /// The bytes that scalars occupy, in ascending order. A `#` within them starts no comment.
    scalars: Vec<Range<usize>>,
}

/// A value. An alias shares the node of its anchor.
pub(super) struct Node {
    pub(super) line: usize,
    /// The offset of the byte behind a scalar or an alias.
    pub(super) end: usize,
    value: Value,
    /// An estimate of the bytes that the node would need if its aliases were expanded.
    weight: usize,
    depth: usize,
}

enum Value {
    Scalar(String),
    Sequence(Vec<Rc<Node>>),
    /// The keys and values in turn.
    Mapping(Vec<Rc<Node>>),
    Alias(Rc<Node>),
}

/// A key of a mapping with its value.
#[derive(Clone, Copy)]
pub(super) struct Member<'n> {
    pub(super) key: &'n Node,
    pub(super) value: &'n Node,
}

/// A sequence or mapping whose end has not been reached.
struct Collection {
    line: usize,
    anchor: usize,
    children: Vec<Rc<Node>>,
}

#[derive(Default)]
struct Builder {
    open: Vec<Collection>,
    anchors: HashMap<usize, Rc<Node>>,
    roots: Vec<Rc<Node>>,
    scalars: Vec<Range<usize>>,
    weight: usize,
}

impl Document {
    pub(super) fn parse(bytes: &[u8]) -> Result<Self, Fault> {
        if bytes.len() > BYTES_MAX {
            return Err(Fault { line: 1, reason: format!("the file has {} bytes, but at most {BYTES_MAX} are read", bytes.len()) });
        }
        let text = crate::decode(bytes).ok_or_else(|| Fault { line: 1, reason: "it is not a text file".to_owned() })?;
        let may_hide_a_key = |line: &str| line.split_once(OLD_LINE_BREAKS).is_some_and(|(_, rest)| rest.contains([':', '*', '&', '?']));
        if let Some(index) = text.lines().position(may_hide_a_key) {
            let reason = "it has a Unicode line separator, which YAML parsers treat differently: remove that character".to_owned();
            return Err(Fault { line: index + 1, reason });
        }
        let mut builder = Builder::default();
        for event in Parser::new_from_str(&text) {
            let (event, span) = event
                .map_err(|error| Fault { line: error.marker().line().max(1), reason: format!("it is not valid YAML: {}", error.info()) })?;
            builder.add(event, span).map_err(|reason| Fault { line: span.start.line().max(1), reason })?;
        }
        Ok(Self { text, roots: builder.roots, scalars: builder.scalars })
    }

    /// Returns whether the file has this key at its top level.
    pub(super) fn has_key(&self, name: &str) -> bool {
        self.roots.iter().any(|root| !root.get(name).is_empty())
    }

    /// Returns the offset and the text of the comment that follows the byte `offset` on the same line.
    pub(super) fn comment_after(&self, offset: usize) -> Option<(usize, &str)> {
        let is_in_scalar = |at: &usize| {
            let next = self.scalars.partition_point(|scalar| scalar.end <= *at);
            self.scalars.get(next).is_some_and(|scalar| scalar.contains(at))
        };
        let (before, rest) = self.text.split_at_checked(offset)?;
        // The parser ends a block scalar in the indentation of the next line, whose comment is about something else.
        if before.trim_end_matches([' ', '\t']).ends_with('\n') {
            return None;
        }
        let rest = &rest[..rest.floor_char_boundary(COMMENT_DISTANCE_MAX)];
        let line = rest.split('\n').next()?;
        let start = line.match_indices('#').map(|(at, _)| offset + at).find(|at| !is_in_scalar(at))?;
        Some((start, &line[start - offset + 1..]))
    }
}

impl Builder {
    fn add(&mut self, event: Event<'_>, span: Span) -> Result<(), String> {
        let line = span.start.line().max(1);
        let bytes = span.byte_range().unwrap_or_default();
        let end = bytes.end;
        match event {
            Event::Scalar { value: text, anchor_id: anchor, .. } => {
                // The parser gives a missing value the position of a neighbouring token.
                self.scalars.extend((!text.is_empty() && !bytes.is_empty()).then_some(bytes));
                let weight = NODE_WEIGHT + text.len();
                self.count(weight)?;
                self.attach(Node { line, end, value: Value::Scalar(text.into_owned()), weight, depth: 0 }, anchor)
            }
            Event::Alias { anchor_id: anchor, .. } => {
                let target = Rc::clone(self.anchors.get(&anchor).ok_or("an alias refers to a value that contains it")?);
                self.count(target.weight)?;
                self.attach(Node { line, end, weight: target.weight, depth: target.depth, value: Value::Alias(target) }, 0)
            }
            Event::SequenceStart { anchor_id: anchor, .. } | Event::MappingStart { anchor_id: anchor, .. } => {
                self.open.push(Collection { line, anchor, children: Vec::new() });
                self.count(NODE_WEIGHT)
            }
            Event::SequenceEnd { .. } => self.close(Value::Sequence, end),
            Event::MappingEnd { .. } => self.close(Value::Mapping, end),
            _ => Ok(()),
        }
    }

    fn count(&mut self, weight: usize) -> Result<(), String> {
        self.weight += weight;
        if self.weight > WEIGHT_MAX { Err("the file has too many values once its aliases are expanded".to_owned()) } else { Ok(()) }
    }

    fn close(&mut self, kind: fn(Vec<Rc<Node>>) -> Value, end: usize) -> Result<(), String> {
        let Collection { line, anchor, children } = self.open.pop().ok_or("it is not valid YAML")?;
        let weight = NODE_WEIGHT + children.iter().map(|child| child.weight).sum::<usize>();
        let depth = 1 + children.iter().map(|child| child.depth).max().unwrap_or_default();
        self.attach(Node { line, end, value: kind(children), weight, depth }, anchor)
    }

    /// Adds a finished node to its parent. The parser numbers anchors from one, so zero stands for none.
    fn attach(&mut self, node: Node, anchor: usize) -> Result<(), String> {
        if self.open.len() + node.depth > DEPTH_MAX {
            return Err(too_deep());
        }
        let node = Rc::new(node);
        if anchor != 0 {
            self.anchors.insert(anchor, Rc::clone(&node));
        }
        self.open.last_mut().map_or(&mut self.roots, |parent| &mut parent.children).push(node);
        Ok(())
    }
}

impl Node {
    /// Returns the node that an alias refers to.
    pub(super) fn anchored(&self) -> Option<&Self> {
        if let Value::Alias(target) = &self.value { Some(target) } else { None }
    }

    fn resolved(&self) -> &Self {
        self.anchored().unwrap_or(self)
    }

    /// Returns the text of a scalar, without surrounding white space.
    pub(super) fn text(&self) -> Option<&str> {
        if let Value::Scalar(text) = &self.resolved().value { Some(text.trim()) } else { None }
    }

    pub(super) fn is_null(&self) -> bool {
        self.text().is_some_and(|text| ["", "~", "null", "Null", "NULL"].contains(&text))
    }

    pub(super) fn is_mapping(&self) -> bool {
        matches!(self.resolved().value, Value::Mapping(_))
    }

    /// Returns the elements of a sequence.
    pub(super) fn elements(&self) -> Option<&[Rc<Self>]> {
        if let Value::Sequence(elements) = &self.resolved().value { Some(elements) } else { None }
    }

    /// Returns the members of a mapping as they are written, including merge keys. Other nodes have none.
    pub(super) fn own_members(&self) -> impl Iterator<Item = Member<'_>> {
        let children = if let Value::Mapping(children) = &self.resolved().value { children.as_slice() } else { &[] };
        children.as_chunks::<2>().0.iter().map(|[key, value]| Member { key, value })
    }

    /// Returns the members of a mapping, followed by all members of the mappings that its merge keys name.
    pub(super) fn members(&self) -> Vec<Member<'_>> {
        self.own_members().filter(|member| !member.is("<<")).chain(self.merged().flat_map(Self::members)).collect()
    }

    /// Returns the members with this key, in any letter case. There are several only if a mapping has the key more than once.
    pub(super) fn get(&self, name: &str) -> Vec<Member<'_>> {
        let own: Vec<_> = self.own_members().filter(|member| member.is(name)).collect();
        if own.is_empty() { self.merged().map(|merged| merged.get(name)).find(|found| !found.is_empty()).unwrap_or_default() } else { own }
    }

    fn merged(&self) -> impl Iterator<Item = &Self> {
        let values = self.own_members().filter(|member| member.is("<<")).map(|member| member.value);
        values.flat_map(|value| value.elements().map_or_else(|| vec![value], |list| list.iter().map(Rc::as_ref).collect()))
    }
}

impl Member<'_> {
    /// Returns whether the key is `name`, in any letter case.
    pub(super) fn is(self, name: &str) -> bool {
        self.key.text().is_some_and(|key| key.eq_ignore_ascii_case(name))
    }
}
