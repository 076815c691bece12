//! Lists the commands of `quorate-node --help` in groups.

use std::fmt::Write as _;

const GROUPS: [(&str, &[&str]); 5] = [
    ("Start", &["doctor", "setup", "run"]),
    ("Inspect a node", &["queue", "watch", "feed", "peers", "sync-status", "links"]),
    ("Build", &["enqueue", "rebuild", "definition", "environment", "toolchains"]),
    ("Add machines", &["workers", "worker"]),
    ("Manage keys", &["operator", "key"]),
];

/// Replaces clap's list of commands, which has no groups. Man pages and completions are made without this.
pub(super) fn in_groups(program: clap::Command) -> clap::Command {
    let (header, literal) = (program.get_styles().get_header(), program.get_styles().get_literal());
    let mut template = format!("{{about}}\n\n{{usage-heading}} {{usage}}\n\n{header}Commands:{header:#}");
    for (title, names) in GROUPS {
        let _ = writeln!(template, "\n {header}{title}{header:#}");
        for command in names.iter().filter_map(|name| program.find_subcommand(name)) {
            let _ = writeln!(template, "  {literal}{:<13}{literal:#}{}", command.get_name(), command.get_about().unwrap_or_default());
        }
    }
    let _ = write!(template, "\n{header}Options:{header:#}\n{{options}}");
    program.help_template(template)
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;

    #[test]
    fn every_visible_command_is_in_exactly_one_group_and_fits_into_80_columns() {
        let program = crate::cli::Cli::command();
        let mut visible: Vec<_> = program.get_subcommands().filter(|command| !command.is_hide_set()).map(clap::Command::get_name).collect();
        let mut grouped = GROUPS.map(|(_, names)| names).concat();
        visible.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(grouped, visible);
        let help = in_groups(program).term_width(80).render_help().to_string();
        assert!(help.lines().all(|line| line.len() <= 80), "{help}");
    }
}
