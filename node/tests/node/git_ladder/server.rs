//! A forge on loopback: `git http-backend` behind a web server whose manner a test chooses.

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Read, Write};
use std::net::TcpListener;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::{Arc, Mutex};

use quorate_node::resolve::GitAccess;
use rustls::pki_types::PrivatePkcs8KeyDer;
use rustls::{ServerConfig, ServerConnection, StreamOwned};

use super::{World, through};

/// A request of git.
#[derive(Clone, Debug)]
pub(crate) struct Request {
    /// The repository's path, such as `owner/demo.git`.
    pub(crate) repository: String,
    pub(crate) body: String,
    /// `USER:TOKEN`, if git has sent them.
    pub(crate) login: Option<String>,
}

impl Request {
    /// Whether it asks for commits or files, and not for a listing.
    pub(crate) fn is_download(&self) -> bool {
        self.body.contains("want ")
    }
}

/// The forge's answer to a request.
#[derive(Clone)]
pub(crate) enum Manner {
    /// As large forges: omits file contents on request, and sends any object.
    Usual,
    /// As git without configuration: sends all contents.
    Unfiltered,
    /// Omits contents, but speaks the first protocol, which refuses single objects.
    FirstProtocol,
    Status(u16),
    /// Status 429, with these seconds in `Retry-After`.
    RetryAfter(u32),
    /// Status 200, with this error in git's own protocol.
    Error(String),
    /// Ends the connection without an answer.
    Cut,
    Redirect(String),
}

pub(crate) struct Server {
    pub(crate) url: String,
    requests: Arc<Mutex<Vec<Request>>>,
}

impl Server {
    /// Serves the world's folder `a+b` as `/a/b` and `/a/b.git`.
    pub(super) fn start(world: &World, manner: impl Fn(&Request) -> Manner + Send + 'static) -> Self {
        Self::serve(world.dir.path(), None, manner)
    }

    /// The same for the folders in `root`, and over HTTPS if there is a [`certificate`].
    pub(crate) fn serve(root: &Path, tls: Option<Arc<ServerConfig>>, manner: impl Fn(&Request) -> Manner + Send + 'static) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let scheme = if tls.is_some() { "https" } else { "http" };
        let server = Self { url: format!("{scheme}://{}", listener.local_addr().unwrap()), requests: Arc::default() };
        let (root, requests) = (root.to_owned(), Arc::clone(&server.requests));
        let manner = move |request: &Request| {
            requests.lock().unwrap().push(request.clone());
            manner(request)
        };
        std::thread::spawn(move || {
            for stream in listener.incoming() {
                let Some(tls) = &tls else {
                    answer(&mut stream.unwrap(), &root, &manner);
                    continue;
                };
                let mut stream = StreamOwned::new(ServerConnection::new(Arc::clone(tls)).unwrap(), stream.unwrap());
                answer(&mut stream, &root, &manner);
                stream.conn.send_close_notify();
                // Git may have hung up.
                let _ = stream.flush();
            }
        });
        server
    }

    /// Access to this server as the mirror of GitHub.
    pub(crate) fn access(&self) -> GitAccess {
        through(format!("{}/{{owner}}/{{name}}", self.url))
    }

    pub(crate) fn requests(&self) -> Vec<Request> {
        self.requests.lock().unwrap().clone()
    }
}

/// Makes a certificate for loopback, and writes it to a file for git.
pub(crate) fn certificate(file: &Path) -> Arc<ServerConfig> {
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let made = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    std::fs::write(file, made.cert.pem()).unwrap();
    let key = PrivatePkcs8KeyDer::from(made.signing_key.serialize_der());
    let config = ServerConfig::builder_with_provider(Arc::new(rustls::crypto::aws_lc_rs::default_provider()));
    let config = config.with_safe_default_protocol_versions().unwrap();
    Arc::new(config.with_no_client_auth().with_single_cert(vec![made.cert.der().clone()], key.into()).unwrap())
}

fn answer(stream: &mut (impl Read + Write), root: &Path, manner: impl Fn(&Request) -> Manner) {
    let mut reader = BufReader::new(&mut *stream);
    let head: Vec<_> = reader.by_ref().lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
    if head.is_empty() {
        return;
    }
    let headers: BTreeMap<_, _> = head.iter().filter_map(|line| line.split_once(": ")).collect();
    let header = |name| headers.get(name).copied().unwrap_or_default();
    let sent = reader.take(header("Content-Length").parse().unwrap_or(0));
    let is_packed = header("Content-Encoding") == "gzip";
    let body = if is_packed { std::io::read_to_string(flate2::read::GzDecoder::new(sent)) } else { std::io::read_to_string(sent) };
    let [method, target, _] = head[0].split(' ').collect::<Vec<_>>()[..] else { panic!("{head:?}") };
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    let verb = if method == "GET" { "/info/refs" } else { "/git-upload-pack" };
    let login = header("Authorization").strip_prefix("Basic ").map(|text| data_encoding::BASE64.decode(text.as_bytes()).unwrap());
    let login = login.map(|bytes| String::from_utf8(bytes).unwrap());
    let request = Request { repository: path[1..].trim_end_matches(verb).to_owned(), body: body.unwrap(), login };
    let (status, rest) = match manner(&request) {
        Manner::Status(status) => (status, b"\r\n".to_vec()),
        Manner::RetryAfter(seconds) => (429, format!("Retry-After: {seconds}\r\n\r\n").into_bytes()),
        Manner::Error(text) => {
            (200, format!("Content-Type: application/x-git-upload-pack-result\r\n\r\n{:04x}ERR {text}0000", text.len() + 8).into_bytes())
        }
        Manner::Cut => return,
        Manner::Redirect(to) => (301, format!("Location: {to}{verb}?{query}\r\n\r\n").into_bytes()),
        manner => {
            let folder = request.repository.trim_end_matches(".git").replace('/', "+");
            let mut git = Command::new("git");
            git.args(["-c", &format!("uploadpack.allowFilter={}", !matches!(manner, Manner::Unfiltered)), "http-backend"]);
            git.env("GIT_PROJECT_ROOT", root).env("GIT_HTTP_EXPORT_ALL", "1").env("PATH_INFO", format!("/{folder}/.git{verb}"));
            git.env("REQUEST_METHOD", method).env("QUERY_STRING", query).env("CONTENT_TYPE", header("Content-Type"));
            git.env("GIT_PROTOCOL", if matches!(manner, Manner::FirstProtocol) { "" } else { header("Git-Protocol") });
            let mut git = git.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
            git.stdin.take().unwrap().write_all(request.body.as_bytes()).unwrap();
            let output = git.wait_with_output().unwrap().stdout;
            (if output.starts_with(b"Status: 404") { 404 } else { 200 }, output)
        }
    };
    // Git may hang up after an error.
    let _ = stream.write_all(&[format!("HTTP/1.1 {status} X\r\nConnection: close\r\n").as_bytes(), &rest].concat());
}
