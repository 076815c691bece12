//! Accepts connections and serves HTTP/1.1 and HTTP/2 on one port.

use std::pin::pin;
use std::time::{Duration, SystemTime};

use axum::extract::ConnectInfo;
use axum::http::{HeaderValue, header};
use axum::middleware::map_response;
use axum::response::Response;
use axum::{Extension, Router};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto::Builder;
use hyper_util::service::TowerToHyperService;
use tokio::io::{AsyncBufReadExt as _, AsyncRead, AsyncWrite, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;

use crate::shares::Shares;
use crate::tls::Tls;

/// Time without data after which an HTTP/2 client gets a ping.
const PING_EVERY: Duration = Duration::from_mins(1);

/// Time limit for the answer to a ping.
const PING_TIMEOUT: Duration = Duration::from_secs(20);

/// Most concurrent requests on one HTTP/2 connection.
const STREAMS_MAX: u32 = 64;

/// Pause after an error of `accept`. The usual cause is that no file descriptors are left.
const PAUSE: Duration = Duration::from_secs(1);

/// Limits for connections.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// Most connections at the same time. If there is one more, the network with the most connections loses its oldest one.
    /// Each connection needs a file descriptor, so keep this far below the limit of the process.
    pub connections_max: usize,
    /// Time limit for the first byte of a connection and for the head of an HTTP/1.1 request. Unused HTTP/1.1 connections
    /// close after this time as well.
    pub head_timeout: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        Self { connections_max: 512, head_timeout: Duration::from_secs(30) }
    }
}

/// Serves `routes` until `stop` completes, then waits for the requests in progress. Routes can read the client's address
/// from `ConnectInfo<SocketAddr>`.
pub async fn serve(listener: TcpListener, routes: Router, limits: Limits, stop: impl Future<Output = ()>) {
    serve_with(None, listener, routes, limits, stop).await;
}

/// As [`serve`], over TLS if that is given.
pub async fn serve_with(mut tls: Option<Tls>, listener: TcpListener, routes: Router, limits: Limits, stop: impl Future<Output = ()>) {
    let routes = routes.layer(map_response(async |response| with_date(response, SystemTime::now())));
    let shares = Shares::new(limits.connections_max);
    let (stopping, stopped) = watch::channel(());
    let mut answering = JoinSet::new();
    let mut stop = pin!(stop);
    loop {
        tokio::select! {
            () = &mut stop => break,
            accepted = listener.accept() => match accepted {
                Ok((stream, from)) => {
                    let (share, lost) = shares.take(from.ip(), 1);
                    let routes = routes.clone().layer(Extension(ConnectInfo(from)));
                    let answers = greet(stream, tls.as_mut().map(Tls::acceptor), routes, limits.head_timeout, stopped.clone());
                    answering.spawn(async move {
                        tokio::select! {
                            () = answers => {}
                            () = lost.told() => tracing::debug!(%from, "connection was closed to make room for another"),
                        }
                        drop(share);
                    });
                }
                Err(error) => {
                    tracing::warn!(%error, "accepting a connection failed: check the limit of open files");
                    sleep(PAUSE).await;
                }
            },
            Some(_) = answering.join_next() => {}
        }
    }
    // Closing the listener first refuses new connections. Dropping `stopping` then tells the open ones to finish.
    drop((listener, stopping));
    while answering.join_next().await.is_some() {}
}

/// Sets the `Date` header, with which nodes check their clocks. Hyper would set it too, but its cached value stays in the future after
/// the system's clock was set back.
fn with_date(mut response: Response, now: SystemTime) -> Response {
    if let Ok(date) = HeaderValue::try_from(httpdate::fmt_http_date(now)) {
        response.headers_mut().entry(header::DATE).or_insert(date);
    }
    response
}

async fn greet(stream: TcpStream, tls: Option<TlsAcceptor>, routes: Router, head_timeout: Duration, stopped: watch::Receiver<()>) {
    // Without this, a small answer waits until the client has acknowledged the previous one.
    if let Err(error) = stream.set_nodelay(true) {
        tracing::debug!(%error, "connection closed at once");
    }
    // The server's own time limits start only after it has detected the version of HTTP.
    if !matches!(timeout(head_timeout, stream.peek(&mut [0])).await, Ok(Ok(1))) {
        return;
    }
    let Some(tls) = tls else { return answer(stream, routes, head_timeout, stopped).await };
    let handshake = async {
        let mut stream = BufReader::new(tls.accept(stream).await?);
        stream.fill_buf().await?;
        std::io::Result::Ok(stream)
    };
    match timeout(head_timeout, handshake).await {
        Ok(Ok(stream)) => answer(stream, routes, head_timeout, stopped).await,
        Ok(Err(error)) => tracing::debug!(%error, "TLS handshake failed"),
        Err(_) => {}
    }
}

async fn answer(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    routes: Router,
    head_timeout: Duration,
    mut stopped: watch::Receiver<()>,
) {
    let mut builder = Builder::new(TokioExecutor::new());
    builder.http1().timer(TokioTimer::new()).header_read_timeout(head_timeout);
    let mut http2 = builder.http2();
    http2.timer(TokioTimer::new()).keep_alive_interval(PING_EVERY).keep_alive_timeout(PING_TIMEOUT).max_concurrent_streams(STREAMS_MAX);
    let service = TowerToHyperService::new(routes);
    let mut connection = pin!(builder.serve_connection(TokioIo::new(stream), service));
    let ended = tokio::select! {
        ended = connection.as_mut() => ended,
        // The channel carries no values. It reports the stop by being dropped.
        _ = stopped.changed() => {
            connection.as_mut().graceful_shutdown();
            connection.await
        }
    };
    if let Err(error) = ended {
        tracing::trace!(%error, "connection ended with an error");
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use std::net::SocketAddr;

    use axum::routing::get;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::TcpSocket;
    use tokio::sync::oneshot;

    use super::*;

    /// Starts a server that answers with the client's address. Returns its address, and the handles to stop it.
    async fn server(limits: Limits) -> (SocketAddr, oneshot::Sender<()>, tokio::task::JoinHandle<()>) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let routes = Router::new().route("/", get(async |ConnectInfo(from): ConnectInfo<SocketAddr>| from.ip().to_string()));
        let (stop, stopped) = oneshot::channel();
        let serving = serve(listener, routes, limits, async { drop(stopped.await) });
        (address, stop, tokio::spawn(serving))
    }

    async fn connect(own: [u8; 4], to: SocketAddr) -> TcpStream {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind((own, 0).into()).unwrap();
        socket.connect(to).await.unwrap()
    }

    /// Reads until the server closes the connection.
    async fn rest(stream: &mut TcpStream) -> String {
        let mut bytes = Vec::new();
        // A connection that was reset still returns the bytes received before.
        let _ = timeout(Duration::from_mins(1), stream.read_to_end(&mut bytes)).await.expect("the other side ends it");
        String::from_utf8(bytes).unwrap()
    }

    async fn ask(own: [u8; 4], to: SocketAddr) -> String {
        let mut stream = connect(own, to).await;
        stream.write_all(b"GET / HTTP/1.1\r\nhost: q\r\nconnection: close\r\n\r\n").await.unwrap();
        rest(&mut stream).await
    }

    #[test]
    fn the_date_header_follows_a_clock_that_is_set_back() {
        let date_at =
            |hours| with_date(Response::default(), SystemTime::UNIX_EPOCH + Duration::from_hours(hours)).headers()["date"].clone();
        assert_eq!(date_at(3), "Thu, 01 Jan 1970 03:00:00 GMT");
        assert_eq!(date_at(1), "Thu, 01 Jan 1970 01:00:00 GMT");
    }

    #[tokio::test]
    async fn connections_without_a_complete_request_are_closed() {
        let (address, _stop, _) = server(Limits { head_timeout: Duration::from_millis(250), ..Limits::default() }).await;
        for said in ["", "GET / HTTP/1.1\r\nhos", "GET / HTTP/1.1\r\nhost: q\r\n\r\n"] {
            let mut stream = connect([127, 0, 0, 2], address).await;
            stream.write_all(said.as_bytes()).await.unwrap();
            assert_eq!(rest(&mut stream).await.ends_with("127.0.0.2"), said.ends_with("\r\n\r\n"), "{said:?}");
        }
    }

    #[tokio::test]
    async fn a_client_that_holds_all_connections_loses_its_oldest_ones() {
        let (address, _stop, _) = server(Limits { connections_max: 8, head_timeout: Duration::from_hours(1) }).await;
        let mut honest = connect([127, 0, 0, 1], address).await;
        let mut held = Vec::new();
        for _ in 0..20 {
            held.push(connect([127, 0, 0, 2], address).await);
        }
        assert!(ask([127, 0, 0, 3], address).await.ends_with("127.0.0.3"));
        for stream in &mut held[..12] {
            assert_eq!(rest(stream).await, "");
        }
        honest.write_all(b"GET / HTTP/1.1\r\nhost: q\r\nconnection: close\r\n\r\n").await.unwrap();
        assert!(rest(&mut honest).await.ends_with("127.0.0.1"), "the first of all, and one of few");
    }

    #[tokio::test]
    async fn stopping_closes_unused_connections() {
        let (address, stop, serving) = server(Limits::default()).await;
        let mut stream = connect([127, 0, 0, 1], address).await;
        stream.write_all(b"GET / HTTP/1.1\r\nhost: q\r\n\r\n").await.unwrap();
        let mut first = [0; 1];
        stream.read_exact(&mut first).await.unwrap();
        drop(stop);
        assert!(rest(&mut stream).await.ends_with("127.0.0.1"));
        timeout(Duration::from_mins(1), serving).await.unwrap().unwrap();
    }
}
