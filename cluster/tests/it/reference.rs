//! The manual's page on `rowctl` is up to date.

#[path = "../../../api-server/tests/it/reference/page.rs"]
mod page;

use clap::{Arg, Command};
use rowlock_cluster::cmd::help;

fn subcommands(command: &Command) -> impl Iterator<Item = &Command> {
    command.get_subcommands().filter(|it| !it.is_hide_set() && it.get_name() != "help")
}

/// Returns the sections of all commands below `parent`.
fn sections(parent: &Command, heading: &str) -> String {
    let is_inherited = |argument: &Arg| {
        argument.is_global_set() && parent.get_arguments().any(|it| it == argument)
    };
    let mut text = String::new();
    for command in subcommands(parent) {
        let name = command.get_bin_name().unwrap();
        text += &format!("{heading} {name}\n\n");
        let about = command.get_long_about().or(command.get_about());
        let about = about.unwrap_or_else(|| panic!("{name} needs a doc comment")).to_string();
        for paragraph in about.split("\n\n") {
            // Indented lines are examples or lists, whose layout matters.
            text += &match paragraph.lines().any(|line| line.starts_with(' ')) {
                true => format!("```text\n{paragraph}\n```\n\n"),
                false => format!("{}\n\n", page::prose(paragraph)),
            };
        }
        for alias in command.get_visible_aliases() {
            text += &format!("Alias: `{alias}`.\n\n");
        }
        text += &format!("```text\n{}\n", command.clone().render_usage());
        if let Some(after) = command.get_after_long_help().or(command.get_after_help()) {
            text += &format!("\n{after}\n");
        }
        text += "```\n\n";
        let arguments = page::arguments(command.get_arguments().filter(|it| !is_inherited(it)));
        if !arguments.is_empty() {
            text += &format!("{arguments}\n");
        }
        text += &sections(command, &format!("{heading}#"));
    }
    text
}

#[test]
fn rowctl_page_matches_command_line() {
    let mut rowctl = help::command();
    rowctl.build();
    let index = subcommands(&rowctl).map(|command| {
        let name = command.get_name();
        [format!("[`{name}`](#rowctl-{name})"), command.get_about().unwrap().to_string()]
    });
    let parts = [
        ("index", page::table(["command", "purpose"], index)),
        ("options", page::arguments(rowctl.get_arguments())),
        ("commands", sections(&rowctl, "##")),
    ];
    page::check("rowctl.md", &parts);
}
