//! The stream of a coordinator's verdicts, `GET /api/v1/watch`. It goes on after a lost connection, from the last event.

use std::time::Duration;

use anyhow::Context as _;
use quorate_proto::ArtifactId;
use quorate_report::text::visible;
use quorate_verify::server::{REFUSAL_BYTES_MAX, RefusalAnswer, Server, ServerError, http};
use reqwest::{Client, Response};
use serde::Deserialize;
use url::Url;

/// Longest silence. A coordinator says something every 15 seconds.
const SILENCE_MAX: Duration = Duration::from_secs(45);

/// Pauses before it connects again: each is twice as long as the one before.
const PAUSE_MIN: Duration = Duration::from_millis(500);
const PAUSE_MAX: Duration = Duration::from_mins(1);

/// Largest event, in bytes.
const EVENT_BYTES_MAX: usize = 1 << 20;

/// A new verdict on a file. Nothing else that the coordinator says about it is read.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Event {
    #[serde(flatten)]
    pub(super) artifact: ArtifactId,
    pub(super) log_index: u64,
}

pub(super) struct Events {
    url: Url,
    http: Client,
    stream: Stream,
    /// The last event that was handled, as the coordinator names it.
    last: Option<String>,
    pause: Duration,
}

/// A coordinator that will not answer this request later either, such as one whose log is shorter than the one that was read.
#[derive(Debug, thiserror::Error)]
#[error("{url} cannot go on from here: {reason}")]
struct Refused {
    url: Url,
    reason: String,
}

/// An open connection, and the bytes that it brought.
struct Stream {
    response: Response,
    read: Vec<u8>,
}

impl Events {
    /// Connects. The first attempt must succeed, because the address may be wrong.
    pub(super) async fn open(server: &Server, after: Option<u64>) -> anyhow::Result<Self> {
        let url = server.url(&["api", "v1", "watch"]);
        // The answer has no end, so only silence has a limit.
        let http = http::client(&url, |client| client.read_timeout(SILENCE_MAX))?;
        let last = after.map(|after| after.to_string());
        let stream = connect(&http, &url, last.as_deref()).await?;
        Ok(Self { url, http, stream, last, pause: PAUSE_MIN })
    }

    /// Waits for the next verdict, as long as it takes. Fails only if the coordinator refuses to go on.
    pub(super) async fn next(&mut self) -> anyhow::Result<Event> {
        loop {
            match self.stream.event().await {
                Ok((id, data)) => {
                    self.last = id.or(self.last.take());
                    self.pause = PAUSE_MIN;
                    if let Some(event) = data {
                        return Ok(event);
                    }
                }
                Err(error) => self.connect_again(&error).await?,
            }
        }
    }

    /// Has an event repeated that could not be handled.
    pub(super) async fn again_from(&mut self, log_index: u64, error: &anyhow::Error) -> anyhow::Result<()> {
        self.last = Some(log_index.saturating_sub(1).to_string());
        self.connect_again(error).await
    }

    async fn connect_again(&mut self, error: &anyhow::Error) -> anyhow::Result<()> {
        eprintln!("note: {}", visible(&format!("the connection was lost, trying again: {error:#}")));
        loop {
            tokio::time::sleep(self.pause).await;
            self.pause = (self.pause * 2).min(PAUSE_MAX);
            match connect(&self.http, &self.url, self.last.as_deref()).await {
                Ok(stream) => {
                    self.stream = stream;
                    return Ok(());
                }
                Err(error) if error.is::<Refused>() => return Err(error),
                Err(_) => {}
            }
        }
    }
}

async fn connect(client: &Client, url: &Url, last: Option<&str>) -> anyhow::Result<Stream> {
    let request = || last.into_iter().fold(client.get(url.clone()), |request, last| request.header("Last-Event-ID", last));
    let response = http::send(url, request).await?;
    match response.status().as_u16() {
        200 => Ok(Stream { response, read: Vec::new() }),
        400 => {
            let answer = http::body(url, response, REFUSAL_BYTES_MAX).await?;
            match serde_json::from_slice::<RefusalAnswer>(&answer) {
                Ok(RefusalAnswer { hint, .. }) => Err(Refused { url: url.clone(), reason: hint }.into()),
                // Something else has answered, such as a proxy whose coordinator starts again.
                Err(_) => Err(ServerError::Status { url: url.clone(), status: 400 }.into()),
            }
        }
        404 => anyhow::bail!("{url} has no stream of verdicts, so it is no coordinator, or one of an older release"),
        status => Err(ServerError::Status { url: url.clone(), status }.into()),
    }
}

impl Stream {
    /// Reads one event: its id, and the verdict if there is one.
    async fn event(&mut self) -> anyhow::Result<(Option<String>, Option<Event>)> {
        let end = loop {
            if let Some(end) = self.read.windows(2).position(|two| two == b"\n\n") {
                break end + 2;
            }
            anyhow::ensure!(self.read.len() <= EVENT_BYTES_MAX, "an event has more than {EVENT_BYTES_MAX} bytes");
            let piece = self.response.chunk().await.map_err(reqwest::Error::without_url)?.context("the coordinator ended the stream")?;
            self.read.extend_from_slice(&piece);
        };
        let event: Vec<u8> = self.read.drain(..end).collect();
        let event = String::from_utf8(event).context("reading an event")?;
        let field = |name| event.lines().find_map(|line| line.strip_prefix(name));
        let data = field("data: ").map(serde_json::from_str).transpose().context("reading an event")?;
        Ok((field("id: ").map(str::to_owned), data))
    }
}
