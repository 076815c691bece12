//! Prints the shares of accused, downgraded and notable releases, and the times, and holds them against the goals.

use std::collections::{BTreeMap, BTreeSet};

use crate::row::{Answer, Row, Rows, Standing, label};

const ACCUSED_OR_DOWNGRADED_PER_1000_MAX: usize = 7;
const LONG_HOLDS_PER_1000_MAX: usize = 35;
/// How much longer than in an earlier run the account may take.
const TIME_RATIO_MAX: f64 = 4.0 / 3.0;
/// How many of the slowest packages are named.
const SLOWEST_NAMED: usize = 5;

/// Prints the summary. Returns whether the goals are met.
pub(crate) fn report(rows: &[Row]) -> anyhow::Result<bool> {
    let answers: Vec<_> = rows.iter().filter_map(Row::answer).collect();
    print_left_out(rows);
    anyhow::ensure!(!answers.is_empty(), "no release was judged");
    print_times(rows);
    print_kinds(&answers);
    print_causes(rows);
    let count = |standing| answers.iter().filter(|answer| answer.standing == standing).count();
    let (accused, downgraded, notable) = (count(Standing::Accused), count(Standing::Downgraded), count(Standing::Notable));
    let built = rows.iter().filter(|row| row.built.is_some()).count();
    let waiting = rows.iter().filter(|row| row.needs_build()).count();
    println!("\n{} releases judged, {built} with a build; {waiting} more need one, and count as they are", answers.len());
    println!("{accused} accused, {downgraded} downgraded, {notable} notable");
    let meets_first = print_share("accused or downgraded", [accused + downgraded, answers.len()], ACCUSED_OR_DOWNGRADED_PER_1000_MAX);
    let later: Vec<_> = answers.iter().filter(|answer| !answer.is_first_release()).collect();
    let long_holds = later.iter().filter(|answer| answer.has_long_hold()).count();
    Ok(print_share("held for 14 days, without first releases", [long_holds, later.len()], LONG_HOLDS_PER_1000_MAX) && meets_first)
}

/// Compares the times of the releases that both runs have accounted for. Returns whether the goal is met.
pub(crate) fn compare_times(rows: &[Row], earlier: &Rows) -> anyhow::Result<bool> {
    let pair = |row: &Row| Some((row.unbuilt.clone()?, earlier.get(&row.package.to_string())?.unbuilt.clone()?));
    let (now, before): (Vec<_>, Vec<_>) = rows.iter().filter_map(pair).unzip();
    anyhow::ensure!(!now.is_empty(), "the earlier run has none of these releases");
    let processor = |answers: &[Answer]| answers.iter().map(|answer| answer.processor_seconds).sum::<Option<f64>>();
    if let Some((now, before)) = processor(&now).zip(processor(&before)) {
        println!("processor time, with start-up and downloads: {now:.1} s, before {before:.1} s: {:.2} times", now / before);
    }
    let [seconds, seconds_before] = [&now, &before].map(|answers| answers.iter().map(own_seconds).sum::<f64>());
    let ratio = seconds / seconds_before;
    println!("{} accounts: {seconds:.1} s, before {seconds_before:.1} s: {ratio:.2} times; goal: at most {TIME_RATIO_MAX:.2}", now.len());
    Ok(ratio <= TIME_RATIO_MAX)
}

/// Leaves out the start of the engine and the download of the file, which would hide a part of the difference.
fn own_seconds(answer: &Answer) -> f64 {
    answer.seconds - ["prepare", "release"].into_iter().filter_map(|phase| answer.phases.get(phase)).sum::<f64>()
}

fn print_share(name: &str, [part, all]: [usize; 2], per_1000_max: usize) -> bool {
    let is_met = part * 1000 <= all * per_1000_max;
    let (tenths, word) = ((part * 10_000).div_ceil(all), if is_met { "met" } else { "MISSED" });
    println!("{name}: {part} of {all}, {}.{} in 1,000; goal: at most {per_1000_max}, {word}", tenths / 10, tenths % 10);
    is_met
}

/// Prints one line for each package and reason.
fn print_left_out(rows: &[Row]) {
    let mut counts = BTreeMap::<_, usize>::new();
    for row in rows.iter().filter(|row| row.answer().is_none()) {
        *counts.entry((row.package.without_version().to_string(), row.error.as_deref().unwrap_or_default())).or_default() += 1;
    }
    println!("\nLeft out: {}", counts.values().sum::<usize>());
    for ((package, reason), count) in counts {
        println!("{count:6}  {package}: {reason}");
    }
}

fn print_times(rows: &[Row]) {
    let (mut ecosystems, mut packages) = (BTreeMap::<_, Vec<_>>::new(), BTreeMap::<_, f64>::new());
    for (package, answer) in rows.iter().filter_map(|row| Some((&row.package, row.unbuilt.as_ref()?))) {
        ecosystems.entry(package.package_type()).or_default().push(answer.seconds);
        *packages.entry(package.without_version().to_string()).or_default() += answer.seconds;
    }
    println!("\nTime of the account:");
    for (ecosystem, mut times) in ecosystems {
        times.sort_by(f64::total_cmp);
        let (median, all) = (times[times.len() / 2], times.iter().sum::<f64>());
        println!("{:6}  {ecosystem}: median {median:.2} s, {all:.0} s for all", times.len());
    }
    let mut packages = Vec::from_iter(packages);
    packages.sort_by(|(_, a), (_, b)| b.total_cmp(a));
    let slowest: Vec<_> = packages.iter().take(SLOWEST_NAMED).map(|(package, seconds)| format!("{package} {seconds:.0} s")).collect();
    println!("        slowest: {}", slowest.join(", "));
}

fn print_kinds(answers: &[&Answer]) {
    let mut counts = BTreeMap::<_, usize>::new();
    for kind in answers.iter().flat_map(|answer| answer.departures().iter().map(label).collect::<BTreeSet<_>>()) {
        *counts.entry(kind).or_default() += 1;
    }
    println!("\nReleases with each kind of departure:");
    for (kind, count) in counts {
        println!("{count:6}  {kind}");
    }
}

fn print_causes(rows: &[Row]) {
    println!("\nAccused, downgraded, or held for 14 days:");
    let is_listed = |answer: &&Answer| answer.standing >= Standing::Downgraded || (answer.has_long_hold() && !answer.is_first_release());
    for (row, answer) in rows.iter().filter_map(|row| Some((row, row.answer().filter(is_listed)?))) {
        let note = if row.needs_build() { " (not built)" } else { "" };
        println!("  {:<10} {}{note}: {}", answer.standing.name(), row.package, answer.cause());
    }
}
