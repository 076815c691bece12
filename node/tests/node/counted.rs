//! A registry that records every request, supports `ETag`, and can change its pages.

use std::sync::{Arc, Mutex};

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::extract::Request;
use axum::http::{HeaderValue, StatusCode, header};
use axum::middleware::{Next, from_fn};
use axum::response::{IntoResponse as _, Response};
use quorate_proto::Digest;

/// The recorded requests, and the changes to later answers. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub(crate) struct Counted {
    asked: Arc<Mutex<Vec<(String, u16)>>>,
    edits: Arc<Mutex<Vec<(String, String, String)>>>,
}

impl Counted {
    /// Wraps a registry so that every request is recorded.
    pub(crate) fn layer(&self, router: Router) -> Router {
        let counted = self.clone();
        router.layer(from_fn(move |request: Request, next: Next| {
            let counted = counted.clone();
            async move { counted.answer(request, next).await }
        }))
    }

    /// Takes the requests since the last call, in order, each with its status.
    pub(crate) fn asked(&self) -> Vec<(String, u16)> {
        std::mem::take(&mut *self.asked.lock().unwrap())
    }

    /// Replaces `from` with `to` in later answers for `path`.
    pub(crate) fn edit(&self, path: &str, from: &str, to: &str) {
        self.edits.lock().unwrap().push((path.to_owned(), from.to_owned(), to.to_owned()));
    }

    async fn answer(&self, request: Request, next: Next) -> Response {
        let path = request.uri().path().to_owned();
        let wanted = request.headers().get(header::IF_NONE_MATCH).cloned();
        let response = self.with_tag(&path, wanted, next.run(request).await).await;
        self.asked.lock().unwrap().push((path, response.status().as_u16()));
        response
    }

    async fn with_tag(&self, path: &str, wanted: Option<HeaderValue>, response: Response) -> Response {
        if !response.status().is_success() {
            return response;
        }
        let (mut parts, body) = response.into_parts();
        let mut bytes = to_bytes(body, usize::MAX).await.unwrap().to_vec();
        for (_, from, to) in self.edits.lock().unwrap().iter().filter(|(edited, ..)| edited == path) {
            bytes = String::from_utf8(bytes).unwrap().replace(from, to).into_bytes();
        }
        let tag: HeaderValue = format!("\"{}\"", Digest::of(&bytes).to_hex()).parse().unwrap();
        if wanted.as_ref() == Some(&tag) {
            return StatusCode::NOT_MODIFIED.into_response();
        }
        parts.headers.insert(header::ETAG, tag);
        parts.headers.remove(header::CONTENT_LENGTH);
        Response::from_parts(parts, Body::from(bytes))
    }
}

/// Damages every file in a cache, each in a different way. Returns how many there were.
pub(crate) fn damage(cache: &std::path::Path) -> usize {
    let mut files: Vec<_> = std::fs::read_dir(cache.join("sha256")).unwrap().map(|entry| entry.unwrap().path()).collect();
    files.sort();
    for (at, path) in files.iter().enumerate() {
        let mut bytes = std::fs::read(path).unwrap();
        match at % 3 {
            0 => *bytes.last_mut().unwrap() ^= 1,
            1 => bytes.push(0),
            _ => drop(bytes.pop()),
        }
        std::fs::write(path, bytes).unwrap();
    }
    files.len()
}
