//! Lets clients keep answers: a tag (`ETag`) names the state that an answer shows, and a client that sends it back gets no new
//! answer while the state is the same.

use axum::extract::{Request, State};
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};

use crate::serve::site::App;

/// Tags answers that follow from the log and the policy.
pub(super) async fn of_log(State(app): State<App>, request: Request, next: Next) -> Response {
    // Taken before the answer is made, which may know more than its tag says, and never less. Proofs follow from the shown size.
    let log = app.store().log();
    let tag = format!("W/\"{}-{}-{}\"", log.published().head.size, log.shown().head.size, &app.policy.digest().to_hex()[..16]);
    tagged(&tag, request, next).await
}

/// Tags content that never changes under its address.
pub(super) async fn of_address(request: Request, next: Next) -> Response {
    tagged("W/\"0\"", request, next).await
}

async fn tagged(tag: &str, request: Request, next: Next) -> Response {
    if !matches!(*request.method(), Method::GET | Method::HEAD) {
        return next.run(request).await;
    }
    let tag_header = [(header::ETAG, HeaderValue::from_str(tag).expect("tags are printable"))];
    if names(request.headers(), tag) {
        return (StatusCode::NOT_MODIFIED, tag_header).into_response();
    }
    let answer = next.run(request).await;
    if answer.status().is_success() { (tag_header, answer).into_response() } else { answer }
}

/// Whether the client has the answer with this tag.
fn names(headers: &HeaderMap, tag: &str) -> bool {
    let known = headers.get_all(header::IF_NONE_MATCH).iter().filter_map(|value| value.to_str().ok());
    known.flat_map(|tags| tags.split(',')).any(|known| known.trim() == tag)
}
