//! Debian packages. apt uses the gate as an HTTP proxy, so the signatures of its indexes stay as they are. It asks without TLS, because
//! the gate could not see into that. The gate itself asks each archive over TLS that had it before.

use std::path::Path;
use std::sync::Arc;

use axum::extract::{Request, State};
use axum::http::{Method, Version, uri::Uri};
use axum::middleware::Next;
use axum::response::Response;
use percent_encoding::percent_decode_str;
use quorate_proto::{Digest, PackageType};
use quorate_registries::integrity::Integrity;
use url::Url;

use crate::decide::Offer;
use crate::files::Origin;
use crate::gate::{Asked, Gate};
use crate::refusal::{missing, refused};

/// The archives that apt may reach through this gate.
#[derive(Clone)]
pub(crate) struct Apt {
    pub(crate) gate: Arc<Gate>,
    pub(crate) archives: Arc<Vec<Url>>,
}

/// Answers requests to other hosts. All others are for the gate itself.
pub(crate) async fn proxied(State(apt): State<Apt>, asked: Asked, request: Request, next: Next) -> Response {
    if request.method() == Method::CONNECT {
        return refused("the gate cannot see into encrypted connections: run `sudo quorate gate setup apt` again");
    }
    // HTTP/2 has a host in every request.
    if request.uri().authority().is_none() || request.version() >= Version::HTTP_2 {
        return next.run(request).await;
    }
    match apt.allowed(request.uri()) {
        Some(url) => apt.answer(url, asked).await,
        None => refused("no source list of apt on the gate's machine has this archive"),
    }
}

impl Apt {
    /// The address in an archive that apt means.
    fn allowed(&self, uri: &Uri) -> Option<Url> {
        let asked: Url = uri.to_string().parse().ok()?;
        // The same host may have other registries, whose files would not be judged here.
        self.archives.iter().find_map(|archive| {
            let mut url = asked.clone();
            url.set_scheme(archive.scheme()).ok()?;
            url.as_str().starts_with(archive.as_str()).then_some(url)
        })
    }

    async fn answer(&self, url: Url, asked: Asked) -> Response {
        if Path::new(url.path()).extension().is_some_and(|ending| ending.eq_ignore_ascii_case("deb")) {
            let Some(offer) = offer(&url) else { return missing("this is not the name of a Debian package") };
            // apt knows the digest from its signed index, and checks it.
            return self.gate.file(offer, Origin { url, integrity: Integrity::default() }, asked).await;
        }
        match url.path().split_once("/by-hash/SHA256/").and_then(|(_, hex)| Digest::from_hex(hex).ok()) {
            Some(digest) => self.gate.unjudged(&Origin { url, integrity: Integrity::sha256(digest) }, &asked).await,
            None => self.gate.through(&url).await,
        }
    }
}

/// The package in a file name, which leaves out the epoch of a version, such as `1:`.
fn offer(url: &Url) -> Option<Offer> {
    let file = percent_decode_str(url.path().rsplit('/').next()?).decode_utf8().ok()?.into_owned();
    let (name, version, architecture) = parts(&file)?;
    let package = PackageType::Deb.purl(name, Some(version)).ok()?.for_architecture(architecture);
    Some(Offer { package, file: file.parse().ok()?, digest: None, published: None })
}

/// Reads `name_1.0-1_amd64.deb`.
fn parts(file: &str) -> Option<(&str, &str, &str)> {
    let mut parts = file.strip_suffix(".deb")?.split('_');
    let names = (parts.next()?, parts.next()?, parts.next()?);
    parts.next().is_none().then_some(names)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_name_has_three_parts() {
        assert_eq!(parts("libc6_2.36-9+deb12u10_amd64.deb"), Some(("libc6", "2.36-9+deb12u10", "amd64")));
        assert_eq!((parts("libc6.deb"), parts("a_b_c_d.deb"), parts("a_b_c.rpm")), (None, None, None));
    }
}
