//! Tests of `src/cmd/help/guesses.rs`.

use std::collections::BTreeSet;
use std::ffi::OsString;

use clap::ArgMatches;
use rowlock_cluster::cmd::help::command;
use rowlock_cluster::cmd::help::guesses::{Answer, Refusal, all, parse};

use crate::support::rowctl;

/// Commands that change nothing.
const HARMLESS: [&str; 11] = [
    "--version",
    "status",
    "doctor",
    "node list",
    "shard list",
    "cert list",
    "keys list",
    "backup list",
    "event list",
    "context list",
    "context current",
];

fn parsed(line: &str) -> Result<ArgMatches, Refusal> {
    parse(&line.split(' ').map(OsString::from).collect::<Vec<_>>())
}

/// Returns the full name of the command that a line runs, or the text that it prints instead.
fn outcome(line: &str) -> String {
    match parsed(line) {
        Ok(matches) => {
            let names =
                std::iter::successors(matches.subcommand(), |(_, below)| below.subcommand());
            names.map(|(name, _)| name).collect::<Vec<_>>().join(" ")
        }
        Err(Refusal::Parser(error)) => error.to_string(),
        Err(Refusal::Advice(advice)) => advice,
    }
}

fn filled_in(word: &str) -> &str {
    match word {
        "NODE" | "SHARD" => "1",
        "ADDRESS" => "10.0.0.4:6800",
        "EVENT" => "evt-62ahhkdb8vsqa3n02pmtnj453j",
        "REFERENCE" => "BKG-7F3K9Q2M4XTA",
        other => other,
    }
}

#[test]
fn every_guess_is_no_command_and_leads_to_real_ones() {
    let (mut parser, mut seen) = (command(), BTreeSet::new());
    for (guess, answer) in all() {
        let line = format!("rowctl {guess}");
        assert!(seen.insert(guess), "{guess} is listed twice");
        assert!(parser.try_get_matches_from_mut(line.split(' ')).is_err(), "{guess} is a command");

        match answer {
            Answer::Runs(real) => {
                assert!(HARMLESS.contains(&real), "{real}");
                assert_eq!(outcome(&line), outcome(&format!("rowctl {real}")));
            }
            Answer::Advises(steps) => {
                let advice = outcome(&line);
                for (_, step) in steps.iter().filter(|(_, step)| step.starts_with("rowctl ")) {
                    assert!(advice.contains(step), "{guess}: {advice}");
                    let result = parser.try_get_matches_from_mut(step.split(' ').map(filled_in));
                    assert!(result.is_ok(), "{step}: {result:?}");
                }
            }
        }
    }
}

#[test]
fn guess_keeps_the_cluster_that_the_line_names() {
    let matches = parsed("rowctl get --context shop nodes --output=json").unwrap();
    assert_eq!(matches.get_one::<String>("context").unwrap(), "shop");

    let advice = outcome("rowctl --context it's apply --yes");
    assert!(advice.contains(r"rowctl cluster apply --context 'it'\''s'"), "{advice}");
}

#[test]
fn guess_with_further_words_runs_nothing() {
    assert!(outcome("rowctl nodes remove 3").contains("You may mean:\n  rowctl node list"));
}

#[test]
fn parser_explains_the_faults_of_real_commands() {
    assert!(outcome("rowctl upgrade finalize --force").contains("unexpected argument"));
    assert!(outcome("rowctl upgrade --help").contains("Usage:"));
    assert!(outcome("rowctl keys rotat ticket").contains("'rotate'"));
}

#[test]
fn version_is_printed_and_advice_exits_with_2() {
    assert_eq!(rowctl(&["version"]).exits(0).stdout, rowctl(&["--version"]).stdout);
    assert_eq!(rowctl(&["restore"]).exits(2).notes("rowctl backup restore").stdout, "");
}
