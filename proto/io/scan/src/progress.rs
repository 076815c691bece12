//! Shows on stderr how far an audit is, what it does, and when it will be done.

use std::time::Duration;

use indicatif::{MultiProgress, ProgressBar, ProgressState, ProgressStyle};
use quorate_proto::Purl;
use quorate_report::text::plain;

/// Longest outcome that is shown.
const WORDS_CHARS_MAX: usize = 80;

/// The progress of an audit. A terminal shows a bar, and below it the packages at work. Elsewhere each package that ends has a line.
pub struct Progress {
    lines: MultiProgress,
    bar: ProgressBar,
    /// Packages that end at once, and say nothing about the time that the others take.
    instant: u64,
}

/// The line of a package at work.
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

    /// Adds the line of a package.
    pub fn line(&self, package: &Purl) -> Line {
        let bar = self.lines.add(ProgressBar::new_spinner().with_style(style("  {msg} {elapsed}")).with_message(package.to_string()));
        bar.enable_steady_tick(Duration::from_secs(1));
        Line { package: package.clone(), bar }
    }

    /// Counts the account of a package, and prints its alarm.
    pub fn accounted(&self, alarm: Option<String>) {
        self.bar.inc(1);
        if let Some(alarm) = alarm {
            self.lines.suspend(|| eprintln!("{alarm}"));
        }
    }

    /// Counts a package, and prints its outcome.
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
    /// Shows what is being done with the package.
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

/// The time that the rest takes, if it goes on as before. Empty before the first package has ended.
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
