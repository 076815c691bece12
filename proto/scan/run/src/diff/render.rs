//! Lays out the output of `quorate diff` for a terminal.

use std::fmt::Write as _;

use quorate_inspect::inspector::changes::{ChangedFile, FileStatus, ReleaseChanges, TextDiff};
use quorate_proto::ArtifactSlot;
use quorate_report::text::{Paint, Tone, count, plain, source_line};

use super::{DiffOptions, comparison_note, status_word};

/// The statuses in the order in which the summary counts them.
const STATUSES: [Option<FileStatus>; 5] =
    [Some(FileStatus::Unexplained), Some(FileStatus::Unchecked), Some(FileStatus::Checked), Some(FileStatus::NotCode), None];

/// Keeps readers from taking `unchecked` for the decision about a file that a rebuild has already failed.
const UNCHECKED: &str = "Only a rebuild can check an unchecked file, and this diff uses none.\n\
    Run `quorate scan` to see whether a rebuild has failed the release.\n";

/// The changes in one published file, with the user's options.
pub(super) struct Page<'a> {
    pub(super) slot: &'a ArtifactSlot,
    pub(super) changes: &'a ReleaseChanges,
    pub(super) options: &'a DiffOptions,
    pub(super) paint: Paint,
}

impl Page<'_> {
    pub(super) fn render(&self) -> String {
        let is_wanted = |file: &&ChangedFile| self.options.path.as_ref().is_none_or(|part| file.path.contains(part));
        let files: Vec<_> = self.changes.files.iter().filter(is_wanted).collect();
        let mut text = format!("{}\n{}\n", self.title(), self.counts());
        if self.changes.files.iter().any(|file| file.status() == Some(FileStatus::Unchecked)) {
            text += UNCHECKED;
        }
        text.push('\n');
        for file in &files {
            text += &self.heading(file);
            text += &self.lines(file);
        }

        let hidden = files.iter().filter(|file| file.diff.is_some() && !self.shows_lines(file)).count();
        if hidden > 0 {
            let _ = writeln!(text, "\nNot shown: the lines of {} without code. Pass --all to see them.", count(hidden, "file"));
        }
        if files.len() < self.changes.files.len() {
            let _ = writeln!(text, "\n--path leaves out {}.", count(self.changes.files.len() - files.len(), "changed file"));
        }
        text.trim_end().to_owned() + "\n"
    }

    fn title(&self) -> String {
        let package = &self.slot.package;
        let version = package.version().unwrap_or_default();
        let title = match &self.changes.base {
            Some(base) => format!("{} {base} → {version}", package.path()),
            None => format!("{} {version}, which has no earlier release", package.path()),
        };
        format!("{}  ({}, {})", self.paint.tone(Tone::Head, &plain(&title)), package.package_type(), plain(self.slot.file.as_str()))
    }

    fn counts(&self) -> String {
        let files = &self.changes.files;
        let numbers = STATUSES.map(|status| (files.iter().filter(|file| file.status() == status).count(), status_word(status)));
        let parts: Vec<_> = numbers.iter().filter(|(number, _)| *number > 0).map(|(number, word)| format!("{number} {word}")).collect();
        if files.is_empty() {
            "No file differs.".to_owned()
        } else {
            format!("{}: {}.", count(files.len(), "changed file"), parts.join(", "))
        }
    }

    fn heading(&self, file: &ChangedFile) -> String {
        let tone = match file.status() {
            Some(FileStatus::Unexplained) => Tone::Bad,
            Some(FileStatus::Unchecked) => Tone::Unsure,
            Some(FileStatus::Checked) => Tone::Good,
            Some(FileStatus::NotCode) | None => Tone::Faint,
        };
        let origin = file.origin.map_or_default(|origin| format!("{}; ", origin.meaning()));
        let note = self.paint.tone(Tone::Faint, &plain(&format!("({origin}{})", comparison_note(file))));
        let status = self.paint.tone(tone, &format!("{:<11}", status_word(file.status())));
        format!("{status}  {}  {note}\n", self.paint.tone(Tone::Head, &plain(&file.path)))
    }

    fn shows_lines(&self, file: &ChangedFile) -> bool {
        self.options.all || file.has_signal || file.status() > Some(FileStatus::NotCode)
    }

    fn lines(&self, file: &ChangedFile) -> String {
        let Some(TextDiff::Lines { hunks, .. }) = file.diff.as_ref().filter(|_| self.shows_lines(file)) else { return String::new() };
        let mut text = if hunks.is_empty() { "Only line endings or long runs of blanks differ.\n".to_owned() } else { String::new() };
        for line in hunks.lines() {
            let safe = source_line(line, usize::MAX);
            let shown = match line.chars().next() {
                Some('+') => self.paint.tone(Tone::Good, &safe),
                Some('-') => self.paint.tone(Tone::Bad, &safe),
                Some('@') => self.paint.tone(Tone::Faint, &safe),
                _ => safe,
            };
            let _ = writeln!(text, "{shown}");
        }
        text + "\n"
    }
}
