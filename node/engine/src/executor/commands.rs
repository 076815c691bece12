//! Runs the commands of a recipe, and shares their files with the other packages of the commit.
//!
//! The key of a stage covers the installation and every command up to there. So a package that resumes from another package's stage has the
//! tree that it would have made alone. No stage is kept once the list of published files has had a say.

use quorate_proto::result::Phase;

use super::npm;
use super::session::{Notes, Session};
use super::stages::StageKey;
use super::subject::{OwnRegistry, UploadValue, from_upload};
use super::toolchains::{action, node};
use crate::build_dir::{BuildError, Cause, Failure, TOOLS};
use crate::ecosystem::{SHARED_BUILD, assist};
use crate::recipe::{Command, EPOCH_VARIABLE};

const RUN: &str = include_str!("run.sh");

/// Restores the latest stage of the recipe that is cached. Returns whether there was one.
///
/// A package never gets the files of commands twice, so a second build runs them all again.
pub(super) async fn resume(session: &mut Session<'_>) -> Result<bool, BuildError> {
    let Session { subject, dir, .. } = *session;
    let Some(stages) = &session.progress.stages else { return Ok(false) };
    let is_clean = |notes: &Notes| match &subject.registry {
        OwnRegistry::Npm(_, withheld) => !notes.inputs.files.values().any(|file| withheld.covers(file)),
        _ => true,
    };
    for (done, key) in keys(session).into_iter().enumerate().rev() {
        let user = if done == 0 { &[] } else { subject.shared_as.as_slice() };
        let may_have_failed = session.recipe.build[..done].iter().all(|command| command.optional);
        let suits = |notes: &Notes| is_clean(notes) && (may_have_failed || notes.ignored_failure.is_none());
        let Some((mut notes, others)) = stages.restore(key, user, suits).await? else { continue };
        if done > 0 {
            let reason = format!("the build had the files of its first commands ({done}) from these packages of the same commit");
            notes.assists.retain(|assist| assist.name != SHARED_BUILD);
            notes.assists.push(assist(SHARED_BUILD, &others.join(" "), &reason));
        }
        dir.hand_over()?;
        (session.progress.notes, session.progress.commands_done, session.progress.is_versioned) = (notes, done, done > 0);
        return Ok(true);
    }
    Ok(false)
}

/// Runs the commands that have not run yet.
pub(super) async fn run_all(session: &mut Session<'_>) -> Result<(), BuildError> {
    if !std::mem::replace(&mut session.progress.is_versioned, true) {
        npm::pack::set_version(session).await?;
    }
    let (commands, keys) = (&session.recipe.build, keys(session));
    // Each stage costs a copy of the built files, so only two are kept: before the package's own commands, and after all.
    let own_directory = session.recipe.output.of_node().map(|(_, step)| &step.directory);
    let shared = commands.iter().position(|command| Some(&command.directory) == own_directory);
    for (place, command) in commands.iter().enumerate().skip(session.progress.commands_done) {
        run(session, command).await?;
        let done = place + 1;
        session.progress.commands_done = done;
        if let Some(key) = keys.get(done).filter(|_| Some(done) == shared || done + 1 == keys.len()) {
            session.save_stage(*key).await;
        }
    }
    Ok(())
}

/// Returns the key of the stage after the installation, and after each command that other packages can share.
fn keys(session: &Session<'_>) -> Vec<StageKey> {
    let Session { recipe, subject, .. } = *session;
    let version =
        from_upload!(subject, UploadValue::Version(version) => (version, recipe.output.of_node().map(|(_, step)| &step.directory)));
    let start = session.progress.installed.then(&(version, session.offline([""; 0]).variables));
    let shared = recipe.build.iter().take_while(|command| subject.shared_as.is_some() && !command.if_files_are_missing);
    let after_commands = shared.scan(start, |key, command| {
        // A package's own script must succeed, while the same script may fail as that of a sibling.
        *key = key.then(&Command { optional: false, ..command.clone() });
        Some(*key)
    });
    [session.progress.installed].into_iter().chain(after_commands).collect()
}

async fn run(session: &mut Session<'_>, command: &Command) -> Result<(), BuildError> {
    if command.if_files_are_missing {
        if !npm::pack::lacks_files(session).await? {
            return Ok(());
        }
        session.progress.notes.assists.push(assist("build-script", &command.summary(), "some published files were still missing"));
    }
    let earlier = session.progress.notes.violations.len();
    let ended = start(session, command).await;
    let notes = &mut session.progress.notes;
    match ended {
        Err(BuildError::Failed(mut failure)) if command.optional && failure.cause != Cause::Stopped => {
            notes.assists.push(assist("failed-step", &command.summary(), "it failed, and the build went on without it"));
            notes.violations.append(&mut failure.violations);
            notes.ignored_failure = Some(failure);
        }
        ended => ended?,
    }
    // Such a command was written for a machine with a network, so looking for a server says nothing against the project.
    let own = notes.violations.split_off(earlier);
    notes.violations.extend(own.into_iter().filter(|violation| !(command.optional && crate::build_dir::is_look_up(violation))));
    Ok(())
}

async fn start(session: &mut Session<'_>, command: &Command) -> Result<(), BuildError> {
    let skipped = command.skip.iter().map(String::as_str).collect::<Vec<_>>().join("\n");
    let mut argv: Vec<String> = ["/bin/sh", "-c", RUN, "sh", &session.inside(&command.directory), &skipped].map(str::to_owned).into();
    match &command.uses {
        None => argv.push(command.run.clone()),
        Some(action) => {
            let other = || Failure::found(Phase::Build, format!("the action {action} is not written in JavaScript"));
            argv.push(r#"exec env "$@""#.to_owned());
            argv.extend(action::arguments(session.dir, action, &command.with).ok_or_else(other)?);
        }
    }
    let mut task = session.offline(argv);
    if !command.skip.is_empty() {
        task.variables.extend(node::skipping_shell());
    }
    task.variables.extend(command.env.clone());
    // The time of a Python package is that of its archive's members, which is often a tool's constant.
    if session.recipe.output.of_node().is_some() && task.variables.contains_key(EPOCH_VARIABLE) {
        let options = task.variables.entry("NODE_OPTIONS".to_owned()).or_default();
        *options = format!("--require {TOOLS}/{} {options}", node::CLOCK);
    }
    session.run(task).await.map_err(|error| match error {
        BuildError::Failed(failure) => failure.in_command(&command.summary()).into(),
        error => error,
    })
}
