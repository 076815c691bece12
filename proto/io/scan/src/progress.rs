//! Shows a scan's progress on stderr: how many packages are done, which are being checked, and the estimated time left.

use std::time::Duration;

use indicatif::{MultiProgress, ProgressBar, ProgressState, ProgressStyle};
use quorate_proto::Purl;
use quorate_report::text::plain;

/// The maximum number of characters shown of a package's outcome.
const WORDS_CHARS_MAX: usize = 80;

/// The progress display of a scan or audit.
///
/// On a terminal, it shows a progress bar above the packages that are being checked. If stderr is not a terminal, [`Self::ended`] prints
/// one line for each finished package instead.
pub struct Progress {
    lines: MultiProgress,
    bar: ProgressBar,
    /// The number of packages that need no work. They are left out of the time estimate, because they finish immediately.
    instant: u64,
}

/// The status line of a package that is being checked. The line disappears when this value is dropped.
pub struct Line {
    package: Purl,
    bar: ProgressBar,
}

impl Progress {
    /// Starts showing the progress of `all` packages, of which `instant` need no work.
    pub fn begin(all: usize, instant: usize) -> Self {
        let instant = instant as u64;
        let left = move |state: &ProgressState, to: &mut dyn std::fmt::Write| {
            let _ =
                to.write_str(&time_left(state.elapsed(), state.pos().saturating_sub(instant), state.len().unwrap_or_default() - instant));
        };
        let lines = MultiProgress::new();
        let bar = lines.add(ProgressBar::new(all as u64).with_style(style("{pos}/{len} {bar:30} {left}").with_key("left", left)));
        bar.enable_steady_tick(Duration::from_secs(1));
        Self { lines, bar, instant }
    }

    /// Adds a status line for `package` below the progress bar.
    pub fn line(&self, package: &Purl) -> Line {
        let bar = self.lines.add(ProgressBar::new_spinner().with_style(style("  {msg} {elapsed}")).with_message(package.to_string()));
        bar.enable_steady_tick(Duration::from_secs(1));
        Line { package: package.clone(), bar }
    }

    /// Advances the progress bar after a package's source comparison, and prints the warning `alarm` if there is one.
    pub fn accounted(&self, alarm: Option<String>) {
        self.bar.inc(1);
        if let Some(alarm) = alarm {
            self.lines.suspend(|| eprintln!("{alarm}"));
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
        self.bar.set_message(format!("{}  {activity}", self.package));
    }
}

impl Drop for Line {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}

fn style(template: &str) -> ProgressStyle {
    ProgressStyle::with_template(template).expect("a constant template")
}

/// Estimates the remaining time from the average speed so far, as text. Returns an empty string until the first package has finished.
fn time_left(elapsed: Duration, done: u64, all: u64) -> String {
    if done == 0 {
        return String::new();
    }
    match elapsed.as_secs() * (all - done) / done {
        _ if done == all => "done".to_owned(),
        0..60 => "less than a minute left".to_owned(),
        seconds @ 60..7200 => format!("about {} min left", seconds.div_ceil(60)),
        seconds => format!("about {} h left", seconds.div_ceil(3600)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_left_follows_from_what_is_done() {
        let left = |minutes: u64, done| time_left(Duration::from_secs(60 * minutes), done, 40);
        assert_eq!(left(1, 0), "");
        assert_eq!(left(1, 39), "less than a minute left");
        assert_eq!(left(10, 10), "about 30 min left");
        assert_eq!(left(60, 4), "about 9 h left");
        assert_eq!(left(60, 40), "done");
    }
}
