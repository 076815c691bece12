//! Asks a coordinator to let an operator join, and waits until its new policy is in effect.
//!
//! The coordinator answers a repeated request as it did the first, so the request is simply sent again after a failure.

use std::time::{Duration, Instant};

use anyhow::Context as _;
use quorate_proto::SecretKey;
use quorate_proto::invitation::{Invitation, Join, Joined, Token};
use quorate_proto::network::Network;
use quorate_registries::http::client::client;
use reqwest::{Response, StatusCode};
use serde::Deserialize;

const ANSWER_MAX: Duration = Duration::from_secs(30);

/// How long a coordinator may take to put its new policy into effect.
const EFFECT_MAX: Duration = Duration::from_mins(5);

/// How long a coordinator that is unavailable is asked again, before it has accepted the request.
const OUTAGE_MAX: Duration = Duration::from_secs(5);

const ASK_EVERY: Duration = Duration::from_millis(250);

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
    let url = format!("{}/api/v1/{}", invitation.address, if invitation.token == Token::OF_VOLUNTEERS { "volunteers" } else { "join" });
    let client = client(ANSWER_MAX).context("preparing requests")?;
    let began = Instant::now();
    let mut is_accepted = false;
    let mut may_have_arrived = false;
    loop {
        let answer = client.post(&url).body(request.clone()).send().await;
        let may_retry = began.elapsed() < OUTAGE_MAX;
        match answer.map(|answer| (answer.status(), answer)) {
            Ok((StatusCode::OK, answer)) => return Ok(answer.json().await.context("reading the coordinator's answer")?),
            Ok((StatusCode::ACCEPTED, _)) => is_accepted = true,
            // A coordinator of an earlier release restarts now. Then nobody listens, or a proxy answers in its place.
            Ok(_) | Err(_) if is_accepted => {}
            Ok((StatusCode::BAD_GATEWAY | StatusCode::SERVICE_UNAVAILABLE | StatusCode::GATEWAY_TIMEOUT, _)) if may_retry => {
                may_have_arrived = true;
            }
            // Other errors may come from a proxy, or after the key was enrolled.
            Ok((StatusCode::BAD_REQUEST | StatusCode::FORBIDDEN | StatusCode::CONFLICT, answer)) => {
                let reason = format!("the coordinator refuses: {}", hint(answer).await);
                return Err(if may_have_arrived { anyhow::Error::msg(reason).into() } else { JoinError::Refused(reason) });
            }
            Ok((_, answer)) => return Err(anyhow::anyhow!("the coordinator failed: {}", hint(answer).await).into()),
            Err(error) => {
                may_have_arrived |= !error.is_connect();
                if !may_retry || is_untrusted(&error) {
                    return Err(unanswered(error, &invitation.address).into());
                }
            }
        }
        if began.elapsed() > EFFECT_MAX {
            return Err(anyhow::anyhow!("the coordinator has accepted you, but does not answer since: run this command again later").into());
        }
        tokio::time::sleep(ASK_EVERY).await;
    }
}

/// Returns the invitation that every volunteer uses. Nobody hands it over, so the log's key is the one that the coordinator shows now.
pub(super) async fn open_invitation(address: &str) -> anyhow::Result<Invitation> {
    let asked = client(ANSWER_MAX).context("preparing requests")?.get(format!("{address}/api/v1/network")).send().await;
    let answer = asked.map_err(|error| unanswered(error, address))?;
    anyhow::ensure!(answer.status().is_success(), "the coordinator takes no volunteers now: {}", hint(answer).await);
    let network: Network = answer.json().await.with_context(|| format!("{address} does not answer as a coordinator does"))?;
    Ok(Invitation { token: Token::OF_VOLUNTEERS, name: None, address: address.to_owned(), log: network.log })
}

fn is_untrusted(error: &reqwest::Error) -> bool {
    format!("{error:?}").contains("UnknownIssuer")
}

fn unanswered(error: reqwest::Error, address: &str) -> anyhow::Error {
    let advice = if is_untrusted(&error) {
        "this machine does not trust the coordinator's certificate authority: pass --authorities FILE"
    } else {
        "the coordinator does not answer: check its address, and run this command again"
    };
    anyhow::Error::new(error).context(format!("asking {address}")).context(advice)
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
        let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
        for refusal in [&["400"], &["403"], &["409"]] {
            assert!(matches!(ask(refusal).await, Err(JoinError::Refused(_))), "{refusal:?}");
        }
        for unclear in [&["404"], &["408"], &["429"], &["500"]] {
            assert!(matches!(ask(unclear).await, Err(JoinError::Unclear(_))), "{unclear:?}");
        }
        let joined = ask(&["202", "408", "403", r#"200|{"policy":"p","mesh":[]}"#]).await.unwrap();
        assert_eq!(joined.policy, "p");
    }

    #[tokio::test]
    async fn a_join_is_repeated_while_the_coordinator_is_unavailable() {
        let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
        let joined = ask(&["502", "503", "504", r#"200|{"policy":"p","mesh":[]}"#]).await.unwrap();
        assert_eq!(joined.policy, "p");
        assert!(matches!(ask(&["504", "403"]).await, Err(JoinError::Unclear(_))), "the first request may have enrolled the key");
    }
}
