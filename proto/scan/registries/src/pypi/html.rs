//! Reads a project's page in HTML, as PEP 503 defines it. Pure.
//!
//! A login page is HTML too. So a page counts only if it says that it is an index, or lists at least one distribution.

use quorate_proto::FileName;

use super::file_name::Distribution;

/// Most tags in a page. A file needs about three, and each costs a few hundred bytes of memory.
const TAGS_MAX: usize = 1 << 20;

/// A link to a file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Link {
    /// The file name.
    pub name: String,
    /// Its address, which may be relative. Its end may be a digest, such as `#sha256=…`.
    pub href: String,
    /// The supported Python versions.
    pub requires_python: Option<String>,
    /// Why installers should avoid the file, if they should.
    pub yanked: Option<String>,
}

/// The links of a page.
pub fn links(html: &str) -> Result<Vec<Link>, String> {
    // ASCII only, so that positions in both texts are the same.
    let lower = html.to_ascii_lowercase();
    if lower.contains("<html") && !lower.contains("</html") {
        return Err("the page ends early".to_owned());
    }
    if html.matches('<').count() > TAGS_MAX {
        return Err(format!("the page has more than {TAGS_MAX} tags"));
    }
    // A last link without its end may have been cut off.
    let complete = &html[..lower.rfind("</a").unwrap_or(0)];
    // The parser takes only spaces and line feeds for white space, and misses the end of a comment in `--->`.
    let complete = complete.replace(['\t', '\r', '\x0c'], " ").replace("--->", "- -->");
    let page = tl::parse(&complete, tl::ParserOptions::default()).map_err(|error| error.to_string())?;
    let links: Vec<Link> = page.nodes().iter().filter_map(|node| link(node, page.parser())).collect();
    let is_file = |link: &Link| link.name.parse::<FileName>().is_ok_and(|name| Distribution::parse(&name).is_some());
    if lower.contains("pypi:repository-version") || links.iter().any(is_file) {
        Ok(links)
    } else {
        Err("the answer is a web page that lists no distributions".to_owned())
    }
}

fn link(node: &tl::Node<'_>, parser: &tl::Parser<'_>) -> Option<Link> {
    let tag = node.as_tag().filter(|tag| tag.name().as_bytes().eq_ignore_ascii_case(b"a") && !tag.attributes().is_empty())?;
    let attribute = |name: &'static str| tag.attributes().get(name).flatten().map(|value| unescaped(&value.as_utf8_str()));
    // Not `inner_text`: it recurses, so deeply nested tags would overflow the stack.
    let text = tag.children().top().get(0)?.get(parser)?.as_raw()?;
    Some(Link {
        name: unescaped(text.as_utf8_str().trim()),
        href: attribute("href").unwrap_or_default(),
        requires_python: attribute("data-requires-python").filter(|text| !text.is_empty()),
        yanked: attribute("data-yanked"),
    })
}

fn unescaped(text: &str) -> String {
    let entities = [("&lt;", "<"), ("&gt;", ">"), ("&quot;", "\""), ("&#34;", "\""), ("&#39;", "'"), ("&#x27;", "'"), ("&amp;", "&")];
    entities.iter().fold(text.to_owned(), |text, (entity, character)| text.replace(entity, character))
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn links_are_read_in_every_spelling() {
        let page = "<!DOCTYPE html><BODY><abbr>x</abbr>\n<a href=\"../../a-1.tar.gz#sha256=00\" data-requires-python=\"&gt;=3.8\">a-1.tar.gz</a>\n<A rel=internal HREF='b?x=1&amp;y=2' data-yanked>\n a-2.tar.gz </A>";
        let links = links(page).unwrap();
        let expected = |name: &str, href: &str, requires: Option<&str>| Link {
            name: name.to_owned(),
            href: href.to_owned(),
            requires_python: requires.map(str::to_owned),
            yanked: None,
        };
        assert_eq!(links, [expected("a-1.tar.gz", "../../a-1.tar.gz#sha256=00", Some(">=3.8")), expected("a-2.tar.gz", "b?x=1&y=2", None)]);
    }

    #[test]
    fn a_login_page_is_not_an_index() {
        assert!(links("<html><a href=/login>Sign in</a></html>").is_err() && links("").is_err() && links("<a").is_err());
        assert_eq!(links("<meta name=\"pypi:repository-version\" content=\"1.0\">"), Ok(vec![]));
        assert!(links("<html><a href=a>a-1.tar.gz</a>").unwrap_err().contains("early") && links("<a href=a>a-1.tar.gz</a>").is_ok());
    }

    fn addresses(page: &str) -> Vec<String> {
        links(page).unwrap().into_iter().map(|link| link.href).collect()
    }

    #[test]
    fn commented_out_links_are_not_read() {
        for end in ["-->", " -->", "--->", "---->", "----->"] {
            assert_eq!(addresses(&format!("<!--<a href=old>a-1.tar.gz</a>{end}<!----><a href=new>a-2.tar.gz</a>")), ["new"], "{end}");
        }
    }

    #[test]
    fn untidy_links_are_read_but_not_one_that_is_cut_off() {
        let page = "<a\thref\t=\r\n/a\tx='>'>a-1.tar.gz</A><br/><A href=\"&amp;lt;\">a-2.tar.gz</a ><a href=c>a-3.tar.gz";
        assert_eq!(addresses(page), ["/a", "&lt;"]);
    }

    #[test]
    fn deep_pages_are_read_and_the_number_of_tags_is_limited() {
        let nested = |depth| format!("<a href=a>a-1.tar.gz{}</a>", "<b>".repeat(depth));
        assert_eq!(addresses(&nested(100_000)), ["a"]);
        assert!(links(&nested(TAGS_MAX)).unwrap_err().contains("tags"));
    }

    proptest::proptest! {
        #[test]
        fn no_text_makes_the_reader_panic(parts in proptest::collection::vec(proptest::sample::select(vec!["<a", "<!", "--", "doctype", "/", " ", "href", "=", "\"", "'", ">", "</a>", "é", "&amp;", "x-1.tar.gz"]), 0..30)) {
            let _ = links(&parts.concat());
        }
    }
}
