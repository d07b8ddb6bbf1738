//! Tests of `src/cmd/help/mod.rs`.

use std::collections::BTreeSet;

use clap::{Command, CommandFactory as _};
use rowlock_cluster::cmd::Cli;
use rowlock_cluster::cmd::help::{EXAMPLES, GLOBAL, HEADINGS, blocks, command, examples};

/// Returns a command and all below it, each with its full name.
fn tree<'a>(command: &'a Command, path: &str) -> Vec<(String, &'a Command)> {
    let below = |it: &'a Command| tree(it, format!("{path} {}", it.get_name()).trim_start());
    command.get_subcommands().flat_map(below).chain([(path.to_owned(), command)]).collect()
}

/// Splits a line as a shell does, up to a pipe or a redirection.
fn words(line: &str) -> Vec<&str> {
    let parts = line.split('\'').zip([false, true].into_iter().cycle());
    let words = parts.flat_map(|(part, is_quoted)| match is_quoted {
        true => vec![part],
        false => part.split_whitespace().collect(),
    });
    words.take_while(|word| !matches!(*word, "|" | ">")).collect()
}

/// Parses a line, and returns the full name of its command.
fn parsed(line: &str) -> String {
    assert!(line.starts_with("rowctl "), "{line}");
    let matches = command().try_get_matches_from(words(line));
    let matches = matches.unwrap_or_else(|error| panic!("{line}\n{error}"));
    let names = std::iter::successors(matches.subcommand(), |(_, below)| below.subcommand());
    names.map(|(name, _)| name).collect::<Vec<_>>().join(" ")
}

fn help(line: &str) -> String {
    command().try_get_matches_from(words(line)).unwrap_err().to_string()
}

#[test]
fn every_command_has_an_example_and_every_example_parses() {
    for (path, command) in tree(&Cli::command(), "") {
        let lines: Vec<_> = examples(&path).into_iter().filter(|it| !it.starts_with('#')).collect();
        let run: Vec<_> = lines.iter().copied().map(parsed).collect();
        let is_own = |it: &String| {
            *it == path || (command.is_subcommand_required_set() && it.starts_with(&path))
        };
        assert!(run.iter().any(is_own), "examples.txt needs an example under [{path}]");
        assert!(help(&format!("rowctl {path} -h")).contains(lines[0]), "{path}");
        let about = command.get_long_about().map(ToString::to_string).unwrap_or_default();
        let has_others = about.contains("Example") || command.get_after_help().is_some();
        assert!(!has_others, "the examples of `{path}` belong in examples.txt");
    }
}

#[test]
fn every_block_of_examples_belongs_to_one_command() {
    let mut paths: BTreeSet<_> = tree(&Cli::command(), "").into_iter().map(|it| it.0).collect();
    assert_eq!(blocks().count(), EXAMPLES.trim().split("\n\n").count(), "a block lacks its name");
    for (name, _) in blocks() {
        assert!(paths.remove(name), "[{name}] is repeated, or is no command");
    }
}

#[test]
fn every_top_level_command_is_under_one_heading() {
    let rowctl = command();
    let mut all: Vec<_> = rowctl.get_subcommands().map(Command::get_name).collect();
    let mut listed: Vec<_> = HEADINGS.iter().flat_map(|(_, names)| *names).copied().collect();
    all.sort_unstable();
    listed.sort_unstable();
    assert_eq!(listed, all, "HEADINGS must list every command");
    let text = help("rowctl -h");
    for (heading, names) in HEADINGS {
        assert!(text.contains(&format!("\n\n{heading} commands:\n  {}", names[0])), "{text}");
    }
}

#[test]
fn global_flags_follow_a_commands_own() {
    let text = help("rowctl backup create -h");
    let (own, global) = text.split_once(GLOBAL).unwrap();
    assert!(own.contains("  --from-survivor") && !own.contains("  --tls-ca"), "{text}");
    assert!(global.contains("  --tls-ca") && !global.contains("  --recipient"), "{text}");
}

#[test]
fn earlier_names_still_parse() {
    assert_eq!(parsed("rowctl group move 5 --from 1 --to 4"), "shard move");
    assert_eq!(parsed("rowctl cert list --dir certs"), "cert list");
}
