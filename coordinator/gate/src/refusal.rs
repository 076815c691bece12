//! Answers that a package client shows to a person.
//!
//! Most clients print the text of the status line, npm and Yarn the member `error` of a JSON body, and cargo and Go any body. So the
//! reason stands in all of them. The status is always 403: after others clients ask elsewhere, or wait for a minute.

use axum::body::Body;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::Response;
use hyper::ext::ReasonPhrase;
use quorate_registries::RegistryError;

/// Longest reason that all clients show.
const REASON_BYTES_MAX: usize = 300;

/// The end of a longer reason that is kept. It says when the file passes, and what to do.
const END_BYTES: usize = 120;

/// The longest part of a word that is dropped beside the omission.
const WORD_BYTES_MAX: usize = 20;

/// Stands for the middle of a longer reason.
const OMISSION: &str = " ... ";

/// The advice for a held release. The reason before it says when the hold ends.
pub(crate) const KEEP_VERSION: &str = "Use an earlier release meanwhile.";

/// Refuses a file.
pub(crate) fn refused(reason: &str) -> Response {
    answer(StatusCode::FORBIDDEN, reason)
}

/// Says that a registry failed. Clients may try again.
pub(crate) fn failed(reason: &str) -> Response {
    answer(StatusCode::BAD_GATEWAY, reason)
}

/// Says that there is no such page or file.
pub(crate) fn missing(reason: &str) -> Response {
    answer(StatusCode::NOT_FOUND, reason)
}

/// Says why a registry has no usable answer. Only what it says itself is not found.
pub(crate) fn unavailable(error: &RegistryError) -> Response {
    match error {
        RegistryError::NotFound { .. } => missing(&error.to_string()),
        _ => failed(&error.to_string()),
    }
}

fn answer(status: StatusCode, reason: &str) -> Response {
    let line = plain(reason);
    let body = serde_json::json!({ "error": line }).to_string();
    let mut response = Response::new(Body::from(body));
    *response.status_mut() = status;
    response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
    response.headers_mut().insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    if let Ok(phrase) = ReasonPhrase::try_from(line.into_bytes()) {
        response.extensions_mut().insert(phrase);
    }
    response
}

/// Gives a refusal the form of RFC 9457, because Maven shows no other reason since version 3.10.
pub(crate) fn as_problem(mut response: Response) -> Response {
    if let Some(phrase) = response.extensions().get::<ReasonPhrase>() {
        let line = String::from_utf8_lossy(phrase.as_bytes());
        let body = serde_json::json!({ "status": response.status().as_u16(), "detail": line, "error": line }).to_string();
        *response.body_mut() = Body::from(body);
        response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("application/problem+json"));
    }
    response
}

/// One line of printable ASCII. Some clients drop a reason with other characters.
fn plain(reason: &str) -> String {
    let text: String = format!("quorate: {reason}").chars().map(|c| if c == ' ' || c.is_ascii_graphic() { c } else { '?' }).collect();
    if text.len() <= REASON_BYTES_MAX {
        return text;
    }
    let (start, end) = (&text[..REASON_BYTES_MAX - OMISSION.len() - END_BYTES], &text[text.len() - END_BYTES..]);
    // Each part loses the word that was cut, unless that is a long one such as a path.
    let start = start.rsplit_once(' ').filter(|(_, cut)| cut.len() <= WORD_BYTES_MAX).map_or(start, |(words, _)| words.trim_end());
    let end = end.split_once(' ').filter(|(cut, _)| cut.len() <= WORD_BYTES_MAX).map_or(end, |(_, words)| words);
    [start, OMISSION, end].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reason_is_one_line_that_every_client_shows() {
        let response = refused("not the published\nfile: é");
        assert_eq!(response.status(), 403);
        let phrase = response.extensions().get::<ReasonPhrase>().map(|phrase| phrase.as_bytes().to_vec());
        assert_eq!(phrase.as_deref(), Some(&b"quorate: not the published?file: ?"[..]));
        assert_eq!(plain(&"x".repeat(1000)).len(), REASON_BYTES_MAX);
        assert!(plain(&"published ".repeat(100)).contains(" published ... published "));
        assert!(plain(&format!("{}; it waits until tomorrow", "é".repeat(1000))).ends_with("; it waits until tomorrow"));
    }
}
