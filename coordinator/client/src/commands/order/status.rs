//! `quorate incident order status`: shows how nodes follow the orders in force. The numbers are the coordinator's; `verify` checks results.

use std::fmt::Write as _;

use quorate_proto::order::Order;
use quorate_proto::{Digest, FileName, Purl};
use quorate_report::text::{Paint, Tone, count, plain};
use quorate_tally::State;
use quorate_verify::Server;
use serde::{Deserialize, Serialize};

use crate::output::answer::Answer;
use crate::output::exit::Exit;
use crate::output::format::Format;
use crate::output::view::json_answer;

/// Largest list of orders, and largest answer about one.
const LIST_BYTES_MAX: usize = 16 << 20;
const ONE_BYTES_MAX: usize = 4 << 20;

#[derive(Default, Deserialize)]
struct List {
    orders: Vec<Listed>,
}

#[derive(Deserialize)]
struct Listed {
    digest: Digest,
}

/// How nodes follow one order.
#[derive(Serialize, Deserialize)]
struct Progress {
    digest: Digest,
    /// The signer, as the coordinator's policy names it.
    name: String,
    order: Order,
    truncated: bool,
    releases: Vec<Release>,
    /// Empty if the coordinator's release has no reports of nodes.
    #[serde(default)]
    operators: Vec<Follower>,
}

/// Whether an operator's nodes follow an order, by their reports.
#[derive(Serialize, Deserialize)]
pub(super) struct Follower {
    name: String,
    /// `None` if one of them does.
    refusal: Option<String>,
}

#[derive(Serialize, Deserialize)]
struct Release {
    package: Purl,
    files: Vec<FileRow>,
}

/// The numbers count operators.
#[derive(Serialize, Deserialize)]
struct FileRow {
    file: FileName,
    digest: Digest,
    state: Option<State>,
    committed: usize,
    results: usize,
    new: usize,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct StatusView<'a> {
    orders: &'a [Progress],
}

pub(super) async fn run(server: &Server, format: Format, paint: Paint) -> anyhow::Result<Answer> {
    let list: List = server.json(server.url(&["api", "v1", "orders"]), LIST_BYTES_MAX).await?.unwrap_or_default();
    let mut orders: Vec<Progress> = Vec::new();
    for listed in list.orders {
        // An order may end at any moment.
        orders.extend(progress(server, listed.digest).await?);
    }
    let is_done = orders.iter().all(|order| order.done() == order.releases.len());
    let exit = if is_done { Exit::Met } else { Exit::NotEnoughEvidence };
    let stdout = match format {
        Format::Json => json_answer("order status", exit, &StatusView { orders: &orders }),
        Format::Human if orders.is_empty() => "no rebuild request is active\n".to_owned(),
        Format::Human => orders.iter().map(|order| order.human(paint)).collect(),
    };
    let cut = orders.iter().any(|order| order.truncated);
    let notes = cut.then(|| "the coordinator has more files than it returned".to_owned()).into_iter().collect();
    Ok(Answer { stdout, notes, exit })
}

async fn progress(server: &Server, order: Digest) -> anyhow::Result<Option<Progress>> {
    Ok(server.json(server.url(&["api", "v1", "orders", &order.to_string()]), ONE_BYTES_MAX).await?)
}

/// Asks who follows an order that was just sent. The order stands if that fails, so the answer is then empty.
pub(super) async fn followers(server: &Server, order: Digest) -> Vec<Follower> {
    progress(server, order).await.ok().flatten().map_or_default(|progress| progress.operators)
}

/// Says how many operators follow an order, and why each of the others does not.
pub(super) fn followers_in_words(followers: &[Follower]) -> String {
    if followers.is_empty() {
        return String::new();
    }
    let following = followers.iter().filter(|follower| follower.refusal.is_none()).count();
    let mut text = format!("  the nodes of {following} of {} follow this request\n", count(followers.len(), "operator"));
    for Follower { name, refusal } in followers {
        if let Some(reason) = refusal {
            let _ = writeln!(text, "    not {}: {}", plain(name), plain(reason));
        }
    }
    text
}

impl Progress {
    /// Whether nodes with a result are to build, so that older results do not count.
    fn is_repeated(&self) -> bool {
        self.order.again || !self.order.way.is_usual()
    }

    /// The number of releases with a result.
    fn done(&self) -> usize {
        let counts = |file: &FileRow| if self.is_repeated() { file.new > 0 } else { file.results > 0 };
        self.releases.iter().filter(|release| release.files.iter().any(counts)).count()
    }

    fn human(&self, paint: Paint) -> String {
        let Order { until, reason, .. } = &self.order;
        let (done, releases) = (self.done(), count(self.releases.len(), "release"));
        let result = if self.is_repeated() { "new result" } else { "result" };
        let mut text =
            format!("{done} of {releases} with a {result}  {}, by {}, until {}\n", plain(reason), plain(&self.name), until.to_minute());
        for release in &self.releases {
            if release.files.is_empty() {
                let _ = writeln!(text, "  {} {}", paint.tone(Tone::Faint, &format!("{:<15}", "waiting")), release.package);
            }
            for file in &release.files {
                let state = format!("{:<15}", file.state.map_or("waiting", State::name));
                let _ =
                    writeln!(text, "  {state} {} of {}: {}", plain(file.file.as_str()), release.package, file.words(self.is_repeated()));
            }
        }
        text + &followers_in_words(&self.operators)
    }
}

impl FileRow {
    /// `is_repeated` says that only results of this very order count.
    fn words(&self, is_repeated: bool) -> String {
        let others = self.results.saturating_sub(self.new);
        let (results, others) = match others {
            0 => (self.results, String::new()),
            _ if is_repeated => (self.new, format!(", and {others} not built for this order")),
            _ => (self.results, format!(", {others} older than the order")),
        };
        let committed = if self.committed > 0 { format!(", {} to come", self.committed) } else { String::new() };
        format!("{}{others}{committed}", count(results, "result"))
    }
}
