//! Writes man pages and shell completions of a program, from the definition of its command line.
//!
//! In scope: the hidden command `PROGRAM manual FOLDER`, which all our programs have, and the [`wrap`]ping of their output.
//! Out of scope: the folders in which a system looks for these files. `deploy/packages/build` knows them.
//!
//! This crate is internal: see "Libraries" in `CONTRIBUTING.md`.
#![cfg_attr(doc, doc(hidden))]

pub mod wrap;

use std::ffi::OsString;
use std::io;
use std::path::Path;
use std::process::ExitCode;

use clap::Command;
use clap_complete::Shell;

/// Runs `PROGRAM manual FOLDER` if it was typed. Otherwise returns `None`, and the program parses its arguments itself.
pub fn intercept(program: impl FnOnce() -> Command) -> Option<ExitCode> {
    let arguments: Vec<OsString> = std::env::args_os().skip(1).collect();
    let [word, folder] = &arguments[..] else { return None };
    if word != "manual" {
        return None;
    }
    let folder = Path::new(folder);
    Some(match write(program(), folder) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: writing the manual into {}: {error}", folder.display());
            ExitCode::from(2)
        }
    })
}

/// Writes a man page for each command, and a completion script for each shell that packages have a folder for.
fn write(mut program: Command, folder: &Path) -> io::Result<()> {
    std::fs::create_dir_all(folder)?;
    // First, because completions add the commands `help`.
    clap_mangen::generate_to(without_help(program.clone()), folder)?;
    let name = program.get_name().to_owned();
    for shell in [Shell::Bash, Shell::Fish, Shell::Zsh] {
        clap_complete::generate_to(shell, &mut program, &name, folder)?;
    }
    Ok(())
}

/// Removes the commands `help`, each of which would get pages for all others.
fn without_help(command: Command) -> Command {
    command.disable_help_subcommand(true).mut_subcommands(without_help)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_command_has_a_page_and_each_shell_a_script() -> io::Result<()> {
        let folder = std::env::temp_dir().join(format!("quorate-manual-{}", std::process::id()));
        write(Command::new("tool").subcommand(Command::new("part").subcommand(Command::new("leaf"))), &folder)?;
        let mut names: Vec<_> = std::fs::read_dir(&folder)?.filter_map(|file| file.ok()?.file_name().into_string().ok()).collect();
        names.sort();
        std::fs::remove_dir_all(&folder)?;
        assert_eq!(names, ["_tool", "tool-part-leaf.1", "tool-part.1", "tool.1", "tool.bash", "tool.fish"]);
        Ok(())
    }
}
