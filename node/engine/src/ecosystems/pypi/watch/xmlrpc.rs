//! Reads and writes the part of XML-RPC that a changelog needs. Pure.
//!
//! A call has at most one number. Answers have numbers, texts and lists.

use roxmltree::Node;

use crate::changes::xml::{self, XmlError};

/// Most values in an answer.
const VALUES_MAX: usize = 2_000_000;

/// A value in an answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Value {
    /// A whole number.
    Int(i64),
    /// A text.
    Text(String),
    /// No value.
    Nil,
    /// A list.
    List(Vec<Value>),
    /// Named values, in order.
    Struct(Vec<(String, Value)>),
}

/// Reasons why a call failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CallError {
    /// The answer is not valid XML.
    #[error(transparent)]
    Xml(#[from] XmlError),
    /// The answer is XML, but not an answer to a call.
    #[error("the answer is not valid XML-RPC: {0}")]
    Shape(&'static str),
    /// The answer has another element in the place of this one.
    #[error("the answer is not valid XML-RPC: element `{0}` is missing")]
    Element(&'static str),
    /// The server refused the call.
    #[error("the server refused the call: {0}")]
    Fault(String),
}

/// Writes a call.
pub fn call(method: &str, number: Option<u64>) -> String {
    let param = number.map_or_else(String::new, |number| format!("<param><value><int>{number}</int></value></param>"));
    format!("<?xml version=\"1.0\"?><methodCall><methodName>{method}</methodName><params>{param}</params></methodCall>")
}

/// Reads the value in an answer.
pub fn answer(bytes: &[u8]) -> Result<Value, CallError> {
    let text = xml::without_forbidden_characters(bytes);
    let document = xml::parse(text.as_bytes())?;
    if document.descendants().filter(|node| node.has_tag_name("value")).count() > VALUES_MAX {
        return Err(CallError::Shape("it has too many values"));
    }
    let response = named(document.root_element(), "methodResponse")?;
    if let Ok([refusal]) = children(response, ["fault"]) {
        let [reason] = children(refusal, ["value"])?;
        return Err(CallError::Fault(fault(&value(reason)?)));
    }
    let [params] = children(response, ["params"])?;
    let [param] = children(params, ["param"])?;
    let [result] = children(param, ["value"])?;
    value(result)
}

/// Reads each row of a list of lists on its own, so that a damaged row does not affect the others.
///
/// Returns `None` if the answer is truncated or has no rows.
pub(super) fn rows(bytes: &[u8]) -> Option<Vec<Option<Value>>> {
    let text = xml::without_forbidden_characters(bytes);
    let row = |part: &str| {
        let element = format!("<value><array>{}</array></value>", part.split_once("</array>")?.0);
        value(xml::parse(element.as_bytes()).ok()?.root_element()).ok()
    };
    // The first array is the list itself.
    let parts = text.trim_end().strip_suffix("</methodResponse>")?.split("<array>").skip(2);
    let rows: Vec<_> = parts.take(VALUES_MAX).map(row).collect();
    (!rows.is_empty()).then_some(rows)
}

fn fault(value: &Value) -> String {
    let Value::Struct(members) = value else { return "no reason given".to_owned() };
    let text = members.iter().find(|(name, _)| name == "faultString").map(|(_, value)| value);
    match text {
        Some(Value::Text(text)) => text.chars().take(200).collect(),
        _ => "no reason given".to_owned(),
    }
}

/// Reads a `value` element.
fn value(node: Node<'_, '_>) -> Result<Value, CallError> {
    // Text without a type element is a string, even if it is empty.
    let Some(typed) = node.first_element_child() else { return text(node).map(Value::Text) };
    if content(node).count() > 1 {
        return Err(CallError::Shape("a value has more than one part"));
    }
    match typed.tag_name().name() {
        "array" => {
            let [data] = children(typed, ["data"])?;
            content(data).map(|item| value(named(item, "value")?)).collect::<Result<_, _>>().map(Value::List)
        }
        "struct" => content(typed).map(member).collect::<Result<_, _>>().map(Value::Struct),
        "nil" => text(typed).map(|_| Value::Nil),
        "int" | "i4" | "i8" => text(typed)?.trim().parse().map(Value::Int).map_err(|_| CallError::Shape("a number is not valid")),
        _ => text(typed).map(Value::Text),
    }
}

fn member(node: Node<'_, '_>) -> Result<(String, Value), CallError> {
    let [name, inner] = children(named(node, "member")?, ["name", "value"])?;
    Ok((text(name)?, value(inner)?))
}

fn text(node: Node<'_, '_>) -> Result<String, CallError> {
    match node.first_element_child() {
        Some(_) => Err(CallError::Shape("a plain value has an element in it")),
        None => Ok(node.children().filter(Node::is_text).filter_map(|part| part.text()).collect()),
    }
}

/// The children of an element, without comments and the space between elements.
fn content<'a, 'i>(node: Node<'a, 'i>) -> impl Iterator<Item = Node<'a, 'i>> {
    node.children().filter(|child| child.is_element() || child.is_text() && child.text().is_some_and(|text| !text.trim().is_empty()))
}

/// The children of an element, which must be exactly those with these names.
fn children<'a, 'i, const N: usize>(node: Node<'a, 'i>, names: [&'static str; N]) -> Result<[Node<'a, 'i>; N], CallError> {
    let (mut rest, mut found) = (content(node), [node; N]);
    for (child, name) in found.iter_mut().zip(names) {
        *child = named(rest.next().ok_or(CallError::Element(name))?, name)?;
    }
    if rest.next().is_none() { Ok(found) } else { Err(CallError::Shape("an element has too many children")) }
}

fn named<'a, 'i>(node: Node<'a, 'i>, name: &'static str) -> Result<Node<'a, 'i>, CallError> {
    if node.has_tag_name(name) { Ok(node) } else { Err(CallError::Element(name)) }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn numbers_texts_lists_and_refusals_are_read() {
        let response = |value: &str| {
            format!("<?xml version='1.0'?>\n<methodResponse>\n<params><param><value>{value}</value></param></params>\n</methodResponse>\n")
        };
        assert_eq!(answer(response("<int>7</int>").as_bytes()).unwrap(), Value::Int(7));
        let list = response("<array><data>\n<value>a</value><value><nil/></value><value><string>b</string></value>\n</data></array>");
        assert_eq!(answer(list.as_bytes()).unwrap(), Value::List(vec![Value::Text("a".into()), Value::Nil, Value::Text("b".into())]));
        let fault = "<methodResponse><fault><value><struct><member><name>faultCode</name><value><int>-32500</int></value></member><member><name>faultString</name><value><string>HTTPTooManyRequests</string></value></member></struct></value></fault></methodResponse>";
        assert_eq!(answer(fault.as_bytes()), Err(CallError::Fault("HTTPTooManyRequests".to_owned())));
        for text in
            ["", "<html/>", "<methodResponse/>", &response("<int>x</int>"), &response("<int>1</int><int>2</int>"), &response("<array/>")]
        {
            assert!(matches!(answer(text.as_bytes()), Err(CallError::Xml(_) | CallError::Shape(_) | CallError::Element(_))), "{text}");
        }
    }

    proptest! {
        #[test]
        fn nothing_makes_it_panic(parts in prop::collection::vec(prop::sample::select(vec![
            "<methodResponse>", "<params>", "<param>", "<value>", "<array>", "<data>", "<int>", "7", "</int>", "</data>", "</array>",
            "</value>", "</param>", "</params>", "</methodResponse>", "<nil/>", "<struct>", "<member>", "<name>", "</name>",
        ]), 0..30)) {
            let _ = answer(parts.concat().as_bytes());
        }
    }
}
