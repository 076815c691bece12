//! A server on a loopback port that follows GitHub's REST API for the comments of one pull request.

use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard};
use std::thread;

use serde_json::{Value, json};

use super::Runner;

const REPOSITORY: &str = "team/app";
const NUMBER: &str = "7";
const BODY_CHARS_MAX: usize = 65_536;
const PAGE_SIZE_DEFAULT: usize = 30;
const PAGE_SIZE_MAX: usize = 100;

/// A pull request whose server runs until the test program ends.
#[derive(Debug)]
pub struct PullRequest {
    url: String,
    state: Arc<Mutex<State>>,
}

/// A comment on a pull request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Comment {
    /// The login of its author.
    pub author: String,
    /// Its Markdown.
    pub body: String,
}

#[derive(Debug, Default)]
struct State {
    /// The id of a comment is its position, from one.
    comments: Vec<Comment>,
    /// The status that every request to write gets.
    refusal: Option<u16>,
}

struct Response {
    status: u16,
    body: Value,
    /// The number of the next page, if there is one.
    next: Option<usize>,
}

impl PullRequest {
    /// The job's token, which is the only one that the server accepts.
    pub const TOKEN: &str = "token-of-the-job";
    /// The author of the comments that the job's token posts.
    pub const BOT: &str = "github-actions[bot]";

    /// Starts the server of a pull request without comments.
    pub fn open() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let pull = Self { url: format!("http://{}", listener.local_addr().expect("bound")), state: Arc::default() };
        let state = Arc::clone(&pull.state);
        thread::spawn(move || {
            for connection in listener.incoming().flatten() {
                // The client reports a connection that breaks.
                let _ = serve(&connection, &state);
            }
        });
        pull
    }

    /// Gives a runner the event, token and variables of a job for this pull request.
    pub fn trigger<'a>(&self, runner: Runner<'a>) -> Runner<'a> {
        runner
            .context("github.event_name", "pull_request")
            .context("github.event.pull_request.number", NUMBER)
            .context("github.repository", REPOSITORY)
            .context("github.token", Self::TOKEN)
            .variable("GITHUB_API_URL", &self.url)
    }

    /// Adds a comment.
    pub fn add(&self, author: &str, body: &str) {
        self.state().comments.push(Comment { author: author.to_owned(), body: body.to_owned() });
    }

    /// Answers every later request to write with this status.
    pub fn refuse(&self, status: u16) {
        self.state().refusal = Some(status);
    }

    /// All comments, the oldest first.
    pub fn comments(&self) -> Vec<Comment> {
        self.state().comments.clone()
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("the server has not panicked")
    }
}

fn serve(mut connection: &TcpStream, state: &Mutex<State>) -> io::Result<()> {
    let mut reader = BufReader::new(connection);
    let head: Vec<_> = reader.by_ref().lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
    let header = |name: &str| head.iter().filter_map(|line| line.split_once(": ")).find(|(own, _)| own.eq_ignore_ascii_case(name));
    let mut body = vec![0; header("content-length").and_then(|(_, length)| length.parse().ok()).unwrap_or(0)];
    reader.read_exact(&mut body)?;
    let words: Vec<_> = head.first().into_iter().flat_map(|line| line.split(' ')).collect();
    let [method, target, _] = words.as_slice() else { return Ok(()) };
    let token = header("authorization").and_then(|(_, value)| value.strip_prefix("Bearer "));
    let Response { status, body, next } = if token == Some(PullRequest::TOKEN) {
        state.lock().expect("the test has not panicked").answer(method, target, &body)
    } else {
        Response::of(401)
    };
    let own = connection.local_addr()?;
    let link = next.map(|page| format!("Link: <http://{own}/repos/{REPOSITORY}/issues/{NUMBER}/comments?page={page}>; rel=\"next\"\r\n"));
    let body = body.to_string();
    write!(
        connection,
        "HTTP/1.1 {status} -\r\n{}Content-Length: {}\r\nConnection: close\r\n\r\n{body}",
        link.unwrap_or_default(),
        body.len()
    )
}

impl State {
    fn answer(&mut self, method: &str, target: &str, content: &[u8]) -> Response {
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let path = path.strip_prefix(&format!("/repos/{REPOSITORY}/issues/")).unwrap_or_default();
        let is_list = path == format!("{NUMBER}/comments");
        if method == "GET" {
            return if is_list { self.page(query) } else { Response::of(404) };
        }
        if let Some(status) = self.refusal {
            return Response::of(status);
        }
        let content: Value = serde_json::from_slice(content).unwrap_or_default();
        let Some(body) = content["body"].as_str().filter(|body| body.chars().count() <= BODY_CHARS_MAX) else { return Response::of(422) };
        if method == "POST" && is_list {
            self.comments.push(Comment { author: PullRequest::BOT.to_owned(), body: body.to_owned() });
            return Response::of(201);
        }
        // As on GitHub, a token with write permission can edit anybody's comment.
        let position = path.strip_prefix("comments/").and_then(|id| id.parse::<usize>().ok()?.checked_sub(1));
        let Some(comment) = position.filter(|_| method == "PATCH").and_then(|position| self.comments.get_mut(position)) else {
            return Response::of(404);
        };
        body.clone_into(&mut comment.body);
        Response::of(200)
    }

    fn page(&self, query: &str) -> Response {
        let parameter = |name: &str| query.split('&').find_map(|pair| pair.strip_prefix(name)?.parse::<usize>().ok());
        let size = parameter("per_page=").unwrap_or(PAGE_SIZE_DEFAULT).min(PAGE_SIZE_MAX);
        let page = parameter("page=").unwrap_or(1).max(1);
        let comments = self.comments.iter().zip(1_usize..).skip((page - 1) * size).take(size);
        let body = comments.map(|(comment, id)| json!({ "id": id, "user": { "login": comment.author }, "body": comment.body })).collect();
        Response { status: 200, body, next: (self.comments.len() > page * size).then_some(page + 1) }
    }
}

impl Response {
    fn of(status: u16) -> Self {
        Self { status, body: json!({}), next: None }
    }
}
