//! The command line keeps the commands and flags that were released.

use std::process::Command;

const RELEASED: &str = include_str!("../goldens/flags.txt");

#[test]
fn every_released_flag_is_in_the_help_of_its_command() {
    for line in RELEASED.lines().filter(|line| !line.starts_with('#')) {
        let mut words = line.split(' ');
        let command = words.next().unwrap();
        let program = env!("CARGO_BIN_EXE_rowlock-jepsen");
        let output = Command::new(program).args([command, "--help"]).output().unwrap();
        assert!(output.status.success(), "the command {command} is gone");

        let help = String::from_utf8(output.stdout).unwrap();
        for flag in words {
            let is_listed = help.lines().any(|entry| entry.split_whitespace().next() == Some(flag));
            assert!(is_listed, "{command} {flag} is gone");
        }
    }
}
