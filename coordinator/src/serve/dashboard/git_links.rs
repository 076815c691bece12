//! Links to repositories and commits. Publishers choose these URLs, so only a plain HTTPS URL becomes a link.

use maud::{Html, html};

use super::words;

/// A longer URL is cut, and is no link, because the reader could not see where it leads.
const URL_CHARS_MAX: usize = 160;

pub(super) fn repository(url: &str) -> Html {
    linked(web_page(url), &html! { (words::plain(url, URL_CHARS_MAX)) })
}

pub(super) fn commit(repository: Option<&str>, id: &str) -> Html {
    let page = repository.and_then(web_page).filter(|_| id.bytes().all(|byte| byte.is_ascii_hexdigit())).map(|page| {
        let route = if page.starts_with("https://bitbucket.org/") { "commits" } else { "commit" };
        format!("{page}/{route}/{id}")
    });
    linked(page.as_deref(), &html! { code title=(words::plain(id, 64)) { (words::short(id)) } })
}

fn web_page(url: &str) -> Option<&str> {
    let url = url.strip_prefix("git+").unwrap_or(url);
    let is_plain = url.strip_prefix("https://")?.chars().all(|c| c.is_ascii_alphanumeric() || "-._~/:".contains(c));
    (is_plain && url.len() <= URL_CHARS_MAX).then(|| url.trim_end_matches('/').trim_end_matches(".git"))
}

fn linked(page: Option<&str>, text: &Html) -> Html {
    html! { @if let Some(page) = page { a href=(page) rel="nofollow noreferrer" { (text) } } @else { (text) } }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_plain_https_url_becomes_a_link() {
        assert!(
            commit(Some("https://git.example/a/b.git"), "0a1b").into_string().contains(r#"href="https://git.example/a/b/commit/0a1b""#)
        );
        assert!(!commit(Some("https://git.example/a/b"), "../../c").into_string().contains("href"));
        for url in ["javascript:void(0)", "http://git.example/a", "https://git.example@other.example/a", "https://git.example/a?b", "/a"] {
            assert!(!repository(url).into_string().contains("href") && !commit(Some(url), "0a1b").into_string().contains("href"), "{url}");
        }
    }
}
