//! The words of an alert, and the templates that carry them. Pure.
//!
//! Strangers chose the names of packages and files, and people the ids in reasons. So each template has its own way to keep such text
//! from being read as formatting, as a link or as a call to everybody in the room.

use std::collections::BTreeSet;

use quorate_proto::is_hidden;
use quorate_report::advice::{self, Decision, Search, Step, suspected_backdoor};
use quorate_tally::{Flag, State, Verdict};
use serde_json::json;

use crate::alerts::news::{BACKUP_LAGS, News};
use crate::config::Template;
use crate::verdicts::advisories::Bulletin;
use crate::verdicts::answer::Answer;
use crate::verdicts::built_with::BuiltWith;
use crate::verdicts::filter::is_alert;
use crate::verdicts::taint::Taint;

/// Longest foreign text in a message, in characters.
const THEIRS_CHARS_MAX: usize = 300;

/// Longest message of Discord, in characters.
const DISCORD_CHARS_MAX: usize = 2000;

/// Follows the state in an early warning.
const EARLY: &str = " (early warning)";

/// A piece of a message.
enum Part {
    Ours(String),
    /// Text that somebody else chose.
    Theirs(String),
}
use Part::{Ours, Theirs};

impl Template {
    /// The body of a message. `address` is that of the dashboard.
    pub(super) fn body(self, news: &News, address: Option<&str>) -> Vec<u8> {
        let text = |write: fn(&Part) -> String| written(news, address, write).join("\n");
        let body = match self {
            Self::Json => json!({"type": news.kind(), "timestamp": news.time(), "data": news.data()}),
            Self::Slack => json!({"text": text(for_slack)}),
            Self::Mattermost => json!({"text": text(in_markdown)}),
            // Without `m.mentions`, `@room` in a name would call everybody.
            Self::Matrix => json!({"msgtype": "m.text", "body": text(plain), "m.mentions": {}}),
            Self::Discord => json!({"content": for_discord(written(news, address, in_markdown)), "allowed_mentions": {"parse": []}}),
            Self::Teams => {
                // Unlike a `TextBlock`, a `TextRun` is never read as Markdown.
                let block = |line| json!({"type": "RichTextBlock", "inlines": [{"type": "TextRun", "text": line}]});
                let body: Vec<_> = lines(news, address).into_iter().map(block).collect();
                let card = json!({"type": "AdaptiveCard", "version": "1.2", "body": body});
                json!({"type": "message", "attachments": [{"contentType": "application/vnd.microsoft.card.adaptive", "content": card}]})
            }
        };
        body.to_string().into_bytes()
    }
}

/// The lines of a plain message. The first one is its subject.
pub(crate) fn lines(news: &News, address: Option<&str>) -> Vec<String> {
    written(news, address, plain)
}

fn written(news: &News, address: Option<&str>, write: fn(&Part) -> String) -> Vec<String> {
    parts(news, address).iter().map(|line| line.iter().map(write).collect()).collect()
}

fn parts(news: &News, address: Option<&str>) -> Vec<Vec<Part>> {
    let mut lines = match news {
        News::Verdict(view, advisories, answer, _) => of_verdict(&view.verdict, advisories, *answer, &loudness(&view.verdict)),
        News::Warned(view, answer) => of_verdict(&view.verdict, &[], *answer, EARLY),
        News::Cleared(view, answer) => of_verdict(&view.verdict, &[], *answer, " (early warning cleared)"),
        News::Advised(bulletin, ..) => of_new_advisory(bulletin),
        News::Tainted(taint) => of_taint(taint),
        News::Withdrawn(bulletin, _) => {
            vec![vec![Ours("Advisory withdrawn: ".to_owned()), Theirs(bulletin.subject())], of_advisory(bulletin)]
        }
        News::Backup(alarm, log) if alarm.is_raised => {
            vec![vec![Ours("Backup of ".to_owned()), Theirs(log.clone()), Ours(format!(" needs attention: {BACKUP_LAGS}"))]]
        }
        News::Backup(_, log) => {
            vec![vec![Ours("Backup of ".to_owned()), Theirs(log.clone()), Ours(" has caught up, or was disabled".to_owned())]]
        }
        News::Operators(alarm, log) => {
            let state = if alarm.shortages.is_empty() { " has enough operators again" } else { " needs attention" };
            let first = vec![Ours("Network ".to_owned()), Theirs(log.clone()), Ours(state.to_owned())];
            [first].into_iter().chain(alarm.shortages.iter().map(|shortage| vec![Theirs(shortage.text.clone())])).collect()
        }
    };
    lines.extend(news.builds().into_iter().flat_map(of_builds));
    lines.extend(address.map(|address| vec![Ours(format!("{}/{}", address.trim_end_matches('/'), news.page()))]));
    lines
}

fn of_taint(taint: &Taint) -> Vec<Vec<Part>> {
    let listed = |names: &BTreeSet<String>| Theirs(names.iter().map(String::as_str).collect::<Vec<_>>().join(", "));
    let slot = &taint.artifact.slot;
    let found = Ours(" has code that a quorum of rebuilds does not produce without ".to_owned());
    vec![
        vec![Ours("Tainted: ".to_owned()), Theirs(slot.package.to_string()), found, listed(&taint.without)],
        vec![Ours("File: ".to_owned()), Theirs(slot.file.to_string())],
        vec![Ours("Changed: ".to_owned()), listed(&taint.members)],
        vec![
            Ours("Its verdict has not changed. Review the lines, and block it with an advisory: ".to_owned()),
            Theirs(taint.command.clone()),
        ],
    ]
}

fn of_builds(builds: &BuiltWith) -> Vec<Vec<Part>> {
    let heading = vec![Ours("These releases were built with it, so it may have changed them:".to_owned())];
    let releases = builds.releases.iter().map(|release| vec![Ours("- ".to_owned()), Theirs(release.to_string())]);
    let more = builds.truncated.then(|| vec![Ours("- and more".to_owned())]);
    let request = vec![Ours("Request their rebuilds without it: ".to_owned()), Theirs(builds.command.clone())];
    [heading].into_iter().chain(releases).chain(more).chain([request]).collect()
}

fn of_advisory(bulletin: &Bulletin) -> Vec<Part> {
    vec![Ours("Advisory ".to_owned()), Theirs(bulletin.notice.id.clone()), Ours(": ".to_owned()), Theirs(bulletin.notice.reason.clone())]
}

fn of_new_advisory(bulletin: &Bulletin) -> Vec<Vec<Part>> {
    let subject = bulletin.subject();
    let steps = suspected_backdoor(Search::Advisories);
    let first = vec![Ours(format!("{}: ", Decision::Fail.word())), Theirs(subject), Ours(" is compromised (critical alarm)".to_owned())];
    [first, of_advisory(bulletin)].into_iter().chain(what_to_do(steps)).collect()
}

/// Returns the words that follow the state and say how urgent the message is.
fn loudness(verdict: &Verdict) -> String {
    match (verdict.alarm(), verdict.state) {
        _ if verdict.flags.contains(&Flag::Drill) => String::new(),
        (Some(alarm), _) => format!(" ({alarm} alarm)"),
        (None, State::Compromised) => " (critical alarm)".to_owned(),
        _ if is_alert(verdict) => " (needs attention)".to_owned(),
        _ => String::new(),
    }
}

/// Returns the first line: the decision, the release, its state, and what the quorum has found.
fn subject(verdict: &Verdict, answer: Answer, urgency: &str, headline: Option<String>) -> Vec<Part> {
    let package = &verdict.artifact.slot.package;
    let is_drill = verdict.flags.contains(&Flag::Drill);
    let lead = if is_drill { "Canary test, not an incident" } else { answer.decision.word() };
    let signal = match verdict.departure {
        None => "",
        Some(_) if verdict.is_downgraded() => ", with a trust downgrade",
        Some(_) => ", with a risk signal",
    };
    let mut first = vec![Ours(format!("{lead}: ")), Theirs(package.to_string()), Ours(format!(" is {}{signal}{urgency}", verdict.state))];
    if let Some(headline) = headline {
        first.extend([Ours(": ".to_owned()), Theirs(format!("{} {headline}", package.name()))]);
    }
    first
}

fn of_verdict(verdict: &Verdict, advisories: &[Bulletin], answer: Answer, urgency: &str) -> Vec<Vec<Part>> {
    let slot = &verdict.artifact.slot;
    let headline = verdict.quorum_headline().filter(|_| is_alert(verdict) || urgency == EARLY);
    let reason = if headline.is_some() { verdict.counted() } else { verdict.reason() };
    let mut lines = vec![subject(verdict, answer, urgency, headline)];
    lines.extend(advisories.iter().map(of_advisory));
    if verdict.alarm() > verdict.severity {
        let others = verdict.history.unwrap_or_default().agreed;
        lines.push(vec![Ours(format!("All {others} other releases of the package match their source. This release does not."))]);
    }
    lines.push(vec![Ours("File: ".to_owned()), Theirs(slot.file.to_string())]);
    lines.push(vec![Ours("Reason: ".to_owned()), Theirs(reason)]);
    if !verdict.flags.is_empty() {
        let flags: Vec<_> = verdict.flags.iter().map(|flag| flag.name()).collect();
        lines.push(vec![Ours(format!("Flags: {}", flags.join(", ")))]);
    }
    if slot.package.is_action() && !verdict.other_digests.is_empty() && !verdict.is_moved_tag() {
        lines.push(vec![Ours("The tag has also pointed to another commit. That does not change the verdict on this one.".to_owned())]);
    }
    if !verdict.flags.contains(&Flag::Drill) {
        lines.extend(what_to_do(advice::steps(verdict, answer.is_held, None)));
    }
    lines
}

/// Returns the numbered steps under a heading, or no lines if nothing has to be done.
fn what_to_do(steps: Vec<Step>) -> Vec<Vec<Part>> {
    let heading = (!steps.is_empty()).then(|| vec![Ours("What to do:".to_owned())]);
    let numbered = (1..).zip(steps).map(|(number, step): (usize, Step)| {
        let text = format!("{number}. {}", step.text);
        match step.command {
            Some(command) => vec![Ours(format!("{text} ")), Theirs(command)],
            None => vec![Ours(text)],
        }
    });
    heading.into_iter().chain(numbered).collect()
}

fn plain(part: &Part) -> String {
    match part {
        Ours(text) => text.clone(),
        Theirs(text) => one_line(text),
    }
}

/// In Slack's own markup, three characters begin everything that has a meaning, and within backticks nothing else has.
fn for_slack(part: &Part) -> String {
    in_markdown(part).replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

/// Discord refuses a longer message. Whole lines are left out, so that no code span stays open.
fn for_discord(mut lines: Vec<String>) -> String {
    while lines.len() > 1 && lines.iter().map(|line| line.encode_utf16().count() + 1).sum::<usize>() > DISCORD_CHARS_MAX {
        // The first line is the subject, and the last one the link.
        lines.remove((lines.len() - 2).max(1));
    }
    lines.join("\n")
}

fn in_markdown(part: &Part) -> String {
    match part {
        Ours(text) => text.clone(),
        Theirs(text) => format!("`{}`", one_line(text).replace('`', "'")),
    }
}

/// Foreign text on one line, without invisible characters and those that reorder a line.
pub(crate) fn one_line(text: &str) -> String {
    let mut shown: String = text.chars().take(THEIRS_CHARS_MAX).map(|c| if is_hidden(c) { '\u{fffd}' } else { c }).collect();
    if text.chars().nth(THEIRS_CHARS_MAX).is_some() {
        shown.push('…');
    }
    shown
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use quorate_proto::Timestamp;
    use quorate_tally::{History, Policy, Severity, tally};
    use quorate_tests::{Member, artifact, policy};
    use serde_json::Value;

    use super::*;
    use crate::store::VerdictView;
    use crate::store::backup::Alarm;

    const HOSTILE: &str = "<!channel> `*a*` @room [x](http://evil.example) &amp;.whl";

    fn view(change: impl FnOnce(&mut Verdict)) -> News {
        let mut about = artifact("left-pad", "1.3.0", b"file");
        about.slot.file = HOSTILE.replace('/', "_").parse().unwrap();
        let policy = Policy::parse(&policy(1, &[Member::new(1)])).unwrap();
        let mut verdict = tally(&policy, &about, &[], &[]);
        change(&mut verdict);
        let answer = Answer::of(&policy, &verdict, &[]);
        let view = VerdictView { verdict, envelope: Vec::new(), log_index: 7, log_size: 6, time: Timestamp::from_unix_seconds(0) };
        News::Verdict(view.into(), Vec::new(), answer, None)
    }

    fn text(template: Template, news: &News) -> Value {
        serde_json::from_slice(&template.body(news, Some("https://quorate.example/"))).unwrap()
    }

    #[test]
    fn foreign_names_stay_text_in_every_template() {
        let view = view(|verdict| verdict.state = State::Contested);
        let slack = text(Template::Slack, &view)["text"].as_str().unwrap().to_owned();
        assert!(slack.contains("File: `&lt;!channel&gt; '*a*' @room [x](http:__evil.example) &amp;amp;.whl`\n"), "{slack}");
        let mattermost = text(Template::Mattermost, &view)["text"].as_str().unwrap().to_owned();
        assert!(mattermost.contains("File: `<!channel> '*a*' @room [x](http:__evil.example) &amp;.whl`\n"), "{mattermost}");
        let discord = text(Template::Discord, &view);
        assert_eq!((discord["content"].as_str(), &discord["allowed_mentions"]), (Some(mattermost.as_str()), &json!({"parse": []})));
        assert_eq!(for_discord(["a", &"x".repeat(2000), "link"].map(str::to_owned).into()), "a\nlink");
        let card = &text(Template::Teams, &view)["attachments"][0]["content"];
        let file = json!([{"type": "TextRun", "text": format!("File: {}", HOSTILE.replace('/', "_"))}]);
        assert_eq!((&card["type"], &card["body"][1]["inlines"]), (&json!("AdaptiveCard"), &file));
        let matrix = text(Template::Matrix, &view);
        assert_eq!((&matrix["msgtype"], &matrix["m.mentions"]), (&json!("m.text"), &json!({})));
        assert_eq!(matrix.get("formatted_body"), None, "nothing is read as HTML");
        assert!(
            matrix["body"]
                .as_str()
                .unwrap()
                .ends_with("&file=%3C%21channel%3E+%60*a*%60+%40room+%5Bx%5D%28http%3A__evil.example%29+%26amp%3B.whl")
        );
        assert_eq!(text(Template::Json, &view)["data"]["file"], json!(HOSTILE.replace('/', "_")));
        assert_eq!(one_line("a\nb\u{202e}c\u{200b}"), "a\u{fffd}b\u{fffd}c\u{fffd}");
        assert_eq!(one_line(&"x".repeat(1_000)).chars().count(), THEIRS_CHARS_MAX + 1);
    }

    #[test]
    fn the_first_line_has_the_decision_and_then_the_state() {
        let first = |change: fn(&mut Verdict)| lines(&view(change), None)[..2].join(" | ");
        let broken = |verdict: &mut Verdict| {
            (verdict.state, verdict.severity) = (State::Suspect, Some(Severity::High));
            verdict.history = Some(History { agreed: 11, other: 0 });
        };
        assert_eq!(
            first(broken),
            "Fail: pkg:pypi/left-pad@1.3.0 is suspect (critical alarm) | All 11 other releases of the package match their source. \
             This release does not."
        );
        assert!(
            first(|verdict| verdict.state = State::Compromised)
                .starts_with("Fail: pkg:pypi/left-pad@1.3.0 is compromised (critical alarm) |")
        );
        assert!(first(|verdict| verdict.flags = BTreeSet::from([Flag::Mutated])).contains(" is pending (needs attention) |"));
        assert!(first(|verdict| verdict.flags = BTreeSet::from([Flag::Drill])).starts_with("Canary test, not an incident: "));
        assert!(first(|verdict| verdict.state = State::Reproduced).starts_with("Pass: pkg:pypi/left-pad@1.3.0 is reproduced |"));
        assert!(first(|_| ()).starts_with("Hold: pkg:pypi/left-pad@1.3.0 is pending |"));
    }

    #[test]
    fn an_alert_says_what_to_do_but_a_canary_test_does_not() {
        let alert = lines(&view(|verdict| verdict.state = State::Suspect), None).join("\n");
        assert!(
            alert.contains("What to do:\n1. Do not install it.") && alert.contains("quorate incident affected --digest sha256:"),
            "{alert}"
        );
        let drill = view(|verdict| {
            verdict.state = State::Suspect;
            verdict.flags = BTreeSet::from([Flag::Drill]);
        });
        assert!(!lines(&drill, None).join("\n").contains("What to do"));
    }

    #[test]
    fn an_alert_about_the_backup_names_the_log() {
        for is_raised in [true, false] {
            let news = News::Backup(Alarm { is_raised, since: Timestamp::from_unix_seconds(0) }, "quorate.example/log".to_owned());
            assert!(lines(&news, None)[0].starts_with("Backup of quorate.example/log "));
            assert_eq!(text(Template::Json, &news)["data"], json!({"lagging": is_raised, "log": "quorate.example/log"}));
        }
    }
}
