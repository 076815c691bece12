//! Shows a scan's progress on stderr: how many packages are done, which are being checked, and the estimated time left.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, mpsc};
use std::time::{Duration, Instant};

use indicatif::{MultiProgress, ProgressBar, ProgressState, ProgressStyle};
use quorate_proto::Purl;
use quorate_report::text::{count, plain, visible};

/// The maximum number of characters shown of a package's outcome.
const WORDS_CHARS_MAX: usize = 80;
/// How often a line of progress is printed outside a terminal while packages are compared.
const COMPARISON_INTERVAL: Duration = Duration::from_secs(5);
/// The same while packages are built, which can take hours.
const BUILD_INTERVAL: Duration = Duration::from_secs(30);
/// The maximum number of slow packages that a line of progress names.
const SLOW_NAMED_MAX: usize = 3;

/// The packages that are being checked, each with the time at which its check began.
type Running = Mutex<BTreeMap<Purl, Instant>>;

/// The progress display of a scan or audit.
///
/// On a terminal, it shows a progress bar above the packages that are being checked. If stderr is not a terminal, it prints a line every
/// few seconds instead, which names the packages that take long.
pub struct Progress {
    lines: MultiProgress,
    bar: ProgressBar,
    /// The number of packages that need no work. They are left out of the time estimate, because they finish immediately.
    instant: u64,
    running: Arc<Running>,
    /// Dropping this sender ends the thread that prints the lines.
    _printing: mpsc::Sender<()>,
}

/// The status line of a package that is being checked. The line disappears when this value is dropped.
pub struct Line {
    package: Purl,
    bar: ProgressBar,
    running: Arc<Running>,
}

impl Progress {
    /// Starts showing the progress of the source comparisons of `all` packages, of which `instant` need no work.
    pub fn begin(all: usize, instant: usize) -> Self {
        Self::with_interval(all, instant, COMPARISON_INTERVAL)
    }

    /// Like [`Self::begin`], for builds.
    pub fn begin_builds(all: usize, instant: usize) -> Self {
        Self::with_interval(all, instant, BUILD_INTERVAL)
    }

    fn with_interval(all: usize, instant: usize, interval: Duration) -> Self {
        let instant = instant as u64;
        let left = move |state: &ProgressState, to: &mut dyn std::fmt::Write| {
            let _ =
                to.write_str(&time_left(state.elapsed(), state.pos().saturating_sub(instant), state.len().unwrap_or_default() - instant));
        };
        let lines = MultiProgress::new();
        let bar = lines.add(ProgressBar::new(all as u64).with_style(style("{pos}/{len} {bar:30} {left}").with_key("left", left)));
        let running = Arc::<Running>::default();
        let (printing, ended) = mpsc::channel();
        if bar.is_hidden() {
            let bar = bar.clone();
            let running = Arc::clone(&running);
            // A thread of its own keeps printing while the runtime's threads are busy.
            std::thread::spawn(move || {
                while ended.recv_timeout(interval) == Err(mpsc::RecvTimeoutError::Timeout) {
                    let left = time_left(bar.elapsed(), bar.position().saturating_sub(instant), all as u64 - instant);
                    let ages = locked(&running).iter().map(|(package, began)| (began.elapsed(), label(package))).collect();
                    eprintln!("{}", status(&format!("{} of {}", bar.position(), count(all, "package")), &left, ages, interval));
                }
            });
        } else {
            bar.enable_steady_tick(Duration::from_secs(1));
        }
        Self { lines, bar, instant, running, _printing: printing }
    }

    /// Adds a status line for `package` below the progress bar.
    pub fn line(&self, package: &Purl) -> Line {
        let bar = self.lines.add(ProgressBar::new_spinner().with_style(style("  {msg} {elapsed}")).with_message(label(package)));
        if !bar.is_hidden() {
            bar.enable_steady_tick(Duration::from_secs(1));
        }
        locked(&self.running).insert(package.clone(), Instant::now());
        Line { package: package.clone(), bar, running: Arc::clone(&self.running) }
    }

    /// Prints a line on stderr, above the progress bar.
    pub fn print(&self, line: &str) {
        self.lines.suspend(|| eprintln!("{line}"));
    }

    /// Advances the progress bar after a package's source comparison, and prints the warning `alarm` if there is one.
    pub fn accounted(&self, alarm: Option<String>) {
        self.bar.inc(1);
        if let Some(alarm) = alarm {
            self.print(&alarm);
        }
    }

    /// Advances the progress bar after a package has finished, and prints its outcome, `words`.
    pub fn ended(&self, package: &Purl, words: &str) {
        self.bar.inc(1);
        let words: String = plain(words).chars().take(WORDS_CHARS_MAX).collect();
        if self.bar.is_hidden() {
            let (done, all) = (self.bar.position(), self.bar.length().unwrap_or_default());
            let left = if done == all {
                "done".to_owned()
            } else {
                time_left(self.bar.elapsed(), done.saturating_sub(self.instant), all - self.instant)
            };
            eprintln!("[{done} of {all}{}{left}] {package}  {words}", if left.is_empty() { "" } else { ", " });
        } else {
            self.bar.println(format!("{package}  {words}"));
        }
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}

impl Line {
    /// Shows the current `activity` next to the package's name.
    pub fn show(&self, activity: &str) {
        self.bar.set_message(format!("{}  {activity}", label(&self.package)));
    }
}

impl Drop for Line {
    fn drop(&mut self) {
        locked(&self.running).remove(&self.package);
        self.bar.finish_and_clear();
    }
}

/// Returns a release's name and version as people write them, such as `@scope/name@1.0.0`.
fn label(package: &Purl) -> String {
    let version = package.version().map_or_default(|version| format!("@{version}"));
    visible(&format!("{}{version}", package.path()))
}

fn locked(running: &Running) -> MutexGuard<'_, BTreeMap<Purl, Instant>> {
    running.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Returns a line of progress. Of the `running` packages, it names those that have taken longest, if they have taken at least `slow`.
fn status(done: &str, left: &str, mut running: Vec<(Duration, String)>, slow: Duration) -> String {
    running.retain(|(age, _)| *age >= slow);
    running.sort_by(|one, other| other.cmp(one));
    let mut named: Vec<_> =
        running.iter().take(SLOW_NAMED_MAX).map(|(age, name)| format!("{} ({} s)", plain(name), age.as_secs())).collect();
    if running.len() > SLOW_NAMED_MAX {
        named.push(format!("and {} more", running.len() - SLOW_NAMED_MAX));
    }
    let left = if left.is_empty() { String::new() } else { format!(", {left}") };
    let waiting = if named.is_empty() { String::new() } else { format!("; still working on {}", named.join(", ")) };
    format!("progress: {done}{left}{waiting}")
}

fn style(template: &str) -> ProgressStyle {
    ProgressStyle::with_template(template).expect("a constant template")
}

/// Estimates the remaining time from the average speed so far, as text. Returns an empty string if there is no useful estimate.
fn time_left(elapsed: Duration, done: u64, all: u64) -> String {
    if done == 0 {
        return String::new();
    }
    match elapsed.as_secs() * (all - done) / done {
        _ if done == all => "done".to_owned(),
        // The last packages are the slowest, so the average says little about them.
        0..120 => String::new(),
        seconds @ 120..7200 => format!("about {} min left", seconds.div_ceil(60)),
        seconds => format!("about {} h left", seconds.div_ceil(3600)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_of_progress_names_only_the_slowest_packages() {
        let line = |ages: &[u64]| {
            let running = ages.iter().map(|age| (Duration::from_secs(*age), format!("p{age}"))).collect();
            status("7 of 40 packages", "about 2 min left", running, COMPARISON_INTERVAL)
        };
        assert_eq!(line(&[1, 4]), "progress: 7 of 40 packages, about 2 min left");
        assert!(line(&[6, 1, 30, 9, 5]).ends_with("left; still working on p30 (30 s), p9 (9 s), p6 (6 s), and 1 more"));
    }

    #[test]
    fn a_scoped_name_is_shown_without_escapes() {
        assert_eq!(label(&"pkg:npm/%40scope/name@1.0.0".parse().expect("a package URL")), "@scope/name@1.0.0");
    }

    #[test]
    fn the_time_left_follows_from_what_is_done() {
        let left = |minutes: u64, done| time_left(Duration::from_secs(60 * minutes), done, 40);
        assert_eq!(left(1, 0), "");
        assert_eq!(left(1, 39), "");
        assert_eq!(left(10, 10), "about 30 min left");
        assert_eq!(left(60, 4), "about 9 h left");
        assert_eq!(left(60, 40), "done");
    }
}
