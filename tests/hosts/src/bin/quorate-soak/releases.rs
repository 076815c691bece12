//! The releases of the soak run, and their right verdicts.

use std::collections::VecDeque;
use std::sync::mpsc::Sender;
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use quorate_devnet::upstream::project::Project;
use quorate_devnet::upstream::{Kind, Upstream};
use serde_json::Value;

use crate::network::Network;

const PACKAGES: u8 = 100;

/// One release in this many is hijacked. It has no divisor in common with the number of packages, so all of them get their turn.
const HIJACKED: u32 = 49;

/// The age of each package's first release. So the others have a predecessor, as in real packages.
const FIRST_RELEASE_AGE: Duration = Duration::from_hours(30 * 24);

/// Most releases in one question.
const BATCH: usize = 50;

#[derive(Clone, Debug)]
pub(crate) struct Release {
    package: String,
    pub(crate) is_hijacked: bool,
}

pub(crate) fn packages() -> Vec<String> {
    (0..PACKAGES).map(|n| format!("soak{}{}", char::from(b'a' + n / 26), char::from(b'a' + n % 26))).collect()
}

/// Publishes releases at a steady rate, and reports each. Blocks.
pub(crate) fn publish(upstream: &Upstream, count: u32, span: Duration, published: &Sender<Release>) -> anyhow::Result<()> {
    let mut projects = packages().iter().map(|name| Project::new(upstream, Kind::Pypi, name)).collect::<Result<Vec<_>, _>>()?;
    let began = Instant::now();
    for number in 0..count {
        std::thread::sleep((span * number / count).saturating_sub(began.elapsed()));
        let (round, project) = (number / u32::from(PACKAGES), &mut projects[number as usize % usize::from(PACKAGES)]);
        let is_hijacked = round > 0 && number.is_multiple_of(HIJACKED);
        project.age = if round == 0 { FIRST_RELEASE_AGE } else { Duration::ZERO };
        let upload = project.release(&format!("1.{round}.0"), is_hijacked)?;
        let release = Release { package: upload.package.to_string(), is_hijacked };
        upstream.publish(&[upload]);
        published.send(release)?;
    }
    Ok(())
}

/// Takes the oldest releases off the list as long as a consumer gets their right verdicts, and returns whether there were any.
pub(crate) async fn settle(network: &Network, open: &mut VecDeque<Release>) -> anyhow::Result<bool> {
    let before = open.len();
    while !open.is_empty() {
        let asked: Vec<_> = open.iter().take(BATCH).cloned().collect();
        let settled = have_verdicts(network, &asked).await?.into_iter().take_while(|has_verdict| *has_verdict).count();
        open.drain(..settled);
        if settled < asked.len() {
            break;
        }
    }
    Ok(open.len() < before)
}

/// Divides releases into those with a verdict and those without.
pub(crate) async fn divide(network: &Network, releases: &[Release]) -> anyhow::Result<(Vec<Release>, Vec<Release>)> {
    let (mut judged, mut pending) = (Vec::new(), Vec::new());
    for asked in releases.chunks(BATCH) {
        for (release, has_verdict) in asked.iter().zip(have_verdicts(network, asked).await?) {
            if has_verdict { &mut judged } else { &mut pending }.push(release.clone());
        }
    }
    Ok((judged, pending))
}

/// Whether a consumer gets a verdict, for each release. A wrong verdict is an error.
async fn have_verdicts(network: &Network, releases: &[Release]) -> anyhow::Result<Vec<bool>> {
    let said = network.verify(&releases.iter().map(|release| release.package.clone()).collect::<Vec<_>>()).await?;
    let said: Value = serde_json::from_str(&said).context("reading the output of `verify`")?;
    let answers = said["artifacts"].as_array().with_context(|| format!("`verify` has failed: {said}"))?;
    let has_verdict = |release: &Release| {
        let answer = answers.iter().find(|artifact| artifact["package"] == release.package.as_str());
        let state = answer.and_then(|answer| answer["state"].as_str()).unwrap_or("pending");
        let right = if release.is_hijacked { "suspect" } else { "reproduced" };
        ensure!(state == "pending" || state == right, "{release:?} is `{state}`: {answer:?}");
        Ok(state == right)
    };
    releases.iter().map(has_verdict).collect()
}
