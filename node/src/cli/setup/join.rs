//! Asks a coordinator to let an operator join, and waits until its new policy is in effect.

use std::time::{Duration, Instant};

use anyhow::Context as _;
use quorate_proto::SecretKey;
use quorate_proto::invitation::{Invitation, Join, Joined};
use quorate_registries::http::client::client;
use reqwest::{Response, StatusCode};
use serde::Deserialize;

const ANSWER_MAX: Duration = Duration::from_secs(30);

/// How long a coordinator may take to start again with its new policy.
const START_MAX: Duration = Duration::from_mins(5);
const ASK_EVERY: Duration = Duration::from_millis(500);

/// The reason why an operator has not joined.
#[derive(Debug, thiserror::Error)]
pub(super) enum JoinError {
    /// The coordinator has not enrolled the operator's key.
    #[error("{0}")]
    Refused(String),
    /// The coordinator may have accepted the key.
    #[error(transparent)]
    Unclear(#[from] anyhow::Error),
}

/// An error of the coordinator's interface.
#[derive(Deserialize)]
struct Hint {
    hint: String,
}

pub(super) async fn join(invitation: &Invitation, name: &str, root: &SecretKey) -> Result<Joined, JoinError> {
    let join = Join { operator: root.operator_id(), name: name.to_owned(), token: invitation.token };
    let request = join.sign(root).into_bytes();
    let url = format!("{}/api/v1/join", invitation.address);
    let client = client(ANSWER_MAX).context("preparing requests")?;
    let (began, mut is_accepted) = (Instant::now(), false);
    loop {
        let answer = client.post(&url).body(request.clone()).send().await;
        match answer.map(|answer| (answer.status(), answer)) {
            Ok((StatusCode::OK, answer)) => return Ok(answer.json().await.context("reading the coordinator's answer")?),
            Ok((StatusCode::ACCEPTED, _)) => is_accepted = true,
            // While it starts again, nobody listens, or a proxy answers in its place.
            Ok(_) | Err(_) if is_accepted => {}
            // Other errors may come from a proxy, or after the key was enrolled.
            Ok((StatusCode::BAD_REQUEST | StatusCode::FORBIDDEN | StatusCode::CONFLICT, answer)) => {
                return Err(JoinError::Refused(format!("the coordinator refuses: {}", hint(answer).await)));
            }
            Ok((_, answer)) => return Err(anyhow::anyhow!("the coordinator failed: {}", hint(answer).await).into()),
            Err(error) => {
                let error = anyhow::Error::new(error).context(format!("asking {}", invitation.address));
                let is_unknown = format!("{error:#}").contains("UnknownIssuer");
                let advice = "this machine does not trust the coordinator's certificate authority: pass --authorities FILE";
                return Err(if is_unknown { error.context(advice) } else { error }.into());
            }
        }
        if began.elapsed() > START_MAX {
            return Err(anyhow::anyhow!("the coordinator has accepted you, but does not answer since: run this command again later").into());
        }
        tokio::time::sleep(ASK_EVERY).await;
    }
}

async fn hint(answer: Response) -> String {
    let status = answer.status();
    answer.json::<Hint>().await.map_or_else(|_| format!("status {status}; is this the address of a coordinator?"), |body| body.hint)
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use std::io::{Read as _, Write as _};
    use std::net::TcpListener;

    use quorate_proto::invitation::Token;

    use super::*;

    /// Asks a server on loopback that gives these answers, one after the other.
    async fn ask(answers: &'static [&str]) -> Result<Joined, JoinError> {
        let server = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = format!("http://{}", server.local_addr().unwrap());
        std::thread::spawn(move || {
            for answer in answers {
                let (mut stream, _) = server.accept().unwrap();
                let _ = stream.read(&mut [0; 8192]).unwrap();
                let (status, body) = answer.split_once('|').unwrap_or((answer, ""));
                let length = body.len();
                write!(stream, "HTTP/1.1 {status} x\r\nconnection: close\r\ncontent-length: {length}\r\n\r\n{body}").unwrap();
            }
        });
        let invitation = Invitation { token: Token::from_bytes([0; 16]), name: None, address, log: String::new() };
        join(&invitation, "alpha", &SecretKey::from_seed(&[1; 32])).await
    }

    #[tokio::test]
    async fn a_key_counts_as_refused_only_if_the_coordinator_says_so_before_it_has_accepted_it() {
        let _ = rustls::crypto::ring::default_provider().install_default();
        for refusal in [&["400"], &["403"], &["409"]] {
            assert!(matches!(ask(refusal).await, Err(JoinError::Refused(_))), "{refusal:?}");
        }
        for unclear in [&["404"], &["408"], &["429"], &["500"]] {
            assert!(matches!(ask(unclear).await, Err(JoinError::Unclear(_))), "{unclear:?}");
        }
        let joined = ask(&["202", "408", "403", r#"200|{"policy":"p","mesh":[]}"#]).await.unwrap();
        assert_eq!(joined.policy, "p");
    }
}
