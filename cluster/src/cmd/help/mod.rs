//! The layout of the help: commands under headings, global flags apart, and the examples of `examples.txt`.

pub mod completion;
pub mod guesses;

use clap::{Command, CommandFactory as _};

use super::Cli;

/// The top-level commands, in the order of the help.
pub const HEADINGS: &[(&str, &[&str])] = &[
    ("Set-up", &["playground", "cluster", "context", "cert", "keys", "token", "completion"]),
    ("Diagnosis", &["status", "doctor", "top", "verify", "log-level", "debug"]),
    ("Maintenance", &["node", "shard", "upgrade", "clock"]),
    ("Backup and recovery", &["backup", "lost-sale", "log"]),
    ("Data", &["venue", "event", "order", "booking", "audit", "feed"]),
    ("Load test", &["workload", "crowd", "sizing"]),
];
pub const GLOBAL: &str = "Global options";
/// Paragraphs that each begin with a command's name in brackets.
pub const EXAMPLES: &str = include_str!("examples.txt");

/// Returns the command line, for parsing, completion, the manual pages and the reference.
pub fn command() -> Command {
    let rowctl = Cli::command().mut_args(|flag| flag.help_heading(GLOBAL));
    let (commands, style) = (command_list(&rowctl), *rowctl.get_styles().get_header());
    with_examples(rowctl, "").help_template(format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n{commands}\n\
         {style}{GLOBAL}:{style:#}\n{{options}}{{after-help}}"
    ))
}

/// Lets clap align and wrap the list of commands, and inserts the headings, for which it has no setting.
fn command_list(rowctl: &Command) -> String {
    let names = HEADINGS.iter().flat_map(|(_, names)| *names);
    let commands = names.filter_map(|name| rowctl.find_subcommand(name)).cloned().enumerate();
    let list = Command::new("rowctl")
        .subcommands(commands.map(|(order, command)| command.display_order(order)))
        .disable_help_subcommand(true)
        .help_template("{subcommands}")
        .render_help();
    let (style, mut text) = (rowctl.get_styles().get_header(), String::new());
    for (plain, styled) in list.to_string().lines().zip(list.ansi().to_string().lines()) {
        let name = plain.strip_prefix("  ").and_then(|it| it.split(' ').next());
        if let Some((heading, _)) = HEADINGS.iter().find(|it| it.1.first().copied() == name) {
            text += &format!("\n{style}{heading} commands:{style:#}\n");
        }
        text += &format!("{styled}\n");
    }
    text
}

/// Returns the name of each command that has examples, and their lines.
pub fn blocks() -> impl Iterator<Item = (&'static str, &'static str)> {
    EXAMPLES.split("\n\n").filter_map(|block| block.trim().strip_prefix('[')?.split_once("]\n"))
}

/// Returns a command's own examples, or else the first of each of its subcommands.
pub fn examples(path: &str) -> Vec<&'static str> {
    if let Some((_, own)) = blocks().find(|(name, _)| *name == path) {
        return own.lines().collect();
    }
    let below = blocks().filter(|(name, _)| name.rsplit_once(' ').is_some_and(|it| it.0 == path));
    below.filter_map(|(_, lines)| lines.lines().find(|line| !line.starts_with('#'))).collect()
}

fn with_examples(command: Command, path: &str) -> Command {
    let style = *command.get_styles().get_header();
    let text = format!("{style}Examples:{style:#}\n  {}", examples(path).join("\n  "));
    // Unlike `after_help`, a template is not wrapped, so the examples can be copied from a narrow terminal.
    let template =
        format!("{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{{all-args}}\n\n{text}");
    command.after_help(text).help_template(template).mut_subcommands(|below| {
        let path = format!("{path} {}", below.get_name());
        with_examples(below, path.trim_start())
    })
}
