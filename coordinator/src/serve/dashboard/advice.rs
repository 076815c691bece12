//! Says what to do about a verdict, in the order in which to do it.

use maud::{Markup, html};
use quorate_tally::{Flag, Proposal, State, Verdict};

/// A step, and the command that does it.
struct Step {
    text: String,
    command: Option<String>,
}

/// Renders the section "What to do". Empty if nothing has to be done.
pub(super) fn render(verdict: &Verdict, proposal: Option<&Proposal>) -> Markup {
    let steps = steps(verdict, proposal);
    html! {
        @if !steps.is_empty() {
            section aria-labelledby="advice" class="advice" {
                h2 id="advice" { "What to do" }
                ol { @for step in &steps { li {
                    (step.text)
                    @if let Some(command) = &step.command { pre tabindex="0" { code { (command) } } }
                } } }
            }
        }
    }
}

fn steps(verdict: &Verdict, proposal: Option<&Proposal>) -> Vec<Step> {
    if verdict.flags.contains(&Flag::Drill) {
        return Vec::new();
    }
    let digest = verdict.artifact.digest;
    let say = |text: &str| Step { text: text.to_owned(), command: None };
    let run = |text: &str, command: String| Step { text: text.to_owned(), command: Some(command) };
    let mut steps = match verdict.state {
        State::Compromised => vec![
            say("Remove this file wherever it is installed. Change the passwords and keys that it could read."),
            run("Find everything that was built with it:", format!("quorate affected --digest {digest}")),
            run("Look for it in your own projects:", "quorate audit LOCKFILE".to_owned()),
        ],
        State::Suspect => vec![
            say("Do not install this file until somebody has explained the differences above."),
            say(
                "Read the differences. Code that only the published file has is probably an attack. Changed data alone often comes from a build that nobody can repeat.",
            ),
            run("Keep the evidence:", format!("quorate bundle {digest} -o suspect.quorate")),
            run("Find out who is affected:", format!("quorate affected --digest {digest}")),
            run(
                "Tell the publisher, and warn others with a signed advisory:",
                format!("quorate declare advisory --digest {digest} --id ID --reason TEXT --key FILE"),
            ),
        ],
        State::Pending if verdict.grace_until.is_some() => {
            vec![say("Do not install this file yet. It becomes suspect unless its publisher pushes the commit.")]
        }
        State::Unverified => {
            vec![say("Treat this file like one that nobody has checked. Nothing ties all of its contents to public source.")]
        }
        State::Contested => vec![
            say("Wait before you install this file. Two groups of operators get different results, and only one can be right."),
            run("See who got which result:", format!("quorate explain {digest}")),
        ],
        _ => Vec::new(),
    };
    steps.extend(proposal.map(|proposal| run(&format!("{}:", proposal.instruction()), proposal.command(&verdict.artifact))));
    if verdict.flags.contains(&Flag::RegistrySplit) || verdict.flags.contains(&Flag::Mutated) {
        steps.push(run("Find out which of the files you have. Its digest must be the one on this page:", "sha256sum FILE".to_owned()));
    }
    if verdict.flags.contains(&Flag::SourceSplit) {
        steps.push(say("Compare the commits in the votes below. Somebody may have moved the tag of this version."));
    }
    steps
}
